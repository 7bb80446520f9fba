//! Parses the files of systemd-networkd, and replaces them with Hafen's own.

use std::collections::{BTreeMap, BTreeSet};

use crate::facts::{Files, SiteFacts};
use crate::files::fits;
use crate::interfaces::{MIIMON_MS, NetworkConfig, bond_mode, complete};
use crate::{FileChange, Interface, InterfaceKind, Interfaces};

/// The folder of systemd-networkd's files.
pub const FOLDER: &str = "/etc/systemd/network";
/// The path prefix of Hafen's files. The first file that matches an interface wins, so these sort first.
const OWN: &str = "/etc/systemd/network/00-hafen-";
/// Defaults that Hafen sets. A line in the site file overrides them.
const NO_LOCAL: &str = "LinkLocalAddressing=no";
const NOT_AWAITED: &str = "RequiredForOnline=no";
const NO_CARRIER: &str = "ConfigureWithoutCarrier=yes";
/// Without this line, networkd removes the addresses that it has not set itself whenever it restarts, as in each upgrade of
/// systemd.
const KEEP: &str = "KeepConfiguration=static";

type Sections = Vec<(String, Vec<(String, String)>)>;

/// The sections of a file and of its drop-ins.
fn sections(files: &Files, path: &str) -> Sections {
    let mut all = Sections::new();
    let texts = files.iter().filter(|(one, _)| *one == path || one.starts_with(&format!("{path}.d/")));
    for line in
        texts.flat_map(|(_, text)| text.lines()).map(str::trim).filter(|line| !line.starts_with(['#', ';']))
    {
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            all.push((name.to_owned(), Vec::new()));
        } else if let (Some((key, value)), Some((_, pairs))) = (line.split_once('='), all.last_mut()) {
            pairs.push((key.trim().to_owned(), value.trim().to_owned()));
        }
    }
    all
}

fn values<'a>(all: &'a Sections, section: &'a str, key: &'a str) -> impl Iterator<Item = &'a str> {
    let pairs = all.iter().filter(move |(name, _)| name == section).flat_map(|(_, pairs)| pairs);
    pairs.filter(move |(one, _)| one == key).flat_map(|(_, value)| value.split_whitespace())
}

fn ending_in<'a>(files: &'a Files, suffix: &'a str) -> impl Iterator<Item = (&'a String, Sections)> {
    files
        .keys()
        .filter(move |path| path.starts_with(FOLDER) && path.ends_with(suffix))
        .map(|path| (path, sections(files, path)))
}

/// Passes through the lines for which `take` returns `None`, with their section headings.
fn read_into(
    one: &mut Interface,
    of: &'static str,
    all: &Sections,
    mut take: impl FnMut(&mut Interface, &str, &str, &str, usize) -> Option<()>,
) {
    for (section, pairs) in all.iter().filter(|(section, _)| section != "Match") {
        let left: Vec<_> = pairs
            .iter()
            .filter(|(key, value)| take(one, section, key, value, pairs.len()).is_none())
            .collect();
        if !left.is_empty() {
            one.pass_on(of, format!("[{section}]"));
            left.iter().for_each(|(key, value)| one.pass_on(of, format!("{key}={value}")));
        }
    }
}

fn device(all: &Sections) -> Option<(String, Interface, bool)> {
    let (mut one, mut watches) = (Interface::default(), false);
    one.kind = match values(all, "NetDev", "Kind").last()? {
        "bond" => InterfaceKind::Bond("balance-rr".to_owned()),
        "vlan" => InterfaceKind::Vlan(values(all, "VLAN", "Id").last()?.parse().ok()?),
        "bridge" => InterfaceKind::Bridge { stp: false },
        _ => return None,
    };
    read_into(&mut one, "netdev", all, |one, section, key, value, _| {
        match (section, key) {
            ("NetDev", "Name" | "Kind") | ("VLAN", "Id") => {}
            ("NetDev", "MTUBytes") => one.mtu = Some(value.parse().ok()?),
            ("Bond", "Mode") => one.kind = InterfaceKind::Bond(bond_mode(value)?.to_owned()),
            ("Bond", "MIIMonitorSec" | "ARPIntervalSec") => {
                watches |= value != "0";
                (value == "0" || key == "MIIMonitorSec" && value == format!("{MIIMON_MS}ms")).then_some(())?;
            }
            ("Bridge", "STP") => {
                one.kind = InterfaceKind::Bridge { stp: hafen_cib::values::parse_boolean(value)? }
            }
            ("Bridge", "ForwardDelaySec") if value == "0" => {}
            _ => return None,
        }
        Some(())
    });
    Some((values(all, "NetDev", "Name").last()?.to_owned(), one, watches))
}

