//! A model of a guest that writes between any two actions, with two faults close together and a cancel at any moment.

use super::*;

/// The number of moments at which a fault can come.
const MOMENTS: usize = 26;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    Create,
    Revert,
    Delete,
    Move,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// The step ends here, and its state is lost. A commit that was next arrives after the next fault.
    Crash,
    /// Like a crash, and the VM starts from the stored definition.
    Failover,
    /// The agent cancels the block job.
    Drain,
}

/// A chain, as the indexes of its top and its base in [`World::files`].
type Chain = (usize, usize);

#[derive(Debug, Clone, Copy)]
struct Running {
    chain: Chain,
    job: BlockJob,
    is_marked: bool,
}

#[derive(Debug)]
struct World {
    operation: Operation,
    /// Each file has a bit for each write.
    files: [u128; 3],
    acknowledged: u128,
    stored: Chain,
    is_complete: bool,
    /// The job's count of starts.
    job: Option<u32>,
    should_run: bool,
    running: Option<Running>,
    /// The count of starts that a delayed commit has seen.
    late_commit: Option<u32>,
    moment: usize,
    faults: [(usize, Fault); 2],
}

struct Crashed;

impl World {
    fn new(operation: Operation, runs: bool, faults: [(usize, Fault); 2]) -> Self {
        let has_snapshot = matches!(operation, Operation::Revert | Operation::Delete);
        let stored = (usize::from(has_snapshot), 0);
        let mut files = [1, 0, 0];
        files[stored.0] |= 2;
        Self {
            operation,
            files,
            acknowledged: 3,
            stored,
            is_complete: false,
            job: None,
            should_run: runs,
            running: runs.then_some(Running { chain: stored, job: BlockJob::Absent, is_marked: false }),
            late_commit: None,
            moment: 0,
            faults,
        }
    }

    fn wanted(&self) -> Chain {
        match self.operation {
            Operation::Create => (1, 0),
            Operation::Revert => (2, 0),
            Operation::Delete => (0, 0),
            Operation::Move => (2, 2),
        }
    }

    fn content(&self, (top, base): Chain) -> u128 {
        self.files[top] | self.files[base]
    }

    fn start(&mut self) {
        self.job = self.job.map(|starts| starts + 1);
        self.running = Some(Running { chain: self.stored, job: BlockJob::Absent, is_marked: false });
    }

    fn commit(&mut self, seen: u32) {
        if self.job == Some(seen) && self.stored != self.wanted() {
            self.stored = self.wanted();
            if self.operation == Operation::Revert {
                self.acknowledged = 1;
            }
        }
    }

    fn write(&mut self) {
        if let Some(running) = self.running.filter(|running| !running.is_marked) {
            let bit = 4 << self.moment.min(120);
            self.files[running.chain.0] |= bit;
            self.acknowledged |= bit;
        }
        assert_eq!(self.content(self.stored), self.acknowledged, "{self:?}");
    }

    /// Lets the guest write and the faults happen. `commit` is what the step is about to commit.
    fn pass(&mut self, commit: Option<u32>) -> Result<(), Crashed> {
        self.moment += 1;
        self.write();
        let fault = self.faults.iter().find(|(moment, _)| *moment == self.moment);
        let Some(&(_, fault)) = fault else { return Ok(()) };
        match (fault, &mut self.running) {
            (Fault::Drain, Some(running)) => running.job = BlockJob::Absent,
            (Fault::Failover, _) if self.operation != Operation::Revert || self.should_run => self.start(),
            // Somebody starts and stops the VM between two steps.
            (Fault::Failover, _) => {
                self.start();
                self.write();
                self.running = None;
            }
            _ => {}
        }
        self.write();
        if let Some(seen) = std::mem::replace(&mut self.late_commit, commit) {
            self.commit(seen);
            self.write();
        }
        Err(Crashed)
    }

    fn copy(&mut self) {
        self.files[self.wanted().0] |= self.content(self.stored);
    }

    fn advance(&mut self, state: &mut State, stops: bool) -> Result<(), Crashed> {
        let (seen, wanted) = (self.job, self.wanted());
        for _ in 0..8 {
            let mut running = self.running.expect("a running VM");
            let has_work = seen.is_some() && self.stored != wanted;
            let is_switched = has_work && running.chain == wanted;
            let action =
                Domain { has_work, job: running.job, is_switched, is_marked: running.is_marked }.next(stops);
            self.pass(seen.filter(|_| action == Action::Record))?;
            match action {
                Action::Start => {
                    running.job = BlockJob::Copying;
                    state.note_started();
                }
                Action::Report => running.job = BlockJob::Ready,
                Action::Pivot => {
                    self.copy();
                    running = Running { chain: wanted, job: BlockJob::Absent, is_marked: true };
                }
                Action::Record => self.commit(seen.expect("a job")),
                Action::Resume => running.is_marked = false,
                Action::Abort => running.job = BlockJob::Absent,
                Action::Done => return Ok(()),
            }
            self.running = Some(running);
            if matches!(action, Action::Start | Action::Report) {
                return Ok(());
            }
        }
        panic!("the call does not end: {self:?}");
    }

