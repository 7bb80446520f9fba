//! The transition summary: the planned change of each node and resource.

use crate::model::{ActionId, Cluster, NodeIndex, Recovery, ResourceId, Role, Task, Variant};

/// The kind of a planned change of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    Start,
    Stop,
    Restart,
    Recover,
    Move,
    Migrate,
    Promote,
    Demote,
    RePromote,
    Reload,
}

/// A planned change of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceChange {
    pub resource: ResourceId,
    pub verb: Verb,
    /// The current node.
    pub from: Option<NodeIndex>,
    /// The planned node.
    pub to: Option<NodeIndex>,
    /// The action that carries the change out.
    pub(crate) action: Option<ActionId>,
    /// The action that has the reason, if that is not `action`.
    pub(crate) source: Option<ActionId>,
    /// The current role.
    pub role: Role,
    pub next_role: Role,
}

/// A planned fencing of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeChange {
    /// The description, such as `Fence (reboot)`.
    pub task: String,
    pub node: NodeIndex,
    pub reason: Option<String>,
}

impl Verb {
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Verb::Start => "Start",
            Verb::Stop => "Stop",
            Verb::Restart => "Restart",
            Verb::Recover => "Recover",
            Verb::Move => "Move",
            Verb::Migrate => "Migrate",
            Verb::Promote => "Promote",
            Verb::Demote => "Demote",
            Verb::RePromote => "Re-promote",
            Verb::Reload => "Reload",
        }
    }

    /// Whether the action interrupts a running resource, at least temporarily.
    pub fn interrupts(self) -> bool {
        match self {
            Verb::Stop | Verb::Restart | Verb::Recover | Verb::Move | Verb::Demote | Verb::RePromote => true,
            Verb::Start | Verb::Migrate | Verb::Promote | Verb::Reload => false,
        }
    }
}

