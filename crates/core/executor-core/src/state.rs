//! The executor's persistent state: the fold of its journal's records.
//!
//! An executor can crash while agents run and results are unacknowledged. The running executor therefore changes this state by
//! applying records, and writes each of them to the journal. A new executor replays them and so knows what its predecessor knew.
//! Otherwise it could lose a result, or run a start twice.

use std::collections::BTreeMap;

use crate::{AgentName, OcfExitCode, OpStatus};
use hafen_operation_name::OperationName;
use serde::{Deserialize, Serialize};

use crate::wire::{AgentResult, FenceAgentResult, FenceOperation, Operation, OperationKey};

/// A line of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "record", rename_all = "snake_case")]
pub enum JournalRecord {
    /// The first record of a journal: the counters as they were when it was written.
    Header {
        /// The journal's format version.
        format: u32,
        /// The boot that the journal belongs to. Nothing from an earlier boot still runs.
        boot: String,
        next_call_id: u64,
        next_sequence: u64,
        next_run: u64,
    },
    /// An operation is to be run.
    Accepted { call_id: u64, operation: Operation },
    /// A fence agent is to be run.
    FenceAccepted { call_id: u64, operation: FenceOperation },
    /// An agent is about to start. The child process writes this record itself, before it executes the agent.
    Started {
        run: u64,
        call_id: u64,
        /// The agent's process, which leads a process group.
        pid: u32,
        /// The start time of that process, in ticks since boot.
        start_time_ticks: u64,
    },
    /// A run ended with nothing to report: a recurring operation's result is unchanged, the operation was cancelled, or it will
    /// run again.
    Ended { run: u64 },
    /// An operation has a result.
    Result {
        /// The run that produced the result, if an agent ran.
        run: Option<u64>,
        result: Box<AgentResult>,
    },
    /// A run of a fence agent has a result.
    FenceResult {
        /// The run that produced the result, if an agent ran.
        run: Option<u64>,
        call_id: u64,
        result: Box<FenceAgentResult>,
    },
    /// The daemon has acknowledged a result.
    Acknowledged { sequence: u64 },
    /// An operation is cancelled.
    Cancelled { call_id: u64 },
    /// The history of a resource, or of one of its tasks, is erased.
    Forgotten {
        resource: String,
        /// Only this task and interval in milliseconds.
        only: Option<(OperationName, u64)>,
    },
    /// A result that is carried over into a rewritten journal.
    Remembered {
        result: Box<AgentResult>,
        /// Whether this is the last result of its operation.
        last: bool,
        /// Whether this is the last failure of its operation.
        failure: bool,
        unacknowledged: bool,
    },
}

/// The journal's format version.
pub const JOURNAL_FORMAT: u32 = 1;

/// A run of an agent that has not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AgentRun {
    pub call_id: u64,
    /// The agent's process and process group.
    pub pid: u32,
    /// The start time of that process, in ticks since boot.
    pub start_time_ticks: u64,
}

/// The history of one operation key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    pub last: Option<AgentResult>,
    /// The last result that was a failure.
    pub failure: Option<AgentResult>,
}

/// The result of an operation or of a fencing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnyResult {
    Operation(Box<AgentResult>),
    Fence(Box<FenceAgentResult>),
}

/// The fold of the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalState {
    pub next_call_id: u64,
    pub next_sequence: u64,
    pub next_run: u64,
    /// Unfinished one-time operations and active recurring ones, by call id.
    pub operations: BTreeMap<u64, Operation>,
    /// Fencings to be run or running, by call id.
    pub fencings: BTreeMap<u64, FenceOperation>,
    /// Runs in progress, by number.
    pub runs: BTreeMap<u64, AgentRun>,
    pub history: BTreeMap<OperationKey, History>,
    /// Results that the daemon has not acknowledged, by sequence number.
    pub unacknowledged: BTreeMap<u64, AnyResult>,
}

impl Default for JournalState {
    fn default() -> Self {
        Self {
            next_call_id: 1,
            next_sequence: 1,
            next_run: 1,
            operations: BTreeMap::new(),
            fencings: BTreeMap::new(),
            runs: BTreeMap::new(),
            history: BTreeMap::new(),
            unacknowledged: BTreeMap::new(),
        }
    }
}

