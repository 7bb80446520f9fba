//! The health of the hosts' storage and bridges.
//!
//! Each member multicasts the results of its probes. The reports are not replicated state: every member keeps the last one of each
//! other, and evaluates the policy of `hafen-health` on them. The coordinator adds the resulting directives to its plans, and
//! fences. A node whose shell passes no samples does none of this.

mod acting;
mod queued;
#[cfg(feature = "mutants")]
mod sabotage;
mod situation;
mod trials;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hafen_health::guest::{self, GuestFault, GuestReport};
use hafen_health::{
    Decision, Directive, FIRST_RESULTS_MS, HealthReport, HealthStatus, Inventory, Policy, SAMPLES_EVERY_MS,
    STORAGE_TRUSTED_AFTER_MS, Samples, Tracker, URGENT_REPORT_EVERY_MS,
};
use hafen_operation_name::OperationName;
use hafen_protocol::message::OperationResult;
use hafen_protocol::{HostId, MemberId, Message, ViewId};
use hafen_site_config::InventoryReader;

use crate::events;
use crate::membership::Phase;
use crate::node::Node;
use trials::TrialResults;

/// Samples arrive about once a second, so a report is due this much before its interval is over.
const EARLY_MS: u64 = 500;

/// This member's record of another daemon's run. Times are on the monotonic clock.
#[derive(Debug)]
struct Peer {
    first_seen_ms: u64,
    /// The last report, and when it arrived.
    report: Option<(HealthReport, u64)>,
}

#[derive(Debug, Default)]
pub(crate) struct Health {
    /// Whether the shell passes samples.
    is_enabled: bool,
    reader: InventoryReader,
    inventory: Arc<Inventory>,
    /// The digest of the configuration that `inventory` is from.
    digest: String,
    half_has_quorum: bool,

    tracker: Tracker,
    /// This host's report for the last samples.
    own: HealthReport,
    /// When `own` was made.
    sampled_ms: u64,
    /// The last report that was sent, with its view and time.
    sent: Option<(ViewId, HealthReport, u64)>,
    /// The members of the last view in which this member was synchronised, with itself.
    peers: BTreeMap<MemberId, Peer>,
    /// The last time at which each host was being fenced.
    fenced_ms: BTreeMap<HostId, u64>,
    /// The storage that each host could not read when it left, and the last time at which it was away. Its next daemon knows neither.
    left_without: BTreeMap<HostId, (BTreeSet<String>, u64)>,

    policy: Policy,
    decision: Decision,
    /// The directives for which the last plan was made or requested, sorted.
    planned: Vec<Directive>,
    /// Whether the plan in the making is a trial without the corrections that restrict running resources.
    is_baseline: bool,
    /// Whether a sample or a report has arrived since `decision` was made.
    is_outdated: bool,
    trials: TrialResults,
    /// The transition keys of the excused failures that this member has cleared.
    cleared: BTreeSet<String>,
}

impl Node {
    /// Returns what this host must probe. It is a new `Arc` only if the content has changed.
    pub fn health_inventory(&self) -> &Arc<Inventory> {
        &self.health.inventory
    }

    /// Returns the state of this host's storage and bridges, as of its last samples.
    pub fn own_health(&self) -> &HealthReport {
        &self.health.own
    }

    /// Whether this host cannot read some storage of a VM, or could not a moment ago.
    pub fn has_storage_trouble(&self, vm: &str) -> bool {
        let mut storage = self.health.inventory.storage_of(vm).into_iter().flatten();
        storage.any(|name| self.health.own.storage.get(name).is_some_and(|reading| reading.is_troubled))
    }

    /// Whether some storage does not answer a member. A program that touched it there could not be ended.
    pub fn has_silent_storage(&self) -> bool {
        let others = self.health.peers.values().filter_map(|peer| Some(&peer.report.as_ref()?.0));
        let mut readings = others.chain([&self.health.own]).flat_map(|report| report.storage.values());
        readings.any(|reading| reading.state == hafen_health::StorageState::Silent)
    }

