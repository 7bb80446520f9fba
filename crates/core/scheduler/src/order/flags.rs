//! Computes whether an action is optional and runnable, as seen from the other end of a relation. The pseudo-actions of groups
//! and clones derive this from their members.

use crate::actions::Key;
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Task, Variant};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Flags {
    pub(crate) optional: bool,
    pub(crate) runnable: bool,
}

impl Cluster<'_> {
    /// Returns an action's flags for a relation with an action on `node`. A clone's pseudo-action is evaluated for that node
    /// only, but counts as runnable if it is runnable on any node.
    pub(super) fn flags_for_relation(&mut self, action: ActionId, node: Option<NodeIndex>) -> Flags {
        let all = self.flags_of(action, None);
        let known = self.act(action);
        let is_clone = known.resource.is_some_and(|resource| self.rsc(resource).variant == Variant::Clone);
        if node.is_none() || !is_clone {
            return all;
        }
        let here = self.flags_of(action, node);
        Flags { optional: here.optional, runnable: here.runnable || all.runnable }
    }

    /// Returns an action's flags. For a pseudo-action, combines the flags of the members' actions, and updates the pseudo-action
    /// to match.
    pub(super) fn flags_of(&mut self, action: ActionId, node: Option<NodeIndex>) -> Flags {
        let known = self.act(action);
        let own = Flags { optional: known.optional, runnable: known.runnable };
        let Some(resource) = known.resource else { return own };
        match self.rsc(resource).variant {
            Variant::Primitive => own,
            Variant::Group => self.group_flags(action, resource, node),
            Variant::Clone => self.clone_flags(action, resource, node),
            Variant::Bundle => {
                // Starts and stops concern the containers. Role changes concern the primitive inside.
                let of_roles = matches!(self.original_task(action), Task::Promote | Task::Demote);
                let parts = self.bundled_clone(resource).filter(|_| of_roles).unwrap_or(resource);
                self.clone_flags(action, parts, node)
            }
        }
    }

    fn group_flags(&mut self, action: ActionId, group: ResourceId, node: Option<NodeIndex>) -> Flags {
        let mut flags = Flags { optional: true, runnable: true };
        let task = self.original_task(action);
        // An unrunnable member action makes the closing pseudo-action unrunnable, but not the opening one.
        let ends = self.act(action).task != task;
        for at in 0..self.rsc(group).children.len() {
            let member = self.rsc(group).children[at];
            let Some(part) = self.first_action(member, task, node) else {
                if !matches!(task, Task::Stop | Task::Demote) {
                    flags.runnable = false;
                }
                continue;
            };
            let part = self.flags_of(part, node);
            if flags.optional && !part.optional {
                flags.optional = false;
                self.require(action);
            }
            if ends && flags.runnable && !part.runnable {
                flags.runnable = false;
                self.set_runnable(action, false);
            }
        }
        flags
    }

    fn clone_flags(&mut self, action: ActionId, clone: ResourceId, node: Option<NodeIndex>) -> Flags {
        let mut flags = Flags { optional: true, runnable: true };
        let task = self.original_task(action);
        let mut any_runnable = false;
        for at in 0.. {
            let Some(instance) = self.instance_at(clone, at) else { break };
            // A group's pseudo-actions have no node, and the group has its own closing pseudo-action for each task.
            let is_group = self.rsc(instance).variant == Variant::Group;
            let own_node = node.filter(|_| !is_group);
            let task = if is_group { self.named_task(action) } else { task };
            let Some(part) = self.first_action(instance, task, own_node) else { continue };
            let part = self.flags_of(part, node);
            if flags.optional && !part.optional {
                flags.optional = false;
                self.require(action);
            }
            any_runnable |= part.runnable;
        }
        if !any_runnable {
            flags.runnable = false;
            if node.is_none() {
                self.set_runnable(action, false);
            }
        }
        flags
    }

    /// Returns the members' task that a pseudo-action or notification represents.
    pub(crate) fn original_task(&self, action: ActionId) -> Task {
        self.named_task(action).of_members()
    }

    /// Returns an action's task. For a notification, returns the task that it announces.
    pub(crate) fn named_task(&self, action: ActionId) -> Task {
        let known = self.act(action);
        match known.key {
            Key::Notify(_, about) => about,
            _ => known.task,
        }
    }

    /// Returns a resource's newest action with a task, restricted to `node` if that is given.
    pub(crate) fn first_action(
        &self,
        resource: ResourceId,
        task: Task,
        node: Option<NodeIndex>,
    ) -> Option<ActionId> {
        self.rsc(resource).actions.iter().rev().copied().find(|action| {
            let known = self.act(*action);
            known.task == task && (node.is_none() || known.node == node)
        })
    }

    /// Returns the action to wait for instead of `first`. For a group, clone or bundle, that is the pseudo-action that closes the
    /// task, or the one that confirms its notifications.
    pub(crate) fn remapped_first(&self, first: ActionId) -> ActionId {
        let known = self.act(first);
        let Some(resource) = known.resource else { return first };
        let resource = self.rsc(resource);
        if resource.variant == Variant::Primitive || known.interval_ms > 0 || known.key != Key::Operation {
            return first;
        }
        let end = known.task.end();
        if end.of_members() == end {
            return first;
        }
        let fits = |key: &Key, action: &ActionId| {
            let other = self.act(*action);
            other.key == *key && (*key != Key::Operation || other.task == end)
        };
        let find = |key: Key| resource.actions.iter().rev().copied().find(|action| fits(&key, action));
        let confirmed = Key::Notify("confirmed-post", end);
        // Only a bundle's clone sends notifications, so a bundle with its own `notify` keeps the opening pseudo-action.
        if resource.variant == Variant::Bundle && resource.notify {
            return first;
        }
        let of_outermost = resource.notify && resource.parent.is_none();
        of_outermost.then(|| find(confirmed)).flatten().or_else(|| find(Key::Operation)).unwrap_or(first)
    }
}
