//! Output of the applets, as text or Pacemaker's XML, and their errors and exit statuses. Also connects to the daemon.

use std::fs::File;
use std::io::{IsTerminal, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::OnceLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hafen_api::ErrorCode;
use hafen_cib::xml::{escaped_content, escaped_value};
use hafen_client::{CTIME, Client, ClientError, SOCKET_PATH, SOCKET_VARIABLE, report_waits};
use hafen_operations::{Failure, read_plain};

use super::options::{CommandSpec, OUTPUT_AS, OUTPUT_TO, ParsedArgs};

/// File name that means standard input.
pub(super) const STANDARD_INPUT: &str = "-";

/// Reads a file named on the command line, decompressed and in UTF-8. `-` is standard input.
pub(super) fn input(file: &str) -> std::io::Result<Vec<u8>> {
    match file {
        STANDARD_INPUT => read_plain(std::io::stdin().lock()),
        _ => read_plain(File::open(file)?),
    }
}

/// Version of Pacemaker whose tools the applets replace.
pub(super) const VERSION: &str = "3.0.0";
/// API version of the XML output.
const API_VERSION: &str = "2.38";
/// Timeout of a request to the daemon.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Pacemaker's exit statuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CrmExit {
    Ok = 0,
    Error = 1,
    InvalidParameter = 2,
    Unimplemented = 3,
    NoPermission = 4,
    NotInstalled = 5,
    NotConfigured = 6,
    NotRunning = 7,
    Promoted = 8,
    PromotedFailed = 9,
    Usage = 64,
    DataError = 65,
    Software = 70,
    NoHost = 68,
    CannotCreate = 73,
    Temporary = 75,
    Protocol = 76,
    Configuration = 78,
    Disconnected = 102,
    Old = 103,
    NoSuchObject = 105,
    NoQuorum = 106,
    Unsafe = 107,
    Exists = 108,
    Multiple = 109,
    Expired = 110,
    NotYet = 111,
    NotNow = 113,
    Timeout = 124,
    /// The status that a shell reports for a program that SIGINT ended.
    Interrupted = 130,
}

impl CrmExit {
    /// Converts an agent's exit code to a tool's exit status.
    pub(super) fn of_agent(rc: u8) -> Self {
        let all = [
            Self::Ok,
            Self::InvalidParameter,
            Self::Unimplemented,
            Self::NoPermission,
            Self::NotInstalled,
            Self::NotConfigured,
            Self::NotRunning,
            Self::Promoted,
            Self::PromotedFailed,
        ];
        all.into_iter().find(|exit| *exit as u8 == rc).unwrap_or(Self::Error)
    }

    /// Returns the status's description in Pacemaker's XML.
    pub(super) fn message(self) -> &'static str {
        match self {
            Self::NotInstalled => "Not installed",
            Self::NotRunning => "Not running",
            Self::Promoted => "Promoted",
            Self::PromotedFailed => "Failed in promoted role",
            Self::NotNow => "Not applicable under current conditions",
            Self::Ok => "OK",
            Self::Error => "Error occurred",
            Self::Unimplemented => "Unimplemented",
            Self::NoPermission => "Insufficient privileges",
            Self::NotConfigured => "Not configured",
            Self::Usage => "Incorrect usage",
            Self::DataError => "Invalid data given",
            Self::Software => "Internal software bug",
            Self::NoHost => "Host does not exist",
            Self::CannotCreate => "Cannot create output file",
            Self::Temporary => "Temporary failure, try again",
            Self::Protocol => "Protocol violated",
            Self::Configuration => "Invalid configuration",
            Self::Disconnected => "Not connected",
            Self::Old => "Update was older than existing configuration",
            Self::NoSuchObject => "No such object",
            Self::NoQuorum => "Quorum required",
            Self::Unsafe => "Operation not safe",
            Self::Exists => "Requested item already exists",
            Self::Multiple => "Multiple items match request",
            Self::InvalidParameter => "Invalid parameter",
            Self::Expired => "Requested item has expired",
            Self::NotYet => "Requested item is not yet in effect",
            Self::Timeout => "Timeout occurred",
            Self::Interrupted => "Interrupted by signal",
        }
    }
}

