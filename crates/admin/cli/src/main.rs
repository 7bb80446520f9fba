//! Shell: the single executable. The name that it is called by selects `hafen`, a resource agent, a fence agent, or an applet
//! (one of Pacemaker's tools). As `hafen`, the first argument selects the command.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

#[macro_use]
extern crate hafen_pacemaker_tools;

mod arguments;
mod commands;
mod exit;
mod logging;
mod target;
mod trial;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use clap::{Args, FromArgMatches, Parser};
use hafen_daemon::bundles;

use arguments::{Arguments, Connection};

fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    let program = words.first().map(Path::new).unwrap_or(Path::new("hafen"));
    if let Some(agent) = hafen_resource_agents::agent_of(program) {
        return run_agent(agent, words.get(1));
    }
    if bundles::OLD_NAMES.iter().any(|name| program.file_name() == Some(name.as_ref())) {
        let error = Command::new(bundles::PROGRAM).args(bundles::ARGUMENTS).exec();
        return exit::report(Err(anyhow::Error::new(error).context(bundles::PROGRAM)));
    }
    hafen_pacemaker_tools::find_lab_sockets_with(target::named_lab_sockets);
    if let Some(applet) = hafen_pacemaker_tools::named(program.file_name().unwrap_or_default()) {
        return applet(words);
    }
    if let Some(applet) = words.get(1).and_then(|word| hafen_pacemaker_tools::named(word)) {
        return applet(words.into_iter().skip(1).collect());
    }
    match Arguments::try_parse_from(&words) {
        Ok(arguments) => exit::report(commands::run(arguments)),
        Err(error) => match applet_in_lab(&words) {
            Some((connection, call)) => exit::report(run_in_lab(&connection, call)),
            None => exit::usage(&error),
        },
    }
}

/// Splits a line like `hafen --lab DIR crm status` into the options that choose a lab and the applet's call.
fn applet_in_lab(words: &[OsString]) -> Option<(Connection, &[OsString])> {
    let mut starts = (1..words.len()).filter(|at| hafen_pacemaker_tools::named(&words[*at]).is_some());
    starts.find_map(|at| {
        let options =
            Connection::augment_args(clap::Command::new("hafen")).try_get_matches_from(&words[..at]);
        let connection = Connection::from_arg_matches(&options.ok()?).ok()?;
        (connection.lab.is_some() || connection.host.is_some()).then_some((connection, &words[at..]))
    })
}

fn run_in_lab(connection: &Connection, call: &[OsString]) -> anyhow::Result<ExitCode> {
    let socket = target::lab_socket(connection)?;
    let mut command = Command::new(std::env::current_exe()?);
    Err(command.arg0("hafen").args(call).env(hafen_client::SOCKET_VARIABLE, socket).exec().into())
}

/// Runs an agent as the executor does: the action is the only argument (fence agents read it from standard input).
fn run_agent(agent: &str, action: Option<&OsString>) -> ExitCode {
    let action = action.map(|word| word.to_string_lossy().into_owned()).unwrap_or_default();
    exit::status(hafen_resource_agents::main(agent, &action))
}
