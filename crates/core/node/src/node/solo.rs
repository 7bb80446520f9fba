//! Handles the loss of the bus.
//!
//! A host without its bus gets no views, so it would keep its resources running whatever `no-quorum-policy` demands. After a
//! pause it therefore forms a local view without quorum, in which the usual code applies the policy. Its messages are looped
//! back, and no frame of that view ever reaches the bus.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_protocol::{Delivery, HostId, RingId, View};

use super::Node;
use crate::events;
use crate::membership::Phase;

/// Time between the loss of the bus and the local view without quorum, in milliseconds.
pub(super) const BUS_LOST_PAUSE_MS: u64 = 2_000;

/// The state of a host that has lost its bus.
#[derive(Debug)]
pub(super) struct LostBus {
    /// A description of the failure.
    pub(super) reason: String,
    /// The time at which this host forms its local view, on the monotonic clock.
    alone_at: u64,
    /// Whether it has formed that view.
    pub(super) alone: bool,
    /// The frames to loop back to this host.
    frames: VecDeque<Vec<u8>>,
}

impl Node {
    /// Whether this host is in a local view, because its bus is lost.
    pub(super) fn is_alone(&self) -> bool {
        self.lost.as_ref().is_some_and(|lost| lost.alone)
    }

    /// Handles the loss of the bus, and leaves the current view.
    pub(super) fn bus_lost(&mut self, reason: &str) {
        if let Some(lost) = &mut self.lost {
            if lost.reason != reason {
                lost.reason = reason.to_string();
                self.log(events::bus_lost(reason));
            }
            return;
        }
        self.log(events::bus_lost(reason));
        self.lost = Some(LostBus {
            reason: reason.to_string(),
            alone_at: self.now.monotonic_ms + BUS_LOST_PAUSE_MS,
            alone: false,
            frames: VecDeque::new(),
        });
        self.replica.fall_behind();
        self.withdraw_unacknowledged();
        self.transport.reset();
        self.quorum.lost();
        self.planner.forget_plan();
        self.membership.detach();
        self.disk.view_changed();
        self.local.view_changed();
        self.requests_view_changed();
    }

    /// Forms the local view once the pause is over. A host that runs nothing only waits for its bus.
    pub(super) fn step_alone(&mut self) {
        let due =
            self.lost.as_ref().is_some_and(|lost| !lost.alone && self.now.monotonic_ms >= lost.alone_at);
        if !due || self.membership.phase != Phase::Detached || !self.local.knows_its_host() {
            return;
        }
        if self.runs_nothing() {
            return;
        }
        let me = self.me();
        let Some(lost) = &mut self.lost else { return };
        lost.alone = true;
        let reason = lost.reason.clone();
        self.alone_views += 1;
        // No host has the ID 0, so this cannot be mistaken for a view of the bus.
        let ring = RingId { sequence: 0, representative: HostId(0) };
        let view = View {
            ring,
            sequence: self.alone_views,
            hosts: BTreeSet::from([me.host]),
            members: BTreeMap::from([(me.host, me.incarnation)]),
        };
        self.log(events::alone(&reason));
        self.own_view_begins(view);
        self.quorum.quorum_changed(ring, false);
        self.quorum_changed();
    }

    /// Delivers the messages that this host has sent in its local view.
    pub(super) fn hear_oneself(&mut self) {
        let frames = self.lost.as_mut().map(|lost| std::mem::take(&mut lost.frames)).unwrap_or_default();
        for bytes in frames {
            let from = self.me();
            self.bus(Delivery::Message { from, bytes });
        }
    }

    /// Queues an outgoing frame for loopback. Returns `false` if this host is not in a local view.
    pub(super) fn keep_to_oneself(&mut self, frame: &[u8]) -> bool {
        match self.lost.as_mut().filter(|lost| lost.alone) {
            Some(lost) => {
                lost.frames.push_back(frame.to_vec());
                true
            }
            None => false,
        }
    }

    /// Returns the time of the next loopback or of the local view, on the monotonic clock.
    pub(super) fn alone_timeout(&self) -> Option<u64> {
        let lost = self.lost.as_ref()?;
        if !lost.frames.is_empty() {
            return Some(self.now.monotonic_ms);
        }
        Some(lost.alone_at).filter(|at| !lost.alone && *at > self.now.monotonic_ms)
    }
}
