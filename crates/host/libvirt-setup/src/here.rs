//! Sets libvirt up on this host, keeps its certificates up to date, and reverts the setup.

use std::fs::File;
use std::thread;
use std::time::Duration;

use hafen_peer::request::vm::{Leases, LibvirtOptions, LibvirtOutcome};
use hafen_system::{Host, HostError, Paths};

use crate::settings::Settings;
use crate::{certificates, in_time, leases, libvirtd, managed_vms, xendomains};

/// Interval at which the daemon checks that the certificates are up to date.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(10);
/// Delay before the daemon retries after a failure.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);

/// Acquires the lock for libvirt's setup. It is separate from the host's setup lock, so that a slow libvirtd cannot block a join.
pub(super) fn lock(paths: &Paths) -> Result<File, HostError> {
    hafen_sys::closed_folder(&paths.run_dir()).map_err(HostError::system("create", paths.run_dir()))?;
    let path = paths.run_dir().join("libvirt-setup.lock");
    let file = hafen_sys::lock_file(&path).map_err(HostError::system("open the lock", &path))?;
    file.lock().map_err(HostError::system("lock", &path))?;
    Ok(file)
}

pub(super) fn set_up(host: &Host, options: &LibvirtOptions) -> Result<LibvirtOutcome, HostError> {
    let has_xendomains = xendomains::is_installed(&host.paths);
    let mut notes = Vec::new();
    // Handle xendomains first, so that it does not depend on the success of libvirt's setup.
    if has_xendomains {
        let _lock = lock(&host.paths)?;
        notes = xendomains::disarm(host)?;
    }
    let outcome = set_up_libvirt(host, options)?;
    Ok(LibvirtOutcome { has_xendomains, notes: [notes, outcome.notes].concat(), ..outcome })
}

fn set_up_libvirt(host: &Host, options: &LibvirtOptions) -> Result<LibvirtOutcome, HostError> {
    if !libvirtd::is_installed(&host.paths) {
        return Ok(LibvirtOutcome::default());
    }
    if let Leases::In(folder) = &options.leases {
        leases::check_path(folder)?;
    }
    libvirtd::must_be_safe_to_start(host)?;
    let _lock = lock(&host.paths)?;
    let mut before = Settings::load(&host.paths)?;
    before.restore();
    let is_first = !before.needs_restart();
    let outcome = apply(host, options);
    if outcome.is_err() && is_first {
        // Restore libvirtd's previous state, but report the original error.
        let _ = take_back(host);
    }
    outcome
}

fn apply(host: &Host, options: &LibvirtOptions) -> Result<LibvirtOutcome, HostError> {
    let paths = &host.paths;
    let mut settings = Settings::load(paths)?;
    let leases_before = settings.leases();
    let mut notes = settings.set_guests();
    let conf = host.corosync_conf()?;
    settings.set_basics(&format!("{} {}", conf.cluster_name().unwrap_or_default(), host.name));
    settings.set_leases(&options.leases);
    let foreign = [certificates::foreign(paths), settings.foreign_tls()].concat();
    let tls = foreign.is_empty() || options.replace_tls;
    if tls {
        notes.extend(certificates::put_foreign_aside(paths)?);
        update_certificates(host, &settings)?;
        settings.set_tls();
    } else {
        notes.push(format!(
            "libvirt has a TLS setup of its own ({}), which was left alone. 'hafen check' tries it, and 'hafen vm setup --replace-tls' replaces it",
            foreign.join(", ")
        ));
    }
    if settings.needs_restart() {
        libvirtd::plan_restart(paths)?;
    }
    settings.save()?;
    libvirtd::set_units(host, tls)?;
    let (vms, own_paths) = (managed_vms::of_cluster(host), paths.clone());
    notes.extend(in_time("reading the VMs' definitions", move || {
        managed_vms::end_autostart(&own_paths, &vms)
    })?);
    let leases = settings.leases();
    let running: Vec<String> = libvirtd::running_vms(paths).into_iter().map(|(name, _)| name).collect();
    if leases != leases_before && !running.is_empty() {
        notes.push(format!(
            "the change of leases reaches a running VM at its next start or migration: {}",
            running.join(", ")
        ));
    }
    let restarted = restart_if_due(host, &mut notes)?;
    Ok(LibvirtOutcome { has_libvirt: true, restarted, leases, notes, ..LibvirtOutcome::default() })
}

