//! Tests the renewal of keys that a removed host knew, and the CA for browsers.

use hafen_lab::Lab;

use super::{bare, does, kill_and_complete, output_of, refuses, set_up, settled, settled_on, until};
use crate::support::{LabFolder, can_hold_a_lab, shell, up};

const STOP: &str = "/usr/bin/lab-service stop hafen && /usr/bin/lab-service stop corosync";
const START: &str = "/usr/bin/lab-service start corosync && /usr/bin/lab-service start hafen";

fn ring(lab: &Lab) -> String {
    does(lab, "host1", "corosync-quorumtool -s | grep 'Ring ID'")
}

fn keys(lab: &Lab, host: &str) -> [String; 2] {
    ["/etc/corosync/authkey*", "/etc/hafen/pki/ca-key.pem"]
        .map(|path| does(lab, host, &format!("sha256sum {path}")))
}

#[test]
fn a_removal_renews_all_keys() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    does(&lab, "host3", STOP);
    until("host3 is off", || shell(&lab, "host1", "hafen status").contains("host3     offline"));
    let old = keys(&lab, "host3");
    let removed = does(&lab, "host1", "hafen remove host3");
    assert!(removed.contains("Corosync has a new key"), "{removed}");
    settled_on(&lab, &["host1", "host2"]);
    let new = keys(&lab, "host1");
    assert!(new[0] != old[0] && new[1] != old[1] && new == keys(&lab, "host2"), "{new:?}");
    assert!(!output_of(&lab, "host2", "hafen check").contains("former hosts"));

    does(&lab, "host3", START);
    until("host3 learns of its removal", || output_of(&lab, "host3", "hafen status").contains("was removed"));
    let status = shell(&lab, "host3", "hafen status");
    assert!(status.lines().next().is_some_and(|line| line.contains("was removed")), "{status}");
    assert!(status.contains("hafen leave") && !status.contains("network"), "{status}");
    assert!(!status.to_lowercase().contains("quorum"), "{status}");
    refuses(&lab, "host3", "hafen check", &["was removed"]);
    refuses(&lab, "host3", "hafen files", &["of another authority"]);

    // A host that restarts with the key from its files can join, which proves that the ring uses the new key.
    does(&lab, "host2", &format!("{STOP} && {START}"));
    settled_on(&lab, &["host1", "host2"]);

    does(&lab, "host1", "hafen pki browser-ca >/run/browser.pem");
    for (name, is_trusted) in [("DNS:host2", true), ("DNS:bank.example", false), ("IP:192.0.2.1", false)] {
        let signed = format!(
            "openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj /CN=x -addext subjectAltName={name} \
             -CA /etc/hafen/pki/ca.pem -CAkey /etc/hafen/pki/ca-key.pem | openssl verify -CAfile /run/browser.pem"
        );
        let verdict = output_of(&lab, "host1", &signed);
        assert!(
            verdict.contains(if is_trusted { "stdin: OK" } else { "permitted subtree violation" }),
            "{name}: {verdict}"
        );
    }
}

#[test]
fn corosyncs_key_changes_only_while_fencing_is_disarmed() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    set_up(&lab, 2);
    does(&lab, "host1", "hafen crm -F configure primitive r1 ocf:pacemaker:Dummy");
    let old = keys(&lab, "host1");
    let refused = does(&lab, "host1", "hafen pki renew");
    assert!(refused.contains("Corosync keeps its old key"), "{refused}");
    let kept = keys(&lab, "host2");
    assert!(kept[0] == old[0] && kept[1] != old[1], "{kept:?}");

    does(&lab, "host1", "hafen fence disarm");
    let start =
        "ln -s /bin/sleep /run/dlm_controld; /run/dlm_controld 300 >/dev/null 2>&1 & echo $! >/run/dlm.pid";
    shell(&lab, "host2", start);
    let refused = does(&lab, "host1", "hafen pki renew");
    assert!(refused.contains("the DLM runs on host2") && keys(&lab, "host1")[0] == old[0], "{refused}");
    does(&lab, "host2", "kill $(cat /run/dlm.pid)");

    does(&lab, "host1", "hafen pki renew && hafen fence arm");
    let new = keys(&lab, "host1");
    assert!(new[0] != old[0] && new == keys(&lab, "host2"), "{new:?}");
    settled(&lab, 2);
}

/// Runs a renewal that is killed when it is about to reload Corosync.
fn kill_before_the_reload(lab: &Lab, host: &str) {
    let script = r#"'#!/bin/sh' '[ "$1" = -R ] && kill -9 $PPID && exit 1' "exec $(command -v corosync-cfgtool) \"\$@\"""#;
    let tool = "/tmp/killer/corosync-cfgtool";
    does(lab, host, &format!("mkdir -p /tmp/killer && printf '%s\\n' {script} >{tool} && chmod +x {tool}"));
    refuses(lab, host, "PATH=/tmp/killer:$PATH hafen pki renew", &["exit 137"]);
    does(lab, host, "grep keyfile /etc/corosync/corosync.conf");
}

#[test]
fn full_the_daemons_load_the_key_of_a_renewal_that_was_killed_before_the_reload() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    let before = ring(&lab);
    let version = |host| does(&lab, host, "corosync-cmapctl -g totem.config_version");
    let old_version = version("host1");
    kill_before_the_reload(&lab, "host2");
    let check = output_of(&lab, "host1", "hafen check").split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(check.contains("Corosync's key is not complete") && !check.contains("not renewed"), "{check}");
    until("Corosync has reloaded", || version("host1") != old_version);
    assert_eq!(ring(&lab), before);
    does(&lab, "host3", &format!("{STOP} && {START}"));
    settled(&lab, 3);
    assert!(does(&lab, "host1", "hafen pki renew").contains("Corosync has a new key"));
    assert!(!output_of(&lab, "host1", "hafen check").contains("pki renew"));

    // A host that restarts before the reload initially has a different key than the ring.
    kill_before_the_reload(&lab, "host2");
    does(&lab, "host3", &format!("{STOP} && {START}"));
    settled(&lab, 3);
}

#[test]
fn full_a_key_renewal_that_is_killed_anywhere_leaves_one_ring_with_one_key() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    let began = std::time::Instant::now();
    does(&lab, "host1", "hafen pki renew");
    let whole_ms = began.elapsed().as_millis() as u64;
    for part in 1..20 {
        kill_and_complete(&lab, "host1", "hafen pki renew", &[whole_ms * part / 20]);
        // A change that was only prepared blocks other changes for a minute. Backdate it.
        for host in ["host1", "host2", "host3"] {
            does(&lab, host, "touch -c -d '-2 minutes' /etc/corosync/corosync.conf?*");
        }
        let renewed = does(&lab, "host2", "hafen pki renew");
        assert!(renewed.contains("Corosync has a new key"), "{renewed}");
        // On a busy machine, Corosync's switch can split the ring for some seconds. With different keys, it would stay split.
        settled(&lab, 3);
        assert_eq!(keys(&lab, "host1"), keys(&lab, "host3"));
    }
    does(&lab, "host3", &format!("{STOP} && {START}"));
    settled(&lab, 3);
}
