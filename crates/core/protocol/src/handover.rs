//! Live migration as a transaction: the contract between the cluster and the agents `ocf:hafen:libvirt` and `ocf:hafen:xen`. A
//! failed migration can leave a copy of the VM on both hosts, and resuming both would run it twice.
//!
//! `migrate_to` leaves the VM paused on the target, and succeeds only when the source's copy is gone. Only `migrate_from` resumes
//! the target's copy. After a failed `migrate_to` the cluster orders [`RecoveryStep`]s, one at a time. Each acts only on its own host,
//! can be repeated, and reports what is [`VmCopyState`] there afterwards.
//!
//! The other actions treat the leftovers of a migration as follows. `stop` destroys every copy. `start` never resumes a copy that
//! arrived: it destroys it and boots the VM. `monitor` reports the source's copy as running, an incomplete copy as stopped, and a
//! complete one that arrived and was not resumed as failed.

use hafen_operation_name::OperationName;
use serde::{Deserialize, Serialize};

use crate::message::OperationResult;

/// Whether an agent implements this contract.
#[must_use]
pub fn is_kept_by(provider: Option<&str>, agent: &str) -> bool {
    provider == Some("hafen") && matches!(agent, "libvirt" | "xen")
}

/// The source's record of a failed migration. The source owns the VM for as long as this record exists.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BrokenMigration {
    /// The result of `migrate_to`.
    pub failure: OperationResult,
    /// The next recovery step, or `None` once recovery has finished.
    pub next: Option<RecoveryStep>,
    /// The error from the last attempt of that step, if it gave no usable result.
    pub trouble: Option<String>,
    /// How many migrations from this host have failed in a row.
    pub count: u32,
    /// Whether a step's result has sent recovery back to an earlier step. That happens at most once.
    #[serde(rename = "arrived_late")]
    pub went_back: bool,
    /// The VM was found running on the target. The source's copy is outdated, whatever happens to the target.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ran_on_target: bool,
}

/// An agent action that recovers from a failed migration. It gets the parameters and meta attributes of the `migrate_to`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RecoveryStep {
    /// On the source: end the transfer, and wait until the copy's state is stable.
    Abort,
    /// On the target: check whether the copy is complete, without changing it. An incomplete copy is [`VmCopyState::Absent`].
    Inspect,
    /// On the source: as [`RecoveryStep::Abort`], then destroy a [`VmCopyState::Held`] copy, which makes it [`VmCopyState::Left`].
    Release,
    /// On the target: destroy the copy that arrived, complete or not. A running VM is left alone.
    Discard,
    /// On the source: as [`RecoveryStep::Abort`], then resume a [`VmCopyState::Held`] copy. The migration is over.
    Resume,
}

impl RecoveryStep {
    pub const ALL: [Self; 5] = [Self::Abort, Self::Inspect, Self::Release, Self::Discard, Self::Resume];
    /// The timeout of each step.
    pub const TIMEOUT_SECONDS: u32 = 60;

    /// The name of the agent action.
    #[must_use]
    pub const fn action(self) -> &'static str {
        match self {
            Self::Abort => "migrate_abort",
            Self::Inspect => "migrate_inspect",
            Self::Release => "migrate_release",
            Self::Discard => "migrate_discard",
            Self::Resume => "migrate_resume",
        }
    }

    /// Returns the step with this action name.
    #[must_use]
    pub fn named(action: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.action() == action)
    }

    /// The task of an order for this step.
    #[must_use]
    pub fn task(self) -> OperationName {
        match self {
            Self::Abort => OperationName::MigrateAbort,
            Self::Inspect => OperationName::MigrateInspect,
            Self::Release => OperationName::MigrateRelease,
            Self::Discard => OperationName::MigrateDiscard,
            Self::Resume => OperationName::MigrateResume,
        }
    }

    /// Returns the step that an order with this task carries out.
    #[must_use]
    pub fn of(task: &OperationName) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.task() == *task)
    }

    /// Whether the step runs on the target.
    #[must_use]
    pub fn is_on_target(self) -> bool {
        matches!(self, Self::Inspect | Self::Discard)
    }
}

/// The state of a host's copy of the VM. The number is the agent's exit status. Any other status means "unknown".
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VmCopyState {
    /// The VM runs here, or a user has paused it.
    Running = 0,
    /// No copy that could ever run.
    Absent = 7,
    /// A complete copy that the migration has paused.
    Held = 200,
    /// No copy, and it is certain that the VM did not run here after the target got its state.
    Left = 201,
}

impl VmCopyState {
    /// Parses an agent's exit status.
    #[must_use]
    pub fn of_status(status: i32) -> Option<Self> {
        [Self::Running, Self::Absent, Self::Held, Self::Left]
            .into_iter()
            .find(|found| *found as i32 == status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_has_the_task_that_its_agent_expects() {
        for step in RecoveryStep::ALL {
            assert_eq!(step.task().as_str(), step.action());
        }
    }
}