/// An applet's failure: the message after `NAME: `, and the exit status. If `text` is `None`, no such message is printed.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Failed {
    pub(super) text: Option<String>,
    pub(super) exit: CrmExit,
    /// Lines printed before the message, without the `NAME: ` prefix.
    pub(super) notes: Vec<String>,
    /// Regular output that is printed despite the failure.
    pub(super) printed: Printed,
    /// Whether `crm_attribute` did the work, so that its name is the prefix.
    pub(super) is_of_crm_attribute: bool,
    pub(super) cib_error: Option<Box<CibError>>,
}

/// An error of the CIB with its bare reason. Each of Pacemaker's tools has its own words before the reason.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum CibError {
    /// The CIB cannot be opened. The failure's message reports this.
    Connect(String),
    /// The CIB refuses a call. The failure's first note reports this.
    Call(String),
}

impl Failed {
    /// Creates a failure with an exit status and no message.
    pub(super) fn silent(exit: CrmExit) -> Self {
        Self {
            text: None,
            exit,
            notes: Vec::new(),
            printed: Printed::default(),
            is_of_crm_attribute: false,
            cib_error: None,
        }
    }

    /// Attributes the message to `crm_attribute`.
    pub(super) fn of_crm_attribute(self) -> Self {
        Self { is_of_crm_attribute: true, ..self }
    }

    pub(super) fn new(exit: CrmExit, text: impl Into<String>) -> Self {
        Self { text: Some(text.into()), ..Self::silent(exit) }
    }

    /// Returns the notes, followed by the prefixed message.
    pub(super) fn complaints(&self, applet: &str) -> Vec<String> {
        let applet = if self.is_of_crm_attribute { crate::crm_attribute::NAME } else { applet };
        let text = self.text.iter().map(|text| format!("{applet}: {text}"));
        self.notes.iter().cloned().chain(text).collect()
    }

    /// Returns why the CIB cannot be opened, or else the whole message.
    pub(super) fn connect_reason(&self) -> &str {
        match self.cib_error.as_deref() {
            Some(CibError::Connect(reason)) => reason,
            _ => self.text.as_deref().unwrap_or_default(),
        }
    }

    pub(super) fn usage(text: impl Into<String>) -> Self {
        Self::new(CrmExit::Usage, text)
    }
}

/// Converts a failed daemon request. A connection error uses Pacemaker's wording, with `what` as the daemon's name (such as
/// `attribute manager`).
pub(super) fn failed_request(what: &str, error: &ClientError) -> Failed {
    let exit = match error.kind() {
        ErrorCode::NoDaemon => {
            let reason = match error {
                ClientError::Connect { source, .. }
                    if source.kind() == std::io::ErrorKind::PermissionDenied =>
                {
                    "Permission denied"
                }
                _ => "Connection refused",
            };
            return Failed::new(CrmExit::Disconnected, format!("Could not connect to {what}: {reason}"));
        }
        ErrorCode::Permission => CrmExit::NoPermission,
        ErrorCode::NoQuorum => CrmExit::NoQuorum,
        ErrorCode::Timeout => CrmExit::Timeout,
        ErrorCode::Busy | ErrorCode::NoCoordinator | ErrorCode::UnknownOutcome => CrmExit::Temporary,
        ErrorCode::NotFound => CrmExit::NoSuchObject,
        ErrorCode::Exists => CrmExit::Exists,
        ErrorCode::Invalid => CrmExit::DataError,
        ErrorCode::Version => CrmExit::Protocol,
        _ => CrmExit::Error,
    };
    Failed::new(exit, crate::advice::error_text(error))
}

/// Converts a failed operation. Errors from the daemon or the connection go through [`failed_request`].
pub(super) fn failed_operation(what: &str, failure: Failure) -> Failed {
    match failure {
        Failure::Daemon(error) => failed_request(what, &error),
        other => other.into(),
    }
}

static FALLBACK_SOCKETS: OnceLock<fn() -> Vec<PathBuf>> = OnceLock::new();

/// Sets the function that lists the daemons' sockets to use if this host has no daemon. Only the first call counts.
pub fn fall_back_to(sockets: fn() -> Vec<PathBuf>) {
    FALLBACK_SOCKETS.get_or_init(|| sockets);
}

