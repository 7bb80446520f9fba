//! The level `cibstatus`: edits a copy of the status section, to simulate how the cluster would react.

use std::process::ExitCode;

use hafen_cib::values::{parse_boolean, parse_duration_ms};
use hafen_cib::{Cib, Document, Element};
use tempfile::NamedTempFile;

use super::configure::tempfile;
use super::levels::{Level, command};
use super::shell::{Outcome, Shell};
use crate::{output, source};

const LIVE: &str = "live";
const SHADOW: &str = "shadow:";
/// Agent exit codes, by their names in crmsh.
const RESULTS: [(&str, u8); 10] = [
    ("success", 0),
    ("generic", 1),
    ("args", 2),
    ("unimplemented", 3),
    ("perm", 4),
    ("installed", 5),
    ("configured", 6),
    ("not_running", 7),
    ("master", 8),
    ("failed_master", 9),
];
const OPERATION: &str = "it is `op OPERATION ID HOST RESULT`: RESULT is 0 to 9 or a name such as not_running";

pub(super) static CIBSTATUS: Level = Level {
    word: "cibstatus",
    help: "try out what the cluster would do if hosts or resources failed",
    commands: &[
        command(&["node"], "HOST {online | offline | unclean}", "Set a host's state", node)
            .more("unclean: the host is lost, and would be fenced."),
        command(&["op"], "OPERATION ID HOST RESULT", "Set the result of an operation", op).more(
            "OPERATION is probe, monitor[:SECONDS], start, stop, promote, demote and so on.\n\
             RESULT is 0 to 9, or success, generic, args, unimplemented, perm, installed,\n\
             configured, not_running, master or failed_master.\n\n\
             op monitor vm1 host1 not_running",
        ),
        command(&["quorum"], "{true | false}", "Set whether there is quorum", quorum),
        command(
            &["ticket"],
            "TICKET {grant | revoke | activate | standby}",
            "Set the state of a ticket",
            ticket,
        ),
        command(
            &["run"],
            "[scores] [utilization] [nograph] [v...]",
            "Show what the cluster would do then",
            run,
        ),
        command(
            &["simulate"],
            "[scores] [utilization] [nograph] [v...]",
            "Show what it would do, and the state afterwards",
            simulate,
        ),
        command(
            &["load"],
            "{FILE | shadow:SHADOW | live}",
            "Start from another status; `live` discards the changes",
            load,
        ),
        command(&["save"], "[FILE | shadow:SHADOW]", "Save the status to a file", save)
            .more("If the file holds a configuration, that stays."),
        command(&["show"], "[changed]", "Show the status as XML, or your changes", show),
        command(&["origin"], "", "Show where the status came from", origin),
    ],
    levels: &[],
};

/// The simulated status.
#[derive(Default)]
pub(super) struct State {
    /// File with a whole CIB that has the simulated status. `None` while the live status is in use.
    file: Option<NamedTempFile>,
    origin: Option<String>,
    changes: Vec<String>,
}

impl State {
    /// Returns the CIB with the simulated status, if there is one.
    pub(super) fn cib(&self) -> Option<Cib> {
        let text = std::fs::read_to_string(self.file.as_ref()?.path()).ok()?;
        Cib::parse(&text).ok()
    }
}

/// Runs `crm_simulate` with these arguments.
fn crm_simulate(words: &[&str]) -> Outcome {
    let words = std::iter::once("crm_simulate").chain(words.iter().copied());
    match crate::crm_simulate::run(words.map(Into::into).collect()) {
        ExitCode::SUCCESS => Ok(()),
        exit => Err(exit),
    }
}

/// Returns the path of the file with the simulated status. Creates it from the current CIB on first use.
fn file(shell: &mut Shell) -> Result<String, ExitCode> {
    if shell.status.file.is_none() {
        let cib = shell.read(true)?;
        keep(shell, &cib)?;
    }
    let path = shell.status.file.as_ref().map(|file| file.path().to_string_lossy().into_owned());
    path.ok_or(ExitCode::FAILURE)
}

fn keep(shell: &mut Shell, cib: &Cib) -> Outcome {
    match tempfile(&cib.to_xml(), "xml") {
        Ok(file) => {
            shell.status.file = Some(file);
            Ok(())
        }
        Err(error) => shell.fail(&format!("no file for the status: {}", output::reason(&error))),
    }
}

