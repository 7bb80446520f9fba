//! Tests hosts that join and leave while others are off, and setup commands that are killed. Afterwards, the running Corosync and
//! daemons must have the right configuration.

use hafen_lab::Lab;

use super::{bare, does, invited, join_line, output_of, refuses, set_up, settled, settled_on, until};
use crate::support::{LabFolder, can_hold_a_lab, shell, up};

/// Returns the host names in the nodelist of the Corosync that runs on `host`.
fn corosync_runs_with(lab: &Lab, host: &str) -> String {
    let names = "corosync-cmapctl -b nodelist.node. | sed -n 's/.*\\.name (str) = //p' | sort | tr '\\n' ' '";
    shell(lab, host, names)
}

/// Returns the hosts that the daemon on `host` counts for quorum.
fn daemon_counts(lab: &Lab, host: &str) -> String {
    shell(lab, host, "hafen quorum | sed -n 's/^  \\(host[0-9]*\\) .*/\\1/p' | sort | tr '\\n' ' '")
}

/// Powers the hosts off, and confirms their fencing manually, because there is no fence device.
fn off_for_good(lab: &Lab, at: &str, hosts: &[&str]) {
    for host in hosts {
        lab.power().off(host).expect("off");
    }
    for host in hosts {
        until(&format!("{host} is missed"), || {
            shell(lab, at, "hafen status").contains(&format!("{host}     unclean"))
        });
        does(lab, at, &format!("hafen fence confirm {host} --yes-host {host}"));
        until(&format!("{host} is off"), || {
            shell(lab, at, "hafen status").contains(&format!("{host}     offline"))
        });
    }
}

const REMOVED: &str =
    "This host was removed from the cluster: run `hafen leave` here first, then `hafen join";

pub(crate) fn dead_hosts_keep_the_living_from_nothing() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(5));
    set_up(&lab, 3);
    // With one of three hosts dead, a fourth can still join, and quorum is kept.
    off_for_good(&lab, "host1", &["host3"]);
    does(&lab, "host4", &invited(&lab, "host1"));
    settled_on(&lab, &["host1", "host2", "host4"]);
    assert!(shell(&lab, "host4", "corosync-quorumtool -s").contains("Total votes:      3"), "it has a vote");
    // When the dead host returns, it picks up the changes automatically.
    lab.power().on("host3").expect("on");
    settled(&lab, 4);
    does(&lab, "host5", &invited(&lab, "host3"));
    settled(&lab, 5);
    off_for_good(&lab, "host1", &["host4", "host5"]);
    does(&lab, "host1", "hafen remove host4 host5");
    for host in ["host1", "host2", "host3"] {
        assert_eq!(corosync_runs_with(&lab, host), "host1 host2 host3");
        assert_eq!(daemon_counts(&lab, host), "host1 host2 host3");
    }
    // A removed host learns of its removal.
    lab.power().on("host4").expect("on");
    until("host4 knows that it was removed", || shell(&lab, "host4", "hafen status").contains("was removed"));
    let check = output_of(&lab, "host4", "hafen check 2>/dev/null");
    let check = check.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(check.contains(REMOVED) && !check.contains("5405"), "{check}");
    let line = invited(&lab, "host2");
    refuses(&lab, "host4", &line, &[REMOVED]);
    does(&lab, "host4", "hafen leave");
    does(&lab, "host4", &line);
    settled_on(&lab, &["host1", "host2", "host3", "host4"]);
}

