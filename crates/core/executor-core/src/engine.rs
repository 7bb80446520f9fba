//! The executor's state machine, which decides which agent runs when. It does no I/O, and gets the time as an input.
//!
//! Operations of one resource run one at a time, and an operation is written to the journal before its agent runs. Otherwise a
//! crash could leave a start that no process remembers, and the resource could start a second time. Only fencings and operations
//! that are safe to repeat run when the journal cannot be written.
//!
//! The state is a fold of the journal's records, so recovery and normal operation share their code. A new executor ends all
//! operations in progress. It repeats monitors and stops, since a failed stop would fence the host, and reports starts and
//! migrations as failed.
//!
//! A stop uses the agent and the parameters with which the resource was started or found, whatever is configured by then. If a
//! probe by a new agent does not find the resource, it is repeated with the earlier agent.

use std::collections::{BTreeMap, VecDeque};

use hafen_operation_name::OperationName;

use crate::{OcfExitCode, OpStatus};

use crate::state::{AgentRun, AnyResult, JournalRecord, JournalState};
use crate::watchdog::StartRefusal;
use crate::wire::{End, ExecutorEvent, ExecutorRequest, FenceOperation, Operation, OperationKey};

/// Limit of results that the daemon has not acknowledged. At the limit, new operations and fencings are refused.
pub const UNACKNOWLEDGED_RESULTS_LIMIT: usize = 4096;
/// Limit of queued operations for one resource.
pub const QUEUED_OPERATIONS_LIMIT: usize = 64;
/// Limit of operation keys with a history: 4,000 resources with eight operations each.
pub const HISTORY_LIMIT: usize = 32_000;
/// Limit of fencings that are waiting or running.
pub const FENCINGS_LIMIT: usize = 256;
/// Operations in one part of a snapshot.
const SNAPSHOT_PART_LENGTH: usize = 16;

/// The current time on both clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Now {
    pub monotonic_ms: u64,
    /// Seconds since the Unix epoch.
    pub wall_seconds: u64,
}

/// An event that the engine handles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// A daemon has connected. It gets all unacknowledged results.
    Connected,
    /// A request other than `Hello`, `Metadata` and `Report`.
    Request(ExecutorRequest),
    /// The result of [`Output::RecordAcceptance`] for this call id.
    Recorded(u64, Result<(), String>),
    /// The agent of the run with this number has been started.
    Started(u64, AgentRun),
    /// The run with this number has ended.
    Ended(u64, End),
    /// The reason why nothing may start on this host, or `None` if starts are allowed.
    StartsRefused(Option<StartRefusal>),
    /// The deadline from [`Engine::poll_timeout`] has passed.
    Timeout,
}

/// An action for the shell. It must carry them out in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Write the acceptance of this call id to the journal, and answer with [`Input::Recorded`].
    RecordAcceptance(u64, JournalRecord),
    /// Write to the journal. If that fails, the executor continues.
    Record(JournalRecord),
    /// Run an operation's agent. The numbers are those of the run and the call.
    Run(u64, u64, Operation),
    /// Run a fence agent. The numbers are those of the run and the call.
    RunFence(u64, u64, FenceOperation),
    /// Send an event to the daemon, if one is connected.
    Send(ExecutorEvent),
    /// End the executor.
    Exit,
}

#[derive(Debug)]
struct Queued {
    call_id: u64,
    not_before_ms: u64,
    accepted_ms: u64,
}

#[derive(Debug)]
struct Recurring {
    call_id: u64,
    /// The time of the next run. `u64::MAX` while the operation is running, unless another run was requested.
    due_ms: u64,
    /// Whether the last run timed out and was not reported.
    is_repeating: bool,
}

#[derive(Debug, Default)]
struct Resource {
    /// The number of the run in progress.
    running: Option<u64>,
    queue: VecDeque<Queued>,
    recurring: BTreeMap<(OperationName, u64), Recurring>,
}

