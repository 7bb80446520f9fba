//! The volumes of `drbd` pools. Each is a DRBD resource, backed by an LVM volume on each of two hosts.
//!
//! A volume is primary only on the host that runs its VM, and only if that host has or reaches current data. Two primaries are
//! allowed only during a live migration. Otherwise two hosts could write to one disk, or a VM could start on stale data.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use hafen_peer::request::site::DrbdAction;
use hafen_site_config::drbd::{self, FIRST_VOLUME_MINOR, FencePeerHandler, Mirror};
use hafen_system::inspect::{entries, name_of, text};
use hafen_system::local_daemon::cluster;
use hafen_system::{Host, HostError, Paths, disk, services};
use serde::{Deserialize, Serialize};

use super::replacement::Group;
use super::{POLL_INTERVAL, awaited, order, outdated, peer, run, split_mark, state, states};
use crate::volumes::{LockMode, POOLS_DIR, extend, is_name, lvm, zero};

/// Contains a file for each volume in a live migration, with this host's role: `source` or `target`.
const SHARED_DIR: &str = "/run/hafen/shared";
/// Timeout for zeroing a volume.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(24 * 3600);
/// Number of attempts to demote. One may fail, because udev briefly opens a device after a writer closes it.
const DEMOTE_ATTEMPTS: u32 = 10;

/// A pool's parameters, as recorded when its agent started it on this host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    /// Its name in the site file.
    pub name: String,
    /// The local volume group.
    pub group: String,
    /// Its two hosts.
    pub mirror: Mirror,
}

fn mark(pool: &str) -> PathBuf {
    // No volume group has this name.
    Path::new(POOLS_DIR).join(format!("@{pool}"))
}

fn this_host() -> Result<Host, HostError> {
    Host::this(Paths::default())
}

impl Pool {
    /// Returns the pool with this name, if it is started on this host.
    pub fn started(name: &str) -> Option<Self> {
        serde_json::from_str(&text(mark(Some(name).filter(|name| is_name(name))?))).ok()
    }

    fn resources(&self) -> Vec<String> {
        let own =
            |path: PathBuf| Some(name_of(&path).strip_prefix("hafen-")?.strip_suffix(".res")?.to_owned());
        entries(drbd::FOLDER)
            .into_iter()
            .filter_map(own)
            .filter(|name| name.starts_with(&format!("{}.", self.name)))
            .collect()
    }

    fn write(&self, volume: &Volume, minor: u16, secret: Option<&str>) -> Result<(), HostError> {
        let disk = |_: &str| format!("/dev/{}", self.backing(volume));
        let text = drbd::resource(
            &volume.resource(),
            minor,
            &self.mirror,
            &disk,
            FencePeerHandler::Hafen,
            super::version(),
            secret,
        );
        disk::write_whole(
            drbd::path(&volume.resource()).as_ref(),
            text.as_bytes(),
            if secret.is_some() { 0o600 } else { 0o644 },
        )
    }

    fn backing(&self, volume: &Volume) -> String {
        format!("{}/{}", self.group, volume.resource())
    }

    /// Brings the pool's volumes up as secondaries. A volume that fails only causes a warning.
    pub fn start(&self) -> Result<(), HostError> {
        services::output(Path::new("modprobe"), &["drbd"], super::TIMEOUT)?;
        let (host, group) = (this_host()?, Group::read(&self.group)?);
        for volume in self.resources().iter().filter_map(|name| Volume::of_resource(name)) {
            let name = volume.resource();
            let up = minor(&name)
                .map(|minor| self.write(&volume, minor, drbd::secret_in(&text(drbd::path(&name)))))
                .transpose()
                .and_then(|_| group.prepare(&host, &name));
            if let Err(error) = up.and_then(|()| run(&["adjust", &name])) {
                eprintln!("WARNING: {error}");
            }
        }
        hafen_sys::closed_folder(POOLS_DIR.as_ref()).map_err(HostError::system("create", POOLS_DIR))?;
        disk::write_whole(&mark(&self.name), &serde_json::to_vec(self).unwrap_or_default(), 0o600)
    }

    /// Takes the pool's volumes down. Fails if one is open.
    pub fn stop(&self) -> Result<(), HostError> {
        let up = states();
        for name in self.resources().iter().filter(|name| up.contains_key(*name)) {
            Volume::of_resource(name).iter().try_for_each(Volume::release)?;
            run(&["down", name])?;
        }
        disk::remove(&mark(&self.name))
    }

