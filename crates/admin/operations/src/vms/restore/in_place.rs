//! Replaces a VM's disks and definition with those of a backup. [`hafen_procedures::restore`] has the order of the steps.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_procedures::lifecycle::offline::Cause;
use hafen_procedures::restore::{Effect, State, Undo};
use hafen_vm_config::{is_template, virtual_machine};
use hafen_vm_definition::{ChainJob, ChainJobKind, VmDefinition};
use serde::{Deserialize, Serialize};

use super::{FoundBackup, Purpose, RestoreSpec, RestoreTask};
use crate::hypervisor::NewFile;
use crate::problems::names;
use crate::switches::{start_again, switch};
use crate::tasks::{Flow, Procedure, Progress, Subject, TaskContext, TaskKind};
use crate::vms::commit::POLL_INTERVAL;
use crate::vms::disks::NewDisks;
use crate::vms::host_fit::Fit;
use crate::vms::offline::{observe, stop};
use crate::vms::{PreparedChange, refuse, stored};
use crate::{Cluster, Failure, Switch, merged};

/// The task of a restore in place.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RestoreInPlace {
    pub(in crate::vms) vm: String,
    /// With the new disks, and without a chain.
    definition: VmDefinition,
    disks: NewDisks,
    /// The files that the VM had in the preview, and loses.
    replaced: Vec<String>,
    deletes_replaced: bool,
    starts: bool,
    restrict: bool,
}

/// Returns the files that only `old` writes, with the layers of its snapshots.
fn replaced_files(old: &VmDefinition) -> Vec<String> {
    let own = old.all_disks().into_iter().filter(|disk| disk.is_exclusive());
    Vec::from_iter(own.map(|disk| disk.source).collect::<BTreeSet<_>>())
}

/// Returns the first line of the preview.
fn heading(vm: &str, keeps_replaced: bool) -> String {
    let fate = if keeps_replaced { "remains only on the replaced disks" } else { "is lost" };
    format!("Restore {vm} in place. All that {vm} has written since the backup {fate}.")
}

/// Returns the end of the result if the replaced disks are kept. Its commands work for files, LVM and DRBD alike.
fn kept_note(replaced: &[String]) -> String {
    format!(
        ". The replaced disks are kept: {}. To delete one, attach it to another VM with `hafen vm disk add`, \
         and run `hafen vm disk remove VM PATH --delete`",
        names(replaced)
    )
}

impl RestoreInPlace {
    /// Checks the restored definition on the hosts, and stores it in `change`. `current` has the job `seen`.
    fn store(
        &self,
        change: &mut PreparedChange,
        current: &VmDefinition,
        seen: &ChainJob,
    ) -> Result<Fit, Failure> {
        let files: Vec<NewFile> = self.disks.files.iter().map(|(file, _)| file.clone()).collect();
        let homes = change.restoring_hosts(change.homes(&self.vm, &[]));
        let fit = change.fit_new(&self.definition, &files, &homes)?;
        let new = change.complete(&fit.home, self.definition.clone(), false)?;
        change.judge(&self.vm, &new, &fit, self.restrict)?;
        let new = new.replacing(current, seen, self.deletes_replaced)?.end_job(&seen.task)?;
        change.store(&self.vm, new.clone(), &fit);
        change.leave_storage(&self.vm, (current, &new), &fit, false);
        Ok(fit)
    }

    fn describe(&self, current: &VmDefinition) -> Vec<String> {
        let (vm, replaced) = (&self.vm, names(&self.replaced));
        let mut lines = vec![heading(vm, !self.deletes_replaced && !self.replaced.is_empty())];
        lines.extend(self.disks.files.iter().map(|(file, _)| format!("  {}", file.describe())));
        lines.push(format!(
            "  When that is verified, {vm} gets the new disks. If it runs, it is shut down for that, and started again."
        ));
        let verb = if self.deletes_replaced { "Delete" } else { "Keep" };
        lines.extend((!replaced.is_empty()).then(|| format!("  {verb} {replaced}.")));
        let snapshots: Vec<String> = current.chain.snapshots.iter().map(|one| one.name.clone()).collect();
        lines.extend(
            (!snapshots.is_empty())
                .then(|| format!("Warning: {vm} loses its snapshots: {}.", names(&snapshots))),
        );
        let added = current
            .disks
            .iter()
            .filter(|disk| self.definition.disks.iter().all(|new| new.target != disk.target));
        lines.extend(
            added.map(|disk| format!("Warning: {vm} loses the drive {} ({}).", disk.target, disk.source)),
        );
        lines
    }

