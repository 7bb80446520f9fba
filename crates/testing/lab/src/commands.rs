//! The command line of the program `hafen-lab`: `lab`, `net` and `demo`, and the commands of `hafen` with a lab as their cluster.

mod arguments;
mod daemons;
mod demo;
mod lab;
mod net;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{ArgMatches, Args, Command, CommandFactory, FromArgMatches, Subcommand};
use hafen_commands::arguments::{Arguments, ConnectionOptions};
use hafen_commands::exit::{self, WrongInput};
use hafen_commands::{ProgramParts, hand_over};
use hafen_vm_config::PlainVmDefinition;

use crate::{Lab, LabError, Layout, fence_agent, guests};
use arguments::{LabCommand, LabDemo, NetCommand};
use daemons::LabDaemons;
pub use daemons::{named_lab_sockets, run_applet};

/// Returns the command line of `hafen`, with the lab's subcommands in place of their placeholders.
pub fn command_line() -> Command {
    let group = |command: Command| command.subcommand_required(true).arg_required_else_help(true);
    Arguments::command()
        .mut_subcommand("demo", |old| in_place_of(&old, LabDemo::augment_args(Command::new("demo"))))
        .mut_subcommand("lab", |old| {
            in_place_of(&old, group(LabCommand::augment_subcommands(Command::new("lab"))))
        })
        .mut_subcommand("net", |old| {
            in_place_of(&old, group(NetCommand::augment_subcommands(Command::new("net"))))
        })
}

/// Gives a subcommand the description and the position of its placeholder.
fn in_place_of(placeholder: &Command, command: Command) -> Command {
    let about = placeholder.get_about().cloned().unwrap_or_default();
    let command = command.about(about).display_order(placeholder.get_display_order());
    match placeholder.get_long_about() {
        Some(text) => command.long_about(text.clone()),
        None => command,
    }
}

/// Runs a command that [`command_line`] has parsed.
pub fn run(matches: &ArgMatches, services: &dyn ProgramParts) -> anyhow::Result<ExitCode> {
    let connection = ConnectionOptions::from_arg_matches(matches)?;
    match matches.subcommand() {
        Some(("demo", own)) => return demo::standalone(LabDemo::from_arg_matches(own)?, &connection),
        Some(("lab", own)) => return lab::run(LabCommand::from_arg_matches(own)?, &connection),
        Some(("net", own)) => return net::run(NetCommand::from_arg_matches(own)?, &connection),
        _ => {}
    }
    let mut arguments = Arguments::from_arg_matches(matches)?;
    if let Some(action) = arguments.lab_fence_action() {
        return Ok(exit::status(fence_agent::main(action)));
    }
    let layout = Layout::chosen(connection.lab.as_deref());
    arguments.define_lab_guest(|name, memory_mib| lab_guest(&layout, name, memory_mib))?;
    if arguments.addresses_lab() {
        if matches.subcommand_name() == Some("console") {
            // A console connects only for a request, so it would not notice that there is no lab.
            Lab::open(&layout)?;
        }
        let host = arguments.lab_host().map(str::to_owned);
        arguments.connection.daemons = Some(Arc::new(LabDaemons { layout, host }));
    }
    hafen_commands::run(arguments, services, command_line)
}

/// Prints an error, if there is one, and chooses the exit status.
pub fn report(outcome: anyhow::Result<ExitCode>) -> ExitCode {
    exit::report_with(outcome, |cause| match cause.downcast_ref::<LabError>()? {
        LabError::Client(error) => Some(exit::of_client(error)),
        LabError::State(_) | LabError::Switch { .. } => Some(exit::UNAVAILABLE),
        LabError::System { .. } | LabError::Program { .. } => None,
    })
}

/// Creates the disk of a VM for `vm create --lab-guest`, and returns its definition.
fn lab_guest(layout: &Layout, name: &str, memory_mib: u64) -> anyhow::Result<PlainVmDefinition> {
    Lab::open(layout)?;
    if !layout.guest().join("kernel").exists() {
        let text = "this lab has no guest's kernel: start it with `hafen lab up --guest FOLDER`";
        return Err(WrongInput(text.to_owned()).into());
    }
    guests::create_disk(layout, name)?;
    Ok(guests::definition(layout, name, u32::try_from(memory_mib)?))
}

/// Finds the program `hafen`, which the hosts of a lab run.
fn product() -> anyhow::Result<PathBuf> {
    let missing = || LabError::State("the program hafen is neither beside hafen-lab nor in PATH".to_owned());
    Ok(hand_over::find("hafen", &std::env::current_exe()?).ok_or_else(missing)?)
}
