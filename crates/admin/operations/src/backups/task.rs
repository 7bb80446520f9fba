//! The tasks that make, verify and remove backups. `hafen_procedures::backup` has their logic.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use hafen_api::{NodeState, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_procedures::backup::{
    Action, Attempt, End, Facts, GiveUp, Job, JobKind, JobRecord, Placement, Reply, Run,
};
use hafen_vm_config::{format_mib, virtual_machine};
use hafen_vm_definition::VmDefinition;
use serde::{Deserialize, Serialize};

use super::ledger::update;
use super::{CLUSTER, CONFIGURATION_FILE, Ledger, named_target, refuse};
use crate::Failure;
use crate::hypervisor::{
    BackupErrorKind, BackupJob, BackupOrder, BackupProgress, BytesWritten, CancelBackupJob, Consistency,
    ListedBackup, Repository, RunBackupJob,
};
use crate::tasks::{FailureCause, Flow, Procedure, Progress, Subject, Task, TaskContext, TaskKind};
use crate::vms::{is_silent, settings_file};

/// The prefixes of subjects. No resource has a colon.
const OF_NAME: &str = "backup:";
const OF_TARGET: &str = "backup-target:";
const OF_SERIES: &str = "backup-series:";
/// How long one step follows a worker. Every step is written to the disks of all hosts.
const STEP_DURATION: Duration = Duration::from_secs(15);
const POLL_PAUSE: Duration = Duration::from_millis(300);
/// Pause before another attempt, in which the status catches up with what has interrupted the last one.
const RETRY_PAUSE: Duration = Duration::from_secs(3);
const LOCKED_PAUSE: Duration = Duration::from_secs(15);
const ABORT_TRIES: usize = 10;

/// Whether a task's subject is one of these, and not a resource.
#[must_use]
pub fn is_subject(name: &str) -> bool {
    [OF_NAME, OF_TARGET, OF_SERIES].iter().any(|prefix| name.starts_with(prefix))
}

/// Returns the subject by which tasks run one after the other.
pub(crate) fn series_subject(name: &str) -> Subject {
    Subject::Resource(format!("{OF_SERIES}{name}"))
}

pub(super) fn job_of_task(task: &Task) -> Option<Job> {
    let named = |prefix: &str| {
        task.subjects.iter().find_map(|subject| match subject {
            Subject::Resource(name) | Subject::Shared(name) => name.strip_prefix(prefix),
            _ => None,
        })
    };
    let (kind, name) = match (task.kind, named(OF_NAME)) {
        (TaskKind::Backup, Some(CLUSTER)) => (JobKind::Cluster, ""),
        (TaskKind::Backup, Some(vm)) => (JobKind::Vm, vm),
        (TaskKind::VerifyBackups, _) => (JobKind::Verify, ""),
        (TaskKind::PruneBackups, _) => (JobKind::Prune, ""),
        _ => return None,
    };
    Some(Job::new(kind, name, named(OF_TARGET)?))
}

pub(super) fn definition_of(cib: &Cib, vm: &str) -> Result<VmDefinition, Failure> {
    virtual_machine(cib, vm).ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))?;
    let missing = || {
        Err(format!(
            "the cluster does not hold the definition of {vm}, so it cannot back it up. See `hafen vm import --help`"
        ))
    };
    VmDefinition::stored(cib, vm).unwrap_or_else(missing).or_else(refuse)
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobState {
    run: Run,
    /// The backups that a prune removes, once they are chosen.
    expired: Option<Vec<String>>,
}

/// A job during one step.
struct Work {
    job: Job,
    repository: Repository,
    order: BackupJob,
    /// The VM's definition, and whether the VM should run.
    vm: Option<(VmDefinition, bool)>,
}

fn token(context: &TaskContext, attempt: &Attempt) -> String {
    format!("{}-{}", context.id(), attempt.number)
}

