//! Propagates action flags along the relations, with a worklist that runs until nothing changes.

use super::relation::{
    AFTER_CONTAINER_START, ASYMMETRIC, FIRST_ELSE_THEN, FIRST_IMPLIES_SAME_NODE_THEN, FIRST_IMPLIES_THEN,
    FIRST_IMPLIES_THEN_GRAPHED, IF_ON_SAME_NODE, INTERMEDIATE_STOP, MIN_RUNNABLE, ORDERED,
    PROMOTED_THEN_IMPLIES_FIRST, THEN_CANCELS_FIRST, THEN_IMPLIES_FIRST, THEN_IMPLIES_FIRST_GRAPHED,
    UNMIGRATABLE_THEN_BLOCKS, UNRUNNABLE_FIRST_BLOCKS,
};
use crate::actions::Flag;
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Task, Variant};
use crate::order::flags::Flags;

/// Budget of visits per action. When the total is spent, propagation ends without converging, which indicates a loop in the
/// configuration.
const ROUND_LIMIT: usize = 200;

/// Limit of nested visits. Beyond it, queued actions wait until the current visit ends.
const NESTING_LIMIT: usize = 32;

/// The actions that applying a relation changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Changed {
    pub(crate) first: bool,
    pub(crate) then: bool,
}

impl Changed {
    pub(crate) fn merge(&mut self, other: Changed) {
        self.first |= other.first;
        self.then |= other.then;
    }
}

/// A queued evaluation of an action's relations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Visit {
    action: ActionId,
    /// Set if this resumes an interrupted visit.
    rest: Option<VisitProgress>,
}

/// Saved progress of a visit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct VisitProgress {
    /// Number of relations to predecessors that remain to be applied.
    relations: usize,
    changed: bool,
    was_runnable: bool,
    was_optional: bool,
}

/// Stack of actions to visit again. An action that is pushed again moves to the top. The order matters, because the first cause
/// of a change becomes the action's reason.
#[derive(Debug, Default)]
pub(super) struct Worklist {
    /// An action may appear several times. Only its topmost entry counts.
    open: Vec<Visit>,
    listed: Vec<bool>,
    /// Number of visits left.
    budget: usize,
    nesting: usize,
}

impl Worklist {
    /// Returns a marker that separates the current entries from later ones.
    pub(super) fn mark(&self) -> usize {
        self.open.len()
    }

    pub(super) fn push(&mut self, action: ActionId) {
        let at = action.0 as usize;
        if at >= self.listed.len() {
            self.listed.resize(at + 1, false);
        }
        let visit = Visit { action, rest: None };
        let again = std::mem::replace(&mut self.listed[at], true);
        if !again || self.open.last() != Some(&visit) {
            self.open.push(visit);
        }
    }

    fn pop(&mut self, mark: usize) -> Option<Visit> {
        while self.open.len() > mark {
            let visit = self.open.pop()?;
            if visit.rest.is_some() || std::mem::replace(&mut self.listed[visit.action.0 as usize], false) {
                return Some(visit);
            }
        }
        None
    }
}

