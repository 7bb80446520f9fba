//! The age of replicated records, on this member's monotonic clock.
//!
//! Records carry the wall clock of the host that made them. If that decided, a step of either clock would end a drain early, keep a
//! failed resource down, or let an old fencing prove a new failure. So each member notes when it first sees a record.
//!
//! After a daemon's restart, drains and failed migrations count from its start. Failures and fencings can be days old, so their age is
//! read from the wall clock once, when they arrive with a view.

use std::collections::BTreeMap;
use std::ops::Bound;

use hafen_api::ProofLevel;
use hafen_cib::Cib;
use hafen_protocol::handover::BrokenMigration;
use hafen_protocol::message::{FenceReason, FenceStart, HostStatus};
use hafen_protocol::{HostId, ViewId};
use hafen_scheduler::FAILED_AT;

use crate::membership::Phase;
use crate::node::Node;
use crate::replica::{HostRecord, HostState, RemoteState, Replica};
use crate::status_xml;

/// The scheduler gets a failure's recorded time if that is this close to the true one, in seconds.
const CLOCK_TOLERANCE_S: u64 = 10;

/// Identifies a record: its host or remote node, and its wall clock time in milliseconds.
type Timestamp = (HostId, u64);

#[derive(Debug, Clone, Copy)]
struct Stopwatch {
    seen_ms: u64,
    /// The record's age when it was first seen.
    age_ms: u64,
}

/// The times at which this member first saw each record, in milliseconds on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Stopwatches {
    drains: BTreeMap<HostId, u64>,
    /// By transition key.
    failed_migrations: BTreeMap<String, u64>,
    timestamps: BTreeMap<Timestamp, Stopwatch>,
    /// The view and the position at which `timestamps` was updated.
    updated: Option<(ViewId, u64)>,
    /// The ID and the start time of each host's pending fencing.
    fencings: BTreeMap<HostId, (String, u64)>,
    /// The beginning of each host's latest successful fencing.
    proofs: BTreeMap<HostId, u64>,
}

impl Stopwatches {
    pub(crate) fn fencing_began(&mut self, start: &FenceStart, now_ms: u64) {
        self.fencings.insert(start.target, (start.id.clone(), now_ms));
    }

    pub(crate) fn fencing_ended(&mut self, start: &FenceStart, is_proof: bool) {
        let began = self.fencings.remove(&start.target).filter(|(id, _)| is_proof && *id == start.id);
        self.proofs.extend(began.map(|(_, began_ms)| (start.target, began_ms)));
    }
}

fn is_draining(record: &HostRecord) -> bool {
    record
        .status
        .attributes
        .get("shutdown")
        .is_some_and(|since| since.parse::<u64>().is_ok_and(|since| since > 0))
}

/// Starts a stopwatch for each new key, and drops those of keys that are gone.
fn follow<'a, K: Ord + Clone + 'a, V: Copy>(
    watches: &mut BTreeMap<K, V>,
    keys: impl Iterator<Item = &'a K>,
    start: impl Fn(&K) -> V,
) {
    let keys: Vec<&K> = keys.collect();
    if keys.len() != watches.len() || !keys.iter().all(|key| watches.contains_key(key)) {
        let watch = |key: &K| (key.clone(), watches.get(key).copied().unwrap_or_else(|| start(key)));
        *watches = keys.into_iter().map(watch).collect();
    }
}

/// The last failure of each operation (`RESOURCE#TASK_MS`), in seconds since the Unix epoch.
fn last_failures(status: &HostStatus) -> impl Iterator<Item = (&str, u64)> {
    const PREFIX: &str = "last-failure-";
    let attributes = status.attributes.range::<str, _>((Bound::Included(PREFIX), Bound::Unbounded));
    let failures = attributes.map_while(|(name, value)| Some((name.strip_prefix(PREFIX)?, value)));
    failures.filter_map(|(operation, value)| Some((operation, value.parse().ok()?)))
}

