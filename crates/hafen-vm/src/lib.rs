//! `pure` — virtual machines as users see them: a definition becomes a resource of the CIB and comes back from it.
//!
//! Functions that change a [`hafen_cib::Cib`] leave its version alone: whoever commits the change raises it.

mod adoption;
mod definition;
mod inventory;
mod sets;
mod until;

pub use adoption::{Adoption, AdoptionError};
pub use definition::{DefinitionError, VmDefinition};
pub use inventory::{VirtualMachine, VmAgent, agent_name, process_name, virtual_machine, virtual_machines};
pub use until::{UntilError, format_until, parse_until};
