//! Deletes a VM, and its disks on request.

use hafen_cib::{Cib, Element};
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::{PathRole, Requirement, VmDefinition};

use super::{PreparedChange, refuse};
use crate::hypervisor::HypervisorRequest;
use crate::pools::pool_of_volume;
use crate::switches::switch;
use crate::{Cluster, Failure, Switch};

/// How long a deletion waits for the VM to stop.
const STOP_SECONDS: u64 = 1800;

impl PreparedChange {
    /// Returns a host that can reach the VM's files, and the files that only this VM uses.
    fn own_files(&mut self, vm: &str) -> Result<(String, Vec<String>), Failure> {
        let Some(Ok(guest)) = VmDefinition::stored(&self.base, vm) else { return Ok(Default::default()) };
        let disks = guest.disks.iter().filter(|disk| disk.is_exclusive()).map(|disk| disk.source.clone());
        let mut files: Vec<String> = disks.chain(guest.nvram.clone()).collect();
        let need = |path: &String| Requirement::Path(PathRole::File, path.clone());
        let fit = self.hosts.fit(
            &self.base,
            guest.hypervisor,
            &files.iter().map(need).collect(),
            &self.homes(vm, &[]),
        )?;
        let others = self.hosts.others(&self.base, &guest.name);
        let bases = self.hosts.bases(&fit.home, &others)?;
        let others = others.into_iter().flat_map(|(_, other)| {
            let needed = other
                .needs
                .into_iter()
                .filter_map(|need| if let Requirement::Path(_, path) = need { Some(path) } else { None });
            needed.chain(other.disks.into_iter().map(|disk| disk.source)).chain(other.nvram)
        });
        let used = self.hosts.resolve(&fit.home, others.chain(bases.into_keys()))?;
        files.retain(|path| fit.offers.contains_key(&need(path)));
        let real = self.hosts.resolve(&fit.home, files.into_iter())?.into_values();
        Ok((
            fit.home,
            real.filter(|path| {
                (!path.starts_with("/dev/") || pool_of_volume(&self.base, path).is_some())
                    && used.values().all(|other| other != path)
            })
            .collect(),
        ))
    }
}

fn delete(cib: &mut Cib, vm: &str) -> Result<(), Failure> {
    hafen_crm_language::delete(cib, &[vm.to_owned()])
        .map(drop)
        .map_err(|error| Failure::Machine(error.to_string()))
}

/// Removes the constraints that make other resources depend on a VM. Otherwise they would stop with it, and start again once it
/// is deleted.
fn free_dependents(cib: &mut Cib, vm: &str) {
    let ties = cib.constraints().into_iter().flat_map(Element::children);
    let ties = ties.filter(|one| [one.attribute("first"), one.attribute("with-rsc")].contains(&Some(vm)));
    let ties: Vec<_> = ties.map(Element::node).collect();
    ties.into_iter().for_each(|node| cib.document_mut().remove(node));
}

impl Cluster {
    /// Returns the files that can be deleted with a VM: those that it writes and no other VM uses. The only devices included are
    /// pool volumes.
    pub fn deletable_files(&mut self, vm: &str) -> Result<Vec<String>, Failure> {
        Ok(self.prepare()?.own_files(vm)?.1)
    }

    /// Shuts a VM down, deletes its resource and constraints, and then deletes `files`, which must be among its
    /// [`Cluster::deletable_files`].
    pub fn delete_vm(&mut self, vm: &str, files: &[String]) -> Result<(), Failure> {
        delete(&mut self.cib(false)?, vm)?;
        if !files.is_empty() {
            self.prepare()?.hosts.must_be_complete()?;
        }
        self.change(|cib| {
            free_dependents(cib, vm);
            Ok::<_, Failure>(switch(cib, vm, Switch::Stop))
        })?;
        let status = self.quiet(&format!("{vm} to shut down"), STOP_SECONDS)?;
        let mut change = self.prepare()?;
        let name = VmDefinition::stored(&change.base, vm).and_then(Result::ok).unwrap_or_default().name;
        if status.resources.iter().any(|one| one.id == vm && !one.hosts.is_empty())
            || change.hosts.running(&name)?.is_some()
        {
            return refuse(format!("{vm} has not stopped, so nothing was deleted. See `hafen explain {vm}`"));
        }
        let (host, own) = if files.is_empty() { Default::default() } else { change.own_files(vm)? };
        if files.iter().any(|file| !own.contains(file)) {
            return Err(Failure::Outdated);
        }
        self.change_unasked(|cib| {
            if virtual_machine(cib, vm).is_some_and(|vm| vm.should_run) {
                Err(Failure::Outdated)
            } else {
                delete(cib, vm)
            }
        })?;
        let left: Vec<String> = files
            .iter()
            .filter_map(|file| {
                Some(
                    change
                        .hosts
                        .ask::<()>(&host, &HypervisorRequest::Remove(file.clone()))
                        .err()?
                        .to_string(),
                )
            })
            .collect();
        if left.is_empty() {
            Ok(())
        } else {
            refuse(format!("{vm} is deleted, but files are left: {}", left.join("; ")))
        }
    }
}
