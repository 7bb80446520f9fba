//! Handles the end of an agent's run. A result is recorded in the journal before it is sent, so that a crash of the daemon or
//! executor does not lose it. A recurring operation reports only its first result and changes, a new reason to be degraded among them.

use hafen_operation_name::OperationName;

use crate::{AgentClass, OcfExitCode, OpStatus};

use super::{Engine, Now, Output, Queued};
use crate::state::{AnyResult, JournalRecord};
use crate::wire::{AgentResult, End, ExecutorEvent, FenceAgentResult, FenceOperation, Operation};

/// The least time between two reports that differ only in their reason. An agent may put a counter into that text.
const NEW_REASON_SECONDS: u64 = 30;

/// Whether the result of a recurring operation is to be reported, given the last one that was.
fn is_change(last: &End, end: &End) -> bool {
    let has_new_reason = matches!(end.rc, OcfExitCode::DEGRADED | OcfExitCode::DEGRADED_PROMOTED)
        && end.exit_reason != last.exit_reason
        && end.started_at_seconds.abs_diff(last.started_at_seconds) >= NEW_REASON_SECONDS;
    has_new_reason || (last.rc, last.op_status) != (end.rc, end.op_status)
}

/// Whether a recurring operation runs again before its result counts. Hafen's monitors answer before their timeout, unless the
/// host is too busy to run them, so one timeout is no reason to stop a VM or to fence the host.
fn needs_second_run(operation: &Operation, last: Option<&End>, end: &End) -> bool {
    end.op_status == OpStatus::Timeout
        && operation.agent.is_own_and_local()
        && last.map_or_else(|| may_pass_as_degraded(operation), |last| last.op_status != OpStatus::Timeout)
}

/// Whether the first run of a monitor can be reported by [`as_degraded`]. That result would also claim a role.
fn may_pass_as_degraded(operation: &Operation) -> bool {
    operation.expected_rc() == Some(OcfExitCode::OK) && !operation.meta.contains_key("promoted_max")
}

/// Returns the result for a first run that is repeated. A transition waits for it, and cannot wait for the second run.
fn as_degraded(end: End) -> End {
    let exit_reason = Some("the first monitor timed out, and runs again".to_owned());
    End { rc: OcfExitCode::DEGRADED, op_status: OpStatus::Done, exit_reason, ..end }
}

impl Engine {
    pub(super) fn ended(&mut self, now: Now, number: u64, end: End) {
        let Some(run) = self.runs.remove(&number) else { return };
        let Some(operation) = run.operation else {
            if let Some(operation) = self.state.fencings.get(&run.call_id).cloned() {
                self.finish_fencing(Some(number), run.call_id, operation, end);
            }
            return;
        };
        if let Some(resource) = self.resources.get_mut(&operation.resource) {
            resource.running = None;
        }
        if run.dropped {
            return self.record(JournalRecord::Ended { run: number });
        }
        if operation.interval_ms == 0 {
            let (operation, end) =
                match (self.repeated_probes.remove(&run.call_id), self.second_probe(&operation, &end)) {
                    (Some(first), _) if end.finds_nothing() => first,
                    (None, Some(second)) => {
                        self.repeated_probes.insert(run.call_id, (operation, end));
                        self.record(JournalRecord::Ended { run: number });
                        return self.run_next(now, run.call_id, second);
                    }
                    _ => (operation, end),
                };
            let void = operation.task == OperationName::MigrateTo && end.is_ok();
            let resource = operation.resource.clone();
            let since = end.started_at_seconds;
            self.finish_operation(Some(number), run.call_id, operation, end, (run.queue_time_ms, since));
            if void {
                // The resource has moved away. After a failed migration it would still be here, and need its monitors.
                self.cancel_all_recurring(&resource);
            }
            return;
        }
        self.recurring_ended(now, number, run.call_id, run.queue_time_ms, operation, end);
    }

    /// Returns a second probe with the previous agent, if a new agent's probe found no running resource. The new agent may not
    /// see what the previous one started.
    fn second_probe(&self, probe: &Operation, end: &End) -> Option<Operation> {
        if probe.task != OperationName::Monitor || end.finds_running() {
            return None;
        }
        let Operation { agent, parameters, .. } =
            self.state.operation_in_force(&probe.resource, &probe.agent)?;
        (*agent != probe.agent && agent.class != AgentClass::Stonith).then(|| Operation {
            agent: agent.clone(),
            parameters: parameters.clone(),
            ..probe.clone()
        })
    }

    /// Replaces the operation of a call, and puts it first in its resource's queue.
    fn run_next(&mut self, now: Now, call_id: u64, operation: Operation) {
        let queued = Queued { call_id, not_before_ms: now.monotonic_ms, accepted_ms: now.monotonic_ms };
        self.resources.entry(operation.resource.clone()).or_default().queue.push_front(queued);
        self.record(JournalRecord::Accepted { call_id, operation });
    }

