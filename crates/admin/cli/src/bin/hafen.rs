//! Shell: the program that runs on every host. The name that it is called by selects `hafen`, a resource agent, a fence agent, or
//! an applet (one of Pacemaker's tools). As `hafen`, the first argument selects the command.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use hafen_cli::Program;
use hafen_commands::arguments::Arguments;
use hafen_commands::exit;
use hafen_commands::hand_over::{FENCE_AGENT, HandOver, SUBCOMMANDS};
use hafen_daemon::{BusConfig, DaemonConfig};

fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    exit::report(run(&words))
}

fn run(words: &[OsString]) -> anyhow::Result<ExitCode> {
    if let Some(code) = hafen_cli::run_by_name(words) {
        return Ok(code);
    }
    if let Some((applet, call)) = hafen_cli::applet(words) {
        HandOver::of_tools().perform(words)?;
        return Ok(applet(call.to_vec()));
    }
    let wants_its_help = matches!(words, [_, help, topic, ..] if help == "help" && SUBCOMMANDS.iter().any(|name| topic == name));
    if wants_its_help || hafen_cli::called_as(words) == FENCE_AGENT {
        HandOver::Always.perform(words)?;
    }
    match Arguments::try_parse_from(words) {
        Ok(arguments) => {
            hand_over(&arguments).perform(words)?;
            hafen_commands::run(arguments, &Program { network: |_| None }, Arguments::command)
        }
        Err(error) => {
            if hafen_cli::applet_in_lab(words).is_some() {
                HandOver::Always.perform(words)?;
            }
            Ok(exit::usage(&error))
        }
    }
}

/// Adds one case to those of the command line: a daemon whose configuration names a hub.
fn hand_over(arguments: &Arguments) -> HandOver {
    match arguments.daemon_config().map(DaemonConfig::load) {
        Some(Ok(DaemonConfig { bus: BusConfig::Local { .. }, .. })) => HandOver::Always,
        _ => arguments.hand_over(),
    }
}
