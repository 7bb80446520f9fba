//! The coordinator's planning state: the current plan, its timers, and the cause of the next plan.
//!
//! A plan is valid only for the state from which it was made. An event that it did not foresee aborts it, and a new view or
//! coordinator discards it. Otherwise the coordinator would keep sending orders for an outdated state.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::OperationResult;
use hafen_protocol::{HostId, MemberId};

use super::fence::{Attempts, OperatorFencing};
use super::log::Cause;
use crate::driver::{Driver, Matched, Outcome};

/// Attribute updates are batched for this long before the next plan, in milliseconds. A plan for each would overload a large
/// cluster.
const GATHER_MS: u64 = 50;

/// A plan waits this long for operations in flight to end, in milliseconds. Most do, and a plan for each result would cost too much.
const OVERLAP_AFTER_MS: u64 = 1_000;

/// The planning state. Every member keeps one, but only the coordinator plans.
#[derive(Debug, Default)]
pub(super) struct Planner {
    pub(super) driver: Option<Driver>,
    /// Aborted plans that only wait for their operations, finish their migrations and send their notifications.
    pub(super) earlier: Vec<Driver>,
    /// The keys of the operations in flight that do not belong to the current plan.
    pub(super) planned_around: BTreeSet<String>,
    /// Whether the last plan lacks actions that had to wait.
    pub(super) has_held_back: bool,
    /// When the next plan is made although operations are in flight, on the monotonic clock.
    pub(super) overlap_at: Option<u64>,
    /// The hosts that are about to leave with resources and disarm their watchdogs.
    pub(super) disarming: BTreeSet<HostId>,
    /// The remote nodes that have had a session in this view.
    pub(super) connected_in_view: BTreeSet<String>,
    /// The VMs that earlier plans have started, and until when they count as booting.
    pub(super) booting: BTreeMap<String, u64>,
    /// Why a new plan is needed.
    pub(super) cause: Option<Cause>,
    pub(super) transition: u64,
    /// Failed attempts to fence.
    pub(super) attempts: Attempts,
    /// The fencings that an operator has requested. All members know them, and the coordinator starts them.
    pub(super) operator_fencings: BTreeMap<HostId, OperatorFencing>,
    /// Since when each host's daemon has been missing or joining, on the monotonic clock.
    pub(super) lost_since: BTreeMap<HostId, u64>,
    /// The members that had sent a hello when `lost_since` and `ready_since` began.
    pub(super) greeted: BTreeSet<MemberId>,
    pub(super) declared: BTreeSet<HostId>,
    /// For each pending fencing by ID: since when it is known, and whether the coordinator has already reported it as timed out.
    pub(super) fencings_since: BTreeMap<String, (u64, bool)>,
    /// The transition keys of actions that wait for a fencing that was already running, by the fencing's target.
    pub(super) joined_fencings: BTreeMap<HostId, String>,
    /// The beginning of the startup wait, on the monotonic clock.
    pub(super) ready_since: Option<u64>,
    /// Whether this member may plan at all.
    pub(super) may_plan: bool,
    /// Since when each order of an earlier plan is awaited, by transition key.
    pub(super) awaiting_since: BTreeMap<String, u64>,
    /// The change of the configured hosts that is under way.
    pub(super) hosts: super::hosts::Hosts,
    /// The deadlines of dampened attribute values, by attribute name.
    pub(super) dampings: super::attributes::Dampings,
    pub(super) started_said: bool,
    pub(super) term_said: bool,
    pub(super) term_to_raise: bool,
    pub(super) opening_said: bool,
    pub(super) settled_said: Option<u64>,
    pub(super) recheck_at: Option<u64>,
    pub(super) not_before: u64,

    /// The end of the batching of attribute updates, if they are the only cause of the next plan.
    pub(super) gathers_until: u64,
    pub(super) started_at_ms: u64,
    pub(super) repeats: u32,
    pub(super) last_plan: Vec<String>,
    pub(super) fence_number: u64,
    /// Number of recovery steps that were ordered for broken migrations.
    pub(super) step_number: u64,
    pub(super) handover_pauses: super::handovers::Pauses,
    /// The resources whose history a refresh has erased, and that have not been probed again yet.
    pub(super) refreshing: super::refresh::Refreshing,
    /// The resources that were refreshed so that their host can leave.
    pub(super) refreshed_to_leave: BTreeSet<(HostId, String)>,
    /// The hosts that were asked to probe a resource again, because it may be running twice.
    pub(super) doubles_asked: BTreeSet<(HostId, String)>,
    /// The hosts that the plan must fence but no device can, with the reason.
    pub(super) unfenceable: BTreeMap<HostId, String>,
    /// The hosts that this member must not fence on its own initiative, with the reason.
    pub(super) held_back: BTreeMap<HostId, String>,
    pub(super) warnings: Vec<String>,
}

