//! Creates, reverts to or deletes a snapshot, or moves a disk.
//!
//! A failover starts the chain that the stored definition names, so that chain must always have every acknowledged write. An
//! overlay is therefore stored before the guest writes it. A layer leaves the definition only while the guest cannot write it, and
//! only if the VM has not started since that was seen. The guest resumes only after that commit. The job in the definition ends
//! last, once the VM's host has no block job and no paused guest left.

use serde::{Deserialize, Serialize};

use crate::lifecycle::change::{self, Discard};
use crate::stopwatch::Stopwatch;

/// Timeout for a VM that is neither off nor steady on one host.
pub const WAIT_TIMEOUT_MS: u64 = 3_600_000;
/// Limit of the copies or merges in a row that may end early. Each migration and each failover ends one.
pub const ATTEMPTS_MAXIMUM: u32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Create,
    Revert,
    /// Deletes a snapshot, or moves a disk.
    Copy,
}

/// The parts of a request that decide the steps.
#[derive(Debug, Clone, Copy)]
pub struct Outline {
    pub kind: Kind,
    /// The number of new files.
    pub files: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Stage {
    #[default]
    New,
    Beginning,
    Writing,
    Stacking,
    Stopping,
    Working,
    Ending,
    Finishing,
}

/// The recorded state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    stage: Stage,
    pub disks: change::State,
    /// Whether a revert stops the VM, and so must start it again.
    restarts: bool,
    /// The copies or merges that have begun since the last one was complete.
    attempts: u32,
    /// Runs while the task waits for the VM or its host.
    timer: Stopwatch,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Vm {
    Off,
    Running,
    /// It starts, stops or migrates, or its state is unknown.
    Unsteady,
}

/// How far the stored definition is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Goal {
    Open,
    Reached,
    /// The definition lacks the new snapshot.
    Absent,
}

/// The cluster before a step. The definition must be read before the VM's state.
#[derive(Debug, Clone, Copy)]
pub struct Facts {
    /// Whether the definition has this task's job.
    pub has_job: bool,
    pub goal: Goal,
    pub vm: Vm,
    pub should_run: bool,
    pub now_ms: u64,
}

/// The next thing to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Record the new files, and the host that writes them.
    Plan,
    /// Store the job.
    Begin,
    Write(usize),
    /// Give the new files their real names.
    Publish,
    /// Store the overlays of a new snapshot.
    Stack,
    Stop,
    /// Have the running VM's host go on with the job.
    Advance,
    /// Go on with the job of a VM that is off.
    AdvanceOffline,
    /// Have the running VM's host end its block job, and resume the guest.
    Settle,
    /// Remove an unfinished file: see [`State::discard`].
    Discard,
    /// Remove the job from the definition.
    End,
    /// Start the VM if [`State::restarts`], and delete the unused files.
    Finish,
    Wait,
    Fail(Cause),
}

/// Why the task fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The job or its snapshot has left the definition.
    Overtaken,
    /// Somebody has started the VM during a revert.
    Started,
    /// See [`ATTEMPTS_MAXIMUM`].
    Interrupted,
    TimedOut,
}

impl State {
    /// Returns the next effect, and advances the state as if that succeeds. The caller keeps the new state only then.
    pub fn next(&mut self, Outline { kind, files }: Outline, facts: Facts) -> Effect {
        let (stage, effect) = match (self.stage, facts.goal, facts.vm) {
            (Stage::New, ..) => (Stage::Beginning, Effect::Plan),
            (Stage::Beginning, ..) => (Stage::Writing, Effect::Begin),
            (Stage::Ending, ..) => (Stage::Finishing, Effect::End),
            (Stage::Finishing, ..) => (Stage::Finishing, Effect::Finish),
            (Stage::Working, Goal::Reached, vm) if kind != Kind::Copy || vm == Vm::Off || !facts.has_job => {
                (Stage::Finishing, Effect::End)
            }
            _ if !facts.has_job => return Effect::Fail(Cause::Overtaken),
            (Stage::Writing, ..) if self.disks.written().len() < files => {
                return Effect::Write(self.disks.written().len());
            }
            (Stage::Writing, ..) => {
                self.restarts = kind == Kind::Revert && facts.should_run;
                let working = if self.restarts { Stage::Stopping } else { Stage::Working };
                (if kind == Kind::Create { Stage::Stacking } else { working }, Effect::Publish)
            }
            (Stage::Stacking, ..) => (Stage::Working, Effect::Stack),
            (Stage::Stopping, ..) => (Stage::Working, Effect::Stop),
            (Stage::Working, Goal::Absent, _) => return Effect::Fail(Cause::Overtaken),
            (Stage::Working, Goal::Reached, Vm::Running) => (Stage::Ending, Effect::Settle),
            _ if kind == Kind::Revert && facts.should_run => return Effect::Fail(Cause::Started),
            _ if self.attempts > ATTEMPTS_MAXIMUM => return Effect::Fail(Cause::Interrupted),
            (Stage::Working, _, Vm::Off) => return Effect::AdvanceOffline,
            (Stage::Working, _, Vm::Running) if kind != Kind::Revert => return Effect::Advance,
            (Stage::Working, ..) => return self.wait(facts.now_ms),
        };
        self.stage = stage;
        effect
    }

