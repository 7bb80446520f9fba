//! Executes the node's storage effects in order, on a separate thread, because a disk can be slow. An effect may depend on
//! earlier ones, such as a rename on a write. So after a failure, all effects that the node issued before it learned of the
//! failure are cancelled. Otherwise an incomplete file could replace a good one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use hafen_node::api::{StorageEffect, StorageError, StoredFiles};
use tokio::sync::mpsc;

use crate::{DaemonError, private};

/// Capacity of the queue of effects.
pub(crate) const EFFECTS_MAXIMUM: usize = 256;
/// A larger file in the store's folder is not Hafen's, and is ignored (1 GiB).
const FILE_BYTES_MAXIMUM: u64 = 1 << 30;

/// A queued effect.
pub(crate) struct QueuedEffect {
    pub(crate) token: u64,
    pub(crate) effect: StorageEffect,
    /// Number of failures that the node knew of when it issued the effect. If there have been more, the effect is cancelled.
    pub(crate) failures_known: u64,
}

/// The result of an effect.
pub(crate) struct EffectResult {
    pub(crate) token: u64,
    pub(crate) result: Result<(), StorageError>,
}

/// The event loop's channels to and from the storage thread.
pub(crate) struct Storage {
    pub(crate) orders: mpsc::Sender<QueuedEffect>,
    pub(crate) ended: mpsc::Receiver<EffectResult>,
}

/// Starts the storage thread. It ends when the [`Storage`] is dropped.
pub(crate) fn start(folder: PathBuf) -> io::Result<Storage> {
    let (orders, mut incoming) = mpsc::channel::<QueuedEffect>(EFFECTS_MAXIMUM);
    let (answers, ended) = mpsc::channel(EFFECTS_MAXIMUM);
    std::thread::Builder::new().name("storage".to_owned()).spawn(move || {
        let mut disk = Disk { folder, failures: 0 };
        while let Some(order) = incoming.blocking_recv() {
            let token = order.token;
            let result = disk.carry_out(order);
            if answers.blocking_send(EffectResult { token, result }).is_err() {
                return;
            }
        }
    })?;
    Ok(Storage { orders, ended })
}

struct Disk {
    folder: PathBuf,
    failures: u64,
}

impl Disk {
    fn carry_out(&mut self, order: QueuedEffect) -> Result<(), StorageError> {
        if order.failures_known < self.failures {
            return Err(StorageError::Cancelled);
        }
        apply(&self.folder, &order.effect).map_err(|error| {
            self.failures += 1;
            match error.kind() {
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => StorageError::Full,
                _ => StorageError::Failed(format!("{}: {error}", describe(&order.effect))),
            }
        })
    }
}

fn describe(effect: &StorageEffect) -> String {
    match effect {
        StorageEffect::Write { file, .. } => format!("write {file}"),
        StorageEffect::Append { file, .. } => format!("append to {file}"),
        StorageEffect::Truncate { file, .. } => format!("truncate {file}"),
        StorageEffect::Sync { file } => format!("sync {file}"),
        StorageEffect::Rename { from, to } => format!("rename {from} to {to}"),
        StorageEffect::Remove { file } => format!("remove {file}"),
        StorageEffect::SyncDirectory => "sync the folder".to_owned(),
    }
}

fn apply(folder: &Path, effect: &StorageEffect) -> io::Result<()> {
    match effect {
        StorageEffect::Write { file, bytes } => private::create(&path(folder, file)?)?.write_all(bytes),
        StorageEffect::Append { file, bytes } => private::append(&path(folder, file)?)?.write_all(bytes),
        StorageEffect::Truncate { file, length } => {
            OpenOptions::new().write(true).open(path(folder, file)?)?.set_len(*length)
        }
        StorageEffect::Sync { file } => OpenOptions::new().write(true).open(path(folder, file)?)?.sync_data(),
        StorageEffect::Rename { from, to } => fs::rename(path(folder, from)?, path(folder, to)?),
        StorageEffect::Remove { file } => match fs::remove_file(path(folder, file)?) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        },
        StorageEffect::SyncDirectory => File::open(folder)?.sync_all(),
    }
}

