//! Chooses the instances of promotable clones to promote.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use crate::input::status::base_name;
use crate::ledger::{Cause, ScoreChange};
use crate::model::{Cluster, NoQuorumPolicy, NodeIndex, ResourceId, Role, Variant};
use crate::score::{self, INFINITY};
use crate::score_rows::ScoreRow;

use super::lists::Side;
use super::preferences::{MergeOptions, Via, scaled};

impl<'a> Cluster<'a> {
    /// Returns the promotion score that agents set for an instance on a node.
    fn promotion_score(&self, resource: ResourceId, node: NodeIndex) -> Option<i32> {
        let known = self.rsc(resource);
        if !known.children.is_empty() {
            let parts = known.children.iter().filter_map(|part| self.promotion_score(*part, node));
            // Use a plain sum, so that other members can outweigh one that must not be promoted.
            return parts.reduce(i32::saturating_add);
        }
        if !self.counts_for_promotion(resource, node) {
            return None;
        }
        let holder = self.attribute_holder(node, resource, known.placing.provisional)?;
        let attribute = |name: &str| self.node(holder).attributes.get(&format!("master-{name}"));
        let value = attribute(&known.history_id).or_else(|| {
            let base = base_name(&known.id);
            (!known.unique && base != known.id).then(|| attribute(base)).flatten()
        });
        value.map(|value| score::parse(value).unwrap_or(0))
    }

    /// Whether a node's promotion score applies to this instance.
    fn counts_for_promotion(&self, resource: ResourceId, node: NodeIndex) -> bool {
        let known = self.rsc(resource);
        let weight = known.placing.allowed[node.at()];
        if !weight.present || weight.score < 0 {
            return false;
        }
        if !known.unique {
            let base = base_name(&known.id);
            let alike = |other: &ResourceId| {
                let other = self.rsc(*other);
                other.variant == Variant::Primitive && base_name(&other.id) == base
            };
            let instances: Vec<ResourceId> =
                self.family(self.top_of(resource)).into_iter().filter(alike).collect();
            let active = instances.iter().find(|other| self.rsc(**other).running_on.contains(&node));
            if active == Some(&resource) {
                return true;
            }
            let examined = |other: &ResourceId| self.rsc(*other).known_on.contains(&node);
            if active.is_none() && instances.iter().any(examined) {
                return true;
            }
        }
        // Before any probe has run, permanent scores count on every node.
        known.running_on.is_empty() && known.known_on.is_empty()
            || known.known_on.contains(&node)
            || known.running_on.contains(&node)
    }

    /// Adds positive promotion scores to the placement scores of a clone's instances.
    pub(crate) fn add_promotion_scores(&mut self, clone: ResourceId) {
        if std::mem::replace(&mut self.placing_mut(clone).promotion_scores_added, true) {
            return;
        }
        for instance in self.rsc(clone).children.clone() {
            // The promotion priority starts as the instance's priority.
            self.placing_mut(instance).promotion_priority = self.rsc(instance).priority;
            for node in self.node_indices() {
                if !self.rsc(instance).placing.allowed[node.at()].present || !self.node(node).available() {
                    continue;
                }
                let amount = self.promotion_score(instance, node).unwrap_or(0);
                if amount > 0 {
                    self.add_score(instance, node, amount, Cause::PromotionScore);
                }
                let known = self.placing_mut(instance);
                known.promotion_priority = known.promotion_priority.max(amount);
            }
        }
    }

    /// Changes an instance's promotion priority, and records the cause in the journal.
    pub(crate) fn change_promotion(
        &mut self,
        resource: ResourceId,
        node: NodeIndex,
        change: ScoreChange,
        cause: Cause,
    ) {
        let priority = &mut self.resources[resource.0 as usize].placing.0.promotion_priority;
        self.assignment.0.journal.write_promotion(priority, resource, node, change, cause);
    }

