//! Inspects this host's iSCSI sessions and SCSI disks, without changing them.
//!
//! The plan uses a disk's content to decide whether it may be overwritten. So a disk counts as empty only if it has no known
//! signature and begins with zeros. Otherwise an apply could destroy data of an unknown format.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::Read;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::path::Path;
use std::time::Duration;

use hafen_site_config::Portal;
use hafen_site_config::facts::{Content, Disk, SiteFacts};
use hafen_system::inspect::{entries, name_of, printed, text};
use hafen_system::services;

/// Number of leading bytes that must be zero for a disk without a signature to count as empty.
const HEAD_BYTES: u64 = 4 << 20;
/// The default timeout of `udevadm settle`.
const UDEV_TIMEOUT: Duration = Duration::from_secs(120);
/// Options for reading LVM's metadata whether or not lvmlockd runs.
const UNLOCKED: &[&str] =
    &["--config", "global/use_lvmlockd=0", "--readonly", "--shared", "--foreign", "--noheadings"];

pub(super) fn sessions() -> Vec<(String, Portal, bool)> {
    let session = |path: &Path| {
        let connection =
            format!("/sys/class/iscsi_connection/{}:0", name_of(path).replace("session", "connection"));
        let [address, port] = ["address", "port"].map(|name| text(format!("{connection}/persistent_{name}")));
        let portal = Portal(SocketAddr::new(address.parse().ok()?, port.parse().ok()?));
        Some((text(path.join("targetname")), portal, text(path.join("state")) == "LOGGED_IN"))
    };
    entries("/sys/class/iscsi_session").iter().filter_map(|path| session(path)).collect()
}

/// Waits for udev, since a new disk has no WWID until udev has examined it. After a timeout, the next plan reports what is
/// missing.
pub fn await_udev() {
    let _ = services::output(Path::new("udevadm"), &["settle"], UDEV_TIMEOUT);
}

/// Returns a path of the device that is stable across reboots, if there is one.
pub fn stable_name(path: &str) -> Option<String> {
    if Path::new(path).parent() != Some(Path::new("/dev")) {
        return Some(path.to_owned());
    }
    let device = fs::canonicalize(path).ok()?;
    let links = ["/dev/disk/by-id", "/dev/disk/by-path"].into_iter().flat_map(entries);
    // Skip the links named after an LVM physical volume, which a guest may have created on the disk.
    let mut own = links.filter(|link| !name_of(link).starts_with("lvm-pv-uuid-"));
    own.find(|link| fs::canonicalize(link).is_ok_and(|to| to == device))
        .map(|link| link.display().to_string())
}

/// Returns all SCSI disks, by WWID.
pub(super) fn all() -> BTreeMap<String, Disk> {
    let (mut all, mut status) = (BTreeMap::<String, Disk>::new(), None);
    for block in entries("/sys/block").iter().filter(|path| name_of(path).starts_with("sd")) {
        let number = text(block.join("dev"));
        let udev = text(format!("/run/udev/data/b{number}"));
        let Some(wwid) = udev.lines().find_map(|line| line.strip_prefix("E:ID_SERIAL=")) else { continue };
        let (disk, device) = (
            all.entry(wwid.to_owned()).or_default(),
            fs::canonicalize(block.join("device")).unwrap_or_default(),
        );
        disk.mib = disk.mib.max(text(block.join("size")).parse::<u64>().unwrap_or(0) >> 11);
        disk.number = name_of(&device).rsplit(':').next().and_then(|number| number.parse().ok()).unwrap_or(0);
        if let Some(session) = device.ancestors().map(name_of).find(|name| name.starts_with("session")) {
            disk.target = Some(text(format!("/sys/class/iscsi_session/{session}/targetname")));
        }
        let mut works = text(device.join("state")) == "running";
        if let Some(map) = entries(block.join("holders"))
            .iter()
            .find(|holder| text(holder.join("dm/uuid")).starts_with("mpath-"))
        {
            disk.map = Some(text(map.join("dm/name")));
            let status = status.get_or_insert_with(|| {
                printed("dmsetup", &["status", "--target", "multipath", "--noflush"]).unwrap_or_default()
            });
            works &= !status.contains(&format!(" {number} F "));
        }
        disk.paths.insert(name_of(block), works);
    }
    all
}

