//! Applies a prepared change as a task: creates a VM, clones one, or changes one.
//!
//! The request holds the previewed definition and configuration change, so the VM has the UUID and MAC addresses of the preview.
//! That equals root on the hosts, and only administrators may submit it.

use std::collections::BTreeSet;
use std::time::Duration;

use hafen_api::{ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_procedures::lifecycle::change::{Effect, Outline, State};
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::VmDefinition;
use serde::{Deserialize, Serialize};

use super::disks::{NewDisks, named_files};
use super::labels::ensure_tag;
use super::restore::RestoreTask;
use super::template::refuse_during_clones;
use super::trim::trimmed;
use super::{PreparedChange, all_stored, refuse};
use crate::hypervisor::{HostAction, Session};
use crate::problems::names;
use crate::tasks::{
    FailureCause, Flow, OnConflict, Procedure, Progress, Subject, Task, TaskContext, TaskKind,
};
use crate::{Cluster, Failure, merged};

/// How long an import waits for the probes.
const PROBE_SECONDS: u64 = 20;
/// How long a creation waits for the VM to start.
const START_TIMEOUT_MS: u64 = 600_000;
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A prepared change, as the request of a task.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct VmWork {
    pub(super) title: String,
    /// The resources that it creates or changes.
    vms: Vec<String>,
    /// The configuration before and after, without the objects that stay the same.
    configurations: [String; 2],
    /// The new VM, and the UUID by which a repeated step recognizes it.
    created: Option<(String, Option<String>)>,
    disks: NewDisks,
    /// The VM, the name of its disk, and the new size in MiB.
    growth: Option<(String, String, u64)>,
    follow_ups: Vec<(String, HostAction, String)>,
    awaits_probes: bool,
    awaits_start: bool,
    /// The id of the constraint that chooses the host of the first start. The task removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    first_start: Option<String>,
    /// Whether the original is a template. The task does not hold it, so that several can copy it at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_original_shared: bool,
    /// The tags that a restored VM gets at the commit.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    tags: BTreeSet<String>,
    /// The target and the time of the backup that a restored VM counts as its last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_backup: Option<(String, u64)>,
}

impl VmWork {
    /// With `awaits_start`, the task of a new VM ends only when the VM runs. A plain QEMU VM must be added before.
    #[must_use]
    pub fn of(change: PreparedChange, awaits_start: bool) -> Self {
        let mut vms: Vec<String> = change.guests.iter().map(|(id, _)| id.clone()).collect();
        vms.extend(change.growth.iter().map(|(vm, ..)| vm.clone()));
        vms.extend(change.plain.iter().map(|plain| plain.name.clone()));
        let is_added = vms.iter().any(|id| change.base.resource(id).is_none());
        let is_new = change.files.is_some() && is_added || change.plain.is_some();
        let uuid = change.guests.first().and_then(|(_, vm)| vm.uuid.clone());
        let awaits_probes = change.guests.iter().any(|(id, vm)| {
            change.base.resource(id).is_none()
                && change.hosts.running(&vm.name).is_ok_and(|host| host.is_some())
        });
        let title = match (&change.original, &change.growth) {
            (Some((original, _)), _) => format!("Clone {original} as {}", names(&vms)),
            (_, Some((vm, disk, _))) => format!("Enlarge {disk} of {vm}"),
            _ if is_new => format!("Create {}", names(&vms)),
            _ if is_added => format!("Import {}", names(&vms)),
            _ => format!("Change {}", names(&vms)),
        };
        let (host, files) = change.files.unwrap_or_default();
        Self {
            title: change.title.unwrap_or(title),
            is_original_shared: change.is_original_shared,
            configurations: trimmed(&change.base, &change.work),
            created: vms.first().filter(|_| is_new).map(|id| (id.clone(), uuid)),
            disks: NewDisks {
                original: change.original,
                ..NewDisks::of(&change.base, host, change.sharers, files)
            },
            growth: change.growth,
            follow_ups: change.afterwards,
            awaits_probes,
            awaits_start: is_new && (awaits_start || change.first_start.is_some()),
            first_start: change.first_start,
            last_backup: match &change.restore {
                Some(RestoreTask::NewVm { last_backup, .. }) => last_backup.clone(),
                _ => None,
            },
            tags: match change.restore {
                Some(RestoreTask::NewVm { tags, .. }) => tags,
                _ => BTreeSet::new(),
            },
            vms,
        }
    }

    fn outline(&self) -> Outline {
        Outline {
            disks: self.disks.files.len(),
            has_follow_ups: self.awaits_probes || !self.follow_ups.is_empty(),
            awaits_start: self.awaits_start,
        }
    }

    /// Whether the configuration has the new VM, or names the files that this task has written for an existing one.
    fn is_stored(&self, cib: &Cib, state: &State) -> bool {
        let files = &self.disks.files;
        if self.created.is_none() && !files.is_empty() && state.written().len() == files.len() {
            let named = named_files(cib);
            return files.iter().all(|(file, _)| named.contains(&file.path));
        }
        self.created.as_ref().is_some_and(|(id, uuid)| {
            let stored = VmDefinition::stored(cib, id).and_then(Result::ok);
            virtual_machine(cib, id).is_some() && stored.and_then(|vm| vm.uuid) == *uuid
        })
    }

    pub(super) fn held(&self) -> Vec<&str> {
        let original = self.disks.original.iter().filter(|_| !self.is_original_shared).map(|(vm, _)| vm);
        self.vms.iter().chain(original).map(String::as_str).collect()
    }

    pub(super) fn subjects(&self) -> BTreeSet<Subject> {
        let held = self.held().into_iter().map(|vm| Subject::Resource(vm.to_owned()));
        let template = self.disks.original.iter().filter(|_| self.is_original_shared);
        held.chain(template.map(|(vm, _)| Subject::Shared(vm.clone()))).chain(self.disks.subjects()).collect()
    }

    /// Does the next step, and waits a while for a host that does not answer.
    pub fn step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        self.try_step(state, context).or_else(|failure| self.disks.outlast(failure, state, context))
    }

    fn try_step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        let cib = context.cluster().cib(false)?;
        match state.next(self.outline(), self.is_stored(&cib, state)) {
            Effect::Write(disk) => {
                self.disks.check_original(&cib)?;
                return self.disks.write(disk, state, context);
            }
            Effect::Commit => {
                self.disks.publish(state, context)?;
                self.commit(context)?;
                state.note_committed();
            }
            Effect::NoteCommit => state.note_committed(),
            Effect::FollowUp => {
                self.follow_up(context);
                state.note_followed_up();
            }
            Effect::AwaitStart => {
                let flow = self.await_start(&cib, state, context)?;
                if matches!(flow, Flow::Done(_)) {
                    self.end_first_start(&cib, context)?;
                }
                return Ok(flow);
            }
            Effect::Finish => {}
            Effect::Abandon => return refuse("its disks were removed after an earlier failure"),
        }
        context.mark_committed();
        if state.next(self.outline(), true) != Effect::Finish {
            return Ok(Flow::Continue);
        }
        let verb = if self.created.is_some() { "Created" } else { "Changed" };
        Ok(Flow::Done(format!("{verb} {}", names(&self.vms))))
    }

    fn commit(&self, context: &mut TaskContext) -> Result<(), Failure> {
        if let Some((vm, disk, mib)) = &self.growth {
            context.progress(Progress { step: format!("Enlarging {disk}"), ..Progress::default() });
            return context.cluster().grow_disk(vm, disk, *mib);
        }
        let parse = |xml: &str| Cib::parse(xml).map_err(|error| Failure::Unreadable(error.to_string()));
        let (base, work) = (parse(&self.configurations[0])?, parse(&self.configurations[1])?);
        let own: Vec<VmDefinition> =
            all_stored(&work).filter(|(id, _)| self.vms.contains(id)).map(|(_, vm)| vm).collect();
        let warnings = context.cluster().change_unasked(|cib| {
            self.disks.check_original(cib)?;
            own.iter().try_for_each(|vm| crate::images::check_kept(cib, vm))?;
            for (other, theirs) in all_stored(cib).filter(|(id, _)| !self.vms.contains(id)) {
                if let Some(what) = own.iter().find_map(|vm| vm.clash(&theirs, |_, _| false)) {
                    return refuse(format!("{other} was added meanwhile, and has {what}"));
                }
            }
            merged(&base, &work, cib).map_err(Failure::Conflicts)?;
            Ok(self.add_tags(cib))
        })?;
        warnings.into_iter().for_each(|warning| context.warn(warning));
        if let Some(note) = context.cluster().take_note() {
            context.set_output(&note);
        }
        if let Some(((target, time_s), vm)) = self.last_backup.as_ref().zip(self.vms.first())
            && let Err(why) = crate::backups::record_restored(context, vm, target, *time_s)
        {
            context.warn(format!("the status shows no backup of {vm} until its next one ({why})"));
        }
        Ok(())
    }

    /// Returns a warning for each tag that the new VM cannot have any more. That is no reason to discard its disks.
    fn add_tags(&self, cib: &mut Cib) -> Vec<String> {
        let vm = self.vms.first().map_or("", String::as_str);
        let add = |tag: &String| {
            ensure_tag(cib, vm, tag).err().map(|why| format!("{vm} does not get its tag {tag} back ({why})"))
        };
        self.tags.iter().filter_map(add).collect()
    }

    fn follow_up(&self, context: &mut TaskContext) {
        if self.awaits_probes {
            // Until it is probed, an imported VM would be listed as stopped.
            let _ = context.cluster().quiet("the cluster to find the guests", PROBE_SECONDS);
        }
        for (host, action, meaning) in &self.follow_ups {
            let session = context.cluster().running().and_then(|client| Session::open(client, host));
            if let Err(why) = session.and_then(|mut session| session.perform(action)) {
                context.warn(format!("{meaning} ({why})"));
            }
        }
    }

    /// Removes the constraint of the first start. It would otherwise pull the VM back after each failover.
    fn end_first_start(&self, cib: &Cib, context: &mut TaskContext) -> Result<(), Failure> {
        match self.first_start.as_deref().filter(|id| cib.document().by_id(id).is_some()) {
            Some(id) => context.cluster().change_unasked(|cib| Ok::<_, Failure>(cib.delete_id(id))).map(drop),
            None => Ok(()),
        }
    }

    fn await_start(&self, cib: &Cib, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        let vm = self.vms.first().map_or("", String::as_str);
        if !virtual_machine(cib, vm).ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))?.should_run {
            return Ok(Flow::Done(format!("Created {vm}, which stays off")));
        }
        let status = context.cluster().running()?.brief_status()?;
        let report = status.resources.iter().find(|one| one.id == vm);
        if let Some(report) = report.filter(|one| one.state == ResourceState::Running) {
            return Ok(Flow::Done(format!("{vm} runs on {}", names(&report.hosts))));
        }
        if let Some(why) = why_not_started(&status, vm) {
            return refuse(format!("{vm} is created, but does not start. {why}See `hafen explain {vm}`"));
        }
        if state.timer.has_expired(context.now_ms(), START_TIMEOUT_MS) {
            let message = format!("{vm} is created, but has not started yet. See `hafen explain {vm}`");
            return Err(Failure::Task { cause: FailureCause::Unavailable, message });
        }
        let target = report.and_then(|one| one.hosts.first().cloned());
        context.progress(Progress { step: format!("Starting {vm}"), target, ..Progress::default() });
        Ok(Flow::Wait(POLL_INTERVAL))
    }

    /// Removes the new disks, unless the VM is committed.
    pub fn undo(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        let cib = context.cluster().cib(false)?;
        let (recorded, is_stored) = (state.clone(), self.is_stored(&cib, state));
        match recorded.next_discard(self.outline(), is_stored) {
            // A daemon without tasks gets no second attempt, so a commit that has timed out may still take effect.
            Some(_)
                if recorded.written().len() == self.disks.files.len()
                    && context.failure().is_some_and(|why| why.cause == Some(FailureCause::Unavailable))
                    && !context.cluster().runs_tasks()? =>
            {
                context.warn("the new disks are kept, because the change may still take effect");
                Ok(Flow::Done(String::new()))
            }
            Some(discard) => self.disks.discard(discard, state, &cib, context),
            None if is_stored => {
                self.end_first_start(&cib, context)?;
                context.mark_committed();
                Ok(Flow::Done(format!("{} stays defined, with its disks", names(&self.vms))))
            }
            None => Ok(Flow::Done(String::new())),
        }
    }

    /// A change without new files is a single commit, so it cannot be cancelled. Cancelling a halted undo gives it up.
    #[must_use]
    pub fn can_cancel(&self, state: &State) -> bool {
        (self.created.is_some() || !self.disks.files.is_empty()) && !state.is_stuck
    }
}

