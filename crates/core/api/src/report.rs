//! The cluster status that a daemon reports to clients.

use std::collections::BTreeMap;

use hafen_fix::Fix;
use hafen_operation_name::OperationName;
use serde::{Deserialize, Serialize};

use super::{Advice, Alarm, NodeState, ResourceState};

/// The state of the cluster as one daemon sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct StatusReport {
    /// The host that made this report.
    pub host: String,
    pub cluster: String,
    /// The coordinator (DC), when one is elected.
    pub coordinator: Option<String>,
    /// Whether this partition has quorum.
    pub quorate: bool,
    /// The reason, if this host has lost its bus and so has no view of the cluster.
    #[serde(default)]
    pub bus_lost: Option<String>,
    /// Time until this host stops its resources, unless quorum returns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stops_in_seconds: Option<u64>,
    /// One sentence on what the cluster is waiting for, or `None` if it is settled.
    pub waiting_for: Option<String>,
    /// The version of the configuration, `admin_epoch.epoch.num_updates`.
    pub version: String,
    /// The digest of the configuration.
    pub digest: String,
    /// Whether this host has written all of its configuration to disk. `None` if the disk is not writable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_disk: Option<bool>,
    /// The transition in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transition: Option<TransitionReport>,
    /// All configured hosts.
    pub hosts: Vec<HostReport>,
    /// The remote nodes and guest nodes that have joined.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remote_nodes: Vec<RemoteReport>,
    pub resources: Vec<ResourceReport>,
    /// Fencings in progress and recent ones, as text.
    pub fencings: Vec<String>,
    /// Recorded failed operations, as text.
    pub failures: Vec<String>,
    /// Recorded failed operations, as data.
    #[serde(default)]
    pub failed_operations: Vec<FailedOperation>,
    /// Constraints left over from moves, each with how to clear it.
    pub leftovers: Vec<String>,
    /// Warnings for the operator (no fencing, full disk, …). The gaps of `protection` come first.
    pub warnings: Vec<String>,
    /// Those of `warnings` that are about hosts that were removed, but are still in the configuration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_host_warnings: Vec<String>,
    /// Gaps in the cluster's protection against failures, worst first.
    #[serde(default)]
    pub protection: Vec<ProtectionGap>,
    /// Unacknowledged alarms about resources that ran on several hosts at once.
    #[serde(default)]
    pub alarms: Vec<Alarm>,
    /// The advice in the texts above, as data.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// The lease on a shared disk, if one is configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<hafen_lease::LeaseStatus>,
    /// Whether the daemon's release has tasks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub runs_tasks: bool,
    /// The tasks that wait to be resumed or cancelled, without their logs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub halted_tasks: Vec<crate::tasks::Task>,
    /// The running reboots, updates and selftests, without their logs. They can be the reason why a host is offline.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_tasks: Vec<crate::tasks::Task>,
    /// The storage and bridges that the hosts probe, and their faults.
    #[serde(default, skip_serializing_if = "hafen_health::HealthStatus::is_empty")]
    pub health: hafen_health::HealthStatus,
}

impl StatusReport {
    /// The warnings about hosts that were removed, but are still in the configuration. The released daemon does not mark them.
    pub fn warnings_about_former_hosts(&self) -> impl Iterator<Item = &String> {
        self.warnings.iter().filter(|warning| match self.former_host_warnings.is_empty() {
            true => crate::released_texts::is_about_former_host(warning),
            false => self.former_host_warnings.contains(warning),
        })
    }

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

/// A protection against failures that is disabled or does not work.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ProtectionGap {
    pub extent: GapExtent,
    /// The problem and its consequence.
    pub what: String,
    /// A hint on how to close the gap.
    pub fix: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Fix>,
    /// The lost host, if the gap is that nothing can fence it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

impl ProtectionGap {
    /// Whether the gap is that the whole cluster is in maintenance mode.
    #[must_use]
    pub fn is_maintenance_mode(&self) -> bool {
        matches!(&self.remedy, Some(Fix::SetProperty { name, .. }) if name == "maintenance-mode")
    }
}

impl std::fmt::Display for ProtectionGap {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}. {}", self.what, self.fix)
    }
}

/// The severity of a protection gap.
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

