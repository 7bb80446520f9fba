//! Selects the actions of the plan, and the inputs that each one waits for.

use crate::model::{ActionId, Cluster, Task, Variant};
use crate::order::relation;

/// Relation flags that only order actions, and do not change whether they run.
const ONLY_ORDER: u32 =
    relation::ORDERED | relation::FIRST_IMPLIES_THEN_GRAPHED | relation::THEN_IMPLIES_FIRST_GRAPHED;

impl Cluster<'_> {
    /// Whether an action is part of the plan.
    pub fn is_wanted(&self, action: ActionId) -> bool {
        let known = self.act(action);
        if !known.runnable || known.optional && !known.shown {
            return false;
        }
        // An unmanaged resource gets only probes, recurring operations and their cancellations.
        let unmanaged = known.resource.is_some_and(|resource| !self.rsc(resource).managed);
        if unmanaged && known.task != Task::Monitor && known.interval_ms == 0 {
            return false;
        }
        if known.pseudo || matches!(known.task, Task::Fence | Task::Shutdown) {
            return true;
        }
        let is_remote = known.node.is_some_and(|node| self.node(node).left_alone);
        if is_remote || known.resource.is_some_and(|resource| self.rsc(resource).left_alone) {
            return false;
        }
        // The coordinator can delete the history of an offline node.
        known.task == Task::LrmDelete
            || known
                .node
                .map(|node| self.node(node))
                .is_some_and(|node| node.online && !node.unclean || node.guest && !node.link.needs_reset)
    }

    /// Returns the actions ordered before `then`, sorted by ID, with their relation flags. Several relations between the same two
    /// actions are merged.
    pub fn relations_before(&self, then: ActionId) -> Vec<(ActionId, u32)> {
        let mut relations = self.before(then).to_vec();
        relations.sort_unstable_by_key(|(first, _)| *first);
        relations.dedup_by(|next, kept| {
            let same = next.0 == kept.0;
            if same {
                kept.1 |= next.1;
            }
            same
        });
        relations
    }

    /// Returns the actions that `then` waits for, in the order of `relations_before`.
    #[must_use]
    pub fn inputs_as_related(&self, then: ActionId) -> Vec<ActionId> {
        let relations = self.relations_before(then);
        // A required action counts as an input even if it is not in the plan, where it never completes.
        let required = |first: ActionId| !self.seen_by(then, first).0 || self.act(first).shown;
        relations
            .into_iter()
            .filter(|(first, _)| required(*first))
            .filter(|(first, flags)| self.is_input(*first, then, *flags))
            .map(|(first, _)| first)
            .collect()
    }

    /// Whether a relation makes one action of the plan wait for another.
    pub(crate) fn is_input(&self, first: ActionId, then: ActionId, flags: u32) -> bool {
        let (known, other) = (self.act(first), self.act(then));
        if flags == 0 {
            return false;
        }
        if !self.seen_by(then, first).1
            && (flags & !ONLY_ORDER == 0
                || flags & (relation::MIN_RUNNABLE | relation::UNMIGRATABLE_THEN_BLOCKS) != 0)
        {
            return false;
        }
        // For a migration, this ordering is replaced by separate relations.
        let migrates = known.migratable && known.runnable;
        if flags & relation::IF_FIRST_UNMIGRATABLE != 0 && migrates {
            return false;
        }
        if flags == relation::ORDERED && known.migratable && known.task == Task::Stop {
            return false;
        }
        if flags == relation::IF_ON_SAME_NODE_OR_TARGET {
            // A migration counts against the capacity of its target.
            let place = match other.resource {
                Some(resource) if other.task == Task::MigrateTo => self.rsc(resource).placing.assigned_to,
                _ => other.node,
            };
            return known.node == place && !known.optional;
        }
        if flags == relation::IF_REQUIRED_ON_SAME_NODE {
            // Pseudo-actions have no node, and match every node.
            let apart = known.node.zip(other.node).is_some_and(|(one, another)| one != another);
            return !apart && !known.optional;
        }
        !self.fails_unmanaged(first, then)
    }

    /// Whether `first` is the stop of a failed, unmanaged resource and `then` belongs to a clone. Such a stop does not block the
    /// clone's shutdown.
    fn fails_unmanaged(&self, first: ActionId, then: ActionId) -> bool {
        let (Some(first_resource), Some(then_resource)) = (self.act(first).resource, self.act(then).resource)
        else {
            return false;
        };
        let resource = self.rsc(first_resource);
        first_resource != then_resource
            && resource.failed
            && !resource.managed
            && self.act(first).task == Task::Stop
            && self.rsc(then_resource).variant == Variant::Clone
    }
}
