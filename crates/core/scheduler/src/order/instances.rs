//! Relations between interleaved clones. Each instance waits only for the other clone's instance on the same node.

use super::relation::UNRUNNABLE_FIRST_BLOCKS;
use super::update::Changed;
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Role, Task, Variant};

impl Cluster<'_> {
    pub(crate) fn can_interleave(&self, first: ActionId, then: ActionId) -> bool {
        let (Some(first_resource), Some(then_resource)) = (self.act(first).resource, self.act(then).resource)
        else {
            return false;
        };
        if first_resource == then_resource
            || self.rsc(first_resource).clone.is_none()
            || self.rsc(then_resource).clone.is_none()
        {
            return false;
        }
        // The dependent clone's `interleave` decides. Before a stop or demote, the dependent is `first`.
        let down = matches!(self.named_task(then), Task::Stop | Task::Demote);
        let decides = if down { first_resource } else { then_resource };
        self.rsc(decides).clone.as_ref().is_some_and(|options| options.interleave)
    }

    fn goes_down(&self, first: ActionId) -> bool {
        matches!(self.original_task(first), Task::Stop | Task::Demote)
    }

    pub(super) fn update_interleaved(
        &mut self,
        first: ActionId,
        then: ActionId,
        node: Option<NodeIndex>,
        kind: u32,
    ) -> Changed {
        let mut changed = Changed::default();
        let (Some(first_clone), Some(then_clone)) = (self.act(first).resource, self.act(then).resource)
        else {
            return changed;
        };
        let current = self.goes_down(first);
        let (first_task, then_task) = (self.original_task(first), self.act(then).task);
        // In a bundle, `first` is the action of the primitive inside, unless it is a stop. `then` is the container's action,
        // unless it is a role change.
        let first_inside = first_task != Task::Stop;
        let then_inside = matches!(then_task.of_members(), Task::Promote | Task::Demote);
        for at in 0.. {
            let Some(then_instance) = self.instance_at(then_clone, at) else { break };
            let Some(first_instance) = self.compatible_instance(then_instance, first_clone, None, current)
            else {
                changed.then |= self.hold_back(then_instance, kind, current);
                continue;
            };
            let Some(first_part) = self.instance_action(first_instance, first_inside, first_task, node)
            else {
                continue;
            };
            let Some(then_part) = self.instance_action(then_instance, then_inside, then_task, node) else {
                continue;
            };
            if self.relate(first_part, then_part, kind) {
                changed = Changed { first: true, then: true };
                self.revisit(then_part);
            }
            let flags = self.flags_of(first_part, None);
            let part = self.update_ordered(first_part, then_part, node, flags, kind);
            if part.then {
                self.revisit_successors(then_part);
            }
            if part.first {
                self.revisit_successors(first_part);
            }
            changed.merge(part);
        }
        changed
    }

    /// Returns an instance's action. With `inside`, a bundle's container gives the action of the primitive in it.
    fn instance_action(
        &self,
        instance: ResourceId,
        inside: bool,
        task: Task,
        node: Option<NodeIndex>,
    ) -> Option<ActionId> {
        let owner = if inside { self.role_holder(instance) } else { instance };
        self.first_action(owner, task, node.filter(|_| owner == instance))
    }

    /// Returns the instance of a clone that shares a resource's node: its current node if `current`, otherwise its assigned one.
    /// If the resource has no single node, its allowed nodes are tried, best first.
    pub(crate) fn compatible_instance(
        &self,
        resource: ResourceId,
        clone: ResourceId,
        role: Option<Role>,
        current: bool,
    ) -> Option<ResourceId> {
        if let Some(node) = self.single_place(resource, current) {
            // A resource inside a container pairs with the other bundle's container on the same host.
            let beside_containers = self.node(node).bundled && self.rsc(clone).variant == Variant::Bundle;
            let node = if beside_containers { self.host_of(node, current)? } else { node };
            return self.instance_on(clone, node, role, current);
        }
        self.sorted_nodes(resource, None)
            .into_iter()
            .find_map(|node| self.instance_on(clone, node, role, current))
    }

    /// Returns the current or assigned node of a resource, or `None` if its parts are on no node or on several.
    fn single_place(&self, resource: ResourceId, current: bool) -> Option<NodeIndex> {
        let mut place = None;
        for member in self.family(resource) {
            let known = self.rsc(member);
            if !known.children.is_empty() {
                continue;
            }
            let nodes =
                if current { known.running_on.as_slice() } else { known.placing.assigned_to.as_slice() };
            for &node in nodes {
                if place.is_some_and(|place| place != node) {
                    return None;
                }
                place = Some(node);
            }
        }
        place
    }

    fn instance_on(
        &self,
        clone: ResourceId,
        node: NodeIndex,
        role: Option<Role>,
        current: bool,
    ) -> Option<ResourceId> {
        self.instances(clone).find(|instance| {
            let blocked = self.family(*instance).iter().any(|member| self.rsc(*member).blocked);
            !blocked
                && role.is_none_or(|role| self.state_of(*instance, current) == role)
                && self.single_place(*instance, current) == Some(node)
        })
    }

    /// Returns a resource's current or next role. For several parts, returns the highest.
    pub(crate) fn state_of(&self, resource: ResourceId, current: bool) -> Role {
        let roles = self.family(resource).into_iter().filter_map(|member| {
            let known = self.rsc(member);
            known.children.is_empty().then_some(if current { known.role } else { known.placing.next_role })
        });
        roles.max().unwrap_or_default()
    }

    /// Unassigns an instance that lacks its required partner instance, so that it does not start. Stops and demotes are never
    /// held back. Returns whether anything changed.
    fn hold_back(&mut self, instance: ResourceId, kind: u32, current: bool) -> bool {
        if current || kind & UNRUNNABLE_FIRST_BLOCKS == 0 {
            return false;
        }
        let mut changed = false;
        for member in self.family(instance) {
            if self.rsc(member).children.is_empty() && self.rsc(member).placing.assigned_to.is_some() {
                self.place(member, None, true, true);
                changed = true;
            }
        }
        changed
    }
}
