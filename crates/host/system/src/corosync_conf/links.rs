//! The links in corosync.conf: their kinds, numbers and priorities.
//!
//! Corosync does not know a link's kind, so it is kept in a section `hafen`, which Corosync ignores. Fallback links get the highest
//! numbers, because migrations and connections to the peer port use a host's first address.

use std::collections::BTreeMap;

pub use hafen_operations::fallback_links::FallbackKind;

use super::{CorosyncConf, Item, LINKS_MAXIMUM, Section};

/// Corosync's default port for its first link.
const FIRST_PORT: u16 = 5405;
const SECTION: &str = "hafen";
const DISK_PATH: &str = "disk_path";
const DISK_ID: &str = "disk_id";
const DLM_PROTOCOL: &str = "dlm_protocol";
const PRIORITY: &str = "knet_link_priority";
/// knet prefers the highest priority. Corosync's default is 1, and it treats 0 as unset.
const DISK_PRIORITY: u8 = 1;
const STORAGE_PRIORITY: u8 = 2;
const MAIN_PRIORITY_MINIMUM: u8 = 3;

/// The link through the lease disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskLink {
    pub link: u8,
    /// The disk's path on both hosts.
    pub path: String,
    /// The ID in the disk's header.
    pub disk_id: String,
}

fn kind_key(link: u8) -> String {
    format!("link{link}")
}

fn is_interface_of(section: &Section, link: u8) -> bool {
    section.name == "interface" && section.get("linknumber").unwrap_or("0") == link.to_string()
}

impl CorosyncConf {
    /// Returns the links over storage networks and through the lease disk.
    pub fn fallback_links(&self) -> BTreeMap<u8, FallbackKind> {
        let with_kind = |link: u8| match self.value(SECTION, &kind_key(link))? {
            "storage" => Some((link, FallbackKind::Storage)),
            "disk" => Some((link, FallbackKind::Disk)),
            _ => None,
        };
        self.links().into_iter().filter_map(with_kind).collect()
    }

    /// Returns the links over the cluster's own networks.
    pub fn main_links(&self) -> Vec<u8> {
        let fallback = self.fallback_links();
        self.links().into_iter().filter(|link| !fallback.contains_key(link)).collect()
    }

    pub fn disk_link(&self) -> Option<DiskLink> {
        let (link, _) = self.fallback_links().into_iter().find(|(_, kind)| *kind == FallbackKind::Disk)?;
        let (path, disk_id) = (self.value(SECTION, DISK_PATH)?, self.value(SECTION, DISK_ID)?);
        Some(DiskLink { link, path: path.to_owned(), disk_id: disk_id.to_owned() })
    }

    /// Returns the number for a new link of this kind, or with `None` for a main link.
    pub fn free_link(&self, kind: Option<FallbackKind>) -> Option<u8> {
        let (used, main) = (self.links(), self.main_links());
        let mut free = (0..LINKS_MAXIMUM).filter(|link| !used.contains(link));
        let is_after = |link: &u8, other: Option<&u8>| other.is_none_or(|other| link > other);
        match kind {
            None => free.clone().find(|link| is_after(link, main.last())).or_else(|| free.next()),
            Some(FallbackKind::Disk) => free.rfind(|link| is_after(link, main.first())),
            // The last number stays free for the disk.
            Some(FallbackKind::Storage) => {
                free.rfind(|link| is_after(link, main.first()) && *link < LINKS_MAXIMUM - 1)
            }
        }
    }

    /// Adds a link with each host's address. It gets the ping timers of the first link.
    pub fn add_link(&mut self, link: u8, kind: Option<FallbackKind>, addresses: &BTreeMap<String, String>) {
        let first = self.links().first().copied().unwrap_or(0);
        if kind.is_none() && !self.fallback_links().is_empty() {
            self.set_link_option(link, PRIORITY, &MAIN_PRIORITY_MINIMUM.to_string());
        }
        for (name, address) in addresses {
            self.set_address(name, link, address);
        }
        for key in ["knet_ping_interval", "knet_ping_timeout", "knet_pong_count"] {
            if let Some(value) = self.link_option(first, key).map(str::to_owned) {
                self.set_link_option(link, key, &value);
            }
        }
        match kind {
            Some(FallbackKind::Storage) => self.top(SECTION).set(&kind_key(link), "storage"),
            Some(FallbackKind::Disk) => self.top(SECTION).set(&kind_key(link), "disk"),
            None => self.unset_own(&kind_key(link)),
        }
        self.rank_links();
    }

