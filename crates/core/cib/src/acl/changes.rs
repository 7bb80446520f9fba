//! Checks a change of the CIB against a user's ACLs.

use std::collections::{BTreeMap, BTreeSet};

use super::{Permissions, Rights, User};
use crate::Cib;
use crate::views::Resource;
use crate::xml::Element;

/// The meta attribute with a VM's definition. It can name any disk or program of a host.
pub const DEFINITION: &str = "definition";
/// The name under which agents receive [`DEFINITION`]. A parameter of this name would override it.
const DEFINITION_FOR_AGENTS: &str = "CRM_meta_definition";

/// A change that the ACLs deny.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{user} may not {act} {place}")]
pub struct AclDenial {
    pub user: String,
    /// Such as `create`, `change`, `delete` or `reorder`.
    pub act: &'static str,
    /// The path of the element.
    pub place: String,
    /// The change in the user's terms, such as `change vm1`.
    what: String,
}

impl AclDenial {
    /// Returns the denial as a message without XML terms.
    #[must_use]
    pub fn summary(&self) -> String {
        format!("{} may not {}", self.user, self.what)
    }
}

/// Describes a change in terms of the object that contains the element.
fn described(act: &str, element: Element<'_>) -> String {
    let is_object = |one: &Element<'_>| {
        one.name() == "primitive" || one.parent().is_some_and(|above| above.id().is_none())
    };
    let object = std::iter::successors(Some(element), |one| one.parent())
        .filter(|one| one.name() != "op")
        .find(is_object);
    match object.and_then(|one| Some((one, one.name(), one.id()?))) {
        Some((one, "rsc_location", id)) if id.starts_with("cli-") => {
            format!("restart, move or ban {}", one.attribute("rsc").unwrap_or(id))
        }
        Some((one, "node" | "node_state", id)) => format!("change {}", one.attribute("uname").unwrap_or(id)),
        Some((_, "cluster_property_set", _)) => "change the options of the cluster".to_owned(),
        Some((_, "acl_role" | "acl_target" | "acl_group", _)) => "change roles".to_owned(),
        Some((one, _, id)) => format!("{} {id}", if one.node() == element.node() { act } else { "change" }),
        None => format!("{act} {}", element.name()),
    }
}

/// Attributes of `<cib>` that the comparison skips: those that the cluster maintains, and `admin_epoch`, which is checked
/// separately.
const COUNTED: [&str; 9] = [
    "admin_epoch",
    "epoch",
    "num_updates",
    "cib-last-written",
    "update-origin",
    "update-client",
    "update-user",
    "dc-uuid",
    "have-quorum",
];

/// Checks that a user may change `before` into `after`. The ACLs of `before` apply, so a change cannot authorize itself.
///
/// # Errors
///
/// Names the first element whose change is denied.
pub fn allowed(before: &Cib, after: &Cib, user: &User) -> Result<(), AclDenial> {
    let permissions = Permissions::of(before.document(), user);
    let check = Check {
        before: permissions.on(before.document()),
        after: permissions.on(after.document()),
        user: &user.name,
    };
    let changed = check.compare(before.root(), after.root())?;
    let (old, new) = (before.version(), after.version());
    // A version bump without other changes counts as a change of the whole CIB.
    let bumped = !changed && old != new;
    if (bumped || old.admin_epoch != new.admin_epoch) && !check.before.right(before.root()).write {
        return Err(check.denied("change", before.root()));
    }
    match new_definition(before, after) {
        Some(element) if !check.before.writes_resources(before) => {
            Err(check.denied("set a VM's definition in", element))
        }
        _ => Ok(()),
    }
}

/// Returns the elements that set a VM definition, directly or by `id-ref`, each with the value.
fn definitions<'a>(cib: &'a Cib) -> Vec<(Element<'a>, Option<&'a str>)> {
    let referred = |element: Element<'a>| element.attribute("id-ref").and_then(|id| cib.document().by_id(id));
    let mut found = Vec::new();
    for element in cib.configuration().into_iter().flat_map(Element::descendants) {
        let in_set = referred(element).into_iter().flat_map(Element::children);
        for pair in std::iter::once(element).chain(in_set).filter(|pair| pair.name() == "nvpair") {
            let source = referred(pair).unwrap_or(pair);
            let is_definition = |pair: Element<'_>| {
                matches!(pair.attribute("name"), Some(DEFINITION | DEFINITION_FOR_AGENTS))
            };
            if is_definition(pair) || is_definition(source) {
                found.push((element, source.attribute("value")));
            }
        }
    }
    found
}

