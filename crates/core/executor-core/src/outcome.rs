//! The outcome of an agent's run: exit code, operation status and exit reason.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// An OCF exit code. Codes that OCF does not define count as errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct OcfExitCode(pub u8);

impl OcfExitCode {
    /// Success. For a monitor: running.
    pub const OK: Self = Self(0);
    /// A generic error.
    pub const ERROR: Self = Self(1);
    /// A parameter is wrong for this host.
    pub const INVALID_PARAM: Self = Self(2);
    /// The agent does not know the action.
    pub const UNIMPLEMENTED: Self = Self(3);
    /// The agent lacks the necessary privileges.
    pub const INSUFFICIENT_PRIV: Self = Self(4);
    /// The agent or something that it needs is missing on this host.
    pub const NOT_INSTALLED: Self = Self(5);
    /// The configuration is wrong on every host.
    pub const NOT_CONFIGURED: Self = Self(6);
    /// Cleanly not running.
    pub const NOT_RUNNING: Self = Self(7);
    /// Running in the promoted role.
    pub const PROMOTED: Self = Self(8);
    /// Failed in the promoted role.
    pub const FAILED_PROMOTED: Self = Self(9);
    /// Running, and likely to fail soon.
    pub const DEGRADED: Self = Self(190);
    /// Running in the promoted role, and likely to fail soon.
    pub const DEGRADED_PROMOTED: Self = Self(191);

    /// Pacemaker's description of the code.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OK => "ok",
            Self::INVALID_PARAM => "invalid parameter",
            Self::UNIMPLEMENTED => "unimplemented feature",
            Self::INSUFFICIENT_PRIV => "insufficient privileges",
            Self::NOT_INSTALLED => "not installed",
            Self::NOT_CONFIGURED => "not configured",
            Self::NOT_RUNNING => "not running",
            Self::PROMOTED => "promoted",
            Self::FAILED_PROMOTED => "promoted (failed)",
            Self::DEGRADED => "OCF_DEGRADED",
            Self::DEGRADED_PROMOTED => "promoted (degraded)",
            _ => "error",
        }
    }
}

impl fmt::Display for OcfExitCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ({})", self.as_str(), self.0)
    }
}

/// The execution status of an operation, with the numbers of the CIB's `op-status`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "i8", try_from = "i8")]
#[repr(i8)]
pub enum OpStatus {
    /// Not ended yet.
    Pending = -1,
    /// The agent exited by itself, so its exit code is valid.
    Done = 0,
    /// Cancelled before it began.
    Cancelled = 1,
    /// The agent timed out and was killed.
    Timeout = 2,
    /// The agent does not know the action.
    NotSupported = 3,
    /// The agent could not be run, or was killed.
    Error = 4,
    /// A permanent error on this host.
    ErrorHard = 5,
    /// A permanent error on all hosts.
    ErrorFatal = 6,
    /// There is no such agent on this host.
    NotInstalled = 7,
    /// The node that should run the operation is not connected.
    NotConnected = 8,
    /// The request is invalid.
    Invalid = 9,
}

impl OpStatus {
    /// The value of `op-status`.
    pub fn code(self) -> i8 {
        self as i8
    }
}

impl From<OpStatus> for i8 {
    fn from(status: OpStatus) -> Self {
        status.code()
    }
}

impl TryFrom<i8> for OpStatus {
    type Error = String;

    fn try_from(code: i8) -> Result<Self, String> {
        use OpStatus::*;
        let all = [
            Pending,
            Done,
            Cancelled,
            Timeout,
            NotSupported,
            Error,
            ErrorHard,
            ErrorFatal,
            NotInstalled,
            NotConnected,
            Invalid,
        ];
        all.into_iter()
            .find(|status| status.code() == code)
            .ok_or_else(|| format!("{code} is no operation status"))
    }
}

/// The outcome of an agent's run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The agent's exit code, or the OCF code for the error that prevented one.
    pub rc: OcfExitCode,
    pub status: OpStatus,
    /// The error, from the agent (`ocf-exit-reason:`) or from Hafen.
    pub exit_reason: Option<String>,
    /// The agent's standard output, possibly truncated.
    pub stdout: String,
    /// The agent's standard error. Of a long one, the beginning and the end are kept.
    pub stderr: String,
    pub stdout_truncated: bool,
    pub exec_time: Duration,
}

impl Outcome {
    /// Creates the outcome for an agent that did not run.
    pub fn not_run(rc: OcfExitCode, status: OpStatus, reason: impl Into<String>) -> Self {
        Self {
            rc,
            status,
            exit_reason: Some(reason.into()),
            stdout: String::new(),
            stderr: String::new(),
            stdout_truncated: false,
            exec_time: Duration::ZERO,
        }
    }

    /// Whether the agent ended by itself with `OK`.
    pub fn is_ok(&self) -> bool {
        self.status == OpStatus::Done && self.rc == OcfExitCode::OK
    }
}

/// The longest exit reason that is kept, in characters.
pub const EXIT_REASON_LIMIT_CHARS: usize = 500;

/// The line that fence agents print after every error.
const USAGE_HINT: &str = "Please use '-h' for usage";

/// Returns the last meaningful line of `stderr`, without its timestamp and log level. It serves as the exit reason if the agent
/// marks none.
#[must_use]
pub fn last_line(stderr: &str) -> Option<String> {
    let is_relevant = |line: &&str| !line.ends_with(USAGE_HINT);
    stderr.lines().map(str::trim).rev().filter(is_relevant).find_map(|line| {
        let logged = line
            .split_once(" ERROR: ")
            .filter(|(time, _)| time.starts_with(|char: char| char.is_ascii_digit()));
        shortened(logged.map_or(line, |(_, text)| text))
    })
}

/// Trims a line and cuts it to [`EXIT_REASON_LIMIT_CHARS`]. Returns `None` if it is empty.
pub fn shortened(line: &str) -> Option<String> {
    let line = line.trim();
    (!line.is_empty()).then(|| line.chars().take(EXIT_REASON_LIMIT_CHARS).collect())
}
