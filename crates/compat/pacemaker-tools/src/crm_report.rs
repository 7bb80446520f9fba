//! `crm_report`: collects logs, configuration and status from all hosts into one archive, with secrets masked.

mod collect;
mod mask;
mod pack;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use hafen_api::StatusReport;
use hafen_operations::{Cluster, CollectReport};
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use regex_lite::Regex;

use super::options::{CommandSpec, Operand, OptionSpec, ParsedArgs, flag, old, valued};
use super::output::{self, CrmExit, Failed, Printed};
use collect::{File, Span};
use mask::Masks;

const COLLECT: char = '\u{10}';
const FEATURES: char = '\u{11}';
const SOS: char = '\u{12}';
const DEST: char = '\u{13}';
const CTS_LOG: char = '\u{14}';

const SPEC: CommandSpec = CommandSpec {
    name: "crm_report",
    about: "Collects logs, configuration and state from all nodes into one archive. Passwords are masked",
    options: &[
        valued('f', "from", "TIME", "Start time: \"YYYY-M-D H:M:S\", a day, or a time of today"),
        valued('t', "to", "TIME", "End time (default: now)"),
        valued('n', "nodes", "HOSTS", "Nodes to collect from (default: all nodes of the cluster)"),
        flag('M', "no-search", "Do not search for log files"),
        valued('l', "logfile", "FILE", "Also collect this log file"),
        valued(
            'p',
            "sanitize",
            "REGEX",
            "Also mask values whose names match (passw.* and others always are)",
        ),
        valued('L', "log-patterns", "REGEX", "Log lines to list as problems (default: CRIT: and ERROR:)"),
        flag('S', "single-node", "Collect from this node only"),
        valued('u', "user", "USER", "User to log in as on other nodes (default: root)"),
        valued('e', "rsh", "COMMAND", "Command for remote login (default: the daemons, or else ssh -T)"),
        flag('d', "as-directory", "Create a directory, not an archive"),
        valued(DEST, "dest", "NAME", "Name of the archive, same as the argument NAME"),
        flag(SOS, "sos-mode", "For sosreport: create a directory, from this node only"),
        flag(FEATURES, "features", "Show the supported features"),
        flag('v', "software-version", "Show the Pacemaker version that this is compatible with"),
        valued('T', "cts", "TEST", "Not supported: reports of Pacemaker's own tests"),
        old(CTS_LOG, "cts-log", Operand::Required("FILE")),
        old('c', "cluster", Operand::Required("TYPE")),
        flag('C', "corosync", "Accepted for compatibility: the cluster always uses Corosync"),
        old('D', "max-depth", Operand::Required("DEPTH")),
        old(COLLECT, "collect", Operand::None),
    ] as &[OptionSpec],
    examples: "Examples:\n  crm_report -f \"2026-11-25 13:05:00\" disk-full\n  crm_report -f 13:05 -t 13:20 -S -d /tmp/short",
};

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run_as(&SPEC, CrmExit::Error, words, act)
}

fn wrong(text: impl Into<String>) -> Failed {
    Failed::new(CrmExit::Error, format!("ERROR: {}", text.into()))
}

/// All values that were given for an option.
fn values(given: &ParsedArgs, letter: char) -> impl Iterator<Item = &str> {
    given.options.iter().filter(move |(given, _)| *given == letter).filter_map(|(_, value)| value.as_deref())
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    if given.has('v') || given.has(FEATURES) {
        let features = if given.has(FEATURES) { ": corosync-ge-2 cibsecrets lsb heartbeat" } else { "" };
        let text = format!("crm_report {}{features}\n", output::VERSION);
        return Ok(Printed { text, ..Printed::default() });
    }
    if given.has('T') {
        return Err(Failed::new(
            CrmExit::Unimplemented,
            "ERROR: reports of Pacemaker's own tests are not supported",
        ));
    }
    if let Some(kind) = given.value(&['c']).filter(|kind| *kind != "corosync") {
        return Err(wrong(format!("the cluster type {kind} is not supported: use corosync")));
    }
    if given.options.is_empty() && given.words.is_empty() {
        return Ok(Printed { text: SPEC.help(), ..Printed::default() });
    }
    let span = span(given)?;
    let mut masks = Masks::new(values(given, 'p')).map_err(wrong)?;
    let files = collect::collect(&span, &mut masks);
    let files: Vec<File> = files.into_iter().map(|(name, text)| (name, masks.mask(&text))).collect();
    if given.has(COLLECT) {
        let sent = pack::send(&files, std::io::stdout().lock());
        return sent.map(|()| Printed::default()).map_err(|error| wrong(error.to_string()));
    }
    report(given, &span, &masks, files)
}

