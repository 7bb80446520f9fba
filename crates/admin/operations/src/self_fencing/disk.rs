//! The hosts' reports about a disk, and whether it can be the lease disk.
//!
//! Formatting destroys what the disk holds, and a lease on a disk that the hosts do not share, or that fails with one of them,
//! resets healthy hosts. So a disk is judged from the reports of all hosts before anything is written.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use hafen_api::lease::Timings;
use hafen_api::lease::disk::DISK_BYTES_MINIMUM;
use hafen_cib::Cib;
use hafen_site_config::{Site, health_inventory};
use serde::{Deserialize, Serialize};

use crate::names;

/// Timeout for changing Corosync's links.
const LINK_TIMEOUT: Duration = Duration::from_secs(300);
/// The advice for a disk that cannot be used.
const ELSEWHERE: &str = "Use a small LUN or an NFS file on storage outside the cluster";

/// The content of a disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskContent {
    /// There is no such device or file.
    #[default]
    Missing,
    /// It exists, and was not read.
    Unread,
    Empty,
    /// A lease disk. `is_live` if a host renews a lease on it.
    Lease {
        cluster: String,
        disk_id: String,
        is_live: bool,
    },
    DamagedLease,
    /// Anything else, with a description.
    Other(String),
}

/// A host's report about a disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskSurvey {
    pub content: DiskContent,
    pub size_bytes: u64,
    /// A path of the disk that is the same after a reboot.
    pub stable_path: Option<String>,
    /// The mounts and holders of the disk.
    pub user: Option<String>,
    /// A layer below it that needs cluster locks or that mirrors by itself, with a description.
    pub unfit_layer: Option<String>,
    /// The addresses of its iSCSI portals or its NFS server.
    pub servers: BTreeSet<IpAddr>,
    /// The reporting host's own addresses.
    pub addresses: BTreeSet<IpAddr>,
    /// How long its I/O can hang while multipath changes to another path.
    pub failover_ms: Option<u64>,
    /// Whether the host reaches the disk's servers and the other hosts only through the cluster network.
    pub needs_cluster_network: bool,
    /// The mount point of its NFS export, unless `/etc/fstab` keeps trying that mount after a boot.
    pub unretried_mount: Option<String>,
}

hafen_rpc::calls! {
    /// Reports about a disk or file. Only with `reads` is it opened.
    "lease.inspect" => InspectLeaseDisk { path: String, reads: bool } -> DiskSurvey;
    /// Makes it a lease disk if it still holds `expected`. A missing file is created.
    "lease.format" => FormatLeaseDisk { path: String, secret: String, expected: DiskContent } -> ();
    /// Clears a new lease disk with this ID, or deletes its file.
    "lease.discard" => DiscardLeaseDisk { path: String, disk_id: String, deletes: bool } -> ();
    /// Adds a Corosync link through the lease disk, if the cluster needs one. Returns its number.
    "lease.add-link" => AddDiskLink { path: String } -> Option<u8>, timeout = LINK_TIMEOUT;
    /// Removes that link, if there is one.
    "lease.remove-link" => RemoveDiskLink {} -> bool, timeout = LINK_TIMEOUT;
}

/// The reports of all hosts, with their names.
pub(super) type Surveys = [(String, DiskSurvey)];

fn hosts_where(surveys: &Surveys, holds: impl Fn(&DiskSurvey) -> bool) -> Vec<&str> {
    surveys.iter().filter(|(_, survey)| holds(survey)).map(|(host, _)| host.as_str()).collect()
}

pub(super) fn not_shared(path: &str, how: &str) -> String {
    format!(
        "not all hosts see the same {path}: {how}. Show the LUN to all hosts and rescan, or mount the NFS export on all of them \
         in /etc/fstab"
    )
}

/// Returns why the disk would be away when the cluster needs it: the cluster itself provides, mounts or uses it.
pub(super) fn dependency(cib: &Cib, path: &str, surveys: &Surveys) -> Option<String> {
    let site = Site::stored(cib).ok().flatten().unwrap_or_default();
    if let Some((what, fix)) = site.lease_obstacle(path) {
        return Some(format!("{what}. {fix}"));
    }
    let inventory = health_inventory(cib);
    if let Some((vm, _)) = inventory.vms.iter().find(|(_, needs)| needs.storage.contains(path)) {
        return Some(format!("{path} is a disk of the VM {vm}. The lease needs a disk of its own"));
    }
    for (_, survey) in surveys {
        if let Some(layer) = &survey.unfit_layer {
            return Some(format!(
                "{path} is on {layer}, which stops working until a lost host is fenced. {ELSEWHERE}"
            ));
        }
    }
    let servers: BTreeSet<IpAddr> =
        surveys.iter().flat_map(|(_, survey)| survey.servers.iter().copied()).collect();
    let serving = hosts_where(surveys, |survey| !survey.addresses.is_disjoint(&servers));
    if !serving.is_empty() {
        let serving = names(&serving);
        return Some(format!(
            "{path} is served by {serving} of this cluster, so it fails together with that host. {ELSEWHERE}"
        ));
    }
    cib.primitives().filter(|one| !one.is_fencing_device()).find_map(|resource| {
        let is_server = |name| {
            let address = resource.instance_attribute(name).and_then(|text: &str| {
                text.parse().ok().or_else(|| Some(text.parse::<std::net::SocketAddr>().ok()?.ip()))
            });
            address.is_some_and(|address: IpAddr| servers.contains(&address))
        };
        let is_mount = resource.agent_type() == "Filesystem"
            && resource.instance_attribute("directory").is_some_and(|folder| Path::new(path).starts_with(folder));
        let is_named = ["device", "disk"].iter().any(|name| resource.instance_attribute(name) == Some(path));
        let provides = is_mount || resource.agent_type().starts_with("IPaddr") && is_server("ip") || is_server("portal");
        match (resource.id(), provides, is_named) {
            (id, true, _) => Some(format!(
                "{path} needs the resource {id}, which waits for the fencing that the lease is to provide. {ELSEWHERE}"
            )),
            (id, _, true) => Some(format!("{path} belongs to the resource {id}. The lease needs a disk of its own")),
            _ => None,
        }
    })
}

