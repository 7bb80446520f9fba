//! Restores all VMs that the cluster lacks, as one task for each.
//!
//! The tasks run one after the other, and each plans at its turn. So it sees the space and the addresses that the earlier ones have
//! taken. A VM that fails holds up no other, and one that is restored can be started at once.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_procedures::lifecycle::change::State;
use serde::{Deserialize, Serialize};

use super::RestoreSpec;
use crate::backups::{CLUSTER, REQUESTED_MAXIMUM, THIS_CLUSTER, named_target, series_subject};
use crate::cluster::now;
use crate::hypervisor::ListedBackup;
use crate::problems::names;
use crate::tasks::{Flow, OnConflict, Procedure, Subject, Task, TaskContext, TaskKind};
use crate::vms::{VmWork, all_stored, refuse};
use crate::{Cluster, Failure};

/// The name of the series. No target can have it.
const SERIES: &str = "@restore";

/// The VMs that have a backup in a target, and that the cluster lacks.
#[derive(Debug, Clone)]
pub struct MissingVms {
    /// The restore of each, from one particular backup.
    pub specs: Vec<RestoreSpec>,
    /// Sentences about the VMs that are not among them.
    pub notes: Vec<String>,
    /// The cluster that has made their backups, unless that is this one. The user must confirm that it is gone.
    pub other_cluster: Option<String>,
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
        // Nobody has confirmed this plan. With its priority, the VM could take the place of one that runs.
        if let Some(effect) = change.preview.consequences.iter().find(|one| one.interrupts) {
            return refuse(format!(
                "{} is not restored, because the cluster would then have to do this: {effect}. Restore it alone to confirm that",
                spec.vm
            ));
        }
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

/// Keeps only the backups of one cluster, because another one on a shared target may still run its VMs. `wanted` is a name from
/// `hafen backup list`. The default is this cluster, whose backups have `mark`, or else the only other one. Returns notes about that.
fn keep_one_cluster(
    all: &mut Vec<ListedBackup>,
    mark: &str,
    wanted: Option<&str>,
) -> Result<Vec<String>, Failure> {
    let foreign = all.iter().filter(|one| one.name != CLUSTER && one.owner != mark);
    let mut others = Vec::from_iter(foreign.map(|one| one.owner.clone()).collect::<BTreeSet<_>>());
    let has_own = all.iter().any(|one| one.owner == mark);
    let owner = match (wanted, others.as_slice()) {
        (Some(name), _) if name == THIS_CLUSTER || name == mark => mark.to_owned(),
        (Some(name), _) if others.iter().any(|other| other == name) => name.to_owned(),
        (Some(name), _) => {
            others.insert(0, THIS_CLUSTER.to_owned());
            return refuse(format!(
                "the target has no VM of the cluster {name}. Choose one of: {}",
                names(&others)
            ));
        }
        (None, _) if has_own || others.is_empty() => mark.to_owned(),
        (None, [only]) => only.clone(),
        (None, _) => {
            return refuse(format!(
                "the target has the VMs of several clusters: {}. Name one with `--cluster`, or under Cluster in the console",
                names(&others)
            ));
        }
    };
    all.retain(|one| one.owner == owner);
    others.retain(|other| *other != owner);
    let source = (owner != mark)
        .then(|| format!("The backups are those of the cluster {owner}. Its VMs must no longer run there."));
    let rest = (!others.is_empty())
        .then(|| format!("Other clusters in the target, which are left out: {}.", names(&others)));
    Ok(source.into_iter().chain(rest).collect())
}

/// Chooses one backup of each VM that the cluster lacks, from a list with the newest first. A VM is known by its UUID, because the
/// backups of a renamed one have several names.
///
/// Also returns the backups of the missing VMs whose names belong to others.
fn choose(cib: &Cib, mut all: Vec<ListedBackup>) -> (Vec<ListedBackup>, Vec<ListedBackup>) {
    let mut uuids: BTreeSet<String> =
        all_stored(cib).filter_map(|(_, vm)| Some(vm.uuid?.to_ascii_lowercase())).collect();
    all.retain(|one| one.name != CLUSTER && (one.uuid.is_empty() || uuids.insert(one.uuid.clone())));
    let mut taken = BTreeSet::new();
    let (chosen, mut displaced): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|one| cib.resource(&one.name).is_none() && taken.insert(one.name.clone()));
    // Without a UUID, the same name means the same VM.
    displaced.retain(|one| !one.uuid.is_empty());
    (chosen, displaced)
}

