//! Restores all VMs that the cluster lacks, as one task for each.
//!
//! The tasks run one after the other, and each plans at its turn. So it sees the space and the addresses that the earlier ones have
//! taken. A VM that fails holds up no other, and one that is restored can be started at once.

use std::collections::BTreeSet;

use hafen_procedures::lifecycle::change::State;
use serde::{Deserialize, Serialize};

use super::RestoreSpec;
use crate::backups::{CLUSTER, REQUESTED_MAXIMUM, named_target, series_subject};
use crate::problems::names;
use crate::tasks::{Flow, OnConflict, Procedure, Subject, Task, TaskContext, TaskKind};
use crate::vms::{VmWork, refuse};
use crate::{Cluster, Failure};

/// The name of the series. No target can have it.
const SERIES: &str = "@restore";

/// The VMs that have a backup in a target, and that the cluster lacks.
#[derive(Debug, Clone)]
pub struct MissingVms {
    /// The newest backups come first, so that a renamed VM gets its identity under its last name.
    pub vms: Vec<String>,
    /// Sentences about the VMs that are not among them.
    pub notes: Vec<String>,
}

/// Restores a VM as a new one, after the earlier tasks of this kind.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RestoreInSeries {
    spec: RestoreSpec,
    restrict: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SeriesState {
    /// The plan. It is recorded before its first step, and never changes.
    work: Option<Box<VmWork>>,
    steps: State,
}

impl PartialEq for SeriesState {
    fn eq(&self, other: &Self) -> bool {
        self.work.is_some() == other.work.is_some() && self.steps == other.steps
    }
}

impl Procedure for RestoreInSeries {
    const KIND: TaskKind = TaskKind::RestoreVm;
    const NAME: &'static str = "restore-in-series";
    type State = SeriesState;

    fn title(&self) -> String {
        format!("Restore {}", self.spec.vm)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        [Subject::Resource(self.spec.vm.clone()), series_subject(SERIES)].into()
    }

    fn step(&self, state: &mut SeriesState, context: &mut TaskContext) -> Result<Flow, Failure> {
        if let Some(work) = &state.work {
            return work.step(&mut state.steps, context);
        }
        // The task holds only this name.
        let spec = RestoreSpec { name: None, is_in_place: false, ..self.spec.clone() };
        let change = match context.cluster().prepare_restore(&spec, self.restrict) {
            Err(failure) if !failure.is_transient() => return refuse(format!("{}: {failure}", spec.vm)),
            other => other?,
        };
        change.lines.iter().chain(&change.next_steps).for_each(|line| context.log(line.trim()));
        state.work = Some(Box::new(VmWork::of(change, true)));
        Ok(Flow::Continue)
    }

    fn undo(&self, state: &mut SeriesState, context: &mut TaskContext) -> Result<Flow, Failure> {
        match &state.work {
            Some(work) => work.undo(&mut state.steps, context),
            None => Ok(Flow::Done(String::new())),
        }
    }

    fn can_cancel(&self, state: &SeriesState) -> bool {
        state.work.as_ref().is_none_or(|work| work.can_cancel(&state.steps))
    }
}

impl Cluster {
    /// Lists the VMs to restore from a target, without those that a task is restoring.
    pub fn missing_vms(&mut self, target: Option<&str>) -> Result<MissingVms, Failure> {
        let (tasks, cib, mut seen) = (self.tasks()?, self.cib(false)?, BTreeSet::new());
        let is_begun = |vm: &String| {
            let subject = Subject::Resource(vm.clone());
            tasks.iter().any(|task| {
                task.kind == TaskKind::RestoreVm && !task.state.is_ended() && task.subjects.contains(&subject)
            })
        };
        let all = self.list_backups(&named_target(&cib, target)?, None)?.into_iter().map(|one| one.name);
        let (begun, mut vms): (Vec<String>, Vec<String>) = all
            .filter(|name| name != CLUSTER && cib.resource(name).is_none() && seen.insert(name.clone()))
            .partition(is_begun);
        let mut notes = Vec::new();
        if !begun.is_empty() {
            notes.push(format!("Being restored already: {}.", names(&begun)));
        } else if vms.is_empty() {
            notes.push("The target has no backup of a VM that the cluster lacks.".to_owned());
        }
        let room = REQUESTED_MAXIMUM.saturating_sub(begun.len());
        if vms.len() > room {
            notes.push(format!(
                "Warning: at most {REQUESTED_MAXIMUM} restores can wait. Repeat this later for the other {}.",
                vms.len() - room
            ));
            vms.truncate(room);
        }
        Ok(MissingVms { vms, notes })
    }

    /// Submits a restore of each of these VMs with the options of `spec`.
    pub fn submit_restores(
        &mut self,
        vms: &[String],
        spec: &RestoreSpec,
        restrict: bool,
    ) -> Result<Vec<Task>, Failure> {
        let of =
            |vm: &String| RestoreInSeries { spec: RestoreSpec { vm: vm.clone(), ..spec.clone() }, restrict };
        vms.iter().map(|vm| self.submit(&of(vm), OnConflict::Queue)).collect()
    }
}