    /// Chooses the instances to promote, and sets the next role of each instance.
    pub(crate) fn choose_promoted(&mut self, clone: ResourceId) {
        for instance in self.rsc(clone).children.clone() {
            self.set_promotion_priority(clone, instance);
        }
        self.sort_promotable(clone);
        let mut counts = vec![0_i32; self.nodes.len()];
        let mut promoted = 0;
        for instance in self.rsc(clone).children.clone() {
            self.show_promotion(instance);
            let options = self.rsc(clone).clone.as_ref();
            let (max, node_max) =
                options.map_or((0, 0), |options| (options.promoted_max, options.promoted_node_max));
            let eligible = self.rsc(instance).placing.promotion_index >= 0
                && (promoted < max || !self.rsc(clone).managed);
            let chosen =
                if eligible { self.promotion_node(clone, instance, &counts, node_max) } else { None };
            let frozen = !self.properties.have_quorum
                && self.properties.no_quorum == NoQuorumPolicy::Freeze
                && self.state_of(instance, true) < Role::Promoted;
            match chosen {
                Some(node) if !frozen => {
                    counts[node.at()] += 1;
                    promoted += 1;
                    self.will_be_promoted(instance);
                }
                _ => self.will_be_unpromoted(instance),
            }
        }
    }

    fn set_promotion_priority(&mut self, clone: ResourceId, instance: ResourceId) {
        if self.state_of(instance, true) == Role::Started {
            for member in self.family(instance) {
                self.count_as_unpromoted(member);
            }
        }
        let Some((node, _)) = self.location(instance) else { return };
        let next_role = self.state_of(instance, false);
        match next_role {
            Role::Started | Role::Unknown => {
                // An instance without a promotion score can be promoted only through a location constraint.
                let value = self.promotion_score(instance, node).unwrap_or(-1);
                self.change_promotion(instance, node, ScoreChange::Set(value), Cause::PromotionScore);
            }
            Role::Unpromoted | Role::Stopped => {
                self.change_promotion(instance, node, ScoreChange::Set(-INFINITY), Cause::Stopped);
            }
            Role::Promoted => {}
        }
        for container in [instance, clone] {
            self.add_promoted_locations(container, instance, node);
        }
        for &at in self.this_with(instance).iter() {
            let primary = self.colocations[at].primary;
            self.colocate(instance, primary, at);
        }
        let known = self.placing_mut(instance);
        known.promotion_index = if next_role == Role::Promoted { INFINITY } else { known.promotion_priority };
    }

    fn add_promoted_locations(&mut self, container: ResourceId, instance: ResourceId, node: NodeIndex) {
        for at in self.rsc(container).locations.clone() {
            let location = &self.locations[at];
            if location.role != Some(Role::Promoted) {
                continue;
            }
            let amount = location.nodes.iter().find(|(other, _)| *other == node).map(|(_, amount)| *amount);
            if let Some(amount) = amount {
                self.change_promotion(instance, node, ScoreChange::Add(amount), Cause::Location(at));
            }
        }
    }

    /// Sorts the instances by their suitability for promotion, including the preferences of resources colocated with the promoted
    /// role. For that, the clone's own score table represents each instance at its assigned node.
    fn sort_promotable(&mut self, clone: ResourceId) {
        self.placing_mut(clone).merged = true;
        self.placing_mut(clone).chooses_roles = true;
        let instances = self.rsc(clone).children.clone();
        let places: Vec<Option<NodeIndex>> = instances
            .iter()
            .map(|instance| {
                let place = self.location(*instance).map(|(node, _)| node);
                place.filter(|_| self.rsc(*instance).placing.promotion_index >= 0)
            })
            .collect();
        for (&instance, place) in instances.iter().zip(&places) {
            if let Some(node) = *place {
                let index = self.rsc(instance).placing.promotion_index;
                self.add_score(clone, node, index, Cause::PromotionOrder);
            }
        }
        self.ask_about_promotion(clone);
        self.require_tickets_for_promotion(clone);
        for (&instance, place) in instances.iter().zip(&places) {
            let known = self.rsc(instance);
            let index = if !known.managed && self.state_of(instance, false) == Role::Promoted {
                INFINITY
            } else if let Some(node) = place {
                self.rsc(clone).placing.allowed[node.at()].score
            } else {
                continue;
            };
            self.placing_mut(instance).promotion_index = index;
        }
        self.placing_mut(clone).merged = false;
        let mut sorted = instances;
        let mut preferences = BTreeMap::new();
        sorted.sort_by(|left, right| self.compare_promotable(*left, *right, &mut preferences));
        self.reorder_instances(clone, sorted);
    }

