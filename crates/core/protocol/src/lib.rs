//! Pure: the guarantees of the bus (closed-group messaging), and the messages that travel on it.
//!
//! Delivery is *agreed*, not safe: the order is total, but just before a partition a message may be delivered to its sender
//! alone. Code that takes its own delivery as proof that others have the message is therefore wrong. Members that move together
//! into the next view have delivered the same messages in the old one; others may have delivered a different prefix. The loss of
//! a process is distinguished from the loss of its host. Quorum arrives separately from the view, before or after it, and names
//! the ring that it applies to.

pub mod frame;
pub mod handover;
pub mod message;
pub mod ownership;
pub mod quorum;
mod reassembly;
pub mod remote;
mod sharing;
pub mod state_machine;
pub mod transport;
pub mod view;

pub use message::Message;
pub use quorum::QuorumJoiner;
pub use reassembly::REASSEMBLY_BYTES_MAXIMUM;
pub use sharing::CopyOnChange;
pub use state_machine::{Now, StateMachine};
pub use transport::Transport;
pub use view::{Delivery, HostId, Incarnation, MemberId, RingId, Transmission, View, ViewId};
