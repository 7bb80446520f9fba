//! The control of backups: the steps of one job, the record of its results, and the choice of the jobs that start next.

mod queue;
mod record;
mod run;
#[cfg(test)]
mod tests;

pub use self::queue::{Candidate, HOST_JOBS_MAXIMUM, OPEN_JOBS_MAXIMUM, startable};
pub use self::record::{Job, JobFailure, JobKind, JobRecord};
pub use self::run::{Action, Attempt, End, Facts, GiveUp, Placement, Reply, Run};
