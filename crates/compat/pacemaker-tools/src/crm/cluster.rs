//! The levels `cluster` and `corosync`. Most of their commands map to `hafen` commands.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use hafen_membership::change;
use hafen_peer::PeerAccess;
use hafen_system::corosync_conf::{CorosyncConf, Item, Section};
use hafen_system::{Host, Paths};

use super::maintenance;
use super::shell::{Outcome, Shell};
use crate::crm_attribute::AttributeAction;
use crate::output;

/// Corosync's configuration file, and the environment variable that overrides its path for Corosync too.
const COROSYNC_CONF: &str = "/etc/corosync/corosync.conf";
const COROSYNC_CONF_VARIABLE: &str = "COROSYNC_MAIN_CONFIG_FILE";
/// Default timeout, maximum timeout and polling interval of `wait_for_startup`.
const STARTUP_SECONDS: u64 = 60;
const STARTUP_SECONDS_MAXIMUM: u64 = 24 * 60 * 60;
const STARTUP_LOOK: Duration = Duration::from_millis(500);
/// Limit of the log tail that is shown.
const LOG_BYTES_MAXIMUM: usize = 1024 * 1024;
const CONF_BYTES_MAXIMUM: usize = 16 << 20;

/// Runs `hafen` with the fixed arguments `own`, followed by the user's arguments `given`.
fn hafen(shell: &Shell, own: &[&str], given: &[String]) -> Outcome {
    let started = output::hafen().and_then(|mut command| command.args(own).args(given).status());
    match started {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(status
            .code()
            .and_then(|code| u8::try_from(code).ok())
            .map_or(ExitCode::FAILURE, ExitCode::from)),
        Err(error) => shell.fail(&format!("hafen does not start: {}", output::reason(&error))),
    }
}

/// Fails with a message that names the alternative to an unsupported command.
fn instead(shell: &Shell, text: &str) -> Outcome {
    shell.fail(text)
}

pub(super) fn status(shell: &mut Shell, words: &[String]) -> Outcome {
    hafen(shell, &["status"], words)
}

pub(super) fn health(shell: &mut Shell, words: &[String]) -> Outcome {
    hafen(shell, &["check"], words)
}

pub(super) fn init(shell: &mut Shell, words: &[String]) -> Outcome {
    hafen(shell, &["init"], words)
}

pub(super) fn join(shell: &mut Shell, words: &[String]) -> Outcome {
    hafen(shell, &["join"], words)
}

pub(super) fn add(shell: &mut Shell, words: &[String]) -> Outcome {
    if !words.is_empty() {
        return instead(
            shell,
            "a host joins by itself: `add` without a name prints the `hafen join` to run there",
        );
    }
    hafen(shell, &["token"], words)
}

pub(super) fn leave(shell: &mut Shell, words: &[String]) -> Outcome {
    let question = "Remove this host from the cluster? Its resources move to other hosts or stop.";
    shell.agree(question, "this removes this host from the cluster")?;
    // The user has confirmed already.
    let words: Vec<String> = words.iter().filter(|word| *word != "--yes").cloned().collect();
    hafen(shell, &["leave", "--yes"], &words)
}

/// Removes hosts that are powered off. crmsh's options may come before or after the names.
pub(super) fn remove(shell: &mut Shell, words: &[String]) -> Outcome {
    let (options, hosts): (Vec<String>, Vec<String>) =
        words.iter().cloned().partition(|word| word.starts_with('-'));
    let is_yes = |word: &String| matches!(word.as_str(), "-y" | "--yes" | "-F" | "--force");
    if let Some(unknown) = options.iter().find(|word| !is_yes(word)) {
        return shell
            .fail(&format!("`remove` has no option {unknown}: it takes the names of hosts, and --yes"));
    }
    if hosts.is_empty() {
        return instead(
            shell,
            "`remove` needs the name of a host that is off. On a running host, use `hafen leave`",
        );
    }
    let names = hosts.join(", ");
    let question = format!("Remove {names} from the cluster? They must be off for good.");
    if options.is_empty() {
        shell.agree(&question, &format!("this removes {names} from the cluster"))?;
    }
    hafen(shell, &["remove"], &hosts)
}

/// Refers the user to systemd, which starts and stops the services.
pub(super) fn start(shell: &mut Shell, _words: &[String]) -> Outcome {
    instead(shell, "on each host, run `systemctl start corosync hafen`")
}

pub(super) fn stop(shell: &mut Shell, _words: &[String]) -> Outcome {
    instead(
        shell,
        "a host that goes with what it runs is fenced: `hafen crm node standby HOST` moves that away first, then \
         `systemctl stop hafen corosync` there ends it",
    )
}

pub(super) fn restart(shell: &mut Shell, _words: &[String]) -> Outcome {
    instead(shell, "run `systemctl restart hafen`. Resources keep running meanwhile")
}

