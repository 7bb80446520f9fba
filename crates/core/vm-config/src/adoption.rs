//! Adoption: switches a VM resource in the CIB from an agent of resource-agents to Hafen's own.

use std::collections::BTreeSet;

use hafen_cib::{Cib, Element, NodeId};

use crate::free_id;
use crate::inventory::{VmAgent, agent_name};
use crate::sets::append_set;

/// The parameters that `ocf:hafen:libvirt` and `VirtualDomain` have under the same name.
const SAME: [&str; 6] = [
    "config",
    "force_stop",
    "migration_network_suffix",
    "migration_speed",
    "migration_downtime",
    "monitor_scripts",
];
/// The meta attribute that marks a resource as in maintenance for an adoption. Its value is that adoption's `holder`.
const HELD_FOR: &str = "hafen-adopt";
/// The meta attribute that records that a VM was running when its adoption began.
const WAS_RUNNING: &str = "hafen-adopt-running";

/// The change of agent for one VM, or for all VMs of one template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adoption {
    /// The id of the primitive or template that names the agent.
    pub holder: String,
    /// The resources whose agent changes.
    pub vms: Vec<String>,
    /// The new agent.
    pub agent: VmAgent,
    /// Whether the configuration has the new agent already.
    pub is_rewritten: bool,
    /// The parameters without an equivalent, as `name=value`. They are removed.
    pub dropped: Vec<String>,
    /// The nvpairs to change, each with its new name and value, or `None` to remove it.
    pairs: Vec<(NodeId, Option<[&'static str; 2]>)>,
}

/// The reason why a resource cannot be adopted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AdoptionError {
    /// The resource does not exist, or has an agent that cannot be adopted.
    #[error("it is no resource of ocf:heartbeat:VirtualDomain or ocf:heartbeat:Xen")]
    OtherAgent,
    /// Its hypervisor is not supported.
    #[error("its hypervisor is {0}, and ocf:hafen:libvirt supports only qemu:///system and xen:///system")]
    Hypervisor(String),
    /// A change would restart another resource.
    #[error(
        "it shares the parameter {0} with another resource by id-ref. Give it parameters of its own first"
    )]
    Shared(String),
    /// A rule selects the old agent, so its defaults would stop applying.
    #[error(
        "the rule {0} selects its old agent. Set those defaults on the resource, and remove the rule first"
    )]
    Rule(String),
}

