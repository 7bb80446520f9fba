//! Changes of the configuration in words.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::ChangeRecord;
use hafen_cib::acl::tokens;
use hafen_cib::merge::{Conflict, ObjectChange, touched};
use hafen_cib::values::parse_boolean;
use hafen_cib::{Cib, Element};
use hafen_vm_config::{DEFINITION, VmAgent, agent_name};

use super::words::list;
use crate::history::{state_before, undone};
use crate::released_texts::{undone_version, user_of};

/// Limit of the changes that are described.
const CHANGES_MAXIMUM: usize = 50;
/// Limit of the length of an option's value in a sentence.
const VALUE_BYTES_MAXIMUM: usize = 8;

/// A recorded change, with its parts in words.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DescribedChange {
    pub(super) version: String,
    pub(super) at_ms: u64,
    /// `None` for the cluster's own changes.
    pub(super) user: Option<String>,
    /// The version of the change that it undoes.
    pub(super) undoes: Option<String>,
    pub(super) is_undone: bool,
    /// Empty if the records do not reach back that far.
    pub(super) parts: Vec<Part>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// Places the constraint of a move.
    Move,
    /// Removes that constraint.
    Release,
    /// Stops or deletes a resource.
    Stop,
    /// Starts or adds one.
    Start,
    /// Creates or revokes an API token, which no undo takes back.
    Token,
    Other,
}

/// The change of one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) effect: Effect,
    /// The resources and hosts that it is about. A move has its resource first.
    pub(super) names: Vec<String>,
    /// A phrase that follows the user's name.
    pub(super) words: String,
}

impl DescribedChange {
    /// The resources on which it has this effect.
    pub(super) fn names_with(&self, effect: Effect) -> impl Iterator<Item = &str> {
        self.parts
            .iter()
            .filter(move |part| part.effect == effect)
            .flat_map(|part| &part.names)
            .map(String::as_str)
    }
}

fn is_stopped(role: &str) -> bool {
    role.eq_ignore_ascii_case("stopped")
}

/// Returns the resources that are stopped on purpose.
pub(super) fn disabled(cib: &Cib) -> BTreeSet<String> {
    let stopped = cib.primitives().filter(|one| one.meta("target-role").is_some_and(is_stopped));
    stopped.map(|one| one.id().to_owned()).collect()
}

/// Describes the last records, which are newest first and lead to `present`. Takes over the parts of those that are `known`.
pub(super) fn describe(
    records: &[ChangeRecord],
    present: Cib,
    known: &[DescribedChange],
) -> Vec<DescribedChange> {
    let undone = undone(records);
    let records = &records[..records.len().min(CHANGES_MAXIMUM)];
    let find = |record: &ChangeRecord| {
        known.iter().find(|one| one.version == record.version && one.at_ms == record.wall_ms)
    };
    let needed = records.iter().rposition(|record| find(record).is_none()).map_or(0, |last| last + 1);
    let mut state = Some(present);
    let described = records.iter().enumerate().map(|(index, record)| {
        let after = state.take().filter(|_| index < needed);
        state = after.clone().and_then(|after| state_before(after, record));
        let parts = match (find(record), state.as_ref().zip(after.as_ref())) {
            (Some(known), _) => known.parts.clone(),
            (None, Some((before, after))) => parts(before, after),
            (None, None) => Vec::new(),
        };
        DescribedChange {
            version: record.version.clone(),
            at_ms: record.wall_ms,
            user: user_of(&record.origin).map(str::to_owned),
            undoes: undone_version(&record.origin).map(str::to_owned),
            is_undone: undone.contains_key(record.version.as_str()),
            parts,
        }
    });
    described.collect()
}

fn part(effect: Effect, names: &[&str], words: String) -> Part {
    Part {
        effect,
        names: names.iter().filter(|name| !name.is_empty()).map(|&name| name.to_owned()).collect(),
        words,
    }
}

/// The tokens that only `cib` has.
fn token_parts(cib: &Cib, other: &Cib, verb: &str) -> Vec<Part> {
    let others = tokens::records(other);
    let own = tokens::records(cib).into_iter().filter(|(name, _)| others.iter().all(|(one, _)| one != name));
    own.map(|(name, _)| part(Effect::Token, &[], format!("{verb} the API token {name}"))).collect()
}

