//! The only place where the node reads sentences. The release of commit 829dd2c5 sends these facts in no other form.
//!
//! Both are part of records that members hash, copy and store, so a field beside the sentence would make the replicas of
//! neighbouring releases differ. The wording here must not change.

use hafen_protocol::message::OperationRecord;

const VOID_FENCING: &str = "its outcome is unknown";

/// Returns the error of a fencing whose result will never be reported.
pub(crate) fn void_fencing(why: &str) -> String {
    format!("{VOID_FENCING}: {why}")
}

pub(crate) fn is_void_fencing(error: &str) -> bool {
    error.starts_with(VOID_FENCING)
}

/// Whether an operation failed because its executor refuses all starts. The executor repeats its `reason` in each such failure.
pub(crate) fn is_refused_start(failure: &OperationRecord, reason: &str) -> bool {
    failure.exit_reason == reason
}
