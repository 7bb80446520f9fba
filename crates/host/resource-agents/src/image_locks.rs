//! Waits for the locks on a VM's images.
//!
//! An NFS server keeps a dead host's locks until its lease ends, by default 90 s. That is longer than a failover, and the same on all hosts.

use std::thread;
use std::time::Duration;

use hafen_hypervisor::outcome::AgentError;
use hafen_sys::Deadline;

use crate::operation::OperationMeta;

/// The pause between two tries.
const INTERVAL: Duration = Duration::from_secs(3);

/// Retries a start while it fails because an image is locked, as long as there is time for another attempt.
pub(crate) fn when_unlocked<T>(
    operation: &OperationMeta,
    deadline: Deadline,
    mut start: impl FnMut() -> Result<T, AgentError>,
) -> Result<T, AgentError> {
    loop {
        match start() {
            Err(AgentError { reason, .. }) if is_locked(&reason) => {
                if deadline.left() < 2 * INTERVAL + operation.timeout / 10 {
                    return Err(AgentError::generic(format!(
                        "an image is still locked by another process or host: {reason}"
                    )));
                }
                thread::sleep(INTERVAL);
            }
            outcome => return outcome,
        }
    }
}

/// Whether an error is about one of QEMU's or virtlockd's locks. Neither has a code for that.
fn is_locked(error: &str) -> bool {
    ["Is another process using the image", "Failed to lock byte", "resource busy: Lockspace resource"]
        .iter()
        .any(|words| error.contains(words))
}
