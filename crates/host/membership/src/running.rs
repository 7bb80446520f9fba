//! The configuration that hosts actually run with, as opposed to their files. A change is complete when every Corosync and every
//! daemon has applied it.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use hafen_api::{NodeState, StatusReport};
use hafen_cib::Cib;
use hafen_client::{Client, SHORT_REPLY_TIMEOUT, Waiting};
use hafen_peer::calls::GetRunningConfig;
use hafen_peer::request::facts::RunningConfig;
use hafen_peer::{Credentials, PeerAccess, ask_all};
use hafen_system::corosync_conf::{CorosyncConf, NodeEntry};
use hafen_system::{Code, Host, HostError};

/// Timeout for all hosts to apply a change.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for a host's reply.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Interval for repeating the reload while some Corosync has missed the change.
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);
/// The states of a host that is not a member.
const AWAY: [NodeState; 3] = [NodeState::Offline, NodeState::Unclean, NodeState::Joining];

/// Returns the cluster status from the local daemon, or `None` if the daemon does not answer.
pub fn status(host: &Host) -> Option<StatusReport> {
    let asked = Client::connect(&host.paths.daemon_socket(), SHORT_REPLY_TIMEOUT);
    asked.and_then(|mut client| client.status()).ok()
}

/// Returns the cluster's configuration from the local daemon, or `None` if the daemon does not answer.
pub(crate) fn configuration(host: &Host) -> Option<Cib> {
    let asked = Client::connect(&host.paths.daemon_socket(), SHORT_REPLY_TIMEOUT);
    Cib::parse(&asked.and_then(|mut client| client.cib(false)).ok()?).ok()
}

/// Returns the hosts that need not take part in a change: this partition has quorum, and they are known to run nothing. They
/// adopt the change when they return (see [`crate::rejoin`]).
pub(crate) fn off(host: &Host) -> BTreeSet<String> {
    status(host).map(|status| off_in(host, status)).unwrap_or_default()
}

/// Like [`off`], but asks the other hosts if the local daemon has stopped.
pub(crate) fn off_for_others(host: &Host, conf: &CorosyncConf) -> BTreeSet<String> {
    if status(host).is_some() {
        return off(host);
    }
    let Ok(credentials) = host.credentials() else { return BTreeSet::new() };
    let answers = ask_all(host, &credentials, &host.others(conf), &GetRunningConfig {}, ASK_TIMEOUT);
    let off = answers.into_values().flatten().flat_map(|running| running.off);
    off.filter(|name| *name != host.name).collect()
}

fn off_in(host: &Host, status: StatusReport) -> BTreeSet<String> {
    if !status.quorate {
        return BTreeSet::new();
    }
    let ring = host.services.ring_members().unwrap_or_default();
    let off =
        status.hosts.into_iter().filter(|one| one.state == NodeState::Offline && !ring.contains(&one.id));
    off.map(|one| one.name).collect()
}

/// Whether this host's Corosync or daemon still counts a host, or may do so again after a power cut.
pub fn counts(host: &Host, id: u32) -> bool {
    let by_daemon =
        |status: StatusReport| status.on_disk == Some(false) || status.hosts.iter().any(|one| one.id == id);
    status(host).is_some_and(by_daemon) || host.services.running_nodes().iter().any(|node| node.id == id)
}

pub fn gather(host: &Host) -> RunningConfig {
    let status = status(host);
    RunningConfig {
        config_version: host.services.running_config_version(),
        listed: host.services.running_nodes().into_iter().map(|node| node.id).collect(),
        on_disk: status.as_ref().is_none_or(|status| status.on_disk != Some(false)),
        counted: status.as_ref().map(|status| status.hosts.iter().map(|one| one.name.clone()).collect()),
        addresses: host.addresses.clone(),
        off: status.map(|status| off_in(host, status)).unwrap_or_default(),
    }
}

/// The components that must have applied a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WaitScope {
    /// Corosync only.
    Corosync,
    /// Corosync and the daemons' host lists.
    Daemons,
}

/// The component of a host that has not applied a configuration yet, with a message.
#[derive(Debug, Clone, PartialEq, Eq)]
enum LaggingService {
    Corosync(String),
    Daemon(String),
}

