//! Adds and removes Corosync's links while the cluster runs.

pub mod disk;
pub mod dlm;
pub mod fallback;
pub mod list;
pub mod remove;
pub mod sctp;
pub mod udp;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hafen_peer::calls::{GetLinkStates, GetRunningConfig};
use hafen_peer::{Call, PeerAccess, ask_all};
use hafen_system::corosync_conf::{CorosyncConf, FallbackKind, LINKS_MAXIMUM, NodeEntry, TotemTransport};
use hafen_system::corosync_links::{self, LinkState};
use hafen_system::{Code, Host, HostError, network};

use crate::{change, running};

/// Timeout of a query to another host.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A link that was added.
#[derive(Debug)]
pub struct AddedLink {
    /// The link number.
    pub link: u8,
    /// Each host's address on the link.
    pub addresses: BTreeMap<String, String>,
}

/// Returns the existing link on which this host has the address `own`, if any.
///
/// # Errors
/// If another host has that address, or the link's addresses are incomplete or differ from `chosen`.
fn there(
    host: &Host,
    conf: &CorosyncConf,
    own: &str,
    chosen: &BTreeMap<String, String>,
) -> Result<Option<AddedLink>, HostError> {
    let nodes = conf.nodes();
    let mut all =
        nodes.iter().flat_map(|node| node.addresses.iter().map(move |(link, at)| (node, *link, at)));
    let Some((node, link, _)) = all.find(|(_, _, address)| *address == own) else { return Ok(None) };
    let addresses: BTreeMap<String, String> = nodes
        .iter()
        .filter_map(|node| Some((node.name.clone(), node.addresses.get(&link)?.clone())))
        .collect();
    let differs = chosen.iter().any(|(name, address)| addresses.get(name) != Some(address));
    if node.name != host.name || differs || addresses.len() != nodes.len() {
        return Err(HostError::input(
            format!("{own} is an address of {} on link {link} already", node.name),
            "See 'hafen check'",
        ));
    }
    Ok(Some(AddedLink { link, addresses }))
}

/// Makes a call on these hosts. `local` handles it on this one. Fails unless all answer.
pub(crate) fn ask_each<C: Call<Reply: Send> + Sync>(
    host: &Host,
    nodes: &[NodeEntry],
    call: C,
    local: fn(&Host, C) -> Result<C::Reply, HostError>,
) -> Result<BTreeMap<String, C::Reply>, HostError> {
    let others: Vec<NodeEntry> = nodes.iter().filter(|node| node.name != host.name).cloned().collect();
    let mut answers = ask_all(host, &host.credentials()?, &others, &call, C::TIMEOUT);
    answers.insert(host.name.clone(), local(host, call));
    let checked = answers.into_iter().map(|(name, answer)| match answer {
        Ok(reply) => Ok((name, reply)),
        Err(error) if error.code() == Code::UnknownRequest => Err(HostError::state(
            format!("{name} has a release of Hafen that cannot do this"),
            "Upgrade it first",
        )),
        Err(error) => Err(error),
    });
    checked.collect()
}

/// Returns the state of this host's links.
pub fn states(host: &Host, _: GetLinkStates) -> Result<Vec<LinkState>, HostError> {
    Ok(corosync_links::links(host))
}

/// Returns the links of all hosts except those in `without`.
fn states_of_all(
    host: &Host,
    conf: &CorosyncConf,
    without: &BTreeSet<String>,
) -> Result<BTreeMap<String, Vec<LinkState>>, HostError> {
    let mut nodes = conf.nodes();
    nodes.retain(|node| !without.contains(&node.name));
    ask_each(host, &nodes, GetLinkStates {}, states)
}

/// Fails unless all hosts answer, with a release that knows fallback links.
pub fn require_release(host: &Host, conf: &CorosyncConf) -> Result<(), HostError> {
    states_of_all(host, conf, &BTreeSet::new()).map(drop)
}

fn require_knet(conf: &CorosyncConf) -> Result<(), HostError> {
    if conf.transport() == Ok(TotemTransport::Knet) {
        return Ok(());
    }
    Err(HostError::state(
        "the transport of this cluster has one link",
        "Only knet has more: it is chosen when a cluster begins",
    ))
}

fn is_dlm(agent: &str) -> bool {
    ["ocf:hafen:dlm", "ocf:pacemaker:controld"].contains(&agent)
}

/// Returns the ID of the DLM's resource, if it runs on any host.
fn running_dlm(host: &Host) -> Result<Option<String>, HostError> {
    let status = running::status(host).ok_or_else(|| {
        HostError::unreachable("this host's daemon does not answer", "Start it with `systemctl start hafen`")
    })?;
    Ok(status.resources.into_iter().find(|one| is_dlm(&one.agent) && !one.hosts.is_empty()).map(|one| one.id))
}

fn stop_dlm_hint(dlm: &str, step: &str) -> String {
    format!(
        "Stop {dlm} with `hafen crm resource stop`, which stops the VMs that need it. {step}, and start it again"
    )
}

/// Fails while the DLM runs over TCP. With a second link it needs SCTP, so the next host to start it could not talk to the others.
fn refuse_dlm_over_tcp(host: &Host, conf: &CorosyncConf) -> Result<(), HostError> {
    if conf.dlm_uses_sctp() {
        return Ok(());
    }
    let dlm = match running_dlm(host) {
        // Links can be added while Hafen is stopped.
        Err(_) if hafen_system::surroundings::processes_named(&host.paths, "dlm_controld").is_empty() => None,
        found => found?,
    };
    match dlm {
        Some(dlm) => Err(HostError::state(
            "the DLM runs over TCP, which takes only one link",
            stop_dlm_hint(&dlm, "Add the link"),
        )),
        None => Ok(()),
    }
}

