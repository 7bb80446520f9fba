//! The rules for the operation history of remote nodes.

use hafen_protocol::message::{HostStatus, ResourceHistory};
use hafen_protocol::remote::STATUS_NOT_CONNECTED;

use super::{forget_watches, is_active};

/// Whether an operation of the resource got no reply from the remote node, and no later operation got one.
pub(crate) fn went_unanswered(history: &ResourceHistory) -> bool {
    let records = || history.operations.values();
    let answered =
        records().filter(|record| record.interval_ms == 0 && record.op_status != STATUS_NOT_CONNECTED);
    let last_answer = answered.map(|record| record.call_id).max();
    // A recurring operation keeps its call ID for all its results.
    records().any(|record| {
        record.op_status == STATUS_NOT_CONNECTED
            && (record.interval_ms > 0 || Some(record.call_id) >= last_answer)
    })
}

/// Returns the status that a new session inherits from the last one: the attributes, and the active resources without their
/// monitors. Otherwise a resource that is not probed on the node would count as stopped.
pub(crate) fn inherited(last: HostStatus) -> HostStatus {
    let HostStatus { mut resources, attributes, mut claims, .. } = last;
    claims.doubt_all();
    resources.retain(|_, history| {
        let is_certain =
            history.pending.values().all(|order| order.interval_ms > 0) && !went_unanswered(history);
        history.pending.clear();
        forget_watches(history);
        is_certain && is_active(history)
    });
    HostStatus { resources, attributes, claims, ..HostStatus::default() }
}
