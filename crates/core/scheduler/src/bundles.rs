//! The replicas of bundles, with the names that their parts have in the history and in commands.

use hafen_cib::Cib;

use crate::input::bundle::Layout;
pub use crate::input::bundle::{REMOTE_DAEMON, REMOTE_KEY};

/// The parameter that passes a replica's IP address to the bundle's primitive. It is not part of any digest.
pub const EXTERNAL_ADDRESS: &str = "pcmk_external_ip";

/// One container of a bundle, with its related resources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BundleReplica {
    /// The bundle's id.
    pub bundle: String,
    /// The ID of the container resource.
    pub container: String,
    /// The container's agent: `podman` or `docker`.
    pub agent: String,
    /// The ID of the replica's IP address resource, if it has one.
    pub address: Option<String>,
    /// The node and primitive inside the container; `None` if the bundle has no primitive.
    pub inside: Option<ContainerContents>,
}

/// The bundle node and the primitive inside a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerContents {
    /// The name of the node, and of the connection to it.
    pub node: String,
    /// The id of the bundle's primitive.
    pub primitive: String,
}

/// Returns the replicas of all usable bundles.
#[must_use]
pub fn replicas(cib: &Cib) -> Vec<BundleReplica> {
    let bundles = cib.resources().into_iter().flat_map(|section| section.children_named("bundle"));
    let mut replicas = Vec::new();
    for layout in bundles.filter_map(Layout::of).filter(Layout::is_usable) {
        let primitive = layout.element.child("primitive").and_then(|primitive| primitive.id());
        replicas.extend((0..layout.replicas).map(|number| {
            BundleReplica {
                bundle: layout.id.to_owned(),
                container: layout.container_id(number),
                agent: layout.container.name().to_owned(),
                address: layout.address(number).map(|address| layout.address_id(&address)),
                inside: primitive
                    .map(|id| ContainerContents { node: layout.node_name(number), primitive: id.to_owned() }),
            }
        }));
    }
    replicas
}

/// Returns the ID of the primitive that runs on a bundle node, or `None` for any other node.
#[must_use]
pub fn primitive_on(cib: &Cib, node: &str) -> Option<String> {
    let mut insides = replicas(cib).into_iter().filter_map(|replica| replica.inside);
    insides.find(|inside| inside.node == node).map(|inside| inside.primitive)
}

/// Whether `node` is the bundle node inside `container`, as `web-0` is for `web-podman-0`.
#[must_use]
pub fn is_node_of(node: &str, container: &str) -> bool {
    node.rsplit_once('-').is_some_and(|(bundle, number)| {
        let agents = crate::input::bundle::CONTAINER_AGENTS;
        agents.iter().any(|agent| container == format!("{bundle}-{agent}-{number}"))
    })
}
