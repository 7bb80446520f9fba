//! Tracks the resources that a migration may have brought to a host.
//!
//! A migration needs only the target's hypervisor, so a VM can arrive after the target was probed, fenced or left by its daemon.
//! The resource therefore counts as running there until the target is probed after the migration's end. Otherwise it could be
//! started elsewhere while it runs on the target.

use std::collections::BTreeMap;

use hafen_api::ProofLevel;
use hafen_operation_name::OperationName;
use hafen_ownership::{Claim, Role};
use hafen_protocol::message::{Execute, HostStatus, OperationRecord, OperationResult};
use hafen_protocol::{HostId, handover};
use serde::{Deserialize, Serialize};

use super::{HostEvent, HostRecord, HostState, Replica};
use crate::history;

/// A resource that may have migrated to a host. The host itself may have lost that record in a restart of its daemon.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    /// The order to the migration's source.
    pub order: Execute,
    /// The boot ID of the target.
    pub boot_id: String,
    /// The target's recorded operations on the resource. If they differ later, the target has learned the migration's outcome.
    pub operations: BTreeMap<String, OperationRecord>,
}

/// By host and resource.
pub type Arrivals = BTreeMap<HostId, BTreeMap<String, Arrival>>;

/// Whether a migration resumes its VM without the cluster. Hafen's own agents leave an arriving VM paused.
fn runs_at_once(order: &Execute) -> bool {
    !handover::is_kept_by(order.provider.as_deref(), &order.agent)
}

impl HostRecord {
    /// Whether a migration to this host has ended, and the host has not been probed since.
    pub(super) fn has_ended_arrival(&self) -> bool {
        self.status.arriving.keys().any(|resource| !self.status.open_migrations.contains_key(resource))
    }

    /// Returns a resource that may have migrated to this host while it was down, and would run there with no watchdog armed.
    pub(crate) fn unguarded_arrival(&self) -> Option<&str> {
        // A release without the ledger does not set `was_down`. But every release erases the status of a host that is down.
        let is_erased = self.status.results_through == 0 && self.status.resources.is_empty();
        let was_down = self.status.was_down || is_erased;
        let order = self.status.arriving.values().find(|order| runs_at_once(order)).filter(|_| was_down)?;
        Some(&order.resource)
    }
}

impl Replica {
    /// Returns the result with later times, if its host's clock dates it before its own order or an earlier record of a
    /// migration.
    ///
    /// The scheduler compares a migration's records from different hosts by their times. Clock skew would make it restart a
    /// healthy resource repeatedly, or treat each failure as expired.
    pub(crate) fn after_earlier_records(&self, result: &OperationResult) -> Option<OperationResult> {
        let is_migration =
            |task: &OperationName| matches!(task, OperationName::MigrateTo | OperationName::MigrateFrom);
        let histories =
            self.node_entries().filter_map(|entry| entry.status.resources.get(&result.order.resource));
        let records = histories.flat_map(|history| history.operations.values());
        let compared =
            records.filter(|record| is_migration(&record.task) || is_migration(&result.order.task));
        let ended = result.ended_wall_ms / 1000;
        let latest = compared.map(|record| record.last_rc_change).max().filter(|at| *at > ended);
        let earliest = latest.map_or(0, |at| at + 1).max(result.order.ordered_at);
        let shift_ms = (earliest > ended).then(|| earliest * 1000 - result.ended_wall_ms)?;
        let (started_wall_ms, ended_wall_ms) =
            (result.started_wall_ms + shift_ms, result.ended_wall_ms + shift_ms);
        Some(OperationResult { started_wall_ms, ended_wall_ms, ..result.clone() })
    }

    /// Returns the target host of a `migrate_to`, or `None` for other orders.
    pub(crate) fn target_of(&self, order: &Execute) -> Option<HostId> {
        let (_, target) = history::migration_of(order).filter(|_| order.task == OperationName::MigrateTo)?;
        self.host_by_name(&target)
    }

    /// Returns the migrations from a host that are pending, or broken and not yet recovered.
    pub(crate) fn migrations_from(&self, source: HostId) -> Vec<Execute> {
        let histories =
            self.hosts.get(&source).into_iter().flat_map(|record| record.status.resources.values());
        let orders = histories.flat_map(|history| history.pending.values());
        let open = self.broken_migrations().filter(|(host, broken)| *host == source && broken.next.is_some());
        let open = open.map(|(_, broken)| &broken.failure.order);
        orders.filter(|order| order.task == OperationName::MigrateTo).chain(open).cloned().collect()
    }

    /// Records that a migration has ended, or its source is off. The target's earlier probes are void, since the resource may
    /// have arrived after them.
    pub(crate) fn migration_ended(&mut self, order: &Execute) {
        let Some(record) = self.target_of(order).and_then(|target| self.hosts.get_mut(&target)) else {
            return;
        };
        record.status.open_migrations.retain(|_, other| other.transition_key != order.transition_key);
        if !matches!(record.state(), HostState::Down { .. }) {
            history::record_arriving(&mut record.status, order);
        }
    }

