//! Membership: the link to the bus, views, the election, quorum, and what is known of absent hosts.

pub(super) mod down_evidence;
mod election;
pub(super) mod group;
mod heartbeat;
mod hello;
pub(super) mod hosts;
pub(super) mod leaving;
pub(super) mod link;
pub(super) mod quorum;
mod quorum_pauses;
pub(super) mod recall;
mod solo;
pub(super) mod spared;
mod view;
