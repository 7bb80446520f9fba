//! Errors of cluster setup.

use std::io;
use std::path::{Path, PathBuf};

/// Class of a failure. Callers and exit statuses depend on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureClass {
    /// The command line, a token or a file is invalid. Retrying does not help.
    Input,
    /// The state of the cluster or of this host does not allow the operation.
    State,
    /// Another host or a program did not respond. Retrying may help.
    Unreachable,
    /// Two hosts have changed the same thing.
    Conflict,
    /// A local system call failed.
    System,
}

/// The cause of a refusal, where a caller acts on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Code {
    /// The peer's release does not know the request.
    UnknownRequest,
    /// The sender is not in the peer's node list, which may have been edited by hand.
    NotListed,
    /// The sender is not listed, but the peer's Corosync or daemon still counts it.
    BeingRemoved,
    /// All hosts agreed on a node list without the sender.
    Removed,
    /// The peer is up, but does not share a CA with this host.
    OtherAuthority,
    /// Another change of corosync.conf is in progress.
    ChangeInProgress,
    /// No pattern of the synchronised files matches the path.
    NotSynced,
    /// Nothing listens on the peer's port.
    PortClosed,
    /// The peer's address cannot be reached, or it does not answer in time.
    NoResponse,
    /// Any other cause, including those of later releases.
    #[serde(other)]
    Other,
}

impl Code {
    /// Whether the peer refused this host because it is not in the cluster.
    pub fn is_not_a_member(self) -> bool {
        matches!(self, Self::NotListed | Self::BeingRemoved | Self::Removed)
    }
}

/// An error whose text names the problem, its location and the next step.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The operation was refused, by this host or another.
    #[error("{what}{}{hint}", separator(what, hint))]
    Refused {
        kind: FailureClass,
        code: Code,
        /// The problem and its location, as a sentence without a full stop.
        what: String,
        /// Hint for fixing it. May be empty.
        hint: String,
    },
    /// A local system call failed.
    #[error("cannot {doing} {path}: {source}")]
    System {
        /// The attempted action, as a verb: "read", "write".
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
}

fn separator(what: &str, hint: &str) -> &'static str {
    match (hint.is_empty(), what.ends_with(['.', '?', '!'])) {
        (true, _) => "",
        (false, true) => " ",
        (false, false) => ". ",
    }
}

impl HostError {
    pub fn input(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Refused { kind: FailureClass::Input, code: Code::Other, what: what.into(), hint: hint.into() }
    }

    pub fn state(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Refused { kind: FailureClass::State, code: Code::Other, what: what.into(), hint: hint.into() }
    }

    pub fn unreachable(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Refused {
            kind: FailureClass::Unreachable,
            code: Code::Other,
            what: what.into(),
            hint: hint.into(),
        }
    }

    pub fn conflict(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Refused {
            kind: FailureClass::Conflict,
            code: Code::Other,
            what: what.into(),
            hint: hint.into(),
        }
    }

    /// Returns a closure for `map_err` that wraps an I/O error.
    pub fn system(doing: &'static str, path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Self {
        let path = path.as_ref().to_owned();
        move |source| Self::System { doing, path, source }
    }

    /// Sets the cause of a refusal.
    #[must_use]
    pub fn with_code(mut self, cause: Code) -> Self {
        if let Self::Refused { code, .. } = &mut self {
            *code = cause;
        }
        self
    }

    pub fn code(&self) -> Code {
        match self {
            Self::Refused { code, .. } => *code,
            Self::System { .. } => Code::Other,
        }
    }

    pub fn kind(&self) -> FailureClass {
        match self {
            Self::Refused { kind, .. } => *kind,
            Self::System { .. } => FailureClass::System,
        }
    }
}