    /// Whether a migration may still be running: its source is lost, or has no result for it yet.
    fn may_be_running(&self, order: &Execute) -> bool {
        let Some(source) = self.hosts.get(&order.host) else { return false };
        let is_it = |other: &Execute| other.transition_key == order.transition_key;
        let history = source.status.resources.get(&order.resource);
        match *source.state() {
            HostState::Down { .. } => false,
            HostState::Member | HostState::Joining => {
                history.is_some_and(|one| one.pending.values().any(is_it))
            }
            HostState::DaemonLost | HostState::Unclean { .. } | HostState::Unseen => {
                !source.status.broken_migrations.values().any(|broken| is_it(&broken.failure.order))
            }
        }
    }

    /// Whether a migration may still bring a running VM to a host. While its source is lost, a probe can clear the host's claim.
    pub(crate) fn may_get_running_vm(&self, host: HostId) -> bool {
        let mut open = self.hosts.get(&host).into_iter().flat_map(|one| one.status.open_migrations.values());
        open.any(|order| runs_at_once(order) && self.may_be_running(order))
    }

    /// Records that a host runs nothing. It keeps the migrations to it that may still be running: they need its hypervisor, and not its daemon.
    pub(crate) fn mark_down(&mut self, host: HostId, proof: Option<ProofLevel>) {
        let Some(record) = self.hosts.get_mut(&host) else { return };
        record.apply(HostEvent::Off { proof });
        let mut open = std::mem::take(&mut record.status).open_migrations;
        open.retain(|_, order| self.may_be_running(order));
        self.hosts.entry(host).and_modify(|record| record.status.open_migrations = open);
        debug_assert!(self.hosts[&host].status.claims.is_empty(), "a host that is off has no claim");
    }

    /// Records on each target the migrations that are open in their source's record. The target may have rebooted since, or
    /// missed the order.
    pub(crate) fn note_open_migrations(&mut self) {
        let open: Vec<Execute> = self.hosts.keys().flat_map(|source| self.migrations_from(*source)).collect();
        for order in open {
            let may_be_running = self.may_be_running(&order);
            let record = self.target_of(&order).and_then(|target| self.hosts.get_mut(&target));
            if let Some(record) =
                record.filter(|one| may_be_running || !matches!(one.state(), HostState::Down { .. }))
            {
                record.status.open_migrations.entry(order.resource.clone()).or_insert(order);
            }
        }
    }

    /// Ends the migrations whose source has recorded their end in another partition, or is off. No result will come for them, and the
    /// VM may have arrived after its target was probed, was fenced or has left. While a source is lost, its migration may still go on.
    pub(crate) fn end_unreported_migrations(&mut self) {
        let may_go_on = |order: &Execute| match self.hosts.get(&order.host).map(|source| source.state()) {
            None | Some(HostState::Down { .. }) => false,
            Some(HostState::Member | HostState::Joining) => {
                self.migrations_from(order.host).iter().any(|one| one.transition_key == order.transition_key)
            }
            Some(HostState::DaemonLost | HostState::Unclean { .. } | HostState::Unseen) => true,
        };
        let mut ended = Vec::new();
        for (&target, record) in &self.hosts {
            let open = record.status.open_migrations.values();
            ended.extend(open.filter(|order| !may_go_on(order)).map(|order| (target, order.clone())));
        }
        for (target, order) in ended {
            let Some(record) = self.hosts.get_mut(&target) else { continue };
            record.status.open_migrations.remove(&order.resource);
            record.status.was_down |= record.apply(HostEvent::UnreportedArrival);
            if matches!(record.state(), HostState::Down { .. }) {
                continue;
            }
            let status = &mut record.status;
            let is_known_to_run = status.claims.claim(&order.resource, Role::Started) == Claim::Held
                && !status.claims.is_busy(&order.resource);
            if !is_known_to_run {
                history::record_arriving(status, &order);
            }
        }
    }

    pub(super) fn arrivals(&self, wanted: impl Fn(&HostId) -> bool) -> Arrivals {
        let mut arrivals = Arrivals::new();
        for (&host, record) in self.hosts.iter().filter(|(host, _)| wanted(host)) {
            for (resource, order) in &record.status.arriving {
                let arrival = Arrival {
                    order: order.clone(),
                    boot_id: record.boot_id.clone(),
                    operations: operations_of(&record.status, resource),
                };
                arrivals.entry(host).or_default().insert(resource.clone(), arrival);
            }
        }
        arrivals
    }

    /// Adds the arrivals that other members know of to the hosts' own reports. An arrival is dropped if its target has rebooted,
    /// or has learned the outcome since.
    pub(super) fn carry_arrivals(&mut self, arrivals: Arrivals) {
        for (host, arrivals) in arrivals {
            let Some(record) = self.hosts.get_mut(&host) else { continue };
            for (resource, arrival) in arrivals {
                let undecided = operations_of(&record.status, &resource) == arrival.operations;
                if undecided
                    && record.boot_id == arrival.boot_id
                    && !record.status.arriving.contains_key(&resource)
                {
                    history::record_arriving(&mut record.status, &arrival.order);
                }
            }
        }
    }
}

/// Returns the recorded one-time operations of a resource on a host.
fn operations_of(status: &HostStatus, resource: &str) -> BTreeMap<String, OperationRecord> {
    let operations = status.resources.get(resource).into_iter().flat_map(|history| &history.operations);
    let once = operations.filter(|(_, record)| record.interval_ms == 0);
    once.map(|(id, record)| (id.clone(), record.clone())).collect()
}
