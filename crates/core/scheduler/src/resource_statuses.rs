//! The current location and state of each resource, from a CIB's status.

use hafen_cib::Cib;

use crate::date::Seconds;
use crate::hash_order::hash_order;
use crate::model::{ReplicaResources, ResourceId, Role, Variant};
use crate::run::{self, Options};

/// The state of a resource or of one clone instance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceStatus {
    /// The ID, with the instance number for a clone instance.
    pub id: String,
    /// The configured ID.
    pub name: String,
    /// The name in histories. Instances of an anonymous clone share one.
    pub history: String,
    /// False for an anonymous clone and its instances.
    pub is_unique: bool,
    /// Whether the resource is unmanaged, by configuration or for another reason.
    pub is_unmanaged: bool,
    /// The names of the hosts that have a history of it.
    pub known_on: Vec<String>,
    /// Index of the parent in the list.
    pub parent: Option<usize>,
    /// Indices of the children in the list.
    pub children: Vec<usize>,
    pub is_primitive: bool,
    pub is_clone: bool,
    /// The names of the hosts where it is active.
    pub hosts: Vec<String>,
    pub promoted: bool,
    pub is_group: bool,
    /// Whether it is a bundle, which counts as a clone, too.
    pub is_bundle: bool,
    /// The agent of a primitive (`ocf:heartbeat:IPaddr2`).
    pub agent: String,
    /// The state as `crm_mon` shows it: the role (`Started`, `Stopped`, …) or the pending operation (`Starting`, …).
    pub state: &'static str,
    /// Whether the resource has failed and is not recovered yet.
    pub has_failed: bool,
    /// Further labels as `crm_mon` shows them: `disabled`, `blocked`, `maintenance`, `unmanaged`, ….
    pub marks: Vec<&'static str>,
    /// Whether the resource was removed from the configuration but still has a history.
    pub is_orphan: bool,
}

/// All resources, outer ones before inner ones.
#[must_use]
pub fn resource_statuses(cib: &Cib, now: u64) -> Vec<ResourceStatus> {
    resource_statuses_with(cib, now, Options::default())
}

/// As [`resource_statuses`], for a run with these options.
#[must_use]
pub fn resource_statuses_with(cib: &Cib, now: u64, options: Options) -> Vec<ResourceStatus> {
    let now: Seconds = i64::try_from(now).unwrap_or(i64::MAX);
    let cluster = run::unpack(cib, now, options);
    // A bundle is reported like a clone whose children are all the parts of its replicas.
    let children = |id: ResourceId| -> Vec<ResourceId> {
        let resource = cluster.rsc(id);
        match resource.variant {
            Variant::Bundle => resource.replicas.iter().flat_map(ReplicaResources::parts).collect(),
            _ => resource.children.clone(),
        }
    };
    let family = |top: ResourceId| match cluster.rsc(top).variant {
        Variant::Bundle => [vec![top], children(top)].concat(),
        _ => cluster.family(top),
    };
    let order: Vec<ResourceId> = cluster.top.iter().flat_map(|&top| family(top)).collect();
    let position = |wanted: ResourceId| order.iter().position(|&id| id == wanted);
    let of = |&id: &ResourceId| {
        let resource = cluster.rsc(id);
        ResourceStatus {
            id: resource.id.clone(),
            name: match &resource.guest_of {
                Some(_) => resource.id.clone(),
                None => resource.element.id().unwrap_or(&resource.history_id).to_owned(),
            },
            history: resource.history_id.clone(),
            is_unique: resource.unique,
            is_unmanaged: !resource.managed,
            known_on: {
                // In the order of Pacemaker's table, whose keys are ids of nodes.
                let nodes: Vec<_> = resource.known_on.iter().map(|node| cluster.node(*node)).collect();
                let order = hash_order(nodes.iter().map(|node| node.id.as_str()));
                order.into_iter().filter_map(|at| nodes.get(at)).map(|node| node.uname.clone()).collect()
            },
            parent: cluster.bundle_of(id).or(resource.parent).and_then(position),
            children: children(id).into_iter().filter_map(position).collect(),
            is_primitive: resource.variant == Variant::Primitive,
            is_clone: resource.clone.is_some(),
            hosts: resource.running_on.iter().map(|&node| cluster.node(node).uname.clone()).collect(),
            promoted: resource.role == Role::Promoted,
            is_group: resource.variant == Variant::Group,
            is_bundle: resource.variant == Variant::Bundle,
            agent: if resource.variant == Variant::Primitive { cluster.agent_of(id) } else { String::new() },
            state: cluster.state_word(id),
            has_failed: resource.failed,
            marks: cluster.own_marks(id, true),
            is_orphan: resource.orphan,
        }
    };
    order.iter().map(of).collect()
}
