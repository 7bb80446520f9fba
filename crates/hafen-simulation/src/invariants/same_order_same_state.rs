//! `same_order_same_state`: members of one view that have delivered the same messages of it in the same order, and have
//! taken over the coordinator's copy, are in the same state.
//!
//! The messages are compared, not their count: where a view ends, a member may have delivered one of its own that
//! the others never see, in the place of another one.

use std::collections::BTreeMap;

use hafen_node::Node;
use hafen_node::membership::Phase;
use hafen_protocol::HostId;
use hafen_protocol::view::ViewId;

use crate::trace::fingerprint;

/// A frame that is no longer says that somebody lives, or how far it is, and changes next to nothing: what it did change is
/// seen after the next longer one.
const SHORT_BYTES: usize = 160;
/// After every so many longer messages the whole state is looked at; the configuration's digest after each.
const WHOLE_EVERY: u64 = 16;
/// How many positions are remembered, the latest ones.
const POSITIONS_MAXIMUM: usize = 4_096;

/// What was seen at positions of views.
#[derive(Debug, Default)]
pub struct Observed {
    /// By view, position and hash over the messages: who was seen there first, and in which state.
    states: BTreeMap<(ViewId, u64, u64), (HostId, u64)>,
}

/// The hash of what a node has replicated.
pub fn state_hash(node: &Node, whole: bool) -> u64 {
    let replica = node.replica();
    if whole { fingerprint(&replica.comparable()) } else { fingerprint(&(replica.digest(), replica.lineage)) }
}

/// The messages that the network has delivered to a member in its view.
#[derive(Debug, Clone, Copy, Default)]
pub struct Delivered {
    /// The hash over them, in their order.
    hash: u64,
    /// How many of them were not short.
    long: u64,
    /// Whether the last one was.
    last_is_long: bool,
}

impl Delivered {
    /// Adds one.
    pub fn add(&mut self, from: HostId, bytes: &[u8]) {
        self.hash = fingerprint(&(self.hash, from, bytes));
        self.last_is_long = bytes.len() > SHORT_BYTES;
        self.long += u64::from(self.last_is_long);
    }
}

/// Looks at a member after it delivered a message. What is wrong, if another one was in another state there.
pub fn same_order_same_state(
    observed: &mut Observed,
    host: HostId,
    delivered: Delivered,
    node: &Node,
) -> Option<String> {
    let membership = node.membership();
    let view = membership.view.as_ref()?.id();
    if membership.phase != Phase::Synchronised || !delivered.last_is_long {
        return None;
    }
    let position = membership.position;
    let state = state_hash(node, delivered.long.is_multiple_of(WHOLE_EVERY));
    let (other, expected) = *observed.states.entry((view, position, delivered.hash)).or_insert((host, state));
    while observed.states.len() > POSITIONS_MAXIMUM {
        observed.states.pop_first();
    }
    (expected != state).then(|| {
        format!(
            "host{host} and host{other} differ after message {position} of view {}.{}.{} ({} and another)",
            view.ring.sequence,
            view.ring.representative,
            view.sequence,
            node.replica().digest()
        )
    })
}