/// The progress of a transition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TransitionReport {
    /// The transition's number, as counted by its coordinator.
    pub number: u64,
    /// The number of steps. `None` if the reporting host is not the coordinator, and so knows only the dispatched operations.
    pub steps: Option<u64>,
    /// The number of steps that ended as planned.
    pub done: u64,
    /// The number of steps that failed.
    pub failed: u64,
    /// Descriptions of the steps in progress, at most [`UNDER_WAY_MAXIMUM`].
    pub under_way: Vec<String>,
    /// The reason, if the transition was aborted.
    pub aborted: Option<String>,
}

/// Limit of steps in progress that a report lists.
pub const UNDER_WAY_MAXIMUM: usize = 16;

/// A recorded failure of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedOperation {
    /// The resource's name in the host's history.
    pub resource: String,
    pub host: String,
    pub task: OperationName,
    /// 0 for an operation that does not recur.
    pub interval_ms: u64,
    /// The agent's exit status.
    pub rc: i32,
    /// Pacemaker's `op-status`.
    pub op_status: i32,
    /// The agent's exit reason.
    pub reason: String,
    /// The end of the agent's error output.
    pub output: String,
    /// When the failure was first seen, in seconds since the Unix epoch.
    pub at: u64,
    /// How long the agent ran, in milliseconds.
    pub took_ms: u64,
}

impl Default for FailedOperation {
    fn default() -> Self {
        Self {
            resource: String::new(),
            host: String::new(),
            task: OperationName::Monitor,
            interval_ms: 0,
            rc: 0,
            op_status: 0,
            reason: String::new(),
            output: String::new(),
            at: 0,
            took_ms: 0,
        }
    }
}

/// A host in the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostReport {
    pub name: String,
    /// The host's node ID.
    pub id: u32,
    pub state: NodeState,
    /// The reason for the state. May be empty.
    pub reason: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub absence: Option<Absence>,
    /// Transient and permanent attributes.
    pub attributes: BTreeMap<String, String>,
    /// Uptime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub up_seconds: Option<u64>,
    /// CPU usage, in percent of all cores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_percent: Option<u32>,
    /// Total memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
    /// Memory that is available to programs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub available_mib: Option<u64>,
    /// The links from the reporting host to this one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkReport>,
    /// The host's VMs that belong to no resource.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unprotected_vms: Vec<String>,
}

/// Why a host is offline, if it was not fenced and has no known defect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Absence {
    /// It has not been seen since the cluster started.
    Unseen,
    /// It was shut down cleanly.
    ShutDown,
    /// A reason of a newer release.
    #[serde(other)]
    Other,
}

impl HostReport {
    /// Whether the host's daemon takes part in the cluster.
    #[must_use]
    pub fn is_member(&self) -> bool {
        matches!(self.state, NodeState::Online | NodeState::Standby | NodeState::Maintenance)
    }
}

/// A remote node or guest node in the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RemoteReport {
    pub name: String,
    pub state: NodeState,
    /// The reason for the state. May be empty.
    pub reason: String,
    /// The host that is connected to the node.
    pub host: Option<String>,
    /// For a guest node: the resource of its VM.
    pub machine: Option<String>,
}

/// A link between two hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LinkReport {
    /// The link's number.
    pub link: u8,
    /// Whether packets go both ways.
    pub connected: bool,
    /// When the other host was last heard on this link, in milliseconds since the Unix epoch. `None` if never since the daemon
    /// started.
    pub heard_ms: Option<u64>,
}

/// The transient attribute that lists the resources still running on a host when it left. Pacemaker's tools hide attributes that
/// begin with `#`.
pub const LEFT_RUNNING: &str = "#left-running";

/// A resource in the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ResourceReport {
    pub id: String,
    /// The agent, such as `ocf:hafen:qemu`.
    pub agent: String,
    pub virtual_machine: bool,
    /// Whether the VM is a template, which is cloned and never started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub template: bool,
    pub state: ResourceState,
    /// The hosts on which the resource is active.
    pub hosts: Vec<String>,
    /// The reason for the state. May be empty.
    pub reason: String,
    /// Why a VM in the state `running` is paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<hafen_vm_config::PauseReason>,
    /// The target of its live migration, while the memory is transferred.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrates_to: Option<String>,
    /// The operation, fencing or pause that delays its start: `the stop of db on host2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// Since when the resource has run without a stop, in milliseconds since the Unix epoch, as far back as the reporting host's
    /// log goes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// Duration of the last start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_took_ms: Option<u64>,
    /// Duration of the last live migration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub move_took_ms: Option<u64>,
    /// For a VM: CPU usage, in percent of one core.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_percent: Option<u32>,
    /// For a VM: memory in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
}
