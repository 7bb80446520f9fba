//! Collects the report's files for the local host.

use std::fs;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use hafen_agent_runner::secrets::SECRETS_FOLDER;
use hafen_api::{Event, EventKind, EventResult};
use regex_lite::Regex;

use super::super::{output, source};
use super::mask::Masks;

/// Limit of bytes taken from the end of each log.
const LOG_BYTES_MAXIMUM: u64 = 8 << 20;
/// Limit of transition inputs. The newest are taken.
const INPUTS_MAXIMUM: usize = 50;
/// Log files that are collected if they exist.
const LOGS: [&str; 4] = [
    "/var/log/hafen.log",
    "/var/log/pacemaker/pacemaker.log",
    "/var/log/pacemaker.log",
    "/var/log/cluster/corosync.log",
];

/// Time range and options of a collection.
#[derive(Debug)]
pub(super) struct Span {
    /// Start, in seconds since the Unix epoch.
    pub(super) from: i64,
    /// End, in seconds since the Unix epoch.
    pub(super) to: i64,
    /// Additional log files that the user named.
    pub(super) logs: Vec<PathBuf>,
    /// Whether to also collect the default log files and the journal.
    pub(super) search: bool,
    /// Patterns of the log lines that go into `analysis.txt`.
    pub(super) trouble: Vec<Regex>,
}

/// A file of the report: its name and its text.
pub(super) type File = (String, String);

/// Collects this host's files. If something cannot be read, its file holds the error instead.
pub(super) fn collect(span: &Span, masks: &mut Masks) -> Vec<File> {
    let mut files: Vec<File> = Vec::new();
    let (cib, running) = cib();
    let events = events(span);
    let inputs = inputs(&events);
    masks.learn(inputs.iter().map(|(_, text)| text.as_str()).chain([cib.as_str()]), stashed());
    files.push((if running { "RUNNING" } else { "STOPPED" }.to_owned(), String::new()));
    files.push(("cib.xml".to_owned(), cib));
    for (file, words) in [
        ("crm_mon.txt", &["crm_mon", "-1rfA"][..]),
        ("crm_mon.xml", &["crm_mon", "-1rfA", "--output-as=xml"]),
        ("members.txt", &["crm_node", "-l"]),
        ("partition.txt", &["crm_node", "-p"]),
        ("crm_verify.txt", &["crm_verify", "-L", "-VV"]),
        ("fence_history.txt", &["stonith_admin", "-H", "*"]),
        ("status.txt", &["status"]),
    ] {
        if running || file == "crm_verify.txt" {
            files.push((file.to_owned(), own(words)));
        }
    }
    let lines: Vec<String> = events.iter().map(line).collect();
    files.push(("events.txt".to_owned(), joined(&lines)));
    let journal = if span.search { journal(span) } else { String::new() };
    let mut found = span.logs.clone();
    found.extend(LOGS.iter().map(PathBuf::from).filter(|path| span.search && path.exists()));
    let mut logs: Vec<File> = found.iter().map(|path| (name_of(path), tail(path))).collect();
    logs.push(("journal.log".to_owned(), journal));
    let trouble = |text: &str| -> Vec<String> {
        let lines = text.lines().filter(|line| span.trouble.iter().any(|pattern| pattern.is_match(line)));
        lines.map(str::to_owned).collect()
    };
    let failed = |event: &&Event| TROUBLE.contains(&event.kind) || event.result == Some(EventResult::Failed);
    let mut analysis: Vec<String> = events.iter().filter(failed).map(line).collect();
    logs.iter().for_each(|(_, text)| analysis.extend(trouble(text)));
    files.push(("analysis.txt".to_owned(), joined(&analysis)));
    files.extend(logs);
    files.extend(inputs.into_iter().map(|(name, text)| (format!("pengine/{name}"), text)));
    let text = |path: &str| fs::read_to_string(path).unwrap_or_else(|error| format!("{path}: {error}\n"));
    files.push(("corosync.conf".to_owned(), text("/etc/corosync/corosync.conf")));
    files.push(("sysinfo.txt".to_owned(), sysinfo()));
    files.push(("sysstats.txt".to_owned(), sysstats()));
    files
}

/// Event kinds that indicate a fault.
const TROUBLE: [EventKind; 13] = [
    EventKind::AlertDropped,
    EventKind::AlertFailed,
    EventKind::BusLost,
    EventKind::Conflict,
    EventKind::DaemonTimeout,
    EventKind::DiskFailed,
    EventKind::FenceCheck,
    EventKind::FenceFailed,
    EventKind::FenceHeld,
    EventKind::Garbage,
    EventKind::HostLost,
    EventKind::Refused,
    EventKind::Retry,
];

