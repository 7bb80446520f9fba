//! The attributes of an action in the transition graph: its parameters and `CRM_meta_*`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::input::nvpairs::{self, Values};
use crate::model::{ActionId, Cluster, NodeIndex, ResourceId, Task, Variant};
use crate::plan::{Attributes, NodeRef, ResourceRef};

/// Cache key for the attributes that actions of one resource share: node (only if the parameters may depend on it), task,
/// cancelled task, interval in milliseconds, expected exit code.
type Kind = (Option<NodeIndex>, Task, Task, u64, Option<u8>);

/// Cache of the values that the actions of a plan share. Each entry is computed on first use.
pub(crate) struct Shared {
    nodes: Vec<OfNode>,
    resources: Vec<OfResource>,
    nothing: Arc<Values>,
}

#[derive(Clone, Default)]
struct OfNode {
    name: Option<Arc<NodeRef>>,
    attributes: Option<Arc<Values>>,
}

#[derive(Clone, Default)]
struct OfResource {
    name: Option<Arc<ResourceRef>>,
    /// Whether the resource's parameters may differ between nodes; `None` until computed.
    varies: Option<bool>,
    kinds: BTreeMap<Kind, Arc<Values>>,
}

impl Shared {
    pub(crate) fn new(cluster: &Cluster<'_>) -> Shared {
        Shared {
            nodes: vec![OfNode::default(); cluster.nodes.len()],
            resources: vec![OfResource::default(); cluster.resources.len()],
            nothing: Arc::default(),
        }
    }

    pub(crate) fn node(&mut self, cluster: &Cluster<'_>, node: NodeIndex) -> Arc<NodeRef> {
        let name = &mut self.nodes[node.at()].name;
        Arc::clone(name.get_or_insert_with(|| Arc::new(cluster.node_ref(node))))
    }

    pub(crate) fn resource(&mut self, cluster: &Cluster<'_>, resource: ResourceId) -> Arc<ResourceRef> {
        let name = &mut self.resources[resource.0 as usize].name;
        Arc::clone(name.get_or_insert_with(|| Arc::new(cluster.resource_ref(resource))))
    }
}

impl<'a> Cluster<'a> {
    pub(crate) fn attributes_of(&self, action: ActionId, shared: &mut Shared) -> Attributes {
        let known = self.act(action);
        let kind = match known.resource {
            Some(resource) => {
                let its = &mut shared.resources[resource.0 as usize];
                let varies = *its.varies.get_or_insert_with(|| self.parameters_vary(resource));
                let node = known.node.filter(|_| varies || known.settings.has_parameters);
                let kind = (node, known.task, known.cancels, known.interval_ms, known.target_rc);
                let values = its.kinds.entry(kind);
                Arc::clone(values.or_insert_with(|| Arc::new(self.kind_attributes(action, resource))))
            }
            None => Arc::clone(&shared.nothing),
        };
        let node = match known.node.filter(|_| known.is_on_node()) {
            Some(node) => {
                let values = &mut shared.nodes[node.at()].attributes;
                Arc::clone(values.get_or_insert_with(|| Arc::new(self.node_attributes(node))))
            }
            None => Arc::clone(&shared.nothing),
        };
        let notify = known.notify.iter().flat_map(|environment| environment.iter());
        let own = known
            .meta
            .iter()
            .map(|(name, value)| (format!("CRM_meta_{name}"), value.clone()))
            .chain(notify.map(|(name, value)| (format!("CRM_meta_notify_{name}"), value.clone())))
            .chain(self.host_attributes(action))
            .filter(|(name, _)| !node.contains_key(name))
            .collect();
        Attributes::new(kind, node, own)
    }

