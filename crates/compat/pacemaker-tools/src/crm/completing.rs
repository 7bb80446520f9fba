//! Defaults that the shell adds to typed statements, as crmsh does. Statements loaded from a file stay as written.

use std::collections::BTreeSet;

use hafen_agent_runner::{AgentName, Agents};
use hafen_cib::{Cib, Element, NodeId};
use hafen_crm_language::Statement;
use hafen_validation::primitives::agent_of;

use crate::output;

/// Operation attributes that are durations. A bare number means seconds.
const TIMES: [&str; 2] = ["interval", "timeout"];

/// The ids of statements whose objects do not exist yet.
pub(super) fn new_objects(cib: &Cib, statements: &[Statement]) -> BTreeSet<String> {
    let ids = statements.iter().filter_map(Statement::id);
    ids.filter(|id| cib.document().by_id(id).is_none()).map(str::to_owned).collect()
}

/// Adds the defaults to new objects, which must be in `cib` already.
pub(super) fn complete(cib: &mut Cib, new: &BTreeSet<String>) {
    for id in new {
        match cib.document().by_id(id).map(Element::name) {
            Some("clone" | "master") => complete_clone(cib, id),
            Some("primitive" | "template") => complete_times(cib, id),
            _ => {}
        }
    }
}

/// Sets `interleave` on a clone of a primitive, and `promotable` if its agent has roles, unless the statement sets them.
///
/// Without `interleave`, the clone's dependents restart everywhere when a host joins. Without `promotable`, no instance is
/// promoted.
fn complete_clone(cib: &mut Cib, id: &str) {
    let Some(clone) = cib.document().by_id(id) else { return };
    let Some(member) = clone.child("primitive").and_then(|member| member.id()) else { return };
    let is_set = |name: &str| {
        let own = clone.children_named("meta_attributes");
        let own = own.filter_map(|set| match set.attribute("id-ref") {
            Some(id) => cib.document().by_id(id),
            None => Some(set),
        });
        own.flat_map(Element::descendants).any(|pair| pair.attribute("name") == Some(name))
    };
    let missing = [
        ("promotable", !is_set("promotable") && clone.name() == "clone" && has_roles(cib, member)),
        ("interleave", !is_set("interleave")),
    ];
    let holder = clone.node();
    let set = format!("{id}-meta_attributes");
    for (name, _) in missing.iter().filter(|(_, is_missing)| *is_missing) {
        cib.set_pair(holder, "meta_attributes", &set, name, "true");
    }
}

/// Whether the agent of a primitive can be promoted and demoted.
fn has_roles(cib: &Cib, id: &str) -> bool {
    let agent = agent_of(cib, id).ok().and_then(|name| name.parse::<AgentName>().ok());
    let Some(agent) = agent else { return false };
    let metadata = output::waited(Agents::default().describe(&agent)).ok().and_then(Result::ok);
    metadata.is_some_and(|metadata| ["promote", "demote"].iter().all(|name| metadata.action(name).is_some()))
}

/// Appends the unit `s` to bare operation durations, and updates the IDs derived from the interval.
fn complete_times(cib: &mut Cib, id: &str) {
    let Some(resource) = cib.document().by_id(id) else { return };
    let operations = resource.children_named("operations").flat_map(|all| all.children_named("op"));
    let mut changes: Vec<(NodeId, &str, String)> = Vec::new();
    for operation in operations {
        for name in TIMES {
            let value = operation.attribute(name).unwrap_or_default();
            if value.is_empty() || !value.bytes().all(|digit| digit.is_ascii_digit()) {
                continue;
            }
            changes.push((operation.node(), name, format!("{value}s")));
            if name == "interval" {
                let made_of = format!("-{}-{value}", operation.attribute("name").unwrap_or_default());
                for part in std::iter::once(operation).chain(operation.descendants()) {
                    let (before, after) =
                        part.id().and_then(|id| id.split_once(&made_of)).unwrap_or(("", "."));
                    if after.is_empty() || after.starts_with('-') {
                        changes.push((part.node(), "id", format!("{before}{made_of}s{after}")));
                    }
                }
            }
        }
    }
    for (node, name, value) in changes {
        if name != "id" || cib.document().by_id(&value).is_none() {
            cib.document_mut().set_attribute(node, name, &value);
        }
    }
}
