//! `crm_mon`: shows the cluster status, once or repeatedly. `hafen-pacemaker-formats` does the formatting.

mod html;
mod sections;

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use hafen_api::{FenceOutcome, FenceRecord, ResourceState};
use hafen_cib::Cib;
use hafen_cib::xml::escaped_content;
use hafen_pacemaker_formats::{MonitorView, Sections, leftovers_section};
use hafen_scheduler::{Options, left_alone};
use hafen_terminal::screen;
use hafen_tui::ViewSettings;

use super::crm_node::own_host;
use super::options::{CommandSpec, OUTPUT_AS, OUTPUT_TO, Operand, OptionSpec, ParsedArgs, flag, old, valued};
use super::output::{self, CrmExit, Failed, Printed};
use super::source::{self, SelectedCib, Source};
use super::stonith_admin::history;

/// Stand-in letters for options that have only a long name.
pub(super) const NODE: char = '\u{10}';
pub(super) const RESOURCE: char = '\u{11}';
const DESCRIPTION: char = '\u{12}';
pub(super) const HTML_CGI: char = '\u{13}';
pub(super) const HTML_TITLE: char = '\u{14}';
pub(super) const HTML_STYLE: char = '\u{15}';
/// Environment variable that marks the background process of `--daemonize`.
const IN_BACKGROUND: &str = "HAFEN_CRM_MON_IN_BACKGROUND";
/// Default refresh interval.
const INTERVAL_MS: u64 = 5000;

const SPEC: CommandSpec = CommandSpec {
    name: "crm_mon",
    about: "Shows the state of the cluster",
    options: &[
        flag('1', "one-shot", "Show it once"),
        valued('i', "interval", "TIME", "Show it every so often (5s)"),
        flag('n', "group-by-node", "Resources below their nodes"),
        flag('r', "inactive", "Resources that do not run, too"),
        flag('f', "failcounts", "Failure counts"),
        flag('o', "operations", "What agents did"),
        flag('t', "timing-details", "What agents did, when, and for how long"),
        flag('c', "tickets", "Tickets"),
        OptionSpec {
            letter: 'm',
            name: "fence-history",
            operand: Operand::Optional("LEVEL"),
            help: "Fencings: 0 none, 1 failed and pending, 2 successful too, 3 all",
        },
        OptionSpec {
            letter: 'L',
            name: "neg-locations",
            operand: Operand::Optional("PREFIX"),
            help: "Constraints that keep resources from nodes",
        },
        flag('A', "show-node-attributes", "Attributes of nodes"),
        flag('D', "hide-headers", "No summary"),
        flag('R', "show-detail", "More details"),
        flag(DESCRIPTION, "show-description", "Descriptions of resources"),
        flag('b', "brief", "Counts instead of names"),
        valued('I', "include", "SECTIONS", "Show these sections, too"),
        valued('U', "exclude", "SECTIONS", "Leave out these sections"),
        valued(NODE, "node", "NAME", "Only this node, or those with this tag"),
        valued(RESOURCE, "resource", "ID", "Only this resource, or those with this tag"),
        flag('d', "daemonize", "Go on in the background (needs --output-to)"),
        valued('p', "pid-file", "FILE", "Where the number of that process is written"),
        valued('E', "external-agent", "FILE", "Has no effect with -1; else not supported: use alerts"),
        valued('e', "external-recipient", "TEXT", "As -E"),
        flag('W', "watch-fencing", "As -E"),
        flag('X', "as-xml", "The XML of old versions"),
        flag(HTML_CGI, "html-cgi", "Begin with the headers of an answer to a browser"),
        valued(HTML_STYLE, "html-stylesheet", "URI", "A stylesheet of one's own"),
        valued(HTML_TITLE, "html-title", "TITLE", "The page's title"),
        flag('Q', "quiet", "Print less"),
        old('x', "xml-file", Operand::Required("FILE")),
        // Pending operations are always shown.
        old('j', "pending", Operand::None),
    ],
    examples: "Examples:\n  crm_mon -1\n  crm_mon -1 -n -r\n  crm_mon --output-as=xml",
};

/// Output format.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Text,
    Html,
    Xml,
    OldXml,
    None,
}

pub(super) fn run(words: &[String]) -> ExitCode {
    let given = match SPEC.parse(words) {
        Ok(given) => given,
        Err(text) => return complain(&Failed::usage(text)),
    };
    if given.asks_for_help() || given.has('$') {
        return output::run(&SPEC, words, |_| Ok(Printed::default()));
    }
    match watch(&given, words) {
        Ok(exit) => exit,
        Err(failed) => complain(&failed),
    }
}

