//! `hafen shutdown --all` with resources that the cluster does not manage.

use super::*;

#[test]
fn a_host_that_runs_something_in_maintenance_stays_on() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) =
        up(&place, LabSpec { net: Some(NetSpec { recorders: 1, ..NetSpec::default() }), ..hosts(1) });
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    until("r1 runs", || read(lab.layout().guest_serial("r1")).contains("HB "));
    settled(&lab, 1);
    does(&lab, "host1", "hafen crm -F configure property maintenance-mode=true");
    let text = does(&lab, "host1", "hafen shutdown --all --yes");
    assert!(text.contains("host1 stays on and keeps running r1"), "{text}");
    assert!(text.contains("Everything else has stopped"), "{text}");
    until("the daemon refuses to power off", || {
        read(lab.layout().console("host1")).contains("stays on: it still runs resources")
    });
    assert!(!read(lab.layout().guest_serial("r1")).contains("stopped "));
}
