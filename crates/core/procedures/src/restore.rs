//! Restores a VM in place, and judges the boot of a test restore.
//!
//! A restore in place can die at any step, and the VM must then be the old one or the restored one, never a mix. So all new disks
//! are complete and have their names before the VM is even stopped, and one commit replaces the whole definition while the VM is
//! off. An undo removes the new disks only while the configuration does not name them.

use serde::{Deserialize, Serialize};

use crate::lifecycle::change::{self, Discard, Outline};
use crate::lifecycle::offline::{self, Cause, Facts};

/// Fewer bytes can come from a boot loader that records its attempt.
const WRITTEN_BYTES_MINIMUM: u64 = 32 << 10;
/// How long a guest must keep running after such writes. An agent that answers meanwhile is the better sign.
const AFTER_WRITES_MS: u64 = 15_000;

/// The recorded state of a restore in place.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub disks: change::State,
    is_published: bool,
    offline: offline::State,
}

/// The next thing to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Start or continue to write the disk with this index.
    Write(usize),
    /// Give the disks their real names.
    Publish,
    /// Only record the new state.
    Note,
    Stop,
    Wait,
    /// Ask the hosts whether the VM is really off.
    Inspect,
    /// Replace the definition, and start the VM if it ran before.
    Commit,
    Finish,
    Fail(Cause),
    /// Fail, because an undo has begun.
    Abandon,
}

/// The next step of an undo.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undo {
    /// Start the old VM again.
    Start,
    /// Remove the disk that [`State::next_discard`] names, if any.
    Discard,
    /// The VM is restored, so nothing is taken back.
    Keep,
}

fn outline(disks: usize) -> Outline {
    Outline { disks, has_follow_ups: false, awaits_start: false }
}

impl State {
    fn is_committed(&self, is_stored: bool) -> bool {
        self.disks.is_committed() || self.is_published && is_stored
    }

    /// Returns the next effect, and advances the state as if that succeeds. The caller keeps the new state only then. `is_stored`
    /// is whether the VM's definition names the new disks.
    pub fn next(&mut self, disks: usize, is_stored: bool, vm: Facts) -> Effect {
        if self.is_committed(is_stored) {
            self.disks.note_committed();
            return Effect::Finish;
        }
        match self.disks.next(outline(disks), false) {
            _ if !vm.exists => Effect::Fail(Cause::Gone),
            change::Effect::Write(disk) => Effect::Write(disk),
            change::Effect::Commit if !self.is_published => {
                self.is_published = true;
                Effect::Publish
            }
            change::Effect::Commit => match self.offline.next(vm) {
                offline::Effect::Note => Effect::Note,
                offline::Effect::Stop => Effect::Stop,
                offline::Effect::Wait => Effect::Wait,
                offline::Effect::Inspect => Effect::Inspect,
                offline::Effect::Commit | offline::Effect::Finish => {
                    self.disks.note_committed();
                    Effect::Commit
                }
                offline::Effect::Fail(cause) => Effect::Fail(cause),
            },
            _ => Effect::Abandon,
        }
    }

    /// Like [`Self::next`], for the undo. The VM comes first, since removing a disk can take long.
    pub fn next_undo(&mut self, is_stored: bool, vm: Facts) -> Undo {
        match () {
            () if self.is_committed(is_stored) => Undo::Keep,
            () if self.offline.next_undo(vm) == offline::Undo::Start => Undo::Start,
            () => Undo::Discard,
        }
    }

    #[must_use]
    pub fn next_discard(&self, disks: usize) -> Option<Discard<'_>> {
        self.disks.next_discard(outline(disks), false)
    }

    #[must_use]
    pub fn was_running(&self) -> bool {
        self.offline.was_running()
    }

    #[must_use]
    pub fn can_cancel(&self) -> bool {
        self.offline.can_cancel() && !self.disks.is_stuck
    }
}

/// The evidence that a restored guest has come up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BootSign {
    /// Its agent has answered, so its services have started.
    GuestAgent,
    /// It has written to its disks and kept running. That shows only that a system has started, which may be a rescue shell.
    DiskWrites,
}

/// The state of the VM of a test restore.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootObservation {
    /// False once it has shut down, crashed or been paused.
    pub is_running: bool,
    pub agent_answers: bool,
    pub written_bytes: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BootFailure {
    Halted,
    SilentAgent,
    NoSign,
}

/// The observations of one boot.
#[derive(Debug, Clone, Default)]
pub struct BootWatch {
    /// Whether the guest had an agent when it was backed up. No weaker sign counts then.
    expects_agent: bool,
    timeout_ms: u64,
    wrote_at_ms: Option<u64>,
}

impl BootWatch {
    #[must_use]
    pub fn new(expects_agent: bool, timeout_ms: u64) -> Self {
        Self { expects_agent, timeout_ms, wrote_at_ms: None }
    }

    /// Returns the verdict, once there is one.
    pub fn observe(
        &mut self,
        seen: BootObservation,
        elapsed_ms: u64,
    ) -> Option<Result<BootSign, BootFailure>> {
        if seen.written_bytes >= WRITTEN_BYTES_MINIMUM {
            self.wrote_at_ms.get_or_insert(elapsed_ms);
        }
        let has_lasted = self.wrote_at_ms.is_some_and(|at| elapsed_ms >= at + AFTER_WRITES_MS);
        match () {
            () if !seen.is_running => Some(Err(BootFailure::Halted)),
            () if seen.agent_answers => Some(Ok(BootSign::GuestAgent)),
            () if has_lasted && !self.expects_agent => Some(Ok(BootSign::DiskWrites)),
            () if elapsed_ms < self.timeout_ms => None,
            () if self.expects_agent => Some(Err(BootFailure::SilentAgent)),
            () if self.wrote_at_ms.is_some() => None,
            () => Some(Err(BootFailure::NoSign)),
        }
    }
}

#[cfg(test)]
mod tests;
