//! Parses `/etc/network/interfaces`, and moves interfaces from there into Hafen's own file.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;

use crate::facts::{Files, SiteFacts};
use crate::files::fits;
use crate::interfaces::{MIIMON_MS, NetworkConfig, bond_mode, bottom_up, complete};
use crate::{FileChange, Interface, InterfaceKind, Interfaces};

/// The main file, which includes all others.
pub const MAIN: &str = "/etc/network/interfaces";
/// Hafen's own file.
pub const OWN: &str = "/etc/network/interfaces.d/hafen";
const EXTRA: &str = "ifupdown";
const TAKEN: &str = "#hafen# ";

/// A logical line, including its continuation lines.
struct Line {
    /// The range of physical lines, counted from 0.
    at: std::ops::Range<usize>,
    words: Vec<String>,
    text: String,
    /// The interface whose stanza contains the line.
    of: Option<String>,
}

fn is_auto(word: &str) -> bool {
    word == "auto" || word.starts_with("allow-")
}

/// Strips an alias suffix: `eth0:1` is an additional address of `eth0`.
fn base(name: &str) -> &str {
    name.split(':').next().unwrap_or(name)
}

fn lines(text: &str) -> Vec<Line> {
    let (mut all, mut of, mut open) = (Vec::new(), None, None::<(usize, String)>);
    for (number, line) in text.lines().enumerate() {
        let (first, mut text) = open.take().unwrap_or((number, String::new()));
        if text.is_empty() && line.trim_start().starts_with('#') {
            continue;
        }
        text += line.trim();
        if let Some(begun) = text.strip_suffix('\\') {
            open = Some((first, begun.to_owned()));
            continue;
        }
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        match words.first().map(String::as_str) {
            None => continue,
            Some("iface") => of = words.get(1).map(|name| base(name).to_owned()),
            Some("mapping" | "source" | "source-directory" | "rename" | "no-auto-down" | "no-scripts") => {
                of = None
            }
            Some(word) if is_auto(word) => of = None,
            _ => {}
        }
        all.push(Line { at: first..number + 1, words, text, of: of.clone() });
    }
    all
}

/// The patterns of the files that one file includes.
pub fn sources(path: &str, text: &str) -> Vec<String> {
    let folder = Path::new(path).parent().unwrap_or(Path::new("/"));
    let patterns = lines(text).into_iter().flat_map(|line| {
        let all = match line.words[0].as_str() {
            "source" => line.words[1..].to_vec(),
            // A trailing slash marks the pattern as a directory, in which only names without a dot are included.
            "source-directory" => {
                line.words[1..].iter().map(|folder| format!("{}/", folder.trim_end_matches('/'))).collect()
            }
            _ => Vec::new(),
        };
        all.into_iter().map(|pattern| folder.join(pattern).display().to_string())
    });
    patterns.collect()
}

/// Whether a pattern from [`sources`] matches a file.
pub fn includes(pattern: &str, path: &str) -> bool {
    let ((folder, wanted), (own, name)) =
        (pattern.rsplit_once('/').unwrap_or_default(), path.rsplit_once('/').unwrap_or_default());
    folder == own
        && if wanted.is_empty() {
            crate::table::is_word(name, "-_")
        } else {
            !name.starts_with('.') && fits(wanted, name)
        }
}

/// The files that ifupdown reads.
fn in_use(files: &Files) -> Vec<&String> {
    let mut found: Vec<&String> = files.keys().filter(|path| *path == MAIN).collect();
    let mut next = 0;
    while let Some(path) = found.get(next).copied() {
        for pattern in sources(path, &files[path]) {
            let new: Vec<&String> =
                files.keys().filter(|path| includes(&pattern, path) && !found.contains(path)).collect();
            found.extend(new);
        }
        next += 1;
    }
    found
}