    /// Cleans up after completed resyncs and interrupted migrations.
    pub fn tidy(&self) -> Result<(), HostError> {
        let host = this_host()?;
        let cib = cluster(&host)?.cib(false).map_err(|failure| HostError::state(failure.to_string(), ""))?;
        for name in self.resources() {
            // The peer will return without `allow-two-primaries`, and both sides must have the same setting.
            if text(shared_mark(&name)) == "source" && !state(&name)?.is_connected() {
                end_sharing(&name)?;
            }
            outdated::forget(&host, &cib, &name)?;
        }
        Ok(())
    }
}

fn minor(name: &str) -> Option<u16> {
    text(drbd::path(name))
        .lines()
        .find_map(|line| line.trim().strip_prefix("device minor ")?.strip_suffix(';')?.parse().ok())
}

/// Returns the file that holds a volume's shared secret until the volume is created.
pub(super) fn secret_file(name: &str) -> PathBuf {
    Path::new("/run/hafen/drbd-secrets").join(name)
}

fn shared_mark(name: &str) -> PathBuf {
    Path::new(SHARED_DIR).join(name)
}

/// Whether this host is the target of a migration of this volume.
pub(super) fn is_target(name: &str) -> bool {
    text(shared_mark(name)) == "target"
}

/// Turns `allow-two-primaries` off after a migration. DRBD refuses that while both hosts are primary.
fn end_sharing(name: &str) -> Result<(), HostError> {
    if shared_mark(name).exists() && state(name)?.connection != "StandAlone" {
        run(&["net-options", "--allow-two-primaries=no", name])?;
    }
    disk::remove(&shared_mark(name))
}

/// A volume of a `drbd` pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    pool: String,
    name: String,
}

impl Volume {
    /// Parses `hafen/POOL/NAME`, the volume's path below `/dev`.
    pub fn of(volume: &str) -> Option<Self> {
        let (pool, name) = volume.strip_prefix("hafen/")?.split_once('/')?;
        (is_name(pool) && is_name(name)).then(|| Self { pool: pool.to_owned(), name: name.to_owned() })
    }

    pub(super) fn of_resource(name: &str) -> Option<Self> {
        Self::of(&format!("hafen/{}", name.replacen('.', "/", 1)))
    }

    fn resource(&self) -> String {
        format!("{}.{}", self.pool, self.name)
    }

    /// Returns the path that the VM uses. It is a symlink that exists while this host is primary.
    pub(super) fn path(&self) -> String {
        format!("/dev/hafen/{}/{}", self.pool, self.name)
    }

    /// Returns the volume's pool. Fails if that is not started on this host.
    pub fn pool(&self) -> Result<Pool, HostError> {
        Pool::started(&self.pool).ok_or_else(|| {
            HostError::state(format!("the pool {} is not started", self.pool), "See `hafen status`")
        })
    }

    /// Whether this host has a resource file for the volume.
    pub fn exists(&self) -> bool {
        minor(&self.resource()).is_some()
    }

    pub fn size_mib(&self) -> Result<u64, HostError> {
        Ok(state(&self.resource())?.size_kib >> 10)
    }

    /// Promotes this host: to the only primary, or with a shared lock to one of two, for a migration.
    pub fn activate(&self, lock: LockMode) -> Result<(), HostError> {
        let (host, name) = (this_host()?, self.resource());
        let peer = peer(&host, &name)?;
        let now = awaited(&name, |one| one.is_split || one.has_data())?;
        let refuse = |(what, fix): (String, String)| Err(HostError::state(what, fix));
        let is_source = now.role == "Primary" && !is_target(&name);
        let is_usable = if lock == LockMode::Shared {
            now.allows_migration(is_source)
        } else {
            now.role == "Primary" || now.has_data() && !now.is_split
        };
        if !is_usable {
            return refuse(now.trouble(&name, &host.name, &peer).unwrap_or((
                format!(
                    "{name} has no current copy on {}",
                    if now.disk == "UpToDate" { &peer } else { &host.name }
                ),
                "See `hafen status`".to_owned(),
            )));
        }
        if lock == LockMode::Shared {
            disk::write_whole(&shared_mark(&name), if is_source { b"source" } else { b"target" }, 0o600)?;
            run(&["net-options", "--allow-two-primaries=yes", &name])?;
        } else if now.peer_role == "Primary" {
            return refuse((format!("{peer} has {name} in use"), String::new()));
        } else {
            end_sharing(&name)?;
        }
        run(&["primary", &name])?;
        let (path, device) = (PathBuf::from(self.path()), format!("/dev/drbd{}", now.minor));
        if !path.exists() {
            path.parent()
                .map_or(Ok(()), fs::create_dir_all)
                .and_then(|()| std::os::unix::fs::symlink(device, &path))
                .map_err(HostError::system("create", &path))?;
        }
        Ok(())
    }

