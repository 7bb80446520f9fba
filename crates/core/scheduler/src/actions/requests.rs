//! The methods through which other phases add actions. Creation order decides the order of the graph, so an action is created as
//! soon as its cause is found. Other phases cannot remove an action or change what it does.
//!
//! The `input` phase also requests fencings (`possible_fencing`, `fence_without_quorum`) and the clearing of fail counts
//! (`forget_failures`). It looks up tasks and their settings (`task`, `settings_for`), which are cached.

use super::{Key, Task};
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId};

impl Cluster<'_> {
    /// Finds or creates a resource's action with interval 0.
    pub(crate) fn resource_action(
        &mut self,
        resource: ResourceId,
        task: Task,
        node: Option<NodeIndex>,
        optional: bool,
    ) -> ActionId {
        self.action_for(Some(resource), task, 0, Key::Operation, node, optional)
    }

    /// Creates an optional action for a recurring operation that the history shows as running.
    pub(crate) fn running_recurring(
        &mut self,
        resource: ResourceId,
        node: NodeIndex,
        task: Task,
        interval_ms: u64,
    ) {
        self.action_for(Some(resource), task, interval_ms, Key::Operation, Some(node), true);
    }

    /// Marks a recurring operation for restart, even if the history shows it as running.
    pub(crate) fn renew_recurring(
        &mut self,
        resource: ResourceId,
        node: NodeIndex,
        task: Task,
        interval_ms: u64,
    ) {
        self.catalogue.stale_recurring.insert((resource, node, task, interval_ms));
    }

    /// Finds or creates the named pseudo-action that is runnable if enough of the actions before it are.
    pub(crate) fn one_or_more(&mut self, name: &str) -> ActionId {
        let action = self.free_action(Task::OneOrMore, name, None, true);
        self.make_pseudo(action);
        self.set_runnable(action, true);
        action
    }

    /// Makes all existing actions of a resource optional.
    pub(crate) fn waive_actions_of(&mut self, resource: ResourceId) {
        for at in 0..self.rsc(resource).actions.len() {
            self.waive(self.rsc(resource).actions[at]);
        }
    }

    /// Makes an action optional because another one replaces it. For a reload, also clears the resource's `reload` flag.
    pub(crate) fn supersede(&mut self, action: ActionId) {
        self.waive(action);
        if self.act(action).task == Task::ReloadAgent
            && let Some(resource) = self.act(action).resource
        {
            self.resources[resource.0 as usize].reload.0 = false;
        }
    }
}
