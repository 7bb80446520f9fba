//! Schedules probes on the nodes where a resource's state is unknown.

use std::collections::BTreeMap;

use crate::model::{ActionId, Cluster, Discovery, NodeIndex, ResourceId, Role, Task, Variant};
use crate::order::{End, relation};

/// Data shared by the probes of all nodes.
pub(super) struct Probing {
    /// For each resource, whether a location constraint makes its discovery exclusive, possibly to no node at all.
    exclusive: Vec<bool>,
}

impl<'a> Cluster<'a> {
    pub(crate) fn create_probes(&mut self) {
        // Every new connection to a managed remote node begins with probes, even if probes are disabled.
        if !self.properties.probe && !self.nodes.iter().any(|node| node.link.is_managed) {
            return;
        }
        let mut exclusive = vec![false; self.resources.len()];
        for location in &self.locations {
            // A bundle's constraint affects its parts only if it names at least one node.
            let counts = !location.nodes.is_empty() || self.rsc(location.resource).variant != Variant::Bundle;
            exclusive[location.resource.0 as usize] |= location.discovery == Discovery::Exclusive && counts;
        }
        let probing = Probing { exclusive };
        let top = self.top.clone();
        for node in self.node_indices() {
            let known = self.node(node);
            let joining = known.pending && !known.unclean;
            if !known.online && self.is_cut_off(node) {
                self.mark_unclean(node, "the connection is unrecoverable");
                continue;
            }
            let is_spared = known.ping
                || known.left_alone
                || (known.link.is_not_probed || !self.properties.probe) && !known.link.is_managed;
            if !(known.online || joining) || known.unclean || is_spared {
                continue;
            }
            for &resource in &top {
                self.probe(resource, node, &probing);
            }
        }
    }

    fn probe(&mut self, resource: ResourceId, node: NodeIndex, probing: &Probing) {
        if self.rsc(resource).left_alone {
            return;
        }
        match self.rsc(resource).variant {
            Variant::Primitive => drop(self.probe_primitive(resource, node, probing)),
            Variant::Group => {
                for at in 0..self.rsc(resource).children.len() {
                    self.probe(self.rsc(resource).children[at], node, probing);
                }
            }
            Variant::Clone => self.probe_clone(resource, node, probing),
            Variant::Bundle => self.probe_bundle(resource, node, probing),
        }
    }

    fn probe_clone(&mut self, clone: ResourceId, node: NodeIndex, probing: &Probing) {
        let known = self.rsc(clone);
        if probing.exclusive[clone.0 as usize]
            && known.placing.allowed[node.at()].discovery != Discovery::Exclusive
        {
            // The clone's instances never run on this node, so notifications need not list it.
            self.drop_node(clone, node);
            return;
        }
        // From here on, instances are visited by number, regardless of how the assignment sorted them.
        let mut children = known.children.clone();
        children.sort_by_key(|child| self.rsc(*child).instance);
        self.reorder_instances(clone, children);
        let known = self.rsc(clone);
        if known.unique {
            for at in 0..self.rsc(clone).children.len() {
                self.probe(self.rsc(clone).children[at], node, probing);
            }
            return;
        }
        // One probe covers all anonymous instances. Prefer the instance whose state is known on the node, then the one assigned
        // to it.
        let instances = || known.children.iter().copied();
        let here = instances()
            .find(|instance| self.is_known_anywhere_in(*instance, node))
            .or_else(|| {
                instances().find(|instance| self.location(*instance).is_some_and(|(place, _)| place == node))
            })
            .or_else(|| instances().next());
        if let Some(instance) = here {
            self.probe(instance, node, probing);
        }
    }

    /// Whether the state of some part of a resource on a node is known.
    fn is_known_anywhere_in(&self, resource: ResourceId, node: NodeIndex) -> bool {
        let known = self.rsc(resource);
        if known.children.is_empty() {
            known.known_on.contains(&node)
        } else {
            known.children.iter().any(|child| self.is_known_anywhere_in(*child, node))
        }
    }

    /// Returns the value for `Plan::unprobed`.
    pub(crate) fn unprobed_by_node(&self) -> BTreeMap<String, Vec<String>> {
        let mut by_node: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for &(node, resource) in &self.catalogue.unprobed {
            by_node.entry(self.node(node).uname.clone()).or_default().push(self.resource_ref(resource).id);
        }
        by_node
    }