    /// Returns the attributes shared by all actions of the resource that have the same `Kind`.
    fn kind_attributes(&self, action: ActionId, resource: ResourceId) -> Values {
        let known = self.act(action);
        let mut attributes = Values::new();
        if self.rsc(resource).variant == Variant::Primitive {
            attributes = self.parameters(resource, known.node);
            if known.settings.has_parameters {
                let task = self.task_name(known.cancels);
                let own = self.operation_parameters(resource, task, known.interval_ms, known.node);
                attributes.extend(own);
            }
        }
        for (name, value) in &known.settings.values {
            attributes.insert(format!("CRM_meta_{name}"), value.clone());
        }
        self.add_clone_attributes(resource, &mut attributes);
        if let Some(container) = self.rsc(resource).container {
            attributes.insert("CRM_meta_container".into(), self.rsc(container).id.clone());
        }
        if let Some(guest) = self.rsc(resource).meta.get("remote-node") {
            attributes.insert("CRM_meta_remote_node".into(), guest.clone());
        }
        let replica = self.replica_of(resource).filter(|replica| replica.inside == Some(resource));
        if let Some(address) = replica.and_then(|replica| replica.address.clone()) {
            attributes.insert(crate::bundles::EXTERNAL_ADDRESS.into(), address);
        }
        if let Some(code) = known.target_rc {
            attributes.insert("CRM_meta_op_target_rc".into(), code.to_string());
        }
        attributes
    }

    /// Returns the attributes that name a guest node's host for an agent inside it: the current host for a stop or demotion, the
    /// assigned host for a start, promotion or monitor.
    fn host_attributes(&self, action: ActionId) -> Vec<(String, String)> {
        let known = self.act(action);
        let (Some(resource), Some(guest)) =
            (known.resource, known.node.filter(|node| self.node(*node).guest))
        else {
            return Vec::new();
        };
        let host = match self.original_task(action) {
            Task::Stop | Task::Demote => self.host_of(guest, true),
            Task::Start | Task::Promote | Task::Monitor => self.host_of(guest, false),
            _ => None,
        };
        let Some(host) = host else { return Vec::new() };
        let target = self.rsc(resource).meta.get("container-attribute-target");
        let pairs = [("container_attribute_target", target), ("physical_host", Some(&self.node(host).uname))];
        pairs
            .into_iter()
            .filter_map(|(name, value)| Some((format!("CRM_meta_{name}"), value?.clone())))
            .collect()
    }

    /// Whether a resource's parameters have rules, which may depend on the node.
    fn parameters_vary(&self, resource: ResourceId) -> bool {
        std::iter::successors(Some(resource), |at| self.rsc(*at).parent.or(self.rsc(*at).bundle)).any(|at| {
            let known = self.rsc(at);
            let holders = [Some(known.element), known.template];
            holders.into_iter().flatten().any(|holder| nvpairs::have_rules(holder, "instance_attributes"))
        })
    }

    fn node_attributes(&self, node: NodeIndex) -> Values {
        let node = self.node(node);
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        Values::from([pair("CRM_meta_on_node", &node.uname), pair("CRM_meta_on_node_uuid", &node.id)])
    }

    /// Adds the clone's options to the attributes of an instance. Only primitives get the instance number.
    fn add_clone_attributes(&self, resource: ResourceId, attributes: &mut Values) {
        let Some(clone) = self.clone_of(resource) else { return };
        let Some(options) = &self.rsc(clone).clone else { return };
        let flag = |value: bool| if value { "true" } else { "false" }.to_owned();
        let mut add = |name: &str, value: String| {
            attributes.insert(format!("CRM_meta_{name}"), value);
        };
        if let Some(instance) = self.rsc(resource).instance
            && self.rsc(resource).variant == Variant::Primitive
        {
            add("clone", instance.to_string());
        }
        add("clone_max", options.max.to_string());
        add("clone_node_max", options.node_max.to_string());
        add("globally_unique", flag(options.unique));
        add("notify", flag(options.notify));
        if options.promotable {
            for prefix in ["master", "promoted"] {
                add(&format!("{prefix}_max"), options.promoted_max.to_string());
                add(&format!("{prefix}_node_max"), options.promoted_node_max.to_string());
            }
        }
    }
}