    /// Whether both hosts are connected, and have the same data.
    pub fn is_in_step(&self) -> Result<bool, HostError> {
        Ok(state(&self.resource())?.is_in_step())
    }

    /// Lets this host read a volume that is never written again. DRBD gives a secondary no access, so the path leads to this host's
    /// copy below it.
    pub fn open_local_copy(&self) -> Result<(), HostError> {
        let (name, path) = (self.resource(), PathBuf::from(self.path()));
        if path.exists() {
            return Ok(());
        }
        // A copy that is being rebuilt lacks data. An outdated one is whole, since nothing was written after its creation.
        let is_whole = |disk: &str| ["UpToDate", "Consistent", "Outdated"].contains(&disk);
        if !is_whole(&awaited(&name, |one| is_whole(&one.disk))?.disk) {
            return Err(HostError::state(
                format!("this host has no complete copy of {name}"),
                "See `hafen status`",
            ));
        }
        // DRBD writes past the cache of that device, which may hold what it had before.
        let device = format!("/dev/{}", self.pool()?.backing(self));
        services::output(Path::new("blockdev"), &["--flushbufs", &device], super::TIMEOUT)?;
        let linked = path
            .parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| std::os::unix::fs::symlink(device, &path));
        // Another VM may have made the link meanwhile.
        linked
            .or_else(|error| if path.exists() { Ok(()) } else { Err(error) })
            .map_err(HostError::system("create", &path))
    }

    /// Returns the device below the volume on this host, and the size of the data at its start. Reading it keeps no host from
    /// becoming primary. Fails unless this copy is current.
    pub fn current_copy(&self) -> Result<(String, u64), HostError> {
        let now = state(&self.resource())?;
        if now.disk != "UpToDate" || now.is_split {
            let what = format!("this host has no current copy of {}", self.resource());
            return Err(HostError::state(what, "See `hafen status`"));
        }
        Ok((format!("/dev/{}", self.pool()?.backing(self)), now.size_kib << 10))
    }

    /// Demotes this host to secondary. Fails while the volume is open.
    pub fn release(&self) -> Result<(), HostError> {
        let name = self.resource();
        let mut demoted = run(&["secondary", &name]);
        for _ in 1..DEMOTE_ATTEMPTS {
            demoted = demoted.or_else(|_| {
                thread::sleep(POLL_INTERVAL);
                run(&["secondary", &name])
            });
        }
        demoted?;
        let _ = fs::remove_file(self.path());
        end_sharing(&name)
    }

    /// Creates the volume on both hosts. Both copies are zeroed, so no initial sync is needed.
    pub fn create(&self, mib: u64) -> Result<(), HostError> {
        let (host, name, pool) = (this_host()?, self.resource(), self.pool()?);
        if self.exists() {
            return Err(HostError::input(
                format!("{} exists already", self.path()),
                "Delete it, or choose another name",
            ));
        }
        let peer = pool.mirror.peer(&host.name).unwrap_or_default();
        let taken = run(&["sh-minor", "all"]).unwrap_or_default();
        let free = (FIRST_VOLUME_MINOR..u16::MAX / 2)
            .find(|minor| taken.split_whitespace().all(|one| one.parse() != Ok(*minor)));
        let act = DrbdAction::Create(
            mib,
            free.ok_or_else(|| HostError::state("DRBD has no free minor number", ""))?,
        );
        // A host with an older release rejects the secret. The volume then has none.
        let secret = DrbdAction::Authenticate(super::new_secret()?);
        match order(&host, peer, &name, secret.clone()) {
            Ok(()) => super::answer(&host, &name, &secret)?,
            Err(_) => disk::remove(&secret_file(&name))?,
        }
        order(&host, peer, &name, act.clone())?;
        let made = answer(&host, &name, &act).and_then(|()| {
            match awaited(&name, |one| one.peer_disk == "Inconsistent")?.is_connected() {
                true => run(&["new-current-uuid", "--clear-bitmap", &format!("{name}/0")]).map(drop),
                false => Err(HostError::unreachable(
                    format!("{name} does not reach {peer}"),
                    "Open the TCP ports from 7888 on in the replication network",
                )),
            }
        });
        made.inspect_err(|_| {
            [peer, &host.name].into_iter().for_each(|to| drop(order(&host, to, &name, DrbdAction::Remove)))
        })
    }

    /// Grows the volume on both hosts to `mib`. This host must be primary.
    pub fn grow(&self, mib: u64) -> Result<(), HostError> {
        let (host, name) = (this_host()?, self.resource());
        let peer = peer(&host, &name)?;
        let now = state(&name)?;
        if !now.is_in_step() {
            return Err(HostError::state(
                format!("{name} is not the same on {peer} now"),
                "See `hafen status`",
            ));
        }
        [&peer, &host.name]
            .into_iter()
            .try_for_each(|to| order(&host, to, &name, DrbdAction::Extend(mib)))?;
        // The drbdadm for DRBD 8.4 does not accept `--assume-clean`.
        services::output(
            Path::new("drbdsetup"),
            &["resize", &now.minor.to_string(), "--assume-clean"],
            super::TIMEOUT,
        )
        .map(drop)
    }

    /// Deletes what an interrupted [`Self::create`] has left on either host.
    pub fn discard(&self) -> Result<(), HostError> {
        let (host, name, pool) = (this_host()?, self.resource(), self.pool()?);
        if states().contains_key(&name) {
            return self.remove();
        }
        [pool.mirror.peer(&host.name).unwrap_or_default(), &host.name]
            .into_iter()
            .try_for_each(|to| order(&host, to, &name, DrbdAction::Remove))
    }

    /// Deletes the volume on both hosts.
    pub fn remove(&self) -> Result<(), HostError> {
        let (host, name) = (this_host()?, self.resource());
        let peer = peer(&host, &name)?;
        self.release()?;
        [&peer, &host.name].into_iter().try_for_each(|to| order(&host, to, &name, DrbdAction::Remove))?;
        outdated::erase(&host, &name, &peer)
    }
}