/// Collects the other hosts' files, and writes them with this host's files `own` as the report.
fn report(given: &ParsedArgs, span: &Span, masks: &Masks, own: Vec<File>) -> Result<Printed, Failed> {
    let me = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let folder = destination(given)?;
    let keep = given.has('d') || given.has(SOS);
    let failed =
        |path: &Path, error: &std::io::Error| wrong(format!("{}: {}", path.display(), output::reason(error)));
    if folder.exists() {
        return Err(wrong(format!("{} already exists: choose another name", folder.display())));
    }
    let write = |name: &str, files: &[File]| {
        let place = folder.join(name);
        pack::write(&place, files).map_err(|error| failed(&place, &error))
    };
    write(&me, &own)?;
    let mut hosts = vec![me.clone()];
    let mut missing = Vec::new();
    if !given.has('S') && !given.has(SOS) {
        for host in others(given, &me) {
            match from_host(given, span, masks, &host) {
                Ok(files) => {
                    write(&host, &files)?;
                    hosts.push(host);
                }
                Err(why) => {
                    eprintln!("{me}: ERROR: {why}");
                    write(&host, &[("ERROR".to_owned(), masks.mask(&format!("{why}\n")))])?;
                    missing.push(host);
                }
            }
        }
    }
    write("", &[("report.summary".to_owned(), summary(span, &hosts, &missing))])?;
    if keep {
        return Ok(saved_at(&me, &folder));
    }
    let archive = PathBuf::from(format!("{}.tar.gz", folder.display()));
    pack::pack(&folder, &archive).map_err(|error| failed(&archive, &error))?;
    Ok(saved_at(&me, &archive))
}

fn saved_at(me: &str, place: &Path) -> Printed {
    let text = format!("{me}: Collected results are available in {}\n", place.display());
    Printed { text, ..Printed::default() }
}

fn summary(span: &Span, hosts: &[String], missing: &[String]) -> String {
    let moment = |at| output::moment(at).unwrap_or_default();
    let mut text = format!("From {} to {}\nHosts: {}\n", moment(span.from), moment(span.to), hosts.join(" "));
    if !missing.is_empty() {
        text += &format!(
            "No data from these nodes (see the file ERROR in their directories): {}\n",
            missing.join(" ")
        );
    }
    text
}

/// Returns the report's path: the given name without an archive extension, or a default name with the date.
fn destination(given: &ParsedArgs) -> Result<PathBuf, Failed> {
    let name = given.words.first().map(String::as_str).or_else(|| given.value(&[DEST]));
    let name = match name {
        Some(name) => {
            let endings = [".tar.gz", ".tar.bz2", ".tgz"];
            endings.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(name).to_owned()
        }
        None => {
            let now = i64::try_from(output::now()).unwrap_or_default();
            let moment = jiff::Timestamp::from_second(now).map_err(|error| wrong(error.to_string()))?;
            format!("pcmk-{}", moment.to_zoned_datetime(TimeZone::system()).strftime("%a-%d-%b-%Y"))
        }
    };
    if name.trim_end_matches('/').is_empty() {
        return Err(wrong("missing name for the report"));
    }
    Ok(PathBuf::from(name.trim_end_matches('/')))
}

/// Returns the other hosts to collect from: those named with `--nodes`, or else all that the daemon knows.
fn others(given: &ParsedArgs, me: &str) -> Vec<String> {
    let named: Vec<String> = values(given, 'n').flat_map(str::split_whitespace).map(str::to_owned).collect();
    let known = || -> Vec<String> {
        let report: Option<StatusReport> = output::connect().ok().and_then(|mut client| client.status().ok());
        report.into_iter().flat_map(|report| report.hosts).map(|host| host.name).collect()
    };
    let all = if named.is_empty() { known() } else { named };
    let is_name = |host: &String| host != me && !host.starts_with('-') && !host.contains('/') && host != "..";
    all.into_iter().filter(is_name).collect()
}

/// Returns the arguments with which another host collects the same as this one.
fn arguments(given: &ParsedArgs, span: &Span) -> Vec<String> {
    let times = [('f', span.from), ('t', span.to)].map(|(letter, time)| (letter, format!("@{time}")));
    let others =
        ['p', 'L', 'l'].map(|letter| values(given, letter).map(move |value| (letter, value.to_owned())));
    let pairs = times.into_iter().chain(others.into_iter().flatten());
    let words = pairs.flat_map(|(letter, value)| [format!("-{letter}"), value]);
    words.chain(given.has('M').then(|| "-M".to_owned())).collect()
}

/// Fetches another host's files through its daemon. A login is the fallback, unless the user has asked for one.
fn from_host(given: &ParsedArgs, span: &Span, masks: &Masks, host: &str) -> Result<Vec<File>, String> {
    let arguments = arguments(given, span);
    if given.has('e') || given.has('u') {
        return by_login(given, &arguments, masks, host);
    }
    let by_daemon = || {
        let mut cluster = Cluster::of_daemon(output::connect().map_err(|error| error.to_string())?);
        let archive = cluster.call(host, &CollectReport { arguments: arguments.clone() });
        let archive = archive.map_err(|failure| failure.to_string())?;
        pack::receive(archive.as_bytes(), masks).map_err(|error| error.to_string())
    };
    by_daemon().or_else(|first| {
        by_login(given, &arguments, masks, host)
            .map_err(|second| format!("{second}. Its daemon sent no report: {first}"))
    })
}

