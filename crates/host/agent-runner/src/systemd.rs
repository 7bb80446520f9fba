//! Runs actions on systemd units. A mode of the `hafen` executable calls systemd over D-Bus. It runs as a separate process, so it
//! is journalled, timed and killed like any agent.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::name::{AgentClass, AgentName};
use crate::ocf::bare_command;
use crate::paths::AgentPaths;

/// The command for an action on a unit.
pub(crate) fn command(paths: &AgentPaths, agent: &AgentName, action: &str) -> Command {
    let mut command = bare(&paths.hafen, action);
    command.env("OCF_RESOURCE_TYPE", &agent.kind);
    command
}

fn bare(hafen: &Path, action: &str) -> Command {
    let mut command = bare_command(hafen);
    // The executable selects its mode by `argv[0]` first, and this process may run under the name of one of the tools.
    command.arg0("hafen").args(["ocf", "systemd", action]);
    command
}

/// Returns the systemd unit for an agent of class `service` that has no init script. `None` for all other agents.
pub(crate) fn instead(paths: &AgentPaths, agent: &AgentName) -> Option<AgentName> {
    let is_unit = agent.class == AgentClass::Service && paths.find(agent).is_err();
    is_unit.then(|| AgentName { class: AgentClass::Systemd, ..agent.clone() })
}

/// Lists the units that can be resources. Empty if systemd does not reply.
pub(crate) fn list(paths: &AgentPaths) -> io::Result<Vec<AgentName>> {
    let output = bare(&paths.hafen, "list").stderr(Stdio::null()).output()?;
    let names = String::from_utf8_lossy(&output.stdout);
    Ok(names.lines().filter_map(|name| AgentName::new("systemd", None, name).ok()).collect())
}
