//! The steps of a host's turn.

use std::collections::BTreeSet;

use super::checks::{Verdict, can_empty, errors, joined, listed, may_leave, refuse_errors, schedule};
use super::{
    ClusterFacts, Effect, FailedOperation, Goal, IfBlocked, Job, Observer, Phase, Presence, RebootPolicy,
    Refusal, RunState, State, Step, Turn,
};

const MINUTE_MS: u64 = 60_000;
/// How long a check may fail before the task halts. Links and paths need a moment after a boot.
const CHECK_TIMEOUT_MS: u64 = 2 * MINUTE_MS;
/// Timeout of a reboot. It equals the time after which systemd forces one.
const BOOT_TIMEOUT_MS: u64 = 30 * MINUTE_MS;
/// How long an update program may run before the task halts. The program is not killed.
const UPDATE_TIMEOUT_MS: u64 = 60 * MINUTE_MS;
/// How long the task waits for a cluster that is still working. The operations have their own, shorter timeouts.
pub(super) const SETTLE_TIMEOUT_MS: u64 = 120 * MINUTE_MS;
/// How long the cluster must have been idle before a drain counts as stuck.
const IDLE_MS: u64 = 3_000;
/// Limit of the names in `Turn::live_vms`, in bytes of JSON. The restart of a further VM is not noticed.
const LIVE_BYTES_MAXIMUM: usize = 48 << 10;

/// The inputs of one step.
pub(super) struct Context<'a, O> {
    pub(super) job: &'a Job,
    pub(super) state: &'a mut State,
    pub(super) observer: &'a mut O,
    pub(super) cluster: ClusterFacts,
    /// The host whose turn it is, or an empty name.
    pub(super) host: String,
}

/// Decides the next step of a job.
pub fn next<O: Observer>(job: &Job, state: &mut State, observer: &mut O) -> Result<Step, O::Error> {
    let cluster = observer.cluster()?;
    let host = state.turn.as_ref().map(|turn| turn.host.clone()).unwrap_or_default();
    let mut context = Context { job, state, observer, cluster, host };
    if std::mem::take(&mut context.state.is_halted) {
        // The user who resumes the task has seen the failures so far.
        context.turn().failures_until = context.cluster.newest_failure();
        return Ok(context.enter(context.state.phase));
    }
    // Without quorum, the facts describe only a part of the cluster.
    if !context.cluster.is_quorate && context.state.phase != Phase::Plan {
        return Ok(Step::Wait);
    }
    let has_refusal = matches!(context.state.phase, Phase::Update | Phase::Reboot);
    if let Some(why) = context.state.problem.take_if(|_| has_refusal) {
        return Ok(context.halt(&why));
    }
    Ok(match context.state.phase {
        Phase::Plan => context.plan()?,
        Phase::Ready => context.ready()?,
        Phase::Standby => context.standby()?,
        Phase::Drain => context.drain()?,
        Phase::Withdraw => context.end_standby(Phase::Report),
        Phase::Report => context.report()?,
        Phase::Update => context.update(),
        Phase::Reboot => context.reboot(),
        Phase::Check => context.check(),
        Phase::Online => context.end_standby(Phase::Verify),
        Phase::Verify => context.verify(),
        Phase::Canary => context.choose_canary()?,
        Phase::Move => context.start_moves(),
        Phase::Arrive => context.await_moves(),
        Phase::Watch => context.watch(),
        Phase::Return => context.return_vms()?,
    })
}

/// Decides the next step after a cancel or a failure. A host that was changed and has not passed its check stays in standby.
pub fn undo<O: Observer>(job: &Job, state: &mut State, observer: &mut O) -> Result<Step, O::Error> {
    if state.is_undoing {
        return next(job, state, observer);
    }
    let (phase, turn) = (state.phase, state.turn.take().unwrap_or_default());
    // After a failed drain the VMs stay where they are, so that the next try has less to do.
    let is_untouched =
        matches!(phase, Phase::Plan | Phase::Ready | Phase::Report) && state.finished.is_empty();
    if is_untouched && (phase == Phase::Plan || job.goal != Goal::Update) {
        return Ok(Step::Done(String::new()));
    }
    (state.is_undoing, state.is_halted, state.problem) = (true, false, None);
    (state.phase, state.since_ms) = (Phase::Arrive, observer.now_ms());
    if phase == Phase::Move {
        // Of the moves that may not have begun, those that bring a VM back are still wanted.
        state.moves.retain(|(vm, to)| state.homes.get(vm) == Some(to));
        state.phase = Phase::Move;
    }
    if matches!(phase, Phase::Update | Phase::Reboot | Phase::Check) {
        state.unchecked = Some(turn.host);
        return Ok(Step::Continue);
    }
    let is_drained = matches!(phase, Phase::Standby | Phase::Drain | Phase::Withdraw);
    if !is_drained && !matches!(phase, Phase::Ready | Phase::Report) && !turn.host.is_empty() {
        state.finished.push(turn.host.clone());
    }
    let ends_standby = (is_drained || phase == Phase::Online) && !turn.was_standby;
    Ok(if ends_standby { Step::Do(Effect::EndStandby(turn.host)) } else { Step::Continue })
}