    fn ask_about_promotion(&mut self, clone: ResourceId) {
        for &at in self.with_this(clone).iter() {
            let colocation = &self.colocations[at];
            if colocation.primary_role != Some(Role::Promoted) || !self.has_influence(at) {
                continue;
            }
            let merge_options =
                MergeOptions { owner: Some(clone), side: Side::Primary, cautious: true, nonnegative: true };
            let via = Via { colocation: at, factor: scaled(1.0, colocation.score) };
            let dependent = colocation.dependent;
            let mut work = self.rsc(clone).placing.allowed.clone();
            self.ask(dependent, via, merge_options, &mut work);
            self.placing_mut(clone).allowed = work;
        }
    }

    fn require_tickets_for_promotion(&mut self, clone: ResourceId) {
        for at in self.rsc(clone).tickets.clone() {
            let constraint = &self.ticket_constraints[at];
            let ticket = self.tickets.get(&constraint.ticket);
            let holds = ticket.is_some_and(|ticket| ticket.granted && !ticket.standby);
            if constraint.role == Some(Role::Promoted) && !holds {
                self.ban_everywhere(clone, Cause::Ticket(at));
            }
        }
    }

    fn compare_promotable(
        &mut self,
        left: ResourceId,
        right: ResourceId,
        preferences: &mut BTreeMap<ResourceId, i32>,
    ) -> Ordering {
        let index = |instance: ResourceId| self.rsc(instance).placing.promotion_index;
        let order = index(right)
            .cmp(&index(left))
            .then_with(|| self.state_of(right, true).cmp(&self.state_of(left, true)));
        if order.is_ne() { order } else { self.compare_instances(left, right, preferences) }
    }

    /// Returns the node on which an instance would be promoted, or `None` if it is not eligible.
    fn promotion_node(
        &self,
        clone: ResourceId,
        instance: ResourceId,
        counts: &[i32],
        node_max: i32,
    ) -> Option<NodeIndex> {
        let known = self.rsc(instance);
        for part in &known.children {
            self.promotion_node(clone, *part, counts, node_max)?;
        }
        // An instance's promotion priority replaces its priority. Members of a cloned group keep theirs.
        let own = if known.parent == Some(clone) { 0 } else { known.priority };
        let fitness = score::add(own, known.placing.promotion_priority);
        let (node, _) = self.location(instance)?;
        if !known.managed {
            if self.state_of(instance, true) != Role::Promoted {
                return None;
            }
        } else if fitness < 0
            || !self.node(node).available()
            || counts[node.at()] >= node_max
            || (self.node(node).guest && self.host_of(node, false).is_none())
        {
            return None;
        }
        self.rsc(clone).placing.allowed[node.at()].present.then_some(node)
    }

    fn will_be_promoted(&mut self, instance: ResourceId) {
        for member in self.family(instance) {
            let known = self.placing_mut(member);
            if known.next_role == Role::Unknown {
                known.next_role = Role::Promoted;
            }
        }
    }

    fn will_be_unpromoted(&mut self, instance: ResourceId) {
        for member in self.family(instance) {
            let placed = !self.assigned_nodes(member).is_empty();
            self.placing_mut(member).next_role = if placed { Role::Unpromoted } else { Role::Stopped };
        }
    }

    fn show_promotion(&mut self, instance: ResourceId) {
        if !self.assignment.want_scores {
            return;
        }
        let node = self.location(instance).map(|(node, _)| self.node(node).uname.clone());
        let known = self.rsc(instance);
        let row =
            ScoreRow::Promotion { resource: known.id.clone(), node, score: known.placing.promotion_index };
        self.assignment.0.score_rows.push(row);
    }
}
