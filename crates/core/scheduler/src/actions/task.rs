//! The tasks of actions, and the keys that identify actions in the history and the graph.

use crate::model::{ActionId, Cluster, NodeIndex, ResourceId};

/// The operation that an action performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Task {
    Start,
    /// Pseudo-action: a group or clone has finished starting.
    Running,
    Stop,
    Stopped,
    Promote,
    Promoted,
    Demote,
    Demoted,
    Monitor,
    MigrateTo,
    MigrateFrom,
    Notify,
    Notified,
    Delete,
    Cancel,
    ReloadAgent,
    ClearFailcount,
    /// Fencing or unfencing a node.
    Fence,
    Shutdown,
    LrmDelete,
    /// Pseudo-action: the resources that free capacity on a node have stopped.
    LoadStopped,
    /// Pseudo-action: enough of several actions are runnable.
    OneOrMore,
    /// Pseudo-action: notifies remote and guest nodes that their maintenance begins or ends.
    MaintenanceNodes,
    /// An agent-specific operation, by its index in `Catalogue::task_names`.
    Other(u16),
}

/// The names of the built-in tasks.
const NAMES: [(Task, &str); 23] = [
    (Task::Start, "start"),
    (Task::Running, "running"),
    (Task::Stop, "stop"),
    (Task::Stopped, "stopped"),
    (Task::Promote, "promote"),
    (Task::Promoted, "promoted"),
    (Task::Demote, "demote"),
    (Task::Demoted, "demoted"),
    (Task::Monitor, "monitor"),
    (Task::MigrateTo, "migrate_to"),
    (Task::MigrateFrom, "migrate_from"),
    (Task::Notify, "notify"),
    (Task::Notified, "notified"),
    (Task::Delete, "delete"),
    (Task::Cancel, "cancel"),
    (Task::ReloadAgent, "reload-agent"),
    (Task::ClearFailcount, "clear_failcount"),
    (Task::Fence, "stonith"),
    (Task::Shutdown, "do_shutdown"),
    (Task::LrmDelete, "lrm_delete"),
    (Task::LoadStopped, "load_stopped"),
    (Task::OneOrMore, "one-or-more"),
    (Task::MaintenanceNodes, "maintenance_nodes"),
];

impl Task {
    /// Returns the built-in task with the given name, or `None` for an agent-specific one.
    pub(crate) fn known(name: &str) -> Option<Task> {
        NAMES.iter().find(|(_, known)| *known == name).map(|(task, _)| *task)
    }

    /// Returns the pseudo-action that marks the end of this task for a group, clone or bundle.
    pub(crate) fn end(self) -> Task {
        match self {
            Task::Start => Task::Running,
            Task::Stop => Task::Stopped,
            Task::Promote => Task::Promoted,
            Task::Demote => Task::Demoted,
            other => other,
        }
    }

    /// Returns the members' task whose end this pseudo-action marks. The inverse of `end`.
    pub(crate) fn of_members(self) -> Task {
        match self {
            Task::Running => Task::Start,
            Task::Stopped => Task::Stop,
            Task::Promoted => Task::Promote,
            Task::Demoted => Task::Demote,
            other => other,
        }
    }
}

/// The form of the key that identifies an action.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    /// `RESOURCE_TASK_INTERVAL`.
    Operation,
    /// `RESOURCE_PHASE_notify_TASK_0`.
    Notify(&'static str, Task),
    /// The name of an action that belongs to no resource.
    Named(Box<str>),
}

/// Returns the key of an operation in the history: `RESOURCE_TASK_MILLISECONDS`.
pub(crate) fn operation_key(resource: &str, task: &str, interval_ms: u64) -> String {
    // Every action of a plan needs a key, and most have interval 0. Build those without the cost of `format!`.
    if interval_ms > 0 {
        return format!("{resource}_{task}_{interval_ms}");
    }
    let mut key = String::with_capacity(resource.len() + task.len() + "__0".len());
    key.push_str(resource);
    key.push('_');
    key.push_str(task);
    key.push_str("_0");
    key
}

impl Cluster<'_> {
    /// Returns the task with the given name, and registers the name if it is new.
    pub(crate) fn task(&mut self, name: &str) -> Task {
        if let Some(task) = self.find_task(name) {
            return task;
        }
        self.catalogue.task_names.push(name.to_owned());
        Task::Other(u16::try_from(self.catalogue.task_names.len() - 1).unwrap_or(u16::MAX))
    }

    /// Returns the task with the given name, if it is built in or registered.
    pub(crate) fn find_task(&self, name: &str) -> Option<Task> {
        Task::known(name).or_else(|| {
            let at = self.catalogue.task_names.iter().position(|known| known == name)?;
            u16::try_from(at).ok().map(Task::Other)
        })
    }

    pub fn task_name(&self, task: Task) -> &str {
        match task {
            Task::Other(at) => self.catalogue.task_names.get(usize::from(at)).map_or("", String::as_str),
            known => NAMES.iter().find(|(task, _)| *task == known).map_or("", |(_, name)| name),
        }
    }

    /// Returns an action's key, with `resource` as the resource's name (its ID or its name in the history).
    pub(crate) fn key_with(&self, action: ActionId, resource: &str) -> String {
        let known = self.act(action);
        match &known.key {
            Key::Operation => {
                let task = if known.task == Task::Cancel { known.cancels } else { known.task };
                operation_key(resource, self.task_name(task), known.interval_ms)
            }
            Key::Notify(phase, task) => format!("{resource}_{phase}_notify_{}_0", self.task_name(*task)),
            Key::Named(name) => name.to_string(),
        }
    }

    /// Returns the key that the action would have in the history. `resource` is the resource's name there.
    pub(crate) fn history_key(&self, action: ActionId, resource: &str) -> String {
        let known = self.act(action);
        match (known.task, known.meta.get("notify_type"), known.meta.get("notify_operation")) {
            (Task::Notify, Some(phase), Some(task)) => format!("{resource}_{phase}_notify_{task}_0"),
            (Task::Notified, _, _) => operation_key(resource, "notified", 0),
            _ => self.key_with(action, resource),
        }
    }

    /// Returns an action's key, with the ID of its resource.
    pub fn key_of(&self, action: ActionId) -> String {
        let resource = self.act(action).resource.map_or("", |resource| self.rsc(resource).id.as_str());
        self.key_with(action, resource)
    }

    /// Returns a resource's actions with the given task and interval, in creation order.
    pub(crate) fn actions_of(
        &self,
        resource: ResourceId,
        task: Task,
        interval_ms: u64,
    ) -> impl Iterator<Item = ActionId> {
        let matches = move |action: &ActionId| {
            let known = self.act(*action);
            known.task == task && known.interval_ms == interval_ms
        };
        self.rsc(resource).actions.iter().copied().filter(matches)
    }

    /// Returns a resource's non-recurring action with the given task on a node.
    pub(crate) fn action_on(&self, resource: ResourceId, task: Task, node: NodeIndex) -> Option<ActionId> {
        self.actions_of(resource, task, 0).find(|action| self.act(*action).node == Some(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_task_has_one_name() {
        for (task, name) in NAMES {
            assert_eq!(Task::known(name), Some(task));
        }
        assert_eq!(Task::known("sing"), None);
    }
}
