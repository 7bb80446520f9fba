//! `hafen link remove`: takes a link out of corosync.conf while the cluster runs.
//!
//! Hosts whose last working link is removed lose each other, and one is fenced. So the remaining links must be connected between
//! all hosts first. A host that is off could not fetch the change without a link that it knows, so a main link is removed only
//! while all hosts are up.

use std::collections::{BTreeMap, BTreeSet};

use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::corosync_links::LinkState;
use hafen_system::{Host, HostError, network};

use super::dlm::facts_of_all;
use super::{running_dlm, states_of_all, stop_dlm_hint};
use crate::{change, running};

/// Removes the link with this number, or the one on which this host has an address in this network. Returns its number, or `None`
/// if the number is not in use. A possibly interrupted change is completed then.
///
/// # Errors
/// If hosts would lose their connection, the DLM depends on the link, or a host does not reply.
pub fn remove(host: &Host, text: &str) -> Result<Option<u8>, HostError> {
    let _lock = host.lock()?;
    let conf = host.corosync_conf()?;
    let link = text.parse().or_else(|_| link_in_network(host, &conf, text))?;
    if !conf.links().contains(&link) {
        change::change(host, &BTreeSet::new(), |_| Ok(()))?;
        return Ok(None);
    }
    remove_locked(host, link).map(|()| Some(link))
}

fn link_in_network(host: &Host, conf: &CorosyncConf, text: &str) -> Result<u8, HostError> {
    let own = conf.node(&host.name).map(|node| node.addresses).unwrap_or_default();
    // The address may be gone from its interface already, so it is also compared as written.
    let is_meant = |address: &String| {
        let present = host.addresses.iter().find(|one| one.address.to_string() == *address);
        address == text || present.is_some_and(|one| network::matches_address(text, one))
    };
    let found: Vec<u8> = own.iter().filter(|(_, address)| is_meant(address)).map(|(link, _)| *link).collect();
    if let [link] = found[..] {
        return Ok(link);
    }
    let each: Vec<String> = own.iter().map(|(link, address)| format!("{link} ({address})")).collect();
    Err(HostError::input(
        format!("'{text}' does not name one link of this host"),
        format!("Give one of these numbers: {}", each.join(", ")),
    ))
}

/// Removes a link. The caller holds this host's lock.
///
/// # Errors
/// See [`remove`].
pub fn remove_locked(host: &Host, link: u8) -> Result<(), HostError> {
    let conf = host.corosync_conf()?;
    let is_main = conf.main_links().contains(&link);
    keeps_a_main_link(&conf, link)?;
    let dlm = running_dlm(host)?;
    if let Some(dlm) = dlm.as_ref().filter(|_| conf.links().first() == Some(&link)) {
        return Err(HostError::state(
            format!("the DLM uses the addresses of link {link}, and cannot change them while it runs"),
            stop_dlm_hint(dlm, "Remove the link"),
        ));
    }
    let off = if is_main { BTreeSet::new() } else { running::off(host) };
    stays_connected(&conf, link, &states_of_all(host, &conf, &off)?)?;
    // An older release may have added the link while the DLM ran over TCP.
    let runs_over_sctp = dlm.is_some() && facts_of_all(host)?.values().all(|facts| facts.uses_sctp);
    change::change(host, &BTreeSet::new(), |conf| {
        conf.remove_link(link);
        if runs_over_sctp && !conf.dlm_uses_sctp() {
            conf.keep_dlm_on_sctp();
        }
        Ok(())
    })
    .map(drop)
}

/// Migrations use the first link, so that must be a main link.
fn keeps_a_main_link(conf: &CorosyncConf, link: u8) -> Result<(), HostError> {
    let first = conf.links().into_iter().find(|other| *other != link);
    if first.is_some_and(|first| conf.main_links().contains(&first)) {
        return Ok(());
    }
    Err(HostError::state(
        format!("link {link} is the last one over a network of the cluster's own"),
        "Add another network first, with `hafen link add NETWORK`",
    ))
}

/// Checks that another main link connects each pair of these hosts. A fallback link may go as long as any link does.
fn stays_connected(
    conf: &CorosyncConf,
    link: u8,
    states: &BTreeMap<String, Vec<LinkState>>,
) -> Result<(), HostError> {
    let main = conf.main_links();
    let counts = |other: u8| other != link && (main.contains(&other) || !main.contains(&link));
    for (name, states_of_host) in states {
        for node in conf.nodes().iter().filter(|node| node.name != *name && states.contains_key(&node.name)) {
            if !states_of_host.iter().any(|one| one.to == node.id && one.connected && counts(one.link)) {
                return Err(HostError::state(
                    format!(
                        "without link {link}, no working cluster network would connect {name} to {}",
                        node.name
                    ),
                    "Nothing was changed. `hafen check` names the links that are down",
                ));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{conf, connected};
    use super::*;

    #[test]
    fn a_link_stays_while_hosts_depend_on_it() {
        let may_go = |link: u8, from_a: &[u8], from_b: &[u8]| {
            let states = [("a".to_owned(), connected(2, from_a)), ("b".to_owned(), connected(1, from_b))];
            stays_connected(&conf(), link, &states.into()).is_ok()
        };
        assert!(may_go(0, &[0, 1], &[0, 1]));
        assert!(may_go(0, &[1], &[1]), "a link that is down may go");
        assert!(!may_go(0, &[0, 1], &[0]), "each direction counts");
        assert!(!may_go(0, &[0, 6, 7], &[0, 6, 7]), "a fallback link does not replace a main link");
        assert!(may_go(7, &[6, 7], &[6, 7]));
        assert!(!may_go(7, &[7], &[7]));
        let alone = [("a".to_owned(), connected(2, &[]))];
        assert!(stays_connected(&conf(), 7, &alone.into()).is_ok(), "the other host is off");
    }

    #[test]
    fn the_last_main_link_stays() {
        let mut conf = conf();
        assert!(keeps_a_main_link(&conf, 0).is_ok());
        conf.remove_link(0);
        assert!(keeps_a_main_link(&conf, 1).is_err());
        assert!(keeps_a_main_link(&conf, 6).is_ok());
    }
}