pub(super) fn enable(shell: &mut Shell, _words: &[String]) -> Outcome {
    instead(shell, "on each host, run `systemctl enable corosync hafen` (or disable)")
}

pub(super) fn rename(shell: &mut Shell, _words: &[String]) -> Outcome {
    instead(shell, "a cluster gets its name when it is created: `hafen init --name NAME`")
}

pub(super) fn run(shell: &mut Shell, _words: &[String]) -> Outcome {
    instead(shell, "hafen runs no commands on other hosts: use `ssh HOST COMMAND`")
}

pub(super) fn files(shell: &mut Shell, words: &[String]) -> Outcome {
    hafen(shell, &["files"], words)
}

pub(super) fn diff(shell: &mut Shell, words: &[String]) -> Outcome {
    match words {
        [] | [_] => hafen(shell, &["files", "diff"], words),
        _ => shell.fail("`diff` takes one file"),
    }
}

pub(super) fn copy(shell: &mut Shell, words: &[String]) -> Outcome {
    match words {
        [file] => hafen(shell, &["files", "push"], std::slice::from_ref(file)),
        _ => shell.fail("`copy` needs one file (`hafen files add FILE` adds it to the agreed files first)"),
    }
}

pub(super) fn maintain(shell: &mut Shell, words: &[String]) -> Outcome {
    match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [] => maintenance::of_cluster(AttributeAction::Show),
        ["on"] => maintenance::of_cluster(AttributeAction::Set("true")),
        ["off"] => maintenance::of_cluster(AttributeAction::Set("false")),
        _ => shell.fail("it is `maintenance [on | off]`"),
    }
}

/// Waits until this host's daemon answers and has a coordinator.
pub(super) fn wait_for_startup(shell: &mut Shell, words: &[String]) -> Outcome {
    let seconds = match words {
        [] => Some(STARTUP_SECONDS),
        [text] => text.parse().ok().filter(|seconds| (1..=STARTUP_SECONDS_MAXIMUM).contains(seconds)),
        _ => None,
    };
    let Some(seconds) = seconds else { return shell.fail("it takes a number of seconds, a day at most") };
    let end = Instant::now() + Duration::from_secs(seconds);
    hafen_client::report_waits(true);
    let _waiting = hafen_client::Waiting::new("this host's daemon to see a coordinator");
    loop {
        let answer = output::connect().and_then(|mut client| client.status());
        let lacks = match &answer {
            Ok(status) if status.coordinator.is_some() => return Ok(()),
            Ok(_) => "there is no coordinator yet".to_owned(),
            Err(error) => error.to_string(),
        };
        if Instant::now() >= end {
            return shell.fail(&format!("not within {seconds} s: {lacks}"));
        }
        std::thread::sleep(STARTUP_LOOK);
    }
}

fn conf_path() -> PathBuf {
    let variable = std::env::var_os(COROSYNC_CONF_VARIABLE).filter(|value| !value.is_empty());
    variable.map_or_else(|| COROSYNC_CONF.into(), PathBuf::from)
}

fn conf_text(shell: &Shell) -> Result<String, ExitCode> {
    let path = conf_path();
    std::fs::File::open(&path)
        .and_then(|file| hafen_operations::read_within(file, CONF_BYTES_MAXIMUM))
        .and_then(|bytes| String::from_utf8(bytes).map_err(std::io::Error::other))
        .map_err(|error| shell.failed(&format!("{}: {}", path.display(), output::reason(&error))))
}

fn conf(shell: &Shell) -> Result<CorosyncConf, ExitCode> {
    let text = conf_text(shell)?;
    text.parse().map_err(|error| shell.failed(&format!("{}: {error}", conf_path().display())))
}

pub(super) fn corosync_show(shell: &mut Shell, words: &[String]) -> Outcome {
    if !words.is_empty() {
        return shell.fail("`show` takes nothing: `get PATH` prints one value");
    }
    shell.page(&conf_text(shell)?);
    Ok(())
}

/// Returns all values at a path. If the path names sections, returns their contents.
fn values(section: &Section, path: &[&str]) -> Vec<String> {
    let Some((first, rest)) = path.split_first() else { return Vec::new() };
    let found = section.items.iter().filter_map(|item| match item {
        Item::Pair { key, value } if key == first && rest.is_empty() => Some(vec![value.clone()]),
        Item::Section(inner) if inner.name == *first && rest.is_empty() => Some(pairs(inner, "")),
        Item::Section(inner) if inner.name == *first => Some(values(inner, rest)),
        _ => None,
    });
    found.flatten().collect()
}

/// Flattens a section into `path: value` lines.
fn pairs(section: &Section, lead: &str) -> Vec<String> {
    let found = section.items.iter().map(|item| match item {
        Item::Pair { key, value } => vec![format!("{lead}{key}: {value}")],
        Item::Section(inner) => pairs(inner, &format!("{lead}{}.", inner.name)),
        Item::Comment(_) => Vec::new(),
    });
    found.flatten().collect()
}

