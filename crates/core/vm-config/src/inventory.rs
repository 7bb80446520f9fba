//! Finds the VM resources in a CIB.

use hafen_cib::{Cib, Element};

use crate::definition::PlainVmDefinition;
use crate::sets::values;

/// An agent that runs VMs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum VmAgent {
    /// `ocf:hafen:qemu`
    HafenQemu,
    /// `ocf:hafen:libvirt`
    HafenLibvirt,
    /// `ocf:hafen:xen`
    HafenXen,
    /// `ocf:heartbeat:VirtualDomain`
    VirtualDomain,
    /// `ocf:heartbeat:Xen`
    Xen,
}

impl VmAgent {
    const ALL: [Self; 5] =
        [Self::HafenQemu, Self::HafenLibvirt, Self::HafenXen, Self::VirtualDomain, Self::Xen];

    /// Returns the agent with this full name, such as `ocf:hafen:qemu`, if it runs VMs.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|agent| agent.as_str() == name)
    }

    /// Returns the parameter with the path of a VM's definition file, if the agent has one.
    pub fn file_parameter(self) -> Option<&'static str> {
        match self {
            Self::HafenQemu => None,
            Self::HafenLibvirt | Self::VirtualDomain => Some("config"),
            Self::HafenXen | Self::Xen => Some("xmfile"),
        }
    }

    /// Returns the agent's full name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::HafenQemu => "ocf:hafen:qemu",
            Self::HafenLibvirt => "ocf:hafen:libvirt",
            Self::HafenXen => "ocf:hafen:xen",
            Self::VirtualDomain => "ocf:heartbeat:VirtualDomain",
            Self::Xen => "ocf:heartbeat:Xen",
        }
    }
}

/// Returns the element that names a primitive's agent: its template, or else the primitive itself.
fn typed<'c>(cib: &'c Cib, primitive: Element<'c>) -> Element<'c> {
    let template = primitive.attribute("template").and_then(|id| cib.document().by_id(id));
    template.unwrap_or(primitive)
}

/// Returns the full name of a primitive's agent, such as `ocf:hafen:qemu` or `systemd:nginx`.
pub fn agent_name(cib: &Cib, primitive: Element<'_>) -> String {
    let typed = typed(cib, primitive);
    let parts = ["class", "provider", "type"].into_iter().filter_map(|part| typed.attribute(part));
    parts.collect::<Vec<_>>().join(":")
}

/// Returns the name under which a VM runs: the parameter `name`, or else its file's name without the extension, or else the
/// resource's id.
pub fn process_name(cib: &Cib, primitive: Element<'_>) -> Option<String> {
    let agent = VmAgent::named(&agent_name(cib, primitive))?;
    let parameters = values(primitive, "instance_attributes");
    let parameter =
        |wanted: &str| parameters.iter().find(|(name, _)| *name == wanted).map(|(_, value)| *value);
    // Both libvirt's and xl's files are usually named after their VM.
    let named = agent.file_parameter().and_then(parameter).and_then(|path| {
        let name = path.rsplit('/').next()?;
        Some(name.strip_suffix(".xml").or_else(|| name.strip_suffix(".cfg")).unwrap_or(name))
    });
    parameter("name").or(named).or_else(|| primitive.id()).map(str::to_owned)
}

/// A VM resource in a CIB.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VirtualMachine {
    /// The resource's id.
    pub id: String,
    pub agent: VmAgent,
    /// Whether it may migrate live.
    pub allow_migrate: bool,
    /// False if `target-role` is `Stopped`.
    pub should_run: bool,
    /// The meta attribute `is-managed`. Maintenance mode is not considered.
    pub is_managed: bool,
    /// The definition, if the agent is `ocf:hafen:qemu`.
    pub definition: Option<PlainVmDefinition>,
}

/// Whether a value is true in one of Pacemaker's spellings.
fn is_true(text: &str) -> bool {
    hafen_cib::values::parse_boolean(text) == Some(true)
}

/// Returns all VMs in the CIB's order, including those in groups and clones, and those that use a template.
pub fn virtual_machines(cib: &Cib) -> Vec<VirtualMachine> {
    let elements = cib.resources().into_iter().flat_map(Element::descendants);
    elements
        .filter(|element| element.name() == "primitive")
        .filter_map(|element| view(cib, element))
        .collect()
}

/// Returns the VM with this resource id.
pub fn virtual_machine(cib: &Cib, id: &str) -> Option<VirtualMachine> {
    view(cib, cib.resource(id).map(|resource| resource.element()).filter(|one| one.name() == "primitive")?)
}

