//! Tests cluster setup with real Corosync, on hosts with their own networks: `init`, `join`, `leave`, `remove`, `files`,
//! `quorum tune`.

mod agent_change;
mod bundles;
mod guards;
mod keys;
mod links;
mod maintenance;
mod members;
mod releases;
mod remote;
mod restarts;
mod role;
mod self_fencing;
mod shutdown;
mod switch_over;
mod users;
mod xen;

use std::time::{Duration, Instant};

use hafen_lab::net::ShapeChange;
use hafen_lab::{Lab, LabSpec, NetSpec};

use crate::support::{LabFolder, can_hold_a_lab, hosts, shell, up};

/// Timeout of every wait.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Options that select the two cluster links of the lab's hosts.
const LINKS: &str = "--bind 10.77.0.0/24 --link 10.77.1.0/24";

/// Hosts without Corosync and Hafen.
fn bare(count: u32) -> LabSpec {
    LabSpec { net: Some(NetSpec { bare: true, ..NetSpec::default() }), ..hosts(count) }
}

fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "never came about: {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Runs a command, and returns its stdout and stderr followed by its exit status.
fn output_of(lab: &Lab, host: &str, command: &str) -> String {
    shell(lab, host, &format!("{command} 2>&1; echo \"exit $?\""))
}

/// Runs a command that must succeed, and returns its output.
fn does(lab: &Lab, host: &str, command: &str) -> String {
    let text = output_of(lab, host, command);
    assert!(text.ends_with("exit 0"), "{host}: {command}: {text}");
    text
}

/// Runs a command that must fail and print all `words`.
fn refuses(lab: &Lab, host: &str, command: &str, words: &[&str]) {
    let text = output_of(lab, host, command);
    assert!(!text.ends_with("exit 0"), "{host}: {command}: {text}");
    for word in words {
        assert!(text.contains(word), "{host}: {command}: '{word}' is not in: {text}");
    }
}

/// Extracts the join command for the next host from the output of a command.
fn join_line(text: &str) -> String {
    let line = text.lines().find(|line| line.contains("| hafen join ")).expect("a line for the next host");
    line.to_owned()
}

/// Extracts the token from a join command.
fn token(line: &str) -> &str {
    line.split(' ').nth(1).expect("a token")
}

/// Creates a token on `host`, and returns the join command.
fn invited(lab: &Lab, host: &str) -> String {
    join_line(&does(lab, host, "hafen token"))
}

/// Creates a cluster on host1, and lets the other hosts join.
fn set_up(lab: &Lab, count: u32) {
    let mut line = join_line(&does(lab, "host1", &format!("hafen init --name web {LINKS}")));
    for id in 2..=count {
        does(lab, &format!("host{id}"), &line);
        line = invited(lab, &format!("host{id}"));
    }
    settled(lab, count);
}

/// Waits until each of the first `count` hosts sees all of them online and has nothing left to do.
fn settled(lab: &Lab, count: u32) {
    let hosts: Vec<String> = (1..=count).map(|id| format!("host{id}")).collect();
    settled_on(lab, &hosts.iter().map(String::as_str).collect::<Vec<_>>());
}

/// Like [`settled`], for a cluster of the given hosts.
fn settled_on(lab: &Lab, hosts: &[&str]) {
    for host in hosts {
        until(&format!("{host} sees {hosts:?} and has settled"), || {
            let status = shell(lab, host, "hafen status 2>&1");
            status.matches(" online").count() == hosts.len() && status.contains("Nothing to do")
        });
    }
}

fn two_node(lab: &Lab, host: &str) -> bool {
    shell(lab, host, "corosync-quorumtool -s | grep Flags:").contains("2Node")
}

