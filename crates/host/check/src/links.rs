//! Checks of the network: ports in both directions on every link, MTUs, and links that share an interface, a network or a card.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use hafen_fix::{Fix, Hint};
use hafen_membership::timing;
use hafen_peer::request::facts::HostFacts;
use hafen_system::Host;
use hafen_system::corosync_conf::{CorosyncConf, TotemTransport};
use hafen_system::corosync_links::LinkState;

use crate::{CheckInput, CheckResults, HostResponse, Topic};

pub(crate) fn judge(situation: &CheckInput, lines: &mut CheckResults) {
    let Some(conf) = &situation.conf else {
        without_cluster(situation, lines);
        return;
    };
    tcp(situation, conf, lines);
    udp(situation, conf, lines);
    mtus(situation, conf, lines);
    shared(situation, conf, lines);
    flapping(conf, lines);
    storage(situation, lines);
}

fn flapping(conf: &CorosyncConf, lines: &mut CheckResults) {
    if timing::missing_for_flapping_ms(conf) > 0 {
        let wanted_ms = timing::detection_ms_of(conf).max(timing::default_detection_ms(conf));
        lines.warning(
            Topic::SinglePoint,
            "a link that flaps can split the cluster before another link takes over",
            format!("Run `hafen quorum tune --detection {wanted_ms} --apply`"),
        );
    }
}

/// Checks how many networks are available for links, on a host that is not in a cluster yet.
fn without_cluster(situation: &CheckInput, lines: &mut CheckResults) {
    let networks: BTreeSet<String> = situation.facts.addresses.iter().map(|one| one.range()).collect();
    match networks.len() {
        0 => lines.error(
            Topic::Ports,
            "this host has no address that another host could reach",
            "Configure its network first",
        ),
        1 => lines.warning(
            Topic::SinglePoint,
            format!(
                "this host has one network ({}): a switch or cable takes the cluster with it",
                listed(&networks)
            ),
            "Give the hosts a second network on another switch: `hafen init --link NETWORK`",
        ),
        _ => lines.ok(Topic::SinglePoint, format!("networks for links: {}", listed(&networks))),
    }
    storage(situation, lines);
}

/// Returns one message for each of this host's redundant links that is down.
#[must_use]
pub fn lost_links(host: &Host, states: &[LinkState]) -> Vec<String> {
    let conf = host.corosync_conf().unwrap_or_default();
    let nodes = conf.nodes();
    let name = |id: u32| {
        nodes.iter().find(|node| node.id == id).map_or_else(|| format!("host {id}"), |node| node.name.clone())
    };
    lost_of(states, conf.disk_link().map(|disk| disk.link), &name)
}

/// Skips hosts without any working link. They are off or isolated, which is reported elsewhere.
fn lost_of(states: &[LinkState], disk_link: Option<u8>, name: &dyn Fn(u32) -> String) -> Vec<String> {
    let mut lost: BTreeMap<u8, BTreeSet<String>> = BTreeMap::new();
    for state in states.iter().filter(|state| !state.connected) {
        if states.iter().any(|other| other.to == state.to && other.connected) {
            lost.entry(state.link).or_default().insert(name(state.to));
        }
    }
    let messages = lost.iter().map(|(link, hosts)| {
        let suspect = if disk_link == Some(*link) { "the lease disk" } else { "its cable and switch" };
        format!(
            "link {link} to {} is down; the cluster uses the other links. Check {suspect}. `hafen check` shows more",
            listed(hosts)
        )
    });
    messages.collect()
}

fn listed(words: &BTreeSet<String>) -> String {
    words.iter().cloned().collect::<Vec<_>>().join(", ")
}

/// Returns the path of the disk through which a link leads.
fn disk_of(conf: &CorosyncConf, link: u8) -> Option<String> {
    conf.disk_link().filter(|disk| disk.link == link).map(|disk| disk.path)
}

fn disk_hint(path: &str) -> String {
    format!(
        "Check that {path} is intact, and that both hosts can write it. `journalctl -u hafen` shows errors"
    )
}

