//! What one host does in one stage of an apply.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use crate::facts::Link;
use crate::files::checksum;
use crate::{FileChange, Portal};

/// All hosts finish a stage before the next one is planned: what it finds depends on those before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// Cards, bonds, VLANs and bridges.
    Network,
    /// DRBD on the hosts of a SAN.
    Replication,
    /// The first sync of its LUNs.
    Sync,
    /// Logging in to targets.
    Iscsi,
    /// Multipath devices.
    Multipath,
    /// What a host needs for the pools.
    Pools,
}

impl Stage {
    /// In their order.
    pub const ALL: [Self; 6] =
        [Self::Network, Self::Replication, Self::Sync, Self::Iscsi, Self::Multipath, Self::Pools];

    /// Its name in a heading.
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

/// A command. No shell sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The program and its arguments.
    pub words: Vec<String>,
    /// Its failure means that it was done already.
    pub may_fail: bool,
    /// Its last word is a password.
    pub is_secret: bool,
    /// The target and portal whose iSCSI node record gets that password. All users can read a command line, so the host changes the
    /// record itself. This is no step of its own, because a host of the previous release must be able to run the command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_record: Option<(String, Portal)>,
}

impl fmt::Display for Run {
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

/// One thing that a host does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// Write or remove a file.
    File(FileChange),
    /// Run a command.
    Run(Run),
}

impl Step {
    /// A command, all of whose words are free of spaces.
    pub(crate) fn run(line: impl AsRef<str>) -> Self {
        Self::Run(Run {
            words: line.as_ref().split(' ').map(str::to_owned).collect(),
            may_fail: false,
            is_secret: false,
            node_record: None,
        })
    }

    /// The same, if it may fail.
    pub(crate) fn attempt(line: impl AsRef<str>) -> Self {
        match Self::run(line) {
            Self::Run(run) => Self::Run(Run { may_fail: true, ..run }),
            file => file,
        }
    }
}

/// Something that must still answer after a change of the network, if it did before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Witness {
    /// A gateway, to pings.
    Gateway(IpAddr),
    /// An iSCSI portal.
    Portal(SocketAddr),
}

/// What a host does in a stage. It is empty where the host is as the site file says.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    /// How the host differs from the site file.
    pub reasons: Vec<String>,
    /// In this order.
    pub steps: Vec<Step>,
    /// What restores the host after a failure at any point.
    pub undo: Vec<Step>,
    /// What follows the steps or the undo: guests that the cluster does not manage get their bridge back.
    pub afterwards: Vec<Step>,
    /// The interfaces that go down. If there are any, the host leaves the cluster first.
    pub restarts: Vec<String>,
    /// Beside the other hosts.
    pub witnesses: Vec<Witness>,
    /// Some of its steps are known only when other hosts have got further.
    #[serde(default)]
    pub waits: bool,
}

impl Work {
    pub(crate) fn write(&mut self, change: FileChange) {
        self.undo.insert(0, Step::File(change.reversed()));
        self.steps.push(Step::File(change));
    }

    /// The files that it changes.
    pub fn files(&self) -> impl Iterator<Item = &FileChange> {
        self.steps.iter().filter_map(|step| if let Step::File(change) = step { Some(change) } else { None })
    }

    /// Adds what no file says, from the host as it is once it has left the cluster: addresses that were set by hand or by a script, and the
    /// ports of guests that the cluster does not manage.
    pub fn remember(&mut self, links: &BTreeMap<String, Link>) {
        for (name, link) in links {
            if !self.restarts.contains(name) {
                let is_bridge = |master: &&String| links.get(*master).is_some_and(|one| one.kind == "bridge");
                let bridge =
                    link.master.as_ref().filter(|master| self.restarts.contains(master)).filter(is_bridge);
                let is_guests = link.kind == "tun" || link.kind == "veth" || name.starts_with("vif");
                self.afterwards.extend(
                    bridge
                        .filter(|_| is_guests)
                        .map(|bridge| Step::attempt(format!("ip link set dev {name} master {bridge}"))),
                );
            } else if link.is_up {
                self.undo.push(Step::attempt(format!("ip link set dev {name} up")));
                self.undo.extend(
                    link.addresses
                        .iter()
                        .map(|address| Step::attempt(format!("ip address add {address} dev {name}"))),
                );
                self.undo.extend(
                    link.gateways.iter().map(|gateway| {
                        Step::attempt(format!("ip route add default via {gateway} dev {name}"))
                    }),
                );
            }
        }
    }

    /// By this a host knows that it does what was shown.
    pub fn digest(&self) -> String {
        checksum(&serde_json::to_string(&self.steps).unwrap_or_default())
    }
}
