//! Completion for each kind of statement.

use hafen_cib::Element;

use super::names::{actions, cluster, meta, operation, pairs, parameters, used};
use super::rules::rule;
use super::{CompletionContext, about};
use crate::grammar::{
    ACTIONS, ALERT_KINDS, CONTAINER_ATTRIBUTES, DISCOVERY, LOSS_POLICIES, NETWORK_ATTRIBUTES,
    PORT_ATTRIBUTES, RIGHT_TARGETS, RIGHTS, ROLES, STORAGE_ATTRIBUTES, find,
};

const SCORES: &[&str] = &["inf:", "-inf:", "100:", "0:"];

pub(super) fn statement(context: &mut CompletionContext<'_>, word: &str) {
    if context.words.len() == 1 {
        first(context, word);
    }
    match word {
        "node" => node(context),
        "primitive" | "rsc_template" => primitive(context, word),
        "group" | "clone" | "ms" | "master" => parent(context, word),
        "bundle" => bundle(context),
        "location" => location(context),
        "colocation" | "order" | "rsc_ticket" => constraint(context, word),
        "tag" if context.words.len() > 1 => objects(context, "", |_| true),
        "fencing_topology" => fencing(context),
        "property" | "rsc_defaults" | "op_defaults" => options(context, word),
        "role" | "user" if context.words.len() > 1 => rights(context, word),
        "acl_target" | "acl_group" if context.words.len() > 1 => {
            objects(context, "", |found| found.name() == "acl_role")
        }
        "alert" if context.words.len() > 2 => alert(context),
        "monitor" => monitor(context),
        _ => {}
    }
}

/// Offers the existing objects of the statement's kind, because it may redefine one.
fn first(context: &mut CompletionContext<'_>, word: &str) {
    let own = |found: Element<'_>| match (word, found.name()) {
        ("ms" | "master", "clone" | "master") => true,
        (word, tag) => crate::check::word_of(tag) == word,
    };
    match word {
        "node" => nodes(context, "", |_| true),
        "property" | "rsc_defaults" | "op_defaults" | "fencing_topology" | "monitor" | "xml" => {}
        _ => objects(context, "", own),
    }
}

/// Offers node names, with the suffix `behind`.
pub(super) fn nodes(context: &mut CompletionContext<'_>, behind: &str, which: impl Fn(&str) -> bool) {
    let names: Vec<(String, String)> = context
        .cib
        .configured_nodes()
        .map(|node| node.uname().to_string())
        .filter(|uname| which(uname))
        .map(|uname| (format!("{uname}{behind}"), "a node".to_string()))
        .collect();
    context.alike(names);
}

/// Offers object IDs, with the prefix `before`.
fn objects(context: &mut CompletionContext<'_>, before: &str, which: impl Fn(Element<'_>) -> bool) {
    let all = crate::show::objects(context.cib);
    let elements = all.iter().filter_map(|object| object.elements().first().copied());
    let names: Vec<(String, String)> = elements
        .filter(|element| which(*element) && element.name() != "node" && element.name() != "fencing-level")
        .filter_map(|element| Some((format!("{before}{}", element.id()?), about(element))))
        .filter(|(id, _)| !context.has(id))
        .collect();
    context.alike(names);
}

fn is_resource(element: Element<'_>) -> bool {
    crate::apply::is_resource(element)
}

fn node(context: &mut CompletionContext<'_>) {
    match section(context, 2, "node") {
        Some(("attributes", since)) => {
            used(context, since, "node", "instance_attributes");
            super::names::named(context, since, "standby", "whether the host runs nothing", &[]);
            super::names::named(
                context,
                since,
                "maintenance",
                "whether the cluster leaves the host alone",
                &[],
            );
        }
        Some(("utilization", since)) => used(context, since, "node", "utilization"),
        _ => {}
    }
    sections(context, "node", 2);
}

/// Returns the last section keyword and its index.
fn section<'p>(context: &CompletionContext<'p>, from: usize, word: &str) -> Option<(&'p str, usize)> {
    let known = find(word).map_or(&[][..], |word| word.sections);
    let words = context.words.iter().enumerate().skip(from).rev();
    words
        .filter(|(_, word)| !word.quoted)
        .find(|(_, word)| known.contains(&word.text.as_str()))
        .map(|(at, word)| (word.text.as_str(), at))
}

