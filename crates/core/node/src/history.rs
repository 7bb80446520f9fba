//! The operation history in Pacemaker's format: `R_last_0`, `R_last_failure_0`, `R_monitor_MS`, `R_migrate_to_0`, and the fail
//! counts.
//!
//! The scheduler derives each resource's state from these records. All members record the same results in the same order, and
//! must get the same history. So nothing here reads a clock: times come from the results.

mod digest;
mod failures;
mod queries;
mod remote;
#[cfg(test)]
mod tests;

use hafen_operation_name::OperationName;
use hafen_protocol::CopyOnChange;
use hafen_protocol::message::{Execute, HostStatus, OperationRecord, OperationResult, ResourceHistory};

pub use digest::{operation_digest, restart_digest};
use failures::{count_failure, raise_count};
pub(crate) use queries::{failed_departure, failed_operation, is_healthy, is_in_doubt};
pub use queries::{is_active, last_failure, reported_failure, runs_since};
pub(crate) use remote::{inherited, went_unanswered};

/// Pacemaker's `op-status` values that matter here.
pub(crate) const STATUS_DONE: i32 = 0;
pub(crate) const STATUS_CANCELLED: i32 = 1;
/// The exit status for a resource that is not active.
pub(crate) const RC_NOT_RUNNING: i32 = 7;
pub(crate) const RC_PROMOTED: i32 = 8;
/// Active, but about to fail. It is shown as a failure, but not counted.
pub(crate) const RC_DEGRADED: i32 = 190;
pub(crate) const RC_DEGRADED_PROMOTED: i32 = 191;
/// The exit status for a generic error.
const RC_ERROR: i32 = 1;

/// The effect of a result on the history.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HistoryEffect {
    /// Whether the history changed. A result whose order is not on record, or a repeated result of a recurring operation, changes
    /// nothing.
    pub changed: bool,
    /// Whether the result was recorded as a failure.
    pub failed: bool,
    /// Name of the fail count attribute that was raised, if any.
    pub counted: Option<String>,
}

/// Records that an operation was ordered.
pub fn record_pending(status: &mut HostStatus, order: &Execute) {
    if let Some(status) = status.of_order(order).filter(|_| is_recorded(&order.task)) {
        history_of(status, order).pending.insert(order.operation_key.clone(), order.clone());
    }
}

/// Records on the target of a migration that the resource may be there from now on.
pub fn record_arriving(status: &mut HostStatus, order: &Execute) {
    status.arriving.insert(order.resource.clone(), order.clone());
    status.claims.expect(&order.resource);
}

/// Records that a migration failed and left the resource as it was. Its recurring operations ended when it began.
pub(crate) fn record_stay(status: &mut HostStatus, order: &Execute) {
    let history = history_of(status, order);
    forget_watches(history);
    failures::forget_degraded(history);
    drop_pending(status, order);
}

/// Records that an order never began.
pub(crate) fn withdraw(status: &mut HostStatus, order: &Execute) {
    drop_pending(status, order);
    if let Some(status) = status.of_order(order) {
        status.claims.withdraw(order);
    }
}

/// Records an order that may have begun, although this member has not admitted it.
pub(crate) fn assume(status: &mut HostStatus, order: &Execute) {
    record_pending(status, order);
    if let Some(status) = status.of_order(order) {
        status.claims.assume(order);
    }
}

/// Returns the call ID of a resource's latest successful stop that is still on record.
pub(crate) fn last_stop(history: &ResourceHistory) -> Option<u64> {
    let stops = history.operations.values().filter(|record| record.task == OperationName::Stop);
    stops.filter(|stop| (stop.rc, stop.op_status) == (0, STATUS_DONE)).map(|stop| stop.call_id).max()
}

/// Removes a pending order without recording a result.
pub fn drop_pending(status: &mut HostStatus, order: &Execute) {
    let Some(status) = status.of_order(order) else { return };
    if let Some(history) = status.resources.get_mut(&order.resource) {
        take_pending(history, order);
    }
    forget_if_empty(status, &order.resource);
}

