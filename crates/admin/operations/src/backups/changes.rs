//! Adds, changes and removes backup targets and schedules.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_vm_config::{virtual_machine, virtual_machines};

use super::config::{SCHEDULE, TARGET, entries, store};
use super::times::time_zone;
use super::{
    BackupSchedule, BackupTarget, format_interval, format_rate, named_schedule, named_target, refuse,
    schedules, targets,
};
use crate::{Cluster, Failure, names, tags_by_object};

/// Limit of the targets, and of the schedules.
const ENTRIES_MAXIMUM: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupChange {
    AddTarget(BackupTarget),
    /// Replaces all settings. Begin with [`named_target`] to keep the secrets.
    SetTarget(BackupTarget),
    RemoveTarget(String),
    AddSchedule(BackupSchedule),
    SetSchedule(BackupSchedule),
    RemoveSchedule(String),
}

/// A change that has been checked.
#[derive(Debug, Clone)]
pub struct PreparedBackupChange {
    /// The preview.
    pub lines: Vec<String>,
    change: BackupChange,
}

fn must_be_new(cib: &Cib, prefix: &str, name: &str) -> Result<(), Failure> {
    if cib.document().by_id(&format!("{prefix}{name}")).is_some() {
        return refuse(format!("the name {name} is in use. Choose another one"));
    }
    if entries(cib, prefix).len() >= ENTRIES_MAXIMUM {
        return refuse(format!(
            "a cluster has at most {ENTRIES_MAXIMUM} backup targets, and as many schedules"
        ));
    }
    Ok(())
}

fn put_target(cib: &mut Cib, target: &BackupTarget) -> Result<Vec<String>, Failure> {
    target.check().or_else(refuse)?;
    let (name, location) = (&target.name, target.location());
    if let Some(other) = targets(cib).iter().find(|other| other.name != *name && other.location() == location)
    {
        return refuse(format!("the target {} has this repository already", other.name));
    }
    store(cib, TARGET, name, Some(&target.values()));
    let mut lines = vec![format!("The backup target {name} is the restic repository {location}.")];
    if target.is_append_only {
        lines.push("The cluster removes no backups from it, so no retention applies.".to_owned());
    }
    Ok(lines)
}

/// Describes those of `tags` that no VM has, and names the ones in use.
pub(super) fn unused_tags(cib: &Cib, tags: &[String]) -> Option<String> {
    let by_object = tags_by_object(cib);
    let used: BTreeSet<&String> =
        virtual_machines(cib).iter().filter_map(|vm| by_object.get(vm.id.as_str())).flatten().collect();
    let unused: Vec<&String> = tags.iter().filter(|tag| !used.contains(tag)).collect();
    let known = if used.is_empty() { "none".to_owned() } else { names(&Vec::from_iter(used)) };
    (!unused.is_empty()).then(|| format!("no VM has the tag {}. Tags in use: {known}", names(&unused)))
}

fn put_schedule(cib: &mut Cib, schedule: &BackupSchedule) -> Result<Vec<String>, Failure> {
    schedule.check().or_else(refuse)?;
    let BackupSchedule { name, times, keep, time_zone: zone, .. } = schedule;
    if time_zone(zone).is_none() {
        return refuse(format!("{zone:?} is not a time zone. Give one such as Europe/Berlin or UTC"));
    }
    let target = named_target(cib, Some(&schedule.target))?;
    let unknown = schedule.vms.iter().find(|vm| schedule.is_enabled && virtual_machine(cib, vm).is_none());
    if let Some(vm) = unknown {
        return Err(Failure::NoSuchResource(vm.clone()));
    }
    store(cib, SCHEDULE, name, Some(&schedule.values()));
    if !schedule.is_enabled {
        return Ok(vec![format!("The schedule {name} is disabled. It makes and removes no backups.")]);
    }
    let (selected, to) = (schedule.selected(cib), &target.name);
    let selected = if selected.is_empty() { "none".to_owned() } else { names(&selected) };
    let mut lines = vec![
        format!(
            "The schedule {name} backs up {} and the configuration to {to}: {times} ({zone}).",
            schedule.selection()
        ),
        format!("Selected now: {selected}."),
        match target.is_append_only {
            true => format!("All backups stay, because {to} is append-only."),
            false => format!(
                "It keeps {keep}. The other backups of these VMs are removed, unless another schedule keeps them."
            ),
        },
    ];
    let limit = schedule.limit_bytes_per_second.map(format_rate);
    lines.extend(limit.map(|limit| format!("Each backup sends at most {limit}.")));
    let every = |seconds: Option<u64>, what: &str| {
        seconds.map(|seconds| format!("{what} every {}.", format_interval(seconds)))
    };
    lines.extend(every(schedule.verify_every_s, "The repository is verified"));
    lines.extend(every(schedule.test_restore_every_s, "Each VM gets a test restore"));
    lines.extend(unused_tags(cib, &schedule.tags).map(|text| format!("Warning: {text}.")));
    Ok(lines)
}

