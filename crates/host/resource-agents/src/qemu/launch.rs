//! Starts QEMU's process.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::qemu::instance::{Instance, StateFile};
use hafen_sys::{Announcement, CommandHooks};
use serde::{Deserialize, Serialize};

use super::command::{self, StartMode};
use super::parameters::Parameters;

/// The search path for the QEMU executable.
const PROGRAM_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The settings with which a VM was started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Launch {
    /// The parameters at the start. The configuration may have changed since.
    pub(super) parameters: Parameters,
    /// `kvm` or `tcg`.
    pub(super) accel: String,
}

impl Launch {
    /// Starts QEMU in a session of its own, so that it outlives the caller.
    pub(super) fn start(&self, instance: &Instance, arrival: StartMode) -> Result<Child, AgentError> {
        instance.write_note(StateFile::Launch, self)?;
        let parameters = &self.parameters;
        let make = |name: &str| {
            File::options()
                .create(true)
                .write(true)
                .truncate(true)
                .mode(0o600)
                .open(instance.folder().join(name))
        };
        let files = || -> io::Result<(File, File, File)> {
            let log = make("qemu.log")?;
            Ok((log.try_clone()?, log, make("process")?))
        };
        let (output, error_output, process) =
            files().map_err(|error| instance.io_error("cannot make the records", &error))?;
        let record = Announcement { prefix: Vec::new(), infix: b" ".into(), suffix: b"\n".into() };
        let mut command = Command::new(&parameters.binary);
        command
            .args(command::arguments(instance, parameters, &self.accel, arrival))
            .env_clear()
            .env("PATH", PROGRAM_PATH)
            .current_dir("/")
            .stdin(Stdio::null())
            .stdout(output)
            .stderr(error_output)
            .new_session()
            .announce(Arc::new(OwnedFd::from(process)), record);
        command.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => {
                let reason = format!("{}: not found: install qemu-system-x86", parameters.binary);
                AgentError::new(OcfCode::NotInstalled, reason)
            }
            _ => AgentError::generic(format!("{}: {error}", parameters.binary)),
        })
    }
}