fn complain(failed: &Failed) -> ExitCode {
    failed.complaints(SPEC.name).iter().for_each(|complaint| eprintln!("{complaint}"));
    ExitCode::from(failed.exit as u8)
}

fn form(given: &ParsedArgs) -> Result<Form, Failed> {
    if given.has('X') {
        return Ok(Form::OldXml);
    }
    Ok(match given.value(&[OUTPUT_AS]).unwrap_or("console") {
        "text" | "console" => Form::Text,
        "html" => Form::Html,
        "xml" => Form::Xml,
        "none" => Form::None,
        other => {
            let text = format!("Error creating output format {other}: Unknown output format");
            return Err(Failed::new(CrmExit::Error, text));
        }
    })
}

fn interval(given: &ParsedArgs) -> Result<u64, Failed> {
    let Some(text) = given.value(&['i']) else { return Ok(INTERVAL_MS) };
    hafen_cib::values::parse_duration_ms(text)
        .filter(|interval| *interval > 0)
        .ok_or_else(|| Failed::usage(format!("Invalid value for -i: {text}")))
}

fn watch(given: &ParsedArgs, words: &[String]) -> Result<ExitCode, Failed> {
    if let Some(file) = given.value(&['x']) {
        source::choose(SelectedCib::File(file.into()));
    }
    let form = form(given)?;
    let asked = asked(given, form).and_then(|asked| Ok((asked, interval(given)?)));
    let (asked, interval) = match asked {
        Ok(asked) => asked,
        Err(failed) if form == Form::Xml => {
            let exit = failed.exit;
            out!("{}", output::xml(SPEC.name, words, &Err(failed), exit));
            return Ok(ExitCode::from(exit as u8));
        }
        Err(failed) => return Err(failed),
    };
    let without_end = matches!(form, Form::Text | Form::Html) || given.has('d');
    let once = given.has('1') || source::file().is_some() || !without_end;
    // A one-shot run sees no events, so these options are harmless there.
    if !once && ['E', 'e', 'W'].into_iter().any(|letter| given.has(letter)) {
        let text = "-E, -e and -W are not supported. Configure alerts to notify programs of events";
        return Err(Failed::new(CrmExit::Unimplemented, text));
    }
    if given.has('d') && !once && std::env::var_os(IN_BACKGROUND).is_none() {
        if given.value(&[OUTPUT_TO]).is_none_or(|file| file == output::STANDARD_INPUT) {
            return Err(Failed::usage(
                "--daemonize requires at least one of --output-to (with value not set to '-') and \
                 --external-agent",
            ));
        }
        return go_to_background(given, words);
    }
    if form == Form::Text && !once && shows_on_screen(given) {
        return on_screen(given, interval);
    }
    let mut seen = false;
    loop {
        let outcome = draw(form, &asked);
        seen |= outcome.is_ok();
        let exit = outcome.as_ref().map_or_else(|failed| failed.exit, |_| CrmExit::Ok);
        let text = match (form, outcome) {
            (Form::Xml, outcome) => output::xml(SPEC.name, words, &outcome, exit),
            (Form::OldXml, Ok(printed)) => {
                format!("<crm_mon version=\"{}\">\n{}</crm_mon>\n", output::VERSION, printed.xml)
            }
            (Form::Html, Ok(printed)) => html::page(&printed.text, given),
            (Form::Text, Ok(printed)) => printed.text,
            (Form::None, Ok(_)) => String::new(),
            (_, Err(failed)) if !seen => return Err(failed),
            // The cluster was reachable before and may return, so keep running.
            (_, Err(failed)) => failed.complaints(SPEC.name).join("\n") + "\n",
        };
        // Create the file with default permissions: a web server often has to read it, and it holds no resource parameters.
        let is_read = match output::write(given, &text, |file| std::fs::File::create(file)) {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => false,
            written => written.map(|()| true).map_err(|error| unwritten(&error))?,
        };
        if once || !seen || !is_read {
            return Ok(ExitCode::from(exit as u8));
        }
        std::thread::sleep(Duration::from_millis(interval));
    }
}

fn unwritten(error: &std::io::Error) -> Failed {
    Failed::new(CrmExit::Error, format!("Error creating output: {}", output::reason(error)))
}

