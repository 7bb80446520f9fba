//! A running cluster does not manage remote nodes and guest nodes that have not joined it (`joined.rs`).
//!
//! Resources that may run there are "left alone", as are the resources that such a node needs and those that must be colocated
//! with them. They are never started, stopped, moved or probed, and cause no fencing.

use std::collections::BTreeMap;

use hafen_cib::xml::Element;

use super::record::{rc, sorted, status};
use super::status::{base_name, records};
use crate::model::{Cluster, NodeIndex, ResourceId, Role, Variant};
use crate::score::{self, INFINITY};

const JOIN: &str = "Run `hafen token --remote`, and type its line on the node";

/// Why a resource is left alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LeftAlone {
    /// It is the connection to a remote node.
    Connection,
    /// It is the connection to a guest node, which the named VM provides.
    Guest(String),
    /// It may run on the named node.
    MayRunOn(String),
    /// Its location constraints prefer the named node.
    WantedOn(String),
    /// It must be colocated with the given resource, which is left alone.
    With(ResourceId),
}

/// History of unjoined remote and guest nodes, from the status section.
#[derive(Clone, Debug, Default)]
pub(crate) struct RemoteHistory {
    /// Maps each resource that may run on such a node to the node's name.
    known: BTreeMap<String, String>,
}

/// Whether the resource may be running: its last operation does not show that it stopped, was not found, or cannot run. Every
/// resource is probed on such nodes, so having a history proves nothing.
fn may_run_there(history: Element<'_>) -> bool {
    sorted(history).last().is_some_and(|last| {
        let stopped = match last.task {
            "stop" => last.rc == rc::OK,
            _ => last.is_probe() && last.rc == rc::NOT_RUNNING,
        };
        !(last.probed_nothing() || stopped && last.status == status::DONE)
    })
}

impl<'a> Cluster<'a> {
    /// Whether a `node_state` belongs to a node that is left alone: a configured one, or one whose connection was removed. The
    /// state of a cluster member always has membership attributes.
    fn is_remote_state(&self, state: Element<'a>) -> bool {
        match self.node_of_state(state) {
            Some(node) => self.node(node).left_alone,
            None => {
                state.attribute("remote_node").is_some_and(score::is_true)
                    || ["in_ccm", "crmd", "join"].iter().all(|name| state.attribute(name).is_none())
            }
        }
    }

    /// Finds the resources that may run on unjoined nodes. Runs before any history is applied.
    pub(super) fn find_remote_history(&mut self) {
        if !self.leaves_alone {
            return;
        }
        let mut found = RemoteHistory::default();
        let status = self.document.root().child("status").into_iter();
        for state in status.flat_map(|status| status.children_named("node_state")) {
            if !self.is_remote_state(state) {
                continue;
            }
            let node = state.attribute("uname").or(state.id()).unwrap_or_default();
            for record in records(state).filter(|record| may_run_there(*record)) {
                if let Some(id) = record.id() {
                    found.known.entry(base_name(id).to_owned()).or_insert_with(|| node.to_owned());
                }
            }
        }
        self.input.0.remote_history = found;
        for resource in self.resource_ids() {
            if let Some(why) = self.reason_to_leave(resource) {
                self.leave_alone(resource, why);
            }
        }
    }

    /// Returns the reason to leave a primitive alone, judging by its kind and its history.
    pub(super) fn reason_to_leave(&self, resource: ResourceId) -> Option<LeftAlone> {
        let known = self.rsc(resource);
        if !self.leaves_alone {
            return None;
        }
        if known.variant != Variant::Primitive {
            return None;
        }
        if known.connects.is_some_and(|node| !self.node(node).left_alone) {
            return None;
        }
        if let Some(guest_resource) = &known.guest_of {
            return Some(LeftAlone::Guest(guest_resource.clone()));
        }
        if known.is_connection() {
            return Some(LeftAlone::Connection);
        }
        self.remote_history.known.get(base_name(&known.id)).cloned().map(LeftAlone::MayRunOn)
    }

    /// Leaves a resource alone together with its whole top-level resource, because members of a group run together and instances
    /// of a clone share their histories.
    pub(super) fn leave_alone(&mut self, resource: ResourceId, why: LeftAlone) {
        let top = self.outermost(resource);
        if self.rsc(top).left_alone {
            return;
        }
        for member in self.family(top) {
            self.rsc_mut(member).left_alone = true;
        }
        self.input.0.left_alone.push((top, why));
    }