#[test]
fn the_last_of_three_goes_on_by_an_operators_word() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    for host in ["host1", "host2"] {
        lab.power().off(host).expect("off");
    }
    until("there is no quorum", || shell(&lab, "host3", "hafen status").contains("WITHOUT QUORUM"));
    refuses(&lab, "host3", "hafen remove host1 host2", &["host1"]);
    let word = |host: &str| format!("hafen quorum proceed-without {host} --yes-host {host}");
    refuses(
        &lab,
        "host3",
        &word("host1"),
        &["still has no quorum: host2 is missing", "proceed-without host2"],
    );
    does(&lab, "host3", &word("host2"));
    assert!(shell(&lab, "host3", "hafen status").contains(", quorate"));
    does(&lab, "host3", "hafen remove host1 host2");
    assert_eq!(corosync_runs_with(&lab, "host3"), "host3");
    settled_on(&lab, &["host3"]);
    // Powered on again, the two hosts form a majority of the old nodelist. Each can leave, and join again as a new host.
    for host in ["host1", "host2"] {
        lab.power().on(host).expect("on");
    }
    for host in ["host1", "host2"] {
        until(&format!("{host} learns it"), || shell(&lab, host, "hafen status").contains("was removed"));
    }
    for host in ["host1", "host2"] {
        does(&lab, host, "hafen leave");
        does(&lab, host, &invited(&lab, "host3"));
    }
    settled(&lab, 3);
}

/// Sets up a cluster of host2 and host3, and of host1, which has been off since before host3 joined.
fn host1_misses_a_join(lab: &Lab) {
    set_up(lab, 2);
    off_for_good(lab, "host2", &["host1"]);
    does(lab, "host3", &invited(lab, "host2"));
    settled_on(lab, &["host2", "host3"]);
}

#[test]
fn a_host_that_missed_a_join_forms_a_majority_with_the_new_host() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    host1_misses_a_join(&lab);
    lab.power().off("host2").expect("off");
    lab.power().on("host1").expect("on");
    until("host1 and host3 have quorum", || {
        let status = shell(&lab, "host3", "hafen status");
        assert!(!status.contains("was removed"), "{status}");
        shell(&lab, "host1", "hafen status").contains(", quorate")
    });
    assert_eq!(corosync_runs_with(&lab, "host1"), "host1 host2 host3");
}

/// Corosync is stopped on host3, so host1 gets the new corosync.conf but still finds no peer.
#[test]
fn full_a_host_that_missed_a_join_does_not_proceed_on_its_old_list() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    host1_misses_a_join(&lab);
    lab.power().off("host2").expect("off");
    does(&lab, "host3", "/usr/bin/lab-service stop corosync");
    lab.power().on("host1").expect("on");
    until("host1 answers", || shell(&lab, "host1", "hafen status").contains("host2"));
    refuses(&lab, "host1", "hafen quorum proceed-without host2 --yes-host host2", &["Nothing was changed"]);
    until("host1 names host3", || shell(&lab, "host1", "hafen status").contains("the join of host3"));
    let status = shell(&lab, "host1", "hafen status; hafen quorum; hafen status --json");
    assert!(!status.contains("proceed-without"), "{status}");
    does(&lab, "host3", "/usr/bin/lab-service start corosync");
    until("host1 has quorum", || shell(&lab, "host1", "hafen status").contains(", quorate"));
}

/// The third host is in the nodelist, but does not run yet.
#[test]
fn full_a_host_may_be_lost_while_another_joins() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 2);
    let line = invited(&lab, "host1");
    let is_listed = || shell(&lab, "host1", "cat /etc/corosync/corosync.conf").contains("name: host3");
    for ms in (40..2000).step_by(20) {
        killed(&lab, "host3", &format!("sh -c '{line}'"), ms);
        if is_listed() {
            break;
        }
    }
    assert!(is_listed());
    lab.power().off("host2").expect("off");
    until("host2 is missed", || {
        let status = shell(&lab, "host1", "hafen status");
        assert!(!status.contains("WITHOUT QUORUM"), "{status}");
        status.contains("host2     unclean")
    });
    does(&lab, "host1", "hafen fence confirm host2 --yes-host host2");
    // host3 picks up changes made before its join completes. The change that added it may still be waiting for host2, so retry.
    until("the timings are changed", || {
        output_of(&lab, "host1", "hafen quorum tune --detection 4700 --apply").ends_with("exit 0")
    });
    does(&lab, "host3", &line);
    settled_on(&lab, &["host1", "host3"]);
    lab.power().on("host2").expect("on");
    settled(&lab, 3);
    assert!(shell(&lab, "host1", "corosync-quorumtool -s").contains("Total votes:      3"));
}

