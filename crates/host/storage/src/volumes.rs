//! Activates and deactivates the volumes of `lvm` and `drbd` pools.
//!
//! A volume is active only on the host of its VM, and lvmlockd or DRBD refuses all other hosts. Without that, two hosts could
//! write to one disk. A live migration converts the lock to a shared one, and activates the volume on the target too. Afterwards
//! the lock is exclusive again.
//!
//! Volumes are not resources, because a resource runs on one host or on all, and a migration needs exactly two.

mod extension;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_peer::calls::{ReleaseVolumes, ShareVolumes, UnlockVolumes};
use hafen_system::inspect::{entries, text};
use hafen_system::{Host, HostError, Paths, disk, services};

use crate::drbd::pool::{Pool, Volume, WRITE_TIMEOUT};
use crate::requests::{self, send, send_to_all};

/// Contains a file for each pool that is started on this host.
pub const POOLS_DIR: &str = "/run/hafen/pools";
/// Contains a file for each resource, which lists the volumes activated for it.
const NOTES_DIR: &str = "/run/hafen/volumes";
const TIMEOUT: Duration = Duration::from_secs(40);

/// The lock mode of an active volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockMode {
    /// No other host may activate the volume.
    Exclusive,
    /// Other hosts may activate it with a shared lock.
    Shared,
}

/// Whether a name is valid in LVM.
pub fn is_name(name: &str) -> bool {
    !name.is_empty()
        && !name.starts_with(['-', '.'])
        && name.chars().all(|sign| sign.is_ascii_alphanumeric() || "+-_.".contains(sign))
}

/// Whether a folder below `/dev` belongs to a pool that is started on this host.
pub fn is_pool(folder: &str) -> bool {
    match folder.strip_prefix("hafen/") {
        Some(pool) => Pool::started(pool).is_some(),
        None => is_name(folder) && Path::new(POOLS_DIR).join(folder).exists(),
    }
}

/// Returns `GROUP/VOLUME` or `hafen/POOL/VOLUME` if a path is a volume of a started pool.
pub fn named(path: &str) -> Option<String> {
    let plain = match path.strip_prefix("/dev/mapper/") {
        Some(mapped) => mapped.split("--").map(|part| part.replace('-', "/")).collect::<Vec<_>>().join("-"),
        None => path.strip_prefix("/dev/")?.to_owned(),
    };
    plain.rsplit_once('/').is_some_and(|(group, volume)| is_pool(group) && is_name(volume)).then_some(plain)
}

/// Runs an LVM command, and returns its standard output.
pub fn lvm(words: &[&str]) -> Result<String, HostError> {
    services::output(Path::new("lvm"), words, TIMEOUT)
}

/// Zeroes an active volume, so that its VM cannot read an earlier VM's data.
pub fn zero(volume: &str) -> Result<(), HostError> {
    let words = ["--zeroout", "--force", &format!("/dev/{volume}")];
    services::output(Path::new("blkdiscard"), &words, WRITE_TIMEOUT).map(drop)
}

/// Extends the LVM volume `GROUP/NAME` with zeroes to at least `mib`.
pub fn extend(volume: &str, mib: u64) -> Result<(), HostError> {
    extension::extend(volume, mib, &mut lvm, &mut zero)
}

/// Whether a volume holds one of the cluster's images.
pub fn is_image(volume: &str) -> bool {
    volume.ends_with(hafen_operations::images::VOLUME_SUFFIX)
}

/// Activates volumes with a lock, or with `None` deactivates them.
///
/// An image is never written, and VMs on several hosts read it at once. So it is activated for reading whatever the lock, and stays
/// active: another VM on this host may be about to open it.
pub fn change(lock: Option<LockMode>, volumes: &[String]) -> Result<(), HostError> {
    let (images, disks): (Vec<String>, Vec<String>) =
        volumes.iter().cloned().partition(|volume| is_image(volume));
    for image in images.iter().filter(|_| lock.is_some()) {
        match Volume::of(image) {
            Some(replicated) => replicated.open_local_copy()?,
            None => change_locks(Some(LockMode::Shared), std::slice::from_ref(image))?,
        }
    }
    change_locks(lock, &disks)
}

/// Like [`change`], without the exception for images. It is for writing and removing them.
pub fn change_locks(lock: Option<LockMode>, volumes: &[String]) -> Result<(), HostError> {
    for volume in volumes.iter().filter_map(|volume| Volume::of(volume)) {
        lock.map_or_else(|| volume.release(), |lock| volume.activate(lock))?;
    }
    let option = lock.map_or("-an", |lock| if lock == LockMode::Shared { "-asy" } else { "-aey" });
    match &Vec::from_iter(volumes.iter().map(String::as_str).filter(|volume| Volume::of(volume).is_none()))[..]
    {
        [] => Ok(()),
        others => lvm(&[&["lvchange", option], others].concat()).map(drop),
    }
}

