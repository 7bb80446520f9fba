//! The chains of layers of a VM's disks, and its snapshots.
//!
//! A snapshot or a move changes which file has a disk's latest writes, and a start from any other file loses them. So the stored
//! definition must name a chain with all acknowledged writes at every moment. It lists each disk's layers as `<backingStore>`, and
//! its metadata has a [`Chain`]. Each edit raises the generation, which the coordinator never lets decrease.

mod edits;
mod error;
mod following;
mod layers;
mod stored;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use error::ChainError;

/// Limit of a VM's snapshots. Each layer slows down reads.
pub const SNAPSHOTS_MAXIMUM: usize = 8;

/// One image of a disk's chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layer {
    /// A block device if it is below `/dev`, and otherwise a file.
    pub path: String,
    pub format: String,
}

impl Layer {
    pub fn qcow2(path: &str) -> Self {
        Self { path: path.to_owned(), format: "qcow2".to_owned() }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SnapshotState {
    /// The definition has the overlays, and the running VM may not have switched to them.
    Creating,
    Complete,
    /// Its layers may be partly overwritten by a merge.
    Deleting,
    /// Another tool has changed or removed one of its layers.
    Damaged,
}

impl SnapshotState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Creating => "creating",
            Self::Complete => "complete",
            Self::Deleting => "deleting",
            Self::Damaged => "damaged",
        }
    }

    /// Whether the running VM may have other layers than the definition.
    fn is_unfinished(self) -> bool {
        matches!(self, Self::Creating | Self::Deleting)
    }
}

/// The files or volumes with copies of the UEFI variables and of the TPM's state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedFirmware {
    pub variables: Option<String>,
    pub tpm: Option<String>,
}

impl SavedFirmware {
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        self.variables.iter().chain(&self.tpm)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub name: String,
    pub description: String,
    /// In seconds since the Unix epoch.
    pub created: u64,
    pub state: SnapshotState,
    /// Whether the guest's file systems were frozen.
    pub is_quiesced: bool,
    /// The layer that has each disk's content at that time, by the disk's target.
    pub layers: BTreeMap<String, String>,
    pub firmware: SavedFirmware,
    /// The domain's XML at that time, without the sources of those disks. It can have passwords, so it is never serialized.
    #[serde(skip)]
    definition: String,
}

/// The input of [`crate::VmDefinition::with_snapshot`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewSnapshot {
    pub name: String,
    pub description: String,
    /// In seconds since the Unix epoch.
    pub created: u64,
    /// An empty qcow2 image for each disk, by the disk's target.
    pub overlays: BTreeMap<String, String>,
    pub firmware: SavedFirmware,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChainJobKind {
    Create { snapshot: String },
    Revert { snapshot: String },
    Delete { snapshot: String },
    Move { target: String, to: Layer },
    Restore,
}

/// The mark of a task that changes the chain. A VM has at most one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainJob {
    /// The task's ID.
    pub task: String,
    pub kind: ChainJobKind,
    /// The files that the task creates. They are recorded first, so that none is left behind.
    pub files: Vec<String>,
    /// The number of times that the VM has started, or another tool has changed its disks, during the job. What the task has
    /// observed before that is outdated.
    pub starts: u32,
}

/// One disk's part of the deletion of a snapshot: `upper` is written into `lower`, and then dropped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Merge {
    pub target: String,
    pub upper: Layer,
    pub lower: Layer,
    /// Whether `upper` is the layer that the guest writes.
    pub is_top: bool,
}

/// The records about a VM's layers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// The number of changes so far.
    pub generation: u64,
    /// The oldest first.
    pub snapshots: Vec<Snapshot>,
    pub job: Option<ChainJob>,
    /// Files that the VM has dropped for good. The sweeper deletes these, and no others.
    pub unused: Vec<String>,
}

impl Chain {
    pub fn snapshot(&self, name: &str) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.name == name)
    }

    /// Whether a snapshot includes the disk with this target.
    pub fn has_snapshot_of(&self, target: &str) -> bool {
        self.snapshots.iter().any(|snapshot| snapshot.layers.contains_key(target))
    }

    /// Refuses a change that would break the snapshots of a disk, or disturb a job.
    pub fn must_not_hold(&self, target: &str) -> Result<(), ChainError> {
        match &self.job {
            Some(job) => Err(ChainError::Busy(job.task.clone())),
            None if self.has_snapshot_of(target) => Err(ChainError::HasSnapshots(target.to_owned())),
            None => Ok(()),
        }
    }
}
