//! Runs agents, each in its own process group, and captures their output. A timeout kills the whole group. Otherwise a child of
//! the agent could still act on the resource after the operation was reported as failed.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use hafen_sys::{Announcement, AsyncPidFd, CommandHooks, PidFd, Signal};
use tokio::net::unix::pipe;
use tokio::time::{Instant, timeout_at};

use crate::capture::{Capture, exit_reason};
use crate::external;
use crate::fence::{self, FenceInvocation};
use crate::human::{BuiltIn, PendingConfirmation, built_in};
use crate::init;
use crate::name::FenceFamily;
use crate::name::{AgentClass, AgentName};
use crate::ocf::{self, Invocation};
use crate::outcome::{OcfExitCode, OpStatus, Outcome, last_line};
use crate::paths::AgentPaths;
use crate::secrets::{self, Secrets};
use crate::systemd;

/// Limit of an agent's captured standard output. Metadata has a higher one: `METADATA_LENGTH_LIMIT_BYTES`.
pub const STDOUT_LIMIT_BYTES: usize = 32 * 1024;
/// Limit of an agent's captured standard error. A quarter comes from the beginning, the rest from the end.
pub const STDERR_LIMIT_BYTES: usize = 16 * 1024;
/// Time between SIGTERM and SIGKILL for an agent that has timed out.
pub const TERMINATE_GRACE: Duration = Duration::from_secs(2);
/// Time to wait for an agent to exit after SIGKILL. Then the outcome is reported anyway.
pub const KILL_WAIT: Duration = Duration::from_secs(5);

/// Finds and starts agents.
#[derive(Clone, Debug, Default)]
pub struct Agents {
    pub paths: AgentPaths,
    /// Extra environment variables for all agents except fence agents.
    pub environment: BTreeMap<String, String>,
}

/// The file to which an agent's process appends a record of itself before it executes the agent.
#[derive(Clone, Debug)]
pub struct AnnounceTo {
    /// Must be opened for appending.
    pub file: Arc<OwnedFd>,
    /// The record's text around the numbers that identify the process.
    pub record: Announcement,
}

/// Result of a call that started no process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotStarted {
    /// The operation's outcome: an error, or success for an action that needs no process.
    pub outcome: Outcome,
    /// Whether the process could not write its [`AnnounceTo`] record, because the disk is full or broken.
    pub could_not_announce: bool,
}

impl From<Outcome> for Box<NotStarted> {
    fn from(outcome: Outcome) -> Self {
        Box::new(NotStarted { outcome, could_not_announce: false })
    }
}

/// An agent that has been started.
#[derive(Debug)]
pub struct RunningAgent {
    work: Work,
    stdout: Stream,
    stderr: Stream,
    class: AgentClass,
    started: Instant,
    timeout: Duration,
    /// Maps the exit status of an agent that does not use OCF's codes.
    reading: Option<init::ExitCodeMapping>,
    /// A note for the user, put before the agent's standard error.
    note: Option<String>,
    /// The values to mask in the agent's output.
    secrets: Secrets,
}

/// The process that performs the action, or the wait for the operator (`meatware`).
#[derive(Debug)]
enum Work {
    Process { child: Child, handle: AsyncPidFd },
    Human(PendingConfirmation),
}

impl Agents {
    /// Starts an action of a resource's agent, in a process group of its own. Must be called in a tokio runtime.
    ///
    /// The error is the outcome of an action that could not be started, or (class `stonith`) that needs no process.
    pub fn start(
        &self,
        invocation: &Invocation,
        announce: Option<AnnounceTo>,
    ) -> Result<RunningAgent, Box<NotStarted>> {
        let mut invocation = invocation.clone();
        let secrets = secrets::prepare(
            &self.paths.secrets,
            // The name of a resource on a remote node is `RESOURCE@NODE` here.
            invocation.resource.split('@').next().unwrap_or_default(),
            &mut invocation.parameters,
            invocation.task == "stop",
        )?;
        let running = self.start_with(&invocation, announce)?;
        Ok(RunningAgent { secrets, ..running })
    }

