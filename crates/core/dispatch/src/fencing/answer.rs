//! A fence agent's answers as text.

use hafen_executor_core::OpStatus;
use hafen_executor_core::wire::End;
use hafen_protocol::message::FENCE_ANSWER_BYTES_MAXIMUM;

use super::{FencingStage, STATUS_OFF, STATUS_ON};

/// Describes a failure: the exit status, and the agent's exit reason or standard error.
pub(super) fn failure_text(end: &End) -> String {
    let reason = end.exit_reason.clone().unwrap_or_default();
    let reason = if reason.trim().is_empty() { end.stderr.clone() } else { reason };
    match end.op_status {
        OpStatus::Done => format!("exit status {}: {}", end.rc.0, reason.trim()),
        _ => reason.trim().to_owned(),
    }
}

/// Describes a step's result for the fencing history.
pub(super) fn answer(end: &End, step: FencingStage) -> String {
    match (step, end.op_status, end.rc.0) {
        (FencingStage::Status, OpStatus::Done, STATUS_OFF) => "off".to_owned(),
        (FencingStage::Status, OpStatus::Done, STATUS_ON) => "on".to_owned(),
        (_, OpStatus::Done, 0) => {
            let line = end.stdout.lines().rev().find(|line| !line.trim().is_empty());
            line.map_or("done", str::trim).to_owned()
        }
        _ => failure_text(end),
    }
}

pub(super) fn beginning(text: &str) -> String {
    let most = FENCE_ANSWER_BYTES_MAXIMUM.min(text.len());
    let cut = (0..=most).rev().find(|cut| text.is_char_boundary(*cut)).unwrap_or_default();
    text[..cut].to_owned()
}
