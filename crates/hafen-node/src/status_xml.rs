//! From what is known of hosts to the `<status>` section, attribute for attribute as Pacemaker writes it.
//!
//! A host whose daemon is lost, or that joins, must be left alone: nothing is probed, started, stopped or moved there,
//! and what it runs counts as running. Pacemaker has no such state. It is written as a node that is still joining
//! (`join="pending"`, so nothing is run on it) and that is in maintenance (a transient attribute, so what it runs is
//! not moved away); `crm_simulate` of Pacemaker 3.0 plans nothing for such a node.

mod absences;
mod operation;
mod remote;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Cib, Document, NodeId};
use hafen_protocol::HostId;
use hafen_protocol::message::{Execute, HostStatus, ResourceHistory};
use hafen_scheduler::{FAILED_MIGRATION, LEFT_ALONE};

pub use self::absences::Absences;
use self::operation::Operation;
pub(crate) use self::remote::write_remotes;
use crate::replica::HostState;

/// So many attributes and bytes of text an element of the section has, about.
const ATTRIBUTES_USUAL: usize = 12;
const TEXT_BYTES_USUAL: usize = 200;

/// What `crm-debug-origin` says.
const ORIGIN: &str = "hafen";

/// A host as the status section shows it.
#[derive(Debug, Clone, Copy)]
pub struct HostSnapshot<'a> {
    /// Its number.
    pub host: HostId,
    /// Its name.
    pub uname: &'a str,
    /// How it stands.
    pub host_state: &'a HostState,
    /// What runs and ran there.
    pub status: &'a HostStatus,
}

/// How a node state describes a host's place in the cluster.
struct Place {
    in_ccm: &'static str,
    crmd: &'static str,
    join: &'static str,
    expected: &'static str,
    left_alone: bool,
    /// What was on record still means something.
    has_history: bool,
}

/// Replaces the status section. Versions are not touched.
pub fn write<'a>(cib: &mut Cib, hosts: impl IntoIterator<Item = HostSnapshot<'a>>) {
    let hosts: Vec<HostSnapshot<'a>> = hosts.into_iter().collect();
    let told = departures(&hosts);
    let fences = cib.property_boolean("stonith-enabled");
    let status = cleared(cib);
    let document = cib.document_mut();
    let histories = hosts.iter().flat_map(|host| host.status.resources.values());
    let operations: usize = histories.map(|history| history.operations.len() + history.pending.len()).sum();
    document.reserve(2 * operations, ATTRIBUTES_USUAL, TEXT_BYTES_USUAL);
    let operation = operation::shape(document);
    for snapshot in &hosts {
        write_host(document, &operation, status, snapshot, &told, fences);
    }
}

/// Makes the status section new, with nothing in it but what no host tells: the state of tickets. It is kept with the
/// configuration, so it survives a start of the whole cluster, which Pacemaker's does not.
pub(crate) fn cleared(cib: &mut Cib) -> NodeId {
    let old = cib.status().map(|status| status.node());
    let tickets = cib.status().and_then(|status| status.child("tickets"));
    let tickets = tickets.and_then(|tickets| Document::parse(&tickets.to_xml()).ok());
    if let Some(old) = old {
        cib.document_mut().remove(old);
    }
    let status = cib.status_or_new();
    if let Some(tickets) = tickets {
        cib.document_mut().append_copy(status, tickets.root());
    }
    status
}

/// A host that was not seen since the cluster started has no state: `startup-fencing` decides about it.
///
/// A host that is left alone is joining. Without fencing a host that is no full member counts as running nothing, and what
/// it still runs would start elsewhere: there it is a member in maintenance.
fn place_of(host_state: &HostState, fences: bool) -> Option<Place> {
    let place = |in_ccm, crmd, join, expected| Place {
        in_ccm,
        crmd,
        join,
        expected,
        left_alone: false,
        has_history: true,
    };
    match host_state {
        HostState::Unseen => None,
        HostState::Member => Some(place("true", "online", "member", "member")),
        HostState::Joining | HostState::DaemonLost => {
            let join = if fences { "pending" } else { "member" };
            Some(Place { left_alone: true, ..place("true", "online", join, "member") })
        }
        HostState::Unclean { .. } => Some(place("false", "offline", "down", "member")),
        HostState::Down { .. } => {
            Some(Place { has_history: false, ..place("false", "offline", "down", "down") })
        }
    }
}

