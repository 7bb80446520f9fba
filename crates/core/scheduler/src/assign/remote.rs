//! Placement rules for remote connections, and for resources with a `container`.

use crate::ledger::Cause;
use crate::model::{Cluster, NodeIndex, ResourceId};
use crate::score::INFINITY;

/// Score with which the connection to a bundle's container prefers the container's host. It is finite, because the connection
/// cannot run there if that host is a remote node.
const NEAR_CONTAINER_SCORE: i32 = 10_000;

impl Cluster<'_> {
    /// Colocates a resource with its container, and bans resources that need the cluster stack from remote and guest nodes.
    pub(super) fn add_container_colocations(&mut self, resource: ResourceId) {
        let known = self.rsc(resource);
        if !known.managed {
            return;
        }
        let (is_connection, needs_member) =
            (known.is_connection(), known.is_connection() || known.stonith_device);
        if let Some(container) = known.container {
            let nests = is_connection && known.bundle.is_some();
            if is_connection && !nests {
                self.keep_from_remote_nodes(container);
            }
            match self.node_inside_container(resource) {
                Some(inside) => {
                    for node in self.node_indices().filter(|node| *node != inside) {
                        self.set_score(resource, node, -INFINITY, Cause::RemoteNode);
                    }
                }
                None => {
                    let score = if nests { NEAR_CONTAINER_SCORE } else { INFINITY };
                    self.add_internal_colocation(
                        "#resource-with-container",
                        resource,
                        container,
                        score,
                        true,
                    );
                }
            }
        }
        if needs_member {
            self.keep_from_remote_nodes(resource);
        }
    }

    fn keep_from_remote_nodes(&mut self, resource: ResourceId) {
        for node in self.node_indices() {
            if self.node(node).link.connection.is_some() {
                self.set_score(resource, node, -INFINITY, Cause::RemoteNode);
            }
        }
    }

    /// Returns the node that a resource must run on because its meta attribute `container` names that node's connection, VM or
    /// container.
    pub(crate) fn node_inside_container(&self, resource: ResourceId) -> Option<NodeIndex> {
        let known = self.rsc(resource);
        let container = known.container.filter(|_| !known.is_connection())?;
        self.rsc(container).connects.or_else(|| self.guest_in(container))
    }

    /// Returns the guest node that a VM or container provides.
    pub(crate) fn guest_in(&self, guest_resource: ResourceId) -> Option<NodeIndex> {
        self.rsc(guest_resource).fillers.iter().find_map(|filler| self.rsc(*filler).connects)
    }

    /// Assigns the connections before all other resources, because they decide which remote nodes are available.
    pub(super) fn assign_connections(&mut self) {
        for resource in self.top.clone() {
            if self.rsc(resource).connects.is_some() {
                self.assign(resource, self.rsc(resource).migration_target, true, 0);
            }
        }
    }
}
