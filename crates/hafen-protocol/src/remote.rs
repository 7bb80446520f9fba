//! Remote nodes and guest nodes: they have no cluster stack, and a host calls them for each operation.

use serde::{Deserialize, Serialize};

use crate::HostId;
use crate::message::{Execute, HostStatus, ProofLevel};

/// The port of `hafen remote`, unless the connection names another one.
pub const PORT_DEFAULT: u16 = 3121;
/// Pacemaker's `op-status` of an operation whose node could not be reached.
pub const STATUS_NOT_CONNECTED: i32 = 8;
/// The meta attribute of a connection's stop that comes after everything on the node has stopped.
pub const LEAVES_EMPTY: &str = "hafen_empty";
/// The meta attribute of an order that limits how long it tries to reach its node, in milliseconds.
pub const CONNECT_LIMIT: &str = "hafen_patience";
/// The meta attribute by which the host's agent gets the order for a node, as JSON without its parameters.
pub const ORDER: &str = "hafen_order";
/// The meta attribute of a container's start that names the node inside of it.
pub const BUNDLE_NODE: &str = "bundle_node";
/// Begins the line by which that agent tells an `op-status` other than 0.
pub const STATUS_LINE: &str = "op-status: ";

const SERVER: &str = "hafen_server";
const PORT: &str = "hafen_port";
const CERTIFICATE: &str = "hafen_certificate";
const CONTAINER: &str = "hafen_container";
const SESSION: &str = "hafen_session";

/// How a node is called. Every order for it carries this, so the host keeps no state of its own.
#[derive(Debug, Clone, PartialEq, Eq, Default, Hash, Serialize, Deserialize)]
pub struct Link {
    /// Its name or address.
    pub server: String,
    /// Its port.
    pub port: u16,
    /// The SHA-256 of its certificate.
    pub certificate: String,
    /// The transition key of the connection's start. The node obeys only the session that connected last.
    pub session: String,
    /// Of a bundle's node: its container. The node is called by a socket on the machine that runs that. This is the remote node that the
    /// other fields name, or without a `server` the calling host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
}

impl Link {
    /// Reads it from the meta attributes of an order.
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

    /// Adds it to an order.
    pub fn write(self, order: &mut Execute) {
        let Link { server, port, certificate, session, container } = self;
        let pairs =
            [(SERVER, server), (PORT, port.to_string()), (CERTIFICATE, certificate), (SESSION, session)];
        order.meta.extend(pairs.map(|(name, value)| (name.to_owned(), value)));
        order.meta.extend(container.map(|container| (CONTAINER.to_owned(), container)));
    }
}

/// What runs and ran on a node in one session.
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

/// What is known of a node to which no host is connected.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Closed {
    /// It runs nothing.
    Empty {
        /// How that is known; nothing: the cluster stopped what ran there.
        proof: Option<ProofLevel>,
        /// Since when, in milliseconds since the Unix epoch.
        wall_ms: u64,
    },
    /// It may run anything. This was heard last.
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
    /// Whether it is an operation of the connection to a node. The resource has the node's name.
    #[must_use]
    pub fn is_of_connection(&self) -> bool {
        self.agent == "remote" && self.provider.as_deref() == Some("pacemaker") && self.place.is_none()
    }

    /// The session that it belongs to.
    #[must_use]
    pub fn session(&self) -> Option<&str> {
        self.meta.get(SESSION).map(String::as_str)
    }

    /// The resource's name at the host's executor, where a clone may be on the host and on each node that it serves.
    #[must_use]
    pub fn executor_name(&self) -> String {
        executor_name(&self.resource, self.place.as_deref())
    }
}

/// `web`, or `web@node`.
#[must_use]
pub fn executor_name(resource: &str, place: Option<&str>) -> String {
    place.map_or_else(|| resource.to_owned(), |place| format!("{resource}@{place}"))
}

impl HostStatus {
    /// What was ordered and has not ended, on the host and on the nodes that it serves.
    pub fn orders(&self) -> impl Iterator<Item = &Execute> {
        let all = std::iter::once(self).chain(self.remotes.values().map(|remote| &remote.status));
        all.flat_map(|status| status.resources.values()).flat_map(|history| history.pending.values())
    }

    /// The status that an order of this host is recorded in. Nothing: its session is over.
    pub fn of_order(&mut self, order: &Execute) -> Option<&mut HostStatus> {
        let Some(place) = &order.place else { return Some(self) };
        let remote = self.remotes.get_mut(place)?;
        (order.session() == Some(&remote.link.session)).then_some(&mut remote.status)
    }
}
