//! Tests of the generated status section.

use std::collections::BTreeMap;

use hafen_protocol::message::{Execute, OperationResult};

use super::*;
use crate::history;

const UUID: &str = "6149c21b-77ec-4d97-8b22-d39d97981ad1";

fn order(task: &str, interval_ms: u64, action: u32, expected: i32) -> Execute {
    Execute {
        host: HostId(1),
        remote_node: None,
        resource: "dummy".into(),
        class: "ocf".into(),
        provider: Some("pacemaker".into()),
        agent: "Dummy".into(),
        task: task.into(),
        interval_ms,
        timeout_ms: 20_000,
        operation_key: format!("dummy_{task}_{interval_ms}"),
        transition_key: format!("{action}:1:{expected}:{UUID}"),
        parameters: BTreeMap::new(),
        meta: BTreeMap::new(),
        ordered_at: 1_687_308_300,
    }
}

fn ended(status: &mut HostStatus, order: &Execute, rc: i32) {
    ended_at(status, order, rc, 1_687_308_299);
}

/// `at` is in seconds since the Unix epoch.
fn ended_at(status: &mut HostStatus, order: &Execute, rc: i32, at: u64) {
    history::record_pending(status, order);
    let result = OperationResult {
        order: order.clone(),
        rc,
        op_status: 0,
        exit_reason: String::new(),
        output: String::new(),
        started_wall_ms: at * 1_000,
        ended_wall_ms: at * 1_000 + 20,
        queue_time_ms: 0,
        restart_parameters: None,
        identity: None,
        sequence: 0,
    };
    history::record_result(status, &result, "node1", true);
}

fn written(host_state: &HostState, status: &HostStatus) -> Cib {
    let mut cib =
        Cib::parse("<cib><configuration/><status><node_state id=\"9\" uname=\"gone\"/></status></cib>")
            .expect("a CIB");
    write(&mut cib, [HostSnapshot { host: HostId(1), uname: "node1", host_state, status }]);
    cib
}

/// Finds an element of the status by ID. Unlike in the configuration, each host may use the same IDs.
fn by_id<'a>(cib: &'a Cib, id: &str) -> Option<hafen_cib::Element<'a>> {
    cib.status()?.descendants().find(|element| element.attribute("id") == Some(id))
}

fn attributes(element: hafen_cib::Element<'_>) -> Vec<String> {
    element.attributes().map(|(name, value)| format!("{name}={value}")).collect()
}

#[test]
fn a_member_is_written_as_pacemaker_writes_it() {
    let mut status = HostStatus::default();
    ended(&mut status, &order("monitor", 0, 2, 7), 7);
    ended(&mut status, &order("monitor", 10_000, 3, 0), 0);
    status.attributes.insert("fail-count-dummy#start_0".into(), "INFINITY".into());
    let cib = written(&HostState::Member, &status);
    let states: Vec<_> = cib.node_states().collect();
    assert_eq!(states.len(), 1, "the old state is replaced");
    assert_eq!(
        attributes(states[0]),
        [
            "id=1",
            "uname=node1",
            "in_ccm=true",
            "crmd=online",
            "crm-debug-origin=hafen",
            "join=member",
            "expected=member"
        ]
    );
    let count = by_id(&cib, "status-1-fail-count-dummy.start_0").expect("the count");
    assert_eq!(
        attributes(count)[1..],
        ["name=fail-count-dummy#start_0", "value=INFINITY"].map(str::to_owned)
    );
    let probe = by_id(&cib, "dummy_last_0").expect("the probe");
    let key = format!("2:1:7:{UUID}");
    let expected = [
        "id=dummy_last_0".to_owned(),
        "operation_key=dummy_monitor_0".into(),
        "operation=monitor".into(),
        "crm-debug-origin=hafen".into(),
        "crm_feature_set=3.20.0".into(),
        format!("transition-key={key}"),
        format!("transition-magic=0:7;{key}"),
        "exit-reason=".into(),
        "on_node=node1".into(),
        "call-id=1".into(),
        "rc-code=7".into(),
        "op-status=0".into(),
        "interval=0".into(),
        "last-rc-change=1687308299".into(),
        "exec-time=20".into(),
        "queue-time=0".into(),
        "op-digest=f2317cad3d54cec5d7d7aa7d0bf35cf8".into(),
    ];
    assert_eq!(attributes(probe), expected);
    let monitor = by_id(&cib, "dummy_monitor_10000").expect("the monitor");
    assert_eq!(monitor.attribute("op-digest"), Some("4811cef7f7f94e3a35a70be7916cb2fd"));
    let resource = probe.parent().expect("its resource");
    assert_eq!(attributes(resource), ["id=dummy", "class=ocf", "provider=pacemaker", "type=Dummy"]);
    Cib::parse(&cib.to_xml()).expect("it can be read again");
}

