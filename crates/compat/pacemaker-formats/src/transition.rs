//! The `Transition Summary:` section, with one line for each change of a node or resource, and its reason.

use std::fmt::Write as _;

use hafen_scheduler::cluster::{Cluster, NodeChange, ResourceChange, Role};

use crate::Format;
use crate::xml::XmlWriter;

/// Whether a change is shown with its roles. A plain `Started` role is omitted.
fn has_roles(change: &ResourceChange) -> bool {
    change.role > Role::Started || change.next_role > Role::Unpromoted
}

/// Minimum width of the columns.
const LEAST_WIDTH: usize = 5;

/// The summary of a planned transition, as a whole section: `Transition Summary:`, or `<actions>`.
pub(crate) fn transition_summary(cluster: &Cluster<'_>, format: Format) -> String {
    let nodes = cluster.node_changes();
    let changes = cluster.changes();
    match format {
        Format::Text => summary_text(cluster, &nodes, &changes),
        Format::Xml => summary_xml(cluster, &nodes, &changes),
    }
}

/// Returns a node's name. A guest node also names its VM resource, because stopping that fences it.
fn node_name(cluster: &Cluster<'_>, change: &NodeChange) -> String {
    let name = &cluster.node(change.node).uname;
    match cluster.guest_resource_of(change.node) {
        Some(guest_resource) => format!("{name} (resource: {})", cluster.rsc(guest_resource).id),
        None => name.clone(),
    }
}

fn summary_text(cluster: &Cluster<'_>, nodes: &[NodeChange], changes: &[ResourceChange]) -> String {
    let mut text = String::from("Transition Summary:\n");
    for change in nodes {
        let name = node_name(cluster, change);
        let _ = match &change.reason {
            Some(reason) => writeln!(text, "  * {} {name} '{reason}'", change.task),
            None => writeln!(text, "  * {} {name}", change.task),
        };
    }
    let details: Vec<String> = changes.iter().map(|change| detail(cluster, change)).collect();
    let (mut name_width, mut detail_width) = (LEAST_WIDTH, LEAST_WIDTH);
    for (change, detail) in changes.iter().zip(&details) {
        let length = cluster.rsc(change.resource).id.len();
        if length > name_width {
            name_width = length + 2;
        }
        detail_width = detail_width.max(detail.len());
    }
    for (change, detail) in changes.iter().zip(&details) {
        let _ = write!(
            text,
            "  * {:<8}   {:<name_width$}   ( {detail:>detail_width$} )",
            change.verb.word(),
            cluster.rsc(change.resource).id,
        );
        let (reason, blocked) = cluster.why(change);
        match (reason, blocked) {
            (Some(reason), true) => _ = write!(text, "  due to {reason} (blocked)"),
            (Some(reason), false) => _ = write!(text, "  due to {reason}"),
            (None, true) => text.push_str("  blocked"),
            (None, false) => {}
        }
        text.push('\n');
    }
    text
}

/// Describes the source and target nodes and roles of a change.
fn detail(cluster: &Cluster<'_>, change: &ResourceChange) -> String {
    let name = |node| cluster.node(node).uname.as_str();
    let (role, next_role) = (change.role.name(), change.next_role.name());
    let with_role = has_roles(change);
    let same_role = change.role == change.next_role;
    match (change.from, change.to) {
        (None, None) => String::new(),
        (None, Some(to)) if with_role => format!("{role} -> {next_role} {}", name(to)),
        (None, Some(to)) => name(to).to_owned(),
        (Some(from), None) if with_role => format!("{role} {}", name(from)),
        (Some(from), None) => name(from).to_owned(),
        (Some(from), Some(to)) => match (with_role, same_role, from == to) {
            (true, true, true) => format!("{role} {}", name(from)),
            (false, true, true) => name(from).to_owned(),
            (true, true, false) => format!("{} -> {} {role}", name(from), name(to)),
            (false, true, false) => format!("{} -> {}", name(from), name(to)),
            (_, false, true) => format!("{role} -> {next_role} {}", name(from)),
            (_, false, false) => format!("{role} {} -> {next_role} {}", name(from), name(to)),
        },
    }
}

fn summary_xml(cluster: &Cluster<'_>, nodes: &[NodeChange], changes: &[ResourceChange]) -> String {
    let mut xml = XmlWriter::default();
    xml.open("actions");
    for change in nodes {
        xml.open("node_action");
        xml.attribute("task", &change.task);
        xml.attribute("node", &node_name(cluster, change));
        if let Some(reason) = &change.reason {
            xml.attribute("reason", reason);
        }
        xml.close();
    }
    for change in changes {
        change_xml(cluster, &mut xml, change);
    }
    xml.finish()
}

fn change_xml(cluster: &Cluster<'_>, xml: &mut XmlWriter, change: &ResourceChange) {
    let name = |node| cluster.node(node).uname.as_str();
    let with_role = has_roles(change);
    let same_role = change.role == change.next_role;
    xml.open("rsc_action");
    xml.attribute("action", &change.verb.word().to_ascii_lowercase());
    xml.attribute("resource", &cluster.rsc(change.resource).id);
    let role = change.role.name();
    let next_role = change.next_role.name();
    match (change.from, change.to) {
        (None, None) => {}
        (None, Some(to)) => {
            if with_role {
                xml.attribute("role", role);
                xml.attribute("next-role", next_role);
            }
            xml.attribute(if has_roles(change) { "dest" } else { "node" }, name(to));
        }
        (Some(from), None) => {
            if with_role {
                xml.attribute("role", role);
            }
            xml.attribute("node", name(from));
        }
        (Some(from), Some(to)) => {
            let moves = from != to;
            if with_role || !same_role {
                xml.attribute("role", role);
            }
            if !same_role {
                xml.attribute("next-role", next_role);
            }
            if moves {
                xml.attribute("source", name(from));
                xml.attribute("dest", name(to));
            } else {
                xml.attribute("source", name(from));
            }
        }
    }
    let (reason, blocked) = cluster.why(change);
    if let Some(reason) = reason {
        xml.attribute("reason", &reason);
    }
    if blocked {
        xml.flag("blocked", true);
    }
    xml.close();
}
