//! Opens files that only their owner can read. The daemon's files hold the CIB or parts of it, including secrets.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use hafen_sys::{Fsync, write_atomic};

const MODE: u32 = 0o600;

/// Creates or truncates a file.
pub(crate) fn create(path: &Path) -> io::Result<File> {
    closed(OpenOptions::new().write(true).create(true).truncate(true).mode(MODE).open(path)?)
}

/// Replaces a file atomically.
pub(crate) fn replace(path: &Path, bytes: &[u8], fsync: Fsync) -> io::Result<()> {
    write_atomic(path, &path.with_extension("new"), MODE, fsync, bytes)
}

/// Opens a file for appending, and creates it if needed.
pub(crate) fn append(path: &Path) -> io::Result<File> {
    closed(OpenOptions::new().create(true).append(true).mode(MODE).open(path)?)
}

/// Removes the permissions of group and others, which a file from an earlier release may have.
fn closed(file: File) -> io::Result<File> {
    let metadata = file.metadata()?;
    if metadata.is_file() && metadata.permissions().mode() & 0o077 != 0 {
        let _ = file.set_permissions(std::fs::Permissions::from_mode(MODE));
    }
    Ok(file)
}