/// Resources and the names of the hosts that they migrate to, as far as their sources' records tell.
type Departures = BTreeSet<(String, String)>;

fn departures(hosts: &[HostSnapshot<'_>]) -> Departures {
    let mut told = Departures::new();
    // A source that is away has told nothing since: what it sent off may have arrived.
    let is_here = |host: &&HostSnapshot<'_>| {
        place_of(host.host_state, true).is_some_and(|place| place.has_history && place.in_ccm == "true")
    };
    for host in hosts.iter().filter(is_here) {
        for (resource, history) in &host.status.resources {
            let ended = history.operations.values().filter(|record| record.task == "migrate_to");
            let ended = ended.filter_map(|record| record.migration.clone());
            let pending = history.pending.values().filter(|order| order.task == "migrate_to");
            let pending = pending.filter_map(crate::history::migration_of);
            told.extend(ended.chain(pending).map(|(_, target)| (resource.clone(), target)));
        }
        for (resource, broken) in
            host.status.broken_migrations.iter().filter(|(_, broken)| broken.next.is_some())
        {
            let ends = crate::history::migration_of(&broken.failure.order);
            told.extend(ends.map(|(_, target)| (resource.clone(), target)));
        }
    }
    told
}

/// What the source of a migration would have told, had its record not gone with it: whether the resource arrived is
/// not known. Where an agent can be asked the history is left out, so that it is asked; elsewhere the resource counts
/// as there.
fn write_unknown_arrival(
    document: &mut Document,
    operation: &Operation,
    resources: NodeId,
    place: &Place,
    order: &Execute,
    uname: &str,
) {
    // What was deleted meanwhile is not probed, but stopped.
    let id = order.resource.split(':').next().unwrap_or_default();
    let is_configured = [id, &order.resource].iter().any(|id| document.by_id(id).is_some());
    if is_configured && !place.left_alone && place.in_ccm == "true" {
        return;
    }
    let kind = (order.class.as_str(), order.provider.as_deref(), order.agent.as_str());
    let element = write_resource(document, resources, &order.resource, kind);
    operation::write_as_started(document, operation, element, order, uname);
}

fn write_host(
    document: &mut Document,
    operation: &Operation,
    status: NodeId,
    snapshot: &HostSnapshot<'_>,
    told: &Departures,
    fences: bool,
) {
    let Some(place) = place_of(snapshot.host_state, fences) else { return };
    let id = snapshot.host.to_string();
    let state = document
        .append_new(status, "node_state")
        .with("id", &id)
        .with("uname", snapshot.uname)
        .with("in_ccm", place.in_ccm)
        .with("crmd", place.crmd)
        .with("crm-debug-origin", ORIGIN)
        .with("join", place.join)
        .with("expected", place.expected)
        .node();
    if !place.has_history {
        return;
    }
    let mut attributes = snapshot.status.attributes.clone();
    if place.left_alone && attributes.insert("maintenance".to_owned(), "true".to_owned()).is_none() {
        attributes.insert(LEFT_ALONE.to_owned(), "true".to_owned());
    }
    if place.left_alone || matches!(snapshot.host_state, HostState::Unclean { .. }) {
        // It cannot leave in good order yet, or did not come to it: what it runs would be taken for left behind on purpose.
        attributes.remove("shutdown");
    }
    write_attributes(document, state, &id, &attributes);
    let lrm = document.append_element(state, "lrm");
    document.set_attribute(lrm, "id", &id);
    let resources = document.append_element(lrm, "lrm_resources");
    let unknown = |resource: &str| {
        snapshot.status.arriving.contains_key(resource)
            && !told.contains(&(resource.to_owned(), snapshot.uname.to_owned()))
    };
    for (resource, history) in snapshot.status.resources.iter().filter(|(resource, _)| !unknown(resource)) {
        write_history(document, operation, resources, resource, history, snapshot.uname, place.left_alone);
    }
    for (_, order) in snapshot.status.arriving.iter().filter(|(resource, _)| unknown(resource)) {
        write_unknown_arrival(document, operation, resources, &place, order, snapshot.uname);
    }
    for (resource, broken) in &snapshot.status.broken_migrations {
        let element = document.append_new(state, FAILED_MIGRATION).with("id", resource).node();
        let record = crate::history::record_of(&broken.failure, snapshot.uname, 0);
        operation::write(document, operation, element, &record.operation_key, &record);
    }
}