/// Returns an element that sets a new or changed VM definition, or a resource that inherits a different one.
fn new_definition<'a>(before: &Cib, after: &'a Cib) -> Option<Element<'a>> {
    let given = definitions(after);
    if given.is_empty() {
        return None;
    }
    let known: BTreeSet<_> =
        definitions(before).into_iter().map(|(one, value)| (one.place(), value)).collect();
    let new = given.into_iter().find(|(one, value)| !known.contains(&(one.place(), *value)));
    let inherits = |one: &Resource<'_>| {
        let old = before.resource(one.id()).and_then(|old| old.meta(DEFINITION));
        one.meta(DEFINITION).is_some_and(|new| Some(new) != old)
    };
    new.map(|(one, _)| one).or_else(|| after.primitives().find(inherits).map(Resource::element))
}

struct Check<'a> {
    before: Rights,
    after: Rights,
    user: &'a str,
}

impl Check<'_> {
    fn denied(&self, act: &'static str, element: Element<'_>) -> AclDenial {
        AclDenial { user: self.user.to_owned(), act, place: element.place(), what: described(act, element) }
    }

    /// Checks the changes to an element and its descendants, and returns whether there are any. The parser bounds the recursion
    /// depth.
    fn compare(&self, old: Element<'_>, new: Element<'_>) -> Result<bool, AclDenial> {
        let mut changed = !same_content(old, new);
        let parent_writable = self.before.right(old).write && self.after.right(new).write;
        if changed && !parent_writable {
            return Err(self.denied("change", old));
        }
        let (olds, news) = (keyed(old), keyed(new));
        let kept: BTreeSet<&Key<'_>> = news.iter().map(|(key, _)| key).collect();
        for (key, child) in &olds {
            if !kept.contains(key) {
                changed = true;
                if !self.before.right(*child).write {
                    return Err(self.denied("delete", *child));
                }
            }
        }
        let places: BTreeMap<&Key<'_>, usize> = olds.iter().map(|(key, _)| key).zip(0..).collect();
        let mut last = 0;
        for (key, child) in &news {
            let Some((at, was)) = places.get(key).and_then(|at| Some((*at, olds.get(*at)?.1))) else {
                changed = true;
                self.created(*child)?;
                continue;
            };
            if at < last && !parent_writable {
                return Err(self.denied("reorder", old));
            }
            changed |= at < last;
            last = last.max(at);
            changed |= self.compare(was, *child)?;
        }
        Ok(changed)
    }

    /// Checks a new subtree. Each element must be writable, or be scaffolding: an ancestor of a writable element that has only an
    /// ID.
    fn created(&self, element: Element<'_>) -> Result<(), AclDenial> {
        let mut scaffolding = BTreeSet::new();
        for new in std::iter::once(element).chain(element.descendants()) {
            if self.after.right(new).write {
                let above = std::iter::successors(new.parent(), |element| element.parent());
                scaffolding.extend(above.map(Element::node));
            }
        }
        for new in std::iter::once(element).chain(element.descendants()) {
            let bare = new.attributes().all(|(name, _)| name == "id")
                && new.text().trim().is_empty()
                && new.annotations().next().is_none();
            let is_scaffolding = bare && scaffolding.contains(&new.node());
            if !self.after.right(new).write && !is_scaffolding {
                return Err(self.denied("create", new));
            }
        }
        Ok(())
    }
}

/// Identifies a child among its siblings: name, ID, and position among the siblings with the same name and ID.
type Key<'a> = (&'a str, Option<&'a str>, usize);

fn keyed(element: Element<'_>) -> Vec<(Key<'_>, Element<'_>)> {
    let mut seen: BTreeMap<(&str, Option<&str>), usize> = BTreeMap::new();
    let mut keyed = Vec::new();
    for child in element.children() {
        let count = seen.entry((child.name(), child.id())).or_default();
        *count += 1;
        keyed.push(((child.name(), child.id(), *count), child));
    }
    keyed
}

/// Whether two elements have the same attributes, text and comments, whatever the order of the attributes.
fn same_content(old: Element<'_>, new: Element<'_>) -> bool {
    let is_root = old.parent().is_none();
    let attributes = |element: Element<'_>| -> BTreeMap<String, String> {
        let kept = element.attributes().filter(|(name, _)| !is_root || !COUNTED.contains(name));
        kept.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    };
    attributes(old) == attributes(new)
        && old.text().trim() == new.text().trim()
        && old.annotations().eq(new.annotations())
}
