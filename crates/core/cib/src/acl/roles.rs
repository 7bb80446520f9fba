//! Predefined roles. Each is an ordinary `acl_role` with a reserved ID, so that the schema and Pacemaker's tools accept it.

use std::collections::BTreeMap;
use std::fmt;

use crate::upgrade::{DeclaredSchema, claim};
use crate::xml::{Element, NodeId};
use crate::{Cib, free_id};

const VIEWER: &str = "hafen-viewer";
const OPERATOR: &str = "hafen-operator";
const ADMINISTRATOR: &str = "hafen-administrator";
const OPERATOR_OF: &str = "hafen-operator-of-";

/// A role that a user or group can have.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessRole {
    /// Reads everything but secrets.
    Viewer,
    /// Also starts, stops, moves and cleans up all resources, uses their consoles, and puts hosts in standby.
    Operator,
    /// Starts, stops and moves one resource or the resources of a tag, and uses their consoles. Combined with [`AccessRole::Viewer`].
    OperatorOf(String),
    /// Has full access.
    Administrator,
    /// A user-defined role, by ID.
    Custom(String),
}

impl fmt::Display for AccessRole {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Viewer => formatter.write_str("viewer"),
            Self::Operator => formatter.write_str("operator"),
            Self::OperatorOf(id) => write!(formatter, "operator of {id}"),
            Self::Administrator => formatter.write_str("administrator"),
            Self::Custom(id) => write!(formatter, "custom role {id}"),
        }
    }
}

impl AccessRole {
    /// Returns the role that an `acl_role` defines. The operated object is stored as a reference, so the role follows a rename
    /// and is removed with the object.
    #[must_use]
    pub fn of(role: Element<'_>) -> Self {
        let reference = role.child("acl_permission").and_then(|one| one.attribute("reference"));
        match (role.id().unwrap_or_default(), reference) {
            (VIEWER, _) => Self::Viewer,
            (OPERATOR, _) => Self::Operator,
            (ADMINISTRATOR, _) => Self::Administrator,
            (id, Some(object)) if id.starts_with(OPERATOR_OF) => Self::OperatorOf(object.to_owned()),
            (id, _) => Self::Custom(id.to_owned()),
        }
    }

    /// Defines the role unless the CIB has it, and returns its ID.
    fn define(&self, cib: &mut Cib) -> String {
        if let Some(id) = entries(cib, "acl_role").find(|one| Self::of(*one) == *self).and_then(Element::id) {
            return id.to_owned();
        }
        let all = ("xpath", "/cib");
        let (id, kind, (by, target)) = match self {
            Self::Viewer => (VIEWER.to_owned(), "read", all),
            Self::Operator => (OPERATOR.to_owned(), "read", all),
            Self::Administrator => (ADMINISTRATOR.to_owned(), "write", all),
            Self::OperatorOf(id) => {
                (free_id(cib.document(), &format!("{OPERATOR_OF}{id}")), "read", ("reference", id.as_str()))
            }
            Self::Custom(id) => return id.clone(),
        };
        let (section, permission) =
            (cib.section_or_new("acls"), free_id(cib.document(), &format!("{id}-rule")));
        let document = cib.document_mut();
        let role = document.append_new(section, "acl_role").with("id", &id).node();
        document
            .append_new(role, "acl_permission")
            .with("id", &permission)
            .with("kind", kind)
            .with(by, target);
        id
    }
}

/// A system user or group on the hosts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grantee {
    pub is_group: bool,
    pub name: String,
}

impl fmt::Display for Grantee {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", if self.is_group { "the group " } else { "" }, self.name)
    }
}

impl Grantee {
    /// Whether its roles apply to a user with these groups.
    #[must_use]
    pub fn covers(&self, user: &str, groups: &[String]) -> bool {
        if self.is_group { groups.contains(&self.name) } else { self.name == user }
    }

    fn of(entry: Element<'_>) -> Self {
        let name = entry.attribute("name").or(entry.id()).unwrap_or_default();
        Self { is_group: entry.name() == "acl_group", name: name.to_owned() }
    }

    fn kind(&self) -> &'static str {
        if self.is_group { "acl_group" } else { "acl_target" }
    }

    fn append(&self, cib: &mut Cib) -> NodeId {
        let plain =
            self.name.replace(|sign: char| !sign.is_ascii_alphanumeric() && !"-_.".contains(sign), "_");
        // With the bare name as ID, no resource could use that ID. Schemas before 3.8 require the bare name.
        let is_old = matches!(claim(cib), DeclaredSchema::Schema { major, minor } if (major, minor) < (3, 8));
        let id = free_id(cib.document(), &if is_old { plain } else { format!("account-{plain}") });
        let section = cib.section_or_new("acls");
        let entry = cib.document_mut().append_new(section, self.kind()).with("id", &id);
        if id == self.name { entry } else { entry.with("name", &self.name) }.node()
    }
}

fn entries<'a>(cib: &'a Cib, kind: &'static str) -> impl Iterator<Item = Element<'a>> {
    cib.section("acls").into_iter().flat_map(move |all| all.children_named(kind))
}

/// Returns the roles of each user and group that has any.
#[must_use]
pub fn granted(cib: &Cib) -> BTreeMap<Grantee, Vec<AccessRole>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for entry in entries(cib, "acl_target").chain(entries(cib, "acl_group")) {
        let defined = |role: Element<'_>| entries(cib, "acl_role").find(|one| one.id() == role.id());
        for role in entry.children_named("role").filter_map(defined) {
            all.entry(Grantee::of(entry)).or_default().push(AccessRole::of(role));
        }
    }
    all
}

/// Replaces the roles of a user or group, and deletes predefined roles that are then unused.
pub fn set(cib: &mut Cib, grantee: &Grantee, roles: &[AccessRole]) {
    let old: Vec<_> =
        entries(cib, grantee.kind()).filter(|one| Grantee::of(*one) == *grantee).map(Element::node).collect();
    old.into_iter().for_each(|entry| cib.document_mut().remove(entry));
    let ids: Vec<String> = roles.iter().map(|role| role.define(cib)).collect();
    if !ids.is_empty() {
        let entry = grantee.append(cib);
        for id in ids {
            cib.document_mut().append_new(entry, "role").with("id", &id);
        }
    }
    let held: Vec<AccessRole> = granted(cib).into_values().flatten().collect();
    let is_unused = |role: AccessRole| !matches!(role, AccessRole::Custom(_)) && !held.contains(&role);
    let unused: Vec<_> =
        entries(cib, "acl_role").filter(|one| is_unused(AccessRole::of(*one))).map(Element::node).collect();
    unused.into_iter().for_each(|role| cib.document_mut().remove(role));
}
