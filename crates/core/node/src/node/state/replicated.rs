//! Guards the replicated state against changes outside the total order.
//!
//! A change that only one member makes would let the replicas diverge. So any code may read the state, but a change needs an
//! [`InOrder`], which only this module creates, for deliveries of the bus. The few local exceptions are methods of this module.

use std::collections::BTreeMap;
use std::ops::Deref;

use hafen_cib::Cib;
use hafen_protocol::frame::GarbageError;
use hafen_protocol::message::HostStatus;
use hafen_protocol::{Delivery, HostId, View};

use crate::events;
use crate::node::Node;
use crate::replica::Replica;

/// A token which proves that a view, an ordered message, or a state copy from a position in that order is being applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InOrder(());

/// A member's replica, with write access restricted.
#[derive(Debug)]
pub(crate) struct Replicated(Replica);

impl Deref for Replicated {
    type Target = Replica;

    fn deref(&self) -> &Replica {
        &self.0
    }
}

impl Replicated {
    pub(crate) fn new(replica: Replica) -> Replicated {
        Replicated(replica)
    }

    pub(crate) fn change(&mut self, _: InOrder) -> &mut Replica {
        &mut self.0
    }

    /// Returns the status of this member's own host, so that it can add or withdraw orders before its next hello.
    pub(crate) fn own_status(&mut self, host: HostId) -> Option<&mut HostStatus> {
        self.0.hosts.get_mut(&host).map(|record| &mut record.status)
    }

    /// Marks all host records as outdated after the loss of the bus. The other members continue, and this one misses their
    /// orders.
    pub(crate) fn fall_behind(&mut self) {
        self.0.hosts.values_mut().for_each(|record| record.outdated = true);
    }

    /// Sets the initial host list of a member that has none and is in no view.
    pub(crate) fn begin_with(&mut self, hosts: &BTreeMap<HostId, String>, cib: Cib) {
        self.0.begin_with(hosts, cib);
    }

    #[cfg(feature = "test-doubles")]
    pub(crate) fn follow_with(&mut self, follow: crate::replica::Follow) {
        self.0.follow_with(follow);
    }
}

impl Node {
    pub(crate) fn bus(&mut self, delivery: Delivery) {
        self.note_quorum_until_now();
        let in_order = InOrder(());
        match delivery {
            Delivery::View(view) => self.view_changed(in_order, view),
            Delivery::Quorum { ring, quorate } => {
                self.link.quorum_reported();
                if self.quorum.reported(ring, quorate) {
                    self.quorum_changed();
                }
            }
            Delivery::Message { from, bytes } => match self.link.receive(from, &bytes) {
                Ok(Some(envelope)) => self.delivered(in_order, from, envelope),
                Ok(None) => {}
                Err(GarbageError::Protocol(version)) => self.incompatible_hello(in_order, from, version),
                Err(GarbageError::Version(version)) => {
                    self.incompatible_hello(in_order, from, u32::from(version))
                }
                Err(error) => {
                    self.log(events::bad_frame(from.host, error));
                }
            },
            Delivery::Stream { from, bytes } => match self.link.receive_stream(from, &bytes) {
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

    /// Installs the local view of a host without a bus, which orders its own messages.
    pub(crate) fn own_view_begins(&mut self, view: View) {
        self.view_changed(InOrder(()), view);
    }
}
