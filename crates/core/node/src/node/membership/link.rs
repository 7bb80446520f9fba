//! This member's connection to the bus.
//!
//! While the bus is lost, the host may form a local view (`solo.rs`). Its frames are then looped back, and never reach the bus.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_protocol::frame::GarbageError;
use hafen_protocol::message::Envelope;
use hafen_protocol::transport::StreamMessage;
use hafen_protocol::{HostId, MemberId, Message, RingId, Transport, View, ViewId};

/// Time between the loss of the bus and the local view without quorum, in milliseconds.
const BUS_LOST_PAUSE_MS: u64 = 2_000;
/// Minimum delay before a retry after the bus had no room for a message, in milliseconds.
const SEND_AGAIN_MS: u64 = 100;
/// The ring of a local view. No host has the ID 0, so it cannot be mistaken for a ring of the bus.
const LOCAL_RING: RingId = RingId { sequence: 0, representative: HostId(0) };

#[derive(Debug)]
struct Outage {
    reason: String,
    /// The time at which this host forms its local view.
    alone_at: u64,
    /// Whether it has formed that view.
    alone: bool,
    /// Whether the bus has reported on quorum since it was last lost. Corosync runs then, and only a view is missing.
    is_answering: bool,
    /// The frames to loop back to this host.
    frames: VecDeque<Vec<u8>>,
}

/// The connection to the bus. Times are on the monotonic clock.
pub(crate) struct Link {
    transport: Transport,
    /// When the bus last had no room for a message.
    refused_at: Option<u64>,
    outage: Option<Outage>,
    /// Number of local views that this host has formed.
    local_views: u64,
}

impl Link {
    pub(crate) fn new(me: MemberId) -> Link {
        Link { transport: Transport::new(me), refused_at: None, outage: None, local_views: 0 }
    }

    #[cfg(feature = "test-doubles")]
    pub(crate) fn decode_with(&mut self, decode: hafen_protocol::transport::Decode) {
        self.transport.decode_with(decode);
    }

    /// Queues a multicast. Returns false if there is no room.
    pub(crate) fn send(&mut self, message: &Message, view: ViewId, now_ms: u64) -> bool {
        let sent = self.transport.send(message, view).is_ok();
        if !sent {
            self.refused_at = Some(now_ms);
        }
        sent
    }

    /// Delays a timer after a refused message. The timer stays due, and would otherwise cause a busy loop.
    pub(crate) fn delay_retry(&self, due_ms: u64) -> u64 {
        self.refused_at.map_or(due_ms, |at| due_ms.max(at + SEND_AGAIN_MS))
    }

    /// Returns the next frame for the bus. In a local view there is none: all are kept for `take_loopback`.
    pub(crate) fn poll_frame(&mut self) -> Option<Vec<u8>> {
        let Some(outage) = self.outage.as_mut().filter(|outage| outage.alone) else {
            return self.transport.poll_frame();
        };
        outage.frames.extend(std::iter::from_fn(|| self.transport.poll_frame()));
        None
    }

    pub(super) fn take_loopback(&mut self) -> VecDeque<Vec<u8>> {
        self.outage.as_mut().map(|outage| std::mem::take(&mut outage.frames)).unwrap_or_default()
    }

    pub(crate) fn receive(&mut self, from: MemberId, bytes: &[u8]) -> Result<Option<Envelope>, GarbageError> {
        self.transport.receive(from, bytes)
    }

    pub(crate) fn receive_stream(
        &mut self,
        from: MemberId,
        bytes: &[u8],
    ) -> Result<Option<StreamMessage>, GarbageError> {
        self.transport.receive_stream(from, bytes)
    }

    pub(super) fn stream_frames(&mut self, message: &StreamMessage) -> Option<Vec<Vec<u8>>> {
        self.transport.stream_frames(message).ok()
    }

    /// Drops the frames of the old view. A view of the bus ends an outage.
    pub(crate) fn view_changed(&mut self, view: &View) {
        self.transport.view_changed(view);
        if view.ring.representative != LOCAL_RING.representative {
            self.outage = None;
        }
    }

    /// Records the loss of the bus, or a new reason for it. Returns whether the outage begins.
    pub(super) fn lose(&mut self, reason: &str, now_ms: u64) -> bool {
        if let Some(outage) = &mut self.outage {
            reason.clone_into(&mut outage.reason);
            outage.is_answering = false;
            return false;
        }
        self.outage = Some(Outage {
            reason: reason.to_owned(),
            alone_at: now_ms + BUS_LOST_PAUSE_MS,
            alone: false,
            is_answering: false,
            frames: VecDeque::new(),
        });
        self.transport.reset();
        true
    }

    /// Why the bus is lost, if it is.
    pub(crate) fn outage(&self) -> Option<&str> {
        self.outage.as_ref().map(|outage| outage.reason.as_str())
    }

    /// Records that the bus has reported on quorum.
    pub(crate) fn quorum_reported(&mut self) {
        if let Some(outage) = &mut self.outage {
            outage.is_answering = true;
        }
    }

    /// Whether the bus is lost, and shows no sign of life.
    pub(crate) fn is_dead(&self) -> bool {
        self.outage.as_ref().is_some_and(|outage| !outage.is_answering)
    }

    /// Whether this host is in a local view.
    pub(crate) fn is_alone(&self) -> bool {
        self.outage.as_ref().is_some_and(|outage| outage.alone)
    }

    pub(super) fn is_local_view_due(&self, now_ms: u64) -> bool {
        self.outage.as_ref().is_some_and(|outage| !outage.alone && now_ms >= outage.alone_at)
    }

    /// Returns a view with only this member, and the reason of the outage.
    pub(super) fn form_local_view(&mut self, me: MemberId) -> Option<(View, String)> {
        let outage = self.outage.as_mut()?;
        debug_assert!(!outage.alone, "an outage has one local view");
        outage.alone = true;
        self.local_views += 1;
        let (hosts, members) = (BTreeSet::from([me.host]), BTreeMap::from([(me.host, me.incarnation)]));
        Some((View { ring: LOCAL_RING, sequence: self.local_views, hosts, members }, outage.reason.clone()))
    }

    /// Returns the time of the next loopback or of the local view.
    pub(crate) fn timeout(&self, now_ms: u64) -> Option<u64> {
        let outage = self.outage.as_ref()?;
        if !outage.frames.is_empty() {
            return Some(now_ms);
        }
        Some(outage.alone_at).filter(|at| !outage.alone && *at > now_ms)
    }
}
