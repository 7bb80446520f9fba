//! Finds a host that can read a stopped VM's disks.

use hafen_vm_definition::{PathRole, Requirement, VmDefinition};

use crate::{Cluster, Failure};

impl Cluster {
    /// Returns a host that has the VM's disks. One that the VM is banned from may have other files at the same paths.
    pub(crate) fn host_with_disks(&mut self, vm: &str, definition: &VmDefinition) -> Result<String, Failure> {
        let mut survey = self.prepare()?;
        let disks =
            definition.needs.iter().filter(|need| matches!(need, Requirement::Path(PathRole::Disk, _)));
        let (needs, homes) = (disks.cloned().collect(), survey.homes(vm, &[]));
        let host = survey.hosts.fit(&survey.base, definition.hypervisor, &needs, &homes)?.home;
        if homes.contains(&host) {
            return Ok(host);
        }
        Err(Failure::Machine(format!("no host that may run {vm} is online. See `hafen explain {vm}`")))
    }
}