/// Returns the number of a new main link.
fn next_number(host: &Host, conf: &CorosyncConf) -> Result<u8, HostError> {
    let link = conf.free_link(None).ok_or_else(|| {
        HostError::state(format!("the cluster has {LINKS_MAXIMUM} links already"), "That is the limit")
    })?;
    refuse_dlm_over_tcp(host, conf)?;
    if conf.links().first().is_some_and(|first| link < *first)
        && let Some(dlm) = running_dlm(host)?
    {
        let what =
            format!("link {link} would become the first, and the DLM cannot change that while it runs");
        return Err(HostError::state(what, stop_dlm_hint(&dlm, "Add the link")));
    }
    Ok(link)
}

/// Adds a link on all hosts while the cluster runs: a main link, or one of this kind. `chosen` gives the addresses that the
/// network does not determine. If the link exists, a possibly interrupted change is completed.
///
/// # Errors
/// If a host has no address in that network or does not reply, the transport supports only one link, or the DLM could not use SCTP.
pub fn add(
    host: &Host,
    text: &str,
    chosen: &BTreeMap<String, String>,
    kind: Option<FallbackKind>,
) -> Result<AddedLink, HostError> {
    let _lock = host.lock()?;
    let conf = host.corosync_conf()?;
    require_knet(&conf)?;
    let own = network::choose(text, &host.addresses)?;
    if let Some(there) = there(host, &conf, &own.address.to_string(), chosen)? {
        if conf.fallback_links().get(&there.link) != kind.as_ref() {
            let link = there.link;
            return Err(HostError::input(
                format!("that network is link {link} already, with another priority"),
                format!("Remove it first, with `hafen link remove {link}`"),
            ));
        }
        change::change(host, &BTreeSet::new(), |_| Ok(()))?;
        return Ok(there);
    }
    let link =
        kind.map_or_else(|| next_number(host, &conf), |kind| fallback::next_number(host, &conf, kind))?;
    let mut addresses = BTreeMap::from([(host.name.clone(), own.address.to_string())]);
    let unknown = |name: &str, why: String| {
        HostError::unreachable(
            format!("the address of {name} on the new link is not known: {why}"),
            format!("Say it with --address {name}=ADDRESS; nothing was changed"),
        )
    };
    let others = host.others(&conf);
    let asked = ask_all(host, &host.credentials()?, &others, &GetRunningConfig {}, TIMEOUT);
    for (name, answer) in asked {
        let address = match (chosen.get(&name), answer) {
            (Some(address), _) => address.clone(),
            (None, Ok(running)) => {
                let range = own.range();
                let found = network::choose(&range, &running.addresses);
                found
                    .map_err(|_| unknown(&name, format!("it has none in {range}, or several")))?
                    .address
                    .to_string()
            }
            (None, Err(error)) => return Err(unknown(&name, error.to_string())),
        };
        addresses.insert(name, address);
    }
    if let Some(kind) = kind {
        return fallback::add(host, kind, &addresses, false, |_| {})
            .map(|link| AddedLink { link, addresses });
    }
    if sctp::has_dlm(host) {
        sctp::require_for_link(host, &conf, link, None, &addresses)?;
    }
    change::change(host, &BTreeSet::new(), |conf| {
        conf.add_link(link, None, &addresses);
        crate::timing::allow_for_flapping(conf);
        Ok(())
    })?;
    Ok(AddedLink { link, addresses })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hosts a and b, with the main links 0 and 1, the storage link 6, and the link 7 through the disk.
    pub(super) fn conf() -> CorosyncConf {
        let text = "nodelist {\nnode {\nname: a\nnodeid: 1\n}\nnode {\nname: b\nnodeid: 2\n}\n}\n";
        let mut conf: CorosyncConf = text.parse().expect("a configuration");
        for (link, kind) in
            [(0, None), (1, None), (6, Some(FallbackKind::Storage)), (7, Some(FallbackKind::Disk))]
        {
            let addresses =
                [("a", 1), ("b", 2)].map(|(name, id)| (name.to_owned(), format!("10.0.{link}.{id}")));
            conf.add_link(link, kind, &addresses.into());
        }
        conf
    }

    /// The links of [`conf`] to the host `to`, of which those in `up` are connected.
    pub(super) fn connected(to: u32, up: &[u8]) -> Vec<LinkState> {
        [0, 1, 6, 7].map(|link| LinkState { link, to, connected: up.contains(&link) }).into()
    }

    #[test]
    fn no_second_link_is_added_while_the_dlm_runs_without_the_daemon() {
        let root = tempfile::tempdir().expect("a folder");
        let host = Host::this(hafen_system::Paths::new(root.path())).expect("a host without a daemon");
        let mut conf = conf();
        assert!(next_number(&host, &conf).is_ok());
        for link in [1, 6, 7] {
            conf.remove_link(link);
        }
        assert!(next_number(&host, &conf).is_ok());
        std::fs::create_dir_all(host.paths.at("/proc/9")).expect("created");
        std::fs::write(host.paths.at("/proc/9/comm"), "dlm_controld\n").expect("written");
        std::os::unix::fs::symlink("/usr/sbin/dlm_controld", host.paths.at("/proc/9/exe")).expect("linked");
        assert!(next_number(&host, &conf).is_err());
    }
}