    /// Whether a resource can run only on a member of the cluster.
    pub(super) fn needs_member(&self, resource: ResourceId) -> bool {
        self.rsc(resource).stonith_device || self.rsc(resource).is_connection()
    }

    /// Whether a resource needs a probe on a node.
    fn may_probe(&self, resource: ResourceId, node: NodeIndex, probing: &Probing) -> bool {
        let (known, place) = (self.rsc(resource), self.node(node));
        if known.orphan
            || known.known_on.contains(&node)
            || known.container.is_some() && !known.is_connection()
        {
            return false;
        }
        if place.remote && (self.needs_member(resource) || place.guest && self.guest_in(resource).is_some()) {
            return false;
        }
        let confined = |by: ResourceId| probing.exclusive[by.0 as usize];
        match known.placing.allowed[node.at()].discovery {
            Discovery::Never => false,
            Discovery::Exclusive => true,
            Discovery::Always => {
                !(place.bundled || confined(resource) || confined(self.located_by(resource)))
            }
        }
    }

    /// Returns whether the node is a guest node that is stopped or about to stop, and therefore is not probed. Orders the
    /// resource's start after the probe or stop of the guest's VM or container.
    fn waits_for_guest(&mut self, resource: ResourceId, node: NodeIndex) -> bool {
        let Some(guest_resource) = self.guest_resource_of(node) else { return false };
        let (known, start) = (self.rsc(guest_resource), (self.top_of(resource), Task::Start));
        if known.role == Role::Stopped {
            if known.placing.assigned_to.is_some_and(|host| !known.known_on.contains(&host)) {
                self.order_tasks((guest_resource, Task::Monitor), start, relation::ORDERED);
            }
            return true;
        }
        // A live migration keeps the guest node running.
        let stays_up = self.node(node).link.is_managed && known.allow_migrate;
        let moves =
            !stays_up && known.placing.assigned_to.is_some_and(|host| !known.running_on.contains(&host));
        let stops = self.node(node).link.needs_reset
            || known.failed
            || known.placing.next_role == Role::Stopped
            || moves;
        if stops {
            self.order_tasks((guest_resource, Task::Stop), start, relation::ORDERED);
        }
        stops
    }

    pub(super) fn probe_primitive(
        &mut self,
        resource: ResourceId,
        node: NodeIndex,
        probing: &Probing,
    ) -> Option<ActionId> {
        if !self.may_probe(resource, node, probing) {
            return None;
        }
        if self.node(node).link.is_managed {
            self.catalogue.unprobed.push((node, resource));
        }
        if self.waits_for_guest(resource, node) {
            return None;
        }
        let (known, top) = (self.rsc(resource), self.top_of(resource));
        let target_rc = if !known.running_on.contains(&node) {
            Some(7)
        } else if known.role == Role::Promoted {
            Some(8)
        } else {
            None
        };
        let probe = self.resource_action(resource, Task::Monitor, Some(node), false);
        self.require(probe);
        let action = self.act_mut(probe);
        action.target_rc = target_rc;
        let runnable = action.runnable;
        self.order_after_unfencing(resource, node, probe, relation::ORDERED);
        // For a clone, the start of the whole clone waits for the probe.
        let top = if self.rsc(top).variant == Variant::Clone { top } else { resource };
        let mut flags = relation::ORDERED;
        if !runnable {
            // An unrunnable probe blocks a start, but does not force an active resource to stop.
            if self.rsc(top).running_on.is_empty() {
                flags |= relation::UNRUNNABLE_FIRST_BLOCKS;
            }
            for at in 0..self.rsc(top).children.len() {
                let instance = self.rsc(top).children[at];
                if self.rsc(instance).running_on.is_empty() {
                    let blocked = End::Task(instance, Task::Start);
                    self.order(End::Action(probe), blocked, relation::UNRUNNABLE_FIRST_BLOCKS);
                }
            }
        }
        self.order(End::Action(probe), End::Task(top, Task::Start), flags);
        if *self.rsc(resource).reload {
            self.order(End::Action(probe), End::Task(top, Task::ReloadAgent), relation::ORDERED);
        }
        Some(probe)
    }
}
