//! State that survives a restart of the daemon: the node's checkpoint and the incarnation number. The checkpoint is valid for one
//! boot only, so it carries the boot ID and is ignored under another. The incarnation must always grow, because members use it to
//! distinguish a daemon from its earlier runs.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use hafen_protocol::{Incarnation, Now};
use hafen_sys::Fsync;

use crate::private;

/// The node's checkpoint, in the run folder.
const MEMORY_FILE: &str = "node-memory";
/// The last incarnation, in both the run folder and the store.
const RUN_FILE: &str = "incarnation";

/// The file with the node's checkpoint. A reboot empties its file system. In case it does not, the file begins with the boot ID.
pub(crate) struct Memory {
    path: PathBuf,
    boot_id: String,
}

impl Memory {
    pub(crate) fn new(run_dir: &Path, boot_id: &str) -> Self {
        Self { path: run_dir.join(MEMORY_FILE), boot_id: boot_id.to_owned() }
    }

    /// Returns the checkpoint of an earlier run in this boot, if there is one.
    pub(crate) fn load(&self) -> Option<Vec<u8>> {
        let bytes = fs::read(&self.path).ok()?;
        let end = bytes.iter().position(|byte| *byte == b'\n')?;
        (bytes[..end] == *self.boot_id.as_bytes()).then(|| bytes[end + 1..].to_vec())
    }

    /// Replaces the checkpoint atomically.
    pub(crate) fn save(&self, bytes: &[u8]) -> io::Result<()> {
        let mut whole = Vec::with_capacity(self.boot_id.len() + 1 + bytes.len());
        whole.extend_from_slice(self.boot_id.as_bytes());
        whole.push(b'\n');
        whole.extend_from_slice(bytes);
        private::replace(&self.path, &whole, Fsync::Nothing)
    }
}

/// Returns an incarnation above those of all earlier runs on this host. It is the wall-clock time, unless the files have a higher
/// number because the clock was set back. If the files are lost or could not be written, only the clock counts.
pub(crate) fn next_incarnation(run_dir: &Path, store_dir: &Path, now: Now) -> Incarnation {
    let files = [run_dir.join(RUN_FILE), store_dir.join(RUN_FILE)];
    let last =
        files.iter().filter_map(|path| fs::read_to_string(path).ok()?.trim().parse::<u64>().ok()).max();
    let next = now.wall_ms.max(last.map_or(1, |last| last.saturating_add(1)));
    for path in files {
        if let Err(error) = private::replace(&path, next.to_string().as_bytes(), Fsync::Nothing) {
            tracing::error!("the number of this run is not kept in {}: {error}", path.display());
        }
    }
    Incarnation(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_belongs_to_a_boot() {
        let folder = tempfile::tempdir().expect("a folder");
        let memory = Memory::new(folder.path(), "boot-1");
        assert_eq!(memory.load(), None);
        memory.save(b"a\nb").expect("kept");
        assert_eq!(memory.load().as_deref(), Some(&b"a\nb"[..]));
        assert_eq!(Memory::new(folder.path(), "boot-2").load(), None);
    }

    #[test]
    fn runs_are_numbered_upwards_even_when_the_date_goes_back() {
        let (run, store) = (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
        let at = |wall_ms| Now { monotonic_ms: 0, wall_ms };
        let first = next_incarnation(run.path(), store.path(), at(5000));
        let second = next_incarnation(run.path(), store.path(), at(100));
        fs::remove_file(run.path().join(RUN_FILE)).expect("a boot empties the run folder");
        let third = next_incarnation(run.path(), store.path(), at(100));
        assert_eq!((first, second, third), (Incarnation(5000), Incarnation(5001), Incarnation(5002)));
    }
}
