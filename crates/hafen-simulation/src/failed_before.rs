//! Seeds that failed once. They are played again with every change: see the file `failed-seeds`.

use crate::seed::Seed;

/// The file, in its own words.
const FAILED: &str = include_str!("../failed-seeds");

/// The seeds, and what broke.
pub fn failed_before() -> impl Iterator<Item = (Seed, &'static str)> {
    let lines = FAILED.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty());
    lines.map(|line| {
        let (seed, words) = line.split_once(' ').unwrap_or((line, ""));
        let seed =
            seed.parse().unwrap_or_else(|_| panic!("failed-seeds: '{line}' does not begin with a seed"));
        (seed, words)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_seed_is_named_once_with_what_broke() {
        let seeds: BTreeSet<Seed> = failed_before().map(|(seed, _)| seed).collect();
        assert!(seeds.contains(&628.into()));
        assert_eq!(seeds.len(), failed_before().count(), "a seed is named twice");
        assert!(failed_before().all(|(_, words)| words.contains(": ")), "a seed does not say what broke");
    }
}
