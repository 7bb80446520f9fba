//! Assigning a bundle: its containers are spread like a clone's instances, and the other parts follow their containers.

use std::collections::BTreeMap;

use crate::ledger::Cause;
use crate::model::{Cluster, Discovery, NodeIndex, ReplicaResources, ResourceId, Role, Variant, Weight};
use crate::score::{self, INFINITY};

/// Score of a bundled instance for its own container's node, until the assignment binds it to that node.
const OWN_NODE_SCORE: i32 = 500;

impl Cluster<'_> {
    /// Reserves a container's bundle node for the instance `inside`.
    pub(crate) fn reserve_node(&mut self, node: NodeIndex, bundle: ResourceId, inside: ResourceId) {
        self.set_score(bundle, node, 0, Cause::RemoteNode);
        self.placing_mut(bundle).allowed[node.at()].present = false;
        for earlier in self.top.iter().flat_map(|top| self.family(*top)).collect::<Vec<_>>() {
            self.set_score(earlier, node, -INFINITY, Cause::RemoteNode);
        }
        for other in self.node_indices() {
            self.set_score(inside, other, 0, Cause::RemoteNode);
        }
        self.placing_mut(inside).allowed.fill(Weight::default());
        self.add_score(inside, node, OWN_NODE_SCORE, Cause::RemoteNode);
        self.placing_mut(inside).allowed[node.at()].discovery = Discovery::Exclusive;
        if let Some(clone) = self.rsc(inside).parent {
            self.add_score(clone, node, -INFINITY, Cause::RemoteNode);
            self.placing_mut(clone).allowed[node.at()].discovery = Discovery::Exclusive;
        }
    }

    /// Bans a resource from all remote and guest nodes.
    pub(crate) fn close_remote_nodes(&mut self, resource: ResourceId) {
        for node in self.node_indices() {
            if self.node(node).remote {
                self.set_score(resource, node, -INFINITY, Cause::RemoteNode);
            }
        }
    }

    pub(crate) fn assign_bundle(&mut self, bundle: ResourceId, depth: usize) {
        // Do not return early for an assigned bundle: Pacemaker prints its scores again on every call.
        if self.rsc(bundle).placing.assigning {
            return;
        }
        self.placing_mut(bundle).assigning = true;
        self.show_scores(bundle, "pcmk__bundle_assign");
        let mut containers: Vec<ResourceId> = self.instances(bundle).collect();
        let mut preferences = BTreeMap::new();
        containers.sort_by(|left, right| self.compare_instances(*left, *right, &mut preferences));
        self.assign_instances(bundle, &containers, depth);
        let replicas = self.rsc(bundle).replicas.clone();
        for replica in &replicas {
            self.assign_replica(replica, depth);
        }
        if let Some(clone) = self.bundled_clone(bundle) {
            for node in self.node_indices() {
                let own = replicas.iter().any(|replica| replica.node == Some(node));
                self.set_score(clone, node, if own { 0 } else { -INFINITY }, Cause::RemoteNode);
            }
            self.assign(clone, None, true, depth + 1);
        }
        let known = self.placing_mut(bundle);
        known.provisional = false;
        known.assigning = false;
    }

    fn assign_replica(&mut self, replica: &ReplicaResources, depth: usize) {
        if let Some(ip) = replica.ip {
            self.assign(ip, None, true, depth + 1);
        }
        let (Some(connection), Some(inside), Some(own)) = (replica.connection, replica.inside, replica.node)
        else {
            return;
        };
        // A remote node accepts only one connection, so the host that holds it also connects to the containers on that node.
        let host = self.rsc(replica.container).placing.assigned_to;
        if let Some(outer) = host.and_then(|host| self.node(host).link.connection) {
            self.add_late_colocation("#replica-remote-with-host-remote", connection, outer);
        }
        self.assign(connection, None, true, depth + 1);
        for node in self.node_indices() {
            if node != own {
                self.set_score(inside, node, -INFINITY, Cause::RemoteNode);
            } else if !self.has_failed_too_often(inside, node) {
                self.set_score(inside, node, INFINITY, Cause::RemoteNode);
            }
        }
        let Some(clone) = self.rsc(inside).parent else { return };
        self.placing_mut(clone).assigning = true;
        self.assign(inside, Some(own), true, depth + 1);
        self.placing_mut(clone).assigning = false;
    }

    /// Colocates a dependent with a bundle's containers. Returns the change of its promotion priority.
    pub(super) fn colocate_with_bundle(
        &mut self,
        dependent: ResourceId,
        bundle: ResourceId,
        at: usize,
    ) -> i32 {
        if self.rsc(bundle).placing.provisional {
            return 0;
        }
        let colocation = &self.colocations[at];
        let (score, role) = (colocation.score, colocation.primary_role);
        if matches!(self.rsc(colocation.dependent).variant, Variant::Clone | Variant::Bundle) {
            return self.colocate_with_neighbour(dependent, bundle, at);
        }
        let containers: Vec<ResourceId> = self.instances(bundle).collect();
        if score < INFINITY {
            let deltas = containers.into_iter().map(|container| self.colocate(dependent, container, at));
            return deltas.fold(0, score::add);
        }
        let has_role = |container: &ResourceId| {
            role != Some(Role::Promoted)
                || self.rsc(self.role_holder(*container)).placing.next_role == Role::Promoted
        };
        let open = containers.into_iter().filter(|container| !self.rsc(*container).blocked).filter(has_role);
        let hosts: Vec<(NodeIndex, i32)> = open.filter_map(|container| self.location(container)).collect();
        self.keep_only(dependent, &hosts, at, false);
        0
    }
}
