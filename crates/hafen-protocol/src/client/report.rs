//! The state of the cluster, as clients are told it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Advice;
use crate::message::Alarm;

/// The state of the cluster as one daemon sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StatusReport {
    /// The host that answers.
    pub host: String,
    /// The cluster's name.
    pub cluster: String,
    /// The coordinator (DC), when one is elected.
    pub coordinator: Option<String>,
    /// Whether this part of the cluster has quorum.
    pub quorate: bool,
    /// Why this host has no view of its cluster, where it has none: what was lost, by name.
    #[serde(default)]
    pub bus_lost: Option<String>,
    /// When the host that answers stops what it runs because it has no quorum, if that does not return.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stops_in_seconds: Option<u64>,
    /// What keeps the cluster from being settled, in a sentence; nothing when it is settled.
    pub waiting_for: Option<String>,
    /// The version of the configuration, `admin_epoch.epoch.num_updates`.
    pub version: String,
    /// The digest of the configuration.
    pub digest: String,
    /// Whether all that this host knows of the configuration is on its disk; nothing where its disk does not take writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_disk: Option<bool>,
    /// The plan that is carried out, if one is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transition: Option<TransitionReport>,
    /// All configured hosts.
    pub hosts: Vec<HostReport>,
    /// The remote nodes and guest nodes that have joined.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remote_nodes: Vec<RemoteReport>,
    /// All resources.
    pub resources: Vec<ResourceReport>,
    /// Fencings in flight and the last ones.
    pub fencings: Vec<String>,
    /// Failed operations that are on record.
    pub failures: Vec<String>,
    /// The same as they are on record.
    #[serde(default)]
    pub failed_operations: Vec<FailedOperation>,
    /// Constraints left over from moves, each with what clears it.
    pub leftovers: Vec<String>,
    /// Warnings for the operator (no fencing, full disk, …). The gaps of `protection` come first.
    pub warnings: Vec<String>,
    /// What should protect the cluster against failures and does not, the worst first.
    #[serde(default)]
    pub protection: Vec<ProtectionGap>,
    /// What ran on several hosts at once, and nobody has acknowledged.
    #[serde(default)]
    pub alarms: Vec<Alarm>,
    /// What the texts above advise to do, as data.
    #[serde(default)]
    pub advice: Vec<Advice>,
}

impl StatusReport {
    /// The names of all hosts and remote nodes.
    pub fn node_names(&self) -> impl Iterator<Item = &str> {
        let hosts = self.hosts.iter().map(|host| host.name.as_str());
        hosts.chain(self.remote_nodes.iter().map(|node| node.name.as_str()))
    }

    /// The warnings that are not about protection.
    pub fn other_warnings(&self) -> impl Iterator<Item = &String> {
        let gaps: Vec<String> = self.protection.iter().map(ProtectionGap::to_string).collect();
        self.warnings.iter().filter(move |warning| !gaps.contains(warning))
    }
}

/// Something that should protect the cluster and does not.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ProtectionGap {
    /// How bad it is.
    pub extent: GapExtent,
    /// What is wrong and what follows from it.
    pub what: String,
    /// What to do about it.
    pub fix: String,
    /// The lost host that it is about, where it is that nothing can fence it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

impl std::fmt::Display for ProtectionGap {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}. {}", self.what, self.fix)
    }
}

/// How bad a gap in the protection is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GapExtent {
    /// One host, one resource, or one of several fence devices is not protected.
    #[default]
    Part,
    /// The cluster recovers from most failures, but not safely from all.
    Weak,
    /// After a failure, resources stay down or run twice.
    Off,
}

/// How far a plan has come.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TransitionReport {
    /// Its number, as its coordinator counts.
    pub number: u64,
    /// How many steps it has; nothing where a host answers that does not coordinate: it knows what it is ordered to do.
    pub steps: Option<u64>,
    /// How many of them ended as planned.
    pub done: u64,
    /// How many ended otherwise.
    pub failed: u64,
    /// What has begun and not ended, in words: [`UNDER_WAY_MAXIMUM`] at most.
    pub under_way: Vec<String>,
    /// Why nothing more of it begins, where it was aborted.
    pub aborted: Option<String>,
}