/// Records the result of an operation on a host, or on a remote node connected to it. `uname` is that host's or node's name.
///
/// A result counts only if its order is pending, or is the order of a recurring operation that is on record.
pub fn record_result(
    status: &mut HostStatus,
    result: &OperationResult,
    uname: &str,
    start_failure_is_fatal: bool,
) -> HistoryEffect {
    let order = &result.order;
    let Some(status) = status.of_order(order) else { return HistoryEffect::default() };
    let call_id = next_call_id(status);
    let Some(history) = status.resources.get_mut(&order.resource) else { return HistoryEffect::default() };
    let was_pending = take_pending(history, order);
    if result.op_status == STATUS_CANCELLED {
        forget_if_empty(status, &order.resource);
        return HistoryEffect { changed: was_pending, ..HistoryEffect::default() };
    }
    let known = latest_of(history, order);
    let is_awaited = was_pending || order.interval_ms > 0 && known.is_some();
    let is_repetition = order.interval_ms > 0 && known.is_some_and(|known| failures::repeats(known, result));
    if !is_recorded(&order.task) || !is_awaited || is_repetition {
        return HistoryEffect { changed: was_pending, ..HistoryEffect::default() };
    }
    let failed = is_failure(result);
    if order.interval_ms == 0 {
        status.arriving.remove(&order.resource);
    }
    // A recurring operation keeps its call ID for all its results.
    let call_id = known.map_or(call_id, |known| known.call_id);
    let mut record = record_of(result, uname, call_id);
    // Results with the same call ID are sorted by time, and the clock may have been set back.
    let earlier =
        history.operations.values().filter(|one| one.call_id == call_id).map(|one| one.last_rc_change);
    if let Some(latest) = earlier.max().filter(|latest| *latest > record.last_rc_change) {
        record.last_rc_change = latest + 1;
    }
    write_record(history, record, failed);
    if order.task == OperationName::Stop {
        forget_watches(history);
    }
    if order.task == OperationName::Monitor && (result.rc, result.op_status) == (RC_NOT_RUNNING, STATUS_DONE)
    {
        take_as_stopped(history, &order.resource);
    }
    if !failed {
        failures::end_degraded(history, order);
        tidy_after_success(history, order);
    } else if order.task == OperationName::MigrateFrom {
        // Drop the previous record, which any other operation would overwrite. Otherwise it would count again once the failure
        // has expired, and the resource would not be probed here.
        history.operations.remove(&record_id(&order.resource, &OperationName::Monitor, 0));
    }
    // A planned operation with on-fail=ignore is recorded but not counted. A later failure of a recurring one is counted.
    let is_allowed = was_pending && order.meta.get("on_fail").is_some_and(|on_fail| on_fail == "ignore");
    let counted = match failed {
        true => count_failure(status, result, start_failure_is_fatal, is_allowed),
        false => None,
    };
    HistoryEffect { changed: true, failed, counted }
}

/// Records a failure that a client has reported, as the operation `asyncmon`, which no agent runs. Returns whether the host has a
/// history of the resource. `uname` is the name of the host of `status`.
pub fn record_asserted_failure(
    status: &mut HostStatus,
    resource: &str,
    uname: &str,
    ended_wall_ms: u64,
    reason: &str,
) -> bool {
    let call_id = next_call_id(status);
    let Some(history) = status.resources.get_mut(resource) else { return false };
    let latest = history.operations.values().max_by_key(|record| record.call_id);
    let record = OperationRecord {
        operation_key: format!("{resource}_{}_0", OperationName::ReportedFailure),
        task: OperationName::ReportedFailure,
        interval_ms: 0,
        transition_key: format!("{call_id}:-1:0:00000000-0000-0000-0000-000000000000"),
        call_id,
        rc: RC_ERROR,
        op_status: STATUS_DONE,
        last_rc_change: ended_wall_ms / 1000,
        exec_time_ms: 0,
        queue_time_ms: 0,
        exit_reason: reason.to_owned(),
        output: String::new(),
        op_digest: latest.map(|record| record.op_digest.clone()).unwrap_or_default(),
        restart: None,
        migration: None,
        on_node: uname.to_owned(),
    };
    // The record of the last real operation is kept.
    history.operations.insert(last_failure_id(resource), record);
    raise_count(status, &format!("{resource}#{}_0", OperationName::ReportedFailure), false, ended_wall_ms);
    true
}

/// Removes the records of a cancelled recurring operation.
pub fn forget_recurring(status: &mut HostStatus, resource: &str, task: &OperationName, interval_ms: u64) {
    if let Some(history) = status.resources.get_mut(resource) {
        let key = format!("{resource}_{task}_{interval_ms}");
        history.operations.remove(&key);
        history.pending.remove(&key);
    }
    forget_if_empty(status, resource);
}

/// Deletes a resource's history, except for pending one-time operations.
pub fn forget(status: &mut HostStatus, resource: &str) {
    status.claims.doubt(resource);
    status.broken_migrations.retain(|name, broken| name != resource || broken.next.is_some());
    if let Some(history) = status.resources.get_mut(resource) {
        history.operations.clear();
        history.pending.retain(|_, order| order.interval_ms == 0);
    }
    forget_if_empty(status, resource);
}