fn late_part(
    running: &RunningConfig,
    name: &str,
    conf: &CorosyncConf,
    depth: WaitScope,
) -> Option<LaggingService> {
    let (version, nodes) = (conf.config_version(), conf.nodes());
    let wanted: BTreeSet<u32> = nodes.iter().map(|node| node.id).collect();
    match running.config_version {
        Some(running) if version > 0 && running != version => {
            let text = format!(
                "Corosync on {name} still runs with version {running} of corosync.conf, which is at {version}"
            );
            return Some(LaggingService::Corosync(text));
        }
        _ if !running.listed.is_empty() && running.listed != wanted => {
            return Some(LaggingService::Corosync(format!(
                "Corosync on {name} still runs with another list of hosts"
            )));
        }
        _ => {}
    }
    let counted = running.counted.as_ref().filter(|_| depth == WaitScope::Daemons)?;
    let names: BTreeSet<String> = nodes.into_iter().map(|node| node.name).collect();
    let listed = |names: Vec<&String>| names.into_iter().cloned().collect::<Vec<_>>().join(", ");
    let (gone, new) = (counted.difference(&names).collect(), names.difference(counted).collect());
    let text = match (listed(gone).as_str(), listed(new).as_str()) {
        ("", "") if running.on_disk => return None,
        ("", "") => format!("{name} has not written the new list of hosts to its disk yet"),
        ("", new) => format!("the daemon on {name} does not count {new} as a host yet"),
        (gone, _) => format!("the daemon on {name} still counts {gone} as a host"),
    };
    Some(LaggingService::Daemon(text))
}

/// Returns the components that have not applied `conf`, on this host and on `others`.
fn all_late(
    host: &Host,
    credentials: &Credentials,
    others: &[NodeEntry],
    conf: &CorosyncConf,
    depth: WaitScope,
) -> Vec<LaggingService> {
    let mut late: Vec<LaggingService> =
        late_part(&gather(host), &host.name, conf, depth).into_iter().collect();
    for (name, answer) in ask_all(host, credentials, others, &GetRunningConfig {}, ASK_TIMEOUT) {
        late.extend(match answer {
            Ok(running) => late_part(&running, &name, conf, depth),
            // An earlier version of hafen does not support this request.
            Err(error) if error.code() == Code::UnknownRequest => None,
            Err(error) => Some(LaggingService::Daemon(error.to_string())),
        });
    }
    late
}

/// Whether Corosync on this host or on `others` has not loaded `conf`. That means that a change was interrupted.
pub(crate) fn corosync_is_late(
    host: &Host,
    credentials: &Credentials,
    others: &[NodeEntry],
    conf: &CorosyncConf,
) -> bool {
    let late = all_late(host, credentials, others, conf, WaitScope::Corosync);
    late.iter().any(|one| matches!(one, LaggingService::Corosync(_)))
}

