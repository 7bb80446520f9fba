//! Feeds rings and operators' overrides into the votequorum model, and notifies daemons of the result. As with Corosync,
//! notifications can be late and can flap. Also checks `stops_in_time`.

use std::collections::BTreeSet;

use hafen_protocol::view::RingId;
use hafen_protocol::{Delivery, HostId, MemberId};

use super::{ScheduledEvent, World};
use crate::configuration::fencing::Fencing;
use crate::invariants::Invariant;
use crate::invariants::stops_in_time::{RESET_MARGIN_MS, STOPS_WITHIN_MS, stops_in_time};
use crate::rng::{Bounds, bounds};
use crate::situations::Situation;
use crate::story;

/// `watchdog-timeout`, in milliseconds.
const WATCHDOG_MS: u64 = 5_000;
/// Probability that a quorate ring is first reported as not quorate, in per mille.
const FLAP: u64 = 100;
/// Delay until the true state is reported after that.
const FLAP_MS: Bounds = bounds(0, 1_500);
/// Delay of the notification when quorum changes without a change of the ring.
const CHANGE_MS: Bounds = bounds(0, 300);
/// How long the server of a quorum device needs to decide, in milliseconds.
const DECISION_MS: Bounds = bounds(100, 1_500);

impl World {
    /// Updates the quorum model for a new ring.
    pub(super) fn ring_formed(&mut self, ring: RingId, hosts: &BTreeSet<HostId>) {
        self.quorum.ring_formed(ring, hosts);
        // The network notifies the hosts in the new ring. Notify the others here.
        let changes = self.quorum.changes();
        self.notify_changes(changes.into_iter().filter(|(host, ..)| !hosts.contains(host)));
        let names: Vec<String> = hosts.iter().map(|host| host.0.to_string()).collect();
        let quorate: Vec<String> = hosts
            .iter()
            .filter(|&&host| self.quorum.is_quorate(host))
            .map(|host| host.0.to_string())
            .collect();
        let text = match quorate.len() {
            0 => "not quorate".to_owned(),
            all if all == hosts.len() => "quorate".to_owned(),
            _ => format!("quorate at {}", quorate.join(" ")),
        };
        self.note(
            None,
            format_args!("ring {}.{} of {}, {text}", ring.sequence, ring.representative, names.join(" ")),
        );
        let seen = if hosts.len() > 1 { "see each other" } else { "sees no other host" };
        self.narrate(format_args!("{} {seen}: {text}", story::names(hosts.iter().copied())));
        self.count_quorum();
        self.quorum_moves();
    }

    /// Records that a fault may have kept a host from acting, which restarts the time that it has for its stops.
    pub(super) fn disturbed(&mut self, id: HostId) {
        let now_us = self.now_us;
        if let Some(host) = self.hosts.get_mut(&id) {
            host.disturbed_us = now_us;
        }
    }

    pub(super) fn count_quorum(&mut self) {
        let quorate: Vec<RingId> = self
            .hosts
            .keys()
            .filter(|&&host| self.quorum.is_quorate(host))
            .filter_map(|&host| self.quorum.ring(host))
            .collect();
        let rings: BTreeSet<RingId> = quorate.into_iter().collect();
        match rings.len() {
            0 => self.reach(Situation::NobodyQuorate),
            1 => {}
            _ => {
                self.reach(Situation::TwoPartsQuorate);
                self.parts_accept_changes();
            }
        }
    }

    /// Records the quorate partitions of a cluster without fencing as divided. Both accept changes, and one side's are lost when
    /// they merge, even if a third host has joined that side meanwhile.
    fn parts_accept_changes(&mut self) {
        if self.options.configuration.fencing {
            return;
        }
        let quorate = |host: &&HostId| self.quorum.is_quorate(**host);
        let all: Vec<HostId> = self.hosts.keys().filter(quorate).copied().collect();
        for (place, &one) in all.iter().enumerate() {
            let apart = |other: &&HostId| self.quorum.ring(**other) != self.quorum.ring(one);
            self.divided.extend(all[place..].iter().filter(apart).map(|&other| (one, other)));
        }
    }