/// The times from which `failure-timeout`, reconnect pauses and the limit of fencings for failed stops count.
fn timestamps(replica: &Replica) -> Vec<Timestamp> {
    let failures = replica
        .node_entries()
        .flat_map(|site| last_failures(site.status).map(move |(_, at)| (site.id, at.saturating_mul(1000))));
    let fencings = replica.fence_history.iter().map(|entry| &entry.start);
    let fencings = fencings.filter(|start| matches!(start.reason, Some(FenceReason::FailedStop(_))));
    let remotes = replica.properties().remotes.iter().filter(|(_, one)| one.connection.reconnect_ms > 0);
    let fenced_remotes = remotes.filter_map(|(name, _)| match replica.remote_state(name) {
        RemoteState::Empty(Some(_), wall_ms) => Some((HostId::of_remote(name), wall_ms)),
        _ => None,
    });
    let mut all: Vec<Timestamp> =
        failures.chain(fencings.map(|start| (start.target, start.wall_ms))).chain(fenced_remotes).collect();
    all.sort_unstable();
    all.dedup();
    all
}

impl Node {
    pub(crate) fn step_stopwatches(&mut self) {
        let view = self.membership.view.as_ref().filter(|_| self.membership.phase == Phase::Synchronised);
        let Some(view) = view.map(|view| view.id()) else { return };
        let (watches, now) = (&mut self.stopwatches, self.now);
        let draining = self.replica.hosts.iter().filter(|(_, record)| is_draining(record));
        follow(&mut watches.drains, draining.map(|(host, _)| host), |_| now.monotonic_ms);
        let failed = self.replica.broken_migrations().map(|(_, broken)| &broken.failure.order.transition_key);
        follow(&mut watches.failed_migrations, failed, |_| now.monotonic_ms);
        let previous = watches.updated.replace((view, self.membership.position));
        if previous != watches.updated {
            let is_new = previous.is_some_and(|(previous, _)| previous == view);
            follow(&mut watches.timestamps, timestamps(&self.replica).iter(), |(_, wall_ms)| Stopwatch {
                seen_ms: now.monotonic_ms,
                age_ms: if is_new { 0 } else { now.wall_ms.saturating_sub(*wall_ms) },
            });
        }
    }

    /// How long a host has been shutting down, if it is.
    pub(crate) fn drain_age_ms(&self, host: HostId) -> Option<u64> {
        self.stopwatches.drains.get(&host).map(|since_ms| self.now.monotonic_ms.saturating_sub(*since_ms))
    }

    pub(crate) fn migration_failure_age_ms(&self, broken: &BrokenMigration) -> u64 {
        let since_ms = self.stopwatches.failed_migrations.get(&broken.failure.order.transition_key);
        since_ms.map_or(0, |since_ms| self.now.monotonic_ms.saturating_sub(*since_ms))
    }

    /// The age of a failure on a host or remote node, or of its fencing, which was recorded at `wall_ms`.
    pub(crate) fn age_ms(&self, site: HostId, wall_ms: u64) -> u64 {
        match self.stopwatches.timestamps.get(&(site, wall_ms)) {
            Some(watch) => watch.age_ms.saturating_add(self.now.monotonic_ms.saturating_sub(watch.seen_ms)),
            None => self.now.wall_ms.abs_diff(wall_ms),
        }
    }

    /// Returns the time since a host's last successful fencing began, or 0 while the host is proven off. Nothing that ran there
    /// before that time has survived.
    pub(crate) fn fenced_ms_ago(&self, host: HostId) -> Option<u64> {
        match *self.replica.hosts.get(&host)?.state() {
            HostState::Down { proof: Some(proof) } if proof > ProofLevel::None => Some(0),
            _ => self.stopwatches.proofs.get(&host).map(|at_ms| self.now.monotonic_ms.saturating_sub(*at_ms)),
        }
    }

    /// Gives the scheduler the true times of a resource's failures, where a recorded one is wrong by this member's clock.
    pub(crate) fn correct_failure_times(&self, cib: &mut Cib) {
        for site in self.replica.node_entries() {
            let true_time = |at: u64| {
                self.now.wall_ms.saturating_sub(self.age_ms(site.id, at.saturating_mul(1000))) / 1000
            };
            let is_wrong = |(_, at): (&str, u64)| true_time(at).abs_diff(at) > CLOCK_TOLERANCE_S;
            if !last_failures(site.status).any(is_wrong) {
                continue;
            }
            let state = cib.node_states().find(|state| state.attribute("uname") == Some(site.name));
            let Some(state) = state.map(|state| state.node()) else { continue };
            for (operation, at) in last_failures(site.status) {
                let (name, value) = (format!("{FAILED_AT}{operation}"), true_time(at).to_string());
                status_xml::set_attribute(cib.document_mut(), state, &name, Some(&value));
            }
        }
    }
}