/// So many steps that are under way a report names.
pub const UNDER_WAY_MAXIMUM: usize = 16;

/// An operation that failed, as it is on record.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FailedOperation {
    /// The resource, by its name in the host's history.
    pub resource: String,
    /// Where.
    pub host: String,
    /// `start`, `monitor`, ….
    pub task: String,
    /// 0 for one that does not recur.
    pub interval_ms: u64,
    /// The agent's exit status.
    pub rc: i32,
    /// Pacemaker's `op-status`.
    pub op_status: i32,
    /// What the agent gave as its reason.
    pub reason: String,
    /// The end of what it wrote.
    pub output: String,
    /// When it was first seen, in seconds since the Unix epoch.
    pub at: u64,
    /// How long the agent ran, in milliseconds.
    pub took_ms: u64,
}

/// A host in the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostReport {
    /// Its name.
    pub name: String,
    /// Its number.
    pub id: u32,
    /// `online`, `joining`, `standby`, `maintenance`, `daemon lost`, `unclean`, `offline`.
    pub state: String,
    /// Why it is so, if there is something to say.
    pub reason: String,
    /// Transient and permanent attributes.
    pub attributes: BTreeMap<String, String>,
    /// How long it has been on, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub up_seconds: Option<u64>,
    /// How much of all its cores is used, in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_percent: Option<u32>,
    /// Its memory, in MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
    /// What of it is free for programs, in MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub available_mib: Option<u64>,
    /// The links to it of the host that answers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkReport>,
}

impl HostReport {
    /// Whether its daemon takes part in the cluster.
    #[must_use]
    pub fn is_member(&self) -> bool {
        matches!(self.state.as_str(), "online" | "standby" | "maintenance")
    }
}

/// A remote node or guest node in the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RemoteReport {
    /// Its name.
    pub name: String,
    /// `online`, `standby`, `maintenance`, `unclean`, `offline`.
    pub state: String,
    /// Why it is so, if there is something to say.
    pub reason: String,
    /// The host that is connected to it.
    pub host: Option<String>,
    /// Of a guest node: the resource of its virtual machine.
    pub machine: Option<String>,
}

/// A link between two hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LinkReport {
    /// Its number.
    pub link: u8,
    /// Whether packets go both ways.
    pub connected: bool,
    /// When the other host was last heard on it, in milliseconds since the Unix epoch; nothing: never since the daemon started.
    pub heard_ms: Option<u64>,
}

/// The transient attribute of a host that left while something still ran on it: the names of those resources. Pacemaker's tools
/// show no attribute that begins with `#`.
pub const LEFT_RUNNING: &str = "#left-running";

/// The state of a resource of which the host that answers cannot know whether it runs: it has no quorum, and does not see all
/// others.
pub const UNKNOWN: &str = "unknown";

/// A resource in the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ResourceReport {
    /// Its id.
    pub id: String,
    /// `ocf:hafen:qemu`.
    pub agent: String,
    /// Whether it is a virtual machine.
    pub virtual_machine: bool,
    /// `running`, `stopped`, `starting`, `stopping`, `migrating`, `failed`, `blocked`, `unknown`.
    pub state: String,
    /// Where it is active.
    pub hosts: Vec<String>,
    /// Why it is so, if there is something to say.
    pub reason: String,
    /// Why a VM in the state `running` is paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<hafen_vm::Pause>,
    /// The operation, fencing or pause that delays its start: `the stop of db on host2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// Since when it runs without having been stopped, in milliseconds since the Unix epoch, as far back as the answering host's log goes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// How long its last start took, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_took_ms: Option<u64>,
    /// How long its last live migration took, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub move_took_ms: Option<u64>,
    /// Of a virtual machine: how much of one core it uses, in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_percent: Option<u32>,
    /// Of a virtual machine: its memory that is in use, in MiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
}