/// Handles a deleted attribute. Deleting a fail count also deletes the record of its failure. Recurring operations report only
/// changes, so a failed one is dropped from the history. It is then restarted and reports the current state.
pub fn attribute_deleted(status: &mut HostStatus, name: &str) {
    let Some((resource, operation)) = name.strip_prefix("fail-count-").and_then(|name| name.rsplit_once('#'))
    else {
        return;
    };
    if let Some(history) = status.resources.get_mut(resource) {
        let id = last_failure_id(resource);
        let counted =
            |record: &OperationRecord| format!("{}_{}", record.task, record.interval_ms) == operation;
        if history.operations.get(&id).is_some_and(counted)
            && let Some(failure) = history.operations.remove(&id)
            && failure.interval_ms > 0
        {
            history.operations.remove(&record_id(resource, &failure.task, failure.interval_ms));
        }
    }
    forget_if_empty(status, resource);
}

/// Returns the ID of the record for an operation that did not fail.
pub(crate) fn record_id(resource: &str, task: &OperationName, interval_ms: u64) -> String {
    match (task, interval_ms) {
        // Migration records are kept beside `R_last_0`, because the scheduler needs both hosts' halves to judge a migration.
        (OperationName::MigrateTo | OperationName::MigrateFrom, _) => format!("{resource}_{task}_0"),
        (_, 0) => format!("{resource}_last_0"),
        _ => format!("{resource}_{task}_{interval_ms}"),
    }
}

/// Source and target of a migration, from its order.
pub(crate) fn migration_of(order: &Execute) -> Option<(String, String)> {
    let source = order.meta.get("migrate_source")?;
    let target = order.meta.get("migrate_target")?;
    Some((source.clone(), target.clone()))
}

/// Returns the parameters that force a restart, in the record's format, and their digest. Stops, demotes and recurring operations
/// have none.
fn restart_of(result: &OperationResult) -> Option<(String, String)> {
    let order = &result.order;
    if order.interval_ms > 0 || matches!(order.task, OperationName::Stop | OperationName::Demote) {
        return None;
    }
    let names = result.restart_parameters.as_ref()?;
    let list = if names.is_empty() { String::new() } else { format!("  {}  ", names.join(" ")) };
    Some((list, restart_digest(order, names)))
}

fn last_failure_id(resource: &str) -> String {
    format!("{resource}_last_failure_0")
}

/// Whether a task is recorded. Notifications, queries of the agent, and tasks that only edit the history are not.
fn is_recorded(task: &OperationName) -> bool {
    !matches!(
        task,
        OperationName::Notify
            | OperationName::Cancel
            | OperationName::Delete
            | OperationName::MetaData
            | OperationName::ValidateAll
    )
}

fn history_of<'a>(status: &'a mut HostStatus, order: &Execute) -> &'a mut ResourceHistory {
    let history = status.resources.entry(order.resource.clone()).or_default();
    history.class.clone_from(&order.class);
    history.provider.clone_from(&order.provider);
    history.agent.clone_from(&order.agent);
    if let Some(container) = order.meta.get("container").filter(|_| order.is_of_connection()) {
        history.container = Some(container.clone());
    }
    history
}

/// Removes exactly this order from the pending ones, and returns whether it was pending.
fn take_pending(history: &mut ResourceHistory, order: &Execute) -> bool {
    let is_it = |pending: &Execute| pending.transition_key == order.transition_key;
    let was_pending = history.pending.get(&order.operation_key).is_some_and(is_it);
    if was_pending {
        history.pending.remove(&order.operation_key);
    }
    was_pending
}

fn forget_if_empty(status: &mut HostStatus, resource: &str) {
    let is_empty =
        |history: &CopyOnChange<ResourceHistory>| history.operations.is_empty() && history.pending.is_empty();
    if status.resources.get(resource).is_some_and(is_empty) {
        status.resources.remove(resource);
    }
}

fn next_call_id(status: &HostStatus) -> u64 {
    let records = status.resources.values().flat_map(|history| history.operations.values());
    records.map(|record| record.call_id).max().unwrap_or(0) + 1
}

/// Returns the latest recorded result of exactly this order.
fn latest_of<'a>(history: &'a ResourceHistory, order: &Execute) -> Option<&'a OperationRecord> {
    let records =
        history.operations.iter().filter(|(_, record)| record.transition_key == order.transition_key);
    let is_failure = |id: &str| id.ends_with("_last_failure_0");
    records.max_by_key(|(id, record)| (record.last_rc_change, is_failure(id))).map(|(_, record)| record)
}

fn is_failure(result: &OperationResult) -> bool {
    result.op_status != STATUS_DONE || result.order.expected_rc() != Some(result.rc)
}

