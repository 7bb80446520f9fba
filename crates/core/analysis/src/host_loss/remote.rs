//! Simulates the loss and return of joined remote nodes and guest nodes, by changing the state of their connections.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Cib, Element, NodeId};
use hafen_scheduler::Options;
use hafen_scheduler::bundles::{BundleReplica, replicas};
use hafen_scheduler::date::Seconds;
use hafen_scheduler::joined::{DOUBTED, MANAGED, connections};

use crate::explain::Hypothesis;
use crate::view::ClusterView;

fn managed_states(cib: &Cib) -> impl Iterator<Item = Element<'_>> {
    cib.node_states().filter(|state| state.attribute(MANAGED).is_some())
}

/// Whether the cluster manages a remote node or guest node of that name.
pub(crate) fn is_managed(cib: &Cib, name: &str) -> bool {
    managed_states(cib).any(|state| state.attribute("uname") == Some(name))
}

/// Returns the managed guest nodes that run on a host.
pub(crate) fn guests_on(cib: &Cib, host: &str) -> Vec<String> {
    if managed_states(cib).next().is_none() {
        return Vec::new();
    }
    // Current locations do not depend on the time.
    let cluster = ClusterView::unpack(cib, 0, Options::default());
    let guests = cluster.node_indices().filter(|node| cluster.node(*node).link.is_managed);
    let there =
        guests.filter(|node| cluster.host_of(*node, true).is_some_and(|on| cluster.node(on).uname == host));
    there.map(|node| cluster.node(node).uname.clone()).collect()
}

/// Returns the ID of a guest node's VM or bundle container.
fn guest_resource_of(cib: &Cib, name: &str) -> Option<String> {
    let has_it = |replica: &BundleReplica| replica.inside.as_ref().is_some_and(|inside| inside.node == name);
    let container = || replicas(cib).into_iter().find(has_it).map(|replica| replica.container);
    connections(cib).remove(name).map_or_else(container, |connection| connection.vm)
}

fn with_role(cib: &mut Cib, resource: &str, value: &'static str) {
    let edit = Hypothesis::Meta { resources: vec![resource.to_owned()], name: "target-role", value };
    if let Some(changed) = edit.apply(cib) {
        *cib = changed;
    }
}

/// Marks the state of a node's resources as known, so that the node need not be probed or fenced first.
fn end_doubt(cib: &mut Cib, name: &str) {
    let state = managed_states(cib).find(|state| state.attribute("uname") == Some(name)).map(Element::node);
    if let Some(state) = state {
        cib.document_mut().set_attribute(state, MANAGED, "true");
    }
}

/// Simulates that a node is powered off. A remote node stays off, while a guest node's VM may start again.
pub(super) fn switch_off(cib: &mut Cib, name: &str) {
    let vm = guest_resource_of(cib, name);
    let mut void: Vec<NodeId> = Vec::new();
    for state in cib.node_states() {
        if state.attribute("uname") == Some(name) {
            void.extend(state.children().map(Element::node));
            continue;
        }
        let histories = state.descendants().filter(|part| part.name() == "lrm_resource");
        let its = histories.filter(|one| one.id().is_some_and(|id| id == name || Some(id) == vm.as_deref()));
        void.extend(its.map(Element::node));
    }
    for part in void {
        cib.document_mut().remove(part);
    }
    end_doubt(cib, name);
    if vm.is_none() {
        with_role(cib, name, "Stopped");
    }
}

/// Returns a copy in which offline remote nodes stay offline. A plan assumes that every connection succeeds, and would otherwise
/// rely on them.
pub(crate) fn without_offline_remotes(cib: &Cib) -> Cib {
    let mut changed = cib.clone();
    let is_offline = |state: &Element<'_>| {
        state.attribute("in_ccm") == Some("false") && state.attribute(MANAGED) != Some(DOUBTED)
    };
    for name in managed_states(cib).filter(is_offline).filter_map(|state| state.attribute("uname")) {
        // A guest node's connection is not a configured resource. It follows its VM.
        if cib.resource(name).is_some() {
            with_role(&mut changed, name, "Stopped");
        }
    }
    changed
}

/// Lets the cluster reconnect to a node: cleans up its connection and VM, and sets `target-role=Started`.
pub(crate) fn bring_back(cib: &mut Cib, name: &str) {
    let vm = guest_resource_of(cib, name);
    let hosts: BTreeSet<String> =
        cib.node_states().filter_map(|state| Some(state.attribute("uname")?.to_owned())).collect();
    for resource in std::iter::once(name).chain(vm.as_deref()) {
        for host in &hosts {
            crate::explain::cleanup(cib, resource, host);
        }
    }
    end_doubt(cib, name);
    with_role(cib, vm.as_deref().unwrap_or(name), "Started");
}

/// Returns the resources that would run on these remote and guest nodes if they were online, as a map from resource ID to node.
/// `now` is in seconds since 1970.
#[must_use]
pub fn planned_on_return(cib: &Cib, now: u64, nodes: &[&str]) -> BTreeMap<String, String> {
    let mut changed = cib.clone();
    nodes.iter().for_each(|name| bring_back(&mut changed, name));
    let mut cluster =
        ClusterView::unpack(&changed, Seconds::try_from(now).unwrap_or(Seconds::MAX), Options::default());
    cluster.run.run_all();
    let placed = cluster.resources.iter().filter(|known| known.placing.next_role.is_active());
    let places =
        placed.filter_map(|known| Some((&known.id, &cluster.node(known.placing.assigned_to?).uname)));
    places
        .filter(|(_, node)| nodes.contains(&node.as_str()))
        .map(|(id, node)| (id.clone(), node.clone()))
        .collect()
}
