//! The initial scores of resources, from location constraints, stickiness, node health and failures.

use crate::ledger::{Cause, ScoreChange};
use crate::model::{Cluster, Discovery, Location, NodeIndex, ResourceId, Role, Task, Variant};
use crate::score::{self, INFINITY};

/// Score for hosts that a VM can reach without a restart. It outweighs ordinary preferences, but not mandatory constraints.
const NO_RESTART_SCORE: i32 = INFINITY / 10;

impl<'a> Cluster<'a> {
    pub(crate) fn apply_criteria(&mut self) {
        self.apply_shutdown_locks();
        // Apply the last constraint first, as Pacemaker does. The order matters when a sum approaches infinity.
        for at in (0..self.locations.len()).rev() {
            self.apply_location(at);
        }
        self.apply_stickiness();
        self.apply_failure_bans();
        self.apply_exclusive_discovery();
        self.apply_migration_obstacles();
        self.apply_host_corrections();
        self.find_cordons();
    }

    /// Makes a VM prefer the hosts that it can reach without a restart. A negative score for the others would be a ban.
    fn apply_migration_obstacles(&mut self) {
        for resource in self.resource_ids() {
            let obstacles = self.migration_obstacles(resource);
            if obstacles.iter().all(|obstacle| obstacle.hosts.is_empty()) {
                continue;
            }
            for node in self.node_indices() {
                let weight = &self.rsc(resource).placing.allowed[node.at()];
                if weight.present && weight.score >= 0 && !self.is_obstructed(&obstacles, node) {
                    self.add_score(resource, node, NO_RESTART_SCORE, Cause::NoRestart);
                }
            }
        }
    }

    /// Adds to a resource's score on a node, and adds the node to its score table if it is missing.
    pub(crate) fn add_score(&mut self, resource: ResourceId, node: NodeIndex, amount: i32, cause: Cause) {
        let weight = &mut self.resources[resource.0 as usize].placing.0.allowed[node.at()];
        weight.present = true;
        self.assignment.0.journal.write(
            &mut weight.score,
            Some(resource),
            node,
            ScoreChange::Add(amount),
            cause,
        );
    }

    /// Sets a resource's score on a node, if the node is in its score table.
    pub(crate) fn set_score(&mut self, resource: ResourceId, node: NodeIndex, value: i32, cause: Cause) {
        let weight = &mut self.resources[resource.0 as usize].placing.0.allowed[node.at()];
        if weight.present && weight.score != value {
            self.assignment.0.journal.write(
                &mut weight.score,
                Some(resource),
                node,
                ScoreChange::Set(value),
                cause,
            );
        }
    }

    /// Adds to the score of a resource and all its descendants on a node.
    pub(crate) fn prefer(&mut self, resource: ResourceId, node: NodeIndex, amount: i32, cause: Cause) {
        if self.node(node).latent {
            return;
        }
        let basis = self.node(node).score;
        for member in self.family(resource) {
            if basis != 0 && !self.rsc(member).placing.allowed[node.at()].present {
                self.add_score(member, node, basis, Cause::NodeScore);
            }
            self.add_score(member, node, amount, cause);
        }
    }

    /// Bans a resource and all its descendants from a node.
    pub(crate) fn ban(&mut self, resource: ResourceId, node: NodeIndex, cause: Cause) {
        self.prefer(resource, node, -INFINITY, cause);
    }

    /// Bans a resource and all its descendants from all nodes.
    pub(crate) fn ban_everywhere(&mut self, resource: ResourceId, cause: Cause) {
        for node in self.node_indices() {
            self.ban(resource, node, cause);
        }
    }

    fn apply_location(&mut self, at: usize) {
        if self.locations[at].role == Some(Role::Promoted) {
            return;
        }
        let discovery = self.locations[at].discovery;
        let mut open = vec![(self.locations[at].resource, true)];
        while let Some((resource, scored)) = open.pop() {
            for place in 0..self.locations[at].nodes.len() {
                let (node, amount) = self.locations[at].nodes[place];
                self.add_score(resource, node, if scored { amount } else { 0 }, Cause::Location(at));
                let weight = &mut self.placing_mut(resource).allowed[node.at()];
                if discovery != Discovery::Always && weight.discovery != Discovery::Exclusive {
                    weight.discovery = discovery;
                }
            }
            if self.rsc(resource).variant == Variant::Bundle {
                let parts = self.rsc(resource).replicas.iter().flat_map(|its| [Some(its.container), its.ip]);
                open.extend(parts.flatten().map(|part| (part, true)));
                continue;
            }
            // In a colocated group, only the first member gets the score. The others follow it.
            let all = self.rsc(resource).variant != Variant::Group || !self.group_is_colocated(resource);
            let parts = self.rsc(resource).children.iter().enumerate();
            open.extend(parts.map(|(place, part)| (*part, scored && (all || place == 0))));
        }
    }