/// Injects a change into the simulated status, and records its description `description` for `show changed`.
fn pretend(shell: &mut Shell, words: &[&str], description: String) -> Outcome {
    let file = file(shell)?;
    crm_simulate(&[&["-x", &file, "-I", &file, "--output-to=/dev/null"], words].concat())?;
    shell.status.changes.push(description);
    Ok(())
}

pub(super) fn load(shell: &mut Shell, words: &[String]) -> Outcome {
    let [from] = words else { return shell.fail("it is `load {FILE | shadow:NAME | live}`") };
    if from == LIVE {
        shell.status = State::default();
        return Ok(());
    }
    let shadow = from.strip_prefix(SHADOW).map(source::shadow_file);
    let path = shadow.unwrap_or_else(|| from.into());
    let text =
        source::text(&path).map_err(|error| shell.failed(&format!("{from}: {}", output::reason(&error))))?;
    let cib = Cib::parse(&text).map_err(|error| shell.failed(&format!("{from}: {error}")))?;
    if cib.status().is_none_or(|status| status.children().next().is_none()) {
        return shell.fail(&format!("{from}: this has no status"));
    }
    keep(shell, &cib)?;
    shell.status.origin = Some(from.clone());
    shell.status.changes.clear();
    Ok(())
}

pub(super) fn save(shell: &mut Shell, words: &[String]) -> Outcome {
    let to = match (words, &shell.status.origin) {
        ([to], _) => to.clone(),
        ([], Some(origin)) => origin.clone(),
        _ => return shell.fail("`save` needs the name of a file, or shadow:NAME"),
    };
    let path = to.strip_prefix(SHADOW).map_or_else(|| to.clone().into(), source::shadow_file);
    let ours = present(shell)?;
    // If the file holds a CIB already, keep its configuration.
    let old = source::text(&path).ok().and_then(|text| Document::parse(&text).ok());
    let mut kept = old.filter(|old| old.root().name() == "cib").unwrap_or_else(|| ours.document().clone());
    let root = kept.root().node();
    let before = kept.root().child("status").map(Element::node);
    before.into_iter().for_each(|status| kept.remove(status));
    if let Some(status) = ours.status() {
        kept.append_copy(root, status);
    }
    source::replace(&path, &(kept.root().to_xml() + "\n"))
        .or_else(|error| shell.fail(&format!("{to}: {}", output::reason(&error))))
}

fn present(shell: &Shell) -> Result<Cib, ExitCode> {
    shell.status.cib().map_or_else(|| shell.read(true), Ok)
}

pub(super) fn show(shell: &mut Shell, words: &[String]) -> Outcome {
    match words {
        [] => {
            let cib = present(shell)?;
            shell.page(&(cib.status().map(Element::to_xml).unwrap_or_default() + "\n"));
            Ok(())
        }
        [word] if word == "changed" => {
            shell.status.changes.iter().for_each(|change| outln!("{change}"));
            Ok(())
        }
        _ => shell.fail("`show` takes `changed` or nothing"),
    }
}

pub(super) fn origin(shell: &mut Shell, _words: &[String]) -> Outcome {
    outln!("{}", shell.status.origin.as_deref().unwrap_or(LIVE));
    Ok(())
}

pub(super) fn node(shell: &mut Shell, words: &[String]) -> Outcome {
    let usage = "it is `node HOST {online | offline | unclean}`";
    let [host, state] = words else { return shell.fail(usage) };
    let switch = match state.as_str() {
        "online" => "-u",
        "offline" => "-d",
        "unclean" => "-f",
        _ => return shell.fail(usage),
    };
    known_host(shell, host)?;
    pretend(shell, &[switch, host], format!("node {host} {state}"))
}

fn known_host(shell: &Shell, host: &str) -> Outcome {
    let cib = present(shell)?;
    if cib.configured_nodes().any(|node| node.uname() == host) {
        return Ok(());
    }
    shell.fail(&format!("there is no host {host}"))
}

