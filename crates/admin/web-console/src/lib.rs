//! Shell: the web console. It runs beside the daemon as an ordinary client, so the cluster is not affected when it exits.
//!
//! There are three processes. The guard runs as root, reads the certificate's key, and has passwords checked with PAM. The server
//! has only the rights of the logged-in users. A short-lived helper checks each password.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod access;
mod answers;
mod api;
mod assets;
mod attempts;
mod authenticator;
mod bearer;
mod body;
mod connections;
mod cpu_history;
mod explanation;
mod guard;
mod live;
mod logins;
mod manual;
mod metrics;
mod openapi;
mod outcome;
mod past;
mod remotes;
mod repositories;
mod server;
mod sessions;
mod shares;
mod timeline;
mod view;
mod worker;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hafen_client::{Client, ClientError};

pub use guard::{check_password, guard};
pub use metrics::catalog::{METRICS, Metric};
pub use openapi::document;
pub use server::Server;

/// Default port of the console.
pub const PORT: u16 = 7630;

/// Connects to the daemon, with the given timeout for each request.
pub type Connect = Arc<dyn Fn(Duration) -> Result<Client, ClientError> + Send + Sync>;

/// Locks a mutex, ignoring poisoning.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Configuration of a console.
#[derive(Clone)]
pub struct ConsoleSettings {
    /// Connector for the daemon.
    pub connect: Connect,
    /// Listen address. With `None`, all addresses, or only loopback if there is no certificate, or neither a user who may log
    /// in nor an API token.
    pub listen: Option<SocketAddr>,
    /// Files with the certificate and its key, in PEM. With `None`, the console serves plain HTTP, on loopback only.
    pub certificate: Option<(PathBuf, PathBuf)>,
    /// For labs: a file with `NAME PASSWORD` on each line, which replaces the system's users.
    pub accounts: Option<PathBuf>,
    /// Host name and URL of the other hosts' consoles.
    pub others: Vec<(String, String)>,
    /// Whether `/metrics` needs a log-in from loopback, too.
    pub private_metrics: bool,
}

/// Errors that keep the console from starting.
#[derive(Debug, thiserror::Error)]
pub enum ConsoleError {
    /// A file cannot be read.
    #[error("{}: {reason}", path.display())]
    File { path: PathBuf, reason: std::io::Error },
    /// The certificate or its key cannot be used.
    #[error("the certificate cannot be used: {0}")]
    Certificate(String),
    /// The address is in use, or does not belong to this host.
    #[error("cannot listen on {address}: {reason}")]
    Listen { address: SocketAddr, reason: std::io::Error },
    /// Passwords would cross the network in clear text.
    #[error("{0} is no loopback address: give a certificate and its key")]
    ClearText(SocketAddr),
    /// Any other error of the operating system.
    #[error("{what}: {reason}")]
    System {
        /// The step that failed.
        what: &'static str,
        reason: std::io::Error,
    },
}
