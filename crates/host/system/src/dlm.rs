//! Keeps the start of this host's DLM apart from the changes of corosync.conf that concern it.
//!
//! The DLM takes its protocol and its addresses from the links when it starts. Hosts that started it on different sides of a change
//! cannot connect, and their lockspaces hang. So a host prepares such a change only while its DLM neither starts nor runs, and starts
//! the DLM only while no such change is prepared. No host commits before all have prepared, so all DLMs start on the same side.

use std::fs::{File, TryLockError};
use std::net::IpAddr;

use crate::corosync_conf::CorosyncConf;
use crate::inspect::{entries, text};
use crate::surroundings::processes_named;
use crate::{HostError, Paths};

/// The settings that dlm_controld has given to the kernel.
const CONFIGFS: &str = "/sys/kernel/config/dlm/cluster";
const LOCK: &str = "dlm.lock";

/// The settings with which the DLM has started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningDlm {
    pub uses_sctp: bool,
    /// This host's addresses. The DLM binds each new connection to all of them.
    pub addresses: Vec<IpAddr>,
}

/// Returns the settings of this host's DLM, if it runs.
pub fn running(paths: &Paths) -> Option<RunningDlm> {
    if processes_named(paths, "dlm_controld").is_empty() {
        return None;
    }
    let folder = paths.at(CONFIGFS);
    let own = entries(folder.join("comms")).into_iter().find(|host| text(host.join("local")) == "1");
    // Each line has the address family and the address.
    let list = own.map(|host| text(host.join("addr_list"))).unwrap_or_default();
    let addresses = list.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    Some(RunningDlm { uses_sctp: text(folder.join("protocol")) == "1", addresses })
}

/// The lock that a start of the DLM holds, or the preparation of a change that concerns it.
#[derive(Debug)]
pub struct DlmLock(File);

impl Drop for DlmLock {
    fn drop(&mut self) {
        // Closing is not enough while a child that another thread has forked shares the file.
        let _ = self.0.unlock();
    }
}

fn open_lock(paths: &Paths) -> Result<File, HostError> {
    let path = paths.run_dir().join(LOCK);
    hafen_sys::closed_folder(&paths.run_dir())
        .and_then(|()| hafen_sys::lock_file(&path))
        .map_err(HostError::system("open the lock", &path))
}

/// Whether DLMs that have started with these configurations can connect.
fn are_compatible(one: &CorosyncConf, other: &CorosyncConf) -> bool {
    one.dlm_uses_sctp() == other.dlm_uses_sctp() && one.links().first() == other.links().first()
}

/// Takes the lock for a start of the DLM. The caller then waits while [`is_changing`], and keeps the lock until the DLM answers.
pub fn lock_for_start(paths: &Paths) -> Result<DlmLock, HostError> {
    let file = open_lock(paths)?;
    file.lock().map_err(HostError::system("lock", LOCK))?;
    Ok(DlmLock(file))
}

/// Whether a change that concerns the DLM is prepared here. Other hosts may have committed it.
pub fn is_changing(paths: &Paths) -> bool {
    // The commit renames the first file to the second, so this order misses none.
    let files = [paths.corosync_conf_prepared(), paths.corosync_conf()];
    let [Ok(next), Ok(now)] = files.map(|path| text(path).parse::<CorosyncConf>()) else { return false };
    next.config_version() > now.config_version() && !are_compatible(&now, &next)
}