/// Ends a worker. One on a silent host ends by itself, since nobody polls it.
fn abort(context: &mut TaskContext, attempt: &Attempt) {
    let call = CancelBackupJob { token: token(context, attempt) };
    for _ in 0..ABORT_TRIES {
        if !matches!(context.root().call(&attempt.placement.host, &call), Ok(false)) {
            return;
        }
        std::thread::sleep(POLL_PAUSE);
    }
}

pub(super) fn progress(
    job: &Job,
    host: &str,
    BytesWritten { done, total, per_second }: BytesWritten,
) -> Progress {
    // restic reads ahead of its upload, whose progress is not known. Under a limit, that takes much longer.
    let is_reading = done < total;
    let step = match job.kind {
        JobKind::Verify => "Verifying".to_owned(),
        JobKind::Prune => "Removing old backups".to_owned(),
        _ if done > 0 && !is_reading => format!("Sending the remaining data to {}", job.target),
        _ => "Backing up".to_owned(),
    };
    let known = |number: u64| is_reading.then_some(number);
    Progress {
        step,
        target: Some(host.to_owned()),
        done: known(done),
        total: known(total),
        is_bytes: true,
        rate_per_second: known(per_second),
        seconds_left: (is_reading && per_second > 0).then(|| (total - done).div_ceil(per_second)),
    }
}

/// Returns the result of a verification that has found no damage.
pub(super) fn verified(target: &str, has_read_data: bool) -> String {
    if has_read_data {
        return format!("The structure and the data of {target} have no errors");
    }
    format!(
        "The structure of {target} has no errors. Its data was not read: to check that too, run `hafen backup verify --read-data --target {target}`"
    )
}

/// Describes what keeps a job from beginning, to follow "Waiting for".
fn obstacle(status: &StatusReport, vm: &str, has_disk_job: bool) -> String {
    match status.resources.iter().find(|one| one.id == vm) {
        None => "a host to run it".to_owned(),
        Some(_) if has_disk_job => format!("the task that changes the disks of {vm}"),
        Some(report) if report.migrates_to.is_some() => format!("{vm} to finish migrating"),
        Some(_) => format!("the cluster to finish starting, stopping or moving {vm}"),
    }
}

impl Work {
    /// Returns where the job must run now. An attempt stays where it is for as long as that is right.
    fn placement(
        &self,
        status: &StatusReport,
        present: Option<&Placement>,
        context: &mut TaskContext,
    ) -> Result<Option<Placement>, Failure> {
        let member = |name: &str| status.hosts.iter().find(|host| host.name == name && host.is_member());
        let idle = present
            .map(|present| (!present.is_running && member(&present.host).is_some()).then(|| present.clone()));
        let Some((definition, should_run)) = &self.vm else {
            return Ok(
                idle.unwrap_or_else(|| Some(Placement { host: status.host.clone(), is_running: false }))
            );
        };
        let report = status.resources.iter().find(|one| one.id == self.job.name && one.migrates_to.is_none());
        let Some(report) = report.filter(|_| definition.chain.job.is_none()) else { return Ok(None) };
        // Begin nothing that a planned start, stop or drain would have to abort.
        let is_at_rest = present.is_some() || status.waiting_for.is_none();
        Ok(match (&report.state, report.hosts.as_slice(), idle) {
            (ResourceState::Running, [host], _) => member(host)
                .filter(|host| is_at_rest || *should_run && host.state == NodeState::Online)
                .map(|host| Placement { host: host.name.clone(), is_running: true }),
            (ResourceState::Stopped | ResourceState::Failed, [], Some(idle)) => idle,
            (ResourceState::Stopped | ResourceState::Failed, [], None) if is_at_rest || !*should_run => {
                match context.root().host_with_disks(&self.job.name, definition) {
                    Err(failure) if is_silent(&failure) => None,
                    host => Some(Placement { host: host?, is_running: false }),
                }
            }
            _ => None,
        })
    }

