//! The remote nodes and guest nodes that have joined the cluster. A running cluster manages no others.

use std::collections::BTreeMap;

use hafen_cib::{Cib, Element};

use crate::score;

/// Permanent attribute of a joined node, with the SHA-256 of its certificate.
pub const JOINED: &str = "hafen-remote";
/// Attribute of a `node_state` that marks the node as managed by the cluster. Its value is `true` or [`DOUBTED`].
pub const MANAGED: &str = "hafen_remote";
/// Value of [`MANAGED`] when the state of the node's resources is unknown. The node is probed or fenced, regardless of
/// `startup-fencing`.
pub const DOUBTED: &str = "doubted";

/// The configured connection to a remote or guest node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Connection {
    /// The node's name or address.
    pub server: String,
    pub port: Option<u16>,
    /// For a guest node, the ID of its VM.
    pub vm: Option<String>,
    /// `reconnect_interval` in milliseconds; 0 if not set.
    pub reconnect_ms: u64,
}

/// The certificates of the nodes that have joined, by name.
#[must_use]
pub fn certificates(cib: &Cib) -> BTreeMap<String, String> {
    let nodes = cib.nodes().into_iter().flat_map(|nodes| nodes.children_named("node"));
    let certificate = |node: Element<'_>| {
        let pair = node.descendants().find(|pair| pair.attribute("name") == Some(JOINED))?;
        Some((node.attribute("uname")?.to_owned(), pair.attribute("value")?.to_owned()))
    };
    nodes.filter(|node| node.attribute("type") == Some("remote")).filter_map(certificate).collect()
}

/// The configured connections to remote nodes and guest nodes, by the node's name.
#[must_use]
pub fn connections(cib: &Cib) -> BTreeMap<String, Connection> {
    let elements = cib.resources().into_iter().flat_map(Element::descendants);
    let primitives = elements.filter(|element| element.name() == "primitive");
    primitives.filter_map(|primitive| connection(cib, primitive)).collect()
}

fn connection(cib: &Cib, primitive: Element<'_>) -> Option<(String, Connection)> {
    let id = primitive.id()?;
    let resource = cib.resource(id)?;
    let template = primitive.attribute("template").and_then(|name| cib.document().by_id(name));
    let (name, server, port, vm) = match crate::input::is_connection(primitive, template) {
        true => (id, resource.instance_attribute("server"), resource.instance_attribute("port"), None),
        false => {
            let name = resource.meta("remote-node").filter(|name| !name.is_empty())?;
            let own = |name| resource.configured_meta(name, hafen_cib::views::NO_RULES);
            (name, own("remote-addr"), own("remote-port"), Some(id.to_owned()))
        }
    };
    let interval = resource.instance_attribute("reconnect_interval").and_then(score::parse_milliseconds);
    let connection = Connection {
        server: server.unwrap_or(name).to_owned(),
        port: port.and_then(|port| port.trim().parse().ok()),
        reconnect_ms: interval.unwrap_or(0),
        vm,
    };
    Some((name.to_owned(), connection))
}