#[test]
fn what_is_being_done_takes_the_place_of_what_was_done() {
    let mut status = HostStatus::default();
    ended(&mut status, &order("start", 0, 2, 0), 0);
    let mut migrate_to = order("migrate_to", 0, 4, 0);
    migrate_to.meta.insert("migrate_source".into(), "node1".into());
    migrate_to.meta.insert("migrate_target".into(), "node2".into());
    history::record_pending(&mut status, &migrate_to);
    history::record_pending(&mut status, &order("stop", 0, 5, 0));
    let cib = written(&HostState::Member, &status);
    let stop = by_id(&cib, "dummy_last_0").expect("the stop");
    assert_eq!(stop.attribute("operation"), Some("stop"));
    assert_eq!(stop.attribute("transition-magic"), Some(format!("-1:193;5:1:0:{UUID}").as_str()));
    assert_eq!((stop.attribute("call-id"), stop.attribute("op-status")), (Some("-1"), Some("-1")));
    assert_eq!(stop.attribute("last-rc-change"), Some("1687308300"));
    let migration = by_id(&cib, "dummy_migrate_to_0").expect("the migration");
    assert_eq!(migration.attribute("migrate_target"), Some("node2"));
}

#[test]
fn each_host_state_has_its_membership_attributes() {
    let mut status = HostStatus::default();
    ended(&mut status, &order("start", 0, 2, 0), 0);
    let cause = "lost".to_owned();
    for (host_state, join, expected, maintenance, history) in [
        (HostState::Joining, "pending", "member", true, true),
        (HostState::DaemonLost, "pending", "member", true, true),
        (HostState::Unclean { cause }, "down", "member", false, true),
        (HostState::Down { proof: None }, "down", "down", false, false),
    ] {
        let cib = written(&host_state, &status);
        let state = cib.node_states().next().expect("a state");
        assert_eq!(state.attribute("join"), Some(join), "{host_state:?}");
        assert_eq!(state.attribute("expected"), Some(expected), "{host_state:?}");
        assert_eq!(by_id(&cib, "status-1-maintenance").is_some(), maintenance, "{host_state:?}");
        assert_eq!(by_id(&cib, "dummy_last_0").is_some(), history, "{host_state:?}");
    }
    assert_eq!(written(&HostState::Unseen, &status).node_states().count(), 0);
}

/// A host that is lost during its shutdown is unclean like any other, because its resources may still run.
#[test]
fn a_host_that_is_lost_while_it_leaves_is_fenced() {
    let mut status = HostStatus::default();
    ended(&mut status, &order("start", 0, 2, 0), 0);
    status.attributes.insert("shutdown".to_owned(), "1687308400".to_owned());
    assert!(by_id(&written(&HostState::Member, &status), "status-1-shutdown").is_some());
    let cib = written(&HostState::Unclean { cause: "lost".to_owned() }, &status);
    assert!(by_id(&cib, "status-1-shutdown").is_none());
    assert!(by_id(&cib, "dummy_last_0").is_some());
}

