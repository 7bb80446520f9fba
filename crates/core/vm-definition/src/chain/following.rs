//! Keeps the chain right when something other than a job changes a definition: the running domain, or a user.

use super::{Chain, ChainError, ChainJobKind, Layer, SnapshotState};
use crate::{BlockJob, Disk, PathRole, VmDefinition};

impl VmDefinition {
    fn written(&self) -> impl Iterator<Item = &Disk> {
        self.disks.iter().filter(|disk| disk.role == PathRole::Disk)
    }

    /// The images that the job's block jobs end on, each with its disk's target.
    fn pivots(&self) -> Vec<(String, String)> {
        match self.chain.job.as_ref().map(|job| &job.kind) {
            Some(ChainJobKind::Move { target, to }) => vec![(target.clone(), to.path.clone())],
            Some(ChainJobKind::Delete { snapshot }) => {
                let merges = self.merges(snapshot).unwrap_or_default().into_iter();
                merges.filter(|merge| merge.is_top).map(|merge| (merge.target, merge.lower.path)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether a block job of the running domain belongs to the job. Until its pivot, the definition's chain has all writes.
    pub(crate) fn owns_block_job(&self, job: &BlockJob) -> bool {
        self.pivots().iter().any(|(_, path)| *path == job.to)
    }

    /// Returns this definition with the pivots of its job that the running domain has made. The task commits them too, but
    /// somebody may resume the guest while the task is interrupted.
    pub fn with_pivots_of(&self, running: &Self) -> Result<Self, ChainError> {
        let mut vm = self.clone();
        let Some(job) = &self.chain.job else { return Ok(vm) };
        for (target, _) in
            self.pivots().iter().filter(|(_, path)| running.written().any(|disk| disk.source == *path))
        {
            vm = match job.kind {
                ChainJobKind::Move { .. } => vm.with_moved(job)?,
                _ => vm.with_merged(job, target)?,
            };
        }
        Ok(vm)
    }

    /// Whether a disk of the running domain differs from the definition only because a job is ahead on one side.
    pub(crate) fn is_between_steps(&self, running: &Disk) -> bool {
        let mut unfinished = self.chain.snapshots.iter().filter(|one| one.state.is_unfinished()).peekable();
        if self.disks.iter().any(|disk| disk.source == running.source) {
            return self.chain.job.is_some() || unfinished.peek().is_some();
        }
        let mut merges = unfinished.flat_map(|one| self.merges(&one.name).unwrap_or_default());
        merges.any(|merge| merge.is_top && merge.lower.path == running.source)
    }

    /// Whether a disk has another top layer in `new`.
    fn is_switched_in(&self, new: &Self) -> bool {
        self.written()
            .any(|old| new.written().any(|disk| disk.target == old.target && disk.source != old.source))
    }

    /// Whether a disk with snapshots has other layers in `new`.
    fn broken_in(&self, new: &Self) -> Option<&String> {
        let mut targets = self.chain.snapshots.iter().flat_map(|one| one.layers.keys());
        targets.find(|target| self.layers(target) != new.layers(target))
    }

    /// Returns `new`, whose disks another tool has changed, as the successor of this definition.
    pub(crate) fn followed_by(&self, new: Self) -> Result<Self, String> {
        if !self.is_switched_in(&new) && self.broken_in(&new).is_none() {
            return Ok(new);
        }
        // A snapshot is intact while its layer has the same layer above it: a merge into it removes that one.
        let above = |layers: &[Layer], path: &String| {
            layers.windows(2).find(|pair| pair[1].path == *path).map(|pair| pair[0].path.clone())
        };
        let mut chain = self.chain.clone();
        for one in &mut chain.snapshots {
            let is_changed = |(target, path): (&String, &String)| {
                above(&self.layers(target), path) != above(&new.layers(target), path)
            };
            if one.layers.iter().any(is_changed) {
                one.state = SnapshotState::Damaged;
            }
        }
        if let Some(job) = &mut chain.job {
            job.starts = job.starts.wrapping_add(1);
        }
        new.advanced(chain).map_err(|error| error.to_string())
    }

    /// Returns this definition, which a user has written, with the records of the VM's `current` one. Refuses disks that are from
    /// before a change of the layers, or that would break a snapshot.
    pub fn succeeding(&self, current: &Self) -> Result<Self, ChainError> {
        let chain: &Chain = &current.chain;
        if chain.generation == 0 || self.chain.generation > chain.generation {
            return Ok(self.clone());
        }
        let has_same_disks =
            self.written().all(|disk| current.written().any(|old| old.source == disk.source));
        if !has_same_disks && self.chain.generation < chain.generation {
            return Err(ChainError::Outdated);
        }
        if let Some(target) = current.broken_in(self) {
            return Err(ChainError::HasSnapshots(target.clone()));
        }
        if let Some(job) = chain.job.as_ref().filter(|_| !self.written().eq(current.written())) {
            return Err(ChainError::Busy(job.task.clone()));
        }
        if current.is_switched_in(self) { self.advanced(chain.clone()) } else { Ok(self.with_chain(chain)?) }
    }
}
