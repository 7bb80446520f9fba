//! The result of a selftest. It holds names, for the terminal. The publishable report is built from its types alone.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Limit of a finding's detail, in characters.
pub const DETAIL_CHARACTERS_MAXIMUM: usize = 300;
/// Limit of the findings that keep their detail.
pub const DETAILS_MAXIMUM: usize = 100;
/// Limit of the findings. Further ones are only counted.
pub const FINDINGS_MAXIMUM: usize = 1000;

/// A bridge, or a VLAN on it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Network {
    pub bridge: String,
    pub vlan: Option<u16>,
}

impl fmt::Display for Network {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.vlan {
            Some(vlan) => write!(formatter, "VLAN {vlan} on {}", self.bridge),
            None => write!(formatter, "bridge {}", self.bridge),
        }
    }
}

/// A way of fencing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    /// The fence device with this ID.
    Device(String),
    Watchdog,
    Lease,
}

/// The thing that is tested, on the host of its [`Finding`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    /// The host is online and can run VMs.
    Host,
    /// The VM starts from this pool, and finds what it wrote before.
    Start(String),
    /// The VM migrates live from this host to that of the finding.
    Migration(String),
    /// The VM answers over this network while it runs on the host, and the host reaches it elsewhere.
    Network(Network),
    /// A snapshot of the running VM in this pool is created and deleted.
    Snapshot(String),
    /// The VM is backed up to this target.
    Backup(String),
    /// The means of fencing answers a query about the host.
    Fencing(Way),
    /// The host is really failed, and the VM comes back elsewhere.
    Failover(Way),
}

/// The cause of a failed or skipped check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    HostUnavailable,
    /// The host's release lacks the calls of the selftest.
    OlderRelease,
    NoHypervisor,
    NoRoom,
    NotConfigured,
    NotSupported,
    SingleHost,
    /// An earlier failure has left no VM to test with.
    NoVm,
    PoolUnusable,
    PoolNotShared,
    NotCreated,
    NotStarted,
    /// The VM runs, but does not answer its own host.
    NoAnswer,
    BridgeMissing,
    /// Frames do not pass between this host and the others.
    NetworkCut,
    MigrationFailed,
    /// The VM has booted again instead of migrating live.
    NotLive,
    SnapshotFailed,
    BackupFailed,
    /// The device cannot be reached, or refuses the login.
    DeviceRefuses,
    UnknownOutlet,
    /// The device reports a running host as off.
    ReportedOff,
    /// The watchdog is not armed, or the lease is not renewed.
    NotArmed,
    /// The device has switched another host.
    WrongHost,
    /// The fencing has failed, or has left the host running.
    NotFenced,
    /// The VM has not come back on another host.
    NotRecovered,
    /// The host has not come back by itself.
    HostStaysOff,
    /// The test could endanger other VMs.
    OtherVms,
    /// The cluster could not spare the host.
    NotSafe,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Passed,
    Failed(Cause),
    Skipped(Cause),
}

/// The outcome of one check on some hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub check: Check,
    /// Empty if the check is about no particular host.
    pub hosts: Vec<String>,
    pub outcome: Outcome,
    /// The time of a start, snapshot or backup, the pause of a migration, or the recovery time of a failover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured_ms: Option<u64>,
    /// Free text, such as an agent's error. It is never published.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

impl Finding {
    /// An empty `host` stands for none.
    #[must_use]
    pub fn new(check: Check, host: &str, outcome: Outcome) -> Self {
        let hosts = Vec::from_iter((!host.is_empty()).then(|| host.to_owned()));
        Self { check, hosts, outcome, measured_ms: None, detail: String::new() }
    }

    #[must_use]
    pub fn with_detail(self, detail: &str) -> Self {
        Self { detail: detail.chars().take(DETAIL_CHARACTERS_MAXIMUM).collect(), ..self }
    }

    #[must_use]
    pub fn measured(self, measured_ms: Option<u64>) -> Self {
        Self { measured_ms, ..self }
    }

    #[must_use]
    pub fn has_failed(&self) -> bool {
        matches!(self.outcome, Outcome::Failed(_))
    }
}

/// The findings of a run, with a bounded size.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Findings {
    pub all: Vec<Finding>,
    /// The number of findings beyond [`FINDINGS_MAXIMUM`]. A failure displaces a finding that is none.
    pub omitted: usize,
}

impl Findings {
    /// Adds a finding, or merges it into one that differs only in its hosts and time. That one keeps the longer time.
    pub fn add(&mut self, mut new: Finding) {
        if self.all.iter().filter(|one| !one.detail.is_empty()).count() >= DETAILS_MAXIMUM {
            new.detail.clear();
        }
        let is_same = |one: &&mut Finding| {
            (&one.check, one.outcome, &one.detail) == (&new.check, new.outcome, &new.detail)
                && !matches!(one.check, Check::Migration(_) | Check::Failover(_))
        };
        if let Some(same) = self.all.iter_mut().find(is_same) {
            new.hosts.retain(|host| !same.hosts.contains(host));
            same.hosts.append(&mut new.hosts);
            same.measured_ms = same.measured_ms.max(new.measured_ms);
            return;
        }
        if self.all.len() >= FINDINGS_MAXIMUM {
            self.omitted += 1;
            match self.all.iter().position(|one| !one.has_failed()) {
                Some(at) if new.has_failed() => drop(self.all.remove(at)),
                _ => return,
            }
        }
        self.all.push(new);
    }

    /// The numbers of passed, failed and skipped checks. Each host counts.
    #[must_use]
    pub fn counts(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        for one in &self.all {
            let at = match one.outcome {
                Outcome::Passed => 0,
                Outcome::Failed(_) => 1,
                Outcome::Skipped(_) => 2,
            };
            counts[at] += one.hosts.len().max(1);
        }
        counts
    }
}
