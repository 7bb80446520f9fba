use hafen_api::{FailedOperation, FenceTry, HostReport, ProofLevel, ResourceReport, StatusReport};
use hafen_operations::acknowledgements::Acknowledgement;

use super::*;

const NOW: u64 = 1_700_000_000;
const NOW_MS: u64 = NOW * 1_000;

/// The hosts host1 and host3, and the VMs vm2 and vm4 on host3.
struct Scene {
    status: StatusReport,
    fencings: Vec<FenceRecord>,
    events: Vec<Event>,
    constraints: &'static str,
}

impl Scene {
    fn new(host3: &str) -> Self {
        let host = |name: &str, state: &str| HostReport {
            name: name.into(),
            state: state.into(),
            ..HostReport::default()
        };
        let vm = |id: &str| ResourceReport {
            id: id.into(),
            virtual_machine: true,
            state: if host3 == "unclean" { "unknown" } else { "running" }.into(),
            hosts: vec!["host3".into()],
            ..ResourceReport::default()
        };
        let status = StatusReport {
            host: "host1".into(),
            coordinator: Some("host1".into()),
            quorate: true,
            hosts: vec![host("host1", "online"), host("host3", host3)],
            resources: vec![vm("vm2"), vm("vm4")],
            ..StatusReport::default()
        };
        Self { status, fencings: Vec::new(), events: Vec::new(), constraints: "" }
    }

    fn fence(&mut self, began_ms: u64, outcome: FenceOutcome) {
        let succeeded = outcome == FenceOutcome::Succeeded;
        let answer = "exit status 1: fence_lab: the socket does not react".to_owned();
        self.fencings.push(FenceRecord {
            id: began_ms.to_string(),
            target: "host3".into(),
            action: "reboot".into(),
            origin: None,
            cause: "lost from the view".into(),
            by: Some("host1".into()),
            error: (!succeeded).then(|| answer.clone()),
            tried: vec![FenceTry {
                device: "pdu".into(),
                level: 1,
                action: "off".into(),
                succeeded,
                answer,
                took_ms: 1,
            }],
            proof: succeeded.then_some(ProofLevel::OffVerified),
            began_ms,
            ended_ms: Some(began_ms + 1),
            outcome,
        });
        let devices =
            failed_devices(self.fencings.iter().map(|one| (one.target.as_str(), one.tried.as_slice())));
        self.status.warnings = devices.iter().map(|one| format!("{}. {}", one.what, one.hint)).collect();
    }

    fn acknowledge(&mut self, key: &str, at_ms: u64) {
        let mut all = Acknowledgements::default();
        all.set(key, Some(Acknowledgement { user: "ann".into(), at_ms }));
        let value = serde_json::to_string(&all).expect("JSON");
        self.status.hosts[1].attributes.insert("#hafen-acknowledged".into(), value);
    }

    fn snapshot(&self) -> (ClusterSnapshot, Cib) {
        let agent = r#"class="ocf" provider="hafen" type="qemu""#;
        let history = ["vm2", "vm4"].map(|id| {
            format!(
                r#"<lrm_resource id="{id}" {agent}><lrm_rsc_op id="{id}_last_0" operation_key="{id}_start_0" operation="start"
                call-id="1" rc-code="0" op-status="0" interval="0" transition-key="1:1:0:x"/></lrm_resource>"#
            )
        });
        let member = r#"in_ccm="true" crmd="online" join="member" expected="member""#;
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"><configuration><crm_config/>
            <nodes><node id="1" uname="host1"/><node id="3" uname="host3"/></nodes>
            <resources><primitive id="vm2" {agent}/><primitive id="vm4" {agent}/></resources><constraints>{}</constraints></configuration>
            <status><node_state id="1" uname="host1" {member}/>
            <node_state id="3" uname="host3" {member}><lrm id="3"><lrm_resources>{}</lrm_resources></lrm></node_state></status></cib>"#,
            self.constraints,
            history.concat()
        );
        let cib = Cib::parse(&xml).expect("a CIB");
        (ClusterSnapshot::of(self.status.clone(), &cib, self.fencings.clone(), NOW), cib)
    }

    fn only_row(&self) -> ProblemView {
        let (snapshot, cib) = self.snapshot();
        let mut rows = rows(&snapshot, &cib, &Vec::from_iter(&self.events), &|_| "04:58".to_owned());
        assert_eq!(rows.len(), 1, "{rows:#?}");
        rows.remove(0)
    }
}

#[test]
fn a_host_that_cannot_be_fenced_is_one_row_with_the_agent_s_output_in_its_details() {
    let mut scene = Scene::new("unclean");
    scene.fence(NOW_MS - 900_000, FenceOutcome::Failed);
    let lost = Event { kind: EventKind::HostLost, about_host: Some("host3".into()), ..Event::default() };
    scene.events.push(Event { wall_ms: NOW_MS - 60_000, ..lost });
    (0..10).for_each(|attempt| scene.fence(NOW_MS - 59_000 + attempt * 5_000, FenceOutcome::Failed));
    scene.status.advice.push(Advice::ConfirmOff { host: "host3".into() });
    let row = scene.only_row();
    assert_eq!(row.title, "host3 is not responding, and fencing failed 10 times");
    assert_eq!(
        row.sentences,
        ["vm2 and vm4 may still be running there, and cannot restart until host3 is confirmed off."]
    );
    assert_eq!((row.since_ms, row.asks_about.as_deref()), (Some(NOW_MS - 60_000), Some("host3")));
    assert!(row.details.concat().contains("the socket does not react") && !row.can_acknowledge, "{row:?}");
}