/// Creates, extends or deletes this host's copy of a volume.
pub(super) fn answer(host: &Host, name: &str, act: &DrbdAction) -> Result<(), HostError> {
    let volume =
        Volume::of_resource(name).ok_or_else(|| HostError::input(format!("{name} is no volume"), ""))?;
    let pool = volume.pool().map_err(|error| HostError::state(format!("{}: {error}", host.name), ""))?;
    let backing = pool.backing(&volume);
    // DRBD keeps its metadata at the end: 32 KiB per GiB, plus a small fixed part.
    let with_metadata = |mib: u64| mib + (mib >> 15) + 1;
    match *act {
        DrbdAction::Create(mib, minor) => {
            let secret = disk::read_text_optional(&secret_file(name))?;
            disk::remove(&secret_file(name))?;
            lvm(&[
                "lvcreate",
                "--yes",
                "--zero",
                "n",
                "--wipesignatures",
                "n",
                "--size",
                &format!("{}m", with_metadata(mib)),
                "--name",
                name,
                &pool.group,
            ])?;
            let made = zero(&backing)
                .and_then(|()| pool.write(&volume, minor, secret.as_deref()))
                .and_then(|()| run(&["create-md", "--force", name]))
                .and_then(|_| run(&["up", name]));
            made.map(drop).inspect_err(|_| drop(answer(host, name, &DrbdAction::Remove)))
        }
        DrbdAction::Extend(mib) => extend(&backing, with_metadata(mib)),
        _ => {
            if let Some(now) = states().get(name) {
                if now.role == "Primary" {
                    return Err(HostError::state(format!("{} has {name} in use", host.name), ""));
                }
                run(&["down", name])?;
            }
            if lvm(&["lvs", &backing]).is_ok() {
                lvm(&["lvremove", "--yes", &backing])?;
            }
            disk::remove(&split_mark(name)).and_then(|()| disk::remove(drbd::path(name).as_ref()))
        }
    }
}
