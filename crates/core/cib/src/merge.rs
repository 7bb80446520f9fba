//! Three-way merge of two changes to a configuration. It succeeds unless both change the same object in different ways.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Cib, Element, NodeId};

/// Identifies an object, such as `primitive vm1`. [`merge`] returns those that both sides changed differently.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Conflict {
    pub element: String,
    /// The object's ID, or the name of an nvpair.
    pub id: String,
}

/// The kind of change to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectChange {
    Created,
    Changed,
    Deleted,
}

/// Elements whose children are merged one by one. Any other element is merged as a whole.
const CONTAINERS: [&str; 14] = [
    "configuration",
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "fencing-topology",
    "rsc_defaults",
    "op_defaults",
    "acls",
    "tags",
    "alerts",
    "cluster_property_set",
    "meta_attributes",
    "instance_attributes",
];

/// The sections in which an attribute set is a container. Elsewhere it is part of an object.
const SECTIONS_OF_SETS: [&str; 3] = ["crm_config", "rsc_defaults", "op_defaults"];

/// Applies the changes from `base` to `ours` onto `theirs`, which also derives from `base`.
///
/// # Errors
///
/// Returns the conflicting objects, and leaves `theirs` unchanged.
pub fn merge(base: &Cib, ours: &Cib, theirs: &mut Cib) -> Result<(), Vec<Conflict>> {
    theirs.refresh_digest();
    let mut merged = theirs.clone();
    let mut conflicts = BTreeSet::new();
    if let (Some(base), Some(ours)) = (base.configuration(), ours.configuration()) {
        match merged.configuration().map(Element::node) {
            Some(place) => merge_children(base, ours, &mut merged, place, &mut conflicts),
            None => merged.replace_configuration(ours),
        }
    }
    if conflicts.is_empty() {
        *theirs = merged;
        return Ok(());
    }
    Err(conflicts.into_iter().collect())
}

/// Returns the objects that differ between two configurations, each with the kind of change.
#[must_use]
pub fn touched(before: &Cib, after: &Cib) -> Vec<(ObjectChange, Conflict)> {
    let mut found = Vec::new();
    if let (Some(before), Some(after)) = (before.configuration(), after.configuration()) {
        add_touched(before, after, &mut found);
    }
    found
}

fn add_touched(before: Element<'_>, after: Element<'_>, found: &mut Vec<(ObjectChange, Conflict)>) {
    let (old_ones, new_ones) = (index(before), index(after));
    for old in before.children() {
        match new_ones.get(&key(old)).map(|new| after.document().element(*new)) {
            None => found.push((ObjectChange::Deleted, named(old))),
            Some(new) if is_same(old, new) => {}
            Some(new) if is_container(old) && same_attributes(old, new) => add_touched(old, new, found),
            Some(_) => found.push((ObjectChange::Changed, named(old))),
        }
    }
    let new = after.children().filter(|new| !old_ones.contains_key(&key(*new)));
    found.extend(new.map(|new| (ObjectChange::Created, named(new))));
}

fn merge_children(
    base: Element<'_>,
    ours: Element<'_>,
    merged: &mut Cib,
    place: NodeId,
    conflicts: &mut BTreeSet<Conflict>,
) {
    let (bases, mines) = (index(base), index(ours));
    let finds = index(merged.document().element(place));
    for old in base.children() {
        let mine = mines.get(&key(old)).map(|mine| ours.document().element(*mine));
        match (mine, finds.get(&key(old)).copied()) {
            (Some(mine), _) if is_same(old, mine) => {}
            (None, None) => {}
            (None, Some(found)) if is_same(old, merged.document().element(found)) => {
                merged.document_mut().remove(found);
            }
            (Some(mine), Some(found)) => {
                let theirs = merged.document().element(found);
                if is_same(theirs, mine) {
                    continue;
                }
                if is_same(old, theirs) {
                    let position = theirs.position();
                    merged.document_mut().insert_copy(place, position, mine);
                    merged.document_mut().remove(found);
                } else if is_container(old) && same_attributes(old, mine) && same_attributes(old, theirs) {
                    merge_children(old, mine, merged, found, conflicts);
                } else {
                    conflicts.insert(named(old));
                }
            }
            (None, Some(_)) | (Some(_), None) => {
                conflicts.insert(named(old));
            }
        }
    }
    for mine in ours.children().filter(|mine| !bases.contains_key(&key(*mine))) {
        match finds.get(&key(mine)).map(|found| merged.document().element(*found)) {
            Some(theirs) if is_same(theirs, mine) => {}
            Some(_) => _ = conflicts.insert(named(mine)),
            None => add_new(merged, place, mine),
        }
    }
}

/// Inserts a new object after the sibling that precedes it in its own configuration, or at the end if there is no such sibling.
fn add_new(merged: &mut Cib, place: NodeId, mine: Element<'_>) {
    let siblings = mine.parent().into_iter().flat_map(Element::children);
    let before = siblings.take_while(|child| child.node() != mine.node()).last();
    let is_it = |child: &Element<'_>| before.is_some_and(|before| key(*child) == key(before));
    let neighbour = merged.document().element(place).children().find(is_it);
    match neighbour.map(Element::position) {
        Some(position) => _ = merged.document_mut().insert_copy(place, position + 1, mine),
        None => _ = merged.document_mut().append_copy(place, mine),
    }
}

