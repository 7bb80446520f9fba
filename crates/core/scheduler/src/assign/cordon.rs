//! Keeps new resources off cordoned hosts. Pacemaker has no such state.
//!
//! A cordon applies last, and only if the resource has another place. So it never stops a resource, and never costs a VM its live
//! migration.

use crate::ledger::Cause;
use crate::model::{Cluster, NodeIndex, ResourceId};
use crate::score::{self, INFINITY};

/// The node attribute of a host that keeps its resources, and gets others only by a mandatory constraint or as the last resort.
pub const CORDONED: &str = "hafen-cordoned";

impl Cluster<'_> {
    fn is_cordoned(&self, node: NodeIndex) -> bool {
        self.node(node).attributes.get(CORDONED).is_some_and(|value| score::is_true(value))
    }

    /// Notes whether any host is cordoned, so that other clusters pay nothing for each resource.
    pub(crate) fn find_cordons(&mut self) {
        self.assignment.0.has_cordons = self.node_indices().any(|node| self.is_cordoned(node));
    }

    /// Bans a primitive from cordoned hosts. Clones are exempt, since VMs need their storage on each host.
    pub(super) fn apply_cordons(&mut self, resource: ResourceId) {
        if !self.assignment.has_cordons || self.rsc(self.outermost(resource)).clone.is_some() {
            return;
        }
        let known = self.rsc(resource);
        let weight = |node: NodeIndex| &known.placing.allowed[node.at()];
        let is_new =
            |node: NodeIndex| !known.running_on.contains(&node) && known.migration_target != Some(node);
        let (closed, open): (Vec<_>, Vec<_>) = self
            .node_indices()
            .filter(|&node| weight(node).present && weight(node).score >= 0 && self.node(node).available())
            .partition(|&node| self.is_cordoned(node) && is_new(node) && weight(node).score < INFINITY);
        let obstacles = self.migration_obstacles(resource);
        let needs_restart =
            |nodes: &[NodeIndex]| nodes.iter().all(|&node| self.is_obstructed(&obstacles, node));
        if open.is_empty() || needs_restart(&open) && !needs_restart(&closed) {
            return;
        }
        for node in closed {
            self.set_score(resource, node, -INFINITY, Cause::Cordoned);
        }
    }
}