pub(crate) fn record_of(result: &OperationResult, uname: &str, call_id: u64) -> OperationRecord {
    let order = &result.order;
    // A reload is recorded as a start with the new parameters, and a failed reload as a monitor.
    let (task, operation_key) = match &order.task {
        OperationName::Reload | OperationName::ReloadAgent => {
            let task = if is_failure(result) { OperationName::Monitor } else { OperationName::Start };
            let key = format!("{}_{task}_0", order.resource);
            (task, key)
        }
        _ => (order.task.clone(), order.operation_key.clone()),
    };
    OperationRecord {
        operation_key,
        task,
        interval_ms: order.interval_ms,
        transition_key: order.transition_key.clone(),
        call_id,
        rc: result.rc,
        op_status: result.op_status,
        last_rc_change: result.ended_wall_ms / 1000,
        exec_time_ms: result.ended_wall_ms.saturating_sub(result.started_wall_ms),
        queue_time_ms: result.queue_time_ms,
        exit_reason: result.exit_reason.clone(),
        output: if is_failure(result) { result.output.clone() } else { String::new() },
        op_digest: operation_digest(order),
        restart: restart_of(result),
        migration: migration_of(order),
        on_node: uname.to_owned(),
    }
}

/// Stores a record. A failure of a recurring operation does not replace the record of its last success.
fn write_record(history: &mut ResourceHistory, record: OperationRecord, failed: bool) {
    let resource = record.operation_key.strip_suffix(&format!("_{}_{}", record.task, record.interval_ms));
    let resource = resource.unwrap_or(&record.operation_key).to_owned();
    if failed {
        history.operations.insert(last_failure_id(&resource), record.clone());
    }
    if !failed || record.interval_ms == 0 {
        history.operations.insert(record_id(&resource, &record.task, record.interval_ms), record);
    }
}

/// Drops the recurring operations that monitor the active resource. A stop ends them even if it fails, so they must be restarted
/// after that failure is cleared. Monitors that expect the resource to be stopped are kept.
fn forget_watches(history: &mut ResourceHistory) {
    let watches_active = |interval_ms: u64, transition_key: &str| {
        let expected = transition_key.split(':').nth(2).and_then(|rc| rc.parse().ok());
        interval_ms > 0 && expected != Some(RC_NOT_RUNNING)
    };
    history.operations.retain(|id, record| {
        id.ends_with("_last_failure_0") || !watches_active(record.interval_ms, &record.transition_key)
    });
    history.pending.retain(|_, order| !watches_active(order.interval_ms, &order.transition_key));
}

/// Records a failed stop as successful, after a monitor has found the resource stopped. Otherwise, with fencing off, the resource
/// would stay blocked.
fn take_as_stopped(history: &mut ResourceHistory, resource: &str) {
    let last = history.operations.get_mut(&record_id(resource, &OperationName::Stop, 0));
    if let Some(stop) = last.filter(|last| last.task == OperationName::Stop) {
        (stop.rc, stop.op_status) = (0, STATUS_DONE);
        stop.exit_reason.clear();
    }
}

fn tidy_after_success(history: &mut ResourceHistory, order: &Execute) {
    match &order.task {
        OperationName::Stop => {
            // Earlier migrations to or from this host are over. If kept, their records would be taken for those of the next one.
            forget_migration(history, &OperationName::MigrateTo);
            forget_migration(history, &OperationName::MigrateFrom);
        }
        OperationName::Start => history.operations.retain(|_, record| !record.task.belongs_to_migration()),
        // The other half of an earlier migration does not apply to this one.
        OperationName::MigrateTo => forget_migration(history, &OperationName::MigrateFrom),
        OperationName::MigrateFrom => forget_migration(history, &OperationName::MigrateTo),
        _ => {}
    }
}

/// Removes the record of one half of a migration, unless it is the failure record.
fn forget_migration(history: &mut ResourceHistory, task: &OperationName) {
    history.operations.retain(|id, record| record.task != *task || id.ends_with("_last_failure_0"));
}

/// Drops the source's `migrate_to` record after the resource was started anywhere, or stopped on the target (`stopped_on`), if a
/// later probe found the source empty. If kept, the record would make the scheduler restart the resource for ever.
pub fn forget_departure(status: &mut HostStatus, resource: &str, stopped_on: Option<&str>) {
    let Some(history) = status.resources.get(resource) else { return };
    let last = history.operations.get(&format!("{resource}_last_0"));
    let Some(found) = last.filter(|last| last.task == OperationName::Monitor && last.rc == RC_NOT_RUNNING)
    else {
        return;
    };
    let found = found.call_id;
    let is_over = |record: &OperationRecord| {
        let went_there =
            record.migration.as_ref().is_some_and(|(_, to)| stopped_on.is_none_or(|host| to == host));
        record.task == OperationName::MigrateTo && went_there && record.call_id < found
    };
    if history.operations.values().any(is_over)
        && let Some(history) = status.resources.get_mut(resource)
    {
        history.operations.retain(|_, record| !is_over(record));
    }
}