fn matches(all: &Sections, name: &str, facts: &SiteFacts) -> bool {
    let link = facts.links.get(name);
    let holds = |(key, value): &(String, String)| {
        let any = |list: &str| {
            list.split_whitespace().any(|word| match key.as_str() {
                "Name" => fits(word, name),
                "MACAddress" | "PermanentMACAddress" => {
                    link.is_some_and(|link| link.kind.is_empty() && link.mac.eq_ignore_ascii_case(word))
                }
                "Type" => {
                    link.is_some_and(|link| link.kind == word || link.kind.is_empty() && word == "ether")
                }
                "Kind" => link.is_some_and(|link| !link.kind.is_empty() && fits(word, &link.kind)),
                _ => false,
            })
        };
        value.strip_prefix('!').map_or_else(|| any(value), |list| !any(list))
    };
    let pairs: Vec<_> =
        all.iter().filter(|(section, _)| section == "Match").flat_map(|(_, pairs)| pairs).collect();
    // Several lines with the same key form one list.
    !pairs.is_empty() && pairs.iter().all(|(key, _)| pairs.iter().any(|pair| pair.0 == *key && holds(pair)))
}

/// Parses the interfaces that the files configure.
pub fn read(facts: &SiteFacts, files: &Files) -> NetworkConfig {
    let mut found = NetworkConfig::default();
    for (name, one, watches) in ending_in(files, ".netdev").filter_map(|(_, all)| device(&all)) {
        if !found.interfaces.contains_key(&name) {
            found
                .blind
                .extend((matches!(one.kind, InterfaceKind::Bond(_)) && !watches).then(|| name.clone()));
            found.interfaces.insert(name, one);
        }
    }
    let networks: Vec<_> = ending_in(files, ".network").collect();
    let cards = facts.links.iter().filter(|(_, link)| link.kind.is_empty()).map(|(name, _)| name.clone());
    let names: BTreeSet<String> = found.interfaces.keys().cloned().chain(cards).collect();
    let mut uppers = Vec::new();
    for name in names {
        let Some((path, all)) = networks.iter().find(|(_, all)| matches(all, &name, facts)) else {
            found.not_at_boot.extend(found.interfaces.contains_key(&name).then_some(name));
            continue;
        };
        let is_own = path.starts_with(OWN);
        let is_bare = [("Network", "Address"), ("Address", "Address"), ("Network", "DHCP")]
            .iter()
            .all(|(section, key)| values(all, section, key).next().is_none());
        found.own.extend(is_own.then(|| name.clone()));
        read_into(
            found.interfaces.entry(name.clone()).or_default(),
            "network",
            all,
            |one, section, key, value, count| {
                match (section, key) {
                    ("Network", "Bond" | "Bridge" | "VLAN") => uppers.push((value.to_owned(), name.clone())),
                    ("Network", "Address") | ("Address", "Address") if section == "Network" || count == 1 => {
                        one.add_address(value.parse().ok()?);
                    }
                    ("Network", "Gateway") | ("Route", "Gateway") if section == "Network" || count == 1 => {
                        one.gateways.insert(value.parse().ok()?);
                    }
                    ("Network", "DHCP") => {
                        one.dhcp = value == "ipv4" || hafen_cib::values::parse_boolean(value) == Some(true);
                        ["ipv4", "no"].contains(&value).then_some(())?;
                    }
                    ("Link", _) if is_bare && format!("{key}={value}") == NOT_AWAITED => {}
                    ("Link", "MTUBytes") => one.mtu = Some(value.parse().ok()?),
                    ("Network", _)
                        if [NO_LOCAL, NO_CARRIER, KEEP].contains(&format!("{key}={value}").as_str()) => {}
                    _ => return None,
                }
                Some(())
            },
        );
    }
    for (upper, lower) in uppers {
        if let Some(one) = found.interfaces.get_mut(&upper) {
            one.below.insert(lower);
        }
    }
    complete(&mut found.interfaces);
    found
}