    /// Names the disk of the link through the lease disk.
    pub fn set_link_disk(&mut self, path: &str, disk_id: &str) {
        self.top(SECTION).set(DISK_PATH, path);
        self.top(SECTION).set(DISK_ID, disk_id);
    }

    /// Removes a link's addresses and options.
    pub fn remove_link(&mut self, link: u8) {
        if self.fallback_links().get(&link) == Some(&FallbackKind::Disk) {
            self.unset_own(DISK_PATH);
            self.unset_own(DISK_ID);
        }
        self.unset_own(&kind_key(link));
        for list in self.root.sections_mut("nodelist") {
            list.sections_mut("node").for_each(|node| node.unset(&format!("ring{link}_addr")));
        }
        for totem in self.root.sections_mut("totem") {
            totem.items.retain(|item| !matches!(item, Item::Section(one) if is_interface_of(one, link)));
        }
    }

    /// Whether the DLM must use SCTP. Over TCP, it refuses hosts with several addresses.
    pub fn dlm_uses_sctp(&self) -> bool {
        self.links().len() > 1 || self.value(SECTION, DLM_PROTOCOL) == Some("sctp")
    }

    /// Keeps the DLM on SCTP with a single link. A host that started it with TCP could not talk to those that run it already.
    pub fn keep_dlm_on_sctp(&mut self) {
        self.top(SECTION).set(DLM_PROTOCOL, "sctp");
    }

    /// Returns an option from a link's `interface` section.
    pub fn link_option(&self, link: u8, key: &str) -> Option<&str> {
        let mut interfaces = self.root.sections("totem").flat_map(|totem| totem.sections("interface"));
        interfaces.find(|one| is_interface_of(one, link))?.get(key)
    }

    /// Returns the UDP port of a link.
    pub fn link_port(&self, link: u8) -> u16 {
        let named = self.link_option(link, "mcastport").and_then(|text| text.parse().ok());
        named.unwrap_or(FIRST_PORT + u16::from(link))
    }

    /// Sets an option in a link's `interface` section, which is added if it is missing.
    pub fn set_link_option(&mut self, link: u8, key: &str, value: &str) {
        let totem = self.top("totem");
        if !totem.sections("interface").any(|one| is_interface_of(one, link)) {
            let mut interface = Section::new("interface");
            interface.set("linknumber", link.to_string());
            totem.items.push(Item::Section(interface));
        }
        let own = totem.sections_mut("interface").filter(|one| is_interface_of(one, link));
        own.for_each(|one| one.set(key, value));
    }

    /// Gives the fallback links the lowest priorities, and keeps the order among the main links.
    fn rank_links(&mut self) {
        let fallback = self.fallback_links();
        if fallback.is_empty() {
            return;
        }
        let priority = |link| self.link_option(link, PRIORITY).and_then(|text| text.parse().ok());
        let main: Vec<(u8, u8)> =
            self.main_links().into_iter().map(|link| (link, priority(link).unwrap_or(1_u8).max(1))).collect();
        let lowest = main.iter().map(|(_, own)| *own).min().unwrap_or(1);
        let raise = MAIN_PRIORITY_MINIMUM.saturating_sub(lowest);
        let main = main.into_iter().map(|(link, own)| (link, own.saturating_add(raise)));
        let fallback = fallback.into_iter().map(|(link, kind)| match kind {
            FallbackKind::Storage => (link, STORAGE_PRIORITY),
            FallbackKind::Disk => (link, DISK_PRIORITY),
        });
        for (link, own) in main.chain(fallback) {
            self.set_link_option(link, PRIORITY, &own.to_string());
        }
    }