#[test]
fn a_cluster_sets_itself_up_in_two_commands() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let line = join_line(&does(&lab, "host1", &format!("hafen init --name web {LINKS}")));
    settled(&lab, 1);
    let policy = does(&lab, "host1", "chrt -p $(cat /run/corosync.pid)");
    assert!(!policy.contains("SCHED_RR"), "Corosync can starve the lab's switch: {policy}");
    does(&lab, "host2", &line);
    settled(&lab, 2);
    assert!(two_node(&lab, "host1") && two_node(&lab, "host2"));
    refuses(&lab, "host3", &line, &["the token was used already, by host2"]);
    // The token can also be passed as an argument, where its exposure does not matter.
    let line = invited(&lab, "host2");
    does(&lab, "host3", &format!("hafen join host2 --token {}", token(&line)));
    settled(&lab, 3);
    assert!(!two_node(&lab, "host1") && !two_node(&lab, "host3"), "cleared when a third joins");
    let conf = shell(&lab, "host3", "cat /etc/corosync/corosync.conf");
    for part in ["transport: knet", "crypto_cipher: aes256", "crypto_hash: sha256", "ring1_addr: 10.77.1.3"] {
        assert!(conf.contains(part), "{part} is not in\n{conf}");
    }
    let files = does(&lab, "host2", "hafen files");
    assert!(!files.contains("conflict") && files.contains("same      /etc/corosync/authkey"), "{files}");
    // Repeating `init` and `join` changes nothing.
    does(&lab, "host1", "hafen init");
    does(&lab, "host2", &invited(&lab, "host1"));
    assert_eq!(shell(&lab, "host1", "cat /etc/corosync/corosync.conf"), conf);
    // The second link is connected too.
    let ring = "corosync-cfgtool -n | grep -c 'enabled connected'";
    until("both links are connected", || shell(&lab, "host1", ring) == "4");
    lab.power().off("host3").expect("off");
    until("host3 is missed", || shell(&lab, "host1", "hafen status").contains("host3     unclean"));
    lab.power().on("host3").expect("on");
    settled(&lab, 3);
}

#[test]
fn what_is_wrong_is_refused_and_leaves_nothing() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    let mcast = "hafen init --bind eth0 --mcast 239.192.14.15";
    for (command, words) in [
        ("hafen init", &["several networks", "--bind", "10.77.1.1 on eth1"][..]),
        ("hafen init --bind 192.168.7.0/24", &["no address in the network"]),
        ("hafen init --bind 10.77.0.0/16", &["3 addresses", "Say which one"]),
        ("hafen init --bind eth0 --link eth0", &["no second way"]),
        ("hafen init --bind eth0 --detection 300", &["cannot be noticed within 300 ms", "number between"]),
        ("hafen init --bind eth0 --name 'a b'", &["cannot be a cluster's name"]),
        ("hafen init --bind eth0 --fence 'fence x'", &["no name of an agent"]),
        (&format!("{mcast} --link eth1"), &["one link", "knet has up to eight"]),
        (&format!("{mcast} --encryption yes"), &["neither encrypts nor authenticates", "knet encrypts"]),
        ("hafen init --bind eth0 --mcast 10.0.0.1", &["no multicast address"]),
        ("hafen token", &["in no cluster", "hafen init"]),
        ("hafen files", &["in no cluster"]),
        ("hafen quorum tune", &["in no cluster"]),
        ("hafen join host2 --token x", &["does not begin with"]),
        ("hafen join host2 </dev/null", &["no token was given", "--token-file"]),
        ("hafen join host2 --token-file /nonexistent", &["/nonexistent", "No such file"]),
        ("hafen join host2 --token-file - </dev/null", &["no token was given"]),
        ("hafen join host2 --token x --token-file -", &["cannot be used with"]),
        ("hafen pki renew", &["in no cluster"]),
        (
            "hafen init --bind eth0 --mcast ff15::77",
            &["ff15::77 is an address of IPv6, and this host has none"],
        ),
        ("hafen token --lifetime 1y", &["is no time"]),
    ] {
        refuses(&lab, "host1", command, words);
    }
    let left = shell(&lab, "host1", "ls -A /etc/corosync /etc/hafen /var/lib/hafen");
    for part in ["corosync.conf", "authkey", "pki", "pending", "daemon.json"] {
        assert!(!left.contains(part), "{part} is left behind:\n{left}");
    }
    does(&lab, "host1", "hafen init --name one --bind eth0");
    let line = invited(&lab, "host1");
    let token = token(&line).to_owned();
    for (command, words) in [
        (format!("hafen join nosuch --token {token}"), &["'nosuch' does not resolve"][..]),
        (format!("hafen join host2 --token {token}"), &["does not answer", "start the daemon"]),
        (format!("hafen join host1 --token {}", token.replace("hafen1-A", "hafen1-B")), &["mistyped"]),
        (format!("hafen join host1 --token {token} --address 0=nonsense"), &["is no address"]),
    ] {
        refuses(&lab, "host2", &command, words);
    }
    let short = join_line(&does(&lab, "host1", "hafen token --lifetime 1s"));
    std::thread::sleep(Duration::from_millis(2100));
    refuses(&lab, "host2", &short, &["the token ended", "hafen token"]);
    let left = shell(&lab, "host2", "ls -A /etc/corosync /etc/hafen");
    assert!(!left.contains("pending") && !left.contains("pki") && !left.contains("corosync.conf"), "{left}");
    // A host of another cluster cannot use this cluster's token.
    does(&lab, "host2", "hafen init --name two --bind eth0");
    refuses(&lab, "host2", &line, &["in the cluster 'two' already", "hafen leave"]);
    refuses(&lab, "host1", "hafen init --name two", &["in the cluster 'one' already"]);
    refuses(&lab, "host2", "hafen leave", &["the last host", "--last"]);
    does(&lab, "host2", "hafen leave --last");
    does(&lab, "host2", &line);
    settled(&lab, 2);
    assert!(
        shell(&lab, "host2", "hafen status").contains("Cluster one"),
        "nothing of the other cluster came along"
    );
}

