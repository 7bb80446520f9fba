//! The stages of an apply, and the steps that one host executes in each.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use crate::facts::InterfaceState;
use crate::files::checksum;
use crate::{FileChange, Portal};

/// A stage of an apply. All hosts finish one before the next is planned, because its facts depend on the earlier stages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// Cards, bonds, VLANs and bridges.
    Network,
    /// DRBD on the hosts of a SAN.
    Replication,
    /// The first sync of the SAN's LUNs.
    Sync,
    /// Logging in to targets.
    Iscsi,
    /// Multipath devices.
    Multipath,
    /// The hosts' settings for the pools.
    Pools,
}

impl Stage {
    /// All stages, in order.
    pub const ALL: [Self; 6] =
        [Self::Network, Self::Replication, Self::Sync, Self::Iscsi, Self::Multipath, Self::Pools];

    /// Returns the stage's name for headings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Network => "network",
            Self::Replication => "DRBD",
            Self::Sync => "first sync",
            Self::Iscsi => "iSCSI",
            Self::Multipath => "multipath",
            Self::Pools => "pools",
        }
    }
}

/// A command, which runs without a shell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkCommand {
    /// The program and its arguments.
    pub words: Vec<String>,
    /// Whether a failure is ignored, because it means that the step was already done.
    pub may_fail: bool,
    /// Whether the last argument is a password.
    pub is_secret: bool,
    /// The target and portal whose iSCSI node record gets that password. All users can read a command line, so the host edits the
    /// record itself. This is not a separate kind of step, because a host of the previous release must be able to run the
    /// command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_record: Option<(String, Portal)>,
}

impl fmt::Display for WorkCommand {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = self.words.len() - usize::from(self.is_secret);
        write!(
            formatter,
            "{}{}",
            self.words[..shown].join(" "),
            if self.is_secret { " ********" } else { "" }
        )
    }
}

/// One step of a host's work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorkStep {
    /// Write or remove a file.
    File(FileChange),
    /// Run a command.
    Run(WorkCommand),
}

impl WorkStep {
    /// Creates a command from a line, which is split at spaces.
    pub(crate) fn run(line: impl AsRef<str>) -> Self {
        Self::Run(WorkCommand {
            words: line.as_ref().split(' ').map(str::to_owned).collect(),
            may_fail: false,
            is_secret: false,
            node_record: None,
        })
    }

    /// Like `run`, for a command whose failure is ignored.
    pub(crate) fn attempt(line: impl AsRef<str>) -> Self {
        match Self::run(line) {
            Self::Run(run) => Self::Run(WorkCommand { may_fail: true, ..run }),
            file => file,
        }
    }
}

/// An endpoint that must still be reachable after a network change, if it was before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReachabilityCheck {
    /// A gateway, which must answer pings.
    Gateway(IpAddr),
    /// An iSCSI portal.
    Portal(SocketAddr),
}

/// A host's work in one stage. It is empty if the host matches the site file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    /// The differences between the host and the site file.
    pub reasons: Vec<String>,
    pub steps: Vec<WorkStep>,
    /// The steps that restore the host after a failure at any point.
    pub undo: Vec<WorkStep>,
    /// Steps that run after `steps` or `undo`. They reattach VMs that the cluster does not manage to their bridges.
    pub afterwards: Vec<WorkStep>,
    /// The interfaces that go down. If there are any, the host leaves the cluster first.
    pub restarts: Vec<String>,
    /// The endpoints that must stay reachable, in addition to the other hosts.
    #[serde(rename = "witnesses")]
    pub reachability_checks: Vec<ReachabilityCheck>,
    /// Whether some steps are known only after other hosts have made progress.
    #[serde(default)]
    pub waits: bool,
}

impl Work {
    pub(crate) fn write(&mut self, change: FileChange) {
        self.undo.insert(0, WorkStep::File(change.reversed()));
        self.steps.push(WorkStep::File(change));
    }

    /// Returns the file changes among the steps.
    pub fn files(&self) -> impl Iterator<Item = &FileChange> {
        self.steps
            .iter()
            .filter_map(|step| if let WorkStep::File(change) = step { Some(change) } else { None })
    }

    /// Adds steps that restore state which no file records: addresses set by hand or by a script, and the bridge ports of VMs
    /// that the cluster does not manage. `links` is the host's state after it has left the cluster.
    pub fn remember(&mut self, links: &BTreeMap<String, InterfaceState>) {
        for (name, link) in links {
            if !self.restarts.contains(name) {
                let is_bridge = |master: &&String| links.get(*master).is_some_and(|one| one.kind == "bridge");
                let bridge =
                    link.master.as_ref().filter(|master| self.restarts.contains(master)).filter(is_bridge);
                let is_guests = link.kind == "tun" || link.kind == "veth" || name.starts_with("vif");
                self.afterwards.extend(
                    bridge
                        .filter(|_| is_guests)
                        .map(|bridge| WorkStep::attempt(format!("ip link set dev {name} master {bridge}"))),
                );
            } else if link.is_up {
                self.undo.push(WorkStep::attempt(format!("ip link set dev {name} up")));
                self.undo.extend(
                    link.addresses
                        .iter()
                        .map(|address| WorkStep::attempt(format!("ip address add {address} dev {name}"))),
                );
                self.undo.extend(link.gateways.iter().map(|gateway| {
                    WorkStep::attempt(format!("ip route add default via {gateway} dev {name}"))
                }));
            }
        }
    }

    /// Returns the checksum of the steps, by which a host verifies that it executes what was previewed.
    pub fn digest(&self) -> String {
        checksum(&serde_json::to_string(&self.steps).unwrap_or_default())
    }
}
