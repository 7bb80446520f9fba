//! What a host has, and how the output of its tools is read.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::drbd::Replica;
use crate::{Cidr, Portal};

/// Who configures a host's network.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Manager {
    /// ifupdown.
    Ifupdown,
    /// systemd-networkd.
    Networkd,
    /// NetworkManager, netplan, or nobody.
    #[default]
    Other,
}

/// Texts by their absolute paths.
pub type Files = BTreeMap<String, String>;

/// It rises when the same site file leads to other work. The host that asks and the host that works must come to the same plan, so they
/// use the lower of their levels.
pub const LEVEL: u32 = 1;

/// What a host has. Fields that are added have defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// Its name.
    pub host: String,
    /// The [`LEVEL`] at which its work is planned.
    pub level: u32,
    /// Its address on each link of the cluster.
    pub cluster: Vec<IpAddr>,
    /// Who configures its network.
    pub manager: Manager,
    /// The files of its network manager, of multipath and of LVM.
    pub files: Files,
    /// The passwords that it has, by their files.
    pub passwords: BTreeMap<String, String>,
    /// Those of [`PACKAGES`] that it has.
    pub packages: BTreeSet<String>,
    /// Those of [`UNITS`] that start at boot.
    pub enabled: BTreeSet<String>,
    /// Those of them that run.
    pub active: BTreeSet<String>,
    /// Those of them that are installed, and not masked.
    pub unmasked: BTreeSet<String>,
    /// Its interfaces as they are now.
    pub links: BTreeMap<String, Link>,
    /// The links of the cluster that reach each other without a router.
    pub joined_links: Vec<(String, String)>,
    /// Its name as an iSCSI initiator.
    pub initiator: Option<String>,
    /// The iSCSI targets that it knows of.
    pub nodes: Vec<Node>,
    /// Its iSCSI sessions, each with whether it works now.
    pub sessions: Vec<(String, Portal, bool)>,
    /// The targets that each portal offers, or why it does not tell.
    pub portals: Vec<(Portal, Result<Vec<String>, String>)>,
    /// Its SCSI disks, by WWID.
    pub disks: BTreeMap<String, Disk>,
    /// Its volume groups.
    pub groups: BTreeSet<String>,
    /// The DLM's lockspaces that it has joined.
    pub lockspaces: BTreeSet<String>,
    /// The file systems, by their mount points: type, source and options.
    pub mounts: BTreeMap<String, (String, String, String)>,
    /// The folders of pools that it has, each with whether it is empty.
    pub folders: BTreeMap<String, bool>,
    /// The name of its cluster.
    pub cluster_name: String,
    /// The major version of its kernel's DRBD; 0 where nobody looked.
    pub drbd_version: u32,
    /// Its DRBD resources that are up.
    pub replicas: BTreeMap<String, Replica>,
    /// The devices that the site file names for them, by their paths.
    pub backing: BTreeMap<String, Disk>,
    /// The names of these devices that no reboot changes.
    pub stable_names: BTreeSet<String>,
}

/// Debian's packages, each with a file by which it is known.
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

/// The services that matter here.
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

/// An interface as the kernel has it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Link {
    /// `bond`, `vlan`, `bridge`, `tun` and so on. Empty for a card.
    pub kind: String,
    /// Whether it is switched on.
    pub is_up: bool,
    /// Whether it has a carrier.
    pub has_carrier: bool,
    /// The bond or bridge that it is a port of.
    pub master: Option<String>,
    /// What a VLAN is on.
    pub parent: Option<String>,
    /// Its MTU.
    pub mtu: u32,
    /// Its MAC address.
    pub mac: String,
    /// Its addresses, but for those that are leased or link-local.
    pub addresses: BTreeSet<Cidr>,
    /// Its leased addresses.
    pub leased: BTreeSet<Cidr>,
    /// Its link-local IPv6 address.
    pub local: Option<IpAddr>,
    /// The default gateways behind it.
    pub gateways: BTreeSet<IpAddr>,
    /// A bond's mode, a VLAN's id, or `stp` for a bridge with that.
    pub setting: String,
    /// It is a bond that does not watch its cables.
    pub is_blind: bool,
}

impl Link {
    /// Whether it has this address in any way.
    pub fn has(&self, address: IpAddr) -> bool {
        self.addresses.iter().chain(&self.leased).any(|cidr| cidr.address == address)
    }
}

/// A node record of open-iscsi.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The target's name.
    pub target: String,
    /// Where it is.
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
    /// Its size.
    pub mib: u64,
    /// Its LUN number.
    pub number: u64,
    /// The iSCSI target that has it.
    pub target: Option<String>,
    /// The kernel's name of each path, and whether it works.
    pub paths: BTreeMap<String, bool>,
    /// The name of its multipath device.
    pub map: Option<String>,
    /// Whether I/O waits without a limit while all paths are lost.
    pub queues: bool,
    /// Whether something has it open.
    pub is_open: bool,
    /// What is on it. None where nobody looked.
    pub content: Option<Content>,
}

impl Disk {
    /// How many paths work.
    pub fn live_paths(&self) -> usize {
        self.paths.values().filter(|works| **works).count()
    }
}

/// What is on a disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Content {
    /// No signature, and only zeros at its beginning.
    Empty,
    /// A volume group, and whether it is locked by the DLM.
    Group(String, bool),
    /// DRBD's metadata.
    Replica,
    /// Something else, in words.
    Other(String),
}

/// From `ip -j -d address show` and, for each family, `ip -j route show default`.
pub fn links(addresses: &str, routes: &[String]) -> BTreeMap<String, Link> {
    let list = |text: &str| serde_json::from_str::<Vec<Value>>(text).unwrap_or_default();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let link = |one: &Value| {
        let has_flag =
            |flag: &str| one["flags"].as_array().is_some_and(|flags| flags.iter().any(|one| one == flag));
        let (kind, data) =
            (text(&one["linkinfo"]["info_kind"]).unwrap_or_default(), &one["linkinfo"]["info_data"]);
        let mut link = Link {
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
            ..Link::default()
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
    let mut all: BTreeMap<String, Link> = list(addresses).iter().filter_map(link).collect();
    all.remove("lo");
    for route in routes.iter().flat_map(|text| list(text)) {
        if let Some(link) = route["dev"].as_str().and_then(|name| all.get_mut(name)) {
            link.gateways
                .extend(route["gateway"].as_str().and_then(|gateway| gateway.parse::<IpAddr>().ok()));
        }
    }
    all
}

/// From the text of a node record.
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

impl Facts {
    /// The interface that has an address.
    pub fn link_with(&self, address: IpAddr) -> Option<&String> {
        self.links.iter().find(|(_, link)| link.has(address)).map(|(name, _)| name)
    }

    /// The cards below an interface, or itself. The taps of guests are none.
    pub(crate) fn cards_of<'a>(&'a self, name: &'a String) -> BTreeSet<&'a String> {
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
