//! Identifies a VM's domain on a host that cannot read the VM's file.
//!
//! Without the file, any domain on the host could be the VM. Guessing "not running" would let the cluster start a second copy, and
//! failing would block the VM on all hosts. So the other hosts are asked for the name and UUID.

use std::path::{Path, PathBuf};

use hafen_client::{SOCKET_PATH, SOCKET_VARIABLE};
use hafen_operations::hypervisor::identify_elsewhere;
use hafen_protocol::ownership::IDENTITY_LINE;
use hafen_sys::Deadline;
use hafen_vm_config::DomainId;

use crate::files::definition;
use crate::{libvirt, xen};

/// Returns a resource's domain from its file, or else as the agent last saw it on this host.
pub fn here(resource: &str, file: &str) -> Option<DomainId> {
    definition(Path::new(file)).map(DomainId::from).or_else(|| noted(resource))
}

/// Returns the domain that the agent last saw running as this resource on this host.
pub fn noted(resource: &str) -> Option<DomainId> {
    libvirt::foreign::noted(resource).or_else(|| xen::foreign::noted(resource))
}

/// Asks the other hosts for the domain of each pair of resource and file.
pub fn elsewhere(vms: &[(String, String)], deadline: Deadline) -> Vec<Option<DomainId>> {
    let socket = std::env::var_os(SOCKET_VARIABLE).map_or_else(|| SOCKET_PATH.into(), PathBuf::from);
    identify_elsewhere(&socket, vms, deadline.left())
}

/// Calls [`elsewhere`] for one resource, and leaves half of the remaining time to the action.
pub fn one_elsewhere(resource: &str, file: &Path, deadline: Deadline) -> Option<DomainId> {
    let vm = (resource.to_owned(), file.to_string_lossy().into_owned());
    elsewhere(&[vm], deadline.at_most(deadline.left() / 2)).pop()?
}

/// Reports the VM's UUID to the cluster, so that no other resource starts the same VM.
pub fn report(uuid: Option<String>) {
    if let Some(uuid) = uuid {
        println!("{IDENTITY_LINE}{uuid}");
    }
}