fn resolved(element: Element<'_>) -> Element<'_> {
    element.attribute("id-ref").and_then(|id| element.document().by_id(id)).unwrap_or(element)
}

/// Returns the parameters of a resource or template, including those under rules and those of operations.
fn parameters(owner: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    let sets = owner.descendants().filter(|element| element.name() == "instance_attributes");
    sets.flat_map(|set| resolved(set).children_named("nvpair"))
}

impl Adoption {
    /// Plans the adoption of a VM. Fails if that is impossible without changing something else.
    pub fn of(cib: &Cib, vm: &str) -> Result<Self, AdoptionError> {
        let resource = cib.resource(vm).ok_or(AdoptionError::OtherAgent)?;
        let now = VmAgent::named(&agent_name(cib, resource.element()));
        let agent = match now {
            Some(VmAgent::VirtualDomain | VmAgent::HafenLibvirt) => VmAgent::HafenLibvirt,
            Some(VmAgent::Xen | VmAgent::HafenXen) => VmAgent::HafenXen,
            Some(VmAgent::HafenQemu) | None => return Err(AdoptionError::OtherAgent),
        };
        let holder = resource.template().and_then(Element::id).unwrap_or(vm);
        let vms =
            cib.primitives().filter(|one| one.template().and_then(Element::id).unwrap_or(one.id()) == holder);
        let mut adoption = Self {
            holder: holder.to_owned(),
            vms: vms.map(|one| one.id().to_owned()).collect(),
            agent,
            is_rewritten: now == Some(agent),
            dropped: Vec::new(),
            pairs: Vec::new(),
        };
        let selects_it = |rule: &Element<'_>| {
            let (provider, kind) = (rule.attribute("provider"), rule.attribute("type"));
            rule.name() == "rsc_expression"
                && kind.map_or(provider == Some("heartbeat"), |kind| kind == resource.agent_type())
        };
        if let Some(rule) = cib.root().descendants().find(selects_it).filter(|_| !adoption.is_rewritten) {
            return Err(AdoptionError::Rule(rule.id().unwrap_or_default().to_owned()));
        }
        if now == Some(VmAgent::VirtualDomain) {
            adoption.translate(cib)?;
        }
        Ok(adoption)
    }

    fn translate(&mut self, cib: &Cib) -> Result<(), AdoptionError> {
        let owners = cib.resources().into_iter().flat_map(Element::descendants);
        let (ours, others): (Vec<_>, Vec<_>) =
            owners.filter(|element| matches!(element.name(), "primitive" | "template")).partition(|owner| {
                owner.id().is_some_and(|id| id == self.holder || self.vms.iter().any(|one| one == id))
            });
        let shared: BTreeSet<_> =
            others.into_iter().flat_map(parameters).map(|pair| resolved(pair).id()).collect();
        for pair in ours.into_iter().flat_map(parameters) {
            let attribute_of =
                |key| pair.attribute(key).or(resolved(pair).attribute(key)).unwrap_or_default();
            let (name, value) = (attribute_of("name"), attribute_of("value"));
            let new = match (name, value) {
                ("migration_transport", "tls" | "ssh") | ("OCF_CHECK_LEVEL", _) => continue,
                _ if SAME.contains(&name) || self.pairs.iter().any(|(node, _)| *node == pair.node()) => {
                    continue;
                }
                ("hypervisor", "qemu:///system") => Some(["uri", "qemu:///system"]),
                ("hypervisor", "xen:///" | "xen:///system") => Some(["uri", "xen:///system"]),
                ("migrate_options", "--unsafe") => Some(["assume_shared_storage", "true"]),
                (_, "") => None,
                ("hypervisor", _) => return Err(AdoptionError::Hypervisor(value.to_owned())),
                _ => {
                    self.dropped.push(format!("{name}={value}"));
                    None
                }
            };
            if pair.id().is_none() || shared.contains(&pair.id()) {
                return Err(AdoptionError::Shared(name.to_owned()));
            }
            self.pairs.push((pair.node(), new));
        }
        Ok(())
    }

    /// Changes the agent and the parameters. `cib` must be the CIB that this adoption was planned on. The VMs in `on_xen` run
    /// under libvirt's Xen driver, which `VirtualDomain` detects without a parameter.
    pub fn rewrite(&self, cib: &mut Cib, on_xen: &[String]) {
        let Some(holder) = node(cib, &self.holder).filter(|_| !self.is_rewritten) else { return };
        let document = cib.document_mut();
        document.set_attribute(holder, "provider", "hafen");
        document.set_attribute(holder, "type", self.agent_type());
        for (pair, new) in &self.pairs {
            if let Some([name, value]) = new {
                document.set_attribute(*pair, "name", name);
                document.set_attribute(*pair, "value", value);
            } else {
                document.remove(*pair);
            }
        }
        for id in self.vms.iter().filter(|id| on_xen.contains(id)) {
            let lacking = cib.resource(id).filter(|resource| resource.instance_attribute("uri").is_none());
            if let Some(resource) = lacking.map(|resource| resource.element().node()) {
                let set = free_id(cib.document(), &format!("{id}-instance_attributes"));
                append_set(
                    cib.document_mut(),
                    resource,
                    "instance_attributes",
                    &set,
                    &[("uri", "xen:///system")],
                );
            }
        }
    }

    /// Returns the new agent's type, such as `libvirt`.
    pub fn agent_type(&self) -> &'static str {
        self.agent.as_str().rsplit(':').next().unwrap_or_default()
    }

    /// Puts a resource in maintenance, with a separate attribute set that outranks the user's.
    pub fn hold(&self, cib: &mut Cib, resource: &str, is_running: bool) {
        let Some(parent) = node(cib, resource) else { return };
        let id = free_id(cib.document(), &format!("{resource}-adoption"));
        let mut pairs = vec![("maintenance", "true"), (HELD_FOR, self.holder.as_str())];
        pairs.extend(is_running.then_some((WAS_RUNNING, "true")));
        append_set(cib.document_mut(), parent, "meta_attributes", &id, &pairs);
        if let Some(set) = node(cib, &id) {
            cib.document_mut().set_attribute(set, "score", "INFINITY");
        }
    }

    fn holds<'a>(&self, cib: &'a Cib) -> Vec<Element<'a>> {
        let all = cib.resources().into_iter().flat_map(Element::descendants);
        all.filter(|pair| {
            pair.attribute("name") == Some(HELD_FOR) && pair.attribute("value") == Some(&self.holder)
        })
        .filter_map(Element::parent)
        .collect()
    }

    /// Whether this adoption has begun and is not complete.
    pub fn is_under_way(&self, cib: &Cib) -> bool {
        !self.holds(cib).is_empty()
    }

    /// Returns the VMs whose adoption has begun and is not complete.
    pub fn unfinished(cib: &Cib) -> impl Iterator<Item = &str> {
        let all = cib.primitives();
        all.filter(|one| one.meta(HELD_FOR) == one.template().unwrap_or(one.element()).id())
            .map(|one| one.id())
    }

    /// Whether a VM was running when it was put in maintenance.
    pub fn was_running(cib: &Cib, vm: &str) -> bool {
        cib.resource(vm).is_some_and(|resource| resource.meta(WAS_RUNNING).is_some())
    }

    /// Ends the maintenance. Pairs that a user has added to the adoption's sets are kept.
    pub fn release(&self, cib: &mut Cib) {
        let is_ours = |pair: &Element<'_>| {
            matches!(pair.attribute("name"), Some("maintenance" | HELD_FOR | WAS_RUNNING))
        };
        let mut nodes = Vec::new();
        for set in self.holds(cib) {
            match set.children().all(|pair| is_ours(&pair)) {
                true => nodes.push(set.node()),
                false => nodes.extend(set.children().filter(is_ours).map(Element::node)),
            }
        }
        nodes.into_iter().for_each(|node| cib.document_mut().remove(node));
    }
}

