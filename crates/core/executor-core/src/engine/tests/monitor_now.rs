//! Tests of a monitor that runs before its time.

use super::*;

fn ask(bench: &mut Bench, now_ms: u64, resource: &str) {
    bench.handle(at(now_ms), Input::Request(ExecutorRequest::MonitorNow { resource: resource.to_owned() }));
}

#[test]
fn only_the_most_frequent_monitor_runs_and_then_keeps_its_interval() {
    let mut bench = Bench::new();
    for (resource, interval_ms) in [("a", 60_000), ("a", 10_000), ("b", 20_000)] {
        bench.execute(0, operation(resource, "monitor", interval_ms, ""));
        bench.end(0, &format!("{resource} monitor"), end(0));
    }
    assert_eq!(bench.results().len(), 3);
    ask(&mut bench, 100, "a");
    assert_eq!(bench.running(), ["a monitor"]);
    bench.end(200, "a monitor", end(1));
    assert_eq!(bench.results(), ["a monitor 1"]);
    assert_eq!((bench.running().len(), bench.engine.poll_timeout()), (0, Some(10_200)));
}

#[test]
fn a_run_in_progress_is_followed_by_one_more_and_a_failure_counts_once() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "monitor", 10_000, ""));
    bench.end(0, "a monitor", end(0));
    bench.handle(at(10_000), Input::Timeout);
    ask(&mut bench, 10_010, "a");
    ask(&mut bench, 10_020, "a");
    assert_eq!((bench.running().len(), bench.engine.poll_timeout()), (1, None));
    bench.end(10_100, "a monitor", end(1));
    bench.end(10_200, "a monitor", end(1));
    assert_eq!(bench.results(), ["a monitor 0", "a monitor 1"]);
    assert_eq!((bench.running().len(), bench.engine.poll_timeout()), (0, Some(20_200)));
}

#[test]
fn a_late_request_monitors_neither_a_stopped_resource_nor_one_in_its_start_delay() {
    let mut bench = Bench::new();
    ask(&mut bench, 0, "a");
    bench.execute(0, operation("a", "monitor", 10_000, ""));
    bench.end(0, "a monitor", end(1));
    bench.execute(10, operation("a", "stop", 0, ""));
    ask(&mut bench, 20, "a");
    bench.end(30, "a stop", end(0));
    assert_eq!((bench.running().len(), bench.engine.poll_timeout()), (0, None));
    bench.execute(40, Operation { start_delay_ms: 5_000, ..operation("a", "monitor", 10_000, "") });
    ask(&mut bench, 50, "a");
    assert_eq!((bench.running().len(), bench.engine.poll_timeout()), (0, Some(5_040)));
}