impl Cluster {
    /// Lists the VMs of one cluster to restore with the target and options of `spec`, without those that a task is restoring.
    pub fn missing_vms(&mut self, spec: &RestoreSpec, cluster: Option<&str>) -> Result<MissingVms, Failure> {
        let (tasks, cib) = (self.tasks()?, self.cib(false)?);
        let is_begun = |backup: &ListedBackup| {
            let subject = Subject::Resource(backup.name.clone());
            tasks.iter().any(|task| {
                task.kind == TaskKind::RestoreVm && !task.state.is_ended() && task.subjects.contains(&subject)
            })
        };
        let target = named_target(&cib, spec.target.as_deref())?;
        let mark = target.mark(&self.running()?.brief_status()?.cluster);
        let mut all = self.list_backups(&target, None)?;
        let mut notes = keep_one_cluster(&mut all, &mark, cluster)?;
        let (chosen, displaced) = choose(&cib, all);
        let (begun, mut missing): (Vec<_>, Vec<_>) = chosen.into_iter().partition(is_begun);
        if !begun.is_empty() {
            let begun: Vec<&String> = begun.iter().map(|one| &one.name).collect();
            notes.push(format!("Being restored already: {}.", names(&begun)));
        } else if missing.is_empty() && displaced.is_empty() {
            notes.push("The target has no backup of a VM that the cluster lacks.".to_owned());
        }
        if !displaced.is_empty() {
            let all: Vec<String> =
                displaced.iter().map(|one| format!("{} (backup {})", one.name, one.id)).collect();
            notes.push(format!("Left out, because other VMs have their names: {}.", names(&all)));
        }
        let room = REQUESTED_MAXIMUM.saturating_sub(begun.len());
        if missing.len() > room {
            notes.push(format!(
                "Warning: at most {REQUESTED_MAXIMUM} restores can wait. Repeat this later for the other {}.",
                missing.len() - room
            ));
            missing.truncate(room);
        }
        let other_cluster = missing.first().map(|one| one.owner.clone()).filter(|owner| *owner != mark);
        let of = |one: ListedBackup| RestoreSpec {
            vm: one.name,
            backup: Some(one.id),
            refuses_copy: true,
            requested_s: Some(now()),
            ..spec.clone()
        };
        Ok(MissingVms { specs: missing.into_iter().map(of).collect(), notes, other_cluster })
    }

    /// Submits the restores of [`Self::missing_vms`].
    pub fn submit_restores(&mut self, specs: Vec<RestoreSpec>, restrict: bool) -> Result<Vec<Task>, Failure> {
        specs
            .into_iter()
            .map(|spec| self.submit(&RestoreInSeries { spec, restrict }, OnConflict::Queue))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use hafen_vm_config::DEFINITION;
    use hafen_vm_definition::VmDefinition;

    use super::*;
    use crate::rewriting::replace;

    /// A backup is written as `NAME/DIGIT/OWNER`, which is also its id. Its UUID consists of the digit.
    fn listed(id: &str) -> ListedBackup {
        let parts: Vec<&str> = id.split('/').collect();
        let (name, uuid, owner) = (parts[0].to_owned(), parts[1].repeat(32), parts[2].to_owned());
        ListedBackup { id: id.to_owned(), name, uuid, owner, ..ListedBackup::default() }
    }

    #[test]
    fn only_the_vms_of_one_cluster_are_restored() {
        let kept = |backups: &str, wanted: Option<&str>| {
            let mut all: Vec<ListedBackup> = backups.split(' ').map(listed).collect();
            let notes = keep_one_cluster(&mut all, "own", wanted).map_err(|error| error.to_string());
            notes.map(|notes| (Vec::from_iter(all.into_iter().map(|one| one.id)).join(" "), notes.len()))
        };
        for (backups, wanted, ids, notes) in [
            ("shop/b/live web/a/own", None, "web/a/own", 1),
            ("shop/b/live @cluster//own", None, "@cluster//own", 1),
            ("web/a/old @cluster//empty", None, "web/a/old", 1),
            ("shop/b/live web/a/old db/c/own", Some("old"), "web/a/old", 2),
            ("shop/b/live", Some("this"), "", 1),
        ] {
            assert_eq!(kept(backups, wanted), Ok((ids.to_owned(), notes)), "{backups}");
        }
        for wanted in [None, Some("typo")] {
            let error = kept("shop/b/live web/a/old", wanted).expect_err("refused");
            assert!(error.contains("live, old"), "{error}");
        }
    }

    /// Returns the ids that are chosen and displaced in a cluster with the VM `db`, whose UUID consists of `d`.
    fn chosen(backups: &str) -> [String; 2] {
        let xml = format!(
            "<domain type='kvm'><name>db</name><uuid>{}</uuid><memory>65536</memory><devices/></domain>",
            "D".repeat(32)
        );
        let (db, mut cib) = (VmDefinition::parse(&xml).expect("valid").packed(), Cib::new());
        replace(
            &mut cib,
            &[],
            &format!("primitive db ocf:hafen:libvirt params name=db meta {DEFINITION}={db}"),
        )
        .expect("valid");
        let (chosen, displaced) = choose(&cib, backups.split(' ').map(listed).collect());
        [chosen, displaced].map(|all| Vec::from_iter(all.into_iter().map(|one| one.id)).join(" "))
    }

    #[test]
    fn each_missing_vm_is_restored_once_whatever_its_names() {
        for (case, backups, wanted) in [
            ("renamed and lost", "@cluster//old shop/a/old web/a/old", ["shop/a/old", ""]),
            ("renamed and present", "db/d/own sql/d/own", ["", ""]),
            ("no backup since the rename", "sql/d/own", ["", ""]),
            ("a name that was passed on", "shop/a/own web/a/own web/b/own", ["shop/a/own web/b/own", ""]),
            ("taken names", "web/a/own web/b/own db/c/own", ["web/a/own", "web/b/own db/c/own"]),
            ("no UUIDs", "xen//own xen//old pv//old db//old", ["xen//own pv//old", ""]),
        ] {
            assert_eq!(chosen(backups), wanted, "{case}");
        }
    }
}
