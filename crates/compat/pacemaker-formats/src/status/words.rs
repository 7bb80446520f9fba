//! Helpers that all output formats share.

use hafen_scheduler::cluster::{NodeIndex, ResourceId, Role};

use super::StatusFormatter;

impl StatusFormatter<'_, '_> {
    /// Like `wanted_role`, but a group or clone without `target-role` takes that of its first child.
    pub(super) fn configured_role(&self, resource: ResourceId) -> Option<Role> {
        self.target_role_text(resource).and_then(Role::parse)
    }

    pub(super) fn target_role_text(&self, resource: ResourceId) -> Option<&str> {
        let own =
            |resource: ResourceId| self.cluster.rsc(resource).meta.get("target-role").map(String::as_str);
        own(resource).or_else(|| own(*self.cluster.rsc(resource).children.first()?))
    }

    /// Whether `target-role` keeps the resource from running or from being promoted.
    pub(super) fn is_disabled(&self, resource: ResourceId) -> bool {
        match self.cluster.wanted_role(resource) {
            Some(Role::Stopped) => true,
            Some(Role::Unpromoted) => self.cluster.is_promotable_part(resource),
            _ => false,
        }
    }

    /// Returns the names of the nodes in natural sort order.
    pub(super) fn sorted_names(&self, nodes: impl Iterator<Item = NodeIndex>) -> Vec<&str> {
        let mut names: Vec<&str> = nodes.map(|node| self.cluster.node(node).uname.as_str()).collect();
        names.sort_by(|left, right| hafen_scheduler::cluster::by_name(left, right));
        names
    }
}
