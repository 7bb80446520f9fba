use hafen_api::HostReport;
use hafen_api::health::guest::GuestReport;

use super::*;

fn cluster() -> StatusReport {
    let host =
        |name: &str| HostReport { name: name.into(), state: NodeState::Online, ..HostReport::default() };
    let vm = hafen_api::ResourceReport {
        id: "web".into(),
        state: "running".into(),
        hosts: vec!["a".into()],
        virtual_machine: true,
        ..Default::default()
    };
    StatusReport { hosts: ["a", "b"].map(host).into(), resources: vec![vm], ..StatusReport::default() }
}

fn silent(host: &str, storage: &str, vm: &str, response: Response) -> StorageFault {
    let (host, storage, vms) = (host.into(), storage.into(), vec![vm.into()]);
    StorageFault { host, storage, state: StorageState::Silent, vms, response, ..StorageFault::default() }
}

fn rows(status: &StatusReport) -> Vec<(Urgency, String)> {
    health_problems(status, 100, None).iter().map(|problem| (problem.urgency, problem.text())).collect()
}

#[test]
fn many_disks_and_hosts_share_a_row() {
    let mut status = cluster();
    for host in ["a", "b"] {
        let faults = (0..100)
            .map(|number| silent(host, &format!("/nfs/{number}"), &format!("on-{host}"), Response::Common));
        status.health.storage_faults.extend(faults);
    }
    let text = "on a, b, there is no answer from 100 disks, such as /nfs/0: no other host is known to be better off, so no VM is moved. \
                Affected: on-a, on-b";
    assert_eq!(rows(&status), [(Urgency::Human, text.to_owned())]);
    assert_eq!(health_problems(&status, 0, Some("b"))[0].holds_up, ["on-b"]);
}

#[test]
fn an_obstacle_is_named() {
    let (mut status, obstacles) = (cluster(), vec![Obstacle::SetToWait { vm: "web".into() }]);
    status.health.storage_faults = vec![silent("a", "san", "web", Response::Blocked { obstacles })];
    let text =
        "on a, there is no answer from the pool san: the VMs stay, because web is set to wait. Affected: web";
    assert_eq!(rows(&status), [(Urgency::Human, text.to_owned())]);
    assert_eq!(impaired_vms(&status)["web"], Impairment::Storage);
}

#[test]
fn frames_that_no_host_receives_do_not_make_vms_count_as_cut_off() {
    let mut status = cluster();
    for (response, urgency) in
        [(Response::Common, Urgency::Risk), (Response::Waiting { seconds_left: 3 }, Urgency::Recovering)]
    {
        let (host, bridge, vms) = ("a".into(), "br0".into(), vec!["web".into()]);
        status.health.bridge_faults =
            vec![BridgeFault { host, bridge, state: BridgeState::Isolated, for_seconds: 7, vms, response }];
        assert_eq!(rows(&status)[0].0, urgency);
        assert_eq!(impaired_vms(&status).is_empty(), urgency == Urgency::Risk);
    }
    status.health.bridge_faults[0].vms.clear();
    status.hosts[0].state = NodeState::Standby;
    assert_eq!(rows(&status), []);
}

#[test]
fn a_failed_guest_is_shown_also_if_it_is_not_restarted() {
    let mut status = cluster();
    for (obstacle, urgency) in
        [(guest::Obstacle::ReportOnly, Urgency::Human), (guest::Obstacle::Active, Urgency::Risk)]
    {
        let verdict = Verdict::Leave(obstacle);
        let trouble =
            GuestTrouble { fault: GuestFault::QemuSilent, since_seconds: 9, verdict, screenshot: false };
        let report = GuestReport { troubles: [("web".into(), trouble)].into(), ..GuestReport::default() };
        status.hosts[0]
            .attributes
            .insert(guest::ATTRIBUTE.into(), serde_json::to_string(&report).expect("JSON"));
        let [(found, text)] = &rows(&status)[..] else { panic!("{:?}", rows(&status)) };
        assert!(
            *found == urgency && text.starts_with("web is on a, and its QEMU does not answer: it is not"),
            "{text}"
        );
        assert_eq!(impaired_vms(&status).is_empty(), urgency == Urgency::Risk);
    }
}

