//! Converts a CIB to crm text.

mod compare;
mod difference;
mod filter;
mod json;
mod lists;
mod objects;

use std::collections::BTreeSet;

use hafen_cib::{Cib, Document, Element, NodeId};

pub use difference::{Changes, changes, difference};
pub use filter::{Filter, FilterError, is_pattern, matches};
pub use json::show_json;

use crate::check::word_of;
use crate::comments;
use crate::grammar::WORDS;

/// An object of the crm language. All fencing levels together are one object.
#[derive(Clone)]
pub struct Object<'c> {
    /// The keyword of its statement.
    pub word: &'static str,
    /// The ID, or the `uname` of a node.
    pub id: String,
    elements: Vec<Element<'c>>,
}

/// Facts about the whole CIB that affect an object's text.
struct Context {
    /// Names of the configured nodes.
    nodes: Vec<String>,
    /// IDs that an `id-ref` refers to.
    referenced: BTreeSet<String>,
    /// Whether the schema has a separate element for each kind of ACL permission.
    old_rights: bool,
}

/// The objects of a configuration, in the order in which they are shown.
#[must_use]
pub fn objects(cib: &Cib) -> Vec<Object<'_>> {
    let mut found: Vec<Object<'_>> = Vec::new();
    let Some(configuration) = cib.configuration() else { return found };
    let mut levels = Vec::new();
    for section in configuration.children() {
        for element in section.children() {
            match word(element, section.name()) {
                Some("fencing_topology") => levels.push(element),
                Some(word) => found.extend(with_members(element, word)),
                None => {}
            }
        }
    }
    if !levels.is_empty() {
        found.push(Object { word: "fencing_topology", id: "fencing_topology".to_string(), elements: levels });
    }
    // These kinds share a rank, so they are sorted together by ID.
    let rank = |object: &Object<'_>| {
        let word = match object.word {
            "location" | "order" => "colocation",
            "rsc_ticket" => "fencing_topology",
            "acl_group" => "acl_target",
            word => word,
        };
        WORDS.iter().position(|known| known.word == word)
    };
    // Option sets keep their order, because the first set that has an option wins.
    let sorted = |object: &Object<'_>| match object.word {
        "property" | "rsc_defaults" | "op_defaults" => String::new(),
        "fencing_topology" => object.id.clone(),
        // Nodes are sorted by their IDs, which may be numbers, and not by name.
        _ => object.elements.first().and_then(|element| element.id()).unwrap_or("").to_string(),
    };
    found.sort_by_key(|object| (rank(object), sorted(object)));
    found
}

/// Returns the statement keyword for an element of a section.
fn word(element: Element<'_>, section: &str) -> Option<&'static str> {
    let tag = match (element.name(), section) {
        ("meta_attributes", "rsc_defaults" | "op_defaults") => section,
        (tag, section) if crate::apply::section_of(tag) == Some(section) => word_of(tag),
        _ => return None,
    };
    WORDS.iter().map(|word| word.word).find(|word| *word == tag)
}

/// Returns an object, followed by each resource inside it as a separate object.
fn with_members<'c>(element: Element<'c>, word: &'static str) -> Vec<Object<'c>> {
    let id = if word == "node" { element.attribute("uname") } else { element.id() };
    let mut found = vec![Object { word, id: id.unwrap_or("").to_string(), elements: vec![element] }];
    let mut open = vec![element];
    while let Some(holder) = open.pop() {
        for member in holder.children().filter(|child| crate::apply::is_resource(*child)) {
            if let Some(word) = self::word(member, "resources") {
                found.push(Object {
                    word,
                    id: member.id().unwrap_or("").to_string(),
                    elements: vec![member],
                });
                open.push(member);
            }
        }
    }
    found
}

/// Returns the objects that match the filter, as text that reproduces them.
///
/// Each statement is verified by parsing it again. An object that the language cannot express is shown as `xml`.
#[must_use]
pub fn show(cib: &Cib, filter: &Filter) -> String {
    let context = Context::of(cib);
    let chosen = filter.over(cib);
    let mut text = String::new();
    for object in objects(cib).iter().filter(|object| chosen.lets(object)) {
        for comment in object.comments() {
            text += &comment;
            text.push('\n');
        }
        text += &object.text(&context, filter);
        text.push('\n');
    }
    text
}

/// Returns the text of one object. It is empty if the object does not exist, or has no statement in the language.
#[must_use]
pub fn show_object(cib: &Cib, id: &str) -> String {
    Filter::parse([id]).map(|filter| show(cib, &filter)).unwrap_or_default()
}

/// Like [`show`], but returns XML: a CIB with only these objects and no status.
#[must_use]
pub fn show_xml(cib: &Cib, filter: &Filter) -> String {
    let mut shown = Document::new("cib");
    let root = shown.root().node();
    for (name, value) in cib.root().attributes() {
        shown.set_attribute(root, name, value);
    }
    let configuration = shown.append_element(root, "configuration");
    for section in ALWAYS {
        shown.append_element(configuration, section);
    }
    let chosen = filter.over(cib);
    let objects = objects(cib);
    let objects: Vec<&Object<'_>> = objects.iter().filter(|object| chosen.lets(object)).collect();
    let is_shown = |element: Element<'_>| {
        objects.iter().flat_map(|object| &object.elements).any(|one| one.node() == element.node())
    };
    for object in &objects {
        for element in &object.elements {
            // A member is already included in its group or clone if that is shown. Otherwise it is shown alone.
            let mut containers = std::iter::successors(element.parent(), |parent| parent.parent());
            if containers.any(is_shown) {
                continue;
            }
            let section = match element.parent().map_or("", Element::name) {
                "group" | "clone" | "master" | "bundle" => "resources",
                section => section,
            };
            let place = shown.element(configuration).child(section).map(Element::node);
            let place = place.unwrap_or_else(|| shown.append_element(configuration, section));
            shown.append_copy(place, *element);
        }
        if let ("fencing_topology", Some(place)) =
            (object.word, shown.element(configuration).child("fencing-topology").map(Element::node))
        {
            comments::put(&mut shown, place, &object.comments());
        }
    }
    obscure(&mut shown, root, filter);
    format!("<?xml version=\"1.0\" ?>\n{}\n", shown.root().to_xml().trim_end())
}