/// Parses the interfaces that the files configure.
pub fn read(files: &Files) -> NetworkConfig {
    let mut found = NetworkConfig::default();
    let (mut stanzas, mut at_boot) = (BTreeMap::<String, Vec<Line>>::new(), BTreeMap::new());
    for path in in_use(files) {
        for line in lines(&files[path]) {
            if ["auto", "allow-auto", "allow-hotplug"].contains(&line.words[0].as_str()) {
                for name in &line.words[1..] {
                    *at_boot.entry(name.clone()).or_insert(false) |= line.words[0] != "allow-hotplug";
                }
            } else if let Some(name) = line.of.clone().filter(|name| name != "lo") {
                found.own.extend((path == OWN).then(|| name.clone()));
                stanzas.entry(name).or_default().push(line);
            }
        }
    }
    let mut masters = Vec::new();
    for (name, lines) in &stanzas {
        let read = Stanzas::read(name, lines);
        if matches!(read.one.kind, InterfaceKind::Bond(_)) && !read.watches {
            found.blind.insert(name.clone());
        }
        masters.extend(read.master.map(|master| (master, name)));
        found.interfaces.insert(name.clone(), read.one);
    }
    for (master, port) in &masters {
        let Some(bond) = found.interfaces.get_mut(master) else { continue };
        bond.below.insert((*port).clone());
        // A port brings its bond up.
        if at_boot.contains_key(*port) {
            at_boot.insert(master.clone(), true);
        }
    }
    for (name, one) in &found.interfaces {
        let is_port = found.interfaces.values().any(|upper| upper.below.contains(name));
        let comes_up = match one.kind {
            InterfaceKind::Card => at_boot.contains_key(name) || is_port,
            _ => at_boot.get(name) == Some(&true),
        };
        found.not_at_boot.extend((!comes_up).then(|| name.clone()));
    }
    let names = |lines: &[Line]| {
        lines.iter().filter(|line| line.words[0] == "iface").map(|line| line.words[1].clone()).collect()
    };
    found.named = stanzas.iter().map(|(name, lines)| (name.clone(), names(lines))).collect();
    // bridge-utils creates a VLAN for a port that is named like one.
    let ports: Vec<String> = found.interfaces.values().flat_map(|one| one.below.clone()).collect();
    for port in ports {
        found.interfaces.entry(port.clone()).or_insert_with(|| Stanzas::read(&port, &[]).one);
    }
    complete(&mut found.interfaces);
    found
}

/// The stanza that gets a passed-through line if an interface has several.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum StanzaPosition {
    First,
    Inet6,
    /// For commands, which may need all addresses to be set.
    Last,
}

impl StanzaPosition {
    fn of(line: &str) -> Self {
        match line.split_whitespace().next().unwrap_or_default().replace('_', "-").as_str() {
            "up" | "post-up" => Self::Last,
            "accept-ra" | "autoconf" | "privext" | "dad-attempts" | "dad-interval" | "preferred-lifetime" => {
                Self::Inet6
            }
            _ => Self::First,
        }
    }
}

/// All stanzas of one interface.
#[derive(Default)]
struct Stanzas {
    one: Interface,
    master: Option<String>,
    watches: bool,
}

impl Stanzas {
    fn read(name: &str, lines: &[Line]) -> Self {
        let (mut found, mut unusual) = (Self::default(), Vec::new());
        if let Some((on, Ok(id))) = name.rsplit_once('.').map(|(on, id)| (on, id.parse())) {
            (found.one.kind, found.one.below) = (InterfaceKind::Vlan(id), [on.to_owned()].into());
        }
        for stanza in lines.chunk_by(|_, next| next.words[0] != "iface") {
            match stanza[0].words.iter().skip(2).map(String::as_str).collect::<Vec<_>>()[..] {
                [] | ["inet" | "inet6", "static" | "manual"] => {}
                ["inet", "dhcp"] => found.one.dhcp = true,
                _ => {
                    unusual.extend(stanza.iter().map(|line| line.text.clone()));
                    continue;
                }
            }
            let netmask =
                stanza.iter().find(|line| line.words[0] == "netmask").and_then(|line| line.words.get(1));
            for line in &stanza[1..] {
                let values: Vec<&str> = line.words[1..].iter().map(String::as_str).collect();
                if found.option(name, &line.words[0].replace('_', "-"), &values, netmask).is_none() {
                    found.one.pass_on(EXTRA, line.text.clone());
                }
            }
        }
        found.one.extra.values_mut().for_each(|lines| lines.sort_by_key(|line| StanzaPosition::of(line)));
        unusual.into_iter().for_each(|line| found.one.pass_on(EXTRA, line));
        found
    }

