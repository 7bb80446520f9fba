//! Blocks the mandatory colocation dependents of a resource that cannot start.

use crate::actions::Reason;
use crate::model::{ActionId, Cluster, ResourceId, Role, Task};
use crate::score::INFINITY;

impl Cluster<'_> {
    /// If a resource cannot start (or be promoted) anywhere, blocks the starts or promotions of its mandatory colocation
    /// dependents, transitively.
    pub(super) fn block_colocation_dependents(&mut self, action: ActionId) {
        let mut open = vec![action];
        while let Some(action) = open.pop() {
            let Some(primary) = self.act(action).resource else { continue };
            let why = self.outermost(primary);
            for (resource, task) in self.blocked_with(action) {
                self.block_task(resource, task, why, &mut open);
            }
        }
    }

    /// Returns the dependents' tasks that an unrunnable start or promote blocks.
    fn blocked_with(&mut self, action: ActionId) -> Vec<(ResourceId, Task)> {
        let known = self.act(action);
        if known.runnable || !matches!(known.task, Task::Start | Task::Promote) {
            return Vec::new();
        }
        let Some(resource) = known.resource else { return Vec::new() };
        let task = known.task;
        let top = self.outermost(resource);
        // Dependents are blocked only if the action is unrunnable for every child.
        for &child in &self.rsc(top).children {
            let part = self.first_action(child, task, None);
            if part.is_none_or(|part| self.act(part).runnable) {
                return Vec::new();
            }
        }
        let mut blocked = Vec::new();
        for &at in self.with_this(top).iter() {
            let colocation = &self.colocations[at];
            if colocation.score < INFINITY
                || task == Task::Promote && colocation.primary_role != Some(Role::Promoted)
            {
                continue;
            }
            let promoted = colocation.dependent_role == Some(Role::Promoted);
            blocked.push((colocation.dependent, if promoted { Task::Promote } else { Task::Start }));
        }
        blocked
    }

    fn block_task(&mut self, resource: ResourceId, task: Task, why: ResourceId, open: &mut Vec<ActionId>) {
        for member in self.family(resource) {
            for at in 0..self.rsc(member).actions.len() {
                let action = self.rsc(member).actions[at];
                if self.act(action).task != task || !self.act(action).runnable {
                    continue;
                }
                self.set_runnable(action, false);
                self.give_reason(action, Reason::Colocation(why), false);
                open.push(action);
                // Update this action before the next part is blocked. Its successors are updated in their own turn.
                let mark = self.relations.worklist.mark();
                self.revisit(action);
                self.visit_now(mark);
            }
        }
    }
}
