//! The `build` phase turns the ordered actions into the plan: which actions it contains, their inputs, and their attributes.

mod cycles;
mod kinds;
mod probes;
mod seen;
mod select;

pub(crate) use cycles::{break_cycles, migrations_on_cycles, prune_unrunnable};
pub(crate) use probes::await_own_probes_alone;
pub(crate) use seen::FlagChanges;

use crate::actions::Shared;
use crate::model::{ActionId, Cluster, NoQuorumPolicy, NodeIndex, ResourceId, Task, Variant};
use crate::plan::{Action, GraphParameters, Plan};
use crate::score;

impl<'a> Cluster<'a> {
    pub fn build_plan(&self) -> Plan {
        let is_wanted: Vec<bool> = (0..u32::try_from(self.actions.len()).unwrap_or(u32::MAX))
            .map(|at| self.is_wanted(ActionId(at)))
            .collect();
        let wanted: Vec<ActionId> =
            self.graph_order().into_iter().filter(|action| is_wanted[action.0 as usize]).collect();
        let mut numbers = vec![0_u32; self.actions.len()];
        for (action, number) in wanted.iter().zip(1..) {
            numbers[action.0 as usize] = number;
        }
        let mut shared = Shared::new(self);
        let mut outside = Vec::new();
        let mut actions = Vec::with_capacity(wanted.len());
        for &action in &wanted {
            let inputs = self.inputs_as_related(action);
            for &input in &inputs {
                if numbers[input.0 as usize] == 0 {
                    outside.push(input);
                    numbers[input.0 as usize] =
                        u32::try_from(wanted.len() + outside.len()).unwrap_or(u32::MAX);
                }
            }
            actions.push(self.plan_action(action, &inputs, &numbers, &mut shared));
        }
        let outside =
            outside.into_iter().map(|action| self.plan_action(action, &[], &numbers, &mut shared)).collect();
        let recheck_after =
            self.next_change.0.and_then(|moment| u64::try_from(moment.saturating_sub(self.now)).ok());
        Plan {
            actions,
            outside,
            recheck_after,
            have_quorum: self.properties.have_quorum,
            stops_all: !self.properties.have_quorum
                && matches!(self.properties.no_quorum, NoQuorumPolicy::Stop | NoQuorumPolicy::Demote),
            unprobed: self.unprobed_by_node(),
            lost_migrations: self.lost_migrations(),
            maintenance: self.maintenance_changes(),
            parameters: self.graph_parameters(),
            warnings: self.warnings.clone(),
            ledger: self.ledger(),
        }
    }

    /// Returns all actions in the order in which Pacemaker lists them. The coordinator dispatches ready actions in this order.
    ///
    /// They are listed resource by resource, newest first. A group's own actions come before its members', and a clone's after
    /// its instances'. Last come those of bundles and those without a resource.
    pub(crate) fn graph_order(&self) -> Vec<ActionId> {
        let mut ordered = Vec::with_capacity(self.actions.len());
        // Stack of resources to list. The flag means only the resource's own actions, without its children.
        let mut open: Vec<(ResourceId, bool)> = self.top.iter().rev().map(|top| (*top, false)).collect();
        while let Some((resource, own)) = open.pop() {
            let known = self.rsc(resource);
            if known.variant == Variant::Bundle {
                let parts =
                    known.replicas.iter().rev().flat_map(|its| [its.connection, Some(its.container), its.ip]);
                open.extend(parts.chain([self.bundled_clone(resource)]).flatten().map(|part| (part, false)));
                continue;
            }
            if own || known.variant != Variant::Clone {
                ordered.extend(known.actions.iter().rev());
            } else {
                open.push((resource, true));
            }
            if !own {
                open.extend(known.children.iter().rev().map(|child| (*child, false)));
            }
        }
        let last = u32::try_from(self.actions.len()).unwrap_or(u32::MAX);
        let is_left = |action: &ActionId| {
            self.act(*action).resource.is_none_or(|known| self.rsc(known).variant == Variant::Bundle)
        };
        ordered.extend((0..last).rev().map(ActionId).filter(is_left));
        ordered
    }

    fn graph_parameters(&self) -> GraphParameters {
        let text = |name: &str, default: &str| {
            self.properties.values.get(name).cloned().unwrap_or_else(|| default.to_owned())
        };
        let offset = if self.properties.start_failure_is_fatal { "INFINITY" } else { "1" };
        GraphParameters {
            cluster_delay: text("cluster-delay", "60s"),
            stonith_timeout: text("stonith-timeout", "60s"),
            failed_start_offset: offset.to_owned(),
            failed_stop_offset: "INFINITY".to_owned(),
            batch_limit: text("batch-limit", "0"),
            migration_limit: self.properties.values.get("migration-limit").cloned(),
        }
    }

    /// Returns the node that is down once an action has completed.
    fn downed_by(&self, action: ActionId) -> Option<NodeIndex> {
        let known = self.act(action);
        match known.task {
            Task::Shutdown => known.node,
            Task::Fence => {
                known.node.filter(|_| known.meta.get("stonith_action").is_some_and(|kind| kind != "on"))
            }
            Task::Stop if !known.pseudo => {
                let ends_migration = |(first, _): &(ActionId, u32)| {
                    (self.act(*first).resource, self.act(*first).task) == (known.resource, Task::MigrateFrom)
                };
                self.rsc(known.resource?).connects.filter(|_| !self.before(action).iter().any(ends_migration))
            }
            _ => None,
        }
    }

    fn plan_action(
        &self,
        action: ActionId,
        inputs: &[ActionId],
        numbers: &[u32],
        shared: &mut Shared,
    ) -> Action {
        let known = self.act(action);
        let number = |action: ActionId| numbers.get(action.0 as usize).copied().unwrap_or(0);
        let mut inputs: Vec<u32> = inputs.iter().copied().map(number).collect();
        inputs.sort_unstable();
        let node = known.node.filter(|_| known.is_on_node()).map(|node| shared.node(self, node));
        let priority = known.resource.map_or(0, |resource| self.rsc(resource).priority).max(known.priority);
        Action {
            id: number(action),
            kind: self.kind_of(action, shared),
            node,
            router: self.router_of(action).filter(|_| !known.pseudo).map(|router| shared.node(self, router)),
            inputs,
            priority,
            can_fail: known.meta.get("can_fail").is_some_and(|value| score::is_true(value)),
            downed: self.downed_by(action).map(|node| self.node(node).id.clone()).into_iter().collect(),
            attributes: self.attributes_of(action, shared),
        }
    }
}
