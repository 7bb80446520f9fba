//! A task as clients see it.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A task's ID, written as 8 hex digits. The client chooses it at random, so that a submission can be repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct TaskId(pub u32);

impl fmt::Display for TaskId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&format!("{:08x}", self.0))
    }
}

impl FromStr for TaskId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_hex = text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u32::from_str_radix(text, 16).ok().filter(|_| is_hex);
        number.map(Self).ok_or_else(|| "a task's ID has 8 hex digits, as in `hafen task list`".to_owned())
    }
}

impl From<TaskId> for String {
    fn from(id: TaskId) -> Self {
        id.to_string()
    }
}

impl TryFrom<String> for TaskId {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

/// The kind of work that a task does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TaskKind {
    Migrate,
    Restart,
    Power,
    Drain,
    RebootHost,
    Update,
    CreateVm,
    CloneVm,
    DeleteVm,
    ChangeVm,
    RenameVm,
    /// Brings a VM to the state that a request to the API describes.
    ApplyVm,
    /// Adds, changes or removes a disk, CD drive or network card.
    ChangeDevices,
    /// Creates a VM from the files of another product.
    ImportVm,
    /// Restores a VM from a backup, as a new VM or in place.
    RestoreVm,
    /// Boots a backup without a network, and removes it again.
    TestRestore,
    /// Creates a snapshot, reverts to one, or deletes one.
    Snapshot,
    MoveDisk,
    AddImage,
    RemoveImage,
    Backup,
    VerifyBackups,
    PruneBackups,
    SiteApply,
    Fix,
    Selftest,
    /// A kind from a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

impl TaskKind {
    /// The name in JSON and in listings.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Migrate => "migrate",
            Self::Restart => "restart",
            Self::Power => "power",
            Self::Drain => "drain",
            Self::RebootHost => "reboot-host",
            Self::Update => "update",
            Self::CreateVm => "create-vm",
            Self::CloneVm => "clone-vm",
            Self::DeleteVm => "delete-vm",
            Self::ChangeVm => "change-vm",
            Self::RenameVm => "rename-vm",
            Self::ApplyVm => "apply-vm",
            Self::ChangeDevices => "change-devices",
            Self::ImportVm => "import-vm",
            Self::RestoreVm => "restore-vm",
            Self::TestRestore => "test-restore",
            Self::Snapshot => "snapshot",
            Self::MoveDisk => "move-disk",
            Self::AddImage => "add-image",
            Self::RemoveImage => "remove-image",
            Self::Backup => "backup",
            Self::VerifyBackups => "verify-backups",
            Self::PruneBackups => "prune-backups",
            Self::SiteApply => "site-apply",
            Self::Fix => "fix",
            Self::Selftest => "selftest",
            Self::Unknown => "unknown",
        }
    }
}

/// An object that a task works on. Two tasks never work on the same one at once.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    Resource(String),
    /// A resource that the task does not hold. It needs the same rights, and conflicts with nothing.
    Shared(String),
    Host(String),
    /// Conflicts with every [`Subject::Host`].
    AllHosts,
    Site,
}

impl fmt::Display for Subject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Resource(name) | Self::Shared(name) | Self::Host(name) => name,
            Self::AllHosts => "all hosts",
            Self::Site => "the site",
        })
    }
}

/// The state of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TaskState {
    /// Waits for an earlier task on one of its subjects.
    #[default]
    Queued,
    Running,
    /// Keeps its subjects, and waits to be resumed or cancelled.
    Halted,
    /// Takes its steps back, after a failure or a cancel.
    Undoing,
    Succeeded,
    Failed,
    Cancelled,
}

impl TaskState {
    #[must_use]
    pub fn is_ended(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed | Self::Cancelled)
    }

    /// The name in JSON and in listings.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Queued => "queued",
            Self::Running => "running",
            Self::Halted => "halted",
            Self::Undoing => "undoing",
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }
}

/// The progress of a task's current step.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// The current step, in a few words.
    pub step: String,
    /// The host that the step leads to or works on.
    pub target: Option<String>,
    pub done: Option<u64>,
    pub total: Option<u64>,
    /// Whether `done`, `total` and the rate count bytes.
    pub is_bytes: bool,
    pub rate_per_second: Option<u64>,
    pub seconds_left: Option<u64>,
}

