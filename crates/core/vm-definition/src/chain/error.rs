//! The reasons why a change of a VM's layers is refused.

use std::fmt;

use super::{SNAPSHOTS_MAXIMUM, SnapshotState};

pub(super) const NAME_BYTES_MAXIMUM: usize = 40;
pub(super) const DESCRIPTION_CHARS_MAXIMUM: usize = 200;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChainError {
    /// This task has a job on the VM.
    Busy(String),
    /// The task has no job of the kind that the edit needs.
    NoJob,
    /// The VM has started since the task read its job.
    Restarted,
    /// Another tool's block job is moving this disk.
    BlockJob(String),
    Name(String),
    Description,
    Exists(String),
    NoSnapshot(String),
    TooManySnapshots,
    TooManyUnused,
    /// This snapshot is in the way, or cannot be reverted to.
    Incomplete(String, SnapshotState),
    /// Snapshots include the disk with this target.
    HasSnapshots(String),
    NoDisk(String),
    NoDisks,
    Xen,
    /// A disk's target, and why it cannot have layers.
    Disk(String, &'static str),
    /// libvirt keeps the UEFI variables or the TPM's state.
    Firmware,
    /// The edit was given no file, or one that is not new, for this disk or state.
    File(String),
    /// A definition that a user has given has an earlier generation, and other disks.
    Outdated,
    /// The reason why the definition cannot be read or stored.
    Invalid(String),
}

impl From<String> for ChainError {
    fn from(why: String) -> Self {
        Self::Invalid(why)
    }
}

impl fmt::Display for ChainError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Busy(task) => format!("task {task} is changing the VM's disks. Wait for it, or cancel it"),
            Self::NoJob => "the VM's definition no longer has this task's job. Run the command again".to_owned(),
            Self::Restarted => "the VM has started again during this step. Run the command again".to_owned(),
            Self::BlockJob(target) => format!("a block job of libvirt is moving {target}. End that job first"),
            Self::Name(name) => format!(
                "{name:?} is not a valid snapshot name. Use up to {NAME_BYTES_MAXIMUM} letters, digits, '.', '_' and '-', \
                 and begin with a letter or digit"
            ),
            Self::Description => {
                format!("a description is one line of at most {DESCRIPTION_CHARS_MAXIMUM} characters")
            }
            Self::Exists(name) => format!("the VM has a snapshot {name} already. Choose another name"),
            Self::NoSnapshot(name) => format!("the VM has no snapshot {name:?}"),
            Self::TooManySnapshots => format!("a VM can have {SNAPSHOTS_MAXIMUM} snapshots. Delete one first"),
            Self::TooManyUnused => {
                "too many unused layers of the VM wait for deletion. Check its hosts and storage".to_owned()
            }
            Self::Incomplete(name, state) => {
                let why = match state {
                    SnapshotState::Deleting => "is partly deleted",
                    SnapshotState::Damaged => "is damaged, because another tool has changed its layers",
                    SnapshotState::Creating | SnapshotState::Complete => "was not completed",
                };
                format!("the snapshot {name} {why}. Delete it")
            }
            Self::HasSnapshots(target) => format!("the disk {target} has snapshots. Delete them first"),
            Self::NoDisk(target) => format!("the VM has no disk {target:?} that it alone writes"),
            Self::NoDisks => "the VM has no disk that it writes".to_owned(),
            Self::Xen => "snapshots and disk moves need KVM. Stop the Xen VM, and back it up or clone it".to_owned(),
            Self::Disk(target, why) => format!("the disk {target} cannot have snapshots or move, because {why}"),
            Self::Firmware => "libvirt keeps the VM's UEFI variables or TPM state, so a snapshot cannot include them. \
                               Use a backup"
                .to_owned(),
            Self::File(what) => format!("the task has no new file for {what}"),
            Self::Outdated => "the VM's disks have changed since this definition was saved, so it would lose the latest writes. \
                               Change the current one with `hafen vm edit`"
                .to_owned(),
            Self::Invalid(why) => why.clone(),
        };
        out.write_str(&text)
    }
}

impl std::error::Error for ChainError {}
