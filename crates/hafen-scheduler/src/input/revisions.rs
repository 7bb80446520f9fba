//! How later phases revise the input. Pacemaker's decisions depend on each of these: what is decided for one resource changes
//! what counts as true for the next.

use crate::date::Seconds;
use crate::model::{Cluster, NodeIndex, ResourceId, Role};
use crate::score;
use crate::standstill::NO_FENCE_DEVICE;

impl Cluster<'_> {
    /// Marks a node for fencing; the first reason stays.
    pub(crate) fn mark_unclean(&mut self, index: NodeIndex, reason: &str) {
        if self.node(index).remote {
            return self.mark_remote_unclean(index, reason);
        }
        let node = self.node_mut(index);
        node.unclean = true;
        node.fence_reason.get_or_insert_with(|| reason.to_owned());
        self.possible_fencing(index);
    }

    /// Marks a node without a cluster stack for fencing.
    fn mark_remote_unclean(&mut self, index: NodeIndex, reason: &str) {
        let connection = self.node(index).link.connection;
        if self.node(index).left_alone {
            return;
        }
        if let Some(machine) = self.machine_of(index) {
            if !self.rsc(machine).failed && self.rsc(machine).managed {
                self.node_mut(index).link.needs_reset = true;
                self.mark_failed(machine);
            }
            return;
        }
        // It was a guest, and its machine is gone from the configuration and from all histories.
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

    /// A resource counts as failed, and has to stop.
    pub(crate) fn mark_failed(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        known.failed = true;
        known.stop_on_fail = true;
    }

    /// Fencing is enabled, and there is nothing to fence with: nothing starts or stops until there is.
    pub(crate) fn hold_still_without_devices(&mut self) {
        if self.properties.lacks_fence_device(self.have_stonith_devices) {
            self.warnings.push(NO_FENCE_DEVICE.to_owned());
            self.input.0.hold_still = true;
        }
    }

    /// A node is counted on when its connection has a place, and leaves when it has none.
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

    /// What runs on a host that leaves cleanly is locked to it, unless it is a fence device or a connection.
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

    /// The decision may change at that time.
    pub(crate) fn recheck_at(&mut self, due: Seconds) {
        let input = &mut self.input.0;
        input.next_change.note(input.now, due);
    }

    pub(crate) fn stop_managing(&mut self, resource: ResourceId) {
        self.rsc_mut(resource).managed = false;
    }

    /// Nobody touches a resource any more, and what waits for it waits in vain.
    pub(crate) fn block(&mut self, resource: ResourceId) {
        self.stop_managing(resource);
        self.rsc_mut(resource).blocked = true;
    }

    /// What may be promoted and only has started counts as unpromoted.
    pub(crate) fn count_as_unpromoted(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        if known.role == Role::Started {
            known.role = Role::Unpromoted;
        }
    }

    /// A resource starts even where its history shows it running.
    pub(crate) fn expect_start(&mut self, resource: ResourceId) {
        self.rsc_mut(resource).start_pending = true;
    }

    /// A resource has to be looked for again on a node.
    pub(crate) fn doubt_state(&mut self, resource: ResourceId, node: NodeIndex) {
        self.rsc_mut(resource).known_on.remove(&node);
    }

    /// If the resource moves, it is stopped and started.
    pub(crate) fn forbid_migration(&mut self, id: &str) {
        if let Some(resource) = self.by_id.get(id).copied() {
            self.rsc_mut(resource).allow_migrate = false;
        }
    }

    /// A half-finished migration does not go on.
    pub(crate) fn abandon_migration(&mut self, resource: ResourceId) {
        let known = self.rsc_mut(resource);
        known.migration_source = None;
        known.migration_target = None;
    }

    /// The instances of a clone are gone through in this order from now on.
    pub(crate) fn reorder_instances(&mut self, clone: ResourceId, instances: Vec<ResourceId>) {
        self.rsc_mut(clone).children = instances;
    }

    /// The same for the outermost resources.
    pub(crate) fn reorder_top(&mut self, top: Vec<ResourceId>) {
        self.input.0.top = top;
    }
}
