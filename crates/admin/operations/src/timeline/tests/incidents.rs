use hafen_api::{FenceOutcome, ProofLevel};

use super::*;

fn steps(incident: &Incident) -> Vec<String> {
    incident.steps.iter().map(|step| format!("{} {}", (step.at_ms - START_MS) / 1000, step.text)).collect()
}

fn downtimes(incident: &Incident) -> Vec<(&str, OutageState, Option<u64>)> {
    let all = incident.summary.vms.iter();
    all.map(|vm| (vm.name.as_str(), vm.state, vm.down_ms.map(|down_ms| (down_ms + 500) / 1000))).collect()
}

fn record(target: &str, second: u64, proof: ProofLevel, origin: Option<&str>) -> FenceRecord {
    FenceRecord {
        id: String::new(),
        target: target.into(),
        action: "off".into(),
        origin: origin.map(str::to_owned),
        cause: String::new(),
        by: None,
        tried: Vec::new(),
        proof: Some(proof),
        began_ms: at(second),
        ended_ms: Some(at(second)),
        outcome: FenceOutcome::Succeeded,
        error: None,
    }
}

/// host2 coordinates, dies, is fenced, and returns.
fn coordinator_dies() -> World {
    let mut world = World::new(3, &[("web", "host2"), ("db", "host2"), ("mail", "host1")]);
    world.all(1, of_host(EventKind::Coordinator, "host2"));
    world.log("13", 100, lost("host2"));
    world.log("13", 100, quorum());
    world.log("13", 100, of_host(EventKind::Coordinator, "host1"));
    // A new coordinator's first plan does not name the loss as its cause.
    world.log(
        "1",
        100,
        Event { kind: EventKind::Plan, transition: Some(1), causes: vec![1], ..Event::default() },
    );
    world.log("13", 101, fence_start("host2"));
    world.log("13", 103, fenced("host2"));
    world.log("13", 108, done("start", "web", "host1"));
    world.log("13", 112, done("start", "db", "host3"));
    world.rejoins("host2", "host1", 200);
    world.facts.fencings = vec![record("host2", 103, ProofLevel::OffVerified, None)];
    world
}

#[test]
fn the_death_of_the_coordinator_is_followed_by_its_fencing_and_the_restarts() {
    let incident = coordinator_dies().incident();
    let expected = [
        "100 host2 stopped responding",
        "100 host1 took over as coordinator",
        "101 Hafen began to fence host2",
        "103 host2 was fenced; power-off confirmed",
        "108 web started on host1",
        "112 db started on host3",
        "200 host2 rejoined the cluster",
    ];
    assert_eq!(steps(&incident), expected);
    assert_eq!(
        incident.summary.summary,
        "host2 stopped responding. host2 was fenced; power-off confirmed. db and web were restarted on host3 and host1 within 12 s."
    );
    let restarted = OutageState::Restarted;
    assert_eq!(downtimes(&incident), [("db", restarted, Some(12)), ("web", restarted, Some(8))]);
    assert_eq!(incident.summary.ended_ms, Some(at(112)));
    assert_eq!(
        incident.plans.iter().map(|plan| (plan.host.as_str(), plan.number)).collect::<Vec<_>>(),
        [("host1", 1)]
    );
}

#[test]
fn each_host_finds_an_incident_under_the_same_address() {
    let mut world = coordinator_dies();
    let incident = world.incident();
    assert_eq!(incident.summary.id, "host2-1800000100");
    world.facts.status.host = "host2".into();
    assert_eq!(world.incident(), incident, "the lost host reads the other logs");
    // Without host1's log, the time comes from a clock that differs.
    world.logs.get_mut("host3").expect("a log").iter_mut().for_each(|event| event.wall_ms += 3000);
    let timeline = world.seen_with("3");
    assert_eq!(
        timeline.incident(&incident.summary.id).map(|one| one.summary.id.as_str()),
        Some("host2-1800000103")
    );
    assert!(world.incident().steps.len() == incident.steps.len(), "no event counts twice");
    for other in ["host1-1800000100", "host2-1800000900", "host2", "host2-99999999999999999999"] {
        assert!(timeline.incident(other).is_none(), "{other}");
    }
}

/// host3 is cut off at second 100, and each of 19 attempts to fence it fails.
fn unfenceable() -> World {
    let mut world = World::new(3, &[("web", "host3"), ("db", "host1")]);
    world.log("12", 100, lost("host3"));
    world.log("3", 99, lost("host1"));
    world.log("3", 99, lost("host2"));
    world.log("3", 99, quorum());
    for attempt in 0..19 {
        world.log("12", 101 + 7 * attempt, fence_start("host3"));
        world.log("12", 102 + 7 * attempt, fence_failed("host3"));
    }
    world
}

