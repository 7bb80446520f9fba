//! Tracks a setup command that was started on this host and has not finished. Running it again resumes it.

use hafen_system::{HostError, Paths, disk};

use crate::pending::Pending;

/// Records that `hafen leave` is stopping this host's services. A boot clears the marker and starts them again.
pub(crate) fn begin_leaving(paths: &Paths) -> Result<(), HostError> {
    disk::write_whole(&paths.leaving(), b"", 0o600)
}

/// Clears the marker, when leaving is complete or another command has started the services.
pub(crate) fn end_leaving(paths: &Paths) -> Result<(), HostError> {
    disk::remove(&paths.leaving())
}

/// Returns the unfinished command as the user types it. It may still be running.
pub fn command(paths: &Paths) -> Option<String> {
    if paths.leaving().exists() {
        return Some("hafen leave".to_owned());
    }
    Pending::begun(paths).map(|operation| operation.to_string())
}
