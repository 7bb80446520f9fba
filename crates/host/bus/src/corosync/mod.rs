//! The `corosync` bus, for real hosts.
//!
//! A dedicated thread owns all connections to this host's Corosync (`worker`, `handles`), and a pure state machine that forms
//! views from its closed process group (`group`, `packet`). The daemon's runtime runs the streams to single members (`links`),
//! and a task that detects a hung Corosync (`front`). That task is separate because a call into a hung Corosync blocks the
//! thread, and the daemon must still learn that its view is lost.

mod front;
mod group;
mod handles;
mod links;
mod nodelist;
mod packet;
mod pulse;
mod worker;

use hafen_protocol::{Delivery, HostId, MemberId, Transmission};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

pub use nodelist::{ListedHost, NodeList, configured_hosts};
pub use packet::PROTOCOL_VERSION;

use crate::streams::Streams;

/// Prefix of the process group's name. The cluster's name follows, truncated to fit.
const GROUP_PREFIX: &str = "hafen:";

/// Corosync's group names must be shorter than 128 bytes.
const GROUP_BYTES_MAXIMUM: usize = 127;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorosyncSettings {
    /// The cluster's name. Each cluster has its own process group.
    pub cluster: String,
    /// Time after which a silent Corosync counts as hung, until its own timeouts have been read.
    pub detection: std::time::Duration,
}

/// The reason why Corosync is unavailable, or why the view was lost.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CorosyncError {
    #[error("Corosync does not run on this host: start it (systemctl start corosync)")]
    NotRunning,
    /// Corosync's libraries cannot be loaded.
    #[error("Corosync is not installed on this host (apt install corosync): {0}")]
    NotInstalled(String),
    #[error("Corosync on this host is busy or still starting")]
    Busy,
    /// The connection ended for an unknown reason.
    #[error("the connection to Corosync on this host ended")]
    Gone,
    /// Corosync exited without a clean shutdown.
    #[error("Corosync on this host has died")]
    Died,
    /// Corosync was shut down cleanly.
    #[error("Corosync on this host was stopped")]
    Stopped,
    /// Corosync exited, and a new one is already running.
    #[error("Corosync on this host was restarted")]
    Restarted,
    #[error("Corosync on this host does not answer")]
    Hangs,
    /// A stream's backlog has exceeded its limit.
    #[error("the send queue to another host is full: check that its port is reachable")]
    StreamStuck,
    #[error(
        "Corosync on this host refuses this daemon: run it as root, or allow its user in /etc/corosync/uidgid.d"
    )]
    Access,
    #[error(
        "Corosync on this host speaks another version of its protocol than the installed libraries ({0}): restart it after the upgrade"
    )]
    Version(String),
    #[error(
        "Corosync on this host has no quorum provider: its configuration needs quorum {{ provider: corosync_votequorum }}"
    )]
    NoQuorumProvider,
    #[error("Corosync on this host has no node list: its configuration needs a nodelist with nodeids")]
    NoNodeList,
    /// The node list is available neither from Corosync nor from its configuration file.
    #[error("the hosts of the cluster are not known: {corosync}; and {path}: {problem}")]
    NoConfiguration {
        path: String,
        /// The error in reading the file.
        problem: String,
        /// The error in querying Corosync.
        corosync: String,
    },
    /// The daemon's host ID differs from Corosync's node ID.
    #[error(
        "Corosync on this host has nodeid {actual}, this daemon was started as host {own}: restart the daemon"
    )]
    OtherHost {
        /// The daemon's host ID.
        own: HostId,
        /// Corosync's node ID.
        actual: HostId,
    },
    /// A connection's file descriptor cannot be polled.
    #[error("Corosync's connection cannot be watched: {0}")]
    Descriptor(String),
    #[error("Corosync on this host failed to {what}: {error}")]
    Call {
        /// The call, as a verb phrase for the message.
        what: &'static str,
        error: String,
    },
}

/// Starts the worker thread and the task that connects it with the daemon.
pub(crate) fn start(
    settings: &CorosyncSettings,
    member: MemberId,
    streams: Streams,
    transmissions: mpsc::Receiver<Transmission>,
    deliveries: mpsc::Sender<Delivery>,
) -> std::io::Result<JoinHandle<()>> {
    let mut group = format!("{GROUP_PREFIX}{}", settings.cluster);
    let mut end = group.len().min(GROUP_BYTES_MAXIMUM);
    while !group.is_char_boundary(end) {
        end -= 1;
    }
    group.truncate(end);
    let worker = worker::start(group, member, settings.detection)?;
    let cluster = settings.cluster.clone();
    Ok(tokio::spawn(front::run(cluster, member, streams, worker, transmissions, deliveries)))
}
