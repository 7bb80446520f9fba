//! Ranks nodes, and collects the scores for output.

use std::cmp::Ordering;

use crate::model::{Cluster, NodeIndex, Placement, Requires, ResourceId};
use crate::score::INFINITY;
use crate::score_rows::ScoreRow;

impl<'a> Cluster<'a> {
    /// Returns the nodes in a resource's score table, best first: by score, then load, then the current node, then name.
    pub(crate) fn sorted_nodes(&self, resource: ResourceId, active: Option<NodeIndex>) -> Vec<NodeIndex> {
        let table = &self.rsc(resource).placing.allowed;
        let mut nodes: Vec<NodeIndex> = self.node_indices().filter(|node| table[node.at()].present).collect();
        nodes.sort_by(|left, right| {
            self.effective(table[right.at()].score, *right)
                .cmp(&self.effective(table[left.at()].score, *left))
                .then_with(|| self.compare_nodes(*left, *right, active))
        });
        nodes
    }

    fn effective(&self, score: i32, node: NodeIndex) -> i32 {
        if self.node(node).available() { score } else { -INFINITY }
    }

    /// Breaks the tie between two nodes with the same score. The better one sorts first.
    fn compare_nodes(&self, left: NodeIndex, right: NodeIndex, active: Option<NodeIndex>) -> Ordering {
        let by_name = || self.node(left).uname.cmp(&self.node(right).uname);
        if self.properties.placement == Placement::Minimal {
            return by_name();
        }
        let capacity = if self.properties.placement == Placement::Balanced {
            self.compare_capacity(left, right)
        } else {
            Ordering::Equal
        };
        let active = |node: NodeIndex| active == Some(node);
        capacity
            .then(self.node(left).usage.load.cmp(&self.node(right).usage.load))
            .then(active(right).cmp(&active(left)))
            .then_with(by_name)
    }

    /// Returns all nodes, best first, regardless of any resource.
    pub(crate) fn nodes_by_worth(&self) -> Vec<NodeIndex> {
        let mut nodes: Vec<NodeIndex> = self.node_indices().collect();
        nodes.sort_by(|left, right| {
            self.effective(self.node(*right).score, *right)
                .cmp(&self.effective(self.node(*left).score, *left))
                .then_with(|| self.compare_nodes(*left, *right, None))
        });
        nodes
    }

    /// Returns the node on which a resource counts as active. That is the source of a migration in progress; otherwise the first
    /// clean online node, unless the resource requires fencing; otherwise the first node.
    pub(crate) fn active_node(&self, resource: ResourceId) -> Option<NodeIndex> {
        let known = self.rsc(resource);
        let first = known.running_on.first().copied();
        if let Some(source) = known.migration_source {
            return known.running_on.contains(&source).then_some(source).or(first);
        }
        if known.requires < Requires::Fencing {
            let sound = |node: &&NodeIndex| self.node(**node).online && !self.node(**node).unclean;
            return known.running_on.iter().find(sound).copied().or(first);
        }
        first
    }

    /// Adds the scores of a resource and its descendants to the score output.
    pub(crate) fn show_scores(&mut self, resource: ResourceId, function: &'static str) {
        #[cfg(test)]
        self.check_journal(resource);
        if !self.assignment.want_scores {
            return;
        }
        let mut rows = Vec::new();
        for member in self.family_in_order(resource) {
            let known = self.rsc(member);
            if known.orphan {
                continue;
            }
            for (weight, node) in
                known.placing.allowed.iter().zip(&self.nodes).filter(|(weight, _)| weight.present)
            {
                let (resource, node) = (known.id.clone(), node.uname.clone());
                rows.push(ScoreRow::Assignment { function, resource, node, score: weight.score });
            }
        }
        self.assignment.0.score_rows.extend(rows);
    }

    /// Records a contradiction for each score of the resource that differs from a replay of the journal.
    #[cfg(test)]
    pub(crate) fn check_journal(&mut self, resource: ResourceId) {
        use crate::ledger::Measure;
        if !self.assignment.0.journal.is_on() {
            return;
        }
        for member in self.family(resource) {
            for node in self.node_indices() {
                let (has, replayed) = (
                    self.rsc(member).placing.allowed[node.at()].score,
                    self.assignment.0.journal.replay(member, node, Measure::Placement),
                );
                if has != replayed {
                    let text = format!(
                        "{} on {}: {has}, not {replayed}",
                        self.rsc(member).id,
                        self.node(node).uname
                    );
                    self.assignment.0.journal.contradictions.push(text);
                }
            }
        }
    }

    /// Returns a resource and its descendants, depth first.
    pub(crate) fn family_in_order(&self, resource: ResourceId) -> Vec<ResourceId> {
        let mut ordered = Vec::new();
        let mut open = vec![resource];
        while let Some(at) = open.pop() {
            ordered.push(at);
            open.extend(self.rsc(at).children.iter().rev().copied());
        }
        ordered
    }
}
