//! Starts the operations and fencings that are due. A resource runs one operation at a time, so its results arrive in the order
//! in which they took effect. The limit of concurrent runs does not apply to fencings, so busy agents cannot delay them.

use hafen_operation_name::OperationName;

use crate::{AgentClass, OcfExitCode, OpStatus};

use super::{Engine, Now, Output, Run};
use crate::wire::{End, Operation, OperationKey};

/// A resource's next operation: a position in its queue, or the key of a recurring one.
enum Next {
    Queued(usize),
    Recurring((OperationName, u64)),
}

impl Engine {
    pub(super) fn start_what_is_due(&mut self, now: Now) {
        let due =
            self.delayed_fencings.iter().filter(|(_, not_before_ms)| **not_before_ms <= now.monotonic_ms);
        let due: Vec<u64> = due.map(|(call_id, _)| *call_id).collect();
        for call_id in due {
            self.delayed_fencings.remove(&call_id);
            self.start_fencing(call_id);
        }
        let idle: Vec<String> = self.due_resources(now);
        for resource in idle {
            self.start_next_of(&resource, now);
        }
    }

    /// Makes a resource's most frequent monitor due. Only that one, since each monitor would count the failure again. A run in
    /// progress may have missed the failure, so another follows it. A monitor that has no result yet keeps its start delay.
    pub(super) fn monitor_now(&mut self, now: Now, name: String) {
        let Some(resource) = self.resources.get_mut(&name) else { return };
        let monitor = resource.recurring.iter_mut().find(|((task, _), _)| *task == OperationName::Monitor);
        let Some(((_, interval_ms), recurring)) = monitor else { return };
        let key = OperationKey { resource: name, task: OperationName::Monitor, interval_ms: *interval_ms };
        let last = self.state.history.get(&key).and_then(|history| history.last.as_ref());
        if last.is_some_and(|last| last.call_id == recurring.call_id) {
            recurring.due_ms = recurring.due_ms.min(now.monotonic_ms);
        }
    }

    /// Returns the idle resources that have an operation due, longest waiting first.
    fn due_resources(&self, now: Now) -> Vec<String> {
        if self.runs.len() >= self.concurrent_runs_limit {
            return Vec::new();
        }
        let mut due = Vec::new();
        for (name, resource) in self.resources.iter().filter(|(_, resource)| resource.running.is_none()) {
            let queued = resource.queue.iter().map(|queued| queued.not_before_ms);
            let since = queued.chain(resource.recurring.values().map(|recurring| recurring.due_ms)).min();
            if let Some(since) = since.filter(|since| *since <= now.monotonic_ms) {
                due.push((since, name));
            }
        }
        due.sort();
        due.into_iter().map(|(_, name)| name.clone()).collect()
    }

    fn start_fencing(&mut self, call_id: u64) {
        let Some(operation) = self.state.fencings.get(&call_id).cloned() else { return };
        let run = self.take_run(Run { call_id, operation: None, queue_time_ms: 0, dropped: false });
        self.send(Output::RunFence(run, call_id, operation));
    }

    fn take_run(&mut self, run: Run) -> u64 {
        let number = self.state.next_run;
        self.state.next_run = number.saturating_add(1);
        self.runs.insert(number, run);
        number
    }

    /// Selects a resource's next operation. One-time operations go before recurring ones.
    fn next_of(&self, name: &str, now: Now) -> Option<Next> {
        let resource = self.resources.get(name).filter(|resource| resource.running.is_none())?;
        if let Some(position) =
            resource.queue.iter().position(|queued| queued.not_before_ms <= now.monotonic_ms)
        {
            return Some(Next::Queued(position));
        }
        let due = resource.recurring.iter().filter(|(_, recurring)| recurring.due_ms <= now.monotonic_ms);
        due.min_by_key(|(_, recurring)| recurring.due_ms).map(|(key, _)| Next::Recurring(key.clone()))
    }

    fn start_next_of(&mut self, name: &str, now: Now) {
        while self.runs.len() < self.concurrent_runs_limit {
            let Some(next) = self.next_of(name, now) else { return };
            let Some(resource) = self.resources.get_mut(name) else { return };
            let (call_id, accepted_ms) = match next {
                Next::Queued(position) => match resource.queue.remove(position) {
                    Some(queued) => (queued.call_id, queued.accepted_ms.max(queued.not_before_ms)),
                    None => return,
                },
                Next::Recurring(key) => match resource.recurring.get_mut(&key) {
                    Some(recurring) => {
                        let due_ms = std::mem::replace(&mut recurring.due_ms, u64::MAX);
                        (recurring.call_id, due_ms)
                    }
                    None => return,
                },
            };
            let Some(operation) = self.state.operations.get(&call_id).cloned() else { continue };
            let queue_time_ms = now.monotonic_ms.saturating_sub(accepted_ms);
            if let Some(end) = self.end_without_agent(&operation, now) {
                self.finish_operation(None, call_id, operation, end, (queue_time_ms, now.wall_seconds));
                continue;
            }
            let run = Run { call_id, operation: Some(operation.clone()), queue_time_ms, dropped: false };
            let run = self.take_run(run);
            if let Some(resource) = self.resources.get_mut(name) {
                debug_assert!(resource.running.is_none(), "a resource runs one operation at a time");
                resource.running = Some(run);
            }
            self.send(Output::Run(run, call_id, operation));
            return;
        }
    }

    /// Answers the probe of a fence device from the history, since no agent knows whether the device was started on this host.
    fn end_without_agent(&self, operation: &Operation, now: Now) -> Option<End> {
        if operation.agent.class != AgentClass::Stonith
            || operation.task != OperationName::Monitor
            || operation.interval_ms > 0
        {
            return None;
        }
        let last = |task: OperationName| {
            let key = OperationKey { resource: operation.resource.clone(), task, interval_ms: 0 };
            self.state.history.get(&key).and_then(|history| history.last.as_ref())
        };
        let started = last(OperationName::Start).filter(|start| !start.is_failure());
        let stopped = last(OperationName::Stop).map(|stop| stop.call_id);
        let running = started.is_some_and(|start| stopped.is_none_or(|stopped| stopped < start.call_id));
        let rc = if running { OcfExitCode::OK } else { OcfExitCode::NOT_RUNNING };
        Some(End::bare(rc, OpStatus::Done, None, now))
    }
}
