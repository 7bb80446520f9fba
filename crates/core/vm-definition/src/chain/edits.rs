//! The edits of a chain. Each can be repeated, and raises the generation if it changes anything.
//!
//! An edit that drops a layer is right only if the guest has not written that layer since the task checked it. So it takes the job
//! as the task read it before that check, and fails if the VM has started since.

use std::collections::BTreeMap;

use hafen_cib::{Cib, Document, Element};
use hafen_vm_config::chain_guard::removed_generation;

use super::error::{DESCRIPTION_CHARS_MAXIMUM, NAME_BYTES_MAXIMUM};
use super::layers::{LAYER_MARK, find_disk, set_layers};
use super::{
    Chain, ChainError, ChainJob, ChainJobKind, Layer, NewSnapshot, SNAPSHOTS_MAXIMUM, SavedFirmware,
    Snapshot, SnapshotState,
};
use crate::domain::{parse, remove_child};
use crate::hardware::set_source;
use crate::{DiskLog, FirmwareState, PathRole, VmDefinition};

/// The number of unused files from which no further job begins, except for a deletion.
const UNUSED_MAXIMUM: usize = 64;

fn check_name(name: &str) -> Result<(), ChainError> {
    let is_valid = name.len() <= NAME_BYTES_MAXIMUM
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|sign| sign.is_ascii_alphanumeric() || "._-".contains(sign));
    if is_valid { Ok(()) } else { Err(ChainError::Name(name.to_owned())) }
}

impl NewSnapshot {
    /// Refuses a name or a description that cannot be stored.
    pub fn check(&self) -> Result<(), ChainError> {
        check_name(&self.name)?;
        let is_invalid = self.description.chars().count() > DESCRIPTION_CHARS_MAXIMUM
            || self
                .description
                .contains(|sign: char| sign.is_control() || matches!(sign, '\u{fffe}' | '\u{ffff}'));
        if is_invalid { Err(ChainError::Description) } else { Ok(()) }
    }
}

impl Chain {
    fn job_of(&self, task: &str) -> Result<&ChainJob, ChainError> {
        self.job.as_ref().filter(|job| job.task == task).ok_or(ChainError::NoJob)
    }

    fn must_be_unchanged(&self, seen: &ChainJob) -> Result<(), ChainError> {
        let job = self.job_of(&seen.task)?;
        if job.kind != seen.kind {
            return Err(ChainError::NoJob);
        }
        if job.starts == seen.starts { Ok(()) } else { Err(ChainError::Restarted) }
    }

    fn named(&self, name: &str) -> Result<&Snapshot, ChainError> {
        self.snapshot(name).ok_or_else(|| ChainError::NoSnapshot(name.to_owned()))
    }

    /// Refuses a job while a snapshot other than `except` is half created or half deleted.
    fn must_be_finished(&self, except: &str) -> Result<(), ChainError> {
        match self.snapshots.iter().find(|one| one.state.is_unfinished() && one.name != except) {
            Some(one) => Err(ChainError::Incomplete(one.name.clone(), one.state)),
            None => Ok(()),
        }
    }

    /// Removes the snapshots for which `is_dropped` holds, with their saved states.
    fn drop_snapshots(&mut self, mut is_dropped: impl FnMut(&Snapshot) -> bool) {
        let (dropped, kept): (Vec<Snapshot>, _) =
            std::mem::take(&mut self.snapshots).into_iter().partition(|one| is_dropped(one));
        self.snapshots = kept;
        self.unused.extend(dropped.iter().flat_map(|one| one.firmware.paths()).cloned());
    }
}

impl VmDefinition {
    /// Returns this definition with `chain` in its next generation. No file that it uses stays among the unused ones.
    pub(super) fn advanced(&self, mut chain: Chain) -> Result<Self, ChainError> {
        chain.generation = chain.generation.saturating_add(1);
        let judge = Self { chain: chain.clone(), ..self.clone() };
        chain.unused.retain(|path| path.starts_with('/') && !judge.uses(path));
        chain.unused.sort();
        chain.unused.dedup();
        Ok(self.with_chain(&chain)?)
    }

