//! Membership: the link to the bus, views, the election, quorum, and what is known of absent hosts.

mod election;
mod hello;
pub(super) mod group;
pub(super) mod hosts;
pub(super) mod leaving;
pub(super) mod link;
mod heartbeat;
pub(super) mod quorum;
mod quorum_pauses;
pub(super) mod recall;
mod solo;
mod view;
pub(super) mod down_evidence;