    fn start_with(
        &self,
        invocation: &Invocation,
        announce: Option<AnnounceTo>,
    ) -> Result<RunningAgent, Box<NotStarted>> {
        if let Some(unit) = systemd::instead(&self.paths, &invocation.agent) {
            return self.start_with(&Invocation { agent: unit, ..invocation.clone() }, announce);
        }
        match invocation.agent.class {
            AgentClass::Ocf => {
                let executable = self.paths.find(&invocation.agent).map_err(|error| error.outcome())?;
                ocf::has_runtime(invocation)?;
                let mut command = ocf::command(&executable, &self.paths.ocf_root, invocation);
                command.envs(&self.environment);
                spawn(command, &invocation.agent, invocation.timeout, STDOUT_LIMIT_BYTES, announce)
            }
            AgentClass::Lsb | AgentClass::Service | AgentClass::Heartbeat => {
                let executable = self.paths.find(&invocation.agent).map_err(|error| error.outcome())?;
                let (mut command, reading) = init::command(&executable, invocation)?;
                command.envs(&self.environment);
                let running =
                    spawn(command, &invocation.agent, invocation.timeout, STDOUT_LIMIT_BYTES, announce)?;
                Ok(RunningAgent { reading: Some(reading), ..running })
            }
            AgentClass::Systemd => {
                let mut command = systemd::command(&self.paths, &invocation.agent, &invocation.task);
                command.envs(&self.environment);
                spawn(command, &invocation.agent, invocation.timeout, STDOUT_LIMIT_BYTES, announce)
            }
            AgentClass::Stonith => match FenceInvocation::of_resource(invocation) {
                Some(fencing) => self.start_fence(&fencing, announce),
                None => Err(Outcome {
                    exit_reason: None,
                    ..Outcome::not_run(OcfExitCode::OK, OpStatus::Done, String::new())
                }
                .into()),
            },
        }
    }

    /// Like [`Agents::start_fence`], for a configured device: loads its secrets from files, and masks them in the output.
    pub fn start_device(
        &self,
        device: &str,
        fencing: &FenceInvocation,
        announce: Option<AnnounceTo>,
    ) -> Result<RunningAgent, Box<NotStarted>> {
        let mut fencing = fencing.clone();
        let secrets = secrets::prepare(&self.paths.secrets, device, &mut fencing.parameters, false)?;
        let running = self.start_fence(&fencing, announce)?;
        Ok(RunningAgent { secrets, ..running })
    }

    /// Starts an action of a fence agent, in a process group of its own. Must be called in a tokio runtime.
    pub fn start_fence(
        &self,
        fencing: &FenceInvocation,
        announce: Option<AnnounceTo>,
    ) -> Result<RunningAgent, Box<NotStarted>> {
        let limit = if fencing.action == "metadata" {
            crate::METADATA_LENGTH_LIMIT_BYTES
        } else {
            STDOUT_LIMIT_BYTES
        };
        let (fencing, note) = fencing.of_today();
        let agent = AgentName::new("stonith", None, &fencing.agent).map_err(|error| {
            Outcome::not_run(OcfExitCode::NOT_CONFIGURED, OpStatus::Invalid, error.to_string())
        })?;
        let family = FenceFamily::of(&fencing.agent);
        if matches!(family, FenceFamily::Meatware | FenceFamily::Null) {
            return self.start_built_in(family, &agent, &fencing);
        }
        let executable = self.paths.find(&agent).map_err(|error| error.outcome())?;
        let command = match family {
            FenceFamily::External => external::command(&executable, &fencing),
            _ => fence::command(&executable, &fencing),
        };
        let command = command.map_err(|error| cannot_start(&agent, &error))?;
        let running = spawn(command, &agent, fencing.timeout, limit, announce)?;
        Ok(RunningAgent { note, ..running })
    }

    /// Starts an action of a device that needs no process.
    fn start_built_in(
        &self,
        family: FenceFamily,
        agent: &AgentName,
        fencing: &FenceInvocation,
    ) -> Result<RunningAgent, Box<NotStarted>> {
        let host = match built_in(family, fencing) {
            BuiltIn::Ended(outcome) => return Err(outcome.into()),
            BuiltIn::Human(host) => host,
        };
        let waiting = PendingConfirmation::begin(&self.paths.meatware, &host).map_err(|error| {
            let reason = format!("cannot wait for a manual confirmation: {error}");
            Outcome::not_run(OcfExitCode::ERROR, OpStatus::Error, reason)
        })?;
        let nothing = || Stream { pipe: None, capture: Capture::new(STDOUT_LIMIT_BYTES, 0) };
        Ok(RunningAgent {
            work: Work::Human(waiting),
            stdout: nothing(),
            stderr: nothing(),
            class: agent.class,
            started: Instant::now(),
            timeout: fencing.timeout,
            reading: None,
            note: None,
            secrets: Secrets::default(),
        })
    }
}

fn cannot_start(agent: &AgentName, error: &io::Error) -> Outcome {
    let reason = format!("cannot start {agent}: {error}");
    match error.kind() {
        // The file existed a moment ago, so its interpreter is missing.
        io::ErrorKind::NotFound => {
            Outcome::not_run(OcfExitCode::NOT_INSTALLED, OpStatus::NotInstalled, reason)
        }
        io::ErrorKind::PermissionDenied => {
            Outcome::not_run(OcfExitCode::INSUFFICIENT_PRIV, OpStatus::Error, reason)
        }
        _ => Outcome::not_run(OcfExitCode::ERROR, OpStatus::Error, reason),
    }
}