fn tcp(situation: &CheckInput, conf: &CorosyncConf, lines: &mut CheckResults) {
    let mut tried = 0;
    // An unreachable host is reported once, not for each path to it.
    let answering = situation.measures.iter().filter(|measure| !is_silent(situation, &measure.to));
    let failed = answering.filter(|measure| {
        tried += 1;
        measure.echoes == 0 || measure.failure.is_some()
    });
    // Report each direction separately, since a firewall sits at one end.
    for measure in failed {
        let why = measure.failure.clone().unwrap_or_else(|| "no answer".to_owned());
        // While the disk carries Corosync's packets, only a host's own packet filter can drop the others.
        let is_up = situation.facts.check.links.iter().any(|one| one.link == measure.link && one.connected);
        if let Some(path) = disk_of(conf, measure.link).filter(|_| !is_up) {
            let what = format!(
                "from {} to {} on link {}, through the lease disk {path}: {why}",
                measure.from, measure.to, measure.link
            );
            lines.error(Topic::Ports, what, disk_hint(&path));
            continue;
        }
        lines.error(
            Topic::Ports,
            format!(
                "from {} to {} on link {}, TCP port {}: {why}",
                measure.from, measure.to, measure.link, situation.peer_port
            ),
            format!(
                "Open TCP port {} of {} to {} in the firewall, and check that hafen runs there",
                situation.peer_port, measure.to, measure.from
            ),
        );
    }
    if tried > 0 {
        lines.ok_unless_reported(Topic::Ports, format!("TCP {}: {tried} ways open", situation.peer_port));
    }
}

fn udp(situation: &CheckInput, conf: &CorosyncConf, lines: &mut CheckResults) {
    let nodes = conf.nodes();
    let name = |id: u32| {
        let node = nodes.iter().find(|node| node.id == id);
        node.map_or_else(|| format!("host {id}"), |node| node.name.clone())
    };
    let states = || situation.known().into_iter().flat_map(|facts| facts.check.links.iter());
    // A host with no connected link and an unreachable daemon is off, and is reported once elsewhere.
    let is_off = |id: u32| {
        let seen = states().any(|state| state.to == id && state.connected);
        !seen && is_silent(situation, &name(id))
    };
    let mut open = 0;
    for facts in situation.known() {
        for link in &facts.check.links {
            if link.connected {
                open += 1;
                continue;
            }
            if is_off(link.to) {
                continue;
            }
            let port = conf.link_port(link.link);
            let to = name(link.to);
            let (way, hint) = match disk_of(conf, link.link) {
                Some(path) => (format!("through the lease disk {path}"), disk_hint(&path)),
                None => (
                    format!("UDP {port}"),
                    format!(
                        "Open UDP port {port} between {} and {to} in both firewalls; check the cable and switch of link {}",
                        facts.name, link.link
                    ),
                ),
            };
            let what =
                format!("Corosync on {} has no connection to {to} on link {} ({way})", facts.name, link.link);
            lines.error(Topic::Ports, what, hint);
        }
    }
    let has_links = conf.transport() == Ok(TotemTransport::Knet) && nodes.len() > 1;
    if open > 0 {
        lines.ok_unless_reported(Topic::Ports, format!("UDP, Corosync: {open} ways open"));
    } else if has_links && situation.facts.check.links.is_empty() {
        lines.error(
            Topic::Ports,
            format!("Corosync on {} does not answer", situation.own),
            "Start it with `systemctl start corosync` and check its log",
        );
    }
}

fn is_silent(situation: &CheckInput, host: &str) -> bool {
    matches!(situation.others.get(host), Some(HostResponse::Silent { .. }))
}

/// Returns the interface that a host uses for a link.
fn interface_of<'a>(conf: &CorosyncConf, facts: &'a HostFacts, link: u8) -> Option<&'a str> {
    let node = conf.node(&facts.name)?;
    let written = node.addresses.get(&link)?;
    let address: IpAddr = match written.parse() {
        Ok(address) => address,
        Err(_) => *facts.check.names.get(written)?.first()?,
    };
    let own = facts.addresses.iter().find(|own| own.address == address)?;
    Some(&own.interface)
}

fn mtus(situation: &CheckInput, conf: &CorosyncConf, lines: &mut CheckResults) {
    let mut messages = Vec::new();
    for link in conf.links() {
        let mut sizes: BTreeMap<u32, Vec<&str>> = BTreeMap::new();
        for facts in situation.known() {
            let interface = interface_of(conf, facts, link).and_then(|name| facts.check.interface(name));
            if let Some(mtu) = interface.map(|interface| interface.mtu).filter(|mtu| *mtu > 0) {
                sizes.entry(mtu).or_default().push(&facts.name);
            }
        }
        if sizes.len() > 1 {
            let each: Vec<String> =
                sizes.iter().map(|(mtu, hosts)| format!("{mtu} on {}", hosts.join(", "))).collect();
            lines.error(
                Topic::Mtu,
                format!("the MTU of link {link} differs: {}", each.join("; ")),
                Hint::new("Set the same MTU on that network's interfaces of all hosts, and one that its switches carry", Fix::CheckSite),
            );
        } else if let Some(mtu) = sizes.keys().next() {
            messages.push(format!("link {link}: {mtu}"));
        }
    }
    if !messages.is_empty() {
        lines.ok_unless_reported(Topic::Mtu, messages.join(", "));
    }
}

