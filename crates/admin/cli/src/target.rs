//! Selects the daemon that a command connects to.

use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_client::{Client, ClientError, SOCKET_PATH, SOCKET_VARIABLE, tell_waits};
use hafen_lab::{FOLDER_VARIABLE, Lab, Layout};
use hafen_setup::{Paths, interrupted};

use crate::arguments::Connection;
use crate::exit::{Interrupted, NoCluster};

/// Connects to the first that applies: the socket in `HAFEN_SOCKET`, the lab host of `--host`, the local daemon, the first lab
/// host that replies. With `--lab`, it is always a host of that lab.
pub(crate) fn connect(connection: &Connection) -> anyhow::Result<Client> {
    tell_waits(true);
    let timeout = Duration::from_secs(connection.timeout_seconds.into());
    if let Some(path) = std::env::var_os(SOCKET_VARIABLE).filter(|_| connection.lab.is_none()) {
        return Ok(Client::connect(&PathBuf::from(path), timeout)?);
    }
    let layout = Layout::chosen(connection.lab.as_deref());
    if let Some(host) = &connection.host {
        return Ok(Lab::open(&layout)?.client(host, timeout)?);
    }
    if connection.lab.is_some() {
        return Ok(Lab::open(&layout)?.any_client(timeout)?.1);
    }
    let own = PathBuf::from(SOCKET_PATH);
    if !own.exists() && !layout.spec().exists() {
        if let Some(command) = interrupted::command(&Paths::default()) {
            return Err(Interrupted(command).into());
        }
        if !is_in_cluster() {
            return Err(NoCluster.into());
        }
    }
    if own.exists() || !layout.spec().exists() {
        return Client::connect(&own, timeout).map_err(explained);
    }
    let (_, client) = Lab::open(&layout)?.any_client(timeout)?;
    Ok(client)
}

/// Returns the socket of the lab host that `--host` names, or else of the first lab host that replies.
pub(crate) fn lab_socket(connection: &Connection) -> anyhow::Result<PathBuf> {
    let lab = Lab::open(&Layout::chosen(connection.lab.as_deref()))?;
    let host = match &connection.host {
        Some(host) => host.clone(),
        None => lab.any_client(Duration::from_secs(connection.timeout_seconds.into()))?.0,
    };
    Ok(lab.daemon_socket(&host)?)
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

/// Whether commands without `--lab` may reach a real cluster.
pub(crate) fn has_own_cluster() -> bool {
    std::env::var_os(SOCKET_VARIABLE).is_some() || Path::new(SOCKET_PATH).exists() || is_in_cluster()
}

/// Returns the lab that a command addresses. `None` if it addresses the local daemon, or there is no lab.
pub(crate) fn of_lab(connection: &Connection) -> anyhow::Result<Option<Lab>> {
    let layout = Layout::chosen(connection.lab.as_deref());
    let own = std::env::var_os(SOCKET_VARIABLE).is_some() || Path::new(SOCKET_PATH).exists();
    if own && connection.lab.is_none() || !layout.spec().exists() {
        return Ok(None);
    }
    Ok(Some(Lab::open(&layout)?))
}

/// Returns the sockets of the running hosts in the lab of `HAFEN_LAB`. Pacemaker's tools use a lab only if it is named
/// explicitly.
pub(crate) fn named_lab_sockets() -> Vec<PathBuf> {
    let is_named = std::env::var_os(FOLDER_VARIABLE).is_some_and(|folder| !folder.is_empty());
    let Some(lab) = is_named.then(|| Lab::open(&Layout::chosen(None)).ok()).flatten() else {
        return Vec::new();
    };
    lab.spec().hosts.iter().filter_map(|host| lab.daemon_socket(&host.name).ok()).collect()
}

/// Returns the user and the command, for the change history.
pub(crate) fn origin(what: &str) -> String {
    let user =
        std::env::var("SUDO_USER").or_else(|_| std::env::var("USER")).unwrap_or_else(|_| "root".to_owned());
    format!("{user}: hafen {what}")
}
