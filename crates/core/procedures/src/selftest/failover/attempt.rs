//! The steps of one failure of the host.
//!
//! A repeated step must not fail the host again, when it may run VMs. So the boot IDs are recorded in a step before, and the host
//! accepts an attempt only once, and only in that boot.

use std::collections::{BTreeMap, BTreeSet};

use super::gate::Gate;
use super::steps::{Context, MINUTE_MS, WAIT_TIMEOUT_MS};
use super::{Act, Attempt, Boot, Effect, Fencing, Level, Observer, Phase, Power, Pulse, Step, Trial};
use crate::maintenance::{Presence, listed};
use crate::selftest::report::{Cause, Outcome};

/// Time after which an order that has shown no effect can no longer have one. The cluster drops it earlier.
const ORDER_TIMEOUT_MS: u64 = 5 * MINUTE_MS;
/// Timeout for all hosts to be back.
const RETURN_TIMEOUT_MS: u64 = 30 * MINUTE_MS;
/// How long after its watchdog's timeout, or after its fencing, a host may still answer.
const GRACE_MS: u64 = 5_000;

impl<O: Observer> Context<'_, O> {
    pub(super) fn choose(&mut self) -> Result<Step, O::Error> {
        if self.is_cancelled || self.state.setup.levels.is_empty() {
            return Ok(self.leave_standby());
        }
        let is_busy = !self.observer.activity(self.job)?.others.is_empty();
        self.prepare(self.next_act(is_busy))
    }

    /// Returns the step to take unless the gate is open.
    fn stopped_at_gate(&mut self, act: Act, is_isolated: bool) -> Result<Option<Step>, O::Error> {
        let (cause, why) = match self.gate(act, is_isolated)? {
            Gate::Open => return Ok(None),
            Gate::Wait(_) if !self.has_lasted(WAIT_TIMEOUT_MS) => return Ok(Some(Step::Wait)),
            Gate::Wait(why) => (Cause::NotSafe, why),
            Gate::Closed(cause, why) => (cause, why),
        };
        Ok(Some(self.end_attempt(Outcome::Skipped(cause), &why)))
    }

    fn end_attempt(&mut self, outcome: Outcome, detail: &str) -> Step {
        self.give_up(outcome, detail);
        self.enter(Phase::Restore)
    }

    fn level_devices(&self) -> Vec<String> {
        match self.state.setup.levels.first() {
            Some(Level::Devices(ids)) => ids.clone(),
            _ => Vec::new(),
        }
    }

    /// Returns what shows, without any switching, that the attempt would fail.
    fn defect(&mut self, act: Act) -> Option<(Outcome, String)> {
        if act == Act::StopFeeding && self.state.setup.watchdog_ms.is_none() {
            return Some((Outcome::Failed(Cause::NotArmed), String::new()));
        }
        self.level_devices().iter().find_map(|device| {
            match self.observer.power(&self.state.witness, &self.job.host, device) {
                Power::Error(why) => Some((Outcome::Failed(Cause::DeviceRefuses), why)),
                Power::Off => Some((Outcome::Failed(Cause::ReportedOff), String::new())),
                Power::Unknown if act == Act::PowerOff => {
                    Some((Outcome::Skipped(Cause::OtherVms), format!("{device} reports no power state")))
                }
                Power::On | Power::Unknown => None,
            }
        })
    }

    /// Records an attempt with all that it will change.
    pub(super) fn prepare(&mut self, act: Act) -> Result<Step, O::Error> {
        let number = self.state.attempt.number;
        self.state.attempt = Attempt { number, act, ..Attempt::default() };
        if let Some(step) = self.stopped_at_gate(act, false)? {
            return Ok(step);
        }
        if let Some((outcome, detail)) = self.defect(act) {
            return Ok(self.end_attempt(outcome, &detail));
        }
        let boots: BTreeMap<String, String> =
            self.boots().into_iter().map(|(host, boot)| (host, boot.id)).collect();
        if boots.len() < self.cluster.hosts.len() {
            return Ok(match self.has_lasted(WAIT_TIMEOUT_MS) {
                true => {
                    self.end_attempt(Outcome::Skipped(Cause::NotSafe), "a host does not report its boot ID")
                }
                false => Step::Wait,
            });
        }
        let known: BTreeSet<String> =
            self.observer.fencings(&self.job.host)?.into_iter().map(|one| one.id).collect();
        let level = self.level_devices();
        let others = self.state.devices.iter().filter(|id| !level.contains(id)).cloned().collect();
        let disabled = (act == Act::Fence && self.needs_idle_cluster(act)).then_some(others);
        let phase = if disabled.is_some() { Phase::Isolate } else { Phase::Fail };
        self.state.attempt =
            Attempt { number: number + 1, act, boots, known, disabled, ..Attempt::default() };
        Ok(self.enter(phase))
    }

    /// Returns the boots of the hosts that answer.
    fn boots(&mut self) -> BTreeMap<String, Boot> {
        let (observer, number) = (&mut *self.observer, self.state.attempt.number);
        self.cluster
            .hosts
            .keys()
            .filter_map(|host| Some((host.clone(), observer.boot(host, number)?)))
            .collect()
    }

    /// Returns the host's boot if that is still the one before the attempt, and whether the host answers at all.
    fn old_boot(&mut self) -> (Option<Boot>, bool) {
        let (host, attempt) = (&self.job.host, &self.state.attempt);
        let boot = self.observer.boot(host, attempt.number);
        let answers = boot.is_some();
        (boot.filter(|boot| attempt.boots.get(host) == Some(&boot.id)), answers)
    }

    fn new_fencings(&mut self) -> Result<Vec<Fencing>, O::Error> {
        let mut fencings = self.observer.fencings(&self.job.host)?;
        fencings.retain(|one| !self.state.attempt.known.contains(&one.id));
        Ok(fencings)
    }

    fn note_fault(&mut self, cause: Cause, detail: String) {
        self.state.attempt.fault.get_or_insert((cause, detail));
    }

    pub(super) fn fail(&mut self) -> Result<Step, O::Error> {
        let (Some(Boot { id: boot_id, accepted_ms_ago: None }), _) = self.old_boot() else {
            // An earlier run of this step may have failed the host.
            return Ok(self.enter(Phase::Await));
        };
        if self.is_cancelled {
            return Ok(self.enter(Phase::Restore));
        }
        let (attempt, act) = (self.state.attempt.number, self.state.attempt.act);
        let stopped = self.stopped_at_gate(act, self.state.attempt.disabled.is_some())?;
        Ok(stopped.unwrap_or_else(|| self.then(Effect::Fail { boot_id, attempt, act }, Phase::Await)))
    }

    pub(super) fn await_effect(&mut self) -> Result<Step, O::Error> {
        let (act, (old, answers), fencings) = (self.state.attempt.act, self.old_boot(), self.new_fencings()?);
        let accepted_ms_ago = old.as_ref().and_then(|boot| boot.accepted_ms_ago);
        let is_ordered = matches!(act, Act::Fence | Act::FenceByLease);
        if old.is_some() && (accepted_ms_ago.is_none() || is_ordered && fencings.is_empty()) {
            let refusal = self.state.attempt.refusal.clone();
            if refusal.is_none() && !self.has_lasted(ORDER_TIMEOUT_MS) {
                return Ok(Step::Wait);
            }
            let why =
                refusal.unwrap_or_else(|| "the attempt was interrupted before it took effect".to_owned());
            return Ok(self.end_attempt(Outcome::Skipped(Cause::NotSafe), &why));
        }
        let is_late = self.has_lasted(WAIT_TIMEOUT_MS);
        let has_ended = !fencings.is_empty() && fencings.iter().all(|one| one.ended_ms.is_some());
        let is_gone =
            old.is_none() && (answers || is_late || !self.cluster.presence(&self.job.host).is_member());
        let watchdog_ms = self.state.setup.watchdog_ms.unwrap_or(0) + GRACE_MS;
        Ok(match act {
            Act::Fence | Act::FenceByLease if has_ended || is_late => self.enter(Phase::Return),
            Act::StopFeeding if accepted_ms_ago.is_some_and(|ms| ms >= watchdog_ms) => {
                self.state.keeps_standby = true;
                self.note_fault(
                    Cause::NotFenced,
                    "the watchdog has not reset the host, which stays in standby".to_owned(),
                );
                self.then(Effect::ResumeFeeding, Phase::Return)
            }
            Act::StopFeeding if is_gone => self.enter(Phase::Return),
            Act::PowerOff => self.await_card(!answers, is_late),
            Act::Reset => self.await_vm(is_late),
            _ => Step::Wait,
        })
    }

    fn await_card(&mut self, is_silent: bool, is_late: bool) -> Step {
        let (host, card) = (self.job.host.clone(), self.level_devices().concat());
        // The card of another host that has just failed would report "off" too.
        let is_alone = self.cluster.hosts.iter().all(|(name, one)| one.is_member() == (*name != host));
        if is_silent && is_alone && self.observer.power(&self.state.witness, &host, &card) == Power::Off {
            self.state.proven.insert(card);
        } else if !is_late {
            return Step::Wait;
        } else if is_silent && is_alone {
            self.note_fault(
                Cause::WrongHost,
                format!("{card} does not report {host} as off after its shutdown"),
            );
        } else {
            self.state.attempt.refusal =
                Some(format!("{host} has not shut down, or another host has failed"));
        }
        self.enter(Phase::SwitchOn)
    }

    /// The host's own card may be configured for any other host. Switching a running host on does nothing.
    pub(super) fn switch_on(&mut self) -> Step {
        let is_meant = |name: &&String| **name == self.job.host || self.state.proven.is_empty();
        let hosts = self.cluster.hosts.keys().filter(is_meant).cloned().collect();
        self.then(Effect::SwitchOn(hosts), Phase::Return)
    }

    fn await_vm(&mut self, is_late: bool) -> Step {
        if let Some(Pulse::Recovered { gap_ms, failed_ms_ago }) = self.observer.pulse(&self.state.witness) {
            self.state.attempt.answer_ms = Some(gap_ms);
            self.state.attempt.failed_at_ms = self.observer.now_ms().checked_sub(failed_ms_ago);
        } else if is_late {
            self.note_fault(Cause::NotRecovered, String::new());
        } else if !self.is_cancelled {
            return Step::Wait;
        }
        // Otherwise the VM would migrate back to the host while that starts.
        self.then(Effect::StopVm, Phase::Return)
    }

    pub(super) fn await_return(&mut self) -> Result<Step, O::Error> {
        let (host, act, boots) = (self.job.host.clone(), self.state.attempt.act, self.boots());
        let fencings = self.new_fencings()?;
        let is_old = |name: &str| boots.get(name).map(|boot| &boot.id) == self.state.attempt.boots.get(name);
        let is_back = |name: &str| boots.contains_key(name) && self.cluster.presence(name).is_member();
        let others = || self.state.attempt.boots.keys().filter(|name| **name != host);
        let hit: Vec<String> = others().filter(|name| !is_old(name)).cloned().collect();
        let (has_survived, is_here, are_others_here) =
            (is_old(&host), is_back(&host), others().all(|name| is_back(name)));
        let is_pending = fencings.iter().any(|one| one.ended_ms.is_none());
        if has_survived && !is_pending && self.state.attempt.refusal.is_none() {
            if !self.has_lasted(GRACE_MS) {
                return Ok(Step::Wait);
            }
            let is_by_lease = fencings.iter().any(|one| one.level == Some(Level::Lease));
            self.state.keeps_standby |= act == Act::StopFeeding || is_by_lease;
            let errors = fencings.last().map(|one| one.errors.clone()).filter(|errors| !errors.is_empty());
            self.note_fault(Cause::NotFenced, errors.unwrap_or_else(|| format!("{host} has kept running")));
        }
        // After a cancel, the host still gets the time to boot: the test VM cannot be removed without it.
        let is_given_up = self.is_cancelled && !boots.contains_key(&host) && self.has_lasted(WAIT_TIMEOUT_MS);
        if are_others_here && !is_pending && (is_here || is_given_up) || self.has_lasted(RETURN_TIMEOUT_MS) {
            let missing = self.state.attempt.boots.keys().filter(|name| !boots.contains_key(*name));
            let missing = listed(missing.chain((!is_here && boots.contains_key(&host)).then_some(&host)));
            return Ok(self.judge(&hit, &missing, &fencings));
        }
        let is_due = !is_pending && self.has_lasted(MINUTE_MS);
        if is_due && !are_others_here && act == Act::Fence && !self.state.attempt.has_switched_on {
            // The wrong host may have run the agent, and so not have switched itself on again.
            self.state.attempt.has_switched_on = true;
            return Ok(Step::Do(Effect::SwitchOn(vec![host])));
        }
        // A host that has survived its fencing counts as off until it starts again, and cannot leave the cluster cleanly.
        let is_left_out =
            is_due && has_survived && are_others_here && self.cluster.presence(&host) != Presence::Joining;
        let attempt = self.state.attempt.number + 1;
        Ok(match boots.get(&host).filter(|_| is_left_out && act != Act::Reset) {
            Some(boot) => Step::Do(Effect::Fail { boot_id: boot.id.clone(), attempt, act: Act::Reset }),
            None => Step::Wait,
        })
    }

    /// `hit` holds the other hosts that have lost their boot, and `missing` names the hosts that are not back.
    fn judge(&mut self, hit: &[String], missing: &str, fencings: &[Fencing]) -> Step {
        let (act, level) = (self.state.attempt.act, self.state.setup.levels.first().cloned());
        let fencing = fencings.iter().find(|one| one.level.is_some());
        let is_by_level = fencing.is_some_and(|one| one.level == level);
        let mut fault = self.state.attempt.fault.clone();
        if !hit.is_empty() {
            let detail = format!("failing {} has taken down {}", self.job.host, listed(hit));
            fault = Some((Cause::WrongHost, detail));
        } else if fault.is_none() && matches!(act, Act::Fence | Act::FenceByLease) && !is_by_level {
            fault =
                Some((Cause::NotFenced, fencings.last().map(|one| one.errors.clone()).unwrap_or_default()));
        }
        if !missing.is_empty() && !self.is_cancelled {
            let off = format!("{missing} has not come back");
            fault = Some(match fault {
                Some((Cause::WrongHost, detail)) => (Cause::WrongHost, format!("{detail}, and {off}")),
                _ => (Cause::HostStaysOff, off),
            });
        }
        if let Some((cause, detail)) = fault {
            return self.end_attempt(Outcome::Failed(cause), &detail);
        } else if let Some(why) = self.state.attempt.refusal.clone().filter(|_| act == Act::PowerOff) {
            return self.end_attempt(Outcome::Skipped(Cause::NotSafe), &why);
        } else if !missing.is_empty() {
            return self
                .end_attempt(Outcome::Skipped(Cause::NotSafe), &format!("{missing} has not come back"));
        }
        let fence_ms = fencing.and_then(|one| Some(one.ended_ms?.saturating_sub(one.began_ms)));
        match level {
            // The card's own turn follows.
            Some(_) if act == Act::PowerOff => {}
            Some(level) => {
                let devices = self.level_devices();
                self.state.proven.extend(devices);
                self.state.setup.levels.remove(0);
                let fence_ms = fence_ms.filter(|_| is_by_level);
                self.state.trials.push(Trial { fence_ms, ..Trial::new(level, Outcome::Passed, "") });
            }
            None => self.record_recovery(fencing, fence_ms),
        }
        self.enter(Phase::Restore)
    }

    /// Adds the times to the way that has fenced the host. If it was back before any had, only the time of the VM counts.
    fn record_recovery(&mut self, fencing: Option<&Fencing>, fence_ms: Option<u64>) {
        let (level, attempt) = (fencing.and_then(|one| one.level.as_ref()), &self.state.attempt);
        let passed = self.state.trials.iter_mut().filter(|one| one.outcome == Outcome::Passed);
        let Some(trial) = passed.min_by_key(|one| Some(&one.level) != level) else { return };
        trial.answer_ms = attempt.answer_ms;
        if Some(&trial.level) == level {
            trial.fence_ms = fence_ms;
            trial.notice_ms = fencing.and_then(|one| one.began_ms.checked_sub(attempt.failed_at_ms?));
        }
    }
}
