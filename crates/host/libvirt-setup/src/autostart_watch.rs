//! Keeps libvirt and xendomains from starting the cluster's VMs. It checks periodically, because an autostart link, a definition
//! or a VM can be added at any time.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};
use std::{fs, thread};

use hafen_system::{Host, HostError, Paths};

use crate::{here, libvirtd, managed_vms, start_hook, xen_autostart, xendomains};

const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Unchanged folders are compared with the cluster's VMs again after this time.
const COMPARE_INTERVAL: Duration = Duration::from_secs(60);

/// The links and definitions, each with the time of its last change.
type Files = BTreeMap<PathBuf, Option<SystemTime>>;

/// The files at the last comparison with the cluster's VMs, and its time.
#[derive(Default)]
struct AutostartWatch(Option<(Files, Instant)>);

impl AutostartWatch {
    /// Turns autostart off where necessary. Returns notes for the log.
    fn check(&mut self, host: &Host) -> Result<Vec<String>, HostError> {
        let paths = &host.paths;
        let has_libvirt = libvirtd::is_installed(paths);
        // Leave the settings of xendomains alone until the host has been set up.
        let has_xen = xendomains::is_installed(paths) && !xendomains::is_armed(host)?;
        let of_libvirt = managed_vms::AUTOSTART
            .iter()
            .chain(&managed_vms::DEFINITIONS)
            .filter(|_| has_libvirt)
            .map(|(_, folder)| paths.at(folder));
        let folders = of_libvirt.chain(has_xen.then(|| xen_autostart::folder(paths)).flatten());
        let own = managed_vms::DEFINITIONS.map(|(_, folder)| paths.at(folder));
        let is_inert = |path: &Path| {
            own.iter().any(|folder| path.parent() == Some(folder))
                && path.extension().is_none_or(|end| end != "xml")
        };
        let entries = folders.flat_map(fs::read_dir).flatten().flatten();
        let dated =
            |entry: fs::DirEntry| (entry.path(), entry.metadata().and_then(|file| file.modified()).ok());
        let files: Files = entries.filter(|entry| !is_inert(&entry.path())).map(dated).collect();
        let is_compared = |(known, at): &(Files, Instant)| *known == files && at.elapsed() < COMPARE_INTERVAL;
        if files.is_empty() || self.0.as_ref().is_some_and(is_compared) {
            return Ok(Vec::new());
        }
        self.0 = Some((files, Instant::now()));
        let vms = managed_vms::of_cluster(host);
        let mut notes = if has_libvirt { managed_vms::end_autostart(paths, &vms)? } else { Vec::new() };
        notes.extend(managed_vms::end_definitions(paths, &vms)?);
        notes.extend(start_hook::install(paths, &vms)?);
        // Read once without the lock, so that hung storage blocks here and not while the lock is held.
        if has_xen && !xen_autostart::of(paths, &vms)?.is_empty() {
            let _lock = here::lock(paths)?;
            notes.extend(xen_autostart::end(paths, &vms)?);
        }
        Ok(notes)
    }
}

/// Runs for ever. It needs its own thread in the daemon, because a VM's file may be on storage that hangs.
pub fn keep_autostart_off(paths: &Paths, tell: impl Fn(&str)) -> ! {
    let mut watch = AutostartWatch::default();
    loop {
        thread::sleep(POLL_INTERVAL);
        if !xendomains::is_installed(paths) && !libvirtd::is_installed(paths) {
            continue;
        }
        match Host::this(paths.clone()).and_then(|host| watch.check(&host)) {
            Ok(notes) => notes.iter().for_each(|note| tell(note)),
            Err(error) => {
                tell(&format!("autostart of the cluster's VMs cannot be turned off: {error}"));
                thread::sleep(COMPARE_INTERVAL);
            }
        }
    }
}
