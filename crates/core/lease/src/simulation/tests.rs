//! Shell: the runs of the simulation. `HAFEN_LEASE_SEEDS` sets the number of seeds of the long run.
#![allow(clippy::disallowed_methods)]

use super::io::{DiskFault, Fault};
use super::{Event, Mistake, World};
use crate::disk::{Mode, SlotCopy};
use crate::{DiskState, Host, HostLease, LeaseState, Leave, Obstacle, ProofKind, Timings, Verdict};

const FOR_EVER_MS: u64 = 10_000_000;

/// The deliberate bugs that random faults find, each with such a seed.
const MISTAKES: [(Mistake, u64); 20] = [
    (Mistake::FeedUntilExpiry, 16),
    (Mistake::CountWatchdogOnce, 44),
    (Mistake::RenewFromEnd, 1),
    (Mistake::RenewFromAnswer, 9),
    (Mistake::RenewWithMinority, 1),
    (Mistake::AnswerOfAnyBoot, 1141),
    (Mistake::UnwrittenTerms, 757),
    (Mistake::BindAfterWrite, 103),
    (Mistake::ReleaseWhileRunning, 15),
    (Mistake::StartWithoutLease, 4),
    (Mistake::IgnoreExclusion, 4),
    (Mistake::JudgeBeforeExclusion, 41),
    (Mistake::IgnoreLastAnswer, 8),
    (Mistake::OneVoterSuffices, 388),
    (Mistake::NoMargin, 17),
    (Mistake::OwnLeaseTime, 17),
    (Mistake::ReadOneCopy, 2),
    (Mistake::AnyActivation, 3),
    (Mistake::IgnoreAlone, 62),
    (Mistake::IgnoreExempt, 2),
];

fn keeps_its_promise(seeds: u64) {
    let mut proofs = 0;
    for seed in 1..=seeds {
        let world = World::play(seed, None);
        assert_eq!(world.violation, None, "seed {seed}, at {} ms", world.now_ms);
        proofs += u64::from(world.proofs);
    }
    println!("{seeds} seeds with {proofs} proofs");
    assert!(proofs > seeds, "only {proofs} proofs");
}

#[test]
fn a_host_that_is_proven_off_runs_nothing() {
    keeps_its_promise(16);
}

#[test]
fn full_a_host_that_is_proven_off_runs_nothing() {
    keeps_its_promise(
        std::env::var("HAFEN_LEASE_SEEDS").map_or(1_000, |seeds| seeds.parse().expect("a number")),
    );
}

#[test]
fn each_rule_is_needed() {
    let mut missed = Vec::new();
    for (mistake, likely) in MISTAKES {
        let violation = |seed| Some((seed, World::play(seed, Some(mistake)).violation?));
        match std::iter::once(likely).chain(1..=2_000).find_map(violation) {
            Some((seed, text)) => println!("(Mistake::{mistake:?}, {seed}): {text}"),
            None => missed.push(mistake),
        }
    }
    assert_eq!(missed, []);
}

/// A cluster whose hosts are members, hold leases and run VMs.
fn running(hosts: u32, seed: u64) -> World {
    running_with(hosts, seed, None)
}

fn running_with(hosts: u32, seed: u64, mistake: Option<Mistake>) -> World {
    let mut world = World::new(hosts, seed, mistake);
    world.run(5_000 + seed * 137);
    for host in 1..=hosts {
        (1..=hosts).filter(|other| *other != host).for_each(|other| world.admit(host, other));
        assert!(world.runs(host));
    }
    world
}

impl World {
    fn runs(&self, host: Host) -> bool {
        self.machines[&host].runs_until_ms > self.now_ms
    }

    fn own(&self, host: Host) -> HostLease {
        self.machines[&host].report.as_ref().expect("a report").own.clone()
    }

    fn verdict(&self, host: Host) -> Option<Verdict> {
        self.machines[&host].report.as_ref()?.verdicts.values().next().copied()
    }

    fn resets(&self) -> Vec<u32> {
        assert_eq!(self.violation, None);
        self.machines.values().map(|machine| machine.resets).collect()
    }

    /// Waits until a host has proven another off, and returns how long that took.
    fn await_takeover(&mut self, prover: Host, host: Host) -> u64 {
        let is_done = |world: &World| world.machines[&prover].taken_over.contains(&host);
        let took_ms = self.run_until(120_000, is_done);
        assert!(
            is_done(self) && self.violation.is_none(),
            "{:?} {:?}",
            self.violation,
            self.machines[&prover].report
        );
        took_ms
    }

