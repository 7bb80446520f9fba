//! The results of a recurring job, and when it is due again. All times are in seconds since the Unix epoch.

use serde::{Deserialize, Serialize};

/// Size limit of a failure's message. Every status carries it.
const MESSAGE_BYTES_MAXIMUM: usize = 400;
/// Pause after a job's first failure. It doubles with each further one.
const RETRY_PAUSE_S: u64 = 15 * 60;
const RETRY_DOUBLINGS_MAXIMUM: u32 = 4;
/// A recorded time that is further ahead than this comes from a wrong clock.
const CLOCK_TOLERANCE_S: u64 = 300;
/// Bounds of the time that a job may be late. Between them, it is the job's interval.
const LATE_S: (u64, u64) = (3600, 12 * 3600);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobKind {
    /// The backup of the cluster's configuration.
    Cluster,
    /// The backup of a VM.
    Vm,
    TestRestore,
    Verify,
    /// The removal of the backups that no retention keeps.
    Prune,
}

impl JobKind {
    pub const ALL: [Self; 5] = [Self::Cluster, Self::Vm, Self::TestRestore, Self::Verify, Self::Prune];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Vm => "vm",
            Self::TestRestore => "test-restore",
            Self::Verify => "verify",
            Self::Prune => "prune",
        }
    }

    /// Whether restic locks the repository against all other jobs.
    #[must_use]
    pub fn is_exclusive(self) -> bool {
        matches!(self, Self::Verify | Self::Prune)
    }
}

/// A recurring job.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Job {
    pub kind: JobKind,
    /// The VM. Empty for the kinds that have none.
    pub name: String,
    pub target: String,
}

impl Job {
    #[must_use]
    pub fn new(kind: JobKind, name: &str, target: &str) -> Self {
        Self { kind, name: name.to_owned(), target: target.to_owned() }
    }
}

/// The last failure of a job that has not succeeded since.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct JobFailure {
    pub at_s: u64,
    /// The number of failures in a row.
    pub count: u32,
    pub message: String,
}

/// The last results of a job. Hosts exchange copies, and [merge](Self::merged) them.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct JobRecord {
    /// Grows with each result, also if the clock is set back.
    revision: u64,
    /// When the last successful run began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub good_s: Option<u64>,
    /// When a schedule first included the job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since_s: Option<u64>,
    /// When a run was last cancelled.
    #[serde(skip_serializing_if = "Option::is_none")]
    cancelled_s: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<JobFailure>,
    /// Whether a verification has found damage since the last success.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_damaged: bool,
}

impl JobRecord {
    /// Returns the newer record. It may have been written while the older one was out of reach, so that one fills its gaps.
    #[must_use]
    pub fn merged(self, other: Self) -> Self {
        let (older, newer) = if self < other { (self, other) } else { (other, self) };
        Self { good_s: newer.good_s.or(older.good_s), since_s: newer.since_s.or(older.since_s), ..newer }
    }

    fn revised(self, now_s: u64) -> Self {
        Self { revision: self.revision.saturating_add(1).max(now_s), ..self }
    }

    #[must_use]
    pub fn succeeded(self, began_s: u64, now_s: u64) -> Self {
        let since_s = self.since_s.map(|since_s| since_s.min(now_s));
        Self {
            good_s: Some(began_s),
            since_s,
            cancelled_s: None,
            failure: None,
            is_damaged: false,
            ..self.revised(now_s)
        }
    }

    #[must_use]
    pub fn failed(self, message: &str, now_s: u64) -> Self {
        let count = self.failure.as_ref().map_or(1, |failure| failure.count.saturating_add(1));
        let message =
            message[..message.floor_char_boundary(MESSAGE_BYTES_MAXIMUM)].replace(char::is_control, " ");
        Self { failure: Some(JobFailure { at_s: now_s, count, message }), ..self.revised(now_s) }
    }

    #[must_use]
    pub fn damaged(self, now_s: u64) -> Self {
        Self { is_damaged: true, ..self.revised(now_s) }
    }

    #[must_use]
    pub fn cancelled(self, now_s: u64) -> Self {
        Self { cancelled_s: Some(now_s), ..self.revised(now_s) }
    }

    /// Returns when the job was or will be due after its last success. `next` returns its first scheduled time after a given one.
    /// However many times were missed, there is one run. A record from the future is due at once, or it would stop all backups.
    fn scheduled_s(&self, now_s: u64, next: &dyn Fn(u64) -> Option<u64>) -> Option<u64> {
        let last_s = self.good_s.max(self.since_s).unwrap_or(now_s);
        if last_s > now_s.saturating_add(CLOCK_TOLERANCE_S) { Some(now_s) } else { next(last_s) }
    }

    /// Returns when the job should run next. A cancel skips to the next scheduled time, and with `retries` a failure is retried before it.
    #[must_use]
    pub fn due_s(&self, now_s: u64, retries: bool, next: &dyn Fn(u64) -> Option<u64>) -> Option<u64> {
        let is_plausible = |at_s: &u64| *at_s <= now_s.saturating_add(CLOCK_TOLERANCE_S);
        let retry_s = self.failure.as_ref().filter(|failure| is_plausible(&failure.at_s)).map(|failure| {
            let pause_s = RETRY_PAUSE_S << failure.count.saturating_sub(1).min(RETRY_DOUBLINGS_MAXIMUM);
            (if retries { failure.at_s + pause_s } else { u64::MAX })
                .min(next(failure.at_s).unwrap_or(u64::MAX))
        });
        let skip_s = self.cancelled_s.filter(is_plausible).and_then(next);
        Some(self.scheduled_s(now_s, next)?.max(retry_s.max(skip_s).unwrap_or(0)))
    }

    /// Whether a scheduled time has long passed without a success.
    #[must_use]
    pub fn is_overdue(&self, now_s: u64, next: &dyn Fn(u64) -> Option<u64>) -> bool {
        self.since_s.and(self.scheduled_s(now_s, next)).is_some_and(|due_s| {
            let interval_s = next(due_s).map_or(u64::MAX, |next_s| next_s.saturating_sub(due_s));
            now_s > due_s.saturating_add(interval_s.clamp(LATE_S.0, LATE_S.1))
        })
    }
}
