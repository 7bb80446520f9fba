//! The brief view: the number of resources for each agent, and where they run.

use std::collections::BTreeMap;

use hafen_scheduler::cluster::{NodeIndex, ResourceId, Variant};

use super::{DisplayOptions, Listing, StatusFormatter};

/// Primitives of one agent.
#[derive(Default)]
struct Kind {
    total: usize,
    /// Number of active resources, by node name.
    active: BTreeMap<String, usize>,
}

impl StatusFormatter<'_, '_> {
    /// Adds a line for each agent and node. With `totals`, also shows the number of configured resources.
    pub(super) fn list_briefly(
        &self,
        out: &mut Listing,
        depth: usize,
        resources: &[ResourceId],
        totals: bool,
    ) {
        for (agent, Kind { total, active }) in self.kinds(resources.iter().copied()) {
            for (node, count) in &active {
                let of = if totals { format!("{count}/{total}") } else { count.to_string() };
                out.item(depth, &format!("{of}\t({agent}):\tActive {node}"));
            }
            if active.is_empty() && totals {
                out.item(depth, &format!("0/{total}\t({agent}):\tActive"));
            }
        }
    }

    /// Lists a node's resources by agent. Resources that also run on another node get an extra line for that node.
    pub(super) fn list_node_briefly(
        &self,
        out: &mut Listing,
        depth: usize,
        node: NodeIndex,
        how: DisplayOptions<'_>,
    ) {
        let running =
            self.cluster.node(node).running.iter().copied().filter(|resource| how.only.resource(*resource));
        for (agent, Kind { active, .. }) in self.kinds(running) {
            for count in active.values() {
                out.item(depth, &format!("{count}\t({agent}):\tActive "));
            }
        }
    }

    fn kinds(&self, resources: impl Iterator<Item = ResourceId>) -> BTreeMap<String, Kind> {
        let mut kinds: BTreeMap<String, Kind> = BTreeMap::new();
        for resource in resources.filter(|resource| self.cluster.rsc(*resource).variant == Variant::Primitive)
        {
            let kind = kinds.entry(self.cluster.agent_of(resource)).or_default();
            kind.total += 1;
            for node in self
                .cluster
                .rsc(resource)
                .running_on
                .iter()
                .filter(|_| self.cluster.is_active(resource, true))
            {
                *kind.active.entry(self.cluster.node(*node).uname.clone()).or_default() += 1;
            }
        }
        kinds
    }

    /// Whether a group member is shown. A group that is a clone instance is shown with all its members.
    pub(super) fn member_fits(&self, member: ResourceId, how: DisplayOptions<'_>) -> bool {
        let group = self.cluster.rsc(member).parent.map(|group| self.cluster.rsc(group));
        group.is_some_and(|group| group.parent.is_some()) || self.fits(member, how)
    }

    /// Whether a resource passes the filter: it is selected, and runs on a selected node or not at all.
    pub(super) fn fits(&self, resource: ResourceId, how: DisplayOptions<'_>) -> bool {
        if !how.only.resource(resource) {
            return false;
        }
        if how.only.nodes.is_none() {
            return true;
        }
        let family = self.cluster.family(resource);
        let mut places =
            family.iter().flat_map(|member| self.cluster.rsc(*member).running_on.iter()).peekable();
        places.peek().is_none() || places.any(|node| how.only.node(*node))
    }
}
