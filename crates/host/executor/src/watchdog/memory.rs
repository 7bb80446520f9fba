//! Saves the watchdog's state for the next executor of this boot. An armed watchdog keeps running when its executor dies. Without
//! this file, the next executor would not feed it until a daemon reports, and the host could be reset before that.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use hafen_sys::{Fsync, write_atomic};
use serde::{Deserialize, Serialize};

use super::{TimeoutSpec, WatchdogConfig};

#[derive(Debug, Serialize, Deserialize)]
struct StateFile {
    boot_id: String,
    timeout_ms: u64,
    #[serde(default)]
    limit_ms: Option<u64>,
    #[serde(default)]
    idle: bool,
    #[serde(default)]
    watchdog: Option<WatchdogConfig>,
    #[serde(default)]
    fed_until_uptime_ms: Option<u64>,
}

/// The saved state of a running watchdog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SavedWatchdog {
    /// The request for which the timeout was set.
    pub(crate) spec: TimeoutSpec,
    /// Whether no host relies on the watchdog, so that it is fed without a daemon's permission.
    pub(crate) idle: bool,
    /// The watchdog in use. The configuration may name a different one by the time this is read.
    pub(crate) watchdog: Option<WatchdogConfig>,
    /// The host's uptime until which the daemon's last report allows feeding.
    pub(crate) fed_until_uptime_ms: Option<u64>,
}

/// A file beside the journal that records whether the watchdog runs, so that the next executor reopens it before it expires.
#[derive(Debug)]
pub(crate) struct Memory {
    path: PathBuf,
    boot_id: String,
}

impl Memory {
    pub(crate) fn beside(journal: &Path, boot_id: &str) -> Self {
        Self { path: journal.with_extension("watchdog"), boot_id: boot_id.to_owned() }
    }

    /// Reads the state of a watchdog that an earlier executor of this boot left running.
    pub(crate) fn recall(&self) -> Option<SavedWatchdog> {
        let remembered: StateFile = serde_json::from_slice(&fs::read(&self.path).ok()?).ok()?;
        let StateFile { boot_id, timeout_ms, limit_ms, idle, watchdog, fed_until_uptime_ms } = remembered;
        let spec = TimeoutSpec { timeout_ms, limit_ms: limit_ms.unwrap_or(timeout_ms) };
        (boot_id == self.boot_id).then_some(SavedWatchdog { spec, idle, watchdog, fed_until_uptime_ms })
    }

    /// Saves the state, or removes the file for `None`. If that fails, the next executor learns of the watchdog from the daemon.
    pub(crate) fn remember(&self, left: Option<&SavedWatchdog>) -> io::Result<()> {
        let Some(left) = left.cloned() else {
            return match fs::remove_file(&self.path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => Ok(()),
            };
        };
        let remembered = StateFile {
            boot_id: self.boot_id.clone(),
            timeout_ms: left.spec.timeout_ms,
            limit_ms: Some(left.spec.limit_ms),
            idle: left.idle,
            watchdog: left.watchdog,
            fed_until_uptime_ms: left.fed_until_uptime_ms,
        };
        let new = self.path.with_extension("watchdog-new");
        write_atomic(&self.path, &new, 0o644, Fsync::Nothing, &serde_json::to_vec(&remembered)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_memory_of_another_boot_is_void() {
        let folder = tempfile::tempdir().expect("a folder");
        let journal = folder.path().join("executor.journal");
        let memory = Memory::beside(&journal, "boot1");
        let spec = TimeoutSpec { timeout_ms: 7_000, limit_ms: 9_000 };
        let watchdog = Some(WatchdogConfig::Device("/dev/watchdog1".into()));
        let left = SavedWatchdog { spec, idle: true, watchdog, fed_until_uptime_ms: Some(1) };
        assert_eq!(memory.recall(), None);
        memory.remember(Some(&left)).expect("written");
        assert_eq!(Memory::beside(&journal, "boot1").recall(), Some(left));
        assert_eq!(Memory::beside(&journal, "boot2").recall(), None);
        memory.remember(None).expect("removed");
        memory.remember(None).expect("removing twice is no error");
        assert_eq!(memory.recall(), None);
    }

    #[test]
    fn what_an_older_executor_wrote_is_understood() {
        let folder = tempfile::tempdir().expect("a folder");
        let journal = folder.path().join("executor.journal");
        fs::write(journal.with_extension("watchdog"), r#"{"boot_id":"b","timeout_ms":5000}"#)
            .expect("written");
        let spec = TimeoutSpec { timeout_ms: 5_000, limit_ms: 5_000 };
        let left = SavedWatchdog { spec, idle: false, watchdog: None, fed_until_uptime_ms: None };
        assert_eq!(Memory::beside(&journal, "b").recall(), Some(left));
    }
}
