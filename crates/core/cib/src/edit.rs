//! Edits of a CIB with the semantics of `cibadmin`: create, modify, replace and delete.
//!
//! None of them changes the version: see [`Cib::bump_epoch`] and [`Cib::bump_num_updates`].

use crate::cib::{Cib, Version};
use crate::xml::{Element, NodeId};

/// The reason why an edit is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// An element with this ID already exists.
    #[error("{0} exists already")]
    Exists(String),
    /// There is no such element.
    #[error("there is no {0}")]
    Missing(String),
    /// The named section is not the one that holds this kind of element.
    #[error("`{0}` is not a section of the CIB")]
    Section(String),
}

impl Cib {
    /// Increments `epoch` and resets `num_updates`, as a configuration change requires.
    pub fn bump_epoch(&mut self) {
        let Version { admin_epoch, epoch, .. } = self.version();
        self.set_version(Version { admin_epoch, epoch: epoch.saturating_add(1), num_updates: 0 });
    }

    /// Increments `num_updates`, as a status change requires.
    pub fn bump_num_updates(&mut self) {
        let version = self.version();
        self.set_version(Version { num_updates: version.num_updates.saturating_add(1), ..version });
    }

    /// Replaces `<configuration>` with a copy of the given one.
    pub fn replace_configuration(&mut self, configuration: Element<'_>) {
        let root = self.root().node();
        let position = match self.configuration() {
            Some(old) => {
                let position = old.position();
                let old = old.node();
                self.document_mut().remove(old);
                position
            }
            None => 0,
        };
        self.document_mut().insert_copy(root, position, configuration);
    }

    /// Returns the section that holds elements of this name, such as `resources` for `primitive`.
    pub fn section_of(element_name: &str) -> Option<&'static str> {
        Some(match element_name {
            "cluster_property_set" => "crm_config",
            "node" => "nodes",
            "primitive" | "group" | "clone" | "bundle" | "template" => "resources",
            "rsc_location" | "rsc_colocation" | "rsc_order" | "rsc_ticket" => "constraints",
            "node_state" => "status",
            "fencing-level" => "fencing-topology",
            "tag" => "tags",
            "alert" => "alerts",
            "acl_target" | "acl_group" | "acl_role" => "acls",
            _ => return None,
        })
    }

    /// Finds the element that matches the given one: by name, and by ID if it has one.
    pub fn find_like(&self, element: Element<'_>) -> Option<Element<'_>> {
        if element.name() == "cib" {
            return Some(self.root());
        }
        let like = |found: &Element<'_>| found.name() == element.name() && found.id() == element.id();
        match element.id() {
            Some(id) => {
                let indexed = self.document().all_by_id(id).into_iter().find(like);
                indexed.or_else(|| self.root().descendants().find(like))
            }
            None => self.root().descendants().find(|found| found.name() == element.name()),
        }
    }

    /// Adds a copy of an element below `parent` (`cibadmin --create`).
    pub fn create(&mut self, parent: NodeId, element: Element<'_>) -> Result<NodeId, EditError> {
        let holder = self.document().element(parent);
        let taken = element.id().is_some_and(|id| {
            holder.children_named(element.name()).any(|child| child.id() == Some(id))
                || Cib::section_of(element.name()) != Some("status") && self.document().by_id(id).is_some()
        });
        if taken {
            return Err(EditError::Exists(described(element)));
        }
        Ok(self.document_mut().append_copy(parent, element))
    }

    /// Adds a copy of an element to a section of the configuration, or to `status`.
    pub fn create_in(&mut self, section: &str, element: Element<'_>) -> Result<NodeId, EditError> {
        if Cib::section_of(element.name()).is_some_and(|right| right != section) {
            return Err(EditError::Section(section.to_string()));
        }
        let parent = if section == "status" { self.status_or_new() } else { self.section_or_new(section) };
        self.create(parent, element)
    }

    /// Merges an element into the matching one (`cibadmin --modify`). Sets its attributes, merges matching children recursively,
    /// and adds the others. With `allow_create`, an element without a match is added to its section.
    pub fn modify(&mut self, element: Element<'_>, allow_create: bool) -> Result<NodeId, EditError> {
        let Some(found) = self.find_like(element).map(Element::node) else {
            return match Cib::section_of(element.name()) {
                Some(section) if allow_create => self.create_in(section, element),
                _ => Err(EditError::Missing(described(element))),
            };
        };
        let mut open = vec![(found, element)];
        while let Some((target, source)) = open.pop() {
            for (name, value) in source.attributes() {
                self.document_mut().set_attribute(target, name, value);
            }
            for child in source.children() {
                let like = self.document().element(target).children_named(child.name());
                let like = like.filter(|found| child.id().is_none() || found.id() == child.id());
                let like = like.map(Element::node).next();
                match like {
                    Some(found) => open.push((found, child)),
                    None => {
                        self.document_mut().append_copy(target, child);
                    }
                }
            }
        }
        Ok(found)
    }

    /// Replaces the matching element with a copy of the given one (`cibadmin --replace`).
    pub fn replace(&mut self, element: Element<'_>) -> Result<NodeId, EditError> {
        let Some(found) = self.find_like(element) else {
            return Err(EditError::Missing(described(element)));
        };
        let Some(parent) = found.parent() else {
            self.document_mut().replace_root(element);
            return Ok(self.root().node());
        };
        let (found, parent, position) = (found.node(), parent.node(), found.position());
        self.document_mut().remove(found);
        Ok(self.document_mut().insert_copy(parent, position, element))
    }

    /// Removes the matching element if it has all attribute values of the given one (`cibadmin --delete`). Returns whether it was
    /// removed.
    pub fn delete(&mut self, element: Element<'_>) -> bool {
        let Some(found) = self.find_like(element) else { return false };
        let all = element.attributes().all(|(name, value)| found.attribute(name) == Some(value));
        if !all || found.parent().is_none() {
            return false;
        }
        let found = found.node();
        self.document_mut().remove(found);
        true
    }

    /// Removes the configuration element with this ID. Returns `false` if there is none.
    pub fn delete_id(&mut self, id: &str) -> bool {
        match self.document().by_id(id).filter(|found| found.parent().is_some()) {
            Some(found) => {
                let found = found.node();
                self.document_mut().remove(found);
                true
            }
            None => false,
        }
    }
}

