//! Handles the loss of the bus.
//!
//! A host without its bus gets no views, so it would keep its resources running whatever `no-quorum-policy` demands. After a
//! pause it therefore forms a local view without quorum, in which the usual code applies the policy. Its messages are looped
//! back, and no frame of that view ever reaches the bus.

use hafen_protocol::Delivery;

use crate::events;
use crate::membership::Phase;
use crate::node::Node;

impl Node {
    /// Handles the loss of the bus, and leaves the current view.
    pub(crate) fn bus_lost(&mut self, reason: &str) {
        if self.link.outage() != Some(reason) {
            self.log(events::bus_lost(reason));
        }
        if !self.link.lose(reason, self.now.monotonic_ms) {
            return;
        }
        self.replica.fall_behind();
        self.withdraw_unacknowledged();
        self.quorum.bus_lost();
        self.forget_plans();
        self.membership.detach();
        self.storage.view_changed();
        self.local.view_changed();
        self.requests.view_changed();
    }

    /// Forms the local view once the pause is over. A host that runs nothing only waits for its bus.
    pub(crate) fn step_alone(&mut self) {
        let due = self.link.is_local_view_due(self.now.monotonic_ms);
        if !due || self.membership.phase != Phase::Detached || !self.local.knows_its_host() {
            return;
        }
        if self.runs_nothing() {
            return;
        }
        let Some((view, reason)) = self.link.form_local_view(self.me()) else { return };
        let ring = view.ring;
        self.log(events::alone(&reason));
        self.own_view_begins(view);
        self.quorum.reported(ring, false);
        self.quorum_changed();
    }

    /// Delivers the messages that this host has sent in its local view.
    pub(crate) fn hear_oneself(&mut self) {
        for bytes in self.link.take_loopback() {
            let from = self.me();
            self.bus(Delivery::Message { from, bytes });
        }
    }
}