fn named(element: Element<'_>) -> Conflict {
    let name = element.attribute("name").filter(|_| element.name() == "nvpair");
    let id = name.or(element.id()).unwrap_or_default().to_owned();
    Conflict { element: element.name().to_owned(), id }
}

/// Identifies an object among its siblings, by element name and ID.
fn key(element: Element<'_>) -> (String, Option<String>) {
    (element.name().to_owned(), element.id().map(str::to_owned))
}

fn index(parent: Element<'_>) -> BTreeMap<(String, Option<String>), NodeId> {
    parent.children().map(|child| (key(child), child.node())).collect()
}

fn is_container(element: Element<'_>) -> bool {
    let in_section = |parent: Element<'_>| SECTIONS_OF_SETS.contains(&parent.name());
    CONTAINERS.contains(&element.name())
        && (!element.name().ends_with("_attributes") || element.parent().is_some_and(in_section))
}

fn same_attributes(one: Element<'_>, other: Element<'_>) -> bool {
    one.attributes().collect::<BTreeSet<_>>() == other.attributes().collect::<BTreeSet<_>>()
}

/// Compares by hash, which costs nothing for a subtree whose hash is cached.
fn is_same(one: Element<'_>, other: Element<'_>) -> bool {
    one.document().hash(one.node().0) == other.document().hash(other.node().0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(properties: &str, resources: &str) -> Cib {
        let xml = format!(
            r#"<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config>
            <cluster_property_set id="options">{properties}</cluster_property_set></crm_config><nodes/>
            <resources>{resources}</resources><constraints/></configuration><status/></cib>"#
        );
        Cib::parse(&xml).expect("a CIB")
    }

    fn pair(name: &str, value: &str) -> String {
        format!(r#"<nvpair id="options-{name}" name="{name}" value="{value}"/>"#)
    }

    fn vm(id: &str, agent: &str) -> String {
        format!(r#"<primitive id="{id}" class="ocf" provider="x" type="{agent}"/>"#)
    }

    fn ids(cib: &Cib) -> Vec<String> {
        let resources = cib.resources().expect("resources").children();
        resources
            .map(|one| format!("{} {}", one.id().unwrap_or(""), one.attribute("type").unwrap_or("")))
            .collect()
    }

    #[test]
    fn changes_of_different_objects_come_together() {
        let three = vm("a", "one") + &vm("b", "one") + &vm("c", "one");
        let base = cib(&pair("batch-limit", "1"), &three);
        let ours = cib(
            &(pair("batch-limit", "1") + &pair("maintenance-mode", "true")),
            &(vm("a", "one") + &vm("new", "ours") + &vm("b", "two")),
        );
        let mut theirs = cib(
            &pair("batch-limit", "2"),
            &(vm("a", "two") + &three[vm("a", "one").len()..] + &vm("d", "theirs")),
        );
        merge(&base, &ours, &mut theirs).expect("nothing is touched twice");
        assert_eq!(ids(&theirs), ["a two", "new ours", "b two", "d theirs"]);
        assert_eq!(theirs.configured_property("batch-limit"), Some("2"));
        assert_eq!(theirs.configured_property("maintenance-mode"), Some("true"));
    }

    #[test]
    fn conflicts_are_reported_and_nothing_is_changed() {
        let base = cib(&pair("batch-limit", "1"), &(vm("a", "one") + &vm("b", "one")));
        let ours = cib(&pair("batch-limit", "2"), &(vm("a", "ours") + &vm("c", "ours")));
        let mut theirs = cib(&pair("batch-limit", "3"), &(vm("b", "theirs") + &vm("c", "theirs")));
        let before = theirs.to_xml();
        let conflicts = merge(&base, &ours, &mut theirs).expect_err("they meet");
        let reported: Vec<String> =
            conflicts.iter().map(|one| format!("{} {}", one.element, one.id)).collect();
        assert_eq!(reported, ["nvpair batch-limit", "primitive a", "primitive b", "primitive c"]);
        assert_eq!(theirs.to_xml(), before);
    }

    #[test]
    fn the_same_change_twice_is_none() {
        let base = cib("", &vm("a", "one"));
        let ours = cib(&pair("batch-limit", "2"), &vm("b", "new"));
        let mut theirs = ours.clone();
        merge(&base, &ours, &mut theirs).expect("the same");
        assert_eq!(theirs.to_xml(), ours.to_xml());
        let names = touched(&base, &ours).into_iter().map(|(touch, one)| (touch, one.id));
        let expected = [
            (ObjectChange::Created, "batch-limit".to_owned()),
            (ObjectChange::Deleted, "a".to_owned()),
            (ObjectChange::Created, "b".to_owned()),
        ];
        assert_eq!(names.collect::<Vec<_>>(), expected);
    }
}