/// Without fencing, the scheduler takes a host that is not a full member for empty. But a host whose daemon is briefly away still
/// runs its resources.
#[test]
fn what_runs_on_a_host_that_is_left_alone_starts_nowhere_else() {
    let mut active = HostStatus::default();
    ended(&mut active, &order("start", 0, 2, 0), 0);
    let mut idle = HostStatus::default();
    ended(&mut idle, &order("monitor", 0, 2, 7), 7);
    for fencing in ["true", "false"] {
        for (host_state, starts) in [
            (HostState::DaemonLost, false),
            (HostState::Joining, false),
            (HostState::Unclean { cause: "lost".into() }, fencing == "false"),
        ] {
            let mut cib = Cib::parse(
                r#"<cib have-quorum="1"><configuration><crm_config/><nodes><node id="1" uname="node1"/><node id="2" uname="node2"/></nodes>
<resources><primitive id="dummy" class="ocf" provider="pacemaker" type="Dummy"/></resources><constraints/></configuration><status/></cib>"#,
            )
            .expect("a CIB");
            cib.set_property("stonith-enabled", fencing);
            let lost =
                HostSnapshot { host: HostId(1), uname: "node1", host_state: &host_state, status: &active };
            let here = HostSnapshot {
                host: HostId(2),
                uname: "node2",
                host_state: &HostState::Member,
                status: &idle,
            };
            write(&mut cib, [lost, here]);
            let plan = hafen_scheduler::schedule(&cib, 1_687_308_400);
            let started = plan.actions.iter().any(|action| action.operation_key() == "dummy_start_0");
            let fenced = plan.actions.iter().any(|action| action.task().as_str() == "stonith");
            assert_eq!(started && !fenced, starts, "fencing {fencing}, {host_state:?}: {plan:?}");
        }
    }
}

/// A configuration with a resource whose failures expire after half a minute.
const FORGETFUL: &str = r#"<cib have-quorum="1"><configuration><crm_config/><nodes><node id="1" uname="node1"/>
<node id="2" uname="node2"/></nodes><resources><primitive id="dummy" class="ocf" provider="pacemaker" type="Dummy">
<meta_attributes id="m"><nvpair id="m-f" name="failure-timeout" value="30s"/></meta_attributes></primitive></resources>
<constraints/></configuration><status/></cib>"#;

/// With `failure-timeout`, old records without a result expire. A pending start on a host without a daemon must not.
#[test]
fn what_may_have_started_on_a_host_that_is_left_alone_starts_nowhere_else() {
    let mut starting = HostStatus::default();
    history::record_pending(&mut starting, &order("start", 0, 2, 0));
    let mut failed = HostStatus::default();
    ended_at(&mut failed, &order("monitor", 0, 2, 7), 1, 1_687_308_390);
    let mut cib = Cib::parse(FORGETFUL).expect("a CIB");
    let away = HostSnapshot {
        host: HostId(1),
        uname: "node1",
        host_state: &HostState::DaemonLost,
        status: &starting,
    };
    let here =
        HostSnapshot { host: HostId(2), uname: "node2", host_state: &HostState::Member, status: &failed };
    cib.set_property("stonith-enabled", "false");
    write(&mut cib, [away, here]);
    for now in [1_687_308_400, 1_687_312_000] {
        let plan = hafen_scheduler::schedule(&cib, now);
        let started = plan.actions.iter().any(|action| action.operation_key() == "dummy_start_0");
        assert!(!started, "{plan:?}");
    }
}

/// The stops may have been blocked for longer than the failure timeout.
#[test]
fn a_failed_migration_does_not_expire_before_its_recovery() {
    let (mut source, mut target) = (HostStatus::default(), HostStatus::default());
    ended_at(&mut target, &order("monitor", 0, 2, 7), 7, 1_687_308_370);
    ended_at(&mut source, &order("start", 0, 3, 0), 0, 1_687_308_380);
    let mut migrate_to = order("migrate_to", 0, 4, 0);
    migrate_to.meta.insert("migrate_source".into(), "node1".into());
    migrate_to.meta.insert("migrate_target".into(), "node2".into());
    ended_at(&mut source, &migrate_to, 1, 1_687_308_390);
    let mut cib = Cib::parse(FORGETFUL).expect("a CIB");
    cib.set_property("stonith-enabled", "false");
    let host_state = &HostState::Member;
    let hosts = [(1, "node1", &source), (2, "node2", &target)];
    write(
        &mut cib,
        hosts.map(|(id, uname, status)| HostSnapshot { host: HostId(id), uname, host_state, status }),
    );
    let plan = hafen_scheduler::schedule(&cib, 1_687_312_000);
    let stops = plan.actions.iter().filter(|action| action.operation_key() == "dummy_stop_0");
    assert_eq!(stops.count(), 2, "{plan:?}");
}