fn update_certificates(host: &Host, settings: &Settings) -> Result<(), HostError> {
    let outdated = certificates::outdated(host, settings.qemu_user(&host.paths))?;
    if outdated.iter().any(certificates::FileSpec::needs_restart) {
        libvirtd::plan_restart(&host.paths)?;
    }
    outdated.iter().try_for_each(|file| file.write(&host.paths))
}

fn restart_if_due(host: &Host, notes: &mut Vec<String>) -> Result<bool, HostError> {
    if !libvirtd::restart_is_due(&host.paths) {
        return Ok(false);
    }
    if let Some((vm, _)) = libvirtd::running_vms(&host.paths).iter().find(|(_, is_busy)| *is_busy) {
        notes.push(format!("libvirtd is busy with {vm}. It restarts with the new settings after that"));
        return Ok(false);
    }
    libvirtd::restart(host).map(|()| true)
}

fn is_followed(paths: &Paths) -> bool {
    libvirtd::is_installed(paths) && (certificates::are_installed(paths) || libvirtd::restart_is_due(paths))
}

/// Updates our certificates, and performs a deferred restart of libvirtd. Does nothing on a host that is not set up.
pub(super) fn refresh(host: &Host) -> Result<LibvirtOutcome, HostError> {
    if !is_followed(&host.paths) {
        return Ok(LibvirtOutcome::default());
    }
    let _lock = lock(&host.paths)?;
    let (settings, mut notes) = (Settings::load(&host.paths)?, Vec::new());
    if certificates::are_installed(&host.paths) {
        match certificates::foreign(&host.paths).first() {
            None => update_certificates(host, &settings)?,
            Some(path) => notes.push(format!(
                "{path} is not Hafen's, so libvirt's certificates were not updated. See 'hafen vm setup --help'"
            )),
        }
    }
    let restarted = restart_if_due(host, &mut notes)?;
    Ok(LibvirtOutcome {
        has_libvirt: true,
        restarted,
        leases: settings.leases(),
        notes,
        ..LibvirtOutcome::default()
    })
}

/// Keeps libvirt's certificates in step with the cluster's key and hosts. Runs for ever in a thread of the daemon. A host that
/// was off catches up this way.
pub fn follow(paths: &Paths, tell: impl Fn(&str)) -> ! {
    loop {
        thread::sleep(FOLLOW_INTERVAL);
        if !is_followed(paths) {
            continue;
        }
        match Host::this(paths.clone()).and_then(|host| refresh(&host)) {
            Ok(outcome) if outcome.restarted => {
                tell("libvirtd was restarted with new certificates or settings")
            }
            Ok(_) => {}
            Err(error) => {
                tell(&format!("the migration channel cannot be updated: {error}"));
                thread::sleep(RETRY_INTERVAL);
            }
        }
    }
}

/// Closes the migration channel, and restores the earlier settings of libvirt and xendomains.
///
/// # Errors
/// If a file cannot be changed, or libvirtd cannot be restarted at the moment.
pub fn close(host: &Host) -> Result<(), HostError> {
    let _lock = lock(&host.paths)?;
    xendomains::restore(host)?;
    crate::start_hook::remove(&host.paths)?;
    take_back(host)
}

fn take_back(host: &Host) -> Result<(), HostError> {
    let paths = &host.paths;
    let mut settings = Settings::load(paths)?;
    settings.restore();
    if settings.needs_restart() || certificates::are_installed(paths) {
        libvirtd::plan_restart(paths)?;
        let keep_tls = certificates::has_others(paths) || settings.foreign_tls().contains(&"cert_file");
        libvirtd::restore_units(host, keep_tls)?;
    }
    settings.save()?;
    certificates::remove(paths)?;
    if libvirtd::is_installed(paths)
        && libvirtd::restart_is_due(paths)
        && !restart_if_due(host, &mut Vec::new())?
    {
        return Err(HostError::state("libvirtd is busy with a VM", "Wait until that job has ended"));
    }
    Ok(())
}
