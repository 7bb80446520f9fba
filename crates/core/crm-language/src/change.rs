//! Renames objects together with all references to them, and changes the members of groups.

use std::fmt;

use hafen_cib::{Cib, Element, NodeId};

use crate::apply::section_of;

/// Attributes that refer to an object, as (element name, attribute name).
pub(crate) const NAMING: [(&str, &str); 12] = [
    ("rsc_location", "rsc"),
    ("rsc_colocation", "rsc"),
    ("rsc_colocation", "with-rsc"),
    ("rsc_order", "first"),
    ("rsc_order", "then"),
    ("rsc_ticket", "rsc"),
    ("resource_ref", "id"),
    ("obj_ref", "id"),
    ("primitive", "template"),
    ("acl_permission", "reference"),
    ("role", "id"),
    ("fencing-level", "target"),
];

/// Error of a change to an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeError {
    /// No object has this ID.
    Unknown(String),
    /// Another object already has this ID.
    Taken(String),
    /// The object is in use, and must first be removed from its users.
    Used {
        id: String,
        /// The objects that use it.
        by: Vec<String>,
    },
    /// The object is not a group.
    NoGroup(String),
    /// The resource is not a member of the group.
    NoMember { group: String, id: String },
}

impl fmt::Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown(id) => write!(f, "object {id} does not exist"),
            Self::Taken(id) => write!(f, "object {id} already exists"),
            Self::Used { id, by } => write!(f, "object {id} is used by {}", by.join(", ")),
            Self::NoGroup(id) => write!(f, "{id} is not a group"),
            Self::NoMember { group, id } => write!(f, "{id} is not a member of group {group}"),
        }
    }
}

/// Finds an object by ID, or else a node by `uname`.
pub(crate) fn object<'c>(cib: &'c Cib, id: &str) -> Result<Element<'c>, ChangeError> {
    let is_object = |element: &Element<'_>| section_of(element.name()).is_some() || element.name() == "node";
    let found = cib.document().all_by_id(id).into_iter().find(is_object);
    found.or_else(|| node(cib, id)).ok_or_else(|| ChangeError::Unknown(id.to_string()))
}

fn node<'c>(cib: &'c Cib, uname: &str) -> Option<Element<'c>> {
    cib.nodes()?.children().find(|node| node.attribute("uname") == Some(uname))
}

/// Returns the devices of a fencing level, or `None` for any other element.
pub(crate) fn devices(level: Element<'_>) -> Option<impl Iterator<Item = &str>> {
    let devices = level.attribute("devices").filter(|_| level.name() == "fencing-level")?;
    Some(devices.split(',').map(str::trim))
}

/// Changes an object's ID and all references to it.
///
/// # Errors
///
/// The object does not exist or is a node, or the new ID is taken.
pub fn rename(cib: &mut Cib, old: &str, new: &str) -> Result<(), ChangeError> {
    let found = object(cib, old)?;
    if found.name() == "node" {
        return Err(ChangeError::Unknown(old.to_string()));
    }
    let node = found.node();
    if cib.document().by_id(new).is_some() {
        return Err(ChangeError::Taken(new.to_string()));
    }
    cib.document_mut().set_attribute(node, "id", new);
    let users: Vec<NodeId> =
        cib.configuration().into_iter().flat_map(Element::descendants).map(Element::node).collect();
    for user in users {
        let element = cib.document().element(user);
        let attributes: Vec<&str> = NAMING
            .iter()
            .filter(|(tag, attribute)| element.name() == *tag && element.attribute(attribute) == Some(old))
            .map(|(_, attribute)| *attribute)
            .collect();
        let devices = devices(element).map(|devices| {
            devices.map(|device| if device == old { new } else { device }).collect::<Vec<_>>().join(",")
        });
        for attribute in attributes {
            cib.document_mut().set_attribute(user, attribute, new);
        }
        if let Some(devices) = devices {
            cib.document_mut().set_attribute(user, "devices", &devices);
        }
    }
    Ok(())
}