fn view(cib: &Cib, primitive: Element<'_>) -> Option<VirtualMachine> {
    let agent = VmAgent::named(&agent_name(cib, primitive))?;
    let template = Some(typed(cib, primitive)).filter(|typed| typed.name() == "template");
    let defaults = cib.configuration().and_then(|configuration| configuration.child("rsc_defaults"));
    let containers =
        std::iter::successors(primitive.parent(), |parent| parent.parent().filter(|up| up.name() != "cib"));
    // The source that is nearest to the resource takes precedence.
    let mut sources = vec![primitive];
    sources.extend(template);
    sources.extend(containers.filter(|element| ["group", "clone", "master"].contains(&element.name())));
    sources.extend(defaults);
    let meta = |name: &str| {
        let pairs = sources.iter().flat_map(|source| values(*source, "meta_attributes"));
        pairs.filter(|(other, _)| *other == name).map(|(_, value)| value).next()
    };
    Some(VirtualMachine {
        id: primitive.id()?.to_owned(),
        agent,
        allow_migrate: meta("allow-migrate").is_some_and(is_true),
        should_run: meta("target-role").is_none_or(|role| !role.eq_ignore_ascii_case("Stopped")),
        is_managed: meta("is-managed").is_none_or(is_true),
        definition: PlainVmDefinition::from_element(primitive),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIB: &str = r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration>
      <crm_config/><nodes/>
      <resources>
        <template id="t" class="ocf" provider="heartbeat" type="Xen">
          <meta_attributes id="tm"><nvpair id="tm1" name="allow-migrate" value="yes"/></meta_attributes>
        </template>
        <primitive id="web" class="ocf" provider="hafen" type="qemu">
          <meta_attributes id="wm"><nvpair id="wm1" name="allow-migrate" value="true"/></meta_attributes>
          <instance_attributes id="wi"><nvpair id="wi1" name="memory" value="96"/></instance_attributes>
        </primitive>
        <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"/>
        <group id="g">
          <meta_attributes id="gm"><nvpair id="gm1" name="target-role" value="stopped"/></meta_attributes>
          <primitive id="old" template="t"/>
        </group>
        <primitive id="dom" class="ocf" provider="heartbeat" type="VirtualDomain">
          <meta_attributes id="dm"><nvpair id="dm1" name="is-managed" value="false"/></meta_attributes>
        </primitive>
      </resources><constraints/>
      <rsc_defaults><meta_attributes id="rd"><nvpair id="rd1" name="allow-migrate" value="0"/></meta_attributes></rsc_defaults>
    </configuration><status/></cib>"#;

    #[test]
    fn a_vm_s_process_has_the_name_from_its_agent_s_parameters() {
        let set = |name: &str, value: &str| {
            format!(
                r#"<instance_attributes id="i"><nvpair id="n" name="{name}" value="{value}"/></instance_attributes>"#
            )
        };
        for (kind, parameters, wanted) in [
            (r#"provider="hafen" type="qemu""#, String::new(), Some("vm1")),
            (r#"provider="hafen" type="qemu""#, set("name", "web"), Some("web")),
            (
                r#"provider="heartbeat" type="VirtualDomain""#,
                set("config", "/etc/libvirt/qemu/db.xml"),
                Some("db"),
            ),
            (r#"provider="heartbeat" type="Xen""#, set("xmfile", "/etc/xen/mail"), Some("mail")),
            (r#"provider="heartbeat" type="IPaddr2""#, String::new(), None),
        ] {
            let cib = format!(
                r#"<cib><configuration><resources><primitive id="vm1" class="ocf" {kind}>{parameters}</primitive></resources>
                </configuration></cib>"#
            );
            let cib = Cib::parse(&cib).expect("a CIB");
            let primitive = cib.resources().and_then(|all| all.child("primitive")).expect("one");
            assert_eq!(process_name(&cib, primitive).as_deref(), wanted, "{kind} {parameters}");
        }
    }

    #[test]
    fn all_virtual_machines_are_found_wherever_they_are() {
        let cib = Cib::parse(CIB).expect("a CIB");
        let found = virtual_machines(&cib);
        let summary: Vec<_> = found
            .iter()
            .map(|vm| (vm.id.as_str(), vm.agent, vm.allow_migrate, vm.should_run, vm.is_managed))
            .collect();
        let wanted = [
            ("web", VmAgent::HafenQemu, true, true, true),
            ("old", VmAgent::Xen, true, false, true),
            ("dom", VmAgent::VirtualDomain, false, true, false),
        ];
        assert_eq!(summary, wanted);
        assert_eq!(found[0].definition.as_ref().map(|definition| definition.memory_mib), Some(96));
        assert_eq!(virtual_machine(&cib, "ip"), None);
    }
}
