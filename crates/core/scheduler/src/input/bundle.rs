//! Expands a bundle into its implied resources. Each replica has a container and, if configured, an IP address and a connection
//! to the node inside. The primitive in the containers becomes a clone.

mod parameters;

use hafen_cib::xml::Element;

use super::blank::blank;
use super::nvpairs::Values;
use super::remote::{implied, implied_connection};
use crate::model::{
    CloneOptions, Cluster, ConfiguredOperation, ReplicaResources, ResourceFacts, ResourceId, Role, Variant,
};
use crate::score::{self, INFINITY};
pub(crate) use parameters::Layout;
pub use parameters::{REMOTE_DAEMON, REMOTE_KEY};

/// The agents that run a bundle's containers.
pub(crate) const CONTAINER_AGENTS: [&str; 3] = ["docker", "podman", "rkt"];
/// Limit of replicas per bundle. Further ones are not created.
const REPLICA_LIMIT: u32 = 1_000;
/// Placeholder in a connection's `addr` for the name of the host that runs its container.
const HOST_ADDRESS: &str = "#uname";

fn positive(element: Element<'_>, name: &str) -> Option<u32> {
    element.attribute(name)?.trim().parse().ok().filter(|number| *number > 0)
}

fn promoted_count(container: Element<'_>) -> Option<u32> {
    positive(container, "promoted-max").or_else(|| positive(container, "masters"))
}

fn replica_count(container: Element<'_>) -> u32 {
    positive(container, "replicas").or_else(|| promoted_count(container)).unwrap_or(1).min(REPLICA_LIMIT)
}

