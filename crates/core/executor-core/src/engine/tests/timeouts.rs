//! Tests of a recurring monitor that times out.

use super::*;
use crate::OpStatus::{Done, Timeout};

/// Runs a monitor with an interval of 10 s, whose runs take no time. Returns the second and the status of each reported run.
fn reported(provider: &str, kind: &str, runs: &[OpStatus]) -> Vec<(u64, OpStatus)> {
    let mut bench = Bench::new();
    let agent = AgentName::new("ocf", Some(provider), kind).expect("a name");
    bench.execute(0, Operation { agent, ..operation("a", "monitor", 10_000, "7:1:0:u") });
    let (mut reported, mut now_ms) = (Vec::new(), 0);
    for &op_status in runs {
        now_ms = bench.engine.poll_timeout().unwrap_or(now_ms);
        bench.handle(at(now_ms), Input::Timeout);
        bench.end(now_ms, "a monitor", End { op_status, ..end(u8::from(op_status == Timeout)) });
        reported.extend(bench.results().iter().map(|_| (now_ms / 1000, op_status)));
    }
    reported
}

#[test]
fn single_timeouts_of_an_own_agent_are_not_reported() {
    assert_eq!(reported("hafen", "dlm", &[Done, Timeout, Done, Timeout, Done]), [(0, Done)]);
}

#[test]
fn a_second_timeout_follows_at_once_and_is_reported() {
    let runs = [Done, Timeout, Timeout, Timeout, Done];
    assert_eq!(reported("hafen", "dlm", &runs), [(0, Done), (10, Timeout), (30, Done)]);
}

#[test]
fn the_first_run_and_other_agents_are_not_repeated() {
    assert_eq!(reported("hafen", "dlm", &[Timeout]), [(0, Timeout)]);
    for (provider, kind) in [("heartbeat", "Filesystem"), ("hafen", crate::name::REMOTE_CALL)] {
        assert_eq!(reported(provider, kind, &[Done, Timeout]), [(0, Done), (10, Timeout)]);
    }
}
