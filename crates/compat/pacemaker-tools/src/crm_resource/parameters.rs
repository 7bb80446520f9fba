//! Gets, sets and deletes a resource's parameters, meta attributes, utilization and XML attributes, with Pacemaker's messages.

use hafen_cib::xml::escaped_value;
use hafen_cib::{Cib, PairIds};
use hafen_operations::{
    ChangedValue, Failure, RedirectedTarget, ResourceLookup, ResourceValue, ValueChange, ValueKind,
    resource_element,
};

use super::super::crm_attribute::ambiguous;
use super::super::options::ParsedArgs;
use super::super::output::{CrmExit, Failed, Printed, now};
use super::super::source::{NOT_VALID, Source};
use super::{ELEMENT, RECURSIVE, ResourceSelection, SPEC};

/// Returns the value that the options select. `name` is the option that holds its name.
pub(super) fn value<'a>(given: &'a ParsedArgs, name: char) -> ResourceValue<'a> {
    let of = match (given.has(ELEMENT), given.has('m'), given.has('z')) {
        (true, ..) => ValueKind::Element,
        (_, true, _) => ValueKind::Meta,
        (.., true) => ValueKind::Utilization,
        _ => ValueKind::Parameter,
    };
    ResourceValue {
        ids: PairIds { set: given.value(&['s']), pair: given.value(&['i']) },
        exactly: given.has('f'),
        with_colocated: given.has(RECURSIVE),
        ..ResourceValue::new(
            given.value(&['r']).unwrap_or_default(),
            of,
            given.value(&[name]).unwrap_or_default(),
        )
    }
}

/// Shows a value.
pub(crate) fn show(value: &ResourceValue<'_>, source: &mut Source) -> Result<Printed, Failed> {
    let mut cib = source.cib(true)?;
    hafen_cib::upgrade::upgrade(&mut cib);
    get(value, &ResourceLookup::find(&cib, now(), value.resource, true), &cib)
}

pub(super) fn get(value: &ResourceValue<'_>, named: &ResourceLookup, cib: &Cib) -> Result<Printed, Failed> {
    let (name, resource) = (value.name, named.resource()?);
    let mut answer = Failed::silent(CrmExit::Ok);
    if resource.is_clone && named.active().len() > 1 {
        let text = format!(
            "{} is active on more than one node, returning the default value for {name}",
            resource.id
        );
        answer.notes.push(text);
    }
    match (ResourceValue { resource: &resource.name, ..*value }).present(cib) {
        Some(value) => {
            let item = format!("  <item name=\"{}\">{}</item>", escaped_value(name), escaped_value(value));
            answer.printed.add(value, &format!("<list name=\"attributes\" count=\"1\">\n{item}\n</list>"));
        }
        // Agents treat empty output as "not set". The exit status is 0 in either case.
        None => answer.notes.push(format!("Attribute '{name}' not found for '{}'", resource.id)),
    }
    if answer.notes.is_empty() { Ok(answer.printed) } else { Err(answer) }
}

/// Converts a failure. If several pairs have the name and none was selected, lists them.
fn failed(value: &ResourceValue<'_>, failure: Failure) -> Failed {
    let Failure::SeveralValues { name, found } = failure else { return failure.into() };
    // Debian's `crm_resource` prints the list once for each of its lookups.
    let times = match (value.exactly, value.of) {
        (true, _) => 1,
        (false, ValueKind::Meta | ValueKind::Utilization) => 3,
        (false, _) => 2,
    };
    let printed = Printed { text: listed(&name, &found).repeat(times), ..Printed::default() };
    Failed {
        printed,
        ..Failed::new(CrmExit::Multiple, "Error performing operation: Multiple items match request")
    }
}

fn listed(name: &str, found: &[(String, String)]) -> String {
    if found.is_empty() { String::new() } else { ambiguous(name, found) + "\n" }
}

