//! Resources from the configuration, with their templates and operations.

use std::collections::BTreeSet;

use hafen_cib::xml::Element;

use super::PhaseOutput;
use super::blank::blank;
use super::nvpairs::{self, Values};
use super::rules::RuleInput;
use crate::actions;
use crate::model::{
    CloneOptions, Cluster, ConfiguredOperation, Resource, ResourceFacts, ResourceId, Role, Variant,
};
use crate::score;

/// Limit of instances per clone. Further ones are not created.
const INSTANCE_LIMIT: i32 = 10_000;

impl<'a> Cluster<'a> {
    pub(crate) fn unpack_resources(&mut self) {
        let Some(configuration) = self.document.root().child("configuration") else { return };
        let Some(resources) = configuration.child("resources") else { return };
        for element in resources.children() {
            if element.name() == "template" {
                if let Some(id) = element.attribute("id") {
                    self.input.0.tags.entry(id.to_owned()).or_default();
                }
                continue;
            }
            if let Some(resource) = self.unpack_resource(element, None, None) {
                self.input.0.top.push(resource);
            }
        }
        self.add_guest_connections();
        // Sort by priority, so that every pass over the resources handles the important ones first.
        let mut top = std::mem::take(&mut self.input.0.top);
        top.sort_by_key(|resource| std::cmp::Reverse(self.rsc(*resource).priority));
        self.input.0.top = top;
        self.unpack_tags(configuration);
        self.link_containers();
        self.resource_ids().for_each(|resource| self.link_connection(resource));
    }

    /// Links each primitive to the resource that its `container` meta attribute names.
    fn link_containers(&mut self) {
        for resource in self.resource_ids() {
            let known = self.rsc(resource);
            if known.variant != Variant::Primitive {
                continue;
            }
            let Some(name) = known.meta.get("container").filter(|name| **name != known.id) else { continue };
            match self.by_id.get(name).copied() {
                Some(container) => {
                    self.rsc_mut(resource).container = Some(container);
                    self.rsc_mut(container).fillers.push(resource);
                }
                None => {
                    let text =
                        format!("Resource {} is to run inside of {name}, which does not exist", known.id);
                    self.warnings.push(text);
                }
            }
        }
    }

    fn unpack_tags(&mut self, configuration: Element<'a>) {
        let Some(tags) = configuration.child("tags") else { return };
        for tag in tags.children_named("tag") {
            let Some(id) = tag.attribute("id") else { continue };
            let members =
                tag.children_named("obj_ref").filter_map(|member| member.attribute("id")).map(str::to_owned);
            self.input.0.tags.entry(id.to_owned()).or_default().extend(members.collect::<Vec<_>>());
        }
    }

    /// Adds a resource, its members and instances.
    pub(super) fn unpack_resource(
        &mut self,
        element: Element<'a>,
        parent: Option<ResourceId>,
        instance: Option<u32>,
    ) -> Option<ResourceId> {
        let configured = element.attribute("id")?;
        let variant = match element.name() {
            "primitive" => Variant::Primitive,
            "group" => Variant::Group,
            "clone" | "master" => Variant::Clone,
            "bundle" => return self.unpack_bundle(element),
            _ => return None,
        };
        let id = match instance {
            Some(number) => format!("{configured}:{number}"),
            None => configured.to_owned(),
        };
        let template = element.attribute("template").and_then(|name| self.document.by_id(name));
        if let Some(name) = element.attribute("template") {
            if template.is_none_or(|template| template.name() != "template") {
                self.warnings.push(format!("No template named '{name}' for resource '{id}'"));
                return None;
            }
            self.input.0.tags.entry(name.to_owned()).or_default().push(configured.to_owned());
        }
        let attribute = |name: &str| {
            element
                .attribute(name)
                .or_else(|| template.and_then(|template| template.attribute(name)))
                .unwrap_or("")
                .to_owned()
        };
        let mut resource = blank(id, element, variant);
        resource.template = template;
        resource.parent = parent;
        resource.instance = instance;
        resource.class = attribute("class");
        resource.type_ = attribute("type");
        resource.provider = Some(attribute("provider")).filter(|provider| !provider.is_empty());
        resource.stonith_device = resource.class == "stonith";
        self.add_meta(&mut resource);
        if variant == Variant::Primitive {
            self.add_operations(&mut resource);
            self.add_utilization(&mut resource);
        }
        let handle = self.add_resource(resource);
        match variant {
            Variant::Primitive | Variant::Bundle => {}
            Variant::Group => {
                for member in element.children_named("primitive") {
                    if let Some(member) = self.unpack_resource(member, Some(handle), instance) {
                        self.rsc_mut(handle).children.push(member);
                    }
                }
            }
            Variant::Clone => self.unpack_instances(handle, element),
        }
        self.set_next_role(handle, self.target_role(handle).unwrap_or(Role::Unknown));
        Some(handle)
    }