impl JournalState {
    /// Applies a record. A record of a damaged journal that refers to nothing known has no effect.
    pub fn apply(&mut self, record: &JournalRecord) {
        match record {
            JournalRecord::Header { next_call_id, next_sequence, next_run, .. } => {
                self.next_call_id = self.next_call_id.max(*next_call_id);
                self.next_sequence = self.next_sequence.max(*next_sequence);
                self.next_run = self.next_run.max(*next_run);
            }
            JournalRecord::Accepted { call_id, operation } => {
                self.next_call_id = self.next_call_id.max(call_id.saturating_add(1));
                self.operations.insert(*call_id, operation.clone());
            }
            JournalRecord::FenceAccepted { call_id, operation } => {
                self.next_call_id = self.next_call_id.max(call_id.saturating_add(1));
                self.fencings.insert(*call_id, operation.clone());
            }
            JournalRecord::Started { run, call_id, pid, start_time_ticks } => {
                self.next_run = self.next_run.max(run.saturating_add(1));
                let (call_id, pid, start_time_ticks) = (*call_id, *pid, *start_time_ticks);
                self.runs.insert(*run, AgentRun { call_id, pid, start_time_ticks });
            }
            JournalRecord::Ended { run } => drop(self.runs.remove(run)),
            JournalRecord::Result { run, result } => {
                run.map(|run| self.runs.remove(&run));
                self.operation_ended(result);
            }
            JournalRecord::FenceResult { run, call_id, result } => {
                run.map(|run| self.runs.remove(&run));
                self.fencings.remove(call_id);
                self.next_sequence = self.next_sequence.max(result.sequence.saturating_add(1));
                self.unacknowledged.insert(result.sequence, AnyResult::Fence(result.clone()));
            }
            JournalRecord::Acknowledged { sequence } => drop(self.unacknowledged.remove(sequence)),
            JournalRecord::Cancelled { call_id } => self.cancel(*call_id),
            JournalRecord::Forgotten { resource, only } => self.forget(resource, only.as_ref()),
            JournalRecord::Remembered { result, last, failure, unacknowledged } => {
                self.remember(result, *last, *failure, *unacknowledged);
            }
        }
    }

    fn operation_ended(&mut self, result: &AgentResult) {
        if result.operation.interval_ms == 0 {
            self.operations.remove(&result.call_id);
        } else {
            // A newer result of a recurring operation supersedes the older ones.
            let key = result.operation.key();
            self.unacknowledged.retain(|_, other| match other {
                AnyResult::Operation(other) => other.operation.key() != key,
                AnyResult::Fence(_) => true,
            });
        }
        self.remember(result, true, result.is_failure(), true);
    }

    fn remember(&mut self, result: &AgentResult, last: bool, failure: bool, unacknowledged: bool) {
        self.next_call_id = self.next_call_id.max(result.call_id.saturating_add(1));
        self.next_sequence = self.next_sequence.max(result.sequence.saturating_add(1));
        if last || failure {
            let history = self.history.entry(result.operation.key()).or_default();
            if last {
                history.last = Some(result.clone());
            }
            if failure {
                history.failure = Some(result.clone());
            }
        }
        if unacknowledged {
            self.unacknowledged.insert(result.sequence, AnyResult::Operation(Box::new(result.clone())));
        }
    }

    /// Cancels an operation, and keeps only its last failure in the history.
    fn cancel(&mut self, call_id: u64) {
        let Some(operation) = self.operations.remove(&call_id) else { return };
        let key = operation.key();
        if let Some(history) = self.history.get_mut(&key) {
            history.last = None;
            if history.failure.is_none() {
                self.history.remove(&key);
            }
        }
    }

    fn forget(&mut self, resource: &str, only: Option<&(OperationName, u64)>) {
        let covered = |key: &OperationKey| {
            key.resource == resource
                && only.is_none_or(|(task, interval_ms)| (&key.task, key.interval_ms) == (task, *interval_ms))
        };
        self.history.retain(|key, _| !covered(key));
        self.unacknowledged.retain(|_, result| match result {
            AnyResult::Operation(result) => !covered(&result.operation.key()),
            AnyResult::Fence(_) => true,
        });
    }