    fn go_alone(&mut self, host: Host) {
        self.machine(host).order.members.clear();
        self.machine(host).order.alone = Some(self.now_ms);
        self.send_order(host);
        self.run(1_000);
        assert_eq!(self.own(host).state, LeaseState::Alone);
    }

    fn reboot_only(&mut self, host: Host) {
        (1..=2).for_each(|host| self.power_off(host));
        self.after(10_000, Event::Boots(host));
        self.run(11_000);
        self.ask_for_proof(host, 3 - host, ProofKind::Watch);
    }
}

/// Plays faults that seldom meet by chance. They must break the promise with the deliberate bug, and only with it.
fn is_needed(mistake: Mistake, hosts: u32, faults: fn(&mut World)) {
    for mistake in [None, Some(mistake)] {
        let mut world = running_with(hosts, 1, mistake);
        faults(&mut world);
        world.run(70_000);
        assert_eq!(world.violation.is_some(), mistake.is_some(), "{mistake:?}: {:?}", world.violation);
    }
}

#[test]
fn a_shorter_lease_must_end_the_longer_one() {
    is_needed(Mistake::KeepLongerLease, 2, |world| {
        for lease_ms in [60_000, 12_000] {
            world.machine(2).settings.iter_mut().for_each(|settings| settings.timings.lease_ms = lease_ms);
            world.send_order(2);
            world.run(2_000);
        }
        world.break_disk(2, Fault::Stalls, FOR_EVER_MS);
        world.cut_network(2, FOR_EVER_MS);
        world.ask_for_proof(1, 2, ProofKind::Fence);
    });
}

#[test]
fn a_round_that_has_outlasted_the_lease_must_not_take_it() {
    is_needed(Mistake::AcquireLate, 2, |world| {
        world.power_off(2);
        world.cut_network(2, FOR_EVER_MS);
        world.after(1_000, Event::Boots(2));
        let is_armed = |world: &World| {
            world.slots[&2].copies.newest().is_some_and(|slot| slot.boot == "2" && slot.mode == Mode::Armed)
        };
        world.run_until(5_000, is_armed);
        world.break_disk(2, Fault::HoldsAnswer, 60_000);
        world.run(100);
        world.ask_for_proof(1, 2, ProofKind::Fence);
    });
}

#[test]
fn a_new_executor_must_assume_that_its_predecessor_has_answered() {
    is_needed(Mistake::ForgetAnswers, 3, |world| {
        world.break_disk(3, Fault::Stalls, FOR_EVER_MS);
        world.links.insert((3, 1), (FOR_EVER_MS, None));
        world.run(60_000);
        world.cut_network(3, FOR_EVER_MS);
        world.kill_executor(2, 500);
        world.ask_for_proof(1, 3, ProofKind::Fence);
    });
}

#[test]
fn a_read_that_hangs_is_not_silence() {
    is_needed(Mistake::HangIsSilence, 2, |world| {
        world.go_alone(1);
        world.cut_network(1, FOR_EVER_MS);
        world.ask_for_proof(1, 2, ProofKind::Watch);
        world.run(2_000);
        world.break_disk(1, Fault::Stalls, FOR_EVER_MS);
    });
}

#[test]
fn a_newer_configuration_must_keep_the_other_host_from_starting() {
    is_needed(Mistake::IgnoreVersion, 2, |world| {
        world.machine(1).order.version[3] = 1;
        world.send_order(1);
        world.run(1_100);
        world.reboot_only(2);
    });
}

/// Pulls all cables of host 2, which lacks quorum, and lets host 1 fence it.
fn cut_off(world: &mut World, stops_vm: bool) {
    world.machine(2).starts_at_once = false;
    world.lose_quorum(2, stops_vm);
    world.break_disk(2, Fault::Stalls, FOR_EVER_MS);
    world.cut_network(2, FOR_EVER_MS);
    world.ask_for_proof(1, 2, ProofKind::Fence);
}

#[test]
fn a_host_that_gives_its_lease_up_must_run_and_start_nothing() {
    is_needed(Mistake::GiveUpWhileRunning, 2, |world| cut_off(world, false));
    is_needed(Mistake::GiveUpOnlyDeadline, 2, |world| {
        cut_off(world, true);
        world.run(40_000);
        world.start_vm(2);
    });
    is_needed(Mistake::GiveUpUncounted, 2, |world| {
        world.machine(2).settings.iter_mut().for_each(|settings| settings.counts = false);
        cut_off(world, true);
        world.run(22_000);
        world.start_vm(2);
    });
}

