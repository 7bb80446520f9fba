//! `hafen leave` and `hafen remove`: one host less.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::{Cib, Document, Element};
use hafen_client::{Client, Waiting};
use hafen_protocol::client::{Edit, StatusReport};
use hafen_scheduler::{explain, unmanaged_on};

use crate::corosync_conf::{CorosyncConf, NodeEntry};
use crate::host::{Host, parse_conf};
use crate::membership::not_pacemakers;
use crate::peer::{Credentials, has_other_certificates, is_being_taken_out, is_not_a_member};
use crate::pending::{Pending, put_store_aside, replaced};
use crate::request::PeerRequest;
use crate::running::{self, Depth};
use crate::services::Service;
use crate::{Kind, SetupError, change, clock, comeback, disk, interrupted, roster, switch_over};

/// How long the host that is asked may take: it asks all others.
const TIMEOUT: Duration = Duration::from_secs(120);
/// How long a change of the cluster's configuration may take.
const FORGET_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a host may take to say whether it knows this one.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);
/// Between two looks.
const LOOK_INTERVAL: Duration = Duration::from_millis(200);

/// Takes hosts that are off out of the cluster. Called again, it completes what was interrupted.
///
/// # Errors
/// When one is this host, unknown, still running or not proven off, there is no quorum, or another host does not take the change.
pub fn remove(host: &Host, names: &[&str]) -> Result<(), SetupError> {
    let _lock = host.lock()?;
    let conf = host.corosync_conf()?;
    let status = running::status(host);
    let ring = host.services.ring_members()?;
    for name in names {
        may_go(host, name, &conf, &ring, status.as_ref())?;
    }
    if let Some(status) = status.as_ref().filter(|status| !status.quorate) {
        let listed = names.join(", ");
        let first = names.iter().find(|name| status.hosts.iter().any(|one| one.name == **name));
        return Err(SetupError::state(
            format!("{} has no quorum, so it cannot know whether {listed} still runs", host.name),
            format!(
                "If you have seen that a host has no power and stays off: 'hafen quorum proceed-without {}'. Then run this \
                 command again",
                first.unwrap_or(&names[0])
            ),
        ));
    }
    take_out(host, names)
}

/// Whether a host may be taken out.
fn may_go(
    host: &Host,
    name: &str,
    conf: &CorosyncConf,
    ring: &[u32],
    status: Option<&StatusReport>,
) -> Result<(), SetupError> {
    if name == host.name {
        return Err(SetupError::input("a host does not remove itself", "Use 'hafen leave'"));
    }
    let report = status.and_then(|status| status.hosts.iter().find(|one| one.name == name));
    match conf.node(name) {
        Some(node) if ring.contains(&node.id) => {
            return Err(SetupError::state(
                format!("{name} is in the cluster and runs"),
                format!("Run 'hafen leave' on {name}; 'hafen remove' is for a host that is off for good"),
            ));
        }
        Some(_) => {}
        // An earlier run was interrupted.
        None if report.is_some()
            || roster::now(&host.paths).is_some_and(|known| known.names.contains(name)) => {}
        None => {
            let names = conf.nodes().into_iter().map(|node| node.name).collect::<Vec<_>>().join(", ");
            return Err(SetupError::input(
                format!("no host of this cluster is named {name}"),
                format!("Its hosts: {names}"),
            ));
        }
    }
    // A host that may still run something must not be forgotten: nothing would wait for its end any more.
    if report.is_some_and(|report| report.state == "unclean") {
        return Err(SetupError::state(
            format!("nobody has proven that {name} is off"),
            format!(
                "Cut its power with 'hafen fence now {name}'. If you have seen that it has no power: 'hafen fence confirm {name}'"
            ),
        ));
    }
    Ok(())
}