    /// Removes a key from Hafen's section, and the section if that was its last entry.
    fn unset_own(&mut self, key: &str) {
        self.root.sections_mut(SECTION).for_each(|section| section.unset(key));
        let is_empty =
            |item: &Item| matches!(item, Item::Section(one) if one.name == SECTION && one.items.is_empty());
        self.root.items.retain(|item| !is_empty(item));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conf(interfaces: &str, links: &[u8]) -> CorosyncConf {
        let node = |name: &str, id: u8| {
            let addresses: Vec<String> =
                links.iter().map(|link| format!("ring{link}_addr: 10.0.{link}.{id}\n")).collect();
            format!("node {{\nname: {name}\nnodeid: {id}\n{}}}\n", addresses.concat())
        };
        let text = format!(
            "totem {{\nversion: 2\n{interfaces}}}\nnodelist {{\n{}{}}}\n",
            node("a", 1),
            node("b", 2)
        );
        text.parse().expect("a configuration")
    }

    fn add(conf: &mut CorosyncConf, kind: Option<FallbackKind>) -> u8 {
        let link = conf.free_link(kind).expect("a free number");
        let addresses = [("a", 1), ("b", 2)].map(|(name, id)| (name.to_owned(), format!("10.1.{link}.{id}")));
        conf.add_link(link, kind, &addresses.into());
        link
    }

    fn priorities(conf: &CorosyncConf) -> Vec<&str> {
        conf.links().into_iter().map(|link| conf.link_option(link, PRIORITY).unwrap_or("-")).collect()
    }

    #[test]
    fn fallback_links_come_last_in_number_and_priority() {
        let mut conf = conf("interface {\nlinknumber: 0\nknet_ping_timeout: 500\n}\n", &[0]);
        let kinds =
            [Some(FallbackKind::Storage), Some(FallbackKind::Disk), None, Some(FallbackKind::Storage)];
        assert_eq!(kinds.map(|kind| add(&mut conf, kind)), [6, 7, 1, 5]);
        let conf: CorosyncConf = conf.to_string().parse().expect("it reads its own text");
        assert_eq!(conf.main_links(), [0, 1]);
        assert_eq!(priorities(&conf), ["3", "3", "2", "2", "1"]);
        assert_eq!(conf.link_option(6, "knet_ping_timeout"), Some("500"));
    }

    #[test]
    fn the_order_among_main_links_is_kept() {
        let preferred = |priority: u8| format!("interface {{\nlinknumber: 1\n{PRIORITY}: {priority}\n}}\n");
        for (priority, wanted) in [(2, ["3", "4", "2"]), (3, ["3", "5", "2"]), (255, ["3", "255", "2"])] {
            let mut conf = conf(&preferred(priority), &[0, 1]);
            add(&mut conf, Some(FallbackKind::Storage));
            assert_eq!(priorities(&conf), wanted);
        }
        let mut plain = conf("", &[0]);
        add(&mut plain, None);
        assert_eq!(priorities(&plain), ["-", "-"], "without fallback links, Corosync's defaults stay");
    }

    #[test]
    fn a_removed_link_leaves_nothing_and_its_number_is_used_last() {
        let mut conf = conf("", &[0, 1]);
        let link = add(&mut conf, Some(FallbackKind::Disk));
        conf.set_link_disk("/dev/mapper/lease", "1f");
        let wanted = DiskLink { link, path: "/dev/mapper/lease".into(), disk_id: "1f".into() };
        assert_eq!(conf.disk_link(), Some(wanted));
        conf.remove_link(link);
        conf.remove_link(0);
        let text = conf.to_string();
        assert!(
            !["hafen", "ring0", "ring7", "linknumber: 0"].iter().any(|part| text.contains(part)),
            "{text}"
        );
        assert!(!conf.dlm_uses_sctp());
        conf.keep_dlm_on_sctp();
        assert!(conf.dlm_uses_sctp());
        assert_eq!([(); 7].map(|()| add(&mut conf, None)), [2, 3, 4, 5, 6, 7, 0]);
        assert_eq!(conf.free_link(None), None);
    }
}
