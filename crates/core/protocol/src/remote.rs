//! Remote nodes and guest nodes: they have no cluster stack, and a host calls them for each operation.

use hafen_api::ProofLevel;
use serde::{Deserialize, Serialize};

use crate::HostId;
use crate::message::{Execute, HostStatus};

/// The port of `hafen remote`, unless the connection names another one.
pub const PORT_DEFAULT: u16 = 3121;
/// Pacemaker's `op-status` of an operation whose node could not be reached.
pub const STATUS_NOT_CONNECTED: i32 = 8;
/// The meta attribute that marks a connection's stop as coming after everything on the node has stopped.
pub const LEAVES_EMPTY: &str = "hafen_empty";
/// The meta attribute of an order that limits how long it tries to reach its node, in milliseconds.
pub const CONNECT_LIMIT: &str = "hafen_patience";
/// The meta attribute that passes a node's order to the agent on the host, as JSON without the parameters.
pub const ORDER: &str = "hafen_order";
/// The meta attribute of a container's start that names the node inside of it.
pub const BUNDLE_NODE: &str = "bundle_node";
/// Prefix of the line in which the agent on the host reports an `op-status` other than 0.
pub const STATUS_LINE: &str = "op-status: ";

const SERVER: &str = "hafen_server";
const PORT: &str = "hafen_port";
const CERTIFICATE: &str = "hafen_certificate";
const CONTAINER: &str = "hafen_container";
const SESSION: &str = "hafen_session";

/// The address and session for calling a node. Every order for the node carries this, so the host keeps no state of its own.
#[derive(Debug, Clone, PartialEq, Eq, Default, Hash, Serialize, Deserialize)]
pub struct Link {
    /// The node's host name or address.
    pub server: String,
    pub port: u16,
    /// The SHA-256 of the node's certificate.
    pub certificate: String,
    /// The transition key of the connection's start. The node obeys only the session that connected last.
    pub session: String,
    /// For a bundle's node: its container. The node is called through a socket on the container's host, which is the remote node
    /// that the other fields name, or the calling host if `server` is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
}

impl Link {
    /// Reads a link from the meta attributes of an order.
    pub fn read(meta: impl Fn(&str) -> Option<String>) -> Option<Link> {
        let port = meta(PORT)?.parse().ok()?;
        Some(Link {
            server: meta(SERVER)?,
            port,
            certificate: meta(CERTIFICATE)?,
            session: meta(SESSION)?,
            container: meta(CONTAINER),
        })
    }

    /// Writes the link to the meta attributes of an order.
    pub fn write(self, order: &mut Execute) {
        let Link { server, port, certificate, session, container } = self;
        let pairs =
            [(SERVER, server), (PORT, port.to_string()), (CERTIFICATE, certificate), (SESSION, session)];
        order.meta.extend(pairs.map(|(name, value)| (name.to_owned(), value)));
        order.meta.extend(container.map(|container| (CONTAINER.to_owned(), container)));
    }
}

/// A node's status in one session.
#[derive(Debug, Clone, PartialEq, Eq, Default, Hash, Serialize, Deserialize)]
pub struct RemoteStatus {
    /// The session.
    pub link: Link,
    /// Histories and attributes.
    pub status: HostStatus,
    /// The resources whose histories are from an earlier session or view, and have had no result since.
    #[serde(default, skip_serializing_if = "std::collections::BTreeSet::is_empty")]
    pub unconfirmed: std::collections::BTreeSet<String>,
}

/// The known state of a node to which no host is connected.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DisconnectedState {
    /// The node runs nothing.
    Empty {
        /// The fencing proof, or `None` if the cluster stopped the node's resources.
        proof: Option<ProofLevel>,
        /// The time since which it is empty, in milliseconds since the Unix epoch.
        wall_ms: u64,
    },
    /// The node may run anything. This is its last known status.
    Lost(Box<RemoteStatus>),
}

impl HostId {
    /// The number by which messages name a remote node: FNV-1a of its name, with the highest bit set.
    #[must_use]
    pub fn of_remote(name: &str) -> HostId {
        let hash = name
            .bytes()
            .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        HostId(hash | 1 << 31)
    }
}

impl Execute {
    /// Whether this is an operation of a node's connection resource, which has the node's name.
    #[must_use]
    pub fn is_of_connection(&self) -> bool {
        self.agent == "remote" && self.provider.as_deref() == Some("pacemaker") && self.remote_node.is_none()
    }

    /// The session that the order belongs to.
    #[must_use]
    pub fn session(&self) -> Option<&str> {
        self.meta.get(SESSION).map(String::as_str)
    }

    /// The resource's name in the host's executor. It includes the node, because a clone may run on the host and on each node
    /// that the host serves.
    #[must_use]
    pub fn executor_name(&self) -> String {
        executor_name(&self.resource, self.remote_node.as_deref())
    }
}

/// Returns `web` for a resource on the host, or `web@node` for one on a remote node.
#[must_use]
pub fn executor_name(resource: &str, remote_node: Option<&str>) -> String {
    remote_node.map_or_else(|| resource.to_owned(), |remote_node| format!("{resource}@{remote_node}"))
}

impl HostStatus {
    /// Returns the pending orders of the host and of the nodes that it serves.
    pub fn orders(&self) -> impl Iterator<Item = &Execute> {
        let all = std::iter::once(self).chain(self.remotes.values().map(|remote| &remote.status));
        all.flat_map(|status| status.resources.values()).flat_map(|history| history.pending.values())
    }

    /// Returns the status in which an order for this host is recorded, or `None` if the order's session has ended.
    pub fn of_order(&mut self, order: &Execute) -> Option<&mut HostStatus> {
        let Some(remote_node) = &order.remote_node else { return Some(self) };
        let remote = self.remotes.get_mut(remote_node)?;
        (order.session() == Some(&remote.link.session)).then_some(&mut remote.status)
    }
}