/// Takes hosts out of corosync.conf, and waits until no Corosync and no daemon counts them any more.
fn take_out(host: &Host, names: &[&str]) -> Result<(), SetupError> {
    let gone: BTreeSet<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let text = change::change(host, &gone, |conf| {
        for name in names {
            conf.remove_node(name);
        }
        conf.derive_two_node();
        Ok(())
    })?;
    let conf = parse_conf(&text, change::PATH)?;
    let off = running::off(host);
    running::until(host, &host.credentials()?, &staying(host, &conf, &off), &conf, Depth::Daemons)
}

/// Removes the entry of a host that is out of corosync.conf from the cluster's configuration too.
///
/// # Errors
/// When the daemon does not answer, or cannot change the configuration now.
pub fn forget(host: &Host, name: &str) -> Result<(), SetupError> {
    let later = |error: &dyn std::fmt::Display| {
        SetupError::unreachable(
            format!("the entry of {name} in the cluster's configuration is left: {error}"),
            "It does no harm; remove it later with 'hafen remove' again",
        )
    };
    let mut client =
        Client::connect(&host.paths.daemon_socket(), FORGET_TIMEOUT).map_err(|error| later(&error))?;
    let xml = client.cib(false).map_err(|error| later(&error))?;
    let document = Document::parse(&xml).map_err(|error| later(&error))?;
    let of_host =
        |element: &Element<'_>| element.name() == "node" && element.attribute("uname") == Some(name);
    let ids: Vec<String> = document
        .root()
        .descendants()
        .filter(of_host)
        .filter_map(|element| element.attribute("id").map(str::to_owned))
        .collect();
    for id in ids {
        let edits = vec![Edit::Delete { id, missing_ok: true }];
        let origin = format!("{}: {name} was taken out", host.name);
        client.change(edits, false, &origin).map_err(|error| later(&error))?;
    }
    Ok(())
}

/// The request of a host that leaves.
///
/// # Errors
/// When it is not that host that asks, or the change cannot be made.
pub(crate) fn remove_leaver(host: &Host, from: u32, name: &str) -> Result<(), SetupError> {
    let _lock = host.lock()?;
    let conf = host.corosync_conf()?;
    match conf.node(name) {
        Some(node) if node.id == from => {
            take_out(host, &[name])?;
            // The host is out; its entry does no harm.
            let _ = forget(host, name);
            Ok(())
        }
        Some(_) => Err(SetupError::input(format!("only {name} itself can ask for that"), "")),
        None => take_out(host, &[name]),
    }
}

/// What came of leaving.
#[derive(Debug)]
pub struct Left {
    /// The cluster that was left; none when there was none.
    pub cluster: Option<String>,
    /// Where this host's files of that cluster are kept.
    pub kept: Option<PathBuf>,
    /// The hosts that go on.
    pub others: Vec<String>,
    /// Whether they have renewed their certificates without this host, so that it could not tell them.
    pub is_unknown: bool,
}

/// Leaves the cluster: the daemon ends (it moves its resources away first), Corosync stops, another host takes this one out of
/// the configuration, and the files of the cluster are put aside. `last` allows the last host to leave, which ends the cluster.
/// Where the others have removed this host already, nobody is asked.
///
/// # Errors
/// When another host must know and does not answer, or a service does not stop.
pub fn leave(host: &Host, last: bool) -> Result<Left, SetupError> {
    go(host, last, false)
}

/// The same on a host that was removed, as its user knows: nobody is asked.
///
/// # Errors
/// When a service does not stop, or a file cannot be put aside.
pub fn leave_removed(host: &Host) -> Result<Left, SetupError> {
    go(host, false, true)
}

