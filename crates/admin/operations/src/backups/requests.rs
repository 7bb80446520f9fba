//! Backups on request.

use hafen_vm_config::virtual_machine;

use super::changes::unused_tags;
use super::task::definition_of;
use super::{BackUp, BackupSchedule, named_schedule, named_target, refuse};
use crate::tasks::{OnConflict, Task};
use crate::{Cluster, Failure, names};

/// Limit of the backups or restores of one request. Each is an open task, and others need room in the table too.
pub(crate) const REQUESTED_MAXIMUM: usize = 150;

/// The spec of `hafen backup run`.
#[derive(Debug, Clone, Default)]
pub struct BackupSpec {
    pub vms: Vec<String>,
    pub tags: Vec<String>,
    /// All VMs, and the configuration.
    pub all: bool,
    /// Uses this schedule's selection, target and limit.
    pub schedule: Option<String>,
    /// The cluster's configuration.
    pub cluster: bool,
    pub target: Option<String>,
    /// Whether to read unchanged blocks too.
    pub full: bool,
    pub limit_bytes_per_second: Option<u64>,
}

#[derive(Debug, Clone)]
pub struct PreparedBackups {
    /// The preview.
    pub lines: Vec<String>,
    backups: Vec<BackUp>,
}

impl Cluster {
    pub fn prepare_backups(&mut self, spec: &BackupSpec) -> Result<PreparedBackups, Failure> {
        self.check_administrator()?;
        let cib = self.cib(false)?;
        if let Some(vm) = spec.vms.iter().find(|vm| virtual_machine(&cib, vm).is_none()) {
            return Err(Failure::NoSuchResource(vm.clone()));
        }
        let schedule = match &spec.schedule {
            Some(name) => named_schedule(&cib, name)?,
            None => BackupSchedule {
                vms: spec.vms.clone(),
                tags: spec.tags.clone(),
                all: spec.all,
                ..BackupSchedule::new("", "")
            },
        };
        let target = spec.target.as_deref().or(spec.schedule.as_ref().map(|_| schedule.target.as_str()));
        let (target, vms) = (named_target(&cib, target)?.name, schedule.selected(&cib));
        if let [vm] = vms.as_slice() {
            definition_of(&cib, vm)?;
        }
        let has_cluster = spec.cluster || spec.all || spec.schedule.is_some();
        let unused = unused_tags(&cib, &schedule.tags);
        if vms.is_empty() && !has_cluster {
            return refuse(
                unused.as_deref().unwrap_or("no VM is selected. See `hafen vm list` for the names and tags"),
            );
        }
        if vms.len() > REQUESTED_MAXIMUM {
            return refuse(format!(
                "one request backs up at most {REQUESTED_MAXIMUM} VMs. Use a schedule for more"
            ));
        }
        let mut lines =
            Vec::from_iter(has_cluster.then(|| format!("The configuration is backed up to {target}.")));
        let order = if vms.len() > 1 { ", one after the other" } else { "" };
        lines.extend((!vms.is_empty()).then(|| format!("Back up {} to {target}{order}.", names(&vms))));
        lines.extend(unused.map(|text| format!("Warning: {text}.")));
        let each = BackUp {
            vm: None,
            target,
            is_full: spec.full,
            limit_bytes_per_second: spec.limit_bytes_per_second.or(schedule.limit_bytes_per_second),
            is_in_series: vms.len() > 1,
        };
        let all = has_cluster.then_some(None).into_iter().chain(vms.into_iter().map(Some));
        Ok(PreparedBackups { lines, backups: all.map(|vm| BackUp { vm, ..each.clone() }).collect() })
    }

    /// Submits a task for each backup. One whose VM is being backed up waits for that.
    pub fn submit_backups(&mut self, prepared: &PreparedBackups) -> Result<Vec<Task>, Failure> {
        prepared.backups.iter().map(|backup| self.submit(backup, OnConflict::Queue)).collect()
    }
}
