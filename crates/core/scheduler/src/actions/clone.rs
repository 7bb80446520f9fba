//! The pseudo-actions of a clone, and the ordering of its instances between them.

use crate::model::{ActionId, Cluster, ResourceId, Task};
use crate::order::relation::{
    FIRST_IMPLIES_THEN_GRAPHED, ORDERED, THEN_IMPLIES_FIRST_GRAPHED, UNRUNNABLE_FIRST_BLOCKS,
};
use crate::score::INFINITY;

/// Summary of a clone's instances. Each flag is set if it holds for at least one instance.
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct InstanceSummary {
    active: bool,
    starting: bool,
    stopping: bool,
    /// The same instance both stops and starts.
    restarting: bool,
    promoting: bool,
    demoting: bool,
}

impl<'a> Cluster<'a> {
    pub(super) fn create_clone_actions(&mut self, clone: ResourceId) {
        for instance in self.rsc(clone).children.clone() {
            self.create_resource_actions(instance);
        }
        let summary = self.summary(&self.family(clone));
        let changes = self.create_start_and_stop(clone, summary);
        self.create_notification_pseudo_actions(clone, changes);
        if self.in_promotable(clone) {
            let promote = self.clone_pseudo_action(clone, Task::Promote, !summary.promoting);
            let promoted = self.last_pseudo_action(clone, Task::Promoted, !summary.promoting);
            self.create_notification_pseudo_actions(clone, [(Task::Promote, promote, promoted)]);
            let demote = self.clone_pseudo_action(clone, Task::Demote, !summary.demoting);
            let demoted = self.last_pseudo_action(clone, Task::Demoted, !summary.demoting);
            self.create_notification_pseudo_actions(clone, [(Task::Demote, demote, demoted)]);
        }
        self.order_notification_pseudo_actions(clone);
    }

    pub(super) fn summary(&self, parts: &[ResourceId]) -> InstanceSummary {
        let mut summary = InstanceSummary::default();
        for &part in parts.iter().filter(|part| self.rsc(**part).children.is_empty()) {
            self.add_to_summary(part, &mut summary);
        }
        summary
    }

    /// Creates the start and stop pseudo-actions of a clone or bundle. Returns each task with its begin and end action.
    pub(super) fn create_start_and_stop(
        &mut self,
        whole: ResourceId,
        summary: InstanceSummary,
    ) -> [(Task, ActionId, ActionId); 2] {
        let start = self.clone_pseudo_action(whole, Task::Start, !summary.starting);
        let started = self.last_pseudo_action(whole, Task::Running, !summary.starting);
        self.set_runnable(started, summary.active || summary.starting);
        let stop = self.clone_pseudo_action(whole, Task::Stop, !summary.stopping);
        let stopped = self.last_pseudo_action(whole, Task::Stopped, !summary.stopping);
        if !summary.restarting {
            self.make_migratable(stop);
        }
        [(Task::Start, start, started), (Task::Stop, stop, stopped)]
    }

    fn clone_pseudo_action(&mut self, clone: ResourceId, task: Task, optional: bool) -> ActionId {
        self.pseudo_action(clone, task, optional, true)
    }

    /// Creates the pseudo-action that ends a change of a clone. It gets the highest priority, so that it is not delayed.
    pub(super) fn last_pseudo_action(&mut self, clone: ResourceId, task: Task, optional: bool) -> ActionId {
        let action = self.clone_pseudo_action(clone, task, optional);
        self.act_mut(action).priority = INFINITY;
        action
    }

    fn add_to_summary(&self, member: ResourceId, summary: &mut InstanceSummary) {
        summary.active |= !self.rsc(member).running_on.is_empty();
        let (mut starting, mut stopping) = (false, false);
        for &action in self.rsc(member).actions.iter() {
            let action = self.act(action);
            if action.optional {
                continue;
            }
            match action.task {
                Task::Start => starting |= action.runnable,
                // A stop implied by fencing counts too.
                Task::Stop => stopping |= action.runnable || action.pseudo,
                Task::Promote => summary.promoting = true,
                Task::Demote => summary.demoting = true,
                _ => {}
            }
        }
        summary.starting |= starting;
        summary.stopping |= stopping;
        summary.restarting |= starting && stopping;
    }