/// Runs a command on a terminal, and answers its prompt.
fn typed(lab: &Lab, host: &str, command: &str, answer: &str) -> String {
    shell(lab, host, &format!("echo {answer} | script -qfec '{command}' /dev/null"))
}

#[test]
fn a_user_at_a_terminal_is_prompted_and_informed() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    set_up(&lab, 2);
    let switch = place.layout().power_socket().display().to_string();
    // A fence device is added only if it responds.
    let wrong = "hafen fence add fence_hafen_lab switch=/run/nowhere.sock";
    refuses(&lab, "host1", wrong, &["does not answer", "Nothing was changed", "--force"]);
    assert!(!shell(&lab, "host1", "hafen config show").contains("nowhere"));
    does(&lab, "host1", &format!("hafen fence add fence_hafen_lab switch={switch}"));
    does(&lab, "host1", "hafen crm configure primitive d ocf:pacemaker:Dummy");
    settled(&lab, 2);
    let status = shell(&lab, "host1", "hafen status | grep ' d '");
    let host = if status.contains("host1") { "host1" } else { "host2" };
    let output = typed(&lab, host, "hafen leave", "n");
    for part in ["! Move", "out of the cluster 'web'. Go on? (y/n)", "nothing was changed"] {
        assert!(output.contains(part), "{part} is not in {output}");
    }
    settled(&lab, 2);
    assert!(typed(&lab, host, "hafen leave", "y").contains("has left the cluster 'web'"));
    let status = status_output(&lab, host);
    assert!(status.contains("This host is in no cluster"), "{status}");
    // Imitate a `leave` that has stopped the services but not yet removed the files.
    shell(&lab, host, "mkdir -p /run/hafen; touch /run/hafen/leaving");
    let status = status_output(&lab, host);
    assert!(status.contains("`hafen leave` has not ended") && status.contains("run it again"), "{status}");
}

fn status_output(lab: &Lab, host: &str) -> String {
    output_of(lab, host, "hafen status")
}

/// Delays after which commands are killed, in milliseconds.
const MOMENTS_MS: [u32; 10] = [20, 40, 60, 80, 110, 150, 200, 300, 500, 900];

fn killed(lab: &Lab, host: &str, command: &str, ms: u32) {
    let seconds = f64::from(ms) / 1000.0;
    shell(lab, host, &format!("timeout -s KILL {seconds} {command} >/dev/null 2>&1"));
}

/// Asserts that Corosync and the daemons on host1 and host2 run without host3.
fn is_gone(lab: &Lab, ms: u32) {
    for host in ["host1", "host2"] {
        assert_eq!(corosync_runs_with(lab, host), "host1 host2", "killed after {ms} ms: {host}");
        assert_eq!(daemon_counts(lab, host), "host1 host2", "killed after {ms} ms: {host}");
    }
}

pub(crate) fn a_remove_that_was_killed_is_completed_in_what_runs() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    for ms in MOMENTS_MS {
        does(&lab, "host3", "/usr/bin/lab-service stop hafen && /usr/bin/lab-service stop corosync");
        until("host3 is off", || shell(&lab, "host1", "hafen status").contains("host3     offline"));
        killed(&lab, "host1", "hafen remove host3", ms);
        does(&lab, "host1", "hafen remove host3");
        is_gone(&lab, ms);
        does(&lab, "host3", "hafen leave");
        does(&lab, "host3", &invited(&lab, "host1"));
        settled(&lab, 3);
    }
}

pub(crate) fn a_leave_that_was_killed_is_completed_in_what_runs() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    for ms in MOMENTS_MS {
        killed(&lab, "host3", "hafen leave", ms);
        does(&lab, "host3", "hafen leave");
        is_gone(&lab, ms);
        does(&lab, "host3", &invited(&lab, "host2"));
        settled(&lab, 3);
    }
}

