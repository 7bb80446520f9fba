//! `pure` — VMs as users see them: converts a definition to a CIB resource and back.
//!
//! Functions that change a [`hafen_cib::Cib`] leave its version unchanged. The caller that commits the change raises it.

mod adoption;
pub mod chain_guard;
mod definition;
mod guest_shutdown;
mod inventory;
mod listing;
mod packed;
mod recovery;
pub mod secrets;
mod sets;
mod size;
mod template;
mod until;
mod xl;

pub use adoption::{Adoption, AdoptionError};
pub use definition::{DefinitionError, PlainVmDefinition, check_name};
pub use guest_shutdown::{
    GuestShutdown, ON_GUEST_SHUTDOWN, STOPPED_BY_GUEST, is_stopped_by_guest, uses_libvirt_xen,
};
pub use hafen_cib::free_id;
pub use inventory::{VirtualMachine, VmAgent, agent_name, process_name, virtual_machine, virtual_machines};
pub use listing::{DomainId, DomainListing, PauseReason, VmCopy, WatchedVm};
pub use packed::{DEFINITION, DEFINITION_BYTES_MAXIMUM, pack, unpack};
pub use recovery::{RETRY_PAUSE, recovery_defaults};
pub use sets::{append_operations, append_set};
pub use size::{format_mib, parse_mib};
pub use template::{VM_TEMPLATE, is_template, set_template, started_template, template_hint};
pub use until::{UntilError, format_until, parse_until};
pub use xl::XlConfig;

/// The meta attribute of a stop that limits how long the guest may take to shut down, in milliseconds.
pub const SHUTDOWN_LIMIT: &str = "shutdown_limit";

/// The file in a QEMU VM's `migrate_dir` that records, for each boot of a host, whether KVM works.
pub const KVM_VERDICT_FILE: &str = "kvm-verdict";