fn go(host: &Host, last: bool, is_removed: bool) -> Result<Left, SetupError> {
    let _lock = host.lock()?;
    not_pacemakers(host)?;
    if let Some(pending) = Pending::load(&host.paths)?
        && host.corosync_text()?.is_none_or(|text| !text.contains("hafen"))
    {
        // A join or init that never got as far as to a configuration.
        pending.forget()?;
        return Ok(Left { cluster: None, kept: None, others: Vec::new(), is_unknown: false });
    }
    let Some(_) = host.corosync_text()? else {
        return Ok(Left { cluster: None, kept: put_aside(host)?, others: Vec::new(), is_unknown: false });
    };
    let conf = host.corosync_conf()?;
    let cluster = conf.cluster_name().map(str::to_owned);
    let others: Vec<String> = host.others(&conf).into_iter().map(|node| node.name).collect();
    if was_putting_aside(host)? {
        return Ok(Left { cluster, kept: put_aside(host)?, others, is_unknown: false });
    }
    let known = match is_removed || others.is_empty() {
        true => Known::Removed,
        false => known(host, &conf)?,
    };
    let is_member = known == Known::Member;
    let off = if is_member { running::off_for_others(host, &conf) } else { BTreeSet::new() };
    if others.is_empty() && !last {
        return Err(SetupError::state(
            "this is the last host: the cluster would end with it",
            "If that is meant, run 'hafen leave --last'; its files are kept",
        ));
    }
    if is_member && conf.node(&host.name).is_some() {
        enough_stay(host, &conf, &off)?;
        reachable(host, &conf, &off)?;
    }
    // One that was removed cannot change what the cluster manages.
    if is_member || others.is_empty() {
        nothing_goes_on(host)?;
    }
    interrupted::begin_leaving(&host.paths)?;
    if !is_member && !others.is_empty() && !runs_something(host) {
        // Among others that were removed its daemon begins nothing, not even its own end. Once it has noticed that
        // Corosync is gone, it ends at once.
        host.services.stop(Service::Corosync)?;
        let deadline = Instant::now() + ASK_TIMEOUT;
        while running::status(host).is_some_and(|status| status.bus_lost.is_none())
            && Instant::now() < deadline
        {
            thread::sleep(Duration::from_millis(50));
        }
    }
    host.services.stop(Service::Hafen)?;
    if conf.has_quorum_device() {
        host.services.stop(Service::QuorumDevice)?;
    }
    host.services.stop(Service::Corosync)?;
    let is_unknown = known == Known::Unknown || is_member && !ask_to_be_removed(host, &conf, &off)?;
    Ok(Left { cluster, kept: put_aside(host)?, others, is_unknown })
}

/// Whether resources of the cluster run, as far as this host's daemon knows.
pub(crate) fn runs_something(host: &Host) -> bool {
    running::status(host).is_some_and(|status| status.resources.iter().any(|one| !one.hosts.is_empty()))
}

/// No resource would keep running here unwatched once this host has left: the cluster does not stop what it does not manage.
fn nothing_goes_on(host: &Host) -> Result<(), SetupError> {
    let live =
        Client::connect(&host.paths.daemon_socket(), ASK_TIMEOUT).and_then(|mut client| client.cib(true));
    let Some(cib) = live.ok().and_then(|xml| Cib::parse(&xml).ok()) else { return Ok(()) };
    let left = unmanaged_on(&cib, clock::wall_seconds(), &host.name);
    let Some(first) = left.first() else { return Ok(()) };
    let fix = match cib.property_boolean("maintenance-mode") {
        true => {
            "End maintenance mode first: 'hafen crm configure property maintenance-mode=false'".to_owned()
        }
        false => {
            format!("Stop what runs, or let the cluster manage it first: 'hafen crm resource manage {first}'")
        }
    };
    Err(SetupError::state(
        format!(
            "the cluster does not manage {}, so leaving would not stop what runs here",
            explain::names(&left)
        ),
        format!("{fix}. Nothing was changed"),
    ))
}

/// How the other hosts know this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Known {
    /// As a host of their cluster, for all that can be told.
    Member,
    /// They agreed to go on without it.
    Removed,
    /// They have certificates of another authority, all that answer.
    Unknown,
}

