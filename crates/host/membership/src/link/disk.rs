//! The link through the lease disk, for two hosts whose storage has no network between them.
//!
//! Each host has a TUN interface, and a process that copies its packets to the host's outbox on the disk, and from the other
//! host's outbox to the interface. For Corosync it is a link like any other. corosync.conf names the disk, so the link also works
//! at boot, before there is a cluster.

pub mod carrier;
mod outbox;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use hafen_lease::disk::{BLOCK_BYTES, Header, LEASE_AREA_BYTES};
use hafen_sys::SharedDisk;
use hafen_system::corosync_conf::{CorosyncConf, FallbackKind, TotemTransport};
use hafen_system::services::in_time;
use hafen_system::{Host, HostError};

use super::remove::remove_locked;
use super::{AddedLink, fallback};
use crate::{change, timing};

/// The name of the TUN interface.
pub const INTERFACE: &str = "hafen-disk";
/// The hosts' addresses. They are link-local, so they are in no network of the site.
const ADDRESSES: [Ipv4Addr; 2] = [Ipv4Addr::new(169, 254, 54, 1), Ipv4Addr::new(169, 254, 54, 2)];
/// The outboxes follow the lease's header and slots.
const OUTBOXES_OFFSET: u64 = LEASE_AREA_BYTES;
/// Limit of the disk's path, which must fit into a line of corosync.conf.
const PATH_BYTES_MAXIMUM: usize = 255;
/// Timeout for reading the disk's header.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the ID in the header of a lease disk, or `None` if the disk holds something else.
fn disk_id(disk: &SharedDisk) -> std::io::Result<Option<String>> {
    Ok(Header::parse(&disk.read(0, BLOCK_BYTES)?).ok().map(|header| header.disk_id))
}

fn read_disk_id(path: &str) -> Result<String, HostError> {
    let owned = path.to_owned();
    let found = in_time(path, READ_TIMEOUT, move || {
        let disk =
            SharedDisk::open_read_only(Path::new(&owned)).map_err(HostError::system("open", &owned))?;
        if disk.size_bytes() < OUTBOXES_OFFSET + 2 * outbox::BYTES as u64 {
            return Err(HostError::state(
                format!("{owned} has no room for a link"),
                "Use a disk of 2 MiB or more",
            ));
        }
        disk_id(&disk).map_err(HostError::system("read", &owned))
    })?;
    found.ok_or_else(|| HostError::state(format!("{path} is no lease disk"), "See `hafen check`"))
}

/// Adds the link through the lease disk at `path`. If the link exists, a possibly interrupted change is completed.
///
/// # Errors
/// Unless there are two hosts, both answer, and the link connects.
pub fn add(host: &Host, path: &str) -> Result<AddedLink, HostError> {
    let _lock = host.lock()?;
    let conf = host.corosync_conf()?;
    let nodes = conf.nodes();
    if nodes.len() != ADDRESSES.len() {
        return Err(HostError::state(
            format!("a link through the lease disk is for two hosts, not {}", nodes.len()),
            "Add a second network with `hafen link add NETWORK`",
        ));
    }
    let is_special = |char: char| char.is_whitespace() || char.is_control() || "{}#".contains(char);
    if path.len() > PATH_BYTES_MAXIMUM || path.contains(is_special) {
        return Err(HostError::input(
            format!("corosync.conf cannot hold the path {path:?}"),
            format!("Use one of at most {PATH_BYTES_MAXIMUM} bytes, without spaces, braces and #"),
        ));
    }
    let disk_id = read_disk_id(path)?;
    let addresses: BTreeMap<String, String> =
        nodes.into_iter().zip(ADDRESSES).map(|(node, address)| (node.name, address.to_string())).collect();
    let name_disk = |conf: &mut CorosyncConf| {
        conf.set_link_disk(path, &disk_id);
        timing::apply_to_disk_link(conf);
    };
    if let Some(link) = conf.disk_link().map(|there| there.link) {
        change::change(host, &BTreeSet::new(), |conf| {
            name_disk(conf);
            Ok(())
        })?;
        return Ok(AddedLink { link, addresses });
    }
    let link = fallback::add(host, FallbackKind::Disk, &addresses, false, name_disk)?;
    Ok(AddedLink { link, addresses })
}

/// Adds the link if two hosts have no storage network as a link. Returns its number.
///
/// # Errors
/// See [`add`].
pub fn add_if_needed(host: &Host, path: &str) -> Result<Option<u8>, HostError> {
    let conf = host.corosync_conf()?;
    let has_storage_link = conf.fallback_links().values().any(|kind| *kind == FallbackKind::Storage);
    if conf.nodes().len() != ADDRESSES.len()
        || has_storage_link
        || conf.transport() != Ok(TotemTransport::Knet)
    {
        return Ok(None);
    }
    add(host, path).map(|added| Some(added.link))
}

/// Removes the link. Returns whether there was one.
///
/// # Errors
/// If it is the only link that works, or a host does not reply.
pub fn remove(host: &Host) -> Result<bool, HostError> {
    let _lock = host.lock()?;
    let Some(there) = host.corosync_conf()?.disk_link() else { return Ok(false) };
    remove_locked(host, there.link).map(|()| true)
}
