//! Tests replacing the agent of a running resource.

use super::*;

#[test]
fn a_resource_is_stopped_by_the_agent_that_started_it() {
    change_agent("true", "true");
}

#[test]
fn a_refresh_finds_what_the_previous_agent_has_started() {
    let maintenance = "hafen crm -F configure property maintenance-mode";
    change_agent(
        &format!("{maintenance}=true"),
        &format!("hafen crm resource refresh r1 && hafen crm_resource --wait && {maintenance}=false"),
    );
}

/// Runs `before`, changes the agent, and runs `after`.
fn change_agent(before: &str, after: &str) {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) =
        up(&place, LabSpec { net: Some(NetSpec { recorders: 1, ..NetSpec::default() }), ..hosts(1) });
    let logged = |word: &str| {
        std::fs::read_to_string(lab.layout().guest_serial("r1")).unwrap_or_default().matches(word).count()
    };
    until("r1 runs", || logged("HB ") > 0);
    settled(&lab, 1);
    let update = "echo primitive r1 ocf:pacemaker:Dummy op monitor interval=2s >/tmp/r1 && hafen crm -F configure load update /tmp/r1";
    does(&lab, "host1", &format!("{before} && {update} && {after} && hafen crm_resource --wait"));
    assert_eq!(logged("stopped "), 1, "the recorder still runs");
    let dummies = || shell(&lab, "host1", "find /run -name 'Dummy-r1*' | wc -l");
    assert_eq!(dummies(), "1");
    does(&lab, "host1", "hafen crm -F resource stop r1 && hafen crm_resource --wait");
    assert_eq!((dummies().as_str(), logged("stopped ")), ("0", 1));
}
