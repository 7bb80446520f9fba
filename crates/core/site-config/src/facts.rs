//! The facts that a host reports about its network and storage, and parsers for the output of its tools.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::drbd::DrbdState;
use crate::{Cidr, Portal};

/// The service that configures a host's network.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NetworkService {
    Ifupdown,
    Networkd,
    /// NetworkManager, netplan, or none.
    #[default]
    Other,
}

/// File contents by absolute path.
pub type Files = BTreeMap<String, String>;

/// The version of the planning rules. It rises whenever the same site file leads to different steps. The requesting host and the
/// executing host must compute the same plan, so they use the lower of their levels.
pub const LEVEL: u32 = 2;

/// The current state of a host's network and storage. New fields need defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteFacts {
    pub host: String,
    /// The [`LEVEL`] at which the host's work is planned.
    pub level: u32,
    /// The host's address on each main link of the cluster.
    pub cluster: Vec<IpAddr>,
    pub manager: NetworkService,
    /// The configuration files of the network manager, open-iscsi, multipath and LVM.
    pub files: Files,
    /// The passwords on the host, by the paths of their files.
    pub passwords: BTreeMap<String, String>,
    /// The installed packages among [`PACKAGES`].
    pub packages: BTreeSet<String>,
    /// The [`UNITS`] that start at boot.
    pub enabled: BTreeSet<String>,
    /// The [`UNITS`] that are running.
    pub active: BTreeSet<String>,
    /// The [`UNITS`] that are installed and not masked.
    pub unmasked: BTreeSet<String>,
    /// The current interfaces, by name.
    pub links: BTreeMap<String, InterfaceState>,
    /// Pairs of cluster interfaces that reach each other without a router.
    pub joined_links: Vec<(String, String)>,
    /// The iSCSI initiator name.
    pub initiator: Option<String>,
    /// The node records of open-iscsi.
    pub nodes: Vec<Node>,
    /// The iSCSI sessions: target, portal, and whether the session currently works.
    pub sessions: Vec<(String, Portal, bool)>,
    /// The targets that discovery finds at each portal, or the error.
    pub portals: Vec<(Portal, Result<Vec<String>, String>)>,
    /// The SCSI disks, by WWID.
    pub disks: BTreeMap<String, Disk>,
    /// The names of the volume groups.
    pub groups: BTreeSet<String>,
    /// The DLM lockspaces that the host has joined.
    pub lockspaces: BTreeSet<String>,
    /// The mounted file systems, by mount point: type, source and options.
    pub mounts: BTreeMap<String, (String, String, String)>,
    /// The pool folders that exist, each with whether it is empty.
    pub folders: BTreeMap<String, bool>,
    pub cluster_name: String,
    /// The major version of the kernel's DRBD, or 0 if it was not checked.
    pub drbd_version: u32,
    /// The DRBD resources that are up.
    pub replicas: BTreeMap<String, DrbdState>,
    /// The backing devices that the site file names for DRBD, by path.
    pub backing: BTreeMap<String, Disk>,
    /// Names of the backing devices that are stable across reboots.
    pub stable_names: BTreeSet<String>,
}

/// Debian packages, each with a file that shows that it is installed.
pub const PACKAGES: [(&str, &str); 12] = [
    ("hafen-pacemaker", "/usr/sbin/cibadmin"),
    ("drbd-utils", "/sbin/drbdadm"),
    ("ocfs2-tools", "/sbin/mkfs.ocfs2"),
    ("lvm2", "/sbin/lvm"),
    ("ifenslave", "/etc/network/if-pre-up.d/ifenslave"),
    ("bridge-utils", "/etc/network/if-pre-up.d/bridge"),
    ("open-iscsi", "/etc/iscsi/iscsid.conf"),
    ("multipath-tools", "/sbin/multipathd"),
    ("dlm-controld", "/usr/sbin/dlm_controld"),
    ("lvm2-lockd", "/sbin/lvmlockd"),
    ("nfs-common", "/sbin/mount.nfs"),
    ("resource-agents", "/usr/lib/ocf/resource.d/heartbeat/Filesystem"),
];

/// The systemd services whose state the plan depends on.
pub const UNITS: [&str; 11] = [
    "networking",
    "systemd-networkd",
    "iscsid",
    "open-iscsi",
    "multipathd",
    "dlm",
    "lvmlockd",
    "lvmlocks",
    "o2cb",
    "ocfs2",
    "drbd",
];

/// The kernel's current state of an interface.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct InterfaceState {
    /// `bond`, `vlan`, `bridge`, `tun` and so on. Empty for a card.
    pub kind: String,
    /// Whether the interface is administratively up.
    pub is_up: bool,
    pub has_carrier: bool,
    /// The bond or bridge that the interface is a port of.
    pub master: Option<String>,
    /// The interface that a VLAN is built on.
    pub parent: Option<String>,
    pub mtu: u32,
    pub mac: String,
    /// The addresses that are neither leased nor IPv6 link-local.
    pub addresses: BTreeSet<Cidr>,
    /// The dynamically assigned addresses.
    pub leased: BTreeSet<Cidr>,
    /// The link-local IPv6 address.
    pub local: Option<IpAddr>,
    /// The default gateways that are reached through this interface.
    pub gateways: BTreeSet<IpAddr>,
    /// A bond's mode, a VLAN's id, or `stp` for a bridge with STP enabled.
    pub setting: String,
    /// Whether this is a bond without link monitoring (MII or ARP).
    pub is_blind: bool,
}

impl InterfaceState {
    /// Whether the interface has this address, static or leased.
    pub fn has(&self, address: IpAddr) -> bool {
        self.addresses.iter().chain(&self.leased).any(|cidr| cidr.address == address)
    }
}

