//! Probes each pool and disk with one read at a time.
//!
//! A host whose storage is reported as dead here, and as readable elsewhere, may be fenced. So both results need evidence. Storage
//! is silent only while the reading thread sleeps in the kernel and the storage completes no other I/O either. It is readable only
//! if a read has gone past this host's caches. Everything else is unknown or inactive, and causes nothing. Without that rule, a busy
//! disk, a starved process or an empty mount point would get a healthy host fenced.

mod devices;
mod mounts;
mod place;
mod reader;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::Sender;

use hafen_health::{
    SAMPLES_EVERY_MS, SILENT_AFTER_MS, STORAGE_PROBE_EVERY_MS, STORAGE_TARGETS_MAXIMUM, StorageSample,
    StorageState, StorageTarget,
};

use self::mounts::Mounts;
use self::place::{Locator, Place};
use self::reader::{Outcome, Reader};
use crate::{Targets, Wake};

const TICKS_PER_READ: u64 = STORAGE_PROBE_EVERY_MS / SAMPLES_EVERY_MS;
const SILENT_TICKS: u64 = SILENT_AFTER_MS / SAMPLES_EVERY_MS;
/// Storage that was silent and has completed other I/O since is silent again after this long. The tracker bridges a gap of 10 s in
/// the results, so after a shorter one a fault would count as unbroken although the VMs' I/O goes on.
const SILENT_AGAIN_TICKS: u64 = 15_000 / SAMPLES_EVERY_MS;
/// Limit of the reading threads. It allows for some that still wait for a device or mount which has been replaced.
const READERS_MAXIMUM: usize = STORAGE_TARGETS_MAXIMUM + 64;

fn sample(state: StorageState, detail: impl Into<String>) -> StorageSample {
    StorageSample { state, detail: detail.into() }
}

/// The age of a read that has not returned.
#[derive(Debug, Default)]
struct Wait {
    ticks: u64,
    /// The ticks since the storage's last sign of life, without those in which the thread waited for a CPU.
    silent_ticks: u64,
    completed: Option<u64>,
    was_silent: bool,
    /// Whether the storage has completed other I/O after it was silent.
    has_revived: bool,
}

impl Wait {
    /// Counts a tick. `completed` is the storage's counter of completed I/O. Returns a result once the read is overdue.
    fn tick(&mut self, is_asleep: bool, completed: Option<u64>) -> Option<StorageSample> {
        let before = std::mem::replace(&mut self.completed, completed);
        let has_progress = before.zip(completed).is_some_and(|(before, now)| before != now);
        self.ticks += 1;
        self.silent_ticks = if has_progress { 0 } else { self.silent_ticks + u64::from(is_asleep) };
        self.has_revived |= has_progress && self.was_silent;
        if self.silent_ticks >= if self.has_revived { SILENT_AGAIN_TICKS } else { SILENT_TICKS } {
            self.was_silent = true;
            return Some(sample(StorageState::Silent, ""));
        }
        (self.ticks >= SILENT_TICKS)
            .then(|| sample(StorageState::Unknown, "the storage or the host is overloaded"))
    }
}

/// The state that all probes share.
struct Shared {
    mounts: Mounts,
    wake: Sender<Wake>,
    /// Each reading thread holds a clone.
    readers: Arc<()>,
}

struct Probe {
    locator: Locator,
    reader: Option<Reader>,
    outstanding: Option<(Place, Wait)>,
    result: Option<StorageSample>,
}

impl Probe {
    fn new(name: &str, target: &StorageTarget) -> Self {
        Self { locator: Locator::new(name, target.clone()), reader: None, outstanding: None, result: None }
    }

    /// Begins a read, unless one is outstanding at the same place.
    fn read(&mut self, shared: &Shared) {
        let located = self.locator.locate(&shared.mounts);
        if let Some((place, _)) = &self.outstanding {
            if located.as_ref() == Ok(place) {
                return;
            }
            // The read waits for a device or mount that the name no longer leads to, and may never return.
            (self.reader, self.outstanding, self.result) = (None, None, Some(StorageSample::default()));
        }
        let place = match located {
            Ok(place) => place,
            Err(result) => {
                self.result = Some(result);
                return;
            }
        };
        if self.reader.is_none() && Arc::strong_count(&shared.readers) <= READERS_MAXIMUM {
            self.reader = Reader::start(shared.wake.clone(), Arc::clone(&shared.readers)).ok();
        }
        if self.reader.as_ref().is_some_and(|reader| reader.begin(place.clone())) {
            self.outstanding = Some((place, Wait::default()));
        } else {
            (self.reader, self.result) =
                (None, Some(sample(StorageState::Inactive, "no thread can read it")));
        }
    }

    fn collect(&mut self, shared: &Shared) {
        let Some(outcome) = self.reader.as_ref().and_then(Reader::outcome) else { return };
        self.outstanding = None;
        match outcome {
            Outcome::Done(result) => self.result = Some(result),
            Outcome::Link(to) => {
                self.locator.resolved = Some(to);
                self.read(shared);
            }
        }
    }

    fn count_wait(&mut self) {
        let (Some((place, wait)), Some(reader)) = (&mut self.outstanding, &self.reader) else { return };
        if let Some(result) = wait.tick(reader.is_asleep(), place.completed_io()) {
            self.result = Some(result);
        }
    }
}

pub(crate) struct Storages {
    probes: BTreeMap<String, Probe>,
    shared: Shared,
    ticks: u64,
}

impl Storages {
    pub(crate) fn new(wake: Sender<Wake>) -> Self {
        let shared = Shared { mounts: Mounts::default(), wake, readers: Arc::default() };
        Self { probes: BTreeMap::new(), shared, ticks: 0 }
    }

    /// Takes new targets, and reads those at once that have no result.
    pub(crate) fn follow(&mut self, targets: &Targets) {
        self.probes.retain(|name, probe| targets.storage.get(name) == Some(&probe.locator.target));
        self.shared.mounts.refresh();
        for (name, target) in &targets.storage {
            let probe = self.probes.entry(name.clone()).or_insert_with(|| Probe::new(name, target));
            probe.locator.is_in_use = targets.in_use.contains(name);
            if probe.result.is_none() {
                probe.read(&self.shared);
            }
        }
    }

    /// Takes the results of the reads that have returned.
    pub(crate) fn collect(&mut self) {
        self.probes.values_mut().for_each(|probe| probe.collect(&self.shared));
    }

    pub(crate) fn tick(&mut self) {
        self.probes.values_mut().for_each(Probe::count_wait);
        self.ticks += 1;
        if !self.ticks.is_multiple_of(TICKS_PER_READ) || self.probes.is_empty() {
            return;
        }
        self.shared.mounts.refresh();
        for probe in self.probes.values_mut() {
            if probe.outstanding.is_none() {
                probe.locator.age(probe.result.as_ref().is_some_and(|result| result.state.is_fault()));
            }
            probe.read(&self.shared);
        }
    }

    pub(crate) fn samples(&self) -> BTreeMap<String, StorageSample> {
        self.probes.iter().filter_map(|(name, probe)| Some((name.clone(), probe.result.clone()?))).collect()
    }
}
