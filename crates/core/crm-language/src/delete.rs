//! Deletes objects, and the objects that cannot exist without them.

use hafen_cib::{Cib, Document, Element, NodeId};

use crate::apply::section_of;
use crate::change::{ChangeError, NAMING, devices, object};

/// Elements that are deleted once they have no child with one of these names.
const EMPTY_WITHOUT: [(&str, &[&str]); 7] = [
    ("group", &["primitive"]),
    ("clone", &["primitive", "group"]),
    ("master", &["primitive", "group"]),
    ("resource_set", &["resource_ref"]),
    ("tag", &["obj_ref"]),
    ("fencing-topology", &["fencing-level"]),
    ("acl_role", &["acl_permission"]),
];
const CONSTRAINTS: [&str; 4] = ["rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket"];

/// Side effects of a deletion on other objects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeleteEffects {
    /// Objects that were also deleted, because they cannot exist without the deleted ones.
    pub gone: Vec<String>,
    /// Constraints that moved from a group or clone to its first member, as (constraint, member).
    pub moved: Vec<(String, String)>,
}

/// Deletes objects, the constraints on them, and groups and clones that become empty. The members of a deleted group or clone
/// stay, and its constraints move to its first member.
///
/// # Errors
///
/// An object does not exist, or it is a template or ACL role that is in use. The CIB is then unchanged.
pub fn delete(cib: &mut Cib, ids: &[String]) -> Result<DeleteEffects, ChangeError> {
    let mut changed = cib.clone();
    let mut going: Vec<(String, NodeId)> = Vec::new();
    for id in ids {
        let found = object(&changed, id)?;
        if let "template" | "acl_role" = found.name() {
            let by = users(&changed, id, ids);
            if !by.is_empty() {
                return Err(ChangeError::Used { id: id.clone(), by });
            }
        }
        // A clone cannot hold the group's members directly, so it is deleted with the group.
        let clone = found.parent().filter(|parent| found.name() == "group" && is_clone(*parent));
        going.extend(clone.and_then(|clone| Some((clone.id()?.to_string(), clone.node()))));
        going.push((id.clone(), found.node()));
    }
    // Delete from the outside in, whatever the order of the arguments.
    going.sort_by_key(|(_, node)| match changed.document().element(*node) {
        element if is_clone(element) => 0,
        element if element.name() == "group" => 1,
        _ => 2,
    });
    let mut done = DeleteEffects::default();
    for (id, node) in going {
        if is_there(&changed, node) {
            pass_on(&mut changed, &id, node, &mut done.moved);
            forget(&mut changed, &id, node, &mut done.gone);
            done.gone.push(id);
        }
    }
    done.gone.retain(|id| !ids.contains(id));
    done.moved.retain(|(id, member)| !ids.contains(member) && changed.document().by_id(id).is_some());
    *cib = changed;
    Ok(done)
}

fn is_clone(element: Element<'_>) -> bool {
    matches!(element.name(), "clone" | "master")
}

/// Moves the constraints on a group or clone to its first member. A constraint that already names this member is not moved, since
/// it would bind the member to itself. Its reference is deleted with the object.
fn pass_on(cib: &mut Cib, id: &str, node: NodeId, moved: &mut Vec<(String, String)>) {
    let holder = cib.document().element(node);
    if !is_clone(holder) && holder.name() != "group" {
        return;
    }
    let is_member = |child: &Element<'_>| matches!(child.name(), "primitive" | "group");
    let Some(heir) = holder.children().find(is_member).and_then(|member| member.id()).map(str::to_string)
    else {
        return;
    };
    let mut changes: Vec<(NodeId, &'static str)> = Vec::new();
    for constraint in cib.constraints().into_iter().flat_map(Element::children) {
        let names = |element: Element<'_>, wanted: &str| {
            let mut attributes = NAMING.iter().filter(|(tag, _)| element.name() == *tag);
            attributes.any(|(_, attribute)| element.attribute(attribute) == Some(wanted))
        };
        let mut parts = std::iter::once(constraint).chain(constraint.descendants());
        if parts.any(|part| names(part, &heir)) {
            continue;
        }
        let before = changes.len();
        for part in std::iter::once(constraint).chain(constraint.descendants()) {
            let attributes = NAMING.iter().filter(|(tag, _)| part.name() == *tag);
            let meant = attributes.filter(|(_, attribute)| part.attribute(attribute) == Some(id));
            changes.extend(meant.map(|(_, attribute)| (part.node(), *attribute)));
        }
        if changes.len() > before {
            moved.retain(|(known, _)| constraint.id() != Some(known));
            moved.extend(constraint.id().map(|constraint| (constraint.to_string(), heir.clone())));
        }
    }
    for (part, attribute) in changes {
        cib.document_mut().set_attribute(part, attribute, &heir);
    }
}

