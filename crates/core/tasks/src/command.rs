//! The commands that change the table. Each is safe to apply twice, because a daemon repeats its unconfirmed ones in a new view.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::limits::{OPEN_TASKS_MAXIMUM, REQUEST_BYTES_MAXIMUM, SUBJECTS_MAXIMUM};
use crate::{LogLine, OnConflict, Progress, Subject, TaskId, TaskKind, TaskResult, TaskState};

/// A change of the table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Adds a task, which the sender will run.
    Submit(Box<Submission>),
    Cancel {
        id: TaskId,
        user: String,
    },
    Resume {
        id: TaskId,
        user: String,
    },
    /// The sender takes over a task whose runner is gone. Of several claims, the first wins.
    Claim {
        id: TaskId,
        /// The number of the claim that this one replaces.
        after: u32,
        /// The name of the sender's host.
        host: String,
        /// Whether the record may be outdated, so that a person must decide whether the task goes on.
        is_stale: bool,
    },
    /// A runner's report. It is refused unless the sender has the task's latest claim.
    Report {
        id: TaskId,
        claim: u32,
        report: Report,
    },
    /// The sender still runs its tasks.
    Touch,
}

impl Command {
    pub(crate) fn task(&self) -> Option<TaskId> {
        match self {
            Self::Submit(submission) => Some(submission.id),
            Self::Cancel { id, .. }
            | Self::Resume { id, .. }
            | Self::Claim { id, .. }
            | Self::Report { id, .. } => Some(*id),
            Self::Touch => None,
        }
    }

    /// Whether the command is only a progress report, which is neither stored nor confirmed.
    pub(crate) fn is_progress(&self) -> bool {
        matches!(self, Self::Report { report: Report::Progress(_), .. })
    }
}

/// A new task. The daemon that got the request has derived the title and the subjects from it, and has checked the user's rights.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submission {
    pub id: TaskId,
    pub kind: TaskKind,
    pub procedure: String,
    pub request: String,
    pub title: String,
    pub subjects: BTreeSet<Subject>,
    pub user: String,
    pub origin: String,
    /// Whether the steps run with root's rights instead of the user's.
    pub as_root: bool,
    /// Whether the task can be cancelled before its first step has ended.
    pub can_cancel: bool,
    /// Whether the client has made the first change, which a cancel must undo even if the task has not run yet.
    #[serde(default)]
    pub has_begun: bool,
    /// The name of the sender's host.
    pub host: String,
    pub on_conflict: OnConflict,
}

/// A message from a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    Progress(Progress),
    Log(LogLine),
    Output(serde_json::Value),
    End(StepEnd),
}

/// The end of a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepEnd {
    /// The procedure's new state as JSON. `None` if it is unchanged.
    pub state: Option<String>,
    pub can_cancel: bool,
    pub is_committed: bool,
    pub outcome: Outcome,
}

/// The outcome of a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The next step, after a pause.
    Continue {
        pause_ms: u64,
    },
    /// The same step again, since its failure is transient.
    Retry(TaskResult),
    Done(String),
    Halt(String),
    Failed(TaskResult),
    /// The runner has seen a cancel between two steps.
    Cancelled,
}

/// The reason why a command changed nothing, or may not have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// Another open task has one of the subjects.
    Conflict {
        other: TaskId,
        title: String,
        user: String,
        subject: Subject,
        is_halted: bool,
    },
    /// Another submission has used this ID.
    IdTaken(TaskId),
    TooMany,
    TooLarge,
    NoSuchTask(TaskId),
    Ended(TaskId, TaskState),
    /// The sender is not the task's runner, or another claim came first.
    NotRunner,
    NoQuorum,
    /// The command could not be sent in time.
    NotSent,
    /// The command was sent, but not confirmed in time.
    Unconfirmed,
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let text = match self {
            Self::Conflict { other, title, user, subject, is_halted: false } => format!(
                "task {other} ({title}, by {user}) is working on {subject}. Wait with `hafen task wait {other}`, or run `hafen task cancel {other}`"
            ),
            Self::Conflict { other, title, user, subject, is_halted: true } => format!(
                "the halted task {other} ({title}, by {user}) holds {subject}. Run `hafen task resume {other}` or `hafen task cancel {other}`"
            ),
            Self::IdTaken(id) => format!("another task has the ID {id}. Try again"),
            Self::TooMany => format!(
                "too many tasks are open (at most {OPEN_TASKS_MAXIMUM}, fewer if they are large). See `hafen task list`"
            ),
            Self::TooLarge => format!(
                "the request is too large for a task (at most {} MiB and {SUBJECTS_MAXIMUM} resources)",
                REQUEST_BYTES_MAXIMUM >> 20
            ),
            Self::NoSuchTask(id) => format!("there is no task {id}. See `hafen task list`"),
            Self::Ended(id, state) => format!("task {id} has ended already: {}", state.as_str()),
            Self::NotRunner => "another daemon runs the task".to_owned(),
            Self::NoQuorum => "without quorum no task can be changed".to_owned(),
            Self::NotSent => {
                "the cluster did not accept the request in time. `hafen status` shows what it waits for".to_owned()
            }
            Self::Unconfirmed => {
                "the cluster did not confirm the request in time. `hafen task list` shows whether it took effect".to_owned()
            }
        };
        formatter.write_str(&text)
    }
}
