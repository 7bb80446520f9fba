//! The metrics of backups.

use hafen_api::StatusReport;
use hafen_operations::backups::{Job, Ledger, overdue_jobs};

use super::catalog as metric;
use super::page::Page;

fn labels(job: &Job) -> [&str; 3] {
    [job.kind.as_str(), &job.name, &job.target]
}

pub(super) fn write(page: &mut Page, status: &StatusReport) {
    let (all, overdue): (Vec<_>, _) = (Ledger::of(status).into_records().collect(), overdue_jobs(status));
    page.family(
        &metric::BACKUP_SUCCESS,
        all.iter().filter_map(|(job, record)| Some((labels(job), record.good_s? as f64))),
    );
    let failures =
        all.iter().filter_map(|(job, record)| Some((labels(job), record.failure.as_ref()?.at_s as f64)));
    page.family(&metric::BACKUP_FAILURE, failures);
    page.family(&metric::BACKUP_OVERDUE, overdue.iter().map(|job| (labels(job), 1.0)));
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Adds a backup that has failed since its last success, and is overdue.
    pub(in crate::metrics) fn add_backup(status: &mut StatusReport) {
        let (name, record) = ("#hafen-backup:vm:nas:web", r#"{"good_s":7,"failure":{"at_s":8}}"#);
        status.coordinator = Some(status.hosts[0].name.clone());
        status.hosts[0].attributes.insert(name.into(), record.into());
        status.hosts[0].attributes.insert("#hafen-backups-overdue".into(), name.into());
    }
}
