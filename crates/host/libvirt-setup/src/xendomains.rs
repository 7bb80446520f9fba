//! Keeps Xen's `xendomains` service from saving, restoring, migrating or starting VMs.
//!
//! By default it saves all domains at shutdown, and restores them at boot before the cluster starts. A VM that has run on another
//! host meanwhile then runs twice, with memory that is older than its disks.

use std::fs;
use std::path::PathBuf;

use hafen_peer::request::vm::ManagedVm;
use hafen_system::{Host, HostError, Paths, disk};

use crate::conf_file::ConfFile;
use crate::managed_vms::{self, VmFiles};
use crate::{in_time, libvirtd, xen_autostart};

pub(super) const CONF: &str = "/etc/default/xendomains";
const SAVE: &str = "XENDOMAINS_SAVE";
/// The settings to clear. Debian's script treats any non-empty value as "on", including `false`.
const SWITCHES: [&str; 3] = [SAVE, "XENDOMAINS_RESTORE", "XENDOMAINS_MIGRATE"];
const DEFAULT_SAVE_FOLDER: &str = "/var/lib/xen/save";
/// Subdirectory for stale saved images. The script restores only plain files.
const STALE_FOLDER: &str = ".stale";
/// Drop-in that forbids a manual stop of xendomains. The unit stays enabled: at shutdown it runs after the drain, and shuts down
/// the remaining VMs.
const DROP_IN: (&str, &str) = (
    "/etc/systemd/system/xendomains.service.d/hafen.conf",
    "# Written by Hafen: stopping this unit by hand would shut down the cluster's VMs.\n[Unit]\nRefuseManualStop=yes\n",
);

pub(super) fn is_installed(paths: &Paths) -> bool {
    paths.at(CONF).exists() || paths.at("/etc/init.d/xendomains").exists()
}

fn is_on(conf: &ConfFile, key: &str) -> bool {
    conf.values(key).any(|value| !value.is_empty())
}

/// Whether the service can save, restore, migrate or stop the cluster's VMs.
pub(super) fn is_armed(host: &Host) -> Result<bool, HostError> {
    let conf = ConfFile::load(&host.paths, CONF)?;
    let is_unguarded = libvirtd::has_systemd(host) && !host.paths.at(DROP_IN.0).exists();
    Ok(is_installed(&host.paths) && (is_unguarded || SWITCHES.iter().any(|key| is_on(&conf, key))))
}

/// The folder in which images were saved before Hafen turned that off.
fn save_folder(paths: &Paths) -> Result<PathBuf, HostError> {
    let mut conf = ConfFile::load(paths, CONF)?;
    conf.restore();
    Ok(paths.at(conf
        .values(SAVE)
        .filter(|value| value.starts_with('/'))
        .last()
        .unwrap_or(DEFAULT_SAVE_FOLDER)))
}

/// Returns the resource ID and image path of each cluster VM that has a saved image on this host.
pub(super) fn saved_images(paths: &Paths, vms: &[ManagedVm]) -> Result<Vec<(String, PathBuf)>, HostError> {
    let folder = save_folder(paths)?;
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let image = |vm: &ManagedVm| Some((vm.id.clone(), folder.join(vm.xen_name(paths)?)));
    Ok(vms.iter().filter_map(image).filter(|(_, image)| image.is_file()).collect())
}

/// Disables saving, restoring and migrating. For the cluster's VMs, also turns autostart off and moves saved images aside.
/// Returns notes for the user.
pub(super) fn disarm(host: &Host) -> Result<Vec<String>, HostError> {
    let (paths, mut notes) = (host.paths.clone(), Vec::new());
    let mut conf = ConfFile::load(&paths, CONF)?;
    for key in SWITCHES {
        if is_on(&conf, key) {
            conf.set(&format!("{key}=\"\""));
        }
    }
    if conf.is_changed() {
        notes.push(format!("xendomains no longer saves, restores or migrates VMs. See {CONF}"));
    }
    conf.save()?;
    if libvirtd::has_systemd(host) {
        disk::write_whole(&paths.at(DROP_IN.0), DROP_IN.1.as_bytes(), 0o644)?;
        libvirtd::systemctl(&["daemon-reload"])?;
    }
    let (folder, vms) = (save_folder(&paths)?, managed_vms::of_cluster(host));
    let stale = folder.join(STALE_FOLDER);
    let (ended, images) = in_time("reading the VMs' definitions", move || {
        Ok((xen_autostart::end(&paths, &vms)?, saved_images(&paths, &vms)?))
    })?;
    notes.extend(ended);
    for (vm, image) in images {
        let target = stale.join(image.file_name().unwrap_or_default());
        disk::create_folder(&stale, 0o700)?;
        fs::rename(&image, &target).map_err(HostError::system("move", &image))?;
        notes.push(format!(
            "the saved image of {vm} may be older than its disks. It is now {}",
            target.display()
        ));
    }
    let others = fs::read_dir(&folder).into_iter().flatten().flatten().map(|entry| entry.path());
    notes.extend(others.filter(|path| path.is_file()).map(|path| {
        format!(
            "{} is not restored at boot. Use 'xl restore' only if that VM has not run since it was saved",
            path.display()
        )
    }));
    Ok(notes)
}

/// Reverts [`disarm`]. Moved images stay aside and autostart stays off, since those VMs run on other hosts.
pub(super) fn restore(host: &Host) -> Result<(), HostError> {
    let mut conf = ConfFile::load(&host.paths, CONF)?;
    let skipped = xen_autostart::skipped(&conf);
    conf.restore();
    xen_autostart::set_skipped(&mut conf, &skipped);
    conf.save()?;
    if host.paths.at(DROP_IN.0).exists() {
        disk::remove(&host.paths.at(DROP_IN.0))?;
        libvirtd::systemctl(&["daemon-reload"])?;
    }
    Ok(())
}
