//! Changes corosync.conf on all hosts with a two-phase commit. Hosts with different files could disagree about the node list and
//! quorum, so no host replaces its file before all have accepted the new one. The steps are:
//!
//! - Compare: every host reports its file and its version of Corosync. They must be the same everywhere.
//! - `Prepare`: every host stores the new text beside the old one. This blocks other changes.
//! - `Commit`: every host renames the new file over the old one.
//! - Reload: Corosync reloads on all hosts, and each is asked whether it runs the new version.
//!
//! If this partition has quorum, hosts that are off need not take part. They fetch the change when they return.
//!
//! If the command is killed before the commit, the next change replaces the prepared file once it is a minute old. If it is
//! killed during the commit, the next change finds the new text committed on some hosts and prepared on the others, and completes
//! the commit.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::{Duration, SystemTime};

use hafen_peer::calls::{
    AbandonChange, CommitChange, Configuration, GetConfiguration, GetHostFacts, PrepareChange,
};
use hafen_peer::released_texts::CHANGE_IN_PROGRESS;
use hafen_peer::token::TokenStore;
use hafen_peer::{Credentials, PeerAccess, ask_all};
use hafen_system::corosync_conf::{self, CorosyncConf, NodeEntry};
use hafen_system::host::parse_conf;
use hafen_system::{Code, FailureClass, Host, HostError, disk, dlm, roster};

use crate::running::{self, WaitScope};
use crate::synced_files;

/// Age after which a prepared file is assumed to belong to an interrupted change.
const PREPARED_MAXIMUM: Duration = Duration::from_secs(60);
/// Timeout of one step on one host.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// Path of corosync.conf, as the hosts name it.
pub(crate) const PATH: &str = "/etc/corosync/corosync.conf";

/// State of corosync.conf on one host.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ConfState {
    text: String,
    digest: String,
    prepared: Option<String>,
    /// The host's version of Corosync, if known.
    corosync: Option<String>,
}

fn held(host: &Host) -> Result<ConfState, HostError> {
    let text = host.corosync_text()?.unwrap_or_default();
    Ok(ConfState {
        digest: disk::sha256_hex(text.as_bytes()),
        text,
        prepared: prepared_digest(host)?,
        corosync: host.services.corosync_version(),
    })
}

/// Returns the SHA-256 of this host's prepared corosync.conf, if there is one.
pub fn prepared_digest(host: &Host) -> Result<Option<String>, HostError> {
    Ok(disk::read_optional(&host.paths.corosync_conf_prepared())?.map(|bytes| disk::sha256_hex(&bytes)))
}

/// Changes corosync.conf on all hosts except those in `without` and those that are off, and reloads Corosync. Returns the new
/// text.
///
/// # Errors
/// If a host is unreachable, has a different configuration or refuses, nothing is changed. If a host is lost during the commit,
/// the error names it, and the next change completes this one.
pub fn change(
    host: &Host,
    without: &BTreeSet<String>,
    edit: impl FnOnce(&mut CorosyncConf) -> Result<(), HostError>,
) -> Result<String, HostError> {
    let credentials = host.credentials()?;
    let mut conf = host.corosync_conf()?;
    let without = &without.union(&running::off(host)).cloned().collect();
    let own_text = complete_earlier(host, &credentials, &conf, without)?;
    if let Some(text) = &own_text {
        conf = parse_conf(text, PATH)?;
    }
    let before = conf.clone();
    edit(&mut conf)?;
    let others: Vec<NodeEntry> =
        host.others(&before).into_iter().filter(|node| !without.contains(&node.name)).collect();
    if conf == before {
        // An earlier run may have been killed before it reloaded Corosync.
        host.services.reload_corosync()?;
        running::until(host, &credentials, &others, &conf, WaitScope::Corosync)?;
        return Ok(own_text.unwrap_or(host.corosync_text()?.unwrap_or_default()));
    }
    conf.raise_config_version();
    if let Some(finding) = corosync_conf::check(&conf).into_iter().find(|finding| finding.is_error) {
        return Err(HostError::state(
            format!("the new corosync.conf would be wrong: {}", finding.what),
            finding.hint,
        ));
    }
    let text = conf.to_string();
    replace(host, &credentials, &others, &text)?;
    host.services.reload_corosync()?;
    running::until(host, &credentials, &others, &conf, WaitScope::Corosync)?;
    Ok(text)
}

