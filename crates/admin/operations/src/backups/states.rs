//! The jobs that the schedules call for, and the state of each.

use std::collections::BTreeMap;

use hafen_api::StatusReport;
use hafen_cib::Cib;
use hafen_procedures::backup::{Job, JobFailure, JobKind, JobRecord};
use hafen_vm_config::{VmAgent, virtual_machine};
use serde::Serialize;

use super::config::{TARGET, entries};
use super::ledger::job_of;
use super::{BackupSchedule, Ledger, is_configured, schedules, targets};

const PRUNE_INTERVAL_S: u64 = 86_400;
/// How long the failure of a job without a schedule is shown. Nothing retries it.
const UNSCHEDULED_FAILURE_S: u64 = 3 * 86_400;

/// The state of a recurring job. Times are in seconds since the Unix epoch. docs/reference/json.md describes the fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BackupState {
    pub kind: JobKind,
    /// The VM. Empty for the kinds that have none.
    pub name: String,
    pub target: String,
    pub schedules: Vec<String>,
    pub last_good_s: Option<u64>,
    pub next_s: Option<u64>,
    pub is_overdue: bool,
    pub failure: Option<JobFailure>,
}

/// Returns the jobs of the enabled schedules. Schedules with the same VM and target share one job.
pub(super) fn scheduled_jobs<'s>(
    cib: &Cib,
    all: &'s [BackupSchedule],
) -> BTreeMap<Job, Vec<&'s BackupSchedule>> {
    let (targets, mut jobs) = (targets(cib), BTreeMap::<Job, Vec<&BackupSchedule>>::new());
    for schedule in all.iter().filter(|schedule| schedule.is_enabled) {
        let Some(target) = targets.iter().find(|target| target.name == schedule.target) else { continue };
        let mut add = |is_wanted: bool, kind, name: &str| {
            if is_wanted {
                jobs.entry(Job::new(kind, name, &target.name)).or_default().push(schedule);
            }
        };
        add(true, JobKind::Cluster, "");
        add(!target.is_append_only, JobKind::Prune, "");
        add(schedule.verify_every_s.is_some(), JobKind::Verify, "");
        for vm in schedule.selected(cib) {
            add(true, JobKind::Vm, &vm);
            let can_test = || {
                virtual_machine(cib, &vm)
                    .is_some_and(|vm| !matches!(vm.agent, VmAgent::HafenXen | VmAgent::Xen))
            };
            add(schedule.test_restore_every_s.is_some() && can_test(), JobKind::TestRestore, &vm);
        }
    }
    jobs
}

/// Returns a job's first scheduled time after `after_s`.
fn next_time(kind: JobKind, schedules: &[&BackupSchedule], after_s: u64) -> Option<u64> {
    let next = |schedule: &&BackupSchedule| match kind {
        JobKind::Vm | JobKind::Cluster => schedule.next_run(after_s),
        JobKind::Prune => after_s.checked_add(PRUNE_INTERVAL_S),
        JobKind::Verify => after_s.checked_add(schedule.verify_every_s?),
        JobKind::TestRestore => after_s.checked_add(schedule.test_restore_every_s?),
    };
    schedules.iter().filter_map(next).min()
}

/// A failed test restore and a damaged repository are not retried early: both read all data, and would fail again.
pub(super) fn due_time(
    kind: JobKind,
    record: &JobRecord,
    schedules: &[&BackupSchedule],
    now_s: u64,
) -> Option<u64> {
    let retries = kind != JobKind::TestRestore && !record.is_damaged;
    record.due_s(now_s, retries, &|after_s| next_time(kind, schedules, after_s))
}

pub(super) fn is_overdue(
    kind: JobKind,
    record: &JobRecord,
    schedules: &[&BackupSchedule],
    now_s: u64,
) -> bool {
    matches!(kind, JobKind::Vm | JobKind::Cluster)
        && record.is_overdue(now_s, &|after_s| next_time(kind, schedules, after_s))
}

/// Whether the cluster still has a job's target and VM.
pub(super) fn exists(cib: &Cib, job: &Job) -> bool {
    (job.name.is_empty() || cib.resource(&job.name).is_some())
        && entries(cib, TARGET).iter().any(|(name, _)| *name == job.target)
}

/// Returns the state of each job that has a schedule or a result.
#[must_use]
pub fn backup_states(cib: &Cib, status: &StatusReport, now_s: u64) -> Vec<BackupState> {
    if !is_configured(cib) {
        return Vec::new();
    }
    let (all, ledger) = (schedules(cib), Ledger::of(status));
    let mut jobs = scheduled_jobs(cib, &all);
    for job in ledger.0.keys().filter_map(|name| job_of(name)).filter(|job| exists(cib, job)) {
        jobs.entry(job).or_default();
    }
    let state = |(job, own): (Job, Vec<&BackupSchedule>)| {
        let (record, kind) = (ledger.get(&job), job.kind);
        let is_current = |failure: &JobFailure| {
            !own.is_empty() || record.is_damaged || now_s < failure.at_s.saturating_add(UNSCHEDULED_FAILURE_S)
        };
        BackupState {
            kind,
            name: job.name,
            target: job.target,
            schedules: own.iter().map(|schedule| schedule.name.clone()).collect(),
            last_good_s: record.good_s,
            next_s: due_time(kind, &record, &own, now_s).filter(|_| !own.is_empty()),
            is_overdue: is_overdue(kind, &record, &own, now_s),
            failure: record.failure.clone().filter(is_current),
        }
    };
    jobs.into_iter().map(state).collect()
}

/// Returns the time of a VM's newest good backup on any target.
#[must_use]
pub fn last_good_backup(states: &[BackupState], vm: &str) -> Option<u64> {
    states
        .iter()
        .filter(|state| state.kind == JobKind::Vm && state.name == vm)
        .filter_map(|state| state.last_good_s)
        .max()
}
