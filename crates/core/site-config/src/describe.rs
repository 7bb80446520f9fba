//! Generates a site file that describes the hosts' current setup.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use hafen_cib::Cib;

use crate::facts::{Content, NetworkService, SiteFacts};
use crate::finding::listed;
use crate::interfaces::bottom_up;
use crate::table::is_word;
use crate::{Cidr, Interface, InterfaceKind, Interfaces, Secrets, Site, network};

/// The output of `hafen site init`.
#[derive(Debug, Clone, Default)]
pub struct SiteDescription {
    /// The site file.
    pub text: String,
    /// The passwords of the files that the site file names.
    pub secrets: Secrets,
}

fn quoted(text: impl ToString) -> String {
    // A JSON string is also a valid TOML string.
    serde_json::Value::from(text.to_string()).to_string()
}

fn key(name: &str) -> String {
    if is_word(name, "-_") { name.to_owned() } else { quoted(name) }
}

/// Formats values as a TOML list, or as a plain string if there is one. Returns `None` if there are none.
fn values<T: ToString>(all: impl IntoIterator<Item = T>) -> Option<String> {
    match &all.into_iter().map(quoted).collect::<Vec<_>>()[..] {
        [] => None,
        [one] => Some(one.clone()),
        all => Some(format!("[{}]", all.join(", "))),
    }
}

/// Splits an address into its leading text and its last part, if that is a decimal number.
fn last_number(address: IpAddr) -> Option<(String, i64)> {
    let text = address.to_string();
    let (before, last) = text.split_at(text.rfind(['.', ':'])? + 1);
    Some((before.to_owned(), last.parse().ok()?))
}

fn pattern(cidr: Cidr, number: i64) -> String {
    match last_number(cidr.address) {
        Some((before, last)) if last == number => format!("{before}{{n}}/{}", cidr.prefix),
        Some((before, last)) => format!("{before}{{n{:+}}}/{}", last - number, cidr.prefix),
        None => cidr.to_string(),
    }
}

/// Generates a site file. `hosts` must hold the facts of all hosts.
pub fn describe(hosts: &[SiteFacts], cib: &Cib) -> SiteDescription {
    let mut hosts: Vec<&SiteFacts> = hosts.iter().collect();
    hosts.sort_by_key(|facts| &facts.host);
    let mut numbers: Vec<i64> =
        hosts.iter().filter_map(|facts| Some(last_number(*facts.cluster.first()?)?.1)).collect();
    if BTreeSet::from_iter(&numbers).len() < hosts.len() {
        numbers = (1..).take(hosts.len()).collect();
    }
    let mut text =
        "# The networks and the storage of all hosts. `hafen site plan` shows what a change would do.\n\n\
        # The number of a host stands for {n} in addresses.\n[hosts]\n"
            .to_owned();
    text.extend(
        hosts.iter().zip(&numbers).map(|(facts, number)| format!("{} = {number}\n", key(&facts.host))),
    );
    text += &networks(&hosts, &numbers);
    let mut found = SiteDescription { text, secrets: Secrets::new() };
    storage(&hosts, cib, &mut found);
    found
}

/// Returns a host's configured interfaces, except for missing cards and the interfaces built on them.
fn interfaces(facts: &SiteFacts) -> Interfaces {
    let mut all = network::configured(facts, &facts.files).interfaces;
    for name in bottom_up(&all).into_iter().cloned().collect::<Vec<_>>() {
        let is_card = facts
            .links
            .get(&name)
            .is_some_and(|link| !["bond", "vlan", "bridge"].contains(&link.kind.as_str()));
        if all[&name].kind == InterfaceKind::Card && !is_card
            || all[&name].below.iter().any(|lower| !all.contains_key(lower))
        {
            all.remove(&name);
        }
    }
    all
}

