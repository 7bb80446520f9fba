//! Deletes a VM, and its disks on request.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_vm_definition::{Hypervisor, PathRole, Requirement, VmDefinition};
use serde::{Deserialize, Serialize};

use super::disks::{self, RETRY_INTERVAL, SILENCE_TIMEOUT_MS, is_silent, named_files};
use super::offline::{OfflineChange, OfflineState, stop};
use super::{PreparedChange, refuse, stored};
use crate::hypervisor::DiskPath;
use crate::pools::pool_of_volume;
use crate::tasks::{Flow, Procedure, Progress, Subject, Task, TaskContext, TaskKind};
use crate::{Cluster, Failure};

/// Shuts a VM down, deletes its resource and constraints, and then deletes `files`, which must be among its
/// [`Cluster::deletable_files`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DeleteVm {
    pub vm: String,
    pub files: Vec<String>,
}

impl PreparedChange {
    /// Returns the files that these VMs use, with their backing files, as `host` resolves them.
    pub(super) fn used_files(
        &mut self,
        host: &str,
        vms: Vec<(String, VmDefinition)>,
    ) -> Result<BTreeSet<String>, Failure> {
        let bases = self.hosts.bases(host, &vms)?;
        let files = vms.into_iter().flat_map(|(_, vm)| {
            let spare = vm.spare_files();
            let needed = vm
                .needs
                .into_iter()
                .filter_map(|need| if let Requirement::Path(_, path) = need { Some(path) } else { None });
            needed.chain(vm.disks.into_iter().map(|disk| disk.source)).chain(vm.nvram).chain(spare)
        });
        Ok(self.hosts.resolve(host, files.chain(bases.into_keys()))?.into_values().collect())
    }

    /// Returns a host that can reach the VM's files, and the files that only this VM uses.
    fn own_files(&mut self, vm: &str) -> Result<(String, Vec<String>), Failure> {
        let Some(Ok(guest)) = VmDefinition::stored(&self.base, vm) else { return Ok(Default::default()) };
        let others = self.hosts.others(&self.base, &guest.name);
        self.unused_files(vm, guest.hypervisor, written_files(&guest), others)
    }

    /// Returns a host that can reach the VM's files, and those of `files` that exist there and that none of `users` uses.
    fn unused_files(
        &mut self,
        vm: &str,
        hypervisor: Hypervisor,
        mut files: Vec<String>,
        users: Vec<(String, VmDefinition)>,
    ) -> Result<(String, Vec<String>), Failure> {
        let need = |path: &String| Requirement::Path(PathRole::File, path.clone());
        let fit = self.hosts.fit(
            &self.base,
            hypervisor,
            &files.iter().map(need).collect(),
            &self.homes(vm, &[]),
        )?;
        let used = self.used_files(&fit.home, users)?;
        files.retain(|path| fit.offers.contains_key(&need(path)));
        let real = self.hosts.resolve(&fit.home, files.into_iter())?.into_values();
        Ok((
            fit.home,
            real.filter(|path| {
                (!path.starts_with("/dev/") || pool_of_volume(&self.base, path).is_some())
                    && !used.contains(path)
            })
            .collect(),
        ))
    }
}

/// Returns the disks, snapshots, UEFI variables and TPM state that a VM writes and does not share.
fn written_files(guest: &VmDefinition) -> Vec<String> {
    let disks = guest.all_disks().into_iter().filter(|disk| disk.is_exclusive()).map(|disk| disk.source);
    disks.chain(guest.nvram.clone()).chain(guest.spare_files()).collect()
}

fn delete(cib: &mut Cib, vm: &str) -> Result<(), Failure> {
    hafen_crm_language::delete(cib, &[vm.to_owned()])
        .map(drop)
        .map_err(|error| Failure::Machine(error.to_string()))
}

impl OfflineChange for DeleteVm {
    const DONE: &'static str = "deleted";
    const FREES_DEPENDENTS: bool = true;

    fn vm(&self) -> &str {
        &self.vm
    }

    fn check(&self, cib: &Cib) -> Result<(), Failure> {
        delete(&mut cib.clone(), &self.vm)
    }

    fn inspect(
        &self,
        mut survey: PreparedChange,
        state: &mut OfflineState,
        cluster: &mut Cluster,
    ) -> Result<(), Failure> {
        if self.files.is_empty() {
            return Ok(());
        }
        survey.hosts.must_be_complete()?;
        let (host, own) = survey.own_files(&self.vm)?;
        if self.files.iter().any(|file| !own.contains(file)) {
            return Err(Failure::Outdated);
        }
        let identified = self.files.iter().map(|path| {
            let disk = DiskPath { path: path.clone(), is_volume: path.starts_with("/dev/") };
            disks::identify(cluster, &host, &disk).map(|identity| (disk, identity))
        });
        state.files = identified.collect::<Result<_, _>>()?;
        state.host = host;
        Ok(())
    }

    fn commit(&self, cib: &mut Cib) -> Result<(), Failure> {
        delete(cib, &self.vm)
    }

