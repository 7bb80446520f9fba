//! Merges the location preferences of a resource into the scores of the resources that it is colocated with.

use crate::ledger::{Cause, ScoreChange};
use crate::model::{Cluster, Node, NodeIndex, ResourceId, Variant, Weight};
use crate::score::{self, INFINITY};

use super::lists::Side;

/// Limit of the depth to which preferences are followed along colocations.
const DEPTH_LIMIT: usize = 400;

/// Limit of resources visited in one merge. Colocation chains that branch and rejoin repeatedly have too many paths to follow
/// them all.
const STEP_LIMIT: usize = 200_000;

/// Marker score in a working table for a node that merged preferences would have banned. No further preferences are added to that
/// node.
const CUT: i32 = -100 * INFINITY;

/// Options for merging preferences into a score table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MergeOptions {
    /// The resource that gets the scores; `None` for a table that is only used for comparison.
    pub(crate) owner: Option<ResourceId>,
    /// The direction in which colocations are followed.
    pub(crate) side: Side,
    /// Whether to discard preferences that would leave no usable node.
    pub(crate) cautious: bool,
    /// Whether merging must not make a score negative.
    pub(crate) nonnegative: bool,
}

/// The colocation through which preferences are merged, and the factor that scales them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Via {
    pub(crate) colocation: usize,
    pub(crate) factor: f32,
}

/// Returns `factor` multiplied by a colocation's score as a fraction of infinity.
#[allow(clippy::cast_precision_loss, reason = "scores are below 2^24, and Pacemaker rounds the same way")]
pub(crate) fn scaled(factor: f32, score: i32) -> f32 {
    factor * score as f32 / INFINITY as f32
}

impl<'a> Cluster<'a> {
    /// Adds the preferences of a dependent, and of its own dependents, to the primary's scores.
    pub(crate) fn add_dependent_scores(&mut self, primary: ResourceId, at: usize) {
        if self.colocations[at].score.abs() == crate::score::SOFT_AFFINITY {
            return self.spare_running_dependent(primary, at);
        }
        if !self.has_influence(at) {
            return;
        }
        let dependent = self.colocations[at].dependent;
        let via = Via { colocation: at, factor: scaled(1.0, self.colocations[at].score) };
        let merge_options = MergeOptions {
            owner: Some(primary),
            side: Side::Primary,
            cautious: true,
            nonnegative: self.rsc(primary).variant == Variant::Clone,
        };
        let mut work = self.assignment.0.spare_tables.pop().unwrap_or_default();
        work.clone_from(&self.rsc(primary).placing.allowed);
        self.ask(dependent, via, merge_options, &mut work);
        let before = std::mem::replace(&mut self.placing_mut(primary).allowed, work);
        self.assignment.0.spare_tables.push(before);
    }

    /// Records the score that a resource has got on the nodes that it does not avoid.
    pub(crate) fn note_not_avoided(&mut self, resource: ResourceId, amount: i32) {
        self.placing_mut(resource).not_avoided_score = amount;
    }

    /// Returns a resource's scores, merged with the preferences of the resources that it is colocated with.
    pub(crate) fn scores_with_preferences(&mut self, resource: ResourceId, side: Side) -> Vec<Weight> {
        let merge_options = MergeOptions { owner: None, side, cautious: false, nonnegative: false };
        let mut source = resource;
        while self.rsc(source).variant == Variant::Group
            && let Some(&end) = match side {
                // The last member is colocated, through the chain, with all others.
                Side::Dependent => self.rsc(source).children.last(),
                Side::Primary => self.rsc(source).children.first(),
            }
        {
            source = end;
        }
        let mut work = self.rsc(source).placing.allowed.clone();
        if self.any_available(&work) {
            self.placing_mut(source).merged = true;
            let mut steps = 0;
            self.ask_further(source, 1.0, merge_options, &mut work, 0, &mut steps);
            self.placing_mut(source).merged = false;
        }
        work
    }

    /// Adds the preferences of `source`, and of the resources colocated with it, to the table `work`.
    pub(crate) fn ask(
        &mut self,
        source: ResourceId,
        via: Via,
        merge_options: MergeOptions,
        work: &mut Vec<Weight>,
    ) {
        let mut steps = 0;
        self.ask_at(source, via, merge_options, work, 0, &mut steps);
    }

