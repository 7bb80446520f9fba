//! Keeps a host without the lease disk from being reset when it loses the peers that renew its lease.
//!
//! Once those are gone, it can neither write `alone` nor commit a suspension. So that is prepared while they are members. A host
//! that shuts down stays until those that need its answers have written `alone`. A stall of the disk that is not noticed yet would
//! otherwise reset them.

use std::collections::BTreeSet;

use hafen_api::LEFT_RUNNING;
use hafen_api::lease::LeaseState;
use hafen_protocol::HostId;

use super::lease::reported_by;
use crate::node::Node;
use crate::replica::{HostRecord, HostState};

/// What is prepared for the loss of peers.
#[derive(Debug, Default)]
pub(super) struct Survival {
    /// The hosts that the coordinator has permitted to leave, until they have.
    departing: BTreeSet<HostId>,
}

fn has_left_running(record: &HostRecord) -> bool {
    *record.state() == HostState::DaemonLost && record.status.attributes.contains_key(LEFT_RUNNING)
}

impl Node {
    /// Notes the coordinator's permission for a host to leave.
    pub(crate) fn expect_departure(&mut self, host: HostId) {
        self.lease.survival.departing.insert(host);
    }

    /// Forgets the hosts that have left, or no longer want to.
    pub(super) fn step_survival(&mut self) {
        let hosts = &self.replica.hosts;
        let is_leaving =
            |record: &HostRecord| record.is_present() && record.status.attributes.contains_key("shutdown");
        self.lease.survival.departing.retain(|host| hosts.get(host).is_some_and(is_leaving));
    }

    /// Whether a host cannot count on answers, because it leaves with its resources, or because no majority of the hosts remains.
    /// Too few would remain to prove it off, too, so it loses nothing by writing `alone`.
    pub(super) fn goes_on_alone(&self, host: HostId) -> bool {
        let (departing, configured) = (&self.lease.survival.departing, &self.replica.configured);
        let is_gone = |other: &HostId, record: &HostRecord| {
            departing.contains(other)
                || has_left_running(record)
                || matches!(record.state(), HostState::Down { .. })
        };
        let stays = |(other, record): &(&HostId, &HostRecord)| {
            **other != host && configured.contains_key(*other) && !is_gone(other, record)
        };
        let peers = self.replica.hosts.iter().filter(stays).count();
        peers == 0
            || (peers + 1) * 2 <= configured.len()
            || departing.contains(&host) && !self.left_behind(host).is_empty()
            || self.replica.hosts.get(&host).is_some_and(has_left_running)
    }

    /// Whether this host must stay although it may leave, because a member has yet to write `alone`. If that one lacks the disk,
    /// the coordinator suspends the lease instead.
    pub(crate) fn must_renew_leases(&self) -> bool {
        let departing = &self.lease.survival.departing;
        let is_unprepared = |(&host, record): (&HostId, &HostRecord)| {
            let releases = departing.contains(&host) && self.left_behind(host).is_empty();
            *record.state() == HostState::Member
                && reported_by(record).is_some_and(|lease| lease.state == LeaseState::Held)
                && !releases
                && self.goes_on_alone(host)
        };
        departing.contains(&self.me().host)
            && self.majority_is_here()
            && self.quorum.quorate() != Some(false)
            && !self.lease.is_off()
            && self.replica.hosts.iter().any(is_unprepared)
    }
}
