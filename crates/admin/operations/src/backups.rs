//! Backups of VMs and of the configuration: their targets, schedules, tasks and results. The hosts do the reading and writing.

mod changes;
mod config;
mod ledger;
mod owners;
mod rate;
mod repository;
mod requests;
mod scheduler;
mod states;
mod task;
#[cfg(test)]
mod tests;
mod times;

pub use hafen_procedures::backup::{Job, JobFailure, JobKind};

pub use self::changes::{BackupChange, PreparedBackupChange};
pub use self::config::{
    BackupSchedule, BackupTarget, invalid_entries, is_configured, named_schedule, named_target,
    removal_warnings, schedules, targets,
};
pub(crate) use self::config::{object_name, rename_vm};
pub(crate) use self::ledger::record_restored;
pub use self::ledger::{ATTRIBUTE_PREFIX, Ledger, overdue_jobs, record_result};
pub(crate) use self::owners::replace_foreign_owners;
pub use self::rate::{format_rate, parse_rate};
pub use self::repository::{DiscardRepository, FolderFacts, InspectTargets, TargetFacts, any_host};
pub(crate) use self::requests::REQUESTED_MAXIMUM;
pub use self::requests::{BackupSpec, PreparedBackups};
pub use self::scheduler::Scheduler;
pub use self::states::{BackupState, backup_states, last_good_backup};
pub(crate) use self::task::series_subject;
pub use self::task::{BackUp, PruneBackups, VerifyBackups, is_subject};
pub use self::times::{Retention, Times, format_interval, parse_interval};
use crate::Failure;

/// The name under which the cluster's configuration is backed up. No VM can have it.
pub const CLUSTER: &str = "@cluster";
/// The file with the configuration in such a backup. It includes the site file.
pub const CONFIGURATION_FILE: &str = "cib.xml";

/// Formats the time of a backup.
pub(crate) fn utc(time_s: u64) -> String {
    let time = i64::try_from(time_s).ok().and_then(|time| jiff::Timestamp::from_second(time).ok());
    time.unwrap_or_default().strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Stands for this cluster where a listing or an option names the cluster that has made a backup.
pub const THIS_CLUSTER: &str = "this";

fn refuse<T>(why: impl Into<String>) -> Result<T, Failure> {
    Err(Failure::Machine(why.into()))
}
