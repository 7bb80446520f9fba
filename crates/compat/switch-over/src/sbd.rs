//! Takes a cluster with SBD over, and gives it back.
//!
//! `sbd` resets its host when Pacemaker vanishes, or when its disk is overwritten. So each host ends `sbd` cleanly before it stops
//! Pacemaker, and the disk stays untouched until `finish`. SBD's fence agents report success even if the target runs no `sbd`, so
//! Hafen's configuration never has them, and Pacemaker's nodes stay in maintenance until `sbd` runs again.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::views::FencingDevice;
use hafen_cib::{Cib, Element};
use hafen_client::Waiting;
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::services::{self, Service, ServiceManager};
use hafen_system::surroundings::processes_named;
use hafen_system::{Host, HostError, disk, inspect, watchdogs};

const PROGRAM: &str = "sbd";
const AGENTS: [&str; 2] = ["external/sbd", "fence_sbd"];
/// The agents' parameters that list the disks.
const DISK_PARAMETERS: [&str; 2] = ["sbd_device", "devices"];
const SETTINGS: [&str; 2] = ["/etc/default/sbd", "/etc/sysconfig/sbd"];
const PID_FILE: &str = "/run/sbd.pid";
/// The link that exists while the unit is enabled. Corosync then does not start without `sbd`.
const ENABLED: &str = "/etc/systemd/system/corosync.service.requires/sbd.service";
/// A marker from before `sbd` is disabled until it runs again.
const STOPPED: &str = "/etc/hafen/sbd-stopped";
/// The properties with which Pacemaker relies on the watchdog that `sbd` feeds.
const PROPERTIES: [&str; 3] = ["have-watchdog", "stonith-watchdog-timeout", "fencing-watchdog-timeout"];
/// Timeout for `sbd` to end, and for one of its commands.
const TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(50);

fn is_sbd(device: &FencingDevice<'_>) -> bool {
    AGENTS.contains(&device.agent())
}

/// Whether Pacemaker's configuration relies on SBD.
#[must_use]
pub fn is_used(cib: &Cib) -> bool {
    cib.property_boolean("have-watchdog") || cib.fencing_devices().any(|device| is_sbd(&device))
}

/// Returns SBD's disks: those in this host's settings, or else those of the fence device. Empty for diskless SBD.
#[must_use]
pub fn disks(host: &Host, cib: &Cib) -> Vec<String> {
    let of_device = || {
        let mut devices = cib.fencing_devices().filter(is_sbd);
        devices.find_map(|device| DISK_PARAMETERS.iter().find_map(|name| device.parameter(name)))
    };
    let list = setting(host, "SBD_DEVICE").or_else(|| of_device().map(str::to_owned)).unwrap_or_default();
    list.split([';', ',']).map(str::trim).filter(|path| !path.is_empty()).map(str::to_owned).collect()
}

fn setting(host: &Host, name: &str) -> Option<String> {
    let text =
        SETTINGS.iter().map(|file| inspect::text(host.paths.at(file))).find(|text| !text.is_empty())?;
    let value = text.lines().rev().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix('='))?;
    Some(value.trim().trim_matches(['"', '\'']).to_owned()).filter(|value| !value.is_empty())
}

/// Returns the obstacles in the configuration, which are the same on all hosts.
pub(crate) fn obstacles_in(cib: &Cib) -> Vec<String> {
    let devices: Vec<&str> = cib.fencing_devices().filter(is_sbd).map(FencingDevice::id).collect();
    let mixed = cib.fencing_levels().filter(|level| {
        level.devices().any(|id| devices.contains(&id)) && !level.devices().all(|id| devices.contains(&id))
    });
    let mut found: Vec<String> = mixed
        .map(|level| {
            let id = level.element().id().unwrap_or_default();
            format!(
                "the fencing level {id} needs SBD together with another device. Give SBD a level of its own"
            )
        })
        .collect();
    let is_diskless = is_used(cib) && cib.fencing_devices().all(FencingDevice::is_watchdog);
    if is_diskless && cib.host_names().count() == 2 {
        found.push(
            "diskless SBD is the only fencing of two hosts, and Hafen does not rely on watchdogs alone there. Give SBD a disk, or \
             add a fence device"
                .to_owned(),
        );
    }
    found
}

