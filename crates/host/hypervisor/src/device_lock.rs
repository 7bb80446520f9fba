//! Keeps a hot-plug apart from the start and the migration of its VM.
//!
//! A migration prepares its target for the devices that the VM has when it begins. With a device that is plugged in meanwhile it
//! fails, and `xl` would even lose that device. So the agent and the host service both take this lock.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use hafen_sys::Deadline;

/// Takes the lock of a resource's devices, which is held until the file is closed. `None` if another process keeps it until the
/// deadline.
pub fn lock(resource: &str, deadline: Deadline) -> io::Result<Option<File>> {
    let top = std::env::var_os("HA_RSCTMP").unwrap_or_else(|| "/run/resource-agents".into());
    lock_in(&PathBuf::from(top).join("hafen-devices"), resource, deadline)
}

pub(crate) fn lock_in(folder: &Path, resource: &str, deadline: Deadline) -> io::Result<Option<File>> {
    hafen_sys::closed_folder(folder)?;
    let file = hafen_sys::lock_file(&folder.join(format!("{}.lock", resource.replace('/', "%"))))?;
    Ok(deadline.poll(|| file.try_lock().ok()).map(|()| file))
}