fn shared(situation: &CheckInput, conf: &CorosyncConf, lines: &mut CheckResults) {
    if conf.nodes().len() < 2 {
        return;
    }
    let links = conf.links();
    if links.len() < 2 {
        let bonded = situation.known().iter().all(|facts| {
            let interface = links.first().and_then(|link| interface_of(conf, facts, *link));
            interface.and_then(|name| facts.check.interface(name)).is_some_and(|one| one.ports.len() > 1)
        });
        if bonded {
            lines.ok(Topic::SinglePoint, "one link, over bonds of several interfaces");
        } else {
            lines.warning(
                Topic::SinglePoint,
                "there is one link: its switch or a cable takes the cluster with it",
                Fix::AddLink.hint(|command| {
                    format!(
                        "Give all hosts an address in a second network, on another switch, then run {command}"
                    )
                }),
            );
        }
        return;
    }
    for facts in situation.known() {
        shared_at(conf, facts, &links, lines);
    }
    lines.ok_unless_reported(Topic::SinglePoint, format!("{} links over different interfaces", links.len()));
}

fn shared_at(conf: &CorosyncConf, facts: &HostFacts, links: &[u8], lines: &mut CheckResults) {
    let at = &facts.name;
    let used: Vec<(u8, &str)> =
        links.iter().filter_map(|link| Some((*link, interface_of(conf, facts, *link)?))).collect();
    for (index, (link, interface)) in used.iter().enumerate() {
        for (other, second) in &used[index + 1..] {
            let own = facts.check.interface(interface);
            let hardware =
                |name: &str| facts.check.interface(name).map(|one| one.hardware.clone()).unwrap_or_default();
            let common = own.is_some_and(|own| !own.hardware.is_empty() && own.hardware == hardware(second));
            let range = |name: &str| {
                facts.addresses.iter().filter(|one| one.interface == name).map(|one| one.range()).next()
            };
            if interface == second {
                lines.warning(
                    Topic::SinglePoint,
                    format!("on {at}, links {link} and {other} use the same interface {interface}"),
                    Hint::new(
                        "Put the second link on another interface, and on another switch",
                        Fix::CheckSite,
                    ),
                );
            } else if range(interface).is_some() && range(interface) == range(second) {
                lines.warning(
                    Topic::SinglePoint,
                    format!("on {at}, links {link} and {other} are in the same network: the kernel uses one interface for both"),
                    Hint::new("Give the second link a network of its own", Fix::CheckSite),
                );
            } else if common {
                lines.advice(
                    Topic::SinglePoint,
                    format!("on {at}, links {link} and {other} are two ports of one network card"),
                    Hint::new("Use ports of two cards, if there are two", Fix::CheckSite),
                );
            }
        }
    }
}

fn storage(situation: &CheckInput, lines: &mut CheckResults) {
    for facts in situation.known() {
        for (target, paths) in facts.check.storage.iter().filter(|(_, paths)| **paths == 1) {
            lines.warning(
                Topic::SinglePoint,
                format!("{} reaches the storage {target} by {paths} path", facts.name),
                Hint::new(
                    "Give it a second path, over another controller and switch, with multipath",
                    Fix::CheckSite,
                ),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_lost_while_another_one_reaches_the_host() {
        let state = |link, to, connected| LinkState { link, to, connected };
        let name = |id| format!("host{id}");
        let states = [state(0, 2, true), state(0, 3, true), state(1, 2, false), state(1, 3, false)];
        let messages = lost_of(&states, None, &name);
        assert!(
            messages.len() == 1 && messages[0].starts_with("link 1 to host2, host3 is down"),
            "{messages:?}"
        );
        assert_eq!(
            lost_of(&[state(0, 2, false), state(1, 2, false)], None, &name),
            [""; 0],
            "the host is off"
        );
    }
}
