//! Hafen's settings in libvirt's configuration files.

use hafen_peer::request::vm::Leases;
use hafen_system::{HostError, Paths, disk};

use crate::certificates::{LIBVIRT, QEMU_FOLDER};
use crate::conf_file::ConfFile;

pub(super) const LIBVIRTD_CONF: &str = "/etc/libvirt/libvirtd.conf";
const GUESTS_CONF: &str = "/etc/default/libvirt-guests";
/// Keys of libvirtd.conf that would break our channel or open it to all, each with its harmless value.
const DAEMON_TLS: [(&str, &str); 8] = [
    ("ca_file", LIBVIRT.authority),
    ("cert_file", LIBVIRT.certificates[0]),
    ("key_file", LIBVIRT.keys[0]),
    ("crl_file", ""),
    ("tls_allowed_dn_list", ""),
    ("tls_no_verify_certificate", "0"),
    ("tls_port", "16514"),
    ("auth_tls", "none"),
];
/// Keys of qemu.conf that would break our channel, each with its harmless value.
const QEMU_TLS: [(&str, &str); 2] =
    [("migrate_tls_x509_cert_dir", QEMU_FOLDER), ("migrate_tls_x509_secret_uuid", "")];
/// Settings of libvirt-guests. With them it starts nothing at boot, and saves no memory image that would be stale by then.
pub(super) const GUESTS: [(&str, &str); 2] = [("ON_BOOT", "ignore"), ("ON_SHUTDOWN", "shutdown")];

/// libvirt's configuration on this host.
#[derive(Debug)]
pub(super) struct Settings {
    pub(super) daemon: ConfFile,
    pub(super) qemu: ConfFile,
    lockd: ConfFile,
    pub(super) guests: ConfFile,
}

impl Settings {
    pub(super) fn load(paths: &Paths) -> Result<Self, HostError> {
        Ok(Self {
            daemon: ConfFile::load(paths, LIBVIRTD_CONF)?,
            qemu: ConfFile::load(paths, "/etc/libvirt/qemu.conf")?,
            lockd: ConfFile::load(paths, "/etc/libvirt/qemu-lockd.conf")?,
            guests: ConfFile::load(paths, GUESTS_CONF)?,
        })
    }

    /// Returns the keys of the user's TLS settings that conflict with ours.
    pub(super) fn foreign_tls(&self) -> Vec<&'static str> {
        let daemon = DAEMON_TLS.iter().map(|pair| (&self.daemon, pair));
        let all = daemon.chain(QEMU_TLS.iter().map(|pair| (&self.qemu, pair)));
        all.filter(|(file, (key, fine))| file.users(key).is_some_and(|value| value != *fine))
            .map(|(_, (key, _))| *key)
            .collect()
    }

    pub(super) fn set_tls(&mut self) {
        // Disable the harmless values too: libvirt finds the CRL only with the default paths.
        for (key, _) in DAEMON_TLS {
            self.daemon.disable(key);
        }
        self.daemon.set("listen_tls = 1");
        self.qemu.disable("migrate_tls_x509_secret_uuid");
        self.qemu.set(&format!("migrate_tls_x509_cert_dir = \"{QEMU_FOLDER}\""));
        self.qemu.set("migrate_tls_x509_verify = 1");
    }

    /// Sets the keepalive, the number of workers and the host UUID, unless the user has set them. The UUID is derived from
    /// `identity`, which must differ between hosts.
    pub(super) fn set_basics(&mut self, identity: &str) {
        let suggest = |file: &mut ConfFile, key: &str, value: &str| match file.users(key) {
            Some(_) => file.remove_ours(key),
            None => drop(file.set(&format!("{key} = {value}"))),
        };
        for file in [&mut self.daemon, &mut self.qemu] {
            suggest(file, "keepalive_interval", "2");
            suggest(file, "keepalive_count", "3");
        }
        // A migration holds a worker until it ends. With the default of 20, a large drain would leave none for monitors.
        suggest(&mut self.daemon, "max_workers", "1024");
        // The default is the mainboard's UUID, which some vendors repeat.
        let hex = disk::sha256_hex(identity.as_bytes());
        let uuid = [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..32]].join("-");
        suggest(&mut self.daemon, "host_uuid", &format!("\"{uuid}\""));
    }

    /// Applies [`GUESTS`]. Returns a note for each of the user's values that is replaced.
    pub(super) fn set_guests(&mut self) -> Vec<String> {
        let set = |(key, value)| {
            let old = self.guests.set(&format!("{key}={value}"))?;
            Some(format!(
                "{key} in {GUESTS_CONF} is now '{value}', not '{old}'. To start a VM outside the cluster at boot, use 'virsh autostart'"
            ))
        };
        GUESTS.into_iter().filter_map(set).collect()
    }

    pub(super) fn set_leases(&mut self, leases: &Leases) {
        match leases {
            Leases::Off if self.qemu.get("lock_manager") == Some("lockd") => {
                self.qemu.disable("lock_manager");
                self.lockd.remove_ours("file_lockspace_dir");
                self.lockd.remove_ours("auto_disk_leases");
            }
            Leases::Keep | Leases::Off => {}
            Leases::In(folder) => {
                self.qemu.set("lock_manager = \"lockd\"");
                self.lockd.set(&format!("file_lockspace_dir = \"{folder}\""));
                self.lockd.set("auto_disk_leases = 1");
            }
        }
    }

    /// The folder for leases, if they are on.
    pub(super) fn leases(&self) -> Option<String> {
        let is_on =
            self.qemu.get("lock_manager") == Some("lockd") && self.lockd.get("auto_disk_leases") != Some("0");
        self.lockd.get("file_lockspace_dir").filter(|_| is_on).map(str::to_owned)
    }

    /// Returns libvirt's keepalive timeout in seconds, or `None` if keepalive is off.
    pub(super) fn keepalive_s(&self) -> Option<u64> {
        let of = |file: &ConfFile| {
            let number = |key| file.get(key).unwrap_or("5").parse::<u64>().ok();
            let interval = number("keepalive_interval").filter(|interval| *interval > 0)?;
            Some(interval.saturating_mul(number("keepalive_count")?.saturating_add(1)))
        };
        Some(of(&self.daemon)?.max(of(&self.qemu)?))
    }

    /// Returns the UID that QEMU runs as.
    pub(super) fn qemu_user(&self, paths: &Paths) -> Option<u32> {
        let id = |name: &str| Some(paths.users()?.user(name)?.uid);
        match self.qemu.get("user") {
            Some(user) => id(user).or_else(|| user.parse().ok()),
            None => id("libvirt-qemu").or_else(|| id("qemu")),
        }
    }

    pub(super) fn restore(&mut self) {
        for file in [&mut self.daemon, &mut self.qemu, &mut self.lockd, &mut self.guests] {
            file.restore();
        }
    }

    /// Whether a file that libvirtd reads has unsaved changes.
    pub(super) fn needs_restart(&self) -> bool {
        [&self.daemon, &self.qemu, &self.lockd].into_iter().any(ConfFile::is_changed)
    }

    pub(super) fn save(&self) -> Result<(), HostError> {
        [&self.guests, &self.lockd, &self.qemu, &self.daemon].into_iter().try_for_each(ConfFile::save)
    }
}
