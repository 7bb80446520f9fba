//! Errors of cluster setup.

use std::io;
use std::path::{Path, PathBuf};

/// Class of a failure. Callers and exit statuses depend on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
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

/// An error whose text names the problem, its location and the next step.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The operation was refused, by this host or another.
    #[error("{what}{}{mend}", separator(what, mend))]
    Refused {
        kind: Kind,
        /// The problem and its location, as a sentence without a full stop.
        what: String,
        /// Hint for fixing it. May be empty.
        mend: String,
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

fn separator(what: &str, mend: &str) -> &'static str {
    match (mend.is_empty(), what.ends_with(['.', '?', '!'])) {
        (true, _) => "",
        (false, true) => " ",
        (false, false) => ". ",
    }
}

impl HostError {
    pub fn input(what: impl Into<String>, mend: impl Into<String>) -> Self {
        Self::Refused { kind: Kind::Input, what: what.into(), mend: mend.into() }
    }

    pub fn state(what: impl Into<String>, mend: impl Into<String>) -> Self {
        Self::Refused { kind: Kind::State, what: what.into(), mend: mend.into() }
    }

    pub fn unreachable(what: impl Into<String>, mend: impl Into<String>) -> Self {
        Self::Refused { kind: Kind::Unreachable, what: what.into(), mend: mend.into() }
    }

    pub fn conflict(what: impl Into<String>, mend: impl Into<String>) -> Self {
        Self::Refused { kind: Kind::Conflict, what: what.into(), mend: mend.into() }
    }

    /// Returns a closure for `map_err` that wraps an I/O error.
    pub fn system(doing: &'static str, path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Self {
        let path = path.as_ref().to_owned();
        move |source| Self::System { doing, path, source }
    }

    pub fn kind(&self) -> Kind {
        match self {
            Self::Refused { kind, .. } => *kind,
            Self::System { .. } => Kind::System,
        }
    }
}