    fn is_stored(&self, cib: &Cib) -> bool {
        let files = stored(cib, &self.vm).map(|vm| replaced_files(&vm)).unwrap_or_default();
        self.disks.files.iter().any(|(file, _)| files.contains(&file.path))
    }

    /// Returns the VM's definition, unless it has other disks than the preview has named.
    fn unchanged(&self, cib: &Cib) -> Result<VmDefinition, Failure> {
        let current = stored(cib, &self.vm)?;
        if replaced_files(&current) != self.replaced
            || current.uuid.is_some() && current.uuid != self.definition.uuid
        {
            return refuse(format!(
                "the disks of {} have changed since the preview. Run the restore again",
                self.vm
            ));
        }
        Ok(current)
    }

    /// `observed` is the configuration from before the status that showed the VM off. Any start since then has changed its job.
    fn commit(&self, observed: &Cib, starts: bool, cluster: &mut Cluster) -> Result<(), Failure> {
        let (vm, seen) = (&self.vm, stored(observed, &self.vm)?.chain.job.ok_or(Failure::Outdated)?);
        let mut change = cluster.prepare()?;
        let current = self.unchanged(&change.base)?;
        if change.hosts.running(&current.name)?.is_some() {
            return self.fail(Cause::NotStopped);
        }
        self.store(&mut change, &current, &seen)?;
        cluster.record(|cib| {
            if virtual_machine(cib, vm).is_some_and(|one| one.should_run) || stored(cib, vm)? != current {
                return self.fail(Cause::Started);
            }
            merged(&change.base, &change.work, cib).map_err(Failure::Conflicts)?;
            if starts {
                switch(cib, vm, Switch::Start);
            }
            Ok(())
        })
    }

    fn fail<T>(&self, cause: Cause) -> Result<T, Failure> {
        let vm = &self.vm;
        match cause {
            Cause::Gone => Err(Failure::NoSuchResource(vm.clone())),
            Cause::Started => {
                refuse(format!("{vm} was started or changed meanwhile, so it was not restored"))
            }
            Cause::NotStopped => {
                refuse(format!("{vm} has not stopped, so it was not restored. See `hafen explain {vm}`"))
            }
        }
    }

    fn finish(&self, state: &State, context: &mut TaskContext) -> Flow {
        context.mark_committed();
        // The daemon tries again later.
        let swept = context.cluster().sweep_layers(&self.vm);
        let files = match (self.deletes_replaced, swept) {
            _ if self.replaced.is_empty() => String::new(),
            (false, _) => kept_note(&self.replaced),
            (true, Ok(_)) => String::new(),
            (true, Err(why)) => format!(". The replaced disks are deleted later ({why})"),
        };
        let next = if state.was_running() || self.starts { "starts" } else { "stays off" };
        Flow::Done(format!("{} is restored, and {next}{files}", self.vm))
    }

    fn try_step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        let (vm, task, mut next) = (self.vm.as_str(), context.id().to_string(), state.clone());
        let (cib, facts) = observe(vm, context)?;
        let mut flow = Flow::Continue;
        match next.next(self.disks.files.len(), self.is_stored(&cib), facts) {
            Effect::Write(disk) => {
                self.unchanged(&cib)?;
                flow = self.disks.write(disk, &mut next.disks, context)?;
            }
            Effect::Publish => self.disks.publish(&next.disks, context)?,
            // Whatever can refuse the commit does so now, while the VM still runs.
            Effect::Note => {
                let mut change = context.cluster().prepare()?;
                let current = self.unchanged(&change.base)?;
                self.rehearse(&mut change, &current, &task)?;
            }
            Effect::Stop => context.cluster().change_unasked(|cib| {
                stop(cib, vm, false);
                Ok::<_, Failure>(())
            })?,
            Effect::Wait => {
                context.progress(Progress { step: format!("Shutting {vm} down"), ..Progress::default() });
                flow = Flow::Wait(POLL_INTERVAL);
            }
            Effect::Inspect => {
                context.cluster().edit_chain(vm, |one| one.begin_job(&task, ChainJobKind::Restore, &[]))?;
            }
            Effect::Commit => self.commit(&cib, next.was_running() || self.starts, context.cluster())?,
            Effect::Finish => flow = self.finish(&next, context),
            Effect::Fail(cause) => return self.fail(cause),
            Effect::Abandon => return refuse("its disks were removed after an earlier failure"),
        }
        *state = next;
        Ok(flow)
    }

    /// Like [`Self::store`], before the VM has the job.
    fn rehearse(
        &self,
        change: &mut PreparedChange,
        current: &VmDefinition,
        task: &str,
    ) -> Result<Fit, Failure> {
        let begun = current.begin_job(task, ChainJobKind::Restore, &[])?;
        self.store(change, &begun, begun.chain.job.as_ref().ok_or(Failure::Outdated)?)
    }
}

