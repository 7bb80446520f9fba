//! The guard of the replicated state. Anything may read it. To change it takes an [`InOrder`], and only this module makes one:
//! for what the bus delivers. The few changes that a member makes by itself are named here.

use std::collections::BTreeMap;
use std::ops::Deref;

use hafen_cib::Cib;
use hafen_protocol::frame::GarbageError;
use hafen_protocol::message::HostStatus;
use hafen_protocol::{Delivery, HostId, View};

use super::Node;
use crate::events;
use crate::replica::{Follow, Replica};

/// Shows that a view or a message of the total order is being applied, or a copy that was taken at a place of that order.
#[derive(Clone, Copy, Debug)]
pub(super) struct InOrder(());

/// A member's replica.
#[derive(Debug)]
pub(super) struct Replicated(Replica);

impl Deref for Replicated {
    type Target = Replica;

    fn deref(&self) -> &Replica {
        &self.0
    }
}

impl Replicated {
    pub(super) fn new(replica: Replica) -> Replicated {
        Replicated(replica)
    }

    pub(super) fn change(&mut self, _: InOrder) -> &mut Replica {
        &mut self.0
    }

    /// The status of this member's own host, for what it has to add or take back before it greets with it.
    pub(super) fn own_status(&mut self, host: HostId) -> Option<&mut HostStatus> {
        self.0.hosts.get_mut(&host).map(|record| &mut record.status)
    }

    /// The bus is lost: the others go on, and what they are told is not heard here.
    pub(super) fn fall_behind(&mut self) {
        self.0.hosts.values_mut().for_each(|record| record.outdated = true);
    }

    /// The first hosts of a member that has none, and is in no view.
    pub(super) fn begin_with(&mut self, hosts: &BTreeMap<HostId, String>, cib: Cib) {
        self.0.begin_with(hosts, cib);
    }

    pub(super) fn follow_with(&mut self, follow: Follow) {
        self.0.follow_with(follow);
    }
}

impl Node {
    pub(super) fn bus(&mut self, delivery: Delivery) {
        self.note_quorum_until_now();
        let in_order = InOrder(());
        match delivery {
            Delivery::View(view) => self.view_changed(in_order, view),
            Delivery::Quorum { ring, quorate } => {
                let before = self.quorum.quorate();
                self.quorum.quorum_changed(ring, quorate);
                if self.quorum.quorate() != before {
                    self.quorum_changed();
                }
            }
            Delivery::Message { from, bytes } => match self.transport.receive(from, &bytes) {
                Ok(Some(envelope)) => self.delivered(in_order, from, envelope),
                Ok(None) => {}
                Err(GarbageError::Protocol(version)) => self.foreign_greeting(in_order, from, version),
                Err(GarbageError::Version(version)) => {
                    self.foreign_greeting(in_order, from, u32::from(version))
                }
                Err(error) => {
                    self.log(events::bad_frame(from.host, error));
                }
            },
            Delivery::Stream { from, bytes } => match self.transport.receive_stream(from, &bytes) {
                Ok(Some(message)) => self.streamed(in_order, from, message),
                Ok(None) => {}
                Err(error) => {
                    self.log(events::bad_frame(from.host, error));
                }
            },
            Delivery::Hosts(hosts) => self.hosts_configured(hosts),
            Delivery::Lost { reason } => self.bus_lost(&reason),
        }
    }

    /// A host without its bus orders its own messages.
    pub(super) fn own_view_begins(&mut self, view: View) {
        self.view_changed(InOrder(()), view);
    }
}
