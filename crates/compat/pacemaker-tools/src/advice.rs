//! Error texts that recommend only what the printing command supports.

use hafen_client::ClientError;

/// Returns the text of a request error, for tools that have no `--timeout`.
pub(super) fn error_text(error: &ClientError) -> String {
    match error {
        ClientError::TimedOut { after, .. } => format!(
            "the daemon did not answer within {} s. It may be waiting for quorum or for other hosts: check with `hafen status`",
            after.as_secs_f32()
        ),
        other => other.to_string(),
    }
}