impl Cluster<'_> {
    /// Visits every action, and revisits the neighbors of each change, until the flags are stable.
    pub(crate) fn update_all_actions(&mut self) {
        let count = u32::try_from(self.actions.len()).unwrap_or(u32::MAX);
        self.relations.worklist.budget = self.actions.len().saturating_mul(ROUND_LIMIT);
        for at in (0..count).rev() {
            self.block_colocation_dependents(ActionId(at));
        }
        // Every action gets its turn even if it was visited before, because a pseudo-action that it waits for may have changed
        // since.
        for at in (0..count).rev() {
            self.relations.worklist.push(ActionId(at));
            self.drain_worklist(0);
            if self.relations.worklist.budget == 0 {
                self.warnings.push("The ordering constraints contradict each other".to_owned());
                return;
            }
        }
    }

    /// Visits the actions queued since `mark`, and any that those visits queue.
    fn drain_worklist(&mut self, mark: usize) {
        while self.relations.worklist.budget > 0
            && let Some(visit) = self.relations.worklist.pop(mark)
        {
            self.relations.worklist.budget -= 1;
            let rest = visit.rest.unwrap_or_else(|| self.begin_visit(visit.action));
            self.update_action(visit.action, rest);
        }
    }

    /// Like `drain_worklist`, but from within another visit.
    pub(super) fn visit_now(&mut self, mark: usize) {
        if self.relations.worklist.nesting < NESTING_LIMIT {
            self.relations.worklist.nesting += 1;
            self.drain_worklist(mark);
            self.relations.worklist.nesting -= 1;
        }
    }

    pub(super) fn revisit(&mut self, action: ActionId) {
        self.relations.worklist.push(action);
    }

    pub(super) fn revisit_successors(&mut self, action: ActionId) {
        for at in 0..self.after(action).len() {
            let after = self.after(action)[at].0;
            self.relations.worklist.push(after);
        }
    }

    fn begin_visit(&mut self, then: ActionId) -> VisitProgress {
        let known = self.act(then);
        let (was_runnable, was_optional) = (known.runnable, known.optional);
        if self.links(then).needs_some {
            // Recomputed by counting the runnable predecessors.
            self.set_runnable(then, false);
            let links = self.links_mut(then);
            links.possible_firsts = 0;
            links.needed_firsts = links.needed_firsts.max(1);
        }
        // Update a pseudo-action from its members.
        self.flags_of(then, None);
        let relations = self.before(then).len();
        VisitProgress { relations, changed: false, was_runnable, was_optional }
    }

    fn update_action(&mut self, then: ActionId, rest: VisitProgress) {
        let mut rest = rest;
        let counts = self.links(then).needs_some;
        // Newest first, as everywhere in this module.
        while rest.relations > 0 {
            rest.relations -= 1;
            let Some(&(first, flags)) = self.before(then).get(rest.relations) else { continue };
            if flags == 0 {
                continue;
            }
            let (changed, disabled) = self.update_pair(first, then, flags);
            if disabled {
                self.void_relation(then, rest.relations);
            }
            rest.changed |= changed.then;
            if changed.first {
                if !counts {
                    self.relations.worklist.open.push(Visit { action: then, rest: Some(rest) });
                }
                self.revisit(first);
                self.revisit_successors(first);
                if !counts {
                    return;
                }
            }
        }
        let known = self.act(then);
        if counts {
            rest.changed = (rest.was_optional, rest.was_runnable) != (known.optional, known.runnable);
        }
        if rest.changed {
            if rest.was_runnable && !known.runnable {
                self.block_colocation_dependents(then);
            }
            self.revisit_successors(then);
            self.revisit(then);
        }
    }

    /// Applies one relation. Also returns whether the relation is to be disabled.
    fn update_pair(&mut self, first: ActionId, then: ActionId, flags: u32) -> (Changed, bool) {
        let (first_node, then_node) = (self.place_of(first), self.place_of(then));
        if flags & IF_ON_SAME_NODE != 0
            && let (Some(first_node), Some(then_node)) = (first_node, then_node)
            && first_node != then_node
        {
            return (Changed::default(), true);
        }
        if flags & THEN_CANCELS_FIRST != 0 && !self.act(then).optional {
            self.supersede(first);
        }
        let end = self.end_of(first, then);
        if end != first {
            // Replace the relation with one from the closing pseudo-action to `then`.
            let fresh = self.relate(end, then, flags);
            return (Changed { first: false, then: fresh }, fresh);
        }
        let first_flags = self.flags_for_relation(first, then_node);
        let mut flags = flags;
        if flags & AFTER_CONTAINER_START != 0 {
            let runs =
                self.act(first).resource.is_some_and(|container| !self.rsc(container).running_on.is_empty());
            if runs && !first_flags.runnable {
                return (Changed::default(), true);
            }
            flags |= UNRUNNABLE_FIRST_BLOCKS;
        }
        let changed = self.apply_relation(first, then, first_flags, flags);
        if flags & THEN_IMPLIES_FIRST_GRAPHED != 0
            && !self.act(first).shown
            && !self.flags_for_relation(then, first_node).optional
        {
            self.show(first);
        }
        (changed, false)
    }

    /// Returns the action that `then` really waits for. For a group, clone or bundle that is its closing pseudo-action, unless
    /// `then` belongs to the same resource or to a member.
    fn end_of(&self, first: ActionId, then: ActionId) -> ActionId {
        let (Some(first_resource), Some(then_resource)) = (self.act(first).resource, self.act(then).resource)
        else {
            return first;
        };
        if first_resource == then_resource || self.is_within(then_resource, first_resource) {
            return first;
        }
        self.remapped_first(first)
    }

    /// Whether a resource is part of another, at any depth.
    pub(crate) fn is_within(&self, resource: ResourceId, container: ResourceId) -> bool {
        let mut at = self.rsc(resource).parent;
        while let Some(parent) = at {
            if parent == container {
                return true;
            }
            at = self.rsc(parent).parent;
        }
        self.bundle_of(resource) == Some(container)
    }

    fn place_of(&self, action: ActionId) -> Option<NodeIndex> {
        let known = self.act(action);
        if let Some(resource) = known.resource
            && self.rsc(resource).variant == Variant::Group
            && known.task == Task::Start
        {
            let places = self.assigned_nodes(resource);
            return if places.len() == 1 { places.first().copied() } else { None };
        }
        known.node
    }

    fn apply_relation(&mut self, first: ActionId, then: ActionId, first_flags: Flags, flags: u32) -> Changed {
        let mut changed = Changed::default();
        let mut flags = flags;
        let mut node = self.act(then).node;
        if flags & FIRST_IMPLIES_SAME_NODE_THEN != 0 {
            flags = flags & !FIRST_IMPLIES_SAME_NODE_THEN | FIRST_IMPLIES_THEN;
            node = self.act(first).node;
        }
        if self.act(then).resource.is_some() {
            for kind in [
                FIRST_IMPLIES_THEN,
                INTERMEDIATE_STOP,
                THEN_IMPLIES_FIRST,
                PROMOTED_THEN_IMPLIES_FIRST,
                MIN_RUNNABLE,
                UNRUNNABLE_FIRST_BLOCKS,
                UNMIGRATABLE_THEN_BLOCKS,
                FIRST_ELSE_THEN,
                ORDERED,
                ASYMMETRIC,
            ] {
                if flags & kind != 0 && self.matters(first, then, first_flags, kind) {
                    changed.merge(self.update_ordered(first, then, node, first_flags, kind));
                }
            }
        } else {
            self.apply_to_free_action(first, then, first_flags, flags, &mut changed);
        }
        let first_happens = self.act(first).runnable && !first_flags.optional;
        // Including an action in the graph does not affect others, so it does not count as a change.
        if flags & FIRST_IMPLIES_THEN_GRAPHED != 0 && first_happens {
            self.show(then);
        }
        self.block_behind_unmanaged_stop(first, then, flags, &mut changed);
        changed
    }

    /// Whether a relation of this kind can change anything, given the current flags. Most cannot.
    fn matters(&self, first: ActionId, then: ActionId, flags: Flags, kind: u32) -> bool {
        let idle = match kind {
            FIRST_IMPLIES_THEN => flags.optional,
            UNRUNNABLE_FIRST_BLOCKS => flags.runnable,
            FIRST_ELSE_THEN | ASYMMETRIC => self.act(first).runnable,
            PROMOTED_THEN_IMPLIES_FIRST => self.act(then).optional,
            MIN_RUNNABLE | ORDERED => true,
            _ => false,
        };
        // Interleaved clones pass every relation on to their instances.
        !idle || self.can_interleave(first, then)
    }

    /// Applies a relation whose `then` belongs to no resource.
    fn apply_to_free_action(
        &mut self,
        first: ActionId,
        then: ActionId,
        first_flags: Flags,
        flags: u32,
        changed: &mut Changed,
    ) {
        if flags & FIRST_IMPLIES_THEN != 0 && !first_flags.optional && self.act(then).optional {
            self.require(then);
            changed.then = true;
        }
        if flags & THEN_IMPLIES_FIRST != 0 && self.act(first).resource.is_some() {
            changed.merge(self.update_alone(first, then, first_flags, THEN_IMPLIES_FIRST));
        }
        if flags & MIN_RUNNABLE != 0 && first_flags.runnable {
            let links = self.links_mut(then);
            links.possible_firsts += 1;
            if links.possible_firsts >= links.needed_firsts && !self.act(then).runnable {
                self.set_runnable(then, true);
                changed.then = true;
            }
        }
        if flags & UNRUNNABLE_FIRST_BLOCKS != 0 && !first_flags.runnable && self.act(then).runnable {
            self.set_runnable(then, false);
            changed.then = true;
        }
    }

    /// Makes `then` unrunnable if it waits for the unrunnable stop of a blocked, unmanaged resource.
    fn block_behind_unmanaged_stop(
        &mut self,
        first: ActionId,
        then: ActionId,
        flags: u32,
        changed: &mut Changed,
    ) {
        if flags & (THEN_IMPLIES_FIRST | FIRST_IMPLIES_THEN | INTERMEDIATE_STOP) == 0 {
            return;
        }
        let known = self.act(first);
        let Some(resource) = known.resource else { return };
        if known.task == Task::Stop
            && !known.runnable
            && !self.rsc(resource).managed
            && self.rsc(resource).blocked
            && self.act(then).runnable
        {
            self.clear_flag(then, Flag::Runnable, first);
            changed.then = true;
        }
    }
}