#[derive(Debug)]
struct Run {
    call_id: u64,
    /// `None` for a fencing.
    operation: Option<Operation>,
    queue_time_ms: u64,
    /// Whether the operation was cancelled while it ran. Its result is not reported.
    dropped: bool,
}

/// The executor's state machine. Call [`Engine::handle`], then [`Engine::poll_output`] until it returns `None`.
#[derive(Debug)]
pub struct Engine {
    state: JournalState,
    resources: BTreeMap<String, Resource>,
    runs: BTreeMap<u64, Run>,
    /// Fencings that wait for their delay: the earliest start time, by call id.
    delayed_fencings: BTreeMap<u64, u64>,
    /// Accepted requests that are being written to the journal, by call id, each with the time of acceptance.
    recording: BTreeMap<u64, (JournalRecord, u64)>,
    /// Probes that are being repeated with the resource's previous agent, by call id, each with its first result.
    repeated_probes: BTreeMap<u64, (Operation, End)>,
    concurrent_runs_limit: usize,
    shutting_down: bool,
    start_refusal: Option<StartRefusal>,
    outputs: VecDeque<Output>,
}

impl Engine {
    /// Creates an engine from a journal's state, and also returns the interrupted operations. The caller must have ended the
    /// processes of `state.runs`. Interrupted operations are reported as failed, except monitors and stops. Those run again,
    /// because their loss proves nothing about the resource, and they are idempotent by definition.
    pub fn recover(state: JournalState, concurrent_runs_limit: usize, now: Now) -> (Self, Vec<OperationKey>) {
        let mut engine = Self {
            state,
            resources: BTreeMap::new(),
            runs: BTreeMap::new(),
            delayed_fencings: BTreeMap::new(),
            recording: BTreeMap::new(),
            repeated_probes: BTreeMap::new(),
            concurrent_runs_limit,
            shutting_down: false,
            start_refusal: None,
            outputs: VecDeque::new(),
        };
        let interrupted = engine.close_interrupted_runs(now);
        let fencings: Vec<u64> = engine.state.fencings.keys().copied().collect();
        engine.delayed_fencings.extend(fencings.into_iter().map(|call_id| (call_id, now.monotonic_ms)));
        let waiting: Vec<(u64, Operation)> =
            engine.state.operations.iter().map(|(id, op)| (*id, op.clone())).collect();
        for (call_id, operation) in waiting {
            engine.enqueue(call_id, &operation, now, now.monotonic_ms);
        }
        engine.start_what_is_due(now);
        (engine, interrupted)
    }

    fn close_interrupted_runs(&mut self, now: Now) -> Vec<OperationKey> {
        let mut interrupted = Vec::new();
        for (run, AgentRun { call_id, .. }) in std::mem::take(&mut self.state.runs) {
            let reason = "the executor was lost while this ran; its processes were ended".to_owned();
            let end = End::bare(OcfExitCode::ERROR, OpStatus::Error, Some(reason), now);
            if let Some(operation) = self.state.operations.get(&call_id).cloned() {
                interrupted.push(operation.key());
                if operation.interval_ms > 0
                    || matches!(operation.task, OperationName::Monitor | OperationName::Stop)
                {
                    self.record(JournalRecord::Ended { run });
                } else {
                    let seconds = now.wall_seconds;
                    self.finish_operation(Some(run), call_id, operation, end, (0, seconds));
                }
            } else if let Some(operation) = self.state.fencings.get(&call_id).cloned() {
                let (resource, task) = (operation.id.clone(), operation.action.as_str().into());
                interrupted.push(OperationKey { resource, task, interval_ms: 0 });
                self.finish_fencing(Some(run), call_id, operation, end);
            } else {
                self.record(JournalRecord::Ended { run });
            }
        }
        interrupted
    }

    /// The state that the journal preserves.
    pub fn state(&self) -> &JournalState {
        &self.state
    }