/// Connects to this host's daemon. If there is none, connects to the first fallback that answers.
pub(super) fn connect() -> Result<Client, ClientError> {
    if let Some(path) = std::env::var_os(SOCKET_VARIABLE) {
        return Client::connect_as_tool(path.as_ref(), TIMEOUT);
    }
    let own = Path::new(SOCKET_PATH);
    // An agent must only ever reach its own host's daemon.
    let is_agent = std::env::var_os("OCF_RESOURCE_INSTANCE").is_some();
    if !own.exists()
        && !is_agent
        && let Some(client) = fallbacks().next()
    {
        return Ok(client);
    }
    Client::connect_as_tool(own, TIMEOUT)
}

pub(super) fn connect_at(socket: &Path) -> Result<Client, ClientError> {
    Client::connect(socket, TIMEOUT)
}

/// Connects to this host's daemon, or to all reachable fallbacks if [`connect`] would use one.
pub(super) fn connect_all() -> Result<Vec<Client>, ClientError> {
    let first = connect()?;
    if std::env::var_os(SOCKET_VARIABLE).is_some() || first.path() == Path::new(SOCKET_PATH) {
        return Ok(vec![first]);
    }
    let all: Vec<Client> = fallbacks().collect();
    Ok(if all.is_empty() { vec![first] } else { all })
}

/// Connects to each fallback that answers.
fn fallbacks() -> impl Iterator<Item = Client> {
    FALLBACK_SOCKETS
        .get()
        .into_iter()
        .flat_map(|sockets| sockets())
        .filter_map(|socket| connect_at(&socket).ok())
}

/// Returns an I/O error's text without the `(os error N)` suffix.
pub(super) fn reason(error: &std::io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or_default().to_owned()
}

/// An applet's output in both formats, text and XML.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Printed {
    pub(super) text: String,
    pub(super) xml: String,
}

impl Printed {
    /// Appends another call's output.
    pub(super) fn append(&mut self, other: Printed) {
        self.text += &other.text;
        self.xml += &other.xml;
    }

    /// Appends a line of text and the corresponding XML.
    pub(super) fn add(&mut self, text: &str, xml: &str) {
        self.text += text;
        self.text.push('\n');
        for line in xml.lines() {
            self.xml += &format!("  {line}\n");
        }
    }
}

/// Wraps lines of XML in an element.
pub(super) fn within(name: &str, xml: &str) -> String {
    let inner: String = xml.lines().map(|line| format!("  {line}\n")).collect();
    format!("<{name}>\n{inner}</{name}>")
}

/// Formats a time as the C library's `ctime` does, in local time.
pub(super) fn date(seconds: i64) -> Option<String> {
    let moment = jiff::Timestamp::from_second(seconds).ok()?.to_zoned_datetime(jiff::tz::TimeZone::system());
    Some(moment.strftime(CTIME).to_string())
}

/// Seconds since the Unix epoch.
pub(super) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// Formats a time as in Pacemaker's XML, in UTC.
pub(super) fn moment(seconds: i64) -> Option<String> {
    let moment = jiff::Timestamp::from_second(seconds).ok()?;
    Some(moment.strftime("%Y-%m-%d %H:%M:%SZ").to_string())
}

/// Blocks on a future that waits for child processes.
pub(super) fn waited<T>(work: impl Future<Output = T>) -> Result<T, Failed> {
    hafen_validation::agents::block_on(work).map_err(|error| Failed::new(CrmExit::Error, reason(&error)))
}

/// Returns a command that runs this executable as `hafen`, whichever applet name started this process.
pub(super) fn hafen() -> std::io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg0("hafen");
    Ok(command)
}

/// Runs applet code for another program such as the crm shell, prints the result as text, and returns the exit status.
pub(super) fn run_and_print(applet: &str, act: impl FnOnce() -> Result<Printed, Failed>) -> ExitCode {
    let outcome = patiently(act);
    let (printed, exit) = match &outcome {
        Ok(printed) => (printed, CrmExit::Ok),
        Err(failed) => (&failed.printed, failed.exit),
    };
    out!("{}", printed.text);
    if let Err(failed) = &outcome {
        failed.complaints(applet).iter().for_each(|complaint| eprintln!("{complaint}"));
    }
    ExitCode::from(exit as u8)
}

/// Runs `act`, with messages about waits enabled if standard error is a terminal. Pacemaker's tools print none to scripts.
fn patiently<T>(act: impl FnOnce() -> T) -> T {
    report_waits(std::io::stderr().is_terminal());
    let outcome = act();
    report_waits(false);
    outcome
}