    /// Parses one option of a stanza. Returns `None` if the line must be passed through unchanged.
    fn option(&mut self, name: &str, key: &str, values: &[&str], netmask: Option<&String>) -> Option<()> {
        let one = &mut self.one;
        let ports = values.iter().filter(|port| **port != "none").map(|port| (*port).to_owned());
        if (key.starts_with("bond-") && key != "bond-master" && key != "bond-primary" || key == "slaves")
            && one.kind == InterfaceKind::Card
            && self.master.is_none()
        {
            one.kind = InterfaceKind::Bond("balance-rr".to_owned());
        } else if key.starts_with("bridge-") && one.kind == InterfaceKind::Card {
            one.kind = InterfaceKind::Bridge { stp: false };
        }
        match (key, values) {
            ("address", [address]) => {
                let full = if address.contains('/') {
                    (*address).to_owned()
                } else {
                    format!("{address}/{}", netmask?)
                };
                one.add_address(full.parse().ok()?);
            }
            ("gateway", [gateway]) => drop(one.gateways.insert(gateway.parse().ok()?)),
            ("mtu", [mtu]) => one.mtu = Some(mtu.parse().ok()?),
            ("bond-slaves" | "slaves" | "bridge-ports", _)
                if !values.contains(&"all") && !values.contains(&"regex") =>
            {
                one.below.extend(ports)
            }
            ("bond-master", [master]) => {
                (self.master, one.kind) = (Some((*master).to_owned()), InterfaceKind::Card)
            }
            // Old guides repeat the bond's options at its ports.
            _ if self.master.is_some() && key.starts_with("bond-") => {}
            ("bond-mode", [mode]) => one.kind = InterfaceKind::Bond(bond_mode(mode)?.to_owned()),
            ("bond-miimon" | "bond-arp-interval", [interval]) => {
                self.watches |= *interval != "0";
                (*interval == "0" || (key, *interval) == ("bond-miimon", MIIMON_MS)).then_some(())?;
            }
            ("bridge-stp", [state]) => {
                one.kind = InterfaceKind::Bridge { stp: hafen_cib::values::parse_boolean(state)? }
            }
            ("vlan-raw-device", [on]) => {
                let id = name.rsplit(|sign: char| !sign.is_ascii_digit()).next()?.parse().ok()?;
                (one.kind, one.below) = (InterfaceKind::Vlan(id), [(*on).to_owned()].into());
            }
            ("pre-up", ["ip", "link", "add", "link", on, "name", own, "type", "vlan", "id", id])
                if *own == name =>
            {
                (one.kind, one.below) = (InterfaceKind::Vlan(id.parse().ok()?), [(*on).to_owned()].into());
            }
            ("post-up", ["ip", "link", "set", "dev", own, "mtu", mtu])
                if *own == name && one.mtu == mtu.parse().ok() => {}
            ("bridge-hw", [port]) if one.below.first().is_some_and(|first| first == port) => {}
            ("post-down", ["ip", "link", "delete", own]) if *own == name => {}
            ("netmask" | "network" | "broadcast", _)
            | ("bridge-fd" | "bridge-maxwait" | "dad-attempts", ["0"]) => {}
            _ => return None,
        }
        Some(())
    }
}

/// Returns lines that work around shortcomings of ifupdown and bridge-utils.
fn additions(name: &str, one: &Interface, facts: &SiteFacts) -> Vec<String> {
    // The method `dhcp` has no option `mtu`.
    let mtu = one.mtu.filter(|_| one.dhcp).map(|mtu| format!("post-up ip link set dev {name} mtu {mtu}"));
    // By default a bridge gets a generated MAC address, which DHCP servers and filtering switches do not know, so use that of its
    // first port. An existing bridge keeps its MAC address.
    let is_named = one.lines(EXTRA).iter().any(|line| line.replace('_', "-").starts_with("bridge-hw"));
    let has_mac_of = |port: &String| match facts.links.get(name) {
        None => one.dhcp || !one.addresses.is_empty(),
        Some(bridge) => facts.links.get(port).is_some_and(|port| port.mac == bridge.mac),
    };
    let was_written =
        |line: &String| facts.files.get(OWN).is_some_and(|text| text.lines().any(|own| own.trim() == line));
    let port = one.below.first().filter(|_| matches!(one.kind, InterfaceKind::Bridge { .. }) && !is_named);
    let mac = port.and_then(|port| {
        Some(format!("bridge_hw {port}")).filter(|line| has_mac_of(port) || was_written(line))
    });
    mtu.into_iter().chain(mac).filter(|_| facts.level > 0).collect()
}

