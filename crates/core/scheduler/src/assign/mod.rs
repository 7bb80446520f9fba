//! The `assign` phase chooses a node for each resource.

mod bundle;
mod clone;
mod colocation;
pub(crate) mod cordon;
mod criteria;
mod group;
pub(crate) mod lists;
mod preferences;
mod primitive;
mod promote;
mod remote;
mod scores;
mod tickets;
mod utilization;

use crate::ledger::{Cause, Journal, ScoreChange};
use crate::model::{
    Amounts, Assignment, Cluster, NodeIndex, Placement, Placing, ResourceFacts, ResourceId, Role, Usage,
    Variant, Weight,
};
use crate::run::Options;
use crate::score::INFINITY;
use crate::score_rows::ScoreRow;

/// Limit of the recursion along colocation chains. Beyond it, a dependent is assigned without assigning its primary first.
pub(crate) const DEPTH_LIMIT: usize = 800;

/// A result of the `assign` phase. Any module can read it, but only this one can write it.
#[derive(Clone, Debug, Default)]
pub struct PhaseOutput<T>(T);

impl<T> std::ops::Deref for PhaseOutput<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

/// Returns the initial state of the assignment.
pub(crate) fn begin(options: Options) -> PhaseOutput<Assignment> {
    PhaseOutput(Assignment {
        journal: Journal::new(options.explain),
        want_scores: options.scores,
        want_utilization: options.utilization,
        ..Assignment::default()
    })
}

/// Returns the usage of a node that has all of its capacity left.
pub(crate) fn unused(utilization: Amounts) -> PhaseOutput<Usage> {
    PhaseOutput(Usage { utilization, ..Usage::default() })
}

impl<'a> Cluster<'a> {
    fn placing_mut(&mut self, resource: ResourceId) -> &mut Placing {
        &mut self.resources[resource.0 as usize].placing.0
    }

    fn usage_mut(&mut self, node: NodeIndex) -> &mut Usage {
        &mut self.nodes[node.at()].usage.0
    }

    /// Returns the initial assignment state and scores of a new resource.
    pub(crate) fn first_placing(
        &mut self,
        handle: ResourceId,
        resource: &ResourceFacts<'a>,
    ) -> PhaseOutput<Placing> {
        let mut allowed = vec![Weight::default(); self.nodes.len()];
        let symmetric = self.properties.symmetric;
        // The connection to a guest node is allowed wherever its VM or container is.
        if symmetric || resource.is_connection() && resource.meta.contains_key("container") {
            for ((weight, node), at) in allowed.iter_mut().zip(&self.nodes).zip(0..) {
                weight.present = !(node.latent || node.bundled && symmetric);
                if weight.present && node.score != 0 {
                    let (journal, change) = (&mut self.assignment.0.journal, ScoreChange::Add(node.score));
                    journal.write(&mut weight.score, Some(handle), NodeIndex(at), change, Cause::NodeScore);
                }
            }
        }
        let (next_role, promotion_index) = (Role::Unknown, -INFINITY);
        PhaseOutput(Placing { allowed, next_role, provisional: true, promotion_index, ..Placing::default() })
    }

    /// Sets a resource's next role. The `input` phase also calls this, for the configuration and for failures.
    pub(crate) fn set_next_role(&mut self, resource: ResourceId, role: Role) {
        self.placing_mut(resource).next_role = role;
    }

    /// Removes a node from a resource's score table.
    pub(crate) fn drop_node(&mut self, resource: ResourceId, node: NodeIndex) {
        self.placing_mut(resource).allowed[node.at()].present = false;
    }

    pub(crate) fn take_score_rows(&mut self) -> Vec<ScoreRow> {
        std::mem::take(&mut self.assignment.0.score_rows)
    }

    /// Assigns all resources.
    pub(crate) fn assign_all(&mut self) {
        if self.properties.placement != Placement::Default {
            self.sort_by_need();
        }
        self.show_capacities("Original");
        if self.decides_remote {
            self.assign_connections();
        }
        for resource in self.top.clone() {
            self.assign(resource, None, true, 0);
        }
        self.show_capacities("Remaining");
    }