/// Returns the obstacles on this host.
pub(crate) fn obstacles_here(host: &Host, cib: &Cib) -> Vec<String> {
    let all = watchdogs::all(&host.paths);
    let mut found: Vec<String> = all
        .iter()
        .filter(|one| one.nowayout && one.holder.as_deref() == Some(PROGRAM))
        .map(|one| {
            format!(
                "{} cannot be disarmed (nowayout), so stopping sbd would reset {}. Load its driver with nowayout=0, and reboot one \
                 host at a time",
                one.path, host.name
            )
        })
        .collect();
    if is_used(cib) && all.is_empty() {
        found.push(format!(
            "{} has no watchdog, which Hafen needs in place of SBD. Load its driver",
            host.name
        ));
    }
    found
}

/// Returns why the end of `sbd` on one host would reset the other.
///
/// Corosync keeps running, so the remaining hosts keep their quorum. But with `two_node`, `sbd` cannot trust that quorum: once its
/// peer has ended, it lives on its disk alone.
pub(crate) fn obstacle_of_two(host: &Host, cib: &Cib, conf: &CorosyncConf) -> Option<String> {
    if conf.value("quorum", "two_node") != Some("1") || !runs(host) {
        return None;
    }
    let disks = disks(host, cib);
    if disks.is_empty() {
        return Some(
            "with two_node and diskless SBD, the end of sbd on one host can reset the other. Give SBD a disk, or the cluster a \
             quorum device"
                .to_owned(),
        );
    }
    disks.iter().find_map(|path| {
        let error = tool(host, path, "dump").err()?;
        Some(format!(
            "sbd cannot read {path} ({error}). With two_node, it needs that disk as soon as it has ended on the other host. \
             Repair the storage"
        ))
    })
}

/// Removes SBD's fence devices and properties from a copy of Pacemaker's CIB.
pub(crate) fn remove_from(cib: &mut Cib) {
    if !is_used(cib) {
        return;
    }
    let devices = cib.fencing_devices().filter(|device| is_sbd(device) || device.is_watchdog());
    let ids: Vec<String> = devices.map(|device| device.id().to_owned()).collect();
    let deleted = hafen_crm_language::delete(cib, &ids);
    debug_assert!(deleted.is_ok(), "existing primitives can be deleted");
    let pairs = cib.crm_config().into_iter().flat_map(Element::descendants);
    let pairs = pairs.filter(|pair| pair.attribute("name").is_some_and(|name| PROPERTIES.contains(&name)));
    for pair in pairs.map(Element::node).collect::<Vec<_>>() {
        cib.document_mut().remove(pair);
    }
}

fn runs(host: &Host) -> bool {
    !processes_named(&host.paths, PROGRAM).is_empty()
}

/// Gives the service manager an order that [`hafen_system::services::Services`] would skip or combine with another.
fn order(host: &Host, verb: &str, service: &str) -> Result<(), HostError> {
    let program = match host.services.manager() {
        ServiceManager::Program(program) => program.as_path(),
        ServiceManager::Systemd | ServiceManager::Nobody => Path::new("systemctl"),
    };
    services::output(program, &[verb, service], 5 * TIMEOUT).map(drop)
}

/// Whether the switch-over has stopped `sbd` on this host.
pub(crate) fn was_stopped(host: &Host) -> bool {
    host.paths.at(STOPPED).exists()
}

fn disable(host: &Host) -> Result<(), HostError> {
    disk::write_whole(&host.paths.at(STOPPED), b"", 0o644)?;
    order(host, "disable", PROGRAM)
}

