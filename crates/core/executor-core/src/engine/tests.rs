//! Tests of the engine alone, with simulated time and agents.

mod degraded;
mod monitor_now;
mod timeouts;

use super::*;
use crate::AgentName;
use crate::state::History;

const RUNS_LIMIT: usize = 4;

fn at(monotonic_ms: u64) -> Now {
    Now { monotonic_ms, wall_seconds: 1_000_000 + monotonic_ms / 1000 }
}

fn operation(resource: &str, task: &str, interval_ms: u64, key: &str) -> Operation {
    Operation {
        resource: resource.to_owned(),
        agent: AgentName::new("ocf", Some("test"), "x").expect("a name"),
        task: task.into(),
        interval_ms,
        timeout_ms: 20_000,
        start_delay_ms: 0,
        parameters: BTreeMap::new(),
        meta: BTreeMap::new(),
        transition_key: key.to_owned(),
        user_data: String::new(),
    }
}

fn end(rc: u8) -> End {
    End::bare(OcfExitCode(rc), OpStatus::Done, None, at(0))
}

/// An engine whose journal is a list of records.
struct Bench {
    engine: Engine,
    journal: Vec<JournalRecord>,
    disk_is_full: bool,
    /// Runs in progress: number and description.
    runs: Vec<(u64, String)>,
    events: Vec<ExecutorEvent>,
    ended: bool,
}

impl Bench {
    fn new() -> Self {
        Self::from(JournalState::default())
    }

    fn from(state: JournalState) -> Self {
        let engine = Engine::recover(state, RUNS_LIMIT, at(0)).0;
        let journal = engine.state().to_records("boot");
        let mut bench =
            Self { engine, journal, disk_is_full: false, runs: vec![], events: vec![], ended: false };
        bench.drain(at(0));
        bench
    }

    fn handle(&mut self, now: Now, input: Input) {
        self.engine.handle(now, input);
        self.drain(now);
        self.check();
    }

    fn drain(&mut self, now: Now) {
        while let Some(output) = self.engine.poll_output() {
            match output {
                Output::RecordAcceptance(call_id, record) => {
                    let full = self.disk_is_full;
                    self.journal.extend((!full).then_some(record));
                    let written = if full { Err("no space".to_owned()) } else { Ok(()) };
                    self.engine.handle(now, Input::Recorded(call_id, written));
                }
                Output::Record(record) => self.journal.push(record),
                Output::Run(run, call_id, operation) => {
                    self.started(now, run, call_id, format!("{} {}", operation.resource, operation.task));
                }
                Output::RunFence(run, call_id, operation) => {
                    self.started(now, run, call_id, format!("fence {}", operation.id));
                }
                Output::Send(event) => self.events.push(event),
                Output::Exit => self.ended = true,
            }
        }
    }

    fn started(&mut self, now: Now, run: u64, call_id: u64, what: String) {
        let agent = AgentRun { call_id, pid: 1000 + run as u32, start_time_ticks: run };
        let AgentRun { pid, start_time_ticks, .. } = agent;
        self.journal.push(JournalRecord::Started { run, call_id, pid, start_time_ticks });
        self.runs.push((run, what));
        self.engine.handle(now, Input::Started(run, agent));
    }

    /// Asserts that the engine's state equals the fold of the journal, and of a rewritten journal.
    fn check(&self) {
        if self.disk_is_full {
            return;
        }
        for records in [&self.journal, &self.engine.state().to_records("boot")] {
            let mut state = JournalState::default();
            records.iter().for_each(|record| state.apply(record));
            let counters =
                |state: &JournalState| (state.next_sequence, state.operations.clone(), state.runs.clone());
            assert_eq!(counters(&state), counters(self.engine.state()));
            assert_eq!(state.history, self.engine.state().history);
            assert_eq!(state.unacknowledged, self.engine.state().unacknowledged);
            assert_eq!(state.fencings, self.engine.state().fencings);
        }
    }

    fn execute(&mut self, now_ms: u64, operation: Operation) {
        self.handle(at(now_ms), Input::Request(ExecutorRequest::Execute(operation)));
    }

