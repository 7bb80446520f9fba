//! The tasks that change a VM's layers. [`hafen_procedures::layers`] has their logic.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_procedures::layers::{ATTEMPTS_MAXIMUM, Cause, Effect, Facts, Goal, Kind, Outline, State, Vm};
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::{ChainError, ChainJobKind, SnapshotState, VmDefinition};
use serde::{Deserialize, Serialize};

use super::super::commit::POLL_INTERVAL;
use super::super::devices::Place;
use super::super::disks::{RETRY_INTERVAL, is_silent};
use super::super::offline::stop;
use super::super::{refuse, stored};
use super::plan::Plan;
use super::{LayerSpec, later_snapshots};
use crate::hypervisor::{AdvanceLayers, AdvanceLayersOffline, LayerProgress, SettleDevices};
use crate::switches::start_again;
use crate::tasks::{FailureCause, Flow, Procedure, Progress, Subject, Task, TaskContext, TaskKind};
use crate::{Cluster, Failure};

/// A change of a VM's layers, as the request of a task.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LayerWork {
    pub(super) vm: String,
    pub(super) spec: LayerSpec,
    /// The later snapshots that the preview of a revert has named.
    pub(super) lost: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct LayerState {
    steps: State,
    plan: Option<Plan>,
    /// The host that works on the layers while the VM is off. `None` once it has stopped answering.
    host: Option<String>,
}

/// The cluster as one step sees it.
struct Observed {
    cib: Cib,
    defined: VmDefinition,
    place: Place,
    facts: Facts,
}

fn report(context: &mut TaskContext, step: String) {
    context.progress(Progress { step, ..Progress::default() });
}

fn goal(plan: &Plan, defined: &VmDefinition) -> Goal {
    let is_reached = match &plan.kind {
        ChainJobKind::Create { snapshot } => match defined.chain.snapshot(snapshot) {
            Some(found) => found.state == SnapshotState::Complete,
            None => return Goal::Absent,
        },
        ChainJobKind::Delete { snapshot } => defined.merges(snapshot).unwrap_or_default().is_empty(),
        _ => plan.paths().iter().any(|path| defined.uses(path)),
    };
    if is_reached { Goal::Reached } else { Goal::Open }
}

impl LayerWork {
    pub(super) fn title(&self) -> String {
        let vm = &self.vm;
        match &self.spec {
            LayerSpec::CreateSnapshot { name, .. } => format!("Create the snapshot {name} of {vm}"),
            LayerSpec::RevertSnapshot { name } => format!("Revert {vm} to the snapshot {name}"),
            LayerSpec::DeleteSnapshot { name } => format!("Delete the snapshot {name} of {vm}"),
            LayerSpec::MoveDisk { disk, pool } => format!("Move the disk {disk} of {vm} to {pool}"),
        }
    }

    fn success(&self) -> String {
        let vm = &self.vm;
        match &self.spec {
            LayerSpec::CreateSnapshot { name, .. } => format!("Created the snapshot {name} of {vm}"),
            LayerSpec::RevertSnapshot { name } => format!("Reverted {vm} to the snapshot {name}"),
            LayerSpec::DeleteSnapshot { name } => format!("Deleted the snapshot {name} of {vm}"),
            LayerSpec::MoveDisk { disk, pool } => format!("Moved the disk {disk} of {vm} to {pool}"),
        }
    }

    fn kind(&self) -> Kind {
        match self.spec {
            LayerSpec::CreateSnapshot { .. } => Kind::Create,
            LayerSpec::RevertSnapshot { .. } => Kind::Revert,
            LayerSpec::DeleteSnapshot { .. } | LayerSpec::MoveDisk { .. } => Kind::Copy,
        }
    }

    fn outline(&self, state: &LayerState) -> Outline {
        Outline { kind: self.kind(), files: state.plan.as_ref().map_or(0, |plan| plan.disks.files.len()) }
    }

    /// It holds the VM, and the subject of the VM's backups.
    fn subjects(&self) -> BTreeSet<Subject> {
        [self.vm.clone(), format!("backup:{}", self.vm)].map(Subject::Resource).into()
    }

    pub(in crate::vms) fn submit(&self, cluster: &mut Cluster) -> Result<Task, Failure> {
        let on_conflict = cluster.on_conflict(&[&self.vm])?;
        match self.spec {
            LayerSpec::MoveDisk { .. } => cluster.submit(&MoveDisk(self.clone()), on_conflict),
            _ => cluster.submit(&ChangeSnapshot(self.clone()), on_conflict),
        }
    }

