//! The age of drains and failed migrations, on this member's monotonic clock.
//!
//! Their records carry the wall clock of another host. If that decided, a step of either clock would end a drain early, and stop
//! VMs that could migrate. A daemon that restarts counts from its start.

use std::collections::BTreeMap;

use hafen_protocol::HostId;
use hafen_protocol::handover::BrokenMigration;

use super::Node;
use crate::membership::Phase;
use crate::replica::HostRecord;

/// When this member first saw each, in milliseconds.
#[derive(Debug, Default)]
pub(super) struct Stopwatches {
    drains: BTreeMap<HostId, u64>,
    /// By transition key.
    failed_migrations: BTreeMap<String, u64>,
}

fn is_draining(record: &HostRecord) -> bool {
    record
        .status
        .attributes
        .get("shutdown")
        .is_some_and(|since| since.parse::<u64>().is_ok_and(|since| since > 0))
}

/// Starts a stopwatch for each new key, and drops those of keys that are gone.
fn follow<'a, K: Ord + Clone + 'a>(
    watches: &mut BTreeMap<K, u64>,
    keys: impl Iterator<Item = &'a K>,
    now_ms: u64,
) {
    let keys: Vec<&K> = keys.collect();
    if keys.len() != watches.len() || !keys.iter().all(|key| watches.contains_key(key)) {
        *watches =
            keys.into_iter().map(|key| (key.clone(), watches.get(key).copied().unwrap_or(now_ms))).collect();
    }
}

impl Node {
    pub(super) fn step_stopwatches(&mut self) {
        if self.membership.phase != Phase::Synchronised {
            return;
        }
        let draining = self.replica.hosts.iter().filter(|(_, record)| is_draining(record));
        follow(&mut self.stopwatches.drains, draining.map(|(host, _)| host), self.now.monotonic_ms);
        let failed = self.replica.broken_migrations().map(|(_, broken)| &broken.failure.order.transition_key);
        follow(&mut self.stopwatches.failed_migrations, failed, self.now.monotonic_ms);
    }

    /// How long a host has been shutting down, if it is.
    pub(super) fn drain_age_ms(&self, host: HostId) -> Option<u64> {
        self.stopwatches.drains.get(&host).map(|since_ms| self.now.monotonic_ms.saturating_sub(*since_ms))
    }

    pub(super) fn migration_failure_age_ms(&self, broken: &BrokenMigration) -> u64 {
        let since_ms = self.stopwatches.failed_migrations.get(&broken.failure.order.transition_key);
        since_ms.map_or(0, |since_ms| self.now.monotonic_ms.saturating_sub(*since_ms))
    }
}
