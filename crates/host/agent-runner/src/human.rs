//! The built-in fence devices `meatware` (manual fencing) and `null` (no fencing).
//!
//! `meatware` logs an instruction for the operator, and waits on a FIFO named after the target. `meatclient -c HOST` writes the
//! confirmation to it. A FIFO without a reader is ignored, so a host can be confirmed only while its fencing is pending.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, OpenOptionsExt};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::fs::{CWD, FileType, Mode, OFlags};
use tokio::net::unix::pipe;

use crate::external::wrapped;
use crate::fence::FenceInvocation;
use crate::name::FenceFamily;
use crate::outcome::{OcfExitCode, OpStatus, Outcome};

/// Folder of the FIFOs on which fencings wait for the operator.
pub const MEATWARE_DIR: &str = "/run/hafen/meatware";
/// Timeout for the pending fencing to accept a confirmation.
const SEEN_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval of the checks whether the confirmation was accepted.
const SEEN_PAUSE: Duration = Duration::from_millis(20);
const CONFIRMATION_BYTES_LIMIT: usize = 512;
const NAME_BYTES_LIMIT: usize = 255;
/// The syslog socket.
const LOG_SOCKET: &str = "/dev/log";
/// `LOG_DAEMON` and `LOG_CRIT`.
const LOG_PRIORITY: u8 = 3 << 3 | 2;

/// The warning that `null` prints on every action that succeeds, except `metadata`.
pub(crate) const NULL_WARNING: &str =
    "stonith:null fences nothing and reports success: a host that still runs destroys shared data";

/// Error of [`meatclient_confirm`].
#[derive(Debug, thiserror::Error)]
pub enum ConfirmError {
    /// The name is not a valid host name.
    #[error("{0:?} is no host's name")]
    Name(String),
    /// No manual fencing of this host is pending.
    #[error("nobody waits for {host} to be fenced by hand{}", waiting_text(.waiting))]
    NotWaiting {
        host: String,
        /// The hosts whose manual fencing is pending.
        waiting: Vec<String>,
    },
    /// The confirmation was written, but not accepted in time.
    #[error("the confirmation for {0} was not accepted: check the log, and try again")]
    NotSeen(String),
    #[error("cannot confirm {host}: {source}")]
    Io { host: String, source: io::Error },
}

fn waiting_text(waiting: &[String]) -> String {
    match waiting {
        [] => String::new(),
        hosts => format!("; waited for: {}", hosts.join(", ")),
    }
}

/// Returns the targets of the manual fencings that are pending on this host.
pub fn meatware_waiting(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let fifos = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_fifo()));
    let mut names: Vec<String> = fifos.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.retain(|name| has_reader(&folder.join(name)));
    names.sort();
    names
}

fn has_reader(path: &Path) -> bool {
    open_to_write(path).is_ok()
}

fn open_to_write(path: &Path) -> io::Result<fs::File> {
    let flags = (OFlags::NONBLOCK | OFlags::NOFOLLOW).bits().cast_signed();
    let file = fs::OpenOptions::new().write(true).custom_flags(flags).open(path)?;
    // Any other kind of file would accept the confirmation without passing it to the fencing.
    if file.metadata()?.file_type().is_fifo() { Ok(file) } else { Err(io::ErrorKind::NotFound.into()) }
}

/// Sends the operator's confirmation that `host` is off to the pending fencing (`meatclient -c HOST`). Blocks until the fencing
/// has accepted it, for a few seconds at most.
pub fn meatclient_confirm(folder: &Path, host: &str) -> Result<(), ConfirmError> {
    if !is_host_name(host) {
        return Err(ConfirmError::Name(host.to_owned()));
    }
    let path = folder.join(host);
    let failed = |source| ConfirmError::Io { host: host.to_owned(), source };
    let not_waiting =
        || ConfirmError::NotWaiting { host: host.to_owned(), waiting: meatware_waiting(folder) };
    let mut fifo = match open_to_write(&path) {
        Ok(fifo) => fifo,
        Err(error) if error.raw_os_error() == Some(rustix::io::Errno::NXIO.raw_os_error()) => {
            return Err(not_waiting());
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(not_waiting()),
        Err(error) => return Err(failed(error)),
    };
    fifo.write_all(confirmation(host).as_bytes()).map_err(failed)?;
    let deadline = Instant::now() + SEEN_TIMEOUT;
    while path.exists() {
        if Instant::now() >= deadline {
            return Err(ConfirmError::NotSeen(host.to_owned()));
        }
        sleep(SEEN_PAUSE);
    }
    Ok(())
}

fn confirmation(host: &str) -> String {
    format!("meatware confirms {host}\n")
}

fn is_host_name(name: &str) -> bool {
    !name.is_empty()
        && name.len() <= NAME_BYTES_LIMIT
        && !name.starts_with(['.', '-'])
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
}

/// Returns the instruction for the operator.
fn message(host: &str) -> String {
    format!(
        "OPERATOR INTERVENTION REQUIRED to reset {host}. Run \"meatclient -c {host}\" AFTER power-cycling the machine, \
         and never before: it would be taken for off while it still writes"
    )
}

/// Writes to syslog, if it is available.
fn log(text: &str) {
    let line = format!("<{LOG_PRIORITY}>hafen: {text}");
    let sent = UnixDatagram::unbound().and_then(|socket| {
        socket.set_nonblocking(true)?;
        socket.send_to(line.as_bytes(), LOG_SOCKET)
    });
    // Fall back to the executor's own log. The event log has the same information.
    if sent.is_err() {
        tracing::warn!("{text}");
    }
}

/// A fencing that waits for the operator's confirmation.
#[derive(Debug)]
pub(crate) struct PendingConfirmation {
    path: PathBuf,
    pub(crate) host: String,
    fifo: pipe::Receiver,
    heard: Vec<u8>,
}

impl Drop for PendingConfirmation {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

impl PendingConfirmation {
    /// Creates and opens the FIFO, and logs the instruction for the operator.
    pub(crate) fn begin(folder: &Path, host: &str) -> io::Result<Self> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        let path = folder.join(host);
        if path.exists() && has_reader(&path) {
            let text = format!("{host} is waited for already");
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, text));
        }
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        rustix::fs::mknodat(CWD, &path, FileType::Fifo, Mode::RUSR | Mode::WUSR, 0)?;
        // Opened for writing too, so that there is no end of file when a writer closes it.
        let fifo = pipe::OpenOptions::new().read_write(true).open_receiver(&path)?;
        log(&message(host));
        Ok(Self { path, host: host.to_owned(), fifo, heard: Vec::new() })
    }

    /// Waits for the confirmation. Cancel safe.
    pub(crate) async fn confirmed(&mut self) -> io::Result<()> {
        let wanted = confirmation(&self.host);
        loop {
            self.fifo.readable().await?;
            let mut buffer = [0; CONFIRMATION_BYTES_LIMIT];
            match self.fifo.try_read(&mut buffer) {
                Ok(length) => self.heard.extend_from_slice(&buffer[..length]),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                Err(error) => return Err(error),
            }
            while let Some(end) = self.heard.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.heard.drain(..=end).collect();
                if line == wanted.as_bytes() {
                    log(&format!("{} was confirmed by a human", self.host));
                    return Ok(());
                }
            }
            // An overlong line cannot be a confirmation.
            if self.heard.len() > CONFIRMATION_BYTES_LIMIT {
                self.heard.clear();
            }
        }
    }
}