    fn observe(&self, state: &LayerState, context: &mut TaskContext) -> Result<Observed, Failure> {
        let (task, now_ms, cluster) = (context.id().to_string(), context.now_ms(), context.cluster());
        let cib = cluster.cib(false)?;
        let defined = stored(&cib, &self.vm)?;
        let should_run = virtual_machine(&cib, &self.vm).is_some_and(|found| found.should_run);
        // An error of the VM's hypervisor must not end the task, which may have a guest to resume.
        let place = match state.steps.needs_vm().then(|| cluster.place_of(&self.vm, &defined)) {
            Some(Err(failure)) if failure.is_transient() => return Err(failure),
            Some(Ok(place)) => place,
            _ => Place::Unsteady,
        };
        let vm = match place {
            Place::On(..) => Vm::Running,
            // It is about to start.
            Place::Off if should_run && cluster.running()?.brief_status()?.waiting_for.is_some() => {
                Vm::Unsteady
            }
            Place::Off => Vm::Off,
            Place::Unsteady => Vm::Unsteady,
        };
        let has_job = defined.chain.job.as_ref().is_some_and(|job| job.task == task);
        let goal = state.plan.as_ref().map_or(Goal::Open, |plan| goal(plan, &defined));
        Ok(Observed { cib, defined, place, facts: Facts { has_job, goal, vm, should_run, now_ms } })
    }

    fn run(&self, state: &mut LayerState, is_undo: bool, context: &mut TaskContext) -> Result<Flow, Failure> {
        let seen = match self.observe(state, context) {
            Err(Failure::NoSuchResource(_)) if is_undo => return Ok(Flow::Done(String::new())),
            other => other?,
        };
        let (mut next, outline) = (state.steps.clone(), self.outline(state));
        let effect =
            if is_undo { next.next_undo(outline, seen.facts) } else { next.next(outline, seen.facts) };
        let (vm, task) = (self.vm.as_str(), context.id().to_string());
        match (effect, state.plan.clone().as_ref()) {
            (Effect::Plan, _) => self.plan(state, context)?,
            (Effect::End, _) => drop(context.cluster().edit_chain(vm, |defined| defined.end_job(&task))?),
            (Effect::Finish, plan) => return self.finish(&seen, plan, &next, is_undo, context),
            (Effect::Fail(cause), _) => return self.fail(cause, state, is_undo),
            (Effect::Wait, _) => {
                report(context, format!("Waiting until {vm} runs on one host, or is off"));
                state.steps = next;
                return Ok(Flow::Wait(POLL_INTERVAL));
            }
            (_, None) => return Err(Failure::Outdated),
            (Effect::Begin, Some(plan)) => {
                context
                    .cluster()
                    .edit_chain(vm, |defined| defined.begin_job(&task, plan.kind.clone(), &plan.paths()))?;
            }
            (Effect::Write(index), Some(plan)) => {
                let written = plan.disks.write(index, &mut state.steps.disks, context);
                return written
                    .or_else(|failure| plan.disks.outlast(failure, &mut state.steps.disks, context));
            }
            (Effect::Publish, Some(plan)) => {
                if let Err(failure) = plan.disks.publish(&state.steps.disks, context) {
                    return plan.disks.outlast(failure, &mut state.steps.disks, context);
                }
            }
            (Effect::Discard, Some(plan)) => {
                let discard = next.discard(outline).ok_or(Failure::Outdated)?;
                return plan.disks.discard(discard, &mut state.steps.disks, &seen.cib, context);
            }
            (Effect::Stack, Some(plan)) => self.stack(plan, context)?,
            (Effect::Stop, _) => context.cluster().change_unasked(|cib| {
                stop(cib, vm, false);
                Ok::<_, Failure>(())
            })?,
            (Effect::AdvanceOffline, Some(plan)) if self.kind() != Kind::Copy => {
                self.commit_offline(&seen, plan, context)?;
            }
            (Effect::Advance | Effect::AdvanceOffline | Effect::Settle, _) => {
                return self.advance(effect, &seen, (state, next), is_undo, context);
            }
        }
        state.steps = next;
        Ok(Flow::Continue)
    }

    fn plan(&self, state: &mut LayerState, context: &mut TaskContext) -> Result<(), Failure> {
        context.cluster().must_all_keep_chains()?;
        let mut change = context.cluster().prepare()?;
        let defined = stored(&change.base, &self.vm)?;
        if matches!(&self.spec, LayerSpec::RevertSnapshot { name } if later_snapshots(&defined, name) != self.lost)
        {
            return refuse(format!(
                "the snapshots of {} have changed since the preview. Run the command again",
                self.vm
            ));
        }
        let plan = change.plan_layers(&self.vm, &defined, &self.spec)?;
        (state.host, state.plan) = (Some(plan.disks.host.clone()), Some(plan));
        Ok(())
    }