    fn ask_at(
        &mut self,
        source: ResourceId,
        via: Via,
        merge_options: MergeOptions,
        work: &mut Vec<Weight>,
        depth: usize,
        steps: &mut usize,
    ) {
        *steps += 1;
        if self.rsc(source).placing.merged || depth > DEPTH_LIMIT || *steps > STEP_LIMIT {
            return;
        }
        self.placing_mut(source).merged = true;
        if self.rsc(source).variant == Variant::Group {
            if let Some(&first) = self.rsc(source).children.first() {
                self.ask_at(first, via, merge_options, work, depth + 1, steps);
            }
        } else {
            let saved =
                merge_options.cautious.then(|| (self.spare_table(work), self.assignment.0.journal.mark()));
            self.add_matching(work, source, via, merge_options);
            if self.any_available(work) {
                let further = MergeOptions { cautious: true, ..merge_options };
                self.ask_further(source, via.factor, further, work, depth, steps);
                self.open_cut_nodes(work, merge_options);
                self.assignment.0.spare_tables.extend(saved.map(|(table, _)| table));
            } else if let Some((table, mark)) = saved {
                self.assignment.0.spare_tables.push(std::mem::replace(work, table));
                if let Some(owner) = merge_options.owner {
                    self.assignment.0.journal.revert(mark, owner);
                }
            } else {
                self.open_cut_nodes(work, merge_options);
            }
        }
        self.placing_mut(source).merged = false;
    }

    /// Copies a table, reusing a spare allocation if there is one.
    fn spare_table(&mut self, table: &[Weight]) -> Vec<Weight> {
        let mut copy = self.assignment.0.spare_tables.pop().unwrap_or_default();
        copy.clear();
        copy.extend_from_slice(table);
        copy
    }

    fn ask_further(
        &mut self,
        source: ResourceId,
        factor: f32,
        merge_options: MergeOptions,
        work: &mut Vec<Weight>,
        depth: usize,
        steps: &mut usize,
    ) {
        let merge_options = MergeOptions { cautious: true, ..merge_options };
        let list = match merge_options.side {
            Side::Dependent => self.this_with(source),
            Side::Primary => self.with_this(source),
        };
        for &at in list.iter() {
            let other = match merge_options.side {
                Side::Dependent => self.colocations[at].primary,
                Side::Primary if self.has_influence(at) => self.colocations[at].dependent,
                Side::Primary => continue,
            };
            let via = Via { colocation: at, factor: scaled(factor, self.colocations[at].score) };
            self.ask_at(other, via, merge_options, work, depth + 1, steps);
        }
    }

    /// Replaces the `CUT` marker with a score of 1.
    fn open_cut_nodes(&mut self, work: &mut [Weight], merge_options: MergeOptions) {
        if !merge_options.nonnegative {
            return;
        }
        for node in self.node_indices() {
            let weight = &mut work[node.at()];
            if weight.score == CUT {
                self.assignment.0.journal.write(
                    &mut weight.score,
                    merge_options.owner,
                    node,
                    ScoreChange::Set(1),
                    Cause::PreferencesCapped,
                );
            }
        }
    }

    fn add_matching(
        &mut self,
        work: &mut [Weight],
        source: ResourceId,
        via: Via,
        merge_options: MergeOptions,
    ) {
        let cause = Cause::DependentPreference { colocation: via.colocation, of: source };
        let only_place = via.factor < 0.0 && self.has_one_place(self.colocations[via.colocation].dependent);
        let influence = self.has_influence(via.colocation);
        let stickiness = self.rsc(self.colocations[via.colocation].primary).stickiness;
        let particular = self.particular_preferences(source, via.colocation, merge_options.owner);
        // Most colocations are mandatory, and pass on the whole score.
        let whole = (via.factor - 1.0).abs() < f32::EPSILON;
        // Only a resource that must run with `source` shares its avoidance. An anti-colocation would push it to the avoided node.
        let is_shared = whole && self.colocations[via.colocation].score > 0;
        let private = if is_shared { 0 } else { self.rsc(source).placing.not_avoided_score };
        let table = &self.resources[source.0 as usize].placing.allowed;
        for (((weight, own), node), at) in work.iter_mut().zip(table).zip(&self.nodes).zip(0..) {
            if !weight.present || weight.score == CUT {
                continue;
            }
            let preference = match &particular {
                None => own_preference(own, node),
                Some(preferences) => preferences[at as usize],
            };
            let preference =
                if (private..INFINITY).contains(&preference) { preference - private } else { preference };
            // In an anti-colocation, the dependent's negative score for a node does not attract the primary to that node. The
            // exception is a dependent with only one allowed node, if the score outweighs the primary's stickiness.
            let moves = only_place && influence && stickiness < -preference;
            if via.factor < 0.0 && preference < 0 && !moves {
                continue;
            }
            let change = if whole { preference } else { rounded(via.factor, preference) };
            if change == 0 {
                continue;
            }
            let sum = score::add(change, weight.score);
            if merge_options.nonnegative && sum < 0 {
                if weight.score > 0 {
                    weight.score = CUT;
                    continue;
                }
                if weight.score == 0 {
                    continue;
                }
            }
            let change = ScoreChange::Add(change);
            self.assignment.0.journal.write(
                &mut weight.score,
                merge_options.owner,
                NodeIndex(at),
                change,
                cause,
            );
        }
    }

