//! Orders probes before the actions that their results may change, and orders anti-colocated resources.

use super::End;
use super::relation::{
    FIRST_IMPLIES_THEN, IF_FIRST_UNMIGRATABLE, IF_ON_SAME_NODE, IF_ON_SAME_NODE_OR_TARGET,
    IF_REQUIRED_ON_SAME_NODE, ORDERED,
};
use crate::model::{ActionId, Cluster, ResourceId, Role, Task, Variant};
use crate::score::INFINITY;

impl Cluster<'_> {
    /// Makes each action that waits for a stop also wait for that resource's probes, which may find an instance to stop.
    pub(crate) fn order_probes_before_thens(&mut self) {
        for at in 0..self.relations.orders.len() {
            let order = &self.relations.orders[at];
            let first = match order.first {
                End::Task(resource, Task::Stop) => resource,
                End::Action(action) if self.act(action).task == Task::Stop => {
                    let Some(resource) = self.act(action).resource else { continue };
                    resource
                }
                _ => continue,
            };
            let then_resource = match order.then {
                End::Task(resource, _) => Some(resource),
                End::Action(action) => self.act(action).resource,
            };
            // A shutdown or fencing does not wait for probes. A pseudo-action that counts the stops of a clone's instances does.
            let counts = || matches!(order.then, End::Action(then) if self.links(then).needs_some);
            if then_resource.map_or_else(|| !counts(), |then| then == first) {
                continue;
            }
            // The probe of a resource inside a container may have to wait for the container's next start.
            let then_stops = self.task_of(&order.then).is_some_and(|(_, task)| task == Task::Stop);
            if then_stops && self.rsc(first).container == then_resource {
                continue;
            }
            let mut flags = ORDERED | order.flags & (IF_FIRST_UNMIGRATABLE | IF_ON_SAME_NODE);
            if order.flags == IF_REQUIRED_ON_SAME_NODE || order.flags == IF_ON_SAME_NODE_OR_TARGET {
                flags = order.flags;
            }
            let probes: Vec<ActionId> = self.actions_of(first, Task::Monitor, 0).collect();
            if probes.is_empty() {
                continue;
            }
            let thens = self.thens(&order.then);
            for probe in probes {
                for &then in &thens {
                    self.order_actions(probe, then, flags);
                }
            }
        }
    }

    /// Orders resources with a mandatory anti-colocation, so that one leaves a node before the other arrives.
    pub(crate) fn order_anti_colocated(&mut self) {
        for at in 0..self.colocations.len() {
            let colocation = &self.colocations[at];
            if colocation.score > -INFINITY {
                continue;
            }
            let one = (colocation.dependent, colocation.dependent_role);
            let other = (colocation.primary, colocation.primary_role);
            self.order_leaving(one, other);
            self.order_leaving(other, one);
        }
    }

    fn order_leaving(
        &mut self,
        (leaving, leaving_role): (ResourceId, Option<Role>),
        (coming, coming_role): (ResourceId, Option<Role>),
    ) {
        let leaves: &[Task] = match leaving_role {
            Some(Role::Promoted) => &[Task::Demote],
            Some(Role::Unpromoted) => &[Task::Stop, Task::Promote],
            _ => &[Task::Stop],
        };
        let comes: &[Task] = match coming_role {
            Some(Role::Promoted) => &[Task::Promote],
            Some(Role::Unpromoted) => &[Task::Start, Task::Demote],
            _ => &[Task::Start],
        };
        for &first in leaves {
            for &then in comes {
                self.order_tasks((leaving, first), (coming, then), IF_REQUIRED_ON_SAME_NODE);
            }
        }
    }

    /// Orders a probe before the restarts and re-promotions that the probed resource's start would cause. The probe may show that
    /// they are not needed.
    pub(crate) fn order_probes_before_restarts(&mut self) {
        let mut seen = vec![0_u32; self.actions.len()];
        let mut stamp = 0;
        for resource in self.resource_ids() {
            if self.rsc(resource).variant != Variant::Primitive {
                continue;
            }
            let probes: Vec<ActionId> = self.actions_of(resource, Task::Monitor, 0).collect();
            #[allow(
                clippy::type_complexity,
                reason = "what the last probe comes before, and what that leads to"
            )]
            let mut last: Option<(Vec<(ActionId, u32)>, Vec<ActionId>)> = None;
            for probe in probes {
                // The probes of a resource usually have the same successors, so reuse the last result.
                let after = self.after(probe).to_vec();
                let downs = match last.take() {
                    Some((known, downs)) if known == after => downs,
                    _ => {
                        stamp += 1;
                        self.restarts_after(probe, &mut seen, stamp)
                    }
                };
                for &down in &downs {
                    self.order_actions(probe, down, ORDERED);
                }
                last = Some((after, downs));
            }
        }
    }

    /// Returns the stops and demotes of other resources that a start after this probe would cause.
    fn restarts_after(&self, probe: ActionId, seen: &mut [u32], stamp: u32) -> Vec<ActionId> {
        let Some(probed) = self.act(probe).resource else { return Vec::new() };
        let mut downs = Vec::new();
        let mut open: Vec<ActionId> = self.after(probe).iter().map(|(after, _)| *after).collect();
        while let Some(at) = open.pop() {
            let place = at.0 as usize;
            if place >= seen.len() || seen[place] == stamp {
                continue;
            }
            seen[place] = stamp;
            let known = self.act(at);
            let owner = known.resource;
            if let Some(resource) = owner
                && resource != probed
                && self.rsc(resource).variant == Variant::Primitive
            {
                let down = match known.task {
                    Task::Start => Some(Task::Stop),
                    Task::Promote => Some(Task::Demote),
                    _ => None,
                };
                if let Some(down) = down {
                    downs.extend(
                        self.actions_of(resource, down, 0).filter(|action| !self.act(*action).pseudo),
                    );
                }
            }
            let neighbour = self.interleaved_neighbour(owner, probed);
            for &(next, flags) in self.after(at) {
                if flags & FIRST_IMPLIES_THEN != 0 || self.leads_to_part(owner, probed, next, neighbour) {
                    open.push(next);
                }
            }
        }
        downs
    }

    /// Returns the instance of an interleaved clone that pairs with a resource. The outer `Option` is `None` if the clone is not
    /// interleaved.
    fn interleaved_neighbour(
        &self,
        clone: Option<ResourceId>,
        resource: ResourceId,
    ) -> Option<Option<ResourceId>> {
        let clone = clone?;
        let interleave = self.rsc(clone).clone.as_ref().is_some_and(|options| options.interleave);
        interleave.then(|| self.compatible_instance(resource, clone, None, false))
    }

    /// Whether the traversal continues from a group, clone or bundle to an action of one of its members.
    fn leads_to_part(
        &self,
        whole: Option<ResourceId>,
        probed: ResourceId,
        next: ActionId,
        neighbour: Option<Option<ResourceId>>,
    ) -> bool {
        let (Some(whole), Some(part)) = (whole, self.act(next).resource) else { return false };
        let is_part =
            |resource: ResourceId| self.rsc(resource).parent.or(self.rsc(resource).bundle) == Some(whole);
        self.rsc(whole).variant != Variant::Primitive
            && !is_part(probed)
            && self.rsc(part).variant != Variant::Clone
            && is_part(part)
            && neighbour.is_none_or(|neighbour| neighbour == Some(part))
    }
}
