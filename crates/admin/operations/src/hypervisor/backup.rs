//! The calls by which a host makes, lists, checks and removes backups. `docs/reference/backup-format.md` describes what they store.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::BytesWritten;

/// The names of a VM's firmware state among the [`Manifest::items`]. A disk has its name in the guest, such as `vda`.
pub const UEFI_ITEM: &str = "uefi";
pub const TPM_ITEM: &str = "tpm";
/// A job ends by itself when nobody has asked for its progress for this long.
pub const BACKUP_JOB_ABANDONED_AFTER: Duration = Duration::from_secs(600);
const QUERY_TIMEOUT: Duration = Duration::from_secs(28);

/// A restic repository with its secrets. Never store it in a task.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repository {
    /// An absolute path, or restic's `sftp:`, `s3:` or `rest:` address.
    pub location: String,
    pub password: String,
    /// Variables for restic, such as `AWS_SECRET_ACCESS_KEY`.
    pub environment: BTreeMap<String, String>,
}

impl fmt::Debug for Repository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Repository")
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupErrorKind {
    NoRestic,
    WrongPassword,
    /// The location answers, and holds no repository.
    NoRepository,
    Unreachable,
    TargetFull,
    Damaged,
    /// Another process uses the repository, or its lock has not expired yet. Try again later.
    Locked,
    /// The target refuses access, or a deletion.
    Denied,
    NoSuchBackup,
    /// The host has no room for the blocks that the guest overwrites during a backup.
    ScratchFull,
    /// The VM was started, stopped or moved, or the job was killed. Run it again.
    Interrupted,
    Cancelled,
    /// This VM cannot be backed up in its present state.
    Unsupported,
    #[serde(other)]
    Other,
}

/// A failure, with a message that names the cause and the next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupError {
    pub kind: BackupErrorKind,
    pub message: String,
}

impl BackupError {
    pub fn new(kind: BackupErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }
}

impl fmt::Display for BackupError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for BackupError {}

impl From<String> for BackupError {
    fn from(message: String) -> Self {
        Self::new(BackupErrorKind::Other, message)
    }
}

impl From<std::io::Error> for BackupError {
    fn from(error: std::io::Error) -> Self {
        error.to_string().into()
    }
}

/// The state of the guest's file systems in a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Consistency {
    Stopped,
    /// The guest's agent had frozen them.
    Frozen,
    /// As after a power cut.
    #[default]
    #[serde(other)]
    Crash,
}

/// A complete backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedBackup {
    /// 16 hexadecimal digits. Its snapshots in the repository have the tag `backup=ID`.
    pub id: String,
    /// The VM, or the name of a backup of files.
    pub name: String,
    /// The VM's UUID in lower case, which a rename keeps. Empty if it has none.
    #[serde(default)]
    pub uuid: String,
    /// The cluster that made it.
    pub owner: String,
    /// The point in time that it shows.
    pub time_s: u64,
    pub consistency: Consistency,
    /// The size of its disks.
    pub bytes: u64,
    /// How much of that was read. After the first backup, only changes are.
    pub read_bytes: u64,
    /// How much the repository has grown.
    pub added_bytes: u64,
}

/// A disk or a firmware state in a backup, as the raw bytes that the guest sees.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupItem {
    pub name: String,
    pub bytes: u64,
    /// The SHA-256 of the file `NAME.sha256`, which has the hash of each piece.
    pub sha256: String,
}

/// The description of a backup. It is stored last, so a backup without it does not exist.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub version: u32,
    pub name: String,
    pub time_s: u64,
    pub consistency: Consistency,
    /// The VM's stored definition. Empty in a backup of files.
    pub definition: String,
    /// Disks that the guest cannot write, or that several VMs share, are not among them.
    pub items: Vec<BackupItem>,
    /// Small texts by their file names, as the job got them.
    pub files: BTreeMap<String, String>,
}

/// An item of a backup, as the content of a new disk. The host that writes it reads the target's secrets from the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreSource {
    /// The name of the backup target.
    pub target: String,
    /// [`ListedBackup::id`].
    pub backup: String,
    /// [`BackupItem::name`].
    pub item: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupOrder {
    /// The VM's resource, or a name for the files.
    pub name: String,
    pub owner: String,
    /// The VM's stored definition. `None` backs up only `files`.
    pub definition: Option<String>,
    /// Whether the VM runs on this host. Otherwise it must be stopped on all hosts, and stay so.
    pub is_running: bool,
    /// Whether the job goes on when the guest's agent connects or disconnects.
    #[serde(default)]
    pub ignores_agent: bool,
    pub files: BTreeMap<String, String>,
    /// Whether to read unchanged blocks too.
    pub is_full: bool,
    /// Limit of the upload.
    pub limit_bytes_per_second: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupJob {
    Create(BackupOrder),
    /// Removes these backups, and the data of backups that were cut off. `prunes` also frees their space.
    Forget {
        backups: Vec<String>,
        prunes: bool,
    },
    /// Checks the repository's structure, and that each backup has its data.
    Verify {
        reads_data: bool,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BackupProgress {
    Running(BytesWritten),
    /// With the new backup, if the job has made one.
    Done(Option<ListedBackup>),
    Failed(BackupError),
}

hafen_rpc::calls! {
    /// Opens a repository. With `creates`, it is created if there is none. Returns whether it was created.
    "backup.open" => OpenRepository { repository: Repository, creates: bool } -> Result<bool, BackupError>, timeout = QUERY_TIMEOUT;
    /// Lists the complete backups, the newest first.
    "backup.list" => ListBackups { repository: Repository, name: Option<String> } -> Result<Vec<ListedBackup>, BackupError>, timeout = QUERY_TIMEOUT;
    "backup.manifest" => ReadManifest { repository: Repository, backup: String } -> Result<Manifest, BackupError>, timeout = QUERY_TIMEOUT;
    /// Starts a detached process for a job, unless one has started for this token, and reports how far it is. A token runs once.
    "backup.run" => RunBackupJob { token: String, repository: Repository, job: BackupJob } -> BackupProgress;
    /// Ends a job, or keeps it from starting. Returns `false` until it has ended.
    "backup.cancel" => CancelBackupJob { token: String } -> bool;
}
