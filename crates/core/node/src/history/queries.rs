//! Reads a resource's state and its last failure from its history.

use hafen_operation_name::OperationName;
use hafen_protocol::CopyOnChange;
use hafen_protocol::message::{OperationRecord, ResourceHistory};

use super::{RC_DEGRADED, RC_DEGRADED_PROMOTED, RC_NOT_RUNNING, RC_PROMOTED, STATUS_DONE};

/// Whether the agent has ended with an exit status that stands for a running resource.
fn found_running(record: &OperationRecord) -> bool {
    record.op_status == STATUS_DONE
        && matches!(record.rc, 0 | RC_PROMOTED | RC_DEGRADED | RC_DEGRADED_PROMOTED)
}

/// Whether the history shows the resource as active. This is for display. What a host may be running is in its claims.
#[must_use]
pub fn is_active(history: &CopyOnChange<ResourceHistory>) -> bool {
    let mut records: Vec<&OperationRecord> = history.operations.values().collect();
    records.sort_by_key(|record| (record.call_id, record.last_rc_change));
    let mut active = false;
    for record in records {
        active = match (&record.task, record.op_status, record.rc) {
            (_, STATUS_DONE, RC_NOT_RUNNING) => false,
            (OperationName::Stop | OperationName::MigrateTo, STATUS_DONE, 0) => false,
            _ if found_running(record) => true,
            // A failed start, stop, migration, promote or demote may have left the resource active.
            (
                OperationName::Start | OperationName::Stop | OperationName::Promote | OperationName::Demote,
                ..,
            ) => true,
            (OperationName::MigrateTo | OperationName::MigrateFrom, ..) => true,
            _ => active,
        };
    }
    active
}

/// Returns the target of a failed `migrate_to` that is the latest operation.
pub(crate) fn failed_departure(history: &ResourceHistory) -> Option<&str> {
    let last = history.operations.values().max_by_key(|record| record.call_id)?;
    let has_failed = last.task == OperationName::MigrateTo && (last.op_status, last.rc) != (STATUS_DONE, 0);
    last.migration.as_ref().filter(|_| has_failed).map(|(_, target)| target.as_str())
}

/// Whether the resource is active, and has not failed since it was last started.
pub(crate) fn is_healthy(history: &CopyOnChange<ResourceHistory>) -> bool {
    let has_recovered = |failure: &OperationRecord| {
        history.operations.values().any(|record| {
            let is_up = matches!(
                record.task,
                OperationName::Start | OperationName::Promote | OperationName::MigrateFrom
            );
            is_up && (record.rc, record.op_status) == (0, STATUS_DONE) && record.call_id > failure.call_id
        })
    };
    is_active(history) && reported_failure(history).is_none_or(has_recovered)
}

/// Returns since when the resource has run on the host, in seconds since the Unix epoch. `None` unless an agent has reported it
/// running and no one-time operation is pending. Unlike `is_active`, this needs positive evidence.
#[must_use]
pub fn runs_since(history: &ResourceHistory) -> Option<u64> {
    if history.pending.values().any(|order| order.interval_ms == 0) {
        return None;
    }
    let mut records: Vec<&OperationRecord> = history.operations.values().collect();
    records.sort_by_key(|record| (record.call_id, record.last_rc_change));
    let mut since = None;
    for record in records {
        since = match (&record.task, record.op_status, record.rc) {
            (_, STATUS_DONE, RC_NOT_RUNNING) => None,
            (OperationName::Monitor | OperationName::Start | OperationName::MigrateFrom, ..)
                if found_running(record) =>
            {
                since.or(Some(record.last_rc_change))
            }
            (
                OperationName::Monitor
                | OperationName::Promote
                | OperationName::Demote
                | OperationName::ReportedFailure,
                ..,
            ) => since,
            _ => None,
        };
    }
    since
}

/// Whether a recurring monitor has failed, and no agent has reported the resource running since. Only the last failure is on
/// record, so the one before may have found the resource stopped.
pub(crate) fn is_in_doubt(history: &ResourceHistory) -> bool {
    let failure = last_failure(history).filter(|failure| failure.interval_ms > 0 && !found_running(failure));
    failure.is_some_and(|failure| {
        // A recurring operation keeps its call ID, so only the time orders its results.
        let is_later = |record: &OperationRecord| {
            record.last_rc_change > failure.last_rc_change
                || record.interval_ms == 0 && record.call_id > failure.call_id
        };
        !history.operations.values().any(|record| found_running(record) && is_later(record))
    })
}

/// The failure on record, if any.
#[must_use]
pub fn last_failure(history: &ResourceHistory) -> Option<&OperationRecord> {
    history.operations.iter().find(|(id, _)| id.ends_with("_last_failure_0")).map(|(_, record)| record)
}

/// Returns the recorded failure that users see. A probe that found an unexpected but valid state is not shown.
#[must_use]
pub fn reported_failure(history: &ResourceHistory) -> Option<&OperationRecord> {
    last_failure(history).filter(|record| {
        let is_probe = record.task == OperationName::Monitor && record.interval_ms == 0;
        let found_stopped = (record.op_status, record.rc) == (STATUS_DONE, RC_NOT_RUNNING);
        !(is_probe && (found_stopped || found_running(record)))
    })
}

/// Whether a failure is on record: of one operation (`TASK_MS`), or of any.
pub(crate) fn failed_operation(history: &CopyOnChange<ResourceHistory>, operation: Option<&str>) -> bool {
    reported_failure(history).is_some_and(|record| {
        operation.is_none_or(|operation| operation == format!("{}_{}", record.task, record.interval_ms))
    })
}
