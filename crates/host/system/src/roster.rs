//! The last known node list, stored on disk. It applies while corosync.conf is unreadable, also after a restart.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::corosync_conf::{CorosyncConf, NodeEntry};
use crate::{HostError, Paths, clock, disk};

/// The file's absolute path on a host.
pub const PATH: &str = "/var/lib/hafen/known-hosts.json";

/// Limit of removed hosts whose addresses are kept.
const REMOVED_MAXIMUM: usize = 32;

/// A host that was removed from the cluster. It may have been off, and not know it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedHost {
    /// Its last entry in the node list.
    pub node: NodeEntry,
    /// The time of the removal, in seconds since the Unix epoch.
    pub removed_seconds: u64,
}

/// The stored record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    /// The members' node IDs.
    pub hosts: BTreeSet<u32>,
    /// The highest node ID ever used. IDs are never reused, since a removed host keeps its certificate.
    pub highest_id: u32,
    /// The names of all past and present members. A name that is not in the node list belongs to a removed host.
    #[serde(default)]
    pub names: BTreeSet<String>,
    /// The members with their addresses, for fetching corosync.conf if the local one is broken.
    #[serde(default)]
    pub nodes: Vec<NodeEntry>,
    /// The hosts that were removed last, newest first.
    #[serde(default)]
    pub removed: Vec<RemovedHost>,
}

impl Roster {
    fn load(paths: &Paths) -> Option<Self> {
        serde_json::from_slice(&disk::read_optional(&paths.at(PATH)).ok()??).ok()
    }

    /// Returns this roster, updated from a corosync.conf.
    pub fn after(&self, conf: &CorosyncConf) -> Self {
        let hosts: BTreeSet<u32> = conf.nodes().iter().map(|node| node.id).collect();
        let names =
            conf.nodes().into_iter().map(|node| node.name).chain(self.names.iter().cloned()).collect();
        let highest_id = self.highest_id.max(hosts.last().copied().unwrap_or(0));
        let mut next = Self { highest_id, hosts, names, nodes: conf.nodes(), removed: Vec::new() };
        let removed_seconds = clock::wall_seconds();
        let earlier = self.nodes.iter().map(|node| RemovedHost { node: node.clone(), removed_seconds });
        next.add_removed(self.removed.iter().cloned().chain(earlier));
        next
    }

    /// Records removed hosts. Skips current members, also those that have joined again with a new node ID.
    fn add_removed(&mut self, candidates: impl Iterator<Item = RemovedHost>) {
        for one in candidates {
            let is_member =
                self.nodes.iter().any(|node| node.id == one.node.id || node.name == one.node.name);
            if !is_member && self.removed.iter().all(|known| known.node.id != one.node.id) {
                self.removed.push(one);
            }
        }
        self.removed.sort_by_key(|one| (Reverse(one.removed_seconds), one.node.id));
        self.removed.truncate(REMOVED_MAXIMUM);
    }

    /// Whether this node ID belongs to a removed host. IDs only grow, so a higher one belongs to a host that joined later.
    pub fn is_former(&self, id: u32) -> bool {
        id <= self.highest_id && !self.hosts.contains(&id)
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

/// Updates the stored roster from a corosync.conf. One with an empty node list is not stored.
pub(crate) fn remember(paths: &Paths, conf: &CorosyncConf) -> Result<Roster, HostError> {
    let known = Roster::load(paths);
    let now = known.clone().unwrap_or_default().after(conf);
    if !now.hosts.is_empty() && known.as_ref() != Some(&now) {
        disk::write_whole(&paths.at(PATH), &now.to_bytes(), 0o600)?;
    }
    Ok(now)
}

/// Returns the roster from corosync.conf, or the stored one if that file is unusable. `None` if neither exists.
pub fn now(paths: &Paths) -> Option<Roster> {
    let text = disk::read_text_optional(&paths.corosync_conf()).ok().flatten().unwrap_or_default();
    match text.parse::<CorosyncConf>() {
        Ok(conf) if !conf.nodes().is_empty() => {
            // A full disk must not lock out any host.
            Some(remember(paths, &conf).unwrap_or_else(|_| Roster::default().after(&conf)))
        }
        _ => Roster::load(paths),
    }
}

/// Adds the removals that another host knows of. This host's corosync.conf must be at least as new as that host's:
/// otherwise new members would count as removed.
///
/// # Errors
/// When the file cannot be written.
pub fn merge(paths: &Paths, highest_id: u32, removed: &[RemovedHost]) -> Result<(), HostError> {
    let Some(known) = now(paths) else { return Ok(()) };
    let mut merged = Roster { highest_id: known.highest_id.max(highest_id), ..known.clone() };
    merged.add_removed(removed.iter().cloned());
    if merged == known { Ok(()) } else { disk::write_whole(&paths.at(PATH), &merged.to_bytes(), 0o600) }
}