    /// Returns the preference of `source` for each node, or `None` if these are simply its own scores.
    fn particular_preferences(
        &self,
        source: ResourceId,
        at: usize,
        owner: Option<ResourceId>,
    ) -> Option<Vec<i32>> {
        let adjusted = self.with_group_locations(source, at);
        let owner = owner.unwrap_or(self.colocations[at].primary);
        let counts_hosts = |resource: ResourceId| {
            self.decides_remote
                && self.node_indices().any(|node| self.colocation_node(node, resource) != Some(node))
        };
        let by_attribute = self.colocations[at].node_attribute.as_ref().is_some_and(|name| name != "#uname");
        let joins_nodes = by_attribute || counts_hosts(source) || counts_hosts(owner);
        if adjusted.is_none() && !joins_nodes {
            return None;
        }
        let table = adjusted.as_ref().unwrap_or(&self.rsc(source).placing.allowed);
        let own = |node: NodeIndex| own_preference(&table[node.at()], self.node(node));
        // Among nodes that the colocation treats as the same, the best score counts.
        let best = |node: NodeIndex| {
            let alike =
                |other: &NodeIndex| self.same_place(&self.colocations[at], (owner, node), (source, *other));
            self.node_indices().filter(alike).map(own).max().unwrap_or(-INFINITY)
        };
        Some(self.node_indices().map(|node| if joins_nodes { best(node) } else { own(node) }).collect())
    }

    /// Whether a resource's own scores leave it exactly one node.
    fn has_one_place(&self, resource: ResourceId) -> bool {
        let open =
            self.rsc(resource).placing.allowed.iter().filter(|weight| weight.present && weight.score >= 0);
        open.take(2).count() == 1
    }

    /// Returns the scores of `source` with its group's location constraints added, if it is a later member that a colocation
    /// names as dependent. Only a group's first member gets those scores directly.
    fn with_group_locations(&self, source: ResourceId, at: usize) -> Option<Vec<Weight>> {
        let colocation = &self.colocations[at];
        let group = self.rsc(source).parent.map(|parent| self.rsc(parent))?;
        if group.variant != Variant::Group
            || !colocation.explicit
            || colocation.dependent != source
            || group.children.first() == Some(&source)
        {
            return None;
        }
        let mut table = self.rsc(source).placing.allowed.clone();
        for &location in group.locations.iter().rev() {
            let location = &self.locations[location];
            if location.role.is_some() {
                continue;
            }
            for &(node, amount) in &location.nodes {
                let weight = &mut table[node.at()];
                weight.present = true;
                weight.score = score::add(weight.score, amount);
            }
        }
        Some(table)
    }
}

/// Returns a resource's score for a node, or minus infinity if the node is unavailable or not in the table.
#[inline]
fn own_preference(weight: &Weight, node: &Node) -> i32 {
    if weight.present && node.available() { weight.score } else { -INFINITY }
}

/// Scales a score and rounds it. A non-zero product that would round to 0 becomes 1 or -1, by the sign of `factor`.
#[allow(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "scores are below 2^24, and Pacemaker rounds the same way"
)]
fn rounded(factor: f32, preference: i32) -> i32 {
    let exact = factor * preference as f32;
    let change = if exact < 0.0 { exact - 0.5 } else { exact + 0.5 } as i32;
    if change != 0 || preference == 0 || factor == 0.0 {
        change
    } else if factor > 0.0 {
        1
    } else {
        -1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_preferences_are_not_rounded_to_zero() {
        assert_eq!(rounded(scaled(1.0, 100), 200), 1);
        assert_eq!(rounded(scaled(1.0, 100), -200), 1);
        assert_eq!(rounded(scaled(1.0, -100), 200), -1);
        assert_eq!(rounded(scaled(1.0, 100), 0), 0);
        assert_eq!(rounded(scaled(1.0, INFINITY), -INFINITY), -INFINITY);
        assert_eq!(rounded(scaled(1.0, 500_000), 3), 2);
    }
}