#[test]
fn commands_killed_anywhere_are_completed_by_the_next_run() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let init = format!("hafen init --name web {LINKS}");
    kill_and_complete(&lab, "host1", &init, &[5, 15, 40, 100, 250]);
    settled(&lab, 1);
    for id in 2..=3 {
        let line = invited(&lab, "host1");
        kill_and_complete(&lab, &format!("host{id}"), &line, &[10, 30, 60, 120, 300, 700]);
        settled(&lab, id);
    }
    let conf = shell(&lab, "host1", "cat /etc/corosync/corosync.conf");
    assert_eq!(conf.matches("nodeid:").count(), 3, "{conf}");
    assert_eq!(shell(&lab, "host1", "ls /etc/hafen | grep -E 'pending|staging'"), "");
    let files = does(&lab, "host3", "hafen files");
    assert!(!files.contains("conflict"), "{files}");
}

/// Runs a command once per delay and kills it after that delay, then runs it to completion.
fn kill_and_complete(lab: &Lab, host: &str, command: &str, delays_ms: &[u64]) {
    for delay in delays_ms {
        let seconds = *delay as f64 / 1000.0;
        shell(
            lab,
            host,
            &format!("{command} >/dev/null 2>&1 & sleep {seconds}; kill -9 $! 2>/dev/null; wait $!"),
        );
    }
    does(lab, host, command);
}

#[test]
fn the_daemon_has_precedence_over_what_it_starts() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    set_up(&lab, 2);
    let threads = shell(&lab, "host1", "ps -eLo ni=,comm=,args= | tr -s ' '");
    let preferred = |words: &[&str]| {
        let lines = threads.lines().filter(|line| line.trim().starts_with("-10 "));
        lines.filter(|line| words.iter().all(|word| line.contains(word))).count()
    };
    // The event loop and the Corosync thread have the higher priority, but the threads that they started do not.
    assert_eq!((preferred(&[" daemon"]), preferred(&["-10 corosync ", " daemon"])), (2, 1), "{threads}");
    assert!(preferred(&[" executor"]) > 0, "{threads}");
}

