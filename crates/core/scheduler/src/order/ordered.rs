//! Applies one kind of relation to two actions, and to the member actions that they represent.

use super::flags::Flags;
use super::relation::{
    ASYMMETRIC, FIRST_ELSE_THEN, FIRST_IMPLIES_THEN, INTERMEDIATE_STOP, PROMOTED_THEN_IMPLIES_FIRST,
    THEN_IMPLIES_FIRST, UNMIGRATABLE_THEN_BLOCKS, UNRUNNABLE_FIRST_BLOCKS,
};
use super::update::Changed;
use crate::actions::Flag;
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Role, Task, Variant};

impl Cluster<'_> {
    /// Applies one kind of relation to two actions, and to the actions of the members of `then`'s resource. `flags` are those of
    /// `first`, as seen from `then`.
    pub(super) fn update_ordered(
        &mut self,
        first: ActionId,
        then: ActionId,
        node: Option<NodeIndex>,
        flags: Flags,
        kind: u32,
    ) -> Changed {
        // `THEN_IMPLIES_FIRST` changes `first`, so the variant of its resource decides how.
        let asks = if kind == THEN_IMPLIES_FIRST { first } else { then };
        let variant = self.act(asks).resource.map_or(Variant::Primitive, |asked| self.rsc(asked).variant);
        let Some(resource) = self.act(then).resource else { return Changed::default() };
        match variant {
            Variant::Primitive => self.update_alone(first, then, flags, kind),
            Variant::Group => self.update_group(first, then, resource, node, flags, kind),
            Variant::Clone | Variant::Bundle if self.can_interleave(first, then) => {
                self.update_interleaved(first, then, node, kind)
            }
            Variant::Clone | Variant::Bundle => {
                self.update_instances(first, then, resource, node, flags, kind)
            }
        }
    }

    fn update_group(
        &mut self,
        first: ActionId,
        then: ActionId,
        group: ResourceId,
        node: Option<NodeIndex>,
        flags: Flags,
        kind: u32,
    ) -> Changed {
        let mut changed = match self.rsc(group).parent {
            Some(_) => self.update_inner(first, then, flags, kind),
            None => self.update_alone(first, then, flags, kind),
        };
        let task = self.act(then).task;
        for at in 0..self.rsc(group).children.len() {
            let member = self.rsc(group).children[at];
            if let Some(part) = self.first_action(member, task, node) {
                changed.merge(self.update_part(first, part, node, flags, kind));
            }
        }
        changed
    }

    fn update_instances(
        &mut self,
        first: ActionId,
        then: ActionId,
        clone: ResourceId,
        node: Option<NodeIndex>,
        flags: Flags,
        kind: u32,
    ) -> Changed {
        let mut changed = self.update_alone(first, then, flags, kind);
        let task = self.act(then).task;
        for at in 0.. {
            let Some(instance) = self.instance_at(clone, at) else { break };
            let Some(part) = self.first_action(instance, task, node) else { continue };
            if !self.flags_of(part, node).runnable {
                continue;
            }
            let part_changed = self.update_part(first, part, node, flags, kind);
            changed.merge(part_changed);
            if part_changed.then {
                let mark = self.relations.worklist.mark();
                self.revisit_successors(part);
                self.visit_now(mark);
            }
        }
        changed
    }

    fn update_part(
        &mut self,
        first: ActionId,
        part: ActionId,
        node: Option<NodeIndex>,
        flags: Flags,
        kind: u32,
    ) -> Changed {
        let variant = self.act(part).resource.map_or(Variant::Primitive, |owner| self.rsc(owner).variant);
        match (variant, self.act(part).resource) {
            (Variant::Group, Some(group)) => self.update_group(first, part, group, node, flags, kind),
            _ => self.update_inner(first, part, flags, kind),
        }
    }

    /// Applies a relation to a member's action, and revisits that action at once if it changed. Its successors are not queued
    /// here, so after a group member they see the change only if their own turn is still to come.
    fn update_inner(&mut self, first: ActionId, part: ActionId, flags: Flags, kind: u32) -> Changed {
        let mark = self.relations.worklist.mark();
        let changed = self.update_alone(first, part, flags, kind);
        if changed.then {
            self.visit_now(mark);
        }
        changed
    }

    /// Applies one kind of relation to two actions, without their members.
    pub(super) fn update_alone(
        &mut self,
        first: ActionId,
        then: ActionId,
        flags: Flags,
        kind: u32,
    ) -> Changed {
        let (first_was, then_was) = (self.state(first), self.state(then));
        match kind {
            ASYMMETRIC => self.apply_asymmetric(first, then),
            THEN_IMPLIES_FIRST if !self.act(then).optional => {
                if !flags.optional {
                    self.clear_flag(first, Flag::Optional, then);
                }
                if !self.act(then).migratable {
                    self.clear_flag(first, Flag::Migratable, then);
                }
            }
            PROMOTED_THEN_IMPLIES_FIRST if !self.act(then).optional && self.is_promoted(then) => {
                self.require_first(first, then);
            }
            UNMIGRATABLE_THEN_BLOCKS => {
                let known = self.act(then);
                let (possible, optional) = (known.migratable && known.runnable, known.optional);
                if !possible {
                    self.clear_flag(first, Flag::Runnable, then);
                }
                if !optional {
                    self.clear_flag(first, Flag::Optional, then);
                }
            }
            FIRST_ELSE_THEN if !self.act(first).runnable => {
                self.clear_flag(then, Flag::Migratable, first);
                self.make_real(then);
            }
            UNRUNNABLE_FIRST_BLOCKS if self.act(then).runnable && !flags.runnable => {
                self.clear_flag(then, Flag::Runnable, first);
                self.clear_flag(then, Flag::Migratable, first);
            }
            FIRST_IMPLIES_THEN if !flags.optional && !self.act(first).migratable => {
                self.clear_flag(then, Flag::Optional, first);
            }
            INTERMEDIATE_STOP => self.apply_restart(first, then),
            _ => {}
        }
        let changed = Changed { first: first_was != self.state(first), then: then_was != self.state(then) };
        if changed.then {
            self.revisit(then);
        }
        if changed.first {
            self.revisit(first);
        }
        changed
    }

    fn state(&self, action: ActionId) -> (bool, bool, bool, bool) {
        let known = self.act(action);
        (known.optional, known.runnable, known.migratable, known.pseudo)
    }

    fn is_promoted(&self, action: ActionId) -> bool {
        self.act(action).resource.is_some_and(|resource| self.rsc(resource).role == Role::Promoted)
    }

    /// Makes `first` required. If `then` is not a migration, `first` cannot be one either.
    fn require_first(&mut self, first: ActionId, then: ActionId) {
        self.clear_flag(first, Flag::Optional, then);
        if !self.act(then).migratable {
            self.clear_flag(first, Flag::Migratable, then);
        }
    }

    /// Handles the stop of a restart. The stop is required if the start is required or unrunnable. A required stop that cannot
    /// run blocks the start.
    fn apply_restart(&mut self, first: ActionId, then: ActionId) {
        let known = self.act(then);
        let managed = known.resource.is_some_and(|resource| self.rsc(resource).managed);
        let required = !known.optional;
        let impossible = known.task == Task::Start && !known.runnable && managed;
        if !required && !impossible {
            return;
        }
        let migratable = known.migratable;
        if required || self.act(first).runnable {
            self.clear_flag(first, Flag::Optional, then);
        }
        if !migratable {
            self.clear_flag(first, Flag::Migratable, then);
        }
        let known = self.act(first);
        if !known.optional && !known.runnable {
            self.clear_flag(then, Flag::Runnable, first);
        }
    }

    /// Applies an asymmetric relation. An unrunnable `first` blocks `then`, unless `then`'s resource is already in the target
    /// state.
    fn apply_asymmetric(&mut self, first: ActionId, then: ActionId) {
        if self.act(first).runnable {
            return;
        }
        let known = self.act(then);
        let Some(resource) = known.resource else { return };
        let settled = match known.task {
            Task::Stop => self.state_of(resource, true) == Role::Stopped,
            Task::Start => {
                let resource = self.rsc(resource);
                resource.role.is_active()
                    && known.optional
                    && resource.running_on.len() == 1
                    && resource.running_on.first().copied() == known.node
            }
            _ => false,
        };
        if !settled {
            self.clear_flag(then, Flag::Optional, first);
            self.clear_flag(then, Flag::Runnable, first);
        }
    }
}