/// Returns the causes, each as a sentence, once the cluster has no host left to try for a VM that does not run.
fn why_not_started(status: &StatusReport, vm: &str) -> Option<String> {
    let report = status.resources.iter().find(|one| one.id == vm)?;
    let failed = status.failed_operations.iter().filter(|one| one.resource == vm);
    let causes: String =
        failed.map(|one| format!("It has failed on {} ({}). ", one.host, one.reason)).collect();
    let is_settled =
        status.quorate && status.waiting_for.is_none() && report.state != ResourceState::Starting;
    if !is_settled || causes.is_empty() && report.waits_for.is_some() {
        return None;
    }
    Some(if causes.is_empty() { "The cluster has no host for it. ".to_owned() } else { causes })
}

macro_rules! procedures {
    ($($(#[$doc:meta])* $name:ident),*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Serialize, Deserialize)]
        pub struct $name(pub VmWork);

        impl Procedure for $name {
            const KIND: TaskKind = TaskKind::$name;
            type State = State;

            fn title(&self) -> String {
                self.0.title.clone()
            }

            fn subjects(&self) -> BTreeSet<Subject> {
                self.0.subjects()
            }

            fn step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
                self.0.step(state, context)
            }

            fn undo(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
                self.0.undo(state, context)
            }

            fn can_cancel(&self, state: &State) -> bool {
                self.0.can_cancel(state)
            }
        }
    )*};
}

