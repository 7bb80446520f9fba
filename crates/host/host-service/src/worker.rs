//! Starts a process for work that outlasts the session. `serve` knows from a variable in its environment what to do.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::thread;

use hafen_sys::CommandHooks;

/// Returns the command for another `hafen hypervisor`.
pub(crate) fn command() -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("hafen").arg("hypervisor");
    command
}

/// Starts the worker in a session of its own. A lock that is passed as its standard input is never free in between.
pub(crate) fn detach(command: &mut Command, input: impl Into<Stdio>) -> io::Result<()> {
    let mut child = command.stdin(input).stdout(Stdio::null()).stderr(Stdio::null()).new_session().spawn()?;
    thread::spawn(move || child.wait());
    Ok(())
}