#[test]
fn hosts_leave_and_are_removed() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    does(&lab, "host3", "hafen leave");
    until("two hosts are left", || two_node(&lab, "host1") && two_node(&lab, "host2"));
    settled(&lab, 2);
    until("nothing is left of host3", || !shell(&lab, "host1", "hafen status").contains("host3"));
    assert!(output_of(&lab, "host3", "hafen leave").contains("is in no cluster"));
    does(&lab, "host3", &invited(&lab, "host1"));
    settled(&lab, 3);
    refuses(&lab, "host1", "hafen remove host2", &["runs", "hafen leave"]);
    refuses(&lab, "host1", "hafen remove host1", &["hafen leave"]);
    refuses(&lab, "host1", "hafen remove host9", &["no host of this cluster", "host1, host2, host3"]);
    // Shut host2 down cleanly and permanently.
    does(&lab, "host2", "/usr/bin/lab-service stop hafen && /usr/bin/lab-service stop corosync");
    until("host2 is off", || shell(&lab, "host1", "hafen status").contains("host2     offline"));
    let leave = &["1 of 3 hosts would stay", "hafen remove host2"];
    refuses(&lab, "host3", "hafen leave", leave);
    let removed = does(&lab, "host1", "hafen remove host2 --keep-keys");
    assert!(output_of(&lab, "host3", "hafen check").contains("former hosts may still have keys"));
    assert!(removed.contains("still has the key") && removed.contains("hafen pki renew"), "{removed}");
    until("host2 is out", || !shell(&lab, "host3", "hafen status").contains("host2"));
    assert!(two_node(&lab, "host3"), "set again on removal");
    refuses(&lab, "host2", "hafen files", &["host 2 is not in this cluster's nodelist"]);
    let renewed = does(&lab, "host3", "hafen pki renew");
    assert!(renewed.contains("New key and certificates on host1, host3"), "{renewed}");
    refuses(&lab, "host2", "hafen files", &["of another authority"]);
    assert!(does(&lab, "host1", "hafen files").contains("same      /etc/hafen/pki/ca-key.pem"));
    settled_on(&lab, &["host1", "host3"]);
    // The removed host can join again as a new host.
    assert!(does(&lab, "host2", "hafen leave").contains("renewed their certificates without it"));
    does(&lab, "host2", &invited(&lab, "host3"));
    settled(&lab, 3);
}

#[test]
fn certificates_are_renewed_while_the_cluster_runs() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    let old = shell(&lab, "host1", "cat /etc/hafen/pki/ca-key.pem");
    // Wherever the renewal is killed, the next run completes it.
    kill_and_complete(&lab, "host1", "hafen pki renew", &[5, 10, 15, 20, 30, 40, 60, 80]);
    for host in ["host1", "host2", "host3"] {
        assert_ne!(shell(&lab, host, "cat /etc/hafen/pki/ca-key.pem"), old);
        does(&lab, host, "hafen files");
    }
    // host3 is off during the renewal, and rejoins with a token.
    does(&lab, "host3", "/usr/bin/lab-service stop hafen && /usr/bin/lab-service stop corosync");
    until("host3 is off", || shell(&lab, "host1", "hafen status").contains("host3     offline"));
    refuses(&lab, "host1", "hafen pki renew", &["host3", "hafen remove host3", "--without host3"]);
    let renewed = does(&lab, "host1", "hafen pki renew --without host3");
    assert!(
        renewed.contains("host3 has the old ones")
            && renewed.contains("put off, because host3 is not online"),
        "{renewed}"
    );
    let back = does(&lab, "host3", &invited(&lab, "host1"));
    assert!(back.contains("new ones, too"), "{back}");
    settled(&lab, 3);
    assert!(!does(&lab, "host3", "hafen files").contains("conflict"));
}

