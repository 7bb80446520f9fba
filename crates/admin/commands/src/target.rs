//! Selects the daemon that a command connects to.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hafen_client::{Client, ClientError, SOCKET_PATH, SOCKET_VARIABLE, report_waits};
use hafen_membership::interrupted;
use hafen_system::Paths;

use crate::arguments::ConnectionOptions;
use crate::exit::{Interrupted, NoCluster};

/// The daemons of a cluster that this host is no member of.
pub trait Daemons: std::fmt::Debug + Send + Sync {
    /// Connects to the one that the user has chosen, or else to the first that replies.
    fn connect(&self, timeout: Duration) -> anyhow::Result<Client>;
    /// Connects to all that reply.
    fn connect_all(&self, timeout: Duration) -> anyhow::Result<Vec<Client>>;
}

impl ConnectionOptions {
    pub fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout_seconds.into())
    }
}

/// Connects to the first that applies: the daemons that the program supplies, the socket in `HAFEN_SOCKET`, the local daemon.
pub(crate) fn connect(connection: &ConnectionOptions) -> anyhow::Result<Client> {
    report_waits(true);
    let timeout = connection.timeout();
    if let Some(daemons) = &connection.daemons {
        return daemons.connect(timeout);
    }
    if let Some(path) = std::env::var_os(SOCKET_VARIABLE) {
        return Ok(Client::connect(&PathBuf::from(path), timeout)?);
    }
    let own = Path::new(SOCKET_PATH);
    if !own.exists() {
        if let Some(command) = interrupted::command(&Paths::default()) {
            return Err(Interrupted(command).into());
        }
        if !is_in_cluster() {
            return Err(NoCluster.into());
        }
    }
    Client::connect(own, timeout).map_err(explained)
}

/// Returns a function that reconnects with each call, for a server. `name` stands for the socket in its errors.
pub fn connector(
    daemons: Arc<dyn Daemons>,
    name: String,
) -> Arc<dyn Fn(Duration) -> Result<Client, ClientError> + Send + Sync> {
    Arc::new(move |timeout| {
        daemons.connect(timeout).map_err(|error| {
            let other = |error: anyhow::Error| ClientError::Connect {
                path: name.clone().into(),
                source: std::io::Error::other(error),
            };
            error.downcast().unwrap_or_else(other)
        })
    })
}

/// Like [`connect`], but to all of the daemons that the program supplies.
pub(crate) fn connect_all(connection: &ConnectionOptions) -> anyhow::Result<Vec<Client>> {
    match &connection.daemons {
        Some(daemons) => daemons.connect_all(connection.timeout()),
        None => Ok(vec![connect(connection)?]),
    }
}

/// Replaces a connection error with its likely cause: a setup command was interrupted, or this host is in no cluster.
fn explained(error: ClientError) -> anyhow::Error {
    let is_away = match &error {
        ClientError::Connect { source, .. } => source.kind() != std::io::ErrorKind::PermissionDenied,
        _ => false,
    };
    match interrupted::command(&Paths::default()) {
        Some(command) if is_away => Interrupted(command).into(),
        _ if is_away && !is_in_cluster() => NoCluster.into(),
        _ => error.into(),
    }
}

/// Whether this host was set up as a member of a cluster. A corosync.conf alone proves nothing, because Corosync's package ships
/// an example.
fn is_in_cluster() -> bool {
    Paths::default().daemon_json().try_exists().unwrap_or(true)
}

/// Whether this host has a daemon, or is set up to have one.
pub fn has_own_cluster() -> bool {
    std::env::var_os(SOCKET_VARIABLE).is_some() || Path::new(SOCKET_PATH).exists() || is_in_cluster()
}

/// Returns the user and the command, for the change history.
pub(crate) fn origin(what: &str) -> String {
    let user =
        std::env::var("SUDO_USER").or_else(|_| std::env::var("USER")).unwrap_or_else(|_| "root".to_owned());
    format!("{user}: hafen {what}")
}