fn sections(context: &mut CompletionContext<'_>, word: &str, from: usize) {
    if context.words.len() < from {
        return;
    }
    let known = find(word).map_or(&[][..], |word| word.sections);
    context.keywords(known, "begins a part of the statement");
    if context.words.len() == from || word == "group" {
        context.keywords(&["description="], "what it is for");
    }
}

fn primitive(context: &mut CompletionContext<'_>, word: &str) {
    match context.words.len() {
        0 | 1 => return,
        2 => {
            context.alike(context.catalogue.agents());
            // Also offer the usual short form, without `ocf:heartbeat:`.
            let short: Vec<(String, String)> = context
                .catalogue
                .agents()
                .into_iter()
                .filter_map(|(agent, about)| Some((agent.strip_prefix("ocf:heartbeat:")?.to_string(), about)))
                .collect();
            context.alike(short);
            if word == "primitive" {
                objects(context, "@", |found| found.name() == "template");
            }
            return;
        }
        _ => {}
    }
    let Some(agent) = context.words.get(2).map(|word| full_agent(context, &word.text)) else { return };
    match section(context, 3, word) {
        None | Some(("params", _)) => {
            let since = section(context, 3, word).map_or(3, |(_, at)| at);
            in_list(context, since, |context| parameters(context, since, &agent));
        }
        Some(("meta", since)) => in_list(context, since, |context| meta(context, since, false)),
        Some(("utilization", since)) => {
            used(context, since, "primitive", "utilization");
            used(context, since, "node", "utilization");
        }
        Some(("operations", since)) if since + 1 == context.words.len() => {
            context.keywords(&["$id="], "a name for them")
        }
        Some(("op", since)) if since + 1 == context.words.len() => return actions(context, &agent),
        Some(("op", since)) => operation(context, since + 1, context.catalogue.metadata(&agent).as_deref()),
        Some(("op_params", since)) => {
            super::names::named(context, since, "OCF_CHECK_LEVEL", "the depth of the monitor's check", &[]);
        }
        _ => {}
    }
    sections(context, word, 3);
}

/// Completes the list's unfinished rule if it has one, and otherwise calls `offer`.
fn in_list<'p>(
    context: &mut CompletionContext<'p>,
    since: usize,
    offer: impl FnOnce(&mut CompletionContext<'p>),
) {
    let ruled = context.words.iter().rposition(|word| word.is("rule")).filter(|at| *at > since);
    let in_rule = ruled.is_some_and(|at| rule(context, at));
    if !in_rule {
        if context.words.len() == since + 1 {
            context.keywords(&["rule"], "only where it holds");
        }
        offer(context);
    }
}

/// Returns the agent with its class and provider. For `@TEMPLATE`, returns the template's agent.
fn full_agent(context: &CompletionContext<'_>, typed: &str) -> String {
    let of = |element: Element<'_>| {
        let part = |name: &str| element.attribute(name);
        let provider = part("provider").map(|provider| format!("{provider}:")).unwrap_or_default();
        format!("{}:{provider}{}", part("class").unwrap_or(""), part("type").unwrap_or(""))
    };
    if let Some(template) = typed.strip_prefix('@') {
        let found =
            context.cib.document().all_by_id(template).into_iter().find(|found| found.name() == "template");
        return found.map(of).unwrap_or_default();
    }
    super::full_agent(typed)
}

fn parent(context: &mut CompletionContext<'_>, word: &str) {
    if context.words.len() < 2 {
        return;
    }
    let own = context.words.get(1).map(|word| word.text.clone()).unwrap_or_default();
    let more = context.words.len() == 2 || word == "group";
    if more && section(context, 2, word).is_none() {
        objects(context, "", |found| {
            let kind = found.name() == "primitive" || found.name() == "group" && word != "group";
            let free = found.parent().is_none_or(|holder| !is_resource(holder) || holder.id() == Some(&own));
            kind && free && found.id() != Some(&own)
        });
    }
    if context.words.len() > 2 {
        match section(context, 2, word) {
            Some(("meta", since)) => in_list(context, since, |context| meta(context, since, word != "group")),
            Some(("params", since)) => in_list(context, since, |_| {}),
            _ => {}
        }
        sections(context, word, 3);
    }
}

