//! A host that was away: whether it is still of its cluster, and what was changed meanwhile.
//!
//! Hosts that are off do not keep the others from changing corosync.conf. With its old file a host cannot join the ring: Corosync
//! ends where others have a newer one. So a host that sees no other one asks them, and takes over what they agreed on.
//! Hosts that it does not know yet send it their file instead (see [`crate::offer`]).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::change::{self, ask_all};
use crate::corosync_conf::{CorosyncConf, NodeEntry};
use crate::host::{Host, SetupLock, parse_conf};
use crate::peer::{Credentials, has_other_certificates, is_not_a_member, was_removed};
use crate::request::{PeerReply, PeerRequest};
use crate::services::Service;
use crate::{SetupError, agreed, disk, leave, offer, ring_check, roster};

/// How long a host may take to answer.
const TIMEOUT: Duration = Duration::from_secs(10);
/// What a removed host is told.
pub const REMOVED: &str = "This host was removed from the cluster: run `hafen leave` here first, then `hafen join HOST` with a new token";

/// This host's place in its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// Its Corosync sees all others, or one that it does not see still counts this host.
    Among,
    /// Its Corosync sees others. The rest does not answer, or cannot tell.
    Missing,
    /// It is alone, and no other host said that it was removed.
    Alone,
    /// It was removed. It may be alone, or among others that were removed with it.
    Removed,
    /// It was alone with an old corosync.conf, and has that of the others now.
    CaughtUp,
    /// Another host has a newer corosync.conf, which this host cannot install by itself.
    Outdated,
    /// Its Corosync does not start, since it does not reach all members of the ring.
    KeptOut,
}

/// What the other hosts answered.
#[derive(Debug, Default)]
struct Answers {
    /// The text of each corosync.conf, by host.
    texts: BTreeMap<String, String>,
    /// How many said that this host is none of theirs.
    strange: usize,
    /// How many of them said that this is agreed there.
    agreed: usize,
    /// How many are on, and have certificates of another authority: it was renewed without this host.
    renewed: usize,
}

fn ask(host: &Host, credentials: &Credentials, others: &[NodeEntry]) -> Answers {
    let mut answers = Answers::default();
    let unaware = offer::unaware_peers(&host.paths);
    for (name, answer) in ask_all(host, credentials, others, &PeerRequest::Configuration, TIMEOUT) {
        match answer {
            Ok(PeerReply::Configuration { text, .. }) => drop(answers.texts.insert(name, text)),
            // That host missed this host's join or a renewal of the certificates, so its refusal proves nothing.
            Err(_) if unaware.contains(&name) => {}
            Err(error) if is_not_a_member(&error) => {
                answers.strange += 1;
                answers.agreed += usize::from(was_removed(&error));
            }
            Err(error) if has_other_certificates(&error) => answers.renewed += 1,
            _ => {}
        }
    }
    answers
}

impl Answers {
    /// The newest configuration that is newer than this host's and lists it, and who has it.
    fn newer(&self, host: &Host, own: &CorosyncConf) -> Option<(&str, &str)> {
        let id = own.node(&host.name)?.id;
        let newer = self.texts.iter().filter_map(|(name, text)| {
            let conf: CorosyncConf = text.parse().ok()?;
            let lists_it = conf.node(&host.name).is_some_and(|node| node.id == id);
            let version = conf.config_version();
            (lists_it && version > own.config_version()).then_some((version, name.as_str(), text.as_str()))
        });
        newer.max().map(|(_, name, text)| (name, text))
    }

    /// The text from [`Self::newer`], if it is agreed on the host that has it.
    fn newer_agreed(&self, host: &Host, credentials: &Credentials, own: &CorosyncConf) -> Option<&str> {
        let (name, text) = self.newer(host, own)?;
        is_agreed(host, credentials, &own.node(name)?, text).then_some(text)
    }

    /// Whether all hosts that answered say that this one is none of theirs.
    fn say_removed(&self) -> bool {
        self.strange > 0 && self.texts.is_empty()
    }
}

/// Whether the other hosts say that this one was removed.
pub(crate) fn is_removed(host: &Host, credentials: &Credentials, conf: &CorosyncConf) -> bool {
    ask(host, credentials, &host.others(conf)).say_removed()
}

/// Whether others agreed to go on without this host, and nothing that runs there counts it any more. Hosts that were removed together
/// with it may still list it.
pub(crate) fn is_out(host: &Host, conf: &CorosyncConf) -> bool {
    if offer::pending(&host.paths).is_some_and(|received| !received.lists(conf.node(&host.name).as_ref())) {
        return true;
    }
    let Ok(credentials) = host.credentials() else { return false };
    let answers = ask(host, &credentials, &host.others(conf));
    answers.agreed > 0 && answers.agreed == answers.strange && answers.newer(host, conf).is_none()
}

/// Looks after this host's place while its Corosync does not see all hosts.
///
/// # Errors
/// When this host is in no cluster, or the newer configuration cannot be taken over.
pub fn look(host: &Host) -> Result<Place, SetupError> {
    look_with(host, || host.lock().map(Some))
}