/// The images that a change has added or removed, if it has done nothing else.
fn image_parts(before: &Cib, after: &Cib) -> Vec<Part> {
    let only = |cib: &Cib, other: &Cib, verb: &str| {
        let (own, others) = (crate::images::records(cib), crate::images::records(other));
        let names = own.into_keys().filter(|name| !others.contains_key(name));
        Vec::from_iter(names.map(|name| part(Effect::Other, &[], format!("{verb} the image {name}"))))
    };
    if !crate::images::are_only_change(before, after) {
        return Vec::new();
    }
    [only(after, before, "added"), only(before, after, "removed")].concat()
}

pub(super) fn parts(before: &Cib, after: &Cib) -> Vec<Part> {
    let mut parts = [token_parts(after, before, "created"), token_parts(before, after, "revoked")].concat();
    parts.extend(image_parts(before, after));
    // A change of a token or an image changes nothing else.
    if !parts.is_empty() {
        return parts;
    }
    for (touch, object) in touched(before, after) {
        let (old, new) = (find(before, &object), find(after, &object));
        let verb = match touch {
            ObjectChange::Created => "added",
            ObjectChange::Changed => "changed",
            ObjectChange::Deleted => "removed",
        };
        let (id, cib) = (object.id.as_str(), if touch == ObjectChange::Deleted { before } else { after });
        let other = |words: String| vec![part(Effect::Other, &[], words)];
        parts.extend(match (object.element.as_str(), old.zip(new), new.or(old)) {
            ("primitive" | "group" | "clone" | "master" | "bundle", Some((old, new)), _) => {
                resource_changes(before, old, new)
            }
            ("primitive" | "group" | "clone" | "master" | "bundle", None, Some(element)) => {
                let effect = if touch == ObjectChange::Deleted { Effect::Stop } else { Effect::Start };
                vec![part(effect, &members(element), format!("{verb} the {} {id}", noun(cib, element)))]
            }
            ("node", Some((old, new)), _) => host_changes(old, new),
            ("node", None, Some(node)) => {
                let host = node.attribute("uname").unwrap_or(id);
                vec![part(Effect::Other, &[host], format!("{verb} the host {host}"))]
            }
            ("rsc_location" | "rsc_colocation" | "rsc_order" | "rsc_ticket", _, Some(rule)) => {
                vec![rule_change(rule, touch, verb)]
            }
            ("nvpair" | "cluster_property_set", ..) if crate::selftest::measured::is_own(id) => {
                other("changed the measured times".to_owned())
            }
            ("nvpair", _, Some(pair)) if touch != ObjectChange::Deleted => other(option_change(id, pair)),
            ("nvpair", ..) => other(format!("reset the option {id}")),
            ("cluster_property_set" | "meta_attributes" | "rsc_defaults" | "op_defaults", ..) => {
                other("changed options".to_owned())
            }
            ("acls" | "acl_role" | "acl_target" | "acl_group", ..) => other("changed permissions".to_owned()),
            ("fencing-topology" | "fencing-level", ..) => {
                other("changed the order of fence devices".to_owned())
            }
            ("alerts", ..) => other("changed the alerts".to_owned()),
            ("tag" | "tags", ..) => {
                let tagged = |cib: &Cib| tagged(cib, (object.element == "tag").then_some(id));
                let (old, new) = (tagged(before), tagged(after));
                let names: BTreeSet<&str> =
                    old.symmetric_difference(&new).map(|(name, _)| name.as_str()).collect();
                let names: Vec<&str> = names.into_iter().collect();
                let whose = if names.is_empty() { String::new() } else { format!(" of {}", list(&names)) };
                vec![part(Effect::Other, &names, format!("changed the tags{whose}"))]
            }
            (element, ..) => other(format!("{verb} the {element} {id}").trim_end().to_owned()),
        });
    }
    parts.dedup();
    parts
}

