//! The node's decisions about the lease on a shared disk, with scripted reports of the executors.

mod doubts;
mod ending;
mod race;
mod survival;

use hafen_api::lease::{
    DiskState, HostLease, LeaseState, Obstacle, Order, ProofKind, Report, Setup, Stage, Verdict,
};
use hafen_api::{Advice, Edit, ProofLevel, Reply, Request};
use hafen_cib::views::LeaseActivation;
use hafen_node::Input;
use hafen_protocol::HostId;
use hafen_protocol::message::FenceResult;

use crate::world::World;
use crate::{VMS, property, running_on, settled};

fn order(world: &World, host: u32) -> &Order {
    &world.leases[&host]
}

/// Passes a report to a host's node, for the activation in its configuration.
fn report(world: &mut World, host: u32, state: LeaseState, change: impl FnOnce(&mut Report)) {
    let settings = hafen_api::lease_settings(world.node(host).replica().cib());
    let (activation, counts) = settings.map_or((0, true), |settings| (settings.activation, settings.counts));
    let own = HostLease { activation, state, ..HostLease::default() };
    let mut report = Report { own, counts, alone: None, verdicts: Default::default() };
    change(&mut report);
    world.input(HostId(host), Input::Lease(Some(Box::new(report))));
    world.pass(1_000);
}

fn activation(world: &World, host: u32) -> Option<LeaseActivation> {
    world.node(host).replica().cib().lease_activation()
}

fn with_lease() -> String {
    let lease = r#"<nvpair id="o2" name="lease-disk" value="/dev/lease"/>
<nvpair id="o3" name="lease-secret" value="00112233445566778899aabbccddeeff"/></cluster_property_set>"#;
    VMS.replace("</cluster_property_set>", lease)
}

/// Two hosts with a power switch and a lease disk. Only the first has reported a lease.
fn starting() -> World {
    let mut world = World::with(2, &with_lease(), |settings| {
        (settings.two_node, settings.wait_for_all) = (true, true);
    });
    world.until("the lease starts", |world| settled(world, 1) && world.leases.len() == 2);
    report(&mut world, 1, LeaseState::Held, |_| ());
    world
}

fn active() -> World {
    let mut world = starting();
    report(&mut world, 2, LeaseState::Held, |_| ());
    (1..=2).for_each(|host| report(&mut world, host, LeaseState::Held, |_| ()));
    assert!(matches!(activation(&world, 1), Some(LeaseActivation::Active(_))), "{}", world.story());
    world
}

/// Returns the devices of the levels with which host2 is fenced.
fn levels(mut world: World, action: &str) -> Vec<String> {
    world.fencing_hangs = true;
    world.ask(1, Request::Fence { host: "host2".into(), action: action.into(), origin: "a test".into() });
    world.pass(2_000);
    let fencings = world.node(1).replica().fencings.values();
    fencings.flat_map(|start| start.levels.iter().flatten()).map(|device| device.id.clone()).collect()
}

#[test]
fn the_lease_is_the_last_level_once_every_executor_reports_it() {
    assert_eq!(starting().status(1).lease.map(|lease| lease.stage), Some(Stage::Starting));
    assert_eq!(levels(starting(), "reboot"), ["switch"]);
    assert!(levels(starting(), "lease").is_empty());
    assert_eq!(levels(active(), "reboot"), ["switch", "lease"]);
    assert_eq!(levels(active(), "lease"), ["lease"]);
    for host in [1, 2] {
        let mut world = active();
        report(&mut world, host, LeaseState::NoWatchdog, |_| ());
        assert_eq!(levels(world, "reboot"), ["switch"], "host{host} has no lease");
    }
}

#[test]
fn the_dlm_gets_the_proof_and_a_daemon_that_outlives_it_restarts() {
    let mut world = active();
    let fenced_ms_ago = |world: &mut World| {
        let request = world.ask(1, Request::FenceHistory { host: Some("host2".into()) });
        world.pass(100);
        let Reply::FenceHistory { fenced_ms_ago, .. } = world.replies[&request] else { panic!("no history") };
        fenced_ms_ago
    };
    world.fencing_hangs = true;
    world.ask(1, Request::Fence { host: "host2".into(), action: "lease".into(), origin: "a test".into() });
    world.pass(2_000);
    assert_eq!(fenced_ms_ago(&mut world), None);
    let id = world.node(1).replica().fencings.keys().next().expect("a fencing").clone();
    let (outcome, device) = (Ok(ProofLevel::AgentReported), Some("lease".to_owned()));
    let result =
        FenceResult { id, outcome, device, tried: Vec::new(), took_ms: 0, wall_ms: world.now().wall_ms };
    world.input(HostId(1), Input::FenceEnded(Box::new(result)));
    world.pass(1_000);
    assert_eq!(fenced_ms_ago(&mut world), Some(0));
    assert!(matches!(world.exits[..], [(2, _)]), "{}", world.story());
}

