//! Tests of a monitor whose reason changes while its exit code stays the same.

use super::*;

/// Runs a monitor every 10 s, once for each reason, and returns the runs that were reported.
fn reported(rc: u8, reasons: &[&str]) -> Vec<usize> {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "monitor", 10_000, "7:1:0:u"));
    let mut reported = Vec::new();
    for (run, reason) in reasons.iter().enumerate() {
        let now = at(run as u64 * 10_000);
        bench.handle(now, Input::Timeout);
        let end =
            End { exit_reason: Some((*reason).to_owned()), started_at_seconds: now.wall_seconds, ..end(rc) };
        bench.end(now.monotonic_ms, "a monitor", end);
        reported.extend(bench.results().iter().map(|_| run));
    }
    reported
}

#[test]
fn a_new_reason_to_be_degraded_is_reported_but_not_at_every_run() {
    assert_eq!(reported(190, &["full", "full", "full", "full", "gone", "gone", "gone", "gone"]), [0, 4]);
    assert_eq!(reported(190, &["1", "2", "3", "4", "5", "6", "7"]), [0, 3, 6]);
}

#[test]
fn a_failure_with_a_new_reason_is_not_another_failure() {
    assert_eq!(reported(1, &["1", "2", "3", "4", "5"]), [0]);
}