fn networks(hosts: &[&SiteFacts], numbers: &[i64]) -> String {
    let each: Vec<Interfaces> = hosts.iter().map(|facts| interfaces(facts)).collect();
    let (mut text, mut done) = (String::new(), BTreeSet::new());
    for (name, kind) in
        each.iter().flat_map(|all| bottom_up(all).into_iter().map(|name| (name, all[name].kind.word())))
    {
        let having = (0..hosts.len())
            .filter_map(|at| Some((at, each[at].get(name).filter(|one| one.kind.word() == kind)?)));
        let having: Vec<(usize, &Interface)> = having.collect();
        let is_only_a_port = |(at, one): &(usize, &Interface)| {
            let above = each[*at].values().filter(|upper| upper.below.contains(name));
            **one == Interface { mtu: above.map(|upper| upper.mtu).max().flatten(), ..Interface::default() }
        };
        if !done.insert((name, kind)) || having.iter().all(is_only_a_port) {
            continue;
        }
        text += &format!("\n[{kind}.{}]\n", key(name));
        if having.len() < hosts.len() {
            text += &format!("hosts = [{}]\n", listed(having.iter().map(|(at, _)| quoted(&hosts[*at].host))));
        }
        let addresses = |one: &Interface, write: &dyn Fn(Cidr) -> String| {
            values(
                one.dhcp
                    .then(|| "dhcp".to_owned())
                    .into_iter()
                    .chain(one.addresses.iter().copied().map(write)),
            )
        };
        let by_pattern = |at: usize, one: &Interface| addresses(one, &|cidr| pattern(cidr, numbers[at]));
        let has_pattern = having.iter().map(|(at, one)| by_pattern(*at, one)).collect::<BTreeSet<_>>().len()
            == 1
            && having.len() == hosts.len();
        let mut line = |name: &str, value: &dyn Fn(usize, &Interface) -> Option<String>| {
            let all: Vec<_> = having.iter().map(|(at, one)| (&hosts[*at].host, value(*at, one))).collect();
            if all.iter().any(|(_, one)| *one != all[0].1) {
                text.extend(
                    all.iter().filter_map(|(host, one)| {
                        Some(format!("{name}.{} = {}\n", key(host), one.as_ref()?))
                    }),
                );
            } else if let Some(value) = &all[0].1 {
                text += &format!("{name} = {value}\n");
            }
        };
        line("ports", &|_, one| one.ports().next().map(|_| format!("[{}]", listed(one.ports().map(quoted)))));
        line("mode", &|_, one| {
            if let InterfaceKind::Bond(mode) = &one.kind { Some(quoted(mode)) } else { None }
        });
        line("on", &|_, one| values(one.below.iter().filter(|_| kind == "vlan")));
        line("id", &|_, one| {
            if let InterfaceKind::Vlan(id) = one.kind { Some(id.to_string()) } else { None }
        });
        line("stp", &|_, one| (one.kind == InterfaceKind::Bridge { stp: true }).then(|| "true".to_owned()));
        line("address", &|at, one| {
            if has_pattern { by_pattern(at, one) } else { addresses(one, &|cidr| cidr.to_string()) }
        });
        line("gateway", &|_, one| values(&one.gateways));
        line("mtu", &|_, one| one.mtu.map(|mtu| mtu.to_string()));
        for of in ["ifupdown", "network", "netdev"] {
            line(of, &|_, one| values(one.lines(of)));
        }
    }
    let mut notes: BTreeMap<String, Vec<&String>> = BTreeMap::new();
    for (facts, all) in hosts.iter().zip(&each) {
        let left = facts.links.iter().filter(|(name, link)| link.kind.is_empty() && !all.contains_key(*name));
        let left: Vec<String> = left
            .map(
                |(name, link)| {
                    if link.addresses.is_empty() { name.clone() } else { format!("{name} (in use)") }
                },
            )
            .collect();
        let gone = Vec::from_iter(
            network::configured(facts, &facts.files)
                .interfaces
                .into_keys()
                .filter(|name| !all.contains_key(name)),
        );
        if !gone.is_empty() {
            notes
                .entry(format!("Left out, because a card is missing: {}", listed(gone)))
                .or_default()
                .push(&facts.host);
        }
        let note = match facts.manager {
            NetworkService::Other => {
                "Neither ifupdown nor systemd-networkd's own files manage the network".to_owned()
            }
            _ if left.is_empty() => continue,
            _ => format!("Cards without a configuration: {}", listed(left)),
        };
        notes.entry(note).or_default().push(&facts.host);
    }
    text + &notes
        .iter()
        .map(|(note, hosts)| format!("\n# {note} on {}.\n", listed(hosts)))
        .collect::<String>()
}

