//! Applies the statements that change existing elements: options, monitors and fencing levels.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Cib, Element, NodeId};

use crate::apply::replace;
use crate::comments;
use crate::diagnostic::Diagnostic;
use crate::draft::{Builder, Draft, Id};
use crate::statement::Statement;

/// Returns the section for a statement keyword, and the ID of the set to use if the text names none.
fn default_set(word: &str) -> (&'static str, &'static str) {
    match word {
        "property" => ("crm_config", "cib-bootstrap-options"),
        "rsc_defaults" => ("rsc_defaults", "rsc-options"),
        _ => ("op_defaults", "op-options"),
    }
}

/// Finds the existing set that a statement changes.
fn target(cib: &Cib, statement: &Statement) -> Option<NodeId> {
    let (section, default) = default_set(statement.word.word);
    let id = statement.id().unwrap_or(default);
    let section = cib.section(section)?;
    let sets = || section.children().filter(|set| set.name() == statement.draft.name);
    // Without a set ID, use the set with the default ID, or else the first set.
    let first = || sets().next().filter(|_| statement.name.is_none());
    sets().find(|set| set.id() == Some(id)).or_else(first).map(Element::node)
}

/// Sets the statement's options. Other options stay.
pub(crate) fn set(cib: &mut Cib, statement: &Statement) {
    let (section, default) = default_set(statement.word.word);
    let id = statement.id().unwrap_or(default);
    let found = target(cib, statement);
    let section = cib.section_or_new(section);
    let document = cib.document_mut();
    let Some(node) = found else {
        let mut draft = Draft { comments: Vec::new(), ..statement.draft.clone() };
        draft.id = Id::Given(id.to_string());
        draft.build(&mut Builder::new(document), section, "");
        return;
    };
    for (name, value) in &statement.draft.attributes {
        document.set_attribute(node, name, value);
    }
    let rules: Vec<&Draft> = statement.draft.children.iter().filter(|child| child.name == "rule").collect();
    if !rules.is_empty() {
        let old: Vec<NodeId> = document.element(node).children_named("rule").map(Element::node).collect();
        for rule in old {
            document.remove(rule);
        }
        for (position, rule) in rules.into_iter().enumerate() {
            let place = document.insert_element(node, position, "rule");
            rule.fill(&mut Builder::new(document), place, id);
        }
    }
    for pair in statement.draft.children.iter().filter(|child| child.name == "nvpair") {
        let name = pair.get("name");
        let old = document
            .element(node)
            .children_named("nvpair")
            .find(|old| name.is_some() && old.attribute("name") == name);
        match (old.map(Element::node), pair.get("value")) {
            (Some(old), Some(value)) => document.set_attribute(old, "value", value),
            _ => drop(pair.build(&mut Builder::new(document), node, id)),
        }
    }
}

/// Turns typed options that another set already stores into changes of that set. A second copy would have no effect, and
/// `crm_attribute` would refuse the name. Sets with a rule or a score, and sets that the statements name, are meant to differ.
pub fn to_stored_options(cib: &Cib, statements: Vec<Statement>) -> Vec<Statement> {
    let named = targets(cib, &statements);
    let has = |set: Element<'_>, name: &str| {
        set.children_named("nvpair").any(|pair| pair.attribute("name") == Some(name))
    };
    let mut all = Vec::new();
    for mut statement in statements {
        let own = is_set(&&statement)
            .then(|| target(cib, &statement))
            .flatten()
            .map(|node| cib.document().element(node));
        let draft = &statement.draft;
        let is_plain =
            draft.get("score").is_none() && draft.children.iter().all(|child| child.name == "nvpair");
        if !is_set(&&statement) || !is_plain || own.is_some_and(|set| !always_counts(set)) {
            all.push(statement);
            continue;
        }
        let sets = cib.section(default_set(statement.word.word).0).into_iter().flat_map(Element::children);
        let others: Vec<_> = sets.filter(|set| always_counts(*set) && !named.contains(&set.node())).collect();
        let (pairs, count) = (std::mem::take(&mut statement.draft.children), all.len());
        let mut rest = Vec::new();
        for pair in &pairs {
            let name = pair.get("name").filter(|name| !own.is_some_and(|set| has(set, name)));
            match name.and_then(|name| others.iter().find(|set| has(**set, name))?.id()) {
                Some(id) => {
                    let draft = Draft {
                        children: vec![pair.clone()],
                        ..Draft::new(&statement.draft.name, Id::Given(id.to_owned()), pair.span)
                    };
                    all.push(Statement {
                        name: Some((id.to_owned(), pair.span)),
                        draft,
                        references: Vec::new(),
                        ..statement
                    });
                }
                None => rest.push(pair.clone()),
            }
        }
        if !rest.is_empty() || all.len() == count {
            statement.draft.children = rest;
            all.push(statement);
        }
    }
    all
}

fn always_counts(set: Element<'_>) -> bool {
    set.attribute("score").is_none() && set.child("rule").is_none()
}

/// Returns the existing sets that the statements change.
pub(crate) fn targets(cib: &Cib, statements: &[Statement]) -> BTreeSet<NodeId> {
    statements.iter().filter(is_set).filter_map(|statement| target(cib, statement)).collect()
}

/// Whether a statement sets options.
fn is_set(statement: &&Statement) -> bool {
    matches!(statement.word.word, "property" | "rsc_defaults" | "op_defaults")
}

