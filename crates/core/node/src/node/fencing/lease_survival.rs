//! Keeps a host without the lease disk from being reset when it loses the peers that renew its lease.
//!
//! Once those are gone, it can neither write `alone` nor commit a suspension. So that is prepared while they are members. A host
//! that shuts down stays until those that need its answers have written `alone`. A stall of the disk that is not noticed yet would
//! otherwise reset them.
//!
//! A fenced host of two may boot, find the survivor's slot silent, and take over. So both first store the stage `Degraded`, which
//! bars a new daemon from that. The survivor may then commit a suspension by itself, once a device has ended the other's daemon.

use std::collections::BTreeSet;

use hafen_api::LEFT_RUNNING;
use hafen_api::lease::{DiskState, LeaseState};
use hafen_cib::views::LeaseActivation;
use hafen_protocol::HostId;

use super::lease::reported_by;
use crate::node::Node;
use crate::replica::{HostRecord, HostState};

/// The preparations for the loss of peers.
#[derive(Debug, Default)]
pub(super) struct Survival {
    /// The hosts that the coordinator has permitted to leave, until they have.
    departing: BTreeSet<HostId>,
    /// Whether the other host has stored the stage `Degraded`, and cannot have stored `Active` since. That would need `Recovering`
    /// to be committed first, so this host would know.
    pub(super) is_degraded_on_both: bool,
}

fn has_left_running(record: &HostRecord) -> bool {
    *record.state() == HostState::DaemonLost && record.status.attributes.contains_key(LEFT_RUNNING)
}

impl Node {
    /// Notes the coordinator's permission for a host to leave.
    pub(crate) fn expect_departure(&mut self, host: HostId) {
        self.lease.survival.departing.insert(host);
    }

    /// Updates what is prepared. `changed_at` is the position of the last change of the configuration in this view.
    pub(super) fn step_survival(&mut self, changed_at: Option<u64>) {
        self.lease.survival.is_degraded_on_both = self.is_degraded_on_both(changed_at);
        let hosts = &self.replica.hosts;
        let is_leaving =
            |record: &HostRecord| record.is_present() && record.status.attributes.contains_key("shutdown");
        self.lease.survival.departing.retain(|host| hosts.get(host).is_some_and(is_leaving));
    }

    fn is_degraded_on_both(&self, changed_at: Option<u64>) -> bool {
        let properties = self.replica.properties();
        let was = self.lease.survival.is_degraded_on_both;
        if !was && properties.lease.is_none() {
            return false;
        }
        let is_stored = |position| {
            let hosts = self.membership.persisted_at(position);
            self.replica.configured.keys().all(|host| hosts.contains(host))
        };
        match self.replica.cib().lease_activation() {
            Some(LeaseActivation::Degraded(_)) if self.majority_is_here() => {
                changed_at.is_some_and(is_stored)
            }
            // The change that ends the lease has yet to be committed.
            Some(LeaseActivation::Degraded(_) | LeaseActivation::Suspended) | None => {
                was && !self.majority_is_here()
            }
            Some(_) => false,
        }
    }

    /// Whether the other host of two may run without a lease, unless this daemon has met it.
    pub(super) fn is_lease_degraded(&self) -> bool {
        let stage = self.replica.cib().lease_activation();
        matches!(stage, Some(LeaseActivation::Degraded(_) | LeaseActivation::Recovering(_)))
    }

    /// Whether the other host of two is fenced, and its next daemon will not rely on this host's lease. A proof by the lease does
    /// not suffice, because it may have spared the present daemon.
    pub(super) fn is_other_barred(&self) -> bool {
        let has_ended = |(host, record): (HostId, &HostRecord)| {
            matches!(record.state(), HostState::Down { proof: Some(_) })
                && !self.replica.all_waited_out().contains(&host)
        };
        self.lease.survival.is_degraded_on_both
            && self.replica.configured.len() == 2
            && self.other_hosts().all(has_ended)
            && self.fences_by_power()
    }

    /// Whether there is a fence device, and none that only withdraws access. The daemon would outlive that, and rely on the lease.
    fn fences_by_power(&self) -> bool {
        let devices = || self.replica.cib().fencing_devices();
        devices().any(|device| device.is_enabled() && !device.is_watchdog())
            && !devices().any(|device| device.provides_unfencing())
    }

    /// Returns the next stage of a lease that counts, if it must change. `Degraded` is needed without a power switch too,
    /// because an operator may let the host without the disk proceed alone.
    pub(super) fn stage_after(&self, stage: LeaseActivation) -> Option<LeaseActivation> {
        // A host that has booted does not know yet whether it has the disk, so it leaves the stage as it is.
        let lacks_disk = |record: &HostRecord| match self.lease_of(record) {
            Some(lease) if lease.disk != DiskState::Working => lease.state != LeaseState::Alone,
            Some(lease) if lease.state != LeaseState::Acquiring => false,
            _ => matches!(stage, LeaseActivation::Degraded(_)),
        };
        let mut members = self.replica.hosts.values().filter(|record| *record.state() == HostState::Member);
        let is_degraded = self.replica.configured.len() == 2 && members.any(lacks_disk);
        match (stage, is_degraded) {
            (LeaseActivation::Active(number) | LeaseActivation::Recovering(number), true) => {
                Some(LeaseActivation::Degraded(number))
            }
            (LeaseActivation::Degraded(_), true) => {
                self.is_other_barred().then_some(LeaseActivation::Suspended)
            }
            (LeaseActivation::Degraded(number), false) => Some(LeaseActivation::Recovering(number)),
            (LeaseActivation::Recovering(number), false) => Some(LeaseActivation::Active(number)),
            _ => None,
        }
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