/// Whether to use the terminal UI: there is a terminal, and no option needs the plain text output.
fn shows_on_screen(given: &ParsedArgs) -> bool {
    const TEXT_ALONE: [char; 15] =
        ['d', 'f', 'o', 't', 'c', 'L', 'A', 'D', 'R', DESCRIPTION, 'b', 'I', 'U', 'Q', OUTPUT_TO];
    given.last(&TEXT_ALONE).is_none() && screen::is_possible()
}

fn on_screen(given: &ParsedArgs, interval: u64) -> Result<ExitCode, Failed> {
    // If no daemon answers, fail with the usual error before the UI starts.
    drop(Source::open().map_err(unreachable)?);
    let view = ViewSettings {
        by_node: given.has('n'),
        with_idle: given.has('r'),
        filter: given.value(&[RESOURCE, NODE]).unwrap_or_default().to_owned(),
        begins_with_fencings: given.has('m'),
        ..ViewSettings::default()
    };
    screen::run(
        || output::connect().map_err(|error| error.to_string()),
        crate::failure_text,
        view,
        Duration::from_millis(interval),
    )
    .map_err(|error| Failed::new(CrmExit::Error, error.to_string()))?;
    Ok(ExitCode::SUCCESS)
}

fn unreachable(failed: Failed) -> Failed {
    match failed.exit {
        CrmExit::Disconnected => Failed::new(failed.exit, "Connection to cluster failed: Connection refused"),
        _ => failed,
    }
}

/// Runs the same command again as a background process.
fn go_to_background(given: &ParsedArgs, words: &[String]) -> Result<ExitCode, Failed> {
    use std::os::unix::process::CommandExt as _;
    let failed = |error: std::io::Error| Failed::new(CrmExit::Error, error.to_string());
    let program = std::env::current_exe().map_err(failed)?;
    let mut command = Command::new(program);
    command.arg0(SPEC.name).args(words).env(IN_BACKGROUND, "1").process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let child = command.spawn().map_err(failed)?;
    if let Some(file) = given.value(&['p']) {
        std::fs::write(file, format!("{:>10}\n", child.id())).map_err(failed)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Display options.
struct DisplayOptions {
    view: MonitorView,
    /// Whether to list all fencings, instead of only the newest of similar ones.
    every_fencing: bool,
}

fn asked(given: &ParsedArgs, form: Form) -> Result<DisplayOptions, Failed> {
    let in_xml = matches!(form, Form::Xml | Form::OldXml);
    let chosen = sections::chosen(given, in_xml, form == Form::Html)?;
    let view = MonitorView {
        sections: chosen.sections,
        by_node: given.has('n'),
        inactive: given.has('r'),
        brief: given.has('b'),
        detail: given.has('R'),
        description: given.has(DESCRIPTION),
        timing: given.has('t'),
        html: form == Form::Html,
        ban_prefix: chosen.ban_prefix,
        node: given.value(&[NODE]).map(str::to_owned),
        resource: given.value(&[RESOURCE]).map(str::to_owned),
        unknown: BTreeSet::new(),
        now_words: String::new(),
        host: None,
        options: Options::default(),
    };
    Ok(DisplayOptions { view, every_fencing: chosen.every_fencing })
}

fn draw(form: Form, asked: &DisplayOptions) -> Result<Printed, Failed> {
    let mut source = Source::open().map_err(unreachable)?;
    let mut cib = source.cib(true)?;
    hafen_cib::upgrade::upgrade(&mut cib);
    let now = output::now();
    let seconds = i64::try_from(now).unwrap_or(i64::MAX);
    let mut view = MonitorView { now_words: output::date(seconds).unwrap_or_default(), ..asked.view.clone() };
    view.options = source.options();
    let mut records = Vec::new();
    if let Some(client) = source.daemon() {
        view.host = Some(own_host(client)?.name);
        let status = client.status().map_err(|error| output::failed_request("controller", &error))?;
        let unknown = status
            .resources
            .into_iter()
            .filter(|one| one.state == ResourceState::Unknown && one.hosts.is_empty());
        view.unknown = unknown.map(|one| one.id).collect();
        let fencing =
            Sections::FENCING_FAILED.with(Sections::FENCING_PENDING).with(Sections::FENCING_SUCCEEDED);
        if view.sections.has(fencing) {
            records = client.fence_history(None).map_err(|error| output::failed_request("fencer", &error))?;
        }
    }
    let mut printed = Printed::default();
    if matches!(form, Form::Xml | Form::OldXml) {
        let xml = view.xml(&cib, now, &fencing_xml(&records, &view));
        printed.xml = xml.lines().map(|line| format!("  {line}\n")).collect();
    } else {
        printed.text = view.text(&cib, now, &fencing_text(&records, &view, asked.every_fencing));
        printed.text += &reminder(form, &view, &cib, now);
        if form == Form::Text && !view.options.remote_nodes {
            // Warnings go to standard error, because standard output must match Pacemaker's exactly.
            left_alone(&cib, now).iter().for_each(|line| eprintln!("({}) \twarning: {line}", SPEC.name));
            if !view.unknown.is_empty() {
                let names: Vec<&str> = view.unknown.iter().map(String::as_str).collect();
                eprintln!(
                    "({}) \twarning: this host has no quorum and does not see all others: they may run {}",
                    SPEC.name,
                    names.join(", ")
                );
            }
        }
    }
    Ok(printed)
}

/// Formats a CIB's status at `time`, as `crm_mon -1 -r` prints it.
pub(super) fn text_of(cib: &hafen_cib::Cib, time: u64) -> String {
    let seconds = i64::try_from(time).unwrap_or(i64::MAX);
    let given = SPEC.parse(&["-1".to_owned(), "-r".to_owned()]).map_err(Failed::usage);
    let asked = given.and_then(|given| asked(&given, Form::Text));
    let view =
        asked.map(|asked| MonitorView { now_words: output::date(seconds).unwrap_or_default(), ..asked.view });
    view.map(|view| view.text(cib, time, "") + &reminder(Form::Text, &view, cib, time)).unwrap_or_default()
}

/// Returns the section on constraints left by moves, which follows Pacemaker's output. Empty unless the output is a terminal,
/// because programs parse it otherwise.
fn reminder(form: Form, view: &MonitorView, cib: &Cib, now: u64) -> String {
    let is_read_by_people = form == Form::Text && std::io::stdout().is_terminal();
    if !is_read_by_people || !view.sections.has(Sections::RESOURCES) {
        return String::new();
    }
    let section = leftovers_section(cib, now, view.resource.as_deref());
    if section.is_empty() { section } else { format!("\n{section}") }
}

/// Returns the fencings to show, newest first.
fn fencings<'a>(records: &'a [FenceRecord], view: &MonitorView) -> Vec<&'a FenceRecord> {
    let shown = history::shown(records, true, true).into_iter();
    let wanted = |record: &&FenceRecord| {
        view.sections.has(match record.outcome {
            FenceOutcome::Pending => Sections::FENCING_PENDING,
            FenceOutcome::Succeeded => Sections::FENCING_SUCCEEDED,
            _ => Sections::FENCING_FAILED,
        })
    };
    shown.filter(wanted).collect()
}

