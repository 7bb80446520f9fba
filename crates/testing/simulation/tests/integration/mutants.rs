//! Shell: the check of each invariant catches the deliberate bugs (mutants) that it is meant for.

use hafen_node::testing::Mistake;
use hafen_simulation::invariants::Invariant;
use hafen_simulation::mutant::Mutant;
use hafen_simulation::runner::{describe, run_seed};
use hafen_simulation::seed::{Kind, Seed};

/// Number of seeds within which each mutant must be caught.
const SEEDS: u64 = 500;

/// Runs seeds until one violates an invariant, which must be in `by`. `likely` is a seed known to catch the mutant, and runs
/// first.
fn is_caught(mutant: Mutant, by: &[Invariant], likely: impl Into<Seed>) {
    let Seed { kind, number: likely } = likely.into();
    assert!(likely <= SEEDS);
    for seed in std::iter::once(likely).chain((1..=SEEDS).filter(|&seed| seed != likely)) {
        let seed = Seed { kind, number: seed };
        let report = run_seed(seed, Some(mutant), false);
        if let Some(violation) = &report.violation {
            assert!(by.contains(&violation.invariant), "{}", describe(&report, Some(mutant), 60));
            return println!("{mutant} is caught at seed {seed} by {}", violation.invariant);
        }
    }
    panic!("{mutant} was not caught in {SEEDS} seeds");
}

#[test]
fn resuming_a_migrated_guest_too_early_is_caught_by_at_most_one_active() {
    let likely = Seed { kind: Kind::Migration, number: 2 };
    is_caught(Mutant::ResumeOnArrival, &[Invariant::AtMostOneActive], likely);
}

#[test]
fn ordering_a_resume_too_early_is_refused_by_the_ledger() {
    let likely = Seed { kind: Kind::Migration, number: 2 };
    is_caught(
        Mutant::Node(Mistake::ResumeTooEarly),
        &[Invariant::PlansAreAdmitted, Invariant::Settles],
        likely,
    );
}

#[test]
fn skipping_the_proof_is_caught_by_at_most_one_active() {
    is_caught(Mutant::SkipTheProof, &[Invariant::AtMostOneActive], 2);
}

#[test]
fn acknowledging_before_the_sync_is_caught_by_acknowledged_changes_survive() {
    is_caught(Mutant::AcknowledgeBeforeSync, &[Invariant::AcknowledgedChangesSurvive], 1);
}

#[test]
fn applying_out_of_order_is_caught_by_same_order_same_state() {
    is_caught(Mutant::ApplyOutOfOrder, &[Invariant::SameOrderSameState], 2);
}

#[test]
fn forgetting_to_plan_again_is_caught_by_settles_or_stops_in_time() {
    // The skipped plan may be the one that stops resources in a partition without quorum.
    let by = [Invariant::Settles, Invariant::StopsInTime];
    is_caught(Mutant::Node(Mistake::ForgetToPlanAgain), &by, 38);
}

#[test]
fn fencing_twice_is_caught_by_no_fencing_storm() {
    is_caught(Mutant::FenceTwice, &[Invariant::NoFencingStorm], 2);
}

#[test]
fn switching_the_wrong_outlet_is_caught_by_off_is_off() {
    is_caught(Mutant::WrongOutlet, &[Invariant::OffIsOff], 2);
}

#[test]
fn taking_one_outlet_of_two_for_enough_is_caught_by_off_is_off() {
    is_caught(Mutant::OneOutletIsEnough, &[Invariant::OffIsOff], 2);
}

#[test]
fn parameters_in_two_spellings_are_caught_by_settles() {
    is_caught(Mutant::SpellParametersOtherwise, &[Invariant::Settles], 1);
}

#[test]
fn results_that_overtake_others_are_caught_by_no_fencing_storm() {
    is_caught(Mutant::ResultOvertakes, &[Invariant::NoFencingStorm], 2);
}

#[test]
fn fencing_after_a_boot_is_caught_by_no_ping_pong() {
    is_caught(Mutant::Node(Mistake::FenceAfterBoot), &[Invariant::NoPingPong], 35);
}

#[test]
fn acknowledging_alone_is_caught_by_acknowledged_changes_survive() {
    is_caught(Mutant::Node(Mistake::AcknowledgeAlone), &[Invariant::AcknowledgedChangesSurvive], 213);
}

#[test]
fn losing_results_with_their_daemon_is_caught_by_no_fencing_storm_or_at_most_one_active() {
    // The lost result may belong to a start. The executor then reports that the start never began.
    is_caught(Mutant::LoseResults, &[Invariant::NoFencingStorm, Invariant::AtMostOneActive], 12);
}

#[test]
fn waiting_for_daemons_that_hang_is_caught_by_settles() {
    is_caught(Mutant::Node(Mistake::WaitForTheHanging), &[Invariant::Settles], 10);
}

#[test]
fn taking_what_follows_a_copy_for_saved_is_caught_by_settles() {
    is_caught(Mutant::Node(Mistake::CountCopyAsSaved), &[Invariant::Settles], 60);
}