    /// Assigns a resource of any variant, unless it is already assigned. Without `stop_if_fail`, a resource that gets no node is
    /// not stopped yet.
    pub(crate) fn assign(
        &mut self,
        resource: ResourceId,
        prefer: Option<NodeIndex>,
        stop_if_fail: bool,
        depth: usize,
    ) -> Option<NodeIndex> {
        if depth > DEPTH_LIMIT {
            return self.rsc(resource).placing.assigned_to;
        }
        match self.rsc(resource).variant {
            Variant::Primitive => self.assign_primitive(resource, prefer, stop_if_fail, depth),
            Variant::Group => self.assign_group(resource, prefer, stop_if_fail, depth),
            Variant::Bundle => {
                self.assign_bundle(resource, depth);
                None
            }
            Variant::Clone => {
                self.assign_clone(resource, depth);
                None
            }
        }
    }

    /// Assigns a primitive, or all members of a group, to `node`. Without `force`, an unusable node counts as `None`. Without
    /// `stop_if_fail`, a resource that gets no node is not stopped yet.
    pub(crate) fn place(
        &mut self,
        resource: ResourceId,
        node: Option<NodeIndex>,
        force: bool,
        stop_if_fail: bool,
    ) {
        if !self.rsc(resource).children.is_empty() {
            for part in self.rsc(resource).children.clone() {
                self.place(part, node, force, stop_if_fail);
            }
            return;
        }
        let usable = |node: &NodeIndex| {
            // A guest node may still be offline. Resources assigned to it wait for its start.
            let place = self.node(*node);
            let is_open = place.available() || place.guest && !place.left_alone;
            force || (self.rsc(resource).placing.allowed[node.at()].score >= 0 && is_open)
        };
        let chosen = node.filter(usable);
        self.unplace(resource);
        self.placing_mut(resource).provisional = false;
        self.assignment.0.journal.decide(resource, chosen);
        let Some(node) = chosen else {
            if stop_if_fail {
                self.placing_mut(resource).next_role = Role::Stopped;
                self.give_up_actions(resource);
            }
            return;
        };
        let basis = self.node(node).score;
        let managed = self.rsc(resource).managed;
        let known = self.placing_mut(resource);
        known.assigned_score = if managed { known.allowed[node.at()].score } else { basis };
        known.assigned_to = Some(node);
        self.usage_mut(node).load += 1;
        self.usage_mut(node).assigned.push(resource);
        self.consume_utilization(resource, node);
        self.show_utilization(resource, node);
    }

    /// Undoes the assignment of a primitive, or of a group and its members.
    pub(crate) fn unplace(&mut self, resource: ResourceId) {
        self.placing_mut(resource).provisional = true;
        if self.rsc(resource).variant == Variant::Group {
            self.placing_mut(resource).assigned_to = None;
            for part in self.rsc(resource).children.clone() {
                self.unplace(part);
            }
            return;
        }
        if let Some(node) = self.placing_mut(resource).assigned_to.take() {
            let known = self.usage_mut(node);
            known.load = known.load.saturating_sub(1);
            if let Some(at) = known.assigned.iter().rposition(|other| *other == resource) {
                known.assigned.remove(at);
            }
            self.release_utilization(resource, node);
        }
    }

    /// Returns the node to which a resource or its parts are assigned, and the score there. Returns `None` if there is no such
    /// node, or more than one.
    pub(crate) fn location(&self, resource: ResourceId) -> Option<(NodeIndex, i32)> {
        let known = self.rsc(resource);
        if known.children.is_empty() {
            return Some((known.placing.assigned_to?, known.placing.assigned_score));
        }
        let mut found = None;
        for member in self.family(resource) {
            let known = self.rsc(member);
            match (known.placing.assigned_to, found) {
                (Some(node), None) if known.children.is_empty() => {
                    found = Some((node, known.placing.assigned_score));
                }
                (Some(node), Some((other, _))) if known.children.is_empty() && node != other => {
                    return None;
                }
                _ => {}
            }
        }
        found
    }

    /// Returns all nodes to which a resource or its parts are assigned.
    pub fn assigned_nodes(&self, resource: ResourceId) -> Vec<NodeIndex> {
        let mut nodes = Vec::new();
        for member in self.family(resource) {
            if let Some(node) = self.rsc(member).placing.assigned_to
                && !nodes.contains(&node)
            {
                nodes.push(node);
            }
        }
        nodes
    }
}