fn netdev(name: &str, one: &Interface) -> Option<String> {
    let extra = one.lines("netdev");
    let watches =
        extra.iter().any(|line| line.starts_with("MIIMonitorSec") || line.starts_with("ARPIntervalSec"));
    let own = match &one.kind {
        InterfaceKind::Card => return None,
        InterfaceKind::Bond(mode) if watches => format!("[Bond]\nMode={mode}"),
        InterfaceKind::Bond(mode) => format!("[Bond]\nMode={mode}\nMIIMonitorSec={MIIMON_MS}ms"),
        InterfaceKind::Vlan(id) => format!("[VLAN]\nId={id}"),
        InterfaceKind::Bridge { stp: true } => "[Bridge]\nSTP=yes".to_owned(),
        InterfaceKind::Bridge { .. } => "[Bridge]\nSTP=no\nForwardDelaySec=0".to_owned(),
    };
    let mtu = one.mtu.map(|mtu| format!("MTUBytes={mtu}\n")).unwrap_or_default();
    let extra: String = extra.iter().map(|line| format!("{line}\n")).collect();
    Some(format!("[NetDev]\nName={name}\nKind={}\n{mtu}{own}\n{extra}", one.kind.word()))
}

fn network(name: &str, all: &Interfaces, level: u32) -> String {
    let one = &all[name];
    let mut lines = vec!["[Match]".to_owned(), format!("Name={name}")];
    lines.extend(one.mtu.map(|mtu| format!("[Link]\nMTUBytes={mtu}")));
    lines.push("[Network]".to_owned());
    lines.extend(all.iter().filter(|(_, upper)| upper.below.contains(name)).map(
        |(upper, its)| match its.kind {
            InterfaceKind::Bond(_) => format!("Bond={upper}"),
            InterfaceKind::Vlan(_) => format!("VLAN={upper}"),
            _ => format!("Bridge={upper}"),
        },
    ));
    lines.extend(one.dhcp.then(|| "DHCP=ipv4".to_owned()));
    lines.extend(one.addresses.iter().map(|address| format!("Address={address}")));
    lines.extend(one.gateways.iter().map(|gateway| format!("Gateway={gateway}")));
    match (one.addresses.is_empty(), one.dhcp) {
        // Set the address even without a carrier, because Corosync cannot start without it.
        (false, _) if level == 0 => lines.push(NO_CARRIER.to_owned()),
        (false, _) => lines.extend([NO_CARRIER, KEEP].map(str::to_owned)),
        (true, false) => lines.push(format!("{NO_LOCAL}\n[Link]\n{NOT_AWAITED}")),
        _ => {}
    }
    lines.extend_from_slice(one.lines("network"));
    lines.join("\n") + "\n"
}

/// Whether a change gives one of Hafen's files the line that keeps foreign addresses.
pub(crate) fn begins_to_keep_addresses(file: &FileChange) -> bool {
    file.before
        .as_ref()
        .zip(file.after.as_ref())
        .is_some_and(|(before, after)| after.contains(KEEP) && !before.contains(KEEP))
}

/// Returns the changes that write Hafen's files for `wanted`, and remove the other files that configure only interfaces in
/// `taken`.
pub(crate) fn changes(facts: &SiteFacts, wanted: &Interfaces, taken: &BTreeSet<String>) -> Vec<FileChange> {
    let files = &facts.files;
    let mut own: BTreeMap<String, Option<String>> =
        files.keys().filter(|path| path.starts_with(OWN)).map(|path| (path.clone(), None)).collect();
    for (name, one) in wanted {
        own.insert(format!("{OWN}{name}.network"), Some(network(name, wanted, facts.level)));
        own.insert(format!("{OWN}{name}.netdev"), netdev(name, one));
    }
    let others = ending_in(files, ".network").chain(ending_in(files, ".netdev")).filter(|(path, all)| {
        let names: Vec<&str> = values(all, "Match", "Name").chain(values(all, "NetDev", "Name")).collect();
        !path.starts_with(OWN) && !names.is_empty() && names.iter().all(|name| taken.contains(*name))
    });
    let removed = others.filter_map(|(path, _)| FileChange::of(files, path, None));
    own.iter()
        .filter_map(|(path, body)| FileChange::of_own(files, path, body.as_deref()))
        .chain(removed)
        .collect()
}
