//! Truncates an agent's output for the daemon.

use hafen_agent_runner::Outcome;

use crate::wire::{End, STDERR_EXCERPT_BYTES, STDOUT_EXCERPT_BYTES};

/// Converts an outcome to its wire form, with the beginning of stdout and the end of stderr.
pub(crate) fn end_of(outcome: Outcome, started_at_seconds: u64) -> End {
    let Outcome { rc, status: op_status, exit_reason, stdout, stderr, exec_time, .. } = outcome;
    let stdout = beginning(&stdout, STDOUT_EXCERPT_BYTES).to_owned();
    let stderr = ending(&stderr, STDERR_EXCERPT_BYTES).to_owned();
    End {
        rc,
        op_status,
        exit_reason,
        stdout,
        stderr,
        started_at_seconds,
        exec_time_ms: exec_time.as_millis() as u64,
    }
}

fn beginning(text: &str, limit_bytes: usize) -> &str {
    let cut = (0..=limit_bytes.min(text.len())).rev().find(|cut| text.is_char_boundary(*cut));
    &text[..cut.unwrap_or_default()]
}

fn ending(text: &str, limit_bytes: usize) -> &str {
    let cut = (text.len().saturating_sub(limit_bytes)..=text.len()).find(|cut| text.is_char_boundary(*cut));
    &text[cut.unwrap_or_default()..]
}