/// Returns the CIB's text, from the selected file or else the daemon, and whether the cluster counts as running.
fn cib() -> (String, bool) {
    if let Some(path) = source::file() {
        let text = source::text(&path);
        return (text.unwrap_or_else(|error| format!("<!-- {}: {error} -->\n", path.display())), true);
    }
    let mut client = match output::connect() {
        Ok(client) => client,
        Err(error) => return (format!("<!-- {} -->\n", error.to_string().replace("--", "- -")), false),
    };
    match client.cib(true) {
        Ok(xml) => (xml, true),
        Err(error) => (format!("<!-- {} -->\n", error.to_string().replace("--", "- -")), true),
    }
}

fn events(span: &Span) -> Vec<Event> {
    let events = output::connect().and_then(|client| client.events(None, false));
    let inside = |event: &Event| {
        i64::try_from(event.wall_ms / 1000).is_ok_and(|at| (span.from..=span.to).contains(&at))
    };
    events.into_iter().flatten().map_while(Result::ok).filter(inside).collect()
}

fn line(event: &Event) -> String {
    let at = i64::try_from(event.wall_ms / 1000).ok().and_then(output::moment).unwrap_or_default();
    let Event { host, kind, subject, text, cause, .. } = event;
    format!("{at} {host} {kind} {subject}: {text} [{cause}]")
}

/// Fetches the scheduler inputs of the transitions that this host planned.
fn inputs(events: &[Event]) -> Vec<File> {
    let planned = events
        .iter()
        .rev()
        .filter(|event| event.kind == EventKind::Plan)
        .filter_map(Event::transition_number);
    let Ok(mut client) = output::connect() else { return Vec::new() };
    let file = |number: u64| Some((format!("pe-input-{number}.xml"), client.transition_input(number).ok()?));
    planned.take(INPUTS_MAXIMUM).filter_map(file).collect()
}

/// Returns the values in this host's secret files.
fn stashed() -> Vec<String> {
    let entries = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    let files = entries(Path::new(SECRETS_FOLDER)).flat_map(|folder| entries(&folder).collect::<Vec<_>>());
    let values = files.filter(|path| path.extension().is_none_or(|extension| extension != "sign"));
    values.filter_map(|path| fs::read_to_string(path).ok()).collect()
}

/// Runs one of Hafen's own tools and returns its output.
fn own(words: &[&str]) -> String {
    match output::hafen() {
        Ok(mut program) => output_of(program.args(words)),
        Err(error) => format!("{error}\n"),
    }
}

fn output_of(command: &mut Command) -> String {
    match command.stdin(Stdio::null()).output() {
        Ok(output) => {
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            text(&output.stdout) + &text(&output.stderr)
        }
        Err(error) => format!("{}: {error}\n", command.get_program().to_string_lossy()),
    }
}

/// Returns the systemd journal of the cluster services for the time range.
fn journal(span: &Span) -> String {
    let mut command = Command::new("journalctl");
    command.args(["--no-pager", "-q", "-o", "short-iso"]);
    command.args([format!("--since=@{}", span.from), format!("--until=@{}", span.to)]);
    command.args(["-u", "hafen*", "-u", "corosync*", "-u", "pacemaker*"]);
    output_of(&mut command)
}

fn tail(path: &Path) -> String {
    let read = || -> std::io::Result<Vec<u8>> {
        let mut file = fs::File::open(path)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(LOG_BYTES_MAXIMUM)))?;
        let mut bytes = Vec::new();
        file.take(LOG_BYTES_MAXIMUM).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    match read() {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) => format!("{}: {error}\n", path.display()),
    }
}

/// Returns a log's name in the report. It includes the path, so that logs of the same name do not collide.
fn name_of(path: &Path) -> String {
    let name = path.to_string_lossy();
    format!("logs/{}", name.trim_start_matches(['/', '.']).replace("/..", "").replace('/', "_"))
}

fn joined(lines: &[String]) -> String {
    lines.iter().map(|line| format!("{line}\n")).collect()
}

fn sysinfo() -> String {
    let text = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let mut info =
        format!("Hafen {}, in the place of Pacemaker {}\n", env!("CARGO_PKG_VERSION"), output::VERSION);
    let uname = rustix::system::uname();
    let part = |text: &std::ffi::CStr| text.to_string_lossy().into_owned();
    info += &format!(
        "{} {} {} {}\n",
        part(uname.sysname()),
        part(uname.release()),
        part(uname.version()),
        part(uname.machine())
    );
    info += &text("/etc/os-release");
    info += &output_of(Command::new("corosync").arg("-v"));
    info
}

fn sysstats() -> String {
    let text = |path: &str| format!("{path}:\n{}\n", fs::read_to_string(path).unwrap_or_default());
    let files = ["/proc/uptime", "/proc/loadavg", "/proc/meminfo", "/proc/mounts", "/proc/net/dev"];
    let mut stats: String = files.iter().map(|path| text(path)).collect();
    stats += &output_of(Command::new("df").arg("-k"));
    stats
}