/// Asks the others how they know this host.
fn known(host: &Host, conf: &CorosyncConf) -> Result<Known, SetupError> {
    if comeback::is_out(host, conf) {
        return Ok(Known::Removed);
    }
    let answers =
        change::ask_all(host, &host.credentials()?, &host.others(conf), &PeerRequest::Hello, ASK_TIMEOUT);
    let strange = answers.iter().filter(|(_, answer)| answer.as_ref().is_err_and(has_other_certificates));
    let strange = strange.map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(" ");
    if strange.is_empty() {
        return Ok(Known::Member);
    }
    if answers.values().all(Result::is_err) {
        return Ok(Known::Unknown);
    }
    // Those that know this host may have been removed together with it; or the strange ones were off when certificates were renewed.
    Err(SetupError::state(
        format!("{strange} runs with other certificates: it may have gone on without {}", host.name),
        format!(
            "If {} was removed, run 'hafen leave --removed'. Else {strange} needs new ones: run 'hafen token' here, and type its \
             line there. Nothing was changed",
            host.name
        ),
    ))
}

/// The hosts that stay have quorum, although others are off, or run apart from them.
fn enough_stay(host: &Host, conf: &CorosyncConf, off: &BTreeSet<String>) -> Result<(), SetupError> {
    let others = host.others(conf);
    // Where this host has no quorum, it may be the one that is apart.
    let is_quorate = running::status(host).is_some_and(|status| status.quorate);
    let ring = host.services.ring_members().unwrap_or_default();
    let is_missing = |node: &&NodeEntry| off.contains(&node.name) || is_quorate && !ring.contains(&node.id);
    let missing: Vec<&str> = others.iter().filter(is_missing).map(|node| node.name.as_str()).collect();
    let (all, stay) = (conf.nodes().len(), others.len() - missing.len());
    if missing.is_empty() || conf.has_quorum_device() || stay * 2 > all {
        return Ok(());
    }
    let names = missing.join(" ");
    Err(SetupError::state(
        format!(
            "{stay} of {all} hosts would stay, which is no majority: the cluster would stop everything when {} leaves",
            host.name
        ),
        format!("Bring {names} back, or take it out first with 'hafen remove {names}'; nothing was changed"),
    ))
}

/// Before anything is stopped: the others can take this host out.
fn reachable(host: &Host, conf: &CorosyncConf, off: &BTreeSet<String>) -> Result<(), SetupError> {
    let credentials = host.credentials()?;
    let mut without = off.clone();
    without.insert(host.name.clone());
    change::must_be_possible(host, &without)?;
    for node in staying(host, conf, off) {
        if let Err(error) = host.connect(&credentials, &node)
            && !is_unknown_there(&error)
        {
            if comeback::is_removed(host, &credentials, conf) {
                // Nobody has to be told: that one may have been removed, too.
                return Ok(());
            }
            return Err(SetupError::unreachable(
                format!("every other host must know that this one leaves: {error}"),
                format!(
                    "Bring {0} back, or take it out first with 'hafen remove {0}'; nothing was changed",
                    node.name
                ),
            ));
        }
    }
    Ok(())
}

/// Whether a host has certificates of another authority: it was renewed without this host.
fn is_unknown_there(error: &SetupError) -> bool {
    error.kind() == Kind::Input || has_other_certificates(error)
}

/// The other hosts that are not off.
fn staying(host: &Host, conf: &CorosyncConf, off: &BTreeSet<String>) -> Vec<NodeEntry> {
    host.others(conf).into_iter().filter(|node| !off.contains(&node.name)).collect()
}

/// False where no host knows this one any more.
fn ask_to_be_removed(host: &Host, conf: &CorosyncConf, off: &BTreeSet<String>) -> Result<bool, SetupError> {
    let credentials = host.credentials()?;
    let request = PeerRequest::RemoveHost { host: host.name.clone() };
    let mut first = None;
    for node in staying(host, conf, off) {
        match host.connect(&credentials, &node).and_then(|mut client| client.ask(&request, TIMEOUT)) {
            Ok(_) => return Ok(true),
            // An earlier run got that far.
            Err(error) if is_not_a_member(&error) => {
                return forgotten(host, &credentials, &staying(host, conf, off));
            }
            Err(error) if is_unknown_there(&error) => {}
            Err(error) => first = first.or(Some(error)),
        }
    }
    let Some(why) = first else { return Ok(false) };
    Err(SetupError::unreachable(
        format!(
            "this host's services are stopped, but it is still in the configuration of the others: {why}"
        ),
        format!("Run 'hafen leave' again, or 'hafen remove {}' on another host", host.name),
    ))
}