/// Appends the storage sections. Storage that any host has is described for all hosts.
fn storage(hosts: &[&SiteFacts], cib: &Cib, found: &mut SiteDescription) {
    let mut sans: BTreeMap<&String, (BTreeSet<_>, Option<_>)> = BTreeMap::new();
    for facts in hosts {
        for (target, portal, _) in &facts.sessions {
            let (portals, chap) = sans.entry(target).or_default();
            portals.insert(*portal);
            *chap = chap.or(facts
                .nodes
                .iter()
                .find(|node| node.target == *target && node.portal == *portal)
                .and_then(|node| node.chap.as_ref()));
        }
    }
    let text = &mut found.text;
    for (number, (target, (portals, chap))) in (1..).zip(&sans) {
        let name = if sans.len() == 1 { "san".to_owned() } else { format!("san{number}") };
        *text += &format!(
            "\n[iscsi.{name}]\nportals = [{}]\ntarget = {}\n",
            listed(portals.iter().map(|one| quoted(one.short()))),
            quoted(target)
        );
        if let Some((user, password)) = chap {
            let path = format!("/etc/hafen/chap-{name}");
            *text += &format!("user = {}\npassword_file = {}\n", quoted(user), quoted(&path));
            found.secrets.insert(path, password.clone());
        }
    }
    // The hosts do not report these options, so they come from the stored site file.
    let stored = Site::stored(cib).ok().flatten().unwrap_or_default();
    for (name, options) in &stored.devices {
        *text += &format!("\n[multipath.{}]\n", key(name));
        text.extend(options.iter().map(|(option, value)| format!("{option} = {}\n", quoted(value))));
    }
    let (mut pools, mut done) = (String::new(), BTreeSet::new());
    for (wwid, disk) in hosts.iter().flat_map(|facts| &facts.disks) {
        let same: Vec<_> = hosts.iter().filter_map(|facts| facts.disks.get(wwid)).collect();
        // A disk that only one host has is local, even if it has several paths.
        if (same.len() < 2 || same.iter().all(|one| one.paths.len() < 2)) && disk.target.is_none()
            || !done.insert(wwid)
        {
            continue;
        }
        let name = same.iter().find_map(|one| one.map.as_ref()).unwrap_or(wwid);
        let paths = same.iter().map(|one| one.paths.len()).max().unwrap_or(1);
        *text += &format!(
            "\n# {}\n[lun.{}]\nwwid = {}\npaths = {paths}\n",
            hafen_vm_config::format_mib(disk.mib),
            key(name),
            quoted(wwid)
        );
        if let Some(Content::Group(group, true)) = &disk.content
            && !cib.primitives().any(|one| one.instance_attribute("vgname") == Some(group))
            && is_word(group, "-_")
            && done.insert(group)
        {
            let known = stored
                .pools
                .iter()
                .find(|(_, pool)| pool.group() == Some(group))
                .map_or(group, |(name, _)| name);
            pools += &format!(
                "\n[pool.{known}]\ntype = \"lvm\"\nlun = {}\nvolume_group = {}\n",
                quoted(name),
                quoted(group)
            );
        }
    }
    for (path, (kind, source, _)) in hosts.first().into_iter().flat_map(|facts| &facts.mounts) {
        let name = path.rsplit('/').next().unwrap_or_default().to_owned();
        let is_everywhere =
            hosts.iter().all(|facts| facts.mounts.get(path).is_some_and(|(_, own, _)| own == source));
        let is_usable = is_word(path, "/-_.")
            && is_word(&name, "-_")
            && name.starts_with(char::is_alphabetic)
            && !["/home", "/root", "/usr"].contains(&path.as_str());
        if ["nfs", "nfs4", "ocfs2", "gfs2"].contains(&kind.as_str())
            && is_everywhere
            && is_usable
            && !pools.contains(&format!("[pool.{name}]"))
        {
            pools += &format!("\n# {source}\n[pool.{name}]\ntype = \"directory\"\npath = {}\n", quoted(path));
            if let Some(own) = cib.resource(&format!("pool-{name}")) {
                let lines = [("nfs", "device"), ("options", "options")]
                    .map(|(key, name)| Some(format!("{key} = {}\n", quoted(own.instance_attribute(name)?))));
                pools.extend(lines.into_iter().flatten());
            }
        }
    }
    *text += &pools;
}