    /// Ends the run with this description.
    fn end(&mut self, now_ms: u64, what: &str, end: End) {
        let position = self.runs.iter().position(|(_, name)| name == what);
        let (run, _) =
            self.runs.remove(position.unwrap_or_else(|| panic!("{what} does not run: {:?}", self.runs)));
        self.handle(at(now_ms), Input::Ended(run, end));
    }

    fn running(&self) -> Vec<&str> {
        self.runs.iter().map(|(_, what)| what.as_str()).collect()
    }

    /// The results since the last call: resource, task, return code.
    fn results(&mut self) -> Vec<String> {
        let reported = std::mem::take(&mut self.events).into_iter().filter_map(|event| match event {
            ExecutorEvent::Result(result) => {
                let Operation { resource, task, .. } = &result.operation;
                Some(format!("{resource} {task} {}", result.end.rc.0))
            }
            ExecutorEvent::FenceResult(result) => {
                Some(format!("fence {} {}", result.operation.id, result.end.rc.0))
            }
            _ => None,
        });
        reported.collect()
    }
}

#[test]
fn operations_of_a_resource_run_one_after_another_and_others_beside() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "start", 0, ""));
    bench.execute(0, operation("a", "monitor", 1000, ""));
    bench.execute(0, operation("b", "start", 0, ""));
    assert_eq!(bench.running(), ["a start", "b start"]);
    bench.end(5, "a start", end(0));
    assert_eq!(bench.running(), ["b start", "a monitor"]);
    assert_eq!(bench.results(), ["a start 0"]);
}

#[test]
fn no_more_agents_run_than_allowed_but_fencing_always() {
    let mut bench = Bench::new();
    for number in 0..6 {
        bench.execute(number, operation(&format!("r{number}"), "start", 0, ""));
    }
    assert_eq!(bench.runs.len(), RUNS_LIMIT);
    let fence = FenceOperation {
        id: "f1".to_owned(),
        device: "d".to_owned(),
        agent: "fence_x".to_owned(),
        action: "off".to_owned(),
        target: None,
        port: None,
        parameters: BTreeMap::new(),
        timeout_ms: 1000,
        delay_ms: 50,
    };
    bench.handle(at(10), Input::Request(ExecutorRequest::Fence(fence.clone())));
    bench.handle(at(11), Input::Request(ExecutorRequest::Fence(fence)));
    assert_eq!(bench.runs.len(), RUNS_LIMIT, "the delay counts");
    assert_eq!(bench.engine.poll_timeout(), Some(60));
    bench.handle(at(60), Input::Timeout);
    assert_eq!(bench.running().last(), Some(&"fence f1"), "once");
    bench.end(70, "fence f1", end(0));
    bench.end(80, "r0 start", end(0));
    assert_eq!(bench.results(), ["fence f1 0", "r0 start 0"]);
    assert_eq!(bench.running().last(), Some(&"r4 start"), "the one that waited longest");
}

#[test]
fn a_monitor_recurs_and_reports_only_changes() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "monitor", 1000, "7:1:0:u"));
    let mut reported = Vec::new();
    for (round, rc) in [0, 0, 7, 7, 1, 0].into_iter().enumerate() {
        let now_ms = round as u64 * 1000;
        bench.handle(at(now_ms), Input::Timeout);
        bench.end(now_ms, "a monitor", end(rc));
        assert_eq!(bench.engine.poll_timeout(), Some(now_ms + 1000));
        reported.extend(bench.results());
    }
    assert_eq!(reported, ["a monitor 0", "a monitor 7", "a monitor 1", "a monitor 0"]);
    assert_eq!(bench.engine.state().unacknowledged.len(), 1, "the newest says all");
    let History { last, failure } = bench.engine.state().history.values().next().expect("one").clone();
    assert_eq!((last.expect("last").end.rc.0, failure.expect("failure").end.rc.0), (0, 1));
}