#[test]
fn a_vm_on_a_host_that_cannot_be_fenced_is_unknown_and_not_down() {
    let mut world = unfenceable();
    world.host_is("host3", NodeState::Unclean);
    world.vm_is("web", ResourceState::Unknown, &["host3"]);
    let timeline = world.seen_with("12");
    let incident = &timeline.incidents[0];
    assert_eq!(
        incident.summary.summary,
        "host3 stopped responding. Fencing of host3 failed 19 times. web may still be running on host3."
    );
    assert_eq!(downtimes(incident), [("web", OutageState::Unknown, None)]);
    assert_eq!((incident.summary.ended_ms, &incident.ending), (None, &None));
    assert_eq!(timeline.availability("web").percent, None);
    assert_eq!(timeline.availability("db").percent, Some(100.0));
}

#[test]
fn nineteen_failed_fencings_are_one_line_and_the_return_of_the_host_ends_them() {
    let mut world = unfenceable();
    world.log("3", 115, done("stop", "web", "host3"));
    world.facts.status.quorate = false;
    world.host_is("host1", NodeState::Unclean);
    world.vm_is("web", ResourceState::Stopped, &[]);
    let isolated = world.seen_with("3").incidents.remove(0).summary;
    assert_eq!((isolated.kind, isolated.ended_ms), (IncidentKind::Quorum, None));
    assert_eq!(isolated.impact, "db may still be running on host1. web is down.");

    world.facts.status.quorate = true;
    world.host_is("host1", NodeState::Online);
    world.rejoins("host3", "host1", 250);
    world.all(255, done("start", "web", "host3"));
    let incident = world.incident();
    let expected = [
        "100 host3 stopped responding",
        "100 host3 was still running, but cut off from the other hosts",
        "101 Hafen began to fence host3",
        "102 Fencing of host3 failed 19 times",
        "115 web was stopped on host3",
        "250 host3 rejoined the cluster",
        "255 web started on host3",
    ];
    assert_eq!(steps(&incident), expected);
    assert_eq!((incident.steps[3].last_ms, incident.steps[3].output.len()), (at(228), 1));
    assert_eq!(downtimes(&incident), [("web", OutageState::Restarted, Some(140))], "it ran until its stop");
    assert_eq!(
        incident.ending.as_deref(),
        Some("host3 rejoined the cluster, and Hafen restarted what was down.")
    );
    assert_eq!(
        world.timeline().incident(&isolated.id),
        Some(&incident),
        "the isolated host's address still leads to it"
    );
}

#[test]
fn vms_that_survive_an_outage_of_the_network_have_no_downtime() {
    let mut world = unfenceable();
    world.rejoins("host3", "host1", 250);
    let incident = world.incident();
    assert_eq!(downtimes(&incident), [("web", OutageState::KeptRunning, Some(0))]);
    assert_eq!(incident.summary.ended_ms, Some(at(250)));
    assert_eq!(world.timeline().availability("web").percent, Some(100.0));
}

#[test]
fn a_confirmation_by_hand_names_its_user() {
    let mut world = unfenceable();
    world.log("12", 300, confirmed("host3"));
    world.log("12", 304, done("start", "web", "host2"));
    world.host_is("host3", NodeState::Offline);
    world.facts.fencings = vec![record("host3", 300, ProofLevel::Human, Some("demo: console at 127.0.0.1"))];
    let incident = world.seen_with("12").incidents.remove(0);
    assert_eq!(
        incident.ending.as_deref(),
        Some("demo confirmed that host3 is off, and Hafen restarted what was down.")
    );
    assert_eq!(downtimes(&incident), [("web", OutageState::Restarted, Some(204))]);
    assert_eq!(downtimes(&world.incident()), downtimes(&incident), "host3's own log does not show its end");
    let report = incident.report("lab");
    for line in [
        "# host3 stopped responding\n",
        "- Began: 2027-01-15 08:01:40 UTC\n",
        "| web | host3 | restarted on host2 | 3 min 24 s |\n",
        "Fencing of host3 failed 19 times (until 2027-01-15 08:03:48 UTC).\n\n      no answer from the socket\n",
    ] {
        assert!(report.contains(line), "{line} in {report}");
    }
}

#[test]
fn two_hosts_that_fail_at_once_are_one_incident() {
    let mut world = World::new(5, &[("web", "host1"), ("db", "host5")]);
    // host1 outlives host5 by a moment.
    world.log("1234", 100, lost("host5"));
    world.log("234", 102, lost("host1"));
    for host in ["host1", "host5"] {
        world.log("234", 105, fenced(host));
        world.host_is(host, NodeState::Offline);
    }
    world.log("234", 110, done("start", "web", "host2"));
    world.log("234", 110, done("start", "db", "host3"));
    let incident = world.incident();
    assert_eq!(
        (incident.summary.kind, incident.summary.title.as_str()),
        (IncidentKind::Host, "host5 and host1 stopped responding")
    );
    assert_eq!(
        downtimes(&incident),
        [("db", OutageState::Restarted, Some(10)), ("web", OutageState::Restarted, Some(8))]
    );
}

