//! Resolves the sources of a VM's disks, and reads its definition file.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use hafen_storage::volumes::named;
use hafen_vm_definition::VmDefinition;

use crate::libvirt::virsh;

/// Reads a VM's definition from a file.
pub fn definition(path: &Path) -> Option<VmDefinition> {
    VmDefinition::read(File::open(Some(path).filter(|path| path.is_file())?).ok()?).ok()
}

/// Resolves a path, or libvirt's `POOL/VOLUME`, to a canonical path.
pub fn real(path: &str) -> io::Result<PathBuf> {
    match path.split_once('/').filter(|(pool, _)| !pool.is_empty() && !pool.contains(':')) {
        Some((pool, volume)) => {
            let found = virsh(&["vol-path", "--pool", pool, "--vol", volume]);
            fs::canonicalize(found.map_err(|_| io::ErrorKind::NotFound)?.trim())
        }
        None if path.starts_with('/') => fs::canonicalize(path),
        None => Err(io::ErrorKind::NotFound.into()),
    }
}

/// Returns a disk's source with links resolved. A pool volume keeps its name, whether or not it is active here.
pub fn resolved(source: &str) -> String {
    match named(source) {
        Some(volume) => format!("/dev/{volume}"),
        None => real(source).map_or_else(|_| source.to_owned(), |real| real.display().to_string()),
    }
}
