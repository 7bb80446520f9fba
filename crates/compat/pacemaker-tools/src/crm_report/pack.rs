//! Writes a report as a directory or an archive, and transfers its files between hosts.

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path};

use flate2::Compression;
use flate2::write::GzEncoder;

use super::collect::File;
use super::mask::Masks;

/// Limit of bytes accepted from another host.
const SENT_BYTES_MAXIMUM: u64 = 1 << 30;

/// Writes files below a directory. Only their owner may read them.
pub(super) fn write(folder: &Path, files: &[File]) -> io::Result<()> {
    for (name, text) in files {
        let path = folder.join(name);
        if let Some(parent) = path.parent() {
            fs::DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
        }
        let mut file =
            fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
        file.write_all(text.as_bytes())?;
    }
    Ok(())
}

/// Writes files as an uncompressed tar archive, for the requesting host.
pub(super) fn send(files: &[File], to: impl Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(to);
    for (name, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        archive.append_data(&mut header, name, text.as_bytes())?;
    }
    archive.into_inner()?.flush()
}

/// Reads the files that another host sent, and masks them again. Paths that would leave the directory are skipped.
pub(super) fn receive(from: impl Read, masks: &Masks) -> io::Result<Vec<File>> {
    let mut archive = tar::Archive::new(from.take(SENT_BYTES_MAXIMUM));
    let mut files = Vec::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let inside = path.components().all(|part| matches!(part, Component::Normal(_)));
        if !inside || !entry.header().entry_type().is_file() {
            continue;
        }
        let mut bytes = Vec::new();
        entry.read_to_end(&mut bytes)?;
        files.push((path.to_string_lossy().into_owned(), masks.mask(&String::from_utf8_lossy(&bytes))));
    }
    Ok(files)
}

/// Packs a directory into a compressed archive, under its own name, and removes the directory.
pub(super) fn pack(folder: &Path, archive: &Path) -> io::Result<()> {
    let file = fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(archive)?;
    let mut builder = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    builder.follow_symlinks(false);
    builder.append_dir_all(folder.file_name().unwrap_or_default(), folder)?;
    builder.into_inner()?.finish()?.sync_all()?;
    fs::remove_dir_all(folder)
}
