//! The meaning of agents' results for the ownership ledger.
//!
//! This is the only place that turns an exit status into evidence. A result that wrongly counted as "not running" would let a
//! second copy start, so every status that is not listed here clears nothing.

use hafen_operation_name::OperationName;
use hafen_ownership::{Claims, Evidence};
use hafen_protocol::handover::{RecoveryStep, VmCopyState};
use hafen_protocol::message::{Execute, HostStatus, OperationRecord, OperationResult};

use crate::history::{
    RC_DEGRADED, RC_DEGRADED_PROMOTED, RC_NOT_RUNNING, RC_PROMOTED, STATUS_CANCELLED, STATUS_DONE,
};

const RC_INVALID_PARAMETER: i32 = 2;
const RC_NOT_INSTALLED: i32 = 5;
const RC_FAILED_PROMOTED: i32 = 9;
/// Pacemaker's `op-status` for an agent that does not exist on the host.
const STATUS_NOT_INSTALLED: i32 = 7;

fn evidence(task: &OperationName, interval_ms: u64, rc: i32, op_status: i32) -> Option<Evidence> {
    let status = (op_status == STATUS_DONE).then_some(rc);
    if let Some(step) = RecoveryStep::of(task) {
        return match VmCopyState::of_status(status?)? {
            VmCopyState::Running => Some(Evidence::Present),
            VmCopyState::Held => (!step.is_on_target()).then_some(Evidence::Present),
            // An inspection also reports `Absent` for a copy that is still arriving.
            VmCopyState::Absent | VmCopyState::Left => {
                (step != RecoveryStep::Inspect).then_some(Evidence::Stopped)
            }
        };
    }
    match (task, status) {
        (OperationName::Stop | OperationName::MigrateTo, Some(0)) => Some(Evidence::Stopped),
        (OperationName::Stop, _) => Some(Evidence::Inconclusive),
        (OperationName::Demote, Some(0)) => Some(Evidence::Demoted),
        (OperationName::Monitor, Some(0 | RC_DEGRADED)) => Some(Evidence::Unpromoted),
        (OperationName::Monitor, Some(RC_PROMOTED | RC_FAILED_PROMOTED | RC_DEGRADED_PROMOTED)) => {
            Some(Evidence::Promoted)
        }
        // A resource that a recurring monitor finds dead may have left parts behind. A stop follows.
        (OperationName::Monitor, _) if interval_ms > 0 => None,
        (OperationName::Monitor, Some(RC_NOT_RUNNING)) => Some(Evidence::Stopped),
        (OperationName::Monitor, Some(RC_NOT_INSTALLED | RC_INVALID_PARAMETER)) => {
            Some(Evidence::NotInstalled)
        }
        (OperationName::Monitor, _) if op_status == STATUS_NOT_INSTALLED => Some(Evidence::NotInstalled),
        (OperationName::Monitor, _) => Some(Evidence::Inconclusive),
        _ => None,
    }
}

/// Returns the migration that may have delivered a copy after this probe or stop ran. It must stay on record, so that the next
/// plan probes again.
pub(crate) fn later_arrival(status: &HostStatus, result: &OperationResult) -> Option<Execute> {
    let order = &result.order;
    let reveals_state = order.task == OperationName::Monitor
        || (&order.task, result.rc, result.op_status) == (&OperationName::Stop, 0, STATUS_DONE);
    status
        .arriving
        .get(&order.resource)
        .filter(|_| reveals_state && order.remote_node.is_none() && status.claims.is_stale(order))
        .cloned()
}

/// Applies a result to the claims of the host or remote node that it is about.
pub(crate) fn apply_result(status: &mut HostStatus, result: &OperationResult) {
    let order = &result.order;
    let Some(HostStatus { claims, .. }) = status.of_order(order) else { return };
    let never_ran = result.op_status == STATUS_NOT_INSTALLED && order.task != OperationName::Monitor;
    if result.op_status == STATUS_CANCELLED || never_ran {
        return claims.withdraw(order);
    }
    claims.finish(order, evidence(&order.task, order.interval_ms, result.rc, result.op_status));
}

/// Derives the claims of a status that comes from a release without the ledger.
pub(crate) fn derive_missing(status: &mut HostStatus) {
    status.remotes.values_mut().for_each(|remote| derive_missing(&mut remote.status));
    if !status.claims.is_empty() {
        return;
    }
    for (resource, history) in &status.resources {
        let mut records: Vec<&OperationRecord> = history.operations.values().collect();
        records.sort_by_key(|record| (record.call_id, record.last_rc_change));
        records.into_iter().for_each(|record| replay(&mut status.claims, resource, record));
        history.pending.values().for_each(|order| status.claims.assume(order));
    }
    status.arriving.keys().for_each(|resource| status.claims.expect(resource));
}

fn replay(claims: &mut Claims, resource: &str, record: &OperationRecord) {
    let found = match &record.task {
        OperationName::Start => Some(Evidence::Unpromoted),
        OperationName::MigrateFrom => Some(Evidence::Present),
        OperationName::Promote => Some(Evidence::Promoted),
        // The history keeps only the last operation, so a failed one stands for the state before it, too.
        OperationName::Demote if (record.rc, record.op_status) != (0, STATUS_DONE) => {
            Some(Evidence::Promoted)
        }
        OperationName::Demote => Some(Evidence::Unpromoted),
        task => evidence(task, record.interval_ms, record.rc, record.op_status),
    };
    let is_failed_migration = record.task == OperationName::MigrateTo && found.is_none();
    if let Some(found) = found.or(is_failed_migration.then_some(Evidence::Present)) {
        claims.observe(resource, found);
    }
}
