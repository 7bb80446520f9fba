//! An action's attributes in the graph. They are stored in layers, so that actions can share most of them.

use std::collections::BTreeMap;
use std::sync::Arc;

/// One layer of attributes.
pub(super) type Values = BTreeMap<String, String>;

/// The resource's parameters, and `CRM_meta_*`, by name.
#[derive(Clone, Default)]
pub struct Attributes {
    /// Shared by all actions of one kind on one resource.
    kind: Arc<Values>,
    /// Shared by all actions on one node. Overrides `kind`.
    node: Arc<Values>,
    /// Specific to this action. Overrides the other layers.
    own: Values,
}

impl Attributes {
    pub(crate) fn new(kind: Arc<Values>, node: Arc<Values>, own: Values) -> Attributes {
        Attributes { kind, node, own }
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        let layers = [&self.own, &*self.node, &*self.kind];
        layers.into_iter().find_map(|layer| layer.get(name)).map(String::as_str)
    }

    /// All attributes, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut layers = [&self.own, &*self.node, &*self.kind].map(|layer| layer.iter().peekable());
        std::iter::from_fn(move || {
            let least = layers.iter_mut().filter_map(|layer| layer.peek().map(|(name, _)| *name)).min()?;
            // Advance every layer past this name. The first layer that has it wins.
            let mut found = None;
            for layer in &mut layers {
                let next = layer.next_if(|(name, _)| *name == least);
                found = found.or(next);
            }
            found.map(|(name, value)| (name.as_str(), value.as_str()))
        })
    }
}

impl From<BTreeMap<String, String>> for Attributes {
    fn from(own: BTreeMap<String, String>) -> Attributes {
        Attributes { own, ..Attributes::default() }
    }
}

impl PartialEq for Attributes {
    fn eq(&self, other: &Attributes) -> bool {
        self.iter().eq(other.iter())
    }
}

impl std::fmt::Debug for Attributes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(pairs: &[(&str, &str)]) -> Values {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn layers_read_as_one() {
        let layered = Attributes::new(
            Arc::new(values(&[("a", "kind"), ("c", "kind"), ("e", "kind")])),
            Arc::new(values(&[("c", "node"), ("d", "node")])),
            values(&[("b", "own"), ("d", "own")]),
        );
        let flat = [("a", "kind"), ("b", "own"), ("c", "node"), ("d", "own"), ("e", "kind")];
        assert_eq!(layered.iter().collect::<Vec<_>>(), flat);
        for (name, value) in flat {
            assert_eq!(layered.get(name), Some(value), "{name}");
        }
        assert_eq!(layered.get("f"), None);
        assert_eq!(layered, Attributes::from(values(&flat)));
        assert_ne!(layered, Attributes::default());
    }
}