fn replace(
    host: &Host,
    credentials: &Credentials,
    others: &[NodeEntry],
    text: &str,
) -> Result<(), HostError> {
    let digest = disk::sha256_hex(text.as_bytes());
    let base = held(host)?.digest;
    let prepare = PrepareChange { base: base.clone(), text: text.to_owned() };
    let mut outcome = prepare_here(host, &base, text);
    if outcome.is_ok() {
        let answers = ask_all(host, credentials, others, &prepare, STEP_TIMEOUT);
        outcome = answers.into_values().find_map(Result::err).map_or(Ok(()), Err);
    }
    if let Err(error) = outcome {
        let abandon = AbandonChange { digest: digest.clone() };
        ask_all(host, credentials, others, &abandon, STEP_TIMEOUT);
        abandon_here(host, &digest)?;
        return Err(error);
    }
    let answers = ask_all(host, credentials, others, &CommitChange { digest: digest.clone() }, STEP_TIMEOUT);
    commit_here(host, &digest)?;
    let lost: Vec<String> = answers
        .into_iter()
        .filter_map(|(name, answer)| Some(format!("{name} ({})", answer.err()?)))
        .collect();
    if lost.is_empty() {
        return Ok(());
    }
    Err(HostError::unreachable(
        format!("corosync.conf is replaced on this host, and perhaps not on {}", lost.join(", ")),
        "Run the same command again when they can be reached: it completes the change",
    ))
}

/// Completes a change that was interrupted during its commit. Returns this host's new text, if it changed.
fn complete_earlier(
    host: &Host,
    credentials: &Credentials,
    conf: &CorosyncConf,
    without: &BTreeSet<String>,
) -> Result<Option<String>, HostError> {
    let others: Vec<NodeEntry> =
        host.others(conf).into_iter().filter(|node| !without.contains(&node.name)).collect();
    let mut all = BTreeMap::new();
    for (name, held) in held_by_all(host, credentials, &others) {
        let own = name == host.name;
        let held = held.map_err(|error| if own { error } else { all_must_answer(&name, &error) })?;
        all.insert(name, held);
    }
    one_corosync(all.iter().map(|(name, held)| (name.as_str(), held)))?;
    let Some((newest, behind)) = newest(&all)? else { return Ok(None) };
    let commit = CommitChange { digest: newest.digest.clone() };
    let late: Vec<NodeEntry> = others.into_iter().filter(|node| behind.contains(&node.name)).collect();
    for answer in ask_all(host, credentials, &late, &commit, STEP_TIMEOUT).into_values() {
        answer?;
    }
    let own = behind.contains(&host.name);
    if own {
        commit_here(host, &newest.digest)?;
    }
    host.services.reload_corosync()?;
    Ok(own.then_some(newest.text))
}

/// Returns the newest configuration, and the hosts that have prepared but not committed it. Returns `None` if all hosts have the
/// same file.
fn newest(all: &BTreeMap<String, ConfState>) -> Result<Option<(ConfState, Vec<String>)>, HostError> {
    let mut newest: Option<(u64, &ConfState)> = None;
    let mut broken = None;
    for (name, held) in all {
        match held.text.parse::<CorosyncConf>() {
            Ok(conf) if newest.is_none_or(|(version, _)| conf.config_version() >= version) => {
                newest = Some((conf.config_version(), held));
            }
            Ok(_) => {}
            Err(error) => broken = Some((name, error)),
        }
    }
    let Some((version, newest)) = newest else { return Ok(None) };
    if let Some((name, error)) = broken {
        let sound =
            all.iter().find(|(_, held)| held.digest == newest.digest).map_or("HOST", |(name, _)| name);
        return Err(HostError::conflict(
            format!("corosync.conf of {name} is broken: {error}"),
            format!("Nothing was changed. Run on {name}: hafen files pull {PATH} --from {sound}"),
        ));
    }
    let behind: Vec<String> =
        all.iter().filter(|(_, held)| held.digest != newest.digest).map(|(name, _)| name.clone()).collect();
    if behind.is_empty() {
        return Ok(None);
    }
    let ready =
        |name: &String| all.get(name).is_some_and(|held| held.prepared.as_ref() == Some(&newest.digest));
    if behind.iter().all(ready) {
        return Ok(Some((newest.clone(), behind)));
    }
    Err(HostError::conflict(
        format!(
            "corosync.conf differs between the hosts: {} not as the newest (version {version})",
            behind.join(", ")
        ),
        format!(
            "See what differs with 'hafen files diff', then run 'hafen files push --overwrite {PATH}' on the host that has the \
             right one"
        ),
    ))
}

