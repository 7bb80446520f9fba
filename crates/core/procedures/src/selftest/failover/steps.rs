//! The steps of a host's turn, around its attempts.

use super::{Act, Effect, Job, Level, Observer, Phase, State, Step, Trial};
use crate::maintenance::{self, ClusterFacts, Goal, Presence};
use crate::selftest::report::{Cause, Outcome};

pub(super) const MINUTE_MS: u64 = 60_000;
/// Timeout for a closed gate to open, and for the test VM to start, stop or answer.
pub(super) const WAIT_TIMEOUT_MS: u64 = 10 * MINUTE_MS;

/// The inputs of one step.
pub(super) struct Context<'a, O> {
    pub(super) job: &'a Job,
    pub(super) state: &'a mut State,
    pub(super) observer: &'a mut O,
    pub(super) cluster: ClusterFacts,
    pub(super) is_cancelled: bool,
}

/// Decides the next step. After a cancel, no attempt begins, and the steps put the host back into service.
pub fn next<O: Observer>(
    job: &Job,
    state: &mut State,
    observer: &mut O,
    is_cancelled: bool,
) -> Result<Step, O::Error> {
    let cluster = observer.cluster()?;
    // Without quorum, the facts describe only a part of the cluster.
    if !cluster.is_quorate {
        return Ok(Step::Wait);
    }
    let phase = state.phase;
    let mut context = Context { job, state, observer, cluster, is_cancelled };
    Ok(match phase {
        Phase::Plan | Phase::Park if is_cancelled => context.enter(Phase::Done),
        Phase::Place | Phase::Watch | Phase::Listen if is_cancelled => context.enter(Phase::EndWatch),
        Phase::Isolate if is_cancelled => context.enter(Phase::Restore),
        Phase::Plan => context.plan()?,
        Phase::Park => context.park(),
        Phase::Drain => context.drain()?,
        Phase::Choose => context.choose()?,
        Phase::Isolate => {
            let disabled = context.state.attempt.disabled.clone().unwrap_or_default();
            context.then(Effect::Isolate(disabled), Phase::Fail)
        }
        Phase::Fail => context.fail()?,
        Phase::Await => context.await_effect()?,
        Phase::SwitchOn => context.switch_on(),
        Phase::Return => context.await_return()?,
        Phase::Restore => context.restore(),
        Phase::Check => context.check()?,
        Phase::Abandon => context.abandon()?,
        Phase::Place => context.then(Effect::StartVm, Phase::Watch),
        Phase::Watch => context.watch(),
        Phase::Listen => context.listen()?,
        Phase::EndWatch => {
            let witness = context.state.witness.clone();
            context.then(Effect::StopWatch(witness), Phase::EndVm)
        }
        Phase::EndVm => context.then(Effect::StopVm, Phase::Done),
        Phase::Done => Step::Done,
    })
}

