//! A short run of the differential test, if an oracle is installed.

use hafen_differential::graph::Level;
use hafen_differential::oracle::Oracle;
use hafen_differential::play::play;

/// Number of CIBs to compare.
const COUNT: u64 = 300;
/// Number of CIBs whose graph may differ, for reasons that are not understood yet. This limit must never be raised.
const DIFFERENCES: usize = 1;

/// Number of CIBs on which the oracle itself may abort.
const ABORTS: u64 = 3;

#[test]
fn the_oracle_agrees() {
    if hafen_test_support::require_oracle("usr/sbin/crm_simulate").is_none() {
        return;
    }
    let mut oracle = Oracle::find().expect("an oracle");
    oracle.validate = true;
    let summary =
        play(&oracle, (1, COUNT), Level::Graph, usize::MAX, &|_, _| {}).expect("the oracle answers");
    assert_eq!(summary.refused, 0, "{}", summary.refusal);
    // The oracle occasionally fails one of its own assertions.
    assert!(summary.aborted <= ABORTS, "{} aborts of the oracle: {}", summary.aborted, summary.refusal);
    let seeds: Vec<&u64> = summary.differences.keys().collect();
    assert!(seeds.len() <= DIFFERENCES, "{} of {COUNT} differ: seeds {seeds:?}", seeds.len());
}