fn write_attributes(document: &mut Document, state: NodeId, id: &str, attributes: &BTreeMap<String, String>) {
    let transient = document.append_element(state, "transient_attributes");
    document.set_attribute(transient, "id", id);
    let set = document.append_element(transient, "instance_attributes");
    document.set_attribute(set, "id", &format!("status-{id}"));
    for (name, value) in attributes {
        add_pair(document, set, &format!("status-{id}"), name, value);
    }
}

fn add_pair(document: &mut Document, set: NodeId, set_id: &str, name: &str, value: &str) {
    document
        .append_new(set, "nvpair")
        .with_written("id", format_args!("{set_id}-{}", as_id(name)))
        .with("name", name)
        .with("value", value);
}

/// Sets or deletes a transient attribute in a host's state.
pub(crate) fn set_attribute(document: &mut Document, state: NodeId, name: &str, value: Option<&str>) {
    let existing = document.element(state).children_named("transient_attributes").find_map(|transient| {
        let pair = |element: &hafen_cib::Element<'_>| {
            element.name() == "nvpair" && element.attribute("name") == Some(name)
        };
        transient.descendants().find(pair).map(|pair| pair.node())
    });
    match (existing, value) {
        (Some(pair), Some(value)) => document.set_attribute(pair, "value", value),
        (Some(pair), None) => document.remove(pair),
        (None, None) => {}
        (None, Some(value)) => {
            let set = document
                .element(state)
                .child("transient_attributes")
                .and_then(|transient| transient.child("instance_attributes").map(|set| set.node()));
            match set {
                Some(set) => {
                    let id = document.element(set).id().unwrap_or("status").to_owned();
                    add_pair(document, set, &id, name, value);
                }
                None => {
                    let id = document.element(state).id().unwrap_or_default().to_owned();
                    write_attributes(
                        document,
                        state,
                        &id,
                        &BTreeMap::from([(name.to_owned(), value.to_owned())]),
                    );
                }
            }
        }
    }
}

/// What is no character of an XML id becomes a dot.
fn as_id(name: &str) -> String {
    let fits = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.' | ':');
    name.chars().map(|c| if fits(c) { c } else { '.' }).collect()
}

fn write_resource(
    document: &mut Document,
    resources: NodeId,
    resource: &str,
    (class, provider, agent): (&str, Option<&str>, &str),
) -> NodeId {
    let element = document.append_new(resources, "lrm_resource").with("id", resource).with("class", class);
    let element = match provider {
        Some(provider) => element.with("provider", provider),
        None => element,
    };
    element.with("type", agent).node()
}

fn write_history(
    document: &mut Document,
    operation: &Operation,
    resources: NodeId,
    resource: &str,
    history: &ResourceHistory,
    uname: &str,
    left_alone: bool,
) {
    let kind = (history.class.as_str(), history.provider.as_deref(), history.agent.as_str());
    let element = write_resource(document, resources, resource, kind);
    if let Some(container) = &history.container {
        document.set_attribute(element, "container", container);
    }
    let pending = match left_alone {
        true => operation::assumed_of(resource, history, uname),
        false => operation::pending_of(resource, history, uname),
    };
    for (id, record) in &history.operations {
        // What is being done takes the place of what was done before.
        if !pending.contains_key(id) {
            operation::write(document, operation, element, id, record);
        }
    }
    for (id, record) in &pending {
        operation::write(document, operation, element, id, record);
    }
}
