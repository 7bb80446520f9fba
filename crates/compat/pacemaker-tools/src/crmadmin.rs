//! `crmadmin`: shows the coordinator (DC), a host's controller state and the list of nodes.

use std::process::ExitCode;

use hafen_api::{NodeState, StatusReport};
use hafen_cib::values::parse_duration_ms;
use hafen_cib::views::{NO_RULES, Pairs};
use hafen_cib::xml::escaped_value;
use hafen_cib::{Cib, Element};
use hafen_client::Client;

use super::options::{CommandSpec, Operand, OptionSpec, ParsedArgs, flag, valued};
use super::output::{self, CrmExit, Failed, Printed};
use super::source::{self, Source};

const OPTIONS: &[OptionSpec] = &[
    valued('S', "status", "NODE", "The state of that host's controller: S_IDLE when nothing is left to do"),
    flag('P', "pacemakerd", "Whether the cluster's daemon runs on this host"),
    flag('D', "dc_lookup", "The host that coordinates"),
    OptionSpec {
        letter: 'N',
        name: "nodes",
        operand: Operand::Optional("TYPE"),
        help: "The hosts of the cluster: all, cluster, guest, remote (with commas)",
    },
    valued('t', "timeout", "DURATION", "How long to wait for an answer"),
    flag('B', "bash-export", "With -N: lines for a shell, export NAME=ID"),
    valued('i', "ipc-name", "NAME", "Accepted (with -P)"),
    flag('q', "quiet", "Only what was asked for"),
];

const SPEC: CommandSpec = CommandSpec {
    name: "crmadmin",
    about: "Asks the controllers of the cluster's hosts",
    options: OPTIONS,
    examples: "Examples:\n  crmadmin -D\n  crmadmin -S host1\n  crmadmin -N",
};

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run(&SPEC, words, act)
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    let Some(command) = given.last(&['S', 'P', 'D', 'N']) else {
        let notes = vec![format!("error: Must specify a command option\n{}", SPEC.help())];
        return Err(Failed { notes, ..Failed::silent(CrmExit::Usage) });
    };
    if given.value(&['t']).is_some_and(|timeout| parse_duration_ms(timeout).is_none()) {
        return Err(Failed::usage("--timeout is no duration"));
    }
    match command {
        'P' => daemon(given),
        'D' => coordinator(given, &ask()?),
        'N' => hosts(given),
        _ => host(given.value(&['S']).unwrap_or_default(), &ask()?),
    }
}

fn connected() -> Result<Client, Failed> {
    output::connect().map_err(|error| output::failed_request("controller", &error))
}

fn ask() -> Result<StatusReport, Failed> {
    connected()?.status().map_err(|error| output::failed_request("controller", &error))
}

fn coordinator(given: &ParsedArgs, status: &StatusReport) -> Result<Printed, Failed> {
    let Some(name) = &status.coordinator else {
        return Err(Failed::silent(CrmExit::Timeout));
    };
    let mut printed = Printed::default();
    let text = if given.has('q') { name.clone() } else { format!("Designated Controller is: {name}") };
    printed.add(&text, &format!("<dc node_name=\"{}\"/>", escaped_value(name)));
    Ok(printed)
}

/// Prints a host's state as the closest state of Pacemaker's controller state machine.
fn host(name: &str, status: &StatusReport) -> Result<Printed, Failed> {
    let found = status.hosts.iter().find(|host| host.name == name);
    // A non-member cannot answer, so Pacemaker's tool would time out.
    let alive =
        |state: &NodeState| !matches!(state, NodeState::Offline | NodeState::Unclean | NodeState::DaemonLost);
    let Some(found) = found.filter(|host| alive(&host.state)) else {
        return Err(Failed::silent(CrmExit::Timeout));
    };
    let coordinates = status.coordinator.as_deref() == Some(name);
    let state = match (&found.state, coordinates, &status.waiting_for) {
        (NodeState::Joining, ..) => "S_PENDING",
        (_, false, _) => "S_NOT_DC",
        (_, true, None) => "S_IDLE",
        (_, true, Some(_)) => "S_TRANSITION_ENGINE",
    };
    let mut printed = Printed::default();
    printed.add(
        &format!("Controller on {name} in state {state}: ok"),
        &format!("<crmd node_name=\"{}\" state=\"{state}\" result=\"ok\"/>", escaped_value(name)),
    );
    Ok(printed)
}

fn daemon(given: &ParsedArgs) -> Result<Printed, Failed> {
    let now = output::now();
    let now = i64::try_from(now).ok().and_then(output::moment).unwrap_or_default();
    let mut printed = Printed::default();
    if output::connect().is_err() {
        let text = if given.has('q') { "remote" } else { "Could not connect to pacemakerd" };
        return Err(Failed::new(CrmExit::Disconnected, text));
    }
    let text = match given.has('q') {
        true => "running".to_owned(),
        false => format!("Status of pacemakerd: 'Pacemaker is running' (last updated {now})"),
    };
    let xml = format!("<pacemakerd sys_from=\"pacemakerd\" state=\"running\" last_updated=\"{now}\"/>");
    printed.add(&text, &xml);
    Ok(printed)
}

/// Lists the CIB's nodes: hosts, then guest nodes, then remote nodes.
fn hosts(given: &ParsedArgs) -> Result<Printed, Failed> {
    if source::file().is_none() {
        connected()?;
    }
    let cib = Source::open()?.cib(false)?;
    let kinds = given.value(&['N']).unwrap_or("all");
    let wanted = |kind: &str| kinds.split(',').any(|word| word == "all" || word == kind);
    let mut printed = Printed::default();
    let (mut lines, mut xml) = (Vec::new(), String::new());
    for (kind, name, id) in nodes(&cib).into_iter().filter(|(kind, ..)| wanted(kind)) {
        lines.push(match given.has('B') {
            true => format!("export {}={id}", shell_name(name)),
            false => format!("{kind} node: {name} ({id})"),
        });
        xml += &format!(
            "  <node type=\"{kind}\" name=\"{}\" id=\"{}\"/>\n",
            escaped_value(name),
            escaped_value(id)
        );
    }
    match lines.as_slice() {
        [] => printed.add("No nodes configured", "<nodes/>"),
        lines => printed.add(&lines.join("\n"), &format!("<nodes>\n{xml}</nodes>")),
    }
    Ok(printed)
}

/// Returns the kind, name and ID of all configured nodes. Nodes that a bundle implies are not included.
fn nodes(cib: &Cib) -> Vec<(&'static str, &str, &str)> {
    let hosts = cib.nodes().into_iter().flat_map(|nodes| nodes.children_named("node"));
    let hosts = hosts.filter(|node| node.attribute("type") != Some("remote"));
    let hosts = hosts.filter_map(|node| Some(("cluster", node.attribute("uname")?, node.id()?)));
    let primitives = || {
        let all = cib.resources().into_iter().flat_map(|resources| resources.descendants());
        all.filter(|element| element.name() == "primitive")
    };
    let guests = primitives().filter_map(|machine| {
        let name = Pairs::of(machine, "meta_attributes", None, NO_RULES).get("remote-node")?;
        Some(("guest", name, name))
    });
    let is_remote = |one: &Element<'_>| {
        (one.attribute("provider"), one.attribute("type")) == (Some("pacemaker"), Some("remote"))
    };
    let remotes = primitives().filter(is_remote).filter_map(|one| Some(("remote", one.id()?, one.id()?)));
    hosts.chain(guests).chain(remotes).collect()
}

/// Converts a host's name to a shell variable name.
fn shell_name(name: &str) -> String {
    name.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' }).collect()
}