    fn facts(&self) -> Facts {
        let goal = match (self.operation, self.stored == self.wanted()) {
            (Operation::Create, false) => Goal::Absent,
            (Operation::Create, true) if !self.is_complete => Goal::Open,
            (_, true) => Goal::Reached,
            (_, false) => Goal::Open,
        };
        let vm = if self.running.is_some() { Vm::Running } else { Vm::Off };
        Facts { has_job: self.job.is_some(), goal, vm, should_run: self.should_run, now_ms: 0 }
    }

    fn perform(&mut self, effect: Effect, state: &mut State) -> Result<(), Crashed> {
        let is_create = self.operation == Operation::Create;
        match effect {
            Effect::Begin => self.job = self.job.or(Some(0)),
            Effect::Write(_) => state.disks.note_written(None),
            Effect::Discard => state.disks.note_discarded(),
            Effect::Stack => self.stored = self.wanted(),
            Effect::Stop => self.should_run = false,
            Effect::Wait => self.running = None,
            Effect::Advance | Effect::Settle | Effect::AdvanceOffline if is_create => {
                if self.stored == self.wanted() {
                    self.running.iter_mut().for_each(|running| running.chain = self.stored);
                    self.pass(None)?;
                    self.is_complete = true;
                }
            }
            Effect::Advance | Effect::Settle => self.advance(state, effect == Effect::Settle)?,
            Effect::AdvanceOffline => {
                let seen = self.job.expect("a job");
                if self.operation != Operation::Revert {
                    self.copy();
                }
                self.pass(Some(seen))?;
                self.commit(seen);
            }
            Effect::End => self.job = None,
            Effect::Finish => {
                self.should_run |= state.restarts();
                let (top, base) = self.stored;
                (0..3).filter(|file| ![top, base].contains(file)).for_each(|file| self.files[file] = 0);
            }
            Effect::Plan | Effect::Publish | Effect::Fail(_) => {}
        }
        self.pass(None)
    }

    /// Returns whether the task has succeeded.
    fn run(&mut self, cancel: usize) -> bool {
        let (kind, files) = match self.operation {
            Operation::Create => (Kind::Create, 1),
            Operation::Revert => (Kind::Revert, 1),
            Operation::Delete => (Kind::Copy, 0),
            Operation::Move => (Kind::Copy, 1),
        };
        let (outline, mut recorded, mut is_undoing) = (Outline { kind, files }, State::default(), false);
        for _ in 0..4 * MOMENTS {
            is_undoing |= self.moment >= cancel && recorded.can_cancel(kind);
            let (mut state, facts) = (recorded.clone(), self.facts());
            let effect =
                if is_undoing { state.next_undo(outline, facts) } else { state.next(outline, facts) };
            if self.perform(effect, &mut state).is_ok() {
                is_undoing |= matches!(effect, Effect::Fail(_));
                recorded = state;
                if effect == Effect::Finish {
                    return !is_undoing;
                }
            }
        }
        panic!("the task does not end: {self:?}");
    }
}

fn check(operation: Operation, runs: bool, faults: [(usize, Fault); 2], cancel: usize) {
    let mut world = World::new(operation, runs, faults);
    let has_succeeded = world.run(cancel);
    let case = || format!("runs: {runs}, cancel: {cancel}, {world:?}");
    assert!(has_succeeded || cancel != usize::MAX, "{}", case());
    assert!(!has_succeeded || world.facts().goal == Goal::Reached, "{}", case());
    assert!(world.job.is_none() && world.should_run == runs, "{}", case());
    let is_clean = |running: Running| {
        !running.is_marked && running.job == BlockJob::Absent && running.chain == world.stored
    };
    assert!(world.running.is_none_or(is_clean), "{}", case());
}

#[test]
fn the_stored_chain_has_every_write_whatever_crashes_fails_over_or_is_cancelled() {
    let kinds = [Fault::Crash, Fault::Failover, Fault::Drain];
    let faults = Vec::from_iter((1..MOMENTS).flat_map(|moment| kinds.map(|fault| (moment, fault))));
    for operation in [Operation::Create, Operation::Revert, Operation::Delete, Operation::Move] {
        for (first, second) in faults.iter().flat_map(|one| faults.iter().map(move |other| (*one, *other))) {
            for cancel in
                (0..MOMENTS).chain([usize::MAX]).filter(|_| (first.0..first.0 + 8).contains(&second.0))
            {
                [false, true].into_iter().for_each(|runs| check(operation, runs, [first, second], cancel));
            }
        }
    }
}

#[test]
fn a_copy_that_keeps_ending_early_fails() {
    let (outline, mut state) = (Outline { kind: Kind::Copy, files: 0 }, State::default());
    let facts = Facts { has_job: true, goal: Goal::Open, vm: Vm::Running, should_run: true, now_ms: 0 };
    for effect in [Effect::Plan, Effect::Begin, Effect::Publish] {
        assert_eq!(state.next(outline, facts), effect);
    }
    for _ in 0..=ATTEMPTS_MAXIMUM {
        assert_eq!(state.next(outline, facts), Effect::Advance);
        state.note_started();
    }
    assert_eq!(state.next(outline, facts), Effect::Fail(Cause::Interrupted));
    assert_eq!(state.next_undo(outline, facts), Effect::Settle);
}
