//! Parses and validates the sections for cards, bonds, VLANs and bridges.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::NamedSection;
use crate::interfaces::{BOND_MODES, bond_mode, bottom_up, complete};
use crate::table::{Lines, Section, is_word, unknown_name_hint};
use crate::{Cidr, Interface, InterfaceKind, Interfaces, Site, SiteFindings};

const COMMON: [&str; 8] =
    ["address", "gateway", "mtu", "migration", "hosts", "ifupdown", "network", "netdev"];
/// The kernel's limit for the length of an interface name.
const NAME_LETTERS_MAXIMUM: usize = 15;

pub(super) fn read(
    site: &mut Site,
    lines: &Lines,
    sections: &[NamedSection<'_>],
    numbers: &BTreeMap<String, u64>,
    findings: &mut SiteFindings,
) {
    let names: Vec<&str> = numbers.keys().map(String::as_str).collect();
    for (host, number) in numbers {
        let mut all = Interfaces::new();
        for named in sections.iter().filter(|one| ["card", "bond", "vlan", "bridge"].contains(&one.kind)) {
            let mut section = Section { host: Some((host, &names)), ..named.open(lines, findings) };
            let only = section.words("hosts");
            for name in only.iter().filter(|name| !names.contains(&name.as_str())) {
                section.wrong("hosts", format!("[hosts] has no '{name}'"), unknown_name_hint(name, &names));
            }
            if section.table.contains_key("hosts") && !only.contains(host) {
                continue;
            }
            let one = interface(&mut section, named, *number);
            if section.flag("migration") {
                match one
                    .addresses
                    .first()
                    .map(|cidr| site.migration_addresses.insert(host.clone(), cidr.address))
                {
                    None => section.wrong(
                        "migration",
                        "migrations need a fixed address",
                        "Add a line such as address = \"10.0.5.{n}/24\"",
                    ),
                    Some(Some(_)) => {
                        section.wrong("migration", "two interfaces are for migrations", "Keep one")
                    }
                    Some(None) => {}
                }
            }
            if all.insert(named.name.clone(), one).is_some() {
                section.wrong("", format!("two interfaces are named {}", named.name), "Rename one of them");
            }
        }
        let given = all.clone();
        complete(&mut all);
        site.hosts.insert(host.clone(), all);
        judge(site, host, &given, findings);
    }
    let lacks_network =
        |host: &&String| !site.migration_addresses.contains_key(*host) && !site.san_hosts.contains(*host);
    for host in numbers.keys().filter(lacks_network).filter(|_| !site.migration_addresses.is_empty()) {
        let line =
            site.lines.iter().find(|(key, _)| key.ends_with(".migration")).map_or(0, |(_, line)| *line);
        findings.error(
            line,
            host,
            "no interface is for migrations",
            "Give each host of VMs one with migration = true",
        );
    }
    let mut owners: BTreeMap<IpAddr, (&String, &String)> = BTreeMap::new();
    for (host, name, one) in
        site.hosts.iter().flat_map(|(host, all)| all.iter().map(move |(name, one)| (host, name, one)))
    {
        // A bridge without ports is private to its host, and VMs need the same gateway on each.
        let is_private = matches!(one.kind, InterfaceKind::Bridge { .. }) && one.below.is_empty();
        for address in one.addresses.iter().map(|cidr| cidr.address).filter(|_| !is_private) {
            if let Some((other, its)) = owners.insert(address, (host, name)).filter(|_| !findings.is_full()) {
                let fix = "Give each host its own number in [hosts], and use it as in \"10.0.0.{n}/24\"";
                findings.error(
                    site.line_of(host, name, "address"),
                    host,
                    format!("{its} on {other} has {address}, too"),
                    fix,
                );
            }
        }
    }
}

/// Substitutes a host's number for `{n}`, `{n+100}` or `{n-10}`. Returns `None` for an invalid pattern.
pub(super) fn numbered(pattern: &str, number: u64) -> Option<String> {
    let Some((before, rest)) = pattern.split_once('{') else { return Some(pattern.to_owned()) };
    let (inside, after) = rest.split_once('}')?;
    let offset = inside.strip_prefix(['n', 'N'])?;
    let offset =
        if offset.is_empty() { 0 } else { offset.strip_prefix(['+', '-']).and(offset.parse().ok())? };
    Some(format!("{before}{}{after}", number.checked_add_signed(offset)?))
}

fn interface(section: &mut Section<'_>, named: &NamedSection<'_>, number: u64) -> Interface {
    let mut one = Interface::default();
    let own: &[&str] = match named.kind {
        "bond" => {
            section.needs("ports", r#"["eth0", "eth1"]"#);
            let mode = section.text("mode").unwrap_or_else(|| "active-backup".to_owned());
            if bond_mode(&mode).is_none() {
                section.wrong(
                    "mode",
                    format!("a bond has no mode '{mode}'"),
                    unknown_name_hint(&mode, &BOND_MODES),
                );
            }
            one.kind = InterfaceKind::Bond(bond_mode(&mode).unwrap_or_default().to_owned());
            &["ports", "mode"]
        }
        "bridge" => {
            one.kind = InterfaceKind::Bridge { stp: section.flag("stp") };
            &["ports", "stp"]
        }
        "vlan" => {
            vlan(section, &named.name, &mut one);
            &["on", "id"]
        }
        _ => &[],
    };
    section.only(&[own, &COMMON].concat());
    if own.contains(&"ports") {
        one.below = section.words("ports").into_iter().filter(|port| port != "none").collect();
    }
    let mut known = std::collections::BTreeSet::new();
    for pattern in section.words("address") {
        let address = numbered(&pattern, number).ok_or_else(|| format!("'{pattern}' is not a pattern"));
        match address.and_then(|text| text.parse::<Cidr>()) {
            _ if pattern.eq_ignore_ascii_case("dhcp") => one.dhcp = true,
            Ok(cidr) if cidr.is_reserved() || cidr.address.is_multicast() || cidr.address.is_loopback() => {
                section.wrong(
                    "address",
                    format!("{cidr} cannot be the address of a host"),
                    "Choose another one",
                );
            }
            Ok(cidr) => one.addresses.extend(known.insert(cidr).then_some(cidr)),
            Err(why) => section.wrong("address", why, "Write it like \"10.0.0.{n}/24\""),
        }
    }
    one.mtu = section.number("mtu", 576..=65_535).map(|mtu| mtu as u32);
    passed_on(section, &mut one, number);
    gateways(section, &mut one);
    one
}

fn passed_on(section: &mut Section<'_>, one: &mut Interface, number: u64) {
    for of in ["ifupdown", "network", "netdev"] {
        let lines = section.texts(of);
        if of != "ifupdown" && lines.first().is_some_and(|line| !line.starts_with('[')) {
            let what = format!("'{of}' is for lines of systemd-networkd's files, and begins with a heading");
            section.wrong(of, what, r#"Write it like ["[Network]", "DNS=10.0.0.1"], or remove it"#);
        }
        for line in lines.iter().filter(|line| !line.is_empty()) {
            // Other braces belong to the shell, and stay.
            let word = |word: &str| {
                numbered(word, number).filter(|_| !word.contains("${")).unwrap_or_else(|| word.to_owned())
            };
            one.pass_on(of, line.split(' ').map(word).collect::<Vec<_>>().join(" "));
        }
    }
}

fn has_line(one: &Interface, key: &str) -> bool {
    one.lines("ifupdown").iter().any(|line| line.starts_with(key))
}

fn gateways(section: &mut Section<'_>, one: &mut Interface) {
    let is_unread = one.addresses.is_empty() && !one.dhcp && !section.words("address").is_empty();
    for text in section.words("gateway") {
        let Ok(gateway) = text.parse::<IpAddr>() else {
            section.wrong("gateway", format!("'{text}' is not an IP address"), "Write it like \"10.0.0.1\"");
            continue;
        };
        // Hosting providers route single addresses, so the gateway may be outside the interface's network.
        let is_anywhere = matches!(gateway, IpAddr::V6(address) if address.is_unicast_link_local())
            || has_line(one, "pointopoint");
        let is_near = |cidr: &Cidr| {
            cidr.contains(gateway)
                || cidr.address.is_ipv4() == gateway.is_ipv4() && (is_anywhere || cidr.is_single())
        };
        if one.gateways.iter().any(|other| other.is_ipv4() == gateway.is_ipv4()) {
            section.wrong("gateway", "there are two gateways", "Give one for IPv4, and one for IPv6");
        } else if one.addresses.iter().any(|cidr| cidr.address == gateway) {
            section.wrong(
                "gateway",
                format!("the gateway {gateway} is the host's own address"),
                "Correct the gateway or the address",
            );
        } else if !is_unread && !one.addresses.iter().any(is_near) {
            section.wrong(
                "gateway",
                format!("the gateway {gateway} is not in a network of {}", section.title),
                "Correct the gateway or the address",
            );
        }
        one.gateways.insert(gateway);
    }
}

/// Parses a VLAN's `on` and `id`. A name such as `bond0.30` implies both.
fn vlan(section: &mut Section<'_>, name: &str, one: &mut Interface) {
    let by_name = name.rsplit_once('.').and_then(|(on, id)| Some((on.to_owned(), id.parse::<u64>().ok()?)));
    if by_name.is_none() {
        section.needs("on", "\"bond0\"");
        section.needs("id", "30");
    }
    let (on, id) = by_name.clone().unzip();
    let (on, id) = (section.text("on").or(on), section.number("id", 1..=4094).or(id));
    if let Some(id) = id.filter(|id| !(1..=4094).contains(id)) {
        section.wrong("", format!("a VLAN cannot have the id {id}"), "Give one from 1 to 4094");
    } else if by_name.is_some() && by_name != on.clone().zip(id) {
        section.wrong(
            "",
            format!("the name {name} contradicts 'on' or 'id'"),
            "Remove these, or choose a name without a dot",
        );
    }
    (one.kind, one.below) = (InterfaceKind::Vlan(id.unwrap_or(0) as u16), on.into_iter().collect());
}

fn judge(site: &Site, host: &str, given: &Interfaces, findings: &mut SiteFindings) {
    let all = &site.hosts[host];
    let (order, mut masters) = (BTreeSet::from_iter(bottom_up(all)), BTreeMap::new());
    for (name, one) in all {
        if findings.is_full() {
            return;
        }
        let mut wrong = |key: &str, what: String, fix: &str| {
            findings.error(site.line_of(host, name, key), host, what, fix)
        };
        if !is_word(name, "-_.") || name.len() > NAME_LETTERS_MAXIMUM || name == "lo" {
            wrong(
                "",
                format!("{name:?} cannot be the name of an interface"),
                "Use up to 15 letters, digits, - and _",
            );
        }
        if !order.contains(&name) {
            wrong(
                "ports",
                format!("{name} is built on itself, or on too many others"),
                "Stack them like this: cards, bond, VLAN, bridge",
            );
        }
        if matches!(one.kind, InterfaceKind::Bond(_))
            && given[name].below.is_empty()
            && site.lines.contains_key(&format!("bond.{name}.ports"))
        {
            wrong("ports", format!("{name} has no ports"), "Name its cards");
        }
        for port in one.ports() {
            if let Some(other) = masters.insert(port, name) {
                wrong(
                    "ports",
                    format!("{port} is a port of both {other} and {name}"),
                    "Give each its own card or VLAN",
                );
            }
            if all[port].dhcp || !all[port].addresses.is_empty() {
                wrong(
                    "ports",
                    format!("{port} is a port of {name}, and has an address"),
                    &format!("Move the address to {name}"),
                );
            }
            match (&one.kind, &all[port].kind) {
                (_, InterfaceKind::Card)
                | (InterfaceKind::Bridge { .. }, InterfaceKind::Bond(_) | InterfaceKind::Vlan(_)) => {}
                (_, kind) => wrong(
                    "ports",
                    format!("the {} {port} cannot be a port of {name}", kind.word()),
                    "Stack them like this: cards, bond, VLAN, bridge",
                ),
            }
        }
        if let Some((own, needed)) =
            given.get(name).and_then(|one| one.mtu).zip(one.mtu).filter(|(own, needed)| own < needed)
        {
            wrong(
                "mtu",
                format!("{name} has the MTU {own}, and carries one of {needed}"),
                "Remove this line",
            );
        }
    }
}
