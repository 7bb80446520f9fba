//! Queries of `crm_resource`: the location, state and configuration of resources.

use hafen_api::ResourceState;
use hafen_cib::Cib;
use hafen_cib::xml::escaped_value;
use hafen_cib::xml::{Document, Element, NodeId};
use hafen_operations::resource_element;
use hafen_pacemaker_formats::QueryOutput;
use hafen_scheduler::ResourceStatus;

use super::super::options::ParsedArgs;
use super::super::output::{CrmExit, Failed, Printed};
use super::super::source::Source;
use super::ResourceSelection;

pub(super) fn list(wanted: &ResourceSelection, cib: &Cib) -> Printed {
    let query = wanted.query(cib);
    let ids = query.primitives();
    let items: String =
        ids.iter().map(|id| format!("  <item name=\"resource\">{}</item>\n", escaped_value(id))).collect();
    let mut printed = Printed::default();
    let xml = format!("<list name=\"resource names\" count=\"{}\">\n{items}</list>", ids.len());
    printed.add(&ids.join("\n"), &xml);
    printed
}

/// Prints where a resource runs. DRBD's agents parse these lines, including the text after the host's name.
pub(crate) fn locate(
    wanted: &ResourceSelection,
    quiet: bool,
    is_xml: bool,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let (name, found) = (&wanted.name, wanted.resource()?);
    // For a bundle, each node is listed once: the hosts of its containers and connections, and the nodes inside.
    let active = match found.is_bundle {
        true => found.hosts.iter().rev().map(|host| (host.as_str(), false)).collect(),
        false => wanted.active(),
    };
    let (mut text, mut xml) = (String::new(), String::new());
    for (host, promoted) in &active {
        let mark = if *promoted { " Promoted" } else { "" };
        text += &match quiet {
            true => format!("{host}\n"),
            false => format!("resource {name} is running on: {host}{mark}\n"),
        };
        let state = if *promoted { " state=\"promoted\"" } else { "" };
        xml += &format!("    <node{state}>{}</node>\n", escaped_value(host));
    }
    let resource = escaped_value(name);
    if active.is_empty() {
        if !(quiet || is_xml) {
            eprintln!("resource {name} is NOT running");
            if let Some(why) = unseen(wanted, source) {
                eprintln!("note: {why}");
            }
        }
        return Ok(Printed { text, xml: format!("  <nodes resource=\"{resource}\"/>\n") });
    }
    Ok(Printed { text, xml: format!("  <nodes resource=\"{resource}\">\n{xml}  </nodes>\n") })
}

/// Explains where else the resource may run, if this host has no quorum and does not see all hosts.
fn unseen(wanted: &ResourceSelection, source: &mut Source) -> Option<String> {
    let reports = source.daemon()?.status().ok()?.resources;
    let report = reports.into_iter().find(|report| report.id == wanted.name)?;
    (report.state == ResourceState::Unknown).then_some(report.reason)
}

/// Prints a resource's state and its XML. With `expanded`, its template is merged in.
pub(super) fn xml(wanted: &ResourceSelection, cib: &Cib, expanded: bool) -> Result<Printed, Failed> {
    let resource = wanted.resource()?;
    let state = wanted.query(cib).state(&resource.id);
    let element = configured(cib, resource, expanded);
    let text = format!("{}Resource XML:\n{element}", state.text);
    let xml = state.xml + &format!("<xml><![CDATA[{element}]]></xml>\n");
    Ok(Printed { text, xml: format!("  <resource_config>\n{}  </resource_config>\n", indented(&xml, 4)) })
}

/// Indents XML by `width`. The text inside `<xml>` keeps its indentation.
fn indented(xml: &str, width: usize) -> String {
    let (elements, text) = xml.find("<xml>").map_or((xml, ""), |at| xml.split_at(at));
    let blank = " ".repeat(width);
    let elements: String = elements.lines().map(|line| format!("{blank}{line}\n")).collect();
    if text.is_empty() { elements } else { format!("{elements}{blank}{text}") }
}