/// Collects the state of corosync.conf from this host and `others`.
fn held_by_all(
    host: &Host,
    credentials: &Credentials,
    others: &[NodeEntry],
) -> BTreeMap<String, Result<ConfState, HostError>> {
    let mut all = BTreeMap::from([(host.name.clone(), held(host))]);
    let mut silent_on_version = Vec::new();
    for (name, answer) in ask_all(host, credentials, others, &GetConfiguration {}, STEP_TIMEOUT) {
        let held = answer.map(|Configuration { text, prepared, corosync }| ConfState {
            digest: disk::sha256_hex(text.as_bytes()),
            text,
            prepared,
            corosync,
        });
        if held.as_ref().is_ok_and(|held| held.corosync.is_none()) {
            silent_on_version.extend(others.iter().filter(|node| node.name == name).cloned());
        }
        all.insert(name, held);
    }
    // Older releases report Corosync's version only in their facts.
    let facts = ask_all(host, credentials, &silent_on_version, &GetHostFacts {}, STEP_TIMEOUT);
    for (name, answer) in facts {
        if let (Ok(facts), Some(Ok(held))) = (answer, all.get_mut(&name)) {
            held.corosync = facts.check.corosync;
        }
    }
    all
}

/// Fails unless all hosts run the same version of Corosync, which supports a reload only then.
fn one_corosync<'a>(all: impl Iterator<Item = (&'a str, &'a ConfState)>) -> Result<(), HostError> {
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (name, held) in all {
        if let Some(version) = held.corosync.as_ref().filter(|version| !version.is_empty()) {
            versions.entry(version).or_default().push(name);
        }
    }
    if versions.len() < 2 {
        return Ok(());
    }
    let each: Vec<String> =
        versions.iter().map(|(version, hosts)| format!("{version} on {}", hosts.join(", "))).collect();
    Err(HostError::state(
        format!(
            "the hosts run several versions of Corosync ({}), and it cannot take a new corosync.conf then",
            each.join("; ")
        ),
        "Nothing was changed. Bring all hosts to the same version of Corosync, one after the other, then try again",
    ))
}

/// Checks that Corosync can be reloaded on all hosts except those in `without`. Hosts that do not reply are ignored.
///
/// # Errors
/// If they run different versions of Corosync. The error names the hosts and versions.
pub fn must_be_one_corosync(host: &Host, without: &BTreeSet<String>) -> Result<(), HostError> {
    let all = held_by_those_that_answer(host, without)?;
    one_corosync(all.iter().map(|(name, held)| (name.as_str(), held)))
}

/// Checks in advance that corosync.conf can be changed on all hosts except those in `without`. Hosts that do not reply are
/// ignored.
///
/// # Errors
/// If the files differ, one is invalid, or the versions of Corosync differ.
pub(crate) fn must_be_possible(host: &Host, without: &BTreeSet<String>) -> Result<(), HostError> {
    let all = held_by_those_that_answer(host, without)?;
    one_corosync(all.iter().map(|(name, held)| (name.as_str(), held)))?;
    newest(&all).map(drop)
}

fn held_by_those_that_answer(
    host: &Host,
    without: &BTreeSet<String>,
) -> Result<BTreeMap<String, ConfState>, HostError> {
    let mut others = host.others(&host.corosync_conf()?);
    others.retain(|node| !without.contains(&node.name));
    let all = held_by_all(host, &host.credentials()?, &others).into_iter();
    Ok(all
        .filter(|(name, _)| !without.contains(name))
        .filter_map(|(name, held)| Some((name, held.ok()?)))
        .collect())
}

