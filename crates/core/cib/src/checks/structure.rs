//! Checks of IDs, and of the structure of resources and constraints.

use std::collections::{BTreeMap, BTreeSet};

use super::{Checker, named};
use crate::views::{Resource, ResourceKind};
use crate::xml::{Element, is_id_reference};

/// Elements that must have an id.
const WITH_ID: &[&str] = &[
    "cluster_property_set",
    "instance_attributes",
    "meta_attributes",
    "utilization",
    "nvpair",
    "node",
    "primitive",
    "group",
    "clone",
    "bundle",
    "template",
    "op",
    "rsc_location",
    "rsc_colocation",
    "rsc_order",
    "rsc_ticket",
    "resource_set",
    "rule",
    "expression",
    "date_expression",
    "fencing-level",
    "tag",
    "alert",
    "recipient",
];

pub(super) fn check(checker: &mut Checker<'_>) {
    ids(checker);
    node_names(checker);
    for element in checker.elements() {
        match element.name() {
            "primitive" => primitive(checker, element),
            "group" => children(checker, element, "<primitive>", |count| count >= 1, "at least one"),
            "clone" | "master" => {
                children(checker, element, "<primitive> or <group>", |count| count == 1, "exactly one")
            }
            "bundle" => {
                names_of_replicas(checker, element);
                network(checker, element);
            }
            "rsc_location" => location(checker, element),
            _ => {}
        }
    }
}

fn ids(checker: &mut Checker<'_>) {
    let shared = checker.cib.document().has_shared_ids();
    let mut seen: BTreeMap<&str, Element<'_>> = BTreeMap::new();
    for element in checker.elements() {
        // A remote node shares its ID with its connection resource.
        if is_id_reference(element.name())
            || element.name() == "node" && element.attribute("type") == Some("remote")
        {
            continue;
        }
        match element.id() {
            None if WITH_ID.contains(&element.name()) && element.attribute("id-ref").is_none() => {
                checker.error(
                    element,
                    format!("{} has no id", named(element)),
                    "give it one that no other element has".to_string(),
                );
            }
            None => {}
            Some("") => checker.error(
                element,
                format!("<{}> has an empty id", element.name()),
                "give it one that no other element has".to_string(),
            ),
            Some(_) if !shared => {}
            Some(id) => match seen.get(id) {
                Some(first) => {
                    let first = format!("<{}>{}", first.name(), at_line(*first));
                    checker.error(
                        element,
                        format!("{} has the id of {first}", named(element)),
                        "give one of them another id".to_string(),
                    );
                }
                None => {
                    seen.insert(id, element);
                }
            },
        }
    }
}

fn at_line(element: Element<'_>) -> String {
    match element.line() {
        0 => String::new(),
        line => format!(" on line {line}"),
    }
}

fn node_names(checker: &mut Checker<'_>) {
    let mut seen = BTreeMap::new();
    for node in checker.cib.configured_nodes() {
        if node.uname().is_empty() {
            checker.error(
                node.element(),
                format!("{} has no name", named(node.element())),
                "set `uname` to the host's name".to_string(),
            );
        } else if seen.insert(node.uname(), ()).is_some() {
            checker.error(
                node.element(),
                format!("there are two nodes named `{}`", node.uname()),
                "remove one of them".to_string(),
            );
        }
    }
}

fn primitive(checker: &mut Checker<'_>, element: Element<'_>) {
    let Some(resource) = Resource::new(checker.cib, element) else { return };
    if element.attribute("template").is_none() {
        let needed: &[&str] =
            if resource.class() == "ocf" { &["class", "provider", "type"] } else { &["class", "type"] };
        for name in needed.iter().filter(|name| element.attribute(name).is_none_or(str::is_empty)) {
            checker.error(
                element,
                format!("{} has no `{name}`", named(element)),
                "name the agent by class, provider (for ocf) and type".to_string(),
            );
        }
    }
    let mut seen = BTreeSet::new();
    for operation in element.children_named("operations").flat_map(|block| block.children_named("op")) {
        let name = operation.attribute("name").unwrap_or("");
        let Some(interval) = crate::values::parse_duration_ms(operation.attribute("interval").unwrap_or("0"))
        else {
            continue;
        };
        if !seen.insert((name, interval)) {
            let hint = "keep one, or give them different intervals".to_string();
            checker.error(
                operation,
                format!("{} has two operations `{name}` with the same interval", named(element)),
                hint,
            );
        }
    }
}

