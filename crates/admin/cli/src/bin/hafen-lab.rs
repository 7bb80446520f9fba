//! Shell: `hafen` with the lab. `hafen` hands its command line over to this program: see [`hafen_commands::hand_over`].
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

use std::ffi::OsString;
use std::process::ExitCode;

use hafen_cli::Program;
use hafen_commands::exit;
use hafen_commands::hand_over::FENCE_AGENT;
use hafen_lab::commands;

fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    if let Some(code) = hafen_cli::run_by_name(&words) {
        return code;
    }
    if hafen_cli::called_as(&words) == FENCE_AGENT {
        return exit::status(hafen_lab::fence_agent::main(&hafen_cli::agent_action(&words)));
    }
    hafen_pacemaker_tools::fall_back_to(commands::named_lab_sockets);
    if let Some((applet, call)) = hafen_cli::applet(&words) {
        return applet(call.to_vec());
    }
    match commands::command_line().try_get_matches_from(&words) {
        Ok(matches) => {
            commands::report(commands::run(&matches, &Program { network: hafen_lab::hub::network }))
        }
        Err(error) => match hafen_cli::applet_in_lab(&words) {
            Some((connection, call)) => commands::report(commands::run_applet(&connection, call)),
            None => exit::usage(&error),
        },
    }
}
