//! The daemon's orders for the lease. An order describes a state, so it can be repeated, and the last one holds without a daemon.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{Host, Key, Timings};

/// The version of a configuration, in the order in which an election compares its parts.
pub type Version = [u64; 5];

/// The daemon's order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// This host.
    pub host: Host,
    /// This host's boot ID.
    pub boot: String,
    pub setup: Setup,
    /// The configured hosts.
    pub hosts: BTreeSet<Host>,
    /// The other hosts that are members and are not being fenced. They may take a lease again.
    pub members: BTreeSet<Host>,
    /// The hosts that a fencing or an operator has proven off.
    pub off: BTreeSet<Host>,
    /// Set while no other host could take over. [`crate::Report::alone`] repeats the number once the slot says `alone`.
    pub alone: Option<u64>,
    /// Whether this host is known to run nothing.
    pub runs_nothing: bool,
    /// Whether this host lacks quorum, and so relies on no proof that it has given. If it also runs nothing, it is not reset.
    #[serde(default)]
    pub without_quorum: bool,
    pub version: Version,
    /// The wanted proofs, each by an ID that is never used again.
    pub proofs: BTreeMap<String, ProofRequest>,
    /// Set when the daemon exits, and the host no longer needs a lease.
    pub leave: Option<Leave>,
}

/// Which lease disk to use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setup {
    /// The same as before, because the configuration that ends it is not committed yet.
    #[default]
    Keep,
    /// These settings, unless another activation is in use. The configuration that ends that one is not committed yet.
    Start(Settings),
    Use(Settings),
    /// None. No host relies on this one's lease any more.
    Off,
}

/// The settings of a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The disk's path.
    pub path: String,
    pub key: Key,
    /// A random number that is new each time the lease is switched on. A host may have run without a lease in between, so a slot
    /// with another number proves nothing.
    pub activation: u64,
    pub timings: Timings,
    /// Whether the other hosts rely on the lease. Nothing starts on a host without one then.
    pub counts: bool,
}

/// How a host gives up its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Leave {
    /// It runs nothing, so the lease ends at once.
    Released,
    /// Its resources keep running, so the lease ends only when the slot says so.
    Exempt,
}

/// A request to prove a host off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofRequest {
    pub host: Host,
    pub kind: ProofKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProofKind {
    /// Ask the host to reset itself, and stop answering it.
    Fence,
    /// Only watch the host, to start without it. It must be silent, and have no newer configuration.
    Watch,
}
