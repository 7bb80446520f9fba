//! This host: its files, name, addresses and services.

use std::fs::{File, TryLockError};
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use hafen_client::Waiting;
use serde::Deserialize;

use crate::corosync_conf::{CorosyncConf, NodeEntry};
use crate::network::{self, InterfaceAddress};
use crate::services::Services;
use crate::{HostError, Paths, disk};

/// Timeout for acquiring the setup lock while another command holds it.
const LOCK_TIMEOUT: Duration = Duration::from_secs(3);
/// Pause between two attempts to acquire the lock.
const LOCK_PAUSE: Duration = Duration::from_millis(20);

/// This host, as the functions of this crate see it.
#[derive(Debug, Clone)]
pub struct Host {
    pub paths: Paths,
    /// The host's name in the cluster: `uname -n`, unless the daemon's configuration overrides it.
    pub name: String,
    pub addresses: Vec<InterfaceAddress>,
    pub services: Services,
    /// The TCP port on which this cluster's daemons listen.
    pub peer_port: u16,
}

/// The fields of the daemon's configuration that this crate needs.
#[derive(Deserialize)]
struct DaemonPart {
    host: Option<String>,
    peer_port: Option<u16>,
    pki_dir: Option<PathBuf>,
}

/// Lock held while a command changes this host's setup. The kernel releases it however the command ends.
#[derive(Debug)]
pub struct SetupLock {
    _file: File,
}

impl Host {
    /// Returns the host that this process runs on, with its files under the root of `paths`.
    ///
    /// # Errors
    /// If its addresses cannot be read, or a configuration file is invalid.
    pub fn this(paths: Paths) -> Result<Self, HostError> {
        let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let services = Services::find(&paths)?;
        let mut host =
            Self { name, addresses: network::addresses()?, services, peer_port: PEER_PORT_DEFAULT, paths };
        if let Some(part) = host.daemon_part()? {
            host.name = part.host.unwrap_or(host.name);
            host.peer_port = part.peer_port.unwrap_or(PEER_PORT_DEFAULT);
        }
        Ok(host)
    }

    fn daemon_part(&self) -> Result<Option<DaemonPart>, HostError> {
        let path = self.paths.daemon_json();
        let Some(bytes) = disk::read_optional(&path)? else { return Ok(None) };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| {
            HostError::state(
                format!("{} cannot be read: {error}", path.display()),
                "Fix the file, or restore it from another host",
            )
        })
    }

    /// Returns the directory of this host's certificates.
    ///
    /// # Errors
    /// If the daemon's configuration is invalid.
    pub fn pki_dir(&self) -> Result<PathBuf, HostError> {
        let named = self.daemon_part()?.and_then(|part| part.pki_dir);
        Ok(named.map_or_else(|| self.paths.pki_dir(), |folder| self.paths.at(folder)))
    }

    /// Acquires the lock that keeps two commands from changing this host's setup at once.
    ///
    /// # Errors
    /// If another command holds it for too long.
    pub fn lock(&self) -> Result<SetupLock, HostError> {
        let folder = self.paths.run_dir();
        hafen_sys::closed_folder(&folder).map_err(HostError::system("create", &folder))?;
        let path = folder.join("setup.lock");
        let file = hafen_sys::lock_file(&path).map_err(HostError::system("open the lock", &path))?;
        let end = Instant::now() + LOCK_TIMEOUT;
        let _waiting = Waiting::new("another command that changes the set-up of this host");
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(SetupLock { _file: file }),
                // Retry briefly: a child process forked by another thread inherits all locks until it calls exec.
                Err(TryLockError::WouldBlock) if Instant::now() < end => thread::sleep(LOCK_PAUSE),
                Err(TryLockError::WouldBlock) => {
                    return Err(HostError::unreachable(
                        format!("another command is changing the set-up of {} right now", self.name),
                        "Wait until it has ended, then try again",
                    ));
                }
                Err(TryLockError::Error(error)) => return Err(HostError::system("lock", &path)(error)),
            }
        }
    }

    /// Returns the text of this host's corosync.conf, or `None` if it does not exist.
    pub fn corosync_text(&self) -> Result<Option<String>, HostError> {
        disk::read_text_optional(&self.paths.corosync_conf())
    }

    /// Reads and parses this host's corosync.conf.
    ///
    /// # Errors
    /// If it is missing or invalid.
    pub fn corosync_conf(&self) -> Result<CorosyncConf, HostError> {
        let path = self.paths.corosync_conf();
        let text = self.corosync_text()?.ok_or_else(|| {
            if is_remote_node(&self.paths) {
                return HostError::state(
                    "this machine is a remote node",
                    "Run this on a host of the cluster",
                );
            }
            HostError::state(
                format!("this host is in no cluster: {} is not there", path.display()),
                "Begin one with 'hafen init', or join one with 'hafen join HOST'",
            )
        })?;
        parse_conf(&text, &path.display().to_string())
    }

    /// The other hosts of the cluster.
    pub fn others(&self, conf: &CorosyncConf) -> Vec<NodeEntry> {
        conf.nodes().into_iter().filter(|node| node.name != self.name).collect()
    }
}

