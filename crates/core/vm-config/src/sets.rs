//! Reads and writes the `nvpair` sets of resources, with Pacemaker's rules of precedence.

use hafen_cib::free_id;
use hafen_cib::values::Score;
use hafen_cib::{Document, Element, NodeId};

/// Returns an element's sets of one kind (`meta_attributes`, `instance_attributes`) that have no rule. References are resolved,
/// and the highest score comes first.
fn plain_sets<'a>(element: Element<'a>, kind: &str) -> Vec<Element<'a>> {
    let own = element.children_named(kind);
    let resolved = own.filter_map(|set| match set.attribute("id-ref") {
        Some(id) => set.document().by_id(id),
        None => Some(set),
    });
    let mut sets: Vec<Element<'a>> = resolved.filter(|set| set.child("rule").is_none()).collect();
    let score = |set: &Element<'a>| set.attribute("score").and_then(Score::parse).unwrap_or_default();
    sets.sort_by_key(|set| std::cmp::Reverse(score(set)));
    sets
}

/// Returns the names and values in an element's sets of one kind, ordered by the set's score and then by position. The first
/// value of a name wins.
pub(crate) fn values<'a>(element: Element<'a>, kind: &str) -> Vec<(&'a str, &'a str)> {
    let mut found: Vec<(&str, &str)> = Vec::new();
    for set in plain_sets(element, kind) {
        for pair in set.children_named("nvpair") {
            let pair = match pair.attribute("id-ref") {
                Some(id) => pair.document().by_id(id).unwrap_or(pair),
                None => pair,
            };
            if let (Some(name), Some(value)) = (pair.attribute("name"), pair.attribute("value"))
                && found.iter().all(|(other, _)| *other != name)
            {
                found.push((name, value));
            }
        }
    }
    found
}

/// Appends a set of nvpairs to an element, unless `pairs` is empty.
pub fn append_set(document: &mut Document, parent: NodeId, kind: &str, id: &str, pairs: &[(&str, &str)]) {
    if pairs.is_empty() {
        return;
    }
    let set = document.append_element(parent, kind);
    document.set_attribute(set, "id", id);
    for (name, value) in pairs {
        append_pair(document, set, id, name, value);
    }
}

/// Appends operations. Each entry of `all` is a name, an interval and a timeout.
pub fn append_operations(
    document: &mut Document,
    primitive: NodeId,
    resource: &str,
    all: &[(&str, &str, &str)],
) {
    let operations = document.append_element(primitive, "operations");
    for &(name, interval, timeout) in all {
        let operation = document.append_element(operations, "op");
        let id = free_id(document, &format!("{resource}-{name}-{interval}"));
        for (attribute, value) in
            [("id", id.as_str()), ("name", name), ("interval", interval), ("timeout", timeout)]
        {
            document.set_attribute(operation, attribute, value);
        }
    }
}

fn append_pair(document: &mut Document, set: NodeId, set_id: &str, name: &str, value: &str) {
    let pair = document.append_element(set, "nvpair");
    document.set_attribute(pair, "id", &free_id(document, &format!("{set_id}-{name}")));
    document.set_attribute(pair, "name", name);
    document.set_attribute(pair, "value", value);
}

#[cfg(test)]
mod tests {
    use hafen_cib::Cib;

    use super::*;

    fn sample(meta: &str) -> Cib {
        let xml = format!(
            r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/>
            <resources><primitive id="a">{meta}</primitive><group id="g"><primitive id="b"/></group></resources>
            <constraints><rsc_colocation id="c1" rsc="b" with-rsc="a"/><rsc_order id="c2" first="g" then="b"/>
            <rsc_order id="c3"><resource_set id="s"><resource_ref id="a"/><resource_ref id="b"/></resource_set></rsc_order>
            <rsc_order id="c4"><resource_set id="s1"><resource_ref id="a"/></resource_set></rsc_order>
            </constraints></configuration><status/></cib>"#
        );
        Cib::parse(&xml).expect("a CIB")
    }

    fn role(cib: &Cib) -> Vec<(&str, &str)> {
        values(cib.document().by_id("a").expect("there"), "meta_attributes")
    }

    #[test]
    fn the_higher_score_counts_and_rules_are_left_alone() {
        let meta = r#"<meta_attributes id="m1"><nvpair id="n1" name="x" value="low"/></meta_attributes>
            <meta_attributes id="m2" score="5"><nvpair id="n2" name="x" value="high"/></meta_attributes>
            <meta_attributes id="m3" score="9"><rule id="r"/><nvpair id="n3" name="x" value="rule"/></meta_attributes>"#;
        assert_eq!(role(&sample(meta)), [("x", "high")]);
    }
}
