//! Looks for a smaller run that breaks the same promise as a seed's: with fewer faults, hosts, resources, in less time.
//!
//! What is left out changes the dice of all that comes after it, so each smaller run is tried with a few other chances,
//! too. The limits are counted in runs and in simulated time: the same seed always shrinks to the same run.

use std::collections::BTreeSet;

use crate::cut::{Cut, parts};
use crate::invariants::Violation;
use crate::mutant::Mutant;
use crate::options::Options;
use crate::runner::{Report, play};
use crate::seed::Seed;

/// So many runs are tried at most.
pub const RUNS_MAXIMUM: u64 = 1_000;
/// And so much time is simulated at most in all of them, in milliseconds.
pub const SIMULATED_MAXIMUM_MS: u64 = 60 * 3_600_000;

/// With so many chances each smaller run is tried.
const CHANCES: u64 = 4;
/// A smaller run must fail at most so much later than the one before it, in milliseconds.
const LATER_MS: u64 = 60_000;
/// The pauses between faults that are tried, in seconds, the shortest first.
const PAUSES_S: [u64; 4] = [20, 60, 180, 600];

/// A smaller run that breaks the same promise.
#[derive(Debug)]
pub struct Shrunk {
    /// What is left of the seed's run.
    pub cut: Cut,
    /// How that goes, with its story and the whole log.
    pub report: Report,
    /// How many runs were tried for it.
    pub runs: u64,
}

struct Search {
    drawn: Options,
    mutant: Option<Mutant>,
    wanted: Violation,
    best: Cut,
    /// When the best run fails.
    fails_ms: u64,
    runs: u64,
    simulated_ms: u64,
}

/// Shrinks the run of a seed that failed. Nothing, if it does not fail.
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

    /// Takes a smaller run for the best one if it breaks the same promise, with these chances or with others.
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

    /// Faults that would have come after the failure have nothing to do with it.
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
            // A quorum device is for even numbers of hosts.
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

    /// Leaves out all, then halves, then smaller parts, down to one by one. `with` gives the run that has only those.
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
