//! Makes this host's copies of a pool's volumes again after its disk was replaced.
//!
//! A new copy gets empty metadata, so DRBD fills it from the peer and never the other way round. Until then it has a tag: a reused
//! disk may still hold the metadata of an earlier copy, which DRBD would trust. Only a volume that was just created gets metadata.
//! One that has kept its tag through a crash may have been attached by hand since, and hold the only good copy.

use hafen_peer::calls::GetReplicaSize;
use hafen_system::{Host, HostError};

use super::pool::Volume;
use super::{peer, run};
use crate::requests::send;
use crate::volumes::lvm;

const UNFINISHED: &str = "hafen-without-metadata";

/// The state of this host's copy of a volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Backing {
    Missing,
    Unfinished,
    Ready,
}

/// The LVM volumes of a group, with their tags.
pub(super) struct Group {
    name: String,
    listing: String,
}

impl Group {
    pub(super) fn read(name: &str) -> Result<Self, HostError> {
        let listing = lvm(&["lvs", "--noheadings", "-o", "lv_name,lv_tags", name])?;
        Ok(Self { name: name.to_owned(), listing })
    }

    fn backing(&self, resource: &str) -> Backing {
        let mut rows = self.listing.lines().map(str::split_whitespace);
        match rows.find_map(|mut row| (row.next() == Some(resource)).then(|| row.next())) {
            None => Backing::Missing,
            Some(Some(tags)) if tags.split(',').any(|tag| tag == UNFINISHED) => Backing::Unfinished,
            Some(_) => Backing::Ready,
        }
    }

    /// Activates the LVM volume below a resource. A missing one is created with the size of the peer's.
    pub(super) fn prepare(&self, host: &Host, resource: &str) -> Result<(), HostError> {
        let volume = format!("{}/{resource}", self.name);
        match self.backing(resource) {
            Backing::Ready => lvm(&["lvchange", "-ay", &volume]).map(drop),
            Backing::Missing => self.create(host, resource, &volume),
            Backing::Unfinished => Err(HostError::state(
                format!("the creation of the volume {volume} was interrupted"),
                format!(
                    "Run `lvremove {volume}` to have it copied from the peer. If you have attached it to DRBD since, run \
                     `lvchange --deltag {UNFINISHED} {volume}` instead"
                ),
            )),
        }
    }

    fn create(&self, host: &Host, resource: &str, volume: &str) -> Result<(), HostError> {
        let call = GetReplicaSize { name: resource.to_owned() };
        let size = format!("{}b", send(host, &peer(host, resource)?, call, replica_size)?);
        let plain = ["lvcreate", "--yes", "--zero", "n", "--wipesignatures", "n", "--addtag", UNFINISHED];
        lvm(&[&plain[..], &["--size", &size, "--name", resource, &self.name]].concat())?;
        let finish = || {
            lvm(&["lvchange", "-ay", volume])?;
            run(&["create-md", "--force", resource])?;
            lvm(&["lvchange", "--deltag", UNFINISHED, volume]).map(drop)
        };
        // If the removal fails too, the next start names the volume.
        finish().inspect_err(|_| drop(lvm(&["lvremove", "--yes", volume])))
    }
}

/// Returns the size in bytes of the LVM volume below this host's copy.
pub fn replica_size(_: &Host, call: GetReplicaSize) -> Result<u64, HostError> {
    let unknown = || HostError::state(format!("{} has no size", call.name), "");
    let group = Volume::of_resource(&call.name).ok_or_else(unknown)?.pool()?.group;
    let volume = format!("{group}/{}", call.name);
    let size = lvm(&["lvs", "--noheadings", "--nosuffix", "--units", "b", "-o", "lv_size", &volume])?;
    size.trim().parse().map_err(|_| unknown())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_are_missing_unfinished_or_ready() {
        let listing = format!("  p.a \n  p.ab backup,{UNFINISHED}\n  p.c  {UNFINISHED}-not\n");
        let group = Group { name: "vg".to_owned(), listing };
        assert_eq!(
            ["p.a", "p.ab", "p.c", "p"].map(|name| group.backing(name)),
            [Backing::Ready, Backing::Unfinished, Backing::Ready, Backing::Missing]
        );
    }
}
