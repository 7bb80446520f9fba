//! Resources and their operations.

use std::collections::BTreeSet;

use super::pairs::{NO_RULES, Pairs, RuleHolds, follow};
use crate::cib::Cib;
use crate::options::{DEFAULT_MARK, OPERATION_OPTIONS, RESOURCE_OPTIONS, find};
use crate::values::{parse_boolean, parse_duration_ms, parse_timeout_ms};
use crate::xml::Element;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceKind {
    Primitive,
    /// Resources that run on one node and start in order.
    Group,
    /// A resource with several instances.
    Clone,
    /// A resource in containers.
    Bundle,
    /// Settings that primitives share. A template is not a resource itself.
    Template,
}

/// A resource of the configuration.
#[derive(Debug, Clone, Copy)]
pub struct Resource<'a> {
    cib: &'a Cib,
    element: Element<'a>,
}

impl<'a> Resource<'a> {
    /// Wraps an element, or returns `None` if it is neither a resource nor a template.
    pub fn new(cib: &'a Cib, element: Element<'a>) -> Option<Resource<'a>> {
        kind(element).map(|_| Resource { cib, element })
    }

    pub(super) fn cib(self) -> &'a Cib {
        self.cib
    }

    pub fn element(self) -> Element<'a> {
        self.element
    }

    pub fn id(self) -> &'a str {
        self.element.id().unwrap_or("")
    }

    pub fn kind(self) -> ResourceKind {
        kind(self.element).unwrap_or(ResourceKind::Primitive)
    }

    /// The members of a group, clone or bundle.
    pub fn children(self) -> impl Iterator<Item = Resource<'a>> {
        self.element.children().filter_map(move |child| Resource::new(self.cib, child))
    }

    /// The enclosing group, clone or bundle.
    pub fn parent(self) -> Option<Resource<'a>> {
        Resource::new(self.cib, self.element.parent()?)
    }

    pub fn template(self) -> Option<Element<'a>> {
        let found = self.cib.document().by_id(self.element.attribute("template")?)?;
        (found.name() == "template").then_some(found)
    }

    /// The agent's class: `ocf`, `stonith`, `systemd`, ...
    pub fn class(self) -> &'a str {
        self.own_or_template("class")
    }

    /// The agent's provider, for `ocf`.
    pub fn provider(self) -> &'a str {
        self.own_or_template("provider")
    }

    pub fn agent_type(self) -> &'a str {
        self.own_or_template("type")
    }

    fn own_or_template(self, name: &str) -> &'a str {
        let own = self.element.attribute(name);
        own.or_else(|| self.template()?.attribute(name)).unwrap_or("")
    }

    pub fn is_fencing_device(self) -> bool {
        self.class() == "stonith"
    }

    fn layers(self, set_name: &str, rules: RuleHolds<'_>) -> impl Iterator<Item = Pairs<'a>> {
        let elements = [Some(self.element), self.template()];
        let layers = elements.into_iter().flatten().map(|owner| Pairs::of(owner, set_name, None, rules));
        layers.collect::<Vec<_>>().into_iter()
    }

    /// Returns a meta attribute. Searches the resource, its template, the enclosing group or clone, `rsc_defaults`, and
    /// Pacemaker's defaults, in that order.
    pub fn meta(self, name: &str) -> Option<&'a str> {
        self.meta_with(name, NO_RULES)
    }

    /// Like [`Resource::meta`], but `rules` evaluates the rules.
    pub fn meta_with(self, name: &str, rules: RuleHolds<'_>) -> Option<&'a str> {
        self.configured_meta(name, rules)
            .filter(|value| *value != DEFAULT_MARK)
            .or_else(|| find(RESOURCE_OPTIONS, name)?.default)
    }

    /// Returns a configured meta attribute, without falling back to Pacemaker's default.
    pub fn configured_meta(self, name: &str, rules: RuleHolds<'_>) -> Option<&'a str> {
        let mut resource = Some(self);
        while let Some(current) = resource {
            if let Some(value) = current.layers("meta_attributes", rules).find_map(|layer| layer.get(name)) {
                return Some(value);
            }
            resource = current.parent();
        }
        let defaults = self.cib.section("rsc_defaults")?;
        Pairs::of(defaults, "meta_attributes", None, rules).get(name)
    }

    /// Returns a boolean meta attribute, or `false` if it has neither a value nor a default.
    pub fn meta_boolean(self, name: &str) -> bool {
        self.meta(name).and_then(parse_boolean).unwrap_or(false)
    }

    /// A parameter of the agent.
    pub fn instance_attribute(self, name: &str) -> Option<&'a str> {
        self.layers("instance_attributes", NO_RULES).find_map(|layer| layer.get(name))
    }

    /// The parameters of the agent, sorted by name.
    pub fn instance_attributes(self) -> Vec<(&'a str, &'a str)> {
        self.merged("instance_attributes")
    }

    /// The capacity that the resource needs on a node, sorted by name.
    pub fn utilization(self) -> Vec<(&'a str, &'a str)> {
        self.merged("utilization")
    }

    fn merged(self, set_name: &str) -> Vec<(&'a str, &'a str)> {
        let mut merged = std::collections::BTreeMap::new();
        for (name, value) in
            self.layers(set_name, NO_RULES).flat_map(|layer| layer.iter().collect::<Vec<_>>())
        {
            merged.entry(name).or_insert(value);
        }
        merged.into_iter().collect()
    }

    /// Returns the configured operations, including the template's unless the resource has one with the same name and interval.
    pub fn operations(self) -> Vec<Operation<'a>> {
        let (mut operations, mut seen) = (Vec::new(), BTreeSet::new());
        for owner in [Some(self.element), self.template()].into_iter().flatten() {
            let blocks = owner.children_named("operations").filter_map(follow);
            for element in blocks.flat_map(|block| block.children_named("op")).filter_map(follow) {
                let operation = Operation { cib: self.cib, element };
                if seen.insert((operation.name(), operation.interval_ms())) {
                    operations.push(operation);
                }
            }
        }
        operations
    }

    pub fn operation(self, name: &str, interval_ms: u64) -> Option<Operation<'a>> {
        self.operations().into_iter().find(|op| op.name() == name && op.interval_ms() == interval_ms)
    }

    /// Returns the timeout of an operation in milliseconds, even if the operation is not configured.
    pub fn operation_timeout_ms(self, name: &str, interval_ms: u64) -> u64 {
        let own = self.operation(name, interval_ms).and_then(|op| op.own_option("timeout", NO_RULES));
        let general = || operation_default(self.cib, "timeout", NO_RULES).and_then(timeout).unwrap_or(20_000);
        own.and_then(timeout)
            .unwrap_or_else(|| general().max(vm_timeout_ms(self.provider(), self.agent_type(), name)))
    }
}