fn all_must_answer(name: &str, error: &HostError) -> HostError {
    let (code, why) = match error {
        // This error may be sent on to a leaving host, which would take the refusal's code or text for its own removal.
        _ if error.code().is_not_a_member() => {
            (Code::Other, "its nodelist lacks the host that asked".to_owned())
        }
        HostError::Refused { what, .. } => (error.code(), what.clone()),
        other => (other.code(), other.to_string()),
    };
    HostError::Refused {
        kind: if error.kind() == FailureClass::Unreachable {
            FailureClass::Unreachable
        } else {
            FailureClass::State
        },
        code,
        what: format!("{name} must know of the change, and does not answer: {why}"),
        hint: format!(
            "Bring {name} back, or take it out of the cluster with 'hafen remove {name}'; nothing was changed"
        ),
    }
}

/// Runs the prepare phase on this host.
///
/// # Errors
/// If this host's file does not have the digest `base`, another change is in progress, Corosync rejects the new text, or the
/// DLM cannot follow it.
pub fn prepare_here(host: &Host, base: &str, text: &str) -> Result<(), HostError> {
    let own = held(host)?;
    if own.digest != base {
        return Err(HostError::conflict(
            format!("corosync.conf of {} is another one", host.name),
            "See what differs with 'hafen files diff'",
        ));
    }
    let path = host.paths.corosync_conf_prepared();
    let digest = disk::sha256_hex(text.as_bytes());
    if own.prepared.as_ref().is_some_and(|prepared| *prepared != digest) {
        let written =
            fs::metadata(&path).and_then(|metadata| metadata.modified()).unwrap_or(SystemTime::UNIX_EPOCH);
        if written.elapsed().unwrap_or(PREPARED_MAXIMUM) < PREPARED_MAXIMUM {
            return Err(HostError::unreachable(
                format!("{CHANGE_IN_PROGRESS} {}", host.name),
                "Try again in a minute",
            )
            .with_code(Code::ChangeInProgress));
        }
    }
    test(host, text.as_bytes())?;
    let _lock = match (own.text.parse::<CorosyncConf>(), text.parse::<CorosyncConf>()) {
        (Ok(now), Ok(next)) => dlm::lock_for_change(&host.paths, &host.name, &now, &next)?,
        _ => None,
    };
    disk::write_whole(&path, text.as_bytes(), 0o644)
}

/// Has Corosync validate a candidate for this host's corosync.conf.
///
/// # Errors
/// With the error that Corosync reports.
pub(crate) fn test(host: &Host, text: &[u8]) -> Result<(), HostError> {
    let trial = host.paths.run_dir().join("corosync.conf.trial");
    disk::write_whole(&trial, text, 0o600)?;
    let tested = host.services.test_corosync_conf(&trial);
    disk::remove(&trial)?;
    tested
}

/// Runs the commit phase on this host. Repeating it is harmless.
///
/// # Errors
/// If neither the prepared nor the current file has this digest.
pub fn commit_here(host: &Host, digest: &str) -> Result<(), HostError> {
    let (from, to) = (host.paths.corosync_conf_prepared(), host.paths.corosync_conf());
    if prepared_digest(host)?.as_deref() == Some(digest) {
        let before = host.corosync_conf().map(|conf| conf.nodes()).unwrap_or_default();
        fs::rename(&from, &to).map_err(HostError::system("replace", &to))?;
        disk::sync_folder(to.parent().unwrap_or(&to))?;
        roster::now(&host.paths);
        let after = host.corosync_conf().map(|conf| conf.nodes()).unwrap_or_default();
        let gone = before.into_iter().filter(|node| after.iter().all(|other| other.name != node.name));
        let gone: Vec<String> = gone.map(|node| node.name).collect();
        TokenStore::new(host.paths.tokens_dir()).end(&gone)?;
        crate::renewal::former::add_hosts(host, &gone)?;
    } else if held(host)?.digest != digest {
        return Err(HostError::state(
            format!("{} has not got ready for this change of corosync.conf", host.name),
            "Run the command again",
        ));
    }
    synced_files::agree_here(host, &BTreeMap::from([(PATH.to_owned(), digest.to_owned())]))
}

/// Removes the prepared file if it has this digest.
pub fn abandon_here(host: &Host, digest: &str) -> Result<(), HostError> {
    if prepared_digest(host)?.as_deref() == Some(digest) {
        disk::remove(&host.paths.corosync_conf_prepared())?;
    }
    Ok(())
}