    pub(super) fn create_clone_orders(&mut self, clone: ResourceId) {
        let options = self.rsc(clone).clone.clone().unwrap_or_default();
        self.order_tasks((clone, Task::Stopped), (clone, Task::Start), ORDERED);
        self.order_tasks((clone, Task::Start), (clone, Task::Running), UNRUNNABLE_FIRST_BLOCKS);
        self.order_tasks((clone, Task::Stop), (clone, Task::Stopped), UNRUNNABLE_FIRST_BLOCKS);
        if options.promotable {
            self.order_tasks((clone, Task::Demoted), (clone, Task::Stop), ORDERED);
            self.order_tasks((clone, Task::Running), (clone, Task::Promote), UNRUNNABLE_FIRST_BLOCKS);
        }
        let mut instances = self.rsc(clone).children.clone();
        if options.ordered {
            instances.sort_by_key(|instance| self.rsc(*instance).instance);
        }
        for (at, &instance) in instances.iter().enumerate() {
            self.create_resource_orders(instance);
            self.order_tasks(
                (clone, Task::Start),
                (instance, Task::Start),
                UNRUNNABLE_FIRST_BLOCKS | THEN_IMPLIES_FIRST_GRAPHED,
            );
            self.order_tasks((instance, Task::Start), (clone, Task::Running), FIRST_IMPLIES_THEN_GRAPHED);
            self.order_tasks((clone, Task::Stop), (instance, Task::Stop), THEN_IMPLIES_FIRST_GRAPHED);
            self.order_tasks((instance, Task::Stop), (clone, Task::Stopped), FIRST_IMPLIES_THEN_GRAPHED);
            if options.ordered {
                // Order against every later instance, because those in between may have no actions.
                for &later in &instances[at + 1..] {
                    self.order_tasks((instance, Task::Start), (later, Task::Start), ORDERED);
                    self.order_tasks((later, Task::Stop), (instance, Task::Stop), ORDERED);
                }
            }
        }
        if options.promotable {
            self.order_promotable(clone, &instances, options.ordered);
        }
    }

    /// Orders demotions and stops before starts and promotions.
    pub(super) fn order_role_changes(&mut self, clone: ResourceId) {
        for (first, then) in [
            (Task::Stopped, Task::Start),
            (Task::Stopped, Task::Promote),
            (Task::Demoted, Task::Stop),
            (Task::Demoted, Task::Start),
            (Task::Demoted, Task::Promote),
            (Task::Running, Task::Promote),
            (Task::Demote, Task::Demoted),
        ] {
            self.order_tasks((clone, first), (clone, then), ORDERED);
        }
    }

    fn order_promotable(&mut self, clone: ResourceId, instances: &[ResourceId], ordered: bool) {
        self.order_role_changes(clone);
        let mut previous: Option<ResourceId> = None;
        for &instance in instances {
            self.order_tasks((instance, Task::Demote), (instance, Task::Promote), ORDERED);
            self.order_tasks((clone, Task::Promote), (instance, Task::Promote), ORDERED);
            self.order_tasks((instance, Task::Promote), (clone, Task::Promoted), ORDERED);
            let previous = previous.replace(instance).filter(|_| ordered);
            if let Some(previous) = previous {
                self.order_tasks((previous, Task::Promote), (instance, Task::Promote), ORDERED);
            }
            self.order_tasks((clone, Task::Demote), (instance, Task::Demote), THEN_IMPLIES_FIRST_GRAPHED);
            self.order_tasks((instance, Task::Demote), (clone, Task::Demoted), FIRST_IMPLIES_THEN_GRAPHED);
            if let Some(previous) = previous {
                self.order_tasks((instance, Task::Demote), (previous, Task::Demote), ORDERED);
            }
        }
    }
}