/// Runs an applet: parses its command line, handles `--help` and `--version`, and prints the result of `act`.
pub(super) fn run(
    spec: &CommandSpec,
    words: &[String],
    act: impl FnOnce(&ParsedArgs) -> Result<Printed, Failed>,
) -> ExitCode {
    run_as(spec, CrmExit::Usage, words, act)
}

/// Like `run`, with `usage` as the exit status for an invalid command line.
pub(super) fn run_as(
    spec: &CommandSpec,
    usage: CrmExit,
    words: &[String],
    act: impl FnOnce(&ParsedArgs) -> Result<Printed, Failed>,
) -> ExitCode {
    let given = match spec.parse(words) {
        Ok(given) => given,
        Err(text) => {
            eprintln!("{}: {text}", spec.name);
            return ExitCode::from(usage as u8);
        }
    };
    if given.asks_for_help() {
        out!("{}", spec.help());
        return ExitCode::SUCCESS;
    }
    if given.has('$') {
        outln!("Pacemaker {VERSION}\nHafen {} stands in for it", env!("CARGO_PKG_VERSION"));
        return ExitCode::SUCCESS;
    }
    let format = given.value(&[OUTPUT_AS]).unwrap_or("text");
    if !["text", "xml", "none"].contains(&format) {
        eprintln!("{}: Error creating output format {format}: Unknown output format", spec.name);
        return ExitCode::from(CrmExit::Error as u8);
    }
    let outcome = patiently(|| act(&given));
    let exit = outcome.as_ref().map_or_else(|failed| failed.exit, |_| CrmExit::Ok);
    let text = match (format, &outcome) {
        ("xml", _) => xml(spec.name, words, &outcome, exit),
        ("text", Ok(printed)) => printed.text.clone(),
        ("text", Err(failed)) => failed.printed.text.clone(),
        _ => String::new(),
    };
    if let (true, Err(failed)) = (format != "xml", &outcome) {
        failed.complaints(spec.name).iter().for_each(|complaint| eprintln!("{complaint}"));
    }
    match write(&given, &text, hafen_sys::private_file) {
        Ok(()) => ExitCode::from(exit as u8),
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => ExitCode::from(exit as u8),
        Err(error) => {
            let target = given.value(&[OUTPUT_TO]).unwrap_or("standard output");
            eprintln!("{}: cannot write to {target}: {error}", spec.name);
            ExitCode::from(CrmExit::CannotCreate as u8)
        }
    }
}

/// Writes to the file of `--output-to`, which `open` creates, or else to standard output.
pub(super) fn write(
    given: &ParsedArgs,
    text: &str,
    open: impl FnOnce(&Path) -> std::io::Result<File>,
) -> std::io::Result<()> {
    match given.value(&[OUTPUT_TO]) {
        Some(file) if file != "-" => open(file.as_ref())?.write_all(text.as_bytes()),
        _ => std::io::stdout().lock().write_all(text.as_bytes()),
    }
}

pub(super) fn xml(name: &str, words: &[String], outcome: &Result<Printed, Failed>, exit: CrmExit) -> String {
    // Quote the arguments as for a shell.
    let quoted = |word: &String| match word.contains(' ') {
        true => format!("'{word}'"),
        false => word.clone(),
    };
    let request = std::iter::once(name.to_owned()).chain(words.iter().map(quoted));
    let request = escaped_value(&request.collect::<Vec<_>>().join(" "));
    let mut xml = format!("<pacemaker-result api-version=\"{API_VERSION}\" request=\"{request}\">\n");
    let mut errors = String::new();
    match outcome {
        Ok(printed) => xml += &printed.xml,
        Err(failed) => {
            xml += &failed.printed.xml;
            for text in failed.complaints(name) {
                errors += &format!("      <error>{}</error>\n", escaped_content(&text));
            }
        }
    }
    if !errors.is_empty() {
        errors = format!("    <errors>\n{errors}    </errors>\n");
    }
    let status = format!("  <status code=\"{}\" message=\"{}\"", exit as u8, exit.message());
    xml += &match errors.as_str() {
        "" => format!("{status}/>\n"),
        errors => format!("{status}>\n{errors}  </status>\n"),
    };
    xml + "</pacemaker-result>\n"
}
