//! DRBD: the file of a resource, its state as `drbdsetup` tells it, and what is wrong with it.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use crate::Space;

/// Where the resources are defined.
pub const FOLDER: &str = "/etc/drbd.d";
/// A resource listens on this port plus its minor number.
const FIRST_PORT: u16 = 7788;
/// The minor numbers below it are those of LUNs.
pub const FIRST_VOLUME_MINOR: u16 = 100;
/// Has a host's actions after `fence-peer` and `split-brain`.
const HANDLER: &str = "/usr/sbin/hafen ocf drbd-handler";

/// The option with the secret by which the two hosts authenticate each other.
const SECRET_OPTION: &str = "shared-secret";

/// The two hosts that keep the same data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mirror {
    /// Where each host's DRBD listens.
    pub addresses: BTreeMap<String, IpAddr>,
    /// No sync is faster, in MiB a second. Without it, DRBD's own limit counts.
    pub sync_rate: Option<u64>,
}

impl Mirror {
    /// The other host.
    pub fn peer(&self, host: &str) -> Option<&str> {
        self.addresses.keys().map(String::as_str).find(|one| *one != host)
    }
}

/// Who keeps a host with old data from using them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guard {
    /// DRBD's own scripts, for a promotable clone.
    Scripts,
    /// Hafen, for a volume of a pool.
    Hafen,
}

/// The file of a resource.
pub fn path(name: &str) -> String {
    format!("{FOLDER}/hafen-{name}.res")
}

/// The secret in the file of a resource. It is set only when the resource is created, since a change would disconnect the hosts.
pub fn secret_in(text: &str) -> Option<&str> {
    text.lines()
        .find_map(|line| line.trim().strip_prefix(SECRET_OPTION)?.split('"').nth(1))
        .filter(|secret| !secret.is_empty())
}

/// The text of a resource's file. `disk` gives the backing device of a host, and `version` is the major version of the kernel's DRBD.
pub fn resource(
    name: &str,
    minor: u16,
    mirror: &Mirror,
    disk: &dyn Fn(&str) -> String,
    guard: Guard,
    version: u32,
    secret: Option<&str>,
) -> String {
    let fencing = "        fencing resource-and-stonith;\n";
    let (in_net, in_disk) = if version >= 9 { (fencing, "") } else { ("", fencing) };
    let handlers = match guard {
        Guard::Scripts if version >= 9 => {
            "fence-peer \"/usr/lib/drbd/crm-fence-peer.9.sh\";\n        unfence-peer \"/usr/lib/drbd/crm-unfence-peer.9.sh\";".to_owned()
        }
        Guard::Scripts => {
            "fence-peer \"/usr/lib/drbd/crm-fence-peer.sh\";\n        after-resync-target \"/usr/lib/drbd/crm-unfence-peer.sh\";".to_owned()
        }
        Guard::Hafen => format!("fence-peer \"{HANDLER} fence-peer\";"),
    };
    let rate = mirror
        .sync_rate
        .map(|mib| format!("        c-max-rate {mib}M;\n        resync-rate {mib}M;\n"))
        .unwrap_or_default();
    let login = secret
        .map(|secret| format!("        cram-hmac-alg sha256;\n        {SECRET_OPTION} \"{secret}\";\n"))
        .unwrap_or_default();
    // A split brain disconnects, which is DRBD's default.
    let mut text = format!(
        "resource {name} {{\n    device minor {minor};\n    meta-disk internal;\n    net {{\n        protocol C;\n{login}{in_net}    }}\n    \
         disk {{\n{in_disk}        on-io-error detach;\n        c-fill-target 1M;\n{rate}    }}\n    \
         options {{\n        on-no-data-accessible suspend-io;\n    }}\n    \
         handlers {{\n        {handlers}\n        split-brain \"{HANDLER} split-brain\";\n    }}\n"
    );
    for (host, address) in &mirror.addresses {
        let (family, address) =
            (if address.is_ipv6() { "ipv6 " } else { "" }, SocketAddr::new(*address, FIRST_PORT + minor));
        let _ = writeln!(
            text,
            "    on {host} {{\n        disk {};\n        address {family}{address};\n    }}",
            disk(host)
        );
    }
    text + "}\n"
}

/// One host's copy of a resource. The words are DRBD's.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Replica {
    /// Of its device.
    pub minor: u16,
    /// `Primary` or `Secondary`.
    pub role: String,
    /// `UpToDate`, `Consistent`, `Outdated`, `Inconsistent`, `Diskless` and so on.
    pub disk: String,
    /// `Connected`, `Connecting`, `StandAlone` and so on.
    pub connection: String,
    /// The other host's role.
    pub peer_role: String,
    /// The other host's disk.
    pub peer_disk: String,
    /// `Established`, `SyncTarget`, `SyncSource` and so on.
    pub replication: String,
    /// Of its device, in KiB.
    pub size_kib: u64,
    /// What a sync has left to do.
    pub out_of_sync_kib: u64,
    /// How fast that shrinks, in KiB a second.
    pub rate_kib: u64,
    /// It has never had data.
    pub is_new: bool,
    /// DRBD has found that both copies were changed apart.
    pub is_split: bool,
}

