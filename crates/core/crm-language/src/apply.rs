//! Applies parsed statements to a CIB.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Cib, Document, Element, NodeId};

use crate::check::check;
use crate::diagnostic::Diagnostic;
use crate::draft::{Builder, Draft, Id, MEMBER};
use crate::options;
use crate::references;
use crate::statement::{ReferenceKind, Statement};

/// How statements treat the existing configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Objects in the text replace those of the same name. Other objects stay.
    Update,
    /// The text is the whole configuration.
    Replace,
    /// Like [`Mode::Update`], but also removes the objects that are not in the text.
    Push,
}

/// Returns the configuration section for an element name, or `None` if such an element is not an object.
pub(crate) fn section_of(tag: &str) -> Option<&'static str> {
    match tag {
        "master" => Some("resources"),
        "acl_user" => Some("acls"),
        "node_state" => None,
        "fencing-topology" => Some("fencing-topology"),
        tag => Cib::section_of(tag),
    }
}

/// Sort key for creating objects: members come before their parents.
fn rank(statement: &Statement) -> usize {
    const RANKS: [&str; 8] =
        ["node", "template", "primitive", "bundle", "group", "master", "clone", "acl_role"];
    let later = RANKS.len()
        + match statement.draft.name.as_str() {
            "rsc_ticket" => 1,
            "op" => 2,
            _ => 0,
        };
    RANKS.iter().position(|tag| *tag == statement.draft.name).unwrap_or(later)
}

/// Applies all statements or none. On an error, returns the diagnostics and leaves the CIB unchanged.
///
/// The CIB's version is not changed. The caller raises it when it commits.
pub fn apply(cib: &mut Cib, statements: &[Statement], mode: Mode) -> Result<(), Vec<Diagnostic>> {
    make(cib, statements, mode, mode == Mode::Replace)
}

/// Like [`apply`]. With `remove_omitted`, options that the text omits are removed from their set.
pub(crate) fn make(
    cib: &mut Cib,
    statements: &[Statement],
    mode: Mode,
    remove_omitted: bool,
) -> Result<(), Vec<Diagnostic>> {
    // A configuration with an older schema keeps its old option names.
    let is_of_today = cib.root().attribute("validate-with") == Some(hafen_cib::SCHEMA);
    let renamed = is_of_today.then(|| with_names_of_today(statements));
    let statements = renamed.as_deref().unwrap_or(statements);
    let mut changed = cib.clone();
    // The cluster maintains the node list, so a text without `node` statements removes no nodes.
    let names_nodes = statements.iter().any(|statement| statement.draft.name == "node");
    if mode == Mode::Replace {
        clear(&mut changed, names_nodes);
    }
    check(&changed, statements)?;
    if mode == Mode::Push {
        remove_others(&mut changed, statements, names_nodes);
    }
    let mut ordered: Vec<&Statement> = statements.iter().collect();
    ordered.sort_by_key(|statement| rank(statement));
    let mut parents = Adopted::new();
    let mut nodes = Nodes::of(&changed);
    for statement in &ordered {
        parents.extend(put(&mut changed, statement, &mut nodes).map_err(|problem| vec![problem])?);
    }
    for statement in &ordered {
        if statement.references.iter().any(|reference| reference.kind == ReferenceKind::List) {
            references::resolve(&mut changed, statement, &nodes);
        }
    }
    options::finish(&mut changed, statements, remove_omitted);
    references::lists_exist(&changed, statements)?;
    references::follow_parents(&mut changed, &parents, statements);
    *cib = changed;
    Ok(())
}

fn clear(cib: &mut Cib, nodes_too: bool) {
    let Some(configuration) = cib.configuration() else { return };
    let sections = configuration.children().filter(|section| nodes_too || section.name() != "nodes");
    let sections: Vec<NodeId> = sections.map(Element::node).collect();
    for section in sections {
        cib.document_mut().clear(section);
    }
}