impl Procedure for RestoreInPlace {
    const KIND: TaskKind = TaskKind::RestoreVm;
    const NAME: &'static str = "restore-in-place";
    type State = State;

    fn title(&self) -> String {
        format!("Restore {} in place", self.vm)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        [Subject::Resource(self.vm.clone())].into()
    }

    fn step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        self.try_step(state, context)
            .or_else(|failure| self.disks.outlast(failure, &mut state.disks, context))
    }

    fn undo(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        let (vm, task, mut next) = (self.vm.as_str(), context.id().to_string(), state.clone());
        let (cib, facts) = observe(vm, context)?;
        let has_job = stored(&cib, vm).is_ok_and(|one| one.chain.job.is_some_and(|job| job.task == task));
        if has_job {
            // After this change, a commit that has timed out can no longer take effect.
            context.cluster().edit_chain(vm, |one| one.end_job(&task))?;
            return Ok(Flow::Continue);
        }
        let flow =
            match (next.next_undo(self.is_stored(&cib), facts), state.next_discard(self.disks.files.len())) {
                (Undo::Keep, _) => self.finish(&next, context),
                (Undo::Start, _) => start_again(context.cluster(), &[vm]).map(|()| Flow::Continue)?,
                (Undo::Discard, Some(discard)) => {
                    self.disks.discard(discard, &mut next.disks, &cib, context)?
                }
                (Undo::Discard, None) => Flow::Done(format!("{vm} keeps its disks")),
            };
        *state = next;
        Ok(flow)
    }

    fn can_cancel(&self, state: &State) -> bool {
        state.can_cancel()
    }
}

impl Cluster {
    pub(super) fn prepare_in_place(
        &mut self,
        change: &mut PreparedChange,
        found: &FoundBackup,
        spec: &RestoreSpec,
        restrict: bool,
    ) -> Result<(), Failure> {
        let vm = spec.name.as_ref().unwrap_or(&spec.vm);
        let current = stored(&change.base, vm)?;
        let (restored, files) = change.plan_restore(found, spec, vm, Purpose::Replacing(&current))?;
        if (&restored.uuid, restored.hypervisor) != (&current.uuid, current.hypervisor) {
            return refuse(format!(
                "the backup {} is of another VM than {vm}: its UUID differs. Restore it as a new VM",
                found.id
            ));
        }
        if files.is_empty() {
            return refuse(format!("the backup {} has no disks. Restore it as a new VM", found.id));
        }
        self.must_all_keep_chains()?;
        change.must_know_all_releases()?;
        let mut task = RestoreInPlace {
            vm: vm.clone(),
            definition: restored.with_name(&current.name).map_err(Failure::Machine)?,
            disks: NewDisks::of(&change.base, String::new(), Vec::new(), files.clone()),
            replaced: replaced_files(&current),
            deletes_replaced: spec.deletes_replaced,
            starts: spec.starts && !change.base.resource(vm).is_some_and(is_template),
            restrict,
        };
        let fit = task.rehearse(change, &current, "preview")?;
        change.lines.extend(change.hosts.check_space(
            &change.base,
            &fit.home,
            &files,
            &change.source_bytes,
        )?);
        change.lines.splice(0..0, task.describe(&current));
        (task.disks.sharers, task.disks.host) =
            (change.sharers_of(current.hypervisor, &fit, &files), fit.home);
        crate::capacity::admit(self.running()?, &change.base, &change.work)?;
        let shut_down = |cib: &mut Cib| {
            stop(cib, vm, false);
            Ok::<_, Failure>(())
        };
        change.preview = self.forecast(|draft| draft.change(shut_down))?.1;
        change.restore = Some(RestoreTask::InPlace(Box::new(task)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kept_disks_are_not_called_lost_and_can_be_deleted() {
        assert!(heading("web", false).ends_with("since the backup is lost."));
        assert!(heading("web", true).ends_with("remains only on the replaced disks."));
        let note = kept_note(&["/srv/web.img".to_owned()]);
        assert!(note.contains("are kept: /srv/web.img. To delete") && note.contains("--delete"), "{note}");
    }
}
