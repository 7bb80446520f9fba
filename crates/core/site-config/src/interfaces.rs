//! Network interfaces, as the site file and the files of both network managers describe them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crate::Cidr;

/// The kernel's modes of bonds, in the order of their numbers.
pub(crate) const BOND_MODES: [&str; 7] =
    ["balance-rr", "active-backup", "balance-xor", "broadcast", "802.3ad", "balance-tlb", "balance-alb"];
/// Interval at which a bond checks the links of its ports, in milliseconds.
pub(crate) const MIIMON_MS: &str = "100";
/// Limit of the height of a stack of interfaces.
pub(crate) const LAYERS_MAXIMUM: usize = 8;
pub(crate) const MTU_DEFAULT: u32 = 1500;

/// The name of a bond's mode, which may be given by its number.
pub(crate) fn bond_mode(word: &str) -> Option<&'static str> {
    let numbered = || BOND_MODES.get(word.parse::<usize>().ok()?).copied();
    BOND_MODES.into_iter().find(|mode| mode.eq_ignore_ascii_case(word)).or_else(numbered)
}

/// The kind of an interface.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum InterfaceKind {
    /// A network card.
    #[default]
    Card,
    /// A bond in this mode.
    Bond(String),
    /// A VLAN with this id.
    Vlan(u16),
    /// A bridge.
    Bridge {
        /// Whether the spanning tree protocol is enabled.
        stp: bool,
    },
}

impl InterfaceKind {
    /// Returns the name of the kind's section in the site file. For bonds, VLANs and bridges it is also the kernel's name.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Card => "card",
            Self::Bond(_) => "bond",
            Self::Vlan(_) => "vlan",
            Self::Bridge { .. } => "bridge",
        }
    }
}

/// One interface of one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Interface {
    pub kind: InterfaceKind,
    /// The ports of a bond or bridge, or the interface that a VLAN is built on.
    pub below: BTreeSet<String>,
    /// The static addresses, the primary one first.
    pub addresses: Vec<Cidr>,
    /// Whether it gets an IPv4 address by DHCP.
    pub dhcp: bool,
    /// Default gateways.
    pub gateways: BTreeSet<IpAddr>,
    /// The MTU. `None` if the interface would have the default anyway.
    pub mtu: Option<u32>,
    /// Lines that are passed through unchanged, by their key: `ifupdown`, `network` or `netdev`.
    pub extra: BTreeMap<&'static str, Vec<String>>,
}

impl Interface {
    /// Returns the ports of a bond or bridge. A VLAN has none, since it does not use the interface below it exclusively.
    pub(crate) fn ports(&self) -> impl Iterator<Item = &String> {
        self.below.iter().filter(|_| !matches!(self.kind, InterfaceKind::Vlan(_)))
    }

    /// Describes the first difference from `wanted`, as the end of a sentence.
    pub(crate) fn difference(&self, wanted: &Self) -> &'static str {
        match () {
            () if self.kind != wanted.kind => "is of another kind or mode",
            () if self.below != wanted.below => "has other ports",
            () if (&self.addresses, self.dhcp) != (&wanted.addresses, wanted.dhcp) => "has other addresses",
            () if self.gateways != wanted.gateways => "has another gateway",
            () if self.mtu != wanted.mtu => "has another MTU",
            () => "has other lines",
        }
    }

    /// Adds an address. [`complete`] removes duplicates, since a search for each address takes quadratic time.
    pub(crate) fn add_address(&mut self, address: Cidr) {
        self.addresses.push(address);
    }

    pub(crate) fn lines(&self, of: &str) -> &[String] {
        self.extra.get(of).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn pass_on(&mut self, of: &'static str, line: String) {
        self.extra.entry(of).or_default().push(line);
    }
}

/// Interfaces by name.
pub type Interfaces = BTreeMap<String, Interface>;

/// Returns the names, each after those below it. Interfaces in a cycle, or stacked higher than [`LAYERS_MAXIMUM`], are left out.
pub(crate) fn bottom_up(all: &Interfaces) -> Vec<&String> {
    let (mut order, mut left): (Vec<&String>, BTreeSet<&String>) = (Vec::new(), all.keys().collect());
    for _ in 0..LAYERS_MAXIMUM {
        let is_ready = |name: &&String| all[*name].below.iter().all(|lower| !left.contains(lower));
        let (ready, rest): (BTreeSet<&String>, _) = left.iter().copied().partition(is_ready);
        order.extend(ready);
        left = rest;
    }
    order
}

/// An interface without a section: a VLAN if it has a name like `eno1.30`, or else a card.
fn by_name(name: &str) -> Interface {
    match name.rsplit_once('.').map(|(on, id)| (on, id.parse())) {
        Some((on, Ok(id @ 1..=4094))) => {
            Interface { kind: InterfaceKind::Vlan(id), below: [on.to_owned()].into(), ..Interface::default() }
        }
        _ => Interface::default(),
    }
}

/// Removes duplicate addresses, adds the interfaces that are only named as ports, and gives each the MTU that those above it need.
pub(crate) fn complete(all: &mut Interfaces) {
    for one in all.values_mut() {
        let mut known = BTreeSet::new();
        one.addresses.retain(|address| known.insert(*address));
    }
    for _ in 0..LAYERS_MAXIMUM {
        for lower in all.values().flat_map(|one| one.below.clone()).collect::<Vec<_>>() {
            all.entry(lower).or_insert_with_key(|name| by_name(name));
        }
    }
    for name in bottom_up(all).into_iter().rev().cloned().collect::<Vec<_>>() {
        let Interface { below, mtu, .. } = all[&name].clone();
        for lower in below {
            let lower = all.entry(lower).or_default();
            lower.mtu = lower.mtu.max(mtu.filter(|mtu| *mtu > MTU_DEFAULT));
        }
    }
    // An interface inherits the MTU below it, so the default is only left out where that is the default, too.
    for name in bottom_up(all).into_iter().cloned().collect::<Vec<_>>() {
        let inherits = all[&name].below.iter().any(|lower| is_raised(all, lower));
        all.entry(name).and_modify(|one| one.mtu = one.mtu.filter(|mtu| inherits || *mtu != MTU_DEFAULT));
    }
}

/// Whether an interface has, or inherits, an MTU above the default.
fn is_raised(all: &Interfaces, name: &String) -> bool {
    let mut open = BTreeSet::from([name]);
    for _ in 0..LAYERS_MAXIMUM {
        if open.iter().any(|name| all[*name].mtu > Some(MTU_DEFAULT)) {
            return true;
        }
        open = open
            .into_iter()
            .map(|name| &all[name])
            .filter(|one| one.mtu.is_none())
            .flat_map(|one| &one.below)
            .collect();
    }
    false
}

/// The interfaces that a network manager's files configure.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NetworkConfig {
    /// All interfaces, with the cards that are only named as ports.
    pub interfaces: Interfaces,
    /// The names by which ifupdown brings each interface up: its own, then its aliases.
    pub named: BTreeMap<String, BTreeSet<String>>,
    /// The interfaces in Hafen's own files.
    pub own: BTreeSet<String>,
    /// The interfaces that stay down at boot.
    pub not_at_boot: BTreeSet<String>,
    /// The bonds without link monitoring, which do not notice a pulled cable.
    pub blind: BTreeSet<String>,
}
