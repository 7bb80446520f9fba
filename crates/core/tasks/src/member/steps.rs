//! Decides when this daemon runs a step, and when it takes a task over.
//!
//! Two daemons that ran one task could each undo what the other has just done. So a step starts only with quorum, on the daemon
//! with the task's latest claim, and after all earlier reports are confirmed. A daemon claims a task only if the former runner has
//! certainly ended.

use std::collections::{BTreeMap, BTreeSet};

use super::{Body, Facts, Member, Output};
use crate::{Command, Outcome, Record, Report, Stamp, StepEnd, TaskId, TaskKind, TaskState};

/// Limits of the steps that run at once on one daemon, each with a thread and connections. The total does not apply to tasks of
/// the kind `Power`, so that slow copies cannot hold up a forced stop.
const STEPS_MAXIMUM: usize = 18;
const STEPS_OF_ONE_KIND_MAXIMUM: usize = 6;
/// Limit of unconfirmed commands above which lines of a log are dropped.
const PENDING_MAXIMUM: usize = 4096;
/// Limits of attempts at one step: after transient failures, and after other failures of an undo.
const RETRIES_MAXIMUM: u32 = 120;
const UNDO_ATTEMPTS_MAXIMUM: u32 = 5;
/// Delay after the first failed attempt, which doubles up to the maximum, in milliseconds.
const RETRY_PAUSE_MS: u64 = 200;
const RETRY_PAUSE_MAXIMUM_MS: u64 = 5_000;
/// Shortest delay after a step that changed nothing, in milliseconds.
const IDLE_PAUSE_MS: u64 = 10;
/// Delay before a task from another host is claimed, in milliseconds. A daemon that has left the group needs a moment to exit.
const TAKEOVER_PAUSE_MS: u64 = 1_000;
/// Stagger of the members' claims, in milliseconds.
const CLAIM_TURN_MS: u64 = 100;
/// Interval at which a runner records that it still has its tasks, in milliseconds.
const TOUCH_INTERVAL_MS: u64 = 600_000;
/// Time without a runner after which a task halts instead of going on, in milliseconds. It is shorter without a majority of the
/// hosts, since the absent ones may have finished the task.
const STALE_MS: u64 = 3 * 86_400_000;
const STALE_IN_MINORITY_MS: u64 = 3_600_000;

/// This daemon's steps and claims.
pub(super) struct Steps {
    host: String,
    procedures: BTreeSet<String>,
    running: BTreeMap<TaskId, TaskKind>,
    /// The earliest time of each task's next step, and the number of failed attempts at it.
    pauses: BTreeMap<TaskId, (u64, u32)>,
    /// Since when each task has been without a runner.
    orphans: BTreeMap<TaskId, u64>,
    /// The term, while this daemon may send commands.
    term: Option<u64>,
    pub(super) due_at: Option<u64>,
}

impl Steps {
    pub(super) fn new(host: String, procedures: BTreeSet<String>) -> Self {
        let (running, pauses, orphans) = Default::default();
        Self { host, procedures, running, pauses, orphans, term: None, due_at: None }
    }

    /// Whether `at_ms` has come. If not, asks for a timeout then.
    fn is_due(&mut self, at_ms: u64, now_ms: u64) -> bool {
        if at_ms > now_ms {
            self.due_at = Some(self.due_at.map_or(at_ms, |due| due.min(at_ms)));
        }
        at_ms <= now_ms
    }

    fn has_room_for(&self, kind: TaskKind) -> bool {
        let same = self.running.values().filter(|running| **running == kind).count();
        same < STEPS_OF_ONE_KIND_MAXIMUM && (self.running.len() < STEPS_MAXIMUM || kind == TaskKind::Power)
    }
}

impl Member {
    /// Whether a step that is running should return early: its task is cancelled, or is not this daemon's any more.
    #[must_use]
    pub fn should_stop(&self, id: TaskId, claim: u32) -> bool {
        self.own(id, claim).is_none_or(Record::is_cancel_due)
    }

    fn own(&self, id: TaskId, claim: u32) -> Option<&Record> {
        self.table
            .open()
            .iter()
            .find(|one| one.task.id == id && one.runner == Some(self.me) && one.claim == claim)
    }

    /// Handles a report from a step that this daemon runs.
    pub fn report(&mut self, id: TaskId, claim: u32, report: Report, now_ms: u64) {
        let report = match report {
            Report::End(end) => self.step_ended(id, claim, end, now_ms).map(Report::End),
            Report::Progress(progress) => {
                let is_new =
                    self.own(id, claim).is_some_and(|one| one.task.progress.as_ref() != Some(&progress));
                if is_new && self.steps.term.is_some() && self.is_current() {
                    let command = Command::Report { id, claim, report: Report::Progress(progress) };
                    self.send(Body::Command(Box::new(command), Stamp::default()));
                }
                None
            }
            Report::Output(output)
                if self.own(id, claim).is_some_and(|one| one.task.output.as_ref() == Some(&output))
                    && !self.is_pending(Some(id)) =>
            {
                None
            }
            report => (self.pending.len() < PENDING_MAXIMUM).then_some(report),
        };
        if let Some(report) = report {
            self.enqueue(Command::Report { id, claim, report }, None);
        }
    }

