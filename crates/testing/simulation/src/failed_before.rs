//! Regression runs: the seeds in the file `failed-seeds`, which are replayed for every change.
//!
//! A change to the node alters the course of a whole seed, which may then miss its bug. A shrunk run has only the few faults that
//! matter, and is short enough to run with many different timings.

use crate::cut::Cut;
use crate::seed::Seed;

const FAILED: &str = include_str!("../failed-seeds");
/// Number of timings with which a shrunk run is replayed.
const TIMINGS: u64 = 16;

/// A line of `failed-seeds`.
#[derive(Debug)]
pub struct FailedSeed {
    pub seed: Seed,
    /// The seed's shrunk run, if one was recorded.
    pub cut: Option<Cut>,
    /// Description of the failure.
    pub words: &'static str,
}

impl FailedSeed {
    /// Returns the runs to replay: the whole seed, or its shrunk run with the recorded timing and with others.
    pub fn runs(&self) -> Vec<(Seed, Cut)> {
        let Some(cut) = &self.cut else { return vec![(self.seed, Cut::default())] };
        (0..TIMINGS).map(|more| (self.seed, Cut { chance: cut.chance + more, ..cut.clone() })).collect()
    }
}

/// Parses the lines of `failed-seeds`.
pub fn failed_before() -> impl Iterator<Item = FailedSeed> {
    let lines = FAILED.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty());
    lines.map(|line| {
        parse(line).unwrap_or_else(|| panic!("failed-seeds: '{line}' is not SEED [--cut CUT] TEXT"))
    })
}

fn parse(line: &'static str) -> Option<FailedSeed> {
    let (seed, words) = line.split_once(' ')?;
    let Some(rest) = words.strip_prefix("--cut ") else {
        return Some(FailedSeed { seed: seed.parse().ok()?, cut: None, words });
    };
    let (cut, words) = rest.split_once(' ')?;
    Some(FailedSeed { seed: seed.parse().ok()?, cut: Some(cut.parse().ok()?), words })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_seed_is_named_once_with_what_broke() {
        let seeds: BTreeSet<Seed> = failed_before().map(|one| one.seed).collect();
        assert!(seeds.contains(&628.into()));
        assert_eq!(seeds.len(), failed_before().count(), "a seed is named twice");
        assert!(failed_before().all(|one| one.words.contains(": ")), "a seed does not say what broke");
    }
}
