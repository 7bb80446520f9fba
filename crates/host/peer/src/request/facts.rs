//! The facts that a host reports about itself: for checks, of its running configuration, and of its links.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use hafen_system::corosync_links::LinkState;
use hafen_system::network::InterfaceAddress;
use serde::{Deserialize, Serialize};

/// Facts of one host. New fields must have defaults, so that different releases can exchange them.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HostFacts {
    pub name: String,
    /// Version of Hafen.
    pub version: String,
    /// The host's clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    pub addresses: Vec<InterfaceAddress>,
    /// Node IDs of the hosts that its Corosync sees.
    pub ring_members: Vec<u32>,
    /// Whether its Corosync has quorum. `None` if Corosync does not respond.
    pub quorate: Option<bool>,
    /// Whether a quorum device is configured and does not vote for this host.
    #[serde(default)]
    pub lacks_device_vote: bool,
    /// Further facts for `hafen check`.
    pub check: CheckFacts,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InterfaceFacts {
    /// For example `eth0`.
    pub name: String,
    pub mtu: u32,
    /// The underlying devices. PCI addresses omit the function number, so that two ports of a card count as one device.
    pub hardware: Vec<String>,
    /// The member interfaces of a bond or bridge.
    pub ports: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchdogFacts {
    /// The device or socket configured for the daemon, if any.
    pub configured: Option<String>,
    /// Whether the configured device or socket exists.
    pub present: bool,
    /// A default watchdog device that exists, whether or not it is configured.
    pub available: Option<String>,
    /// Whether the configured device cannot be disarmed once it is active.
    pub nowayout: bool,
    /// Timeout of the configured device in seconds. `None` while it is not active.
    pub timeout_s: Option<u64>,
}

/// One host's facts for `hafen check`. New fields must have defaults.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CheckFacts {
    /// Resolved addresses of the names in the node list, and of the host's own name. An empty list means that the name does not
    /// resolve.
    pub names: BTreeMap<String, Vec<IpAddr>>,
    /// SHA-256 of corosync.conf.
    pub corosync_conf: Option<String>,
    /// The `config_version` that the running Corosync has loaded.
    pub running_config_version: Option<u64>,
    /// Version of Corosync.
    pub corosync: Option<String>,
    pub interfaces: Vec<InterfaceFacts>,
    /// State of Corosync's links.
    pub links: Vec<LinkState>,
    pub watchdog: WatchdogFacts,
    /// Number of paths to shared storage by target: iSCSI sessions and Fibre Channel ports.
    pub storage: BTreeMap<String, u32>,
    /// Whether a renewal of the certificates is incomplete.
    pub renewal_under_way: bool,
    /// Whether a renewal of Corosync's key is incomplete.
    pub key_renewal_under_way: bool,
    /// The reason, if the ring check keeps Corosync from starting.
    pub kept_out: Option<String>,
    /// The units of the DLM, lvmlockd and OCFS2's cluster stack that systemd starts at boot.
    pub enabled_lock_units: Vec<String>,
    /// Whether Corosync has real-time priority on the host's only CPU.
    pub has_real_time_on_one_cpu: bool,
}

impl CheckFacts {
    pub fn interface(&self, name: &str) -> Option<&InterfaceFacts> {
        self.interfaces.iter().find(|interface| interface.name == name)
    }
}

/// The program that runs a bundle's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ContainerRuntime {
    Podman,
    Docker,
}

impl ContainerRuntime {
    /// The program's name, which is also that of its element in a bundle.
    pub fn program(self) -> &'static str {
        match self {
            Self::Podman => "podman",
            Self::Docker => "docker",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ContainerImage {
    pub runtime: ContainerRuntime,
    pub name: String,
}

/// The running configuration of a host. Fields that are added later have defaults.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RunningConfig {
    /// The `config_version` that its Corosync runs with. `None` if Corosync is not running.
    pub config_version: Option<u64>,
    /// The node IDs in its Corosync's node list.
    pub listed: BTreeSet<u32>,
    /// The hosts in its daemon's host list. `None` if the daemon does not answer.
    pub counted: Option<BTreeSet<String>>,
    /// Whether its daemon has written that list to disk.
    pub on_disk: bool,
    pub addresses: Vec<InterfaceAddress>,
    /// The hosts that need not take part in a change, in its view of the cluster.
    pub off: BTreeSet<String>,
}

/// Round-trip times from one host to another over one link.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LinkMeasure {
    /// The measuring host.
    pub from: String,
    /// The answering host.
    pub to: String,
    /// The link's number.
    pub link: u8,
    /// The number of echoes that were answered.
    pub echoes: u32,
    /// The shortest round-trip time, in microseconds.
    pub shortest_us: u64,
    /// The median round-trip time, in microseconds.
    pub median_us: u64,
    /// The longest round-trip time, in microseconds.
    pub longest_us: u64,
    /// The error, if some or all echoes were not answered.
    pub failure: Option<String>,
}

impl LinkMeasure {
    /// Returns the longest round-trip time minus the median, in microseconds.
    pub fn jitter_us(&self) -> u64 {
        self.longest_us.saturating_sub(self.median_us)
    }

    /// Estimates the worst one-way latency, in milliseconds.
    pub fn hop_ms(&self) -> f64 {
        (self.longest_us as f64 / 2.0 + self.jitter_us() as f64 / 2.0) / 1000.0
    }
}

impl fmt::Display for LinkMeasure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} -> {} on link {}: ", self.from, self.to, self.link)?;
        if self.echoes > 0 {
            let ms = |us: u64| us as f64 / 1000.0;
            write!(
                formatter,
                "{:.2} ms there and back, {:.2} at worst ({} echoes)",
                ms(self.median_us),
                ms(self.longest_us),
                self.echoes
            )?;
        }
        match &self.failure {
            Some(failure) if self.echoes > 0 => write!(formatter, ", then {failure}"),
            Some(failure) => write!(formatter, "{failure}"),
            None => Ok(()),
        }
    }
}