impl Cluster<'_> {
    /// Returns the planned fencing actions.
    #[must_use]
    pub fn node_changes(&self) -> Vec<NodeChange> {
        let mut changes = Vec::new();
        for &id in self.free_actions().iter().rev() {
            let action = self.act(id);
            let Some(node) = action.node.filter(|_| !action.optional) else { continue };
            let task = match action.task {
                Task::Fence => {
                    format!("Fence ({})", action.meta.get("stonith_action").map_or("", String::as_str))
                }
                _ => continue,
            };
            changes.push(NodeChange { task, node, reason: self.reason_text(id) });
        }
        changes
    }

    /// Returns the reason for a change, and whether the change is blocked.
    pub fn why(&self, change: &ResourceChange) -> (Option<String>, bool) {
        let source = change.source.or(change.action);
        let reason = source.and_then(|source| self.reason_text(source));
        (reason, change.action.is_none_or(|action| !self.act(action).runnable))
    }

    /// Returns the planned changes of all primitives.
    #[must_use]
    pub fn changes(&self) -> Vec<ResourceChange> {
        let mut changes = Vec::new();
        for top in &self.top {
            // The assignment phase reorders clone instances, so sort them by number again.
            let mut instances = self.rsc(*top).children.clone();
            if self.rsc(*top).variant == Variant::Clone {
                instances.sort_by_key(|instance| self.rsc(*instance).instance);
            }
            if self.rsc(*top).variant == Variant::Bundle {
                let parts = self.rsc(*top).replicas.iter();
                instances = parts
                    .flat_map(|its| [its.ip, Some(its.container), its.connection, its.inside])
                    .flatten()
                    .collect();
            }
            let parts = if instances.is_empty() { vec![*top] } else { instances };
            for member in parts.into_iter().flat_map(|part| self.family_in_order(part)) {
                if self.rsc(member).variant == Variant::Primitive {
                    self.add_changes(&mut changes, member);
                }
            }
        }
        changes
    }

    fn add_changes(&self, changes: &mut Vec<ResourceChange>, resource: ResourceId) {
        let known = self.rsc(resource);
        let current = self.current_node(resource);
        let next = known.placing.assigned_to;
        if !known.managed || (current.is_none() && (next.is_none() || known.orphan)) {
            return;
        }
        // Planning a recovery leaves an active resource with the role `Stopped`.
        let role = if current.is_some() && known.role <= Role::Stopped { Role::Started } else { known.role };
        let mut collector = ChangeCollector {
            changes,
            resource,
            current,
            next,
            moved: matches!((current, next), (Some(current), Some(next)) if current != next),
            role,
            next_role: known.placing.next_role,
            start: next.and_then(|next| self.action_on(resource, Task::Start, next)),
            stop: None,
        };
        let possible = collector.start.is_some_and(|start| self.act(start).runnable);
        collector.stop = match current {
            Some(current) if possible => self.action_on(resource, Task::Stop, current).or_else(|| {
                // With `stop_unexpected`, the resource stays on this node but stops on others.
                let unexpected = known.recovery == Recovery::StopUnexpected;
                unexpected.then(|| self.actions_of(resource, Task::Stop, 0).next()).flatten()
            }),
            _ => self.actions_of(resource, Task::Stop, 0).next(),
        };
        if role == known.placing.next_role {
            self.collect_same_role(&mut collector, possible);
        } else {
            self.collect_role_change(&mut collector, possible);
        }
    }

    fn is_required(&self, action: Option<ActionId>) -> bool {
        action.is_some_and(|action| !self.act(action).optional)
    }

    /// Returns the action that has the reason for a stop: the stop itself if it has one, otherwise the start.
    fn who_knows(&self, stop: Option<ActionId>, start: Option<ActionId>) -> Option<ActionId> {
        stop.filter(|stop| self.act(*stop).reason.is_some()).or(start)
    }

    fn collect_same_role(&self, collector: &mut ChangeCollector<'_>, possible: bool) {
        let known = self.rsc(collector.resource);
        let (current, next, start, stop) =
            (collector.current, collector.next, collector.start, collector.stop);
        let there = |task: Task| next.and_then(|next| self.action_on(collector.resource, task, next));
        let arrive = there(Task::MigrateFrom).filter(|arrive| self.act(*arrive).runnable);
        if self.is_required(arrive) {
            collector.add(Verb::Migrate, current, next, start.or(arrive), None);
        } else if *known.reload {
            collector.add(Verb::Reload, current, next, start, None);
        } else if !self.is_required(start) {
            let (promote, demote) = (there(Task::Promote), there(Task::Demote));
            if self.is_required(demote) && self.is_required(promote) {
                collector.add(Verb::RePromote, current, next, promote, demote);
            }
        } else if !possible {
            collector.add(Verb::Stop, current, None, stop, self.who_knows(stop, start));
        } else if collector.moved {
            collector.add(if known.failed { Verb::Recover } else { Verb::Move }, current, next, stop, None);
        } else if known.failed {
            collector.add(Verb::Recover, current, None, stop, None);
        } else {
            collector.add(Verb::Restart, current, next, start, None);
        }
    }

    fn collect_role_change(&self, collector: &mut ChangeCollector<'_>, possible: bool) {
        let known = self.rsc(collector.resource);
        let (current, next, start, stop) =
            (collector.current, collector.next, collector.start, collector.stop);
        let there = |task: Task| next.and_then(|next| self.action_on(collector.resource, task, next));
        let stopping = known.placing.next_role <= Role::Stopped || start.is_some() && !possible;
        if stop.is_some() && stopping {
            for &node in &known.running_on {
                let stop = self.action_on(collector.resource, Task::Stop, node);
                collector.add(Verb::Stop, Some(node), None, stop, self.who_knows(stop, start));
            }
        } else if stop.is_some() && known.failed && known.stop_on_fail {
            collector.add(Verb::Recover, current, next, stop, start);
        } else if collector.moved {
            collector.add(Verb::Move, current, next, stop, None);
        } else if *known.reload {
            collector.add(Verb::Reload, current, next, start, None);
        } else if self.is_required(stop) {
            collector.add(Verb::Restart, current, next, start, None);
        } else if collector.role == Role::Promoted {
            collector.add(Verb::Demote, current, next, there(Task::Demote), None);
        } else if known.placing.next_role == Role::Promoted {
            collector.add(Verb::Promote, current, next, there(Task::Promote), None);
        } else if collector.role <= Role::Stopped && known.placing.next_role > Role::Stopped {
            collector.add(Verb::Start, current, next, start, None);
        }
    }
}

/// Context for collecting the changes of one resource.
struct ChangeCollector<'c> {
    changes: &'c mut Vec<ResourceChange>,
    resource: ResourceId,
    current: Option<NodeIndex>,
    next: Option<NodeIndex>,
    moved: bool,
    role: Role,
    next_role: Role,
    start: Option<ActionId>,
    stop: Option<ActionId>,
}

impl ChangeCollector<'_> {
    fn add(
        &mut self,
        verb: Verb,
        from: Option<NodeIndex>,
        to: Option<NodeIndex>,
        action: Option<ActionId>,
        source: Option<ActionId>,
    ) {
        let &mut ChangeCollector { resource, role, next_role, .. } = self;
        self.changes.push(ResourceChange { resource, verb, from, to, action, source, role, next_role });
    }
}
