//! Methods through which other phases change the order. They can add relations, but not remove them.

use super::{End, Order};
use crate::model::{ActionId, Cluster, ResourceId, Task};

impl Cluster<'_> {
    /// Adds a relation that is resolved once all actions exist.
    pub(crate) fn order(&mut self, first: End, then: End, flags: u32) {
        self.relations.orders.push(Order { first, then, flags });
    }

    /// Like `order`, for the tasks of two resources.
    pub(crate) fn order_tasks(&mut self, first: (ResourceId, Task), then: (ResourceId, Task), flags: u32) {
        self.order(End::Task(first.0, first.1), End::Task(then.0, then.1), flags);
    }

    /// Adds a relation between two actions immediately.
    pub(crate) fn order_actions(&mut self, first: ActionId, then: ActionId, flags: u32) {
        self.relate(first, then, flags);
    }

    /// Updates the flags of a group's or clone's pseudo-actions from its members, newest action first.
    pub(crate) fn learn_from_parts(&mut self, whole: ResourceId) {
        for at in (0..self.rsc(whole).actions.len()).rev() {
            self.flags_of(self.rsc(whole).actions[at], None);
        }
    }

    /// Adjusts the existing actions of a resource that cannot be assigned. Stops become required. Starts, promotes and recurring
    /// operations become unrunnable, except monitors of the stopped role.
    pub(crate) fn give_up_actions(&mut self, resource: ResourceId) {
        for at in 0..self.rsc(resource).actions.len() {
            let action = self.rsc(resource).actions[at];
            let known = self.act(action);
            let (task, interval_ms) = (known.task, known.interval_ms);
            let stopped_monitor = known.target_rc == Some(7);
            match task {
                Task::Stop => self.require(action),
                Task::Start | Task::Promote => self.set_runnable(action, false),
                _ if interval_ms > 0 && !stopped_monitor => self.set_runnable(action, false),
                _ => continue,
            }
            // Other actions are updated in their own turn.
            if task == Task::Start {
                self.revisit(action);
            }
        }
    }
}
