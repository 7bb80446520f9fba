//! The load and resource usage that each member reports for its host.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// How busy a host is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostLoad {
    /// Derived from the load average and the property `load-threshold`.
    pub level: LoadLevel,
    /// The number of CPU cores.
    pub cores: u32,
    /// Measured usage, if this report includes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<Box<HostUsage>>,
}

/// The resource usage of a host and its VMs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HostUsage {
    /// Uptime.
    pub up_seconds: u64,
    /// CPU usage since the last sample, in percent of all cores.
    pub cpu_percent: u32,
    /// Total memory.
    pub memory_mib: u64,
    /// Memory that is available to programs.
    pub available_mib: u64,
    /// The host's VMs, by the name that QEMU got with `-name`.
    pub machines: BTreeMap<String, VmUsage>,
}

/// The resource usage of a VM's process.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct VmUsage {
    /// Time that the VM has run on this host.
    pub up_seconds: u64,
    /// CPU usage since the last sample, in percent of one core: up to 400 with four cores.
    pub cpu_percent: u32,
    /// Memory in use.
    pub memory_mib: u64,
}

/// A host's load level. A higher level allows fewer concurrent actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LoadLevel {
    /// The full action limit applies.
    #[default]
    None,
    /// Half of the limit.
    Low,
    /// A quarter of the limit.
    Medium,
    /// One action at a time.
    High,
}

impl LoadLevel {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            LoadLevel::None => "none",
            LoadLevel::Low => "low",
            LoadLevel::Medium => "medium",
            LoadLevel::High => "high",
        }
    }
}