/// Gives each set the comments of its statements. With `remove_omitted`, also removes the entries that the statements omit.
pub(crate) fn finish(cib: &mut Cib, statements: &[Statement], remove_omitted: bool) {
    let mut sets: BTreeMap<NodeId, Vec<&Statement>> = BTreeMap::new();
    for statement in statements.iter().filter(is_set) {
        if let Some(node) = target(cib, statement) {
            sets.entry(node).or_default().push(statement);
        }
    }
    let document = cib.document_mut();
    for (node, about) in sets {
        let comments: Vec<String> =
            about.iter().flat_map(|statement| statement.draft.comments.iter().cloned()).collect();
        if remove_omitted {
            let given = || about.iter().flat_map(|statement| &statement.draft.children);
            let is_given = |child: &Element<'_>| match child.attribute("name") {
                Some(name) => given().any(|draft| draft.get("name") == Some(name)),
                None => given().any(|draft| draft.name == child.name()),
            };
            let gone: Vec<NodeId> = document
                .element(node)
                .children()
                .filter(|child| !is_given(child))
                .map(Element::node)
                .collect();
            gone.into_iter().for_each(|child| document.remove(child));
        }
        if remove_omitted || !comments.is_empty() {
            comments::put(document, node, &comments);
        }
    }
}

/// Applies sets that are written as XML. Each replaces the set with the same ID.
pub(crate) fn raw_sets(cib: &mut Cib, draft: &Draft) {
    let section = cib.section_or_new(&draft.name);
    let document = cib.document_mut();
    for set in &draft.children {
        let old = document.element(section).children().find(|old| old.id() == set.given_id());
        let old = old.map(Element::node);
        let node = replace(document, old, section, set);
        comments::put(document, node, &draft.comments);
    }
}

/// Adds a monitor to a primitive or a template.
pub(crate) fn monitor(cib: &mut Cib, statement: &Statement) -> Result<(), Diagnostic> {
    let wrong = |message: String| Err(Diagnostic::new(statement.draft.span, message));
    let Some(id) = statement.id() else { return Ok(()) };
    let owner = cib
        .document()
        .all_by_id(id)
        .into_iter()
        .find(|found| matches!(found.name(), "primitive" | "template"));
    let Some(owner) = owner else {
        return wrong(format!("`{id}` is not a primitive: only those have monitors"));
    };
    let interval = statement.draft.get("interval");
    let operations = owner.child("operations");
    let same =
        |op: Element<'_>| op.attribute("name") == Some("monitor") && op.attribute("interval") == interval;
    if operations.is_some_and(|set| set.children_named("op").any(same)) {
        return wrong(format!("`{id}` has a monitor with the interval {} already", interval.unwrap_or("")));
    }
    let (owner, operations) = (owner.node(), operations.map(Element::node));
    let document = cib.document_mut();
    let operations = operations.unwrap_or_else(|| document.append_element(owner, "operations"));
    let operation = Draft { comments: Vec::new(), ..statement.draft.clone() };
    operation.build(&mut Builder::new(document), operations, id);
    if !statement.draft.comments.is_empty() {
        let known = comments::of(document.element(owner));
        comments::put(document, owner, &[statement.draft.comments.as_slice(), &known].concat());
    }
    Ok(())
}

/// Replaces all fencing levels. An unchanged level keeps its ID.
pub(crate) fn fencing(cib: &mut Cib, draft: &Draft) {
    let nodes: Vec<String> = cib.configured_nodes().map(|node| node.uname().to_string()).collect();
    let section = cib.section_or_new("fencing-topology");
    let document = cib.document_mut();
    let old: Vec<NodeId> = document.element(section).children().map(Element::node).collect();
    // IDs of the old levels, keyed by their sorted attributes. Among duplicates, the first level's ID is kept.
    let mut kept: BTreeMap<Vec<(String, String)>, String> = BTreeMap::new();
    for node in old.iter().rev() {
        let element = document.element(*node);
        let pairs = element.attributes().filter(|(name, _)| *name != "id");
        let mut given: Vec<_> = pairs.map(|(name, value)| (name.to_string(), value.to_string())).collect();
        given.sort_unstable();
        kept.extend(element.id().map(|id| (given, id.to_string())));
    }
    let mut builder = Builder::new(document);
    for level in levels(draft, &nodes) {
        let mut given: Vec<(String, String)> = level.attributes.clone();
        given.sort_unstable();
        let id = kept.get(&given).cloned().unwrap_or_else(|| builder.free_id("", "fencing"));
        let node = Draft { id: Id::None, ..level }.build(&mut builder, section, "");
        builder.document.set_attribute(node, "id", &id);
    }
    for node in old {
        document.remove(node);
    }
    comments::put(document, section, &draft.comments);
}

/// Returns the fencing levels. A level without a target is copied for each node.
pub(crate) fn levels(draft: &Draft, nodes: &[String]) -> Vec<Draft> {
    let targeted = |level: &&Draft| level.attributes.iter().any(|(name, _)| name.starts_with("target"));
    let mut levels = Vec::new();
    for node in nodes {
        for level in draft.children.iter().filter(|level| !targeted(level)) {
            let mut level = level.clone();
            level.attributes.insert(0, ("target".to_string(), node.clone()));
            levels.push(level);
        }
    }
    levels.extend(draft.children.iter().filter(targeted).cloned());
    levels
}
