//! A host that loses both the lease disk and its peers, and must not be reset.

use hafen_api::lease::{DiskState, LeaseState, Setup};
use hafen_api::{Edit, Request};
use hafen_cib::views::LeaseActivation;
use hafen_node::replica::HostState;
use hafen_protocol::HostId;

use super::doubts::watches_after_blackout;
use super::{activation, active, one_returns, order, report, with_lease};
use crate::world::World;
use crate::{property, running_on, settled};

pub(super) fn report_disk(world: &mut World, host: u32, disk: DiskState) {
    report(world, host, LeaseState::Held, |report| report.own.disk = disk);
}

pub(super) fn three_active() -> World {
    let mut world = World::new(3, &with_lease());
    world.until("the lease starts", |world| settled(world, 1) && world.leases.len() == 3);
    [1, 2, 3, 1, 2, 3].into_iter().for_each(|host| report_disk(&mut world, host, DiskState::Working));
    assert!(matches!(activation(&world, 1), Some(LeaseActivation::Active(_))), "{}", world.story());
    world
}

/// Shuts host2 down, and checks that it waits for host1.
fn second_host_waits(world: &mut World) {
    let exits = world.exits.len();
    world.ask(2, Request::Shutdown);
    world.until("host1 is to write alone", |world| order(world, 1).alone.is_some());
    world.pass(3_000);
    assert_eq!(world.exits.len(), exits, "{}", world.story());
}

#[test]
fn the_survivor_without_the_disk_is_freed_and_the_fenced_host_does_not_take_over() {
    for survivor in [1, 2] {
        let (mut world, fenced) = (active(), 3 - survivor);
        report_disk(&mut world, survivor, DiskState::Stalled);
        assert!(matches!(&order(&world, survivor).setup, Setup::Use(settings) if settings.counts));
        world.power_off(HostId(fenced));
        world.until("the survivor is free", |world| order(world, survivor).setup == Setup::Off);
        world.power_off(HostId(survivor));
        world.pass(10_000);
        world.boot(HostId(fenced));
        world.pass(60_000);
        assert!(matches!(activation(&world, fenced), Some(LeaseActivation::Degraded(_))));
        assert!(order(&world, fenced).proofs.is_empty(), "it must not watch the survivor's slot");
    }
}

/// Cuts the power of host2, and checks that host1 keeps its lease although it lacks the disk.
fn stays_bound(prepare: fn(&mut World)) {
    let mut world = active();
    prepare(&mut world);
    world.power_off(HostId(2));
    report_disk(&mut world, 1, DiskState::Stalled);
    world.pass(30_000);
    assert!(matches!(&order(&world, 1).setup, Setup::Use(settings) if settings.counts), "{}", world.story());
}

#[test]
fn the_survivor_stays_bound_while_the_other_host_could_take_over() {
    stays_bound(|_| ());
    stays_bound(|world| {
        world.fill_disk(2, true);
        report_disk(world, 1, DiskState::Stalled);
    });
    stays_bound(|world| {
        world.fencing_fails = true;
        report_disk(world, 1, DiskState::Stalled);
    });
    stays_bound(|world| {
        let before = activation(world, 1);
        report_disk(world, 1, DiskState::Stalled);
        report_disk(world, 1, DiskState::Working);
        assert_eq!(activation(world, 2), before);
    });
}

#[test]
fn a_device_that_only_withdraws_access_frees_no_survivor() {
    let mut world = active();
    let (resource, name, value) = ("switch".into(), "provides".into(), Some("unfencing".to_owned()));
    let edits = vec![Edit::ResourceMeta { resource, name, value }];
    world.ask(1, Request::Change { edits, without_quorum: false, origin: "a test".into(), written: None });
    world.pass(1_000);
    report_disk(&mut world, 1, DiskState::Stalled);
    world.power_off(HostId(2));
    world.until("host2 is fenced", |world| {
        matches!(world.node(1).replica().hosts[&HostId(2)].state(), HostState::Down { .. })
    });
    world.pass(30_000);
    assert!(matches!(&order(&world, 1).setup, Setup::Use(settings) if settings.counts), "{}", world.story());
}

#[test]
fn without_a_fence_device_a_host_that_boots_does_not_watch_a_peer_that_lacked_the_disk() {
    for (disk, is_watched) in [(DiskState::Working, true), (DiskState::Failed, false)] {
        let mut world = active();
        let edits = vec![Edit::Delete { id: "switch".into(), missing_ok: false }];
        world
            .ask(1, Request::Change { edits, without_quorum: false, origin: "a test".into(), written: None });
        world.pass(1_000);
        report_disk(&mut world, 2, disk);
        assert_eq!(watches_after_blackout(&mut world), is_watched, "{}", world.story());
    }
}