/// Disables `sbd` and ends it cleanly, which disarms its watchdog.
pub(crate) fn stop(host: &Host) -> Result<(), HostError> {
    if !runs(host) {
        return if host.paths.at(ENABLED).is_symlink() { disable(host) } else { Ok(()) };
    }
    if let Some(obstacle) = obstacles_here(host, &Cib::new()).pop() {
        return Err(HostError::state(obstacle, ""));
    }
    let held = |one: &watchdogs::Watchdog| one.holder.as_deref() == Some(PROGRAM);
    let held: Vec<String> =
        watchdogs::all(&host.paths).into_iter().filter(held).map(|one| one.path).collect();
    // Only the main process disarms the watchdog. It treats the end of another one as a failure.
    let main = inspect::text(host.paths.at(PID_FILE)).parse::<u32>().ok();
    let main = main.filter(|pid| processes_named(&host.paths, PROGRAM).contains(pid)).ok_or_else(|| {
        HostError::state(
            format!("sbd runs, but {PID_FILE} does not name it"),
            "Send SIGTERM to 'sbd: inquisitor', never SIGKILL, then run this command again",
        )
    })?;
    disable(host)?;
    // Corosync requires the unit, so `systemctl stop` is refused. The unit itself stops sbd with this signal.
    hafen_sys::kill_process(main, hafen_sys::Signal::TERM).map_err(HostError::system("end", PROGRAM))?;
    let (_waiting, end) = (Waiting::new("sbd to end"), Instant::now() + TIMEOUT);
    while runs(host) {
        if Instant::now() > end {
            let hint = "Check that its disk answers, then run this command again. Do not kill it: that resets this host";
            return Err(HostError::unreachable("sbd has not ended", hint));
        }
        thread::sleep(PAUSE);
    }
    let armed = watchdogs::all(&host.paths).into_iter().find(|one| one.is_active && held.contains(&one.path));
    let Some(armed) = armed else { return Ok(()) };
    start_again(host)?;
    Err(HostError::state(
        format!("{} stayed armed when sbd ended, so sbd was started again", armed.path),
        "Run 'hafen switch-over cancel', and give sbd a watchdog that can be disarmed",
    ))
}

/// Fails if `sbd` could not run again, because its disk has become the lease disk.
pub(crate) fn must_be_able_to_start(host: &Host) -> Result<(), HostError> {
    if !was_stopped(host) {
        return Ok(());
    }
    for path in disks(host, &Cib::new()) {
        tool(host, &path, "dump").map_err(|error| {
            HostError::state(
                format!("Pacemaker needs SBD, which cannot use {path} ({error})"),
                format!("If it is the lease disk, run 'hafen fence remove disk --force', then 'sbd -d {path} create'"),
            )
        })?;
    }
    Ok(())
}

/// Starts `sbd` with Pacemaker, if the switch-over has stopped it.
pub(crate) fn start_again(host: &Host) -> Result<(), HostError> {
    if !was_stopped(host) {
        return Ok(());
    }
    order(host, "enable", PROGRAM)?;
    // The unit starts only as a dependency. This works also while Pacemaker runs.
    order(host, "start", Service::Pacemaker.name())?;
    if !runs(host) {
        return Err(HostError::state(
            "sbd does not start, so Pacemaker could not fence this host. Its nodes stay in maintenance",
            "See 'journalctl -u sbd', then run 'hafen switch-over cancel'",
        ));
    }
    disk::remove(&host.paths.at(STOPPED))
}

fn tool(host: &Host, path: &str, command: &str) -> Result<String, HostError> {
    services::output(&host.paths.at("/usr/sbin/sbd"), &["-d", path, command], TIMEOUT)
}

/// Returns the hosts outside this cluster that have a slot on an SBD disk. Overwriting the disk could reset them.
#[must_use]
pub fn other_users(host: &Host, path: &str, cib: &Cib) -> Vec<String> {
    let short = |name: &str| name.split('.').next().unwrap_or_default().to_ascii_lowercase();
    let own: Vec<String> = cib.configured_nodes().map(|node| short(node.uname())).collect();
    let list = tool(host, path, "list").unwrap_or_default();
    let names = list.lines().filter_map(|line| line.split_whitespace().nth(1));
    names.filter(|name| !own.contains(&short(name))).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests;
