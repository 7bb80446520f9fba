//! A short, bounded part of the differential test, where there is an oracle.

use hafen_differential::graph::Level;
use hafen_differential::oracle::Oracle;
use hafen_differential::play::play;

/// How many CIBs are played.
const COUNT: u64 = 300;
/// How many of them may differ at `graph`: what is not understood yet. It may only become less.
const DIFFERENCES: usize = 1;

/// At how many of them the oracle itself may break down.
const ABORTS: u64 = 3;

#[test]
fn the_oracle_agrees() {
    if hafen_testing::require_oracle("usr/sbin/crm_simulate").is_none() {
        return;
    }
    let mut oracle = Oracle::find().expect("an oracle");
    oracle.validate = true;
    let summary =
        play(&oracle, (1, COUNT), Level::Graph, usize::MAX, &|_, _| {}).expect("the oracle answers");
    assert_eq!(summary.refused, 0, "{}", summary.refusal);
    // Now and then an assertion of the oracle's own fails.
    assert!(summary.aborted <= ABORTS, "{} aborts of the oracle: {}", summary.aborted, summary.refusal);
    let seeds: Vec<&u64> = summary.differences.keys().collect();
    assert!(seeds.len() <= DIFFERENCES, "{} of {COUNT} differ: seeds {seeds:?}", seeds.len());
}