#[test]
fn the_last_host_of_three_is_not_reset_once_it_runs_nothing() {
    for kind in [Fault::Stalls, Fault::Fails] {
        let mut world = running(3, 1);
        (1..=2).for_each(|host| world.power_off(host));
        world.lose_quorum(3, false);
        world.break_disk(3, kind, 100_000);
        world.run(10_000);
        world.lose_quorum(3, true);
        world.run(80_000);
        world.start_vm(3);
        assert!(!world.runs(3) && world.own(3).state == LeaseState::NoDisk);
        world.run(20_000);
        assert_eq!((world.resets(), world.own(3).state), (vec![0, 0, 0], LeaseState::Held));
    }
}

#[test]
fn a_host_without_quorum_stays_alone_only_while_it_runs_something() {
    let mut world = running(3, 1);
    world.go_alone(3);
    for (stops_vm, state) in [(false, LeaseState::Alone), (true, LeaseState::Held)] {
        world.lose_quorum(3, stops_vm);
        world.run(3_000);
        assert_eq!(world.own(3).state, state);
    }
}

#[test]
fn a_host_without_power_is_taken_over_in_time() {
    for (hosts, seed) in [(2, 1), (2, 4), (2, 7), (3, 2), (5, 3)] {
        let mut world = running(hosts, seed);
        world.power_off(2);
        world.run(3_000);
        world.ask_for_proof(1, 2, ProofKind::Fence);
        let took_ms = 3_000 + world.await_takeover(1, 2);
        // The statements of other voters take one more exchange.
        let limit_ms = Timings::default().takeover_ms() + if hosts > 2 { 1_100 } else { 100 };
        assert!((32_000..=limit_ms).contains(&took_ms), "{hosts} hosts: {took_ms} ms");
    }
}

#[test]
fn the_loss_of_only_the_disk_or_only_the_network_resets_nobody() {
    for kind in [Fault::Stalls, Fault::Fails] {
        let mut world = running(2, 1);
        (1..=2).for_each(|host| world.break_disk(host, kind, 600_000));
        world.run(599_000);
        let disk = if kind == Fault::Fails { DiskState::Failed } else { DiskState::Stalled };
        assert_eq!((world.own(1).disk, world.own(1).network), (disk, true));
        world.run(5_000);
        world.cut_network(1, 100_000);
        world.run(99_000);
        assert_eq!((world.own(1).disk, world.own(1).network), (DiskState::Working, false));
        assert_eq!(world.resets(), [0, 0]);
    }
}

#[test]
fn the_loss_of_both_is_survived_for_the_documented_time_and_then_resets_once() {
    for seed in 1..=4 {
        for (lasts_ms, resets) in [(Timings::default().stall_survived_ms() - 100, 0), (200_000, 1)] {
            let mut world = running(2, seed);
            for host in 1..=2 {
                world.break_disk(host, Fault::Stalls, lasts_ms);
                world.cut_network(host, lasts_ms);
                world.ask_for_proof(host, 3 - host, ProofKind::Fence);
            }
            world.run(lasts_ms - 1);
            assert_eq!(world.runs(1), resets == 0);
            (1..=2).for_each(|host| world.admit(host, 3 - host));
            world.run(10_000);
            assert_eq!(world.resets(), [resets; 2], "seed {seed}");
            assert!(world.runs(1) && world.runs(2));
        }
    }
}

#[test]
fn of_two_hosts_that_fence_each_other_one_is_reset_once() {
    for (first, gap_ms, winner) in [(1, 0, 1), (2, 0, 1), (2, 400, 1), (2, 1_500, 0), (2, 3_000, 2)] {
        let mut world = running(2, gap_ms / 100);
        world.cut_network(1, FOR_EVER_MS);
        world.ask_for_proof(first, 3 - first, ProofKind::Fence);
        world.run(gap_ms);
        world.ask_for_proof(3 - first, first, ProofKind::Fence);
        world.run(120_000);
        let survivor = if world.runs(1) { 1 } else { 2 };
        assert!([0, survivor].contains(&winner), "after {gap_ms} ms");
        assert_eq!(world.resets(), [survivor - 1, 2 - survivor]);
        assert_eq!(world.own(3 - survivor).state, LeaseState::Excluded);
        world.admit(survivor, 3 - survivor);
        world.run(3_000);
        assert!(world.runs(1) && world.runs(2));
    }
}

#[test]
fn a_member_without_the_disk_is_fenced_by_withholding_answers() {
    let mut world = running(3, 1);
    world.break_disk(3, Fault::Stalls, FOR_EVER_MS);
    world.run(60_000);
    world.ask_for_proof(1, 3, ProofKind::Fence);
    assert!(world.await_takeover(1, 3) < 37_000);
    assert_eq!(world.resets(), [0, 0, 1]);
}

