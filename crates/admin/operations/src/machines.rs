//! Adds VMs to a cluster.

use hafen_api::Edit;
use hafen_vm_config::VmDefinition;

use crate::{Cluster, Failure};

impl Cluster {
    /// Adds a VM to the cluster, which then starts it.
    pub fn create_machine(&mut self, machine: &VmDefinition) -> Result<(), Failure> {
        let mut machine = machine.clone();
        for (name, value) in hafen_vm_config::recovery_defaults(&self.cib(false)?) {
            machine.meta.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }
        let xml = machine.to_xml().map_err(Failure::NoMachine)?;
        self.edit(vec![Edit::Create { section: "resources".to_owned(), xml }], false)
    }
}
