//! Reads remote nodes, guest nodes and the nodes inside bundles. They run no cluster stack. A member connects to each through a
//! resource that has the node's name, and the state of that connection determines the state of the node.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::xml::Element;

use super::blank::blank;
use super::bundle::Layout;
use super::nvpairs::Values;
use super::status::records;
use crate::bundles::is_node_of;
use crate::joined::{DOUBTED, MANAGED};
use crate::model::{
    Cluster, ConfiguredOperation, NodeFacts, NodeIndex, Remote, ResourceFacts, ResourceId, Role, Task,
    Variant,
};
use crate::score;

/// Default `failure-timeout` of a joined remote node's connection, so that a node that was off is retried.
const FAILURE_TIMEOUT_SECONDS: i64 = 60;

/// Whether a primitive or an `lrm_resource` uses the agent `ocf:pacemaker:remote`.
pub(crate) fn is_connection(element: Element<'_>, template: Option<Element<'_>>) -> bool {
    let declared =
        |name| element.attribute(name).or_else(|| template.and_then(|known| known.attribute(name)));
    declared("type") == Some("remote")
        && declared("provider") == Some("pacemaker")
        && declared("class") == Some("ocf")
}

/// Creates an OCF primitive that has no XML of its own. `element` is the element that implies it.
pub(super) fn implied<'a>(
    id: String,
    element: Element<'a>,
    (provider, type_): (&str, &str),
    parameters: Values,
) -> ResourceFacts<'a> {
    let mut resource = blank(id, element, Variant::Primitive);
    resource.class = "ocf".to_owned();
    resource.provider = Some(provider.to_owned());
    resource.type_ = type_.to_owned();
    resource.implied = Some(parameters);
    resource
}

/// Creates the connection resource for the node inside a VM or container.
pub(super) fn implied_connection<'a>(
    name: String,
    element: Element<'a>,
    container: &str,
    parameters: Values,
) -> ResourceFacts<'a> {
    let mut connection = implied(name, element, ("pacemaker", "remote"), parameters);
    connection.meta.insert("container".into(), container.to_owned());
    connection.ops.push(ConfiguredOperation::implied("monitor", 30_000, Some("30s")));
    connection
}

impl<'a> Cluster<'a> {
    pub(super) fn all_records(&self) -> impl Iterator<Item = Element<'a>> + use<'a> {
        let status = self.document.root().child("status").into_iter();
        status.flat_map(|status| status.children_named("node_state")).flat_map(records)
    }

    /// Returns the names of remote and guest nodes, each with its `latent` flag. A bundle's nodes are latent until the bundle is
    /// read, and the node of a removed connection until its history is read.
    fn remote_names(&self) -> BTreeMap<String, bool> {
        let mut names = BTreeMap::new();
        for record in self.all_records().filter(|record| is_connection(*record, None)) {
            // Another resource may have taken over the name.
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

    /// Returns the node names of configured bundles, and of removed bundles that still have a history.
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

    /// Adds the remote and guest nodes that the `nodes` section does not list, and determines which are managed.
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
            let declared = managed.get(node.uname.as_str());
            (node.link.is_managed, node.link.is_doubted) = (declared.is_some(), declared == Some(&DOUBTED));
            node.left_alone = !decides_all && declared.is_none() && !of_bundles.contains(&node.uname);
            (node.unclean, node.unseen) = (false, false);
        }
    }

    /// Adds a connection resource for each VM with a `remote-node` meta attribute. The connection has the guest node's name.
    pub(super) fn add_guest_connections(&mut self) {
        for guest_resource in self.resource_ids() {
            let known = self.rsc(guest_resource);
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
            connection.ops.push(ConfiguredOperation::implied("start", 0, Some(timeout)));
            connection.guest_of = Some(known.id.clone());
            self.add_meta(&mut connection);
            let connection = self.add_resource(connection);
            self.input.0.top.push(connection);
        }
    }

    /// Links a connection resource to the node with the same name.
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

    /// Links an orphan to the container that its history names.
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

    /// Whether the histories read so far show that a node's connection is up. With `shutdown-lock`, this is always true for a
    /// remote node that has a connection.
    pub(super) fn is_connected(&self, node: NodeIndex) -> bool {
        let Some(connection) = self.node(node).link.connection else { return false };
        let started = |resource: ResourceId| self.rsc(resource).role == Role::Started;
        match self.rsc(connection).container {
            Some(container) => started(connection) && started(container),
            None => started(connection) || self.properties.shutdown_lock,
        }
    }

    /// Decides whether a node is online, from the state of its connection and of its VM or container.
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

    /// Reads the `node_state` of a remote or guest node, once the state of its connection is known.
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
        // Without fencing, only a probe prevents a resource on a remote node from being started twice.
        node.link.is_not_probed = flag("resource-discovery-enabled") == Some(false) && (fences || node.guest);
        node.link.knows_maintenance = state.attribute("node_in_maintenance").is_some_and(score::is_true);
        node.standby |= standby;
        node.maintenance |= maintenance || unmanaged;
        node.shutdown |= node.attributes.get("shutdown").is_some_and(|value| value != "0");
        node.unpacked = true;
        node.count_failures();
    }

    /// Runs after all histories are read. Stops the connections of nodes that are shutting down, and derives the state of unread
    /// nodes from their connections.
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
            // Stop a bundle's container after a failure inside it. Its host was not known when the failure was read.
            let container = self.rsc(connection).container.filter(|_| self.node(index).link.restarts);
            if let Some(container) = container
                && let Some(host) = self.current_node(container)
            {
                self.resource_action(container, Task::Stop, Some(host), false);
            }
        }
    }

    /// Returns the VM or container resource of a guest node.
    #[must_use]
    pub fn guest_resource_of(&self, node: NodeIndex) -> Option<ResourceId> {
        self.rsc(self.node(node).link.connection?).container
    }

    /// Returns the node whose attributes apply to a resource on `node`. For a guest node with `container-attribute-target=host`,
    /// that is its host: the current one if `now`, otherwise the assigned one.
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

    /// Returns a guest node's host: the current one if `now`, otherwise the assigned one.
    pub fn host_of(&self, guest: NodeIndex, now: bool) -> Option<NodeIndex> {
        let guest_resource = self.guest_resource_of(guest)?;
        if now { self.current_node(guest_resource) } else { self.rsc(guest_resource).placing.assigned_to }
    }
}
