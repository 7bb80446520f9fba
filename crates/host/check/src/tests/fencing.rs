//! Fencing between two hosts.

use hafen_api::lease::{DiskState, HostLease, LeaseStatus};
use hafen_api::{HostReport, NodeState, StatusReport};
use hafen_system::corosync_conf::FallbackKind;

use super::*;

#[test]
fn two_hosts_without_a_fencing_delay_get_a_warning() {
    let two = CIB.replace(r#"<node id="3" uname="host3"/>"#, "").replace(" host3", "");
    let warns = |xml: &str| {
        let lines = judge(&CheckInput { cib: Some(Cib::parse(xml).expect("sound")), ..healthy() });
        let found =
            lines.into_iter().find(|line| line.level == Level::Warning && line.what.contains("both may die"));
        found.map(|line| line.hint)
    };
    assert!(warns(&two).is_some_and(|fix| fix.contains("pcmk_delay_base=host1:5s")));
    let delay = r#"<nvpair id="st-d" name="pcmk_delay_base" value="host1:5s"/></instance_attributes>"#;
    assert_eq!(warns(&two.replace("</instance_attributes>", delay)), None);
}

#[test]
fn each_kind_of_failure_has_a_line_and_a_weakness_is_a_warning() {
    let mut situation = healthy();
    daemon(&mut situation).weaknesses = vec![("it is softdog".into(), "Use hardware".into())];
    let lines = judge(&situation);
    assert_eq!(
        lines.iter().filter(|line| line.what.starts_with("if ") && line.topic == Topic::SinglePoint).count(),
        7,
        "{lines:#?}"
    );
    assert!(lines.iter().any(|line| line.level == Level::Warning && line.what == "it is softdog"));
}

#[test]
fn a_timing_out_of_range_is_a_warning() {
    let lines = judge(&CheckInput { cib: Some(with_property("lease-timeout", "1s")), ..healthy() });
    let warns = |line: &CheckResult| line.level == Level::Warning && line.what.ends_with("uses 12 s");
    assert!(lines.iter().any(warns), "{lines:#?}");
}

#[test]
fn an_overwritten_lease_disk_comes_before_the_link_that_it_breaks() {
    let mut situation = healthy();
    let conf = situation.conf.as_mut().expect("a configuration");
    conf.add_link(1, Some(FallbackKind::Disk), &BTreeMap::new());
    conf.set_link_disk("/dev/l", "id");
    situation.facts.check.links.iter_mut().for_each(|one| one.connected = one.link != 1);
    situation.measures[0].link = 1;
    situation.measures[0].echoes = 0;
    let report = HostLease { disk: DiskState::WrongHeader, ..HostLease::default() };
    let hosts = [("host1".to_owned(), Some(report))].into();
    daemon(&mut situation).lease = hafen_operations::lease_problems(&StatusReport {
        hosts: vec![HostReport { name: "host1".into(), state: NodeState::Online, ..HostReport::default() }],
        lease: Some(LeaseStatus { disk: "/dev/l".into(), hosts, ..LeaseStatus::default() }),
        ..StatusReport::default()
    });
    let mut errors = judge(&situation);
    errors.retain(|line| line.level == Level::Error);
    assert!(errors[0].what.contains("is not this cluster's lease disk"), "{errors:#?}");
    errors.retain(|line| line.topic == Topic::Ports);
    let names_disk = |line: &CheckResult| line.what.contains("/dev/l") && !line.hint.contains("firewall");
    assert!(errors.len() == 3 && errors.iter().all(names_disk), "{errors:#?}");
}
