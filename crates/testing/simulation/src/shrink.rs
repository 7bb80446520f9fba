//! Searches for a smaller run that violates the same invariant as a failed seed: with fewer faults, hosts and resources, and in
//! less time.
//!
//! Leaving something out changes all later random choices, so each candidate is also tried with a few other timings. The search
//! is limited by runs and simulated time, so a seed always shrinks to the same run.

use std::collections::BTreeSet;

use crate::cut::{Cut, parts};
use crate::invariants::Violation;
use crate::mutant::Mutant;
use crate::options::Options;
use crate::runner::{Report, play};
use crate::seed::Seed;

/// Limit of runs in one search.
pub const RUNS_MAXIMUM: u64 = 1_000;
/// Limit of simulated time in all runs of one search.
pub const SIMULATED_MAXIMUM_MS: u64 = 60 * 3_600_000;

/// Number of timings (`Cut::chance`) with which each candidate is tried.
const CHANCES: u64 = 4;
/// Limit of how much later than the best run so far a candidate may fail.
const LATER_MS: u64 = 60_000;
/// The pauses between faults that are tried, in seconds, the shortest first.
const PAUSES_S: [u64; 4] = [20, 60, 180, 600];

/// A smaller run that violates the same invariant.
#[derive(Debug)]
pub struct Shrunk {
    pub cut: Cut,
    /// The report of the smaller run, with its story and the whole log.
    pub report: Report,
    /// Number of runs that the search tried.
    pub runs: u64,
}

struct Search {
    drawn: Options,
    mutant: Option<Mutant>,
    wanted: Violation,
    best: Cut,
    /// Time at which the best run so far fails.
    fails_ms: u64,
    runs: u64,
    simulated_ms: u64,
}

/// Shrinks a seed's run. Returns `None` if the seed does not fail.
pub fn shrink(seed: impl Into<Seed>, mutant: Option<Mutant>) -> Option<Shrunk> {
    let drawn = Options::draw(seed);
    let failed = play(drawn.clone(), mutant, false, None);
    let wanted = failed.violation?;
    let (best, fails_ms) = (Cut::default(), failed.simulated_ms);
    let mut search = Search { drawn, mutant, wanted, best, fails_ms, runs: 1, simulated_ms: fails_ms };
    loop {
        let before = search.best.clone();
        search.drop_later_faults();
        search.shorten();
        search.drop_faults();
        search.drop_hosts();
        search.drop_clients();
        search.drop_parts();
        if search.best == before || search.is_over() {
            break;
        }
    }
    let report = play(search.best.apply(search.drawn), mutant, true, None);
    Some(Shrunk { cut: search.best, report, runs: search.runs })
}

impl Search {
    fn is_over(&self) -> bool {
        self.runs >= RUNS_MAXIMUM || self.simulated_ms >= SIMULATED_MAXIMUM_MS
    }

    /// Makes `cut` the best run if it fails in the same way, with the current timing or another. Returns whether it does.
    fn takes(&mut self, cut: &Cut) -> bool {
        let before = self.best.chance;
        let others = (0..).filter(|&chance| chance != before);
        let chances: Vec<u64> = std::iter::once(before).chain(others.take(CHANCES as usize - 1)).collect();
        for chance in chances {
            if self.is_over() {
                return false;
            }
            let cut = Cut { chance, ..cut.clone() };
            let until_ms = Some(self.fails_ms + LATER_MS);
            let report = play(cut.apply(self.drawn.clone()), self.mutant, false, until_ms);
            self.runs += 1;
            self.simulated_ms += report.simulated_ms;
            if report.violation.is_some_and(|violation| violation.resembles(&self.wanted)) {
                self.best = cut;
                self.fails_ms = report.simulated_ms;
                return true;
            }
        }
        false
    }

    fn faults(&self) -> BTreeSet<usize> {
        self.best.faults.clone().unwrap_or_else(|| (0..self.drawn.faults.len()).collect())
    }

    /// Drops the faults that come after the failure, since they cannot have caused it.
    fn drop_later_faults(&mut self) {
        let options = self.best.apply(self.drawn.clone());
        let times = self.faults().into_iter().zip(options.faults.iter().map(|fault| fault.at_ms));
        let earlier = times.filter(|(_, at_ms)| *at_ms <= self.fails_ms).map(|(place, _)| place).collect();
        if earlier != self.faults() {
            self.takes(&Cut { faults: Some(earlier), ..self.best.clone() });
        }
    }

    fn shorten(&mut self) {
        for pause_s in PAUSES_S {
            if self.best.pause_s.is_some_and(|best| best <= pause_s)
                || self.takes(&Cut { pause_s: Some(pause_s), ..self.best.clone() })
            {
                return;
            }
        }
    }

    fn drop_faults(&mut self) {
        let all: Vec<usize> = self.faults().into_iter().collect();
        self.drop_some(&all, |best, left| Cut { faults: Some(left), ..best.clone() });
    }

    fn drop_hosts(&mut self) {
        let now = self.best.hosts.unwrap_or(self.drawn.hosts);
        for hosts in Cut::hosts_minimum(&self.drawn)..now {
            // A quorum device is used only with an even number of hosts.
            let even = !self.drawn.quorum.device || hosts.is_multiple_of(2);
            if even && self.takes(&Cut { hosts: Some(hosts), ..self.best.clone() }) {
                return;
            }
        }
    }

    fn drop_clients(&mut self) {
        if !self.best.no_clients {
            self.takes(&Cut { no_clients: true, ..self.best.clone() });
        }
    }

    fn drop_parts(&mut self) {
        let all = parts(&self.best.apply(self.drawn.clone()).configuration);
        self.drop_some(&all, |best, left| Cut { parts: Some(left), ..best.clone() });
    }

    /// Tries to drop all items, then each half, and so on down to single items. `with` returns the cut that keeps only the given
    /// items.
    fn drop_some<T: Clone + Ord>(&mut self, all: &[T], with: impl Fn(&Cut, BTreeSet<T>) -> Cut) {
        let mut left = all.to_vec();
        let mut size = left.len();
        while size > 0 && !self.is_over() {
            let mut at = 0;
            while at < left.len() {
                let end = (at + size).min(left.len());
                let others: Vec<T> = left[..at].iter().chain(&left[end..]).cloned().collect();
                if self.takes(&with(&self.best, others.iter().cloned().collect())) {
                    left = others;
                } else {
                    at = end;
                }
            }
            size /= 2;
        }
    }
}
