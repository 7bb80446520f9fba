//! One task's record, and the changes of its state.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::limits::{
    LABEL_BYTES_MAXIMUM, LOG_BYTES_MAXIMUM, REQUEST_BYTES_MAXIMUM, TEXT_BYTES_MAXIMUM, clipped,
};
use crate::{
    FailureCause, LogLevel, LogLine, Outcome, Progress, Refusal, StepEnd, Subject, Submission, Task, TaskId,
    TaskResult, TaskState, Version,
};

/// Estimated size of a record's and a log line's fields besides their texts.
const RECORD_OVERHEAD_BYTES: usize = 600;
const LINE_OVERHEAD_BYTES: usize = 48;

/// One run of a host's daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct DaemonId {
    /// The host's node ID.
    pub host: u32,
    pub incarnation: u64,
}

/// A task with all that a daemon needs to go on with it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    pub task: Task,
    /// The name of the procedure.
    pub procedure: String,
    /// The procedure's request as JSON. It may hold secrets, and is erased when the task ends.
    pub request: String,
    /// The procedure's state as JSON. `None` before the first change.
    state: Option<String>,
    as_root: bool,
    has_begun: bool,
    /// `None` if no daemon can be in the middle of a step.
    pub(crate) runner: Option<DaemonId>,
    /// Increases whenever the runner changes.
    pub(crate) claim: u32,
    /// The runner's number for its last report, so that a repeated one counts once.
    pub(crate) serial: u64,
    /// When a runner was last known to have the task, in milliseconds since the Unix epoch.
    pub(crate) touched_ms: u64,
    pub(crate) changed_at: Version,
    /// Set once the task has begun to undo: the result that it ends with. One without a cause is a cancel.
    undoes_for: Option<TaskResult>,
    cancelled_by: String,
    output_bytes: usize,
}

/// The order to run one step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Turn {
    pub id: TaskId,
    /// The claim that the step's reports must name.
    pub claim: u32,
    pub procedure: String,
    pub request: String,
    pub state: Option<String>,
    pub subjects: BTreeSet<Subject>,
    pub user: String,
    pub origin: String,
    pub as_root: bool,
    pub can_cancel: bool,
    /// Set if the step is one of the undo: the failure, or a result without a cause after a cancel.
    pub undoes_for: Option<TaskResult>,
    /// The last line of the log.
    pub last_line: Option<String>,
}

impl Turn {
    /// Returns the end of a step that has left the state as it was.
    #[must_use]
    pub fn unchanged(&self, outcome: Outcome) -> StepEnd {
        StepEnd { state: None, can_cancel: self.can_cancel, is_committed: false, outcome }
    }
}

impl Record {
    pub(crate) fn new(submission: Submission, runner: DaemonId, wall_ms: u64) -> Self {
        let task = Task {
            id: submission.id,
            kind: submission.kind,
            title: clipped(submission.title, LABEL_BYTES_MAXIMUM),
            user: clipped(submission.user, LABEL_BYTES_MAXIMUM),
            origin: clipped(submission.origin, TEXT_BYTES_MAXIMUM),
            subjects: submission.subjects,
            host: Some(submission.host),
            created_ms: wall_ms,
            can_cancel: submission.can_cancel,
            ..Task::default()
        };
        Self {
            task,
            procedure: submission.procedure,
            request: submission.request,
            as_root: submission.as_root,
            has_begun: submission.has_begun,
            runner: Some(runner),
            touched_ms: wall_ms,
            ..Self::default()
        }
    }

    /// Returns the order for the next step.
    #[must_use]
    pub fn turn(&self) -> Turn {
        Turn {
            id: self.task.id,
            claim: self.claim,
            procedure: self.procedure.clone(),
            request: self.request.clone(),
            state: self.state.clone(),
            subjects: self.task.subjects.clone(),
            user: self.task.user.clone(),
            origin: self.task.origin.clone(),
            as_root: self.as_root,
            can_cancel: self.task.can_cancel,
            undoes_for: self.undoes_for.clone(),
            last_line: self.task.log.last().map(|line| line.text.clone()),
        }
    }

    /// Whether the task has steps to run now.
    pub(crate) fn is_active(&self) -> bool {
        matches!(self.task.state, TaskState::Running | TaskState::Undoing)
    }

    /// Whether a cancel takes effect as soon as the current step ends.
    #[must_use]
    pub fn is_cancel_due(&self) -> bool {
        self.task.state == TaskState::Running && self.task.is_cancel_requested && self.task.can_cancel
    }

