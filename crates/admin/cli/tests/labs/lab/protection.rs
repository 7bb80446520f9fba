//! Tests the warnings about protection that is switched off in a running cluster.

use std::time::Duration;

use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, hosts, shell, up};

#[test]
fn protection_that_is_off_is_what_status_begins_with() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(2));
    let hafen = |line: &str| shell(&lab, "host1", &format!("{EXECUTABLE} {line} 2>&1"));
    let until = |line: &str, begin: &str| {
        let mut output = String::new();
        let is_so = (0..120).any(|_| {
            std::thread::sleep(Duration::from_millis(250));
            output = hafen(line);
            output.starts_with(begin)
        });
        assert!(is_so, "{line}: {begin}: {output}");
    };
    until("status", "Cluster ");
    until("crmadmin -S host1", "Controller on host1");
    let changed = (0..120).any(|_| {
        std::thread::sleep(Duration::from_millis(250));
        hafen("crm configure property maintenance-mode=true").contains("maintenance mode is on")
    });
    assert!(changed, "the change prints a warning");
    for line in ["status", "budget"] {
        until(line, "NOT PROTECTED: maintenance mode is on");
    }
    assert!(
        hafen("status --json").contains(r#""protection":[{"extent":"off""#),
        "{}",
        hafen("status --json")
    );
    let listed = hafen("config history");
    assert!(listed.contains("changed nvpair") || listed.contains("new nvpair"), "{listed}");
    let undone = hafen("config undo");
    assert!(undone.contains("is undone"), "{undone}");
    until("status", "Cluster ");
    let output = hafen("crm resource stop fencing");
    assert!(output.contains("the fence device fencing is stopped"), "{output}");
    until("status", "NOT PROTECTED: the fence device fencing is stopped: what host1 and host2 run");
}
