//! The target's side of a migration with `xl`.

use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Stdio;
use std::thread;

use hafen_peer::calls::{InspectXenTarget, XenTarget};
use hafen_peer::xen::RECEIVE_COMMAND;
use hafen_sys::CommandHooks;
use hafen_system::{Host, HostError};

/// Even after an upgrade, this path is the daemon's own release.
const PROGRAM: &str = "/proc/self/exe";

pub(crate) fn inspect(host: &Host, call: InspectXenTarget) -> Result<XenTarget, HostError> {
    let info = host.services.tool("xl", &["info"])?.text;
    let list = host.services.tool("xl", &["list"])?.standard_output().to_owned();
    let mut missing = Vec::new();
    for (position, path) in call.paths.iter().enumerate() {
        // A process, because the path can be on storage that hangs.
        if !host.services.tool("test", &["-e", path])?.status.success() {
            missing.push(position);
        }
    }
    Ok(XenTarget { info, list, missing })
}

/// Starts the process that receives a domain from the host with the node ID `from`. It outlives the daemon.
pub(crate) fn receive(from: u32, socket: Option<OwnedFd>) -> Result<(), HostError> {
    let socket = socket.ok_or_else(|| HostError::input("this connection cannot carry a domain", ""))?;
    let mut command = hafen_agent_runner::bare_command(Path::new(PROGRAM));
    command.arg0("hafen").args(["ocf", RECEIVE_COMMAND, &from.to_string()]).new_session();
    command.stdin(socket).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn().map_err(HostError::system("run", PROGRAM))?;
    thread::spawn(move || child.wait());
    Ok(())
}
