//! A cluster that starts waits for its hosts before it fences the missing ones.
//!
//! Servers differ by minutes in how long they boot. After a power cut that is too long to keep all VMs down for a host that may be
//! dead. So each host stores which others were shut down cleanly, and only those get the long wait. The record proves nothing: a host
//! that stays away is still fenced.

use std::collections::BTreeSet;

use hafen_protocol::HostId;
use hafen_protocol::message::Message;
use hafen_scheduler::readable;

use crate::events;
use crate::membership::Phase;
use crate::node::Node;
use crate::replica::HostState;

const BOOT_TIMEOUT: &str = "host-boot-timeout";

/// The coordinator's wait for the hosts of a starting cluster.
#[derive(Debug, Default)]
pub(crate) struct StartupWait {
    /// Its beginning, on the monotonic clock.
    since: Option<u64>,
    /// Whether the message that ends it was sent.
    is_end_sent: bool,
    may_plan: bool,
}

impl StartupWait {
    pub(super) fn for_next_view(self) -> StartupWait {
        StartupWait { since: self.since, ..StartupWait::default() }
    }

    pub(crate) fn restart(&mut self) {
        self.since = None;
    }

    pub(super) fn has_begun(&self) -> bool {
        self.since.is_some()
    }

    /// The last result of `step_startup`.
    pub(super) fn may_plan(&self) -> bool {
        self.may_plan
    }
}

impl Node {
    /// Whether this host has not seen quorum since it booted, has none now or was removed, and runs nothing.
    pub(crate) fn has_not_begun(&self) -> bool {
        let may_not = !self.quorate() || self.local.is_removed();
        let waits = !self.replica.startup_complete && !self.local.was_startup_complete() && may_not;
        waits && self.runs_nothing()
    }

    /// Returns how long a starting cluster waits for its hosts. `dc-deadtime` and `host-boot-timeout` can lengthen the daemon's
    /// own setting.
    pub(super) fn startup_wait_ms(&self) -> u64 {
        let cib = self.replica.cib();
        let asked =
            cib.configured_property("dc-deadtime").map_or(0, |_| cib.property_duration_ms("dc-deadtime"));
        let clean = if self.awaits_clean_host() { cib.property_duration_ms(BOOT_TIMEOUT) } else { 0 };
        self.settings.startup_wait_ms.max(asked).max(clean)
    }

    /// Advances the wait. Returns whether the coordinator may plan.
    pub(super) fn step_startup(&mut self) -> bool {
        self.duties.startup.may_plan = self.ready_to_plan();
        self.duties.startup.may_plan
    }

    /// Returns the end of the wait, on the monotonic clock.
    pub(super) fn startup_timeout(&self) -> Option<u64> {
        let wait = &self.duties.startup;
        let since = wait.since.filter(|_| {
            !wait.is_end_sent && !self.replica.startup_complete && !self.awaits_unreported_host()
        })?;
        Some(since.saturating_add(self.startup_wait_ms()))
    }

    /// Whether the coordinator may plan. A starting cluster first waits for its hosts, so that it does not fence those that are a
    /// little late.
    fn ready_to_plan(&mut self) -> bool {
        if self.replica.startup_complete {
            return true;
        }
        if self.local.is_removed() {
            // Together with other removed hosts it may have the old majority, and would fence the hosts that remain in the
            // cluster.
            self.duties.startup.restart();
            return self.local.was_startup_complete();
        }
        let without_quorum = self.replica.properties().ignores_quorum();
        if !self.quorate() && !without_quorum {
            // The wait begins with quorum. A daemon that was restarted in a running cluster applies `no-quorum-policy` at once.
            // So does a freshly booted coordinator, if a member may run something.
            self.duties.startup.restart();
            let mut members =
                self.replica.hosts.values().filter(|record| *record.state() == HostState::Member);
            return self.local.was_startup_complete()
                || members.any(|record| record.status.claims.may_run_something());
        }
        let since = *self.duties.startup.since.get_or_insert(self.now.monotonic_ms);
        let is_here = |host: &HostId| {
            let state = self.replica.hosts.get(host).map(|record| record.state());
            matches!(state, Some(HostState::Member | HostState::Down { .. }))
        };
        let all_here = self.replica.configured.keys().all(is_here)
            && self.replica.hosts.values().all(|record| *record.state() != HostState::Unseen);
        let waited = self.now.monotonic_ms >= since.saturating_add(self.startup_wait_ms());
        if (all_here || waited && !self.awaits_unreported_host()) && !self.duties.startup.is_end_sent {
            self.duties.startup.is_end_sent = self.multicast(&Message::Started);
            self.log(events::started(all_here));
        }
        false
    }

    /// Whether a host is in the ring whose daemon has not reported its resources. It may run anything, so it has to report, or to
    /// be fenced, before something starts elsewhere.
    pub(super) fn awaits_unreported_host(&self) -> bool {
        self.replica.hosts.iter().any(|(host, record)| {
            let is_foreign = self.membership.foreign.contains_key(host);
            *record.state() == HostState::DaemonLost && record.boot_id.is_empty() && !is_foreign
        })
    }

    /// Stores the hosts that were shut down cleanly. A host that shuts down cannot see the others follow, and assumes that they do.
    pub(crate) fn step_clean_hosts(&mut self) {
        let me = self.me().host;
        let is_member =
            self.replica.hosts.get(&me).is_some_and(|record| *record.state() == HostState::Member);
        if self.membership.phase != Phase::Synchronised || !self.replica.startup_complete || !is_member {
            return;
        }
        let is_leaving = self.drain_age_ms(me).is_some() || self.is_cluster_shutdown();
        let clean = self.replica.hosts.iter().filter(|(host, record)| match *record.state() {
            HostState::Down { proof } => proof.is_none(),
            HostState::Member => is_leaving && **host != me,
            HostState::Unseen => self.storage.clean_hosts().contains(host),
            _ => false,
        });
        let clean: BTreeSet<HostId> = clean.map(|(host, _)| *host).collect();
        self.storage.keep_clean_hosts(clean, self.replica.cib());
    }

    /// Whether a host is missing that was shut down cleanly, and would be fenced when the wait ends.
    fn awaits_clean_host(&self) -> bool {
        let would_fence = self.fencing_enabled() && self.replica.properties().startup_fencing;
        if !would_fence || self.replica.startup_complete || self.local.was_startup_complete() {
            return false;
        }
        let mut records = self.storage.clean_hosts().iter().filter_map(|host| self.replica.hosts.get(host));
        records.any(|record| !matches!(record.state(), HostState::Member | HostState::Down { .. }))
    }

    /// Names the hosts that a starting cluster waits for.
    pub(crate) fn startup_wait(&self) -> Option<String> {
        let missing = self
            .replica
            .hosts
            .values()
            .filter(|record| *record.state() == HostState::Unseen && !self.replica.startup_complete);
        let names: Vec<&str> = missing.map(|record| record.uname.as_str()).collect();
        let (first, limit) = (names.first()?, readable(self.startup_wait_ms()));
        let wait = format!("{} to boot, at most {limit}", names.join(" and "));
        Some(match self.awaits_clean_host() {
            false => wait,
            true => format!(
                "{wait} ({BOOT_TIMEOUT}), and then for its fencing. To fence {first} now, run `hafen fence now {first}`"
            ),
        })
    }
}
