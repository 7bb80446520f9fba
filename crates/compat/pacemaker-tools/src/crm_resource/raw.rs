//! `crm_resource -c`: one machine-readable line for each resource.

use hafen_cib::values::parse_boolean;
use hafen_cib::views::{NO_RULES, Pairs};
use hafen_cib::{Cib, Element};
use hafen_operations::resource_element;
use hafen_scheduler::ResourceStatus;

use super::super::output::Printed;
use super::ResourceSelection;

/// Flag bits that are set for every resource. The bits below depend on the resource.
const ALWAYS: u32 = 0x8100;
const MANAGED: u32 = 0x2;
const NOTIFIED: u32 = 0x10;
const UNIQUE: u32 = 0x20;
const FENCING: u32 = 0x40;
const PROMOTABLE: u32 = 0x80;
const MIGRATES: u32 = 0x80_0000;
const IN_MAINTENANCE: u32 = 0x400_0000;
const WITHOUT_QUORUM: u32 = 0x1000_0000;
const WITH_QUORUM: u32 = 0x2000_0000;

pub(super) fn list(wanted: &ResourceSelection, cib: &Cib) -> Printed {
    let mut text = String::new();
    for resource in &wanted.all {
        let element = resource_element(cib, &resource.name);
        let parent = resource.parent.and_then(|parent| wanted.all.get(parent));
        let kind = match (resource.is_clone, resource.is_group) {
            (true, _) => "clone",
            (_, true) => "group",
            _ => "primitive",
        };
        let part = |name: &str| element.and_then(|element| element.attribute(name));
        let (class, agent) = match resource.is_primitive {
            true => (part("class").unwrap_or("NA"), part("type").unwrap_or("NA")),
            false => ("(null)", "(null)"),
        };
        let marks = marks(resource, parent, element, cib);
        text += &format!(
            "Resource: {kind} {id} {id} {parent} {provider} {class} {agent} {host} {fenced} {marks} {marks:#018x}\n",
            id = resource.id,
            parent = parent.map_or("NA", |parent| parent.id.as_str()),
            provider = part("provider").unwrap_or("NA"),
            host = resource.hosts.first().map_or("NA", String::as_str),
            // Whether its host must be fenced before it is recovered.
            fenced = u8::from(class != "stonith"),
        );
    }
    Printed { text, ..Printed::default() }
}

fn marks(
    resource: &ResourceStatus,
    parent: Option<&ResourceStatus>,
    element: Option<Element<'_>>,
    cib: &Cib,
) -> u32 {
    let clone = parent.filter(|parent| parent.is_clone).and_then(|clone| resource_element(cib, &clone.name));
    let is_set = |name: &str| {
        let of = |owner: Element<'_>| {
            Pairs::of(owner, "meta_attributes", None, NO_RULES).get(name).and_then(parse_boolean)
        };
        element.and_then(of).or_else(|| clone.and_then(of)).unwrap_or(false)
    };
    let is_single = !resource.is_clone && clone.is_none();
    let is_device = element.is_some_and(|element| element.attribute("class") == Some("stonith"));
    let quorum = cib.root().attribute("have-quorum").and_then(parse_boolean) == Some(true);
    let given = [
        (MANAGED, !resource.is_unmanaged && !is_set("maintenance")),
        (NOTIFIED, is_set("notify")),
        (UNIQUE, is_single || is_set("globally-unique")),
        (FENCING, is_device),
        (PROMOTABLE, is_set("promotable")),
        (MIGRATES, is_set("allow-migrate")),
        (IN_MAINTENANCE, is_set("maintenance")),
        // A fence device does not need quorum.
        (WITH_QUORUM, quorum && !is_device),
        (WITHOUT_QUORUM, !quorum || is_device),
    ];
    given.iter().filter(|(_, is_given)| *is_given).fold(ALWAYS, |all, (mark, _)| all | mark)
}
