//! Hosts that go off at a time which no log shows.

use hafen_api::{FenceOutcome, FenceTry, ProofLevel};

use super::*;

/// host2 loses all its cables, and logs that. The lease proves it off, and its VM starts at once.
fn cut_off() -> World {
    let mut world = World::new(2, &[("web", "host2")]);
    for (own, other) in [("1", "host2"), ("2", "host1")] {
        world.log(own, 100, lost(other));
        world.log(own, 101, fence_start(other));
    }
    world.log("1", 131, fenced("host2"));
    world.log("1", 132, done("start", "web", "host1"));
    world.vm_is("web", ResourceState::Running, &["host1"]);
    world.host_is("host2", NodeState::Offline);
    world
}

#[test]
fn a_reset_by_the_watchdog_is_a_step_and_the_downtime_begins_with_the_loss() {
    for booted in [125, 300] {
        let mut world = cut_off();
        world.log("2", booted, of_host(EventKind::WatchdogReset, "host2"));
        let summary = world.incident().summary;
        assert!(summary.summary.contains("host2 booted after a reset by its watchdog"), "{summary:?}");
        assert_eq!(summary.vms[0].down_ms, Some(32_000));
    }
}

#[test]
fn the_proof_of_the_lease_is_not_the_beginning_of_the_downtime() {
    let mut world = cut_off();
    let wait = FenceTry {
        device: "lease".into(),
        level: 1,
        action: "wait".into(),
        succeeded: true,
        answer: String::new(),
        took_ms: 30_000,
    };
    world.facts.fencings = vec![FenceRecord {
        id: String::new(),
        target: "host2".into(),
        action: "reboot".into(),
        origin: None,
        cause: String::new(),
        by: Some("host1".into()),
        tried: vec![wait],
        proof: Some(ProofLevel::AgentReported),
        began_ms: at(101),
        ended_ms: Some(at(131)),
        outcome: FenceOutcome::Succeeded,
        error: None,
    }];
    assert_eq!(world.incident().summary.vms[0].down_ms, Some(32_000));
}

#[test]
fn after_a_power_cut_of_all_hosts_all_vms_have_an_unknown_downtime() {
    let planned = |event: Event| Event { transition: Some(1), ..event };
    let started = Event { kind: EventKind::Started, ..Event::default() };
    let by_lease = vec![started.clone(), planned(fence_start("host1")), planned(fenced("host1"))];
    for events in [by_lease, vec![confirmed("host1"), started]] {
        let mut world = World::new(2, &[("db", "host1"), ("web", "host2")]);
        for event in events {
            world.log("2", 500, event);
        }
        for vm in ["db", "web"] {
            world.log("2", 501, done("start", vm, "host2"));
            world.vm_is(vm, ResourceState::Running, &["host2"]);
        }
        world.host_is("host1", NodeState::Offline);
        let incident = world.incident();
        assert_eq!(incident.summary.impact, "db and web were restarted on host2.");
        assert!(incident.is_truncated && !incident.report("demo").contains(", after "));
    }
}
