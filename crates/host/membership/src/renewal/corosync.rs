//! Replaces Corosync's key without restarting Corosync.
//!
//! At a reload, all Corosyncs switch together to the key that their files name. Different keys would split the ring and have hosts fenced,
//! so the file in use is never overwritten:
//!
//! 1. Every host stores the new key under a name of its own (`Stage`).
//! 2. corosync.conf names that file as `keyfile`, by the usual [two-phase change](crate::change).
//! 3. Every host copies it to `authkey` (`Install`).
//! 4. corosync.conf drops `keyfile`, and the staged file is deleted (`Finish`).
//!
//! At any point, each host has the file that any version of corosync.conf names. The next run completes an interrupted one.
//!
//! Between the commit and the reload of step 2, a host that restarts has another key than the ring. So the daemons complete that step if
//! the command dies there ([`SwitchWatch`]).
//!
//! Even with equal files, Corosync's switch can lock out a busy host until a new ring has formed. So it begins only while a split is
//! harmless ([`tolerates_split`]), and while no host runs the DLM.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_peer::calls::RenewCorosyncKey;
use hafen_peer::request::{FileContent, KeyStep};
use hafen_peer::{PeerAccess, ask_all};
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::{Host, HostError, disk, dlm};

use super::{STEP_TIMEOUT, former};
use crate::{change, rejoin, running, synced_files};

const AUTHKEY: &str = "/etc/corosync/authkey";
/// The path of a staged key, before its digest.
const STAGED: &str = "/etc/corosync/authkey.new-";
const KEY_BYTES: usize = 256;
/// Time that a command gets for its reload before a daemon does it. Each host waits that much longer than the one before it in the
/// nodelist, so that they do not all reload at once.
const RELOAD_GRACE: Duration = Duration::from_secs(5);
const AGAIN: &str =
    "Run 'hafen pki renew' when all hosts are online, with the same versions of Hafen and Corosync";

/// The result of renewing Corosync's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyOutcome {
    /// All hosts use a new key.
    Renewed,
    /// The cluster does not authenticate its messages.
    Unused,
    /// The administrator has set a custom `key` or `keyfile` in corosync.conf.
    Custom,
    /// The key stays, because a split of the ring could have a host fenced or a resource stopped.
    NeedsDisarming,
}

/// Whether the cluster neither fences a host nor stops a resource if the ring splits for some seconds.
fn tolerates_split(cib: &Cib) -> bool {
    let has_watchdogs = cib.property_timeout_ms("stonith-watchdog-timeout") != 0;
    let is_empty = !cib.can_fence() && cib.primitives().next().is_none();
    !has_watchdogs && (is_empty || cib.property_boolean("maintenance-mode"))
}

fn staged_path(key: &[u8]) -> String {
    format!("{STAGED}{}", &disk::sha256_hex(key)[..16])
}

/// Returns the path of the staged key, if this configuration uses one.
pub(super) fn staged(conf: &CorosyncConf) -> Option<&str> {
    conf.value("totem", "keyfile").filter(|path| path.starts_with(STAGED))
}

/// Whether this host's corosync.conf names a staged key, so that a renewal is not complete.
pub fn is_under_way(host: &Host) -> bool {
    host.corosync_conf().is_ok_and(|conf| staged(&conf).is_some())
}

/// Whether this host has committed a staged key that some Corosync has not loaded.
fn is_reload_missing(host: &Host) -> bool {
    let Ok(conf) = host.corosync_conf() else { return false };
    staged(&conf).is_some()
        && rejoin::is_agreed_here(host)
        && host.credentials().is_ok_and(|credentials| {
            running::corosync_is_late(host, &credentials, &host.others(&conf), &conf)
        })
}

/// Lets a daemon detect a staged key that was committed but not loaded.
#[derive(Debug, Default)]
pub struct SwitchWatch {
    missing_since: Option<Instant>,
}

impl SwitchWatch {
    /// Completes the commit and reloads Corosync once the reload is overdue. Returns whether it did.
    ///
    /// # Errors
    /// A host that is not known to be off does not answer, or has another file. Nothing is reloaded then, and a later call tries again.
    pub fn poll(&mut self, host: &Host, now: Instant) -> Result<bool, HostError> {
        if !is_reload_missing(host) {
            self.missing_since = None;
            return Ok(false);
        }
        let nodes = host.corosync_conf()?.nodes();
        let earlier_hosts = nodes.iter().take_while(|node| node.name != host.name);
        let grace = earlier_hosts.fold(RELOAD_GRACE, |grace, _| grace + RELOAD_GRACE);
        if now.duration_since(*self.missing_since.get_or_insert(now)) < grace {
            return Ok(false);
        }
        self.missing_since = None;
        // Staging needs this lock, so no other renewal can commit a further key before the reload.
        let _lock = host.lock()?;
        if !is_reload_missing(host) {
            return Ok(false);
        }
        change::change(host, &BTreeSet::new(), |_| Ok(())).map(|_| true)
    }
}

