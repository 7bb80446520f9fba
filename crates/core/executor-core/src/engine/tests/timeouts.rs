//! Tests of a recurring monitor that times out.

use super::*;
use crate::OpStatus::{Done, Timeout};

/// Runs a monitor with an interval of 10 s, whose runs take no time. Returns the second and the status of each reported run.
fn reported(provider: &str, kind: &str, runs: &[OpStatus]) -> Vec<(u64, OpStatus)> {
    reported_of(monitor(provider, kind, "7:1:0:u"), runs)
}

fn monitor(provider: &str, kind: &str, key: &str) -> Operation {
    let agent = AgentName::new("ocf", Some(provider), kind).expect("a name");
    Operation { agent, ..operation("a", "monitor", 10_000, key) }
}

fn reported_of(monitor: Operation, runs: &[OpStatus]) -> Vec<(u64, OpStatus)> {
    let mut bench = Bench::new();
    bench.execute(0, monitor);
    let (mut reported, mut now_ms) = (Vec::new(), 0);
    for &op_status in runs {
        now_ms = bench.engine.poll_timeout().unwrap_or(now_ms);
        bench.handle(at(now_ms), Input::Timeout);
        bench.end(now_ms, "a monitor", End { op_status, ..end(u8::from(op_status == Timeout)) });
        reported.extend(std::mem::take(&mut bench.events).into_iter().filter_map(|event| match event {
            ExecutorEvent::Result(result) => Some((now_ms / 1000, result.end.op_status)),
            _ => None,
        }));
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
fn a_first_timeout_passes_until_the_second_run_has_ended() {
    assert_eq!(reported("hafen", "dlm", &[Timeout, Done]), [(0, Done), (0, Done)]);
    assert_eq!(reported("hafen", "dlm", &[Timeout, Timeout]), [(0, Done), (0, Timeout)]);
}

#[test]
fn a_first_timeout_confirms_no_role() {
    let mut promotable = monitor("hafen", "dlm", "7:1:0:u");
    promotable.meta.insert("promoted_max".to_owned(), "1".to_owned());
    for monitor in [promotable, monitor("hafen", "dlm", "7:1:7:u"), monitor("hafen", "dlm", "7:1:8:u")] {
        assert_eq!(reported_of(monitor, &[Timeout]), [(0, Timeout)]);
    }
}

#[test]
fn other_agents_are_not_repeated() {
    for (provider, kind) in [("heartbeat", "Filesystem"), ("hafen", crate::name::REMOTE_CALL)] {
        assert_eq!(reported(provider, kind, &[Done, Timeout]), [(0, Done), (10, Timeout)]);
    }
}
