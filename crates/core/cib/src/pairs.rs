//! Sets and removes nvpairs in an element's sets: options, parameters and attributes.

use crate::cib::Cib;
use crate::xml::{Element, NodeId};

/// Optional IDs that select the set and the nvpair to write.
#[derive(Clone, Copy, Debug, Default)]
pub struct PairIds<'a> {
    /// The ID of the set, which may have a rule. A missing set is created.
    pub set: Option<&'a str>,
    /// The ID of the nvpair.
    pub pair: Option<&'a str>,
}

/// The result of setting an nvpair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PairSet {
    /// The ID of the nvpair.
    pub id: String,
    /// The ID of the set if the nvpair was created, or `None` if it was updated.
    pub set: Option<String>,
}

/// Returns `wanted`, with a numeric suffix if that ID is taken.
pub fn free_id(document: &crate::Document, wanted: &str) -> String {
    let mut id = wanted.to_owned();
    let mut number = 1_u32;
    while document.by_id(&id).is_some() {
        id = format!("{wanted}-{number}");
        number += 1;
    }
    id
}

impl Cib {
    /// Sets an nvpair in the sets named `kind` below `owner`. Updates an existing nvpair, or else adds one to the set `set_id` or
    /// another set without a rule.
    pub fn set_pair(&mut self, owner: NodeId, kind: &str, set_id: &str, name: &str, value: &str) {
        self.set_pair_at(owner, (kind, set_id), PairIds::default(), name, |_| value.to_owned());
    }

    /// Like [`Cib::set_pair`], but `ids` can select the set and the nvpair. `value` is called with the old value, if any.
    ///
    /// If the name occurs in several sets, a set without a rule is preferred. A new nvpair is never added to a set with a rule,
    /// unless `ids` names that set.
    pub fn set_pair_at(
        &mut self,
        owner: NodeId,
        (kind, default_set): (&str, &str),
        ids: PairIds<'_>,
        name: &str,
        value: impl FnOnce(Option<&str>) -> String,
    ) -> PairSet {
        if let Some(old) = self.old_pair(owner, kind, ids, name) {
            let (node, id) = (old.node(), old.id().unwrap_or_default().to_owned());
            let value = value(old.attribute("value"));
            self.document_mut().set_attribute(node, "value", &value);
            return PairSet { id, set: None };
        }
        let set = self.set_for_new(owner, kind, default_set, ids.set);
        let set_id = self.document().element(set).id().unwrap_or(default_set).to_owned();
        let id = ids.pair.map_or_else(|| sanitized(&format!("{set_id}-{name}")), str::to_owned);
        let document = self.document_mut();
        let pair = document.append_element(set, "nvpair");
        for (attribute, value) in [("id", id.as_str()), ("name", name), ("value", &value(None))] {
            document.set_attribute(pair, attribute, value);
        }
        PairSet { id, set: Some(set_id) }
    }

    /// Finds the nvpair with this name, preferring sets without a rule.
    fn old_pair(&self, owner: NodeId, kind: &str, ids: PairIds<'_>, name: &str) -> Option<Element<'_>> {
        let is_meant = |set: &Element<'_>| ids.set.is_none_or(|id| set.id() == Some(id));
        let fits = |pair: &Element<'_>| {
            pair.attribute("name") == Some(name) && ids.pair.is_none_or(|id| pair.id() == Some(id))
        };
        let sets = || self.document().element(owner).children_named(kind).filter(is_meant);
        let in_order = sets().filter(always_holds).chain(sets().filter(|set| !always_holds(set)));
        in_order.flat_map(|set| set.children_named("nvpair")).find(fits)
    }

    /// Returns the set for a new nvpair, and creates it if needed.
    fn set_for_new(&mut self, owner: NodeId, kind: &str, default: &str, named: Option<&str>) -> NodeId {
        let sets = || self.document().element(owner).children_named(kind);
        let with_id = |id: &str| sets().find(|set| is_own(set) && set.id() == Some(id));
        let found = match named {
            Some(id) => with_id(id),
            None => with_id(default).filter(always_holds).or_else(|| sets().find(always_holds)),
        };
        if let Some(set) = found {
            return set.node();
        }
        let id = named.map_or_else(|| self.free_id(default), str::to_owned);
        let document = self.document_mut();
        let set = document.append_element(owner, kind);
        document.set_attribute(set, "id", &id);
        set
    }

    /// Returns `wanted`, with a numeric suffix if that ID is taken.
    fn free_id(&self, wanted: &str) -> String {
        let is_free = |id: &String| self.document().by_id(id).is_none();
        let numbered = (1_u32..).map(|number| format!("{wanted}-{number}"));
        std::iter::once(wanted.to_owned()).chain(numbered).find(is_free).unwrap_or_default()
    }

