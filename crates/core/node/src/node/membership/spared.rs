//! Doubts that absent hosts are still off, after this host has been without a lease.
//!
//! A witness ([`super::down_evidence`]) relies on being reset before another partition starts anything. But the lease proves a host
//! off that holds none, and spares it. Its daemon would later take a lease, and start what a host that was off runs by now.
//!
//! So such a daemon doubts the hosts that it counts as off, unless it stays in one ring with a majority. Hellos carry the doubts.
//! Unless another witness has none, the coordinator starts nothing until it has watched their slots. That proves them off as a
//! fencing would, but does not switch on or reset a host that was shut down. A watch needs a lease, so a majority fences the
//! hosts that only members without one count as off.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::lease::{ProofKind, ProofRequest, Verdict};
use hafen_ownership::{LedgerOperation, OperationKind};
use hafen_protocol::message::{Execute, Hello, HostStatus};
use hafen_protocol::{HostId, View};

use crate::node::Node;
use crate::node::clients::advice::AdviceList;
use crate::node::fencing::lease_slots::{list_hosts, listed_hosts};
use crate::replica::HostState;

/// The transient attribute in a hello that lists the doubted hosts.
const ATTRIBUTE: &str = "#doubted-hosts";

/// The hosts that count as off, and may have gone on without this one.
#[derive(Debug, Default)]
pub(crate) struct DoubtedHosts {
    /// The ID of the request to watch each.
    watches: BTreeMap<HostId, String>,
    /// The number of IDs so far.
    last_number: u64,
}

impl DoubtedHosts {
    pub(super) fn contains(&self, host: HostId) -> bool {
        self.watches.contains_key(&host)
    }

    pub(super) fn hosts(&self) -> BTreeSet<HostId> {
        self.watches.keys().copied().collect()
    }
}

impl Node {
    /// Whether the lease could prove this host off without a reset. A new lease counts once its report is delivered, since a daemon
    /// may get the report before a view that is older.
    fn may_be_spared(&self) -> bool {
        let own = self.replica.hosts.get(&self.me().host);
        self.lease.is_missing() || own.is_some_and(|record| self.lacks_lease(record).is_some())
    }

    /// Whether a host counts as off, and no operator has confirmed that it stays off.
    fn may_have_returned(&self, host: HostId) -> bool {
        let state = self.replica.hosts.get(&host).map(|record| record.state());
        matches!(state, Some(HostState::Down { .. }))
            && host != self.me().host
            && !self.stays_off(host)
            && self.replica.properties().fencing_enabled
    }

    pub(super) fn doubt_hosts(&mut self, hosts: BTreeSet<HostId>) {
        let run = self.me().incarnation.0;
        for host in hosts {
            if !self.doubted_hosts.contains(host) {
                self.doubted_hosts.last_number += 1;
                let id = format!("recheck-{run}-{}", self.doubted_hosts.last_number);
                self.doubted_hosts.watches.insert(host, id);
                self.local.mark_dirty();
            }
        }
    }

    fn doubt_all_hosts_off(&mut self) {
        let off = self.replica.hosts.keys().copied().filter(|host| self.may_have_returned(*host)).collect();
        self.doubt_hosts(off);
        self.down_evidence.forget_quorum();
    }

    /// Handles a view before it is entered. The other hosts may have left the last ring long before this one has noticed.
    pub(super) fn doubt_after_ring_change(&mut self, view: &View) {
        let is_same_ring = self.membership.view.as_ref().is_some_and(|last| last.ring == view.ring);
        if !is_same_ring && self.may_be_spared() {
            self.doubt_all_hosts_off();
            if self.replica.configured.len() > 2 {
                self.quorum.forget_majority();
            }
        }
    }

    /// Whether this member's doubts are left to a watch. If no member has a lease, it starts again with a new activation, in which
    /// an absent host has no slot. The watch would then never end.
    pub(super) fn prefers_watch(&self) -> bool {
        let counts = self.replica.properties().lease.as_ref().is_some_and(|settings| settings.counts);
        counts && !self.may_be_spared() || !self.majority_is_here()
    }

