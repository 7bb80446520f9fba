//! Merging partitions: one partition's data about a silent or absent host applies to both.

use std::collections::BTreeSet;

use hafen_bus_model::sequencer::Input;
use hafen_node::replica::HostState;
use hafen_protocol::HostId;

use crate::world::World;
use crate::{VMS, all_synchronised, running_on, settled};

pub(crate) fn part(hosts: &[u32]) -> BTreeSet<HostId> {
    hosts.iter().copied().map(HostId).collect()
}

/// Returns four hosts in two partitions, neither with quorum. In the second, vm1 has moved from host3 to host2, and only those
/// two know it. The state of host1 wins when the partitions merge.
fn moved_in_a_part() -> World {
    let policy = r#"<nvpair id="policy" name="no-quorum-policy" value="freeze"/></cluster_property_set>"#;
    let likes = r#"<constraints><rsc_location id="l" rsc="vm1" node="host3" score="100"/></constraints>"#;
    let machines = VMS.replacen("</cluster_property_set>", policy, 1).replace("<constraints/>", likes);
    let mut world = World::new(4, &machines);
    world.until("all run", |world| settled(world, 1) && running_on(world, "vm1") == [3]);
    world.sequencer(Input::Partition(vec![part(&[1, 4]), part(&[2, 3])]));
    world.pass(5_000);
    world.agents.fail(3, "vm1", "start", 1);
    world.monitor_finds(3, "vm1_monitor_10000", 7);
    world.until("it moves", |world| running_on(world, "vm1") == [2]);
    world.pass(5_000);
    world
}

#[test]
fn what_a_daemon_that_hangs_runs_is_known_from_who_was_with_it_last() {
    let mut world = moved_in_a_part();
    world.hang(2);
    world.sequencer(Input::HealAll);
    for _ in 0..60 {
        world.pass(250);
        assert_eq!(running_on(&world, "vm1"), [2], "{}", world.story());
    }
    assert_eq!(*world.node(1).replica().hosts[&HostId(2)].state(), HostState::DaemonLost);
    let elsewhere = |world: &World| running_on(world, "vm1").iter().any(|&host| host != 2);
    world.until("host2 is fenced, and it runs elsewhere", elsewhere);
    assert_eq!(running_on(&world, "vm1").len(), 1, "{}", world.story());
}

#[test]
fn a_host_that_is_cut_off_does_not_say_that_what_others_may_run_is_stopped() {
    let mut world = World::new(3, VMS);
    world.until("all run", |world| settled(world, 1) && running_on(world, "vm1").len() == 1);
    let cut = running_on(&world, "vm1")[0];
    let state = |world: &mut World, host| {
        let all = world.status(host).resources;
        let vm1 = all.into_iter().find(|one| one.id == "vm1").expect("vm1");
        (vm1.state.to_string(), vm1.reason)
    };
    world.fencing_fails = true;
    world.sequencer(Input::Isolate(HostId(cut)));
    world.until("it stops there", |world| running_on(world, "vm1") != [cut]);
    world.pass(5_000);
    let (reported, reason) = state(&mut world, cut);
    assert!(reported == "unknown" && reason.contains("it may run on"), "{reported} {reason}");
    world.sequencer(Input::HealAll);
    world.until("three", |world| all_synchronised(world, &[1, 2, 3]) && settled(world, cut));
    assert_eq!(state(&mut world, cut).0, "running");
}

#[test]
fn what_an_absent_host_runs_is_known_from_who_was_with_it_last() {
    let mut world = moved_in_a_part();
    world.fencing_fails = true;
    let known = world.node(3).replica().hosts[&HostId(2)].status.clone();
    assert_ne!(world.node(1).replica().hosts[&HostId(2)].status, known);
    world.sequencer(Input::Partition(vec![part(&[1, 3, 4]), part(&[2])]));
    world.pass(10_000);
    for host in [1, 3, 4] {
        assert_eq!(world.node(host).replica().hosts[&HostId(2)].status, known, "host{host}");
    }
    world.sequencer(Input::HealAll);
    world.until("four", |world| all_synchronised(world, &[1, 2, 3, 4]));
    assert_eq!(running_on(&world, "vm1"), [2], "{}", world.story());
}

/// The member with the newest data about host2 hangs too. The others wait for it only as long as for a hello.
#[test]
fn nobody_waits_for_ever_for_who_was_there() {
    let mut world = moved_in_a_part();
    world.fencing_fails = true;
    world.hang(2);
    world.sequencer(Input::HealAll);
    let has_three_hellos = |world: &World| world.node(1).membership().hellos.len() == 3;
    world.until("three hellos are in", has_three_hellos);
    world.hang(3);
    world.until("two go on", |world| {
        [1, 4].iter().all(|&host| world.node(host).membership().silent == part(&[2, 3]))
    });
}