/// Returns a problem and its fix if a path failover of multipath takes longer than the lease tolerates.
pub(super) fn slow_failover(path: &str, surveys: &Surveys, timings: Timings) -> Option<(String, String)> {
    let slowest = surveys.iter().filter_map(|(host, survey)| Some((survey.failover_ms?, host))).max();
    let (failover_ms, host) =
        slowest.filter(|(failover_ms, _)| *failover_ms >= timings.stall_survived_ms())?;
    let needed_ms = failover_ms + 2 * timings.watchdog_ms + 3_000;
    Some((
        format!(
            "on {host}, multipath needs up to {} s to leave a failed path of {path}, and the lease tolerates {} s. One failed \
             switch or power strip could reset that host",
            failover_ms / 1000,
            timings.stall_survived_ms() / 1000
        ),
        format!(
            "Set fast_io_fail_tmo to 5 in multipath's settings, or run `hafen fence add disk {path} lease={}s`",
            needed_ms.div_ceil(1000)
        ),
    ))
}

/// Returns a problem and its fix if a host that boots while the NFS server is away would stay without the lease disk.
pub(super) fn unretried_mount(surveys: &Surveys) -> Option<(String, String)> {
    let point = surveys.iter().find_map(|(_, survey)| survey.unretried_mount.as_ref())?;
    let hosts = names(&hosts_where(surveys, |survey| survey.unretried_mount.is_some()));
    Some((
        format!(
            "on {hosts}, /etc/fstab does not retry the mount of {point}. A host that boots while the NFS server is away stays \
             without a lease"
        ),
        format!("List {point} in /etc/fstab with the option bg"),
    ))
}

/// Whether the hosts may format a disk, and what it must still hold then.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Format(DiskContent),
    /// It holds this, and is formatted only if the user has typed its name.
    NeedsErase(String),
    Refused(String),
}

/// Judges the content of a disk that is not in use as this cluster's lease disk. `was_ours` if the configuration names it.
pub(super) fn verdict(path: &str, surveys: &Surveys, was_ours: bool, erases: bool) -> Verdict {
    let Some((first_host, first)) = surveys.first() else {
        return Verdict::Refused("there is no host".to_owned());
    };
    let missing = hosts_where(surveys, |survey| survey.content == DiskContent::Missing);
    if missing.len() == surveys.len() && !path.starts_with("/dev/") {
        return Verdict::Format(DiskContent::Missing);
    }
    if !missing.is_empty() {
        return Verdict::Refused(not_shared(path, &format!("it is missing on {}", names(&missing))));
    }
    for (host, survey) in surveys {
        if let DiskContent::Lease { cluster, is_live: true, .. } = &survey.content {
            return Verdict::Refused(format!(
                "{path} is the lease disk of another cluster, {cluster}, which is using it. Give each cluster its own"
            ));
        }
        if let Some(user) = &survey.user {
            return Verdict::Refused(format!(
                "on {host}, {path} is in use by {user}. Choose another disk, or stop that. For a LUN with several paths, name its \
                 device in /dev/mapper"
            ));
        }
    }
    let others = hosts_where(surveys, |survey| {
        (&survey.content, survey.size_bytes) != (&first.content, first.size_bytes)
    });
    if !others.is_empty() {
        return Verdict::Refused(not_shared(
            path,
            &format!("it differs between {first_host} and {}", names(&others)),
        ));
    }
    if first.size_bytes < DISK_BYTES_MINIMUM {
        let (has, needs) = (first.size_bytes >> 10, DISK_BYTES_MINIMUM >> 10);
        return Verdict::Refused(format!(
            "{path} has {has} KiB, and a lease disk needs {needs} KiB. Enlarge it, or choose another"
        ));
    }
    match &first.content {
        content if erases || *content == DiskContent::Empty => Verdict::Format(content.clone()),
        DiskContent::DamagedLease if was_ours => Verdict::Format(DiskContent::DamagedLease),
        DiskContent::Lease { cluster, .. } => Verdict::NeedsErase(format!(
            "the lease of a cluster named {cluster}, whose hosts may only be switched off"
        )),
        DiskContent::DamagedLease => Verdict::NeedsErase("a damaged lease of some cluster".to_owned()),
        DiskContent::Other(what) => Verdict::NeedsErase(what.clone()),
        _ => Verdict::Refused(format!("{path} was not read")),
    }
}

#[cfg(test)]
mod tests;