    fn send(&self, attempt: &Attempt, action: Action, context: &mut TaskContext) -> Result<Reply, Failure> {
        let (host, target) = (&attempt.placement.host, &self.job.target);
        if action == Action::Abort {
            context.log(format!("The work on {host} was interrupted"));
            abort(context, attempt);
            return Ok(Reply::Interrupted);
        }
        let mut job = self.order.clone();
        if let BackupJob::Create(order) = &mut job {
            order.is_running = attempt.placement.is_running;
        }
        let call = RunBackupJob { token: token(context, attempt), repository: self.repository.clone(), job };
        Ok(match context.root().call(host, &call) {
            Ok(BackupProgress::Running(written)) => {
                context.progress(progress(&self.job, host, written));
                Reply::Running
            }
            Ok(BackupProgress::Done(backup)) => {
                backup.iter().for_each(|backup| context.set_output(backup));
                Reply::Succeeded(self.summary(backup.as_ref()))
            }
            Ok(BackupProgress::Failed(error)) => {
                context.log(format!("{host}: {error}"));
                if error.kind == BackupErrorKind::Damaged && self.job.kind == JobKind::Verify {
                    update(context, &self.job, JobRecord::damaged)?;
                }
                match error.kind {
                    BackupErrorKind::Interrupted | BackupErrorKind::Cancelled => Reply::Interrupted,
                    BackupErrorKind::Locked => Reply::Locked,
                    BackupErrorKind::Denied if self.job.kind == JobKind::Prune => Reply::Failed(format!(
                        "{error}. If the hosts must not delete, run `hafen backup target set {target} --append-only`"
                    )),
                    _ => Reply::Failed(format!("{host}: {error}")),
                }
            }
            Err(failure) if is_silent(&failure) => Reply::Silent,
            Err(failure) => return Err(failure),
        })
    }

    fn summary(&self, backup: Option<&ListedBackup>) -> String {
        let Job { name, target, .. } = &self.job;
        match (&self.order, backup) {
            (BackupJob::Forget { backups, .. }, _) => {
                format!("Backups removed from {target}: {}", backups.len())
            }
            (order, None) => verified(target, matches!(order, BackupJob::Verify { reads_data: true })),
            (_, Some(backup)) if self.vm.is_none() => {
                format!("Backed up the configuration to {target} as {}", backup.id)
            }
            (_, Some(backup)) => {
                let [all, read, added] = [backup.bytes, backup.read_bytes, backup.added_bytes]
                    .map(|bytes| format_mib(bytes.div_ceil(1 << 20)));
                let note = if backup.consistency == Consistency::Crash {
                    ". The guest's file systems were not frozen"
                } else {
                    ""
                };
                format!(
                    "Backed up {name} to {target} as {}: read {read} of {all}, stored {added}{note}",
                    backup.id
                )
            }
        }
    }

    /// Runs the steps until the state changes.
    fn advance(&self, run: &mut Run, context: &mut TaskContext) -> Result<Flow, Failure> {
        let (began, before) = (Instant::now(), run.clone());
        loop {
            let asked = Instant::now();
            let status = context.root().running()?.brief_status()?;
            let placement =
                self.placement(&status, run.attempt().map(|attempt| &attempt.placement), context)?;
            let facts = Facts { now_ms: context.now_ms(), placement };
            run.step(&facts, |attempt, action| self.send(attempt, action, context))?;
            if run.attempt().is_none() && run.end().is_none() {
                let has_disk_job = self.vm.as_ref().is_some_and(|(vm, _)| vm.chain.job.is_some());
                let (awaited, pause) = match run.is_locked_out() {
                    true => (format!("another job to release {}", self.job.target), LOCKED_PAUSE),
                    false => (obstacle(&status, &self.job.name, has_disk_job), RETRY_PAUSE),
                };
                context.progress(Progress { step: format!("Waiting for {awaited}"), ..Progress::default() });
                return Ok(Flow::Wait(pause));
            }
            if *run != before || began.elapsed() > STEP_DURATION || context.is_cancelled() {
                return Ok(Flow::Continue);
            }
            // A host holds its reply back while the job runs, so this only slows down calls that fail at once.
            std::thread::sleep(POLL_PAUSE.saturating_sub(asked.elapsed()));
        }
    }
}