#[test]
fn a_cancelled_monitor_is_not_reported() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "monitor", 1000, ""));
    let key = OperationKey { resource: "a".to_owned(), task: "monitor".into(), interval_ms: 1000 };
    let OperationKey { resource, task, interval_ms } = key.clone();
    let cancel = ExecutorRequest::CancelRecurring { resource, task, interval_ms };
    bench.handle(at(1), Input::Request(cancel.clone()));
    bench.handle(at(1), Input::Request(cancel));
    let reported: Vec<bool> = bench
        .events
        .iter()
        .filter_map(|event| match event {
            ExecutorEvent::Cancelled { key: other, found } if *other == key => Some(*found),
            _ => None,
        })
        .collect();
    assert_eq!(reported, [true, false]);
    bench.execute(2, operation("a", "stop", 0, ""));
    assert_eq!(bench.running(), ["a monitor"], "the stop waits for it");
    bench.end(3, "a monitor", end(0));
    assert_eq!(bench.results(), [""; 0]);
    assert_eq!(bench.running(), ["a stop"]);
    bench.end(4, "a stop", end(0));
    assert_eq!(bench.engine.poll_timeout(), None);
}

#[test]
fn a_stop_ends_monitors_and_a_failed_migration_does_not() {
    for (task, rc, goes_on) in
        [("stop", 0, false), ("stop", 1, false), ("migrate_to", 0, false), ("migrate_to", 1, true)]
    {
        let mut bench = Bench::new();
        bench.execute(0, operation("a", "monitor", 1000, ""));
        bench.end(0, "a monitor", end(0));
        bench.execute(10, operation("a", task, 0, ""));
        bench.handle(at(1000), Input::Timeout);
        assert_eq!(bench.running(), [format!("a {task}")], "nothing runs beside it");
        bench.end(1500, &format!("a {task}"), end(rc));
        assert_eq!(bench.running() == ["a monitor"], goes_on, "{task} {rc}");
    }
}

#[test]
fn a_request_that_is_repeated_is_not_run_again() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "start", 0, "3:1:0:u"));
    bench.execute(1, operation("a", "start", 0, "3:1:0:u"));
    bench.end(2, "a start", end(0));
    bench.execute(3, operation("a", "start", 0, "3:1:0:u"));
    assert_eq!(bench.results(), ["a start 0", "a start 0"], "the result is reported again");
    assert_eq!(bench.running(), [""; 0]);
    bench.execute(4, operation("a", "start", 0, "3:2:0:u"));
    assert_eq!(bench.running(), ["a start"], "another transition is another request");
}

#[test]
fn results_are_repeated_until_they_are_acknowledged() {
    let mut bench = Bench::new();
    for resource in ["a", "b"] {
        bench.execute(0, operation(resource, "start", 0, ""));
        bench.end(1, &format!("{resource} start"), end(0));
    }
    bench.results();
    bench.handle(at(2), Input::Request(ExecutorRequest::Acknowledge { sequence: 1 }));
    bench.handle(at(2), Input::Request(ExecutorRequest::Acknowledge { sequence: 99 }));
    bench.handle(at(3), Input::Connected);
    assert_eq!(bench.results(), ["b start 0"]);
    bench.handle(at(4), Input::Request(ExecutorRequest::Acknowledge { sequence: 2 }));
    bench.handle(at(5), Input::Connected);
    assert_eq!(bench.results(), [""; 0]);
    bench.handle(at(6), Input::Request(ExecutorRequest::List));
    let Some(ExecutorEvent::Snapshot { operations, last: true }) = bench.events.pop() else {
        panic!("no snapshot")
    };
    assert_eq!(operations.len(), 2, "the history stays");
}

#[test]
fn a_full_disk_refuses_starts_and_lets_stops_and_monitors_go() {
    let mut bench = Bench::new();
    bench.disk_is_full = true;
    for task in ["start", "migrate_from", "promote"] {
        bench.execute(0, operation("a", task, 0, ""));
        assert_eq!(bench.results(), [format!("a {task} 1")]);
    }
    bench.execute(0, operation("b", "stop", 0, ""));
    bench.execute(0, operation("c", "monitor", 1000, ""));
    assert_eq!(bench.running(), ["b stop", "c monitor"]);
}

