//! Doubts the slots of hosts that may run a release without the lease.
//!
//! Such a host never writes its slot, so what an earlier release has left there looks like a host that is off. Once it has all
//! hellos, it may coordinate and start VMs, and this host may lose power before it learns of that. A daemon's release shows only
//! in its hello. So each new daemon's slot is stored as doubted before this host sends its own hello. The lease proves nothing about
//! a doubted host, or its VMs could start a second time.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::{Hello, HostStatus};
use hafen_protocol::{HostId, MemberId};

use crate::membership::Phase;
use crate::node::Node;
use crate::store::WritePosition;

/// The transient attribute in a hello that lists the doubted hosts outside the view.
const ATTRIBUTE: &str = "#doubted-slots";
/// The longest wait of a hello for a slow or failed disk, in milliseconds. The other members wait longer for the hello.
const STORING_MAXIMUM_MS: u64 = 3_000;

/// The known releases of the other daemons.
#[derive(Debug, Default)]
pub(crate) struct SlotDoubts {
    /// The last daemon of each host whose hello has shown that it knows the lease.
    with_lease: BTreeMap<HostId, MemberId>,
    /// The hosts that are doubted only because their daemon is new in this view.
    newcomers: BTreeSet<HostId>,
    /// The write that this view's hello waits for, and the deadline on the monotonic clock.
    awaited: Option<(WritePosition, u64)>,
}

impl SlotDoubts {
    pub(crate) fn holds_hello_back(&self) -> bool {
        self.awaited.is_some()
    }
}

/// Writes the IDs of hosts into an attribute for a hello. Without hosts, there is no attribute.
pub(crate) fn list_hosts(status: &mut HostStatus, attribute: &str, hosts: &BTreeSet<HostId>) {
    let ids: Vec<String> = hosts.iter().map(|host| host.0.to_string()).collect();
    status.attributes.remove(attribute);
    status.attributes.extend((!ids.is_empty()).then(|| (attribute.to_owned(), ids.join(" "))));
}

/// Reads an attribute that [`list_hosts`] has written.
pub(crate) fn listed_hosts(hello: &Hello, attribute: &str) -> BTreeSet<HostId> {
    let ids = hello.status.attributes.get(attribute).into_iter().flat_map(|ids| ids.split(' '));
    ids.filter_map(|id| id.parse().ok()).map(HostId).collect()
}

impl Node {
    /// The other configured members whose release may know no lease.
    fn members_in_doubt(&self) -> BTreeSet<HostId> {
        let is_known = |member: &MemberId| self.slot_doubts.with_lease.get(&member.host) == Some(member);
        let members = self.membership.view.iter().flat_map(|view| view.member_ids());
        members
            .filter(|member| *member != self.me() && !is_known(member))
            .map(|member| member.host)
            .filter(|host| self.replica.configured.contains_key(host))
            .collect()
    }

    /// Stores the slots of a new view's unknown daemons as doubted. The hello waits for that.
    pub(crate) fn doubt_slots_of_newcomers(&mut self) {
        let is_used = self.replica.properties().lease.is_some();
        let unknown = if is_used { self.members_in_doubt() } else { BTreeSet::new() };
        let mut doubted = self.storage.doubted_slots().clone();
        if self.slot_doubts.holds_hello_back() {
            // The last view has ended without this member's hello, so its newcomers have started nothing.
            doubted.retain(|host| !self.slot_doubts.newcomers.contains(host));
        }
        self.slot_doubts.newcomers = &unknown - &doubted;
        self.storage.keep_doubted_slots(&unknown | &doubted, self.replica.cib());
        let awaited = (self.storage.last_ticket(), self.now.monotonic_ms + STORING_MAXIMUM_MS);
        self.slot_doubts.awaited = (!unknown.is_empty()).then_some(awaited);
    }

    /// Ends the doubts that the hellos have settled, and sends this member's hello once it may.
    pub(crate) fn step_slot_doubts(&mut self) {
        if self.replica.properties().lease.is_none() && self.storage.doubted_slots().is_empty() {
            return;
        }
        for (member, _) in self.membership.hellos.iter().filter(|(_, hello)| hello.has_ledger) {
            self.slot_doubts.with_lease.insert(member.host, *member);
        }
        let mut doubted = self.storage.doubted_slots().clone();
        doubted.retain(|host| self.replica.configured.contains_key(host) && !self.is_slot_trusted(*host));
        let earlier = self.membership.hellos.iter().filter(|(_, hello)| !hello.has_ledger);
        let is_other = |host: &HostId| *host != self.me().host && self.replica.configured.contains_key(host);
        doubted.extend(earlier.map(|(member, _)| member.host).filter(is_other));
        self.storage.keep_doubted_slots(doubted, self.replica.cib());
        if self.slot_doubts.awaited.is_some_and(|awaited| self.may_send_hello(awaited)) {
            self.slot_doubts.awaited = None;
            self.send_hello_if_ready();
        }
    }

    /// Whether the doubt about a host is over. One that was doubted before this view may have started VMs, and so needs a lease.
    fn is_slot_trusted(&self, host: HostId) -> bool {
        let is_newcomer = self.slot_doubts.newcomers.contains(&host);
        let holds_lease = || {
            self.membership.phase == Phase::Synchronised
                && self.replica.hosts.get(&host).is_some_and(|record| self.holds_lease(record))
        };
        match self.membership.hellos.iter().find(|(member, _)| member.host == host) {
            Some((_, hello)) => hello.has_ledger && (is_newcomer || holds_lease()),
            // A daemon that the others went on without exits before it coordinates.
            None => is_newcomer && self.membership.silent.contains(&host),
        }
    }

    /// Whether the hello may go. If the disk fails, an earlier release gets it only where it would otherwise fence this host.
    fn may_send_hello(&self, (write, deadline_ms): (WritePosition, u64)) -> bool {
        if self.storage.durable_through() >= write || self.members_in_doubt().is_empty() {
            return true;
        }
        let fences_otherwise = || {
            self.replica.properties().watchdog_device_timeout_ms > 0
                || self.replica.cib().fencing_devices().any(|device| device.is_enabled())
        };
        self.now.monotonic_ms >= deadline_ms
            && (self.all_have_ledger() || !self.lease_counts() || fences_otherwise())
    }

    pub(crate) fn slot_doubts_timeout(&self) -> Option<u64> {
        self.slot_doubts.awaited.map(|(_, deadline_ms)| deadline_ms).filter(|at| *at > self.now.monotonic_ms)
    }

    /// Adds the doubted hosts outside the view to this member's hello. The coordinator may not have met them.
    pub(crate) fn report_doubted_slots(&self, status: &mut HostStatus) {
        list_hosts(status, ATTRIBUTE, &(self.storage.doubted_slots() - &self.membership.present()));
    }

    /// Whether this member or another doubts a host's slot.
    pub(crate) fn is_slot_doubted(&self, host: HostId) -> bool {
        self.storage.doubted_slots().contains(&host)
            || self.membership.hellos.values().any(|hello| listed_hosts(hello, ATTRIBUTE).contains(&host))
    }
}