fn bundle(context: &mut CompletionContext<'_>) {
    if context.words.len() < 2 {
        return;
    }
    let last = context.words.iter().rposition(|word| word.equals.is_none()).unwrap_or(0);
    let known: &[&str] = match context.words.get(last).map_or("", |word| word.text.as_str()) {
        "docker" | "podman" => CONTAINER_ATTRIBUTES,
        "network" => NETWORK_ATTRIBUTES,
        "port-mapping" => PORT_ATTRIBUTES,
        "storage-mapping" => STORAGE_ATTRIBUTES,
        "meta" => {
            meta(context, last, false);
            &[]
        }
        _ => &[],
    };
    for name in known {
        super::names::named(context, last, name, "an attribute", &[]);
    }
    if context.back(1).is_some_and(|word| word.is("primitive")) {
        objects(context, "", |found| found.name() == "primitive" && !found.parent().is_some_and(is_resource));
        return;
    }
    if context.has("network") {
        context.keywords(&["port-mapping"], "a port of the containers");
    }
    if context.has("storage") {
        context.keywords(&["storage-mapping"], "a folder of the containers");
    }
    let sections: Vec<&str> = find("bundle").map_or(&[][..], |word| word.sections).to_vec();
    let sections: Vec<&str> = sections.into_iter().filter(|word| !context.has(word)).collect();
    context.keywords(&sections, "begins a part of the statement");
}

/// Offers resources, or after a colon their roles or actions.
fn members(context: &mut CompletionContext<'_>, suffixes: &[&str]) {
    if let Some((id, _)) = context.part.split_once(':') {
        let head = id.to_string();
        context.offer(
            suffixes.iter().map(|suffix| (format!("{head}:{suffix}"), "its role or action".to_string())),
        );
        return;
    }
    objects(context, "", is_resource);
}

fn brackets(context: &mut CompletionContext<'_>) {
    context.keywords(&["(", "["], "begins a set");
    context.keywords(&[")", "]"], "ends the set");
    for name in ["sequential", "require-all"] {
        if context.words.len() > 3 {
            pairs(context, name, &["true", "false"], "of the set");
        }
    }
}

fn location(context: &mut CompletionContext<'_>) {
    let open = context.words.get(2).is_some_and(|word| word.is("{")) && !context.has("}");
    match context.words.len() {
        0 | 1 => {}
        2 => {
            context.keywords(&["{"], "begins a set of resources");
            objects(context, "", is_resource);
        }
        _ if open => {
            members(context, &ROLES[..4]);
            context.keywords(&["}"], "ends the set");
            pairs(context, "sequential", &["true", "false"], "of the set");
        }
        _ => {
            if let Some(at) = context.words.iter().rposition(|word| word.is("rule")) {
                if !rule(context, at) {
                    context.keywords(&["rule"], "another rule");
                }
            } else if context.back(1).is_some_and(|word| crate::parse::score_word(&word.text).is_some()) {
                nodes(context, "", |_| true);
            } else {
                context.keywords(SCORES, "how much it is preferred there");
                context.keywords(&["rule"], "where a rule holds");
                pairs(context, "role", &ROLES[..4], "only in this role");
                pairs(context, "resource-discovery", DISCOVERY, "where the resource is probed");
            }
        }
    }
}

fn constraint(context: &mut CompletionContext<'_>, word: &str) {
    if context.words.len() < 2 {
        return;
    }
    let suffixes = if word == "order" { ACTIONS } else { &ROLES[..4] };
    if context.words.len() == 2 {
        match word {
            "colocation" => return context.keywords(SCORES, "how much they want to be together"),
            "order" => context.keywords(&["Mandatory:", "Optional:", "Serialize:"], "the kind of the order"),
            _ => return tickets(context),
        }
    }
    members(context, suffixes);
    if context.words.len() < 3 && word != "order" {
        return;
    }
    brackets(context);
    match word {
        "order" => pairs(context, "symmetrical", &["true", "false"], "whether it holds for stopping as well"),
        "rsc_ticket" => pairs(context, "loss-policy", LOSS_POLICIES, "what happens when the ticket goes"),
        _ => super::names::named(
            context,
            1,
            "node-attribute",
            "the same value of which attribute is together",
            &[],
        ),
    }
}

fn tickets(context: &mut CompletionContext<'_>) {
    let mut known: Vec<String> = context
        .cib
        .constraints()
        .into_iter()
        .flat_map(Element::children)
        .filter_map(|found| found.attribute("ticket"))
        .map(|ticket| format!("{ticket}:"))
        .collect();
    known.sort_unstable();
    known.dedup();
    context.alike(known.into_iter().map(|ticket| (ticket, "a ticket".to_string())));
}