    /// The time at which [`Input::Timeout`] is due, on the clock of [`Now::monotonic_ms`].
    pub fn poll_timeout(&self) -> Option<u64> {
        let fencings = self.delayed_fencings.values().copied();
        let idle = self.resources.values().filter(|resource| resource.running.is_none());
        let operations = idle.flat_map(|resource| {
            let queued = resource.queue.iter().map(|queued| queued.not_before_ms);
            queued.chain(resource.recurring.values().map(|recurring| recurring.due_ms))
        });
        let full = self.runs.len() >= self.concurrent_runs_limit;
        fencings.chain(operations.filter(|_| !full)).min()
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    pub fn handle(&mut self, now: Now, input: Input) {
        match input {
            Input::Connected => self.send_unacknowledged(),
            Input::Request(request) => self.request(now, request),
            Input::Recorded(call_id, written) => self.recorded(now, call_id, written),
            Input::Started(run, agent) => {
                let AgentRun { call_id, pid, start_time_ticks } = agent;
                // The agent's process has written the record itself.
                self.state.apply(&JournalRecord::Started { run, call_id, pid, start_time_ticks });
            }
            Input::Ended(run, end) => self.ended(now, run, end),
            Input::StartsRefused(reason) => self.start_refusal = reason,
            Input::Timeout => {}
        }
        self.start_what_is_due(now);
        if self.shutting_down && self.runs.is_empty() && self.recording.is_empty() && !self.has_waiting() {
            self.send(Output::Exit);
        }
    }

    fn has_waiting(&self) -> bool {
        !self.delayed_fencings.is_empty()
            || self.resources.values().any(|resource| !resource.queue.is_empty())
    }

    fn send(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    fn record(&mut self, record: JournalRecord) {
        self.state.apply(&record);
        self.send(Output::Record(record));
    }

    fn send_unacknowledged(&mut self) {
        let events: Vec<ExecutorEvent> =
            self.state.unacknowledged.values().map(AnyResult::to_event).collect();
        self.outputs.extend(events.into_iter().map(Output::Send));
    }

    fn request(&mut self, now: Now, request: ExecutorRequest) {
        match request {
            ExecutorRequest::Hello { .. }
            | ExecutorRequest::Abort { .. }
            | ExecutorRequest::Metadata { .. }
            | ExecutorRequest::Report { .. } => {}
            ExecutorRequest::Execute(operation) => self.accept(now, operation),
            ExecutorRequest::Fence(operation) => self.fence(now, operation),
            ExecutorRequest::CancelRecurring { resource, task, interval_ms } => {
                let key = OperationKey { resource, task, interval_ms };
                let found = self.cancel_recurring(&key);
                self.send(Output::Send(ExecutorEvent::Cancelled { key, found }));
            }
            ExecutorRequest::MonitorNow { resource } => self.monitor_now(now, resource),
            ExecutorRequest::ForgetResource { resource, only } => self.forget(resource, only),
            ExecutorRequest::List => self.send_snapshot(),
            ExecutorRequest::Acknowledge { sequence } => {
                if self.state.unacknowledged.contains_key(&sequence) {
                    self.record(JournalRecord::Acknowledged { sequence });
                }
            }
            ExecutorRequest::Shutdown => {
                self.shutting_down = true;
                // The journal keeps the recurring operations, so the next executor resumes them.
                self.resources.values_mut().for_each(|resource| resource.recurring.clear());
            }
        }
    }

    fn refusal(&self) -> Option<&'static str> {
        if self.shutting_down {
            Some("the executor is about to end")
        } else if self.state.unacknowledged.len() >= UNACKNOWLEDGED_RESULTS_LIMIT {
            Some("too many results wait for their acknowledgement")
        } else {
            None
        }
    }

    /// Accepts or refuses an operation. Its agent starts once the journal has it (`recorded`) and the resource is idle.
    fn accept(&mut self, now: Now, mut operation: Operation) {
        if self.is_known(&operation) {
            return;
        }
        // Stop a resource with the agent and parameters that it runs with. Its configuration may have changed or been deleted
        // since.
        if matches!(operation.task, OperationName::Stop | OperationName::Demote)
            && let Some(known) = self.state.operation_in_force(&operation.resource, &operation.agent)
        {
            operation.agent.clone_from(&known.agent);
            operation.parameters.clone_from(&known.parameters);
        }
        let queued = self.resources.get(&operation.resource).map_or(0, |resource| resource.queue.len());
        let history = &self.state.history;
        let is_one_too_many = history.len() >= HISTORY_LIMIT && !history.contains_key(&operation.key());
        let refused = self.start_refusal.clone().filter(|_| operation.begins_something());
        let reason = match self.refusal() {
            None if refused.as_ref().is_some_and(|refusal| refusal.lasting) => {
                // Fail it. If it were refused on every retry, it would count as an order that never ends, and the host would be
                // fenced.
                let reason = refused.map(|refusal| refusal.reason);
                let end = End::bare(OcfExitCode::ERROR, OpStatus::ErrorHard, reason, now);
                let call_id = self.take_call_id();
                return self.finish_operation(None, call_id, operation, end, (0, now.wall_seconds));
            }
            None if refused.is_some() => refused.as_ref().map(|refusal| refusal.reason.as_str()),
            None if queued >= QUEUED_OPERATIONS_LIMIT => Some("too many operations of this resource wait"),
            None if is_one_too_many => Some("too many operations are remembered: forget some resources"),
            other => other,
        };
        if let Some(reason) = reason {
            let Operation { resource: id, task, transition_key, .. } = operation;
            return self.send(Output::Send(ExecutorEvent::Refused {
                id,
                task,
                transition_key,
                reason: reason.to_owned(),
            }));
        }
        debug_assert!(
            self.start_refusal.is_none() || !operation.begins_something(),
            "nothing starts while the watchdog cannot guard it"
        );
        if operation.interval_ms > 0 {
            // The new operation replaces the old one, whose cancellation is not reported.
            self.cancel_recurring(&operation.key());
        }
        let call_id = self.take_call_id();
        let record = JournalRecord::Accepted { call_id, operation };
        self.recording.insert(call_id, (record.clone(), now.monotonic_ms));
        self.send(Output::RecordAcceptance(call_id, record));
    }

    /// Whether an operation with this transition key was accepted before. If it has ended, its result is sent again.
    fn is_known(&mut self, operation: &Operation) -> bool {
        let same = |other: &Operation| {
            other.transition_key == operation.transition_key && other.key() == operation.key()
        };
        if operation.transition_key.is_empty() {
            return false;
        }
        let recording = self.recording.values().any(|(record, _)| match record {
            JournalRecord::Accepted { operation, .. } => same(operation),
            _ => false,
        });
        let last = self.state.history.get(&operation.key()).and_then(|history| history.last.clone());
        if let Some(last) = last.filter(|last| same(&last.operation)) {
            self.send(Output::Send(ExecutorEvent::Result(Box::new(last))));
            return true;
        }
        recording || self.state.operations.values().any(same)
    }

    fn fence(&mut self, now: Now, operation: FenceOperation) {
        let recording = self.recording.values().any(|(record, _)| match record {
            JournalRecord::FenceAccepted { operation: other, .. } => other.id == operation.id,
            _ => false,
        });
        if recording || self.state.fencings.values().any(|other| other.id == operation.id) {
            return;
        }
        let full = self.state.fencings.len() + self.recording.len() >= FENCINGS_LIMIT;
        let reason = self.refusal().or(full.then_some("too many fencings are under way"));
        if let Some(reason) = reason {
            let FenceOperation { id, action, .. } = operation;
            let (task, transition_key) = (action.as_str().into(), String::new());
            return self.send(Output::Send(ExecutorEvent::Refused {
                id,
                task,
                transition_key,
                reason: reason.to_owned(),
            }));
        }
        let call_id = self.take_call_id();
        let record = JournalRecord::FenceAccepted { call_id, operation };
        self.recording.insert(call_id, (record.clone(), now.monotonic_ms));
        self.send(Output::RecordAcceptance(call_id, record));
    }

    fn take_call_id(&mut self) -> u64 {
        let call_id = self.state.next_call_id;
        self.state.next_call_id = call_id.saturating_add(1);
        call_id
    }

    fn recorded(&mut self, now: Now, call_id: u64, written: Result<(), String>) {
        let Some((record, accepted_ms)) = self.recording.remove(&call_id) else { return };
        match (&record, written) {
            (JournalRecord::Accepted { operation, .. }, Err(reason)) if !operation.may_run_unrecorded() => {
                let end = End::not_recorded(&reason, now);
                self.finish_operation(None, call_id, operation.clone(), end, (0, now.wall_seconds));
            }
            (JournalRecord::Accepted { operation, .. }, written) => {
                debug_assert!(
                    written.is_ok() || !operation.begins_something(),
                    "a start is in the journal before it runs"
                );
                self.state.apply(&record);
                let operation = operation.clone();
                self.cancel_what_is_void(&operation);
                self.enqueue(call_id, &operation, now, accepted_ms);
            }
            // Fencing is the last resort, so it runs even if the journal cannot be written.
            (JournalRecord::FenceAccepted { operation, .. }, _) => {
                self.state.apply(&record);
                self.delayed_fencings.insert(call_id, now.monotonic_ms.saturating_add(operation.delay_ms));
            }
            _ => {}
        }
    }

    fn enqueue(&mut self, call_id: u64, operation: &Operation, now: Now, accepted_ms: u64) {
        let not_before_ms = now.monotonic_ms.saturating_add(operation.start_delay_ms);
        let resource = self.resources.entry(operation.resource.clone()).or_default();
        if operation.interval_ms == 0 {
            resource.queue.push_back(Queued { call_id, not_before_ms, accepted_ms });
        } else {
            let recurring = Recurring { call_id, due_ms: not_before_ms, is_repeating: false };
            resource.recurring.insert((operation.task.clone(), operation.interval_ms), recurring);
        }
    }

    /// Cancels a resource's recurring operations if `operation` changes its state or role, since they monitor the previous one.
    fn cancel_what_is_void(&mut self, operation: &Operation) {
        if !matches!(
            operation.task,
            OperationName::Start
                | OperationName::Stop
                | OperationName::Promote
                | OperationName::Demote
                | OperationName::MigrateFrom
        ) {
            return;
        }
        self.cancel_all_recurring(&operation.resource);
    }

    fn cancel_all_recurring(&mut self, resource: &str) {
        let keys = self.recurring_keys(resource);
        for key in keys {
            let found = self.cancel_recurring(&key);
            self.send(Output::Send(ExecutorEvent::Cancelled { key, found }));
        }
    }

    fn recurring_keys(&self, resource: &str) -> Vec<OperationKey> {
        let recurring =
            self.resources.get(resource).into_iter().flat_map(|resource| resource.recurring.keys());
        let key = |(task, interval_ms): &(OperationName, u64)| OperationKey {
            resource: resource.to_owned(),
            task: task.clone(),
            interval_ms: *interval_ms,
        };
        recurring.map(key).collect()
    }

    fn cancel_recurring(&mut self, key: &OperationKey) -> bool {
        let Some(resource) = self.resources.get_mut(&key.resource) else { return false };
        let Some(recurring) = resource.recurring.remove(&(key.task.clone(), key.interval_ms)) else {
            return false;
        };
        for run in self.runs.values_mut().filter(|run| run.call_id == recurring.call_id) {
            run.dropped = true;
        }
        self.record(JournalRecord::Cancelled { call_id: recurring.call_id });
        true
    }

    fn forget(&mut self, resource: String, only: Option<(OperationName, u64)>) {
        match &only {
            None => self.cancel_all_recurring(&resource),
            Some((task, interval_ms)) => {
                let key = OperationKey {
                    resource: resource.clone(),
                    task: task.clone(),
                    interval_ms: *interval_ms,
                };
                if self.cancel_recurring(&key) {
                    self.send(Output::Send(ExecutorEvent::Cancelled { key, found: true }));
                }
            }
        }
        self.record(JournalRecord::Forgotten { resource, only });
    }
}

mod end;
mod schedule;
mod snapshot;

#[cfg(test)]
mod tests;