#[test]
fn two_of_three_hosts_take_the_quorum_with_them() {
    let mut world = World::new(3, &[("web", "host1"), ("db", "host2")]);
    world.log("1", 100, lost("host2"));
    world.log("1", 100, lost("host3"));
    world.log("1", 117, done("stop", "web", "host1"));
    world.log("2", 400, of_host(EventKind::Copied, "host1"));
    world.log("12", 400, joined("host2"));
    world.log("12", 405, fence_start("host3"));
    world.log("12", 406, fenced("host3"));
    world.log("12", 410, done("start", "web", "host1"));
    world.log("12", 410, done("start", "db", "host2"));
    world.host_is("host3", NodeState::Offline);
    let incident = world.incident();
    assert_eq!(incident.summary.title, "Quorum lost without host2 and host3");
    assert_eq!(
        incident.ending.as_deref(),
        Some("Quorum returned when host2 rejoined, and Hafen restarted what was down.")
    );
    assert_eq!(
        downtimes(&incident),
        [("db", OutageState::Restarted, Some(310)), ("web", OutageState::Restarted, Some(293))]
    );
}

#[test]
fn of_two_hosts_that_lose_each_other_the_fenced_one_has_failed() {
    let mut world = World::new(2, &[("web", "host1"), ("db", "host2")]);
    for (own, other) in [("1", "host2"), ("2", "host1")] {
        world.log(own, 100, lost(other));
        world.log(own, 100, quorum());
        world.log(own, 101, fence_start(other));
    }
    world.log("2", 103, fenced("host1"));
    world.log("2", 105, done("start", "web", "host2"));
    world.rejoins("host1", "host2", 200);
    let incident = world.incident();
    assert_eq!(
        (incident.summary.kind, incident.summary.host.as_deref()),
        (IncidentKind::Host, Some("host1"))
    );
    assert_eq!(downtimes(&incident), [("web", OutageState::Restarted, Some(2))]);
}

#[test]
fn the_restart_of_a_daemon_is_no_incident() {
    for hosts in [2, 3] {
        let mut world = World::new(hosts, &[("web", "host2")]);
        world.log("13", 100, lost("host2"));
        world.host_is("host2", NodeState::DaemonLost);
        assert_eq!(world.timeline().incidents, []);
        world.host_is("host2", NodeState::Online);
        world.rejoins("host2", "host1", 103);
        // A probe that finds the VM running is logged as failed. A planned stop follows.
        world.all(104, failed("monitor", "web", "host2", 0));
        world.all(120, done("stop", "web", "host2"));
        let timeline = world.timeline();
        assert_eq!(timeline.incidents, []);
        let texts: Vec<String> = timeline.activity(&[], &[]).into_iter().map(|entry| entry.text).collect();
        assert_eq!(
            texts,
            ["web stopped on host2", "Contact with host2 was interrupted for 3 s", "web started on host2"]
        );
        assert_eq!(timeline.availability("web").percent, Some(100.0));
    }
}

#[test]
fn a_crash_and_failed_starts_are_one_incident_of_the_vm() {
    let mut world = World::new(3, &[("web", "host1")]);
    world.all(100, crashed("web", "host1"));
    world.all(101, done("stop", "web", "host1"));
    for (second, host) in [(102, "host1"), (104, "host2")] {
        world.all(
            second,
            Event { reason: Some("the disk is missing".into()), ..failed("start", "web", host, 1) },
        );
        world.all(second + 1, done("stop", "web", host));
    }
    world.vm_is("web", ResourceState::Failed, &[]);
    let open = world.incident();
    assert_eq!((open.summary.id.as_str(), open.summary.ended_ms), ("web-1800000100", None));
    assert_eq!(
        steps(&open),
        ["100 web stopped unexpectedly on host1", "102 web failed to start on host1 and host2 (2 attempts)"]
    );
    assert_eq!(open.steps[1].output, ["the disk is missing"]);
    assert_eq!(downtimes(&open), [("web", OutageState::Down, Some(900))]);
    world.all(110, done("start", "web", "host3"));
    assert_eq!(world.incident().summary.impact, "web was restarted on host3 after 10 s.");
}