    pub(super) fn report_doubted_hosts(&self, status: &mut HostStatus) {
        list_hosts(status, ATTRIBUTE, &self.doubted_hosts.hosts());
    }

    /// Adopts the doubts in the hellos of a new view, except about hosts for which another member is a witness.
    pub(super) fn merge_doubted_hosts(&mut self) {
        let hellos = || self.membership.hellos.values();
        let witnesses = |hello: &Hello, host: &HostId| {
            hello.still_off.as_ref().is_some_and(|off| off.contains(host))
                && !listed_hosts(hello, ATTRIBUTE).contains(host)
        };
        let doubted: BTreeSet<HostId> = hellos()
            .flat_map(|hello| listed_hosts(hello, ATTRIBUTE))
            .filter(|host| self.may_have_returned(*host) && !hellos().any(|hello| witnesses(hello, host)))
            .collect();
        self.doubted_hosts.watches.retain(|host, _| doubted.contains(host));
        self.doubt_hosts(doubted);
    }

    /// Ends the doubts about hosts that are proven off, and begins new ones while another partition may act.
    pub(crate) fn step_doubted_hosts(&mut self) {
        let is_over = |(host, id): &(&HostId, &String)| {
            !self.may_have_returned(**host) || self.lease.verdict(id) == Some(Verdict::Off)
        };
        let over: Vec<HostId> =
            self.doubted_hosts.watches.iter().filter(is_over).map(|(host, _)| *host).collect();
        for host in over {
            self.doubted_hosts.watches.remove(&host);
            self.local.mark_dirty();
            let cause = format!("starts no longer wait for the slot of {}", self.replica.uname(host));
            self.planner.request_replan(cause.as_str());
        }
        if self.replica.properties().lease.is_none() {
            return;
        }
        let configured = self.replica.configured.len();
        let here = self.replica.configured.keys().filter(|host| self.membership.in_ring(**host)).count();
        // Each of two hosts has quorum without the other.
        let is_apart = here * 2 <= configured && (configured == 2 || !self.quorate());
        if is_apart && self.may_be_spared() {
            self.doubt_all_hosts_off();
            // An idle host may give its lease up, and take it again, between two changes of the ring.
            if configured > 2 && self.hosts_that_may_return().next().is_some() {
                self.quorum.forget_majority();
            }
        }
    }

    /// The name of a doubted host, if this member would otherwise start resources.
    pub(crate) fn doubted_host(&self) -> Option<&str> {
        let host = self.doubted_hosts.watches.keys().next()?;
        let acts = self.is_coordinator() && (self.quorate() || self.replica.properties().ignores_quorum());
        self.replica.hosts.get(host).filter(|_| acts).map(|record| record.uname.as_str())
    }

    /// The requests to watch the doubted hosts. Each excludes its host, so only a member that can use the proof makes them.
    pub(crate) fn watches_of_doubted_hosts(&self) -> Vec<(String, ProofRequest)> {
        if self.doubted_host().is_none() || self.lease.is_missing() {
            return Vec::new();
        }
        let watches = self.doubted_hosts.watches.iter().filter(|(host, _)| !self.is_slot_doubted(**host));
        watches
            .map(|(host, id)| (id.clone(), ProofRequest { host: host.0, kind: ProofKind::Watch }))
            .collect()
    }

    /// Returns the reason not to send a start or promote: the resource may be running on a doubted host.
    pub(crate) fn doubted_host_forbids(&self, order: &Execute) -> Option<String> {
        let uname = self.doubted_host()?;
        let is_limited = self.replica.rule_for(order).limit.is_some();
        (is_limited && matches!(order.act(), Some(OperationKind::Start | OperationKind::Promote)))
            .then(|| format!("{} may be running on {uname}", order.resource))
    }

    pub(crate) fn doubted_host_warning(&self, advice_list: &mut AdviceList) -> Option<String> {
        let (me, other) = (&self.identity.uname, self.doubted_host()?);
        let way_out = self.way_out_without(other, advice_list);
        Some(format!(
            "{me} has been without a lease, so {other} may have gone on without it. No VM starts until the lease disk shows that \
             {other} is off, or Hafen runs there. {way_out}"
        ))
    }
}