/// Position of a new member in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupPosition<'p> {
    Last,
    Before(&'p str),
    After(&'p str),
}

/// Moves a top-level primitive into a group.
///
/// # Errors
///
/// An object does not exist or is of the wrong kind, the primitive already has a parent, or `place` names no member.
pub fn add_to_group(
    cib: &mut Cib,
    group: &str,
    id: &str,
    place: GroupPosition<'_>,
) -> Result<(), ChangeError> {
    let parent = group_node(cib, group)?;
    let member = object(cib, id)?;
    let node = member.node();
    if member.name() != "primitive" {
        return Err(ChangeError::Unknown(id.to_string()));
    }
    let by = member.parent().filter(|parent| parent.name() != "resources").and_then(Element::id);
    if let Some(by) = by {
        return Err(ChangeError::Used { id: id.to_string(), by: vec![by.to_string()] });
    }
    let members: Vec<(usize, &str)> = cib
        .document()
        .element(parent)
        .children()
        .filter(|child| child.name() == "primitive")
        .map(|child| (child.position(), child.id().unwrap_or_default()))
        .collect();
    let at = |wanted: &str| {
        let found = members.iter().find(|(_, id)| *id == wanted).map(|(position, _)| *position);
        found.ok_or_else(|| ChangeError::NoMember { group: group.to_string(), id: wanted.to_string() })
    };
    let position = match place {
        GroupPosition::Last => members.last().map_or(0, |(position, _)| position + 1),
        GroupPosition::Before(other) => at(other)?,
        GroupPosition::After(other) => at(other)? + 1,
    };
    cib.document_mut().move_to(node, parent, position);
    Ok(())
}

/// Moves a member out of a group, and makes it a top-level resource.
///
/// # Errors
///
/// The group or the member does not exist, or it is the group's only member.
pub fn remove_from_group(cib: &mut Cib, group: &str, id: &str) -> Result<(), ChangeError> {
    let parent = group_node(cib, group)?;
    let members = || cib.document().element(parent).children().filter(|child| child.name() == "primitive");
    let Some(member) = members().find(|member| member.id() == Some(id)).map(Element::node) else {
        return Err(ChangeError::NoMember { group: group.to_string(), id: id.to_string() });
    };
    if members().count() == 1 {
        return Err(ChangeError::Used {
            id: id.to_string(),
            by: vec![format!("{group}, as its only member")],
        });
    }
    let resources = cib.section_or_new("resources");
    let end = cib.document().element(resources).children().count();
    cib.document_mut().move_to(member, resources, end);
    Ok(())
}

fn group_node(cib: &Cib, group: &str) -> Result<NodeId, ChangeError> {
    let found = object(cib, group)?;
    if found.name() == "group" { Ok(found.node()) } else { Err(ChangeError::NoGroup(group.to_string())) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Filter, Mode, apply, delete, parse, show};

    const TEXT: &str = "node 1: n1\n\
        primitive a ocf:pacemaker:Dummy\nprimitive b ocf:pacemaker:Dummy\nprimitive c ocf:pacemaker:Dummy\n\
        primitive f stonith:null params hostlist=n1\nprimitive h stonith:null params hostlist=n1\n\
        group g a b\nclone cl c\n\
        location l g 100: n1\nlocation lc cl 100: n1\ncolocation co inf: a c\norder o a ( b c )\n\
        fencing_topology n1: f,h\ntag t a c\n";

    fn cib(text: &str) -> Cib {
        let mut cib = Cib::new();
        apply(&mut cib, &parse(text).expect("no mistake"), Mode::Update).expect("it fits");
        cib
    }

    fn shown(cib: &Cib) -> Vec<String> {
        let text = show(cib, &Filter::default());
        text.replace(" \\\n\t", " ").lines().map(|line| line.trim_end().to_string()).collect()
    }

    fn words(words: &[&str]) -> Vec<String> {
        words.iter().map(|word| (*word).to_string()).collect()
    }

    #[test]
    fn what_is_nothing_without_it_goes_too() {
        let mut cib = cib(TEXT);
        let mut gone = delete(&mut cib, &words(&["c"])).expect("it is there").gone;
        gone.sort();
        assert_eq!(gone, ["cl", "co", "lc"]);
        let left = shown(&cib).join("\n");
        assert!(!left.contains("clone") && left.contains("tag t a") && left.contains("order o"), "{left}");
        delete(&mut cib, &words(&["f"])).expect("it is there");
        assert!(
            shown(&cib).iter().any(|line| line.contains("fencing_topology") && line.ends_with('h')),
            "{:?}",
            shown(&cib)
        );
    }

    #[test]
    fn members_outlive_their_group_and_the_first_one_inherits_its_constraints() {
        let mut cib = cib(&format!("{TEXT}order p ( g c ) f\ncolocation q inf: f g\n"));
        let done = delete(&mut cib, &words(&["g"])).expect("it is there");
        let moved: Vec<&str> = done.moved.iter().map(|(id, _)| id.as_str()).collect();
        assert_eq!((done.gone, moved), (Vec::new(), vec!["l", "p", "q"]));
        let left = shown(&cib).join("\n");
        for line in
            ["primitive a ", "colocation co inf: a c", "location l a 100: n1", "( a c ) f", "q inf: f a"]
        {
            assert!(left.contains(line), "{line}\n{left}");
        }
        assert_eq!(delete(&mut cib, &words(&["g"])), Err(ChangeError::Unknown("g".into())));
        delete(&mut cib, &words(&["cl"])).expect("it is there");
        assert!(shown(&cib).contains(&"location lc c 100: n1".to_string()), "{:?}", shown(&cib));
    }

    #[test]
    fn a_clone_goes_with_its_group_and_constraints_with_all_that_they_were_on() {
        let mut cib = cib(&format!("{TEXT}clone cg g\n"));
        let done = delete(&mut cib, &words(&["a", "g"])).expect("they are there");
        assert!(done.gone.contains(&"cg".to_string()) && done.gone.contains(&"l".to_string()), "{done:?}");
        let left = shown(&cib).join("\n");
        assert!(left.contains("primitive b") && !left.contains("clone cg"), "{left}");
    }

    #[test]
    fn an_object_is_renamed_wherever_it_is_named() {
        let mut cib = cib(TEXT);
        rename(&mut cib, "a", "z").expect("it is there");
        rename(&mut cib, "f", "y").expect("it is there");
        let left = shown(&cib).join("\n");
        for part in ["group g z b", "colocation co inf: z c", "order o z ( b c )", "tag t z c", "y,h"] {
            assert!(left.contains(part), "{part}\n{left}");
        }
        assert_eq!(rename(&mut cib, "z", "b"), Err(ChangeError::Taken("b".into())));
    }

    #[test]
    fn groups_gain_and_lose_members() {
        let mut cib = cib("primitive a ocf:pacemaker:Dummy\nprimitive b ocf:pacemaker:Dummy\n\
            primitive c ocf:pacemaker:Dummy\ngroup g a\n");
        add_to_group(&mut cib, "g", "b", GroupPosition::Before("a")).expect("it fits");
        add_to_group(&mut cib, "g", "c", GroupPosition::After("b")).expect("it fits");
        assert!(shown(&cib).contains(&"group g b c a".to_string()), "{:?}", shown(&cib));
        remove_from_group(&mut cib, "g", "c").expect("it is a member");
        remove_from_group(&mut cib, "g", "b").expect("it is a member");
        assert!(remove_from_group(&mut cib, "g", "a").is_err(), "nothing would be left");
        assert!(add_to_group(&mut cib, "g", "a", GroupPosition::Last).is_err(), "it is in it");
    }
}