/// Returns the bundle's `docker`, `podman` or `rkt` element.
pub fn container_of(bundle: Element<'_>) -> Option<Element<'_>> {
    bundle.children().find(|child| CONTAINER_AGENTS.contains(&child.name()))
}

impl<'a> Cluster<'a> {
    pub(super) fn unpack_bundle(&mut self, element: Element<'a>) -> Option<ResourceId> {
        let layout = Layout::of(element)?;
        if !layout.is_usable() {
            let id = layout.id;
            self.warnings
                .push(format!("Ignoring bundle {id}: its primitive needs ip-range-start or control-port"));
            return None;
        }
        let mut resource = blank(layout.id.to_owned(), element, Variant::Bundle);
        self.add_meta(&mut resource);
        let number = |count: u32| i32::try_from(count).unwrap_or(i32::MAX);
        let interleave = resource.meta.get("interleave").is_some_and(|value| score::is_true(value));
        let (max, node_max) = (number(layout.replicas), number(layout.replicas_per_host()));
        resource.unique = node_max > 1;
        resource.notify = resource.meta.get("notify").is_some_and(|value| score::is_true(value));
        resource.clone = Some(CloneOptions { max, node_max, interleave, ..CloneOptions::default() });
        let bundle = self.add_resource(resource);
        let clone = layout.has_primitive.then(|| self.add_bundled_clone(bundle, &layout));
        let instances = clone.map(|clone| self.rsc(clone).children.clone()).unwrap_or_default();
        for number in 0..layout.replicas {
            self.add_replica(bundle, &layout, number, instances.get(number as usize).copied());
        }
        self.rsc_mut(bundle).children.extend(clone);
        Some(bundle)
    }

    /// Adds the clone of the primitive that runs in the containers.
    fn add_bundled_clone(&mut self, bundle: ResourceId, layout: &Layout<'a>) -> ResourceId {
        let promoted = promoted_count(layout.container);
        let id = format!("{}-{}", layout.id, if promoted.is_some() { "master" } else { "clone" });
        let mut clone = blank(id, layout.element, Variant::Clone);
        clone.bundle = Some(bundle);
        let per_host = layout.replicas_per_host();
        let mut set = |name: &str, value: String| clone.meta.insert(name.to_owned(), value);
        set("ordered", true.to_string());
        set("clone-max", layout.replicas.to_string());
        set("clone-node-max", per_host.to_string());
        set("globally-unique", (per_host > 1).to_string());
        if let Some(promoted) = promoted {
            set("promotable", true.to_string());
            set("promoted-max", promoted.to_string());
        }
        self.add_meta(&mut clone);
        let clone = self.add_resource(clone);
        self.unpack_instances(clone, layout.element);
        self.set_next_role(clone, self.target_role(clone).unwrap_or(Role::Unknown));
        // The clone has no XML element, so it takes these settings from the primitive.
        let meta =
            self.rsc(clone).children.first().map(|first| self.rsc(*first).meta.clone()).unwrap_or_default();
        let notify = meta.get("notify").is_some_and(|value| score::is_true(value));
        for member in self.family(clone) {
            let known = self.rsc_mut(member);
            known.notify |= notify;
            if let Some(options) = &mut known.clone {
                options.notify |= notify;
            }
        }
        if let Some(target) = meta.get("container-attribute-target") {
            for holder in [bundle, clone] {
                self.rsc_mut(holder).meta.insert("container-attribute-target".into(), target.clone());
            }
        }
        clone
    }

    fn add_replica(
        &mut self,
        bundle: ResourceId,
        layout: &Layout<'a>,
        number: u32,
        inside: Option<ResourceId>,
    ) {
        let agent = layout.container.name();
        let watched = |mut resource: ResourceFacts<'a>| {
            resource.ops.push(ConfiguredOperation::implied("monitor", 60_000, None));
            resource
        };
        let address = layout.address(number);
        let name = layout.container_id(number);
        let container = implied(
            name.clone(),
            layout.container,
            ("heartbeat", agent),
            layout.container_parameters(number),
        );
        let container = self.add_part(bundle, number, watched(container));
        let ip = address.as_deref().map(|address| {
            let parameters = layout.address_parameters(address);
            let ip =
                implied(layout.address_id(address), layout.container, ("heartbeat", "IPaddr2"), parameters);
            self.add_part(bundle, number, watched(ip))
        });
        let node = self.node_by_name(&layout.node_name(number)).filter(|node| self.node(*node).remote);
        let connection = inside.zip(node).map(|(inside, node)| {
            // The primitive's utilization counts against the container's host.
            self.rsc_mut(container).utilization = std::mem::take(&mut self.rsc_mut(inside).utilization);
            let known = self.node_mut(node);
            (known.latent, known.bundled, known.score) = (false, true, -INFINITY);
            self.reserve_node(node, bundle, inside);
            let parameters = Values::from([
                ("addr".to_owned(), address.clone().unwrap_or_else(|| HOST_ADDRESS.to_owned())),
                ("port".to_owned(), layout.control_port().to_owned()),
            ]);
            let connection =
                implied_connection(layout.node_name(number), layout.container, &name, parameters);
            let connection = self.add_part(bundle, number, connection);
            self.close_remote_nodes(connection);
            connection
        });
        self.rsc_mut(bundle).replicas.push(ReplicaResources {
            container,
            ip,
            connection,
            inside,
            node,
            address,
        });
    }

    fn add_part(&mut self, bundle: ResourceId, number: u32, mut part: ResourceFacts<'a>) -> ResourceId {
        part.bundle = Some(bundle);
        part.instance = Some(number);
        self.add_meta(&mut part);
        part.notify = self.rsc(bundle).notify;
        let part = self.add_resource(part);
        self.set_next_role(part, self.target_role(part).unwrap_or(Role::Unknown));
        self.rsc_mut(bundle).children.push(part);
        part
    }

    /// Returns the bundle that contains a resource, at any depth.
    #[must_use]
    pub fn bundle_of(&self, resource: ResourceId) -> Option<ResourceId> {
        self.rsc(self.top_of(resource)).bundle
    }

    /// Returns the clone of a bundle's primitive.
    pub(crate) fn bundled_clone(&self, bundle: ResourceId) -> Option<ResourceId> {
        self.rsc(self.rsc(bundle).replicas.first()?.inside?).parent
    }

    pub(crate) fn replica_of(&self, part: ResourceId) -> Option<&ReplicaResources> {
        self.rsc(self.bundle_of(part)?).replicas.get(self.rsc(part).instance? as usize)
    }

    /// Returns the resource that carries an instance's role: for a bundle's container the primitive inside, otherwise the
    /// instance itself.
    pub(crate) fn role_holder(&self, instance: ResourceId) -> ResourceId {
        let replica = self.rsc(instance).bundle.and_then(|_| self.replica_of(instance));
        replica
            .filter(|replica| replica.container == instance)
            .and_then(|replica| replica.inside)
            .unwrap_or(instance)
    }

    /// Returns a clone's instance at an index, or a bundle's container at that index.
    pub(crate) fn instance_at(&self, resource: ResourceId, at: usize) -> Option<ResourceId> {
        let known = self.rsc(resource);
        match known.variant {
            Variant::Bundle => known.replicas.get(at).map(|replica| replica.container),
            _ => known.children.get(at).copied(),
        }
    }

    /// The instances of a clone, or the containers of a bundle.
    pub(crate) fn instances(&self, resource: ResourceId) -> impl Iterator<Item = ResourceId> {
        (0..).map_while(move |at| self.instance_at(resource, at))
    }

    /// Whether a resource is a bundle connection whose address is the name of the container's host.
    pub(crate) fn connects_by_host(&self, resource: ResourceId) -> bool {
        let known = self.rsc(resource);
        let address = known.bundle.and(known.implied.as_ref()).and_then(|parameters| parameters.get("addr"));
        address.is_some_and(|address| address == HOST_ADDRESS)
    }

    /// Returns an implied resource's parameters, with `#uname` in `addr` replaced by the container's host if that is known.
    pub(super) fn implied_parameters(&self, resource: ResourceId, implied: &Values) -> Values {
        let mut parameters = implied.clone();
        let container = self.rsc(resource).container.filter(|_| self.connects_by_host(resource));
        let host = container
            .and_then(|known| self.rsc(known).placing.assigned_to.or_else(|| self.current_node(known)));
        if let Some(host) = host {
            parameters.insert("addr".into(), self.node(host).uname.clone());
        }
        parameters
    }
}