/// The outcome of a task, or the reason why it is halted or undoing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TaskResult {
    pub message: String,
    /// `None` if nothing has failed.
    pub cause: Option<FailureCause>,
}

/// The class of a task's failure. It decides the exit status and the API's error code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureCause {
    Invalid,
    NotFound,
    /// Another task or change is in the way, or the task is halted.
    Conflict,
    /// Somebody has cancelled the task, so a script should not repeat it.
    Cancelled,
    Permission,
    Unavailable,
    #[serde(other)]
    Other,
}

/// A line of a task's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLine {
    /// Milliseconds since the Unix epoch.
    pub wall_ms: u64,
    pub level: LogLevel,
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogLevel {
    Info,
    Warning,
}

/// Work that takes longer than a moment. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Task {
    pub id: TaskId,
    pub kind: TaskKind,
    pub title: String,
    /// The user who submitted it, as the daemon has authenticated them.
    pub user: String,
    /// The user and program that its changes are recorded under: `USER: PROGRAM`.
    pub origin: String,
    pub subjects: BTreeSet<Subject>,
    pub state: TaskState,
    /// The host whose daemon runs it, or ran it last.
    pub host: Option<String>,
    pub created_ms: u64,
    pub ended_ms: Option<u64>,
    /// Whether it has made its change, and only sees it through. A command without a terminal returns then.
    pub is_committed: bool,
    /// Whether a cancel would take effect at the current step. Otherwise it waits for a step that allows it.
    pub can_cancel: bool,
    pub is_cancel_requested: bool,
    pub progress: Option<Progress>,
    pub result: Option<TaskResult>,
    /// Data for the program that follows the task. Its form depends on the kind.
    pub output: Option<serde_json::Value>,
    pub log: Vec<LogLine>,
    /// The number of older lines that the log's size limit has removed.
    pub log_dropped: u64,
    /// Changes whenever another field does. Hosts may count differently.
    pub revision: u64,
}

impl Task {
    /// Returns a subject of this task that conflicts with one of `others`.
    #[must_use]
    pub fn shared_subject<'a>(&'a self, others: &'a BTreeSet<Subject>) -> Option<&'a Subject> {
        let host_under_all = |all: &BTreeSet<Subject>, hosts: &'a BTreeSet<Subject>| {
            let mut hosts = all.contains(&Subject::AllHosts).then_some(hosts)?.iter();
            hosts.find(|subject| matches!(subject, Subject::Host(_)))
        };
        let same = self.subjects.intersection(others).find(|one| !matches!(one, Subject::Shared(_)));
        same.or_else(|| host_under_all(&self.subjects, others))
            .or_else(|| host_under_all(others, &self.subjects))
    }

    /// Whether a wait for this task is over. A halted task ends every wait, since it needs a person.
    #[must_use]
    pub fn has_reached(&self, until: Until) -> bool {
        match self.state {
            TaskState::Queued | TaskState::Undoing => false,
            TaskState::Running => until == Until::Committed && self.is_committed,
            TaskState::Halted | TaskState::Succeeded | TaskState::Failed | TaskState::Cancelled => true,
        }
    }
}

/// The end of a wait for a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Until {
    /// See [`Task::is_committed`].
    Committed,
    Ended,
}

/// The behaviour of a submission if an open task has one of its subjects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OnConflict {
    /// Fails, and names the other task.
    Refuse,
    /// Waits for the other task. Fails if that is halted, or halts later.
    Queue,
    /// Cancels the other task, then waits for its end.
    Cancel,
}

/// A client's request about tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TaskRequest {
    /// Adds a task, or returns the one with this ID if the same submission was made before.
    Submit {
        id: TaskId,
        /// The name of the procedure.
        procedure: String,
        /// The procedure's request as JSON.
        request: String,
        /// The requester, for the record: `USER: PROGRAM`.
        origin: String,
        on_conflict: OnConflict,
    },
    /// Gets all tasks that the user may see, oldest first.
    List,
    /// Gets one task. While its revision is `seen`, the daemon waits a fraction of a second for a change.
    Get {
        id: TaskId,
        seen: Option<u64>,
    },
    Cancel {
        id: TaskId,
    },
    Resume {
        id: TaskId,
    },
}
