use super::*;

const DISKS: usize = 2;
const STEPS_MAXIMUM: usize = 14;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum NewDisk {
    #[default]
    Missing,
    Partial,
    Complete,
    Published,
}

#[derive(Debug, Clone, Default, PartialEq)]
struct World {
    disks: [NewDisk; DISKS],
    is_restored: bool,
    should_run: bool,
    is_running: bool,
}

impl World {
    fn facts(&self) -> Facts {
        let (should_run, is_off) = (self.should_run, !self.is_running);
        Facts { exists: true, should_run, is_settled: should_run != is_off, is_off, now_ms: 0 }
    }

    /// Returns whether the task has finished. The effect `failing` has no effect.
    fn step(&mut self, recorded: &mut State, failing: Option<Effect>) -> Result<bool, ()> {
        let mut state = recorded.clone();
        match state.next(DISKS, self.is_restored, self.facts()) {
            effect if Some(effect) == failing => return Err(()),
            Effect::Write(disk) if self.disks[disk] == NewDisk::Missing => {
                self.disks[disk] = NewDisk::Partial
            }
            Effect::Write(disk) => {
                self.disks[disk] = NewDisk::Complete;
                state.disks.note_written(Some(String::new()));
            }
            Effect::Publish => {
                assert!(self.disks.iter().all(|one| matches!(one, NewDisk::Complete | NewDisk::Published)));
                self.disks = [NewDisk::Published; DISKS];
            }
            Effect::Stop => {
                assert_eq!(self.disks, [NewDisk::Published; DISKS], "stopped before its disks were ready");
                self.should_run = false;
            }
            Effect::Wait => self.is_running = self.should_run,
            Effect::Note | Effect::Inspect => {}
            Effect::Commit => {
                assert!(!self.is_running && !self.should_run && !self.is_restored, "{self:?}");
                (self.is_restored, self.should_run) = (true, state.was_running());
            }
            Effect::Finish => return Ok(true),
            Effect::Fail(_) | Effect::Abandon => return Err(()),
        }
        *recorded = state;
        Ok(false)
    }

    fn undo(&mut self, state: &mut State) -> bool {
        match state.next_undo(self.is_restored, self.facts()) {
            Undo::Keep => return true,
            Undo::Start => self.should_run = true,
            Undo::Discard => {
                let Some(Discard::Partial(disk) | Discard::Complete(disk, _)) = state.next_discard(DISKS)
                else {
                    return true;
                };
                self.disks[disk] = NewDisk::Missing;
                state.disks.note_discarded();
            }
        }
        false
    }

    /// Runs the task. The step `crash` has its effect, but its state is lost. Before the step `event`, `act` may begin the undo.
    fn run(
        &mut self,
        failing: Option<Effect>,
        crash: usize,
        event: usize,
        act: fn(&mut Self, &State) -> bool,
    ) {
        let (mut recorded, mut is_undoing) = (State::default(), false);
        for number in 0..2 * STEPS_MAXIMUM {
            is_undoing |= number == event && act(self, &recorded);
            let mut state = recorded.clone();
            let outcome = if is_undoing { Ok(self.undo(&mut state)) } else { self.step(&mut state, failing) };
            assert!(!self.is_restored || self.disks == [NewDisk::Published; DISKS], "{self:?}");
            match outcome {
                _ if number == crash => continue,
                Ok(true) => return,
                Ok(false) => {}
                Err(()) => is_undoing = true,
            }
            recorded = state;
        }
        panic!("the task does not end");
    }
}

fn points() -> impl Iterator<Item = (usize, usize)> {
    (0..=STEPS_MAXIMUM).flat_map(|crash| (0..=STEPS_MAXIMUM).map(move |event| (crash, event)))
}

#[test]
fn a_restore_leaves_the_old_or_the_new_vm_whatever_crashes_fails_or_is_cancelled() {
    let failures = [Effect::Write(1), Effect::Publish, Effect::Stop, Effect::Inspect, Effect::Commit];
    for (crash, cancel) in points() {
        for (failing, runs) in
            failures.map(Some).into_iter().chain([None]).flat_map(|one| [(one, false), (one, true)])
        {
            let mut world = World { should_run: runs, is_running: runs, ..World::default() };
            world.run(failing, crash, cancel, |_, state| state.can_cancel());
            let case = format!("{crash} {cancel} {failing:?}: {world:?}");
            assert_eq!(world.should_run, runs, "{case}");
            assert!(world.is_restored || world.disks == [NewDisk::Missing; DISKS], "{case}");
            assert!(world.is_restored || cancel < STEPS_MAXIMUM || failing.is_some(), "{case}");
        }
    }
}

#[test]
fn a_vm_that_somebody_starts_is_never_replaced_while_it_runs() {
    for (crash, start) in points() {
        let mut world = World::default();
        world.run(None, crash, start, |world, _| {
            (world.should_run, world.is_running) = (true, true);
            false
        });
        assert!(world.is_restored || world.disks == [NewDisk::Missing; DISKS], "{crash} {start}: {world:?}");
    }
}

#[test]
fn a_boot_counts_only_with_the_best_sign_that_the_guest_can_give() {
    let verdict = |expects_agent, seen: fn(u64) -> BootObservation| {
        let mut watch = BootWatch::new(expects_agent, 60_000);
        (0..100).find_map(|second| watch.observe(seen(second), second * 1000)).expect("a verdict")
    };
    const RUNS: BootObservation =
        BootObservation { is_running: true, agent_answers: false, written_bytes: 1024 };
    const WRITES: BootObservation = BootObservation { written_bytes: 1 << 20, ..RUNS };
    assert_eq!(verdict(false, |_| RUNS), Err(BootFailure::NoSign));
    assert_eq!(verdict(false, |_| WRITES), Ok(BootSign::DiskWrites));
    assert_eq!(verdict(false, |second| if second < 59 { RUNS } else { WRITES }), Ok(BootSign::DiskWrites));
    assert_eq!(verdict(true, |_| WRITES), Err(BootFailure::SilentAgent));
    assert_eq!(
        verdict(false, |second| BootObservation { agent_answers: second > 5, ..WRITES }),
        Ok(BootSign::GuestAgent)
    );
    assert_eq!(
        verdict(false, |second| BootObservation { is_running: second < 5, ..WRITES }),
        Err(BootFailure::Halted)
    );
}