/// Returns the path of a file in the store. Only plain, non-hidden names are valid.
fn path(folder: &Path, file: &str) -> io::Result<PathBuf> {
    if file.is_empty() || file.contains('/') || file.starts_with('.') {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("'{file}' is not a file of the store"),
        ));
    }
    Ok(folder.join(file))
}

/// Reads all files of the store. Creates the folder if it is missing.
pub(crate) fn load(folder: &Path) -> Result<StoredFiles, DaemonError> {
    hafen_sys::closed_folder(folder).map_err(DaemonError::system("create", folder))?;
    let mut files = StoredFiles::new();
    for entry in fs::read_dir(folder).map_err(DaemonError::system("read", folder))? {
        let entry = entry.map_err(DaemonError::system("read", folder))?;
        let metadata = entry.metadata().map_err(DaemonError::system("look at", entry.path()))?;
        let Ok(name) = entry.file_name().into_string() else { continue };
        if metadata.is_file() && metadata.len() <= FILE_BYTES_MAXIMUM && !name.starts_with('.') {
            let bytes = fs::read(entry.path()).map_err(DaemonError::system("read", entry.path()))?;
            files.insert(name, bytes);
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(token: u64, effect: StorageEffect, failures_known: u64) -> QueuedEffect {
        QueuedEffect { token, effect, failures_known }
    }

    fn write(file: &str, bytes: &[u8]) -> StorageEffect {
        StorageEffect::Write { file: file.into(), bytes: bytes.into() }
    }

    #[test]
    fn effects_are_applied() {
        let folder = tempfile::tempdir().expect("a folder");
        let effects = [
            write("log", b"abc"),
            StorageEffect::Append { file: "log".into(), bytes: b"def".into() },
            StorageEffect::Truncate { file: "log".into(), length: 4 },
            StorageEffect::Sync { file: "log".into() },
            StorageEffect::Rename { from: "log".into(), to: "new".into() },
            StorageEffect::SyncDirectory,
            StorageEffect::Remove { file: "missing".into() },
        ];
        for effect in effects {
            apply(folder.path(), &effect).expect("done");
        }
        let files = load(folder.path()).expect("read");
        assert_eq!(files.into_iter().collect::<Vec<_>>(), [("new".to_owned(), b"abcd".to_vec())]);
    }

    #[test]
    fn names_stay_in_the_folder() {
        let folder = tempfile::tempdir().expect("a folder");
        for name in ["../x", "", ".hidden", "a/b"] {
            apply(folder.path(), &write(name, b"x")).expect_err("refused");
        }
    }

    #[test]
    fn what_was_given_in_ignorance_of_a_failure_is_cancelled() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut disk = Disk { folder: folder.path().to_owned(), failures: 0 };
        let missing = StorageEffect::Sync { file: "missing".into() };
        assert!(matches!(disk.carry_out(order(1, missing, 0)), Err(StorageError::Failed(_))));
        assert_eq!(disk.carry_out(order(2, write("a", b"x"), 0)), Err(StorageError::Cancelled));
        assert_eq!(disk.carry_out(order(3, write("b", b"x"), 1)), Ok(()));
        let names: Vec<String> = load(folder.path()).expect("read").into_keys().collect();
        assert_eq!(names, ["b"]);
    }

    #[test]
    fn a_full_disk_is_distinguished_from_a_broken_one() {
        let folder = tempfile::tempdir().expect("a folder");
        std::os::unix::fs::symlink("/dev/full", folder.path().join("log")).expect("a link");
        let mut disk = Disk { folder: folder.path().to_owned(), failures: 0 };
        let append = StorageEffect::Append { file: "log".into(), bytes: b"x".into() };
        assert_eq!(disk.carry_out(order(1, append, 0)), Err(StorageError::Full));
    }
}
