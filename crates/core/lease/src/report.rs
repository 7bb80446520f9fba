//! The state of the lease, as the executor reports it to the daemon and the daemon to its clients.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Host, Timings};

/// The executor's report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub own: HostLease,
    /// [`crate::Settings::counts`] of the settings in use.
    pub counts: bool,
    /// [`crate::Order::alone`], once the slot says `alone`.
    pub alone: Option<u64>,
    /// The finished requests of [`crate::Order::proofs`].
    pub verdicts: BTreeMap<String, Verdict>,
}

/// One host's lease. All members know it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostLease {
    /// See [`crate::Settings::activation`].
    pub activation: u64,
    pub state: LeaseState,
    pub disk: DiskState,
    /// The error, if the disk has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether enough peers answer to renew the lease without the disk.
    pub network: bool,
    /// The effective lease. It is longer than configured if the watchdog needs that.
    pub lease_ms: u64,
    /// The watchdog's effective timeout, if it runs and reports one.
    pub watchdog_ms: Option<u64>,
    /// The hosts whose slots are damaged, as this host reads them. A host repairs its own with its next renewal.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub damaged: BTreeSet<Host>,
    /// Whether something else writes this host's slot, such as a clone of the host.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub twin: bool,
}

impl HostLease {
    /// Whether the host has a lease that only its peers renew. It is reset if their answers stop.
    pub fn depends_on_peers(&self) -> bool {
        self.state == LeaseState::Held && self.disk != DiskState::Working
    }

    /// Whether the host's slot says, or can be made to say, that it goes on without a lease.
    pub fn can_mark_slot(&self) -> bool {
        self.disk == DiskState::Working || self.state == LeaseState::Alone
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaseState {
    /// The host is taking its lease.
    #[default]
    Acquiring,
    /// It has a lease, and is reset unless it renews it.
    Held,
    /// Its slot says that it went on alone, so it needs no renewals.
    Alone,
    /// It has had no lease for a while, because it cannot use the disk.
    NoDisk,
    /// It has had no lease for a while, because its watchdog does not run, or has an unknown or too long timeout.
    NoWatchdog,
    /// It has had no lease for a while, because another host counts it as off.
    Excluded,
    /// It takes no lease, because its peers do not answer. A stall of the disk would reset it, and nobody relies on it yet.
    NoPeers,
    /// It gives up its lease, because Hafen stops.
    Leaving,
    /// Its watchdog is about to reset it.
    Resetting,
    /// A state of a later release.
    #[serde(other)]
    Other,
}

impl LeaseState {
    /// Whether the host has a lease, or needs none because it is alone.
    pub fn is_held(self) -> bool {
        matches!(self, Self::Held | Self::Alone)
    }

    /// Whether the host has failed to take a lease.
    pub fn is_failed(self) -> bool {
        matches!(self, Self::NoDisk | Self::NoWatchdog | Self::Excluded | Self::NoPeers)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskState {
    #[default]
    Working,
    /// A read or write has not returned for several seconds.
    Stalled,
    /// A read or write has failed.
    Failed,
    /// The disk does not have this cluster's header, and so is not written.
    WrongHeader,
    /// A state of a later release.
    #[serde(other)]
    Other,
}

/// The outcome of a request for a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The host runs nothing, and starts nothing until it is a member again.
    Off,
    /// Waiting does not help, unless the obstacle goes away.
    Blocked(Obstacle),
}

/// Why the lease cannot prove a host off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    Alone,
    Exempt,
    NewerConfiguration,
    /// The host has not written its slot since the lease was switched on.
    NoSlot,
    Damaged,
    /// An obstacle of a later release.
    #[serde(other)]
    Other,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Alone => "its slot on the lease disk shows that it went on alone",
            Self::Exempt => "its slot on the lease disk shows that it runs without a lease",
            Self::NewerConfiguration => "its slot on the lease disk shows a newer configuration",
            Self::NoSlot => "it has no slot on the lease disk",
            Self::Damaged => "its slot on the lease disk is damaged",
            Self::Other => "the lease disk does not prove it off",
        })
    }
}

/// Why the lease has stopped the feeding of the watchdog.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ResetCause {
    /// Neither the disk nor the peers have renewed the lease.
    NotRenewed,
    /// This host has asked for the reset, on the disk.
    RequestedBy(Host),
}

/// The lease in the cluster's status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseStatus {
    /// The disk's path.
    pub disk: String,
    pub stage: Stage,
    /// The timings in effect with the configured watchdog timeout.
    pub timings: Timings,
    /// The last report of each configured host, by name. `None` if there is none, as from an older executor.
    pub hosts: BTreeMap<String, Option<HostLease>>,
    /// The absent host that this one cannot start without, and the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<(String, Obstacle)>,
}

/// Whether the cluster relies on the lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// The lease does not count until every configured host has reported that it holds one.
    #[default]
    Starting,
    /// The lease is a fencing level.
    Active,
    /// The lease is off, because fencing is off, or until all hosts are members again.
    Suspended,
    /// A stage of a later release.
    #[serde(other)]
    Other,
}
