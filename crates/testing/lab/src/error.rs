//! The lab's error type.

use std::io;
use std::path::{Path, PathBuf};

use hafen_client::ClientError;

/// An error of the lab. Its message names the cause, the object and the next step.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// A system call failed.
    #[error("cannot {what} {path}: {source}")]
    System {
        /// The attempted action (`create`, `mount`, …).
        what: &'static str,
        /// The object of the action.
        path: PathBuf,
        source: io::Error,
    },
    /// A program that the lab needs failed.
    #[error("`{command}` failed: {detail}")]
    Program {
        command: String,
        /// The program's error output.
        detail: String,
    },
    /// The lab does not exist, exists already, or is in the wrong state for the request.
    #[error("{0}")]
    State(String),
    /// The power switch refused a request or did not reply.
    #[error("the power switch at {path}: {detail}")]
    Switch {
        /// The switch's socket.
        path: PathBuf,
        detail: String,
    },
    /// A daemon refused a request or did not reply.
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl LabError {
    /// Returns a closure that wraps an I/O error with the action and the path.
    pub fn system(what: &'static str, path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Self {
        let path = path.as_ref().to_owned();
        move |source| Self::System { what, path, source }
    }

    /// Like [`LabError::system`], for errors from rustix.
    pub(crate) fn errno(
        what: &'static str,
        path: impl AsRef<Path>,
    ) -> impl FnOnce(rustix::io::Errno) -> Self {
        let path = path.as_ref().to_owned();
        move |source| Self::System { what, path, source: source.into() }
    }
}
