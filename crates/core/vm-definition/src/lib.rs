//! `pure`: the definitions of VMs, in libvirt's XML and xl's syntax.

mod disk;
mod disk_log;
mod domain;
mod definition;
mod hardware;
mod need;
mod recipe;
mod requirements;
mod xl;
mod xl_requirements;

pub use disk::{Disk, RemoteImage};
pub use disk_log::{BlockJob, DiskLog};
pub use domain::keeping_tpm_state;
pub use definition::{VmDefinition, Hypervisor, Sizes};
pub use hardware::{BASELINE_NAMESPACE, UpdatedDefinition, Hardware, ChangeScope};
pub use need::{Requirement, PathRole};
pub use recipe::{IdentitySeed, DefinitionSpec};