/// Result of an action of a built-in device.
pub(crate) enum BuiltIn {
    /// The action has ended.
    Ended(Outcome),
    /// The operator has to fence this host.
    Human(String),
}

/// Runs an action of `meatware` or `null`.
pub(crate) fn built_in(family: FenceFamily, invocation: &FenceInvocation) -> BuiltIn {
    let setting = |name: &str| invocation.parameters.get(name).map_or("", String::as_str);
    let hosts: Vec<&str> =
        setting("hostlist").split([',', ' ', ';']).filter(|name| !name.is_empty()).collect();
    let done = |stdout: String, stderr: &str| {
        let mut outcome = Outcome::not_run(OcfExitCode::OK, OpStatus::Done, "");
        (outcome.exit_reason, outcome.stdout, outcome.stderr) = (None, stdout, stderr.to_owned());
        BuiltIn::Ended(outcome)
    };
    let refused =
        |text: String| BuiltIn::Ended(Outcome::not_run(OcfExitCode::NOT_CONFIGURED, OpStatus::Done, text));
    let name = if family == FenceFamily::Null { "null" } else { "meatware" };
    let warning = if family == FenceFamily::Null { NULL_WARNING } else { "" };
    let target = invocation.port.as_ref().filter(|port| !port.is_empty()).or(invocation.target.as_ref());
    match (invocation.word(), target) {
        ("metadata", _) => done(metadata(name), ""),
        _ if hosts.is_empty() && family == FenceFamily::Meatware => {
            refused("the parameter hostlist is not set: name the hosts that a human fences".to_owned())
        }
        ("list", _) => done(hosts.iter().map(|host| format!("{host}\n")).collect(), warning),
        ("off" | "reboot", Some(host)) => {
            if !hosts.is_empty() && !hosts.iter().any(|name| name.eq_ignore_ascii_case(host)) {
                return refused(format!("{host} is not in hostlist ({})", hosts.join(" ")));
            }
            match family {
                FenceFamily::Null => done(String::new(), warning),
                _ if !is_host_name(host) => refused(format!("{host:?} is no host's name")),
                _ => BuiltIn::Human(host.clone()),
            }
        }
        ("off" | "reboot", None) => refused("no host is named".to_owned()),
        ("on" | "status" | "monitor" | "start", _) => done(String::new(), warning),
        (other, _) => {
            let text = format!("{name} does not know the action {other}");
            BuiltIn::Ended(Outcome::not_run(OcfExitCode::UNIMPLEMENTED, OpStatus::Done, text))
        }
    }
}

fn metadata(name: &str) -> String {
    let required = u8::from(name == "meatware");
    let parameters = format!(
        "<parameters><parameter name=\"hostlist\" unique=\"1\" required=\"{required}\"><content type=\"string\"/>\
         <shortdesc lang=\"en\">The hosts, with blanks or commas between them</shortdesc></parameter></parameters>"
    );
    match name {
        "meatware" => {
            let long = "Says in the log that a host has to be power-cycled, and waits until somebody says that it is done: \
                        meatclient -c HOST. Give it a long time (pcmk_off_timeout, pcmk_reboot_timeout).";
            wrapped(name, "Fencing by a human", long, &parameters)
        }
        _ => wrapped(name, "No fencing, for tests only", NULL_WARNING, &parameters),
    }
}