    /// Removes one nvpair with this name from the sets below `owner`, preferring sets without a rule.
    pub fn remove_pair(&mut self, owner: NodeId, kind: &str, name: &str) {
        if let Some(pair) = self.old_pair(owner, kind, PairIds::default(), name).map(Element::node) {
            self.document_mut().remove(pair);
        }
    }

    /// Sets a cluster property. Updates an existing nvpair, or else adds one to `cib-bootstrap-options` or another set without a
    /// rule.
    pub fn set_property(&mut self, name: &str, value: &str) {
        let section = self.section_or_new("crm_config");
        self.set_pair(section, "cluster_property_set", "cib-bootstrap-options", name, value);
    }
}

/// Whether a set has its own nvpairs instead of an `id-ref`.
fn is_own(set: &Element<'_>) -> bool {
    set.attribute("id-ref").is_none()
}

/// Whether a set has its own nvpairs and no rule, and so always applies.
fn always_holds(set: &Element<'_>) -> bool {
    is_own(set) && set.child("rule").is_none()
}

/// Replaces the characters that an ID must not contain with `.`.
fn sanitized(id: &str) -> String {
    let fits = |letter: char| letter.is_alphanumeric() || matches!(letter, '-' | '_' | '.');
    id.chars().map(|letter| if fits(letter) { letter } else { '.' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a CIB with these property sets.
    fn cib(sets: &str) -> Cib {
        Cib::parse(&format!("<cib><configuration><crm_config>{sets}</crm_config></configuration></cib>"))
            .expect("a CIB")
    }

    /// Lists each nvpair as `SET NAME=VALUE`.
    fn held(cib: &Cib) -> Vec<String> {
        let sets = cib.crm_config().into_iter().flat_map(Element::children);
        let text = |element: Element<'_>, name| element.attribute(name).unwrap_or_default().to_owned();
        let pairs = sets.flat_map(|set| set.children_named("nvpair").map(move |pair| (set, pair)));
        pairs
            .map(|(set, pair)| format!("{} {}={}", text(set, "id"), text(pair, "name"), text(pair, "value")))
            .collect()
    }

    const NIGHT: &str = "<cluster_property_set id='night' score='9'><rule id='r'/>\
                         <nvpair id='n' name='batch-limit' value='1'/></cluster_property_set>";

    #[test]
    fn what_is_new_stays_out_of_sets_that_hold_at_times() {
        let mut cib = cib(NIGHT);
        cib.set_property("batch-limit", "2");
        cib.set_property("maintenance-mode", "true");
        assert_eq!(held(&cib), ["night batch-limit=2", "cib-bootstrap-options maintenance-mode=true"]);
    }

    #[test]
    fn a_rule_in_the_usual_set_keeps_new_pairs_out_of_it() {
        let ruled = NIGHT.replace("'night'", "'cib-bootstrap-options'");
        let mut one = cib(&ruled);
        one.set_property("maintenance-mode", "true");
        assert_eq!(
            held(&one),
            ["cib-bootstrap-options batch-limit=1", "cib-bootstrap-options-1 maintenance-mode=true"]
        );
        let mut other = cib(&format!("{ruled}<cluster_property_set id='day'/>"));
        other.set_property("maintenance-mode", "true");
        assert_eq!(held(&other)[1], "day maintenance-mode=true");
    }

    #[test]
    fn of_several_pairs_the_one_that_always_holds_is_changed() {
        let day = "<cluster_property_set id='day'><nvpair id='d' name='batch-limit' value='2'/></cluster_property_set>";
        let mut cib = cib(&format!("{NIGHT}{day}"));
        cib.set_property("batch-limit", "3");
        assert_eq!(held(&cib), ["night batch-limit=1", "day batch-limit=3"]);
    }

    #[test]
    fn a_set_that_is_named_is_taken_with_its_rule() {
        let mut cib = cib(NIGHT);
        let section = cib.section_or_new("crm_config");
        let kind = ("cluster_property_set", "cib-bootstrap-options");
        let night = PairIds { set: Some("night"), pair: None };
        let new = cib.set_pair_at(section, kind, night, "a b", |old| format!("{old:?}"));
        assert_eq!(new, PairSet { id: "night-a.b".to_owned(), set: Some("night".to_owned()) });
        let old = cib.set_pair_at(section, kind, night, "batch-limit", |old| format!("{old:?}"));
        assert_eq!(old, PairSet { id: "n".to_owned(), set: None });
        assert_eq!(held(&cib), ["night batch-limit=Some(\"1\")", "night a b=None"]);
    }
}
