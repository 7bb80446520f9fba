//! Makes each storage network of the site a fallback link of Corosync, so that the ring stays whole when the cluster network fails.
//!
//! The links are added before the pools start the DLM, which chooses its protocol by their number. A link whose addresses are about
//! to change is removed first, because the DLM does not start on a host that lacks one of them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use hafen_membership::link::{self, fallback};
use hafen_site_config::{Cidr, Plan, PoolKind, Site};
use hafen_system::corosync_conf::{CorosyncConf, FallbackKind};
use hafen_system::network::{InterfaceAddress, resolve};
use hafen_system::{Host, HostError};

/// Timeout of the test whether another host answers in a storage network.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// A storage network in which every host has an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageNetwork {
    /// For example `10.0.2.0/24`.
    pub range: String,
    pub addresses: BTreeMap<String, String>,
}

/// The changes of Corosync's links that a site needs.
#[derive(Debug, Default)]
pub struct LinkChanges {
    /// The storage links whose addresses go away.
    pub remove: Vec<u8>,
    pub add: Vec<StorageNetwork>,
    /// For each storage network that cannot be a link, a sentence with the reason.
    pub notes: Vec<String>,
}

/// Returns the addresses of the site's iSCSI portals and NFS servers.
fn servers(site: &Site) -> BTreeSet<IpAddr> {
    let portals = site.iscsi.values().flat_map(|san| &san.portals).map(|portal| portal.0.ip());
    let names = site.pools.values().filter_map(|pool| match &pool.kind {
        PoolKind::Directory { nfs: Some((export, _)), .. } => {
            export.split_once(":/").map(|(server, _)| server)
        }
        _ => None,
    });
    portals
        .chain(names.flat_map(|name| resolve(name, 0).unwrap_or_default()).map(|found| found.ip()))
        .collect()
}

/// Returns the networks of `servers` that are no link yet. `addresses` are those of each host.
fn networks(
    conf: &CorosyncConf,
    servers: &BTreeSet<IpAddr>,
    addresses: &BTreeMap<String, Vec<Cidr>>,
) -> Vec<StorageNetwork> {
    let nodes = conf.nodes();
    let of_links = nodes.iter().flat_map(|node| node.addresses.values());
    let linked: Vec<SocketAddr> =
        of_links.flat_map(|address| resolve(address, 0).unwrap_or_default()).collect();
    let network_of = |server: &IpAddr| {
        // On a host of the site's own SAN, the portal is an address that moves.
        let near = |own: &&Cidr| own.contains(*server) && !servers.contains(&own.address);
        let each =
            nodes.iter().map(|node| Some((&node.name, *addresses.get(&node.name)?.iter().find(near)?)));
        let each: Vec<(&String, Cidr)> = each.collect::<Option<_>>()?;
        let (_, first) = *each.first()?;
        let range =
            InterfaceAddress { interface: String::new(), address: first.address, prefix: first.prefix }
                .range();
        let addresses = each.into_iter().map(|(name, own)| (name.clone(), own.address.to_string())).collect();
        linked.iter().all(|link| !first.contains(link.ip())).then_some(StorageNetwork { range, addresses })
    };
    let by_range: BTreeMap<String, StorageNetwork> =
        servers.iter().filter_map(network_of).map(|one| (one.range.clone(), one)).collect();
    by_range.into_values().collect()
}

/// Returns the storage links that lose an address, because its host changes its network.
fn stale(
    conf: &CorosyncConf,
    changing: &BTreeSet<&String>,
    addresses: &BTreeMap<String, Vec<Cidr>>,
) -> Vec<u8> {
    let loses = |link: &u8| {
        conf.nodes().iter().filter(|node| changing.contains(&node.name)).any(|node| {
            let mut after = addresses.get(&node.name).into_iter().flatten();
            !after.any(|own| node.addresses.get(link) == Some(&own.address.to_string()))
        })
    };
    let storage = conf.fallback_links().into_iter().filter(|(_, kind)| *kind == FallbackKind::Storage);
    storage.map(|(link, _)| link).filter(loses).collect()
}

/// Whether the other hosts answer there. They do not if each is cabled directly to the storage.
fn connects_hosts(host: &Host, network: &StorageNetwork) -> bool {
    let answers = |address: &String| {
        let address = address.parse().map(|ip| SocketAddr::new(ip, host.peer_port));
        address.is_ok_and(|address| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok())
    };
    let others = network.addresses.iter().filter(|(name, _)| **name != host.name);
    thread::scope(|scope| {
        let threads: Vec<_> = others.map(|(_, address)| scope.spawn(move || answers(address))).collect();
        threads.into_iter().all(|thread| thread.join().unwrap_or(false))
    })
}

