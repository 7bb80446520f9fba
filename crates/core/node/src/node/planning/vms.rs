//! Additions to Pacemaker's rules for VMs: definitions, start order, drains, and the shutdown of all hosts.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Cib, Element};
use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::handover::is_kept_by;
use hafen_protocol::message::Execute;
use hafen_scheduler::{ActionKind, Plan, SHUTDOWN_ALL, SHUTDOWN_STOP_LIMIT, score};
use hafen_vm_config::{DEFINITION, SHUTDOWN_LIMIT, virtual_machine};

use super::handovers::planned_target;
use super::in_flight::Operation;
use crate::driver::Pacing;
use crate::node::Node;
use crate::replica::{HostRecord, HostState};
use crate::{events, history};

/// The meta attribute of a stop that gives the reason why the VM is not migrated.
const DRAIN_REASON: &str = "drain_reason";
/// The last migration of a drain gets at least this long, in milliseconds.
const LAST_MIGRATION_MS: u64 = 30_000;
/// Default limit of a host's concurrent VM migrations in each direction. They share one link, so with more of them each one would
/// copy memory more slowly than its guest changes it.
const VM_MIGRATION_LIMIT: usize = 2;

/// Returns, for each resource that a plan migrates, the resources that a colocation of `-INFINITY` keeps apart from it.
fn kept_apart(cib: &Cib, plan: &Plan) -> BTreeMap<String, BTreeSet<String>> {
    let migrating = plan.actions.iter().filter_map(|action| match &action.kind {
        ActionKind::Resource { resource, task, .. } if *task == OperationName::MigrateTo => {
            Some(resource.id.as_str())
        }
        _ => None,
    });
    let (migrating, mut apart): (BTreeSet<&str>, BTreeMap<String, BTreeSet<String>>) =
        (migrating.collect(), BTreeMap::new());
    let colocations = cib
        .constraints()
        .into_iter()
        .filter(|_| !migrating.is_empty())
        .flat_map(|all| all.children_named("rsc_colocation"));
    for colocation in
        colocations.filter(|one| one.attribute("score").and_then(score::parse) == Some(-score::INFINITY))
    {
        let in_sets =
            colocation.descendants().filter(|one| one.name() == "resource_ref").filter_map(Element::id);
        let named: Vec<&str> =
            ["rsc", "with-rsc"].iter().filter_map(|name| colocation.attribute(name)).chain(in_sets).collect();
        for vm in named.iter().filter(|id| migrating.contains(*id)) {
            apart
                .entry((*vm).to_owned())
                .or_default()
                .extend(named.iter().filter(|id| *id != vm).map(|id| (*id).to_owned()));
        }
    }
    apart
}

impl Node {
    fn present_hosts(&self) -> impl Iterator<Item = &HostRecord> {
        self.replica.hosts.values().filter(|record| *record.state() == HostState::Member)
    }

    pub(super) fn is_cluster_shutdown(&self) -> bool {
        self.present_hosts().any(|record| record.status.attributes.contains_key(SHUTDOWN_ALL))
    }

    /// Returns the action that `hafen shutdown --all` requests of this host, once nothing is left to stop anywhere. Until then
    /// the other hosts need its vote.
    pub fn shutdown_due(&self) -> Option<&str> {
        let requested_action =
            self.replica.hosts.get(&self.me().host)?.status.attributes.get(SHUTDOWN_ALL)?;
        let is_idle = self.present_hosts().all(|record| !record.status.claims.may_run_something());
        (is_idle || self.is_settled()).then_some(requested_action)
    }

    pub(super) fn pacing(&self, plan: &Plan, operations: &[Operation]) -> Pacing {
        let cib = self.replica.cib();
        let priority =
            |id: &str| cib.resource(id).and_then(|one| one.meta("priority")).and_then(score::parse);
        let planned = plan.actions.iter().filter_map(|action| match &action.kind {
            ActionKind::Resource { resource, task, .. } if *task != OperationName::Monitor => {
                Some(&resource.id)
            }
            _ => None,
        });
        let ids: BTreeSet<&String> = planned
            .chain(operations.iter().map(|one| &one.subject))
            .chain(self.planner.booting().keys())
            .collect();
        let vms = ids
            .into_iter()
            .filter_map(|id| virtual_machine(cib, id))
            .map(|vm| (priority(&vm.id).unwrap_or(0), vm.id));
        Pacing {
            priorities: vms.map(|(priority, id)| (id, priority)).collect(),
            start_limit: cib.property("vm-start-limit").and_then(|limit| limit.parse().ok()).unwrap_or(0),
            boot_ms: cib.property_duration_ms("vm-boot-time"),
            booting: self.planner.booting().clone(),
            migration_limit: cib
                .configured_property("migration-limit")
                .is_none()
                .then_some(VM_MIGRATION_LIMIT),
            apart: kept_apart(cib, plan),
            draining: self
                .replica
                .hosts
                .keys()
                .copied()
                .filter(|host| self.drain_left_ms(*host).is_some())
                .collect(),
            is_cluster_shutdown: self.is_cluster_shutdown(),
        }
    }

