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
    /// A snapshot of the running VM in this pool is created.
    Snapshot(String),
    /// The VM is backed up to this target.
    Backup(String),
    /// The means of fencing answers a query about the host.
    Fencing(Way),
    /// The host is really failed, and the VM comes back elsewhere.
    Failover(Way),
    /// The test VM comes back after the host has reset itself. If it does, the time is that of a [`Self::Failover`].
    Recovery,
}

/// The cause of a failed or skipped check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    HostUnavailable,
    /// A host has failed while the check ran.
    HostLost,
    /// The host's release lacks the calls of the selftest.
    OlderRelease,
    NoHypervisor,
    NoRoom,
    NotConfigured,
    NoPool,
    NoBridge,
    NoBackupTarget,
    AppendOnly,
    NotOnXen,
    NotSupported,
    SingleHost,
    /// An earlier failure has left no VM to test with.
    NoVm,
    PoolUnusable,
    PoolNotShared,
    NotCreated,
    /// A constraint or a failed resource keeps the VM off the host.
    NotPlaced,
    NotStarted,
    NotStopped,
    /// The VM runs, but does not answer its own host.
    NoAnswer,
    BridgeMissing,
    /// Frames do not pass between this host and the others.
    NetworkCut,
    MigrationFailed,
    /// Migrations from two hosts to this one have failed.
    AcceptsNoMigration,
    /// The VM has booted again instead of migrating live.
    NotLive,
    SnapshotFailed,
    BackupFailed,
    BackupLeft,
    /// No means of fencing serves the host.
    NotCovered,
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
    /// The host could not be failed safely.
    NotSafe,
}

impl Cause {
    /// Describes the cause, as a sentence without a full stop.
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::HostUnavailable => "The host is not online",
            Self::HostLost => "A host was lost during the check",
            Self::OlderRelease => "A host has an older release",
            Self::NoHypervisor => "The host has neither KVM with libvirt nor xl with HVM",
            Self::NoRoom => "The host has no room for the test VM",
            Self::NotConfigured => "No fencing is configured",
            Self::NoPool => "There is no pool",
            Self::NoBridge => "No bridge is known, so no pause is measured",
            Self::NoBackupTarget => "There is no backup target",
            Self::AppendOnly => "The test could not remove its backup from an append-only target",
            Self::NotOnXen => "Hafen cannot do that on Xen",
            Self::NotSupported => "That is not possible here",
            Self::SingleHost => "That needs a second host",
            Self::NoVm => "No test VM was running",
            Self::PoolUnusable => "The host cannot use the pool",
            Self::PoolNotShared => "The pool is not the one that the other hosts see",
            Self::NotCreated => "The test VM could not be created",
            Self::NotPlaced => "The cluster keeps the test VM off the host",
            Self::NotStarted => "The test VM has not started",
            Self::NotStopped => "The test VM has not stopped",
            Self::NoAnswer => "The test VM runs, but does not answer its own host",
            Self::BridgeMissing => "The host lacks the bridge or the VLAN",
            Self::NetworkCut => "Frames do not pass between the host and others",
            Self::MigrationFailed => "The migration has failed",
            Self::AcceptsNoMigration => "The target accepts no migration, from two hosts",
            Self::NotLive => "The test VM has booted again",
            Self::SnapshotFailed => "The snapshot has failed",
            Self::BackupFailed => "The backup has failed",
            Self::BackupLeft => "The backup of the test VM may be left",
            Self::NotCovered => "Nothing can fence the host",
            Self::DeviceRefuses => "The device does not answer, or refuses the login",
            Self::UnknownOutlet => "The device answers, but does not know the outlet",
            Self::ReportedOff => "The device reports the running host as off",
            Self::NotArmed => "The host could not reset itself in time",
            Self::WrongHost => "The device has switched another host",
            Self::NotFenced => "The host has kept running",
            Self::NotRecovered => "The test VM has not come back on another host",
            Self::HostStaysOff => "The host has not come back",
            Self::OtherVms => "The test could endanger other VMs",
            Self::NotSafe => "The host could not be failed safely",
        }
    }

    /// The next step, as a sentence without a full stop.
    #[must_use]
    pub fn next_step(self) -> &'static str {
        match self {
            Self::HostUnavailable => "Bring it online, and test again",
            Self::HostLost => "See `hafen incident list`, and test again",
            Self::OlderRelease => "Run `hafen update`",
            Self::NoHypervisor => "If it is to run VMs, see `hafen check`",
            Self::NoRoom => "See `hafen capacity`",
            Self::NotConfigured => "See `hafen fence --help`",
            Self::NoPool => "Define one in the site file, or give --folder",
            Self::NoBridge => "Give --bridge",
            Self::NoBackupTarget => "See `hafen backup --help`",
            Self::AppendOnly => "Test the backup of a real VM",
            Self::NotOnXen => "Use the means of your storage",
            Self::NotSupported => "Test it by hand if you need it",
            Self::SingleHost => "Add one, and test again",
            Self::NoVm => "Fix the other findings, and test again",
            Self::PoolUnusable => "Check its mount or its paths to the storage",
            Self::PoolNotShared => "Give all hosts the same storage",
            Self::NotCreated => "Check the space and the state of the pool",
            Self::NotPlaced => "See `hafen status` for failed storage there",
            Self::NotStarted => "Check the hypervisor and the pool on that host",
            Self::NotStopped => "Check the hypervisor of its host",
            Self::NoAnswer => "Check the filters and the STP delay of the bridge",
            Self::BridgeMissing => {
                "Check its name, or add it to the site file. A VLAN is given as br0,vlan=20"
            }
            Self::NetworkCut => "Check the bridge's ports there, the cable, and the VLANs of the switch port",
            Self::MigrationFailed => {
                "Check the firewalls of both hosts. `hafen check` does not test the ports for memory"
            }
            Self::AcceptsNoMigration => "Open its ports: for libvirt, TCP 16514 and 49152 to 49215",
            Self::NotLive => "See `hafen events`",
            Self::SnapshotFailed => "Check the space and the permissions of the pool",
            Self::BackupFailed => "Check that each host reaches the target",
            Self::BackupLeft => "See `hafen backup list`, and remove it with restic",
            Self::NotCovered => "See `hafen fence --help`",
            Self::DeviceRefuses => "Check its address, user and password",
            Self::UnknownOutlet => "Correct the outlet of the host in its settings",
            Self::ReportedOff => "Correct the address or the outlet in its settings",
            Self::NotArmed => "See `hafen fence drill`",
            Self::WrongHost => "Correct the cables, or the outlets in its settings",
            Self::NotFenced => "See `hafen fence history`",
            Self::NotRecovered => "See `hafen incident list`",
            Self::HostStaysOff => "Switch it on, and have it boot when power returns",
            Self::OtherVms => "Stop them, and test again",
            Self::NotSafe => "See `hafen status`, and test again",
        }
    }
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
        let detail = match detail.chars().count() > DETAIL_CHARACTERS_MAXIMUM {
            true => detail.chars().take(DETAIL_CHARACTERS_MAXIMUM - 1).chain(['…']).collect(),
            false => detail.to_owned(),
        };
        Self { detail, ..self }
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