/// Asserts that after a killed command, the host either runs or its status gives the next step.
fn knows_what_to_do(lab: &Lab, host: &str, ms: u32) {
    let status = output_of(lab, host, "hafen status");
    let known = ["Cluster ", "run it again", "in no cluster", "no daemon answers"];
    assert!(known.iter().any(|words| status.contains(words)), "killed after {ms} ms: {status}");
    if shell(lab, host, "ls /etc/hafen").contains("pending") {
        assert!(!status.contains("os error"), "killed after {ms} ms: {status}");
    }
}

#[test]
fn full_an_init_that_was_killed_is_completed() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(1));
    for ms in MOMENTS_MS {
        let init = "hafen init --name web --bind 10.77.0.0/24";
        killed(&lab, "host1", init, ms);
        knows_what_to_do(&lab, "host1", ms);
        join_line(&does(&lab, "host1", init));
        settled(&lab, 1);
        assert_eq!(corosync_runs_with(&lab, "host1"), "host1", "killed after {ms} ms");
        does(&lab, "host1", "hafen leave --last");
    }
}

#[test]
fn full_a_join_that_was_killed_is_completed_in_what_runs() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 2);
    for ms in MOMENTS_MS {
        let line = invited(&lab, "host2");
        killed(&lab, "host3", &format!("sh -c '{line}'"), ms);
        knows_what_to_do(&lab, "host3", ms);
        does(&lab, "host3", &line);
        settled(&lab, 3);
        for host in ["host1", "host2", "host3"] {
            assert_eq!(corosync_runs_with(&lab, host), "host1 host2 host3", "killed after {ms} ms: {host}");
            let votes = shell(&lab, host, "corosync-quorumtool -s");
            assert!(votes.contains("Total votes:      3"), "killed after {ms} ms: {host}: {votes}");
        }
        does(&lab, "host3", "hafen leave");
    }
}

#[test]
fn full_a_push_that_was_killed_is_completed_in_what_runs() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    let conf = "/etc/corosync/corosync.conf";
    does(&lab, "host1", "hafen files add /etc/drbd.conf");
    for (ms, number) in MOMENTS_MS.into_iter().zip(11..) {
        let edit =
            format!("sed -i 's/\\(loss_const:\\) .*/\\1 {number}/' {conf}; echo {number} >/etc/drbd.conf");
        shell(&lab, "host1", &edit);
        killed(&lab, "host1", "hafen files push", ms);
        does(&lab, "host1", "hafen files push");
        for host in ["host1", "host2", "host3"] {
            let runs = "corosync-cmapctl -g totem.token_retransmits_before_loss_const; cat /etc/drbd.conf";
            let runs = shell(&lab, host, runs);
            assert_eq!(runs.matches(&number.to_string()).count(), 2, "killed after {ms} ms: {host}: {runs}");
        }
        does(&lab, "host2", "hafen files");
    }
    settled(&lab, 3);
}

#[test]
fn a_host_that_has_left_is_forgotten_on_request() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    does(&lab, "host2", "hafen leave");
    for host in ["host1", "host3"] {
        lab.power().off(host).expect("off");
    }
    for host in ["host1", "host3"] {
        lab.power().on(host).expect("on");
    }
    settled_on(&lab, &["host1", "host3"]);
    for host in ["host1", "host3"] {
        assert_eq!(daemon_counts(&lab, host), "host1 host3");
        let events = shell(&lab, host, "hafen events");
        assert!(!events.contains("host2 is unclean"), "{events}");
    }
}

