//! Reports whether this host can use the backup targets.

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use hafen_hypervisor::program;
use hafen_operations::backups::{DiscardRepository, FolderFacts, InspectTargets, TargetFacts};
use hafen_operations::read_within;
use hafen_system::disk::sha256_hex;

/// Timeout for all folders together. A lost NFS server blocks for ever.
const FOLDERS_TIMEOUT: Duration = Duration::from_secs(5);
const CONFIG_BYTES_MAXIMUM: usize = 64 << 10;

pub(crate) fn inspect(call: InspectTargets) -> TargetFacts {
    let (sender, receiver) = mpsc::channel();
    for folder in call.folders {
        let sender = sender.clone();
        // A thread that hangs ends with this process.
        thread::spawn(move || drop(sender.send((folder.clone(), facts(Path::new(&folder))))));
    }
    drop(sender);
    let deadline = Instant::now() + FOLDERS_TIMEOUT;
    let has_restic = program::output(Command::new("restic").arg("version"), crate::deadline()).is_ok();
    let next = || receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok();
    TargetFacts { has_restic, folders: std::iter::from_fn(next).collect() }
}

fn facts(folder: &Path) -> FolderFacts {
    // The dot makes an automounter mount the folder.
    let device = |path: &Path| fs::metadata(path.join(".")).ok().map(|metadata| metadata.dev());
    // Opening a folder also makes an NFS client forget that a name in it was missing.
    let is_missing = |path: &Path| {
        fs::read_dir(path)
            .is_err_and(|error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
    };
    let (lacks_parent, is_missing) = (folder.parent().is_some_and(is_missing), is_missing(folder));
    let config =
        fs::File::open(folder.join("config")).and_then(|file| read_within(file, CONFIG_BYTES_MAXIMUM));
    FolderFacts {
        is_on_root: folder.ancestors().find_map(device) == device(Path::new("/")),
        identity: config.ok().map(|bytes| sha256_hex(&bytes)),
        lacks_parent,
        is_missing,
    }
}

fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect()
}

/// Removes what `restic init` has made. It fails before the first removal if the repository holds anything else.
pub(crate) fn discard(call: &DiscardRepository) -> io::Result<()> {
    let folder = Path::new(&call.folder);
    let mut empty = children(&folder.join("data"))?;
    empty.extend(["snapshots", "index", "locks"].map(|name| folder.join(name)));
    for path in &empty {
        if !children(path)?.is_empty() {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
    }
    fs::remove_file(folder.join("config"))?;
    children(&folder.join("keys"))?.iter().try_for_each(fs::remove_file)?;
    empty.extend(["data", "keys"].map(|name| folder.join(name)));
    empty.extend(call.removes_folder.then(|| folder.to_owned()));
    empty.iter().try_for_each(fs::remove_dir)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_without_its_mount_is_on_the_file_system_above_it() {
        assert_eq!(
            facts(Path::new("/no-such-mount/backups")),
            FolderFacts { is_on_root: true, identity: None, lacks_parent: true, is_missing: true }
        );
        assert!(!facts(Path::new("/proc/no-such-folder")).is_on_root);
    }

    #[test]
    fn only_a_repository_that_holds_nothing_is_discarded() -> io::Result<()> {
        let parent = tempfile::tempdir()?;
        let folder = parent.path().join("hafen");
        for name in ["data/00", "snapshots", "index", "locks", "keys"] {
            fs::create_dir_all(folder.join(name))?;
        }
        for name in ["config", "keys/1", "data/00/1"] {
            fs::write(folder.join(name), "x")?;
        }
        let call = DiscardRepository { folder: folder.display().to_string(), removes_folder: true };
        assert!(discard(&call).is_err() && facts(&folder).identity.is_some());
        fs::remove_file(folder.join("data/00/1"))?;
        discard(&call)?;
        assert!(facts(&folder).is_missing && !facts(&folder).lacks_parent);
        Ok(())
    }
}
