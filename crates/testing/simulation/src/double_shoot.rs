//! The fence race ("duel"): two hosts lose contact, and fence each other at the same time.
//!
//! The power switch takes two seconds per request and serves requests concurrently. Without a delay, both fencings begin before
//! either host is off. With the delay that `hafen init` configures for the host with the lower number, exactly one host survives.
//! The run continues until the fenced host has booted again, still isolated. It must not fence the survivor.

use std::collections::BTreeSet;

use crate::invariants::{Invariant, Violation};
use crate::options::Options;
use crate::runner::Report;
use crate::world::World;

/// Delay before the host with the lower number is fenced, in milliseconds (`pcmk_delay_base`).
pub const DELAY_MS: u64 = 5_000;

/// The outcome of a fence race.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FenceRaceOutcome {
    /// No host was fenced.
    Nobody,
    /// One host was fenced, once.
    One,
    /// Both hosts were fenced.
    Both,
    /// One host was fenced more than once.
    Again,
}

/// Runs one fence race. With a delay, any outcome but [`FenceRaceOutcome::One`] is a violation.
pub fn play(seed: u64, delay_ms: Option<u64>, keep_all: bool) -> (FenceRaceOutcome, Report) {
    let mut world = World::new(Options::double_shoot(seed, delay_ms), None, keep_all);
    world.run();
    let mut report = world.report();
    let shot: BTreeSet<_> = report.shot.iter().map(|(host, _)| *host).collect();
    let duel = match (shot.len(), report.shot.len()) {
        (0, _) => FenceRaceOutcome::Nobody,
        (1, 1) => FenceRaceOutcome::One,
        (1, _) => FenceRaceOutcome::Again,
        _ => FenceRaceOutcome::Both,
    };
    if delay_ms.is_some() && duel != FenceRaceOutcome::One && report.violation.is_none() {
        report.violation = Some(Violation {
            invariant: Invariant::OneSurvives,
            at_ms: report.simulated_ms,
            text: format!("of two hosts that shot each other: {duel:?} ({:?})", report.shot),
        });
    }
    (duel, report)
}

/// Returns the command that replays a fence race.
pub fn replay_command(seed: u64, delay_ms: Option<u64>) -> String {
    let delay = delay_ms.map_or(" --no-delay".to_owned(), |_| String::new());
    format!("./dev simulate --double-shoot --seeds 1 --first {seed}{delay}")
}