#[test]
fn files_are_looked_at_before_they_leave() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    let conf = "/etc/corosync/corosync.conf";
    let edit = |from: &str, to: &str| shell(&lab, "host1", &format!("sed -i 's/{from}/{to}/' {conf}"));
    edit("ring0_addr: 10.77.0.3", "ring0_addr: 10.77.0.33");
    refuses(&lab, "host1", "hafen files push", &["host3 has the address 10.77.0.33", "Nothing was sent"]);
    assert!(!shell(&lab, "host2", &format!("cat {conf}")).contains("10.77.0.33"));
    edit("10.77.0.33", "10.77.0.3");
    edit("nodeid: 2", "nodeid: 2\\n\\t\\tquorum_votes: 1");
    does(&lab, "host1", "hafen files push");
    let version = "corosync-cmapctl -g totem.config_version";
    assert_eq!(shell(&lab, "host3", version), shell(&lab, "host1", version));
    assert!(does(&lab, "host1", "hafen files").contains(&format!("same      {conf}")));
    // All hosts know about an added file immediately.
    shell(&lab, "host1", "echo x >/etc/drbd.conf");
    does(&lab, "host1", "hafen files add /etc/drbd.conf");
    assert!(output_of(&lab, "host1", "hafen files diff").contains("-x"));
    does(&lab, "host1", "hafen files push");
    assert_eq!(shell(&lab, "host3", "cat /etc/drbd.conf"), "x");
}

#[test]
fn full_the_shell_removes_hosts_as_hafen_does() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(4));
    set_up(&lab, 4);
    for (host, command) in
        [("host4", "hafen crm cluster remove host4 --yes"), ("host3", "hafen crm node delete host3")]
    {
        refuses(&lab, "host1", command, &["runs", "hafen leave"]);
        does(&lab, host, "/usr/bin/lab-service stop hafen && /usr/bin/lab-service stop corosync");
        until("it is off", || shell(&lab, "host1", "hafen status").contains(&format!("{host}     offline")));
        does(&lab, "host1", command);
        assert!(
            !corosync_runs_with(&lab, "host2").contains(host) && !daemon_counts(&lab, "host2").contains(host)
        );
    }
}

#[test]
fn what_is_asked_for_is_used_or_named() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    // `init` is interrupted with one link, then run again with two.
    for ms in ["0.04", "0.1", "0.3"] {
        shell(&lab, "host1", &format!("timeout -s KILL {ms} hafen init --bind 10.77.0.0/24 >/dev/null 2>&1"));
    }
    let begun = does(&lab, "host1", "hafen init --bind 10.77.0.0/24 --link 10.77.1.0/24");
    let second = shell(&lab, "host1", "grep ring1_addr /etc/corosync/corosync.conf");
    assert!(!second.is_empty() || begun.contains("not used: --link 10.77.1.0/24"), "{begun}");
    does(&lab, "host1", "hafen leave --last");
    let line = join_line(&does(&lab, "host1", "hafen init --bind 10.77.0.0/24"));
    let again = does(&lab, "host1", "hafen init --bind 10.77.0.0/24 --link 10.77.1.0/24 --detection 5000");
    for part in ["not used: --link 10.77.1.0/24", "hafen link add 10.77.1.0/24", "not used: --detection 5000"]
    {
        assert!(again.contains(part), "{part} is not in {again}");
    }
    assert!(!again.contains("not used: --bind"), "{again}");
    let joined = does(&lab, "host2", &line);
    assert!(
        joined.contains("fast enough") && joined.contains("The next host: run 'hafen token'"),
        "{joined}"
    );
    refuses(&lab, "host3", &line, &["used already, by host2", "Run 'hafen token' on a host of the cluster"]);
    refuses(
        &lab,
        "host3",
        &line.replace("join host1", "join hots1"),
        &["'hots1' does not resolve", "Check the spelling"],
    );
    assert!(does(&lab, "host2", "hafen link add 10.77.1.0/24").contains("host1 10.77.1.1, host2 10.77.1.2"));
    until("both links are connected", || {
        shell(&lab, "host1", "corosync-cfgtool -n | grep -c 'enabled connected'") == "2"
    });
    let status = output_of(&lab, "host3", "hafen status");
    assert!(status.contains("This host is in no cluster") && status.contains("hafen init"), "{status}");
    settled(&lab, 2);
}
