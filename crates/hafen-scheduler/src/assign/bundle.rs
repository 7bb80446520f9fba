//! Assigning a bundle: its containers are spread like a clone's instances, and the other parts follow their containers.

use std::collections::BTreeMap;

use crate::ledger::Cause;
use crate::model::{Cluster, NodeIndex, Replica, ResourceId, Role, Variant};
use crate::score::{self, INFINITY};

impl Cluster<'_> {
    pub(crate) fn assign_bundle(&mut self, bundle: ResourceId, depth: usize) {
        // Pacemaker shows the scores of a bundle again whenever it is asked for.
        if self.rsc(bundle).assigning {
            return;
        }
        self.rsc_mut(bundle).assigning = true;
        self.show_scores(bundle, "pcmk__bundle_assign");
        let mut containers: Vec<ResourceId> = self.instances(bundle).collect();
        let mut wishes = BTreeMap::new();
        containers.sort_by(|left, right| self.compare_instances(*left, *right, &mut wishes));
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
        let known = self.rsc_mut(bundle);
        known.provisional = false;
        known.assigning = false;
    }

    fn assign_replica(&mut self, replica: &Replica, depth: usize) {
        if let Some(ip) = replica.ip {
            self.assign(ip, None, true, depth + 1);
        }
        let (Some(connection), Some(inside), Some(own)) = (replica.connection, replica.inside, replica.node)
        else {
            return;
        };
        // A remote node takes one connection, so the member that has it connects to the containers there, too.
        let host = self.rsc(replica.container).assigned_to;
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
        self.rsc_mut(clone).assigning = true;
        self.assign(inside, Some(own), true, depth + 1);
        self.rsc_mut(clone).assigning = false;
    }

    /// What is colocated with a bundle goes with its containers.
    pub(super) fn colocate_with_bundle(
        &mut self,
        dependent: ResourceId,
        bundle: ResourceId,
        at: usize,
    ) -> i32 {
        if self.rsc(bundle).provisional {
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
            role != Some(Role::Promoted) || self.rsc(self.role_holder(*container)).next_role == Role::Promoted
        };
        let open = containers.into_iter().filter(|container| !self.rsc(*container).blocked).filter(has_role);
        let hosts: Vec<(NodeIndex, i32)> = open.filter_map(|container| self.location(container)).collect();
        self.keep_only(dependent, &hosts, at, false);
        0
    }
}
