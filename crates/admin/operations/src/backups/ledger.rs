//! The results of backup jobs.
//!
//! In the configuration, each night would bury the history of changes, and an undo would forget a backup. So each record is a
//! transient attribute of some host. Every daemon keeps all records in a file, and publishes again what a lost host had.

use std::collections::BTreeMap;

use hafen_api::{AttributeMode, Request, StatusReport};
use hafen_procedures::backup::{Job, JobKind, JobRecord};
use serde::{Deserialize, Serialize};

use crate::tasks::TaskContext;
use crate::{Cluster, Failure};

/// The name of a record's attribute is this, the job's kind, its target and its VM.
pub const ATTRIBUTE_PREFIX: &str = "#hafen-backup:";

/// The coordinator's list of the overdue jobs. It serves the metrics, whose reader need not have the configuration.
pub(super) const OVERDUE: &str = "#hafen-backups-overdue";

/// Records by the names of their attributes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger(pub(super) BTreeMap<String, JobRecord>);

pub(super) fn attribute(job: &Job) -> String {
    format!("{ATTRIBUTE_PREFIX}{}:{}:{}", job.kind.as_str(), job.target, job.name)
}

pub(super) fn job_of(attribute: &str) -> Option<Job> {
    let mut parts = attribute.strip_prefix(ATTRIBUTE_PREFIX)?.splitn(3, ':');
    let (kind, target, name) = (parts.next()?, parts.next()?, parts.next()?);
    Some(Job::new(JobKind::ALL.into_iter().find(|known| known.as_str() == kind)?, name, target))
}

/// Returns every published record, with its host and its attribute.
pub(super) fn published(status: &StatusReport) -> impl Iterator<Item = (&str, &String, JobRecord)> {
    status.hosts.iter().flat_map(|host| {
        let own = host.attributes.iter().filter(|(name, _)| job_of(name).is_some());
        own.filter_map(|(name, value)| Some((host.name.as_str(), name, serde_json::from_str(value).ok()?)))
    })
}

/// Returns the overdue jobs, as the coordinator has last found them.
#[must_use]
pub fn overdue_jobs(status: &StatusReport) -> Vec<Job> {
    let coordinator = status.hosts.iter().find(|host| Some(&host.name) == status.coordinator.as_ref());
    let list = coordinator.and_then(|host| host.attributes.get(OVERDUE));
    list.into_iter().flat_map(|list| list.split(' ')).filter_map(job_of).collect()
}

impl Ledger {
    #[must_use]
    pub fn of(status: &StatusReport) -> Self {
        let mut ledger = Self::default();
        ledger.merge(status);
        ledger
    }

    pub fn into_records(self) -> impl Iterator<Item = (Job, JobRecord)> {
        self.0.into_iter().filter_map(|(name, record)| Some((job_of(&name)?, record)))
    }

    pub(super) fn merge(&mut self, status: &StatusReport) {
        for (_, name, record) in published(status) {
            let own = self.0.entry(name.clone()).or_default();
            *own = std::mem::take(own).merged(record);
        }
    }

    pub(super) fn get(&self, job: &Job) -> JobRecord {
        self.0.get(&attribute(job)).cloned().unwrap_or_default()
    }

    /// Whether a target's last verification has found damage. Nothing is removed from it then: only old backups may be left intact.
    pub(super) fn is_suspect(&self, target: &str) -> bool {
        self.get(&Job::new(JobKind::Verify, "", target)).is_damaged
    }
}

impl Cluster {
    /// Sets a record's attribute on the daemon's host, or with `None` deletes it.
    pub(super) fn publish_record(&mut self, name: &str, record: Option<&JobRecord>) -> Result<(), Failure> {
        let value = record
            .map(serde_json::to_string)
            .transpose()
            .map_err(|error| Failure::Unreadable(error.to_string()))?;
        self.publish(name, value)
    }

    pub(super) fn publish(&mut self, name: &str, value: Option<String>) -> Result<(), Failure> {
        let (name, mode) = (name.to_owned(), AttributeMode::Value);
        self.running()?.done(Request::SetAttribute { host: None, name, value, dampen_ms: None, mode })?;
        Ok(())
    }
}

/// Changes a job's record. `change` also gets the time.
pub(super) fn update(
    context: &mut TaskContext,
    job: &Job,
    change: impl FnOnce(JobRecord, u64) -> JobRecord,
) -> Result<(), Failure> {
    let old = Ledger::of(&context.root().running()?.brief_status()?).get(job);
    let new = change(old, context.now_ms() / 1000);
    context.root().publish_record(&attribute(job), Some(&new))
}

/// Gives a restored VM the record of its backup back. The record was dropped when the VM was deleted.
pub(crate) fn record_restored(
    context: &mut TaskContext,
    vm: &str,
    target: &str,
    time_s: u64,
) -> Result<(), Failure> {
    update(context, &Job::new(JobKind::Vm, vm, target), |record, now_s| match record.good_s {
        Some(_) => record,
        None => record.succeeded(time_s, now_s),
    })
}

/// Records the result of a job. A task calls it before it ends, or the job would be started again.
pub fn record_result(
    context: &mut TaskContext,
    kind: JobKind,
    vm: &str,
    target: &str,
    result: Result<(), &str>,
) -> Result<(), Failure> {
    update(context, &Job::new(kind, vm, target), |record, now_s| match result {
        Ok(()) => record.succeeded(now_s, now_s),
        Err(message) => record.failed(message, now_s),
    })
}
