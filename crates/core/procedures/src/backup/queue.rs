//! Chooses the due jobs that start now. The others get no task yet, so a hundred VMs do not fill the table of tasks.

use std::collections::BTreeSet;

use super::{Job, JobKind};

/// Limit of the backups that read from one host at once.
pub const HOST_JOBS_MAXIMUM: usize = 2;
/// Limit of all jobs at once.
pub const OPEN_JOBS_MAXIMUM: usize = 32;
/// How long a job that locks its repository lets later backups go first.
const EXCLUSIVE_DELAY_S: u64 = 6 * 3600;

/// A job that is due or running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub job: Job,
    /// The host whose disks it reads, if that is known.
    pub host: Option<String>,
    pub due_s: u64,
}

/// Returns the jobs of `due` that may start beside those that are `open`, the longest waiting first. `parallel` is a target's limit.
#[must_use]
pub fn startable(
    mut due: Vec<Candidate>,
    mut open: Vec<Candidate>,
    parallel: &dyn Fn(&str) -> usize,
) -> Vec<Job> {
    let delay_s = |job: &Job| if job.kind.is_exclusive() { EXCLUSIVE_DELAY_S } else { 0 };
    due.sort_by_key(|one| (one.due_s.saturating_add(delay_s(&one.job)), one.job.clone()));
    let (running, mut reserved) = (open.len(), BTreeSet::new());
    for one in due {
        let Job { kind, name, target } = &one.job;
        let on_target = || open.iter().filter(|other| other.job.target == *target);
        let is_twice = open.iter().any(|other| {
            other.job.kind == *kind
                && (*kind == JobKind::TestRestore || !kind.is_exclusive() && other.job.name == *name)
        });
        let on_host = open.iter().filter(|other| one.host.is_some() && other.host == one.host).count();
        let limit = if kind.is_exclusive() { 1 } else { parallel(target) };
        let is_target_free = on_target().count() < limit
            && !on_target().any(|other| other.job.kind.is_exclusive())
            && !reserved.contains(target);
        if is_target_free && !is_twice && on_host < HOST_JOBS_MAXIMUM && open.len() < OPEN_JOBS_MAXIMUM {
            open.push(one);
        } else if kind.is_exclusive() {
            // Later jobs wait, or a busy target would never be free.
            reserved.insert(target.clone());
        }
    }
    open.into_iter().skip(running).map(|one| one.job).collect()
}
