//! Writes the `lrm_rsc_op` elements of the status section.

use std::collections::BTreeMap;

use hafen_cib::xml::Shape;
use hafen_cib::{Document, FEATURE_SET, NodeId};
use hafen_operation_name::OperationName;
use hafen_protocol::handover::RecoveryStep;
use hafen_protocol::message::{Execute, OperationRecord, ResourceHistory};

use super::ORIGIN;
use crate::history;

/// The `op-status` and exit status of an operation that has not ended.
const STATUS_PENDING: i32 = -1;
const RC_PENDING: i32 = 193;

/// The attributes that each `lrm_rsc_op` has, in their order.
pub(super) type Operation = Shape<16>;

/// Registers the attributes of `lrm_rsc_op` with a document.
pub(super) fn shape(document: &mut Document) -> Operation {
    let attributes = [
        "id",
        "operation_key",
        "operation",
        "crm-debug-origin",
        "crm_feature_set",
        "transition-key",
        "transition-magic",
        "exit-reason",
        "on_node",
        "call-id",
        "rc-code",
        "op-status",
        "interval",
        "last-rc-change",
        "exec-time",
        "queue-time",
    ];
    document.shape("lrm_rsc_op", attributes)
}

/// Returns the pending operations as records, by the IDs that they will have when they succeed.
pub(super) fn pending_of(
    resource: &str,
    history: &ResourceHistory,
    uname: &str,
) -> BTreeMap<String, OperationRecord> {
    let id = |order: &Execute| history::record_id(resource, &order.task, order.interval_ms);
    let recorded = history.pending.values().filter(|order| RecoveryStep::of(&order.task).is_none());
    recorded.map(|order| (id(order), pending_record(order, uname))).collect()
}

/// Like `pending_of`, for a host that is left alone. The outcomes are unknown, so an operation that brings a resource up counts
/// as done, and one that takes it down as never begun. A pending start would expire together with old failures
/// (`failure-timeout`).
pub(super) fn assumed_of(
    resource: &str,
    history: &ResourceHistory,
    uname: &str,
) -> BTreeMap<String, OperationRecord> {
    let mut pending = pending_of(resource, history, uname);
    pending.retain(|_, record| !matches!(record.task, OperationName::Stop | OperationName::Demote));
    let newest = history.operations.values().map(|record| record.call_id).max().unwrap_or(0);
    let is_up = |record: &&mut OperationRecord| {
        matches!(record.task, OperationName::Start | OperationName::MigrateFrom | OperationName::Promote)
    };
    for record in pending.values_mut().filter(is_up) {
        (record.rc, record.op_status, record.call_id) = (0, 0, newest + 1);
    }
    pending
}

/// Appends a record that makes a migrating resource count as started on its target.
pub(super) fn write_as_started(
    document: &mut Document,
    shape: &Operation,
    parent: NodeId,
    order: &Execute,
    uname: &str,
) {
    let record = OperationRecord {
        operation_key: format!("{}_start_0", order.resource),
        task: OperationName::Start,
        call_id: 1,
        rc: 0,
        op_status: 0,
        migration: None,
        ..pending_record(order, uname)
    };
    write(document, shape, parent, &format!("{}_last_0", order.resource), &record);
}

fn pending_record(order: &Execute, uname: &str) -> OperationRecord {
    OperationRecord {
        operation_key: order.operation_key.clone(),
        task: order.task.clone(),
        interval_ms: order.interval_ms,
        transition_key: order.transition_key.clone(),
        call_id: 0,
        rc: RC_PENDING,
        op_status: STATUS_PENDING,
        last_rc_change: order.ordered_at,
        exec_time_ms: 0,
        queue_time_ms: 0,
        exit_reason: String::new(),
        output: String::new(),
        op_digest: history::operation_digest(order),
        restart: None,
        migration: history::migration_of(order),
        on_node: uname.to_owned(),
    }
}

/// Appends the operation to its `lrm_resource`.
pub(super) fn write(
    document: &mut Document,
    shape: &Operation,
    parent: NodeId,
    id: &str,
    record: &OperationRecord,
) {
    let OperationRecord { rc, op_status, transition_key, .. } = record;
    let (result, status) = (rc.to_string(), op_status.to_string());
    let number = record.call_id.to_string();
    let call_id = if *op_status == STATUS_PENDING { "-1" } else { &number };
    let values = [
        id,
        &record.operation_key,
        record.task.as_str(),
        ORIGIN,
        FEATURE_SET,
        transition_key,
        &[status.as_str(), ":", &result, ";", transition_key].concat(),
        &record.exit_reason,
        &record.on_node,
        call_id,
        &result,
        &status,
        &record.interval_ms.to_string(),
        &record.last_rc_change.to_string(),
        &record.exec_time_ms.to_string(),
        &record.queue_time_ms.to_string(),
    ];
    let element = document.append_shaped(parent, shape, values);
    let element = match &record.migration {
        Some((source, target)) => element.with("migrate_source", source).with("migrate_target", target),
        None => element,
    };
    let element = element.with("op-digest", &record.op_digest);
    if let Some((parameters, digest)) = &record.restart {
        element.with("op-force-restart", parameters).with("op-restart-digest", digest);
    }
}
