//! Checks that scores, durations, booleans and keywords are valid for their options.

use super::{Checker, named, nearest};
use crate::cib::Cib;
use crate::options::{
    ALIASES, CLUSTER_OPTIONS, DEFAULT_MARK, OPERATION_OPTIONS, OptionInfo, OptionType, RESOURCE_OPTIONS,
    canonical_property, find,
};
use crate::xml::Element;

/// Typed XML attributes, as element name, attribute name and type.
const TYPED: &[(&str, &str, OptionType)] = &[
    ("rsc_location", "score", OptionType::Score),
    ("rsc_location", "resource-discovery", OptionType::Select(&["always", "never", "exclusive"])),
    ("rsc_colocation", "score", OptionType::Score),
    ("rsc_colocation", "influence", OptionType::Boolean),
    ("rsc_order", "score", OptionType::Score),
    ("rsc_order", "kind", OptionType::Select(&["Mandatory", "Optional", "Serialize"])),
    ("rsc_order", "symmetrical", OptionType::Boolean),
    ("rsc_order", "require-all", OptionType::Boolean),
    ("rsc_ticket", "loss-policy", OptionType::Select(&["stop", "demote", "fence", "freeze"])),
    ("resource_set", "sequential", OptionType::Boolean),
    ("resource_set", "require-all", OptionType::Boolean),
    ("resource_set", "score", OptionType::Score),
    ("rule", "score", OptionType::Score),
    ("cluster_property_set", "score", OptionType::Score),
    ("meta_attributes", "score", OptionType::Score),
    ("instance_attributes", "score", OptionType::Score),
    ("fencing-level", "index", OptionType::Integer),
];

/// Prefixes of cluster properties that other programs' documentation has users set. They cause no warning.
const FOREIGN_PREFIXES: &[&str] = &["last-lrm-refresh", "hafen-", "maintenance-force"];

pub(super) fn check(checker: &mut Checker<'_>) {
    for element in checker.elements() {
        for (_, attribute, values) in TYPED.iter().filter(|(name, ..)| *name == element.name()) {
            typed(checker, element, attribute, *values);
        }
        match element.name() {
            "op" => operation(checker, element),
            "nvpair" => pair(checker, element),
            _ => {}
        }
    }
}

fn typed(checker: &mut Checker<'_>, element: Element<'_>, attribute: &str, values: OptionType) {
    if let Some(value) = element.attribute(attribute)
        && let Some(expected) = values.fault(value)
    {
        let problem = format!("{} has {attribute}=\"{value}\"", named(element));
        checker.error(element, problem, format!("expected {expected}"));
    }
}

fn operation(checker: &mut Checker<'_>, element: Element<'_>) {
    for (name, _) in element.attributes() {
        if let Some(option) = find(OPERATION_OPTIONS, name) {
            typed(checker, element, option.name, option.values);
        }
    }
    if element.attribute("name").is_none() && element.attribute("id-ref").is_none() {
        checker.error(
            element,
            format!("{} has no name", named(element)),
            "set `name` to the action, such as monitor".to_string(),
        );
    }
}

/// Deprecated keywords. They are accepted, but not suggested.
const SUPERSEDED: &[&str] = &["suicide", "Slave", "Master"];

/// Returns a message for each invalid option value, with the values that the option accepts.
#[must_use]
pub fn wrong_values(cib: &Cib) -> Vec<String> {
    let elements = cib.configuration().into_iter().flat_map(|configuration| configuration.descendants());
    elements.filter(|element| element.name() == "nvpair").filter_map(wrong_value).collect()
}

fn wrong_value(pair: Element<'_>) -> Option<String> {
    let (name, value) = (pair.attribute("name")?, pair.attribute("value")?);
    let name = if pair.parent()?.name() == "cluster_property_set" { canonical_property(name) } else { name };
    let option = find(options_of(pair.parent()?)?, name)?;
    let expected = option.values.fault(value).filter(|_| value != DEFAULT_MARK)?;
    let expected = match option.values {
        OptionType::Select(words) => {
            let words: Vec<&str> = words.iter().filter(|word| !SUPERSEDED.contains(word)).copied().collect();
            words.join(", ")
        }
        _ => format!("it takes {expected}"),
    };
    Some(format!("'{value}' is no value of {name}: {expected}"))
}

/// Returns the known options for this kind of set, or `None` if its names are arbitrary.
pub(super) fn options_of(set: Element<'_>) -> Option<&'static [OptionInfo]> {
    match (set.name(), set.parent().map_or("", Element::name)) {
        ("cluster_property_set", _) => Some(CLUSTER_OPTIONS),
        ("meta_attributes", "op" | "op_defaults") => Some(OPERATION_OPTIONS),
        ("meta_attributes", _) => Some(RESOURCE_OPTIONS),
        _ => None,
    }
}

/// Checks that an nvpair has a name, and validates its value if the option is known.
fn pair(checker: &mut Checker<'_>, element: Element<'_>) {
    let (Some(name), Some(value)) = (element.attribute("name"), element.attribute("value")) else {
        let reference = element.attribute("id-ref").is_some();
        if !reference && element.attribute("name").is_none() {
            checker.error(element, format!("{} has no name", named(element)), "set `name`".to_string());
        }
        return;
    };
    let Some(set) = element.parent() else { return };
    match options_of(set) {
        Some(_) if set.name() == "cluster_property_set" => property(checker, element, name, value),
        Some(options) => known(checker, element, name, value, options),
        None => {}
    }
}

fn property(checker: &mut Checker<'_>, element: Element<'_>, name: &str, value: &str) {
    if find(CLUSTER_OPTIONS, canonical_property(name)).is_some() {
        known(checker, element, canonical_property(name), value, CLUSTER_OPTIONS);
    } else if !FOREIGN_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
        let mut words: Vec<&str> = CLUSTER_OPTIONS.iter().map(|option| option.name).collect();
        words.extend(ALIASES.iter().map(|(alias, _)| alias));
        let hint = nearest(name, &words, "it has no effect; check its name");
        checker.warning(element, format!("the cluster has no property `{name}`"), hint);
    }
}

fn known(
    checker: &mut Checker<'_>,
    element: Element<'_>,
    name: &str,
    value: &str,
    table: &'static [OptionInfo],
) {
    if value != DEFAULT_MARK
        && let Some(option) = find(table, name)
        && let Some(expected) = option.values.fault(value)
    {
        checker.error(element, format!("`{name}` is set to `{value}`"), format!("expected {expected}"));
    }
}