    /// Sets the pause before the next step. Returns the report for the table, or `None` if the step has changed nothing.
    fn step_ended(&mut self, id: TaskId, claim: u32, mut end: StepEnd, now_ms: u64) -> Option<StepEnd> {
        self.steps.running.remove(&id);
        let attempts = self.steps.pauses.remove(&id).map_or(0, |(_, attempts)| attempts) + 1;
        let task = &self.own(id, claim)?.task;
        let is_undoing = task.state == TaskState::Undoing;
        let is_unchanged = end.state.is_none()
            && end.can_cancel == task.can_cancel
            && (task.is_committed || !end.is_committed);
        let backoff_ms = (RETRY_PAUSE_MS << (attempts - 1).min(8)).min(RETRY_PAUSE_MAXIMUM_MS);
        let (pause_ms, attempts) = match &end.outcome {
            Outcome::Continue { pause_ms } => {
                ((*pause_ms).max(if is_unchanged { IDLE_PAUSE_MS } else { 0 }), 0)
            }
            Outcome::Retry(_) if attempts < RETRIES_MAXIMUM => (backoff_ms, attempts),
            Outcome::Failed(_) if is_undoing && attempts < UNDO_ATTEMPTS_MAXIMUM => (backoff_ms, attempts),
            Outcome::Retry(failure) => {
                return Some(StepEnd { outcome: Outcome::Failed(failure.clone()), ..end });
            }
            Outcome::Done(_) | Outcome::Halt(_) | Outcome::Failed(_) | Outcome::Cancelled => {
                return Some(end);
            }
        };
        self.steps.pauses.insert(id, (now_ms.saturating_add(pause_ms), attempts));
        end.outcome = Outcome::Continue { pause_ms };
        (!is_unchanged).then_some(end)
    }

    pub(super) fn advance_steps(&mut self, facts: &Facts<'_>, may_send: bool) {
        (self.steps.due_at, self.steps.term) = (None, facts.term);
        if !may_send {
            return self.steps.orphans.clear();
        }
        let (me, open) = (Some(self.me), self.table.open());
        self.steps.pauses.retain(|id, _| open.iter().any(|one| one.task.id == *id && one.runner == me));
        let is_old = |record: &Record| facts.wall_ms.saturating_sub(record.touched_ms) >= TOUCH_INTERVAL_MS;
        // A step needs a confirmation in this round. An earlier one does not show that the claim still holds.
        let is_unproven = self.confirmed.is_none() && self.pending.is_empty();
        if open.iter().any(|one| one.runner == me && (is_unproven || is_old(one))) && !self.is_pending(None) {
            self.enqueue(Command::Touch, None);
        }
        self.claim_orphans(facts);
        self.start_steps(facts.now_ms);
    }

    fn claim_orphans(&mut self, facts: &Facts<'_>) {
        let known = std::mem::take(&mut self.steps.orphans);
        let turn_ms =
            CLAIM_TURN_MS * self.round.members.iter().take_while(|one| **one != self.me).count() as u64;
        let stale_ms =
            if self.round.members.len() < self.round.majority { STALE_IN_MINORITY_MS } else { STALE_MS };
        let mut claims = Vec::new();
        for record in self.table.open().iter().filter(|record| record.task.state != TaskState::Halted) {
            let is_orphan = record.runner.is_none_or(|runner| runner != self.me && (facts.is_gone)(runner));
            if !is_orphan || facts.is_leaving || !self.steps.procedures.contains(&record.procedure) {
                continue;
            }
            let id = record.task.id;
            let since_ms = known.get(&id).copied().unwrap_or(facts.now_ms);
            self.steps.orphans.insert(id, since_ms);
            let pause_ms = match record.runner {
                None => turn_ms,
                Some(runner) if runner.host == self.me.host => 0,
                Some(_) => TAKEOVER_PAUSE_MS + turn_ms,
            };
            if self.steps.is_due(since_ms + pause_ms, facts.now_ms) && !self.is_pending(Some(id)) {
                let is_stale = facts.wall_ms.saturating_sub(record.touched_ms) > stale_ms;
                claims.push(Command::Claim {
                    id,
                    after: record.claim,
                    host: self.steps.host.clone(),
                    is_stale,
                });
            }
        }
        claims.into_iter().for_each(|claim| self.enqueue(claim, None));
    }

    fn start_steps(&mut self, now_ms: u64) {
        let is_ready = |record: &&Record| {
            let is_own = record.runner == Some(self.me) && record.is_active();
            let is_idle = || {
                !self.steps.running.contains_key(&record.task.id) && !self.is_pending(Some(record.task.id))
            };
            is_own && self.is_confirmed(record) && is_idle()
        };
        let due_at = |record: &Record| self.steps.pauses.get(&record.task.id).map_or(0, |(at_ms, _)| *at_ms);
        let mut ready: Vec<(u64, &Record)> =
            self.table.open().iter().filter(is_ready).map(|one| (due_at(one), one)).collect();
        ready.sort_by_key(|(at_ms, _)| *at_ms);
        let mut cancels = Vec::new();
        for (at_ms, record) in ready {
            let id = record.task.id;
            if record.is_cancel_due() {
                self.steps.pauses.remove(&id);
                let end = StepEnd {
                    state: None,
                    can_cancel: true,
                    is_committed: false,
                    outcome: Outcome::Cancelled,
                };
                cancels.push(Command::Report { id, claim: record.claim, report: Report::End(end) });
            } else if self.steps.is_due(at_ms, now_ms) && self.steps.has_room_for(record.task.kind) {
                self.steps.running.insert(id, record.task.kind);
                self.outputs.push_back(Output::Step(Box::new(record.turn())));
            }
        }
        cancels.into_iter().for_each(|cancel| self.enqueue(cancel, None));
    }
}