impl Planner {
    /// Discards the plan, because its view has ended or the coordinator has changed.
    pub(super) fn forget_plan(&mut self) {
        *self = Planner {
            transition: self.transition,
            fence_number: self.fence_number,
            step_number: self.step_number,
            attempts: std::mem::take(&mut self.attempts),
            operator_fencings: std::mem::take(&mut self.operator_fencings),
            cause: self.cause.take(),
            refreshing: std::mem::take(&mut self.refreshing),
            warnings: std::mem::take(&mut self.warnings),
            ..Planner::default()
        };
    }

    /// Discards the plan of the old view. The timeouts for hosts are kept: `resume_waiting` decides whether they continue.
    pub(super) fn view_changed(&mut self) {
        let waits =
            (std::mem::take(&mut self.lost_since), std::mem::take(&mut self.greeted), self.ready_since);
        self.forget_plan();
        (self.lost_since, self.greeted, self.ready_since) = waits;
    }

    /// Delays the next plan until at least that time.
    pub(super) fn hold_back_until(&mut self, monotonic_ms: u64) {
        self.not_before = self.not_before.max(monotonic_ms);
    }

    /// Requests a higher term, even if this view already has one.
    pub(super) fn raise_term(&mut self) {
        self.term_to_raise = true;
    }

    /// Makes the coordinator send the change that opens the term, even if it has sent one before.
    pub(super) fn reopen_term(&mut self) {
        self.opening_said = false;
    }

    /// Requests a plan for an attribute update, after a short wait for further updates.
    pub(super) fn attributes_changed(&mut self, cause: impl Into<Cause>, now_ms: u64) {
        let gathers_until = if self.cause.is_none() { now_ms + GATHER_MS } else { self.gathers_until };
        self.request_replan(cause);
        self.gathers_until = gathers_until;
    }

    /// The current plan and the earlier ones.
    pub(super) fn drivers(&mut self) -> impl Iterator<Item = &mut Driver> {
        self.driver.iter_mut().chain(&mut self.earlier)
    }

    /// The next plan does not wait for operations in flight, because a host was lost or is known to be off.
    pub(super) fn hurry(&mut self) {
        self.overlap_at = Some(0);
    }

    /// Whether the next plan has waited long enough for operations in flight. The wait begins with the first call.
    pub(super) fn may_overlap(&mut self, now_ms: u64) -> bool {
        now_ms >= *self.overlap_at.get_or_insert(now_ms + OVERLAP_AFTER_MS)
    }

    /// Requests a plan without aborting the current one, which continues until the next is made.
    pub(super) fn plan_again(&mut self, cause: impl Into<Cause>) {
        self.gathers_until = 0;
        self.repeats = 0;
        self.last_plan.clear();
        self.not_before = 0;
        self.join(cause.into());
    }

    /// Returns the earliest time of the next plan, on the monotonic clock.
    pub(super) fn due_ms(&self) -> u64 {
        self.not_before.max(self.gathers_until)
    }

    /// Aborts the current plan after an event that it did not foresee. `step_schedule` makes the next one when it is due.
    pub(super) fn request_replan(&mut self, cause: impl Into<Cause>) {
        let cause = cause.into();
        if let Some(driver) = &mut self.driver {
            driver.abort(&cause.text);
        }
        self.plan_again(cause);
    }

    /// Passes the result of an operation to the drivers. Returns how it matches their plans.
    pub(super) fn operation_ended(&mut self, result: &OperationResult) -> Matched {
        let ended = |driver: &mut Driver| {
            driver.operation_ended(&result.order.transition_key, result.rc, result.op_status)
        };
        // The current plan does not expect the failure of an earlier plan's operation.
        if self.earlier.iter_mut().any(|driver| ended(driver) == Matched::AsPlanned) {
            return Matched::AsPlanned;
        }
        self.driver.as_mut().map_or(Matched::Unknown, ended)
    }

    /// Requests a plan after a failed action. Unlike an external event, this keeps the pause for repeated plans, since the next
    /// may be the same.
    pub(super) fn step_failed(&mut self, cause: Cause) {
        self.join(cause);
    }

    fn join(&mut self, cause: Cause) {
        match &mut self.cause {
            Some(first) => first.join(cause),
            None => self.cause = Some(cause),
        }
    }

    /// Passes the outcome of an action that is no operation to the drivers. Returns whether one of them planned it that way.
    pub(super) fn step_ended(&mut self, transition_key: &str, outcome: Outcome) -> bool {
        self.drivers().any(|driver| driver.completed(transition_key, outcome.clone()) == Matched::AsPlanned)
    }

    /// The configuration problems that the last plan found.
    pub(super) fn warnings(&self) -> &[String] {
        &self.warnings
    }
}