/// Adds the disk facts that need external tools. With `reads`, also reads the disks' content.
pub fn add_details(facts: &mut SiteFacts, reads: bool) {
    let has_maps = facts.disks.values().any(|disk| disk.map.is_some());
    let ask = |program: &str, words: &[&str]| {
        has_maps.then(|| printed(program, words)).flatten().unwrap_or_default()
    };
    let (queues, counts) = (
        ask("multipathd", &["show", "maps", "raw", "format", "%n=%Q"]),
        ask("dmsetup", &["info", "-c", "--noheadings", "--separator", "=", "-o", "name,open"]),
    );
    // I/O on a device without live paths would block, and LVM reads all devices.
    let reads = reads && facts.disks.values().all(|disk| disk.map.is_none() || disk.live_paths() > 0);
    for disk in facts.disks.values_mut() {
        let has = |lines: &str, value: &str| {
            disk.map
                .as_ref()
                .is_some_and(|map| lines.lines().any(|line| line.trim() == format!("{map}={value}")))
        };
        disk.queues = has(&queues, "on");
        let path = disk.paths.iter().find(|(_, works)| **works).map(|(name, _)| format!("/dev/{name}"));
        disk.is_open = match disk.map {
            Some(_) => !has(&counts, "0"),
            None => disk.paths.keys().any(|name| is_claimed(&format!("/dev/{name}"))),
        };
        let device = disk.map.as_ref().map(|map| format!("/dev/mapper/{map}")).or(path);
        disk.content = device.filter(|_| reads).and_then(|device| content(&device));
    }
    if reads && !facts.disks.is_empty() {
        facts.groups = groups();
    }
}

/// Returns the names of all volume groups.
pub fn groups() -> BTreeSet<String> {
    printed("vgs", &[UNLOCKED, &["-o", "vg_name"]].concat())
        .unwrap_or_default()
        .split_whitespace()
        .map(str::to_owned)
        .collect()
}

/// Inspects a backing device for DRBD. Returns `None` if there is no such block device.
pub fn backing(device: &str) -> Option<Disk> {
    fs::metadata(device).ok().filter(|found| found.file_type().is_block_device())?;
    Some(Disk { is_open: is_claimed(device), content: content(device), ..Disk::default() })
}

/// Whether a device or one of its partitions is mounted, or held by another block device.
fn is_claimed(device: &str) -> bool {
    let opened =
        OpenOptions::new().read(true).custom_flags(rustix::fs::OFlags::EXCL.bits() as i32).open(device);
    opened.is_err_and(|error| error.kind() == std::io::ErrorKind::ResourceBusy)
}

fn content(device: &str) -> Option<Content> {
    let mut head = Vec::new();
    File::open(device).ok()?.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
    let signatures = printed("wipefs", &["--no-act", "--noheadings", "--output", "TYPE", device])?;
    Some(match signatures.split_whitespace().next() {
        _ if signatures.split_whitespace().any(|kind| kind == "drbd") => Content::Replica,
        Some("LVM2_member") => {
            let found = printed(
                "pvs",
                &[UNLOCKED, &["--devices", device, "-o", "vg_name,vg_lock_type", device]].concat(),
            )
            .unwrap_or_default();
            match found.split_whitespace().collect::<Vec<_>>()[..] {
                [] => Content::Other("a physical volume of LVM".to_owned()),
                [group, ref lock @ ..] => Content::Group(group.to_owned(), lock == ["dlm"]),
            }
        }
        Some(kind @ ("gpt" | "dos" | "PMBR")) => Content::Other(format!("a partition table ({kind})")),
        Some(kind) => Content::data(kind),
        None if head.iter().all(|byte| *byte == 0) => Content::Empty,
        None => Content::Other("data of an unknown kind".to_owned()),
    })
}