/// Returns the notes printed before a change. `what` is `update` or `delete`.
fn introduction(value: &ResourceValue<'_>, change: &ValueChange, what: &str) -> String {
    let (name, resource) = (value.name, value.resource);
    let instead = match &change.instead {
        Some(RedirectedTarget::Member(member)) => format!(
            "A value for '{name}' already exists in child '{member}', performing {what} on that instead of '{resource}'\n"
        ),
        Some(RedirectedTarget::Clone(clone)) => {
            format!("Performing {what} of '{name}' on '{clone}', the parent of '{resource}'\n")
        }
        None => String::new(),
    };
    listed(name, &change.several) + &instead
}

/// Formats the output for a value that was set.
pub(super) fn describe_set(value: &ResourceValue<'_>, change: &ValueChange, to: &str) -> Printed {
    let mut printed = Printed { text: introduction(value, change, "update"), ..Printed::default() };
    let (name, sets) = (value.name, value.of.sets());
    for ChangedValue { resource, element, pair } in &change.made {
        let Some(pair) = pair else {
            printed.text += &format!("Set attribute: name={name} value={to}\n");
            continue;
        };
        let set = value.ids.set.or(pair.set.as_deref()).map_or_else(String::new, |set| format!(" set={set}"));
        printed.text += &format!("Set '{resource}' option: id={}{set} name={name} value={to}\n", pair.id);
        let (id, name, to) = (escaped_value(&pair.id), escaped_value(name), escaped_value(to));
        printed.xml += &format!(
            "    <{element} id=\"{}\">\n      <{sets}>\n        <nvpair id=\"{id}\" value=\"{to}\" name=\"{name}\"/>\n      \
             </{sets}>\n    </{element}>\n",
            escaped_value(resource),
        );
    }
    if !printed.xml.is_empty() {
        printed.xml = format!("  <resource-settings>\n{}  </resource-settings>\n", printed.xml);
    }
    printed
}

/// Formats the output for a value that was deleted.
pub(super) fn describe_deletion(value: &ResourceValue<'_>, change: &ValueChange) -> Printed {
    let name = value.name;
    let line = |made: &ChangedValue| match &made.pair {
        Some(pair) => format!("Deleted '{}' option: id={} name={name}\n", made.resource, pair.id),
        None => format!("Deleted attribute: {name}\n"),
    };
    let lines: String = change.made.iter().map(line).collect();
    Printed { text: introduction(value, change, "delete") + &lines, ..Printed::default() }
}

pub(crate) fn set(value: &ResourceValue<'_>, to: &str, source: &mut Source) -> Result<Printed, Failed> {
    let change = source.cluster(SPEC.name).set_value(value, to).map_err(|failure| failed(value, failure))?;
    Ok(describe_set(value, &change, to))
}

pub(crate) fn delete(value: &ResourceValue<'_>, source: &mut Source) -> Result<Printed, Failed> {
    let change = source.cluster(SPEC.name).delete_value(value).map_err(|failure| failed(value, failure))?;
    let printed = describe_deletion(value, &change);
    match change.is_missing {
        // The members' values are deleted despite the error.
        true => Err(Failed {
            printed,
            ..Failed::new(CrmExit::NoSuchObject, "Error performing operation: No such object")
        }),
        false => Ok(printed),
    }
}

pub(super) fn delete_resource(
    given: &ParsedArgs,
    wanted: &ResourceSelection,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let Some(tag) = given.value(&['t']) else {
        return Err(Failed::usage("You need to specify a resource type with -t"));
    };
    let deleted = source.change(SPEC.name, |cib| {
        let found = resource_element(cib, &wanted.name).filter(|element| element.name() == tag);
        if let Some(node) = found.map(|element| element.node()) {
            cib.document_mut().remove(node);
        }
        Ok(Printed::default())
    });
    deleted.map_err(|failed| match failed.exit {
        // Constraints still refer to the resource.
        CrmExit::Configuration => {
            let mut notes = failed.notes;
            let id = &wanted.name;
            notes.push(format!("`hafen crm configure delete {id}` deletes {id} with the constraints on it"));
            notes.push(format!("{}: Could not delete resource {id}: {NOT_VALID}", SPEC.name));
            notes.push("Error performing operation: Invalid configuration".to_owned());
            Failed { notes, ..Failed::silent(CrmExit::Configuration) }
        }
        _ => failed,
    })
}