    /// Also leaves alone the resources that constraints tie to unjoined nodes or to resources left alone, then makes all of them
    /// unmanaged. Runs after the constraints are parsed.
    pub(crate) fn leave_remote_nodes_alone(&mut self) {
        if !self.nodes.iter().any(|node| node.left_alone) && self.left_alone.is_empty() {
            return;
        }
        for top in self.top.clone() {
            let instances = self.rsc(top).clone.as_ref().map_or(1, |options| options.max);
            let preference =
                self.family(top).into_iter().find_map(|part| self.preferred_remote_node(part, instances));
            if let Some(node) = preference {
                self.leave_alone(top, LeftAlone::WantedOn(self.node(node).uname.clone()));
            }
        }
        while let Some((dependent, primary)) = self.bound_to_left_alone() {
            self.leave_alone(dependent, LeftAlone::With(primary));
        }
        let bundles = self.left_alone.iter().flat_map(|(top, _)| &self.rsc(*top).replicas);
        for node in bundles.filter_map(|replica| replica.node).collect::<Vec<_>>() {
            self.node_mut(node).left_alone = true;
        }
        for node in self.nodes_mut().filter(|node| node.left_alone && node.link.connection.is_some()) {
            // Actions ordered after a resource on this node need not wait for the node.
            node.online = true;
        }
        for resource in self.resource_ids() {
            let known = self.rsc_mut(resource);
            if !known.left_alone {
                continue;
            }
            known.managed = false;
            self.waive_actions_of(resource);
        }
    }

    /// Returns the best unjoined node that a resource's constraints prefer to all other nodes. `None` if there are fewer such
    /// nodes than `instances`.
    fn preferred_remote_node(&self, resource: ResourceId, instances: i32) -> Option<NodeIndex> {
        let mut scores: BTreeMap<NodeIndex, i32> = BTreeMap::new();
        for location in self.rsc(resource).locations.iter().map(|at| &self.locations[*at]) {
            if location.role != Some(Role::Promoted) && !location.health {
                for &(node, amount) in &location.nodes {
                    let score = scores.entry(node).or_default();
                    *score = score::add(*score, amount);
                }
            }
        }
        let score = |node: NodeIndex| scores.get(&node).copied().unwrap_or(0);
        let (remote, members): (Vec<NodeIndex>, Vec<NodeIndex>) =
            self.node_indices().partition(|node| self.node(*node).left_alone);
        let best = members.into_iter().map(score).max().unwrap_or(0).max(0);
        let better: Vec<NodeIndex> = remote.into_iter().filter(|node| score(*node) > best).collect();
        let enough = i32::try_from(better.len()).unwrap_or(i32::MAX) >= instances;
        better.into_iter().max_by_key(|node| score(*node)).filter(|_| enough)
    }

    /// Finds a mandatory colocation whose primary is left alone and is not known to run on any managed node, and whose dependent
    /// is not left alone yet. Returns `(dependent, primary)`.
    fn bound_to_left_alone(&self) -> Option<(ResourceId, ResourceId)> {
        let is_on_member = |resource: ResourceId| {
            let mut family = self.family(resource).into_iter();
            family.any(|part| self.rsc(part).running_on.iter().any(|node| !self.node(*node).left_alone))
        };
        let bound = self.colocations.iter().filter(|colocation| colocation.score >= INFINITY);
        let mut pairs = bound.map(|bound| (self.outermost(bound.dependent), self.outermost(bound.primary)));
        pairs.find(|(dependent, primary)| {
            !self.rsc(*dependent).left_alone && self.rsc(*primary).left_alone && !is_on_member(*primary)
        })
    }

    /// Returns the names of resources that may run on an unjoined node, each with a description of that node.
    pub(crate) fn remote_places(&self) -> Vec<(&str, String)> {
        let known = self.remote_history.known.iter();
        known.map(|(resource, node)| (resource.as_str(), self.remote_node(node))).collect()
    }

    /// Formats "remote node NAME" or "guest node NAME".
    fn remote_node(&self, name: &str) -> String {
        let guest = self.node_by_name(name).is_some_and(|node| self.node(node).guest);
        format!("{} node {name}", if guest { "guest" } else { "remote" })
    }

    /// Returns one sentence per resource that is left alone, with the reason.
    pub fn left_alone_lines(&self) -> Vec<String> {
        let line = |(resource, why): &(ResourceId, LeftAlone)| {
            format!("{} is left alone: {}", self.rsc(*resource).id, self.reason_left_alone(why))
        };
        self.left_alone.iter().map(line).collect()
    }

    /// Returns a sentence on why a resource or its parent is left alone, or `None` if it is not.
    pub fn left_alone_line(&self, resource: ResourceId) -> Option<String> {
        let top = self.outermost(resource);
        let (_, why) = self.left_alone.iter().find(|(left, _)| *left == top)?;
        let with = if top == resource { String::new() } else { format!(" with {}", self.rsc(top).id) };
        Some(format!("{} is left alone{with}: {}", self.rsc(resource).id, self.reason_left_alone(why)))
    }

    fn reason_left_alone(&self, why: &LeftAlone) -> String {
        match why {
            LeftAlone::Connection => format!("the node has not joined. {JOIN}"),
            LeftAlone::Guest(guest_resource) => {
                format!("it is the guest node of {guest_resource}, and has not joined. {JOIN}")
            }
            LeftAlone::MayRunOn(name) => format!("it may run on the {}", self.remote_node(name)),
            LeftAlone::WantedOn(name) => {
                format!("its constraints place it on the {}", self.remote_node(name))
            }
            LeftAlone::With(primary) => format!("it must run where {} runs", self.rsc(*primary).id),
        }
    }
}