fn fencing(context: &mut CompletionContext<'_>) {
    let typed: Vec<&str> = context.words.iter().map(|word| word.text.as_str()).collect();
    nodes(context, ":", |uname| !typed.iter().any(|word| word.strip_suffix(':') == Some(uname)));
    let devices = crate::show::objects(context.cib);
    let devices = devices.iter().filter_map(|object| object.elements().first().copied());
    let devices: Vec<(String, String)> = devices
        .filter(|found| found.name() == "primitive" && found.attribute("class") == Some("stonith"))
        .filter_map(|found| Some((found.id()?.to_string(), about(found))))
        .collect();
    context.alike(devices);
}

fn options(context: &mut CompletionContext<'_>, word: &str) {
    let (section, tag) = match word {
        "property" => ("crm_config", "cluster_property_set"),
        other => (other, "meta_attributes"),
    };
    if context.words.len() == 1 {
        let sets = context.cib.section(section).into_iter().flat_map(|section| section.children_named(tag));
        let sets: Vec<(String, String)> = sets
            .filter_map(|set| Some((format!("{}:", set.id()?), "a set of options".to_string())))
            .collect();
        context.offer(sets);
    }
    in_list(context, 0, |context| match word {
        "property" => cluster(context),
        "rsc_defaults" => meta(context, 1, false),
        _ => operation(context, 1, None),
    });
    if context.words.len() == 2 && context.back(1).is_some_and(|word| word.text.ends_with(':')) {
        context.keywords(&["rule"], "only where it holds");
    }
}

fn rights(context: &mut CompletionContext<'_>, word: &str) {
    context.keywords(RIGHTS, "a right");
    if word == "user" {
        objects(context, "role:", |found| found.name() == "acl_role");
    }
    if context.words.iter().any(|word| RIGHTS.contains(&word.text.as_str())) {
        context.keywords(RIGHT_TARGETS, "the target of the permission");
        if context.part.contains(':') {
            for head in ["ref:", "meta:", "params:", "utilization:", "location:"] {
                objects(context, head, |found| head == "ref:" || is_resource(found));
            }
            context
                .keywords(&["type:primitive", "type:node", "type:nvpair", "type:rsc_location"], "elements");
        }
    }
}

fn alert(context: &mut CompletionContext<'_>) {
    match context
        .words
        .iter()
        .rposition(|word| ["select", "to", "attributes", "meta"].contains(&word.text.as_str()))
    {
        Some(at) if context.words.get(at).is_some_and(|word| word.is("select")) => {
            context.keywords(&ALERT_KINDS[..3], "the kind of event");
        }
        Some(at) if context.words.get(at).is_some_and(|word| word.is("meta")) => {
            for (name, about) in [
                ("timeout", "how long the program may take"),
                ("timestamp-format", "as date(1) takes it"),
                ("enabled", ""),
            ] {
                super::names::named(context, at, name, about, &[]);
            }
        }
        _ => {}
    }
    context.keywords(&["attributes", "meta", "select", "to"], "begins a part of the statement");
}

fn monitor(context: &mut CompletionContext<'_>) {
    match context.words.len() {
        1 => {
            if let Some((id, _)) = context.part.split_once(':') {
                let head = id.to_string();
                context.offer(
                    ROLES[..4].iter().map(|role| (format!("{head}:{role}"), "only in this role".to_string())),
                );
            } else {
                objects(context, "", |found| found.name() == "primitive");
            }
        }
        2 => {
            let id = context.back(1).and_then(|word| word.text.split(':').next()).unwrap_or("");
            let primitive =
                context.cib.document().all_by_id(id).into_iter().find(|found| found.name() == "primitive");
            let has = |interval: &str| {
                let found = primitive.into_iter().flat_map(Element::descendants);
                found.filter(|op| op.name() == "op").any(|op| op.attribute("interval") == Some(interval))
            };
            let free = ["10s", "10s:20s", "30s", "60s:30s"]
                .into_iter()
                .filter(|word| !has(word.split(':').next().unwrap_or("")));
            let free: Vec<&str> = free.collect();
            context.keywords(&free, "every so often, with this timeout");
        }
        _ => {}
    }
}
