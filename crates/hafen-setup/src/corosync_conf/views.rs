//! What Hafen reads and changes in corosync.conf.

use std::collections::BTreeMap;

use hafen_protocol::quorum::SYNC_TIMEOUT_MS_DEFAULT;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::{CorosyncConf, Item, Section};

/// How Corosync's packets travel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// Up to eight links, encrypted and authenticated.
    Knet,
    /// Multicast on one link, in the clear.
    Udp,
    /// Unicast on one link, in the clear.
    Udpu,
}

/// A host of the nodelist.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NodeEntry {
    /// Its number, not 0; 0 here means that none is written.
    pub id: u32,
    /// Its name (`uname -n`), empty where none is written.
    pub name: String,
    /// Its address on each link, by the link's number.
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

/// Corosync's limit with knet.
pub(crate) const LINKS_MAXIMUM: u8 = 8;

impl CorosyncConf {
    /// How packets travel; `Err` with the word that is none.
    pub fn transport(&self) -> Result<Transport, String> {
        match self.value("totem", "transport") {
            None | Some("knet") => Ok(Transport::Knet),
            Some("udp") => Ok(Transport::Udp),
            Some("udpu") => Ok(Transport::Udpu),
            Some(other) => Err(other.to_owned()),
        }
    }

    /// The cluster's name.
    pub fn cluster_name(&self) -> Option<&str> {
        self.value("totem", "cluster_name")
    }

    /// The version of the file; 0 where none is written.
    pub fn config_version(&self) -> u64 {
        self.value("totem", "config_version").and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    /// Counts the version up by one.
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

    /// Removes the host of that name. Whether there was one.
    pub fn remove_node(&mut self, name: &str) -> bool {
        let before = self.nodes().len();
        for list in self.root.sections_mut("nodelist") {
            list.items.retain(|item| {
                !matches!(item, Item::Section(node) if node.name == "node" && node.get("name") == Some(name))
            });
        }
        self.nodes().len() < before
    }

    /// The links that hosts have addresses on.
    pub fn links(&self) -> Vec<u8> {
        let mut links: Vec<u8> =
            self.nodes().iter().flat_map(|node| node.addresses.keys().copied()).collect();
        links.sort_unstable();
        links.dedup();
        links
    }

    /// Whether a quorum device votes.
    pub fn has_quorum_device(&self) -> bool {
        self.root.sections("quorum").any(|quorum| quorum.section("device").is_some())
    }

    /// How long Corosync waits for its quorum device's vote when the ring changes, in milliseconds (`sync_timeout`; 30 s
    /// unless it is written). None without a device.
    pub fn quorum_device_sync_timeout_ms(&self) -> Option<u64> {
        let device = self.root.sections("quorum").find_map(|quorum| quorum.section("device"))?;
        Some(device.get("sync_timeout").and_then(|text| text.parse().ok()).unwrap_or(SYNC_TIMEOUT_MS_DEFAULT))
    }

    /// How many hosts have a vote: all but those that join and do not run yet.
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

    /// Gives a host its address on a link.
    pub fn set_address(&mut self, name: &str, link: u8, address: &str) {
        for list in self.root.sections_mut("nodelist") {
            for node in list.sections_mut("node").filter(|node| node.get("name") == Some(name)) {
                node.set(&format!("ring{link}_addr"), address);
            }
        }
    }

    /// Takes the vote of a host, or gives it back.
    pub fn set_vote(&mut self, name: &str, votes: bool) {
        for list in self.root.sections_mut("nodelist") {
            for node in list.sections_mut("node").filter(|node| node.get("name") == Some(name)) {
                if votes { node.unset("quorum_votes") } else { node.set("quorum_votes", "0") }
            }
        }
    }

    /// Sets `two_node` as the number of hosts and a quorum device demand.
    pub fn derive_two_node(&mut self) {
        let two = self.voting_hosts() == 2 && !self.has_quorum_device();
        let quorum = self.top("quorum");
        if two {
            quorum.set("two_node", "1");
        } else {
            quorum.unset("two_node");
        }
    }

    /// The number for a new host: above all others, so that nobody takes it for one that was there before.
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