    fn recurring_ended(
        &mut self,
        now: Now,
        run: u64,
        call_id: u64,
        queue_time_ms: u64,
        operation: Operation,
        mut end: End,
    ) {
        let last = self.state.history.get(&operation.key()).and_then(|history| history.last.as_ref());
        let last = last.filter(|last| last.call_id == call_id).map(|last| &last.end);
        let mut changed = last.is_none_or(|last| is_change(last, &end));
        let key = (operation.task.clone(), operation.interval_ms);
        let resource = self.resources.get_mut(&operation.resource);
        if let Some(recurring) = resource.and_then(|resource| resource.recurring.get_mut(&key)) {
            recurring.is_repeating = !recurring.is_repeating && needs_second_run(&operation, last, &end);
            match last {
                _ if !recurring.is_repeating => {}
                Some(_) => changed = false,
                None => end = as_degraded(end),
            }
            let pause_ms = if recurring.is_repeating { 0 } else { operation.interval_ms };
            recurring.due_ms = recurring.due_ms.min(now.monotonic_ms.saturating_add(pause_ms));
        }
        if changed {
            let seconds = now.wall_seconds;
            self.finish_operation(Some(run), call_id, operation, end, (queue_time_ms, seconds));
        } else {
            self.record(JournalRecord::Ended { run });
        }
    }

    /// Records and sends an operation's result. `times` is its queue time in milliseconds, and the last change of its return code
    /// in seconds since the Unix epoch.
    pub(super) fn finish_operation(
        &mut self,
        run: Option<u64>,
        call_id: u64,
        operation: Operation,
        end: End,
        times: (u64, u64),
    ) {
        let sequence = self.take_sequence();
        let (queue_time_ms, last_rc_change_seconds) = times;
        let result = AgentResult { sequence, call_id, operation, end, last_rc_change_seconds, queue_time_ms };
        let result = Box::new(result);
        self.record(JournalRecord::Result { run, result: result.clone() });
        self.send(Output::Send(ExecutorEvent::Result(result)));
    }

    pub(super) fn finish_fencing(
        &mut self,
        run: Option<u64>,
        call_id: u64,
        operation: FenceOperation,
        end: End,
    ) {
        let result = Box::new(FenceAgentResult { sequence: self.take_sequence(), operation, end });
        self.record(JournalRecord::FenceResult { run, call_id, result: result.clone() });
        self.send(Output::Send(ExecutorEvent::FenceResult(result)));
    }

    fn take_sequence(&mut self) -> u64 {
        let sequence = self.state.next_sequence;
        self.state.next_sequence = sequence.saturating_add(1);
        sequence
    }
}

impl AnyResult {
    pub(super) fn to_event(&self) -> ExecutorEvent {
        match self {
            Self::Operation(result) => ExecutorEvent::Result(result.clone()),
            Self::Fence(result) => ExecutorEvent::FenceResult(result.clone()),
        }
    }
}

impl Operation {
    /// Whether the operation runs even if the journal cannot be written, as on a full disk.
    ///
    /// An unrecorded start could lead to a second one after a crash, so it is refused. A refused stop would get the whole host
    /// fenced, and a refused monitor would hide a failure. Both are harmless to repeat.
    pub fn may_run_unrecorded(&self) -> bool {
        matches!(self.task, OperationName::Stop | OperationName::Demote | OperationName::Monitor)
            || self.agent.class == AgentClass::Stonith
    }

    /// Whether the operation brings up something that other hosts take over if this host is lost.
    pub fn begins_something(&self) -> bool {
        matches!(self.task, OperationName::Start | OperationName::Promote | OperationName::MigrateFrom)
            && self.agent.class != AgentClass::Stonith
    }
}

impl End {
    /// Creates a result without output or duration.
    pub fn bare(rc: OcfExitCode, op_status: OpStatus, exit_reason: Option<String>, now: Now) -> Self {
        let (stdout, stderr) = (String::new(), String::new());
        Self {
            rc,
            op_status,
            exit_reason,
            stdout,
            stderr,
            started_at_seconds: now.wall_seconds,
            exec_time_ms: 0,
        }
    }

    /// Creates the result of an operation that did not run because the journal could not be written.
    pub fn not_recorded(reason: &str, now: Now) -> Self {
        let reason = format!("not begun, because the executor's journal cannot be written: {reason}");
        Self::bare(OcfExitCode::ERROR, OpStatus::Error, Some(reason), now)
    }

    pub(crate) fn finds_running(&self) -> bool {
        self.op_status == OpStatus::Done && matches!(self.rc, OcfExitCode::OK | OcfExitCode::PROMOTED)
    }

    /// Whether a probe found the resource stopped, or unable to run with this agent at all.
    pub(crate) fn finds_nothing(&self) -> bool {
        use OcfExitCode as Code;
        matches!(
            self.rc,
            Code::NOT_RUNNING | Code::NOT_INSTALLED | Code::INVALID_PARAM | Code::NOT_CONFIGURED
        )
    }

    /// Whether the agent ended by itself with `OK`.
    pub fn is_ok(&self) -> bool {
        (self.rc, self.op_status) == (OcfExitCode::OK, OpStatus::Done)
    }
}
