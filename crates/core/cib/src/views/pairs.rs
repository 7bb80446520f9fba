//! Views of nvpair sets: `instance_attributes`, `meta_attributes`, `utilization` and cluster properties.

use crate::values::Score;
use crate::xml::Element;

/// A callback that evaluates the `<rule>` of a set.
pub type RuleHolds<'r> = &'r dyn Fn(Element<'_>) -> bool;

/// The rule callback that skips all sets with a rule.
pub const NO_RULES: RuleHolds<'static> = &|_| false;

/// Limit of the length of an `id-ref` chain.
const REFERENCES_MAXIMUM: usize = 16;

/// An element's nvpair sets of one kind, in order of precedence.
#[derive(Debug, Clone)]
pub struct Pairs<'a> {
    sets: Vec<Element<'a>>,
}

impl<'a> Pairs<'a> {
    /// Collects the sets named `set_name` below `owner` whose rules pass. The set with the ID `first_id` comes first. The others
    /// follow by descending `score`, then in document order.
    pub fn of(owner: Element<'a>, set_name: &str, first_id: Option<&str>, rules: RuleHolds<'_>) -> Pairs<'a> {
        let referred = owner.children_named(set_name).filter_map(follow);
        let mut sets: Vec<Element<'a>> = referred.filter(|set| set.child("rule").is_none_or(rules)).collect();
        sets.sort_by_key(|set| {
            let score = set.attribute("score").and_then(Score::parse).unwrap_or_default();
            (set.id() != first_id || first_id.is_none(), std::cmp::Reverse(score))
        });
        Pairs { sets }
    }

    pub fn get(&self, name: &str) -> Option<&'a str> {
        self.iter().find(|(found, _)| *found == name).map(|(_, value)| value)
    }

    /// Returns all pairs in order of precedence. The first pair with a name applies.
    pub fn iter(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.sets.iter().flat_map(|set| set.children_named("nvpair")).filter_map(pair)
    }
}

/// Resolves an element's `id-ref`, or returns the element if it has none. Returns `None` for a broken or overlong chain.
pub(crate) fn follow(mut element: Element<'_>) -> Option<Element<'_>> {
    for _ in 0..REFERENCES_MAXIMUM {
        match element.attribute("id-ref") {
            Some(id) => {
                element = element.document().by_id(id).filter(|found| found.name() == element.name())?
            }
            None => return Some(element),
        }
    }
    None
}

/// Returns the name and value of an `<nvpair>`. A reference may override the name.
fn pair(element: Element<'_>) -> Option<(&str, &str)> {
    Some((name_of(element)?, follow(element)?.attribute("value")?))
}

/// Returns the name of an `<nvpair>`, or else that of the nvpair that it refers to.
pub(crate) fn name_of(element: Element<'_>) -> Option<&str> {
    element.attribute("name").or_else(|| follow(element)?.attribute("name"))
}