    /// Turns the health scores of nodes into location constraints for all resources.
    pub(crate) fn add_health(&mut self) {
        let sick: Vec<(NodeIndex, i32)> = self
            .node_indices()
            .map(|node| (node, self.node(node).health))
            .filter(|(_, health)| *health != 0)
            .collect();
        if sick.is_empty() {
            return;
        }
        for resource in self.top.clone() {
            let indulgent = self
                .rsc(resource)
                .meta
                .get("allow-unhealthy-nodes")
                .is_some_and(|value| score::is_true(value));
            for &(node, health) in &sick {
                if health < 0 && indulgent {
                    continue;
                }
                self.push_location(Location {
                    id: "node-health-strategy".to_owned(),
                    resource,
                    role: None,
                    discovery: Discovery::Always,
                    nodes: vec![(node, health)],
                    rule: None,
                    health: true,
                });
            }
        }
    }

    /// Adds stickiness on the current node of each resource that is active on exactly one. Negative stickiness is ignored. In an
    /// opt-in cluster, the node must still be allowed.
    fn apply_stickiness(&mut self) {
        for resource in self.resource_ids() {
            let known = self.rsc(resource);
            let [node] = known.running_on[..] else { continue };
            if known.variant != Variant::Primitive || !known.managed || known.stickiness < 1 {
                continue;
            }
            if self.properties.symmetric || known.placing.allowed[node.at()].present {
                self.add_score(resource, node, known.stickiness, Cause::Stickiness);
            }
        }
    }

    /// Bans a resource that is locked to a shut-down host from all other nodes. Parts of clones and bundles are never locked.
    fn apply_shutdown_locks(&mut self) {
        if !self.properties.shutdown_lock {
            return;
        }
        let limit = self.properties.shutdown_lock_limit_seconds;
        for resource in self.resource_ids() {
            if self.rsc(resource).variant != Variant::Primitive
                || self.rsc(self.outermost(resource)).clone.is_some()
            {
                continue;
            }
            match self.rsc(resource).lock_node {
                Some(node) if !self.rsc(resource).running_on.is_empty() => {
                    // The resource is active despite its lock. Leave it running, and clear the lock.
                    self.resource_action(resource, Task::LrmDelete, Some(node), false);
                    self.unlock(resource);
                }
                Some(_) => {}
                None => self.lock_to_leaving_node(resource),
            }
            let Some(node) = self.rsc(resource).lock_node else { continue };
            if limit > 0 {
                let due = self.rsc(resource).lock_time.saturating_add(limit).saturating_add(1);
                self.recheck_at(due);
            }
            for other in self.node_indices() {
                if other != node {
                    self.ban(resource, other, Cause::ShutdownLock);
                }
            }
        }
    }

    /// Bans a resource with exclusive discovery from all nodes that its exclusive constraints do not name, even if they name
    /// none.
    fn apply_exclusive_discovery(&mut self) {
        if self.locations.iter().all(|location| location.discovery != Discovery::Exclusive) {
            return;
        }
        for resource in self.resource_ids() {
            if !self.is_confined(resource) && !self.is_confined(self.located_by(resource)) {
                continue;
            }
            for node in self.node_indices() {
                if self.rsc(resource).placing.allowed[node.at()].discovery != Discovery::Exclusive {
                    self.set_score(resource, node, -INFINITY, Cause::ExclusiveDiscovery);
                }
            }
        }
    }

    /// Returns the resource whose location constraints also apply to this one: its bundle or its top-level parent.
    pub(crate) fn located_by(&self, resource: ResourceId) -> ResourceId {
        let known = self.rsc(resource);
        let follows_bundle = known.variant == Variant::Primitive && !known.is_connection();
        known.bundle.filter(|_| follows_bundle).unwrap_or_else(|| self.top_of(resource))
    }

    /// Whether a location constraint of the resource has exclusive discovery.
    fn is_confined(&self, resource: ResourceId) -> bool {
        let mut locations = self.rsc(resource).locations.iter();
        locations.any(|at| self.locations[*at].discovery == Discovery::Exclusive)
    }

    /// Whether a group's members run on the same node. Only the legacy option `collocated` turns that off.
    pub(crate) fn group_is_colocated(&self, group: ResourceId) -> bool {
        self.rsc(group).meta.get("collocated").is_none_or(|value| score::is_true(value))
    }

    /// Whether a group's members start one after the other.
    pub(crate) fn group_is_ordered(&self, group: ResourceId) -> bool {
        self.rsc(group).meta.get("ordered").is_none_or(|value| score::is_true(value))
    }
}