    /// Returns how long a draining host may still migrate resources, or `None` if it is not draining.
    pub(super) fn drain_left_ms(&self, host: HostId) -> Option<u64> {
        let age_ms = self.drain_age_ms(host)?;
        Some(match self.replica.cib().property_duration_ms("drain-timeout") {
            0 => u64::MAX,
            limit_ms => limit_ms.saturating_sub(age_ms),
        })
    }

    /// The resources that are still on a host after `drain-timeout`. They are stopped and started instead of migrated.
    pub(super) fn overdue_in_drains(&self) -> BTreeSet<&str> {
        let overdue = self.replica.hosts.iter().filter(|(host, _)| self.drain_left_ms(**host) == Some(0));
        let instances = overdue.flat_map(|(_, HostRecord { status, .. })| {
            let active = status.resources.iter().filter(|(_, one)| history::is_active(one));
            active.map(|(name, _)| name.as_str()).chain(status.claims.raised())
        });
        instances.filter_map(|instance| instance.split(':').next()).collect()
    }

    /// Adds the VM's definition, time limits or a drain reason to an order. The scheduler knows none of them.
    pub(super) fn complete_for_vm(&self, order: &mut Execute, plan: &Plan) {
        let is_own = is_kept_by(order.provider.as_deref(), &order.agent);
        if is_own {
            // An option of the operation must not replace the VM's own definition.
            order.meta.remove(DEFINITION);
        }
        let more = match (&order.task, self.drain_left_ms(order.host)) {
            // The definition is a meta attribute. As a parameter, each change of it would restart the VM.
            (OperationName::Start, _) if is_own => {
                let packed =
                    self.replica.cib().resource(&order.resource).and_then(|one| one.meta(DEFINITION));
                packed.map(|packed| (DEFINITION, packed.to_owned()))
            }
            (OperationName::MigrateTo, Some(left_ms)) if is_own => {
                order.timeout_ms = order.timeout_ms.min(left_ms.max(LAST_MIGRATION_MS));
                Some(("timeout", order.timeout_ms.to_string()))
            }
            (OperationName::Stop, _) if self.is_cluster_shutdown() => {
                let limit_ms =
                    self.present_hosts().find_map(|record| record.status.attributes.get(SHUTDOWN_STOP_LIMIT));
                limit_ms.map(|limit_ms| (SHUTDOWN_LIMIT, limit_ms.clone()))
            }
            (OperationName::Stop, Some(left_ms)) => {
                self.why_not_live(order, plan, left_ms).map(|why| (DRAIN_REASON, why))
            }
            _ => None,
        };
        order.meta.extend(more.map(|(name, value)| (name.to_owned(), value)));
    }

    fn why_not_live(&self, stop: &Execute, plan: &Plan, left_ms: u64) -> Option<String> {
        let (vm, status) = (&stop.resource, &self.replica.hosts.get(&stop.host)?.status);
        let config = virtual_machine(self.replica.cib(), vm).filter(|config| config.should_run)?;
        if planned_target(plan, vm).is_some() || !status.resources.get(vm).is_some_and(history::is_active) {
            return None;
        }
        let starts = |kind: &ActionKind| matches!(kind, ActionKind::Resource { resource, task, .. } if *task == OperationName::Start && resource.id == *vm);
        Some(match status.broken_migrations.get(vm) {
            _ if !plan.actions.iter().any(|action| starts(&action.kind)) => {
                format!("no other host can take it (`hafen explain {vm}`)")
            }
            _ if !config.allow_migrate => "allow-migrate is not set".to_owned(),
            _ if left_ms == 0 => "drain-timeout has passed".to_owned(),
            Some(broken) => format!("its migration failed ({})", broken.failure.exit_reason),
            None => "it must restart, or something that it depends on must".to_owned(),
        })
    }

    pub(crate) fn log_drain(&mut self, order: &Execute) {
        if let Some(why) = order.meta.get(DRAIN_REASON) {
            self.log(events::not_drained(&order.resource, &self.replica.uname(order.host), why));
        }
    }
}
