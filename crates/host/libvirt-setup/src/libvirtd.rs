//! Configures and restarts libvirt's services. VMs keep running throughout.

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use hafen_system::services::{self, Service, ServiceManager};
use hafen_system::{Host, HostError, Paths, disk};

use crate::settings::LIBVIRTD_CONF;

const SYSTEMCTL_TIMEOUT: Duration = Duration::from_secs(90);
const READY_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const TLS_SOCKET: &str = "libvirtd-tls.socket";
/// Marker of a pending restart. It is created before a file is changed, and removed once libvirtd has restarted.
const RESTART_DUE: &str = "/run/hafen/libvirt-restart-due";
/// systemd does not start a socket while its service runs. With this drop-in, a restart of the service starts the socket in
/// between.
const TLS_DROP_IN: (&str, &str) = (
    "/etc/systemd/system/libvirtd.service.d/hafen.conf",
    "# Written by Hafen: the channel for live migration.\n[Unit]\nWants=libvirtd-tls.socket\nAfter=libvirtd-tls.socket\n",
);
/// Drop-in that forbids a manual stop of libvirt-guests. The unit stays enabled: at shutdown it runs after the drain, and shuts
/// down the VMs outside the cluster.
const GUESTS_DROP_IN: (&str, &str) = (
    "/etc/systemd/system/libvirt-guests.service.d/hafen.conf",
    "# Written by Hafen: stopping this unit by hand would shut down the cluster's guests.\n[Unit]\nRefuseManualStop=yes\n",
);

pub(super) fn is_installed(paths: &Paths) -> bool {
    paths.at(LIBVIRTD_CONF).exists() && paths.at("/usr/sbin/libvirtd").exists()
}

pub(super) fn has_systemd(host: &Host) -> bool {
    *host.services.manager() == ServiceManager::Systemd
}

pub(super) fn systemctl(arguments: &[&str]) -> Result<(), HostError> {
    services::output(Path::new("systemctl"), arguments, SYSTEMCTL_TIMEOUT).map(drop)
}

fn is_active(unit: &str) -> bool {
    systemctl(&["is-active", "--quiet", unit]).is_ok()
}

/// Fails if starting libvirtd would stop another service.
pub(super) fn must_be_safe_to_start(host: &Host) -> Result<(), HostError> {
    if !has_systemd(host) {
        return Ok(());
    }
    if host.paths.at("/proc/xen/capabilities").exists() && is_active("xendomains.service") {
        return Err(HostError::state(
            "starting libvirtd would stop xendomains, and with it the Xen guests",
            "Guests of xl need no libvirt. To use libvirt, disable xendomains and reboot",
        ));
    }
    if host.paths.at("/usr/sbin/virtqemud").exists() && is_active("virtqemud.socket") {
        return Err(HostError::state(
            "this host uses libvirt's modular daemons, and Hafen sets up only libvirtd",
            "Switch it to libvirtd",
        ));
    }
    Ok(())
}

/// Whether libvirt-guests can be stopped by hand.
pub(super) fn guests_unit_is_unguarded(host: &Host) -> bool {
    has_systemd(host) && !host.paths.at(GUESTS_DROP_IN.0).exists()
}

/// Sets up the systemd units. With `tls`, libvirtd listens for TLS after its next restart.
pub(super) fn set_units(host: &Host, tls: bool) -> Result<(), HostError> {
    if !has_systemd(host) {
        return Ok(());
    }
    // A masked socket means that the user runs libvirtd with --listen.
    let unit = fs::read_link(host.paths.at("/etc/systemd/system").join(TLS_SOCKET));
    let tls = tls && !unit.is_ok_and(|target| target == Path::new("/dev/null"));
    for (path, text) in [GUESTS_DROP_IN].into_iter().chain(tls.then_some(TLS_DROP_IN)) {
        disk::write_whole(&host.paths.at(path), text.as_bytes(), 0o644)?;
    }
    if tls {
        systemctl(&["enable", "--no-reload", TLS_SOCKET])?;
        if !is_active(TLS_SOCKET) {
            plan_restart(&host.paths)?;
        }
    }
    systemctl(&["daemon-reload"])
}

/// Reverts [`set_units`]. With `keep_tls`, the socket stays enabled for the user's own certificates.
pub(super) fn restore_units(host: &Host, keep_tls: bool) -> Result<(), HostError> {
    if !has_systemd(host) {
        return Ok(());
    }
    if !keep_tls && is_installed(&host.paths) && host.paths.at(TLS_DROP_IN.0).exists() {
        systemctl(&["disable", "--now", "--no-reload", TLS_SOCKET])?;
    }
    for (path, _) in [GUESTS_DROP_IN, TLS_DROP_IN] {
        disk::remove(&host.paths.at(path))?;
    }
    systemctl(&["daemon-reload"])?;
    // A libvirtd that failed with our settings has reached its start limit. Errors are ignored: a unit that is not loaded needs
    // no reset.
    let _ = systemctl(&["reset-failed", "libvirtd*"]);
    Ok(())
}

pub(super) fn plan_restart(paths: &Paths) -> Result<(), HostError> {
    disk::write_whole(&paths.at(RESTART_DUE), b"", 0o600)
}

pub(super) fn restart_is_due(paths: &Paths) -> bool {
    paths.at(RESTART_DUE).exists()
}

pub(super) fn restart(host: &Host) -> Result<(), HostError> {
    must_be_safe_to_start(host)?;
    let socket = host.paths.at("/run/libvirt/libvirt-sock");
    // systemd waits until libvirtd is ready. Another service manager may not.
    let waits = !has_systemd(host) && socket.exists();
    host.services.restart(Service::Libvirt)?;
    let end = Instant::now() + READY_TIMEOUT;
    while waits && UnixStream::connect(&socket).is_err() {
        if Instant::now() >= end {
            return Err(HostError::state("libvirtd did not come back after its restart", "Check its log"));
        }
        thread::sleep(POLL_INTERVAL);
    }
    disk::remove(&host.paths.at(RESTART_DUE))
}

/// Returns the running QEMU VMs, each with whether it has a job that a restart of libvirtd would break, such as a migration or a
/// backup.
pub(super) fn running_vms(paths: &Paths) -> Vec<(String, bool)> {
    let vm = |entry: fs::DirEntry| {
        let name = entry.file_name().to_str()?.strip_suffix(".xml")?.to_owned();
        let status = fs::read_to_string(entry.path()).ok()?;
        let job = status.split_once(" async='");
        Some((name, job.is_some_and(|(_, job)| !job.starts_with("none'"))))
    };
    fs::read_dir(paths.at("/run/libvirt/qemu")).into_iter().flatten().flatten().filter_map(vm).collect()
}