/// Compares Corosync's links with the storage networks of a site. Changes nothing.
pub fn plan(host: &Host, site: &Site, plan: &Plan) -> Result<LinkChanges, HostError> {
    let mut conf = host.corosync_conf()?;
    let restarting = plan.works.iter().filter(|(.., work)| !work.restarts.is_empty());
    let changing: BTreeSet<&String> = restarting.map(|(_, name, _)| name).collect();
    let mut changes =
        LinkChanges { remove: stale(&conf, &changing, &plan.addresses), ..LinkChanges::default() };
    changes.remove.iter().for_each(|link| conf.remove_link(*link));
    if conf.nodes().len() < 2 {
        return Ok(changes);
    }
    for network in networks(&conf, &servers(site), &plan.addresses) {
        let number = fallback::next_number(host, &conf, FallbackKind::Storage)
            .and_then(|number| link::require_release(host, &conf).map(|()| number));
        let range = &network.range;
        match number {
            Err(error) => {
                changes.notes.push(format!("The storage network {range} cannot be a fallback link: {error}"))
            }
            Ok(_) if changing.is_empty() && !connects_hosts(host, &network) => {
                changes.notes.push(format!(
                    "The storage network {range} is no fallback link, because it does not connect the hosts"
                ));
            }
            Ok(number) => {
                conf.add_link(number, Some(FallbackKind::Storage), &network.addresses);
                changes.add.push(network);
            }
        }
    }
    Ok(changes)
}

/// Removes the links whose addresses are about to change.
pub(crate) fn remove_stale(
    host: &Host,
    site: &Site,
    before: &Plan,
    progress: &mut dyn FnMut(&str),
) -> Result<(), HostError> {
    for number in plan(host, site, before)?.remove {
        progress(&format!("{}: removing link {number}", host.name));
        link::remove::remove(host, &number.to_string())?;
    }
    Ok(())
}

/// Adds the missing links. The storage works without them, so a failure is only reported.
pub(crate) fn add_missing(
    host: &Host,
    site: &Site,
    now: &Plan,
    progress: &mut dyn FnMut(&str),
) -> Result<(), HostError> {
    for StorageNetwork { range, addresses } in plan(host, site, now)?.add {
        progress(&match fallback::add_storage(host, &addresses, site.has_locks()) {
            Ok(number) => {
                format!("The storage network {range} is link {number} of the cluster, as a fallback.")
            }
            Err(error) => format!("warning: the storage network {range} is no fallback link: {error}"),
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conf() -> CorosyncConf {
        let node = |name: &str, id: u8| {
            format!("node {{\nname: {name}\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n")
        };
        format!("nodelist {{\n{}{}}}\n", node("a", 1), node("b", 2)).parse().expect("a configuration")
    }

    fn addresses(a: &[&str], b: &[&str]) -> BTreeMap<String, Vec<Cidr>> {
        let parsed = |all: &[&str]| all.iter().map(|text| text.parse().expect("an address")).collect();
        [("a".to_owned(), parsed(a)), ("b".to_owned(), parsed(b))].into()
    }

    #[test]
    fn only_new_networks_that_all_hosts_share_become_links() {
        let servers = ["10.0.0.9", "10.0.2.8", "10.0.2.9", "10.0.3.9", "10.9.9.9"]
            .map(|text| text.parse().expect("an address"));
        let all = addresses(
            &["10.0.0.1/24", "10.0.2.9/24", "10.0.2.1/24", "10.0.3.1/24"],
            &["10.0.0.2/24", "10.0.2.2/24"],
        );
        let wanted = [("a", "10.0.2.1"), ("b", "10.0.2.2")]
            .map(|(name, address)| (name.to_owned(), address.to_owned()));
        let found = networks(&conf(), &servers.into(), &all);
        assert_eq!(found, [StorageNetwork { range: "10.0.2.0/24".into(), addresses: wanted.into() }]);
        let mut linked = conf();
        linked.add_link(6, Some(FallbackKind::Storage), &found[0].addresses);
        assert_eq!(networks(&linked, &servers.into(), &all), []);

        let (b, moved) = ("b".to_owned(), addresses(&["10.0.2.1/24"], &["10.0.4.2/24"]));
        assert_eq!(stale(&linked, &[&b].into(), &all), [0_u8; 0]);
        assert_eq!(stale(&linked, &[&b].into(), &moved), [6]);
        assert_eq!(
            stale(&linked, &BTreeSet::new(), &moved),
            [0_u8; 0],
            "this apply does not change its network"
        );
    }
}
