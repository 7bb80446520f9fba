//! The constraints around a resource, as `crm_resource --constraints` shows them.

use std::collections::BTreeSet;

use hafen_scheduler::cluster::{Colocation, ResourceId};
use hafen_scheduler::score;

use super::query::QueryOutput;
use super::{Listing, StatusFormatter};
use crate::xml::XmlWriter;

/// The direction in which colocations are followed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    /// Other resources are colocated with this one.
    Others,
    /// This resource is colocated with others.
    Itself,
}

struct Walk {
    out: Listing,
    xml: XmlWriter,
    /// The resources already visited. Reaching one again is shown as a loop.
    seen: BTreeSet<ResourceId>,
    all: bool,
}

impl StatusFormatter<'_, '_> {
    /// Lists a resource's constraints. The cluster's constraints must be unpacked, and its colocations ranked.
    pub(super) fn constraints_output(&self, resource: ResourceId, all: bool) -> QueryOutput {
        let mut walk =
            Walk { out: Listing::default(), xml: XmlWriter::default(), seen: BTreeSet::new(), all };
        walk.xml.open("constraints");
        self.add_locations(&mut walk, 0, resource);
        for side in [Side::Others, Side::Itself] {
            walk.seen.clear();
            self.add_colocations(&mut walk, 0, resource, side);
        }
        // Top-level titles have no bullet.
        let lines = walk.out.text.lines().map(|line| line.strip_prefix("* ").unwrap_or(line));
        QueryOutput { text: lines.map(|line| format!("{line}\n")).collect(), xml: walk.xml.finish() }
    }

    fn add_locations(&self, walk: &mut Walk, depth: usize, resource: ResourceId) {
        let mut begun = false;
        for &at in self.cluster.rsc(resource).locations.iter().rev() {
            let location = &self.cluster.locations[at];
            let (id, name) = (location.rule.as_ref().unwrap_or(&location.id), &self.cluster.rsc(resource).id);
            for (node, score) in location.nodes.iter().rev() {
                let (node, score) = (&self.cluster.node(*node).uname, score::text(*score));
                if !std::mem::replace(&mut begun, true) {
                    walk.out.item(depth, "Locations:");
                }
                walk.out.item(depth + 1, &format!("Node {node} (score={score}, id={id}, rsc={name})"));
                walk.xml.open("rsc_location");
                for (attribute, value) in [("node", node), ("rsc", name), ("id", id), ("score", &score)] {
                    walk.xml.attribute(attribute, value);
                }
                walk.xml.close();
            }
        }
    }

    fn add_colocations(&self, walk: &mut Walk, depth: usize, resource: ResourceId, side: Side) {
        let known = self.cluster.rsc(resource);
        if !walk.seen.insert(resource) {
            return;
        }
        let (list, title) = match side {
            Side::Others => (&known.with_this, format!("Resources colocated with {}:", known.id)),
            Side::Itself => (&known.this_with, format!("Resources {} is colocated with:", known.id)),
        };
        for (place, &at) in list.iter().enumerate() {
            if place == 0 {
                walk.out.item(depth, &title);
            }
            let colocation = &self.cluster.colocations[at];
            let (other, role) = match side {
                Side::Others => (colocation.dependent, colocation.primary_role.map(|role| ("needs", role))),
                Side::Itself => (colocation.primary, colocation.primary_role.map(|role| ("with", role))),
            };
            let (id, name) = (&colocation.id, &self.cluster.rsc(other).id);
            self.colocation_element(walk, colocation);
            if walk.seen.contains(&other) {
                walk.out.item(depth + 1, &format!("{name} (id={id} - loop)"));
                continue;
            }
            let role = role.map_or_else(String::new, |(word, role)| format!(", {word} role={}", role.name()));
            let score = score::text(colocation.score);
            walk.out.item(depth + 1, &format!("{name} (score={score}{role}, id={id})"));
            self.add_locations(walk, depth + 2, other);
            if walk.all {
                self.add_colocations(walk, depth + 2, other, side);
            }
        }
    }

    fn colocation_element(&self, walk: &mut Walk, colocation: &Colocation) {
        let xml = &mut walk.xml;
        xml.open("rsc_colocation");
        xml.attribute("id", &colocation.id);
        xml.attribute("rsc", &self.cluster.rsc(colocation.dependent).id);
        xml.attribute("with-rsc", &self.cluster.rsc(colocation.primary).id);
        xml.attribute("score", &score::text(colocation.score));
        xml.attribute("node-attribute", colocation.node_attribute.as_deref().unwrap_or("#uname"));
        for (name, role) in
            [("rsc-role", colocation.dependent_role), ("with-rsc-role", colocation.primary_role)]
        {
            if let Some(role) = role {
                xml.attribute(name, role.name());
            }
        }
        xml.close();
    }
}