fn node(cib: &Cib, id: &str) -> Option<NodeId> {
    let mut all = cib.resources()?.descendants();
    all.find(|element| element.id() == Some(id)).map(Element::node)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = r#"class="ocf" provider="heartbeat" type="VirtualDomain""#;

    fn cib(resources: &str) -> Cib {
        let xml = format!(
            r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/>
            <resources>{resources}</resources><constraints/></configuration><status/></cib>"#
        );
        Cib::parse(&xml).expect("a CIB")
    }

    fn set(pairs: &[(&str, &str)]) -> String {
        let pairs = pairs
            .iter()
            .map(|(name, value)| format!(r#"<nvpair id="p-{name}" name="{name}" value="{value}"/>"#));
        format!(r#"<instance_attributes id="p">{}</instance_attributes>"#, pairs.collect::<Vec<_>>().concat())
    }

    #[test]
    fn all_vms_of_a_template_change_together() {
        let set = set(&[
            ("config", "/a"),
            ("hypervisor", "xen:///"),
            ("migration_transport", "tcp"),
            ("snapshot", "/s"),
        ]);
        let mut cib = cib(&format!(
            r#"<template id="t" {OLD}>{set}</template><primitive id="a" template="t"/>
            <group id="g"><primitive id="b" template="t"/></group><primitive id="c" {OLD}/>"#
        ));
        let adoption = Adoption::of(&cib, "b").expect("possible");
        assert_eq!(adoption.vms, ["a", "b"]);
        assert_eq!(adoption.dropped, ["migration_transport=tcp", "snapshot=/s"]);
        adoption.rewrite(&mut cib, &[]);
        let a = cib.resource("a").expect("there");
        assert_eq!((a.provider(), a.agent_type()), ("hafen", "libvirt"));
        assert_eq!(a.instance_attributes(), [("config", "/a"), ("uri", "xen:///system")]);
        Adoption::of(&cib, "c").expect("possible").rewrite(&mut cib, &["c".to_owned()]);
        assert_eq!(cib.resource("c").expect("there").instance_attribute("uri"), Some("xen:///system"));
    }

    #[test]
    fn xen_keeps_its_parameters_and_a_hold_leaves_no_trace() {
        let of = |agent: &str| {
            let meta = r#"<meta_attributes id="m"><nvpair id="n" name="maintenance" value="false"/></meta_attributes>"#;
            cib(&format!(
                r#"<primitive id="a" class="ocf" {agent}>{}{meta}</primitive>"#,
                set(&[("xmfile", "/a")])
            ))
        };
        let mut cib = of(r#"provider="heartbeat" type="Xen""#);
        let adoption = Adoption::of(&cib, "a").expect("possible");
        adoption.hold(&mut cib, "a", true);
        assert!(adoption.is_under_way(&cib) && Adoption::was_running(&cib, "a"));
        assert!(cib.resource("a").expect("there").meta_boolean("maintenance"));
        adoption.rewrite(&mut cib, &[]);
        adoption.release(&mut cib);
        assert_eq!(cib.root().to_xml(), of(r#"provider="hafen" type="xen""#).root().to_xml());
    }

    #[test]
    fn what_would_change_more_is_refused() {
        let of = |uri, more: &str| {
            Adoption::of(
                &cib(&format!(
                    r#"<primitive id="a" {OLD}>{}</primitive>{more}"#,
                    set(&[("hypervisor", uri)])
                )),
                "a",
            )
        };
        assert_eq!(of("lxc:///", ""), Err(AdoptionError::Hypervisor("lxc:///".into())));
        let other = format!(r#"<primitive id="b" {OLD}><instance_attributes id-ref="p"/></primitive>"#);
        assert_eq!(of("qemu:///system", &other), Err(AdoptionError::Shared("hypervisor".into())));
    }
}