#[test]
fn after_a_crash_starts_have_failed_and_the_rest_goes_on() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "start", 0, "1:1:0:u"));
    bench.execute(0, operation("a", "monitor", 1000, "2:1:0:u"));
    bench.execute(0, operation("b", "monitor", 1000, ""));
    bench.execute(0, operation("c", "stop", 0, ""));
    assert_eq!(bench.running(), ["a start", "b monitor", "c stop"]);
    let state = bench.engine.state().clone();
    let (_, mut interrupted) = Engine::recover(state.clone(), RUNS_LIMIT, at(0));
    interrupted.sort();
    let tasks: Vec<&str> = interrupted.iter().map(|key| key.task.as_str()).collect();
    assert_eq!(tasks, ["start", "monitor", "stop"]);
    let mut bench = Bench::from(state);
    assert_eq!(bench.results(), ["a start 1"]);
    let mut running = bench.running();
    running.sort_unstable();
    assert_eq!(
        running,
        ["a monitor", "b monitor", "c stop"],
        "nothing is forgotten, and no start is run twice"
    );
    bench.execute(5, operation("a", "start", 0, "1:1:0:u"));
    assert_eq!(bench.results(), ["a start 1"], "asked again, the failure is reported again");
    bench.handle(at(6), Input::Connected);
    assert_eq!(bench.results(), ["a start 1"]);
}

#[test]
fn what_is_forgotten_is_gone_and_its_monitors_end() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "start", 0, ""));
    bench.end(1, "a start", end(1));
    bench.execute(1, operation("a", "monitor", 1000, ""));
    bench.end(2, "a monitor", end(7));
    let only = Some(("start".into(), 0));
    bench.handle(at(3), Input::Request(ExecutorRequest::ForgetResource { resource: "a".to_owned(), only }));
    assert_eq!(bench.engine.state().history.len(), 1);
    bench.handle(
        at(4),
        Input::Request(ExecutorRequest::ForgetResource { resource: "a".to_owned(), only: None }),
    );
    let state = bench.engine.state();
    assert!(state.history.is_empty() && state.operations.is_empty() && state.unacknowledged.is_empty());
    assert_eq!(bench.engine.poll_timeout(), None);
}

#[test]
fn a_probe_of_a_fence_device_asks_what_was_started_here() {
    let stonith = |task: &str| Operation {
        agent: AgentName::new("stonith", None, "fence_x").expect("a name"),
        ..operation("f", task, 0, "")
    };
    let mut bench = Bench::new();
    bench.execute(0, stonith("monitor"));
    bench.execute(0, stonith("start"));
    bench.end(1, "f start", end(0));
    bench.execute(2, stonith("monitor"));
    bench.execute(3, stonith("stop"));
    bench.end(3, "f stop", end(0));
    bench.execute(4, stonith("monitor"));
    assert_eq!(bench.results(), ["f monitor 7", "f start 0", "f monitor 0", "f stop 0", "f monitor 7"]);
}

#[test]
fn shutting_down_awaits_what_is_under_way_and_keeps_monitors_for_the_next() {
    let mut bench = Bench::new();
    bench.execute(0, operation("a", "monitor", 1000, ""));
    bench.execute(0, operation("b", "start", 0, ""));
    bench.end(1, "a monitor", end(0));
    bench.handle(at(2), Input::Request(ExecutorRequest::Shutdown));
    bench.execute(3, operation("c", "start", 0, ""));
    assert!(matches!(bench.events.last(), Some(ExecutorEvent::Refused { .. })));
    assert!(!bench.ended);
    bench.end(4, "b start", end(0));
    assert!(bench.ended);
    let next = Bench::from(bench.engine.state().clone());
    assert_eq!(next.running(), ["a monitor"]);
}

#[test]
fn waiting_operations_and_results_have_a_limit() {
    let mut bench = Bench::new();
    for _ in 0..QUEUED_OPERATIONS_LIMIT + 2 {
        bench.execute(0, operation("a", "start", 0, ""));
    }
    let refused = bench.events.iter().filter(|event| matches!(event, ExecutorEvent::Refused { .. })).count();
    assert_eq!(refused, 1, "one runs, the limit waits");
}

