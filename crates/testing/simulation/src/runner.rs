//! Runs many seeds on several threads, and summarizes the results.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use crate::cut::Cut;
use crate::double_shoot::{self, FenceRaceOutcome};
use crate::invariants::{Invariant, PANIC, Violation};
use crate::mutant::Mutant;
use crate::options::Options;
use crate::seed::Seed;
use crate::situations::{SITUATIONS, Table};
use crate::story::promise;
pub use crate::world::Report;
use crate::world::World;

/// Minimum number of times that each situation must be reached per `REACHED_SEEDS` seeds.
pub const REACHED_MINIMUM: u64 = 20;
/// See `REACHED_MINIMUM`.
pub const REACHED_SEEDS: u64 = 500;

/// The summary of many runs.
#[derive(Debug, Default)]
pub struct Summary {
    pub runs: u64,
    /// Counts of the situations reached in all runs.
    pub table: Table,
    /// Number of faults that struck in all runs.
    pub faults: u64,
    /// The fewest faults in a passing run.
    pub fewest_faults: Option<usize>,
    /// The shortest passing run, in simulated milliseconds.
    pub shortest_ms: Option<u64>,
    /// Simulated time of all runs, in milliseconds.
    pub simulated_ms: u64,
    /// Numbers of changes that were acknowledged, refused, and of unknown outcome.
    pub changes: (u64, u64, u64),
    /// The runs with a violation, sorted by seed.
    pub failures: Vec<Report>,
}

pub fn run_seed(seed: impl Into<Seed>, mutant: Option<Mutant>, keep_all: bool) -> Report {
    play(Options::draw(seed), mutant, keep_all, None)
}

/// Executes one run, up to `until_ms` if given. A panic is reported as a violation, with the log up to that point.
pub fn play(options: Options, mutant: Option<Mutant>, keep_all: bool, until_ms: Option<u64>) -> Report {
    let mut world = World::new(options, mutant, keep_all);
    let ended = catch_unwind(AssertUnwindSafe(|| world.run_until(until_ms)));
    let mut report = world.report();
    if let Err(panic) = ended {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        let text = format!("{PANIC}{}", text.unwrap_or_default());
        report.violation = Some(Violation { invariant: Invariant::Sound, at_ms: report.simulated_ms, text });
    }
    report
}

/// Runs seeds on `threads` threads, and stops early once `enough` runs have failed. Calls `progress` after each run, with the
/// number of runs so far.
pub fn run_these(
    seeds: &[(Seed, Cut)],
    threads: usize,
    mutant: Option<Mutant>,
    enough: usize,
    progress: &(dyn Fn(u64, &Report) + Sync),
) -> Summary {
    let next = AtomicUsize::new(0);
    let stop = AtomicBool::new(false);
    let summary = Mutex::new(Summary::default());
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    let Some((seed, cut)) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) else { break };
                    let report = Report {
                        cut: cut.clone(),
                        ..play(cut.apply(Options::draw(*seed)), mutant, false, None)
                    };
                    let mut summary = summary.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                    summary.add(report, |runs, report| progress(runs, report));
                    if summary.failures.len() >= enough {
                        stop.store(true, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    let mut summary = summary.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    summary.failures.sort_by_key(|report| report.seed);
    summary
}

impl Summary {
    fn add(&mut self, report: Report, progress: impl Fn(u64, &Report)) {
        self.runs += 1;
        progress(self.runs, &report);
        self.table.add(&report.table);
        self.faults += report.faults as u64;
        self.simulated_ms += report.simulated_ms;
        self.changes.0 += report.changes.0;
        self.changes.1 += report.changes.1;
        self.changes.2 += report.changes.2;
        if report.violation.is_some() {
            self.failures.push(report);
        } else {
            self.fewest_faults = Some(self.fewest_faults.map_or(report.faults, |few| few.min(report.faults)));
            let shortest = self.shortest_ms.map_or(report.simulated_ms, |ms| ms.min(report.simulated_ms));
            self.shortest_ms = Some(shortest);
        }
    }

    /// Returns the situations that were reached too seldom for this number of runs, with their counts.
    pub fn too_seldom(&self) -> Vec<(&'static str, u64)> {
        let least = REACHED_MINIMUM * self.runs / REACHED_SEEDS;
        SITUATIONS
            .iter()
            .map(|&(situation, name)| (name, self.table.count(situation)))
            .filter(|&(_, count)| count < least)
            .collect()
    }
}

/// Runs `count` fence races from seed `first` on, on `threads` threads. Returns the count of each outcome, and the first `enough`
/// runs with a violation.
pub fn run_duels(
    first: u64,
    count: u64,
    threads: usize,
    delay_ms: Option<u64>,
    enough: usize,
) -> (BTreeMap<FenceRaceOutcome, u64>, Vec<Report>) {
    let next = AtomicU64::new(0);
    let outcomes = Mutex::new((BTreeMap::new(), Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(|| {
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    if index >= count {
                        break;
                    }
                    let (duel, report) = double_shoot::play(first + index, delay_ms, false);
                    let mut outcomes = outcomes.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                    *outcomes.0.entry(duel).or_insert(0) += 1;
                    if report.violation.is_some() && outcomes.1.len() < enough {
                        outcomes.1.push(report);
                    }
                }
            });
        }
    });
    outcomes.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// Returns the command that replays a seed.
pub fn replay_command(seed: Seed, mutant: Option<Mutant>) -> String {
    let mutant = mutant.map_or(String::new(), |mutant| format!(" --mutant {mutant}"));
    format!("./dev simulate --seeds 1 --first {seed}{mutant}")
}

/// Returns the command that replays a seed's reduced run.
pub fn replay_cut_command(seed: Seed, mutant: Option<Mutant>, cut: &Cut) -> String {
    let cut = if cut.is_empty() { String::new() } else { format!(" --cut {cut}") };
    format!("{}{cut}", replay_command(seed, mutant))
}

/// Formats the story of a failed run whose whole log was kept.
pub fn describe_story(report: &Report, mutant: Option<Mutant>, cut: &Cut) -> String {
    let mut text = format!("  {}\n", report.cluster);
    report.story.iter().for_each(|line| text.push_str(&format!("  {line}\n")));
    if let Some(violation) = &report.violation {
        let promise = promise(violation.invariant);
        text.push_str(&format!("  What is promised: {promise}. What was seen: {}.\n", violation.text));
    }
    text.push_str(&format!("play it again: {}\n", replay_cut_command(report.seed, mutant, cut)));
    text
}

/// Formats a run: the end of its log, the violation, and the command that replays it.
pub fn describe(report: &Report, mutant: Option<Mutant>, tail_lines: usize) -> String {
    let mut text = format!("seed {}: {}\n", report.seed, report.options);
    let skip = report.tail.len().saturating_sub(tail_lines);
    for line in report.tail.iter().skip(skip) {
        text.push_str("  ");
        text.push_str(line);
        text.push('\n');
    }
    if let Some(violation) = &report.violation {
        text.push_str(&format!("seed {}: {violation}\n", report.seed));
    }
    text.push_str(&format!("play it again: {}\n", replay_cut_command(report.seed, mutant, &report.cut)));
    text
}

/// Formats the counts of situations as a table.
pub fn describe_table(table: &Table) -> String {
    let lines =
        SITUATIONS.iter().map(|&(situation, name)| format!("{:>8}  {name}\n", table.count(situation)));
    lines.collect()
}