/// Removes the objects that no statement defines.
fn remove_others(cib: &mut Cib, statements: &[Statement], nodes_too: bool) {
    let named: BTreeSet<&str> = statements.iter().filter_map(Statement::id).collect();
    let has = |tag: &str| statements.iter().any(|statement| statement.draft.name == tag);
    let Some(configuration) = cib.configuration() else { return };
    let mut gone = Vec::new();
    for section in configuration.children() {
        for object in section.children() {
            let known = match object.name() {
                "fencing-level" => has("fencing-topology"),
                "cluster_property_set" | "meta_attributes" => has(object.name()),
                "node" if !nodes_too => true,
                "node" => object.attribute("uname").is_some_and(|uname| named.contains(uname)),
                _ => object.id().is_some_and(|id| named.contains(id)),
            };
            if !known {
                gone.push(object.node());
            }
        }
    }
    let resources = cib.section_or_new("resources");
    for node in gone {
        release(cib.document_mut(), node, resources, &named);
        cib.document_mut().remove(node);
    }
}

/// Moves the members listed in `named` out of a resource that is about to be removed.
fn release(document: &mut Document, node: NodeId, resources: NodeId, named: &BTreeSet<&str>) {
    for member in members(document.element(node)) {
        let kept = document.element(member).id().is_some_and(|id| named.contains(id));
        if kept {
            document.move_to(member, resources, usize::MAX);
        } else {
            release(document, member, resources, named);
        }
    }
}

/// Returns the direct members of a group, clone or bundle.
fn members(element: Element<'_>) -> Vec<NodeId> {
    let is_member = |child: &Element<'_>| matches!(child.name(), "primitive" | "group");
    match element.name() {
        "group" | "clone" | "master" | "bundle" => {
            element.children().filter(is_member).map(Element::node).collect()
        }
        _ => Vec::new(),
    }
}

/// Maps the ID of each resource that got a new parent to the ID of that parent.
pub(crate) type Adopted = BTreeMap<String, String>;

fn put(cib: &mut Cib, statement: &Statement, nodes: &mut Nodes) -> Result<Adopted, Diagnostic> {
    match statement.draft.name.as_str() {
        "op" => options::monitor(cib, statement).map(|()| Adopted::new()),
        "cluster_property_set" | "meta_attributes" if statement.word.word != "xml" => {
            options::set(cib, statement);
            Ok(Adopted::new())
        }
        "rsc_defaults" | "op_defaults" => {
            options::raw_sets(cib, &statement.draft);
            Ok(Adopted::new())
        }
        "fencing-topology" => {
            options::fencing(cib, &statement.draft);
            Ok(Adopted::new())
        }
        _ => Ok(object(cib, statement, nodes)),
    }
}

/// Index of nodes by `uname`. The document has no such index.
pub(crate) struct Nodes {
    by_uname: BTreeMap<String, NodeId>,
}

impl Nodes {
    pub(crate) fn of(cib: &Cib) -> Nodes {
        let mut nodes = Nodes { by_uname: BTreeMap::new() };
        for node in cib.nodes().into_iter().flat_map(|section| section.children_named("node")) {
            if let Some(uname) = node.attribute("uname") {
                nodes.by_uname.entry(uname.to_string()).or_insert(node.node());
            }
        }
        nodes
    }

    fn learn(&mut self, element: Element<'_>) {
        if let ("node", Some(uname)) = (element.name(), element.attribute("uname")) {
            self.by_uname.insert(uname.to_string(), element.node());
        }
    }

    fn forget(&mut self, element: Element<'_>) {
        if let ("node", Some(uname)) = (element.name(), element.attribute("uname")) {
            self.by_uname.remove(uname);
        }
    }

    /// Returns the existing element of the statement's object.
    pub(crate) fn existing<'c>(&self, cib: &'c Cib, statement: &Statement) -> Option<Element<'c>> {
        let id = statement.id()?;
        let document = cib.document();
        if statement.draft.name == "node" {
            let named = statement.draft.get("uname").and_then(|uname| self.by_uname.get(uname));
            return named.map(|node| document.element(*node)).or_else(|| {
                let same = document.all_by_id(statement.draft.given_id()?);
                same.into_iter().find(|found| found.name() == "node")
            });
        }
        let section = section_of(&statement.draft.name);
        document.all_by_id(id).into_iter().find(|element| section_of(element.name()) == section)
    }
}

