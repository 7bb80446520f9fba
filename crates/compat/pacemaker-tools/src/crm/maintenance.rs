//! The level `maintenance`, and the top-level commands `verify` and `report`.

use hafen_cib::values::parse_boolean;
use hafen_operations::Scope;

use super::levels::{Level, command};
use super::shell::{Outcome, Shell, outcome_of, shown_by};
use super::{node, switching};
use crate::crm_attribute::{self, AttributeAction, AttributeSelector};
use crate::crm_resource;
use crate::crm_resource::agent_calls::{self, Call, Task};

/// Agent actions that can be run directly, bypassing the cluster.
const ACTIONS: [(&str, Task); 7] = [
    ("start", Task::Start),
    ("stop", Task::Stop),
    ("promote", Task::Promote),
    ("demote", Task::Demote),
    ("monitor", Task::Check),
    ("status", Task::Check),
    ("validate-all", Task::Validate),
];

pub(super) static MAINTENANCE: Level = Level {
    word: "maintenance",
    help: "maintenance mode: nothing is started, stopped or monitored",
    commands: &[
        command(&["on"], "[ID | HOST]", "Stop managing all resources, one resource, or those on a host", on),
        command(&["off"], "[ID | HOST]", "Manage them again", off),
        command(
            &["action"],
            "ID {start | stop | promote | demote | monitor | validate-all}",
            "Run an agent's action on this host, past the cluster",
            action,
        )
        .more("The resource, or the whole cluster, must be in maintenance."),
    ],
    levels: &[],
};

fn on(shell: &mut Shell, words: &[String]) -> Outcome {
    set(shell, words, true)
}

fn off(shell: &mut Shell, words: &[String]) -> Outcome {
    set(shell, words, false)
}

/// Switches maintenance on or off for the cluster, a host or a resource.
fn set(shell: &mut Shell, words: &[String], is_on: bool) -> Outcome {
    let name = match words {
        [] => return of_cluster(AttributeAction::Set(if is_on { "true" } else { "false" })),
        [name] => name,
        _ => return shell.fail("it takes one resource or one host, or nothing for the whole cluster"),
    };
    let is_host = shell.read(false)?.configured_node(name).is_some();
    match (is_host, is_on) {
        (true, true) => node::maintenance(shell, words),
        (true, false) => node::ready(shell, words),
        (false, true) => switching::maintenance(shell, &[name.clone(), "on".to_owned()]),
        (false, false) => switching::maintenance(shell, &[name.clone(), "off".to_owned()]),
    }
}

/// Shows or sets the cluster option `maintenance-mode`.
pub(super) fn of_cluster(action: AttributeAction<'_>) -> Outcome {
    let wanted = AttributeSelector {
        default: Some("false"),
        ..AttributeSelector::new(Scope::Cluster, "maintenance-mode")
    };
    outcome_of(crm_attribute::perform_and_print(&wanted, action))
}

fn action(shell: &mut Shell, words: &[String]) -> Outcome {
    let [id, name] = words else { return shell.fail("it is `action ID ACTION`") };
    let Some((_, task)) = ACTIONS.iter().find(|(known, _)| known == name) else {
        let known = ACTIONS.map(|(known, _)| known).join(", ");
        return shell.fail(&format!("there is no action {name}: there are {known}"));
    };
    let cib = shell.read(false)?;
    let is_on = |holder: Option<hafen_cib::Element<'_>>, name: &str| {
        let mut pairs = holder.into_iter().flat_map(|holder| holder.descendants());
        pairs.any(|pair| {
            pair.attribute("name") == Some(name)
                && pair.attribute("value").and_then(parse_boolean) == Some(true)
        })
    };
    if !is_on(cib.crm_config(), "maintenance-mode") && !is_on(cib.document().by_id(id), "maintenance") {
        return shell.fail(&format!("{id} is not in maintenance: `maintenance on` first"));
    }
    outcome_of(crm_resource::perform(Some(id), |source| {
        let (wanted, cib) = crm_resource::ResourceSelection::open(Some(id), None, source)?;
        agent_calls::of_resource(&Call::new(*task), &wanted, &cib)
    }))
}

pub(super) fn verify(_shell: &mut Shell, words: &[String]) -> Outcome {
    let words: Vec<&str> = ["-L", "-V"].into_iter().chain(words.iter().map(String::as_str)).collect();
    shown_by(crate::crm_verify::run, &words)
}

pub(super) fn report(_shell: &mut Shell, words: &[String]) -> Outcome {
    shown_by(crate::crm_report::run, &words.iter().map(String::as_str).collect::<Vec<_>>())
}