impl BackupChange {
    /// Changes a configuration, and returns the preview.
    pub(crate) fn apply(&self, cib: &mut Cib) -> Result<Vec<String>, Failure> {
        let has =
            |cib: &Cib, prefix: &str, name: &str| entries(cib, prefix).iter().any(|(own, _)| *own == name);
        match self {
            Self::AddTarget(target) => {
                must_be_new(cib, TARGET, &target.name)?;
                let mut lines = put_target(cib, target)?;
                lines.push("It is created if it does not exist.".to_owned());
                lines.push(
                    "Keep its password outside the cluster. Without it, nobody can restore a backup."
                        .to_owned(),
                );
                Ok(lines)
            }
            Self::SetTarget(target) => {
                let owner = named_target(cib, Some(&target.name))?.owner;
                put_target(cib, &BackupTarget { owner, ..target.clone() })
            }
            Self::RemoveTarget(name) => {
                if !has(cib, TARGET, name) {
                    named_target(cib, Some(name))?;
                }
                if let Some(user) = schedules(cib).iter().find(|schedule| schedule.target == *name) {
                    return refuse(format!(
                        "the schedule {} backs up to {name}. Change or remove it first",
                        user.name
                    ));
                }
                store(cib, TARGET, name, None);
                Ok(vec![format!(
                    "The cluster forgets the target {name} and its password. The backups stay in the repository."
                ),
                "Warning: if you add the repository again, these backups count as another cluster's. They can be restored, \
                 but no retention removes them, and the status does not show them.".to_owned(),
                format!("To change only the address, password or settings, use `hafen backup target set {name}` instead."),
                ])
            }
            Self::AddSchedule(schedule) => {
                must_be_new(cib, SCHEDULE, &schedule.name).and_then(|()| put_schedule(cib, schedule))
            }
            Self::SetSchedule(schedule) => {
                named_schedule(cib, &schedule.name).and_then(|_| put_schedule(cib, schedule))
            }
            Self::RemoveSchedule(name) => {
                if !has(cib, SCHEDULE, name) {
                    named_schedule(cib, name)?;
                }
                store(cib, SCHEDULE, name, None);
                Ok(vec![format!(
                    "The schedule {name} is removed. Its backups stay, unless another schedule has the same VM and target."
                )])
            }
        }
    }
}

impl Cluster {
    pub fn prepare_backup_change(&mut self, change: BackupChange) -> Result<PreparedBackupChange, Failure> {
        self.check_administrator()?;
        Ok(PreparedBackupChange { lines: change.apply(&mut self.cib(false)?)?, change })
    }

    /// Commits a change. A new repository, password or variable is tried first.
    pub fn apply_backup_change(&mut self, prepared: &PreparedBackupChange) -> Result<(), Failure> {
        self.apply_backup_change_noting(prepared, &mut false)
    }

    /// Like [`Self::apply_backup_change`]. Sets `has_created` if a new repository may exist afterwards, also after a failure.
    pub fn apply_backup_change_noting(
        &mut self,
        prepared: &PreparedBackupChange,
        has_created: &mut bool,
    ) -> Result<(), Failure> {
        match &prepared.change {
            BackupChange::AddTarget(target) => self.try_target(target, true, has_created)?,
            BackupChange::SetTarget(target) => {
                let old = named_target(&self.cib(false)?, Some(&target.name))?;
                if old.repository() != target.repository() {
                    self.try_target(target, false, has_created)?;
                }
            }
            _ => {}
        }
        self.change_unasked(|cib| prepared.change.apply(cib).map(drop))
    }
}
