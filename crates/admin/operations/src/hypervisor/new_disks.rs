//! The calls by which tasks create and remove disks. Each is safe to repeat.
//!
//! A disk's identity is an opaque text. It changes when the disk is replaced, and for a file also when it is written.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::NewFile;

/// A file, or a volume in a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskPath {
    pub path: String,
    /// A host on which the pool is not started must not take a volume for a missing file.
    pub is_volume: bool,
}

/// Returns the path that a new file has until it is published.
#[must_use]
pub fn temporary_path(token: &str, path: &str) -> PathBuf {
    Path::new(path).with_file_name(format!(".hafen-{token}.part"))
}

/// How far a new disk is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskWrite {
    Writing(BytesWritten),
    /// It is complete and synced, and has this identity.
    Written(String),
}

/// The progress of a copy. `total` is 0 while it is not known.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BytesWritten {
    pub done: u64,
    pub total: u64,
    pub per_second: u64,
}

hafen_rpc::calls! {
    /// Starts a detached process that writes a new disk, unless one has started for this token, and reports how far it is. The
    /// token is unique to one disk of one task. A file gets a temporary name.
    "new-disk.write" => WriteDisk { token: String, file: NewFile, is_volume: bool } -> DiskWrite;
    /// Gives a written disk its real name, unless another file has it.
    "new-disk.publish" => PublishDisk { token: String, disk: DiskPath, identity: String } -> ();
    /// Stops the writer, and removes what it has made. Under its real name, a disk must have `identity` or the token's mark, and
    /// stays if `is_in_use`. Returns `false` while the writer has not ended.
    "new-disk.discard" => DiscardDisk { token: String, disk: DiskPath, identity: Option<String>, is_in_use: bool } -> bool;
    /// Returns a disk's identity, or `None` if it does not exist.
    "disk.identify" => IdentifyDisk { disk: DiskPath } -> Option<String>;
    /// Returns the bytes that new disks may take in a pool of volumes, or else in a folder, whose reserve does not count.
    "disk.free-space" => GetFreeSpace { folder: String, pool: Option<String> } -> u64;
    /// Returns the length of a file, device or volume, in bytes.
    "disk.length" => GetDiskLength { path: String } -> u64;
    /// Removes a disk if it exists. Fails if it has another identity.
    "disk.remove" => RemoveDisk { disk: DiskPath, identity: String } -> ();
}
