//! Resolves and updates references between objects when statements are applied.

use std::collections::BTreeSet;

use hafen_cib::{Cib, Element, NodeId};

use crate::apply::{Adopted, Nodes};
use crate::diagnostic::{DIAGNOSTICS_MAXIMUM, Diagnostic};
use crate::statement::{Reference, ReferenceKind, Statement};

/// Elements that an `id-ref` may refer to.
const LISTS: [&str; 7] = [
    "instance_attributes",
    "meta_attributes",
    "utilization",
    "operations",
    "rule",
    "nvpair",
    "cluster_property_set",
];

/// Replaces each `id-ref` that names an object with the ID of that object's first list of the same kind.
pub(crate) fn resolve(cib: &mut Cib, statement: &Statement, nodes: &Nodes) {
    let Some(object) = nodes.existing(cib, statement) else { return };
    let mut changes: Vec<(NodeId, String)> = Vec::new();
    for element in object.descendants() {
        let Some(reference) = element.attribute("id-ref") else { continue };
        let Some(target) = cib.document().by_id(reference).filter(|target| target.name() != element.name())
        else {
            continue;
        };
        if let Some(id) = target.child(element.name()).and_then(Element::id) {
            changes.push((element.node(), id.to_string()));
        }
    }
    for (node, id) in changes {
        cib.document_mut().set_attribute(node, "id-ref", &id);
    }
}

/// Checks that all referenced lists and rules exist. Runs after all objects are created.
pub(crate) fn lists_exist(cib: &Cib, statements: &[Statement]) -> Result<(), Vec<Diagnostic>> {
    let document = cib.document();
    let references = statements.iter().flat_map(|statement| &statement.references);
    let missing = references
        .filter(|reference| reference.kind == ReferenceKind::List && document.by_id(&reference.id).is_none())
        .take(DIAGNOSTICS_MAXIMUM);
    let problem = |reference: &Reference| {
        let configuration =
            cib.configuration().into_iter().flat_map(|configuration| configuration.descendants());
        let lists = configuration.filter(|element| LISTS.contains(&element.name())).filter_map(Element::id);
        let message = format!("there is no list and no rule `{}`", reference.id);
        Diagnostic::new(reference.span, message).near(&reference.id, lists)
    };
    let problems: Vec<Diagnostic> = missing.map(problem).collect();
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}

/// Moves the constraints on a resource to the new clone, group or bundle that it was put into. Constraints that the text defines
/// are left as written, and so are those between members of one new parent, which would refer to itself.
pub(crate) fn follow_parents(cib: &mut Cib, adopted: &Adopted, statements: &[Statement]) {
    if adopted.is_empty() {
        return;
    }
    let given_ids: BTreeSet<&str> = statements.iter().filter_map(Statement::id).collect();
    let Some(constraints) = cib.constraints() else { return };
    let mut changes: Vec<(NodeId, &'static str, String)> = Vec::new();
    for constraint in
        constraints.children().filter(|constraint| !constraint.id().is_some_and(|id| given_ids.contains(id)))
    {
        let mut moved = Vec::new();
        for element in std::iter::once(constraint).chain(constraint.descendants()) {
            let names: &[&'static str] = if element.name() == "resource_ref" {
                &["id"]
            } else {
                &["rsc", "with-rsc", "first", "then"]
            };
            for name in names {
                let Some(value) = element.attribute(name) else { continue };
                if let Some(parent) = adopted.get(value) {
                    moved.push((element.node(), *name, parent.clone()));
                }
            }
        }
        let parents: BTreeSet<&String> = moved.iter().map(|(.., parent)| parent).collect();
        if parents.len() == moved.len() {
            changes.append(&mut moved);
        }
    }
    for (node, name, parent) in changes {
        cib.document_mut().set_attribute(node, name, &parent);
    }
}