    /// Like [`Self::next`], for the undo. A snapshot whose overlays are stored is completed, and a pivot is recorded.
    pub fn next_undo(&mut self, outline: Outline, facts: Facts) -> Effect {
        let may_have_work = outline.kind != Kind::Revert;
        let (stage, effect) = match (self.stage, facts.vm) {
            (Stage::Writing, _) if self.discard(outline).is_some() => return Effect::Discard,
            (Stage::Stacking | Stage::Working, Vm::Running) if may_have_work => {
                (Stage::Ending, Effect::Settle)
            }
            (Stage::Stacking | Stage::Working, Vm::Unsteady) if may_have_work => {
                return self.wait(facts.now_ms);
            }
            (Stage::Stacking | Stage::Working, Vm::Off)
                if outline.kind == Kind::Create && facts.has_job && facts.goal == Goal::Open =>
            {
                return Effect::AdvanceOffline;
            }
            (Stage::Finishing, _) => (Stage::Finishing, Effect::Finish),
            _ => (Stage::Finishing, Effect::End),
        };
        self.stage = stage;
        effect
    }

    /// Returns [`Effect::Wait`], or a failure if the task has waited too long without progress.
    pub fn wait(&mut self, now_ms: u64) -> Effect {
        if !self.timer.has_expired(now_ms, WAIT_TIMEOUT_MS) {
            return Effect::Wait;
        }
        self.timer.reset();
        Effect::Fail(Cause::TimedOut)
    }

    /// The next file that the undo removes.
    #[must_use]
    pub fn discard(&self, outline: Outline) -> Option<Discard<'_>> {
        let outline = change::Outline { disks: outline.files, has_follow_ups: false, awaits_start: false };
        self.disks.next_discard(outline, false)
    }

    pub fn note_started(&mut self) {
        self.attempts += 1;
        self.timer.reset();
    }

    pub fn note_progress(&mut self) {
        self.timer.reset();
    }

    /// Notes that the work on one disk is complete.
    pub fn note_done(&mut self) {
        self.attempts = 0;
        self.timer.reset();
    }

    #[must_use]
    pub fn restarts(&self) -> bool {
        self.restarts
    }

    /// Whether the next effect depends on [`Facts::vm`].
    #[must_use]
    pub fn needs_vm(&self) -> bool {
        matches!(self.stage, Stage::Stacking | Stage::Working)
    }

    #[must_use]
    pub fn can_cancel(&self, kind: Kind) -> bool {
        self.stage < if kind == Kind::Create { Stage::Stacking } else { Stage::Ending }
    }
}

/// The block job of a running VM's disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockJob {
    Absent,
    Copying,
    /// Its target follows the guest's writes.
    Ready,
}

/// A running VM as its host sees it, under the lock of its devices. The block job must be read before the chain.
#[derive(Debug, Clone, Copy)]
pub struct Domain {
    /// Whether the stored definition has a merge or a move left.
    pub has_work: bool,
    pub job: BlockJob,
    /// Whether the VM runs on the result of that work.
    pub is_switched: bool,
    /// Whether the guest may be paused for a pivot.
    pub is_marked: bool,
}

/// The next thing that the host does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Start,
    /// Reply with the progress.
    Report,
    /// Mark the domain, pause the guest, and pivot.
    Pivot,
    /// Commit the chain that the VM runs on.
    Record,
    /// Resume the guest, and remove the mark.
    Resume,
    Abort,
    Done,
}

impl Domain {
    /// With `stops`, nothing new begins. The guest resumes only once the job is gone, since a pivot may still be on its way.
    #[must_use]
    pub fn next(self, stops: bool) -> Action {
        match self.job {
            BlockJob::Absent if self.is_switched => Action::Record,
            BlockJob::Absent if self.is_marked => Action::Resume,
            BlockJob::Absent if stops || !self.has_work => Action::Done,
            BlockJob::Absent => Action::Start,
            _ if stops => Action::Abort,
            BlockJob::Copying => Action::Report,
            BlockJob::Ready => Action::Pivot,
        }
    }
}

#[cfg(test)]
mod tests;
