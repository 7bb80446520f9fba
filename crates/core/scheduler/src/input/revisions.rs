//! Methods through which later phases change the input. Each is needed to match Pacemaker, where the decision for one resource
//! changes the state that the next one sees.

use crate::date::Seconds;
use crate::model::{Cluster, NodeIndex, ResourceId, Role};
use crate::score;
use crate::standstill::no_fence_device;

impl Cluster<'_> {
    /// Marks a node for fencing. The first reason is kept.
    pub(crate) fn mark_unclean(&mut self, index: NodeIndex, reason: &str) {
        if self.node(index).remote {
            return self.mark_remote_unclean(index, reason);
        }
        let node = self.node_mut(index);
        node.unclean = true;
        node.fence_reason.get_or_insert_with(|| reason.to_owned());
        self.possible_fencing(index);
    }

    /// Marks a remote node for fencing. For a guest node, marks its VM or container as failed instead.
    fn mark_remote_unclean(&mut self, index: NodeIndex, reason: &str) {
        let connection = self.node(index).link.connection;
        if self.node(index).left_alone {
            return;
        }
        if let Some(guest_resource) = self.guest_resource_of(index) {
            if !self.rsc(guest_resource).failed && self.rsc(guest_resource).managed {
                self.node_mut(index).link.needs_reset = true;
                self.mark_failed(guest_resource);
            }
            return;
        }
        // The node was a guest node, but its VM is gone from the configuration and from all histories.
        let was_guest = |known: &ResourceId| {
            self.rsc(*known).orphan && self.rsc(*known).element.attribute("container").is_some()
        };
        if let Some(connection) = connection.filter(was_guest) {
            return self.mark_failed(connection);
        }
        let managed = connection.is_none_or(|connection| self.rsc(connection).managed);
        let node = self.node_mut(index);
        node.link.needs_reset |= managed;
        node.unclean = true;
        node.fence_reason.get_or_insert_with(|| reason.to_owned());
        self.possible_fencing(index);
    }

    /// Marks a resource as failed, so that it is stopped.
    pub(crate) fn mark_failed(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        known.failed = true;
        known.stop_on_fail = true;
    }

    /// Prevents all starts and stops if fencing is enabled but there is neither a fence device nor a watchdog.
    pub(crate) fn hold_still_without_devices(&mut self) {
        if self.properties.lacks_fence_device(self.have_stonith_devices) {
            let (what, hint) = no_fence_device();
            self.warnings.push(format!("{what}. {hint}"));
            self.input.0.hold_still = true;
        }
    }

    /// Treats a node as online if its connection is assigned and will run, and as shutting down otherwise.
    pub(crate) fn follow_connection(&mut self, connection: ResourceId) {
        let known = self.rsc(connection);
        let Some(node) = known.connects.filter(|_| self.decides_remote) else { return };
        let will_run = known.placing.assigned_to.is_some() && known.placing.next_role != Role::Stopped;
        let node = self.node_mut(node);
        if will_run {
            node.online = true;
            node.unclean &= !node.unseen;
        } else {
            node.shutdown = true;
        }
    }

    /// Applies `shutdown-lock`: locks a resource to its host if that host is shutting down cleanly. Fence devices and connections
    /// are exempt.
    pub(crate) fn lock_to_leaving_node(&mut self, resource: ResourceId) {
        let known = self.rsc(resource);
        let [node] = known.running_on[..] else { return };
        let leaving = self.node(node).shutdown && !self.node(node).unclean;
        if !leaving || known.class == "stonith" || known.is_connection() {
            return;
        }
        let asked = self.node(node).attributes.get("shutdown").and_then(|time| score::leading_integer(time));
        let since = asked.filter(|time| *time > 1).unwrap_or(self.now);
        let known = self.rsc_mut(resource);
        known.lock_node = Some(node);
        known.lock_time = since;
    }

    pub(crate) fn unlock(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        known.lock_node = None;
        known.lock_time = 0;
    }

    /// Records a time at which the decision may change.
    pub(crate) fn recheck_at(&mut self, due: Seconds) {
        let input = &mut self.input.0;
        input.next_change.note(input.now, due);
    }

    pub(crate) fn stop_managing(&mut self, resource: ResourceId) {
        self.rsc_mut(resource).managed = false;
    }

    /// Makes a resource unmanaged and blocked. Actions that depend on it cannot run.
    pub(crate) fn block(&mut self, resource: ResourceId) {
        self.stop_managing(resource);
        self.rsc_mut(resource).blocked = true;
    }

    /// Changes the role `Started` to `Unpromoted`, for an instance of a promotable clone.
    pub(crate) fn count_as_unpromoted(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        if known.role == Role::Started {
            known.role = Role::Unpromoted;
        }
    }

    /// Forces a start even if the history shows the resource as running.
    pub(crate) fn expect_start(&mut self, resource: ResourceId) {
        self.rsc_mut(resource).start_pending = true;
    }

    /// Forgets that a resource's state on a node is known, so that it is probed again.
    pub(crate) fn doubt_state(&mut self, resource: ResourceId, node: NodeIndex) {
        self.rsc_mut(resource).known_on.remove(&node);
    }

    /// Makes a resource move by stop and start instead of live migration.
    pub(crate) fn forbid_migration(&mut self, id: &str) {
        if let Some(resource) = self.by_id.get(id).copied() {
            self.rsc_mut(resource).allow_migrate = false;
        }
    }

    /// Abandons a partial migration.
    pub(crate) fn abandon_migration(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        known.migration_source = None;
        known.migration_target = None;
    }

    /// Sets the order in which a clone's instances are processed.
    pub(crate) fn reorder_instances(&mut self, clone: ResourceId, instances: Vec<ResourceId>) {
        self.rsc_mut(clone).children = instances;
    }

    /// Sets the order in which the top-level resources are processed.
    pub(crate) fn reorder_top(&mut self, top: Vec<ResourceId>) {
        self.input.0.top = top;
    }
}
