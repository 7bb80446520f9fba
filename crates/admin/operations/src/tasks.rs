//! Tasks: work that takes longer than a moment, and that outlives its client.
//!
//! A client submits a [`Procedure`]. A daemon runs it one step at a time, and records the procedure's state in the cluster between
//! the steps. After a crash, this or another daemon goes on from the last recorded state.

mod client;
mod context;
mod local;
pub(crate) mod migrate;
mod registry;
pub(crate) mod restart;
mod rights;

use std::collections::BTreeSet;
use std::time::Duration;

use hafen_api::ErrorCode;
pub use hafen_api::tasks::{
    FailureCause, LogLevel, LogLine, OnConflict, Progress, Subject, Task, TaskId, TaskKind, TaskResult,
    TaskState, Until,
};
use hafen_cib::Cib;
use hafen_cib::acl::User;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use self::client::TaskWatch;
pub use self::context::TaskContext;
pub use self::migrate::{Hold, Migrate, MoveEnd, PlacedMove};
pub use self::registry::{Description, describe, procedure_names, run_step};
pub use self::restart::Restart;
pub use self::rights::{Admission, operates_hosts, sees_all_tasks};
use crate::Failure;

/// The request for a task, with its steps. It holds all that a client may choose, and is never trusted.
///
/// A daemon can die at any moment, so every step must be safe to repeat. A step of its own records an intent, such as the names of
/// new files, before the step that acts on it. Only the JSON of the state is kept between steps.
pub trait Procedure: Serialize + DeserializeOwned + Send + 'static {
    const KIND: TaskKind;
    /// The name under which tasks are recorded. Procedures of the same kind need different ones.
    const NAME: &'static str = Self::KIND.as_str();

    type State: Default + Clone + PartialEq + Serialize + DeserializeOwned + Send;

    /// Describes the task, as in "Migrate web to host2".
    fn title(&self) -> String;

    fn subjects(&self) -> BTreeSet<Subject>;

    /// Runs one step. After a transient failure, the step is repeated with the earlier state. Any other failure keeps the changed
    /// state, and leads to [`Self::undo`].
    fn step(&self, state: &mut Self::State, context: &mut TaskContext) -> Result<Flow, Failure>;

    /// Takes one step back after a failure or a cancel. It is called until it returns [`Flow::Done`].
    fn undo(&self, state: &mut Self::State, context: &mut TaskContext) -> Result<Flow, Failure>;

    /// Whether a cancel takes effect in this state. Otherwise it waits for a state that allows it.
    fn can_cancel(&self, _state: &Self::State) -> bool {
        true
    }

    /// Whether the client has made the first change. A cancel then leads to [`Self::undo`] even while the task is queued.
    fn has_begun(&self) -> bool {
        false
    }

    /// Decides on a user who lacks the role that the kind needs. It applies to submitting, cancelling and resuming.
    fn admission(&self, _cib: &Cib, _user: &User) -> Admission {
        Admission::ByKind
    }
}

/// The continuation after a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Flow {
    Continue,
    /// The next step follows after this time. A cancel ends the wait.
    Wait(Duration),
    /// The task is complete, with this message.
    Done(String),
    /// The task keeps its subjects, and waits to be resumed or cancelled.
    Halt(String),
}

/// Returns the failure of a task that has failed, was cancelled or is halted.
pub fn outcome(task: &Task) -> Result<(), Failure> {
    let (id, TaskResult { message, cause }) = (task.id, task.result.clone().unwrap_or_default());
    let message = match task.state {
        TaskState::Queued | TaskState::Running | TaskState::Undoing | TaskState::Succeeded => return Ok(()),
        TaskState::Failed => message,
        TaskState::Cancelled => format!("{}: {message}", task.title),
        TaskState::Halted => format!(
            "{}. The task is halted: run `hafen task resume {id}` or `hafen task cancel {id}`",
            message.trim_end_matches('.')
        ),
    };
    let usual =
        if task.state == TaskState::Cancelled { FailureCause::Cancelled } else { FailureCause::Conflict };
    Err(Failure::Task { cause: cause.unwrap_or(usual), message })
}

impl Failure {
    /// Whether the cluster may accept the same request a moment later. A task repeats its step then.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        use ErrorCode::{Busy, Changed, NoCoordinator, NoDaemon, NoQuorum, Timeout, UnknownOutcome};
        match self {
            Self::Daemon(error) => {
                matches!(
                    error.kind(),
                    Busy | Changed | NoCoordinator | NoDaemon | NoQuorum | Timeout | UnknownOutcome
                )
            }
            Self::Overtaken => true,
            _ => false,
        }
    }

    /// The cause that a task records for this failure. It leads to the exit status that the failure itself has.
    #[must_use]
    pub fn cause(&self) -> FailureCause {
        match self {
            Self::Task { cause, .. } => *cause,
            _ if self.is_transient() => FailureCause::Unavailable,
            Self::Silent(_) => FailureCause::Unavailable,
            Self::NotPermitted => FailureCause::Permission,
            Self::NoSuchResource(_) | Self::NoSuchHost(_) | Self::NoSuchObject(_) => FailureCause::NotFound,
            Self::File { .. } => FailureCause::Other,
            Self::Daemon(error) => match error.kind() {
                ErrorCode::Permission => FailureCause::Permission,
                ErrorCode::NotFound => FailureCause::NotFound,
                ErrorCode::Conflict => FailureCause::Conflict,
                ErrorCode::Invalid | ErrorCode::Exists | ErrorCode::Present => FailureCause::Invalid,
                _ => FailureCause::Other,
            },
            _ => FailureCause::Invalid,
        }
    }
}
