//! Tests a cluster that mixes hosts of the previous release and of this one. `./dev full releases` builds the previous release.

mod site;

use std::collections::BTreeMap;
use std::fs;

use super::*;

const HOSTS: [&str; 3] = ["host1", "host2", "host3"];

fn previous_program() -> Option<String> {
    let previous = std::env::var("HAFEN_PREVIOUS").unwrap_or_default();
    let is_named = || hafen_test_support::require(!previous.is_empty(), "HAFEN_PREVIOUS names no program");
    (can_hold_a_lab() && is_named()).then_some(previous)
}

fn crm(lab: &Lab, host: &str, command: &str) {
    does(lab, host, &format!("hafen crm -F {command}"));
}

/// Returns the first heartbeat, the last heartbeat and the host of each run of the recorder, keyed by the run's name.
fn runs(lab: &Lab) -> BTreeMap<String, (u64, u64, String)> {
    let mut runs = BTreeMap::new();
    let log = fs::read_to_string(lab.layout().shared().join("r.log")).unwrap_or_default();
    for line in log.split_inclusive('\n').filter(|line| line.starts_with("HB") && line.ends_with('\n')) {
        let field =
            |name| line.split(' ').find_map(|word| word.strip_prefix(name)).expect("a field").to_owned();
        let at: u64 = field("n=").parse().expect("a time");
        runs.entry(field("boot=")).or_insert((at, at, field("host="))).1 = at;
    }
    runs
}

/// Waits until the recorder's latest run is on that host.
fn runs_on(lab: &Lab, host: &str) {
    until(&format!("r runs on {host}"), || runs(lab).into_values().max().is_some_and(|run| run.2 == host));
}

/// Moves the recorder to each host, by commands on each host, with a refresh in between.
fn move_around(lab: &Lab) {
    for (at, to) in [("host1", "host2"), ("host2", "host1"), ("host3", "host3")] {
        crm(lab, at, &format!("resource move r {to}"));
        runs_on(lab, to);
        // Settle first. If a refresh cancels a monitor during its first run, a coordinator of the previous release waits for the
        // monitor's timeout.
        settled(lab, 3);
        crm(lab, to, "resource refresh r");
        settled(lab, 3);
    }
}

/// Has each host call the peer service and the host service of the others, and has one renew the certificates of all.
fn call_each_other(lab: &Lab, renewer: &str) {
    for host in HOSTS {
        let files = does(lab, host, "hafen files");
        assert!(files.contains("same      /etc/corosync/corosync.conf"), "{host}: {files}");
        // This fails unless every host reports its size.
        does(lab, host, "hafen capacity");
    }
    does(lab, renewer, "hafen pki renew");
}

/// Has the executors of the previous release feed a watchdog. They learn of it only when they are started.
fn arm_watchdogs(lab: &Lab) {
    let entry = format!("\"watchdog\": {{\"socket\": \"{}\"}},", lab.layout().power_socket().display());
    for host in HOSTS {
        does(lab, host, &format!("sed -i '1a {entry}' /etc/hafen/daemon.json && lab-service restart hafen"));
        settled(lab, 3);
        lab.kill_processes(host, &["hafen", "executor"]).expect("killed");
        settled(lab, 3);
    }
    crm(lab, "host1", "configure property stonith-watchdog-timeout=60s");
    until("all are armed", || {
        lab.power().list().is_ok_and(|all| all.iter().all(|host| host.watchdog_ms.is_some()))
    });
}

#[test]
fn full_hosts_are_upgraded_one_by_one() {
    let Some(previous) = previous_program() else { return };
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let (program, old) =
        (lab.layout().executable().display().to_string(), lab.layout().shared().join("previous"));
    fs::copy(previous, &old).expect("copied");
    for host in HOSTS {
        does(&lab, host, &format!("mount --bind {} {program}", old.display()));
    }
    set_up(&lab, 3);
    does(
        &lab,
        "host1",
        &format!("hafen fence add fence_hafen_lab switch={}", lab.layout().power_socket().display()),
    );
    let log = lab.layout().shared().join("r.log");
    crm(
        &lab,
        "host1",
        &format!(
            "configure primitive r ocf:lab:recorder params log={} op monitor interval=2s",
            log.display()
        ),
    );
    move_around(&lab);
    arm_watchdogs(&lab);

    for host in ["host3", "host1"] {
        let before = runs(&lab).len();
        does(&lab, host, &format!("umount --lazy {program} && lab-service restart hafen"));
        settled(&lab, 3);
        until("the executor is replaced", || {
            let compare = format!("test /proc/$(pgrep --oldest -f '^[^ ]*hafen executor')/exe -ef {program}");
            shell(&lab, host, &format!("{compare} && echo yes")) == "yes"
        });
        assert_eq!(runs(&lab).len(), before, "an upgrade restarts nothing");
        // First a host of this release renews, then one of the previous release.
        call_each_other(&lab, if host == "host3" { "host3" } else { "host2" });
        move_around(&lab);
    }

    let power = hafen_lab::power::power_events(lab.layout()).expect("a journal");
    assert!(power.iter().all(|event| event.what != "watchdog-expired"), "{power:?}");

    // The last old host is lost while it runs the resource, and reboots into the new release.
    crm(&lab, "host1", "configure location first r 200: host2");
    crm(&lab, "host1", "resource clear r");
    runs_on(&lab, "host2");
    crm(&lab, "host1", "configure location second r 100: host1");
    crm(&lab, "host1", "configure property stonith-action=off");
    lab.power().off("host2").expect("off");
    runs_on(&lab, "host1");
    lab.power().on("host2").expect("on");
    settled(&lab, 3);
    move_around(&lab);

    let mut runs: Vec<_> = runs(&lab).into_values().collect();
    runs.sort();
    assert!(runs.windows(2).all(|pair| pair[0].1 < pair[1].0), "two runs overlap: {runs:?}");
    assert!(!shell(&lab, "host1", "hafen events --last 2000").contains("is refused"));
}