/// Runs one step of a job. `order` gets the configuration and the mark of this cluster's backups.
fn step(
    job: Job,
    run: &mut Run,
    context: &mut TaskContext,
    order: impl FnOnce(&Cib, String) -> BackupJob,
) -> Result<Flow, Failure> {
    let Job { name, target, .. } = &job;
    let message = match run.end() {
        Some(End::Succeeded { began_ms, message }) => {
            update(context, &job, |record, now_s| record.succeeded(began_ms / 1000, now_s))?;
            return Ok(Flow::Done(message.clone()));
        }
        Some(End::Failed(message)) => message.clone(),
        Some(End::GaveUp(GiveUp::NoPlacement)) => format!(
            "{name} is neither running nor stopped, or its disks are being changed. See `hafen status`"
        ),
        Some(End::GaveUp(GiveUp::Interrupted)) => {
            format!("the work was interrupted again and again. See `hafen task show {}`", context.id())
        }
        Some(End::GaveUp(GiveUp::Locked)) => {
            format!("another program has locked {target} for hours. Check what else uses its repository")
        }
        None => {
            let (cib, cluster) =
                (context.root().cib(false)?, context.root().running()?.brief_status()?.cluster);
            let (target, should_run) = (
                named_target(&cib, Some(target))?,
                virtual_machine(&cib, name).is_some_and(|vm| vm.should_run),
            );
            let vm = (job.kind == JobKind::Vm)
                .then(|| definition_of(&cib, name))
                .transpose()?
                .map(|vm| (vm, should_run));
            let mut order = order(&cib, target.mark(&cluster));
            if let BackupJob::Create(order) = &mut order {
                order.ignores_agent = run.ignores_agent();
            }
            let work = Work { repository: target.repository(), order, vm, job };
            return work.advance(run, context);
        }
    };
    Err(Failure::Task { cause: FailureCause::Unavailable, message })
}

fn undo(job: &Job, run: &Run, context: &mut TaskContext) -> Result<Flow, Failure> {
    run.attempt().into_iter().for_each(|attempt| abort(context, attempt));
    let failure = context.failure().cloned();
    update(context, job, |record, now_s| match (failure, run.end()) {
        (_, Some(End::Succeeded { began_ms, .. })) => record.succeeded(began_ms / 1000, now_s),
        (Some(failure), _) => record.failed(&failure.message, now_s),
        (None, _) => record.cancelled(now_s),
    })?;
    Ok(Flow::Done(String::new()))
}

/// Backs up a VM, or the cluster's configuration. It holds neither the VM nor a host, so no other task waits for it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BackUp {
    /// `None` for the configuration.
    pub vm: Option<String>,
    pub target: String,
    pub is_full: bool,
    pub limit_bytes_per_second: Option<u64>,
    /// Whether it waits for the earlier backups to its target that have this too.
    pub is_in_series: bool,
}

impl BackUp {
    fn job(&self) -> Job {
        let kind = if self.vm.is_some() { JobKind::Vm } else { JobKind::Cluster };
        Job::new(kind, self.vm.as_deref().unwrap_or_default(), &self.target)
    }

    fn order(&self, cib: &Cib, owner: String) -> BackupJob {
        let vm = self.vm.as_deref();
        let file =
            vm.map_or_else(|| (CONFIGURATION_FILE.to_owned(), cib.to_xml()), |vm| settings_file(cib, vm));
        BackupJob::Create(BackupOrder {
            name: vm.unwrap_or(CLUSTER).to_owned(),
            owner,
            definition: vm.and_then(|vm| definition_of(cib, vm).ok()).map(|definition| definition.text),
            is_running: false,
            ignores_agent: false,
            files: [file].into(),
            is_full: self.is_full,
            limit_bytes_per_second: self.limit_bytes_per_second,
        })
    }
}

