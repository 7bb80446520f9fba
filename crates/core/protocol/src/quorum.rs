//! Matches quorum notifications with views. The two arrive separately and in either order, and each names its ring. A quorum
//! status counts only for a view of the same ring. Otherwise a member that has just lost its majority could act on the previous
//! ring's quorum.

use std::collections::BTreeMap;

use crate::view::{RingId, View};

/// Limit of rings whose quorum status is kept while their view has not arrived.
pub const RINGS_REMEMBERED_MAXIMUM: usize = 16;

/// Minimum time after which a bus that does not respond counts as lost. The failure detection time applies if it is longer.
pub const HANG_MS: u64 = 3_000;
/// The default of `sync_timeout`: how long Corosync waits for a quorum device's vote when the ring changes.
pub const SYNC_TIMEOUT_MS_DEFAULT: u64 = 30_000;
/// Upper limit for `sync_timeout`. Whatever is configured, silence for longer than this plus [`HANG_MS`] counts as a loss of the
/// bus.
pub const SYNC_TIMEOUT_MS_MAXIMUM: u64 = 120_000;

/// Returns the time after which a host knows that it has no quorum, if it has lost both the other hosts and its quorum device.
#[must_use]
pub fn known_after_ms(sync_timeout_ms: u64) -> u64 {
    HANG_MS + sync_timeout_ms.min(SYNC_TIMEOUT_MS_MAXIMUM)
}

/// Tracks whether the current view has quorum, or whether that is still unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuorumJoiner {
    ring: Option<RingId>,
    statuses: BTreeMap<RingId, bool>,
}

impl QuorumJoiner {
    pub fn new() -> QuorumJoiner {
        QuorumJoiner::default()
    }

    /// Records a new view, and forgets earlier rings. Later notifications about those are ignored.
    pub fn view_changed(&mut self, view: &View) {
        self.ring = Some(view.ring);
        self.statuses.retain(|ring, _| ring.sequence >= view.ring.sequence);
    }

    /// Records a ring's quorum status. The latest status of a ring counts.
    pub fn quorum_changed(&mut self, ring: RingId, quorate: bool) {
        if self.ring.is_some_and(|current| ring.sequence < current.sequence) {
            return;
        }
        self.statuses.insert(ring, quorate);
        while self.statuses.len() > RINGS_REMEMBERED_MAXIMUM {
            let oldest = self.statuses.keys().find(|&&ring| Some(ring) != self.ring).copied();
            let Some(oldest) = oldest else { break };
            self.statuses.remove(&oldest);
        }
    }

    /// Forgets everything, because the bus was lost.
    pub fn lost(&mut self) {
        *self = QuorumJoiner::new();
    }

    /// Whether the current view's ring has quorum. `None` until a status for exactly this ring has arrived.
    pub fn quorate(&self) -> Option<bool> {
        self.statuses.get(&self.ring?).copied()
    }
}
