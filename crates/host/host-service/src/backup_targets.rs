//! Reports whether this host can use the backup targets.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use hafen_hypervisor::program;
use hafen_operations::backups::{FolderFacts, InspectTargets, TargetFacts};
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
    let config =
        fs::File::open(folder.join("config")).and_then(|file| read_within(file, CONFIG_BYTES_MAXIMUM));
    FolderFacts {
        is_on_root: folder.ancestors().find_map(device) == device(Path::new("/")),
        identity: config.ok().map(|bytes| sha256_hex(&bytes)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_without_its_mount_is_on_the_file_system_above_it() {
        assert_eq!(
            facts(Path::new("/no-such-mount/backups")),
            FolderFacts { is_on_root: true, identity: None }
        );
        assert!(!facts(Path::new("/proc/no-such-folder")).is_on_root);
    }
}
