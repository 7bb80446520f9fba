//! Atomic changes of this host's own files: they are staged in a separate folder, committed by one rename, and then installed.
//!
//! A command killed before the rename has changed nothing. After the rename, the next run resumes from the staged files. Replaced
//! files are kept until the end, so that a failed change can be rolled back.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use hafen_system::{HostError, Paths, clock, disk};
use serde::{Deserialize, Serialize};

const MANIFEST: &str = "manifest.json";

/// The command that began a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SetupCommand {
    /// `hafen init`
    Init,
    /// `hafen join`
    Join,
    /// `hafen switch-over`
    SwitchOver,
}

impl std::fmt::Display for SetupCommand {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Init => "hafen init",
            Self::Join => "hafen join",
            Self::SwitchOver => "hafen switch-over",
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Manifest {
    operation: SetupCommand,
    files: Vec<Entry>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    /// The absolute path on the host.
    path: String,
    mode: u32,
}

/// A committed change, which will be completed or rolled back.
#[derive(Debug)]
pub struct Pending {
    paths: Paths,
    manifest: Manifest,
}

impl Pending {
    /// Returns the command that began the pending change, if any. Changes nothing.
    pub(crate) fn begun(paths: &Paths) -> Option<SetupCommand> {
        let bytes = disk::read_optional(&paths.pending_dir().join(MANIFEST)).ok()??;
        serde_json::from_slice(&bytes).ok().map(|manifest: Manifest| manifest.operation)
    }

    /// Loads the change that an earlier run left, if any. Discards an uncommitted one.
    pub fn load(paths: &Paths) -> Result<Option<Self>, HostError> {
        disk::remove_folder(&paths.staging_dir())?;
        let path = paths.pending_dir().join(MANIFEST);
        let Some(bytes) = disk::read_optional(&path)? else { return Ok(None) };
        let manifest = serde_json::from_slice(&bytes).map_err(|error| {
            let folder = paths.pending_dir();
            HostError::state(
                format!("{} cannot be read: {error}", path.display()),
                format!(
                    "It is left from a run that was interrupted: remove {} and try again",
                    folder.display()
                ),
            )
        })?;
        Ok(Some(Self { paths: paths.clone(), manifest }))
    }

    /// Commits a change with its first files, each as (absolute path on the host, content, mode).
    ///
    /// # Errors
    ///
    /// The files cannot be staged. No change is pending then.
    pub fn begin(
        paths: &Paths,
        operation: SetupCommand,
        files: &[(&str, &[u8], u32)],
    ) -> Result<Self, HostError> {
        let staging = paths.staging_dir();
        disk::remove_folder(&staging)?;
        disk::create_folder(&staging, 0o700)?;
        let mut manifest = Manifest { operation, files: Vec::new() };
        for (path, bytes, mode) in files {
            disk::write_whole(&stored(&staging, path), bytes, 0o600)?;
            manifest.files.push(Entry { path: (*path).to_owned(), mode: *mode });
        }
        write_manifest(&staging, &manifest)?;
        let folder = paths.pending_dir();
        fs::rename(&staging, &folder).map_err(HostError::system("rename into", &folder))?;
        disk::sync_folder(&paths.hafen_dir())?;
        Ok(Self { paths: paths.clone(), manifest })
    }

    pub(crate) fn operation(&self) -> SetupCommand {
        self.manifest.operation
    }

    /// Adds or replaces a staged file.
    pub fn add(&mut self, path: &str, bytes: &[u8], mode: u32) -> Result<(), HostError> {
        let folder = self.paths.pending_dir();
        disk::write_whole(&stored(&folder, path), bytes, 0o600)?;
        self.manifest.files.retain(|entry| entry.path != path);
        self.manifest.files.push(Entry { path: path.to_owned(), mode });
        write_manifest(&folder, &self.manifest)
    }