#[test]
fn the_lease_stays_degraded_until_a_host_that_has_booted_shows_the_disk() {
    let is_degraded = |world: &World| matches!(activation(world, 1), Some(LeaseActivation::Degraded(_)));
    let mut world = active();
    report_disk(&mut world, 2, DiskState::Failed);
    for (state, disk) in
        [(LeaseState::Acquiring, DiskState::Working), (LeaseState::NoDisk, DiskState::Failed)]
    {
        report(&mut world, 2, state, |report| report.own.disk = disk);
        assert!(is_degraded(&world), "{state:?}: {}", world.story());
    }
    report_disk(&mut world, 2, DiskState::Working);
    assert!(!is_degraded(&world), "{}", world.story());

    report(&mut world, 2, LeaseState::Acquiring, |_| ());
    assert!(!is_degraded(&world), "an ordinary boot changes nothing");
    report(&mut world, 2, LeaseState::NoDisk, |report| report.own.disk = DiskState::Failed);
    assert!(is_degraded(&world), "{}", world.story());
}

#[test]
fn a_host_leaves_only_when_the_other_needs_no_answers() {
    for stalls in [false, true] {
        let mut world = active();
        second_host_waits(&mut world);
        if stalls {
            report_disk(&mut world, 1, DiskState::Stalled);
        } else {
            report(&mut world, 1, LeaseState::Alone, |_| ());
        }
        world.until("host2 has left", |world| !world.exits.is_empty());
        assert_eq!(order(&world, 1).setup == Setup::Off, stalls, "{}", world.story());
    }
}

#[test]
fn of_three_hosts_only_the_second_to_leave_waits() {
    let mut world = three_active();
    world.ask(3, Request::Shutdown);
    world.until("host3 has left", |world| world.exits.len() == 1);
    assert_eq!(order(&world, 1).alone, None);
    second_host_waits(&mut world);
    report(&mut world, 1, LeaseState::Alone, |_| ());
    world.until("host2 has left", |world| world.exits.len() == 2);
}

#[test]
fn the_last_host_of_three_may_give_its_lease_up_when_it_has_stopped_its_vms() {
    let mut world = three_active();
    assert!(!order(&world, 1).without_quorum);
    (2..=3).for_each(|host| world.power_off(HostId(host)));
    world.until("host1 is idle", |world| order(world, 1).without_quorum && order(world, 1).runs_nothing);
    assert_eq!(order(&world, 1).alone, None, "the other two may be running");
}

#[test]
fn a_member_with_the_disk_fences_by_the_lease() {
    for (stalled, action) in [(1, "lease"), (2, "lease"), (1, "reboot"), (2, "reboot")] {
        let mut world = three_active();
        report_disk(&mut world, stalled, DiskState::Stalled);
        world.fencing_hangs = true;
        world.ask(1, Request::Fence { host: "host3".into(), action: action.into(), origin: "a test".into() });
        world.pass(2_000);
        let by: Vec<HostId> = world.node(1).replica().fencings.values().map(|start| start.by.host).collect();
        assert_eq!(by, [HostId(3 - stalled)], "{action}: {}", world.story());
    }
}

/// The other host may boot out of its reach, and would take its silent slot as proof.
#[test]
fn a_host_that_proceeds_alone_without_the_disk_suspends_no_lease() {
    let adds_a_host: fn(&mut World) = |world| world.list_hosts(&[1, 2, 3]);
    let leaves_with_its_vms: fn(&mut World) = |world| {
        world.ask(2, property("maintenance-mode", "true"));
        world.pass(1_000);
        world.ask(2, Request::Shutdown);
    };
    for step in [leaves_with_its_vms, adds_a_host] {
        let (mut world, _) = one_returns();
        report_disk(&mut world, 2, DiskState::Stalled);
        world.ask(2, Request::ProceedWithout { host: "host1".into(), origin: "a test".into() });
        world.until("vm1 runs", |world| running_on(world, "vm1") == [2]);
        step(&mut world);
        world.pass(10_000);
        let setup = &order(&world, 2).setup;
        assert!(matches!(setup, Setup::Use(settings) if settings.counts), "{setup:?}: {}", world.story());
    }
}