    pub(crate) fn add_resource(&mut self, resource: ResourceFacts<'a>) -> ResourceId {
        let handle = ResourceId(u32::try_from(self.resources.len()).unwrap_or(u32::MAX));
        self.input.0.by_id.insert(resource.id.clone(), handle);
        let placing = self.first_placing(handle, &resource);
        self.resources.push(Resource {
            facts: PhaseOutput(resource),
            placing,
            actions: actions::PhaseOutput::default(),
            reload: actions::PhaseOutput::default(),
        });
        handle
    }

    pub(super) fn unpack_instances(&mut self, clone: ResourceId, element: Element<'a>) {
        let options = self.clone_options(clone, element);
        let count = options.max.clamp(0, INSTANCE_LIMIT);
        self.rsc_mut(clone).unique = options.unique;
        self.rsc_mut(clone).notify = options.notify;
        self.rsc_mut(clone).clone = Some(options);
        for number in 0..count.max(1) {
            self.add_instance(clone, u32::try_from(number).unwrap_or(0), number >= count);
        }
    }

    /// Adds an instance to a clone.
    pub(crate) fn add_instance(
        &mut self,
        clone: ResourceId,
        number: u32,
        orphan: bool,
    ) -> Option<ResourceId> {
        let element = self.rsc(clone).element;
        let child = element.children().find(|child| matches!(child.name(), "primitive" | "group"))?;
        let tags = self.tags.clone();
        let instance = self.unpack_resource(child, Some(clone), Some(number));
        if number > 0 {
            self.input.0.tags = tags;
        }
        let instance = instance?;
        self.rsc_mut(clone).children.push(instance);
        let (options, left_alone) =
            (self.rsc(clone).clone.clone().unwrap_or_default(), self.rsc(clone).left_alone);
        if options.forced_anonymous {
            // A clone that is forced to be anonymous marks its existing instances as anonymous. In the new instance, only the
            // parts whose agent class requires it are anonymous.
            for earlier in self.family(clone) {
                self.rsc_mut(earlier).unique = false;
            }
        }
        for member in self.family(instance) {
            let resource = self.rsc_mut(member);
            let may_be_unique = matches!(resource.class.as_str(), "ocf" | "stonith" | "");
            resource.unique = options.unique || options.forced_anonymous && may_be_unique;
            resource.notify = options.notify;
            resource.left_alone = left_alone;
            if !resource.meta.contains_key("resource-stickiness") {
                resource.stickiness = 1;
            }
            resource.orphan = orphan;
            resource.orphan_filler = orphan;
        }
        Some(instance)
    }

    fn clone_options(&mut self, clone: ResourceId, element: Element<'a>) -> CloneOptions {
        let nodes = i32::try_from(self.nodes.iter().filter(|node| !node.ping && !node.latent).count())
            .unwrap_or(i32::MAX)
            .max(1);
        let meta = &self.rsc(clone).meta;
        let number = |names: &[&str], default: i32| {
            names
                .iter()
                .find_map(|name| meta.get(*name))
                .and_then(|text| score::parse(text))
                .unwrap_or(default)
        };
        let flag = |name: &str, default: bool| {
            meta.get(name).and_then(|text| hafen_cib::values::parse_boolean(text)).unwrap_or(default)
        };
        let promotable = element.name() == "master" || flag("promotable", false);
        let unique_default = number(&["clone-node-max"], 1) > 1;
        let mut options = CloneOptions {
            max: number(&["clone-max"], nodes),
            node_max: number(&["clone-node-max"], 1),
            min: number(&["clone-min"], 0),
            promotable,
            unique: flag("globally-unique", unique_default),
            notify: flag("notify", false),
            ordered: flag("ordered", false),
            interleave: flag("interleave", false),
            ..CloneOptions::default()
        };
        if options.unique && self.has_only_anonymous_parts(element) {
            // These agents cannot distinguish instances on one node.
            let all =
                i32::try_from(self.nodes.iter().filter(|node| !node.latent).count()).unwrap_or(i32::MAX);
            options.unique = false;
            options.forced_anonymous = true;
            options.node_max = 1;
            options.max = options.max.min(all);
            let id = &self.rsc(clone).id;
            self.warnings
                .push(format!("Ignoring globally-unique for {id}: its agent can only be cloned anonymously"));
        }
        let meta = &self.rsc(clone).meta;
        let number = |names: &[&str], default: i32| {
            names
                .iter()
                .find_map(|name| meta.get(*name))
                .and_then(|text| score::parse(text))
                .unwrap_or(default)
        };
        if promotable {
            options.promoted_max = number(&["promoted-max", "master-max"], 1);
            options.promoted_node_max = number(&["promoted-node-max", "master-node-max"], 1);
        }
        if !options.unique && options.node_max > 1 {
            let id = self.rsc(clone).id.clone();
            self.warnings
                .push(format!("Ignoring clone-node-max of {} for anonymous clone {id}", options.node_max));
            options.node_max = 1;
        }
        options
    }

