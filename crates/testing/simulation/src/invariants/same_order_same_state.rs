//! `same_order_same_state`: synchronised members of one view are in the same state if they have delivered the same messages in
//! the same order.
//!
//! The check compares the messages, not their count. At the end of a view, a member may deliver a message of its own that the
//! others never see, while they deliver another.

use std::collections::BTreeMap;

use hafen_node::Node;
use hafen_node::membership::Phase;
use hafen_protocol::HostId;
use hafen_protocol::view::ViewId;

use crate::trace::fingerprint;

/// Size up to which a frame counts as short. Such a frame reports only liveness or progress and changes almost nothing, so the
/// state is compared only after the next long one.
const SHORT_BYTES: usize = 160;
/// Number of long messages between comparisons of the whole state. The configuration's digest is compared after each.
const WHOLE_EVERY: u64 = 16;
/// Limit of recorded positions. The latest ones are kept.
const POSITIONS_MAXIMUM: usize = 4_096;

/// The states observed at each position of each view.
#[derive(Debug, Default)]
pub struct Observed {
    /// Maps view, position and hash of the messages to the first host seen there and the hash of its state.
    states: BTreeMap<(ViewId, u64, u64), (HostId, u64)>,
}

/// Returns the hash of a node's replicated state. Unless `whole`, it covers only the configuration's digest and lineage.
pub fn state_hash(node: &Node, whole: bool) -> u64 {
    let replica = node.replica();
    if whole { fingerprint(&replica.comparable()) } else { fingerprint(&(replica.digest(), replica.lineage)) }
}

/// The messages that the network has delivered to a member in its view.
#[derive(Debug, Clone, Copy, Default)]
pub struct Delivered {
    /// Hash of the messages, in order.
    hash: u64,
    /// Number of messages longer than `SHORT_BYTES`.
    long: u64,
    last_is_long: bool,
}

impl Delivered {
    pub fn add(&mut self, from: HostId, bytes: &[u8]) {
        self.hash = fingerprint(&(self.hash, from, bytes));
        self.last_is_long = bytes.len() > SHORT_BYTES;
        self.long += u64::from(self.last_is_long);
    }
}

/// Checks a member after it has delivered a message. Returns a description if another member had a different state at the same
/// position.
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