/// Whether an element is still attached to the document.
fn is_there(cib: &Cib, node: NodeId) -> bool {
    cib.root().descendants().any(|element| element.node() == node)
}

/// Returns the objects that use a template or ACL role, except those in `going`.
fn users(cib: &Cib, id: &str, going: &[String]) -> Vec<String> {
    let uses = |element: &Element<'_>| {
        element.attribute("template") == Some(id) || element.name() == "role" && element.id() == Some(id)
    };
    let owner = |element: Element<'_>| match element.name() {
        "role" => element.parent().and_then(Element::id).map(str::to_string),
        _ => element.id().map(str::to_string),
    };
    let found = cib.root().descendants().filter(uses).filter_map(owner);
    found.filter(|user| !going.contains(user)).collect()
}

fn forget(cib: &mut Cib, id: &str, node: NodeId, gone: &mut Vec<String>) {
    let inner: Vec<(String, NodeId)> = cib
        .document()
        .element(node)
        .descendants()
        .filter(|inner| inner.node() != node && section_of(inner.name()) == Some("resources"))
        .filter_map(|inner| Some((inner.id()?.to_string(), inner.node())))
        .collect();
    // The members of a group or clone stay, at its position.
    let holds = matches!(cib.document().element(node).name(), "group" | "clone" | "master");
    if holds {
        let document = cib.document_mut();
        let (parent, mut position) = place(document, node);
        for (_, member) in inner
            .iter()
            .filter(|(_, member)| {
                document.element(*member).parent().is_some_and(|parent| parent.node() == node)
            })
            .cloned()
            .collect::<Vec<_>>()
        {
            document.move_to(member, parent, position);
            position += 1;
        }
    }
    let parent = cib.document().element(node).parent().map(Element::node);
    cib.document_mut().remove(node);
    prune(cib, parent, gone);
    let mut names = vec![id.to_string()];
    if !holds {
        names.extend(inner.into_iter().map(|(id, _)| id));
    }
    for name in names {
        while let Some(user) = user_of(cib, &name) {
            drop_user(cib, user, &name, gone);
        }
    }
}

fn place(document: &Document, node: NodeId) -> (NodeId, usize) {
    let element = document.element(node);
    (element.parent().map_or(node, Element::node), element.position())
}

/// Finds an element that refers to the object `id`.
fn user_of(cib: &Cib, id: &str) -> Option<NodeId> {
    let names = |element: &Element<'_>| {
        NAMING
            .iter()
            .any(|(tag, attribute)| element.name() == *tag && element.attribute(attribute) == Some(id))
            || devices(*element).is_some_and(|mut devices| devices.any(|device| device == id))
    };
    cib.configuration()?.descendants().find(names).map(Element::node)
}

fn drop_user(cib: &mut Cib, user: NodeId, id: &str, gone: &mut Vec<String>) {
    let element = cib.document().element(user);
    let left =
        devices(element).map(|devices| devices.filter(|device| *device != id).collect::<Vec<_>>().join(","));
    if let Some(left) = left.filter(|left| !left.is_empty()) {
        return cib.document_mut().set_attribute(user, "devices", &left);
    }
    if section_of(element.name()).is_some() {
        gone.extend(element.id().map(str::to_string));
    }
    let parent = element.parent().map(Element::node);
    cib.document_mut().remove(user);
    prune(cib, parent, gone);
}

/// Removes the element `at` and its ancestors for as long as they are empty.
fn prune(cib: &mut Cib, mut at: Option<NodeId>, gone: &mut Vec<String>) {
    while let Some(node) = at {
        let element = cib.document().element(node);
        let has = |names: &[&str]| element.children().any(|child| names.contains(&child.name()));
        let is_empty = match EMPTY_WITHOUT.iter().find(|(tag, _)| element.name() == *tag) {
            Some((_, needed)) => !has(needed),
            None => {
                CONSTRAINTS.contains(&element.name())
                    && element.attribute("rsc").is_none()
                    && element.attribute("first").is_none()
                    && element.attribute("rsc-pattern").is_none()
                    && !has(&["resource_set"])
            }
        };
        if !is_empty {
            return;
        }
        if section_of(element.name()).is_some() && element.name() != "fencing-topology" {
            gone.extend(element.id().map(str::to_string));
        }
        at = element.parent().map(Element::node);
        let id = element.id().map(str::to_string);
        cib.document_mut().remove(node);
        // Also remove the references to it.
        for id in id.into_iter() {
            while let Some(user) = user_of(cib, &id) {
                drop_user(cib, user, &id, gone);
            }
        }
    }
}
