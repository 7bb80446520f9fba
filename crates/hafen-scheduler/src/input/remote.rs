//! Remote nodes, guest nodes and the nodes inside of bundles. They have no cluster stack: a member connects to each with a resource
//! of the node's name, and the state of that connection tells the state of the node.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::xml::Element;

use super::blank::blank;
use super::bundle::Layout;
use super::nvpairs::Values;
use super::status::records;
use crate::bundles::is_node_of;
use crate::joined::{DOUBTED, MANAGED};
use crate::model::{
    Cluster, Facts, NodeFacts, NodeIndex, Operation, Remote, ResourceId, Role, Task, Variant,
};
use crate::score;

/// When the failures of a managed node's connection expire, unless it is configured: a node that was off is tried again.
const FAILURE_TIMEOUT_SECONDS: i64 = 60;

/// Whether an element, or a record, is of the agent that connects to remote nodes.
pub(crate) fn is_connection(element: Element<'_>, template: Option<Element<'_>>) -> bool {
    let said = |name| element.attribute(name).or_else(|| template.and_then(|known| known.attribute(name)));
    said("type") == Some("remote") && said("provider") == Some("pacemaker") && said("class") == Some("ocf")
}

/// A primitive that the configuration implies. `element` is what implies it.
pub(super) fn implied<'a>(
    id: String,
    element: Element<'a>,
    (provider, type_): (&str, &str),
    parameters: Values,
) -> Facts<'a> {
    let mut resource = blank(id, element, Variant::Primitive);
    resource.class = "ocf".to_owned();
    resource.provider = Some(provider.to_owned());
    resource.type_ = type_.to_owned();
    resource.implied = Some(parameters);
    resource
}

/// The connection to the node inside of a machine or container.
pub(super) fn implied_connection<'a>(
    name: String,
    element: Element<'a>,
    container: &str,
    parameters: Values,
) -> Facts<'a> {
    let mut connection = implied(name, element, ("pacemaker", "remote"), parameters);
    connection.meta.insert("container".into(), container.to_owned());
    connection.ops.push(Operation::implied("monitor", 30_000, Some("30s")));
    connection
}

impl<'a> Cluster<'a> {
    pub(super) fn all_records(&self) -> impl Iterator<Item = Element<'a>> + use<'a> {
        let status = self.document.root().child("status").into_iter();
        status.flat_map(|status| status.children_named("node_state")).flat_map(records)
    }

    /// The names of nodes without a cluster stack. With each, whether it is latent: a bundle's nodes come with their bundle, and
    /// the node of a connection that is no longer configured comes with its history.
    fn remote_names(&self) -> BTreeMap<String, bool> {
        let mut names = BTreeMap::new();
        for record in self.all_records().filter(|record| is_connection(*record, None)) {
            // A name may have passed to another resource since.
            let id =
                record.id().filter(|id| self.document.by_id(id).is_none_or(|now| now.name() != "primitive"));
            names.extend(id.map(|id| (id.to_owned(), true)));
        }
        let configuration = self.document.root().child("configuration");
        let resources = configuration.and_then(|configuration| configuration.child("resources"));
        for element in resources.into_iter().flat_map(Element::descendants) {
            match element.name() {
                "primitive" => {
                    let template = element.attribute("template").and_then(|name| self.document.by_id(name));
                    let id = element.id().filter(|_| is_connection(element, template));
                    names.extend(id.map(|id| (id.to_owned(), false)));
                }
                "nvpair" if element.attribute("name") == Some("remote-node") => {
                    let name = element.attribute("value").filter(|name| !name.is_empty());
                    names.extend(name.map(|name| (name.to_owned(), false)));
                }
                _ => {}
            }
        }
        names.extend(self.configured_nodes_of_bundles().map(|name| (name, true)));
        names
    }

    /// The nodes inside of containers, of bundles that are configured or were.
    fn nodes_of_bundles(&self) -> BTreeSet<String> {
        let former = self.all_records().filter_map(|record| {
            let id = record.id()?;
            is_node_of(id, record.attribute("container")?).then(|| id.to_owned())
        });
        self.configured_nodes_of_bundles().chain(former).collect()
    }