procedures!(
    /// Creates a VM with its disks.
    CreateVm,
    /// Creates a VM with copies of another VM's disks.
    CloneVm,
    /// Creates a VM from a backup.
    RestoreVm,
    /// Imports VMs, changes a definition, or enlarges a disk.
    ChangeVm
);

impl Cluster {
    /// Submits a prepared change. With `awaits_start`, the task of a new VM ends only when the VM runs.
    pub fn submit_prepared(&mut self, change: PreparedChange, awaits_start: bool) -> Result<Task, Failure> {
        if let Some(layers) = &change.layers {
            return layers.submit(self);
        }
        if let Some(devices) = &change.devices {
            let on_conflict = self.on_conflict(&[devices.vm()])?;
            return self.submit(devices, on_conflict);
        }
        match &change.restore {
            Some(RestoreTask::InPlace(task)) => {
                let on_conflict = self.on_conflict(&[task.vm.as_str()])?;
                return self.submit(task.as_ref(), on_conflict);
            }
            Some(RestoreTask::NewVm { .. }) => {
                return self.submit(&RestoreVm(VmWork::of(change, awaits_start)), OnConflict::Refuse);
            }
            None => {}
        }
        if let Some(steps) = change.import.clone() {
            return self
                .submit(&super::ImportVm { steps, work: VmWork::of(change, false) }, OnConflict::Refuse);
        }
        self.add_plain_vm(&change)?;
        let work = VmWork::of(change, awaits_start);
        let on_conflict = self.on_conflict(&work.held())?;
        match (&work.created, &work.disks.original) {
            (Some(_), Some(_)) => self.submit(&CloneVm(work), on_conflict),
            (Some(_), None) => self.submit(&CreateVm(work), OnConflict::Refuse),
            // Only the import of many VMs is so large. It is one commit, and can be run again.
            _ if serde_json::to_string(&work)
                .is_ok_and(|text| text.len() > hafen_api::tasks::limits::REQUEST_BYTES_MAXIMUM) =>
            {
                self.run_here(&ChangeVm(work), |_| false)
            }
            _ => self.submit(&ChangeVm(work), on_conflict),
        }
    }

    /// Returns how to submit a task on these VMs. It waits for another task, unless that one takes a VM's name away. A template
    /// that is being copied is refused.
    pub(super) fn on_conflict(&mut self, vms: &[&str]) -> Result<OnConflict, Failure> {
        let subjects: BTreeSet<_> = vms.iter().map(|vm| Subject::Resource((*vm).to_owned())).collect();
        let takes_name = |task: &Task| {
            matches!(task.kind, TaskKind::DeleteVm | TaskKind::RenameVm)
                && !task.state.is_ended()
                && task.shared_subject(&subjects).is_some()
        };
        let tasks = self.tasks()?;
        vms.iter().try_for_each(|vm| refuse_during_clones(&tasks, vm))?;
        Ok(if tasks.iter().any(takes_name) { OnConflict::Refuse } else { OnConflict::Queue })
    }
}
