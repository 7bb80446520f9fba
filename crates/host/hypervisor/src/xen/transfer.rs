//! Starts, tracks and aborts a run of `xl migrate`.
//!
//! Killing `xl` can leave the VM suspended, so the process outlives the agent and is recorded before it begins. An abort
//! kills the process that carries its stream instead. `xl` then resumes the VM itself, unless it has already handed it over.

use std::fs;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use hafen_sys::{Deadline, ProcessIdentity, Signal};

use super::notes::{Note, Notes};
use super::watchers;
use super::xl::Domain;
use crate::outcome::AgentError;

/// The shell script around `xl`. It waits until the agent has recorded the process, and records a success even if the agent is
/// gone by then.
const WRAPPER: &str = r#"left=$1; shift; read -r go && xl "$@" && : >"$left""#;

/// The command of `hafen ocf` that carries the stream to the target's peer port.
pub const SEND_COMMAND: &str = "xen-send";

/// How `xl migrate` reaches its receiver.
pub enum Transport<'a> {
    /// A shell command that executes [`SEND_COMMAND`].
    PeerPort {
        command: &'a str,
    },
    Ssh {
        address: &'a str,
        options: &'a [String],
    },
}

/// A run of `xl migrate` from this host.
pub struct Transfer {
    pub domain_id: u32,
    /// The wrapper's shell, which leads a process group.
    process: ProcessIdentity,
}

impl Transfer {
    pub fn begin(notes: &Notes, domain: &Domain, transport: Transport<'_>) -> Result<Self, AgentError> {
        let failed = |error: io::Error| AgentError::generic(format!("cannot run xl migrate: {error}"));
        let log = hafen_sys::private_file(&notes.path(Note::Log)).map_err(failed)?;
        let (ssh, host) = match transport {
            // Without an ssh command, `xl` runs the host argument in a shell.
            Transport::PeerPort { command } => (String::new(), command),
            Transport::Ssh { address, options } => (format!("ssh {}", options.join(" ")), address),
        };
        let mut command = Command::new("sh");
        command.args(["-c", WRAPPER, "sh"]).arg(notes.path(Note::Left));
        command.args(["migrate", "-p", "-s", &ssh, &domain.id.to_string(), host]);
        command.stdin(Stdio::piped()).stdout(log.try_clone().map_err(failed)?).stderr(log);
        let mut child = command.process_group(0).spawn().map_err(failed)?;
        let process = ProcessIdentity::of(child.id()).map_err(failed)?;
        notes.write(Note::Transfer, format!("{} {} {}", domain.id, process.pid, process.start_time_ticks))?;
        if let Some(mut input) = child.stdin.take() {
            input.write_all(b"go\n").map_err(failed)?;
        }
        Ok(Self { domain_id: domain.id, process })
    }

    /// Returns the last transfer, whose record stays until the migration is settled.
    pub fn noted(notes: &Notes) -> Option<Self> {
        let text = notes.read(Note::Transfer)?;
        let mut words = text.split(' ');
        let (domain_id, pid) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        Some(Self {
            domain_id,
            process: ProcessIdentity { pid, start_time_ticks: words.next()?.parse().ok()? },
        })
    }

    /// Returns the running processes in the transfer's process group whose IDs are chosen.
    fn members(&self, is_chosen: impl Fn(u32) -> bool) -> Vec<ProcessIdentity> {
        if ProcessIdentity::of(self.process.pid).is_ok_and(|leader| leader != self.process) {
            return Vec::new();
        }
        let members = hafen_sys::group_members(self.process.pid).unwrap_or_default().into_iter();
        let found = members.filter(|member| member.state.is_running() && is_chosen(member.pid));
        found.map(|member| member.identity()).collect()
    }

    pub fn has_ended(&self) -> bool {
        !self.process.is_running() && self.members(|pid| watchers::is_program(pid, "xl")).is_empty()
    }

    /// Ends the connection to the target, and returns whether `xl` has exited before the deadline.
    pub fn cut(&self, deadline: Deadline) -> bool {
        let ended = deadline.poll(|| {
            self.members(carries_stream).into_iter().for_each(watchers::kill);
            self.has_ended().then_some(())
        });
        ended.is_some()
    }

    /// Kills the whole process group. This can leave the VM suspended, so use it only before destroying the VM.
    pub fn kill(&self) {
        let _ = hafen_sys::kill_group(self.process.pid, Signal::KILL);
    }
}

fn carries_stream(pid: u32) -> bool {
    let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    watchers::is_program(pid, "ssh") || line.split('\0').skip(1).take(2).eq(["ocf", SEND_COMMAND])
}
