//! Accessors for the settings that Hafen reads and changes in corosync.conf.

use std::collections::BTreeMap;

use hafen_protocol::quorum::SYNC_TIMEOUT_MS_DEFAULT;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::{CorosyncConf, Item, Section};

/// Corosync's `totem.transport`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TotemTransport {
    /// Up to eight links, encrypted and authenticated.
    Knet,
    /// Multicast on one link, unencrypted.
    Udp,
    /// Unicast on one link, unencrypted.
    Udpu,
}

/// A host of the nodelist.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NodeEntry {
    /// The `nodeid`, or 0 if it is missing.
    pub id: u32,
    /// The host's name (`uname -n`), or empty if it is missing.
    pub name: String,
    /// Addresses by link number.
    #[serde(deserialize_with = "by_link_number")]
    pub addresses: BTreeMap<u8, String>,
}

/// Reads a map whose keys are link numbers. JSON keys are strings, and serde does not convert them inside a tagged enum.
fn by_link_number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<u8, String>, D::Error> {
    let by_text = BTreeMap::<String, String>::deserialize(deserializer)?;
    by_text
        .into_iter()
        .map(|(link, address)| Ok((link.parse().map_err(D::Error::custom)?, address)))
        .collect()
}

/// Corosync's limit of links with knet.
pub const LINKS_MAXIMUM: u8 = 8;

impl CorosyncConf {
    /// Returns the transport. The error holds the value if it is unknown.
    pub fn transport(&self) -> Result<TotemTransport, String> {
        match self.value("totem", "transport") {
            None | Some("knet") => Ok(TotemTransport::Knet),
            Some("udp") => Ok(TotemTransport::Udp),
            Some("udpu") => Ok(TotemTransport::Udpu),
            Some(other) => Err(other.to_owned()),
        }
    }

    pub fn cluster_name(&self) -> Option<&str> {
        self.value("totem", "cluster_name")
    }

    /// Returns `config_version`, or 0 if it is missing.
    pub fn config_version(&self) -> u64 {
        self.value("totem", "config_version").and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    /// Increments `config_version`.
    pub fn raise_config_version(&mut self) {
        let next = self.config_version() + 1;
        self.top("totem").set("config_version", next.to_string());
    }

    /// The hosts, in the order of the file.
    pub fn nodes(&self) -> Vec<NodeEntry> {
        self.root
            .sections("nodelist")
            .flat_map(|list| list.sections("node").collect::<Vec<_>>())
            .map(entry)
            .collect()
    }

    /// The host of that name.
    pub fn node(&self, name: &str) -> Option<NodeEntry> {
        self.nodes().into_iter().find(|node| node.name == name)
    }

    /// Adds a host.
    pub fn add_node(&mut self, node: &NodeEntry) {
        let mut section = Section::new("node");
        section.set("name", &node.name);
        section.set("nodeid", node.id.to_string());
        for (link, address) in &node.addresses {
            section.set(&format!("ring{link}_addr"), address);
        }
        self.top("nodelist").items.push(Item::Section(section));
    }

    /// Removes the host of that name. Returns whether it was listed.
    pub fn remove_node(&mut self, name: &str) -> bool {
        let before = self.nodes().len();
        for list in self.root.sections_mut("nodelist") {
            list.items.retain(|item| {
                !matches!(item, Item::Section(node) if node.name == "node" && node.get("name") == Some(name))
            });
        }
        self.nodes().len() < before
    }

    /// Returns the numbers of the links on which any host has an address.
    pub fn links(&self) -> Vec<u8> {
        let mut links: Vec<u8> =
            self.nodes().iter().flat_map(|node| node.addresses.keys().copied()).collect();
        links.sort_unstable();
        links.dedup();
        links
    }

    /// Whether a quorum device is configured.
    pub fn has_quorum_device(&self) -> bool {
        self.root.sections("quorum").any(|quorum| quorum.section("device").is_some())
    }

    /// Returns how long Corosync waits for the quorum device's vote after a ring change, in milliseconds (`sync_timeout`, by
    /// default 30 s). `None` without a device.
    pub fn quorum_device_sync_timeout_ms(&self) -> Option<u64> {
        let device = self.root.sections("quorum").find_map(|quorum| quorum.section("device"))?;
        Some(device.get("sync_timeout").and_then(|text| text.parse().ok()).unwrap_or(SYNC_TIMEOUT_MS_DEFAULT))
    }

    /// Counts the hosts with a vote. A joining host has none until it runs.
    pub fn voting_hosts(&self) -> usize {
        let lists = self.root.sections("nodelist").collect::<Vec<_>>();
        let nodes = lists.iter().flat_map(|list| list.sections("node").collect::<Vec<_>>());
        nodes.filter(|node| node.get("quorum_votes") != Some("0")).count()
    }

    /// Whether a host is listed without a vote.
    pub fn has_no_vote(&self, name: &str) -> bool {
        let lists = self.root.sections("nodelist").collect::<Vec<_>>();
        let mut nodes = lists.iter().flat_map(|list| list.sections("node").collect::<Vec<_>>());
        nodes.any(|node| node.get("name") == Some(name) && node.get("quorum_votes") == Some("0"))
    }

    /// Sets a host's address on a link.
    pub fn set_address(&mut self, name: &str, link: u8, address: &str) {
        for list in self.root.sections_mut("nodelist") {
            for node in list.sections_mut("node").filter(|node| node.get("name") == Some(name)) {
                node.set(&format!("ring{link}_addr"), address);
            }
        }
    }

    /// Removes or restores a host's vote.
    pub fn set_vote(&mut self, name: &str, votes: bool) {
        for list in self.root.sections_mut("nodelist") {
            for node in list.sections_mut("node").filter(|node| node.get("name") == Some(name)) {
                if votes { node.unset("quorum_votes") } else { node.set("quorum_votes", "0") }
            }
        }
    }

    /// Sets `two_node` if there are exactly two voting hosts and no quorum device, and removes it otherwise.
    pub fn derive_two_node(&mut self) {
        let two = self.voting_hosts() == 2 && !self.has_quorum_device();
        let quorum = self.top("quorum");
        if two {
            quorum.set("two_node", "1");
        } else {
            quorum.unset("two_node");
        }
    }

    /// Returns a node ID above all listed ones, so that a new host is not mistaken for an earlier one.
    pub fn next_id(&self) -> u32 {
        self.nodes().iter().map(|node| node.id).max().unwrap_or(0) + 1
    }
}

fn entry(section: &Section) -> NodeEntry {
    let addresses = (0..LINKS_MAXIMUM)
        .filter_map(|link| Some((link, section.get(&format!("ring{link}_addr"))?.to_owned())))
        .collect();
    NodeEntry {
        id: section.get("nodeid").and_then(|text| text.parse().ok()).unwrap_or(0),
        name: section.get("name").unwrap_or_default().to_owned(),
        addresses,
    }
}