fn configured(cib: &Cib, resource: &ResourceStatus, expanded: bool) -> String {
    let Some(element) = resource_element(cib, &resource.name) else { return String::new() };
    let template = element.attribute("template").filter(|_| expanded);
    let template = template.and_then(|template| resource_element(cib, template));
    let mut document = Document::new("resources");
    let root = document.root().node();
    let node = document.append_copy(root, element);
    if let Some(template) = template {
        add_template(&mut document, node, template);
    }
    // A clone instance gets its number in the attribute `clone`.
    if let Some((_, number)) = resource.id.rsplit_once(':').filter(|_| resource.id != resource.name) {
        let is_part = |part: &Element<'_>| matches!(part.name(), "primitive" | "group");
        let parts: Vec<NodeId> =
            document.element(node).descendants().filter(is_part).map(|part| part.node()).collect();
        for part in std::iter::once(node).chain(parts) {
            document.set_attribute(part, "clone", number);
        }
    }
    document.element(node).to_xml() + "\n"
}

/// Merges a template into a resource: the agent, the attribute sets, and the operations that the resource does not override.
fn add_template(document: &mut Document, node: NodeId, template: Element<'_>) {
    document.remove_attribute(node, "template");
    let old: Vec<(String, String)> = document.element(node).attributes().map(pair).collect();
    for (name, _) in &old {
        document.remove_attribute(node, name);
    }
    let id = old.iter().find(|(name, _)| name == "id").map_or("", |(_, value)| value);
    for (name, value) in template.attributes() {
        document.set_attribute(node, name, if name == "id" { id } else { value });
    }
    for (name, value) in &old {
        document.set_attribute(node, name, value);
    }
    let own = document.element(node).child("operations").map(Element::node);
    let mut place = 0;
    for child in template.children() {
        match own.filter(|_| child.name() == "operations") {
            Some(own) => add_operations(document, own, child),
            None => {
                document.insert_copy(node, place, child);
                place += 1;
            }
        }
    }
}

fn pair((name, value): (&str, &str)) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

fn add_operations(document: &mut Document, own: NodeId, inherited: Element<'_>) {
    let key = |operation: Element<'_>| {
        let part = |name: &str| operation.attribute(name).unwrap_or_default().to_owned();
        (part("name"), part("role"))
    };
    let known: Vec<_> = document.element(own).children_named("op").map(key).collect();
    for operation in inherited.children_named("op").filter(|operation| !known.contains(&key(*operation))) {
        document.append_copy(own, operation);
    }
}

/// Converts a report to the tool's output.
fn printed(report: QueryOutput) -> Printed {
    Printed { text: report.text, xml: indented(&report.xml, 2) }
}

/// Lists all resources with their state.
pub(crate) fn resources(wanted: &ResourceSelection, cib: &Cib) -> Printed {
    printed(wanted.query(cib).resources())
}

/// Lists the operation history. It records the instances of an anonymous clone only under their common name.
pub(crate) fn operations(
    resource: Option<&str>,
    wanted: &ResourceSelection,
    cib: &Cib,
    all: bool,
) -> Printed {
    printed(wanted.query(cib).operations(resource, wanted.host.as_deref(), all))
}

pub(crate) fn constraints(
    wanted: &ResourceSelection,
    cib: &Cib,
    all: bool,
    is_forced: bool,
) -> Result<Printed, Failed> {
    let id = &wanted.resource()?.id;
    Ok(printed(wanted.query(cib).constraints(id, all, is_forced)))
}

pub(super) fn why(wanted: &ResourceSelection, cib: &Cib) -> Printed {
    let id = wanted.resource().ok().map(|resource| resource.id.as_str());
    printed(wanted.query(cib).why(id, wanted.host.as_deref()))
}

/// Parses `NAME=VALUE` arguments.
pub(super) fn pairs(words: &[String]) -> Result<Vec<(String, String)>, Failed> {
    let pair = |word: &String| match word.split_once('=').filter(|(name, _)| !name.is_empty()) {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => Err(Failed::usage(format!("Error parsing '{word}' as a name=value pair"))),
    };
    words.iter().map(pair).collect()
}

/// Prints the digests of a resource's parameters, with any overrides from the command line applied.
pub(super) fn digests(given: &ParsedArgs, wanted: &ResourceSelection, cib: &Cib) -> Result<Printed, Failed> {
    let node = wanted.host.as_deref().unwrap_or_default();
    let overrides = pairs(&given.words)?;
    let report = wanted.query(cib).digests(&wanted.resource()?.id, node, &overrides);
    let none = || Failed::new(CrmExit::Unimplemented, "Error performing operation: Unimplemented");
    report.map(printed).ok_or_else(none)
}