impl<O: Observer> Context<'_, O> {
    fn turn(&mut self) -> &mut Turn {
        self.state.turn.get_or_insert_default()
    }

    pub(super) fn enter(&mut self, phase: Phase) -> Step {
        (self.state.phase, self.state.since_ms) = (phase, self.observer.now_ms());
        self.state.idle_since_ms = None;
        Step::Continue
    }

    pub(super) fn has_lasted(&self, duration_ms: u64) -> bool {
        self.observer.now_ms().saturating_sub(self.state.since_ms) >= duration_ms
    }

    /// Halts in the current phase, which begins again when the task is resumed.
    pub(super) fn halt(&mut self, why: &str) -> Step {
        self.state.is_halted = true;
        match self.state.phase {
            Phase::Update | Phase::Reboot | Phase::Check => {
                Step::Halt(format!("{why}. {} stays in standby", self.host))
            }
            _ => Step::Halt(why.to_owned()),
        }
    }

    fn wait_or_halt(&mut self, timeout_ms: u64, why: &str) -> Step {
        if self.has_lasted(timeout_ms) { self.halt(why) } else { Step::Wait }
    }

    /// Reports a problem that has left the host as it was. An update can go on later, and the other jobs fail.
    fn give_up(&mut self, why: String) -> Step {
        if self.job.goal != Goal::Update {
            return Step::Fail(why);
        }
        self.state.phase = Phase::Ready;
        self.halt(&why)
    }

    /// Returns the operations that have failed during this turn, on its host or for a VM of the job.
    pub(super) fn new_failures(&self) -> Vec<&FailedOperation> {
        let until = self.state.turn.as_ref().map_or(u64::MAX, |turn| turn.failures_until);
        let concerns =
            |one: &FailedOperation| one.host == self.host || self.state.homes.contains_key(&one.resource);
        self.cluster.failures.iter().filter(|one| one.at > until && concerns(one)).collect()
    }

    pub(super) fn failure_text(&self) -> Option<String> {
        let failures = self.new_failures();
        (!failures.is_empty()).then(|| joined(failures.iter().map(|one| &one.text), "; "))
    }

    fn plan(&mut self) -> Result<Step, O::Error> {
        let schedule = schedule(self.job, self.observer)?;
        if let Some(why) = schedule.refusal(|one| one.cause.clone()) {
            return Ok(Step::Fail(why));
        }
        self.state.skipped = schedule.skipped.into_iter().map(|(host, _)| host).collect();
        self.state.waiting = schedule.hosts;
        self.record_homes();
        Ok(self.enter(Phase::Ready))
    }

    fn ready(&mut self) -> Result<Step, O::Error> {
        if self.state.turn.is_none() {
            let (waiting, coordinator) = (&mut self.state.waiting, self.cluster.coordinator.as_ref());
            if waiting.is_empty() {
                return Ok(self.enter(Phase::Return));
            }
            let host = waiting.remove(waiting.iter().position(|host| Some(host) != coordinator).unwrap_or(0));
            self.state.turn = Some(Turn { host, ..Turn::default() });
            return Ok(self.enter(Phase::Ready));
        }
        if let Err(Refusal { cause: why, .. }) = may_leave(self.job, &self.cluster, &self.host, self.observer)
        {
            return Ok(if self.has_lasted(CHECK_TIMEOUT_MS) { self.give_up(why) } else { Step::Wait });
        }
        // A preview omits what the cluster is doing anyway, such as moving a VM to this host.
        if let Some(what) = self.cluster.waiting_for.clone() {
            let why = format!("the cluster is still waiting for {what}");
            return Ok(if self.has_lasted(SETTLE_TIMEOUT_MS) { self.give_up(why) } else { Step::Wait });
        }
        let found = match self.job.goal {
            Goal::Drain => Ok(Vec::new()),
            Goal::Reboot | Goal::Update => errors(&self.host, true, self.observer),
        };
        let found = match found {
            Ok(found) if !self.job.ignores_errors => {
                refuse_errors(&found).map(|()| found).map_err(|refusal| refusal.cause)
            }
            other => other,
        };
        let known_errors = match found {
            Ok(found) => found.into_iter().map(|one| one.topic).collect(),
            Err(why) => {
                return Ok(if self.has_lasted(CHECK_TIMEOUT_MS) { self.give_up(why) } else { Step::Wait });
            }
        };
        let (vms, live_vms) = (self.cluster.vms_on(&self.host), self.live_vms()?);
        self.state.turn = Some(Turn {
            host: self.host.clone(),
            was_standby: self.cluster.presence(&self.host) == Presence::Standby,
            hosts_up: self.cluster.hosts_up(),
            vms,
            vms_left: vms,
            failures_until: self.cluster.newest_failure(),
            known_errors,
            boot_id: String::new(),
            live_vms,
            may_stop: self.job.if_blocked == IfBlocked::Stop,
            is_stuck: false,
        });
        Ok(self.enter(Phase::Standby))
    }

    /// Returns the host's VMs for which the preview announces no interruption. They are recorded before the standby, because a
    /// step that is repeated after it sees neither the VMs that have left nor the restarts that have begun.
    fn live_vms(&mut self) -> Result<BTreeSet<String>, O::Error> {
        let may_stop = self.job.if_blocked == IfBlocked::Stop;
        let announced = if may_stop { self.observer.obstacles(&self.host)? } else { Vec::new() };
        let (mut live, mut bytes) = (BTreeSet::new(), 0);
        for (vm, facts) in self.cluster.on(&self.host) {
            if facts.is_vm && facts.hosts.len() == 1 && announced.iter().all(|one| one.resource != *vm) {
                bytes += vm.len() + r#""","#.len();
                live.extend((bytes <= LIVE_BYTES_MAXIMUM).then(|| vm.clone()));
            }
        }
        Ok(live)
    }

    /// Previews the standby in the step that begins it, so that the preview is never old.
    fn standby(&mut self) -> Result<Step, O::Error> {
        Ok(match can_empty(self.job, &self.host, self.observer)? {
            Verdict::Go(announced) => {
                self.turn().live_vms.retain(|vm| announced.iter().all(|one| one.resource != *vm));
                self.enter(Phase::Drain);
                Step::Do(Effect::BeginStandby(self.host.clone()))
            }
            Verdict::Skip(_) if self.cluster.presence(&self.host) == Presence::Online => {
                self.state.skipped.push(self.host.clone());
                self.state.turn = None;
                self.enter(Phase::Ready)
            }
            Verdict::Skip(why) | Verdict::Refuse(Refusal { cause: why, .. }) => self.withdraw(why),
        })
    }

    fn withdraw(&mut self, why: String) -> Step {
        self.state.problem = Some(why);
        self.enter(Phase::Withdraw)
    }

    fn report(&mut self) -> Result<Step, O::Error> {
        // A preview shows the obstacles only now that the standby has ended.
        let obstacles = if self.turn().is_stuck { self.observer.obstacles(&self.host)? } else { Vec::new() };
        let mut why = self.state.problem.take().unwrap_or_default();
        if !obstacles.is_empty() {
            why = format!("{why}. {}", joined(obstacles.iter().map(|one| &one.text), "; "));
        }
        Ok(self.give_up(why))
    }

    fn end_standby(&mut self, then: Phase) -> Step {
        self.enter(then);
        if self.turn().was_standby { Step::Continue } else { Step::Do(Effect::EndStandby(self.host.clone())) }
    }

    fn drain(&mut self) -> Result<Step, O::Error> {
        let host = self.host.clone();
        // The VMs of a lost host need the room.
        if self.cluster.hosts_up() < self.turn().hosts_up {
            return Ok(self.withdraw(format!("a host has left the cluster during the drain of {host}")));
        }
        let left = self.cluster.vms_on(&host);
        if std::mem::replace(&mut self.turn().vms_left, left) != left {
            self.enter(Phase::Drain);
        }
        let is_settled = self.cluster.waiting_for.is_none();
        let is_online = self.cluster.presence(&host) == Presence::Online;
        if is_settled && !is_online && self.cluster.on(&host).next().is_none() {
            let restarted = self.restarted()?;
            return Ok(self.drained(&restarted));
        }
        // The cluster would try a failed migration again after a pause.
        let is_changing = self.cluster.resources.values().any(|one| one.is_changing);
        let is_idle = is_settled || !is_changing && !self.new_failures().is_empty();
        let now_ms = self.observer.now_ms();
        self.state.idle_since_ms = is_idle.then(|| self.state.idle_since_ms.unwrap_or(now_ms));
        let is_stuck = self.state.idle_since_ms.is_some_and(|since| now_ms.saturating_sub(since) >= IDLE_MS);
        if !is_stuck && !self.has_lasted(SETTLE_TIMEOUT_MS) {
            return Ok(Step::Wait);
        }
        self.turn().is_stuck = !is_online;
        let why = if is_online { format!("the standby of {host} was ended") } else { self.what_stays() };
        Ok(self.withdraw(why))
    }

    /// Returns the VMs that were to migrate live, but were stopped and started.
    fn restarted(&mut self) -> Result<Vec<String>, O::Error> {
        let (live, started) = (std::mem::take(&mut self.turn().live_vms), self.observer.started()?);
        let is_there = |vm: &String, host: &String| {
            self.cluster.resources.get(vm).is_some_and(|one| one.hosts.contains(host))
        };
        Ok(started
            .into_iter()
            .filter(|(vm, host)| live.contains(vm) && is_there(vm, host))
            .map(|(vm, _)| vm)
            .collect())
    }

    fn what_stays(&self) -> String {
        let stays = self.cluster.on(&self.host).map(|(name, resource)| {
            let failure =
                self.cluster.failures.iter().filter(|one| one.resource == *name).max_by_key(|one| one.at);
            match failure {
                Some(failure) => format!("{name} stays ({})", failure.text),
                None if resource.reason.is_empty() => format!("{name} stays"),
                None => format!("{name} stays ({})", resource.reason),
            }
        });
        let mut stays: Vec<String> = stays.collect();
        if stays.is_empty() {
            stays.extend(self.failure_text().or(self.cluster.waiting_for.clone()));
        }
        format!("the drain of {} has failed: {}", self.host, joined(stays, "; "))
    }

    fn drained(&mut self, restarted: &[String]) -> Step {
        let host = self.host.clone();
        let is_down = self.new_failures().iter().any(|one| self.cluster.host_of(&one.resource).is_none());
        if let Some(text) = self.failure_text().filter(|_| is_down || self.job.goal != Goal::Drain) {
            return self.withdraw(format!("the drain of {host} has failed: {text}"));
        }
        let restarted = listed(restarted);
        if !restarted.is_empty() && self.job.goal != Goal::Drain {
            return self.withdraw(format!(
                "the drain of {host} has restarted {restarted} instead of migrating live"
            ));
        }
        match self.job.goal {
            Goal::Update => {
                self.state.run += 1;
                self.enter(Phase::Update)
            }
            Goal::Reboot => self.enter(Phase::Reboot),
            Goal::Drain => {
                let is_off =
                    |vm: &&String| self.cluster.resources.get(*vm).is_some_and(|one| one.hosts.is_empty());
                let off = listed(self.state.homes.keys().filter(is_off));
                let off = if off.is_empty() { off } else { format!(". Not running: {off}") };
                let cold = if restarted.is_empty() {
                    restarted
                } else {
                    format!(". Restarted instead of migrated: {restarted}")
                };
                Step::Done(format!(
                    "{host} is empty, and stays in standby until you bring it online{off}{cold}"
                ))
            }
        }
    }

    /// Returns an effect that can take the host out of the cluster, if that is still safe.
    fn guarded(&mut self, effect: Effect) -> Step {
        let host = self.host.clone();
        let is_drained =
            self.cluster.presence(&host) != Presence::Online && self.cluster.on(&host).next().is_none();
        if !is_drained {
            self.state.is_halted = true;
            return Step::Halt(format!("{host} is no longer drained. Put {host} into standby again"));
        }
        match may_leave(self.job, &self.cluster, &host, self.observer) {
            Ok(()) => Step::Do(effect),
            Err(refusal) => self.wait_or_halt(CHECK_TIMEOUT_MS, &refusal.cause),
        }
    }

    fn update(&mut self) -> Step {
        let (host, run) = (self.host.clone(), self.state.run);
        // The program may restart the host's daemon and its Corosync.
        let facts = match self.observer.host(&host, run) {
            Ok(facts) => facts,
            Err(error) => return self.wait_or_halt(UPDATE_TIMEOUT_MS, &error.text(&host)),
        };
        match facts.run {
            RunState::NotStarted => self.guarded(Effect::RunUpdate { host, run }),
            RunState::Running => self
                .wait_or_halt(UPDATE_TIMEOUT_MS, &format!("the update program of {host} is still running")),
            RunState::Failed(why) => {
                self.state.run += 1;
                self.halt(&format!("the update program of {host} {why}"))
            }
            RunState::Succeeded => self.enter(match self.job.reboot {
                RebootPolicy::Always => Phase::Reboot,
                RebootPolicy::IfNeeded if facts.needs_reboot => Phase::Reboot,
                RebootPolicy::IfNeeded | RebootPolicy::Never => Phase::Check,
            }),
        }
    }

    fn reboot(&mut self) -> Step {
        let (host, boot_id) = (self.host.clone(), self.turn().boot_id.clone());
        match self.observer.host(&host, 0) {
            // The boot ID is recorded in a step of its own, so that a repeated step cannot end the next boot.
            Ok(facts) if boot_id.is_empty() => {
                self.turn().boot_id = facts.boot_id;
                Step::Continue
            }
            Ok(facts) if facts.boot_id != boot_id => self.enter(Phase::Check),
            Ok(facts) if !facts.is_rebooting => self.guarded(Effect::Reboot { host, boot_id }),
            _ => self.wait_or_halt(BOOT_TIMEOUT_MS, &format!("{host} has not come back from its reboot")),
        }
    }

    /// Checks that the host is a member, and has no errors that it did not have before.
    fn is_healthy(&mut self, is_online: bool) -> Result<(), String> {
        let host = self.host.clone();
        if !self.cluster.presence(&host).is_member() {
            return Err(format!("{host} has not joined the cluster"));
        }
        let mut found = errors(&host, true, self.observer)?;
        let known = &self.turn().known_errors;
        found.retain(|one| !known.contains(&one.topic) && (is_online || !one.needs_online));
        if found.is_empty() {
            return Ok(());
        }
        Err(format!("the check of {host} has failed: {}", joined(found.iter().map(|one| &one.text), "; ")))
    }

    fn check(&mut self) -> Step {
        match self.is_healthy(false) {
            Ok(()) => self.enter(Phase::Online),
            Err(_) if self.is_syncing() => self.await_sync(),
            Err(why) => self.wait_or_halt(CHECK_TIMEOUT_MS, &why),
        }
    }

    fn is_syncing(&mut self) -> bool {
        self.observer.host(&self.host, 0).is_ok_and(|facts| facts.is_syncing)
    }

    /// Waits without a deadline, since a sync can take hours. The time for the check begins again afterwards.
    fn await_sync(&mut self) -> Step {
        if self.has_lasted(CHECK_TIMEOUT_MS / 2) {
            self.enter(self.state.phase);
        }
        Step::Wait
    }

    fn verify(&mut self) -> Step {
        if let Some(text) = self.failure_text() {
            return self.halt(&text);
        } else if let Some(what) = self.cluster.waiting_for.clone() {
            return self.wait_or_halt(SETTLE_TIMEOUT_MS, &format!("the cluster is still waiting for {what}"));
        } else if self.is_syncing() {
            return self.await_sync();
        }
        let is_online = !self.turn().was_standby;
        match self.is_healthy(is_online) {
            Ok(()) if is_online && self.job.watch_ms > 0 => self.enter(Phase::Canary),
            Ok(()) => self.end_turn(),
            Err(why) => self.wait_or_halt(CHECK_TIMEOUT_MS, &why),
        }
    }

    pub(super) fn end_turn(&mut self) -> Step {
        self.state.finished.extend(self.state.turn.take().map(|turn| turn.host));
        self.state.moves.clear();
        self.enter(Phase::Ready)
    }
}
