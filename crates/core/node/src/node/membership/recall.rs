//! Keeps the knowledge that a host is off across a restart of the daemon.
//!
//! Only a running daemon can witness that such a host has started nothing ([`super::down_evidence`]), so a restart of the only witness
//! would otherwise cause another fencing. The knowledge is restored only if Corosync's ring is still the same. Then this host has
//! had quorum all the time, and the other host has not joined. Nor has it gone on alone, which would have reset this host.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::lease::Leave;
use hafen_protocol::message::StateVersion;
use hafen_protocol::view::RingId;
use hafen_protocol::{HostId, View};
use serde::{Deserialize, Serialize};

use crate::node::Node;
use crate::node::state::replicated::InOrder;
use crate::replica::{HostRecord, HostState};

/// The hosts that were off, and not in the quorate ring `ring`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostsOff {
    ring: RingId,
    hosts: BTreeMap<HostId, HostRecord>,
    /// Whether the daemon had met a majority of the hosts.
    met_majority: bool,
    /// The version of the daemon's state. After a disk failure, the next daemon starts with an older one.
    #[serde(default)]
    version: StateVersion,
    /// The hosts that an operator has given up with `proceed-without`.
    #[serde(default)]
    gone_for_good: BTreeSet<HostId>,
    /// The hosts that may have gone on while this one had no lease.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    doubted: BTreeSet<HostId>,
}

impl Node {
    /// Returns the record to store for the next daemon, if there is one.
    pub(crate) fn hosts_off(&self) -> Option<HostsOff> {
        // A host that runs nothing releases its lease with its daemon. The other can then prove it off without a reset.
        if self.replica.properties().lease.is_some() && self.lease_leave() == Some(Leave::Released) {
            return None;
        }
        let view = self.membership.view.as_ref().filter(|_| self.witnesses_now() && !self.link.is_alone())?;
        let is_off = |(host, record): &(&HostId, &HostRecord)| {
            matches!(record.state(), HostState::Down { .. }) && !view.hosts.contains(host)
        };
        let mut hosts: BTreeMap<_, _> =
            self.replica.hosts.iter().filter(is_off).map(|(&host, record)| (host, record.clone())).collect();
        if hosts.is_empty() {
            return None;
        }
        // A migration may still deliver a VM to a host that was fenced and is on again.
        let migrations = self.replica.hosts.keys().flat_map(|source| self.replica.migrations_from(*source));
        migrations
            .filter_map(|order| self.replica.target_of(&order))
            .for_each(|target| drop(hosts.remove(&target)));
        Some(HostsOff {
            ring: view.ring,
            hosts,
            met_majority: self.quorum.has_met_majority(),
            version: self.replica.version(),
            gone_for_good: self.quorum.given_up().clone(),
            doubted: self.doubted_hosts.hosts(),
        })
    }

    /// Restores the previous daemon's record, if the first view has the same ring.
    pub(super) fn recall_hosts_off(&mut self, in_order: InOrder, view: &View) {
        let Some(known) = self.local.take_hosts_off().filter(|known| known.ring == view.ring) else { return };
        for (host, record) in known.hosts {
            if let Some(unseen) = self.replica.change(in_order).hosts.get_mut(&host) {
                *unseen = record;
            }
        }
        self.quorum.give_up(known.gone_for_good);
        self.doubt_hosts(known.doubted);
        self.down_evidence.had_quorum_at(self.now.monotonic_ms);
        // Another daemon of this ring may have acknowledged a change meanwhile.
        if known.met_majority && view.hosts.len() == 1 && self.replica.version() >= known.version {
            self.quorum.meet_majority();
        }
    }
}
