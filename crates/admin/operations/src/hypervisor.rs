//! Calls to a host's service. The host's daemon starts a helper process for a session when its first call arrives. When the
//! session ends, the helper removes the files that it created, unless it was asked to keep them.

mod backup;
mod calls;
mod devices;
mod disks;
mod foreign;
mod identify;
mod import;
mod layers;
mod new_disks;
mod new_file;
pub mod released;
mod session;
mod test_restore;

use std::collections::BTreeSet;
use std::time::Duration;

use hafen_vm_definition::{Hypervisor, IdentitySeed, VmDefinition};
use serde::{Deserialize, Serialize};

pub use backup::*;
pub use calls::*;
pub use devices::*;
pub use disks::{Footprint, Overlay, Part};
pub use foreign::*;
pub use identify::identify_elsewhere;
pub use import::*;
pub use layers::*;
pub use new_disks::*;
pub use new_file::*;
pub(crate) use session::Session;
pub use test_restore::*;

/// The reply when the host's CPU is incompatible with a CPU model, as opposed to a check that failed.
pub const INCOMPATIBLE_CPU: &str = "lacks features of the VM's CPU model";
/// Timeout for the handshake, and for sending a call.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for slow requests: writing a disk, or running a fix on the host.
pub const COPY_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// A host's capacity and capabilities.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HypervisorFacts {
    /// The memory that VMs may use.
    pub memory_mib: u64,
    /// The number of CPU threads.
    pub cpus: u64,
    pub hypervisors: Vec<Hypervisor>,
    /// Whether it has hardware virtualization.
    pub has_hardware: bool,
    /// Whether its Xen can migrate PV guests.
    pub migrates_pv: bool,
    /// The part of its memory that is reserved as huge pages.
    #[serde(default)]
    pub huge_pages_mib: u64,
}

/// A VM that a host reports.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ReportedVm {
    /// The domain's name.
    pub name: String,
    /// Whether it runs there, or is paused.
    pub is_running: bool,
    /// The definition that it would start from.
    pub defined: Option<VmDefinition>,
    /// The definition that it runs with, if known.
    pub live: Option<VmDefinition>,
    /// The file from the request that defines it. `None` for the hypervisor's own VMs.
    pub file: Option<String>,
    /// Why it cannot be imported, with the fix.
    pub obstacle: Option<String>,
    /// Why it temporarily cannot migrate.
    #[serde(default)]
    pub busy: Option<String>,
}

/// How a host meets a need.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HostSupport {
    /// Equal on hosts that have the same item. For a CPU, its features.
    pub identity: String,
    /// For a disk: `raw` or `qcow2`.
    pub format: String,
    /// Whether the path is on a file system that libvirt does not know as shared.
    pub looks_local: bool,
    /// For a path: its resolved form.
    #[serde(default)]
    pub path: String,
    /// For a disk: its data file and backing files.
    #[serde(default)]
    pub parts: Vec<Part>,
    /// For a CPU: the features that `identity` leaves out, because the previous release does not report them.
    #[serde(default)]
    pub more_features: Option<BTreeSet<String>>,
}

/// Returns fresh random bits for UUIDs and MAC addresses.
pub fn identities() -> IdentitySeed {
    use std::hash::{BuildHasher, RandomState};
    let half = || u128::from(RandomState::new().hash_one(0));
    IdentitySeed(half() << 64 | half())
}
