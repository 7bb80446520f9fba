//! Names what each resource, and the cluster as a whole, waits for. Only for display: `holding.rs` decides.

use std::collections::BTreeMap;

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_scheduler::readable;

use super::progress::words;
use crate::dependencies::Dependencies;
use crate::driver::{Driver, WaitingFor};
use crate::node::Node;
use crate::replica::HostState;

impl Node {
    /// Names the obstacle to a start or move of each primitive. Operations younger than `age_seconds` are left out.
    pub(crate) fn waits(&self, age_seconds: u64) -> BTreeMap<&str, String> {
        if let Some(wait) = self.startup_wait().filter(|_| self.quorate()) {
            return self.replica.cib().primitives().map(|resource| (resource.id(), wait.clone())).collect();
        }
        let retries = self
            .retries
            .paused()
            .map(|(id, pause_ms)| (id, format!("its next try, after a pause of {}", readable(pause_ms))));
        let refusals = self
            .refused_resources()
            .map(|(id, why)| (id, format!("proof that it runs nowhere else ({why})")));
        let mut waits: BTreeMap<&str, String> = retries.chain(refusals).collect();
        let orders = self.replica.awaited_orders(self.quorate());
        let mut orders = orders
            .filter(|order| self.now.epoch_seconds().abs_diff(order.ordered_at) >= age_seconds)
            .peekable();
        let lost = self.sites_to_fence();
        if orders.peek().is_none() && lost.is_empty() {
            return waits;
        }
        let dependencies = Dependencies::of(self.replica.cib(), self.replica.properties());
        let mut busy = BTreeMap::new();
        for order in orders {
            let unit = dependencies.unit(&order.resource);
            // One instance of a clone blocks only its own host, unless a role changes.
            let holds_all = !dependencies.has_instances(unit)
                || matches!(order.task, OperationName::Promote | OperationName::Demote);
            if busy.insert(unit, order).is_none() && holds_all {
                for dependent in dependencies.dependents(unit) {
                    busy.entry(dependent).or_insert(order);
                }
            }
        }
        let lost: Vec<_> = lost.into_iter().map(|site| (site, self.reach_of(site, &dependencies))).collect();
        for resource in self.replica.cib().primitives() {
            let id = resource.id();
            let needs_fencing = || {
                !resource.is_fencing_device()
                    && !matches!(resource.meta("requires"), Some("nothing" | "quorum"))
            };
            let blocking = lost
                .iter()
                .find(|(_, reach)| reach.as_ref().is_none_or(|reach| reach.includes(id, &dependencies)));
            if let Some((site, _)) = blocking.filter(|_| needs_fencing()) {
                waits.insert(id, format!("the fencing of {}", self.replica.uname(*site)));
            } else if let Some(order) = busy.get(dependencies.unit(id)) {
                let start = if order.resource == id { "the end of the" } else { "the" };
                waits.insert(id, format!("{start} {}", self.operation_of(order).describe()));
            }
        }
        waits
    }

    /// The lost hosts and remote nodes whose fencing is due.
    pub(crate) fn sites_to_fence(&self) -> Vec<HostId> {
        if !self.fencing_enabled() || !self.quorate() || !self.replica.startup_complete {
            return Vec::new();
        }
        let lost = self.replica.hosts.iter().filter(|(_, record)| match *record.state() {
            HostState::Unseen => self.replica.properties().startup_fencing,
            ref state => matches!(state, HostState::Unclean { .. }),
        });
        let remotes = self.lost_remotes().into_iter().map(HostId::of_remote);
        lost.map(|(host, _)| *host).chain(remotes.filter(|id| self.fencing_trouble(*id).is_some())).collect()
    }

    /// Names the reason why the cluster has not settled, if no fencing is under way.
    pub(super) fn plan_wait(&self) -> String {
        if let Some(site) = self.sites_to_fence().first() {
            return format!("{} to be fenced, or known to be off", self.replica.uname(*site));
        }
        let earlier = || self.earlier_operations().first().map(|first| format!("the {}", first.describe()));
        let step = self.planner.driver().and_then(Self::step_wait);
        if let Some(wait) = self.startup_wait().or(step).or_else(earlier) {
            return wait;
        }
        let coordinator =
            self.membership.coordinator.map(|member| self.replica.uname(member.host)).unwrap_or_default();
        match self.planner.cause() {
            _ if self.quorum_pause_ends().is_some() => {
                "the missing hosts, which may be about to rejoin".to_owned()
            }
            Some(cause) if self.is_coordinator() && self.planner.is_paused(self.now.monotonic_ms) => {
                format!("the end of a pause, before the same steps are tried again ({})", cause.text)
            }
            _ if self.is_coordinator() => "the other hosts to receive the last messages".to_owned(),
            _ => format!("the coordinator {coordinator}, whose status has the details"),
        }
    }

    /// Describes the first running action of a plan, or else the limit that delays the next one.
    fn step_wait(driver: &Driver) -> Option<String> {
        let waits = driver.explain_waiting().into_iter().filter_map(|step| {
            let limit = match step.reason {
                WaitingFor::Answer { .. } => None,
                WaitingFor::BatchLimit => Some("batch-limit"),
                WaitingFor::HostLimit(_) => Some("node-action-limit"),
                WaitingFor::MigrationLimit(_) => Some("migration-limit"),
                WaitingFor::StartLimit => Some("vm-start-limit"),
                _ => return None,
            };
            Some((limit, step.action))
        });
        let (limit, action) = waits.min()?;
        let step = words(driver.plan().action(action)?);
        Some(limit.map_or_else(|| format!("the {step}"), |limit| format!("{limit} to allow the {step}")))
    }
}