pub(super) fn corosync_get(shell: &mut Shell, words: &[String]) -> Outcome {
    let [path] = words else { return shell.fail("`get` needs a path such as nodelist.node.ring0_addr") };
    let found = values(&conf(shell)?.root, &path.split('.').collect::<Vec<_>>());
    if found.is_empty() {
        return shell.fail(&format!("{}: there is nothing at {path}", conf_path().display()));
    }
    found.iter().for_each(|value| outln!("{value}"));
    Ok(())
}

pub(super) fn corosync_status(shell: &mut Shell, words: &[String]) -> Outcome {
    match words.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [] | ["quorum"] => hafen(shell, &["quorum"], &[]),
        ["ring"] => of_corosync(shell, "corosync-cfgtool", &["-s"]),
        ["qdevice"] => of_corosync(shell, "corosync-qdevice-tool", &["-sv"]),
        ["cpg"] => of_corosync(shell, "corosync-cpgtool", &["-e"]),
        _ => shell.fail("it is `status [ring | quorum | qdevice | cpg]`"),
    }
}

/// Runs one of Corosync's tools on this host.
fn of_corosync(shell: &Shell, tool: &str, words: &[&str]) -> Outcome {
    match Command::new(tool).args(words).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => shell.fail(&format!("{tool} ended with {status}")),
        Err(error) => shell.fail(&format!("{tool}: {}", output::reason(&error))),
    }
}

pub(super) fn corosync_log(shell: &mut Shell, words: &[String]) -> Outcome {
    if !words.is_empty() {
        return shell.fail("`log` takes nothing");
    }
    let file = values(&conf(shell)?.root, &["logging", "logfile"]).pop();
    let Some(file) = file else {
        return instead(shell, "corosync.conf names no log file: use `journalctl -u corosync`");
    };
    match std::fs::read(&file) {
        Ok(bytes) => {
            let from = bytes.len().saturating_sub(LOG_BYTES_MAXIMUM);
            shell.page(&String::from_utf8_lossy(bytes.get(from..).unwrap_or_default()));
            Ok(())
        }
        Err(error) => shell.fail(&format!("{file}: {}", output::reason(&error))),
    }
}

pub(super) fn corosync_reload(shell: &mut Shell, _words: &[String]) -> Outcome {
    // A cluster that Hafen did not set up has no certificates for querying its hosts, so the check is skipped there.
    let host = Host::this(Paths::default()).ok().filter(|host| host.credentials().is_ok());
    if let Some(host) = host
        && let Err(error) = change::must_be_one_corosync(&host, &BTreeSet::new())
    {
        return shell.fail(&error.to_string());
    }
    of_corosync(shell, "corosync-cfgtool", &["-R"])
}

pub(super) fn corosync_diff(shell: &mut Shell, _words: &[String]) -> Outcome {
    hafen(shell, &["files", "diff", COROSYNC_CONF], &[])
}

pub(super) fn corosync_push(shell: &mut Shell, words: &[String]) -> Outcome {
    if !words.is_empty() {
        return shell.fail("`push` takes no names: all hosts get the same file");
    }
    hafen(shell, &["files", "push", COROSYNC_CONF], &[])
}

pub(super) fn corosync_pull(shell: &mut Shell, words: &[String]) -> Outcome {
    match words {
        [_] => hafen(shell, &["files", "pull", COROSYNC_CONF, "--from"], words),
        _ => shell.fail("`pull` needs the name of a host"),
    }
}

pub(super) fn corosync_set(shell: &mut Shell, _words: &[String]) -> Outcome {
    instead(
        shell,
        "all hosts have to take a change before it counts on any: `hafen quorum tune --apply` does it for timings, \
         `hafen join` and `hafen leave` for hosts; for all else edit the file on one host, then `push` and `reload`",
    )
}

pub(super) fn corosync_add_node(shell: &mut Shell, words: &[String]) -> Outcome {
    add(shell, words)
}

pub(super) fn corosync_del_node(shell: &mut Shell, words: &[String]) -> Outcome {
    remove(shell, words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_names_all_values_at_it() {
        let text = "totem {\n  version: 2\n  interface {\n    linknumber: 0\n  }\n}\nnodelist {\n  node {\n    \
            ring0_addr: a\n    nodeid: 1\n  }\n  node {\n    ring0_addr: b\n  }\n}\n";
        let conf: CorosyncConf = text.parse().expect("a file");
        let at = |path: &str| values(&conf.root, &path.split('.').collect::<Vec<_>>());
        assert_eq!(at("totem.version"), ["2"]);
        assert_eq!(at("nodelist.node.ring0_addr"), ["a", "b"]);
        assert_eq!(at("totem"), ["version: 2", "interface.linknumber: 0"]);
        assert_eq!(at("nodelist.node.nothing"), Vec::<String>::new());
    }
}