/// Waits until the local daemon is a member of a quorate cluster. Until then it cannot determine which hosts are off.
///
/// # Errors
///
/// That takes more than 30 s.
pub fn until_member(host: &Host) -> Result<(), HostError> {
    let end = Instant::now() + TIMEOUT;
    let _waiting = Waiting::new("this host's daemon to be a member of a cluster with quorum");
    let is_member = |status: StatusReport| {
        let own = status.hosts.iter().find(|one| one.name == host.name);
        status.quorate && own.is_some_and(|own| !AWAY.contains(&own.state))
    };
    while !status(host).is_some_and(is_member) {
        if Instant::now() >= end {
            return Err(HostError::unreachable(
                format!(
                    "the daemon of this host is no member of a cluster with quorum after {} s",
                    TIMEOUT.as_secs()
                ),
                "Check 'hafen status' and 'hafen quorum', then run the same command again",
            ));
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Waits until all hosts have been members for the detection time, so that a split which has begun is over.
///
/// # Errors
///
/// That takes more than 30 s beyond twice the detection time.
pub(crate) fn until_ring_is_stable(host: &Host, conf: &CorosyncConf) -> Result<(), HostError> {
    let detection = Duration::from_millis(crate::timing::detection_ms_of(conf));
    let end = Instant::now() + 2 * detection + TIMEOUT;
    let _waiting = Waiting::new("all hosts to stay members");
    let is_whole = |status: StatusReport| {
        let is_member =
            |name: &str| status.hosts.iter().any(|one| one.name == name && !AWAY.contains(&one.state));
        status.quorate && conf.nodes().iter().all(|node| is_member(&node.name))
    };
    let mut whole_since = Instant::now();
    while whole_since.elapsed() < detection {
        if !status(host).is_some_and(is_whole) {
            whole_since = Instant::now();
        }
        if Instant::now() >= end {
            return Err(HostError::unreachable(
                "not all hosts are members after the change",
                "Check 'hafen status', and run the same command again when they are",
            ));
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Waits until this host and `others` have applied `conf`. Repeats the reload if a Corosync missed it.
///
/// # Errors
///
/// A host takes more than 30 s. The error names the host and the reason.
pub(crate) fn until(
    host: &Host,
    credentials: &Credentials,
    others: &[NodeEntry],
    conf: &CorosyncConf,
    depth: WaitScope,
) -> Result<(), HostError> {
    let end = Instant::now() + TIMEOUT;
    let mut reload = Instant::now() + RELOAD_INTERVAL;
    let mut refused = None;
    let waiting = Waiting::new("all hosts to apply the change");
    loop {
        let late = all_late(host, credentials, others, conf, depth);
        if late.is_empty() {
            return Ok(());
        }
        waiting.is_for(format!("all hosts to apply the change: {}", in_words(&late)));
        let now = Instant::now();
        if now >= end {
            return Err(refused.unwrap_or_else(|| too_late(host, &late)));
        }
        if now >= reload && late.iter().any(|one| matches!(one, LaggingService::Corosync(_))) {
            refused = host.services.reload_corosync().err();
            reload = Instant::now() + RELOAD_INTERVAL;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn in_words(late: &[LaggingService]) -> String {
    let texts = late.iter().map(|one| match one {
        LaggingService::Corosync(text) | LaggingService::Daemon(text) => text.as_str(),
    });
    texts.collect::<Vec<_>>().join("; ")
}

fn too_late(host: &Host, late: &[LaggingService]) -> HostError {
    let what = in_words(late);
    let status = status(host);
    let why = match &status {
        Some(status) if !status.quorate => "This host has no quorum: see 'hafen quorum'. ".to_owned(),
        Some(status) => status.warnings_about_former_hosts().map(|warning| format!("{warning} ")).collect(),
        None => String::new(),
    };
    HostError::unreachable(
        format!("the files are changed, but after {} s {what}", TIMEOUT.as_secs()),
        format!(
            "{why}Check 'hafen status' and 'hafen check', then run the same command again: it completes the change"
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conf() -> CorosyncConf {
        let text = "totem {\n version: 2\n config_version: 4\n}\nnodelist {\n node {\n name: a\n nodeid: 1\n }\n \
            node {\n name: c\n nodeid: 3\n }\n}\n";
        text.parse().expect("a file")
    }

    #[test]
    fn what_runs_counts_and_not_what_files_say() {
        let names = |names: &[&str]| Some(names.iter().map(|name| (*name).to_owned()).collect());
        let done = RunningConfig {
            config_version: Some(4),
            listed: [1, 3].into(),
            counted: names(&["a", "c"]),
            on_disk: true,
            ..RunningConfig::default()
        };
        let late = |running: &RunningConfig| late_part(running, "a", &conf(), WaitScope::Daemons);
        assert_eq!(late(&done), None);
        assert_eq!(late(&RunningConfig::default()), None, "where nothing runs, nothing is late");
        let old = RunningConfig { config_version: Some(3), ..done.clone() };
        assert!(matches!(late(&old), Some(LaggingService::Corosync(text)) if text.contains("version 3")));
        let list = RunningConfig { listed: [1, 2, 3].into(), ..done.clone() };
        assert!(matches!(late(&list), Some(LaggingService::Corosync(_))));
        let counts = RunningConfig { counted: names(&["a", "b", "c"]), ..done.clone() };
        assert!(
            matches!(late(&counts), Some(LaggingService::Daemon(text)) if text.contains("still counts b"))
        );
        assert_eq!(late_part(&counts, "a", &conf(), WaitScope::Corosync), None);
        let unwritten = RunningConfig { on_disk: false, ..done };
        assert!(matches!(late(&unwritten), Some(LaggingService::Daemon(text)) if text.contains("disk")));
    }
}