    /// Reads a staged file. Returns `None` if it is not part of the change.
    pub fn read(&self, path: &str) -> Result<Option<Vec<u8>>, HostError> {
        if !self.manifest.files.iter().any(|entry| entry.path == path) {
            return Ok(None);
        }
        disk::read_optional(&self.stored(path))
    }

    /// Returns the path at which a file is staged.
    pub fn stored(&self, path: &str) -> PathBuf {
        stored(&self.paths.pending_dir(), path)
    }

    /// Installs all files. The previous ones are kept until [`Self::finish`].
    ///
    /// # Errors
    ///
    /// A file cannot be written. Retry, or call [`Self::roll_back`].
    pub fn install(&self) -> Result<(), HostError> {
        let old = self.old();
        for entry in &self.manifest.files {
            let full_path = self.paths.at(&entry.path);
            let bytes = disk::read(&self.stored(&entry.path))?;
            let kept = stored(&old, &entry.path);
            let before = disk::read_optional(&full_path)?;
            if before.as_deref() == Some(&bytes) && mode_of(&full_path) == Some(entry.mode) {
                continue;
            }
            if let Some(before) = before
                && !kept.exists()
                && before != bytes
            {
                disk::write_whole(&kept, &before, mode_of(&full_path).unwrap_or(0o600))?;
            }
            if entry.path.starts_with("/etc/hafen/pki/") {
                disk::create_folder(&self.paths.pki_dir(), 0o700)?;
            }
            disk::write_whole(&full_path, &bytes, entry.mode)?;
        }
        Ok(())
    }

    /// Restores the replaced files, deletes the other installed ones, and discards the change.
    pub fn roll_back(self) -> Result<(), HostError> {
        for entry in &self.manifest.files {
            let full_path = self.paths.at(&entry.path);
            let kept = stored(&self.old(), &entry.path);
            let ours = disk::read_optional(&full_path)? == Some(disk::read(&self.stored(&entry.path))?);
            match disk::read_optional(&kept)? {
                Some(before) => disk::write_whole(&full_path, &before, mode_of(&kept).unwrap_or(0o600))?,
                None if ours => disk::remove(&full_path)?,
                None => {}
            }
        }
        self.forget()
    }

    /// Completes the change, and moves the files that it replaced to the backup folder.
    pub fn finish(self) -> Result<(), HostError> {
        let old = self.old();
        if old.is_dir() {
            let kept = replaced(&self.paths, &format!("before-{}", self.manifest.operation))?;
            // The two folders may be on different file systems.
            for entry in &self.manifest.files {
                if let Some(bytes) = disk::read_optional(&stored(&old, &entry.path))? {
                    disk::write_whole(&stored(&kept, &entry.path), &bytes, 0o600)?;
                }
            }
        }
        self.forget()
    }

    /// Discards the change without installing or restoring anything.
    pub fn forget(self) -> Result<(), HostError> {
        let (pending, staging) = (self.paths.pending_dir(), self.paths.staging_dir());
        disk::remove_folder(&staging)?;
        // Rename first, so that a partly deleted change is never loaded.
        fs::rename(&pending, &staging).map_err(HostError::system("rename", &pending))?;
        disk::remove_folder(&staging)
    }

