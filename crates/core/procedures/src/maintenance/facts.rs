//! The facts that the steps decide by, and their source.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The source of facts. They are requested one by one, because some take seconds.
pub trait Observer {
    /// The error if the cluster cannot be read.
    type Error;

    /// Returns the time in milliseconds since the Unix epoch.
    fn now_ms(&self) -> u64;

    fn cluster(&mut self) -> Result<ClusterFacts, Self::Error>;

    /// Requests a host's own facts. `run` selects the run of its update program.
    fn host(&mut self, host: &str, run: u32) -> Result<HostFacts, NoAnswer>;

    /// Runs `hafen check` on a host, and returns the errors.
    fn check(&mut self, host: &str) -> Result<Vec<Finding>, NoAnswer>;

    /// Previews a host's standby, and returns what speaks against it.
    fn obstacles(&mut self, host: &str) -> Result<Vec<Obstacle>, Self::Error>;

    /// Returns the pairs of resource and host where the resource came up by a start, and not by a live migration.
    fn started(&mut self) -> Result<BTreeSet<(String, String)>, Self::Error>;

    /// Returns those of the moves (VM and target) that are live, last, and interrupt nothing when they are made together.
    fn live_moves(&mut self, wanted: &[(String, String)]) -> Result<Vec<(String, String)>, Self::Error>;
}

/// The reason why a host's facts are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoAnswer {
    /// The host's release lacks the request.
    Unsupported,
    Failed(String),
}

impl NoAnswer {
    pub(super) fn text(&self, host: &str) -> String {
        match self {
            Self::Unsupported => {
                format!("the release of Hafen on {host} is too old for this. Upgrade it by hand")
            }
            Self::Failed(why) => format!("{host} cannot be checked ({why})"),
        }
    }
}

/// A host's part in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    Online,
    Standby,
    Maintenance,
    /// The host is up, but its daemon is restarting or joining.
    Joining,
    Offline,
    /// The host is lost, and not known to be off.
    Lost,
}

impl Presence {
    pub(crate) fn is_member(self) -> bool {
        matches!(self, Self::Online | Self::Standby | Self::Maintenance)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResourceFacts {
    pub is_vm: bool,
    /// The hosts on which the resource is active.
    pub hosts: Vec<String>,
    /// Whether it runs, and is not paused.
    pub is_running: bool,
    /// Whether it is starting, stopping or migrating.
    pub is_changing: bool,
    /// The reason for its state. May be empty.
    pub reason: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedOperation {
    pub resource: String,
    pub host: String,
    /// Seconds since the Unix epoch.
    pub at: u64,
    pub text: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterFacts {
    pub is_quorate: bool,
    pub coordinator: Option<String>,
    /// The work that the cluster waits for. `None` if it has nothing to do.
    pub waiting_for: Option<String>,
    pub hosts: BTreeMap<String, Presence>,
    pub resources: BTreeMap<String, ResourceFacts>,
    pub failures: Vec<FailedOperation>,
    /// The resources that other tasks work on.
    pub busy: BTreeSet<String>,
}

impl ClusterFacts {
    pub(crate) fn presence(&self, host: &str) -> Presence {
        self.hosts.get(host).copied().unwrap_or(Presence::Offline)
    }

    pub(super) fn hosts_up(&self) -> usize {
        self.hosts.values().filter(|presence| !matches!(presence, Presence::Offline | Presence::Lost)).count()
    }

    /// Returns the resources that are active on a host.
    pub(crate) fn on<'a>(&'a self, host: &'a str) -> impl Iterator<Item = (&'a String, &'a ResourceFacts)> {
        self.resources.iter().filter(move |(_, one)| one.hosts.iter().any(|on| on == host))
    }

    pub(super) fn vms_on(&self, host: &str) -> u64 {
        self.on(host).filter(|(_, one)| one.is_vm).count() as u64
    }

    /// Returns the one host on which a resource runs.
    pub(crate) fn host_of(&self, resource: &str) -> Option<&str> {
        match self.resources.get(resource).filter(|one| one.is_running)?.hosts.as_slice() {
            [host] => Some(host),
            _ => None,
        }
    }

    pub(super) fn newest_failure(&self) -> u64 {
        self.failures.iter().map(|failure| failure.at).max().unwrap_or(0)
    }
}

/// A resource that a drain would harm, or could not move.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    /// Empty if the obstacle concerns the whole cluster.
    pub resource: String,
    /// Whether the host would become empty if the resource may be stopped.
    pub can_stop: bool,
    /// A sentence that names the resource, without a full stop.
    pub text: String,
}

/// An error that `hafen check` reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// A stable name for the kind of error.
    pub topic: String,
    /// Whether the error can be a mere consequence of a standby.
    pub needs_online: bool,
    pub text: String,
}

/// Corosync's votes, as one host sees them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Votes {
    /// The votes that are present, including those of a quorum device that votes for this host.
    pub total: u32,
    pub needed: u32,
    /// The votes of this host.
    pub own: u32,
}

impl Votes {
    /// Whether quorum holds without so many votes.
    #[must_use]
    pub fn can_spare(self, votes: u32) -> bool {
        self.total.saturating_sub(votes) >= self.needed.max(1)
    }
}

/// The state of one run of an update program.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunState {
    #[default]
    NotStarted,
    /// This run or another one is in progress.
    Running,
    Succeeded,
    /// Holds the exit status and the end of the output.
    Failed(String),
}

/// The facts that a host reports about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostFacts {
    pub boot_id: String,
    /// Whether a reboot was ordered in this boot.
    pub is_rebooting: bool,
    /// Whether an update has asked for a reboot.
    pub needs_reboot: bool,
    /// The reason, if Hafen cannot reboot the host.
    pub cannot_reboot: Option<String>,
    /// The reason, if the host has no usable update program.
    pub cannot_update: Option<String>,
    pub run: RunState,
    /// `None` if Corosync does not answer.
    pub votes: Option<Votes>,
    /// The DRBD resources whose only good copy is on this host.
    pub sole_copies: Vec<String>,
    /// The running VMs that the cluster does not manage.
    pub other_vms: Vec<String>,
    /// Whether DRBD is synchronizing to or from this host.
    pub is_syncing: bool,
    /// Problems of cables, storage paths and replicas.
    pub troubles: Vec<Finding>,
}
