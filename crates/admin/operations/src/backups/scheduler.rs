//! A daemon's part in the schedules. Every daemon keeps the records, and the coordinator starts the jobs that are due.
//!
//! A job is due until its record shows a result, and a task writes that before it ends. So a new coordinator needs no handover: it
//! finds either the open task or the result. Two tasks for the same job conflict.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hafen_api::StatusReport;
use hafen_cib::Cib;
use hafen_procedures::backup::{Candidate, Job, JobKind, JobRecord, startable};

use super::ledger::{OVERDUE, attribute, job_of, overdue_jobs, published};
use super::states::{due_time, exists, is_overdue, scheduled_jobs};
use super::task::job_of_task;
use super::{BackUp, BackupSchedule, Ledger, PruneBackups, VerifyBackups, schedules, targets};
use crate::cluster::now;
use crate::tasks::{FailureCause, OnConflict, Task, TaskKind, TaskState};
use crate::{Cluster, Failure, TestRestore};

/// The pauses between two passes: while something is due, and at most. The second bounds the effect of a clock change.
const BUSY_PAUSE: Duration = Duration::from_secs(5);
const IDLE_PAUSE: Duration = Duration::from_secs(60);
/// Pause before a job is started again whose task has ended without a record.
const UNRECORDED_PAUSE: Duration = Duration::from_secs(900);
/// How long a pass waits for a busy cluster to settle, and how often it checks.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(45);
const SETTLE_PAUSE: Duration = Duration::from_secs(1);
/// Limit of the overdue jobs that are published. An attribute holds 64 KiB.
const OVERDUE_MAXIMUM: usize = 400;

type Jobs<'s> = BTreeMap<Job, Vec<&'s BackupSchedule>>;

#[derive(Debug, Default)]
pub struct Scheduler {
    /// The daemon stores it after each pass.
    pub ledger: Ledger,
    /// The records that no host published in the last pass.
    unpublished: BTreeSet<String>,
    /// The started jobs, with their records at that time.
    started: BTreeMap<Job, (JobRecord, Instant)>,
    unsettled_since: Option<Instant>,
}

fn candidate(job: Job, due_s: u64, status: &StatusReport) -> Candidate {
    let vm = status.resources.iter().find(|one| job.kind == JobKind::Vm && one.id == job.name);
    Candidate { host: vm.and_then(|vm| vm.hosts.first().cloned()), job, due_s }
}

impl Scheduler {
    #[must_use]
    pub fn new(ledger: Ledger) -> Self {
        Self { ledger, ..Self::default() }
    }

    /// Exchanges the records, and starts what is due. Returns the pause until the next pass.
    pub fn pass(&mut self, cluster: &mut Cluster) -> Result<Duration, Failure> {
        let (cib, status, now_s) = (cluster.cib(false)?, cluster.running()?.brief_status()?, now());
        self.ledger.merge(&status);
        if !status.quorate || status.coordinator.is_none() {
            self.unsettled_since = None;
            return Ok(BUSY_PAUSE);
        }
        // Each changed attribute causes a new plan, which could delay a failover.
        self.unsettled_since =
            status.waiting_for.as_ref().map(|_| self.unsettled_since.unwrap_or_else(Instant::now));
        if self.unsettled_since.is_some_and(|since| since.elapsed() < SETTLE_TIMEOUT) {
            return Ok(SETTLE_PAUSE);
        }
        let (all, is_coordinator) = (schedules(&cib), status.coordinator.as_ref() == Some(&status.host));
        let jobs = if is_coordinator { scheduled_jobs(&cib, &all) } else { Jobs::new() };
        for job in jobs.keys() {
            self.ledger.0.entry(attribute(job)).or_default().since_s.get_or_insert(now_s);
        }
        for (name, record) in self.exchange(&cib, &status) {
            cluster.publish_record(&name, record.as_ref())?;
        }
        let overdue =
            jobs.iter().filter(|(job, own)| is_overdue(job.kind, &self.ledger.get(job), own, now_s));
        let overdue: Vec<Job> = overdue.map(|(job, _)| job.clone()).take(OVERDUE_MAXIMUM).collect();
        if is_coordinator && overdue != overdue_jobs(&status) {
            let names: Vec<String> = overdue.iter().map(attribute).collect();
            cluster.publish(OVERDUE, (!names.is_empty()).then(|| names.join(" ")))?;
        }
        let next_s = self.times(&jobs, now_s).map(|(_, due_s)| due_s).min().unwrap_or(u64::MAX);
        if next_s <= now_s {
            self.start_due(cluster, &cib, &jobs)?;
        }
        let is_busy = next_s <= now_s || !self.unpublished.is_empty();
        Ok(if is_busy { BUSY_PAUSE } else { Duration::from_secs(next_s - now_s).min(IDLE_PAUSE) })
    }