pub fn step(host: &Host, step: &KeyStep) -> Result<(), HostError> {
    let conf = host.corosync_conf()?;
    match step {
        KeyStep::Stage(key) => {
            if dlm::running(&host.paths).is_some() {
                return Err(HostError::state(
                    format!(
                        "the DLM runs on {}, and could have a host fenced when the key changes",
                        host.name
                    ),
                    "Stop the DLM's resource, and try again",
                ));
            }
            let key = key.bytes().ok_or_else(|| HostError::input("the new key is damaged", AGAIN))?;
            disk::write_whole(&host.paths.at(staged_path(&key)), &key, 0o400)
        }
        KeyStep::Install => {
            let key =
                staged(&conf).map(|path| disk::read_optional(&host.paths.at(path))).transpose()?.flatten();
            let key = key
                .ok_or_else(|| HostError::state(format!("{} does not use the new key", host.name), AGAIN))?;
            disk::write_whole(&host.paths.authkey(), &key, 0o400)?;
            synced_files::agree_here(host, &BTreeMap::from([(AUTHKEY.to_owned(), disk::sha256_hex(&key))]))
        }
        KeyStep::Finish => {
            // Another renewal may have begun.
            if staged(&conf).is_none() && change::prepared_digest(host)?.is_none() {
                let prefix = host.paths.at(STAGED).display().to_string();
                let files = std::fs::read_dir(host.paths.at("/etc/corosync")).into_iter().flatten().flatten();
                let mut old =
                    files.map(|file| file.path()).filter(|path| path.to_string_lossy().starts_with(&prefix));
                old.try_for_each(|path| disk::remove(&path))?;
            }
            former::forget_hosts(host)
        }
    }
}

fn everywhere(host: &Host, wanted: KeyStep) -> Result<(), HostError> {
    let (others, request) = (host.others(&host.corosync_conf()?), RenewCorosyncKey { step: wanted.clone() });
    for (name, answer) in ask_all(host, &host.credentials()?, &others, &request, STEP_TIMEOUT) {
        answer
            .map_err(|error| HostError::unreachable(format!("{name} did not take part ({error})"), AGAIN))?;
    }
    step(host, &wanted)
}

fn must_all_be_online(host: &Host, conf: &CorosyncConf) -> Result<(), HostError> {
    let ring = host.services.ring_members()?;
    match conf.nodes().iter().find(|node| !ring.contains(&node.id)) {
        Some(node) => Err(HostError::unreachable(format!("{} is not online", node.name), AGAIN)),
        None => Ok(()),
    }
}

/// Steps 3 and 4, if corosync.conf names a staged key.
fn install(host: &Host) -> Result<(), HostError> {
    let before = host.corosync_conf()?;
    let Some(path) = staged(&before) else { return Ok(()) };
    everywhere(host, KeyStep::Install)?;
    let changed = change::change(host, &BTreeSet::new(), |conf| {
        if staged(conf) == Some(path) {
            conf.top("totem").unset("keyfile");
        }
        Ok(())
    });
    changed.map(drop)
}

/// Renews the key on all hosts. Call it after the certificates were renewed, since the old ones could fetch the new key.
///
/// # Errors
/// A host is offline, runs the DLM or is of an older version. The ring keeps running with one key.
pub fn renew_key(host: &Host) -> Result<KeyOutcome, HostError> {
    let _lock = host.lock()?;
    // After an interrupted run, a host that has restarted uses the staged key. It can rejoin only after a reload.
    if staged(&host.corosync_conf()?).is_some() || change::prepared_digest(host)?.is_some() {
        change::change(host, &BTreeSet::new(), |_| Ok(()))?;
    }
    let conf = host.corosync_conf()?;
    let value = |key| conf.value("totem", key);
    let is_used = value("crypto_hash").map_or(value("secauth") == Some("on"), |hash| hash != "none");
    let is_custom = value("key").is_some()
        || value("keyfile").is_some_and(|path| path != AUTHKEY && staged(&conf).is_none());
    if !is_used || is_custom {
        everywhere(host, KeyStep::Finish)?;
        return Ok(if is_used { KeyOutcome::Custom } else { KeyOutcome::Unused });
    }
    must_all_be_online(host, &conf)?;
    if host
        .services
        .corosync_version()
        .is_some_and(|version| version.starts_with("2.") || version.starts_with("3.0."))
    {
        return Err(HostError::state(
            "Corosync before 3.1 cannot change its key while it runs",
            "Upgrade it",
        ));
    }
    let Some(cib) = running::configuration(host).filter(tolerates_split) else {
        // The rest of an interrupted run changes no key in the ring.
        return install(host).map(|()| KeyOutcome::NeedsDisarming);
    };
    let key = disk::random::<KEY_BYTES>()?;
    everywhere(host, KeyStep::Stage(FileContent::new(&key, 0o400)))?;
    change::change(host, &BTreeSet::new(), |now| {
        must_all_be_online(host, now)?;
        if now.nodes() != conf.nodes() {
            return Err(HostError::conflict("the hosts of the cluster have changed meanwhile", AGAIN));
        }
        now.top("totem").set("keyfile", staged_path(&key));
        Ok(())
    })?;
    // Fencing is armed next, which needs all hosts.
    if cib.property_boolean("maintenance-mode") {
        running::until_ring_is_stable(host, &conf)?;
    }
    install(host)?;
    everywhere(host, KeyStep::Finish).map(|()| KeyOutcome::Renewed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_is_harmless_only_in_an_empty_or_a_disarmed_cluster() {
        let resource = r#"<primitive id="r" class="ocf" provider="heartbeat" type="Dummy"/>"#;
        let (maintenance, watchdogs) = (("maintenance-mode", "true"), ("stonith-watchdog-timeout", "20s"));
        let lease = [("lease-disk", "/dev/mapper/lease"), ("lease-secret", "secret")];
        for (resources, properties, expected) in [
            ("", &[][..], true),
            ("", &[watchdogs], false),
            ("", &lease, false),
            (resource, &[], false),
            (resource, &[("stonith-enabled", "false")], false),
            (resource, &[maintenance], true),
            (resource, &[maintenance, watchdogs], false),
        ] {
            let xml = format!(
                "<cib><configuration><crm_config/><resources>{resources}</resources></configuration></cib>"
            );
            let mut cib = Cib::parse(&xml).expect("a CIB");
            for (name, value) in properties {
                cib.set_property(name, value);
            }
            assert_eq!(tolerates_split(&cib), expected, "{resources} {properties:?}");
        }
    }
}