/// Takes the lock if a change concerns the DLM. The caller keeps it until it has written the prepared file.
///
/// # Errors
/// If the DLM starts on the host `name`, or runs there in a way that does not suit `next`.
pub fn lock_for_change(
    paths: &Paths,
    name: &str,
    now: &CorosyncConf,
    next: &CorosyncConf,
) -> Result<Option<DlmLock>, HostError> {
    if are_compatible(now, next) {
        return Ok(None);
    }
    let refusal = || {
        HostError::state(
            format!(
                "the DLM is starting or running on {name}, and cannot change its protocol or its first link"
            ),
            "Nothing was changed. Stop the DLM's resource with `hafen crm resource stop`, and try again",
        )
    };
    let file = open_lock(paths)?;
    let lock = match file.try_lock() {
        Ok(()) => DlmLock(file),
        Err(TryLockError::WouldBlock) => return Err(refusal()),
        Err(TryLockError::Error(error)) => return Err(HostError::system("lock", LOCK)(error)),
    };
    let keeps_first = now.links().first() == next.links().first();
    match running(paths) {
        Some(dlm) if !keeps_first || dlm.uses_sctp != next.dlm_uses_sctp() => Err(refusal()),
        _ => Ok(Some(lock)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk;

    fn conf(version: u64, links: &[u8]) -> CorosyncConf {
        let addresses: Vec<String> =
            links.iter().map(|link| format!("ring{link}_addr: 10.0.{link}.1\n")).collect();
        let node = format!("node {{\nname: a\nnodeid: 1\n{}}}\n", addresses.concat());
        format!("totem {{\nconfig_version: {version}\n}}\nnodelist {{\n{node}}}\n")
            .parse()
            .expect("a configuration")
    }

    fn write(paths: &Paths, path: &str, text: &str) {
        disk::write_whole(&paths.at(path), text.as_bytes(), 0o644).expect("written");
    }

    fn start(paths: &Paths) {
        write(paths, "/proc/9/comm", "dlm_controld\n");
        std::os::unix::fs::symlink("/usr/sbin/dlm_controld", paths.at("/proc/9/exe")).expect("linked");
    }

    #[test]
    fn a_dlm_that_starts_or_runs_blocks_the_changes_that_concern_it() {
        let root = tempfile::tempdir().expect("a folder");
        let paths = Paths::new(root.path());
        let may =
            |now: &[u8], next: &[u8]| lock_for_change(&paths, "a", &conf(1, now), &conf(2, next)).is_ok();
        assert!(may(&[0], &[0, 1]));
        let lock = lock_for_start(&paths).expect("free");
        assert!(!may(&[0], &[0, 1]) && !may(&[0, 1], &[0]) && !may(&[0, 1, 2], &[1, 2]));
        assert!(may(&[0, 1], &[0, 1, 2]) && may(&[0], &[0]));
        start(&paths);
        write(&paths, &format!("{CONFIGFS}/protocol"), "1\n");
        drop(lock);
        assert!(!may(&[0, 1], &[0]) && !may(&[0, 1, 2], &[1, 2]));
        write(&paths, &format!("{CONFIGFS}/protocol"), "0\n");
        assert!(!may(&[0], &[0, 1]));
        assert!(may(&[0, 1], &[0]), "it has run over TCP since before the second link");
    }

    #[test]
    fn the_dlm_waits_for_a_prepared_change_that_concerns_it() {
        let root = tempfile::tempdir().expect("a folder");
        let paths = Paths::new(root.path());
        write(&paths, "/etc/corosync/corosync.conf", &conf(5, &[0]).to_string());
        assert!(!is_changing(&paths));
        let waits_for = |next: CorosyncConf| {
            std::fs::write(paths.corosync_conf_prepared(), next.to_string()).expect("written");
            is_changing(&paths)
        };
        assert!(waits_for(conf(6, &[0, 1])));
        assert!(!waits_for(conf(6, &[0])));
        assert!(!waits_for(conf(5, &[0, 1])), "another change has overtaken it");
    }

    #[test]
    fn the_dlms_own_addresses_are_read_from_configfs() {
        let root = tempfile::tempdir().expect("a folder");
        let paths = Paths::new(root.path());
        let own = "AF_INET\t10.0.0.2\nAF_INET6\tfd00:0000:0000:0000:0000:0000:0000:0002\n";
        for (id, local, list) in [(1, "0\n", "AF_INET\t10.0.0.1\n"), (2, "1\n", own)] {
            write(&paths, &format!("{CONFIGFS}/comms/{id}/local"), local);
            write(&paths, &format!("{CONFIGFS}/comms/{id}/addr_list"), list);
        }
        write(&paths, &format!("{CONFIGFS}/protocol"), "1\n");
        assert_eq!(running(&paths), None);
        start(&paths);
        let addresses = ["10.0.0.2", "fd00::2"].map(|text| text.parse::<IpAddr>().expect("an address"));
        assert_eq!(running(&paths), Some(RunningDlm { uses_sctp: true, addresses: addresses.into() }));
    }
}