    /// Returns the changes of this host's attributes by which each record is published once. The coordinator goes first.
    pub(super) fn exchange(&mut self, cib: &Cib, status: &StatusReport) -> Vec<(String, Option<JobRecord>)> {
        self.ledger.0.retain(|name, _| job_of(name).is_some_and(|job| exists(cib, &job)));
        let mut holders = BTreeMap::<&String, &str>::new();
        for (host, name, _) in
            published(status).filter(|(_, name, record)| self.ledger.0.get(*name) == Some(record))
        {
            holders.entry(name).and_modify(|first| *first = host.min(*first)).or_insert(host);
        }
        let is_needless = |name: &String| {
            !self.ledger.0.contains_key(name)
                || holders.get(name).is_some_and(|holder| *holder != status.host)
        };
        let needless = published(status).filter(|(host, name, _)| *host == status.host && is_needless(name));
        let mut changes: Vec<_> = needless.map(|(_, name, _)| (name.clone(), None)).collect();
        let (earlier, is_coordinator) =
            (std::mem::take(&mut self.unpublished), status.coordinator.as_ref() == Some(&status.host));
        for (name, record) in self.ledger.0.iter().filter(|(name, _)| !holders.contains_key(name)) {
            if is_coordinator || earlier.contains(name) {
                changes.push((name.clone(), Some(record.clone())));
            } else {
                self.unpublished.insert(name.clone());
            }
        }
        changes
    }

    /// Returns when each job is due.
    fn times<'a>(&'a self, jobs: &'a Jobs<'_>, now_s: u64) -> impl Iterator<Item = (&'a Job, u64)> {
        jobs.iter().filter_map(move |(job, own)| {
            let is_possible = match job.kind {
                JobKind::Prune => !self.ledger.is_suspect(&job.target),
                JobKind::TestRestore => {
                    self.ledger.get(&Job { kind: JobKind::Vm, ..job.clone() }).good_s.is_some()
                }
                JobKind::Vm | JobKind::Cluster | JobKind::Verify => true,
            };
            let due_s = due_time(job.kind, &self.ledger.get(job), own, now_s);
            Some((job, due_s.filter(|_| is_possible)?))
        })
    }

    fn start_due(&mut self, cluster: &mut Cluster, cib: &Cib, jobs: &Jobs<'_>) -> Result<(), Failure> {
        // Read the records after the tasks, or a task that ends in between would be in neither.
        let mut tasks = cluster.tasks()?;
        let (status, now_s) = (cluster.running()?.brief_status()?, now());
        self.ledger.merge(&status);
        self.started
            .retain(|job, (record, at)| self.ledger.get(job) == *record && at.elapsed() < UNRECORDED_PAUSE);
        tasks.retain(|task| !task.state.is_ended());
        // After a long outage, a task halts so that a person can decide. A backup is always safe to go on with.
        let is_stale = |task: &&Task| {
            task.state == TaskState::Halted
                && task.result.as_ref().is_some_and(|why| why.cause == Some(FailureCause::Unavailable))
        };
        for task in tasks
            .iter()
            .filter(is_stale)
            .filter(|task| task.kind == TaskKind::TestRestore || job_of_task(task).is_some())
        {
            cluster.resume_task(task.id)?;
        }
        let has = |kind: TaskKind| tasks.iter().any(|task| task.kind == kind);
        let (is_testing, is_restoring) = (has(TaskKind::TestRestore), has(TaskKind::RestoreVm));
        let must_wait = |job: &Job| {
            is_testing && job.kind == JobKind::TestRestore
                || (is_testing || is_restoring) && job.kind.is_exclusive()
        };
        let due = self
            .times(jobs, now_s)
            .filter(|(job, due_s)| *due_s <= now_s && !must_wait(job) && !self.started.contains_key(job));
        let due = due.map(|(job, due_s)| candidate(job.clone(), due_s, &status)).collect();
        let open = tasks.iter().filter(|task| task.state != TaskState::Queued).filter_map(job_of_task);
        let (open, targets) = (open.map(|job| candidate(job, 0, &status)).collect(), targets(cib));
        let parallel = |name: &str| {
            targets.iter().find(|target| target.name == name).map_or(0, |target| target.parallel as usize)
        };
        for job in startable(due, open, &parallel) {
            let limit = jobs
                .get(&job)
                .into_iter()
                .flatten()
                .filter_map(|schedule| schedule.limit_bytes_per_second)
                .min();
            match submit(cluster, &job, limit) {
                Err(Failure::Task { cause: FailureCause::Conflict, .. }) => {}
                submitted => {
                    submitted?;
                    self.started.insert(job.clone(), (self.ledger.get(&job), Instant::now()));
                }
            }
        }
        Ok(())
    }
}

fn submit(cluster: &mut Cluster, job: &Job, limit_bytes_per_second: Option<u64>) -> Result<Task, Failure> {
    let (Job { kind, name, target }, on_conflict) = (job.clone(), OnConflict::Refuse);
    match kind {
        JobKind::Vm | JobKind::Cluster => {
            let vm = (kind == JobKind::Vm).then_some(name);
            cluster.submit(&BackUp { vm, target, limit_bytes_per_second, ..BackUp::default() }, on_conflict)
        }
        JobKind::Verify => cluster.submit(&VerifyBackups { target, read_data: false }, on_conflict),
        JobKind::Prune => cluster.submit(&PruneBackups { target }, on_conflict),
        JobKind::TestRestore => cluster.submit(&TestRestore::latest(&name, &target), on_conflict),
    }
}
