//! `pure` — virtual machines as users see them: a definition becomes a resource of the CIB and comes back from it.
//!
//! Functions that change a [`hafen_cib::Cib`] leave its version alone: whoever commits the change raises it.

mod adoption;
mod definition;
mod domain;
mod guest;
mod inventory;
mod listing;
mod need;
mod packed;
mod recipe;
mod recovery;
mod sets;
mod size;
mod until;
mod xl;

pub use adoption::{Adoption, AdoptionError};
pub use definition::{DefinitionError, VmDefinition, check_name};
pub use domain::keeping_tpm_state;
pub use guest::{DEFINITION, DEFINITION_BYTES_MAXIMUM, Disk, Guest, Hypervisor, Sizes};
pub use inventory::{VirtualMachine, VmAgent, agent_name, process_name, virtual_machine, virtual_machines};
pub use listing::{DomainId, Listing, VmCopy, WatchedVm};
pub use need::{Need, Role};
pub use packed::{pack, unpack};
pub use recipe::{Identities, Recipe};
pub use recovery::{RETRY_PAUSE, recovery_defaults};
pub use sets::free_id;
pub use size::{format_mib, parse_mib};
pub use until::{UntilError, format_until, parse_until};
pub use xl::XlConfig;

/// The file in a QEMU VM's `migrate_dir` that records, for each boot of a host, whether KVM works.
pub const KVM_VERDICT_FILE: &str = "kvm-verdict";
