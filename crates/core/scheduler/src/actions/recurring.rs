//! Schedules the recurring operations that should run, and cancels those that should not.

use super::Key;
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Role, Task};
use crate::order::{End, relation};

/// Operations that change a resource run once, whatever interval is configured for them.
const NEVER_RECUR: [&str; 7] =
    ["start", "stop", "promote", "demote", "reload-agent", "migrate_to", "migrate_from"];

/// A configured recurring operation.
#[derive(Clone, Copy)]
struct Recurring {
    task: Task,
    interval_ms: u64,
    role: Option<Role>,
}

impl<'a> Cluster<'a> {
    pub(super) fn create_recurring(&mut self, resource: ResourceId) {
        let known = self.rsc(resource);
        if known.blocked || known.maintenance || known.left_alone {
            return;
        }
        let place = known.placing.assigned_to;
        let wanted = known.placing.next_role != Role::Stopped || !known.managed;
        let start = place
            .filter(|node| !self.node(*node).maintenance && wanted)
            .map(|node| (self.resource_action(resource, Task::Start, Some(node), true), node));
        for at in 0..self.rsc(resource).ops.len() {
            let op = &self.rsc(resource).ops[at];
            if op.interval_ms == 0 || !op.enabled || NEVER_RECUR.contains(&op.name.as_str()) {
                continue;
            }
            if op.ambiguous {
                let text = format!(
                    "Ignoring operation '{}' of '{}' every {} ms: it is there more than once",
                    op.name,
                    self.rsc(resource).id,
                    op.interval_ms
                );
                if !self.warnings.contains(&text) {
                    self.warnings.push(text);
                }
                continue;
            }
            let (interval_ms, role) = (op.interval_ms, op.role);
            let task = match Task::known(&op.name) {
                Some(task) => task,
                None => {
                    let name = op.name.clone();
                    self.task(&name)
                }
            };
            let op = Recurring { task, interval_ms, role };
            if role == Some(Role::Stopped) {
                self.create_inactive_monitor(resource, op, place);
            } else if let Some((start, node)) = start {
                self.create_active_monitor(resource, op, start, node);
            }
        }
    }

    /// Whether history shows the recurring operation as running on a node.
    pub(crate) fn is_recurring_on(
        &self,
        resource: ResourceId,
        node: NodeIndex,
        task: Task,
        interval_ms: u64,
    ) -> bool {
        self.active_recurring.contains(&(resource, node, task, interval_ms))
    }

    fn create_active_monitor(
        &mut self,
        resource: ResourceId,
        op: Recurring,
        start: ActionId,
        node: NodeIndex,
    ) {
        let next = self.rsc(resource).placing.next_role;
        let here = (resource, node, op.task, op.interval_ms);
        let running =
            self.active_recurring.contains(&here) && !self.catalogue.stale_recurring.contains(&here);
        // A monitor without a role applies to every role except promoted.
        if op.role.map_or(next == Role::Promoted, |role| role != next) {
            // If a restart is already required, it ends the monitor anyway.
            if running && self.act(start).optional {
                self.cancel_for_role(resource, op, node);
            }
            return;
        }
        let monitor =
            self.action_for(Some(resource), op.task, op.interval_ms, Key::Operation, Some(node), running);
        let known = self.node(node);
        if !self.act(start).runnable || !known.online || known.unclean {
            self.set_runnable(monitor, false);
        }
        if next == Role::Promoted {
            self.act_mut(monitor).target_rc = Some(8);
        }
        if !self.rsc(resource).managed {
            return;
        }
        let implied = relation::FIRST_IMPLIES_THEN | relation::UNRUNNABLE_FIRST_BLOCKS;
        self.order(End::Task(resource, Task::Start), End::Action(monitor), implied);
        if *self.rsc(resource).reload {
            self.order(End::Task(resource, Task::ReloadAgent), End::Action(monitor), implied);
        }
        let change = match (self.rsc(resource).role, next) {
            (_, Role::Promoted) => Task::Promote,
            (Role::Promoted, _) => Task::Demote,
            _ => return,
        };
        let ordered = relation::ORDERED | relation::UNRUNNABLE_FIRST_BLOCKS;
        self.order(End::Task(resource, change), End::Action(monitor), ordered);
    }

    /// Cancels a monitor that does not apply to the next role, before the role changes.
    fn cancel_for_role(&mut self, resource: ResourceId, op: Recurring, node: NodeIndex) {
        let cancel = self.cancel(resource, node, op.task, op.interval_ms, "changed role");
        let known = self.rsc(resource);
        let change = match (known.role, known.placing.next_role) {
            (Role::Started | Role::Unpromoted, Role::Promoted) => Task::Promote,
            (Role::Started | Role::Unpromoted, Role::Stopped) => Task::Stop,
            (Role::Promoted, _) => Task::Demote,
            _ => return,
        };
        self.order(End::Action(cancel), End::Task(resource, change), relation::UNRUNNABLE_FIRST_BLOCKS);
    }

