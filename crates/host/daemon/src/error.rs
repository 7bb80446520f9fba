//! The errors that end the daemon.

use std::io;
use std::path::{Path, PathBuf};

/// An error that ends the daemon. Its message gives the cause, the location and the next step.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    /// The port of a remote node cannot be opened.
    #[error("{0}")]
    Remote(String),
    /// A system call failed.
    #[error("cannot {what} {path}: {source}")]
    System {
        /// The attempted action, as a verb for the message.
        what: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// The configuration file is invalid.
    #[error("{path}: {detail}")]
    Config { path: PathBuf, detail: String },
    /// Another daemon is running on this host, and holds this lock file.
    #[error("a daemon of this host runs already (it holds {0}): stop it first")]
    Running(PathBuf),
    /// Pacemaker is already running on this host.
    #[error(
        "Pacemaker runs on this host, and both would start the same resources: put it in maintenance mode, then stop it"
    )]
    Pacemaker,
    /// This run cannot continue, but a restarted daemon can.
    #[error("the daemon has to be started again: {0}")]
    Ended(String),
    /// The host list is unavailable, or does not include this host.
    #[error("{0}")]
    Hosts(String),
    /// The peer port cannot be opened.
    #[error("port {port} between hosts cannot be opened: {source}")]
    Port { port: u16, source: io::Error },
    /// The node cannot be created from the stored state and the settings.
    #[error("the cluster's state in {path} cannot be used: {detail}")]
    State {
        /// The store's folder.
        path: PathBuf,
        detail: String,
    },
}

impl DaemonError {
    pub(crate) fn system(what: &'static str, path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Self {
        let path = path.as_ref().to_owned();
        move |source| Self::System { what, path, source }
    }
}