/// Whether the error comes from writing to a full or broken disk. Executing a program does not cause these errors.
fn is_of_a_full_or_broken_disk(error: &io::Error) -> bool {
    use io::ErrorKind as Kind;
    let known = matches!(
        error.kind(),
        Kind::StorageFull | Kind::QuotaExceeded | Kind::FileTooLarge | Kind::ReadOnlyFilesystem
    );
    known || error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
}

/// Starts the command. `stdout_limit` is in bytes.
pub(crate) fn spawn(
    mut command: Command,
    agent: &AgentName,
    timeout: Duration,
    stdout_limit: usize,
    announce: Option<AnnounceTo>,
) -> Result<RunningAgent, Box<NotStarted>> {
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).new_process_group();
    let announces = announce.is_some();
    if let Some(AnnounceTo { file, record }) = announce {
        command.announce(file, record);
    }
    let started = Instant::now();
    let child = command.spawn().map_err(|error| NotStarted {
        outcome: cannot_start(agent, &error),
        could_not_announce: announces && is_of_a_full_or_broken_disk(&error),
    });
    let mut child = child.map_err(Box::new)?;
    let mut parts = || -> io::Result<_> {
        let handle = AsyncPidFd::new(PidFd::open(child.id())?)?;
        let stdout = Stream::new(child.stdout.take().map(OwnedFd::from), Capture::new(stdout_limit, 0))?;
        let head = STDERR_LIMIT_BYTES / 4;
        let stderr = Stream::new(
            child.stderr.take().map(OwnedFd::from),
            Capture::new(head, STDERR_LIMIT_BYTES - head),
        )?;
        Ok((handle, stdout, stderr))
    };
    match parts() {
        Ok((handle, stdout, stderr)) => {
            let work = Work::Process { child, handle };
            Ok(RunningAgent {
                work,
                stdout,
                stderr,
                class: agent.class,
                started,
                timeout,
                reading: None,
                note: None,
                secrets: Secrets::default(),
            })
        }
        Err(error) => {
            // Out of file descriptors. A process that cannot be monitored must not keep running.
            let _ = hafen_sys::kill_group(child.id(), Signal::KILL);
            let _ = child.wait();
            Err(cannot_start(agent, &error).into())
        }
    }
}

/// Result of waiting for an agent.
enum WaitResult {
    Ended,
    TimedOut,
}

impl RunningAgent {
    /// The ID of the agent's process and process group. `None` for a manual fencing.
    pub fn pid(&self) -> Option<u32> {
        match &self.work {
            Work::Process { child, .. } => Some(child.id()),
            Work::Human(_) => None,
        }
    }

    /// Waits for the agent to exit. On a timeout, its process group gets SIGTERM, and SIGKILL after [`TERMINATE_GRACE`].
    /// Processes in other groups or sessions survive. So do those in its group if it exits by itself: they are the service that
    /// it started.
    pub async fn end(mut self) -> Outcome {
        let secrets = std::mem::take(&mut self.secrets);
        let outcome = self.end_unmasked().await;
        let mask = |text: String| secrets.mask(&text);
        Outcome {
            exit_reason: outcome.exit_reason.map(mask),
            stdout: mask(outcome.stdout),
            stderr: mask(outcome.stderr),
            ..outcome
        }
    }

    async fn end_unmasked(mut self) -> Outcome {
        let deadline = self.started + self.timeout;
        match self.read_until_end(deadline).await {
            WaitResult::Ended => {
                let status = match &mut self.work {
                    Work::Process { child, .. } => child.wait(),
                    Work::Human(_) => Ok(ExitStatus::default()),
                };
                self.stdout.drain();
                self.stderr.drain();
                self.outcome_of(status)
            }
            WaitResult::TimedOut => {
                self.kill().await;
                let reason = match &self.work {
                    Work::Process { .. } => format!("timed out after {} ms", self.timeout.as_millis()),
                    Work::Human(waiting) => {
                        let (host, time_ms) = (&waiting.host, self.timeout.as_millis());
                        format!("nobody ran `meatclient -c {host}` within {time_ms} ms")
                    }
                };
                self.outcome(OcfExitCode::ERROR, OpStatus::Timeout, Some(reason))
            }
        }
    }

