//! Maintains the `fail-count-*` and `last-failure-*` attributes.

use hafen_operation_name::OperationName;
use hafen_protocol::message::{Execute, HostStatus, OperationRecord, OperationResult, ResourceHistory};

use super::{RC_DEGRADED, RC_DEGRADED_PROMOTED, STATUS_DONE, last_failure_id};

/// The numeric value of a fail count of `INFINITY`.
const INFINITY: u64 = 1_000_000;

fn is_degraded(op_status: i32, rc: i32) -> bool {
    op_status == STATUS_DONE && matches!(rc, RC_DEGRADED | RC_DEGRADED_PROMOTED)
}

/// Whether a result of a recurring operation says nothing new. A new reason to be degraded is news, and counts as no failure.
pub(super) fn repeats(known: &OperationRecord, result: &OperationResult) -> bool {
    let has_new_reason = is_degraded(result.op_status, result.rc) && known.exit_reason != result.exit_reason;
    (known.rc, known.op_status) == (result.rc, result.op_status) && !has_new_reason
}

/// Drops a monitor's "degraded" result once the same monitor has succeeded. That result describes a state that has ended.
pub(super) fn end_degraded(history: &mut ResourceHistory, order: &Execute) {
    let id = last_failure_id(&order.resource);
    let record = history.operations.get(&id).filter(|record| record.operation_key == order.operation_key);
    if order.interval_ms > 0 && record.is_some_and(|record| is_degraded(record.op_status, record.rc)) {
        history.operations.remove(&id);
    }
}

/// Drops the "degraded" result of a monitor that has ended without a stop. The scheduler would take it for a monitor that still runs.
pub(super) fn forget_degraded(history: &mut ResourceHistory) {
    history
        .operations
        .retain(|_, record| record.interval_ms == 0 || !is_degraded(record.op_status, record.rc));
}

/// Raises an operation's fail count, and returns the attribute's name if it did. Probes are not counted: the state that they find
/// is not the host's fault.
pub(super) fn count_failure(
    status: &mut HostStatus,
    result: &OperationResult,
    start_failure_is_fatal: bool,
    is_allowed: bool,
) -> Option<String> {
    let order = &result.order;
    let is_probe = order.task == OperationName::Monitor && order.interval_ms == 0;
    if is_probe || is_degraded(result.op_status, result.rc) {
        return None;
    }
    let operation = format!("{}#{}_{}", order.resource, order.task, order.interval_ms);
    if is_allowed {
        note_failure(status, &operation, result.ended_wall_ms);
        return None;
    }
    let is_fatal =
        order.task == OperationName::Stop || order.task == OperationName::Start && start_failure_is_fatal;
    Some(raise_count(status, &operation, is_fatal, result.ended_wall_ms))
}

/// Increments the fail count of an operation (`RESOURCE#TASK_MS`), or sets it to `INFINITY` if `is_fatal`. Returns the
/// attribute's name.
pub(super) fn raise_count(
    status: &mut HostStatus,
    operation: &str,
    is_fatal: bool,
    ended_wall_ms: u64,
) -> String {
    let name = format!("fail-count-{operation}");
    let before = match status.attributes.get(&name).map(String::as_str) {
        None => 0,
        Some("INFINITY") => INFINITY,
        Some(count) => count.parse().unwrap_or(0),
    };
    let count = if is_fatal { INFINITY } else { before.saturating_add(1).min(INFINITY) };
    let value = if count == INFINITY { "INFINITY".to_owned() } else { count.to_string() };
    status.attributes.insert(name.clone(), value);
    note_failure(status, operation, ended_wall_ms);
    name
}

/// Records the time of an operation's last failure.
fn note_failure(status: &mut HostStatus, operation: &str, ended_wall_ms: u64) {
    let when = ended_wall_ms / 1000;
    status.attributes.insert(format!("last-failure-{operation}"), when.to_string());
}