    /// Schedules the `stops_in_time` check for each host that has just lost quorum.
    fn watch_quorum(&mut self) {
        let mut lost = Vec::new();
        let now_us = self.now_us;
        for host in self.hosts.values_mut() {
            if self.quorum.is_quorate(host.id) {
                host.without_quorum_us = None;
            } else if host.without_quorum_us.is_none() {
                host.without_quorum_us = Some(now_us);
                lost.push((host.id, host.boot));
            }
        }
        // A host without the quorum device's vote has obeyed its quorate coordinator so far. Its time restarts when that
        // coordinator loses quorum.
        let obeyed = |id: &HostId| {
            self.coordinator_in_ring(*id)
                .is_some_and(|one| one != *id && lost.iter().any(|(host, _)| *host == one))
        };
        let without_vote =
            self.hosts.values().filter(|host| host.without_quorum_us.is_some_and(|since| since < now_us));
        for id in without_vote.map(|host| host.id).filter(obeyed).collect::<Vec<_>>() {
            self.disturbed(id);
        }
        let by_watchdog = self.options.configuration.how == Fencing::Watchdogs;
        let within_ms = if by_watchdog {
            self.options.daemon_restart_timeout_ms + WATCHDOG_MS + RESET_MARGIN_MS
        } else {
            STOPS_WITHIN_MS
        };
        for (id, boot) in lost {
            self.after_ms(within_ms, ScheduledEvent::MustHaveStopped(id, boot, now_us));
        }
    }

    /// Checks `stops_in_time` at a host's deadline, or postpones the check if the host was kept from stopping.
    pub(super) fn must_have_stopped(&mut self, id: HostId, boot: u64, lost_us: u64) {
        let Some(host) = self.hosts.get(&id).filter(|host| host.powered && host.boot == boot) else { return };
        if host.without_quorum_us != Some(lost_us) {
            return;
        }
        let configuration = &self.options.configuration;
        let watched = configuration.how == Fencing::Watchdogs && host.reset_at_us.is_some();
        // A host that was stopped in maintenance mode arms its watchdog again when it returns.
        let armed_due_us = host.armed_us + STOPS_WITHIN_MS * 1_000;
        if watched && armed_due_us > self.now_us {
            return self
                .after_us(armed_due_us - self.now_us, ScheduledEvent::MustHaveStopped(id, boot, lost_us));
        }
        if !watched {
            if matches!(configuration.policy, "freeze" | "ignore")
                || self.options.seed.kind == crate::seed::Kind::Slow
                || self.hosts.values().any(|host| host.stop_failed)
            {
                return;
            }
            // A host that was kept from stopping gets the full time again.
            let disturbed = host.fault_rates != crate::agents::AgentFaultRates::default()
                || host.daemon.as_ref().is_none_or(|daemon| daemon.hangs)
                || !host.executor.alive
                // Nothing is stopped in maintenance mode.
                || host.node().is_some_and(Self::is_in_maintenance)
                // The host does not reach the quorum device, and obeys a coordinator that does.
                || self.obeys_quorum(id)
                // The host waits for a fence device to power it off.
                || configuration.policy == "suicide"
                    && self.fencings_in_flight().any(|one| self.quorum.ring(one.by.host) == self.quorum.ring(id));
            let since_us = if disturbed { self.now_us } else { host.disturbed_us };
            let due_us = since_us + STOPS_WITHIN_MS * 1_000;
            if due_us > self.now_us {
                let again = ScheduledEvent::MustHaveStopped(id, boot, lost_us);
                return self.after_us(due_us - self.now_us, again);
            }
        }
        self.reach(Situation::LongWithoutQuorum);
        let Some(host) = self.hosts.get(&id) else { return };
        if let Some(text) = stops_in_time(host, &self.options.configuration.exclusive, &self.agents) {
            self.violate(Invariant::StopsInTime, text);
        }
    }

