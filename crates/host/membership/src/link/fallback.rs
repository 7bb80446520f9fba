//! Adds fallback links, and finds out whether this host depends on one.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use hafen_client::Waiting;
use hafen_operations::fallback_links::FallbackUse;
use hafen_system::corosync_conf::{CorosyncConf, FallbackKind};
use hafen_system::corosync_links::{self, LinkState};
use hafen_system::{Host, HostError};

use super::{refuse_dlm_over_tcp, remove, require_knet, require_release, running_dlm, sctp};
use crate::{change, timing};

/// Limit of all links, for adding a fallback link. `dlm_controld` has room for no more addresses of a host.
pub const LINKS_WITH_FALLBACK_MAXIMUM: usize = 4;
/// Timeout for a new link to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Corosync's default UDP port for link 0.
const FIRST_PORT: u16 = 5405;

/// Checks that this configuration can take another fallback link, and returns its number. Does not ask the other hosts.
///
/// # Errors
/// The transport or its mode has no fallback, there are too many links, or the DLM runs over TCP.
pub fn next_number(host: &Host, conf: &CorosyncConf, kind: FallbackKind) -> Result<u8, HostError> {
    require_knet(conf)?;
    if let Some(mode) = conf.value("totem", "link_mode").filter(|mode| *mode != "passive") {
        return Err(HostError::state(
            format!("with link_mode {mode}, Corosync would use a fallback link all the time"),
            "Remove link_mode from corosync.conf",
        ));
    }
    let link = conf.free_link(Some(kind)).filter(|_| conf.links().len() < LINKS_WITH_FALLBACK_MAXIMUM);
    let link = link.ok_or_else(|| {
        HostError::state(
            format!(
                "the cluster has {} links already, and the DLM could not use another",
                conf.links().len()
            ),
            "`hafen link remove` makes room",
        )
    })?;
    // `hafen site apply` adds these links unasked, so a daemon that does not answer must not count as "no DLM".
    running_dlm(host)?;
    refuse_dlm_over_tcp(host, conf)?;
    Ok(link)
}

/// Adds a fallback link with each host's address, and returns its number. `edit` makes further changes in the same step. The
/// caller holds this host's lock. With `expects_dlm`, the link must suit a DLM that the cluster does not have yet.
///
/// # Errors
/// A host does not answer or has an older release, or the link does not connect. It is then removed again.
pub(super) fn add(
    host: &Host,
    kind: FallbackKind,
    addresses: &BTreeMap<String, String>,
    expects_dlm: bool,
    edit: impl FnOnce(&mut CorosyncConf),
) -> Result<u8, HostError> {
    let conf = host.corosync_conf()?;
    let link = next_number(host, &conf, kind)?;
    require_release(host, &conf)?;
    if expects_dlm || sctp::has_dlm(host) {
        sctp::require_for_link(host, &conf, link, Some(kind), addresses)?;
    }
    change::change(host, &BTreeSet::new(), |conf| {
        conf.add_link(link, Some(kind), addresses);
        edit(conf);
        timing::allow_for_flapping(conf);
        Ok(())
    })?;
    if connects(host, link, conf.nodes().len() - 1) {
        return Ok(link);
    }
    remove::remove_locked(host, link)?;
    let port = FIRST_PORT + u16::from(link);
    let hint = match kind {
        FallbackKind::Storage => format!("Open UDP port {port} between the hosts in that network"),
        FallbackKind::Disk => format!(
            "Check that both hosts can write the disk, and that their firewalls accept everything on the interface {}. \
             `journalctl -u hafen` shows errors",
            super::disk::INTERFACE
        ),
    };
    Err(HostError::unreachable(
        format!("the link over {} did not connect, and was removed again", kind.text()),
        hint,
    ))
}

/// Adds a storage network as a fallback link, and returns its number. With `expects_dlm`, the cluster is about to get a DLM.
///
/// # Errors
/// See [`next_number`]. Also if a host does not answer, the link does not connect, or the DLM could not use SCTP.
pub fn add_storage(
    host: &Host,
    addresses: &BTreeMap<String, String>,
    expects_dlm: bool,
) -> Result<u8, HostError> {
    let _lock = host.lock()?;
    add(host, FallbackKind::Storage, addresses, expects_dlm, |_| {})
}

/// Waits until a link connects this host to all others.
fn connects(host: &Host, link: u8, others: usize) -> bool {
    let (_waiting, end) = (Waiting::new(format!("link {link} to connect")), Instant::now() + CONNECT_TIMEOUT);
    loop {
        let is_last = Instant::now() >= end;
        if corosync_links::links(host).iter().filter(|one| one.link == link && one.connected).count()
            >= others
        {
            return true;
        }
        if is_last {
            return false;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Returns the hosts that the host `own` reaches only by a fallback link. `states` are its links.
pub fn in_use(conf: &CorosyncConf, own: &str, states: &[LinkState]) -> Option<FallbackUse> {
    let fallback = conf.fallback_links();
    FallbackUse::merged(conf.nodes().into_iter().filter_map(|node| {
        let connected = states.iter().filter(|state| state.to == node.id && state.connected);
        // A main link has no kind, which sorts first.
        let kind = connected.map(|state| fallback.get(&state.link).copied()).min()??;
        Some(FallbackUse { kind, hosts: vec![own.to_owned(), node.name] })
    }))
}

#[cfg(test)]
mod tests {
    use super::super::tests::{conf, connected};
    use super::*;

    #[test]
    fn a_fallback_link_is_in_use_only_while_no_main_link_reaches_a_host() {
        let found =
            |links: &[u8]| in_use(&conf(), "a", &connected(2, links)).map(|one| (one.kind, one.hosts));
        let both = vec!["a".to_owned(), "b".to_owned()];
        assert_eq!(found(&[0, 1, 6, 7]), None);
        assert_eq!(found(&[1, 7]), None);
        assert_eq!(found(&[6, 7]), Some((FallbackKind::Storage, both.clone())));
        assert_eq!(found(&[7]), Some((FallbackKind::Disk, both)));
        assert_eq!(found(&[]), None, "the host is off");
    }
}
