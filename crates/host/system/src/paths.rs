//! The paths of Hafen's and Corosync's files on a host.

use std::path::{Path, PathBuf};

/// The files of a host, below a root folder (`/` except in tests).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Paths {
    root: PathBuf,
}

impl Default for Paths {
    fn default() -> Self {
        Self::new("/")
    }
}

impl Paths {
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The host's users and groups. A host below another root has none.
    pub fn users(&self) -> Option<hafen_sys::UserDatabase> {
        (self.root == Path::new("/")).then(Default::default)
    }

    /// Maps an absolute path of the host to its location below the root.
    pub fn at(&self, path: impl AsRef<Path>) -> PathBuf {
        let path = path.as_ref();
        self.root.join(path.strip_prefix("/").unwrap_or(path))
    }

    /// Corosync's configuration.
    pub fn corosync_conf(&self) -> PathBuf {
        self.at("/etc/corosync/corosync.conf")
    }

    /// The next corosync.conf, between the prepare and commit steps of a two-phase change.
    pub fn corosync_conf_prepared(&self) -> PathBuf {
        self.at("/etc/corosync/corosync.conf.hafen-prepared")
    }

    /// The key that Corosync encrypts and authenticates with.
    pub fn authkey(&self) -> PathBuf {
        self.at("/etc/corosync/authkey")
    }

    /// Hafen's configuration folder.
    pub fn hafen_dir(&self) -> PathBuf {
        self.at("/etc/hafen")
    }

    /// The configuration of the daemon.
    pub fn daemon_json(&self) -> PathBuf {
        self.at("/etc/hafen/daemon.json")
    }

    /// The CIB that a new cluster starts with.
    pub fn initial_cib(&self) -> PathBuf {
        self.at("/etc/hafen/initial-cib.xml")
    }

    /// Certificates and keys.
    pub fn pki_dir(&self) -> PathBuf {
        self.at("/etc/hafen/pki")
    }

    /// The patterns of files that are synchronised between hosts, in addition to the built-in ones.
    pub fn agreed_patterns(&self) -> PathBuf {
        self.at("/etc/hafen/files.conf")
    }

    /// The file that names the program for starting services on a host without systemd.
    pub fn service_command(&self) -> PathBuf {
        self.at("/etc/hafen/service-command")
    }

    /// A committed change of this host's files, which may not be fully installed yet.
    pub fn pending_dir(&self) -> PathBuf {
        self.at("/etc/hafen/pending")
    }

    /// A change of this host's files that is not committed yet.
    pub fn staging_dir(&self) -> PathBuf {
        self.at("/etc/hafen/staging")
    }

    /// The join tokens that this host has issued. A reboot deletes them.
    pub fn tokens_dir(&self) -> PathBuf {
        self.at("/run/hafen/tokens")
    }

    /// Locks and other state that lasts until the next reboot.
    pub fn run_dir(&self) -> PathBuf {
        self.at("/run/hafen")
    }

    /// A marker that exists from the moment `hafen leave` stops the services until it finishes.
    pub fn leaving(&self) -> PathBuf {
        self.at("/run/hafen/leaving")
    }

    /// A marker that exists while Corosync is kept from starting. It contains the reason.
    pub fn kept_out(&self) -> PathBuf {
        self.at("/run/hafen/kept-out")
    }

    /// The file that is locked while this host is out of the cluster to change its network.
    pub fn network_change_lock(&self) -> PathBuf {
        self.at("/run/hafen/network-change.lock")
    }

    /// The daemon's socket for clients.
    pub fn daemon_socket(&self) -> PathBuf {
        self.at("/run/hafen/daemon.sock")
    }

    /// The daemon's persistent state.
    pub fn store_dir(&self) -> PathBuf {
        self.at("/var/lib/hafen")
    }

    /// The digests that the synchronised files had when they were last identical on all hosts.
    pub fn agreed_record(&self) -> PathBuf {
        self.at("/var/lib/hafen/agreed-files.json")
    }

    /// The folder for backups of replaced and leftover files.
    pub fn replaced_dir(&self) -> PathBuf {
        self.at("/var/lib/hafen/replaced")
    }

    /// Corosync's own state.
    pub fn corosync_state_dir(&self) -> PathBuf {
        self.at("/var/lib/corosync")
    }
}