    /// Whether the coordinator of a host's view is in its ring, and has quorum.
    fn obeys_quorum(&self, id: HostId) -> bool {
        self.coordinator_in_ring(id).is_some_and(|coordinator| self.quorum.is_quorate(coordinator))
    }

    fn coordinator_in_ring(&self, id: HostId) -> Option<HostId> {
        let coordinator = self.hosts.get(&id)?.node()?.membership().coordinator?.host;
        (self.quorum.ring(coordinator) == self.quorum.ring(id)).then_some(coordinator)
    }

    /// Notifies the daemons whose quorum state has changed without a new ring, and schedules the quorum device's decision.
    pub(super) fn quorum_moves(&mut self) {
        self.watch_quorum();
        let changes = self.quorum.changes();
        self.notify_changes(changes);
        if self.quorum.is_undecided() {
            self.decision += 1;
            let ms = self.rng.within(DECISION_MS);
            self.after_ms(ms, ScheduledEvent::DeviceDecides(self.decision));
        }
    }

    fn notify_changes(&mut self, changes: impl IntoIterator<Item = (HostId, RingId, bool)>) {
        for (host, ring, quorate) in changes {
            self.note(
                Some(host),
                format_args!("quorum of ring {}.{}: {quorate}", ring.sequence, ring.representative),
            );
            if let Some(member) = self.hosts.get(&host).and_then(|host| host.member()) {
                let ms = self.rng.within(CHANGE_MS);
                self.after_ms(ms, ScheduledEvent::QuorumNotification(member, ring));
            }
        }
    }

    /// Lets the server of the quorum device decide, unless a later change has superseded this decision.
    pub(super) fn device_decides(&mut self, decision: u64) {
        if decision != self.decision {
            return;
        }
        self.quorum.decide();
        self.count_quorum();
        self.quorum_moves();
    }

    /// Notifies a daemon of a new ring's quorum state. Sometimes it first reports a quorate ring as not quorate.
    pub(super) fn notify_quorum(&mut self, to: MemberId, ring: RingId) {
        let quorate = self.quorum_of(to, ring);
        if quorate && self.rng.chance(FLAP) {
            self.deliver(to, Delivery::Quorum { ring, quorate: false });
            let ms = self.rng.within(FLAP_MS);
            return self.after_ms(ms, ScheduledEvent::QuorumNotification(to, ring));
        }
        self.deliver(to, Delivery::Quorum { ring, quorate });
    }

    /// Notifies a daemon of the true quorum state.
    pub(super) fn deliver_quorum(&mut self, to: MemberId, ring: RingId) {
        let quorate = self.quorum_of(to, ring);
        self.deliver(to, Delivery::Quorum { ring, quorate });
    }

    /// Allows a host to fence once it has quorum in a ring with another host.
    pub(super) fn note_quorate_view(&mut self, to: MemberId, delivery: &Delivery) {
        let quorate = match delivery {
            Delivery::Quorum { quorate, .. } => *quorate,
            Delivery::View(_) => self.quorum.is_quorate(to.host),
            _ => return,
        };
        let Some(host) = self.hosts.get_mut(&to.host) else { return };
        let others = |view: &hafen_protocol::View| view.hosts.len() > 1;
        let known = host.daemon.as_ref().and_then(|daemon| daemon.view.as_ref()).is_some_and(others);
        let new = matches!(delivery, Delivery::View(view) if others(view));
        host.may_fence |= quorate && (known || new);
    }

    /// Whether a host has quorum in this ring. False if the host has left the ring.
    pub(super) fn quorum_of(&self, to: MemberId, ring: RingId) -> bool {
        self.quorum.ring(to.host) == Some(ring) && self.quorum.is_quorate(to.host)
    }
}
