//! `crm`: the cluster shell. Commands are grouped in levels, and come from a terminal, a file or the command line.
//!
//! The levels are tables in `levels.rs`. `resource` and `node` call the functions behind Pacemaker's tools, not their command lines.
//! `cluster` and `corosync` map to `hafen` commands.

mod cib;
mod cibstatus;
mod cluster;
mod commit;
mod completing;
mod completion;
mod configure;
mod graph;
mod help;
mod history;
mod instead;
mod levels;
mod maintenance;
mod moving;
mod node;
mod objects;
mod preferences;
mod ra;
mod ra_info;
mod resource;
mod saved;
mod script;
mod shell;
mod statements;
mod switching;
mod terminal;
mod topics;
mod trace;
mod usage;
mod values;

use std::io::IsTerminal;
use std::process::ExitCode;

use levels::{Level, ROOT};
use shell::{Mode, Settings, Shell};

use hafen_terminal::interrupt;

use super::output::CrmExit;
use super::source::SelectedCib;

/// Exit status for a wrong option of `crm` or an unreadable input file, as in crmsh.
const USAGE_ERROR: u8 = 2;
/// Internal status for an unreadable `-f` file. The shell exits with `USAGE_ERROR` for it.
const NO_INPUT: u8 = 66;
/// Exit status of `hafen`'s own commands when no daemon answers.
const SYSEXITS_UNAVAILABLE: u8 = 69;

/// Shadow copy name that selects the live cluster.
const LIVE: &str = "live";

const USAGE: &str = "\
Usage: crm [OPTION]... [LEVEL [COMMAND [WORD]...]]
       crm [OPTION]... < FILE

The cluster's shell. Without words it reads commands from the terminal or from
standard input. `hafen crm help` lists the commands.

Options:
  -f, --file=FILE    Read commands from there (- is standard input)
  -c, --cib=NAME     Use this shadow copy (live is the cluster)
  -F, --force        Commit a configuration that has errors, too
  -y, --yes          Answer every question with yes
  -w, --wait         Wait after each command until the cluster is idle
  -h, --help         Show this help
      --version      Show the version

Lines of FILE that are wrong are left out, and the others are applied; the end
names those left out. `configure load` applies a whole text or nothing of it.
Changes made in `configure` take effect when they are committed: by `commit`, at
the end of a script or command line, or when you leave the level.

Exit statuses:
  0    done
  1    failed or refused; a line of FILE was wrong, and no `quit` ended it
  2    an option of crm is wrong, or the file of -f cannot be read
  75, 102, 103, 106, 124
       not now, try again: refused for now, no daemon answers, somebody else
       changed the same object, no quorum, no answer in time
  130  Ctrl-C

Examples:
  crm configure primitive vm1 ocf:heartbeat:Xen params xmfile=/etc/xen/vm1
  crm configure show vm1
  crm resource move vm1 host2
  crm < cluster.crm
";

pub(super) fn run(words: &[String]) -> ExitCode {
    let mut settings = Settings::default();
    let (mut file, mut shadow) = (None, None);
    let mut rest = words.iter();
    let mut command = Vec::new();
    while let Some(word) = rest.next() {
        let (name, inline) = match word.split_once('=').filter(|_| word.starts_with("--")) {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (word.as_str(), None),
        };
        let needs_value = matches!(name, "-f" | "--file" | "-c" | "--cib" | "-D" | "--display");
        let value = if needs_value { inline.or_else(|| rest.next().cloned()) } else { None };
        if needs_value && value.is_none() {
            eprintln!("crm: {name} needs a value: `hafen crm --help` explains it");
            return ExitCode::from(USAGE_ERROR);
        }
        match name {
            "-f" | "--file" => file = value,
            "-c" | "--cib" => shadow = value,
            "-F" | "--force" => settings.force = true,
            "-y" | "--yes" => settings.yes = true,
            "-w" | "--wait" => settings.wait = true,
            // Options of crmsh that are accepted and ignored.
            "-d" | "--debug" | "-R" | "--regression-tests" => {}
            "-D" | "--display" => {}
            "-h" | "--help" => {
                out!("{USAGE}");
                return ExitCode::SUCCESS;
            }
            "--version" => {
                outln!("crm of Hafen {}", env!("CARGO_PKG_VERSION"));
                return ExitCode::SUCCESS;
            }
            _ if word.starts_with('-') && word.len() > 1 => {
                eprintln!("crm: there is no option {word}: `hafen crm --help` lists them");
                return ExitCode::from(USAGE_ERROR);
            }
            _ => {
                command.push(word.clone());
                command.extend(rest.by_ref().cloned());
            }
        }
    }
    if shadow.as_deref() == Some(LIVE) {
        super::source::choose(SelectedCib::Live);
    } else if let Some(name) = shadow {
        if !super::source::shadow_file(&name).exists() {
            eprintln!("crm: there is no shadow copy {name}: `hafen crm cib new {name}` makes one");
            return ExitCode::FAILURE;
        }
        super::source::choose(SelectedCib::Shadow(name));
    }
    interrupt::listen();
    // If the arguments name only levels, the shell enters them and reads its commands there.
    let levels = only_levels(&command);
    let shell = |mode| {
        let mut shell = Shell::new(settings, mode);
        levels.iter().flatten().for_each(|level| shell.enter(level));
        shell
    };
    let outcome = match file {
        Some(file) => script::run_file(&mut shell(Mode::Script), &file),
        None if levels.is_none() => shell(Mode::Once).run_words(&command),
        None if std::io::stdin().is_terminal() => terminal::run(&mut shell(Mode::Terminal)),
        None => script::run_file(&mut shell(Mode::Script), "-"),
    };
    outcome.map_or_else(status, |()| ExitCode::SUCCESS)
}

/// Maps a failed tool's exit status to the shell's. As in crmsh it is 1, unless a retry of the same command may succeed.
fn status(exit: ExitCode) -> ExitCode {
    const NO_DAEMON: u8 = CrmExit::Disconnected as u8;
    let later = [
        CrmExit::Temporary as u8,
        NO_DAEMON,
        CrmExit::Old as u8,
        CrmExit::NoQuorum as u8,
        CrmExit::Timeout as u8,
        interrupt::EXIT,
    ];
    if exit == ExitCode::from(SYSEXITS_UNAVAILABLE) {
        return ExitCode::from(NO_DAEMON);
    }
    if exit == ExitCode::from(NO_INPUT) {
        return ExitCode::from(USAGE_ERROR);
    }
    if later.iter().any(|known| exit == ExitCode::from(*known)) { exit } else { ExitCode::FAILURE }
}

/// Whether a failure aborts the rest of a script: no daemon answers, or the user pressed Ctrl-C.
fn ends_all(exit: ExitCode) -> bool {
    [interrupt::EXIT, SYSEXITS_UNAVAILABLE, CrmExit::Disconnected as u8]
        .iter()
        .any(|one| exit == ExitCode::from(*one))
}

/// Returns the levels that the words name. `None` if any word is not a level.
fn only_levels(words: &[String]) -> Option<Vec<&'static Level>> {
    let mut levels = Vec::new();
    for word in words {
        let level = levels.last().copied().unwrap_or(&ROOT);
        levels.push(level.level(word).filter(|_| level.command(word).is_none())?);
    }
    Some(levels)
}