/// Returns the minimum timeout for an operation of Hafen's VM agents that sets none, or 0 for other agents and operations. The
/// general defaults are too short for a VM. The libvirt agent aborts a migration itself if it makes no progress.
pub fn vm_timeout_ms(provider: &str, agent: &str, operation: &str) -> u64 {
    let seconds = match (provider, agent, operation) {
        ("hafen", "libvirt", "migrate_to") => 24 * 3600,
        ("hafen", "xen" | "qemu", "migrate_to") => 1200,
        ("hafen", "libvirt" | "xen" | "qemu", "start" | "stop") => 180,
        ("hafen", "libvirt" | "xen" | "qemu", "migrate_from") => 120,
        _ => 0,
    };
    seconds * 1000
}

fn timeout(text: &str) -> Option<u64> {
    let milliseconds = parse_timeout_ms(text).and_then(|value| u64::try_from(value).ok());
    milliseconds.or_else(|| parse_duration_ms(text))
}

fn operation_default<'a>(cib: &'a Cib, name: &str, rules: RuleHolds<'_>) -> Option<&'a str> {
    let section = cib.section("op_defaults")?;
    Pairs::of(section, "meta_attributes", None, rules).get(name)
}

fn kind(element: Element<'_>) -> Option<ResourceKind> {
    Some(match element.name() {
        "primitive" => ResourceKind::Primitive,
        "group" => ResourceKind::Group,
        "clone" | "master" => ResourceKind::Clone,
        "bundle" => ResourceKind::Bundle,
        "template" => ResourceKind::Template,
        _ => return None,
    })
}

/// A configured operation.
#[derive(Debug, Clone, Copy)]
pub struct Operation<'a> {
    cib: &'a Cib,
    element: Element<'a>,
}

impl<'a> Operation<'a> {
    pub fn element(self) -> Element<'a> {
        self.element
    }

    pub fn id(self) -> &'a str {
        self.element.id().unwrap_or("")
    }

    /// The action's name.
    pub fn name(self) -> &'a str {
        self.element.attribute("name").unwrap_or("")
    }

    /// The interval in milliseconds; 0 if the operation does not recur.
    pub fn interval_ms(self) -> u64 {
        self.element.attribute("interval").and_then(parse_duration_ms).unwrap_or(0)
    }

    /// The timeout in milliseconds.
    pub fn timeout_ms(self) -> u64 {
        self.option("timeout").and_then(timeout).unwrap_or(20_000)
    }

    pub fn is_enabled(self) -> bool {
        self.option("enabled").and_then(parse_boolean).unwrap_or(true)
    }

    /// Returns an option. Searches the operation's attributes, its meta attributes, `op_defaults`, and Pacemaker's defaults, in
    /// that order.
    pub fn option(self, name: &str) -> Option<&'a str> {
        self.option_with(name, NO_RULES)
    }

    fn own_option(self, name: &str, rules: RuleHolds<'_>) -> Option<&'a str> {
        self.element
            .attribute(name)
            .or_else(|| Pairs::of(self.element, "meta_attributes", None, rules).get(name))
    }

    /// Like [`Operation::option`], but `rules` evaluates the rules.
    pub fn option_with(self, name: &str, rules: RuleHolds<'_>) -> Option<&'a str> {
        let set = self.own_option(name, rules).or_else(|| operation_default(self.cib, name, rules));
        set.or_else(|| find(OPERATION_OPTIONS, name)?.default)
    }

    /// Parameters for this operation only.
    pub fn instance_attributes(self) -> Pairs<'a> {
        Pairs::of(self.element, "instance_attributes", None, NO_RULES)
    }
}

impl Cib {
    /// The top-level resources, without templates.
    pub fn top_resources(&self) -> impl Iterator<Item = Resource<'_>> {
        let elements = self.resources().into_iter().flat_map(|resources| resources.children());
        elements
            .filter_map(|element| Resource::new(self, element))
            .filter(|r| r.kind() != ResourceKind::Template)
    }

    /// Finds a resource or a template by ID.
    pub fn resource(&self, id: &str) -> Option<Resource<'_>> {
        self.document().all_by_id(id).into_iter().find_map(|element| Resource::new(self, element))
    }

    /// All primitives, including those in groups, clones and bundles.
    pub fn primitives(&self) -> impl Iterator<Item = Resource<'_>> {
        let elements = self.resources().into_iter().flat_map(|resources| resources.descendants());
        elements
            .filter(|element| element.name() == "primitive")
            .filter_map(|element| Resource::new(self, element))
    }
}