#[test]
fn where_starts_are_refused_for_good_a_start_fails_and_everything_else_goes_on() {
    let mut bench = Bench::new();
    let refusal = |lasting| Some(StartRefusal { reason: "no watchdog".to_owned(), lasting });
    bench.handle(at(0), Input::StartsRefused(refusal(false)));
    bench.execute(0, operation("a", "start", 0, "1"));
    let refused = |event: &ExecutorEvent| matches!(event, ExecutorEvent::Refused { reason, .. } if reason == "no watchdog");
    assert!(bench.events.iter().any(refused), "for a moment: {:?}", bench.events);
    bench.events.clear();
    bench.handle(at(1), Input::StartsRefused(refusal(true)));
    bench.execute(1, operation("a", "start", 0, "1"));
    let [ExecutorEvent::Result(result)] = &bench.events[..] else { panic!("{:?}", bench.events) };
    assert_eq!((result.end.rc, result.end.op_status), (OcfExitCode::ERROR, OpStatus::ErrorHard));
    assert_eq!(result.end.exit_reason.as_deref(), Some("no watchdog"));
    bench.execute(2, operation("a", "stop", 0, "2"));
    assert_eq!(bench.runs.len(), 1, "a stop is run");
}

#[test]
fn what_runs_is_stopped_as_it_was_started() {
    let with = |task: &str, address: &str, key: &str| Operation {
        parameters: BTreeMap::from([("ip".to_owned(), address.to_owned())]),
        ..operation("a", task, 0, key)
    };
    let stopped_with = |bench: &Bench| {
        let operations = bench.engine.state().operations.values();
        let stops: Vec<String> = operations
            .filter(|one| matches!(one.task.as_str(), "stop" | "demote"))
            .map(|one| one.parameters.get("ip").cloned().unwrap_or_default())
            .collect();
        stops.join(" ")
    };
    // Cases: a parameter was changed, the resource was deleted, or it was changed without a restart.
    for (before, configured, expected) in [
        (vec![with("start", "old", "1")], "new", "old"),
        (vec![with("start", "old", "1")], "", "old"),
        (vec![with("start", "old", "1"), with("reload-agent", "new", "2")], "newer", "new"),
        (vec![with("monitor", "found", "1")], "new", "found"),
        (vec![with("start", "old", "1"), with("stop", "old", "2")], "new", "new"),
        (vec![], "new", "new"),
    ] {
        let mut bench = Bench::new();
        for one in before {
            let name = one.task.to_string();
            bench.execute(0, one);
            bench.end(1, &format!("a {name}"), end(0));
        }
        bench.execute(2, with("stop", configured, "9"));
        assert_eq!(stopped_with(&bench), expected);
    }
    // A new agent knows nothing of what the old one started, but has to clean up after its own failed start.
    let other = AgentName::new("ocf", Some("test"), "other").expect("a name");
    for (has_tried, expected) in [(false, "old"), (true, "new")] {
        let mut bench = Bench::new();
        bench.execute(0, with("monitor", "old", "1"));
        bench.end(1, "a monitor", end(0));
        if has_tried {
            bench.execute(1, Operation { agent: other.clone(), ..with("start", "new", "2") });
            bench.end(2, "a start", end(1));
        }
        bench.execute(2, Operation { agent: other.clone(), ..with("stop", "new", "3") });
        assert_eq!(stopped_with(&bench), expected);
        assert!(bench.engine.state().operations.values().all(|stop| (stop.agent == other) == has_tried));
    }
}

#[test]
fn a_probe_also_asks_the_agent_that_started_the_resource() {
    let new = AgentName::new("ocf", Some("test"), "new").expect("a name");
    let by_new = |task, key| Operation { agent: new.clone(), ..operation("a", task, 0, key) };
    // The answers of the new agent and of the old one, the probe's result, and whether the new agent gets the stop.
    for (answers, result, new_stops) in [
        (&[0][..], 0, true),
        (&[7, 0], 0, false),
        (&[1, 0], 0, false),
        (&[7, 1], 1, false),
        (&[7, 7], 7, true),
        (&[7, 5], 7, true),
        (&[1, 7], 1, true),
    ] {
        let mut bench = Bench::new();
        bench.execute(0, operation("a", "start", 0, "1"));
        bench.end(1, "a start", end(0));
        bench.events.clear();
        bench.execute(2, by_new("monitor", "2"));
        answers.iter().for_each(|rc| bench.end(3, "a monitor", end(*rc)));
        assert!(
            matches!(&bench.events[..], [ExecutorEvent::Result(one)] if one.end.rc.0 == result),
            "{answers:?}"
        );
        bench.execute(4, by_new("stop", "3"));
        let stops: Vec<bool> =
            bench.engine.state().operations.values().map(|stop| stop.agent == new).collect();
        assert_eq!(stops, [new_stops], "{answers:?}");
    }
}