    /// Whether a cancel would end this halted task without undoing it.
    pub(crate) fn would_be_abandoned(&self) -> bool {
        self.task.state == TaskState::Halted && (self.undoes_for.is_some() || !self.task.can_cancel)
    }

    /// The approximate size of the record.
    pub(crate) fn bytes(&self) -> usize {
        let Task { title, origin, subjects, result, .. } = &self.task;
        let subject_bytes = |subject: &Subject| match subject {
            Subject::Resource(name) | Subject::Shared(name) | Subject::Host(name) => name.len() + 16,
            Subject::AllHosts | Subject::Site => 16,
        };
        let texts = [Some(title), Some(origin), Some(&self.request), self.state.as_ref()];
        let message = result.as_ref().map_or(0, |result| result.message.len());
        let texts: usize = texts.into_iter().flatten().map(String::len).sum();
        let subjects: usize = subjects.iter().map(subject_bytes).sum();
        RECORD_OVERHEAD_BYTES + texts + message + subjects + self.output_bytes + self.log_bytes()
    }

    fn log_bytes(&self) -> usize {
        self.task.log.iter().map(|line| line.text.len() + LINE_OVERHEAD_BYTES).sum()
    }

    /// Appends a line, and removes the oldest ones if the log is full. `room` is the number of bytes by which the record may grow.
    pub(crate) fn log(&mut self, mut line: LogLine, room: usize) {
        line.text = clipped(line.text, TEXT_BYTES_MAXIMUM);
        let limit = LOG_BYTES_MAXIMUM.min(self.log_bytes().saturating_add(room));
        self.task.log.push(line);
        let mut bytes = self.log_bytes();
        while bytes > limit {
            bytes -= self.task.log.remove(0).text.len() + LINE_OVERHEAD_BYTES;
            self.task.log_dropped += 1;
        }
    }

    pub(crate) fn note(&mut self, wall_ms: u64, text: String) {
        self.log(LogLine { wall_ms, level: LogLevel::Info, text }, LOG_BYTES_MAXIMUM);
    }

    pub(crate) fn set_progress(&mut self, progress: Progress) {
        let step = clipped(progress.step, LABEL_BYTES_MAXIMUM);
        let target = progress.target.map(|target| clipped(target, LABEL_BYTES_MAXIMUM));
        self.task.progress = Some(Progress { step, target, ..progress });
    }

    /// Replaces the output. One that is too large removes the old one, which would be out of date.
    pub(crate) fn set_output(&mut self, output: serde_json::Value, room: usize) {
        let bytes = output.to_string().len();
        let fits = bytes <= LOG_BYTES_MAXIMUM.min(self.output_bytes.saturating_add(room));
        (self.task.output, self.output_bytes) = if fits { (Some(output), bytes) } else { (None, 0) };
    }

    pub(crate) fn step_ended(&mut self, end: StepEnd, room: usize, wall_ms: u64) {
        let limit =
            REQUEST_BYTES_MAXIMUM.min(self.state.as_ref().map_or(0, String::len).saturating_add(room));
        let outcome = if end.state.as_ref().is_some_and(|state| state.len() > limit) {
            let message = "the state of the task is too large to be recorded".to_owned();
            Outcome::Failed(TaskResult { message, cause: Some(FailureCause::Other) })
        } else {
            self.state = end.state.or(self.state.take());
            self.task.can_cancel = end.can_cancel;
            self.task.is_committed |= end.is_committed;
            end.outcome
        };
        match self.undoes_for.clone() {
            None => self.go_on(outcome, wall_ms),
            Some(reason) => self.go_back(outcome, reason, wall_ms),
        }
    }

    fn go_on(&mut self, outcome: Outcome, wall_ms: u64) {
        match outcome {
            Outcome::Continue { .. } | Outcome::Retry(_) => {}
            Outcome::Done(message) => {
                self.end(TaskState::Succeeded, TaskResult { message, cause: None }, wall_ms)
            }
            Outcome::Halt(message) | Outcome::Failed(TaskResult { message, .. }) if self.is_cancel_due() => {
                self.note(wall_ms, message);
                self.undo(self.cancellation());
            }
            Outcome::Halt(message) => self.halt(TaskResult { message, cause: None }),
            Outcome::Failed(TaskResult { message, cause }) => {
                self.undo(TaskResult { message, cause: cause.or(Some(FailureCause::Other)) });
            }
            Outcome::Cancelled => self.undo(self.cancellation()),
        }
    }

