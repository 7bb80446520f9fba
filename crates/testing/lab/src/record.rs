//! The record of a lab's processes and outside directories, so that even a broken lab can be removed completely.

use std::fs;
use std::io;
use std::path::PathBuf;

use hafen_sys::ProcessIdentity;
use serde::{Deserialize, Serialize};

use crate::{LabError, Layout};

/// The record in the lab's directory. Each entry is saved before the directory is created or the process begins its work.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The machine's boot ID when the processes were recorded.
    pub machine_boot_id: String,
    /// The processes that own the lab. Only the power switch is recorded.
    pub processes: Vec<HeldProcess>,
    /// Directories outside the lab's that were created as mount points, innermost last.
    pub folders: Vec<PathBuf>,
}

/// A recorded process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldProcess {
    /// The process's name in the lab: `power-switch`.
    pub name: String,
    pub pid: u32,
    /// Start time in clock ticks since boot.
    pub start_time_ticks: u64,
}

impl HeldProcess {
    /// Returns the identity that distinguishes the process from a later one with the same PID.
    pub fn identity(&self) -> ProcessIdentity {
        ProcessIdentity { pid: self.pid, start_time_ticks: self.start_time_ticks }
    }
}

impl Record {
    /// Loads the record from the lab's directory. A missing or damaged one counts as empty.
    pub fn load(layout: &Layout) -> Self {
        let text = fs::read(layout.record()).unwrap_or_default();
        let mut record: Self = serde_json::from_slice(&text).unwrap_or_default();
        // PIDs from another boot of the machine are meaningless.
        if hafen_sys::boot_id().is_ok_and(|id| id != record.machine_boot_id) {
            record.processes.clear();
        }
        record
    }

    /// Writes the record, with the current boot ID.
    pub fn save(&mut self, layout: &Layout) -> Result<(), LabError> {
        let path = layout.record();
        self.machine_boot_id = hafen_sys::boot_id().map_err(LabError::system("read", "the boot id"))?;
        let text = serde_json::to_vec_pretty(self).map_err(io::Error::from);
        text.and_then(|text| fs::write(&path, text)).map_err(LabError::system("write", &path))
    }

    /// Returns the recorded processes that still run.
    pub fn running(&self) -> impl Iterator<Item = &HeldProcess> {
        self.processes.iter().filter(|process| process.identity().is_running())
    }
}