/// From `drbdsetup events2 --now --statistics all`, by resource.
pub fn replicas(text: &str) -> BTreeMap<String, Replica> {
    let mut all = BTreeMap::<String, Replica>::new();
    for line in text.lines() {
        let mut words = line.split_whitespace().skip(1);
        let (object, values): (_, BTreeMap<&str, &str>) =
            (words.next(), words.filter_map(|word| word.split_once(':')).collect());
        let Some(one) = values.get("name").map(|name| all.entry((*name).to_owned()).or_default()) else {
            continue;
        };
        let word = |key: &str| values.get(key).map_or_else(String::new, |value| (*value).to_owned());
        match object {
            Some("resource") => one.role = word("role"),
            Some("connection") => (one.connection, one.peer_role) = (word("connection"), word("role")),
            Some("device") => {
                (one.minor, one.disk, one.size_kib) =
                    (word("minor").parse().unwrap_or(0), word("disk"), word("size").parse().unwrap_or(0))
            }
            Some("peer-device") => {
                (one.replication, one.peer_disk) = (word("replication"), word("peer-disk"));
                one.out_of_sync_kib = word("out-of-sync").parse().unwrap_or(0);
            }
            _ => {}
        }
    }
    all
}

impl Replica {
    /// Whether it reaches the other copy.
    pub fn is_connected(&self) -> bool {
        self.connection == "Connected"
    }

    /// Whether both copies have the same data now.
    pub fn is_in_step(&self) -> bool {
        self.is_connected() && self.disk == "UpToDate" && self.peer_disk == "UpToDate"
    }

    /// Whether its VM can migrate, as the source or the target sees it. A VM may leave a failed disk, but not go to one.
    pub fn allows_migration(&self, is_source: bool) -> bool {
        let (source, target) =
            if is_source { (&self.disk, &self.peer_disk) } else { (&self.peer_disk, &self.disk) };
        self.is_connected() && target == "UpToDate" && ["UpToDate", "Diskless"].contains(&source.as_str())
    }

    /// Whether it has the current data, or reaches them.
    pub fn has_data(&self) -> bool {
        self.disk == "UpToDate" || self.is_connected() && self.peer_disk == "UpToDate"
    }

    /// Whether it gets the other copy's data.
    pub fn is_catching_up(&self) -> bool {
        ["SyncTarget", "PausedSyncT"].contains(&self.replication.as_str())
    }

    fn progress(&self) -> String {
        let done = (self.size_kib.saturating_sub(self.out_of_sync_kib) * 100)
            .checked_div(self.size_kib)
            .unwrap_or(0);
        let left = match self.out_of_sync_kib.checked_div(self.rate_kib) {
            Some(seconds @ ..120) => format!(", about {seconds} s left"),
            Some(seconds) => format!(", about {} min left", seconds / 60),
            None => String::new(),
        };
        format!(
            "{done} % of {} done at {:.1} MiB/s{left}",
            Space::words(self.size_kib >> 10),
            self.rate_kib as f64 / 1024.0
        )
    }

    /// What is wrong with it on a host, and what to do. What changes by the second is in the second part, which makes no event.
    pub fn trouble(&self, name: &str, host: &str, peer: &str) -> Option<(String, String)> {
        let keep = |kept: &str| format!("`hafen storage resolve {name} --keep {kept}`");
        Some(match self.disk.as_str() {
            _ if self.is_split => (
                format!("split brain: the two copies of {name} were changed apart, and are not replicated"),
                format!("Find out which one is right, then run {}", keep("HOST")),
            ),
            // So it is for a moment at each start.
            "Diskless"
                if self.role == "Secondary" && ["", "StandAlone"].contains(&self.connection.as_str()) =>
            {
                (
                    format!("on {host}, the disk under {name} is not attached"),
                    "If that stays so, see `dmesg` there".to_owned(),
                )
            }
            "Diskless" | "Failed" => (
                format!("on {host}, the disk under {name} has failed"),
                "Replace it: docs/replication.md says how".to_owned(),
            ),
            _ if self.is_catching_up() => (
                format!("on {host}, {name} is being synchronized, and has one good copy until then"),
                self.progress(),
            ),
            _ if self.is_connected() => return None,
            "Consistent" => (
                format!("on {host}, {name} is not used, because {peer} may have newer data"),
                format!("Start {peer}. If its data are lost for good, run {}", keep(host)),
            ),
            _ if self.connection == "StandAlone" => (
                format!("on {host}, {name} is disconnected from {peer}, and is not replicated"),
                format!("See `dmesg` there, then run `drbdadm connect {name}`"),
            ),
            _ => (
                format!("on {host}, {name} does not reach {peer}, and is not replicated"),
                format!("Check {peer}, and the replication network"),
            ),
        })
    }
}
