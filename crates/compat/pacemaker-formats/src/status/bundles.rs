//! Bundles, with a line for each of their replicas.

use hafen_scheduler::cluster::{ReplicaResources, ResourceId, container_of};

use super::{DisplayOptions, Listing, StatusFilter, StatusFormatter};
use crate::xml::XmlWriter;

impl StatusFormatter<'_, '_> {
    fn image_of(&self, bundle: ResourceId) -> &str {
        let image = self.cluster.rsc(bundle).element.children().find_map(|child| child.attribute("image"));
        image.unwrap_or_default()
    }

    /// Returns the replicas to show, with their numbers. One of a replica's parts must be selected, and its container must run on
    /// a selected node or not at all.
    fn shown_replicas(&self, bundle: ResourceId, only: &StatusFilter) -> Vec<(usize, &ReplicaResources)> {
        let is_shown = |(_, replica): &(usize, &ReplicaResources)| {
            let places = &self.cluster.rsc(replica.container).running_on;
            (places.is_empty() || places.iter().any(|node| only.node(*node)))
                && replica.parts().any(|part| only.resource(part))
        };
        self.cluster.rsc(bundle).replicas.iter().enumerate().filter(is_shown).collect()
    }

    pub(super) fn show_bundle(
        &self,
        out: &mut Listing,
        depth: usize,
        bundle: ResourceId,
        how: DisplayOptions<'_>,
    ) {
        let known = self.cluster.rsc(bundle);
        let (replicas, shown) = (&known.replicas, self.shown_replicas(bundle, how.only));
        if shown.is_empty() {
            return;
        }
        let unique = if known.unique { " (unique)" } else { "" };
        let set = if replicas.len() > 1 { " set" } else { "" };
        let mark = match (known.maintenance, known.managed) {
            (true, _) => " (maintenance)",
            (false, false) => " (unmanaged)",
            (false, true) => "",
        };
        out.title(
            depth,
            &format!("Container bundle{set}: {} [{}]{unique}{mark}", known.id, self.image_of(bundle)),
        );
        for (number, replica) in shown {
            if !how.detail && how.only.named(bundle) {
                self.show_replica(out, depth + 1, replica, how);
                continue;
            }
            if replicas.len() > 1 {
                out.item(depth + 1, &format!("Replica[{number}]"));
            }
            for part in replica.parts().filter(|part| how.only.resource(*part)) {
                self.show_primitive(out, depth + 2, part, DisplayOptions { detail: true, ..how });
            }
        }
    }

    /// Shows a replica in one line: the state of the contained resource, with the container's node.
    fn show_replica(
        &self,
        out: &mut Listing,
        depth: usize,
        replica: &ReplicaResources,
        how: DisplayOptions<'_>,
    ) {
        let container = replica.container;
        let shown_resource = replica.inside.unwrap_or(container);
        let mut words = self.cluster.rsc(replica.connection.unwrap_or(container)).id.clone();
        if let Some(address) = &replica.address {
            words.push_str(&format!(" ({address})"));
        }
        words.push_str(&format!("\t({}):\t", self.cluster.agent_of(shown_resource)));
        self.add_state(&mut words, shown_resource, &self.cluster.rsc(container).running_on, how);
        out.spans(depth, &[(self.css_class(shown_resource), words)]);
    }

    pub(super) fn bundle_xml(&self, xml: &mut XmlWriter, bundle: ResourceId, how: DisplayOptions<'_>) {
        let known = self.cluster.rsc(bundle);
        let shown = self.shown_replicas(bundle, how.only);
        if shown.is_empty() {
            return;
        }
        let kind = container_of(known.element);
        xml.open("bundle");
        xml.attribute("id", &known.id);
        xml.attribute("type", kind.map_or("", |container| container.name()));
        xml.attribute("image", self.image_of(bundle));
        xml.flag("unique", known.unique);
        xml.flag("maintenance", known.maintenance);
        xml.flag("managed", known.managed);
        xml.flag("failed", known.failed);
        for (number, replica) in shown {
            xml.open("replica");
            xml.attribute("id", &number.to_string());
            for part in replica.parts().filter(|part| how.only.resource(*part)) {
                self.resource_xml(xml, part, how);
            }
            xml.close();
        }
        xml.close();
    }
}