fn object(cib: &mut Cib, statement: &Statement, nodes: &mut Nodes) -> Adopted {
    let Some(section) = section_of(&statement.draft.name) else { return Adopted::new() };
    let mut draft = statement.draft.clone();
    modernise(cib, &mut draft);
    let old = nodes.existing(cib, statement).map(Element::node);
    if draft.name == "node" && draft.id == Id::None {
        let id = old.and_then(|node| cib.document().element(node).id().map(str::to_string));
        draft.id = id.map_or_else(|| Id::Made(draft.get("uname").unwrap_or("").to_string()), Id::Given);
    }
    let section = cib.section_or_new(section);
    let document = cib.document_mut();
    if let Some(node) = old {
        nodes.forget(document.element(node));
        for member in members(document.element(node)) {
            document.move_to(member, section, usize::MAX);
        }
    }
    let node = replace(document, old, section, &draft);
    nodes.learn(document.element(node));
    let adopted = adopt(document, node, section, &draft);
    // Report adoptions only for a new parent. An existing one may have deliberate constraints on its members.
    if old.is_some() { Adopted::new() } else { adopted }
}

/// Creates an element in place of `old`, or else at the end of its section.
pub(crate) fn replace(
    document: &mut Document,
    old: Option<NodeId>,
    section: NodeId,
    draft: &Draft,
) -> NodeId {
    let Some(old) = old else { return draft.build(&mut Builder::new(document), section, "") };
    let node = document.insert_element_before(old, &draft.name);
    document.remove(old);
    draft.fill(&mut Builder::new(document), node, "");
    node
}

/// Moves the members into their new parent. Returns those that were top-level resources.
fn adopt(document: &mut Document, node: NodeId, section: NodeId, draft: &Draft) -> Adopted {
    let mut adopted = Adopted::new();
    let own = draft.given_id().unwrap_or("").to_string();
    for (position, child) in draft.children.iter().enumerate().filter(|(_, child)| child.name == MEMBER) {
        let Some(id) = child.given_id() else { continue };
        let Some(member) = resource(document, id) else { continue };
        if member.parent().map(Element::node) == Some(section) {
            adopted.insert(id.to_string(), own.clone());
        }
        let member = member.node();
        // The comments come before all members.
        document.move_to(member, node, draft.comments.len() + position);
    }
    adopted
}

/// Finds a resource by ID, skipping any node with the same ID.
pub(crate) fn resource<'d>(document: &'d Document, id: &str) -> Option<Element<'d>> {
    document.all_by_id(id).into_iter().find(|found| is_resource(*found))
}

pub(crate) fn is_resource(element: Element<'_>) -> bool {
    matches!(element.name(), "primitive" | "group" | "clone" | "master" | "bundle")
}

/// Whether the CIB's schema still has the elements that Pacemaker 3 removed.
pub(crate) fn is_old_schema(cib: &Cib) -> bool {
    schema_version(cib).is_some_and(|version| version < (4, 0))
}

/// Whether the CIB's schema has the roles `Promoted` and `Unpromoted`.
fn knows_promoted(cib: &Cib) -> bool {
    schema_version(cib).is_none_or(|version| version >= (3, 7))
}

fn schema_version(cib: &Cib) -> Option<(u32, u32)> {
    let version = cib.root().attribute("validate-with")?.strip_prefix("pacemaker-")?;
    let (major, minor) = version.split_once('.').unwrap_or((version, "0"));
    Some((major.parse().ok()?, minor.parse().ok()?))
}