/// A node record of open-iscsi.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub target: String,
    pub portal: Portal,
    /// Whether the host logs in at boot.
    pub is_automatic: bool,
    /// For CHAP: user and password.
    pub chap: Option<(String, String)>,
}

/// A SCSI disk with all its paths.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    /// The size, in MiB.
    pub mib: u64,
    /// The LUN number.
    pub number: u64,
    /// The iSCSI target that provides the disk.
    pub target: Option<String>,
    /// The kernel's name of each path, and whether it works.
    pub paths: BTreeMap<String, bool>,
    /// The name of the multipath device.
    pub map: Option<String>,
    /// Whether I/O is queued indefinitely while all paths are down.
    pub queues: bool,
    /// Whether the disk is in use.
    pub is_open: bool,
    /// The content, or `None` if it was not read.
    pub content: Option<Content>,
}

impl Disk {
    /// Returns the number of working paths.
    pub fn live_paths(&self) -> usize {
        self.paths.values().filter(|works| **works).count()
    }
}

/// The content found on a disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Content {
    /// No signature, and only zeros at its beginning.
    Empty,
    /// A volume group, and whether it is locked by the DLM.
    Group(String, bool),
    /// DRBD's metadata.
    Replica,
    /// Other content, with a description.
    Other(String),
}

/// Parses the output of `ip -j -d address show` and, for each address family, of `ip -j route show default`.
pub fn links(addresses: &str, routes: &[String]) -> BTreeMap<String, InterfaceState> {
    let list = |text: &str| serde_json::from_str::<Vec<Value>>(text).unwrap_or_default();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let link = |one: &Value| {
        let has_flag =
            |flag: &str| one["flags"].as_array().is_some_and(|flags| flags.iter().any(|one| one == flag));
        let (kind, data) =
            (text(&one["linkinfo"]["info_kind"]).unwrap_or_default(), &one["linkinfo"]["info_data"]);
        let mut link = InterfaceState {
            is_up: has_flag("UP"),
            has_carrier: has_flag("LOWER_UP"),
            master: text(&one["master"]),
            parent: text(&one["link"]),
            mtu: one["mtu"].as_u64().unwrap_or(0) as u32,
            mac: text(&one["address"]).unwrap_or_default(),
            setting: match kind.as_str() {
                "bond" => text(&data["mode"]).unwrap_or_default(),
                "vlan" => data["id"].to_string(),
                "bridge" if data["stp_state"] != 0 => "stp".to_owned(),
                _ => String::new(),
            },
            is_blind: kind == "bond" && data["miimon"] == 0 && data["arp_interval"] == 0,
            kind,
            ..InterfaceState::default()
        };
        for address in one["addr_info"].as_array().into_iter().flatten() {
            let Ok(cidr) = format!("{}/{}", address["local"].as_str()?, address["prefixlen"]).parse::<Cidr>()
            else {
                continue;
            };
            match address["scope"].as_str() {
                Some("link") if cidr.address.is_ipv6() => link.local = Some(cidr.address),
                _ if address["dynamic"] == true => drop(link.leased.insert(cidr)),
                _ => drop(link.addresses.insert(cidr)),
            }
        }
        Some((text(&one["ifname"])?, link))
    };
    let mut all: BTreeMap<String, InterfaceState> = list(addresses).iter().filter_map(link).collect();
    all.remove("lo");
    for route in routes.iter().flat_map(|text| list(text)) {
        if let Some(link) = route["dev"].as_str().and_then(|name| all.get_mut(name)) {
            link.gateways
                .extend(route["gateway"].as_str().and_then(|gateway| gateway.parse::<IpAddr>().ok()));
        }
    }
    all
}

/// Parses the text of a node record.
pub fn node(record: &str) -> Option<Node> {
    let values: BTreeMap<&str, &str> = record.lines().filter_map(|line| line.split_once(" = ")).collect();
    let value = |name: &str| values.get(name).map(|value| (*value).to_owned());
    let (address, port) =
        (value("node.conn[0].address")?.parse().ok()?, value("node.conn[0].port")?.parse().ok()?);
    let chap = value("node.session.auth.username").zip(value("node.session.auth.password"));
    Some(Node {
        target: value("node.name")?,
        portal: Portal(std::net::SocketAddr::new(address, port)),
        is_automatic: ["node.startup", "node.conn[0].startup"]
            .iter()
            .any(|name| values.get(name) == Some(&"automatic")),
        chap: chap.filter(|_| values.get("node.session.auth.authmethod") == Some(&"CHAP")),
    })
}

impl SiteFacts {
    /// The interface that has an address.
    pub fn link_with(&self, address: IpAddr) -> Option<&String> {
        self.links.iter().find(|(_, link)| link.has(address)).map(|(name, _)| name)
    }

    /// Returns the interfaces at the bottom of the stack below an interface, or the interface itself if nothing is below it.
    pub fn cards_of<'a>(&'a self, name: &'a String) -> BTreeSet<&'a String> {
        let mut found = BTreeSet::from([name]);
        for _ in 0..crate::interfaces::LAYERS_MAXIMUM {
            let lower = |upper: &'a String| {
                let ports = self
                    .links
                    .iter()
                    .filter(|(_, link)| link.master.as_ref() == Some(upper))
                    .map(|(name, _)| name);
                let parent = self
                    .links
                    .get(upper)
                    .filter(|link| link.kind == "vlan")
                    .and_then(|link| link.parent.as_ref());
                let lower: Vec<&String> = ports.chain(parent).collect();
                if lower.is_empty() { vec![upper] } else { lower }
            };
            found = found.into_iter().flat_map(lower).collect();
        }
        found
    }
}