/// Sections that a configuration always has.
const ALWAYS: [&str; 4] = ["crm_config", "nodes", "resources", "constraints"];

impl Context {
    fn of(cib: &Cib) -> Context {
        let descendants =
            cib.configuration().into_iter().flat_map(|configuration| configuration.descendants());
        Context {
            nodes: cib.configured_nodes().map(|node| node.uname().to_string()).collect(),
            referenced: descendants
                .filter_map(|element| element.attribute("id-ref"))
                .map(str::to_string)
                .collect(),
            old_rights: crate::apply::has_old_rights(cib),
        }
    }
}

impl<'c> Object<'c> {
    #[must_use]
    pub fn elements(&self) -> &[Element<'c>] {
        &self.elements
    }

    /// Returns the comments that precede the object's statement.
    pub(crate) fn comments(&self) -> Vec<String> {
        let element = self.elements.first().copied();
        let holder = element.map(|element| match self.word {
            // All levels form one object, whose comments are stored in the section.
            "fencing_topology" => element.parent().unwrap_or(element),
            _ => element,
        });
        holder.map(comments::of).unwrap_or_default()
    }

    fn text(&self, context: &Context, filter: &Filter) -> String {
        let plain = objects::text(self, context, &Filter::default());
        if !compare::makes_the_same(&plain, self, context) {
            return self.xml(filter);
        }
        if filter.hides_values() { objects::text(self, context, filter) } else { plain }
    }

    /// Formats the object as `xml` statements, which include its members.
    fn xml(&self, filter: &Filter) -> String {
        let lines: Vec<String> = self.elements.iter().map(|element| obscured_xml(*element, filter)).collect();
        let statement = |xml: &String| {
            let xml = xml.trim_end().replace('\n', " \\\n");
            match self.word {
                section @ ("rsc_defaults" | "op_defaults") => {
                    format!("xml <{section}> \\\n{xml} \\\n</{section}>")
                }
                _ => format!("xml {xml}"),
            }
        };
        let statements: Vec<String> = lines.iter().map(statement).collect();
        statements.join("\n")
    }
}

/// Returns an element as XML, with the filter's hidden values masked.
fn obscured_xml(element: Element<'_>, filter: &Filter) -> String {
    if !filter.hides_values() {
        return element.to_xml();
    }
    let mut holder = Document::new("holder");
    let root = holder.root().node();
    let copy = holder.append_copy(root, element);
    obscure(&mut holder, copy, filter);
    holder.element(copy).to_xml()
}

/// Masks the values that the filter hides.
fn obscure(document: &mut Document, top: NodeId, filter: &Filter) {
    let is_hidden = |pair: &Element<'_>| {
        pair.name() == "nvpair" && pair.attribute("name").is_some_and(|name| filter.hides(name))
    };
    let hidden: Vec<NodeId> =
        document.element(top).descendants().filter(is_hidden).map(Element::node).collect();
    for pair in hidden {
        document.set_attribute(pair, "value", filter::HIDDEN);
    }
}