#[test]
fn a_failed_fence_device_offers_a_test_and_no_command() {
    let mut scene = Scene::new("online");
    scene.fence(NOW_MS - 60_000, FenceOutcome::Failed);
    let row = scene.only_row();
    assert_eq!(row.title, "Fence device \"pdu\" failed on its last use");
    assert_eq!(row.remedy, Some(Fix::RealDrill { host: "host3".into() }));
    assert!(row.can_acknowledge && !row.sentences.concat().contains('`'), "{row:?}");
}

#[test]
fn a_host_without_quorum_has_one_row_and_calls_nothing_down() {
    let mut scene = Scene::new("unclean");
    (scene.status.quorate, scene.status.stops_in_seconds) = (false, Some(11));
    scene.status.warnings.push("no quorum: 1 of 2 votes".into());
    let row = scene.only_row();
    assert_eq!(row.title, "host1 cannot reach host3");
    let expected = [
        "The other hosts and their VMs may still be running.",
        "Without quorum, host1 stops its own VMs in 11 s.",
    ];
    assert_eq!(row.sentences, expected);
    assert_eq!(row.details, ["no quorum: 1 of 2 votes."]);
}

#[test]
fn a_host_counts_as_fenced_when_the_fencing_has_ended() {
    let mut scene = Scene::new("online");
    scene.fence(NOW_MS - 180_000, FenceOutcome::Succeeded);
    scene.fencings[0].ended_ms = Some(NOW_MS - 60_000);
    let row = scene.only_row();
    assert_eq!((row.title.as_str(), row.since_ms), ("host3 was fenced at 04:58", Some(NOW_MS - 60_000)));
}

#[test]
fn an_acknowledgement_lasts_until_the_problem_occurs_again() {
    let mut scene = Scene::new("online");
    scene.fence(NOW_MS - 60_000, FenceOutcome::Succeeded);
    let row = scene.only_row();
    assert_eq!(row.title, "host3 was fenced at 04:58");
    assert_eq!(row.sentences, ["Power-off confirmed.", "host3 has rejoined."]);
    assert!(row.acknowledged.is_none());
    scene.acknowledge(&row.key, NOW_MS - 30_000);
    assert_eq!(scene.only_row().acknowledged.map(|one| one.user).as_deref(), Some("ann"));
    scene.fence(NOW_MS - 10_000, FenceOutcome::Succeeded);
    assert!(scene.only_row().acknowledged.is_none());
}

#[test]
fn a_warning_without_a_time_is_acknowledged_for_a_day_and_an_outage_never() {
    let mut scene = Scene::new("online");
    scene.status.warnings.push("the disk of host1 is full. Run `df`".into());
    let row = scene.only_row();
    assert_eq!((row.title.as_str(), row.sentences.len()), ("the disk of host1 is full", 0));
    for (age_ms, is_in_effect) in [(1_000, true), (UNDATED_ACKNOWLEDGED_MS, false)] {
        scene.acknowledge(&row.key, NOW_MS - age_ms);
        assert_eq!(scene.only_row().acknowledged.is_some(), is_in_effect);
    }
    let mut scene = Scene::new("unclean");
    let key = scene.only_row().key;
    scene.acknowledge(&key, NOW_MS);
    assert!(scene.only_row().acknowledged.is_none());
}

#[test]
fn a_failed_start_is_worded_from_its_result() {
    let mut scene = Scene::new("online");
    let reason = "parameter disk: /srv/a: No such file or directory (os error 2)".to_owned();
    let failure = FailedOperation {
        resource: "vm2".into(),
        host: "host1".into(),
        task: "start".into(),
        rc: 5,
        ..FailedOperation::default()
    };
    scene.status.failed_operations.push(FailedOperation { reason, ..failure });
    let row = scene.only_row();
    assert_eq!(row.title, "Could not start vm2 on host1");
    assert_eq!(row.sentences[0], "A program or file that it needs was not found.");
    assert!(row.details[0].contains("os error 2"), "{row:?}");
}

#[test]
fn the_constraint_of_a_migration_is_a_problem_only_once_the_migration_is_over() {
    let mut scene = Scene::new("online");
    scene.constraints = r#"<rsc_location id="cli-prefer-vm2" rsc="vm2" node="host1" score="INFINITY"/>"#;
    let left = |scene: &Scene, tasks: &[Task]| {
        let (mut snapshot, _) = scene.snapshot();
        ignore_migrations(&mut snapshot, tasks, NOW_MS);
        snapshot.leftovers.len()
    };
    let task = |state, ended_ms| Task {
        subjects: [Subject::Resource("vm2".into())].into(),
        state,
        ended_ms,
        ..Task::default()
    };
    assert_eq!(left(&scene, &[task(TaskState::Running, None)]), 0);
    assert_eq!(
        left(&scene, &[task(TaskState::Succeeded, Some(NOW_MS + 5))]),
        0,
        "it ended after the snapshot"
    );
    assert_eq!(
        left(&scene, &[task(TaskState::Succeeded, Some(NOW_MS - 60_000)), task(TaskState::Halted, None)]),
        1
    );
    assert_eq!(scene.only_row().title, "vm2 is pinned to host1");
    scene.status.waiting_for = Some("the migration".into());
    assert_eq!(left(&scene, &[]), 0, "its task is not submitted yet");
}