fn fencing_text(records: &[FenceRecord], view: &MonitorView, all: bool) -> String {
    let mut shown = fencings(records, view);
    if !all {
        shown = history::newest_of_each(shown);
    }
    let title = |words: &str| if view.html { format!("<h3>{words}</h3>\n") } else { format!("{words}:\n") };
    let words = |record: &FenceRecord| {
        let text = history::text(record, all);
        if view.html { escaped_content(&text) } else { text }
    };
    let list = |name: &str, chosen: &dyn Fn(&FenceRecord) -> bool| {
        let lines = shown.iter().copied().filter(|record| chosen(record));
        let lines: String = lines.map(|record| format!("  * {}\n", words(record))).collect();
        if lines.is_empty() { lines } else { title(name) + &lines }
    };
    let lists = if view.sections.has(Sections::FENCING_SUCCEEDED) {
        vec![list("Fencing History", &|_| true)]
    } else {
        let is_pending = |record: &FenceRecord| record.outcome == FenceOutcome::Pending;
        vec![
            list("Failed Fencing Actions", &|record| !is_pending(record)),
            list("Pending Fencing Actions", &is_pending),
        ]
    };
    lists.into_iter().filter(|list| !list.is_empty()).collect::<Vec<_>>().join("\n")
}

fn fencing_xml(records: &[FenceRecord], view: &MonitorView) -> String {
    let events: String =
        fencings(records, view).into_iter().map(|record| format!("  {}\n", history::xml(record))).collect();
    if events.is_empty() {
        events
    } else {
        format!("<fence_history status=\"0\">\n{events}</fence_history>\n")
    }
}
