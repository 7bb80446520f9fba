//! The pauses before a host reacts to the loss or the return of quorum.
//!
//! Reacting at once would stop healthy resources for a short network outage, or fence hosts that are about to rejoin. So plans
//! pause after both events. The pause after a loss is long only if no other host can start this host's resources before a device
//! has fenced it.

use std::collections::BTreeSet;

use hafen_cib::views::{Resource, ResourceKind};
use hafen_cib::{Cib, Element};
use hafen_ownership::Role;

use crate::events;
use crate::membership::Phase;
use crate::node::Node;
use crate::node::log::Cause;
use crate::replica::{HostRecord, HostState};

/// Pause between the loss of quorum and the stop of resources, in milliseconds. Quorum may return at once.
const QUORUM_LOST_PAUSE_MS: u64 = 2_000;

/// The longer pause that applies if nothing starts elsewhere before a device has fenced this host, in milliseconds. It is long
/// enough for a switch to fail over or to restart quickly.
const QUORUM_LOST_LONG_PAUSE_MS: u64 = 15_000;

/// Wait for missing hosts between the end of an outage and their fencing, in milliseconds.
const LATECOMERS_MS: u64 = 5_000;

impl Node {
    /// Handles the gain or loss of quorum in the current view.
    pub(crate) fn quorum_changed(&mut self) {
        let event = self.log(events::quorum(self.quorate()));
        // Quorum is reported again for each ring, even if it has not changed.
        let cause = match (self.quorum.is_lost(), self.quorate()) {
            (false, false) => Cause::of_event("quorum is lost", event),
            (true, true) => Cause::of_event("quorum is back", event),
            _ => self.log.view_cause(),
        };
        self.note_quorate_ring();
        self.quorum.begin_pause(self.now.monotonic_ms);
        self.planner.request_replan(cause);
    }

    /// Returns the end of the pause after the loss or return of quorum, on the monotonic clock. `None` if there is no pause.
    pub(crate) fn quorum_pause_ends(&self) -> Option<u64> {
        // If this host's own Corosync has died, waiting for the network is pointless. A daemon that was only too slow for a view
        // is taken back within seconds.
        let waits_long = self.replica.properties().waits_long_without_quorum && !self.link.is_dead();
        let pause_ms = if waits_long { QUORUM_LOST_LONG_PAUSE_MS } else { QUORUM_LOST_PAUSE_MS };
        let counted = self.quorum.votes_counted_at().filter(|_| self.fences_own_partition());
        self.quorum
            .pause_end(pause_ms, || self.wait_for_missing_ms())
            .max(counted)
            .filter(|&at| at > self.now.monotonic_ms)
    }

    /// Whether quorum is missing, and `no-quorum-policy` fences the hosts of such a partition.
    pub(crate) fn fences_own_partition(&self) -> bool {
        let policy = self.replica.properties().no_quorum_policy.as_deref();
        !self.quorate() && matches!(policy, Some("suicide" | "fence"))
    }

    /// How long the hosts that would be fenced are waited for after quorum has returned. One whose Corosync is back gets the time
    /// that its daemon has for a restart.
    fn wait_for_missing_ms(&self) -> Option<u64> {
        let view = self.membership.view.as_ref();
        let wait_ms = |host| {
            let lacks_daemon =
                view.is_some_and(|view| view.hosts.contains(host) && !view.members.contains_key(host));
            if lacks_daemon { self.daemon_restart_timeout_ms().max(LATECOMERS_MS) } else { LATECOMERS_MS }
        };
        let is_lost = |state: &HostState| matches!(state, HostState::Unclean { .. } | HostState::Unseen);
        self.replica
            .hosts
            .iter()
            .filter(|(_, record)| is_lost(record.state()))
            .map(|(host, _)| wait_ms(host))
            .max()
    }

    /// Returns the seconds until this host stops its resources for lack of quorum, if that is pending.
    pub(crate) fn stops_in_seconds(&self) -> Option<u64> {
        let stops = matches!(self.replica.properties().no_quorum_policy.as_deref(), None | Some("stop"));
        let is_managed = || !self.replica.cib().property_boolean("maintenance-mode");
        let waits = |_: &u64| stops && self.quorum.is_lost() && !self.runs_nothing() && is_managed();
        let at = self.quorum_pause_ends().filter(waits)?;
        Some((at - self.now.monotonic_ms).div_ceil(1_000))
    }

    /// Removes the history that lost hosts have of this partition's resources from the scheduler's input, if there is no quorum.
    ///
    /// These resources must stop whatever the state of an unreachable host. With that history, the scheduler would not touch a
    /// resource that may also have migrated there, and a migrating group would wait for its later members there. Hiding it is
    /// safe because such a plan only stops resources.
    pub(crate) fn hide_history_of_lost_hosts(&self, cib: &mut Cib) {
        if self.quorate()
            || !matches!(
                self.replica.properties().no_quorum_policy.as_deref(),
                None | Some("stop" | "demote")
            )
        {
            return;
        }
        let is_lost =
            |record: &HostRecord| matches!(record.state(), HostState::Unclean { .. } | HostState::DaemonLost);
        let is_here = |id: &&str| {
            let mut present =
                self.replica.hosts.values().filter(|record| *record.state() == HostState::Member);
            present.any(|record| record.status.claims.claim(id, Role::Started).is_raised())
        };
        let tops = self.replica.cib().top_resources().filter(|one| one.kind() != ResourceKind::Clone);
        let affected: BTreeSet<&str> = tops
            .flat_map(|top| {
                std::iter::once(top).chain(top.children()).map(Resource::id).skip_while(|id| !is_here(id))
            })
            .collect();
        // Without the source's record of a migration, the target's last probe would count. So it is probed again.
        let is_hidden = |record: &HostRecord, id: &str| {
            let source = record.status.arriving.get(id).and_then(|order| self.replica.hosts.get(&order.host));
            affected.contains(id) && source.into_iter().chain([record]).any(is_lost)
        };
        let mut hidden = Vec::new();
        for state in cib.node_states() {
            let host = state.attribute("uname").and_then(|name| self.replica.host_by_name(name));
            let Some(record) = host.and_then(|host| self.replica.hosts.get(&host)) else { continue };
            let histories = state.descendants().filter(|one| one.name() == "lrm_resource");
            let histories = histories.filter(|one| one.id().is_some_and(|id| is_hidden(record, id)));
            hidden.extend(histories.map(Element::node));
        }
        hidden.into_iter().for_each(|node| cib.document_mut().remove(node));
    }

    /// Returns the sentence for the status that announces the stop of this host's resources. It is empty if no stop is pending.
    pub(crate) fn timeout_without_quorum(&self) -> String {
        match self.stops_in_seconds() {
            Some(seconds) => {
                format!(" Resources on this host are stopped in {seconds} s if quorum does not return.")
            }
            None => String::new(),
        }
    }

    /// Records the last quorate ring in which this member was synchronised. That dates its knowledge of absent hosts.
    pub(super) fn note_quorate_ring(&mut self) {
        if let Some(view) = &self.membership.view
            && self.membership.phase == Phase::Synchronised
            && self.quorum.quorate() == Some(true)
        {
            self.quorum.synchronised_in(view.ring);
            self.local.mark_dirty();
            if view.hosts.len() > 1 {
                self.local.seen_quorum_with_others();
            }
        }
    }
}
