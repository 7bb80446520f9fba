//! A ring of hosts, which orders messages and the joins and leaves of processes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::process::Body;
use super::{Event, Sequencer};
use hafen_protocol::view::{HostId, Incarnation, MemberId, RingId, View};

#[derive(Debug)]
pub(super) struct Ring {
    /// The hosts that formed the ring.
    pub(super) hosts: BTreeSet<HostId>,
    /// The processes in the group, as of the end of the order.
    pub(super) members: BTreeMap<HostId, Incarnation>,
    /// The last assigned position. The first view has position 1.
    pub(super) end: u64,
    /// This ring's views with their positions. Older ones that all processes have delivered are dropped.
    pub(super) views: Vec<(u64, Arc<View>)>,
    /// Whether a host or link was lost, so that the ring has stopped ordering.
    pub(super) broken: bool,
    /// In a broken ring: the host that may still order its own messages for its side.
    pub(super) holder: Option<HostId>,
    pub(super) quorate: bool,
}

impl Ring {
    pub(super) fn new(hosts: BTreeSet<HostId>, quorate: bool) -> Ring {
        Ring {
            hosts,
            members: BTreeMap::new(),
            end: 0,
            views: Vec::new(),
            broken: false,
            holder: None,
            quorate,
        }
    }

    /// Returns the group's members at a position in the order.
    pub(super) fn members_at(&self, position: u64) -> BTreeMap<HostId, Incarnation> {
        let view = self.views.iter().rev().find(|(at, _)| *at <= position);
        view.map(|(_, view)| view.members.clone()).unwrap_or_default()
    }
}

impl Sequencer {
    /// Returns the member's ring, if it is not broken and the member is in its group.
    pub(super) fn open_ring_of(&self, member: MemberId) -> Option<RingId> {
        let id = self.hosts.get(&member.host)?.ring?;
        let ring = self.rings.get(&id)?;
        let inside = ring.members.get(&member.host) == Some(&member.incarnation) && self.is_joined(member);
        (inside && !ring.broken).then_some(id)
    }

    /// Returns the ring that orders the member's next message. A broken ring does so only by chance, and only while the member's
    /// host is its `holder`.
    pub(super) fn ring_that_orders(&mut self, member: MemberId) -> Option<RingId> {
        if let Some(open) = self.open_ring_of(member) {
            return Some(open);
        }
        let id = self.hosts.get(&member.host)?.ring?;
        let joined = self.is_joined(member);
        let ring = self.rings.get_mut(&id)?;
        let inside = ring.members.get(&member.host) == Some(&member.incarnation) && joined;
        if ring.holder != Some(member.host) || !inside {
            return None;
        }
        if !self.rng.chance(self.settings.order_alone) {
            ring.holder = None;
            return None;
        }
        Some(id)
    }

    /// Appends an entry to a ring's order, for all processes in its group. Returns the due time for each of them.
    pub(super) fn append(&mut self, now: u64, id: RingId, body: Body) -> BTreeMap<MemberId, u64> {
        let Some(ring) = self.rings.get_mut(&id) else { return BTreeMap::new() };
        ring.end += 1;
        let position = ring.end;
        let receivers: Vec<MemberId> = ring
            .members
            .iter()
            .map(|(&host, &incarnation)| MemberId { host, incarnation })
            .filter(|member| self.hosts.get(&member.host).is_some_and(|host| host.ring == Some(id)))
            .collect();
        let mut dues = BTreeMap::new();
        for to in receivers {
            dues.insert(to, self.push(now, to, id, position, body.clone()));
        }
        dues
    }

    /// Appends the ring's current group to the order as its next view.
    pub(super) fn append_view(&mut self, now: u64, id: RingId) -> BTreeMap<MemberId, u64> {
        let Some(ring) = self.rings.get_mut(&id) else { return BTreeMap::new() };
        let sequence = ring.views.last().map_or(0, |(_, view)| view.sequence + 1);
        let view = View { ring: id, sequence, hosts: ring.hosts.clone(), members: ring.members.clone() };
        let view = Arc::new(view);
        ring.views.push((ring.end + 1, Arc::clone(&view)));
        let dues = self.append(now, id, Body::View(view));
        self.forget_old_views(id);
        dues
    }

    /// Keeps the views that some process has not delivered yet, and the one before.
    fn forget_old_views(&mut self, id: RingId) {
        let in_ring = |member: &MemberId| self.hosts.get(&member.host).is_some_and(|h| h.ring == Some(id));
        let delivered = self
            .processes
            .iter()
            .filter(|(member, _)| in_ring(member))
            .map(|(_, process)| process.delivered_in(id));
        let lowest = delivered.min().unwrap_or(u64::MAX);
        let Some(ring) = self.rings.get_mut(&id) else { return };
        let known = ring.views.iter().filter(|(position, _)| *position <= lowest).count();
        ring.views.drain(..known.saturating_sub(1));
    }

    /// Updates an unbroken ring's group with a host's current process. The old process leaves first, then the new one joins, each
    /// with its own view.
    pub(super) fn reconcile(&mut self, now: u64, host: HostId) {
        let Some(id) = self.hosts.get(&host).and_then(|host| host.ring) else { return };
        let alive = self.alive(host);
        let joined = alive.is_none_or(|incarnation| self.is_joined(MemberId { host, incarnation }));
        let Some(ring) = self.rings.get_mut(&id) else { return };
        if ring.broken || (joined && ring.members.get(&host).copied() == alive) {
            return;
        }
        if ring.members.remove(&host).is_some() {
            self.append_view(now, id);
        }
        let Some(incarnation) = alive else { return };
        let Some(ring) = self.rings.get_mut(&id) else { return };
        ring.members.insert(host, incarnation);
        let (quorate, position) = (ring.quorate, ring.end + 1);
        let member = MemberId { host, incarnation };
        if let Some(process) = self.processes.get_mut(&member) {
            process.joined = Some((id, position));
        }
        let dues = self.append_view(now, id);
        let view_due = dues.get(&member).copied().unwrap_or(now);
        self.notify_quorum(now, member, id, quorate, view_due);
        self.schedule(now, Event::Order(member));
    }
}
