//! Shell: the web console. A process of its own beside the daemon, which it asks as any other client; the cluster does not notice when it
//! ends.
//!
//! Three processes: the guard is root, asks PAM about passwords and knows the certificate's key; the server has only the rights of
//! the users who are logged in; each password is checked by a short-lived process.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod access;
mod answers;
mod api;
mod assets;
mod attempts;
mod body;
mod connections;
mod door;
mod explanation;
mod guard;
mod hour;
mod jobs;
mod live;
mod logins;
mod metrics;
mod moves;
mod openapi;
mod outcome;
mod past;
mod remotes;
mod server;
mod sessions;
mod shares;
mod view;
mod worker;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hafen_client::{Client, ClientError};

pub use guard::{check_password, guard};
pub use openapi::document;
pub use server::Server;

/// The port on which hosts offer the console.
pub const PORT: u16 = 7630;

/// Reaches the daemon; each request may take that long.
pub type Connect = Arc<dyn Fn(Duration) -> Result<Client, ClientError> + Send + Sync>;

/// What a mutex protects, also where a thread has failed that held it.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a console needs to know.
#[derive(Clone)]
pub struct Settings {
    /// The daemon that it asks.
    pub connect: Connect,
    /// Where it listens; nothing: on all addresses, or on loopback alone while nobody could log in.
    pub listen: Option<SocketAddr>,
    /// The certificate and its key, in PEM; nothing: it speaks plain HTTP, on loopback alone.
    pub certificate: Option<(PathBuf, PathBuf)>,
    /// Who may log in, in place of the system's users: `NAME PASSWORD` a line. For labs.
    pub accounts: Option<PathBuf>,
    /// The consoles of other hosts: a name and an address each.
    pub others: Vec<(String, String)>,
    /// Whether `/metrics` needs a log-in from loopback, too.
    pub private_metrics: bool,
}

/// Why there is no console.
#[derive(Debug, thiserror::Error)]
pub enum ConsoleError {
    /// A file cannot be read.
    #[error("{}: {reason}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What the system said.
        reason: std::io::Error,
    },
    /// The certificate or its key cannot be used.
    #[error("the certificate cannot be used: {0}")]
    Certificate(String),
    /// The address is taken, or not this host's.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// What the system said.
        reason: std::io::Error,
    },
    /// Passwords would cross the network in clear text.
    #[error("{0} is no loopback address: give a certificate and its key")]
    ClearText(SocketAddr),
    /// The system refuses something else.
    #[error("{what}: {reason}")]
    System {
        /// What was tried.
        what: &'static str,
        /// What the system said.
        reason: std::io::Error,
    },
}
