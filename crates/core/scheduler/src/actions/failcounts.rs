//! Actions that clear fail counts.

use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Task, Variant};
use crate::order::{End, relation};

impl<'a> Cluster<'a> {
    /// Schedules clearing the resource's fail count on the node.
    pub(crate) fn forget_failures(&mut self, resource: ResourceId, node: NodeIndex) -> ActionId {
        let clear = self.resource_action(resource, Task::ClearFailcount, Some(node), false);
        self.act_mut(clear).meta.insert("op_no_wait".into(), "true".into());
        clear
    }

    /// Whether the plan clears the resource's fail count on the node.
    pub(crate) fn clears_failures(&self, resource: ResourceId, node: NodeIndex) -> bool {
        self.action_on(resource, Task::ClearFailcount, node).is_some()
    }

    /// Clears the fail counts of resources that were removed from the configuration.
    pub(crate) fn clear_failures_of_orphans(&mut self) {
        for resource in self.top.clone() {
            let known = self.rsc(resource);
            if !known.orphan || known.left_alone || known.variant != Variant::Primitive {
                continue;
            }
            for node in self.node_indices() {
                if self.node(node).online && self.fail_count(resource, node, true).count > 0 {
                    let clear = self.forget_failures(resource, node);
                    self.order(End::Action(clear), End::Task(resource, Task::Stop), relation::ORDERED);
                }
            }
        }
    }
}
