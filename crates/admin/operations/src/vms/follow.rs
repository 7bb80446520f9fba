//! Keeps definitions up to date with the disks that VMs really use, and resolves disks that a failure left in doubt.
//!
//! A block job is stored when it begins, since its end can be lost with the host. `xl` has no events, so its disks are followed only
//! at the periodic comparison.

use hafen_cib::Cib;
use hafen_vm_config::{DEFINITION, VmAgent, virtual_machine};
use hafen_vm_definition::{Hypervisor, Requirement, UpdatedDefinition, VmDefinition};

use super::storage::{left_by, order_after, remove_order, storage_of};
use super::{PreparedChange, refuse, stored};
use crate::capacity::set_value;
use crate::hypervisor::{
    AwaitDiskChanges, FollowDisks, GetModified, GetOverlays, ListVms, Overlay, ReportedVm, Session,
    SetBaseline,
};
use crate::problems::names;
use crate::{CleanupScope, Cluster, Failure};

impl Cluster {
    /// Stores each disk change of a host's libvirt VMs as it happens. Returns only with an error.
    pub fn follow_disks(&mut self, host: &str) -> Result<std::convert::Infallible, Failure> {
        let mut session = Session::open(self.running()?, host)?;
        loop {
            let changed: Vec<String> = session.ask(&AwaitDiskChanges {})?;
            // An error with one VM must not hold up the others.
            let outcomes: Vec<_> = changed.iter().map(|vm| self.follow(&mut session, vm)).collect();
            outcomes.into_iter().collect::<Result<(), _>>()?;
        }
    }

    pub(super) fn follow(&mut self, session: &mut Session, vm: &str) -> Result<(), Failure> {
        let cib = self.cib(false)?;
        let Some(resource) = cib.resource(vm).filter(|_| {
            virtual_machine(&cib, vm)
                .is_some_and(|vm| matches!(vm.agent, VmAgent::HafenLibvirt | VmAgent::HafenXen))
        }) else {
            return Ok(());
        };
        // A VM that starts from a file gets a stored definition when its disks change. That takes precedence over the file.
        let old = match (VmDefinition::stored(&cib, vm), resource.instance_attribute("config")) {
            (None, Some(file)) => {
                let found: Vec<ReportedVm> = session.ask(&ListVms { files: vec![file.to_owned()] })?;
                found.into_iter().filter(|one| one.file.is_some()).find_map(|one| one.defined)
            }
            (stored, _) => stored.and_then(Result::ok),
        };
        let Some(old) = old else { return Ok(()) };
        let UpdatedDefinition { definition, baseline } = session.ask(&FollowDisks { vm: old.clone() })?;
        if definition != old {
            self.record(|now| {
                match now.resource(vm).filter(|now| now.meta(DEFINITION) == resource.meta(DEFINITION)) {
                    Some(same) => {
                        set_value(
                            now,
                            same.element().node(),
                            "meta_attributes",
                            DEFINITION,
                            definition.packed(),
                        );
                        Ok(())
                    }
                    None => Err(Failure::Outdated),
                }
            })?;
        }
        session.ask(&SetBaseline { vm: old.clone(), baseline })?;
        self.order_after_new_storage(&cib, vm, definition.needs.difference(&old.needs))?;
        let mut work = cib.clone();
        for storage in left_by(session, &cib, &old, &definition)? {
            remove_order(&mut work, vm, storage);
        }
        self.commit_if_harmless(&cib, &work)
    }

    pub(super) fn order_after_new_storage<'a>(
        &mut self,
        base: &Cib,
        vm: &str,
        needs: impl Iterator<Item = &'a Requirement>,
    ) -> Result<(), Failure> {
        let mut work = base.clone();
        for storage in needs.filter_map(|need| {
            if let Requirement::Path(_, path) = need { storage_of(base, path) } else { None }
        }) {
            order_after(&mut work, vm, storage.id());
        }
        self.commit_if_harmless(base, &work)
    }

    /// Prepares the choice between two files of which either may hold a stopped VM's disk.
    pub fn prepare_resolve(
        &mut self,
        vm: &str,
        keep: &str,
        restrict: bool,
    ) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        let old = stored(&change.base, vm)?;
        if let Some((host, _)) = change.hosts.running(&old.name)? {
            return refuse(format!("{vm} is running on {host}, and the cluster follows its disks by itself"));
        }
        if old.hypervisor == Hypervisor::Xl {
            return refuse(format!("{vm} is a guest of xl. Name its disk with `hafen vm edit {vm}`"));
        }
        let home = change.hosts.fit(&change.base, old.hypervisor, &old.needs, &change.homes(vm, &[]))?.home;
        let (new, left) = change.choose_file(vm, &old, &home, keep)?;
        change.lines.push(format!(
            "{vm} will start from {keep}. What only {left} holds is left behind. No file is deleted."
        ));
        change.redefine(vm, new, false, restrict)?;
        self.foresee(change)
    }

    /// Clears the failed starts of a VM whose disk has been chosen.
    pub fn retry_start(&mut self, vm: &str) -> Result<(), Failure> {
        self.forget(Some(vm), &CleanupScope::default()).map(drop)
    }
}

impl PreparedChange {
    /// Returns the definition that uses `keep`, one of the files in doubt, and a description of the files left behind.
    fn choose_file(
        &mut self,
        vm: &str,
        old: &VmDefinition,
        home: &str,
        keep: &str,
    ) -> Result<(VmDefinition, String), Failure> {
        if let Some(job) = old.disk_log.jobs.iter().find(|job| job.from == keep || job.to == keep) {
            if job.to == keep && !job.is_ready {
                self.lines.push(format!("Warning: {keep} was not seen to be complete. Keep it only if virsh has reported the pivot."));
            }
            let left = if job.to == keep { &job.from } else { &job.to };
            let modified_ms = self.hosts.ask(home, &GetModified { path: left.clone() })?;
            return Ok((
                old.with_job_ended(job, job.to == keep, modified_ms).map_err(Failure::Machine)?,
                left.clone(),
            ));
        }
        let overlays: Vec<Overlay> = self.hosts.ask(home, &GetOverlays { vm: old.clone() })?;
        if let Some(overlay) = overlays.iter().find(|overlay| overlay.file == keep) {
            let new = old.with_overlay(&overlay.target, keep).map_err(Failure::Machine)?;
            return Ok((new, "another overlay".to_owned()));
        }
        let above: Vec<&Overlay> = overlays.iter().filter(|overlay| overlay.base == keep).collect();
        if !above.is_empty() {
            let new = above.iter().try_fold(old.clone(), |new, one| {
                new.without_overlay(&one.target, &one.file, one.modified_ms)
            });
            return Ok((
                new.map_err(Failure::Machine)?,
                names(&Vec::from_iter(above.iter().map(|one| &one.file))),
            ));
        }
        let of_jobs = old.disk_log.jobs.iter().flat_map(|job| [&job.from, &job.to]);
        match &Vec::from_iter(of_jobs.chain(overlays.iter().flat_map(|one| [&one.base, &one.file])))[..] {
            [] => refuse(format!("no disk of {vm} is in doubt")),
            files => refuse(format!("{keep} is not one of the files in doubt, which are {}", names(files))),
        }
    }
}