#[test]
fn full_timings_are_measured_and_changed_on_all_hosts() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    set_up(&lab, 3);
    let measured = does(&lab, "host2", "hafen quorum tune");
    for part in ["host1 -> host3 on link 1", "host3 -> host2 on link 0", "within 4300 ms", "margin"] {
        assert!(measured.contains(part), "{part} is not in {measured}");
    }
    // The measured latencies depend on the load of the test machine. Only long timeouts fit any load.
    let tuned = does(&lab, "host2", "hafen quorum tune --detection 44300 --apply");
    assert!(tuned.contains("In place on all hosts"), "{tuned}");
    let again = does(&lab, "host1", "hafen quorum tune --detection 44300");
    assert!(again.contains("The timings fit"), "{again}");
    for host in ["host1", "host2", "host3"] {
        let token = "corosync-cmapctl -g runtime.config.totem.token";
        until("the reload has reached all", || shell(&lab, host, token).ends_with("= 20000"));
    }
    settled(&lab, 3);
    refuses(&lab, "host1", "hafen quorum tune --detection 200", &["cannot be noticed within 200 ms"]);
    // A manual edit is reported, and can be pushed to all hosts.
    shell(
        &lab,
        "host1",
        "sed -i 's/nodeid: 2/nodeid: 2\\n\\t\\tquorum_votes: 1/' /etc/corosync/corosync.conf",
    );
    let files = output_of(&lab, "host3", "hafen files");
    assert!(files.contains("newer     /etc/corosync/corosync.conf: on host1"), "{files}");
    refuses(
        &lab,
        "host2",
        "hafen quorum tune --detection 20000 --apply",
        &["corosync.conf differs", "hafen files"],
    );
    does(&lab, "host1", "hafen files push");
    assert!(does(&lab, "host3", "hafen files").contains("same      /etc/corosync/corosync.conf"));
    does(&lab, "host2", "hafen quorum tune --detection 20000 --apply");
    assert!(
        shell(&lab, "host3", "cat /etc/corosync/corosync.conf").contains("quorum_votes: 1"),
        "what was added stays"
    );
}

#[test]
fn full_the_detection_time_can_be_raised_on_a_slow_network() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    set_up(&lab, 2);
    does(&lab, "host1", "hafen quorum tune --detection 10000 --apply");
    let change = ShapeChange { delay_ms: Some(600), ..ShapeChange::default() };
    lab.frame_switch().unwrap().shape([Some("host1"), Some("host2")], None, true, change).unwrap();
    let tune = |ms: u32| format!("hafen quorum tune --echoes 1 --detection {ms} --apply");
    refuses(&lab, "host1", &tune(9_000), &["cannot be noticed within 9000 ms", "between 10000 and"]);
    for outcome in ["In place on all hosts", "In place already"] {
        let text = does(&lab, "host1", &tune(10_500));
        assert!(text.contains("warning: the measured links need") && text.contains(outcome), "{text}");
    }
    let token = "corosync-cmapctl -g runtime.config.totem.token";
    until("the reload has reached host2", || shell(&lab, "host2", token).ends_with("= 4636"));
}

#[test]
fn multicast_as_in_the_old_days() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    let text = does(&lab, "host1", "hafen init --bind eth0 --mcast 239.192.14.15");
    assert!(text.contains("anybody in the network can read"), "{text}");
    does(&lab, "host2", &join_line(&text));
    settled(&lab, 2);
    let conf = shell(&lab, "host2", "cat /etc/corosync/corosync.conf");
    assert!(conf.contains("transport: udp\n") && conf.contains("mcastaddr: 239.192.14.15"), "{conf}");
}

#[test]
fn multicast_over_ipv6_binds_to_each_hosts_own_address() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    for id in [1, 2] {
        let host = format!("host{id}");
        shell(&lab, &host, &format!("ip addr add fd00:77::{id}/64 dev eth0 nodad"));
    }
    let line = join_line(&does(&lab, "host1", "hafen init --bind eth0 --mcast ff15::77"));
    does(&lab, "host2", &line);
    settled(&lab, 2);
    for id in [1, 2] {
        let bound = shell(&lab, &format!("host{id}"), "corosync-quorumtool -s; ss -Huln");
        assert!(bound.contains(&format!("[fd00:77::{id}]:540")), "{bound}");
    }
}

#[test]
fn full_dead_hosts_keep_the_living_from_nothing() {
    members::dead_hosts_keep_the_living_from_nothing();
}

#[test]
fn full_a_remove_that_was_killed_is_completed_in_what_runs() {
    members::a_remove_that_was_killed_is_completed_in_what_runs();
}

#[test]
fn full_a_leave_that_was_killed_is_completed_in_what_runs() {
    members::a_leave_that_was_killed_is_completed_in_what_runs();
}