    fn stack(&self, plan: &Plan, context: &mut TaskContext) -> Result<(), Failure> {
        let LayerSpec::CreateSnapshot { name, description } = &self.spec else { return Ok(()) };
        let (task, new) =
            (context.id().to_string(), plan.snapshot(name, description, context.now_ms() / 1000));
        context.cluster().edit_chain(&self.vm, |defined| defined.with_snapshot(&task, &new)).map(drop)
    }

    /// Completes the snapshot of a VM that is off, or reverts it.
    fn commit_offline(&self, seen: &Observed, plan: &Plan, context: &mut TaskContext) -> Result<(), Failure> {
        let job = seen.defined.chain.job.as_ref().ok_or(ChainError::NoJob)?;
        let edit = |defined: &VmDefinition| match self.kind() {
            Kind::Create => {
                defined.with_snapshot_complete(&job.task, job.starts == 0 && !seen.facts.should_run)
            }
            _ => match defined.reverted(job, &plan.overlays, &plan.firmware) {
                // The next step sees the start.
                Err(ChainError::Restarted) => Ok(defined.clone()),
                other => other,
            },
        };
        context.cluster().edit_chain(&self.vm, edit).map(drop)
    }

    /// Returns the host that was called, and its reply.
    fn call(
        &self,
        effect: Effect,
        seen: &Observed,
        state: &mut LayerState,
        context: &mut TaskContext,
    ) -> Result<(String, LayerProgress), Failure> {
        let (resource, task, cluster) = (self.vm.clone(), context.id().to_string(), context.cluster());
        if let Place::On(host, _) = &seen.place {
            let call = AdvanceLayers { resource, task, stops: effect == Effect::Settle };
            return Ok((host.clone(), cluster.call(host, &call)?));
        }
        let host = match state.host.take() {
            Some(host) => host,
            None => cluster.prepare()?.layer_host(&self.vm, &seen.defined)?,
        };
        let starts = seen.defined.chain.job.as_ref().ok_or(ChainError::NoJob)?.starts;
        let progress = cluster.call(&host, &AdvanceLayersOffline { resource, task, starts })?;
        Ok((state.host.insert(host).clone(), progress))
    }

    fn advance(
        &self,
        effect: Effect,
        seen: &Observed,
        (state, next): (&mut LayerState, State),
        is_undo: bool,
        context: &mut TaskContext,
    ) -> Result<Flow, Failure> {
        let (host, progress) = match self.call(effect, seen, state, context) {
            Err(failure)
                if is_silent(&failure) || effect != Effect::AdvanceOffline && !failure.is_transient() =>
            {
                (String::new(), LayerProgress::Busy(failure.to_string()))
            }
            other => other?,
        };
        let step = if matches!(self.spec, LayerSpec::MoveDisk { .. }) {
            "Copying the disk"
        } else {
            "Merging layers"
        };
        let mut shown = Progress { step: step.to_owned(), target: Some(host), ..Progress::default() };
        match progress {
            LayerProgress::Done { warning } => {
                warning.into_iter().for_each(|warning| context.warn(warning));
                state.steps = next;
                state.steps.note_done();
                return Ok(Flow::Continue);
            }
            LayerProgress::Failed(why) if is_undo => {
                context.warn(why);
                state.steps = next;
                return Ok(Flow::Continue);
            }
            LayerProgress::Failed(why) => return Err(Failure::Machine(why)),
            LayerProgress::Busy(why) => {
                if let Effect::Fail(cause) = state.steps.wait(context.now_ms()) {
                    return self.fail(cause, state, is_undo);
                }
                context.log(format!("Waiting, because {why}"));
                shown =
                    Progress { step: format!("Waiting for the host of {}", self.vm), ..Progress::default() };
            }
            LayerProgress::Started => state.steps.note_started(),
            LayerProgress::Working { done, total, is_bytes } => {
                state.steps.note_progress();
                (shown.done, shown.total, shown.is_bytes) = (Some(done), Some(total), is_bytes);
                context.progress(shown);
                return Ok(Flow::Wait(RETRY_INTERVAL));
            }
        }
        context.progress(shown);
        Ok(Flow::Wait(POLL_INTERVAL))
    }