#[test]
fn the_wait_for_a_bridge_has_a_time_and_a_reason() {
    assert!(bridge_wait(7, 3).contains("10 s, because the fault may be brief"));
    assert!(bridge_wait(42, 3).contains("50 s, because the network of the other hosts"));
}

#[test]
fn an_explanation_names_the_fault() {
    let mut status = cluster();
    status.health.storage_faults = vec![silent("a", "san", "web", Response::Common)];
    let part = hafen_analysis::explain::PrimitiveExplanation {
        resource: "web".into(),
        running_on: vec!["a".into()],
        role: "Started",
        planned_on: Some("a".into()),
        planned_role: "Started",
        headline: String::new(),
        because: Vec::new(),
        hosts: Vec::new(),
    };
    let lost = hafen_analysis::explain::Counterfactual {
        edit: hafen_analysis::explain::Hypothesis::Lost { host: "a".into() },
        condition: String::new(),
        outcome: String::new(),
        side_effects: String::new(),
        hosts: Vec::new(),
    };
    let mut explanation =
        Explanation { parts: vec![part], counterfactuals: vec![lost], ..Explanation::default() };
    explain_faults(&mut explanation, &status);
    assert!(explanation.counterfactuals.is_empty());
    assert_eq!(explanation.parts[0].headline, "web is on a, but has no storage.");
    assert!(explanation.parts[0].because[0].contains("the pool san"));
}

#[test]
fn a_crashed_guest_that_is_left_can_be_restarted_by_hand() {
    let verdict = Verdict::Leave(guest::Obstacle::ReportOnly);
    for fault in [GuestFault::Panic, GuestFault::QemuSilent] {
        let trouble = GuestTrouble { fault, since_seconds: 9, verdict, screenshot: false };
        let fix = of_guest("web", "a", &trouble).expect("a problem").fix;
        assert_eq!(fix.contains("`hafen vm restart web`"), fault == GuestFault::Panic, "{fix}");
    }
}

#[test]
fn a_vm_without_storage_gets_no_advice_to_free_space() {
    let mut status = cluster();
    status.resources[0].paused = Some(hafen_vm_config::PauseReason::IoError);
    for (host, has_row) in [("b", true), ("a", false)] {
        status.health.storage_faults = vec![silent(host, "san", "web", Response::Common)];
        assert_eq!(crate::problems::resources::paused(&status, &status.resources[0]).is_some(), has_row);
    }
}

#[test]
fn a_vm_that_is_paused_for_a_disk_switch_gets_no_advice_to_resume_it() {
    use hafen_vm_config::PauseReason;
    let mut status = cluster();
    for (pause, is_advised) in [(PauseReason::User, true), (PauseReason::DiskSwitch, false)] {
        status.resources[0].paused = Some(pause);
        let fix = crate::problems::resources::paused(&status, &status.resources[0]).expect("a problem").fix;
        assert_eq!(fix.contains("`hafen vm resume web`"), is_advised, "{fix}");
    }
}

#[test]
fn the_warning_of_a_monitor_does_not_repeat_a_failed_guest() {
    let verdict = Verdict::Leave(guest::Obstacle::ReportOnly);
    let trouble = GuestTrouble { fault: GuestFault::Panic, since_seconds: 9, verdict, screenshot: false };
    let row = of_guest("web", "a", &trouble).expect("a problem");
    for (host, rc, is_repeated) in [("a", 190, true), ("a", 1, false), ("b", 190, false)] {
        let failure = hafen_api::FailedOperation {
            resource: "web".into(),
            host: host.into(),
            rc,
            ..Default::default()
        };
        assert_eq!(crate::problems::failures::repeats(&failure, &row), is_repeated);
    }
}