#[test]
fn planned_stops_and_migrations_are_no_downtime() {
    let mut world = World::new(3, &[("web", "host1")]);
    world.all(50, done("migrate_to", "web", "host1"));
    world.all(51, done("migrate_from", "web", "host2"));
    world.all(52, done("stop", "web", "host1"));
    world.all(100, crashed("web", "host2"));
    world.all(105, done("start", "web", "host2"));
    world.all(299, changed("0.2.0"));
    world.all(300, done("stop", "web", "host2"));
    world.all(800, done("start", "web", "host3"));
    let timeline = world.timeline();
    let last = LastFailover { incident: "web-1800000100".into(), at_ms: at(100), down_ms: Some(5000) };
    assert_eq!(
        timeline.availability("web"),
        Availability { since_ms: at(0), percent: Some(99.0), last_failover: Some(last) }
    );
    assert_eq!(timeline.availability("never-started").percent, None);
    let kinds =
        |about, from_ms| timeline.marks(about, from_ms).into_iter().map(|mark| mark.kind).collect::<Vec<_>>();
    assert_eq!(kinds(Some("web"), 0), [ChartMarkKind::Migration, ChartMarkKind::Failover]);
    assert_eq!(kinds(Some("host1"), 0), [ChartMarkKind::Migration]);
    assert_eq!(kinds(None, at(60)), [ChartMarkKind::Failover]);
}

#[test]
fn a_start_without_a_logged_stop_begins_the_period_again() {
    let mut world = World::new(3, &[("web", "host1")]);
    world.all(600, done("start", "web", "host1"));
    assert_eq!(world.timeline().availability("web").since_ms, at(600));
}

#[test]
fn a_truncated_log_names_the_vms_by_the_cause_of_their_start() {
    let mut world = World::new(3, &[("web", "host2"), ("db", "host1"), ("new", "host1")]);
    world.all(50, changed("0.2.0"));
    world.log("13", 100, lost("host2"));
    world.log("13", 103, fenced("host2"));
    world.log("13", 104, changed("0.3.0"));
    world.log("13", 108, Event { causes: vec![6], ..done("start", "web", "host1") });
    world.log("13", 109, done("start", "new", "host1"));
    world.logs.values_mut().for_each(|log| log.retain(|event| event.number > 3));
    assert_eq!(downtimes(&world.incident()), [("web", OutageState::Restarted, Some(8))]);
    assert_eq!(world.timeline().availability("db").since_ms, at(50));

    world.logs.values_mut().for_each(|log| log.retain(|event| event.number > 5));
    let incident = world.incident();
    assert!(incident.is_truncated);
    assert_eq!(incident.summary.summary, "host2 was fenced. web was restarted on host1.");
    assert_eq!(downtimes(&incident), [("web", OutageState::Restarted, None)], "its beginning is unknown");
}

#[test]
fn a_failure_after_a_shutdown_of_the_whole_cluster_is_found() {
    let mut world = World::new(3, &[("web", "host2")]);
    world.all(10, done("stop", "web", "host2"));
    for (witnesses, host) in [("123", "host3"), ("12", "host2"), ("1", "host1")] {
        world.log(witnesses, 11, of_host(EventKind::Left, host));
    }
    world.all(50, of_host(EventKind::Coordinator, "host1"));
    world.all(55, done("start", "web", "host2"));
    world.log("13", 100, lost("host2"));
    world.log("13", 103, fenced("host2"));
    world.log("13", 108, done("start", "web", "host1"));
    let incident = world.incident();
    assert_eq!(incident.summary.kind, IncidentKind::Host);
    assert_eq!(downtimes(&incident), [("web", OutageState::Restarted, Some(8))]);
}

#[test]
fn an_event_keeps_its_time_if_a_host_has_logged_only_its_repetition() {
    let mut world = World::new(3, &[]);
    world.all(1, of_host(EventKind::Coordinator, "host1"));
    world.log("23", 100, lost("host1"));
    world.log("23", 100, of_host(EventKind::Coordinator, "host2"));
    world.log("23", 101, fenced("host1"));
    world.log("1", 104, Event { kind: EventKind::BusLost, ..Event::default() });
    world.all(105, of_host(EventKind::Coordinator, "host2"));
    world.rejoins("host1", "host2", 105);
    assert_eq!(steps(&world.incident())[1], "100 host2 took over as coordinator");
    let activity = world.timeline().activity(&[], &[]);
    assert!(activity.iter().all(|entry| entry.incident.is_some()), "the boot adds no entry: {activity:#?}");
}

#[test]
fn a_failed_vm_that_was_deleted_is_not_down_for_ever() {
    let mut world = World::new(3, &[]);
    world.all(100, failed("start", "gone", "host1", 1));
    let timeline = world.timeline();
    assert_eq!(timeline.incidents[0].summary.ended_ms, Some(at(100)));
    assert_eq!(
        timeline.resources["gone"].last().map(|last| (last.from_ms, last.state)),
        Some((at(100), Presence::Stopped))
    );
}