#[test]
fn a_request_that_a_dead_host_has_left_resets_nobody() {
    let mut world = running(2, 1);
    world.break_disk(2, Fault::Stalls, 4_000);
    world.run(1_500);
    world.ask_for_proof(1, 2, ProofKind::Fence);
    world.run(2_200);
    world.power_off(1);
    world.run(60_000);
    assert_eq!(world.resets(), [0, 0]);
}

#[test]
fn a_host_that_is_alone_needs_neither_disk_nor_peer() {
    let mut world = running(2, 1);
    world.power_off(2);
    world.go_alone(1);
    world.break_disk(1, Fault::Fails, FOR_EVER_MS);
    world.run(60_000);
    world.kill_executor(1, 500);
    world.run(60_000);
    assert_eq!((world.resets(), world.own(1).state), (vec![0, 0], LeaseState::Alone));
}

#[test]
fn after_a_power_failure_one_host_starts_unless_the_other_went_on() {
    let mut world = running(2, 1);
    world.reboot_only(2);
    assert!(world.await_takeover(2, 1) > 31_000);

    let mut world = running(2, 1);
    world.go_alone(1);
    world.reboot_only(2);
    world.run(60_000);
    assert_eq!(world.verdict(2), Some(Verdict::Blocked(Obstacle::Alone)));

    let mut world = running(2, 1);
    world.machine(1).order.version[3] = 1;
    world.send_order(1);
    world.run(1_100);
    world.reboot_only(2);
    world.run(60_000);
    assert_eq!(world.verdict(2), Some(Verdict::Blocked(Obstacle::NewerConfiguration)));
}

#[test]
fn a_host_that_leaves_with_its_vms_keeps_its_lease_until_its_slot_says_so() {
    let mut world = running(2, 1);
    world.break_disk(2, Fault::Fails, 40_000);
    world.machine(2).order.leave = Some(Leave::Exempt);
    world.send_order(2);
    world.run(39_000);
    assert!(world.machines[&2].watchdog.is_some());
    world.run(5_000);
    assert!(world.machines[&2].watchdog.is_none());
    world.ask_for_proof(1, 2, ProofKind::Fence);
    world.run(60_000);
    assert_eq!((world.verdict(1), world.resets()), (Some(Verdict::Blocked(Obstacle::Exempt)), vec![0, 0]));
}

#[test]
fn a_host_that_returns_to_its_vms_is_not_bound_by_a_disk_that_it_can_only_read() {
    let mut world = running(2, 1);
    world.power_off(1);
    world.machine(2).order.leave = Some(Leave::Exempt);
    world.send_order(2);
    world.run(3_000);
    world.kill_executor(2, 500);
    world.machine(2).order.leave = None;
    world.machine(2).next_disk = Some(DiskFault { until_ms: FOR_EVER_MS, kind: Fault::Fails });
    world.run(60_000);
    assert_eq!(world.resets(), [0, 0]);
    assert!(world.runs(2) && world.own(2).state == LeaseState::NoDisk);
}

#[test]
fn damage_and_a_twin_are_reported() {
    let mut world = running(3, 1);
    world.power_off(3);
    world.run(100);
    world.spoil(3, 0, SlotCopy::Damaged(1));
    world.spoil(2, 0, SlotCopy::Damaged(1));
    world.run(10_000);
    assert_eq!(world.own(1).damaged, [3].into(), "a running host repairs its slot");
    let mut record = world.slots[&2].copies.newest().expect("a record").clone();
    (record.boot, record.sequence.0) = ("twin".to_owned(), 9);
    world.run_until(2_000, |world| world.slots[&2].copies.0[0] != world.slots[&2].copies.0[1]);
    world.spoil(2, 0, SlotCopy::Valid(record));
    world.run(3_000);
    assert!(world.own(2).twin && !world.own(1).twin);
    assert_eq!(world.resets(), [0, 0, 0]);
}

#[test]
fn a_lease_that_does_not_count_yet_is_taken_only_while_peers_answer() {
    let mut world = World::new(2, 1, None);
    world.machines.values_mut().flat_map(|machine| &mut machine.settings).for_each(|one| one.counts = false);
    world.cut_network(1, 20_000);
    world.run(19_000);
    assert!(world.runs(1) && world.own(1).state == LeaseState::NoPeers);
    world.run(5_000);
    assert_eq!(world.own(1).state, LeaseState::Held);
}