    /// Cancels a recurring operation.
    pub(super) fn cancel(
        &mut self,
        resource: ResourceId,
        node: NodeIndex,
        task: Task,
        interval_ms: u64,
        why: &str,
    ) -> ActionId {
        let found = self.rsc(resource).actions.iter().copied().find(|action| {
            let action = self.act(*action);
            action.task == Task::Cancel
                && action.cancels == task
                && action.interval_ms == interval_ms
                && action.node == Some(node)
        });
        if let Some(found) = found {
            return found;
        }
        // Turn the action of the running operation into its cancellation, so that nothing can require it later.
        let running =
            self.actions_of(resource, task, interval_ms).find(|action| self.act(*action).node == Some(node));
        let id = running.unwrap_or_else(|| {
            self.new_action(Some(resource), Task::Cancel, interval_ms, Key::Operation, Some(node), false)
        });
        let settings = self.settings_for(Some(resource), task, interval_ms);
        let name = self.task_name(task).to_owned();
        let action = self.act_mut(id);
        action.settings = settings;
        (action.task, action.cancels) = (Task::Cancel, task);
        action.meta.insert("operation".into(), name);
        self.require(id);
        self.give_reason(id, why, true);
        self.judge_runnable(id);
        id
    }

    /// Schedules a monitor for the stopped role, which checks that the resource does not run on any node but the assigned one.
    fn create_inactive_monitor(&mut self, resource: ResourceId, op: Recurring, place: Option<NodeIndex>) {
        // Instances of an anonymous clone share their history, so it cannot show which of them is stopped.
        if self.in_anonymous_clone(resource) {
            return;
        }
        for node in self.node_indices() {
            let running = self.is_recurring_on(resource, node, op.task, op.interval_ms);
            if place == Some(node) {
                if running {
                    self.cancel_where_active(resource, op, node);
                }
                continue;
            }
            let known = self.node(node);
            if known.ping || known.left_alone || known.latent {
                continue;
            }
            let monitor =
                self.action_for(Some(resource), op.task, op.interval_ms, Key::Operation, Some(node), running);
            self.act_mut(monitor).target_rc = Some(7);
            if self.rsc(resource).managed
                && let Some(probe) = self.action_on(resource, Task::Monitor, node)
            {
                self.order_actions(probe, monitor, relation::UNRUNNABLE_FIRST_BLOCKS);
            }
            self.order_after_stops(resource, node, monitor);
            let known = self.node(node);
            if !known.online || known.unclean {
                self.set_runnable(monitor, false);
            }
        }
    }

    /// Cancels the monitor for the stopped role on the node where the resource will be active.
    fn cancel_where_active(&mut self, resource: ResourceId, op: Recurring, node: NodeIndex) {
        let cancel = self.cancel(resource, node, op.task, op.interval_ms, "resource is starting");
        if matches!(self.rsc(resource).placing.next_role, Role::Started | Role::Unpromoted) {
            let flags = relation::UNRUNNABLE_FIRST_BLOCKS;
            self.order(End::Action(cancel), End::Task(resource, Task::Start), flags);
        }
    }

    /// Orders the monitor for the stopped role after the resource's stops on the node.
    fn order_after_stops(&mut self, resource: ResourceId, node: NodeIndex, monitor: ActionId) {
        let managed = self.rsc(resource).managed;
        let stops: Vec<ActionId> = self
            .actions_of(resource, Task::Stop, 0)
            .filter(|stop| self.act(*stop).node == Some(node))
            .collect();
        for stop in stops {
            let known = self.act(stop);
            let (optional, runnable) = (known.optional, known.runnable);
            if !optional && !managed {
                self.waive(monitor);
            }
            if !runnable {
                self.set_runnable(monitor, false);
            }
            if managed {
                let flags = relation::FIRST_IMPLIES_THEN | relation::UNRUNNABLE_FIRST_BLOCKS;
                self.order(End::Action(stop), End::Action(monitor), flags);
            }
        }
    }

    /// Whether the resource is in a clone and is itself not globally unique. A clone that is anonymous only because one of its
    /// parts must be does not make the other parts anonymous.
    fn in_anonymous_clone(&self, resource: ResourceId) -> bool {
        self.clone_of(resource).is_some() && !self.rsc(resource).unique
    }
}
