//! The data in calls about libvirt and Xen.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The requested setting of virtlockd's leases.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Leases {
    /// Keep the cluster's current setting.
    #[default]
    Keep,
    /// Disable leases.
    Off,
    /// Store leases in this shared directory.
    In(String),
}

/// The options of `hafen vm setup`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LibvirtOptions {
    pub leases: Leases,
    /// Whether to move aside certificates and TLS settings that are not Hafen's.
    pub replace_tls: bool,
}

/// Result of the setup on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LibvirtOutcome {
    /// Whether libvirt is installed.
    pub has_libvirt: bool,
    /// Whether Xen's `xendomains` service is installed.
    pub has_xendomains: bool,
    /// Whether libvirtd was restarted with new settings.
    pub restarted: bool,
    /// The folder for leases, if they are on.
    pub leases: Option<String>,
    /// Messages for the user.
    pub notes: Vec<String>,
}

/// Facts of one host. New fields must have defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VmFacts {
    /// `None` if libvirt is not installed.
    pub libvirt: Option<LibvirtFacts>,
    /// The agents of the provider `hafen` that are installed.
    pub agents: Vec<String>,
    /// The resources that libvirtd or xendomains starts at boot.
    pub autostart: Vec<String>,
    /// The resources whose files are missing or unusable.
    pub undefined: Vec<String>,
    /// The resources for which libvirt has its own definition.
    pub defined_twice: Vec<String>,
    /// The resources that are VMs of libvirt's Xen driver.
    pub libvirt_xen: Vec<String>,
    /// The resources that are PV guests, if this host's Xen cannot migrate those.
    pub immovable_pv: Vec<String>,
    /// Whether xendomains can save, restore, migrate or stop the cluster's VMs.
    pub xendomains_interferes: bool,
    /// The resources for which xendomains has a saved image.
    pub saved_images: Vec<String>,
    /// The resources with a disk on a mount whose locks outlast a dead host.
    pub lasting_locks: Vec<String>,
}

/// How libvirt is set up on a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LibvirtFacts {
    /// Whether libvirt and QEMU have certificates, from Hafen or elsewhere.
    pub has_certificates: bool,
    /// The hosts to which the channel failed, with the reason.
    pub unreachable: BTreeMap<String, String>,
    /// The certificate that expires first: its expiry in seconds since the Unix epoch, and its path.
    pub expiry: Option<(i64, String)>,
    /// Whether libvirtd or QEMU accept clients without checking their certificates.
    pub accepts_anyone: bool,
    /// Whether libvirtd still runs with earlier settings.
    pub restart_due: bool,
    /// The host UUID, in lower case and without hyphens.
    pub host_uuid: Option<String>,
    /// libvirt's keepalive timeout in seconds. `None` if keepalive is off.
    pub keepalive_s: Option<u64>,
    /// Whether libvirt-guests can start, save or stop the cluster's VMs.
    pub guests_service_interferes: bool,
    /// `lock_manager` of qemu.conf.
    pub lock_manager: Option<String>,
    /// Whether virtlockd and its plugin are installed.
    pub has_lockd: bool,
    /// The folder for leases, if they are on.
    pub leases: Option<String>,
    /// The VMs that were started before the running virtlockd. They have no lease, because virtlockd loses its leases when it is
    /// killed.
    pub without_lease: Vec<String>,
}

/// A test file that the requesting host has locked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockTest {
    pub folder: String,
    pub number: u32,
}

/// A libvirt or xl VM that the cluster manages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedVm {
    pub id: String,
    pub file: String,
    /// The packed definition from the CIB. It takes precedence over `file`.
    pub stored: Option<String>,
    pub is_xl: bool,
    /// The resource's parameter `name`.
    #[serde(default)]
    pub name: Option<String>,
    /// Whether its agent is one of Hafen's.
    #[serde(default)]
    pub has_own_agent: bool,
}