    /// Returns a file that an edit was given for `what`, unless it is missing or has had a use.
    fn new_file<'a>(&self, what: &str, path: Option<&'a String>) -> Result<&'a String, ChainError> {
        let is_new =
            |path: &&String| path.starts_with('/') && !self.uses(path) && !self.chain.unused.contains(path);
        path.filter(is_new).ok_or_else(|| ChainError::File(what.to_owned()))
    }

    fn has_tops(&self, overlays: &BTreeMap<String, String>) -> bool {
        let has = |(target, path): (&String, &String)| {
            self.disks.iter().any(|disk| disk.target == *target && disk.source == *path)
        };
        !overlays.is_empty() && overlays.iter().all(has)
    }

    fn check_job(&self, kind: &ChainJobKind) -> Result<(), ChainError> {
        let chain = &self.chain;
        match kind {
            ChainJobKind::Create { snapshot } => {
                check_name(snapshot)?;
                self.snapshot_disks()?;
                chain.must_be_finished("")?;
                if chain.snapshot(snapshot).is_some() {
                    return Err(ChainError::Exists(snapshot.clone()));
                }
                if chain.snapshots.len() < SNAPSHOTS_MAXIMUM {
                    Ok(())
                } else {
                    Err(ChainError::TooManySnapshots)
                }
            }
            ChainJobKind::Revert { snapshot } => match chain.named(snapshot)?.state {
                SnapshotState::Complete => Ok(()),
                state => Err(ChainError::Incomplete(snapshot.clone(), state)),
            },
            ChainJobKind::Delete { snapshot } => chain.named(snapshot).and(chain.must_be_finished(snapshot)),
            ChainJobKind::Move { target, to } => {
                self.must_be_layerable(target)?;
                chain.must_not_hold(target)?;
                self.new_file(target, Some(&to.path)).map(drop)
            }
            ChainJobKind::Restore => Ok(()),
        }
    }

    /// Returns this definition with the mark of a task, which is about to create `files`. Their names are from [`Self::layer_name`].
    pub fn begin_job(&self, task: &str, kind: ChainJobKind, files: &[String]) -> Result<Self, ChainError> {
        let mut chain = self.chain.clone();
        let mut job = match (chain.job.take(), self.disk_log.jobs.first()) {
            (Some(job), _) if job.task == task && job.kind == kind => job,
            (Some(job), _) => return Err(ChainError::Busy(job.task)),
            (None, Some(other)) if kind != ChainJobKind::Restore => {
                return Err(ChainError::BlockJob(other.target.clone()));
            }
            (None, _) => {
                self.check_job(&kind)?;
                if let ChainJobKind::Delete { snapshot } = &kind {
                    let left =
                        self.merges(snapshot)?.into_iter().map(|merge| (merge.target, merge.lower.path));
                    if let Some(one) = chain.snapshots.iter_mut().find(|one| one.name == *snapshot) {
                        (one.state, one.layers) = (SnapshotState::Deleting, left.collect());
                    }
                } else if chain.unused.len() >= UNUSED_MAXIMUM {
                    return Err(ChainError::TooManyUnused);
                }
                ChainJob { task: task.to_owned(), kind, files: Vec::new(), starts: 0 }
            }
        };
        for path in files {
            if !job.files.contains(path) {
                let is_marked = path.rsplit('/').next().is_some_and(|name| name.contains(LAYER_MARK));
                job.files.push(self.new_file(path, is_marked.then_some(path))?.clone());
            }
        }
        chain.job = Some(job);
        if chain == self.chain { Ok(self.clone()) } else { self.advanced(chain) }
    }

    /// Returns this definition without the mark of a task. Those of its files that the VM does not use become unused.
    pub fn end_job(&self, task: &str) -> Result<Self, ChainError> {
        let mut chain = self.chain.clone();
        let Some(job) = chain.job.take_if(|job| job.task == task) else { return Ok(self.clone()) };
        chain.unused.extend(job.files);
        chain.drop_snapshots(|one| one.layers.is_empty());
        self.advanced(chain)
    }

    /// Returns this definition with a record that the VM is about to start during its job.
    pub fn with_start_noted(&self) -> Result<Self, ChainError> {
        let mut chain = self.chain.clone();
        let Some(job) = &mut chain.job else { return Ok(self.clone()) };
        job.starts = job.starts.wrapping_add(1);
        self.advanced(chain)
    }

    /// Returns this definition without the record of these unused files.
    pub fn without_unused(&self, paths: &[String]) -> Result<Self, ChainError> {
        let mut chain = self.chain.clone();
        chain.unused.retain(|path| !paths.contains(path));
        if chain == self.chain { Ok(self.clone()) } else { self.advanced(chain) }
    }

    /// The XML that a snapshot saves. It lacks all that differs from one snapshot to the next, so that it is mostly stored once.
    fn saved_text(&self) -> Result<String, ChainError> {
        let mut domain = parse(&self.text)?;
        Chain::default().write(&mut domain);
        DiskLog::default().write(&mut domain);
        for disk in self.disks.iter().filter(|disk| disk.role == PathRole::Disk) {
            let Some(element) = find_disk(domain.root(), &disk.target) else { continue };
            let (node, driver) = (element.node(), element.child("driver").map(Element::node));
            remove_child(&mut domain, node, "source");
            remove_child(&mut domain, node, "backingStore");
            domain.set_attribute(node, "type", "file");
            if let Some(driver) = driver {
                domain.set_attribute(driver, "type", "qcow2");
            }
        }
        Ok(domain.root().to_xml_compact())
    }

    /// Returns this definition with an overlay on each disk. An empty overlay shows the layer below it, so the result is right before
    /// and after the running VM switches.
    pub fn with_snapshot(&self, task: &str, new: &NewSnapshot) -> Result<Self, ChainError> {
        if self.chain.job_of(task)?.kind != (ChainJobKind::Create { snapshot: new.name.clone() }) {
            return Err(ChainError::NoJob);
        }
        if self.chain.snapshot(&new.name).is_some() {
            return Ok(self.clone());
        }
        new.check()?;
        let (mut vm, mut layers) = (self.clone(), BTreeMap::new());
        for disk in self.snapshot_disks()? {
            let overlay = Layer::qcow2(vm.new_file(&disk.target, new.overlays.get(&disk.target))?);
            vm = vm.with_layers(&disk.target, &[vec![overlay], self.layers(&disk.target)].concat())?;
            layers.insert(disk.target.clone(), disk.source.clone());
        }
        new.firmware.paths().try_for_each(|path| vm.new_file("the firmware", Some(path)).map(drop))?;
        let mut chain = self.chain.clone();
        chain.snapshots.push(Snapshot {
            name: new.name.clone(),
            description: new.description.clone(),
            created: new.created,
            state: SnapshotState::Creating,
            is_quiesced: false,
            layers,
            firmware: new.firmware.clone(),
            definition: self.saved_text()?,
        });
        vm.advanced(chain)
    }

    /// Returns this definition with a record that the VM writes the overlays of the task's snapshot.
    pub fn with_snapshot_complete(&self, task: &str, is_quiesced: bool) -> Result<Self, ChainError> {
        let ChainJobKind::Create { snapshot } = &self.chain.job_of(task)?.kind else {
            return Err(ChainError::NoJob);
        };
        match self.chain.named(snapshot)?.state {
            SnapshotState::Creating => {}
            SnapshotState::Complete => return Ok(self.clone()),
            state => return Err(ChainError::Incomplete(snapshot.clone(), state)),
        }
        let mut chain = self.chain.clone();
        for one in chain.snapshots.iter_mut().filter(|one| one.name == *snapshot) {
            (one.state, one.is_quiesced) = (SnapshotState::Complete, is_quiesced);
        }
        self.advanced(chain)
    }

    /// Returns this definition without the layer above the job's snapshot of one disk. The snapshot's layer must have its content.
    pub fn with_merged(&self, seen: &ChainJob, target: &str) -> Result<Self, ChainError> {
        let (ChainJobKind::Delete { snapshot } | ChainJobKind::Create { snapshot }) = &seen.kind else {
            return Err(ChainError::NoJob);
        };
        let merges = self.merges(snapshot).unwrap_or_default();
        let Some(merge) = merges.iter().find(|merge| merge.target == target) else { return Ok(self.clone()) };
        self.chain.must_be_unchanged(seen)?;
        let mut chain = self.chain.clone();
        for one in &mut chain.snapshots {
            if one.name == *snapshot {
                one.layers.remove(target);
                one.state = SnapshotState::Deleting;
            } else if one.layers.get(target) == Some(&merge.upper.path) {
                one.layers.insert(target.to_owned(), merge.lower.path.clone());
            }
        }
        chain.drop_snapshots(|one| one.layers.is_empty());
        chain.unused.push(merge.upper.path.clone());
        let mut layers = self.layers(target);
        layers.retain(|layer| *layer != merge.upper);
        self.with_layers(target, &layers)?.advanced(chain)
    }

    /// Returns this definition with the copy that the job has made of a disk.
    pub fn with_moved(&self, seen: &ChainJob) -> Result<Self, ChainError> {
        let ChainJobKind::Move { target, to } = &seen.kind else { return Err(ChainError::NoJob) };
        if self.uses(&to.path) {
            return Ok(self.clone());
        }
        self.chain.must_be_unchanged(seen)?;
        let mut chain = self.chain.clone();
        chain.unused.extend(self.own_layers(target).into_iter().map(|layer| layer.path));
        self.with_disk(target, to)?.advanced(chain)
    }

    /// Gives the CD drives of a saved domain their present media. An earlier one may be deleted, which would fail the start.
    fn keep_media(&self, saved: &Self, domain: &mut Document, present: Element<'_>) {
        for drive in saved.drives().iter().filter(|drive| drive.kind == crate::DriveKind::Cd) {
            let Some(node) = find_disk(domain.root(), &drive.target).map(Element::node) else { continue };
            let has_medium =
                self.disks.iter().any(|disk| disk.target == drive.target && disk.role == PathRole::Iso);
            match find_disk(present, &drive.target).filter(|_| has_medium) {
                Some(now) => set_source(domain, node, now, crate::domain::attribute(now, "driver", "type")),
                None => remove_child(domain, node, "source"),
            }
        }
    }

    /// Returns the definition that the job's snapshot has saved, with new overlays on its layers and with `firmware`, which are
    /// new copies of its saved states. Later snapshots are dropped. A disk that was added since is detached, and keeps its files.
    pub fn reverted(
        &self,
        seen: &ChainJob,
        overlays: &BTreeMap<String, String>,
        firmware: &SavedFirmware,
    ) -> Result<Self, ChainError> {
        let ChainJobKind::Revert { snapshot: name } = &seen.kind else { return Err(ChainError::NoJob) };
        if self.has_tops(overlays) {
            return Ok(self.clone());
        }
        self.chain.must_be_unchanged(seen)?;
        self.check_job(&seen.kind)?;
        let (snapshot, present, mut chain) =
            (self.chain.named(name)?, parse(&self.text)?, self.chain.clone());
        let mut domain = parse(&snapshot.definition)?;
        for (target, path) in &snapshot.layers {
            let mut layers = self.layers(target);
            let damaged = || ChainError::Incomplete(name.clone(), SnapshotState::Damaged);
            let depth = layers.iter().position(|layer| layer.path == *path).ok_or_else(damaged)?;
            let overlay = Layer::qcow2(self.new_file(target, overlays.get(target))?);
            chain.unused.extend(layers.splice(..depth, [overlay]).map(|layer| layer.path));
            let node = find_disk(domain.root(), target).map(Element::node);
            let (node, now) = node.zip(find_disk(present.root(), target)).ok_or_else(damaged)?;
            set_layers(&mut domain, now, node, &layers, true);
        }
        self.keep_media(&Self::parse(&snapshot.definition)?, &mut domain, present.root());
        self.disk_log.write(&mut domain);
        let saved = Self::parse(&domain.to_xml())?.with_name(&self.name)?;
        let (then, now) = (&saved.firmware_state, &self.firmware_state);
        let mut place =
            |then: &Option<String>, copy: &Option<String>, now: &Option<String>| match (then, copy, now) {
                (None, ..) => Ok(None),
                (Some(_), None, Some(now)) => Ok(Some(now.clone())),
                (Some(_), ..) => {
                    chain.unused.extend(now.clone());
                    self.new_file("the firmware", copy.as_ref()).map(|copy| Some(copy.clone()))
                }
            };
        let variables = place(&then.variables, &firmware.variables, &now.variables)?;
        let tpm = place(&then.tpm, &firmware.tpm, &now.tpm)?;
        let mut is_later = false;
        chain.drop_snapshots(|one| {
            let is_dropped = is_later;
            is_later |= one.name == *name;
            is_dropped
        });
        saved.with_firmware_state(&FirmwareState { variables, tpm, ..then.clone() })?.advanced(chain)
    }

    /// Returns this definition, which has restored disks, as the successor of `current`. The snapshots of that are dropped, and with
    /// `deletes_old` its files too.
    pub fn replacing(&self, current: &Self, seen: &ChainJob, deletes_old: bool) -> Result<Self, ChainError> {
        let written = |vm: &Self| -> Vec<String> {
            vm.all_disks().into_iter().filter(crate::Disk::is_exclusive).map(|disk| disk.source).collect()
        };
        let new = written(self);
        if !new.is_empty() && new.iter().all(|path| current.uses(path)) {
            return Ok(current.clone());
        }
        current.chain.must_be_unchanged(seen)?;
        let mut chain = current.chain.clone();
        chain.drop_snapshots(|_| true);
        if deletes_old {
            chain.unused.extend(written(current));
        }
        self.without_chain()?.advanced(chain)
    }

    /// Returns this definition of a new VM as the successor of a removed VM with its UUID. Its disks must be current: new files, or
    /// those of its running domain.
    pub fn after_removed(&self, cib: &Cib) -> Result<Self, ChainError> {
        match self.uuid.as_deref().and_then(|uuid| removed_generation(cib, uuid)) {
            Some(generation) if generation > self.chain.generation => {
                self.advanced(Chain { generation, ..self.chain.clone() })
            }
            _ => Ok(self.clone()),
        }
    }
}