    fn finish(
        &self,
        cib: &Cib,
        state: &mut OfflineState,
        context: &mut TaskContext,
    ) -> Result<Flow, Failure> {
        let (vm, named, mut left) = (&self.vm, named_files(cib), Vec::new());
        for (disk, identity) in &state.files {
            let (path, target) = (&disk.path, Some(state.host.clone()));
            if named.contains(path) {
                left.push(format!("{path} belongs to a VM again"));
                continue;
            }
            context.progress(Progress { step: format!("Removing {path}"), target, ..Progress::default() });
            match disks::remove(context.cluster(), &state.host, disk, identity.as_deref()) {
                Ok(()) => {}
                Err(failure) if failure.is_transient() => return Err(failure),
                Err(failure) if is_silent(&failure) => {
                    if !state.steps.timer.has_expired(context.now_ms(), SILENCE_TIMEOUT_MS) {
                        return Ok(Flow::Wait(RETRY_INTERVAL));
                    }
                    state.steps.timer.reset();
                    return Ok(Flow::Halt(format!(
                        "{vm} is deleted, but {path} cannot be removed yet ({failure})"
                    )));
                }
                Err(failure) => left.push(failure.to_string()),
            }
        }
        if left.is_empty() {
            Ok(Flow::Done(format!("{vm} is deleted")))
        } else {
            refuse(format!("{vm} is deleted, but files are left: {}", left.join("; ")))
        }
    }
}

impl Procedure for DeleteVm {
    const KIND: TaskKind = TaskKind::DeleteVm;
    type State = OfflineState;

    fn title(&self) -> String {
        format!("Delete {}{}", self.vm, if self.files.is_empty() { "" } else { " with its disks" })
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        [Subject::Resource(self.vm.clone())].into()
    }

    fn step(&self, state: &mut OfflineState, context: &mut TaskContext) -> Result<Flow, Failure> {
        self.advance(state, context)
    }

    fn undo(&self, state: &mut OfflineState, context: &mut TaskContext) -> Result<Flow, Failure> {
        self.take_back(state, context)
    }

    fn can_cancel(&self, state: &OfflineState) -> bool {
        state.steps.can_cancel()
    }
}

impl Cluster {
    /// Returns the files that can be deleted with a VM: those that it writes and no other VM uses. The only devices included are
    /// pool volumes.
    pub fn deletable_files(&mut self, vm: &str) -> Result<Vec<String>, Failure> {
        Ok(self.prepare()?.own_files(vm)?.1)
    }

    /// Returns the files that a VM had earlier, that still exist, and that no VM uses, as far as the configuration's history
    /// reaches. Another file may have such a path by now, so they are only for display, and never deleted.
    pub fn former_files(&mut self, vm: &str) -> Result<Vec<String>, Failure> {
        // The changes before the VM was added are those of another VM with its name.
        let changes =
            self.definition_history(vm)?.into_iter().take_while(|(_, before, _)| !before.is_empty());
        let earlier = changes.filter_map(|(_, before, _)| VmDefinition::parse(&before).ok());
        let had: BTreeSet<String> = earlier.flat_map(|guest| written_files(&guest)).collect();
        let files: Vec<String> = had.difference(&named_files(&self.cib(false)?)).cloned().collect();
        if files.is_empty() {
            return Ok(files);
        }
        let mut survey = self.prepare()?;
        survey.hosts.must_be_complete()?;
        let guest = stored(&survey.base, vm)?;
        let (hypervisor, mut users) = (guest.hypervisor, survey.hosts.others(&survey.base, &guest.name));
        // A snapshot turns a disk into a backing file, which the VM still needs.
        users.push((vm.to_owned(), guest));
        Ok(survey.unused_files(vm, hypervisor, files, users)?.1)
    }

    /// Returns the other resources that the shutdown before a deletion would interrupt, such as later members of the VM's group.
    pub fn interrupted_by_deletion(&mut self, vm: &str) -> Result<Vec<String>, Failure> {
        let ((), preview) = self.forecast(|draft| {
            draft.change(|cib| {
                stop(cib, vm, true);
                Ok::<_, Failure>(())
            })
        })?;
        let others = preview.consequences.into_iter().filter(|one| one.interrupts && one.subject != vm);
        Ok(others.map(|one| one.subject).collect())
    }

    /// Checks a [`DeleteVm`], asks for confirmation if the shutdown affects other resources, and submits it.
    pub fn submit_deletion(&mut self, vm: &str, files: &[String]) -> Result<Task, Failure> {
        delete(&mut self.cib(false)?, vm)?;
        if !files.is_empty() {
            self.prepare()?.hosts.must_be_complete()?;
        }
        self.confirm(|cib| {
            stop(cib, vm, true);
            Ok::<_, Failure>(())
        })?;
        let on_conflict = self.on_conflict(&[vm])?;
        self.submit(&DeleteVm { vm: vm.to_owned(), files: files.to_vec() }, on_conflict)
    }
}

#[cfg(test)]
mod tests {
    use hafen_scheduler::simulation::carried_out;

    use super::*;

    #[test]
    fn a_deletion_interrupts_later_members_of_a_group_but_no_ordered_resource() {
        let xml = r#"<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1">
            <configuration><crm_config/><nodes><node id="1" uname="n1"/></nodes><resources>
            <group id="g"><primitive id="db" class="ocf" provider="hafen" type="qemu"/>
            <primitive id="web" class="ocf" provider="hafen" type="qemu"/></group>
            <primitive id="dns" class="ocf" provider="hafen" type="qemu"/></resources>
            <constraints><rsc_order id="o" first="dns" then="g"/></constraints></configuration><status>
            <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>"#;
        let mut cib = Cib::parse(xml).expect("a CIB");
        cib.set_property("stonith-enabled", "false");
        let mut cluster = Cluster::of_draft(carried_out(&cib, crate::cluster::now(), 4));
        for (vm, others) in [("db", &["web"][..]), ("web", &[]), ("dns", &[])] {
            assert_eq!(cluster.interrupted_by_deletion(vm).expect("a preview"), others, "{vm}");
        }
    }
}
