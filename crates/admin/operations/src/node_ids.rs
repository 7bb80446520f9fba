//! Matches the `nodes` section of a changed configuration to the cluster's hosts.
//!
//! Constraints and attributes name a host, but its status and its orders go by its node ID. A configuration that was saved in
//! another cluster, or before a host was replaced, can pair a name with the ID of another host. Bans, standby and migrations would
//! then apply to the wrong one. So the name decides, and each entry gets the ID that its host has in this cluster.

use std::collections::BTreeSet;

use hafen_api::{Edit, HostReport};
use hafen_cib::Cib;
use hafen_cib::xml::{Document, Element};
use hafen_client::Client;

use crate::Failure;
use crate::consent::Consent;

/// Corrects the IDs in `after`, if the change adds a host's entry, or changes the name or ID of one.
pub(crate) fn correct_change(
    client: &mut Client,
    consent: &dyn Consent,
    before: &Cib,
    after: &mut Cib,
) -> Result<(), Failure> {
    if !names_and_ids(after.document()).is_subset(&names_and_ids(before.document())) {
        for warning in renumber(after.document_mut(), &client.status()?.hosts) {
            consent.warn(&warning);
        }
    }
    Ok(())
}

/// Corrects the IDs in each edit that replaces the whole configuration.
pub(crate) fn correct_edits(
    client: &mut Client,
    consent: &dyn Consent,
    edits: &mut [Edit],
) -> Result<(), Failure> {
    for edit in edits {
        if let Edit::ReplaceAll { xml } = edit {
            for warning in renumber_text(xml, &client.status()?.hosts) {
                consent.warn(&warning);
            }
        }
    }
    Ok(())
}

/// Returns the entries for hosts in a `<cib>` or a `<configuration>`.
fn host_entries(document: &Document) -> Vec<Element<'_>> {
    let root = document.root();
    let nodes = root.child("configuration").unwrap_or(root).child("nodes");
    let all = nodes.into_iter().flat_map(|nodes| nodes.children_named("node"));
    all.filter(|node| node.attribute("type") != Some("remote")).collect()
}

fn names_and_ids(document: &Document) -> BTreeSet<(Option<&str>, Option<&str>)> {
    host_entries(document).into_iter().map(|node| (node.attribute("uname"), node.id())).collect()
}

/// Like [`renumber`]. A text that needs no correction stays as it is, so that the line numbers in errors are those of the file.
fn renumber_text(xml: &mut String, hosts: &[HostReport]) -> Vec<String> {
    // The daemon refuses invalid XML, with the reason.
    let Ok(mut document) = Document::parse(xml) else { return Vec::new() };
    let warnings = renumber(&mut document, hosts);
    if !warnings.is_empty() {
        *xml = document.to_xml();
    }
    warnings
}

/// Gives each host's entry the host's ID, and removes the entries of other names that hold such an ID. Returns a warning for each.
fn renumber(document: &mut Document, hosts: &[HostReport]) -> Vec<String> {
    let text = |node: Element<'_>, name| node.attribute(name).unwrap_or_default().to_owned();
    let entries: Vec<_> = host_entries(document)
        .into_iter()
        .map(|node| (node.node(), text(node, "uname"), text(node, "id")))
        .collect();
    let mut warnings = Vec::new();
    for (node, name, id) in entries {
        let owner = hosts.iter().find(|host| host.id.to_string() == id);
        if owner.is_some_and(|owner| owner.name == name) {
            continue;
        }
        if let Some(host) = hosts.iter().find(|host| host.name == name) {
            document.set_attribute(node, "id", &host.id.to_string());
            warnings.push(format!("{name} keeps its node ID {} in this cluster, instead of {id}", host.id));
        } else if let Some(owner) = owner {
            document.remove(node);
            warnings.push(format!(
                "the node {name} and its attributes are left out: it is not a host of this cluster, and its ID {id} belongs to {}",
                owner.name
            ));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts() -> [HostReport; 3] {
        [("a", 1), ("b", 2), ("c", 3)].map(|(name, id)| HostReport {
            name: name.into(),
            id,
            ..HostReport::default()
        })
    }

    #[test]
    fn a_loaded_configuration_gets_the_node_ids_of_this_cluster() {
        let configuration = r#"<configuration><nodes><node id="1" uname="b"><instance_attributes id="nodes-1">
            <nvpair id="nodes-1-standby" name="standby" value="on"/></instance_attributes></node><node id="2" uname="a"/>
            <node id="3" uname="old"/><node id="7" uname="c"/><node id="8" uname="gone"/>
            <node id="far" uname="far" type="remote"/></nodes></configuration>"#;
        for mut xml in [configuration.to_owned(), format!("<cib>{configuration}</cib>")] {
            assert_eq!(renumber_text(&mut xml, &hosts()).len(), 4);
            let loaded =
                hafen_api::edited(&Cib::new(), &[Edit::ReplaceAll { xml }]).expect("a configuration");
            let nodes: Vec<_> = loaded.configured_nodes().map(|node| (node.uname(), node.id())).collect();
            assert_eq!(nodes, [("b", "2"), ("a", "1"), ("c", "3"), ("gone", "8"), ("far", "far")]);
            let owner = loaded.document().by_id("nodes-1").and_then(Element::parent);
            assert_eq!(owner.and_then(|node| node.attribute("uname")), Some("b"));
        }
    }

    #[test]
    fn a_configuration_with_the_right_node_ids_is_sent_as_it_is() {
        let given = "<configuration>\n\n<nodes><node uname='b' id='2'/></nodes></configuration>";
        let mut xml = given.to_owned();
        assert!(renumber_text(&mut xml, &hosts()).is_empty());
        assert_eq!(xml, given);
    }
}