    /// Returns for how long the guest of a VM had been dead when its monitor failed. One that fails its check may have lived on.
    pub(super) fn guest_dead_for_ms(&self, result: &OperationResult) -> Option<u64> {
        let order = &result.order;
        if order.task != OperationName::Monitor
            || order.interval_ms == 0
            || (result.rc, result.op_status) == (0, 0)
        {
            return None;
        }
        let text = self.replica.hosts.get(&order.host)?.status.attributes.get(guest::ATTRIBUTE)?;
        let report: GuestReport = serde_json::from_str(text).ok()?;
        let trouble =
            report.troubles.get(&order.resource).filter(|one| one.fault != GuestFault::CheckFailed)?;
        result.ended_wall_ms.checked_sub(trouble.since_seconds.saturating_mul(1000))
    }

    /// Whether the daemons of all members probe.
    pub fn all_have_health(&self) -> bool {
        self.health.is_enabled && self.membership.hellos.values().all(|hello| hello.health)
    }

    pub(crate) fn has_health(&self) -> bool {
        self.health.is_enabled
    }

    /// Returns the last value of `Input::HalfHasQuorum`.
    pub fn half_has_quorum(&self) -> bool {
        self.health.half_has_quorum
    }

    pub(super) fn set_half_has_quorum(&mut self, half_has_quorum: bool) {
        self.health.half_has_quorum = half_has_quorum;
    }

    /// Turns the results of the probes into this host's report, and logs what has changed.
    pub(super) fn health_sampled(&mut self, samples: &Samples) {
        self.health.is_enabled = true;
        self.read_inventory();
        let (me, health) = (self.me(), &mut self.health);
        let others = health.peers.iter().filter(|(member, _)| **member != me);
        let others: Vec<&HealthReport> =
            others.filter_map(|(_, peer)| Some(&peer.report.as_ref()?.0)).collect();
        let mut report = health.tracker.report(&health.inventory, samples, &others, self.now.monotonic_ms);
        report.half_has_quorum = health.half_has_quorum;
        let changes = events::health_changes(&self.identity.uname, &health.own, &report);
        (health.own, health.sampled_ms, health.is_outdated) = (report, self.now.monotonic_ms, true);
        for event in changes {
            self.log(event);
        }
    }

    pub(super) fn health_delivered(&mut self, from: MemberId, report: HealthReport) {
        let now_ms = self.now.monotonic_ms;
        let is_awaited = self.is_coordinator() && self.health.decision.is_about_to_move();
        let peer = self.health.peers.entry(from).or_insert(Peer { first_seen_ms: now_ms, report: None });
        // Other changes of durations can wait for the next samples, which come within a second.
        self.health.is_outdated |=
            is_awaited || peer.report.as_ref().is_none_or(|(last, _)| !last.has_same_states(&report));
        let earlier = peer.report.take().map(|(last, _)| last).unwrap_or_default();
        // Alerts and incidents need these events on the other hosts too, since the sender may be fenced for them.
        let sender = self.replica.hosts.get(&from.host).filter(|record| record.uname != self.identity.uname);
        let changes = sender.map(|record| events::health_changes(&record.uname, &earlier, &report));
        peer.report = Some((report, now_ms));
        changes.into_iter().flatten().for_each(|event| _ = self.log(event));
    }

    fn read_inventory(&mut self) {
        if self.health.digest == self.replica.digest() {
            return;
        }
        self.replica.digest().clone_into(&mut self.health.digest);
        self.health.trials = TrialResults::default();
        let inventory = self.health.reader.read(self.replica.cib());
        if *self.health.inventory != inventory {
            self.health.inventory = Arc::new(inventory);
            // The configuration that was stored here may have lacked VMs that the cluster has.
            if self.health.sent.is_none() {
                self.health.tracker.restart_wait();
                self.health.own.is_starting = true;
            }
        }
    }

    /// Sends this host's report, and evaluates the policy if anything has arrived.
    pub(super) fn step_health(&mut self) {
        if !self.health.is_enabled {
            return;
        }
        self.read_inventory();
        if self.membership.phase != Phase::Synchronised {
            return;
        }
        self.remember_lost_storage();
        let (hellos, now_ms) = (&self.membership.hellos, self.now.monotonic_ms);
        self.health.peers.retain(|member, _| hellos.contains_key(member));
        for member in hellos.keys() {
            self.health.peers.entry(*member).or_insert(Peer { first_seen_ms: now_ms, report: None });
        }
        self.health.fenced_ms.retain(|host, _| self.replica.hosts.contains_key(host));
        let fencings = self.replica.fencings.values().filter(|start| start.action != "on");
        self.health.fenced_ms.extend(fencings.map(|start| (start.target, now_ms)));
        self.send_health();
        self.remember_queued_writes();
        if std::mem::take(&mut self.health.is_outdated) {
            self.act_on_health();
        }
    }