    /// Whether any part of a clone has an agent class without parameters (`lsb`, `systemd` and similar).
    fn has_only_anonymous_parts(&self, clone: Element<'a>) -> bool {
        clone.descendants().any(|part| {
            let template = part.attribute("template").and_then(|name| self.document.by_id(name));
            part.name() == "primitive"
                && part
                    .attribute("class")
                    .or_else(|| template.and_then(|template| template.attribute("class")))
                    .is_some_and(|class| !matches!(class, "ocf" | "stonith"))
        })
    }

    fn add_operations(&mut self, resource: &mut ResourceFacts<'a>) {
        // A template's operation is inherited unless the resource has one with the same name and role.
        let mut seen: BTreeSet<(String, Role)> = BTreeSet::new();
        let own = resource.element.child("operations");
        let inherited = resource.template.and_then(|template| template.child("operations"));
        for (operations, is_own) in [(own, true), (inherited, false)] {
            let Some(operations) = operations else { continue };
            let operations =
                operations.attribute("id-ref").and_then(|id| self.document.by_id(id)).unwrap_or(operations);
            for element in operations.children_named("op") {
                let Some(name) = element.attribute("name") else { continue };
                let interval_ms =
                    element.attribute("interval").and_then(score::parse_milliseconds).unwrap_or(0);
                let role = element.attribute("role").and_then(Role::parse);
                let key = (name.to_owned(), role.unwrap_or(Role::Started));
                if is_own {
                    seen.insert(key);
                } else if seen.contains(&key) {
                    continue;
                }
                resource.ops.push(ConfiguredOperation {
                    element: Some(element),
                    implied_timeout: None,
                    name: name.to_owned(),
                    interval_ms,
                    enabled: element
                        .attribute("enabled")
                        .and_then(hafen_cib::values::parse_boolean)
                        .unwrap_or(true),
                    role,
                    ambiguous: false,
                });
            }
        }
        let mut keys: Vec<(u64, &str, usize)> =
            resource.ops.iter().zip(0..).map(|(op, at)| (op.interval_ms, op.name.as_str(), at)).collect();
        keys.sort_unstable();
        let alike =
            keys.chunk_by(|one, other| (one.0, one.1) == (other.0, other.1)).filter(|same| same.len() > 1);
        for at in alike.flatten().map(|key| key.2).collect::<Vec<_>>() {
            resource.ops[at].ambiguous = true;
        }
    }

    fn add_utilization(&mut self, resource: &mut ResourceFacts<'a>) {
        let mut amounts = Values::new();
        let input = RuleInput { now: self.now, ..RuleInput::default() };
        nvpairs::unpack(
            resource.element,
            "utilization",
            None,
            &input,
            &mut self.input.0.next_change,
            &mut amounts,
        );
        if let Some(template) = resource.template {
            nvpairs::unpack(
                template,
                "utilization",
                None,
                &input,
                &mut self.input.0.next_change,
                &mut amounts,
            );
        }
        resource.utilization = nvpairs::amounts(amounts, [Some(resource.element), resource.template]);
    }

    /// Determines whether fence devices are configured, and whether nodes need unfencing before they may run resources.
    pub(crate) fn find_unfencing(&mut self) {
        let Some(resources) = self
            .document
            .root()
            .child("configuration")
            .and_then(|configuration| configuration.child("resources"))
        else {
            return;
        };
        for element in resources.descendants() {
            match element.name() {
                "primitive" => {
                    self.input.0.have_stonith_devices |= element.attribute("class") == Some("stonith")
                }
                // Any set counts, even an unused one.
                "meta_attributes" => {
                    self.input.0.unfencing |= element.children_named("nvpair").any(|pair| {
                        matches!(pair.attribute("name"), Some("provides" | "requires"))
                            && pair.attribute("value") == Some("unfencing")
                    });
                }
                _ => {}
            }
        }
    }

    /// Returns a resource's parameters on a node. Rules may depend on the node's attributes.
    pub fn parameters(&self, resource: ResourceId, node: Option<crate::model::NodeIndex>) -> Values {
        let mut parameters = Values::new();
        let mut next = crate::input::rules::NextChange::default();
        let input = RuleInput {
            now: self.now,
            node_attributes: node.map(|node| &self.node(node).attributes),
            ..RuleInput::default()
        };
        let mut at = Some(resource);
        while let Some(id) = at {
            let resource = self.rsc(id);
            at = resource.parent.or(resource.bundle);
            if let Some(implied) = &resource.implied {
                parameters = self.implied_parameters(id, implied);
                continue;
            }
            nvpairs::unpack(
                resource.element,
                "instance_attributes",
                None,
                &input,
                &mut next,
                &mut parameters,
            );
            if let Some(template) = resource.template {
                nvpairs::unpack(template, "instance_attributes", None, &input, &mut next, &mut parameters);
            }
        }
        parameters
    }
}