fn stanzas(name: &str, one: &Interface, facts: &SiteFacts) -> String {
    let extra = one.lines(EXTRA);
    let (passed, further) =
        extra.split_at(extra.iter().position(|line| line.starts_with("iface ")).unwrap_or(extra.len()));
    let below =
        if one.below.is_empty() { "none".to_owned() } else { Vec::from_iter(one.below.clone()).join(" ") };
    let mut options = match &one.kind {
        InterfaceKind::Bond(mode) => {
            let watches = passed
                .iter()
                .any(|line| line.contains("miimon") || line.replace('_', "-").contains("arp-interval"));
            let miimon = (!watches).then(|| format!("bond-miimon {MIIMON_MS}"));
            [format!("bond-slaves {below}"), format!("bond-mode {mode}")].into_iter().chain(miimon).collect()
        }
        InterfaceKind::Bridge { stp: true } => {
            vec![format!("bridge_ports {below}"), "bridge_stp on".to_owned()]
        }
        InterfaceKind::Bridge { .. } => vec![
            format!("bridge_ports {below}"),
            "bridge_stp off".to_owned(),
            "bridge_fd 0".to_owned(),
            "bridge_maxwait 0".to_owned(),
        ],
        InterfaceKind::Vlan(id) if name != format!("{below}.{id}") => {
            vec![
                format!("pre-up ip link add link {below} name {name} type vlan id {id}"),
                format!("post-down ip link delete {name}"),
            ]
        }
        _ => Vec::new(),
    };
    options.extend(one.mtu.map(|mtu| format!("mtu {mtu}")));
    options.extend(additions(name, one, facts));
    let mut gateways = one.gateways.clone();
    let mut methods: Vec<(&str, Vec<String>)> = Vec::from_iter(one.dhcp.then(|| ("inet dhcp", Vec::new())));
    for cidr in &one.addresses {
        let is_near = |gateway: &&IpAddr| match one.addresses.iter().find(|own| own.contains(**gateway)) {
            Some(own) => own == cidr,
            None => gateway.is_ipv6() == cidr.address.is_ipv6(),
        };
        let gateway = one.gateways.iter().find(is_near).and_then(|gateway| gateways.take(gateway));
        let mut lines = vec![format!("address {cidr}")];
        lines.extend(gateway.map(|gateway| format!("gateway {gateway}")));
        lines.extend(
            (cidr.address.is_ipv6() && passed.iter().all(|line| !line.starts_with("dad-attempts")))
                .then(|| "dad-attempts 0".to_owned()),
        );
        methods.push((if cidr.address.is_ipv4() { "inet static" } else { "inet6 static" }, lines));
    }
    if methods.is_empty() {
        methods.push(("inet manual", Vec::new()));
    }
    methods[0].1.extend(options);
    for line in passed {
        let at = match StanzaPosition::of(line) {
            StanzaPosition::First => 0,
            StanzaPosition::Inet6 => {
                methods.iter().position(|(method, _)| method.starts_with("inet6")).unwrap_or(0)
            }
            StanzaPosition::Last => methods.len() - 1,
        };
        methods[at].1.push(line.clone());
    }
    let mut text = format!("\nauto {name}\n");
    for (method, lines) in methods {
        text += &format!("iface {name} {method}\n");
        text.extend(lines.iter().map(|line| format!("    {line}\n")));
    }
    text.extend(
        further
            .iter()
            .map(|line| format!("{}{line}\n", if line.starts_with("iface ") { "" } else { "    " })),
    );
    text
}

/// Returns a file's text with these interfaces commented out.
fn without(text: &str, names: &BTreeSet<String>) -> String {
    let mut out: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    for line in lines(text) {
        let (gone, kept): (Vec<&str>, Vec<&str>) =
            line.words[1..].iter().map(String::as_str).partition(|name| names.contains(base(name)));
        let is_listed = is_auto(&line.words[0]) && !gone.is_empty();
        if is_listed || line.of.as_ref().is_some_and(|name| names.contains(name)) {
            out[line.at.clone()].iter_mut().for_each(|one| one.insert_str(0, TAKEN));
        }
        if is_listed && !kept.is_empty() {
            out[line.at.start].insert_str(0, &format!("{} {}\n", line.words[0], kept.join(" ")));
        }
    }
    out.concat()
}

/// Returns the changes that write `wanted` to Hafen's file, and comment `taken` out in all other files.
pub(crate) fn changes(facts: &SiteFacts, wanted: &Interfaces, taken: &BTreeSet<String>) -> Vec<FileChange> {
    let files = &facts.files;
    // ifenslave and bridge-utils bring their ports up.
    let needs_stanza = |name: &&String| {
        let (one, master) =
            (&wanted[*name], wanted.values().find(|upper| upper.ports().any(|port| port == *name)));
        let is_plain = one.kind == InterfaceKind::Card && one.extra.is_empty();
        !master.is_some_and(|master| {
            is_plain && (one.mtu.is_none() || matches!(master.kind, InterfaceKind::Bond(_)))
        })
    };
    let body: String = bottom_up(wanted)
        .into_iter()
        .filter(needs_stanza)
        .map(|name| stanzas(name, &wanted[name], facts))
        .collect();
    let used = in_use(files);
    let is_included =
        used.iter().flat_map(|path| sources(path, &files[*path])).any(|pattern| includes(&pattern, OWN));
    let others = used.iter().map(|path| path.as_str()).chain([MAIN]).filter(|path| *path != OWN);
    let edited = others.collect::<BTreeSet<_>>().into_iter().filter_map(|path| {
        let mut text = files.get(path).map(|text| without(text, taken)).unwrap_or_default();
        if path == MAIN && !is_included {
            text += &format!("\nsource {OWN}\n");
        }
        FileChange::of(files, path, Some(text))
    });
    FileChange::of_own(files, OWN, Some(&body)).into_iter().chain(edited).collect()
}