fn find<'c>(cib: &'c Cib, object: &Conflict) -> Option<Element<'c>> {
    let is_it = |one: &Element<'_>| one.name() == object.element;
    if object.element != "nvpair" {
        let hosts = || {
            cib.configured_nodes().map(|node| node.element()).find(|one| one.id() == Some(object.id.as_str()))
        };
        return cib.document().by_id(&object.id).filter(is_it).or_else(|| hosts().filter(is_it));
    }
    let sections = cib
        .configuration()?
        .children()
        .filter(|one| ["crm_config", "rsc_defaults", "op_defaults"].contains(&one.name()));
    sections
        .flat_map(Element::descendants)
        .filter(is_it)
        .find(|pair| pair.attribute("name") == Some(object.id.as_str()))
}

/// Returns the tagged objects, each with its tag: for one tag, or for all.
fn tagged(cib: &Cib, wanted: Option<&str>) -> BTreeSet<(String, String)> {
    let tags = cib.configuration().and_then(|all| all.child("tags")).into_iter().flat_map(Element::children);
    let tags = tags.filter(|tag| wanted.is_none() || tag.id() == wanted);
    let pairs = tags.flat_map(|tag| tag.children().filter_map(move |one| one.id().zip(tag.id())));
    pairs.map(|(name, tag)| (name.to_owned(), tag.to_owned())).collect()
}

fn noun(cib: &Cib, element: Element<'_>) -> &'static str {
    match element.name() {
        "primitive" if VmAgent::named(&agent_name(cib, element)).is_some() => "VM",
        "primitive" if element.attribute("class") == Some("stonith") => "fence device",
        "primitive" => "resource",
        "group" => "group",
        "bundle" => "bundle",
        _ => "clone",
    }
}

/// A resource and those in it.
fn resources(element: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    std::iter::once(element)
        .chain(element.descendants().filter(|one| matches!(one.name(), "primitive" | "group")))
}

fn members(element: Element<'_>) -> Vec<&str> {
    resources(element).filter_map(Element::id).collect()
}

/// An object's own parameters and attributes.
fn values(element: Element<'_>) -> BTreeMap<&str, &str> {
    let sets = element
        .children()
        .filter(|set| matches!(set.name(), "meta_attributes" | "instance_attributes" | "utilization"));
    let pairs = sets.flat_map(Element::children);
    pairs.filter_map(|pair| Some((pair.attribute("name")?, pair.attribute("value")?))).collect()
}

/// Returns the values that differ, each as it is now.
fn differences<'c>(old: Element<'c>, new: Element<'c>) -> BTreeMap<&'c str, Option<&'c str>> {
    let (old, new) = (values(old), values(new));
    let names = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name));
    names.map(|&name| (name, new.get(name).copied())).collect()
}

fn resource_changes<'c>(before: &'c Cib, old: Element<'c>, new: Element<'c>) -> Vec<Part> {
    let mut parts = Vec::new();
    for resource in resources(new) {
        let (id, names) = (resource.id().unwrap_or_default(), members(resource));
        let Some(earlier) = before.document().by_id(id) else {
            parts.push(part(Effect::Other, &names, format!("added the resource {id}")));
            continue;
        };
        if earlier.attribute("description") != resource.attribute("description") {
            parts.push(part(Effect::Other, &names, format!("changed the notes of {id}")));
        }
        let mut settings = Vec::new();
        let changed = differences(earlier, resource);
        for (&name, &value) in &changed {
            let (effect, words) = match (name, value.and_then(parse_boolean)) {
                ("target-role", _) if value.is_some_and(is_stopped) => {
                    (Effect::Stop, format!("stopped {id}"))
                }
                ("target-role", _) if values(earlier).get(name).copied().is_some_and(is_stopped) => {
                    (Effect::Start, format!("started {id}"))
                }
                ("is-managed", Some(false)) | ("maintenance", Some(true)) => {
                    (Effect::Other, format!("paused HA for {id}"))
                }
                ("is-managed" | "maintenance", _) => (Effect::Other, format!("resumed HA for {id}")),
                _ => {
                    settings.push(if name == DEFINITION { "the hardware" } else { name });
                    continue;
                }
            };
            parts.push(part(effect, &names, words));
        }
        // A start or stop also records how it was requested.
        if !settings.is_empty()
            && (!changed.contains_key("target-role")
                || changed.len() == 1
                || changed.contains_key(DEFINITION))
        {
            parts.push(part(Effect::Other, &names, format!("changed {} of {id}", list(&settings))));
        }
    }
    if parts.is_empty() {
        parts.push(part(
            Effect::Other,
            &[members(old), members(new)].concat(),
            format!("changed {}", new.id().unwrap_or_default()),
        ));
    }
    parts
}