/// Checks for clashes with a bundle's implicit resources and nodes, such as `web-0`, `web-podman-0` and `web-ip-192.0.2.1`.
fn names_of_replicas(checker: &mut Checker<'_>, bundle: Element<'_>) {
    let container = bundle.children().find(|child| matches!(child.name(), "docker" | "podman" | "rkt"));
    let (Some(id), Some(container)) = (bundle.id(), container) else { return };
    let count = ["replicas", "promoted-max", "masters"]
        .iter()
        .find_map(|name| container.attribute(name)?.trim().parse().ok());
    let is_replica = |number: &str| {
        number.parse::<u32>().is_ok_and(|parsed| parsed < count.unwrap_or(1) && parsed.to_string() == number)
    };
    let is_taken = |name: &str| {
        name.strip_prefix(id).and_then(|rest| rest.strip_prefix('-')).is_some_and(|rest| {
            match rest.split_once('-') {
                None => is_replica(rest) && bundle.child("primitive").is_some(),
                Some(("ip", address)) => address.parse::<std::net::IpAddr>().is_ok(),
                Some((agent, number)) => agent == container.name() && is_replica(number),
            }
        })
    };
    for element in checker.elements() {
        let name = match element.name() {
            "primitive" | "group" | "clone" | "master" | "bundle" => element.id(),
            "node" if element.attribute("type") != Some("remote") => element.attribute("uname"),
            _ => None,
        };
        if let Some(name) = name.filter(|name| is_taken(name)) {
            checker.error(
                element,
                format!("`{name}` is the name of a part of the bundle `{id}`"),
                "rename one of them".to_string(),
            );
        }
    }
}

fn network(checker: &mut Checker<'_>, bundle: Element<'_>) {
    let network_attribute = |name| bundle.child("network").and_then(|network| network.attribute(name));
    let (problem, hint) = match network_attribute("ip-range-start") {
        Some(first) if first.trim().parse::<std::net::IpAddr>().is_err() => {
            (format!("its replicas get no addresses, since `{first}` is none"), "correct `ip-range-start`")
        }
        None if bundle.child("primitive").is_some() && network_attribute("control-port").is_none() => (
            "it has a primitive and no network, so it is ignored".to_owned(),
            "add `network control-port=3121`, or an `ip-range-start`",
        ),
        _ => return,
    };
    checker.warning(bundle, format!("{}: {problem}", named(bundle)), hint.to_owned());
}

fn children(
    checker: &mut Checker<'_>,
    element: Element<'_>,
    what: &str,
    fits: fn(usize) -> bool,
    how_many: &str,
) {
    let Some(resource) = Resource::new(checker.cib, element) else { return };
    let count = resource.children().filter(|child| child.kind() != ResourceKind::Template).count();
    if !fits(count) {
        checker.error(
            element,
            format!("{} holds {count} resources", named(element)),
            format!("put {how_many} {what} into it"),
        );
    }
}

fn location(checker: &mut Checker<'_>, element: Element<'_>) {
    let subjects = ["rsc", "rsc-pattern"].iter().filter(|name| element.attribute(name).is_some()).count()
        + usize::from(element.child("resource_set").is_some());
    if subjects != 1 {
        let hint = "use exactly one of `rsc`, `rsc-pattern` and <resource_set>".to_string();
        checker.error(element, format!("{} names {subjects} kinds of resources", named(element)), hint);
    }
    let rules = element.child("rule").is_some();
    if !rules && (element.attribute("node").is_none() || element.attribute("score").is_none()) {
        checker.error(
            element,
            format!("{} lacks a node or a score", named(element)),
            "give it `node` and `score`, or a <rule>".to_string(),
        );
    }
}
