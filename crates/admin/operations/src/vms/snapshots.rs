//! Snapshots and disk moves: their previews, and the list of a VM's snapshots.

mod plan;
mod task;

use hafen_analysis::preview;
use hafen_cib::Cib;
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::{ChainError, SnapshotState, VmDefinition};
use serde::{Deserialize, Serialize};

use self::plan::Plan;
use super::offline::stop;
use super::{PreparedChange, stored};
use crate::cluster::now;
use crate::problems::names;
use crate::{Cluster, Failure, reconfigured};

pub use task::{ChangeSnapshot, LayerWork, MoveDisk};

/// Stands for the task in a preview's job.
const PREVIEW_TASK: &str = "preview";

/// A change of the layers of a VM's disks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LayerSpec {
    CreateSnapshot {
        name: String,
        description: String,
    },
    RevertSnapshot {
        name: String,
    },
    DeleteSnapshot {
        name: String,
    },
    /// `disk` is a target or a path, and `pool` a pool's name or the path of a shared folder.
    MoveDisk {
        disk: String,
        pool: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SnapshotListing {
    pub name: String,
    pub description: String,
    /// In seconds since the Unix epoch.
    pub created: u64,
    pub state: SnapshotState,
    /// Whether the guest's file systems were frozen, or the VM was off.
    pub quiesced: bool,
    /// The targets of its disks.
    pub disks: Vec<String>,
}

/// Returns a VM's snapshots, the oldest first.
pub fn snapshots_of(cib: &Cib, vm: &str) -> Result<Vec<SnapshotListing>, Failure> {
    let listed = stored(cib, vm)?.chain.snapshots.into_iter().map(|one| SnapshotListing {
        disks: one.layers.keys().cloned().collect(),
        name: one.name,
        description: one.description,
        created: one.created,
        state: one.state,
        quiesced: one.is_quiesced,
    });
    Ok(listed.collect())
}

/// Returns the names of the snapshots that a revert deletes.
fn later_snapshots(defined: &VmDefinition, name: &str) -> Vec<String> {
    let later = defined.chain.snapshots.iter().skip_while(|one| one.name != name).skip(1);
    later.map(|one| one.name.clone()).collect()
}

fn describe_revert(vm: &str, name: &str, (old, new): (&VmDefinition, &VmDefinition)) -> Vec<String> {
    let mut lines =
        vec![format!("Warning: all that {vm} has written since {name} is lost. That cannot be undone.")];
    let later = later_snapshots(old, name);
    lines.extend(
        (!later.is_empty()).then(|| format!("Warning: the later snapshots are deleted: {}.", names(&later))),
    );
    lines.push("  Its hardware, UEFI variables and TPM go back too.".to_owned());
    let written = old.disks.iter().filter(|disk| disk.is_exclusive());
    let added = written.filter(|disk| new.disks.iter().all(|other| other.target != disk.target));
    lines.extend(added.map(|disk| format!("  {} was added later, and is detached.", disk.target)));
    lines
}

impl PreparedChange {
    /// Describes a change, and returns the definition after it if the hosts must be checked for that.
    fn describe_layers(
        &mut self,
        vm: &str,
        old: &VmDefinition,
        spec: &LayerSpec,
        plan: &Plan,
    ) -> Result<Option<VmDefinition>, Failure> {
        let begun = old.begin_job(PREVIEW_TASK, plan.kind.clone(), &plan.paths())?;
        let job = begun.chain.job.as_ref().ok_or(ChainError::NoJob)?;
        let runs = self.hosts.running(&old.name)?.is_some();
        match spec {
            LayerSpec::CreateSnapshot { name, description } => {
                begun.with_snapshot(PREVIEW_TASK, &plan.snapshot(name, description, 0))?;
                let disks = names(&Vec::from_iter(plan.overlays.keys()));
                self.lines.push(format!("  It includes {disks} and the hardware, but not the memory."));
                let is_volume = plan.disks.files.iter().any(|(_, is_volume)| *is_volume);
                self.lines.extend(
                    is_volume
                        .then(|| "  In an lvm pool, it takes a volume of each disk's full size.".to_owned()),
                );
                Ok(None)
            }
            LayerSpec::RevertSnapshot { name } => {
                let new = begun.reverted(job, &plan.overlays, &plan.firmware)?;
                self.lines.extend(describe_revert(vm, name, (old, &new)));
                Ok(Some(new))
            }
            LayerSpec::DeleteSnapshot { .. } => {
                self.lines.push(format!("  The disks of {vm} keep their present content."));
                Ok(None)
            }
            LayerSpec::MoveDisk { .. } => {
                let new = begun.with_moved(job)?;
                let pause = if runs { " The guest pauses for a moment at the end." } else { "" };
                for (before, after) in
                    old.disks.iter().zip(&new.disks).filter(|(before, after)| before != after)
                {
                    self.lines.push(format!(
                        "  Copy {} ({}), and delete it afterwards.{pause}",
                        before.source, before.format
                    ));
                    let is_converted = before.format != after.format;
                    self.lines.extend(
                        is_converted
                            .then(|| format!("  It becomes {}, which keeps its exact size.", after.format)),
                    );
                }
                Ok(Some(new))
            }
        }
    }
}

impl Cluster {
    /// Prepares a snapshot, a revert, the deletion of a snapshot, or the move of a disk.
    pub fn prepare_layer_change(&mut self, vm: &str, spec: &LayerSpec) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        let old = stored(&change.base, vm)?;
        self.must_all_keep_chains()?;
        let plan = change.plan_layers(vm, &old, spec)?;
        // Starting a host is no use if the VM cannot have this change at all.
        change.must_know_all_releases()?;
        let lost = if let LayerSpec::RevertSnapshot { name } = spec {
            later_snapshots(&old, name)
        } else {
            Vec::new()
        };
        let work = LayerWork { vm: vm.to_owned(), spec: spec.clone(), lost };
        change.lines.push(format!("{}.", work.title()));
        let files = Vec::from_iter(plan.disks.files.iter().map(|(file, _)| file.clone()));
        if let Some(new) = change.describe_layers(vm, &old, spec, &plan)? {
            let fit = change.fit_new(&new, &files, std::slice::from_ref(&plan.disks.host))?;
            change.judge(vm, &new, &fit, false)?;
        }
        let warnings =
            change.hosts.check_space(&change.base, &plan.disks.host, &files, &change.source_bytes)?;
        change.lines.extend(warnings);
        if matches!(spec, LayerSpec::RevertSnapshot { .. })
            && virtual_machine(&change.base, vm).is_some_and(|found| found.should_run)
        {
            change.lines.push(format!("  {vm} is shut down for that, and started again."));
            let (live, mut stopped) = (self.cib(true)?, change.base.clone());
            stop(&mut stopped, vm, false);
            let after = reconfigured(&live, &stopped);
            change.preview = preview(&live, &after, now());
            change.states = (live, after);
        }
        change.layers = Some(work);
        Ok(change)
    }
}
