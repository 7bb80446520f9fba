//! The nodes of the configuration.

use super::pairs::{NO_RULES, Pairs};
use crate::cib::Cib;
use crate::values::parse_boolean;
use crate::xml::Element;

/// A `<node>` of the configuration.
#[derive(Debug, Clone, Copy)]
pub struct Node<'a>(Element<'a>);

impl<'a> Node<'a> {
    pub fn element(self) -> Element<'a> {
        self.0
    }

    /// The node's ID, which its `node_state` also has.
    pub fn id(self) -> &'a str {
        self.0.id().unwrap_or("")
    }

    pub fn uname(self) -> &'a str {
        self.0.attribute("uname").unwrap_or("")
    }

    /// `member`, `remote` or `ping`.
    pub fn node_type(self) -> &'a str {
        self.0.attribute("type").unwrap_or("member")
    }

    /// The permanent attributes.
    pub fn attributes(self) -> Pairs<'a> {
        Pairs::of(self.0, "instance_attributes", None, NO_RULES)
    }

    /// The node's capacity.
    pub fn utilization(self) -> Pairs<'a> {
        Pairs::of(self.0, "utilization", None, NO_RULES)
    }

    /// Whether the node is put in standby by a permanent attribute.
    pub fn is_standby(self) -> bool {
        self.attributes().get("standby").and_then(parse_boolean).unwrap_or(false)
    }

    /// Whether the node is put in maintenance by a permanent attribute.
    pub fn is_maintenance(self) -> bool {
        self.attributes().get("maintenance").and_then(parse_boolean).unwrap_or(false)
    }
}

impl Cib {
    /// The nodes of the configuration.
    pub fn configured_nodes(&self) -> impl Iterator<Item = Node<'_>> {
        self.nodes().into_iter().flat_map(|nodes| nodes.children_named("node")).map(Node)
    }

    /// The names of the configured hosts. Remote nodes are no hosts.
    pub fn host_names(&self) -> impl Iterator<Item = &str> {
        self.configured_nodes().filter(|node| node.node_type() == "member").map(|node| node.uname())
    }

    pub fn configured_node(&self, uname: &str) -> Option<Node<'_>> {
        self.configured_nodes().find(|node| node.uname() == uname)
    }
}