/// The same, for a command that holds this host's lock.
///
/// # Errors
/// As [`look`].
pub(crate) fn look_locked(host: &Host) -> Result<Place, SetupError> {
    look_with(host, || Ok(None))
}

fn look_with(
    host: &Host,
    lock: impl FnOnce() -> Result<Option<SetupLock>, SetupError>,
) -> Result<Place, SetupError> {
    if ring_check::start_if_free(host)? {
        return Ok(Place::KeptOut);
    }
    let (conf, own_text) = (host.corosync_conf()?, host.corosync_text()?);
    let others = host.others(&conf);
    if let Some(received) = offer::pending(&host.paths) {
        let ring = host.services.ring_members()?;
        // A member of the same ring may be one step ahead in a change that is still in progress.
        if !ring.contains(&received.from) {
            if !received.lists(conf.node(&host.name).as_ref()) {
                return Ok(Place::Removed);
            }
            return catch_up(host, &received.offer.text, &ring, lock);
        }
    }
    let ring = host.services.ring_members().unwrap_or_default();
    let absent: Vec<NodeEntry> = others.iter().filter(|node| !ring.contains(&node.id)).cloned().collect();
    if absent.is_empty() {
        return Ok(Place::Among);
    }
    let credentials = host.credentials()?;
    if absent.len() < others.len() {
        // Hosts that were removed while they were off see each other, and may even have the old majority.
        let answers = ask(host, &credentials, &absent);
        if let Some(text) = answers.newer_agreed(host, &credentials, &conf) {
            return catch_up(host, text, &ring, lock);
        }
        return Ok(match answers.texts.is_empty() {
            false => Place::Among,
            true if answers.agreed + answers.renewed > 0 => Place::Removed,
            true => Place::Missing,
        });
    }
    let answers = ask(host, &credentials, &others);
    let is_old = |running: u64| running < conf.config_version();
    let is_current = |text: &String| Some(text) == own_text.as_ref();
    if answers.texts.values().any(is_current) && host.services.running_config_version().is_some_and(is_old) {
        // An earlier look ended before Corosync had it.
        renew_corosync(host)?;
        return Ok(Place::CaughtUp);
    }
    match answers.newer_agreed(host, &credentials, &conf) {
        Some(text) => catch_up(host, text, &ring, lock),
        None if answers.say_removed() => Ok(Place::Removed),
        None => Ok(Place::Alone),
    }
}

/// Installs a newer agreed corosync.conf and restarts Corosync, unless that would do harm.
fn catch_up(
    host: &Host,
    text: &str,
    ring: &[u32],
    lock: impl FnOnce() -> Result<Option<SetupLock>, SetupError>,
) -> Result<Place, SetupError> {
    // In a ring that runs resources, the other members would fence a host that restarts its Corosync.
    if was_edited(host)? || ring.len() > 1 && leave::runs_something(host) {
        return Ok(Place::Outdated);
    }
    let _lock = lock()?;
    // A command may have changed the file while it held the lock.
    if host.corosync_conf()?.config_version() < parse_conf(text, change::PATH)?.config_version() {
        take_over(host, text)?;
    }
    Ok(Place::CaughtUp)
}

/// Whether a host's file is what all agreed on there: one that was edited by hand is brought to others by its user.
fn is_agreed(host: &Host, credentials: &Credentials, node: &NodeEntry, text: &str) -> bool {
    let asked =
        host.connect(credentials, node).and_then(|mut client| client.ask(&PeerRequest::Files, TIMEOUT));
    let Ok(PeerReply::Files { files }) = asked else { return false };
    let digest = Some(disk::sha256_hex(text.as_bytes()));
    files.iter().any(|file| file.path == change::PATH && file.digest == digest && file.agreed == digest)
}

/// Whether this host's corosync.conf is what all hosts agreed on.
pub(crate) fn is_agreed_here(host: &Host) -> bool {
    let text = host.corosync_text().ok().flatten();
    text.is_some_and(|text| agreed::is_agreed(host, change::PATH, text.as_bytes()))
}

/// Whether this host's own file was edited since it was the same on all hosts.
fn was_edited(host: &Host) -> Result<bool, SetupError> {
    let own = agreed::list(host)?.into_iter().find(|file| file.path == change::PATH);
    Ok(own.is_some_and(|file| file.agreed.is_some() && file.agreed != file.digest))
}

fn take_over(host: &Host, text: &str) -> Result<(), SetupError> {
    change::test(host, text.as_bytes())?;
    disk::write_whole(&host.paths.corosync_conf(), text.as_bytes(), 0o644)?;
    roster::now(&host.paths);
    let digest = disk::sha256_hex(text.as_bytes());
    agreed::agree_here(host, &BTreeMap::from([(change::PATH.to_owned(), digest)]))?;
    renew_corosync(host)
}

/// Starts Corosync with the file that is there. It ended by itself if it met the others with its old one; while rings form without it,
/// it takes no other.
fn renew_corosync(host: &Host) -> Result<(), SetupError> {
    if !host.services.runs(Service::Corosync)? {
        host.services.start(Service::Corosync)?;
        // It may have been starting already, with its old file.
        if host.services.running_config_version() == Some(host.corosync_conf()?.config_version()) {
            return Ok(());
        }
    }
    host.services.restart(Service::Corosync)
}
