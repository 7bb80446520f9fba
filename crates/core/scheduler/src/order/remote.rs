//! Orders the actions on a remote or guest node after the start of its connection, or before its stop.

use super::End;
use super::relation::{FIRST_IMPLIES_THEN, INTERNAL, ORDERED, THEN_IMPLIES_FIRST, UNRUNNABLE_FIRST_BLOCKS};
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Role, Task};

/// State of a remote node's connection, including the planned actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Connection {
    /// Up, and usable until it is moved or restarted.
    Up,
    /// Not usable yet, but it will be established.
    Coming,
    /// About to be closed.
    Ending,
    /// Failed, and it will not be re-established.
    Lost,
}

impl Cluster<'_> {
    pub(crate) fn order_around_connections(&mut self) {
        if !self.decides_remote {
            return;
        }
        for action in (0..u32::try_from(self.actions.len()).unwrap_or(u32::MAX)).rev().map(ActionId) {
            let known = self.act(action);
            let (Some(resource), Some(node)) = (known.resource, known.node) else { continue };
            if known.task == Task::ClearFailcount && self.rsc(resource).is_connection() {
                self.order(End::Action(action), End::Task(resource, Task::Start), ORDERED);
                continue;
            }
            let Some(connection) = self.node(node).link.connection.filter(|_| !known.pseudo) else {
                continue;
            };
            if known.task == Task::Start {
                // Do not stop a resource that moves to this node until the connection has started.
                let stops = self.actions_of(resource, Task::Stop, 0);
                for stop in stops.filter(|stop| self.act(*stop).node != Some(node)).collect::<Vec<_>>() {
                    self.order(End::Task(connection, Task::Start), End::Action(stop), ORDERED);
                }
            }
            match self.rsc(connection).container {
                Some(guest_resource) => self.order_on_guest(action, node, connection, guest_resource),
                None => self.order_on_remote_node(action, node, connection),
            }
        }
    }

    /// Returns an action's task for ordering against the connection. A migration counts as a stop.
    fn kind_of_use(&self, action: ActionId) -> Task {
        match self.act(action).task {
            Task::MigrateTo | Task::MigrateFrom => Task::Stop,
            task => task,
        }
    }

    fn after_start_of(&mut self, resource: ResourceId, action: ActionId, flags: u32) {
        let flags = flags | INTERNAL | UNRUNNABLE_FIRST_BLOCKS;
        self.order(End::Task(resource, Task::Start), End::Action(action), flags);
    }

    fn before_stop_of(&mut self, resource: ResourceId, action: ActionId, flags: u32) {
        self.order(End::Action(action), End::Task(resource, Task::Stop), flags | INTERNAL);
    }

    fn order_on_guest(
        &mut self,
        action: ActionId,
        guest: NodeIndex,
        connection: ResourceId,
        guest_resource: ResourceId,
    ) {
        let has_failed = self.rsc(guest_resource).failed;
        if has_failed {
            self.mark_unclean(guest, "container failed");
        }
        match self.kind_of_use(action) {
            Task::Start | Task::Promote => {
                self.after_start_of(guest_resource, action, FIRST_IMPLIES_THEN);
                self.after_start_of(connection, action, 0);
            }
            // Stopping the VM implies these.
            Task::Stop | Task::Demote if has_failed => {}
            Task::Stop | Task::Demote => self.before_stop_of(connection, action, 0),
            _ if self.act(action).interval_ms == 0 => self.after_start_of(connection, action, 0),
            // Recurring monitors end with the connection that started them.
            Task::Monitor => self.after_start_of(connection, action, FIRST_IMPLIES_THEN),
            _ => {}
        }
    }

    fn order_on_remote_node(&mut self, action: ActionId, node: NodeIndex, connection: ResourceId) {
        let state = self.connection_state(node, connection);
        let task = self.kind_of_use(action);
        let is_blocked = self.act(action).resource.is_some_and(|resource| self.rsc(resource).blocked);
        match (task, state) {
            (Task::Start | Task::Promote, Connection::Lost) => {
                self.after_start_of(connection, action, FIRST_IMPLIES_THEN);
            }
            (Task::Start | Task::Promote, _) => self.after_start_of(connection, action, 0),
            (Task::Stop, Connection::Lost) => {
                self.mark_unclean(node, "resources are active but connection is unrecoverable");
            }
            // That stop never runs. Waiting for it would keep the connection from moving, and with it every start on the node.
            (Task::Stop, Connection::Up) if is_blocked && self.node(node).link.is_managed => {}
            (Task::Stop, _)
                if state == Connection::Up || self.rsc(connection).placing.next_role == Role::Stopped =>
            {
                self.before_stop_of(connection, action, THEN_IMPLIES_FIRST);
            }
            (Task::Stop, _) | (Task::Demote, Connection::Coming) => {
                self.after_start_of(connection, action, 0)
            }
            (Task::Demote, _) => {}
            _ if self.act(action).interval_ms > 0 => {
                self.after_start_of(connection, action, FIRST_IMPLIES_THEN)
            }
            (_, Connection::Ending) if !self.rsc(connection).running_on.is_empty() => {
                self.before_stop_of(connection, action, UNRUNNABLE_FIRST_BLOCKS);
            }
            _ => {
                if (task, state) == (Task::Monitor, Connection::Lost) {
                    self.mark_unclean(node, "resources are in unknown state and connection is unrecoverable");
                }
                self.after_start_of(connection, action, 0);
            }
        }
    }

    fn connection_state(&self, node: NodeIndex, connection: ResourceId) -> Connection {
        let known = self.rsc(connection);
        let member = self.current_node(connection).map(|member| self.node(member));
        let stops = known.placing.next_role == Role::Stopped;
        if !stops && known.placing.assigned_to.is_some() {
            let migrates = known.running_on.len() > 1 && known.migration_target.is_some();
            let usable = member.is_some_and(|member| member.online && !member.unclean) && !migrates;
            return if usable { Connection::Up } else { Connection::Coming };
        }
        let node = self.node(node);
        let leaves = node.attributes.get("shutdown").is_some_and(|value| value != "0");
        match () {
            () if member.is_some_and(|member| member.unclean) => Connection::Lost,
            () if !known.failed => Connection::Ending,
            () if stops && known.reconnects_later && node.link.was_fenced && !leaves => Connection::Coming,
            () => Connection::Lost,
        }
    }

    /// Whether the connection to a remote node is broken and will not be made again.
    pub(crate) fn is_cut_off(&self, node: NodeIndex) -> bool {
        let connection = self.node(node).link.connection.filter(|_| !self.node(node).guest);
        connection.is_some_and(|connection| self.connection_state(node, connection) == Connection::Lost)
    }

    /// Disables configured orders that would make a VM wait for an action on its own guest node.
    pub(crate) fn drop_orders_into_own_guest(&mut self) {
        if !self.decides_remote {
            return;
        }
        for then in (0..u32::try_from(self.actions.len()).unwrap_or(u32::MAX)).map(ActionId) {
            let Some(guest) =
                self.act(then).resource.and_then(|guest_resource| self.guest_in(guest_resource))
            else {
                continue;
            };
            for at in 0..self.before(then).len() {
                let (first, flags) = self.before(then)[at];
                let first = self.act(first);
                if flags & INTERNAL == 0 && first.resource.is_some() && first.node == Some(guest) {
                    self.void_relation(then, at);
                }
            }
        }
    }

    /// Returns the member that executes an action for a remote or guest node.
    pub(crate) fn router_of(&self, action: ActionId) -> Option<NodeIndex> {
        let known = self.act(action);
        let connection = self.node(known.node?).link.connection.filter(|_| known.task != Task::Fence)?;
        let (before, after) = (self.current_node(connection), self.rsc(connection).placing.assigned_to);
        let leaves = matches!(
            self.named_task(action),
            Task::Cancel | Task::Stop | Task::Demote | Task::MigrateTo | Task::MigrateFrom
        );
        let is_moving =
            self.rsc(connection).container.is_none() && self.rsc(connection).migration_target.is_some();
        if leaves && !is_moving { before.or(after) } else { after.or(before) }
    }
}