    async fn read_until_end(&mut self, deadline: Instant) -> WaitResult {
        loop {
            let ended = async {
                match &mut self.work {
                    Work::Process { handle, .. } => handle.ended().await.map(drop),
                    Work::Human(waiting) => waiting.confirmed().await,
                }
            };
            tokio::select! {
                biased;
                ready = ended => match ready {
                    Ok(()) => return WaitResult::Ended,
                    Err(_) => return WaitResult::TimedOut,
                },
                () = tokio::time::sleep_until(deadline) => return WaitResult::TimedOut,
                () = self.stdout.read(), if self.stdout.is_open() => {}
                () = self.stderr.read(), if self.stderr.is_open() => {}
            }
        }
    }

    /// Kills the process group. The leader is reaped last, because its ID cannot be reused while it is a zombie.
    async fn kill(&mut self) {
        let Some(group) = self.pid() else { return };
        let _ = hafen_sys::kill_group(group, Signal::TERM);
        let _ = self.read_until_end(Instant::now() + TERMINATE_GRACE).await;
        let _ = hafen_sys::kill_group(group, Signal::KILL);
        if let Work::Process { child, handle } = &mut self.work
            && timeout_at(Instant::now() + KILL_WAIT, handle.ended()).await.is_ok()
        {
            let _ = child.wait();
        }
        self.stdout.drain();
        self.stderr.drain();
    }

    fn outcome_of(self, status: io::Result<ExitStatus>) -> Outcome {
        let (class, reading) = (self.class, self.reading);
        let (rc, op_status, reason) = match status.map(|status| (status.code(), status.signal())) {
            Ok((Some(code), _)) => (OcfExitCode(code as u8), OpStatus::Done, None),
            Ok((None, signal)) => {
                let reason = format!("the agent was killed by signal {}", signal.unwrap_or_default());
                (OcfExitCode::ERROR, OpStatus::Error, Some(reason))
            }
            Err(error) => (
                OcfExitCode::ERROR,
                OpStatus::Error,
                Some(format!("cannot get the agent's exit status: {error}")),
            ),
        };
        let note = self.note.clone();
        let mut outcome = self.outcome(rc, op_status, reason);
        if let (Some(reading), OpStatus::Done) = (reading, op_status) {
            outcome.rc = reading(&outcome);
        }
        if let Some(note) = note {
            outcome.stderr = format!("{note}\n{}", outcome.stderr);
        }
        if class == AgentClass::Stonith && rc != OcfExitCode::OK && outcome.exit_reason.is_none() {
            outcome.exit_reason = last_line(&outcome.stderr);
        }
        outcome
    }

    fn outcome(self, rc: OcfExitCode, status: OpStatus, reason: Option<String>) -> Outcome {
        let stdout_truncated = self.stdout.capture.is_truncated();
        let (stdout, stderr) = (self.stdout.capture.into_text(), self.stderr.capture.into_text());
        let exit_reason = match (reason, exit_reason(&stderr)) {
            (Some(ours), Some(theirs)) => Some(format!("{ours}: {theirs}")),
            (ours, theirs) => ours.or(theirs),
        };
        Outcome {
            rc,
            status,
            exit_reason,
            stdout,
            stderr,
            stdout_truncated,
            exec_time: self.started.elapsed(),
        }
    }
}

/// The read end of a pipe from an agent, or from a process that it left behind.
#[derive(Debug)]
struct Stream {
    pipe: Option<pipe::Receiver>,
    capture: Capture,
}

/// Size of one read, in bytes.
const READ_LENGTH: usize = 4096;
/// Limit of what is read after the agent has exited. It covers a full pipe, but not a leftover process that keeps writing.
const DRAIN_LIMIT_BYTES: usize = 128 * 1024;

impl Stream {
    fn new(pipe: Option<OwnedFd>, capture: Capture) -> io::Result<Self> {
        Ok(Self { pipe: pipe.map(pipe::Receiver::from_owned_fd).transpose()?, capture })
    }

    fn is_open(&self) -> bool {
        self.pipe.is_some()
    }

    async fn read(&mut self) {
        if let Some(pipe) = &self.pipe
            && pipe.readable().await.is_err()
        {
            self.pipe = None;
        }
        self.take();
    }

    /// Reads at most [`READ_LENGTH`] bytes without blocking. Returns their number: 0 if the pipe is empty or closed.
    fn take(&mut self) -> usize {
        let mut buffer = [0; READ_LENGTH];
        let Some(pipe) = &self.pipe else { return 0 };
        match pipe.try_read(&mut buffer) {
            Ok(length) if length > 0 => {
                self.capture.push(&buffer[..length]);
                length
            }
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => 0,
            _ => {
                self.pipe = None;
                0
            }
        }
    }

    fn drain(&mut self) {
        let mut taken = 0;
        while taken < DRAIN_LIMIT_BYTES {
            match self.take() {
                0 => return,
                length => taken += length,
            }
        }
    }
}