#[test]
fn believing_humans_rather_than_devices_is_caught_by_at_most_one_active() {
    // Both halves may also acknowledge changes.
    let by = [Invariant::AtMostOneActive, Invariant::AdviceIsSafe];
    is_caught(Mutant::BelieveHumans, &by, Seed { kind: Kind::Storm, number: 19 });
}

#[test]
fn starting_resources_without_an_armed_watchdog_is_caught() {
    // A host that its watchdog does not reset keeps going: it hangs, or runs resources that other hosts start too.
    let by = [Invariant::Settles, Invariant::OffIsOff, Invariant::AtMostOneActive, Invariant::StopsInTime];
    is_caught(Mutant::WatchdogIsNotArmed, &by, 8);
}

#[test]
fn trusting_a_remote_node_without_a_connection_is_caught_by_remote_runs_once() {
    let first = Seed { kind: Kind::Remote, number: 28 };
    is_caught(Mutant::Node(Mistake::TrustClosedConnections), &[Invariant::RemoteRunsOnce], first);
}

#[test]
fn waiting_for_unrelated_operations_is_caught_by_recovers_in_time() {
    is_caught(
        Mutant::Node(Mistake::WaitForAll),
        &[Invariant::RecoversInTime],
        Seed { kind: Kind::Slow, number: 11 },
    );
}

fn is_caught_in_outages(mistake: Mistake, by: Invariant, likely: u64) {
    is_caught(Mutant::Node(mistake), &[by], Seed { kind: Kind::Health, number: likely });
}

#[test]
fn acting_on_a_fault_of_all_hosts_is_caught_by_common_fault_is_left_alone() {
    is_caught_in_outages(Mistake::ActOnCommonFault, Invariant::CommonFaultIsLeftAlone, 7);
    is_caught_in_outages(Mistake::TrustFirstToRecover, Invariant::CommonFaultIsLeftAlone, 1);
    is_caught_in_outages(Mistake::RecoverHungMonitors, Invariant::CommonFaultIsLeftAlone, 1);
}

#[test]
fn full_returning_to_a_bad_host_is_caught_by_acts_only_where_it_helps() {
    is_caught_in_outages(Mistake::ForgetBridgeFaults, Invariant::ActsOnlyWhereItHelps, 21);
    is_caught_in_outages(Mistake::StartWithoutStorage, Invariant::ActsOnlyWhereItHelps, 17);
}

#[test]
fn full_forgetting_queued_writes_is_caught_by_no_late_writes() {
    is_caught_in_outages(Mistake::ForgetQueuedWrites, Invariant::NoLateWrites, 11);
}

/// Runs seeds without the ledger until one has two copies, one of them on a host whose log since its last daemon start satisfies
/// `fits`.
fn is_found_without_the_ledger(likely: u64, fits: impl Fn(&str) -> bool) {
    let is_found = |number| {
        let (seed, mutant) = (Seed { kind: Kind::Promotable, number }, Some(Mutant::Node(Mistake::NoLedger)));
        let Some(violation) = run_seed(seed, mutant, false).violation else { return false };
        let log = run_seed(seed, mutant, true).tail;
        violation.text.split(' ').filter(|word| word.starts_with("host")).any(|host| {
            let own = log.iter().filter(|line| line.split_whitespace().nth(1) == Some(host));
            let since_start: Vec<&str> =
                own.rev().map(String::as_str).take_while(|line| !line.contains("daemon starts")).collect();
            fits(&since_start.join("\n"))
        })
    };
    let found = std::iter::once(likely).chain(1..=SEEDS).find(|number| is_found(*number));
    println!("found at seed promotable-{}", found.expect("no seed has such a second copy"));
}

#[test]
fn without_the_ledger_a_refresh_and_a_daemons_death_promote_a_second_instance() {
    is_found_without_the_ledger(4, |log| {
        log.contains("disk is cleaned up") && log.contains("daemon is gone") && !log.contains("left:")
    });
}

#[test]
fn without_the_ledger_a_host_leaves_after_a_failed_probe_and_its_resource_runs_twice() {
    is_found_without_the_ledger(130, |log| {
        log.contains("_monitor_0 ended: rc 1") && log.contains("exits: left") && !log.contains("still runs")
    });
}

const HARMLESS: [Mistake; 3] = [Mistake::DropEdge, Mistake::AddStart, Mistake::EraseHistory];

/// Runs seeds with a mutant that the ownership ledger must make harmless.
fn is_harmless(mistake: Mistake, seeds: u64) {
    for kind in [Kind::Storm, Kind::Migration, Kind::Remote, Kind::Promotable] {
        for seed in (Seed { kind, number: 1 }).range(seeds) {
            let report = run_seed(seed, Some(Mutant::Node(mistake)), false);
            assert!(report.violation.is_none(), "{}", describe(&report, Some(Mutant::Node(mistake)), 60));
        }
    }
}

#[test]
fn wrong_plans_and_erased_history_run_nothing_twice() {
    HARMLESS.into_iter().for_each(|one| is_harmless(one, 1));
}

#[test]
fn full_wrong_plans_and_erased_history_run_nothing_twice() {
    HARMLESS.into_iter().for_each(|one| is_harmless(one, 4));
}
