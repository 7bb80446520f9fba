//! Schema upgrade of resources and their operations.

use super::{OLD_PREFIX, PREFIX, Upgrader};
use crate::xml::{Element, NodeId};

/// Agent classes that the current schema lacks, each with advice.
const DROPPED_CLASSES: [(&str, &str); 2] = [
    ("nagios", "run the check by an agent of class `ocf`"),
    ("upstart", "make it a systemd unit (class `systemd`)"),
];

/// Returns the reason why a resource is unsupported, and a hint, or `None` if it is supported.
fn why_dropped(element: Element<'_>) -> Option<(String, &'static str)> {
    match element.name() {
        "primitive" | "template" => {
            let (class, hint) =
                DROPPED_CLASSES.iter().find(|(class, _)| element.attribute("class") == Some(class))?;
            Some((format!("agents of class `{class}` are not supported any more"), hint))
        }
        "bundle" if element.child("rkt").is_some() => {
            Some(("rkt is not supported any more".to_owned(), "run its containers by podman or docker"))
        }
        _ => None,
    }
}

impl Upgrader<'_> {
    /// Applies the operation changes of schema 3.0. `requires` of a start becomes a meta attribute of the resource. Operation
    /// parameters that were meant as options are dropped.
    pub(super) fn old_operations(&mut self) {
        for operation in
            self.find(|element| element.name() == "op" && element.attribute("requires").is_some())
        {
            let (requires, id) = (self.value(operation, "requires"), self.value(operation, "id"));
            self.unset(operation, "requires");
            let element = self.element(operation);
            let resource = element.parent().and_then(Element::parent).map(Element::node);
            if let Some(resource) = resource.filter(|_| matches!(element.attribute("name"), Some("start"))) {
                let set = self.own_options(resource);
                let pair = format!("{OLD_PREFIX}{id}-meta-requires");
                self.add(set, "nvpair", &[("id", &pair), ("name", "requires"), ("value", &requires)]);
            }
        }
        let dropped = self.find(|element| {
            let parent = element.parent();
            let in_operation = parent.and_then(Element::parent).is_some_and(|around| around.name() == "op");
            let set = parent.map_or("", Element::name);
            let name = element.attribute("name").unwrap_or_default();
            element.name() == "nvpair"
                && in_operation
                && (set == "meta_attributes" && name == "requires"
                    || set == "instance_attributes" && matches!(name, "requires" | "timeout"))
        });
        for pair in &dropped {
            self.lose_option_of_operation(*pair);
        }
        self.remove_all(&dropped);
        let emptied = self.find(|element| {
            element.name() == "instance_attributes"
                && element.parent().is_some_and(|parent| parent.name() == "op")
                && element.children().next().is_none()
                && element.attribute("id-ref").is_none()
        });
        self.remove_all(&emptied);
    }

    fn lose_option_of_operation(&mut self, pair: NodeId) {
        let operation = self.element(pair).parent().and_then(Element::parent);
        let is_start = operation.is_some_and(|operation| operation.attribute("name") == Some("start"));
        let hint = match self.value(pair, "name").as_str() {
            "timeout" => "set the attribute `timeout` of the operation",
            // `requires` had an effect only on a start.
            _ if !is_start => return,
            _ => "set the meta attribute `requires` of the resource",
        };
        self.lose(pair, "it is no longer an operation parameter", hint);
    }

    /// Returns the resource's `meta_attributes` set for upgraded options, and creates it if it is missing.
    fn own_options(&mut self, resource: NodeId) -> NodeId {
        let id = format!("{OLD_PREFIX}{}-meta", self.value(resource, "id"));
        let known = self.element(resource).children().find(|set| set.id() == Some(id.as_str()));
        match known.map(Element::node) {
            Some(known) => known,
            None => self.add(resource, "meta_attributes", &[("id", &id)]),
        }
    }

    /// Drops `score-attribute` and `score-attribute-mangle` from colocations.
    pub(super) fn old_colocations(&mut self) {
        for colocation in self.find(|element| element.name() == "rsc_colocation") {
            for name in ["score-attribute", "score-attribute-mangle"] {
                if self.element(colocation).attribute(name).is_some() {
                    let what =
                        format!("`{name}` of <rsc_colocation id=\"{}\">", self.value(colocation, "id"));
                    let why = "the score of a colocation cannot come from node attributes any more";
                    self.lose_part(colocation, what, why, "give it a `score`");
                }
                self.unset(colocation, name);
            }
        }
    }

    /// Removes unsupported resources and all references to them. Also renames a container's `masters` to `promoted-max`.
    pub(super) fn dropped_resources(&mut self) {
        let mut gone = self.find(|element| why_dropped(element).is_some());
        for node in &gone {
            if let Some((why, hint)) = why_dropped(self.element(*node)) {
                self.lose(*node, &why, hint);
            }
        }
        for container in self.find(|element| matches!(element.name(), "docker" | "podman")) {
            if let Some(masters) = self.element(container).attribute("masters").map(str::to_owned) {
                self.unset(container, "masters");
                if self.element(container).attribute("promoted-max").is_none() {
                    self.set(container, "promoted-max", &masters);
                }
            }
        }
        let templates = self.ids_of(&gone);
        let made = self.find(|element| {
            element.attribute("template").is_some_and(|template| templates.iter().any(|id| id == template))
        });
        for node in &made {
            let why = format!("it is made from the template `{}`", self.value(*node, "template"));
            self.lose(*node, &why, "");
        }
        gone.extend(made);
        let mut ids = Vec::new();
        while !gone.is_empty() {
            ids.extend(self.ids_of(&gone));
            gone.sort();
            self.remove_all(&gone);
            gone = self.find(|element| {
                matches!(element.name(), "group" | "clone" | "master")
                    && !element.children().any(|child| matches!(child.name(), "primitive" | "group"))
            });
            self.lose_emptied(&gone);
            if ids.is_empty() {
                break;
            }
        }
        if !ids.is_empty() {
            self.forget(&ids);
        }
    }

    fn ids_of(&self, nodes: &[NodeId]) -> Vec<String> {
        nodes.iter().map(|node| self.value(*node, "id")).collect()
    }

    fn lose_emptied(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.lose(*node, "nothing is left in it", "");
        }
    }

    /// Removes the constraints, set members and tag members that name these resources, and any elements that this leaves empty.
    fn forget(&mut self, ids: &[String]) {
        let names = |element: Element<'_>, attribute: &str| {
            element.attribute(attribute).is_some_and(|id| ids.iter().any(|gone| gone == id))
        };
        let constraints = self.find(|element| match element.name() {
            "rsc_location" | "rsc_ticket" => names(element, "rsc"),
            "rsc_colocation" => names(element, "rsc") || names(element, "with-rsc"),
            "rsc_order" => names(element, "first") || names(element, "then"),
            "resource_ref" | "obj_ref" => names(element, "id"),
            _ => false,
        });
        for node in &constraints {
            let named = ["rsc", "with-rsc", "first", "then", "id"].map(|name| self.value(*node, name));
            let resource = named.iter().find(|id| ids.contains(id)).map_or("", String::as_str);
            let why = format!("it names `{resource}`, which is dropped");
            self.lose(*node, &why, "");
        }
        self.remove_all(&constraints);
        loop {
            let emptied = self.find(|element| {
                let empty = element.children().next().is_none();
                match element.name() {
                    "resource_set" => empty && element.attribute("id-ref").is_none(),
                    "tag" => empty,
                    "rsc_colocation" => empty && element.attribute("rsc").is_none(),
                    "rsc_order" => empty && element.attribute("first").is_none(),
                    "rsc_ticket" => empty && element.attribute("rsc").is_none(),
                    _ => false,
                }
            });
            if emptied.is_empty() {
                return;
            }
            self.lose_emptied(&emptied);
            self.remove_all(&emptied);
        }
    }

    /// Converts each `<master>` to a promotable clone.
    pub(super) fn masters(&mut self) {
        for master in self.find(|element| element.name() == "master") {
            let clone = self.rename(master, "clone");
            let id = format!("{PREFIX}promotable-legacy-{}-meta_attributes", self.value(clone, "id"));
            let set = self.insert(clone, 0, "meta_attributes", &[("id", &id), ("score", "INFINITY")]);
            let pair = format!("{id}-promotable");
            self.add(set, "nvpair", &[("id", &pair), ("name", "promotable"), ("value", "true")]);
        }
    }
}