/// Waits until no other host counts this one any more.
fn forgotten(host: &Host, credentials: &Credentials, others: &[NodeEntry]) -> Result<bool, SetupError> {
    let end = Instant::now() + FORGET_TIMEOUT;
    let _waiting = Waiting::new("the other hosts to remove this one");
    loop {
        let answers = change::ask_all(host, credentials, others, &PeerRequest::Hello, FORGET_TIMEOUT);
        let still = answers.iter().find(|(_, answer)| answer.as_ref().is_err_and(is_being_taken_out));
        let Some((name, _)) = still else { return Ok(true) };
        if Instant::now() >= end {
            return Err(SetupError::unreachable(
                format!("this host's services are stopped, but {name} still counts it as a host"),
                format!("Run 'hafen remove {}' on {name}, then 'hafen leave' here again", host.name),
            ));
        }
        thread::sleep(LOOK_INTERVAL);
    }
}

/// Whether an earlier run was interrupted when all had forgotten this host: its certificate is aside, and other files are not.
fn was_putting_aside(host: &Host) -> Result<bool, SetupError> {
    if host.pki_dir()?.join(crate::pki::HOST_FILE).exists() {
        return Ok(false);
    }
    let kept = fs::read_dir(host.paths.replaced_dir()).into_iter().flatten().flatten();
    let is_of_leaving = |folder: &fs::DirEntry| folder.file_name().to_string_lossy().ends_with("-left");
    Ok(kept.filter(is_of_leaving).any(|folder| folder.path().join(crate::pki::HOST_FILE).exists()))
}

/// Puts the files of the cluster aside, so that this host can begin or join another one.
fn put_aside(host: &Host) -> Result<Option<PathBuf>, SetupError> {
    let paths = &host.paths;
    let kept = put_own_files_aside(host, &[paths.corosync_conf(), paths.authkey()])?;
    let state = paths.corosync_state_dir();
    if let Ok(entries) = fs::read_dir(&state) {
        // Ring ids of a cluster that is left.
        for entry in
            entries.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with("ringid_"))
        {
            disk::remove(&entry.path())?;
        }
    }
    Ok(kept)
}

/// Moves Hafen's files of a cluster away, and `more`. Returns where they are.
pub(crate) fn put_own_files_aside(host: &Host, more: &[PathBuf]) -> Result<Option<PathBuf>, SetupError> {
    let paths = &host.paths;
    let mut kept = put_store_aside(paths, "left")?;
    let keys = [
        // The certificate goes first: without it this host no longer takes itself for a member.
        host.pki_dir()?.join(crate::pki::HOST_FILE),
        host.pki_dir()?.join(crate::pki::RENEWAL_FILE),
        host.pki_dir()?.join(crate::pki::HOST_KEY_FILE),
        host.pki_dir()?.join(crate::pki::CA_FILE),
        host.pki_dir()?.join(crate::pki::CA_KEY_FILE),
    ];
    let settings = [
        paths.corosync_conf_prepared(),
        paths.daemon_json(),
        paths.initial_cib(),
        paths.agreed_patterns(),
        paths.at(switch_over::UNFINISHED),
        paths.at(switch_over::SAVED_CIB),
    ];
    for file in keys.iter().chain(more).chain(&settings) {
        let Some(bytes) = disk::read_optional(file)? else { continue };
        let folder = match &kept {
            Some(folder) => folder.clone(),
            None => kept.insert(replaced(paths, "left")?).clone(),
        };
        let name = file.file_name().unwrap_or_default();
        disk::write_whole(&folder.join(name), &bytes, 0o600)?;
        disk::remove(file)?;
    }
    disk::remove_folder(&paths.tokens_dir())?;
    disk::remove_folder(&paths.pending_dir())?;
    interrupted::end_leaving(paths)?;
    Ok(kept)
}
