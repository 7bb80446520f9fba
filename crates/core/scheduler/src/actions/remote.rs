//! Fencing of guest nodes, and maintenance updates for remote and guest nodes. A guest node is fenced by stopping its VM or
//! container.

use crate::model::{ActionId, Cluster, NodeIndex, Task};
use crate::order::relation::{FIRST_IMPLIES_THEN, ORDERED, UNRUNNABLE_FIRST_BLOCKS};

impl Cluster<'_> {
    /// Creates the pseudo-action after which a guest node is known to be off.
    pub(super) fn fencing_of_guest(&mut self, guest: NodeIndex) -> Option<ActionId> {
        let guest_resource = self.guest_resource_of(guest)?;
        let comes_back = self.first_action(guest_resource, Task::Start, None).is_some();
        let fencing = self.fence_action(guest, if comes_back { "reboot" } else { "off" });
        self.require(fencing);
        self.make_pseudo(fencing);
        self.set_runnable(fencing, true);
        self.give_reason(fencing, "guest is unclean", false);
        let Some(stop) = self.first_action(guest_resource, Task::Stop, None) else {
            // The VM or container is already known to be stopped.
            let connection = self.node(guest).link.connection;
            if let Some(stop) =
                connection.and_then(|connection| self.first_action(connection, Task::Stop, None))
            {
                self.order_actions(stop, fencing, ORDERED);
            }
            return Some(fencing);
        };
        let first = match self.act(stop).node.filter(|_| self.act(stop).pseudo) {
            Some(host) => self.required_fencing(host),
            None => stop,
        };
        self.order_actions(first, fencing, UNRUNNABLE_FIRST_BLOCKS | FIRST_IMPLIES_THEN);
        Some(fencing)
    }

    /// Returns the ID and the new state of each remote or guest node that must be notified that its maintenance begins or ends.
    pub(crate) fn maintenance_changes(&self) -> Vec<(String, bool)> {
        let changed = self.nodes.iter().filter(|node| {
            node.remote && !node.left_alone && node.maintenance != node.link.knows_maintenance
        });
        changed.map(|node| (node.id.clone(), node.maintenance)).collect()
    }

    pub(crate) fn create_maintenance_update(&mut self) {
        if !self.maintenance_changes().is_empty() {
            let update = self.free_action(Task::MaintenanceNodes, "maintenance_nodes", None, true);
            self.make_pseudo(update);
            self.show(update);
        }
    }
}