/// Parses a corosync.conf. `source` names its origin in the error.
pub fn parse_conf(text: &str, source: &str) -> Result<CorosyncConf, HostError> {
    text.parse().map_err(|error| {
        HostError::state(
            format!("{source}, {error}"),
            "Fix that line, or copy the file from another host: 'hafen files pull /etc/corosync/corosync.conf --from HOST'",
        )
    })
}

/// Checks that a host name is valid in certificates, in Corosync and in the CIB.
pub fn check_name(name: &str) -> Result<(), HostError> {
    let letter = |char: char| char.is_ascii_alphanumeric() || "-.".contains(char);
    let edge = |char: char| char.is_ascii_alphanumeric();
    let fine = !name.is_empty()
        && name.len() <= 64
        && name.chars().all(letter)
        && name.starts_with(edge)
        && name.ends_with(edge)
        && !name.contains("..");
    if fine && name != "localhost" {
        return Ok(());
    }
    Err(HostError::input(
        format!("'{name}' cannot be the name of a host in a cluster"),
        "Letters, digits and '-' make a host name, and localhost is none: set one with hostnamectl set-hostname NAME",
    ))
}

/// Environment variable with the path of a file that holds the boot ID. Each lab host has its own.
pub const BOOT_ID_VARIABLE: &str = "HAFEN_BOOT_ID_FILE";

/// Returns the ID of this host's current boot.
pub fn boot_id() -> Result<String, HostError> {
    let named = std::env::var_os(BOOT_ID_VARIABLE);
    let id = named.map_or_else(hafen_sys::boot_id, std::fs::read_to_string);
    Ok(id.map_err(HostError::system("read", "the boot ID"))?.trim().to_owned())
}

/// The default peer port. The daemon's configuration can override it.
pub const PEER_PORT_DEFAULT: u16 = 5410;

/// Returns the folder of a remote node's key and certificates.
pub fn remote_folder(paths: &Paths) -> PathBuf {
    paths.at("/etc/hafen/remote")
}

/// The file of the CAs whose hosts may call a remote node.
pub const AUTHORITIES_FILE: &str = "authorities.pem";

/// Whether this system is a remote node or guest node of a cluster.
pub fn is_remote_node(paths: &Paths) -> bool {
    remote_folder(paths).join(AUTHORITIES_FILE).exists()
}

/// Returns the path of this program. After an upgrade, that is the new file which has replaced the running one.
pub fn own_program() -> Result<String, HostError> {
    let own = std::env::current_exe().map_err(HostError::system("find", "this program"))?;
    Ok(own.display().to_string().trim_end_matches(" (deleted)").to_owned())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn only_root_can_hold_the_lock() {
        let folder = tempfile::tempdir().expect("a folder");
        let paths = Paths::new(folder.path());
        let services = Services::find(&paths).expect("services");
        let host =
            Host { paths, name: "a".into(), addresses: Vec::new(), services, peer_port: PEER_PORT_DEFAULT };
        // An earlier release left the lock file readable by all users.
        let path = host.paths.run_dir().join("setup.lock");
        std::fs::create_dir_all(host.paths.run_dir()).expect("made");
        std::fs::write(&path, "").expect("written");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).expect("set");
        let _lock = host.lock().expect("free");
        assert_eq!(std::fs::metadata(&path).expect("it is there").permissions().mode() & 0o777, 0o600);
    }
}