fn host_changes<'c>(old: Element<'c>, new: Element<'c>) -> Vec<Part> {
    let host = new.attribute("uname").unwrap_or_default();
    let (mut words, mut settings) = (Vec::new(), Vec::new());
    for (name, value) in differences(old, new) {
        match (name, value.and_then(parse_boolean)) {
            ("standby", Some(true)) => words.push(format!("put {host} into standby")),
            ("standby", _) => words.push(format!("ended the standby of {host}")),
            ("maintenance", Some(true)) => words.push(format!("paused HA on {host}")),
            ("maintenance", _) => words.push(format!("resumed HA on {host}")),
            _ => settings.push(name),
        }
    }
    if !settings.is_empty() {
        words.push(format!("changed {} of {host}", list(&settings)));
    } else if words.is_empty() {
        words.push(format!("changed {host}"));
    }
    words.into_iter().map(|words| part(Effect::Other, &[host], words)).collect()
}

/// Names a value only if it is a switch or a short number, so that no secret is shown.
fn option_change(name: &str, pair: Element<'_>) -> String {
    let is_number = |value: &str| value.trim_end_matches(['m', 's', 'h']).parse::<i32>().is_ok();
    let is_plain = |value: &&str| {
        value.len() <= VALUE_BYTES_MAXIMUM && (parse_boolean(value).is_some() || is_number(value))
    };
    match pair.attribute("value").filter(is_plain) {
        Some(value) => format!("set the option {name} to {value}"),
        None => format!("changed the option {name}"),
    }
}

fn rule_change(rule: Element<'_>, touch: ObjectChange, verb: &str) -> Part {
    let get = |name: &str| rule.attribute(name).unwrap_or_default();
    let (id, resource, host, other) = (get("id"), get("rsc"), get("node"), get("with-rsc"));
    let is_negative = get("score").starts_with('-');
    if id.starts_with("cli-prefer-") {
        let target = rule.descendants().find(|one| one.attribute("attribute") == Some("#uname"));
        let host = target.and_then(|one| one.attribute("value")).unwrap_or(host);
        return match touch {
            ObjectChange::Deleted => {
                part(Effect::Release, &[resource], format!("cleared the move of {resource}"))
            }
            _ => part(Effect::Move, &[resource, host], format!("moved {resource} to {host}")),
        };
    }
    let referenced = rule.descendants().filter(|one| one.name() == "resource_ref");
    let set: Vec<&str> = referenced.filter_map(Element::id).collect();
    let sentence = match rule.name() {
        "rsc_colocation" if !other.is_empty() && is_negative => format!("{resource} apart from {other}"),
        "rsc_colocation" if !other.is_empty() => format!("{resource} together with {other}"),
        "rsc_colocation" if !set.is_empty() => {
            format!("{} {}", list(&set), if is_negative { "apart" } else { "together" })
        }
        "rsc_order" if !get("then").is_empty() => format!("{} after {}", get("then"), get("first")),
        "rsc_location" if resource.is_empty() || host.is_empty() => id.to_owned(),
        "rsc_location" if get("score").eq_ignore_ascii_case("-INFINITY") => {
            format!("{resource} never on {host}")
        }
        "rsc_location" => format!("{resource} {} {host}", if is_negative { "avoids" } else { "prefers" }),
        _ => id.to_owned(),
    };
    let names = [set, vec![resource, host, other, get("first"), get("then")]].concat();
    part(Effect::Other, &names, format!("{verb} the rule \"{sentence}\""))
}
