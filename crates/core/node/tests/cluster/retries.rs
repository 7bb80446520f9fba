//! A resource with `retry-pause` is started again after it has failed on all hosts.

use hafen_api::{Edit, edited};
use hafen_protocol::HostId;
use hafen_scheduler::Verb;

use crate::recovery::{change, cluster, count, set_role};
use crate::world::World;
use crate::{property, running_on};

fn set_meta(world: &mut World, name: &str, value: &str) {
    change(world, Edit::ResourceMeta { resource: "c".into(), name: name.into(), value: Some(value.into()) });
    world.pass(1_000);
}

fn with_retries(constraints: &str) -> World {
    let mut world = cluster(constraints);
    set_meta(&mut world, "retry-pause", "10s");
    set_meta(&mut world, "migration-threshold", "3");
    world
}

fn crash(world: &mut World) {
    world.monitor_finds(running_on(world, "c")[0], "c_monitor_10000", 7);
    world.pass(3_000);
}

fn fail_everywhere(world: &mut World, rc: i32) {
    (1..=3).for_each(|host| world.agents.fail(host, "c", "start", rc));
    crash(world);
}

/// Waits for the next start. Returns how many seconds that took.
fn next_try(world: &mut World) -> u64 {
    world.ran.clear();
    let waited = (1..=1_000).find(|_| {
        world.pass(1_000);
        count(world, "start", "c") > 0
    });
    world.pass(1_000);
    waited.unwrap_or_else(|| panic!("no retry: {}", world.story()))
}

#[test]
fn failed_starts_are_retried_on_all_hosts_with_growing_pauses() {
    let mut world = with_retries("");
    fail_everywhere(&mut world, 1);
    let status = world.status(2);
    let report = serde_json::to_string(&status.resources).expect("JSON");
    assert!(report.contains("its next try"), "{report}");
    for expected in [10, 20, 40, 80, 160, 300, 300] {
        let waited = next_try(&mut world);
        assert!(waited.abs_diff(expected) <= 3 + expected / 10, "{waited} s instead of {expected} s");
        assert_eq!(count(&world, "start", "c"), 3, "{}", world.story());
        world.epoch_ms -= 3_600_000;
    }
    world.agents.work(2, "c", "start");
    next_try(&mut world);
    assert_eq!(running_on(&world, "c"), [2], "{}", world.story());
}

#[test]
fn hard_errors_are_retried_and_a_new_coordinator_goes_on() {
    for rc in [5, 6] {
        let mut world = with_retries("");
        fail_everywhere(&mut world, rc);
        world.power_off(HostId(1));
        (2..=3).for_each(|host| world.agents.work(host, "c", "start"));
        world.until("c runs", |world| running_on(world, "c").len() == 1);
    }
}

#[test]
fn nothing_is_retried_by_default_in_maintenance_or_when_stopped() {
    let mut worlds = [cluster(""), with_retries(""), with_retries("")];
    worlds.iter_mut().for_each(|world| fail_everywhere(world, 1));
    worlds[1].ask(1, property("maintenance-mode", "true"));
    set_role(&mut worlds[2], "c", "Stopped");
    for world in &mut worlds {
        world.pass(600_000);
        assert_eq!((count(world, "start", "c"), world.status(1).failures.len()), (3, 3), "{}", world.story());
    }
}

#[test]
fn a_vm_that_keeps_crashing_tries_each_host_and_never_gives_up() {
    let mut world = with_retries("");
    let mut hosts = Vec::new();
    for _ in 0..9 {
        hosts.extend(running_on(&world, "c"));
        crash(&mut world);
    }
    assert_eq!((hosts, running_on(&world, "c")), (vec![3, 3, 3, 2, 2, 2, 1, 1, 1], vec![]));
    world.until("c runs", |world| running_on(world, "c") == [3]);
}

#[test]
fn failures_are_forgotten_after_an_hour_without_one() {
    let mut world = with_retries("");
    set_meta(&mut world, "resource-stickiness", "1000");
    (0..4).for_each(|_| crash(&mut world));
    world.ran.clear();
    world.pass(3_500_000);
    assert_eq!(world.status(1).failures.len(), 2);
    world.pass(200_000);
    assert_eq!((world.status(1).failures.len(), count(&world, "stop", "c")), (0, 0), "{}", world.story());
}

#[test]
fn a_retry_moves_nothing_healthy() {
    let mut world = with_retries(r#"<rsc_colocation id="with" rsc="c" with-rsc="b" score="INFINITY"/>"#);
    fail_everywhere(&mut world, 1);
    world.pass(2_000);
    world.ran.clear();
    world.pass(600_000);
    assert!(count(&world, "start", "c") >= 5 && count(&world, "stop", "b") == 0, "{}", world.story());
}

#[test]
fn a_healthy_vm_migrates_to_a_host_where_it_has_failed_if_no_other_is_left() {
    let mut world = with_retries(r#"<rsc_location id="off-1" rsc="c" node="host1" score="-INFINITY"/>"#);
    set_meta(&mut world, "allow-migrate", "true");
    (0..3).for_each(|_| crash(&mut world));
    assert_eq!(running_on(&world, "c"), [2]);
    world.ran.clear();
    let standby =
        Edit::NodeAttribute { node: "host2".into(), name: "standby".into(), value: Some("on".into()) };
    let before = crate::waiting::cib(&mut world);
    let after = edited(&before, std::slice::from_ref(&standby)).expect("valid");
    change(&mut world, standby);
    world.until("c has moved", |world| running_on(world, "c") == [3]);
    assert_eq!((count(&world, "migrate_to", "c"), count(&world, "start", "c")), (1, 0), "{}", world.story());
    let effects = hafen_analysis::preview(&before, &after, world.now().epoch_seconds()).consequences;
    assert!(effects.iter().any(|one| one.subject == "c" && one.is(Verb::Migrate)), "{effects:?}");
}