#[test]
fn a_topology_can_place_the_lease() {
    let mut world = active();
    let level = |index, devices| Edit::Create {
        section: "fencing-topology".to_owned(),
        xml: format!(r#"<fencing-level id="l{index}" target="host2" index="{index}" devices="{devices}"/>"#),
    };
    let edits = vec![level(1, "lease"), level(2, "switch")];
    let request = world
        .ask(1, Request::Change { edits, without_quorum: false, origin: "a test".into(), written: None });
    world.pass(1_000);
    assert_eq!(world.replies[&request], Reply::Done { note: None });
    assert_eq!(levels(world, "reboot"), ["lease", "switch"]);
}

#[test]
fn the_survivor_commits_nothing_and_keeps_its_lease_until_its_slot_says_alone() {
    let mut world = active();
    world.power_off(HostId(2));
    world.until("host1 is alone", |world| order(world, 1).alone.is_some());
    let request = world.ask(1, property("lease-disk", ""));
    world.pass(5_000);
    assert!(!world.replies.contains_key(&request) && order(&world, 1).setup != Setup::Off);
    let alone = order(&world, 1).alone;
    report(&mut world, 1, LeaseState::Alone, |report| report.alone = alone.map(|number| number - 1));
    assert!(!world.replies.contains_key(&request), "that report is about an earlier time alone");
    report(&mut world, 1, LeaseState::Alone, |report| report.alone = alone);
    assert_eq!(world.replies[&request], Reply::Done { note: None });
    assert_eq!(order(&world, 1).setup, Setup::Off);
}

#[test]
fn a_host_that_was_without_a_lease_commits_nothing_until_it_has_watched_the_other() {
    let mut world = active();
    report(&mut world, 1, LeaseState::Excluded, |_| ());
    world.power_off(HostId(2));
    world.until("host1 is alone", |world| order(world, 1).alone.is_some());
    let alone = order(&world, 1).alone;
    report(&mut world, 1, LeaseState::Alone, |report| report.alone = alone);
    assert!(!world.node(1).membership().term_open, "host2 may have gone on alone");
    let verdicts = order(&world, 1).proofs.keys().map(|id| (id.clone(), Verdict::Off)).collect();
    report(&mut world, 1, LeaseState::Alone, |report| (report.alone, report.verdicts) = (alone, verdicts));
    assert!(world.node(1).membership().term_open, "{}", world.story());
}

#[test]
fn changes_need_no_lease_disk_while_both_hosts_are_up() {
    let mut world = active();
    (1..=2)
        .for_each(|host| report(&mut world, host, LeaseState::Held, |one| one.own.disk = DiskState::Stalled));
    let request = world.ask(2, property("lease-disk", ""));
    world.pass(1_000);
    assert_eq!(world.replies[&request], Reply::Done { note: None });
    assert!((1..=2).all(|host| order(&world, host).setup == Setup::Off));
}

#[test]
fn a_shutdown_suspends_the_lease_if_the_other_host_lacks_the_disk() {
    let mut world = active();
    let before = activation(&world, 1);
    report(&mut world, 1, LeaseState::Held, |report| report.own.disk = DiskState::Failed);
    world.ask(2, Request::Shutdown);
    world.until("host2 has left", |world| !world.exits.is_empty());
    assert_eq!(activation(&world, 1), Some(LeaseActivation::Suspended));
    assert_eq!(order(&world, 1).setup, Setup::Off);
    world.start_daemon(HostId(2));
    world
        .until("it starts again", |world| matches!(activation(world, 1), Some(LeaseActivation::Starting(_))));
    let Some(LeaseActivation::Active(number)) = before else { panic!("{before:?}") };
    assert_ne!(activation(&world, 1), Some(LeaseActivation::Starting(number)));
}

#[test]
fn a_shutdown_that_a_failed_stop_holds_up_does_not_keep_the_lease_suspended() {
    let mut world = active();
    let (before, host) = (activation(&world, 1), running_on(&world, "vm1")[0]);
    report(&mut world, 3 - host, LeaseState::Held, |report| report.own.disk = DiskState::Failed);
    world.fencing_fails = true;
    world.agents.fail(host, "vm1", "stop", 1);
    world.ask(host, Request::Shutdown);
    world
        .until("it starts again", |world| matches!(activation(world, 1), Some(LeaseActivation::Starting(_))));
    (1..=2).for_each(|host| report(&mut world, host, LeaseState::Held, |_| ()));
    let after = activation(&world, 1);
    assert!(matches!(after, Some(LeaseActivation::Active(_))) && after != before, "{}", world.story());
    assert!(world.exits.is_empty());
}

#[test]
fn a_host_that_leaves_with_its_vm_suspends_the_lease_only_if_it_lacks_the_disk() {
    for (disk, is_suspended) in [(DiskState::Working, false), (DiskState::Failed, true)] {
        let mut world = active();
        let host = running_on(&world, "vm1")[0];
        world.ask(1, property("maintenance-mode", "true"));
        report(&mut world, host, LeaseState::Held, |report| report.own.disk = disk);
        world.ask(host, Request::Shutdown);
        if !is_suspended {
            report(&mut world, 3 - host, LeaseState::Alone, |_| ());
            assert!(world.exits.is_empty(), "its own slot must say alone, too");
            report(&mut world, host, LeaseState::Alone, |_| ());
        }
        world.until("it has left", |world| !world.exits.is_empty());
        assert_eq!(running_on(&world, "vm1"), [host]);
        assert_eq!(activation(&world, 3 - host) == Some(LeaseActivation::Suspended), is_suspended);
        assert_eq!(order(&world, host).setup == Setup::Off, is_suspended, "{}", world.story());
    }
}

#[test]
fn a_new_host_suspends_the_lease_only_if_a_member_lacks_the_disk() {
    for (disk, is_suspended) in [(DiskState::Working, false), (DiskState::Failed, true)] {
        let mut world = active();
        report(&mut world, 1, LeaseState::Held, |report| report.own.disk = disk);
        world.list_hosts(&[1, 2, 3]);
        world.until("three are configured", |world| world.node(1).replica().configured.len() == 3);
        world.pass(1_000);
        assert_eq!(order(&world, 1).setup == Setup::Off, is_suspended, "{}", world.story());
    }
}

#[test]
fn a_host_without_the_disk_is_freed_if_its_peer_knows_no_lease() {
    let mut world = active();
    let before = activation(&world, 1);
    report(&mut world, 1, LeaseState::Held, |report| report.own.disk = DiskState::Stalled);
    report(&mut world, 1, LeaseState::Held, |_| ());
    world.input(HostId(2), Input::Lease(None));
    world.pass(1_000);
    assert_eq!(activation(&world, 1), before);
    report(&mut world, 1, LeaseState::Held, |report| report.own.disk = DiskState::Stalled);
    let is_free = |world: &World| matches!(&order(world, 1).setup, Setup::Use(settings) if !settings.counts);
    world.until("the lease no longer counts", is_free);
}

#[test]
fn a_host_that_knows_no_lease_gets_a_vm_only_after_the_lease_has_ended_on_disk() {
    let mut world = active();
    let xml = r#"<rsc_location id="l" rsc="vm1" node="host2" score="INFINITY"/>"#.to_owned();
    let edits = vec![Edit::Create { section: "constraints".into(), xml }];
    world.ask(1, Request::Change { edits, without_quorum: false, origin: "a test".into(), written: None });
    world.pass(5_000);
    world.power_off(HostId(2));
    world.until("host1 has taken over", |world| running_on(world, "vm1") == [1]);
    world.fill_disk(1, true);
    world.without_ledger.insert(HostId(2));
    world.boot(HostId(2));
    world.pass(20_000);
    assert_eq!(running_on(&world, "vm1"), [1], "{}", world.story());
    world.fill_disk(1, false);
    world.until("vm1 has moved", |world| running_on(world, "vm1") == [2]);
    (1..=2).for_each(|host| world.power_off(HostId(host)));
    world.pass(10_000);
    world.boot(HostId(1));
    world.pass(60_000);
    assert!(matches!(activation(&world, 1), Some(LeaseActivation::Starting(_))), "{}", world.story());
    assert!(order(&world, 1).proofs.is_empty());
}

#[test]
fn a_vm_migrates_only_to_a_host_with_a_lease() {
    let mut world = active();
    let (source, value) = (running_on(&world, "vm1")[0], Some("true".to_owned()));
    let target = 3 - source;
    report(&mut world, target, LeaseState::Acquiring, |_| ());
    let xml = format!(r#"<rsc_location id="l" rsc="vm1" node="host{target}" score="INFINITY"/>"#);
    let edits = vec![
        Edit::ResourceMeta { resource: "vm1".into(), name: "allow-migrate".into(), value },
        Edit::Create { section: "constraints".into(), xml },
    ];
    world.ran.clear();
    world.ask(1, Request::Change { edits, without_quorum: false, origin: "a test".into(), written: None });
    world.pass(5_000);
    report(&mut world, target, LeaseState::NoDisk, |_| ());
    world.until("nothing is left to do", |world| settled(world, 1));
    let moves =
        |world: &World| world.ran.iter().filter(|(_, task, id)| id == "vm1" && task != "monitor").count();
    assert_eq!(moves(&world), 0, "{}", world.story());
    report(&mut world, target, LeaseState::Held, |_| ());
    world.until("vm1 has moved", |world| running_on(world, "vm1") == [target]);
}

/// Cuts the power of both hosts, and boots the second. Returns the ID of its request to watch the first.
fn one_returns() -> (World, String) {
    let mut world = active();
    (1..=2).for_each(|host| world.power_off(HostId(host)));
    world.pass(10_000);
    world.boot(HostId(2));
    world.pass(60_000);
    assert!(running_on(&world, "vm1").is_empty());
    let (id, request) = order(&world, 2).proofs.first_key_value().expect("a request");
    assert_eq!((request.host, request.kind), (1, ProofKind::Watch));
    let id = id.clone();
    (world, id)
}

#[test]
fn after_a_power_failure_one_host_starts_only_when_the_other_is_proven_off() {
    let (mut world, id) = one_returns();
    let blocked = Verdict::Blocked(Obstacle::NewerConfiguration);
    report(&mut world, 2, LeaseState::Held, |report| report.verdicts = [(id.clone(), blocked)].into());
    world.pass(60_000);
    assert!(running_on(&world, "vm1").is_empty() && world.proceeded.is_empty());
    let waits_for = world.status(2).lease.and_then(|lease| lease.waits_for);
    assert_eq!(waits_for, Some(("host1".to_owned(), Obstacle::NewerConfiguration)));
    report(&mut world, 2, LeaseState::Held, |report| report.verdicts = [(id, Verdict::Off)].into());
    world.until("vm1 runs", |world| running_on(world, "vm1") == [2]);
    assert_eq!(world.node(2).replica().fence_history.len(), 1, "{}", world.story());
}

#[test]
fn a_host_that_proceeds_alone_ends_the_lease_only_if_its_slot_can_say_so() {
    let is_free = |world: &World| matches!(&order(world, 2).setup, Setup::Use(settings) if !settings.counts);
    for (state, disk) in
        [(LeaseState::Excluded, DiskState::Working), (LeaseState::NoDisk, DiskState::Stalled)]
    {
        let (mut world, _) = one_returns();
        report(&mut world, 2, state, |report| report.own.disk = disk);
        assert!(world.status(2).advice.contains(&Advice::ProceedWithout { host: "host1".into() }));
        world.ask(2, Request::ProceedWithout { host: "host1".into(), origin: "a test".into() });
        world.pass(60_000);
        assert_eq!(is_free(&world), disk == DiskState::Working, "{}", world.story());
    }
}

#[test]
fn the_status_offers_to_proceed_only_if_the_lease_does_not_decide() {
    let offers =
        |world: &World| world.node(2).advice().contains(&Advice::ProceedWithout { host: "host1".into() });
    let (mut world, id) = one_returns();
    for state in [LeaseState::Acquiring, LeaseState::Held] {
        report(&mut world, 2, state, |_| ());
        let status = format!("{:?}", world.status(2));
        assert!(
            !offers(&world) && status.contains("whether host1 is off, which takes about 34 s"),
            "{status}"
        );
        assert!(!status.contains("until a majority"), "{status}");
    }
    world.pass(70_000);
    report(&mut world, 2, LeaseState::Held, |report| report.own.network = true);
    assert!(offers(&world), "the verdict is overdue");
    report(&mut world, 2, LeaseState::Held, |report| report.own.disk = DiskState::Stalled);
    assert!(offers(&world));
    report(&mut world, 2, LeaseState::Held, |_| ());
    assert!(!offers(&world), "the wait begins again with the disk");
    let blocked = Verdict::Blocked(Obstacle::Alone);
    report(&mut world, 2, LeaseState::Held, |report| report.verdicts = [(id, blocked)].into());
    assert!(offers(&world));
}