    fn old(&self) -> PathBuf {
        self.paths.pending_dir().join("old")
    }
}

fn write_manifest(folder: &Path, manifest: &Manifest) -> Result<(), HostError> {
    disk::write_whole(&folder.join(MANIFEST), &serde_json::to_vec(manifest).unwrap_or_default(), 0o600)
}

fn stored(folder: &Path, path: &str) -> PathBuf {
    folder.join("files").join(path.trim_start_matches('/'))
}

fn mode_of(path: &Path) -> Option<u32> {
    fs::metadata(path).ok().map(|metadata| metadata.permissions().mode() & 0o7777)
}

/// Creates a backup folder for replaced files, named after the time and the cause `what`.
pub(crate) fn replaced(paths: &Paths, what: &str) -> Result<PathBuf, HostError> {
    let word: String =
        what.chars().map(|char| if char.is_ascii_alphanumeric() { char } else { '-' }).collect();
    let folder = paths.replaced_dir().join(format!("{}-{word}", clock::wall_ms()));
    disk::create_folder(&paths.replaced_dir(), 0o700)?;
    disk::create_folder(&folder, 0o700)?;
    Ok(folder)
}

/// Moves an earlier cluster's state out of the daemon's store, so that it is never mistaken for this cluster's. Returns the
/// backup folder, or `None` if there was nothing to move.
pub fn put_store_aside(paths: &Paths, what: &str) -> Result<Option<PathBuf>, HostError> {
    let store = paths.store_dir();
    let entries = match fs::read_dir(&store) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(HostError::system("list", &store)(error)),
    };
    let old: Vec<PathBuf> = entries
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(|path| *path != paths.replaced_dir())
        .collect();
    if old.iter().all(|path| path.file_name().is_some_and(|name| name == "lost+found")) {
        return Ok(None);
    }
    let folder = replaced(paths, what)?;
    for path in old {
        let to = folder.join(path.file_name().unwrap_or_default());
        fs::rename(&path, &to).map_err(HostError::system("move away", &path))?;
    }
    Ok(Some(folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(paths: &Paths, path: &str, text: &str) {
        disk::write_whole(&paths.at(path), text.as_bytes(), 0o644).unwrap();
    }

    fn text(paths: &Paths, path: &str) -> Option<String> {
        disk::read_text_optional(&paths.at(path)).unwrap()
    }

    const FILES: [(&str, &[u8], u32); 2] = [("/etc/a", b"new", 0o644), ("/etc/hafen/pki/k", b"key", 0o600)];

    #[test]
    fn a_change_goes_on_where_it_was_interrupted() {
        let folder = tempfile::tempdir().unwrap();
        let paths = Paths::new(folder.path());
        write(&paths, "/etc/a", "old");
        Pending::begin(&paths, SetupCommand::Init, &FILES).unwrap();
        assert_eq!(text(&paths, "/etc/a").as_deref(), Some("old"), "nothing is in place yet");
        // Resume, as a later process would.
        let pending = Pending::load(&paths).unwrap().expect("it is known");
        pending.install().unwrap();
        pending.install().unwrap();
        assert_eq!(text(&paths, "/etc/a").as_deref(), Some("new"));
        assert_eq!(mode_of(&paths.at("/etc/hafen/pki/k")), Some(0o600));
        pending.finish().unwrap();
        assert!(Pending::load(&paths).unwrap().is_none());
        let kept: Vec<_> = fs::read_dir(paths.replaced_dir()).unwrap().collect();
        assert_eq!(kept.len(), 1, "what was replaced is kept");
    }

    #[test]
    fn a_change_can_be_taken_back() {
        let folder = tempfile::tempdir().unwrap();
        let paths = Paths::new(folder.path());
        write(&paths, "/etc/a", "old");
        let pending = Pending::begin(&paths, SetupCommand::Join, &FILES).unwrap();
        pending.install().unwrap();
        pending.roll_back().unwrap();
        assert_eq!(text(&paths, "/etc/a").as_deref(), Some("old"));
        assert_eq!(text(&paths, "/etc/hafen/pki/k"), None);
        assert!(!paths.pending_dir().exists());
    }

    #[test]
    fn what_was_not_published_is_not_there() {
        let folder = tempfile::tempdir().unwrap();
        let paths = Paths::new(folder.path());
        disk::write_whole(&paths.staging_dir().join("files/etc/a"), b"x", 0o600).unwrap();
        assert!(Pending::load(&paths).unwrap().is_none());
        assert!(!paths.staging_dir().exists());
        disk::write_whole(&paths.pending_dir().join(MANIFEST), b"{", 0o600).unwrap();
        assert!(Pending::load(&paths).unwrap_err().to_string().contains("interrupted"));
    }
}