    /// Returns the operation that made a resource active or found it active. If its agent is not the configured one, it counts
    /// only if the resource has not since been found stopped, or been started or probed by a different agent.
    pub fn operation_in_force(&self, resource: &str, configured: &AgentName) -> Option<&Operation> {
        let first = OperationKey { resource: resource.to_owned(), task: "".into(), interval_ms: 0 };
        let its = self.history.range(first..).take_while(|(key, _)| key.resource == resource);
        let mut once =
            its.filter(|(key, _)| key.interval_ms == 0).filter_map(|(_, history)| history.last.as_ref());
        let latest = once
            .clone()
            .filter(|result| result.shows_what_is_active())
            .max_by_key(|result| result.call_id)?;
        let supersedes = |later: &AgentResult| {
            later.call_id > latest.call_id
                && matches!(
                    later.operation.task,
                    OperationName::Start | OperationName::MigrateFrom | OperationName::Monitor
                )
                && (later.operation.agent != latest.operation.agent || later.end.finds_nothing())
        };
        let is_current = latest.operation.agent == *configured || !once.any(supersedes);
        (latest.operation.task != OperationName::Stop && is_current).then_some(&latest.operation)
    }

    /// The shortest journal with this state as its fold.
    pub fn to_records(&self, boot: &str) -> Vec<JournalRecord> {
        let mut records = vec![JournalRecord::Header {
            format: JOURNAL_FORMAT,
            boot: boot.to_owned(),
            next_call_id: self.next_call_id,
            next_sequence: self.next_sequence,
            next_run: self.next_run,
        }];
        let accepted = |(call_id, operation): (&u64, &Operation)| JournalRecord::Accepted {
            call_id: *call_id,
            operation: operation.clone(),
        };
        records.extend(self.operations.iter().map(accepted));
        let accepted = |(call_id, operation): (&u64, &FenceOperation)| JournalRecord::FenceAccepted {
            call_id: *call_id,
            operation: operation.clone(),
        };
        records.extend(self.fencings.iter().map(accepted));
        records.extend(self.runs.iter().map(|(run, AgentRun { call_id, pid, start_time_ticks })| {
            JournalRecord::Started {
                run: *run,
                call_id: *call_id,
                pid: *pid,
                start_time_ticks: *start_time_ticks,
            }
        }));
        let mut results: BTreeMap<u64, &AgentResult> = BTreeMap::new();
        let known = self.history.values().flat_map(|history| history.last.iter().chain(&history.failure));
        results.extend(known.map(|result| (result.sequence, result)));
        for (sequence, result) in &self.unacknowledged {
            match result {
                AnyResult::Operation(result) => drop(results.insert(*sequence, result)),
                AnyResult::Fence(result) => {
                    records.push(JournalRecord::FenceResult {
                        run: None,
                        call_id: 0,
                        result: result.clone(),
                    });
                }
            }
        }
        records.extend(results.into_iter().map(|(sequence, result)| {
            let history = self.history.get(&result.operation.key());
            let is = |other: Option<&AgentResult>| other.is_some_and(|other| other.sequence == sequence);
            JournalRecord::Remembered {
                result: Box::new(result.clone()),
                last: is(history.and_then(|history| history.last.as_ref())),
                failure: is(history.and_then(|history| history.failure.as_ref())),
                unacknowledged: self.unacknowledged.contains_key(&sequence),
            }
        }));
        records
    }
}

impl AgentResult {
    /// Whether this result shows that the resource is either active with this operation's parameters, or stopped by it.
    fn shows_what_is_active(&self) -> bool {
        let task = &self.operation.task;
        let is_conclusive = matches!(
            task,
            OperationName::Start
                | OperationName::Stop
                | OperationName::MigrateFrom
                | OperationName::Reload
                | OperationName::ReloadAgent
                | OperationName::Monitor
        );
        is_conclusive && self.end.finds_running()
    }

    /// Whether the operation failed. Success is the exit code that its transition key expects, or without one any code that means
    /// success. A probe succeeds if it finds the resource either running or stopped.
    pub fn is_failure(&self) -> bool {
        if self.end.op_status != OpStatus::Done {
            return true;
        }
        let healthy =
            [OcfExitCode::OK, OcfExitCode::PROMOTED, OcfExitCode::DEGRADED, OcfExitCode::DEGRADED_PROMOTED];
        let is_probe = self.operation.task == OperationName::Monitor && self.operation.interval_ms == 0;
        let rc = self.end.rc;
        match self.operation.expected_rc() {
            Some(expected) if !is_probe => {
                rc != expected && !(expected == OcfExitCode::OK && rc == OcfExitCode::DEGRADED)
            }
            _ => !(healthy.contains(&rc) || is_probe && rc == OcfExitCode::NOT_RUNNING),
        }
    }
}

impl Operation {
    /// The exit code that the transition key (`ACTION:TRANSITION:RC:UUID`) names.
    pub(crate) fn expected_rc(&self) -> Option<OcfExitCode> {
        self.transition_key.split(':').nth(2)?.parse().ok().map(OcfExitCode)
    }
}