fn described(element: Element<'_>) -> String {
    match element.id() {
        Some(id) => format!("<{}> with the id `{id}`", element.name()),
        None => format!("<{}>", element.name()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::patchset::Patchset;
    use crate::xml::Document;

    fn cib() -> Cib {
        let mut cib = Cib::new();
        for source in [
            "<primitive id='vm1' class='ocf' type='a'><operations><op id='o' name='monitor' interval='10s'/></operations></primitive>",
            "<primitive id='vm2' class='ocf' type='a'/>",
        ] {
            cib.create_in("resources", element(source).root()).expect("created");
        }
        cib
    }

    fn element(source: &str) -> Document {
        Document::parse(source).expect(source)
    }

    #[test]
    fn create_refuses_what_exists() {
        let mut cib = cib();
        let taken = element("<primitive id='vm1'/>");
        assert!(matches!(cib.create_in("resources", taken.root()), Err(EditError::Exists(_))));
        let other = element("<rsc_location id='vm1'/>");
        assert!(
            matches!(cib.create_in("constraints", other.root()), Err(EditError::Exists(_))),
            "ids are unique"
        );
        assert!(matches!(cib.create_in("nodes", taken.root()), Err(EditError::Section(_))));
        let tag = element("<tag id='t'/>");
        cib.create_in("tags", tag.root()).expect("the section is made");
        assert_eq!(cib.section("tags").map(|tags| tags.children().count()), Some(1));
    }

    #[test]
    fn modify_merges() {
        let mut cib = cib();
        let change = element(
            "<primitive id='vm1' type='b'><operations><op id='o' timeout='5s'/><op id='p' name='start'/></operations></primitive>",
        );
        cib.modify(change.root(), false).expect("modified");
        assert_eq!(
            cib.document().by_id("vm1").map(|vm| vm.to_xml_compact()).as_deref(),
            Some(concat!(
                r#"<primitive id="vm1" class="ocf" type="b"><operations>"#,
                r#"<op id="o" name="monitor" interval="10s" timeout="5s"/>"#,
                r#"<op id="p" name="start"/></operations></primitive>"#
            ))
        );
        let missing = element("<primitive id='vm3'/>");
        assert!(matches!(cib.modify(missing.root(), false), Err(EditError::Missing(_))));
        cib.modify(missing.root(), true).expect("created");
        assert!(cib.document().by_id("vm3").is_some());
        let top = element("<cib have-quorum='1'><status><node_state id='1' uname='n'/></status></cib>");
        cib.modify(top.root(), false).expect("the root is modified");
        assert_eq!((cib.root().attribute("have-quorum"), cib.node_states().count()), (Some("1"), 1));
    }

    #[test]
    fn replace_and_delete() {
        let mut cib = cib();
        cib.replace(element("<primitive id='vm1' class='lsb'/>").root()).expect("replaced");
        let resources = cib.resources().expect("resources").to_xml_compact();
        assert_eq!(
            resources,
            "<resources><primitive id=\"vm1\" class=\"lsb\"/><primitive id=\"vm2\" class=\"ocf\" type=\"a\"/></resources>"
        );
        assert!(!cib.delete(element("<primitive id='vm1' class='ocf'/>").root()), "another class");
        assert!(cib.delete(element("<primitive id='vm1'/>").root()));
        assert!(cib.delete_id("vm2") && !cib.delete_id("vm2"));
        assert!(cib.document().by_id("o").is_none());
        assert!(!cib.delete(element("<cib/>").root()), "the root stays");
        cib.replace(element("<resources><primitive id='x'/></resources>").root()).expect("a whole section");
        assert_eq!(cib.resources().map(|resources| resources.children().count()), Some(1));
        assert!(matches!(cib.replace(element("<primitive id='y'/>").root()), Err(EditError::Missing(_))));
    }

    #[test]
    fn pairs_are_set_where_they_are() {
        let mut cib = cib();
        cib.set_property("stonith-enabled", "false");
        cib.set_property("batch-limit", "5");
        cib.set_property("stonith-enabled", "true");
        assert_eq!(
            cib.crm_config().map(|section| section.to_xml_compact()).as_deref(),
            Some(
                "<crm_config><cluster_property_set id=\"cib-bootstrap-options\"><nvpair id=\"cib-bootstrap-options-stonith-enabled\" name=\"stonith-enabled\" value=\"true\"/><nvpair id=\"cib-bootstrap-options-batch-limit\" name=\"batch-limit\" value=\"5\"/></cluster_property_set></crm_config>"
            )
        );
        let vm = cib.document().by_id("vm1").expect("vm1").node();
        cib.set_pair(vm, "meta_attributes", "vm1-meta", "target-role", "Stopped");
        assert_eq!(cib.resource("vm1").expect("vm1").meta("target-role"), Some("Stopped"));
    }

    #[test]
    fn another_configuration_leaves_the_status_alone() {
        let mut old = cib();
        old.bump_num_updates();
        let status = element("<node_state id='1' uname='n'/>");
        old.create_in("status", status.root()).expect("created");
        let loaded = Cib::parse(
            "<cib epoch='77'><configuration><resources/></configuration><status><x/></status></cib>",
        )
        .expect("parses");
        let mut new = old.clone();
        new.replace_configuration(loaded.configuration().expect("configuration"));
        new.bump_epoch();
        let patchset = Patchset::diff(&old, &new);
        assert!(
            !patchset.is_empty()
                && patchset.changes().all(|change| !change.path().starts_with("/cib/status"))
        );
        patchset.apply(&mut old).expect("applies");
        assert_eq!(old.version().to_string(), "0.1.0");
        assert_eq!(
            old.configuration().map(|c| c.to_xml_compact()).as_deref(),
            Some("<configuration><resources/></configuration>")
        );
        assert_eq!(old.node_states().count(), 1);
    }
}