    /// Gives the resource the sizes and the storage of its new definition.
    fn align(&self, plan: &Plan, cluster: &mut Cluster) -> Result<(), Failure> {
        let mut change = cluster.prepare()?;
        let new = stored(&change.base, &self.vm)?;
        let old = match (&plan.kind, &plan.left) {
            (ChainJobKind::Move { target, .. }, Some(left)) => new.with_disk(target, left)?,
            _ => new.clone(),
        };
        let homes = change.homes_of(&self.vm, &new.name)?;
        let fit = change.fit_new(&new, &[], &homes)?;
        change.store(&self.vm, new.clone(), &fit);
        change.leave_storage(&self.vm, (&old, &new), &fit, false);
        cluster.commit_if_harmless(&change.base, &change.work)
    }

    /// Releases and deletes the layers that the VM has dropped. The daemon does the same later.
    fn sweep(&self, defined: &VmDefinition, cluster: &mut Cluster) -> Result<(), Failure> {
        let sources = defined.chain.unused.clone();
        if sources.iter().any(|path| path.starts_with("/dev/"))
            && let Place::On(host, _) = cluster.place_of(&self.vm, defined)?
        {
            cluster
                .call(&host, &SettleDevices { resource: self.vm.clone(), vm: defined.clone(), sources })?;
        }
        cluster.sweep_layers(&self.vm).map(drop)
    }

    fn finish(
        &self,
        seen: &Observed,
        plan: Option<&Plan>,
        steps: &State,
        is_undo: bool,
        context: &mut TaskContext,
    ) -> Result<Flow, Failure> {
        let is_reached = seen.facts.goal == Goal::Reached;
        if let Some(plan) =
            plan.filter(|plan| is_reached && (plan.left.is_some() || self.kind() == Kind::Revert))
        {
            match self.align(plan, context.cluster()) {
                Err(failure) if failure.is_transient() => return Err(failure),
                Err(failure) => {
                    context.warn(format!("the constraints of {} are not updated ({failure})", self.vm))
                }
                Ok(()) => {}
            }
        }
        if steps.restarts() {
            start_again(context.cluster(), &[&self.vm])?;
        }
        if !seen.defined.chain.unused.is_empty()
            && let Err(failure) = self.sweep(&seen.defined, context.cluster())
        {
            context.warn(format!("the unused layers are deleted later ({failure})"));
        }
        Ok(Flow::Done(match &self.spec {
            _ if is_reached || !is_undo => self.success(),
            LayerSpec::DeleteSnapshot { name }
                if seen
                    .defined
                    .chain
                    .snapshot(name)
                    .is_some_and(|one| one.state == SnapshotState::Deleting) =>
            {
                format!("The snapshot {name} is partly deleted. Delete it again")
            }
            _ => String::new(),
        }))
    }

    fn fail(&self, cause: Cause, state: &mut LayerState, is_undo: bool) -> Result<Flow, Failure> {
        let vm = &self.vm;
        let message = match cause {
            Cause::Overtaken => {
                return refuse(format!(
                    "{vm} was changed meanwhile, or libvirt has refused. Run the command again"
                ));
            }
            Cause::Started => return refuse(format!("{vm} was started meanwhile, so it was not reverted")),
            Cause::Interrupted => format!(
                "the copy has ended early {ATTEMPTS_MAXIMUM} times. Check the free space, and the log of {vm} in /var/log/libvirt/qemu"
            ),
            Cause::TimedOut => format!("there has been no progress for an hour. See `hafen explain {vm}`"),
        };
        state.steps.note_progress();
        if is_undo {
            Ok(Flow::Halt(message))
        } else {
            Err(Failure::Task { cause: FailureCause::Unavailable, message })
        }
    }
}

macro_rules! procedures {
    ($($(#[$doc:meta])* $name:ident => $kind:ident),*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Serialize, Deserialize)]
        pub struct $name(pub LayerWork);

        impl Procedure for $name {
            const KIND: TaskKind = TaskKind::$kind;
            type State = LayerState;

            fn title(&self) -> String {
                self.0.title()
            }

            fn subjects(&self) -> BTreeSet<Subject> {
                self.0.subjects()
            }

            fn step(&self, state: &mut LayerState, context: &mut TaskContext) -> Result<Flow, Failure> {
                self.0.run(state, false, context)
            }

            fn undo(&self, state: &mut LayerState, context: &mut TaskContext) -> Result<Flow, Failure> {
                self.0.run(state, true, context)
            }

            fn can_cancel(&self, state: &LayerState) -> bool {
                state.steps.can_cancel(self.0.kind())
            }
        }
    )*};
}

procedures!(
    /// Creates a snapshot, reverts to one, or deletes one.
    ChangeSnapshot => Snapshot,
    /// Moves a disk to another pool.
    MoveDisk => MoveDisk
);