impl Procedure for BackUp {
    const KIND: TaskKind = TaskKind::Backup;
    type State = JobState;

    fn title(&self) -> String {
        format!("Back up {} to {}", self.vm.as_deref().unwrap_or("the configuration"), self.target)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        let (name, target) = (self.vm.as_deref().unwrap_or(CLUSTER), &self.target);
        let own =
            [Subject::Resource(format!("{OF_NAME}{name}")), Subject::Shared(format!("{OF_TARGET}{target}"))];
        let series = self.is_in_series.then(|| series_subject(target));
        own.into_iter().chain(self.vm.clone().map(Subject::Shared)).chain(series).collect()
    }

    fn step(&self, state: &mut JobState, context: &mut TaskContext) -> Result<Flow, Failure> {
        step(self.job(), &mut state.run, context, |cib, owner| self.order(cib, owner))
    }

    fn undo(&self, state: &mut JobState, context: &mut TaskContext) -> Result<Flow, Failure> {
        undo(&self.job(), &state.run, context)
    }
}

/// Checks a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyBackups {
    pub target: String,
    /// Whether to read all data, and not only the structure.
    pub read_data: bool,
}

impl Procedure for VerifyBackups {
    const KIND: TaskKind = TaskKind::VerifyBackups;
    type State = JobState;

    fn title(&self) -> String {
        format!("Verify the backups on {}", self.target)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        BTreeSet::from([Subject::Resource(format!("{OF_TARGET}{}", self.target))])
    }

    fn step(&self, state: &mut JobState, context: &mut TaskContext) -> Result<Flow, Failure> {
        // Only reading the data can show that damage which it has found is repaired.
        let is_suspect = Ledger::of(&context.root().running()?.brief_status()?).is_suspect(&self.target);
        let order = BackupJob::Verify { reads_data: self.read_data || is_suspect };
        step(Job::new(JobKind::Verify, "", &self.target), &mut state.run, context, |_, _| order)
    }

    fn undo(&self, state: &mut JobState, context: &mut TaskContext) -> Result<Flow, Failure> {
        undo(&Job::new(JobKind::Verify, "", &self.target), &state.run, context)
    }
}

/// Removes the backups that no retention keeps, and frees their space.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PruneBackups {
    pub target: String,
}

impl Procedure for PruneBackups {
    const KIND: TaskKind = TaskKind::PruneBackups;
    type State = JobState;

    fn title(&self) -> String {
        format!("Remove old backups from {}", self.target)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        BTreeSet::from([Subject::Resource(format!("{OF_TARGET}{}", self.target))])
    }

    fn step(&self, state: &mut JobState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let name = &self.target;
        if let Some(backups) = state.expired.clone() {
            let order = BackupJob::Forget { backups, prunes: true };
            return step(Job::new(JobKind::Prune, "", name), &mut state.run, context, |_, _| order);
        }
        let target = named_target(&context.root().cib(false)?, Some(name))?;
        if target.is_append_only {
            return Ok(Flow::Done(format!("{name} is append-only, so nothing was removed")));
        }
        if Ledger::of(&context.root().running()?.brief_status()?).is_suspect(name) {
            return refuse(format!(
                "the last verification of {name} has found damage, so nothing was removed. After the repair, run `hafen backup verify --target {name}`"
            ));
        }
        state.expired =
            Some(context.root().expired_backups(&target)?.into_iter().map(|backup| backup.id).collect());
        Ok(Flow::Continue)
    }

    fn undo(&self, state: &mut JobState, context: &mut TaskContext) -> Result<Flow, Failure> {
        undo(&Job::new(JobKind::Prune, "", &self.target), &state.run, context)
    }
}
