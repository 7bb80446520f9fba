//! The pseudo-actions of a bundle, the ordering of its parts between them, and its probes.

use crate::model::{Cluster, NodeIndex, ReplicaResources, ResourceId, Task};
use crate::order::End;
use crate::order::relation::{
    AFTER_CONTAINER_START, FIRST_IMPLIES_THEN_GRAPHED, IF_ON_SAME_NODE, INTERNAL, ORDERED,
    THEN_IMPLIES_FIRST, THEN_IMPLIES_FIRST_GRAPHED, UNRUNNABLE_FIRST_BLOCKS,
};

use super::probe::Probing;

impl Cluster<'_> {
    pub(super) fn create_bundle_actions(&mut self, bundle: ResourceId) {
        for replica in self.rsc(bundle).replicas.clone() {
            for part in [replica.ip, Some(replica.container), replica.connection].into_iter().flatten() {
                self.create_primitive_actions(part);
            }
        }
        let containers: Vec<ResourceId> = self.instances(bundle).collect();
        let summary = self.summary(&containers);
        self.create_start_and_stop(bundle, summary);
        let Some(clone) = self.bundled_clone(bundle) else { return };
        self.create_clone_actions(clone);
        if self.in_promotable(clone) {
            for task in [Task::Promote, Task::Demote] {
                self.pseudo_action(bundle, task, true, true);
                self.last_pseudo_action(bundle, task.end(), true);
            }
        }
    }

    pub(super) fn create_bundle_orders(&mut self, bundle: ResourceId) {
        if let Some(clone) = self.bundled_clone(bundle) {
            self.enclose(bundle, clone, [Task::Start, Task::Stop]);
            self.create_clone_orders(clone);
            if self.in_promotable(clone) {
                self.order_role_changes(bundle);
                self.enclose(bundle, clone, [Task::Demote, Task::Promote]);
            }
        }
        for replica in self.rsc(bundle).replicas.clone() {
            self.order_replica(bundle, &replica);
        }
    }

    /// Orders the clone's pseudo-actions for `tasks` between the bundle's begin and end pseudo-actions.
    fn enclose(&mut self, bundle: ResourceId, clone: ResourceId, tasks: [Task; 2]) {
        for task in tasks {
            self.order_tasks((bundle, task), (clone, task), THEN_IMPLIES_FIRST_GRAPHED);
            self.order_tasks((clone, task.end()), (bundle, task.end()), FIRST_IMPLIES_THEN_GRAPHED);
        }
    }

    fn order_replica(&mut self, bundle: ResourceId, replica: &ReplicaResources) {
        let container = replica.container;
        self.create_primitive_orders(container);
        let needs = UNRUNNABLE_FIRST_BLOCKS | THEN_IMPLIES_FIRST_GRAPHED;
        self.order_tasks((bundle, Task::Start), (container, Task::Start), needs);
        for part in replica.inside.into_iter().chain([container]) {
            self.order_tasks((bundle, Task::Stop), (part, Task::Stop), THEN_IMPLIES_FIRST_GRAPHED);
        }
        for task in [Task::Start, Task::Stop] {
            self.order_tasks((container, task), (bundle, task.end()), FIRST_IMPLIES_THEN_GRAPHED);
        }
        if let Some(ip) = replica.ip {
            self.create_primitive_orders(ip);
            self.order_tasks((ip, Task::Start), (container, Task::Start), UNRUNNABLE_FIRST_BLOCKS | INTERNAL);
            self.order_tasks((container, Task::Stop), (ip, Task::Stop), THEN_IMPLIES_FIRST | INTERNAL);
        }
        if let Some(connection) = replica.connection {
            self.create_primitive_orders(connection);
        }
    }

    pub(super) fn probe_bundle(&mut self, bundle: ResourceId, node: NodeIndex, probing: &Probing) {
        let alone_on_host = !self.rsc(bundle).unique;
        for at in 0..self.rsc(bundle).replicas.len() {
            let ReplicaResources { container, ip, connection, inside, node: own, .. } =
                self.rsc(bundle).replicas[at];
            for part in ip.into_iter().chain(inside.filter(|_| own == Some(node))) {
                self.probe_primitive(part, node, probing);
            }
            // No container starts on a host until the probes show that the host runs no other container of the bundle.
            if self.probe_primitive(container, node, probing).is_some() && alone_on_host {
                for other in self.instances(bundle).filter(|other| *other != container).collect::<Vec<_>>() {
                    self.order_tasks(
                        (container, Task::Monitor),
                        (other, Task::Start),
                        ORDERED | IF_ON_SAME_NODE,
                    );
                }
            }
            // The connection's address is known only once the container is assigned to a host.
            if let Some(probe) =
                connection.and_then(|connection| self.probe_primitive(connection, node, probing))
            {
                self.order(End::Task(container, Task::Start), End::Action(probe), AFTER_CONTAINER_START);
            }
        }
    }
}
