//! Runs the user's programs that check a VM's health (`monitor_scripts`).

use std::process::Command;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::program;
use hafen_sys::Deadline;

/// Runs the scripts for a monitor. A script that cannot be started proves nothing about the VM, so the result is only "degraded".
pub(crate) fn run(scripts: &[String], deadline: Deadline) -> Result<(), AgentError> {
    let mut outcome = Ok(());
    for script in scripts {
        match program::output(&mut Command::new(script), deadline) {
            Ok(_) => {}
            Err(error) if error.raw_os_error().is_some() => {
                let reason =
                    format!("the VM runs, but the monitor script {script} cannot be started: {error}");
                outcome = Err(AgentError::new(OcfCode::Degraded, reason));
            }
            Err(error) => {
                return Err(AgentError::generic(format!(
                    "the VM runs, but the monitor script {script} failed: {error}"
                )));
            }
        }
    }
    outcome
}

/// Runs the scripts for a start. A script that cannot be started counts as a success, so that the start does not wait for it.
pub(crate) fn run_for_start(scripts: &[String], deadline: Deadline) -> Result<(), AgentError> {
    run(scripts, deadline).or_else(|error| if error.code == OcfCode::Degraded { Ok(()) } else { Err(error) })
}
