//! Tests that a jump of the wall clock changes no decision.

use hafen_api::{Edit, Reply, Request};
use hafen_node::api::Input;
use hafen_protocol::{Delivery, HostId};

use crate::joined::{REMOTE, lose_node, with};
use crate::recovery::{change, cluster, count, fencings};
use crate::running_on;
use crate::world::World;

const TWO_DAYS_MS: i64 = 48 * 3_600_000;

fn step_clock(world: &mut World, step_ms: i64) {
    world.epoch_ms = world.epoch_ms.saturating_add_signed(step_ms);
}

/// Sets a meta attribute of `c`. Like any change, this triggers a new plan.
fn set_meta(world: &mut World, name: &str, value: &str) {
    change(world, Edit::ResourceMeta { resource: "c".into(), name: name.into(), value: Some(value.into()) });
    world.pass(1_000);
}

#[test]
fn failures_expire_after_their_timeout() {
    for (step_ms, rc) in [(0, 1), (TWO_DAYS_MS, 1), (-TWO_DAYS_MS, 1), (-TWO_DAYS_MS, 6)] {
        let mut world = cluster("");
        set_meta(&mut world, "failure-timeout", "120s");
        (1..=3).for_each(|host| world.agents.fail(host, "c", "start", rc));
        world.monitor_finds(3, "c_monitor_10000", 7);
        world.pass(10_000);
        (1..=3).for_each(|host| world.agents.work(host, "c", "start"));
        step_clock(&mut world, step_ms);
        set_meta(&mut world, "comment", "any");
        world.pass(100_000);
        assert!(running_on(&world, "c").is_empty(), "too early after {step_ms}: {}", world.story());
        world.pass(20_000);
        assert_eq!(running_on(&world, "c"), [3], "too late after {step_ms}: {}", world.story());
        assert_eq!(world.status(1).failures, Vec::<String>::new());
    }
}

#[test]
fn restarted_daemons_keep_the_age_of_a_failure() {
    let mut world = cluster("");
    set_meta(&mut world, "failure-timeout", "120s");
    world.monitor_finds(3, "c_monitor_10000", 7);
    world.pass(90_000);
    for host in (1..=3).map(HostId) {
        world.kill_daemon(host);
        world.start_daemon(host);
        world.pass(5_000);
    }
    assert_eq!(world.status(1).failures.len(), 1, "{}", world.story());
    world.pass(25_000);
    assert_eq!(world.status(1).failures, Vec::<String>::new(), "{}", world.story());
}

#[test]
fn a_failing_stop_costs_no_third_fencing() {
    let mut world = cluster(r#"<rsc_location id="off-1" rsc="c" node="host1" score="-INFINITY"/>"#);
    (1..=3).for_each(|host| world.agents.fail(host, "c", "stop", 1));
    for round in 1..=3 {
        let host = running_on(&world, "c")[0];
        world.monitor_finds(host, "c_monitor_10000", 1);
        world.pass(20_000);
        assert_eq!(fencings(&world), round.min(2), "{}", world.story());
        if round < 3 {
            world.boot(HostId(host));
            step_clock(&mut world, TWO_DAYS_MS);
            world.pass(30_000);
        }
    }
}

#[test]
fn a_remote_node_is_tried_again_at_the_usual_intervals() {
    let mut world = with(REMOTE);
    lose_node(&mut world);
    world.agents.on_remotes.clear();
    world.ask(2, Request::ConfirmOff { host: "far".into(), origin: "a test".into() });
    world.pass(10_000);
    world.ran.clear();
    for round in 0..60 {
        step_clock(&mut world, TWO_DAYS_MS);
        set_meta_of_vm(&mut world, round);
    }
    let tries = count(&world, "start", "far");
    assert!((8..=11).contains(&tries), "one in 30 s: {tries}\n{}", world.story());
}

/// Triggers a new plan, and waits 5 s.
fn set_meta_of_vm(world: &mut World, round: u32) {
    let (resource, name, value) = ("vm2".into(), "comment".into(), Some(round.to_string()));
    crate::joined::change(world, vec![Edit::ResourceMeta { resource, name, value }]);
}

#[test]
fn a_host_that_has_lost_quorum_drops_an_order_to_fence_from_before() {
    let mut world = cluster("");
    world.agents.fail(1, "a", "stop", 1);
    for host in [2, 3] {
        let ring = world.node(host).membership().view.as_ref().expect("a view").ring;
        world.input(HostId(host), Input::Bus(Delivery::Quorum { ring, quorate: false }));
        world.hang(host);
    }
    world.monitor_finds(1, "a_monitor_10000", 1);
    world.until("the order", |world| fencings(world) == 1);
    step_clock(&mut world, -TWO_DAYS_MS);
    [2, 3].into_iter().for_each(|host| world.resume(host));
    world.pass(500);
    assert!(world.story().contains("has lost quorum since"), "{}", world.story());
    assert!(world.runs(1, "a"), "host1 was switched off: {}", world.story());
}

fn fenced_ms_ago(world: &mut World, at: u32) -> Option<u64> {
    let request = world.ask(at, Request::FenceHistory { host: Some("host3".into()) });
    match world.replies.remove(&request) {
        Some(Reply::FenceHistory { fenced_ms_ago, .. }) => fenced_ms_ago,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_dlm_gets_the_true_age_of_a_fencing() {
    let mut world = cluster("");
    assert_eq!(fenced_ms_ago(&mut world, 2), None);
    world.power_off(HostId(3));
    world.until("the fencing begins", |world| fencings(world) == 1);
    let began_ms = world.now_ms;
    assert_eq!(fenced_ms_ago(&mut world, 2), None);
    world.pass(60_000);
    assert_eq!(fenced_ms_ago(&mut world, 2), Some(0), "it is still off");
    world.boot(HostId(3));
    world.pass(60_000);
    step_clock(&mut world, -TWO_DAYS_MS);
    world.fencing_fails = true;
    world.power_off(HostId(3));
    world.pass(60_000);
    let age_ms = fenced_ms_ago(&mut world, 2).expect("the first fencing");
    assert!(age_ms.abs_diff(world.now_ms - began_ms) < 100, "{age_ms}");
    world.kill_daemon(HostId(2));
    world.start_daemon(HostId(2));
    world.pass(5_000);
    assert_eq!(fenced_ms_ago(&mut world, 2), None, "a new daemon has only the record's wall clock");
}