fn note(resource: &str) -> PathBuf {
    Path::new(NOTES_DIR).join(resource.replace('/', ""))
}

/// Returns `volumes` together with those recorded as activated for a resource.
pub fn with_noted(resource: &str, volumes: &[String]) -> Vec<String> {
    let noted = text(note(resource));
    let all: BTreeSet<&str> = noted.lines().chain(volumes.iter().map(String::as_str)).collect();
    all.into_iter().map(str::to_owned).collect()
}

/// Activates volumes on this host, or changes their lock.
pub fn activate(resource: &str, volumes: &[String], lock: LockMode) -> Result<(), HostError> {
    if let Some(volume) = volumes.iter().find(|volume| named(&format!("/dev/{volume}")).is_none()) {
        return Err(HostError::state(format!("the pool of {volume} is not started"), "See `hafen status`"));
    }
    disk::write_whole(&note(resource), with_noted(resource, volumes).join("\n").as_bytes(), 0o600)?;
    change(Some(lock), volumes)
}

/// Deactivates `volumes` and those recorded for a resource. Fails if one is open.
pub fn release(resource: &str, volumes: &[String]) -> Result<(), HostError> {
    let mut active = with_noted(resource, volumes);
    active.retain(|volume| Path::new("/dev").join(volume).exists());
    change(None, &active)?;
    disk::remove(&note(resource))
}

/// Removes one volume from a resource's record, and deactivates it unless another resource has it now. Fails if it is open.
pub fn release_one(resource: &str, volume: &str) -> Result<(), HostError> {
    let mut others = with_noted(resource, &[]);
    others.retain(|other| other != volume);
    let lists_it = |file: &PathBuf| *file != note(resource) && text(file).lines().any(|line| line == volume);
    if !entries(NOTES_DIR).iter().any(lists_it) && Path::new("/dev").join(volume).exists() {
        change(None, &[volume.to_owned()])?;
    }
    disk::write_whole(&note(resource), others.join("\n").as_bytes(), 0o600)
}

/// Returns the name and PID of each process that has a device open.
fn users(device: &Path) -> Vec<String> {
    hafen_sys::process_ids()
        .unwrap_or_default()
        .into_iter()
        .filter(|pid| hafen_sys::process_has_open(*pid, device))
        .map(|pid| format!("{} (process {pid})", text(format!("/proc/{pid}/comm"))))
        .collect()
}

pub(super) fn unlock_here(resource: &str, disks: &[String]) -> Result<(), HostError> {
    let volumes: Vec<String> = disks.iter().filter_map(|disk| named(disk)).collect();
    release(resource, &volumes).map_err(|error| {
        match disks.iter().map(|disk| (disk, users(disk.as_ref()))).find(|(_, users)| !users.is_empty()) {
            Some((disk, users)) => {
                HostError::state(format!("{disk} is open in {}", users.join(", ")), "End that")
            }
            None => error,
        }
    })
}

/// Makes all hosts deactivate the disks of a stopped VM. Returns the hosts that failed, each with its error.
pub fn unlock(host: &Host, resource: &str, disks: &[String]) -> Result<Vec<(String, HostError)>, HostError> {
    let call = UnlockVolumes { resource: resource.to_owned(), disks: disks.to_vec() };
    let answers = send_to_all(host, &call, requests::unlock)?;
    Ok(answers.into_iter().filter_map(|(name, answer)| Some((name, answer.err()?))).collect())
}

/// Activates volumes exclusively. If that fails, asks the other hosts to release what a migration left active but unused, and
/// retries.
pub fn own(resource: &str, volumes: &[String]) -> Result<(), HostError> {
    activate(resource, volumes, LockMode::Exclusive).or_else(|_| {
        let host = Host::this(Paths::default())?;
        std::thread::scope(|scope| {
            for node in host.others(&host.corosync_conf()?) {
                let host = &host;
                let call = ReleaseVolumes { resource: resource.to_owned() };
                scope.spawn(move || send(host, &node.name, call, requests::release));
            }
            Ok::<_, HostError>(())
        })?;
        activate(resource, volumes, LockMode::Exclusive)
    })
}

/// Activates volumes with a shared lock on this host and on a migration's target.
pub fn share(resource: &str, volumes: &[String], target: &str) -> Result<(), HostError> {
    activate(resource, volumes, LockMode::Shared)?;
    let call = ShareVolumes { resource: resource.to_owned(), volumes: volumes.to_vec() };
    send(&Host::this(Paths::default())?, target, call, requests::share)
}