/// The migration's source is gone, and its records with it.
#[test]
fn what_failed_to_arrive_is_looked_for_when_the_failure_has_expired() {
    let mut target = HostStatus::default();
    ended(&mut target, &order("monitor", 0, 2, 7), 7);
    let mut migrate_from = order("migrate_from", 0, 3, 0);
    migrate_from.meta.insert("migrate_source".into(), "node1".into());
    migrate_from.meta.insert("migrate_target".into(), "node2".into());
    ended(&mut target, &migrate_from, 1);
    let mut cib = Cib::parse(FORGETFUL).expect("a CIB");
    cib.set_property("stonith-enabled", "false");
    let host_state = &HostState::Member;
    write(&mut cib, [HostSnapshot { host: HostId(2), uname: "node2", host_state, status: &target }]);
    let plan = hafen_scheduler::schedule(&cib, 1_687_312_000);
    assert!(plan.actions.iter().any(|action| action.operation_key() == "dummy_monitor_0"), "{plan:?}");
}

/// Otherwise a host that lost quorum while a VM migrated to it would not stop that VM.
#[test]
fn whether_something_arrived_is_asked_where_the_host_that_sent_it_is_away() {
    let mut migrate_to = order("migrate_to", 0, 4, 0);
    migrate_to.meta.insert("migrate_source".into(), "node1".into());
    migrate_to.meta.insert("migrate_target".into(), "node2".into());
    let mut source = HostStatus::default();
    ended(&mut source, &order("start", 0, 2, 0), 0);
    history::record_pending(&mut source, &migrate_to);
    let mut target = HostStatus::default();
    ended(&mut target, &order("monitor", 0, 2, 7), 7);
    history::record_arriving(&mut target, &migrate_to);
    let lost = HostState::Unclean { cause: "lost".into() };
    // A deleted resource would never be probed, so it counts as found.
    for (host_state, id, is_known) in
        [(HostState::Member, "dummy", true), (lost.clone(), "dummy", false), (lost, "other", true)]
    {
        let xml = format!(
            "<cib><configuration><resources><primitive id='{id}'/></resources></configuration><status/></cib>"
        );
        let mut cib = Cib::parse(&xml).expect("a CIB");
        let sender =
            HostSnapshot { host: HostId(1), uname: "node1", host_state: &host_state, status: &source };
        let here =
            HostSnapshot { host: HostId(2), uname: "node2", host_state: &HostState::Member, status: &target };
        write(&mut cib, [sender, here]);
        let state = cib.node_states().find(|state| state.attribute("uname") == Some("node2"));
        let mut records = state.expect("its state").descendants();
        assert_eq!(records.any(|record| record.name() == "lrm_resource"), is_known, "{host_state:?}");
    }
}

#[test]
fn tickets_are_kept_and_nothing_else() {
    let source = "<cib><configuration/><status a=\"b\"><!-- c --><tickets><ticket_state id=\"t\" granted=\"true\"/></tickets>\
                  <node_state id=\"9\"/></status></cib>";
    let mut cib = Cib::parse(source).expect("a CIB");
    let status = cleared(&mut cib);
    let kept = cib.document().element(status).to_xml_compact();
    assert_eq!(kept, "<status><tickets><ticket_state id=\"t\" granted=\"true\"/></tickets></status>");
    write(&mut cib, []);
    assert!(by_id(&cib, "t").is_some());
}

/// Otherwise it would be shut down with its resources still running, like a host in maintenance.
#[test]
fn a_host_leaves_only_once_it_has_joined() {
    let mut status = HostStatus::default();
    status.attributes.insert("shutdown".into(), "1".into());
    for (host_state, leaves) in
        [(HostState::Member, true), (HostState::Joining, false), (HostState::DaemonLost, false)]
    {
        let mut cib = Cib::parse("<cib><configuration/><status/></cib>").expect("a CIB");
        write(
            &mut cib,
            [HostSnapshot { host: HostId(1), uname: "node1", host_state: &host_state, status: &status }],
        );
        assert_eq!(cib.to_xml().contains("shutdown"), leaves, "{host_state:?}");
    }
}
