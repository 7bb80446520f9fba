//! Completion of attribute names and values.

use hafen_cib::Element;
use hafen_cib::catalogue::{CLUSTER, FENCING, OptionMetadata, PRIMITIVE, ValueType};
use hafen_cib::metadata::{AgentMetadata, Parameter};

use super::CompletionContext;

/// Meta attributes of clones.
const CLONE: &[(&str, &str)] = &[
    ("promotable", "whether instances can be promoted"),
    ("clone-max", "how many instances there are"),
    ("clone-node-max", "how many instances one host runs"),
    ("clone-min", "how many must run before what depends on them"),
    ("promoted-max", "how many instances are promoted"),
    ("promoted-node-max", "how many one host promotes"),
    ("interleave", "whether dependents wait only for the instance on their own host"),
    ("notify", "whether instances are notified of each other's actions"),
    ("ordered", "whether instances start one after the other"),
    ("globally-unique", "whether each instance is something of its own"),
];
const BOOLEAN: &[&str] = &["true", "false"];

/// Offers `NAME=` for each name not used from word `since` on, or `NAME=VALUE` once the name is typed.
pub(super) fn described(context: &mut CompletionContext<'_>, since: usize, table: &[OptionMetadata]) {
    let values = |found: &OptionMetadata| -> Vec<String> {
        let words = if found.values == ValueType::Boolean { BOOLEAN } else { found.values.choices() };
        words.iter().map(|word| word.to_string()).collect()
    };
    let usable = table.iter().filter(|found| !found.generated && !found.deprecated);
    for found in usable {
        let default = found.default.map(|value| format!(" (default {value})")).unwrap_or_default();
        named(context, since, found.name, &format!("{}{default}", found.about), &values(found));
    }
}

/// Offers `NAME=`, or its known values once the name is typed.
pub(super) fn named(
    context: &mut CompletionContext<'_>,
    since: usize,
    name: &str,
    about: &str,
    values: &[String],
) {
    if context.given_since(since, name) {
        return;
    }
    if context.part.strip_prefix(name).is_some_and(|rest| rest.starts_with('=')) {
        let all = values.iter().map(|value| (format!("{name}={value}"), about.to_string()));
        context.offer(all.collect::<Vec<_>>());
    } else {
        context.offer([(format!("{name}="), about.to_string())]);
    }
}

/// Offers only complete pairs. For names whose values the parser validates.
pub(super) fn pairs(context: &mut CompletionContext<'_>, name: &str, values: &[&str], about: &str) {
    if !context.given_since(1, name) {
        context.offer(values.iter().map(|value| (format!("{name}={value}"), about.to_string())));
    }
}

pub(super) fn cluster(context: &mut CompletionContext<'_>) {
    described(context, 1, CLUSTER);
}

pub(super) fn meta(context: &mut CompletionContext<'_>, since: usize, of_clone: bool) {
    if of_clone {
        for (name, about) in CLONE {
            let yes_or_no = !name.contains("-m");
            let values: &[&str] = if yes_or_no { BOOLEAN } else { &[] };
            let values: Vec<String> = values.iter().map(|value| value.to_string()).collect();
            named(context, since, name, about, &values);
        }
    }
    described(context, since, PRIMITIVE);
}

/// Offers the parameters of an agent, required ones first.
pub(super) fn parameters(context: &mut CompletionContext<'_>, since: usize, agent: &str) {
    if let Some(metadata) = context.catalogue.metadata(agent) {
        let (required, others): (Vec<&Parameter>, Vec<&Parameter>) =
            metadata.parameters.iter().partition(|parameter| parameter.required);
        for parameter in required.into_iter().chain(others) {
            let mut values = parameter.options.clone();
            if parameter.content_type == "boolean" {
                values = BOOLEAN.iter().map(|value| value.to_string()).collect();
            }
            let mut about = parameter.short_description.clone();
            if parameter.required {
                about += " (required)";
            } else if let Some(default) = parameter.default.as_ref().filter(|default| !default.is_empty()) {
                about += &format!(" (default {default})");
            }
            named(context, since, &parameter.name, &about, &values);
        }
    }
    if agent.starts_with("stonith:") {
        described(context, since, FENCING);
    }
}

/// Offers an agent's actions with their suggested timeouts, or the usual actions if its metadata is unknown.
pub(super) fn actions(context: &mut CompletionContext<'_>, agent: &str) {
    let Some(metadata) = context.catalogue.metadata(agent) else {
        context.keywords(crate::grammar::OPERATIONS, "an action");
        return;
    };
    let own = metadata
        .actions
        .iter()
        .filter(|action| !["meta-data", "validate-all"].contains(&action.name.as_str()));
    let about = |timeout: Option<u64>| match timeout {
        Some(timeout) => format!("the agent suggests a timeout of {}s", timeout / 1000),
        None => "an action of the agent".to_string(),
    };
    context.offer(own.map(|action| (action.name.clone(), about(action.timeout_ms))).collect::<Vec<_>>());
}

/// Offers the attributes of an operation, with values for those that have few.
pub(super) fn operation(context: &mut CompletionContext<'_>, since: usize, metadata: Option<&AgentMetadata>) {
    let action = context.words.get(since).and_then(|word| metadata?.action(&word.text));
    let seconds = |time: Option<u64>| time.map(|time| format!("{}s", time / 1000));
    for name in crate::grammar::OPERATION_ATTRIBUTES {
        let values: Vec<String> = match *name {
            "role" => ["Started", "Stopped", "Promoted", "Unpromoted"].map(str::to_string).to_vec(),
            "on-fail" => {
                ["ignore", "block", "stop", "demote", "restart", "standby", "fence", "restart-container"]
                    .map(str::to_string)
                    .to_vec()
            }
            "requires" => ["nothing", "quorum", "fencing", "unfencing"].map(str::to_string).to_vec(),
            "enabled" | "record-pending" => BOOLEAN.iter().map(|value| value.to_string()).collect(),
            "interval" => seconds(action.and_then(|action| action.interval_ms)).into_iter().collect(),
            "timeout" => seconds(action.and_then(|action| action.timeout_ms)).into_iter().collect(),
            _ => Vec::new(),
        };
        named(context, since, name, "an attribute of the operation", &values);
    }
}

/// Offers the names that the configuration already uses in the `list` children of `holder` elements.
pub(super) fn used(context: &mut CompletionContext<'_>, since: usize, holder: &str, list: &str) {
    let holders = context.cib.configuration().into_iter().flat_map(Element::descendants);
    let mut names: Vec<&str> = holders
        .filter(|found| found.name() == holder)
        .flat_map(|found| found.children_named(list))
        .flat_map(Element::children)
        .filter_map(|pair| pair.attribute("name"))
        .collect();
    names.sort_unstable();
    names.dedup();
    for name in names {
        named(context, since, name, "used in this configuration", &[]);
    }
}