pub(super) fn op(shell: &mut Shell, words: &[String]) -> Outcome {
    let [operation, id, rest @ ..] = words else { return shell.fail(OPERATION) };
    let cib = present(shell)?;
    // crmsh's documentation has the host and the result in either order.
    let is_host = |word: &&String| cib.configured_nodes().any(|node| node.uname() == word.as_str());
    let result = |word: &String| {
        let named = RESULTS.iter().find(|(name, _)| name == word).map(|(_, code)| *code);
        named.or_else(|| word.parse().ok().filter(|code| *code < 10))
    };
    let (Some(host), Some(code)) = (rest.iter().find(is_host), rest.iter().find_map(result)) else {
        return shell.fail(OPERATION);
    };
    if rest.len() > 2 {
        return shell.fail(&format!("{OPERATION}; it always counts as done"));
    }
    let (name, interval) = match operation.split_once(':') {
        Some((name, seconds)) => (name, seconds.parse::<u64>().ok().map(|seconds| seconds * 1000)),
        None if operation == "probe" => ("monitor", Some(0)),
        None if operation == "monitor" => ("monitor", first_monitor(&cib, id)),
        None => (operation.as_str(), Some(0)),
    };
    let Some(interval) = interval else {
        return shell.fail(&format!("{id} has no such monitor: `probe`, or `monitor:SECONDS`"));
    };
    let spec = format!("{id}_{name}_{interval}@{host}={code}");
    pretend(shell, &["-i", &spec], format!("op {operation} {id} {host} {code}"))
}

/// The interval of a resource's first monitor, in milliseconds.
fn first_monitor(cib: &Cib, id: &str) -> Option<u64> {
    let resource = cib.document().all_by_id(id).into_iter().find(|found| found.name() == "primitive")?;
    let monitor = |op: &Element<'_>| op.attribute("name") == Some("monitor");
    let interval = resource.child("operations")?.children().find(monitor)?.attribute("interval")?;
    parse_duration_ms(interval)
}

pub(super) fn quorum(shell: &mut Shell, words: &[String]) -> Outcome {
    let value = match words {
        [word] => parse_boolean(word),
        _ => None,
    };
    let Some(value) = value else { return shell.fail("it is `quorum {true | false}`") };
    pretend(shell, &["-q", &value.to_string()], format!("quorum {value}"))
}

pub(super) fn ticket(shell: &mut Shell, words: &[String]) -> Outcome {
    let usage = "it is `ticket TICKET {grant | revoke | activate | standby}`";
    let [ticket, act] = words else { return shell.fail(usage) };
    let switch = match act.as_str() {
        "grant" => "-g",
        "revoke" => "-r",
        "activate" => "-e",
        "standby" => "-b",
        _ => return shell.fail(usage),
    };
    pretend(shell, &[switch, ticket], format!("ticket {ticket} {act}"))
}

pub(super) fn run(shell: &mut Shell, words: &[String]) -> Outcome {
    plan(shell, words, "-R")
}

pub(super) fn simulate(shell: &mut Shell, words: &[String]) -> Outcome {
    plan(shell, words, "-S")
}

/// Prints what `crm_simulate` predicts for a CIB.
pub(super) fn simulate_cib(shell: &Shell, cib: &Cib, words: &[String]) -> Outcome {
    match tempfile(&cib.to_xml(), "xml") {
        Ok(file) => simulated(shell, &file.path().to_string_lossy(), words, "-S"),
        Err(error) => shell.fail(&format!("no file for the configuration: {}", output::reason(&error))),
    }
}

fn plan(shell: &mut Shell, words: &[String], how: &str) -> Outcome {
    let file = file(shell)?;
    simulated(shell, &file, words, how)
}

/// Runs `crm_simulate` on a file, translating the arguments of `ptest`.
fn simulated(shell: &Shell, file: &str, words: &[String], how: &str) -> Outcome {
    let mut switches = vec!["-x", file, how];
    for word in words {
        match word.as_str() {
            // No graph is ever drawn, and all actions are always printed.
            "nograph" | "actions" => {}
            "scores" => switches.push("-s"),
            "utilization" => switches.push("-U"),
            word if word.chars().all(|char| char == 'v') => switches.extend(word.chars().map(|_| "-V")),
            _ => return shell.fail("it takes `nograph`, `actions`, `scores`, `utilization` and `v...`"),
        }
    }
    crm_simulate(&switches)
}