    fn configured_nodes_of_bundles(&self) -> impl Iterator<Item = String> + use<'a> {
        let resources =
            self.document.root().child("configuration").and_then(|known| known.child("resources"));
        let bundles = resources.into_iter().flat_map(|resources| resources.children_named("bundle"));
        let layouts = bundles.filter_map(Layout::of).filter(|layout| layout.has_primitive);
        layouts.flat_map(|layout| (0..layout.replicas).map(move |number| layout.node_name(number)))
    }

    /// Adds the nodes that are not listed among the configured ones.
    pub(super) fn unpack_remote_nodes(&mut self) {
        for (name, latent) in self.remote_names() {
            if self.nodes.iter().any(|node| node.uname.eq_ignore_ascii_case(&name)) {
                continue;
            }
            let node =
                NodeFacts { id: name.clone(), uname: name, remote: true, latent, ..NodeFacts::default() };
            self.add_node(node, None);
        }
        if !self.nodes.iter().any(|node| node.remote) {
            self.input.0.decides_remote = false;
            return;
        }
        let states = self.document.root().child("status").into_iter().flat_map(Element::children);
        let managed: BTreeMap<&str, &str> =
            states.filter_map(|state| Some((state.attribute("uname")?, state.attribute(MANAGED)?))).collect();
        let (decides_all, of_bundles) = (self.decides_remote, self.nodes_of_bundles());
        self.input.0.decides_remote |= !managed.is_empty() || !of_bundles.is_empty();
        for node in self.nodes_mut().filter(|node| node.remote) {
            let said = managed.get(node.uname.as_str());
            (node.link.is_managed, node.link.is_doubted) = (said.is_some(), said == Some(&DOUBTED));
            node.left_alone = !decides_all && said.is_none() && !of_bundles.contains(&node.uname);
            (node.unclean, node.unseen) = (false, false);
        }
    }

    /// A machine that is a guest node implies the connection to it, which has the node's name.
    pub(super) fn add_guest_connections(&mut self) {
        for machine in self.resource_ids() {
            let known = self.rsc(machine);
            let name = known.meta.get("remote-node").filter(|_| known.variant == Variant::Primitive);
            let Some(name) = name.filter(|name| !name.is_empty() && !self.by_id.contains_key(*name)) else {
                continue;
            };
            let renamed = |pairs: [(&str, &str); 2]| -> Values {
                let value = |(from, to): (&str, &str)| Some((to.to_owned(), known.meta.get(from)?.clone()));
                pairs.into_iter().filter_map(value).collect()
            };
            let parameters = renamed([("remote-addr", "addr"), ("remote-port", "port")]);
            let mut connection = implied_connection(name.clone(), known.element, &known.id, parameters);
            connection
                .meta
                .extend(renamed([("remote-allow-migrate", "allow-migrate"), ("is-managed", "is-managed")]));
            if self.node_by_name(name).is_some_and(|node| self.node(node).link.is_doubted) {
                // Nothing starts anywhere before the node is probed, and connecting changes nothing in an unmanaged VM.
                connection.meta.remove("is-managed");
            }
            let timeout = known.meta.get("remote-connect-timeout").map_or("60s", String::as_str);
            connection.ops.push(Operation::implied("start", 0, Some(timeout)));
            connection.guest_of = Some(known.id.clone());
            self.add_meta(&mut connection);
            let connection = self.add_resource(connection);
            self.input.0.top.push(connection);
        }
    }

    /// Ties a connection to the node of its name.
    pub(super) fn link_connection(&mut self, connection: ResourceId) {
        let known = self.rsc(connection);
        let node =
            self.node_by_name(&known.id).filter(|node| known.is_connection() && self.node(*node).remote);
        let Some(index) = node else { return };
        let (orphan, guest) = (known.orphan, known.container.is_some());
        if !guest {
            let interval = self.parameters(connection, None).remove("reconnect_interval");
            if let Some(interval_ms) = interval.as_deref().and_then(score::parse_milliseconds) {
                let known = self.rsc_mut(connection);
                known.reconnects_later = interval_ms > 0;
                known.failure_timeout_seconds = score::to_seconds(interval_ms);
            }
        }
        let Remote { is_managed, is_doubted, .. } = self.node(index).link;
        let known = self.rsc_mut(connection);
        known.connects = Some(index);
        if is_managed && !guest && known.failure_timeout_seconds == 0 {
            known.failure_timeout_seconds = FAILURE_TIMEOUT_SECONDS;
        }
        let doubted = (self.properties.startup_fencing || is_doubted) && self.properties.stonith;
        let node = self.node_mut(index);
        node.latent = false;
        node.guest = guest;
        node.link.connection = Some(connection);
        node.shutdown |= orphan;
        if guest {
            node.attributes.insert("#kind".into(), "container".into());
        } else if !node.left_alone {
            (node.unclean, node.unseen) = (doubted, true);
        }
    }

    /// What is no longer configured still runs inside of what its history names.
    pub(super) fn link_former_container(&mut self, record: Element<'a>) {
        let named = |name: Option<&str>| self.by_id.get(name?).copied();
        let (Some(resource), Some(container)) = (named(record.id()), named(record.attribute("container")))
        else {
            return;
        };
        if !self.rsc(resource).orphan || self.rsc(resource).container.is_some() {
            return;
        }
        self.rsc_mut(resource).container = Some(container);
        self.rsc_mut(container).fillers.push(resource);
        if let Some(node) = self.rsc(resource).connects {
            self.node_mut(node).guest = true;
        }
    }

    /// Whether the histories that were read so far tell that a node's connection is up.
    pub(super) fn is_connected(&self, node: NodeIndex) -> bool {
        let Some(connection) = self.node(node).link.connection else { return false };
        let started = |resource: ResourceId| self.rsc(resource).role == Role::Started;
        match self.rsc(connection).container {
            Some(container) => started(connection) && started(container),
            None => started(connection) || self.properties.shutdown_lock,
        }
    }

    /// Whether a node is up, by its connection and by what it is inside of.
    pub(super) fn judge_connection(&mut self, index: NodeIndex) {
        let Some(connection) = self.node(index).link.connection else { return };
        let connection = self.rsc(connection);
        let container = connection.container.map(|container| self.rsc(container));
        let started = connection.role == Role::Started;
        let leaves = started && connection.placing.next_role == Role::Stopped;
        let host_is_lost =
            matches!(connection.running_on[..], [host] if !self.node(host).online && self.node(host).unclean);
        let (online, needs_reset) = match container {
            Some(container) if container.failed => (false, Some(true)),
            _ if connection.failed => (false, None),
            _ if connection.role == Role::Stopped => (false, Some(false)),
            Some(container) if container.role == Role::Stopped => (false, Some(false)),
            Some(_) if host_is_lost => (false, Some(true)),
            _ => (started, None),
        };
        let node = self.node_mut(index);
        node.online = online;
        node.shutdown |= leaves;
        node.link.needs_reset = needs_reset.unwrap_or(node.link.needs_reset);
    }

    /// What the state of a node without a cluster stack says, once its connection is known.
    pub(super) fn unpack_remote_state(&mut self, index: NodeIndex, state: Element<'a>) {
        self.judge_connection(index);
        self.unpack_transient(state, index);
        let unmanaged =
            self.node(index).link.connection.is_some_and(|connection| !self.rsc(connection).managed);
        let fences = self.properties.stonith;
        let node = self.node_mut(index);
        if !node.link.needs_reset && !node.link.is_doubted {
            (node.unclean, node.unseen) = (false, false);
        }
        let flag = |name: &str| node.attributes.get(name).map(|value| score::is_true(value));
        let (standby, maintenance) = (flag("standby") == Some(true), flag("maintenance") == Some(true));
        // Without fencing, only a probe keeps a remote node from running something a second time.
        node.link.is_not_probed = flag("resource-discovery-enabled") == Some(false) && (fences || node.guest);
        node.link.knows_maintenance = state.attribute("node_in_maintenance").is_some_and(score::is_true);
        node.standby |= standby;
        node.maintenance |= maintenance || unmanaged;
        node.shutdown |= node.attributes.get("shutdown").is_some_and(|value| value != "0");
        node.unpacked = true;
        node.count_failures();
    }

    /// After all histories: a node that leaves ends its connection, and one without a history is as its connection is.
    pub(super) fn settle_remote_nodes(&mut self) {
        for index in self.node_indices() {
            let NodeFacts { shutdown, unpacked, link: Remote { connection, .. }, .. } = **self.node(index);
            let Some(connection) = connection else { continue };
            if shutdown {
                self.set_next_role(connection, Role::Stopped);
            }
            if !unpacked {
                self.judge_connection(index);
            }
            // Where a bundle's container runs was not known while the failure inside of it was read.
            let container = self.rsc(connection).container.filter(|_| self.node(index).link.restarts);
            if let Some(container) = container
                && let Some(host) = self.current_node(container)
            {
                self.resource_action(container, Task::Stop, Some(host), false);
            }
        }
    }

    /// The machine or container that a node is inside of.
    #[must_use]
    pub fn machine_of(&self, node: NodeIndex) -> Option<ResourceId> {
        self.rsc(self.node(node).link.connection?).container
    }

    /// The node whose attributes count for a resource that is on `node`. With `container-attribute-target=host`, that is the one
    /// that runs the guest: now, or where it is assigned.
    pub(crate) fn attribute_holder(
        &self,
        node: NodeIndex,
        resource: ResourceId,
        now: bool,
    ) -> Option<NodeIndex> {
        let on_host =
            || self.rsc(resource).meta.get("container-attribute-target").is_some_and(|of| of == "host");
        if self.node(node).guest && on_host() { self.host_of(node, now) } else { Some(node) }
    }

    /// The node that runs a guest now, or is to run it.
    pub(crate) fn host_of(&self, guest: NodeIndex, now: bool) -> Option<NodeIndex> {
        let machine = self.machine_of(guest)?;
        if now { self.current_node(machine) } else { self.rsc(machine).placing.assigned_to }
    }
}