    fn go_back(&mut self, outcome: Outcome, reason: TaskResult, wall_ms: u64) {
        match outcome {
            Outcome::Continue { .. } | Outcome::Retry(_) | Outcome::Cancelled => {}
            Outcome::Done(message) => {
                if !message.is_empty() {
                    self.note(wall_ms, message);
                }
                self.end_unsuccessfully(reason, wall_ms);
            }
            Outcome::Halt(message) | Outcome::Failed(TaskResult { message, .. }) => {
                let message = format!("{}. The undo is not complete: {message}", reason.message);
                self.halt(TaskResult { message, ..reason });
            }
        }
    }

    fn cancellation(&self) -> TaskResult {
        TaskResult { message: format!("cancelled by {}", self.cancelled_by), cause: None }
    }

    fn set_result(&mut self, state: TaskState, result: TaskResult) {
        self.task.result =
            Some(TaskResult { message: clipped(result.message, TEXT_BYTES_MAXIMUM), ..result });
        (self.task.state, self.task.progress) = (state, None);
    }

    fn undo(&mut self, reason: TaskResult) {
        self.set_result(TaskState::Undoing, reason);
        self.undoes_for = self.task.result.clone();
    }

    pub(crate) fn halt(&mut self, reason: TaskResult) {
        self.set_result(TaskState::Halted, reason);
        self.task.is_cancel_requested = false;
        self.assign(None);
    }

    pub(crate) fn assign(&mut self, runner: Option<DaemonId>) {
        (self.runner, self.claim, self.serial) = (runner, self.claim.wrapping_add(1), 0);
    }

    pub(crate) fn end_unsuccessfully(&mut self, result: TaskResult, wall_ms: u64) {
        let state = if result.cause.is_some() { TaskState::Failed } else { TaskState::Cancelled };
        self.end(state, result, wall_ms);
    }

    fn end(&mut self, state: TaskState, result: TaskResult, wall_ms: u64) {
        self.set_result(state, result);
        (self.task.ended_ms, self.task.can_cancel) = (Some(wall_ms), false);
        (self.request, self.state, self.undoes_for, self.runner) = (String::new(), None, None, None);
    }

    pub(crate) fn cancel(&mut self, user: &str, wall_ms: u64) {
        if self.task.is_cancel_requested || self.task.state == TaskState::Undoing {
            return;
        }
        self.task.is_cancel_requested = true;
        self.cancelled_by = clipped(user.to_owned(), LABEL_BYTES_MAXIMUM);
        self.note(wall_ms, format!("{} requested a cancel", self.cancelled_by));
        match self.task.state {
            // The undo needs the subjects, so it waits for its turn.
            TaskState::Queued if self.has_begun => {}
            TaskState::Queued => self.end_unsuccessfully(self.cancellation(), wall_ms),
            TaskState::Halted if self.would_be_abandoned() => {
                let halt = self.task.result.take().unwrap_or_default();
                let message =
                    format!("{}. Cancelled by {user}, which left things as they were", halt.message);
                self.end_unsuccessfully(TaskResult { message, ..halt }, wall_ms);
            }
            TaskState::Halted => {
                self.touched_ms = wall_ms;
                self.undo(self.cancellation());
            }
            _ => {}
        }
    }

    pub(crate) fn resume(&mut self, user: &str, wall_ms: u64) {
        if self.task.state != TaskState::Halted {
            return;
        }
        let halt = self.task.result.take().unwrap_or_default();
        self.note(wall_ms, format!("{user} resumed the task after this halt: {}", halt.message));
        self.task.state = if self.undoes_for.is_some() { TaskState::Undoing } else { TaskState::Running };
        (self.task.result, self.touched_ms) = (self.undoes_for.clone(), wall_ms);
    }

    /// Returns the refusal of a task with these subjects, if it conflicts with this one.
    pub(crate) fn conflict(&self, subjects: &BTreeSet<Subject>) -> Option<Refusal> {
        let Task { id, title, user, state, .. } = &self.task;
        let subject = self.task.shared_subject(subjects)?.clone();
        let is_halted = *state == TaskState::Halted;
        Some(Refusal::Conflict { other: *id, title: title.clone(), user: user.clone(), subject, is_halted })
    }
}