/// Fetches another host's files by remote login. The error text includes a workaround.
fn by_login(
    given: &ParsedArgs,
    arguments: &[String],
    masks: &Masks,
    host: &str,
) -> Result<Vec<File>, String> {
    let shell: Vec<&str> =
        given.value(&['e']).unwrap_or("ssh -T -o BatchMode=yes").split_whitespace().collect();
    let [program, words @ ..] = shell.as_slice() else { return Err("-e needs a command".to_owned()) };
    let quoted = shlex::try_join(arguments.iter().map(String::as_str)).map_err(|error| error.to_string())?;
    let line = format!("crm_report --collect -S {quoted}");
    let mut command = Command::new(program);
    command.args(words).args(["-l", given.value(&['u']).unwrap_or("root"), host, &line]);
    let advice = format!("run `hafen crm_report -S` on {host}, or give another login command with -e");
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("cannot connect to {host}: {program}: {error}; {advice}"))?;
    if !output.status.success() {
        let why = String::from_utf8_lossy(&output.stderr);
        let why = why.lines().last().unwrap_or("no reason given").to_owned();
        return Err(format!("cannot connect to {host}: {program}: {why}; {advice}"));
    }
    pack::receive(output.stdout.as_slice(), masks)
        .map_err(|error| format!("{host} sent no valid report: {error}; {advice}"))
}

fn span(given: &ParsedArgs) -> Result<Span, Failed> {
    let now = i64::try_from(output::now()).unwrap_or_default();
    let from = given.value(&['f']).map(|text| moment(text, now)).transpose()?;
    let from = match (from, given.has(SOS)) {
        (Some(from), _) => from,
        // For sosreport, the default is the last three days.
        (None, true) => now - 3 * 24 * 3600,
        (None, false) => return Err(wrong("Not sure what to do, no tests or time ranges to extract")),
    };
    let to = given.value(&['t']).map(|text| moment(text, now)).transpose()?.unwrap_or(now);
    if to < from {
        return Err(wrong("the end time is before the start time"));
    }
    let patterns: Vec<&str> = values(given, 'L').flat_map(str::split_whitespace).collect();
    let patterns = if patterns.is_empty() { vec!["CRIT:", "ERROR:"] } else { patterns };
    let parse = |pattern: &str| Regex::new(pattern).map_err(|error| wrong(format!("-L {pattern}: {error}")));
    let trouble = patterns.into_iter().map(parse).collect::<Result<_, _>>()?;
    let logs = values(given, 'l').map(PathBuf::from).collect();
    Ok(Span { from, to, logs, search: !given.has('M'), trouble })
}

/// Parses a date, a time of today, both, or `@SECONDS`. Returns seconds since the Unix epoch.
pub(super) fn moment(text: &str, now: i64) -> Result<i64, Failed> {
    let none = || wrong(format!("'{text}' is not a valid time: use \"YYYY-M-D H:M:S\""));
    if let Some(seconds) = text.strip_prefix('@') {
        return seconds.parse().map_err(|_| none());
    }
    let zone = TimeZone::system();
    let today = jiff::Timestamp::from_second(now).map_err(|_| none())?.to_zoned_datetime(zone.clone()).date();
    let (mut date, mut time) = (today, Time::midnight());
    let mut parts = text.split([' ', 'T']).filter(|part| !part.is_empty()).peekable();
    if parts.peek().is_none() {
        return Err(none());
    }
    for part in parts {
        let separator = if part.contains(':') { ':' } else { '-' };
        let numbers: Result<Vec<i16>, _> = part.split(separator).map(str::parse).collect();
        let small = |number: i16| i8::try_from(number).map_err(|_| none());
        match (separator, numbers.map_err(|_| none())?.as_slice()) {
            ('-', [year, month, day]) => {
                date = Date::new(*year, small(*month)?, small(*day)?).map_err(|_| none())?
            }
            (':', [hour, minute]) => {
                time = Time::new(small(*hour)?, small(*minute)?, 0, 0).map_err(|_| none())?
            }
            (':', [hour, minute, second]) => {
                time = Time::new(small(*hour)?, small(*minute)?, small(*second)?, 0).map_err(|_| none())?;
            }
            _ => return Err(none()),
        }
    }
    let zoned = date.to_datetime(time).to_zoned_datetime(zone).map_err(|_| none())?;
    Ok(zoned.timestamp().as_second())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_days_and_hours() {
        let at = |text| moment(text, 1_700_000_000).ok();
        let day = at("2023-11-14").expect("a day");
        assert_eq!(at("2023-11-14 0:0:7"), Some(day + 7));
        assert_eq!(at("2023-11-14 1:02"), Some(day + 3720));
        assert_eq!(at("@17"), Some(17));
        for wrong in ["", "x", "2023", "2023-13-01", "25:00", "@x", "-"] {
            assert_eq!(at(wrong), None, "{wrong}");
        }
    }
}