impl<O: Observer> Context<'_, O> {
    pub(super) fn enter(&mut self, phase: Phase) -> Step {
        (self.state.phase, self.state.since_ms) = (phase, self.observer.now_ms());
        Step::Continue
    }

    pub(super) fn then(&mut self, effect: Effect, phase: Phase) -> Step {
        self.enter(phase);
        Step::Do(effect)
    }

    pub(super) fn has_lasted(&self, duration_ms: u64) -> bool {
        self.observer.now_ms().saturating_sub(self.state.since_ms) >= duration_ms
    }

    /// Records an outcome for all ways that wait, or else for the recovery. A failure counts for the first, and skips the others.
    pub(super) fn give_up(&mut self, outcome: Outcome, detail: &str) {
        let levels = std::mem::take(&mut self.state.setup.levels);
        if levels.is_empty() {
            let passed = self.state.trials.iter().find(|one| one.outcome == Outcome::Passed);
            let recovery = passed
                .map(|one| Trial { is_recovery: true, ..Trial::new(one.level.clone(), outcome, detail) });
            self.state.trials.extend(recovery);
        }
        for (index, level) in levels.into_iter().enumerate() {
            self.state.trials.push(match outcome {
                Outcome::Failed(_) if index > 0 => Trial::new(
                    level,
                    Outcome::Skipped(Cause::NotSafe),
                    "an earlier way of fencing has failed",
                ),
                _ => Trial::new(level, outcome, detail),
            });
        }
    }

    /// Returns the act for the next way.
    pub(super) fn next_act(&self, is_busy: bool) -> Act {
        let state = &*self.state;
        match state.setup.levels.first() {
            Some(Level::Devices(_)) if is_busy && state.setup.has_only_card && state.proven.is_empty() => {
                Act::PowerOff
            }
            Some(Level::Devices(_)) => Act::Fence,
            Some(Level::Watchdog) => Act::StopFeeding,
            Some(Level::Lease) => Act::FenceByLease,
            None => Act::Reset,
        }
    }

    fn plan(&mut self) -> Result<Step, O::Error> {
        let job = self.job;
        let (mut setup, activity) = (self.observer.setup(&job.host)?, self.observer.activity(job)?);
        let skipped =
            |(level, why): (Level, String)| Trial::new(level, Outcome::Skipped(Cause::NotSupported), &why);
        self.state.trials = setup.untestable.drain(..).map(skipped).collect();
        (self.state.setup, self.state.devices) = (setup, activity.devices);
        let witness = self.cluster.hosts.iter().filter(|(name, _)| **name != job.host);
        let witness = witness.min_by_key(|(_, one)| **one != Presence::Online).map(|(name, _)| name.clone());
        let is_busy = !activity.others.is_empty();
        let (cause, detail) = match witness {
            _ if self.state.setup.levels.is_empty() => {
                if self.state.trials.is_empty() {
                    self.state.trials.push(Trial::new(
                        Level::Watchdog,
                        Outcome::Skipped(Cause::NotConfigured),
                        "",
                    ));
                }
                return Ok(self.enter(Phase::Done));
            }
            None => (Cause::SingleHost, String::new()),
            _ if activity.is_in_maintenance => (Cause::NotSafe, "maintenance mode is on".to_owned()),
            _ if is_busy && self.needs_idle_cluster(self.next_act(true)) => {
                (Cause::OtherVms, Self::in_the_way(&activity.others))
            }
            Some(witness) => {
                self.state.witness = witness;
                return Ok(match job.vm {
                    Some(_) => self.then(Effect::StopVm, Phase::Park),
                    None => self.enter(Phase::Drain),
                });
            }
        };
        self.give_up(Outcome::Skipped(cause), &detail);
        Ok(self.enter(Phase::Done))
    }

    fn park(&mut self) -> Step {
        let vm = self.job.vm.as_ref().and_then(|vm| self.cluster.resources.get(vm));
        let is_active = vm.is_some_and(|vm| !vm.hosts.is_empty());
        if is_active && !self.has_lasted(WAIT_TIMEOUT_MS) { Step::Wait } else { self.enter(Phase::Drain) }
    }

    /// Takes a step of the reboot, or of its undo. Returns the reboot's own step if that ends it.
    fn maintain(&mut self, is_undo: bool) -> Result<Result<Step, maintenance::Step>, O::Error> {
        let (job, state) =
            (maintenance::Job::of_host(Goal::Reboot, &self.job.host, false), &mut self.state.maintenance);
        let step = match is_undo {
            true => maintenance::undo(&job, state, &mut *self.observer)?,
            false => maintenance::next(&job, state, &mut *self.observer)?,
        };
        Ok(match step {
            maintenance::Step::Do(effect) => Ok(Step::Do(Effect::Maintenance(effect))),
            maintenance::Step::Continue => Ok(Step::Continue),
            maintenance::Step::Wait => Ok(Step::Wait),
            end => Err(end),
        })
    }

    fn drain(&mut self) -> Result<Step, O::Error> {
        // The attempts take the place of the reboot.
        if self.state.maintenance.phase == maintenance::Phase::Reboot {
            return Ok(self.enter(Phase::Choose));
        } else if self.is_cancelled {
            return Ok(self.enter(Phase::Abandon));
        }
        Ok(self.maintain(false)?.unwrap_or_else(|end| {
            if let maintenance::Step::Fail(why) | maintenance::Step::Halt(why) = end {
                self.give_up(Outcome::Skipped(Cause::NotSafe), &why);
            }
            self.enter(Phase::Abandon)
        }))
    }

    /// Ends the attempts in standby.
    pub(super) fn leave_standby(&mut self) -> Step {
        let outcomes = || self.state.trials.iter().map(|one| one.outcome);
        let has_passed = outcomes().any(|one| one == Outcome::Passed)
            && outcomes().all(|one| matches!(one, Outcome::Passed | Outcome::Skipped(Cause::NotSupported)));
        let is_checked = has_passed && !self.is_cancelled;
        // The undo of a reboot leaves a host in standby that has not passed its check.
        let phase = match is_checked || self.state.keeps_standby {
            true => maintenance::Phase::Check,
            false => maintenance::Phase::Online,
        };
        self.state.maintenance.resume_at(phase, self.observer.now_ms());
        self.enter(if is_checked { Phase::Check } else { Phase::Abandon })
    }

    fn restore(&mut self) -> Step {
        let then = if self.state.attempt.act == Act::Reset { Phase::EndWatch } else { Phase::Choose };
        match self.state.attempt.disabled.take() {
            Some(disabled) => self.then(Effect::Restore(disabled), then),
            None => self.enter(then),
        }
    }

    fn check(&mut self) -> Result<Step, O::Error> {
        let is_in_standby = self.state.maintenance.phase == maintenance::Phase::Check;
        if self.is_cancelled {
            return Ok(if is_in_standby { self.leave_standby() } else { self.enter(Phase::Abandon) });
        }
        let why = match self.maintain(false)? {
            Ok(step) => return Ok(step),
            Err(maintenance::Step::Fail(why) | maintenance::Step::Halt(why)) => why,
            Err(_) => return self.begin_recovery(),
        };
        self.give_up(Outcome::Failed(Cause::HostUnavailable), &why);
        Ok(self.enter(Phase::Abandon))
    }

    fn abandon(&mut self) -> Result<Step, O::Error> {
        Ok(self.maintain(true)?.unwrap_or_else(|_| self.enter(Phase::Done)))
    }

    fn begin_recovery(&mut self) -> Result<Step, O::Error> {
        let host = self.job.host.as_str();
        let others = self.observer.activity(self.job)?.others;
        let (cause, why) = match () {
            () if !others.is_empty() => (Cause::OtherVms, Self::in_the_way(&others)),
            () if self.job.vm.is_none() => (Cause::NoVm, "no test VM answers another host".to_owned()),
            () if self.cluster.presence(host) != Presence::Online => {
                (Cause::NotSafe, format!("{host} is in standby"))
            }
            () => return Ok(self.enter(Phase::Place)),
        };
        self.give_up(Outcome::Skipped(cause), &why);
        Ok(self.enter(Phase::Done))
    }

    fn wait_for_vm(&mut self, why: &str) -> Step {
        if !self.has_lasted(WAIT_TIMEOUT_MS) {
            return Step::Wait;
        }
        self.give_up(Outcome::Skipped(Cause::NoVm), why);
        self.enter(Phase::EndWatch)
    }

    fn watch(&mut self) -> Step {
        let job = self.job;
        if job.vm.as_ref().and_then(|vm| self.cluster.host_of(vm)) != Some(job.host.as_str()) {
            return self.wait_for_vm("the test VM has not started on the host");
        }
        self.then(Effect::StartWatch(self.state.witness.clone()), Phase::Listen)
    }

    fn listen(&mut self) -> Result<Step, O::Error> {
        match self.observer.pulse(&self.state.witness) {
            Some(_) => self.prepare(Act::Reset),
            None => Ok(self.wait_for_vm("the test VM does not answer another host")),
        }
    }
}
