//! The time that a starting cluster waits for a missing host.

use hafen_api::{Advice, Request};
use hafen_protocol::HostId;

use crate::recovery::{cluster, configuration, fencings};
use crate::running_on;
use crate::world::World;

/// Shuts down the hosts in `clean` cleanly, and cuts the power of the others. Then boots host1 and host2.
fn restarted(mut world: World, clean: &[u32]) -> World {
    for host in clean {
        world.ask(*host, Request::Shutdown);
        world.until("it has left", |world| world.exits.iter().any(|(left, _)| left == host));
        world.power_off(HostId(*host));
        world.pass(10_000);
    }
    (1..=3).for_each(|host| world.power_off(HostId(host)));
    world.pass(10_000);
    world.events.clear();
    (1..=2).for_each(|host| world.boot(HostId(host)));
    world
}

#[test]
fn a_host_that_was_shut_down_cleanly_may_boot_minutes_late() {
    for clean in [&[1, 2, 3][..], &[3, 2, 1], &[3]] {
        let mut world = restarted(cluster(""), clean);
        world.pass(240_000);
        assert_eq!(fencings(&world), 0, "{clean:?}: {}", world.story());
        let waits = world.status(2).waiting_for.unwrap_or_default();
        assert!(waits.starts_with("host3 to boot"), "{waits}");
        world.boot(HostId(3));
        world.until("c runs", |world| running_on(world, "c") == [3]);
        assert_eq!(fencings(&world), 0, "{clean:?}: {}", world.story());
        // After the next power cut, the short wait applies again.
        restarted(world, &[]).until("c runs", |world| running_on(world, "c").len() == 1);
    }
}

#[test]
fn the_wait_for_a_clean_host_ends_by_time_confirmation_or_fencing() {
    let (host, origin) = ("host3".to_owned(), "a test".to_owned());
    let confirm = Request::ConfirmOff { host: host.clone(), origin: origin.clone() };
    for request in [None, Some(confirm), Some(Request::Fence { host, action: "off".to_owned(), origin })] {
        let mut world = restarted(cluster(""), &[1, 2, 3]);
        world.pass(if request.is_some() { 30_000 } else { 280_000 });
        assert!(running_on(&world, "c").is_empty());
        request.map(|request| world.ask(2, request));
        world.until("c runs", |world| running_on(world, "c").len() == 1);
    }
}

#[test]
fn fencing_one_missing_host_does_not_end_the_wait_for_another() {
    let mut world = World::new(5, &configuration("").replace("host2 host3", "host2 host3 host4 host5"));
    world.until("c runs", |world| running_on(world, "c") == [3]);
    let mut world = restarted(world, &[5, 4]);
    world.boot(HostId(3));
    world.pass(30_000);
    world.ask(2, Request::Fence { host: "host5".into(), action: "off".into(), origin: "a test".into() });
    world.pass(60_000);
    assert_eq!(fencings(&world), 1, "{}", world.story());
    world.boot(HostId(4));
    world.until("c runs", |world| running_on(world, "c") == [3]);
    assert_eq!(fencings(&world), 1, "{}", world.story());
}

#[test]
fn a_host_that_had_failed_is_not_waited_for() {
    let mut world = cluster("");
    world.power_off(HostId(3));
    world.pass(30_000);
    restarted(world, &[2, 1]).until("c runs", |world| running_on(world, "c").len() == 1);
}

#[test]
fn a_host_that_restores_quorum_is_not_fenced_before_its_daemon_joins() {
    let mut world = cluster("");
    for host in [3, 2] {
        world.power_off(HostId(host));
        world.pass(30_000);
    }
    world.sequencer(hafen_bus_model::sequencer::Input::HostUp(HostId(2)));
    world.until("there is quorum", |world| world.node(1).quorate());
    world.pass(15_000);
    assert_eq!(fencings(&world), 1, "{}", world.story());
    world.pass(10_000);
    assert_eq!(fencings(&world), 2, "its daemon stays away: {}", world.story());
}

#[test]
fn the_status_names_the_way_out_if_a_missing_host_cannot_be_fenced() {
    let mut world = restarted(cluster(""), &[]);
    world.fencing_fails = true;
    let confirm = Advice::ConfirmOff { host: "host3".to_owned() };
    world.until("the fencing begins", |world| fencings(world) > 0);
    world.pass(60_000);
    let status = world.status(2);
    assert!(status.advice.contains(&confirm), "{status:?}");
    assert!(status.protection[0].what.starts_with("host3 is lost, and fencing it failed"), "{status:?}");
    world.ask(2, Request::ConfirmOff { host: "host3".to_owned(), origin: "a test".to_owned() });
    world.until("c runs", |world| running_on(world, "c").len() == 1);
    assert!(!world.status(2).advice.contains(&confirm));
}

#[test]
fn a_host_that_boots_while_the_member_that_must_fence_it_hangs_is_not_fenced() {
    let only_host2 = r#"<rsc_location id="not-1" rsc="switch" node="host1" score="-INFINITY"/>"#;
    for boots in [true, false] {
        let mut world = restarted(cluster(only_host2), &[]);
        world.pass(18_000);
        assert!(world.node(1).is_coordinator() && fencings(&world) == 0, "{}", world.story());
        world.hang(2);
        world.until("the fencing is ordered", |world| fencings(world) == 1);
        if boots {
            world.boot(HostId(3));
        }
        world.pass(3_000);
        world.resume(2);
        world.until("c runs", |world| running_on(world, "c").len() == 1);
        assert_eq!(running_on(&world, "c") == [3], boots, "{}", world.story());
    }
}
