//! Keeps two commands from setting up or removing the same lab at once.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use super::create_folder;
use crate::{LabError, Layout};

/// Released on drop.
pub(super) struct Lock {
    _file: File,
    path: PathBuf,
}

impl Drop for Lock {
    fn drop(&mut self) {
        // A process that waits for the lock detects that the file was removed, and retries with a new one.
        let _ = fs::remove_file(&self.path);
    }
}

pub(super) fn lock(layout: &Layout) -> Result<Lock, LabError> {
    let path = layout.lock();
    if let Some(folder) = path.parent() {
        create_folder(folder)?;
    }
    loop {
        let file = hafen_sys::lock_file(&path);
        let file = file.map_err(LabError::system("open", &path))?;
        file.lock().map_err(LabError::system("lock", &path))?;
        let held = file.metadata().map_err(LabError::system("look at", &path))?;
        let there = fs::metadata(&path);
        if there.is_ok_and(|there| (there.dev(), there.ino()) == (held.dev(), held.ino())) {
            return Ok(Lock { _file: file, path });
        }
    }
}