    /// Keeps the storage faults of the members that have left, until their hosts have been back for some minutes.
    fn remember_lost_storage(&mut self) {
        let (hellos, now_ms) = (&self.membership.hellos, self.now.monotonic_ms);
        for (member, peer) in self.health.peers.iter().filter(|(member, _)| !hellos.contains_key(*member)) {
            let readings = peer.report.iter().flat_map(|(report, _)| &report.storage);
            for (name, _) in readings.filter(|(_, reading)| reading.state.is_fault()) {
                let (lost, away_ms) = self.health.left_without.entry(member.host).or_default();
                lost.insert(name.clone());
                *away_ms = now_ms;
            }
        }
        self.health.left_without.retain(|host, (_, away_ms)| {
            if !hellos.keys().any(|member| member.host == *host) {
                *away_ms = now_ms;
            }
            self.replica.hosts.contains_key(host) && now_ms < *away_ms + STORAGE_TRUSTED_AFTER_MS
        });
    }

    /// Multicasts the report if it has changed or the view is new, and regularly while a fault affects a VM.
    fn send_health(&mut self) {
        let (health, now_ms) = (&self.health, self.now.monotonic_ms);
        let Some(view) = self.membership.view.as_ref().map(|view| view.id()) else { return };
        let is_due = match &health.sent {
            Some((sent_in, sent, at_ms)) if *sent_in == view => {
                let every_ms = if health.decision.is_about_to_move() {
                    SAMPLES_EVERY_MS
                } else {
                    URGENT_REPORT_EVERY_MS
                };
                let is_old = || now_ms + EARLY_MS >= at_ms + every_ms;
                health.sampled_ms == now_ms
                    && (!sent.has_same_states(&health.own) || health.decision.is_urgent() && is_old())
            }
            // The others would take an old report for evidence about the present.
            _ => now_ms <= health.sampled_ms + URGENT_REPORT_EVERY_MS,
        };
        if !is_due {
            return;
        }
        let report = health.own.clone();
        let health = Some(Box::new(report.clone()));
        if self.multicast(&Message::GoWithout { members: BTreeSet::new(), tasks: None, health }) {
            self.health.sent = Some((view, report, now_ms));
        }
    }

    /// Returns the time until which plans wait for the first results of a member, on the monotonic clock. They would otherwise
    /// start a VM where its storage is dead. The recovery of a lost host does not wait, and neither do stops without quorum.
    pub(crate) fn first_results_due(&self) -> Option<u64> {
        let has_storage = || self.health.inventory.vms.values().any(|vm| !vm.storage.is_empty());
        let is_starting = |peer: &&Peer| peer.report.as_ref().is_none_or(|(report, _)| report.is_starting);
        let due_ms =
            self.health.peers.values().filter(is_starting).map(|peer| peer.first_seen_ms + FIRST_RESULTS_MS);
        due_ms.max().filter(|due_ms| {
            *due_ms > self.now.monotonic_ms
                && self.all_have_health()
                && self.quorate()
                && self.replica.lost_hosts().next().is_none()
                && has_storage()
        })
    }

    /// Returns the faults of all hosts. While a new view forms, they are those of the last one.
    pub(super) fn health_status(&self) -> HealthStatus {
        let inventory = &self.health.inventory;
        if self.membership.phase == Phase::Detached
            || self.health.peers.is_empty()
            || inventory.storage.len() + inventory.bridges.len() == 0
        {
            return HealthStatus::default();
        }
        let reporting = self.health.peers.iter().filter(|(_, peer)| peer.report.is_some());
        HealthStatus {
            hosts: reporting.map(|(member, _)| self.replica.uname(member.host)).collect(),
            storage: inventory.storage.keys().cloned().collect(),
            bridges: inventory.bridges.keys().cloned().collect(),
            ..self.health.decision.status.clone()
        }
    }
}