/// Adapts a draft to the CIB's schema: ACL permissions, role names, and the replacements of `master` and `acl_user`.
fn modernise(cib: &Cib, draft: &mut Draft) {
    if has_old_rights(cib) && draft.name == "acl_role" {
        old_rights(draft);
    }
    if knows_promoted(cib) {
        roles(draft);
    }
    if is_old_schema(cib) {
        return;
    }
    if draft.name == "master" {
        draft.name = "clone".to_string();
        draft.children.iter_mut().for_each(|meta| rename(meta, renamed_meta));
        let pair = Draft::new("nvpair", Id::Made("promotable".into()), draft.span);
        let pair = pair.with("name", "promotable").with("value", "true");
        let plain = |child: &&mut Draft| {
            child.name == "meta_attributes"
                && child.get("id-ref").is_none()
                && child.children.iter().all(|inner| inner.name == "nvpair")
        };
        match draft.children.iter_mut().find(plain) {
            Some(meta) => {
                meta.children.retain(|known| known.get("name") != Some("promotable"));
                meta.children.push(pair);
            }
            None => {
                let mut meta = Draft::new("meta_attributes", Id::Made("meta_attributes".into()), draft.span);
                meta.children.push(pair);
                draft.children.insert(0, meta);
            }
        }
    }
    if draft.name == "acl_user" && draft.children.iter().all(|child| child.name == "role_ref") {
        draft.name = "acl_target".to_string();
        for child in &mut draft.children {
            child.name = "role".to_string();
        }
    }
}

/// Whether the CIB has a 1.x schema, in which each kind of ACL permission is a separate element.
pub(crate) fn has_old_rights(cib: &Cib) -> bool {
    cib.root().attribute("validate-with").is_some_and(|name| name.starts_with("pacemaker-1."))
}

/// Converts the permissions of an ACL role to the form of the 1.x schemas.
pub(crate) fn old_rights(draft: &mut Draft) {
    for right in draft.children.iter_mut().filter(|child| child.name == "acl_permission") {
        let Some(at) = right.attributes.iter().position(|(name, _)| name == "kind") else { continue };
        right.name = right.attributes.remove(at).1;
        right.id = Id::Made(right.name.clone());
        for (name, _) in &mut right.attributes {
            match name.as_str() {
                "reference" => *name = "ref".to_string(),
                "object-type" => *name = "tag".to_string(),
                _ => {}
            }
        }
    }
}

/// Renames deprecated cluster options, as a schema upgrade does.
fn with_names_of_today(statements: &[Statement]) -> Vec<Statement> {
    let mut statements = statements.to_vec();
    for statement in statements.iter_mut().filter(|statement| statement.word.word == "property") {
        rename(&mut statement.draft, hafen_cib::upgrade::renamed_property);
    }
    statements
}

/// Deprecated meta attributes that the cluster still reads, each with its current name.
const OLD_META_NAMES: [(&str, &str); 2] =
    [("master-max", "promoted-max"), ("master-node-max", "promoted-node-max")];

/// Returns the current name of a deprecated meta attribute.
pub fn renamed_meta(old: &str) -> Option<&'static str> {
    OLD_META_NAMES.iter().find(|(name, _)| *name == old).map(|(_, today)| *today)
}

/// Gives the pairs of a set their current names. If the set has both names, the current one wins.
fn rename(set: &mut Draft, today: impl Fn(&str) -> Option<&'static str>) {
    let given: BTreeSet<String> =
        set.children.iter().filter_map(|pair| pair.get("name")).map(str::to_owned).collect();
    set.children.retain_mut(|pair| {
        let Some(name) = pair.get("name").and_then(&today) else { return true };
        if matches!(pair.id, Id::Made(_)) {
            pair.id = Id::Made(name.to_string());
        }
        pair.set("name", name);
        !given.contains(name)
    });
}

/// Replaces `Master` and `Slave` with the role names of Pacemaker 2.1.
fn roles(draft: &mut Draft) {
    let target_role = draft.name == "nvpair" && draft.get("name") == Some("target-role");
    for (name, value) in &mut draft.attributes {
        if matches!(name.as_str(), "role" | "rsc-role" | "with-rsc-role") || target_role && name == "value" {
            match value.as_str() {
                "Master" => *value = "Promoted".to_string(),
                "Slave" => *value = "Unpromoted".to_string(),
                _ => {}
            }
        }
    }
    draft.children.iter_mut().for_each(roles);
}
