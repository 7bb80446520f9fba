//! Local users of a host cannot lock others out of its daemon.

use std::time::Duration;

use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, hosts, shell, up};

/// Command prefix that runs as a member of the group `haclient`, as far as the kernel is concerned.
const MEMBER: &str = "setpriv --reuid daemon --regid daemon --groups haclient";
/// Command prefix that runs as a user without any relevant group.
const STRANGER: &str = "setpriv --reuid bin --regid bin --clear-groups";

#[test]
fn locks_and_connections_are_not_taken_away() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(1));
    let sh = |line: &str| shell(&lab, "host1", line);
    if sh("grep -c -e ^haclient: /etc/group; grep -c -e ^daemon: -e ^bin: /etc/passwd") != "1\n2" {
        return hafen_test_support::skip("the group haclient, or the user daemon or bin, is missing");
    }
    let answers = (0..120).any(|_| {
        std::thread::sleep(Duration::from_millis(250));
        sh(&format!("{EXECUTABLE} status >/dev/null 2>&1 && echo yes")) == "yes"
    });
    assert!(answers, "{}", sh(&format!("{EXECUTABLE} status 2>&1")));

    // A user who can open a file can lock it, and one who can write to its folder can replace it.
    let locks = sh("find /run/hafen -name '*.lock'");
    assert!(locks.contains("/run/hafen/daemon.lock") && locks.contains(".journal.lock"), "{locks}");
    for lock in locks.lines() {
        let held = sh(&format!("{STRANGER} flock -n {lock} true 2>&1; echo \"[$?]\""));
        assert!(held.contains("Permission denied"), "{lock}: {held}");
    }
    assert_eq!(sh("find /run/hafen /var/lib/hafen ! -type l ! -type s -perm /022"), "");

    // One user tries to take all available connections.
    let output = sh(&format!(
        "for n in $(seq 130); do {MEMBER} {EXECUTABLE} events --follow >/dev/null 2>&1 & all=\"$all $!\"; done; \
         for n in $(seq 240); do {MEMBER} {EXECUTABLE} status >/run/printed 2>&1 || break; sleep 0.25; done; \
         {EXECUTABLE} status >/run/of-root 2>&1; echo \"root: $?\"; cat /run/printed; kill $all"
    ));
    assert!(output.starts_with("root: 0"), "{output} {}", sh("cat /run/of-root"));
    assert!(output.contains("you have 32 connections"), "{output}");
}
