//! Bundles, with a line for each of their replicas.

use hafen_scheduler::cluster::{Replica, ResourceId, container_of};

use super::{How, Listing, Teller};
use crate::xml::XmlWriter;

impl Teller<'_, '_> {
    fn image_of(&self, bundle: ResourceId) -> &str {
        let image = self.cluster.rsc(bundle).element.children().find_map(|child| child.attribute("image"));
        image.unwrap_or_default()
    }

    pub(super) fn show_bundle(&self, out: &mut Listing, depth: usize, bundle: ResourceId, how: How<'_>) {
        let known = self.cluster.rsc(bundle);
        let replicas = &known.replicas;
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
        for (number, replica) in replicas.iter().enumerate() {
            if !how.inactive && !replica.parts().any(|part| self.cluster.is_active(part, false)) {
                continue;
            }
            if !how.detail {
                self.show_replica(out, depth + 1, replica, how);
                continue;
            }
            if replicas.len() > 1 {
                out.item(depth + 1, &format!("Replica[{number}]"));
            }
            for part in replica.parts() {
                self.show_primitive(out, depth + 2, part, how);
            }
        }
    }

    /// A replica in one line: what runs inside, as if it ran where the container does.
    fn show_replica(&self, out: &mut Listing, depth: usize, replica: &Replica, how: How<'_>) {
        let container = replica.container;
        let told = replica.inside.unwrap_or(container);
        let mut words = self.cluster.rsc(replica.connection.unwrap_or(container)).id.clone();
        if let Some(address) = &replica.address {
            words.push_str(&format!(" ({address})"));
        }
        words.push_str(&format!("\t({}):\t", self.cluster.agent_of(told)));
        self.add_state(&mut words, told, &self.cluster.rsc(container).running_on, how);
        out.spans(depth, &[(self.look(told), words)]);
    }

    pub(super) fn bundle_xml(&self, xml: &mut XmlWriter, bundle: ResourceId, how: How<'_>) {
        let known = self.cluster.rsc(bundle);
        let kind = container_of(known.element);
        xml.open("bundle");
        xml.attribute("id", &known.id);
        xml.attribute("type", kind.map_or("", |container| container.name()));
        xml.attribute("image", self.image_of(bundle));
        xml.flag("unique", known.unique);
        xml.flag("maintenance", known.maintenance);
        xml.flag("managed", known.managed);
        xml.flag("failed", known.failed);
        for (number, replica) in known.replicas.iter().enumerate() {
            xml.open("replica");
            xml.attribute("id", &number.to_string());
            for part in replica.parts() {
                self.resource_xml(xml, part, how);
            }
            xml.close();
        }
        xml.close();
    }
}
