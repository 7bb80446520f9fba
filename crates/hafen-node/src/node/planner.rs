//! What the coordinator has planned, and why it must plan again.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::OperationResult;
use hafen_protocol::{HostId, MemberId};

use super::fence::{Attempts, OperatorFencing};
use super::log::Cause;
use crate::driver::{Driver, Matched, Outcome};

/// Updates of attributes are gathered for so long, in milliseconds, before they are planned for: a plan for each would
/// keep a large cluster busy with nothing else.
const GATHER_MS: u64 = 50;

/// A plan waits this long for operations in flight to end, in milliseconds. Most do, and a plan for each result would cost too much.
const OVERLAP_AFTER_MS: u64 = 1_000;

/// What the coordinator is doing. Every member keeps it; only the coordinator plans.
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
    /// The machines that earlier plans have started, and until when they count as booting.
    pub(super) booting: BTreeMap<String, u64>,
    /// Why a new plan is needed.
    pub(super) cause: Option<Cause>,
    pub(super) transition: u64,
    /// Failed attempts to fence.
    pub(super) attempts: Attempts,
    /// Fencings that an operator asked for; all members know them, the coordinator does them.
    pub(super) operator_fencings: BTreeMap<HostId, OperatorFencing>,
    /// Since when a host's daemon is gone, or catches up, on the monotonic clock.
    pub(super) lost_since: BTreeMap<HostId, u64>,
    /// The members that had greeted when `lost_since` and `ready_since` began.
    pub(super) greeted: BTreeSet<MemberId>,
    pub(super) declared: BTreeSet<HostId>,
    /// Since when a fencing is under way, and whether its end was said for the member that does it.
    pub(super) fencings_since: BTreeMap<String, (u64, bool)>,
    /// Steps of the plan that wait for the end of a fencing that was under way before, by the host that is fenced.
    pub(super) joined_fencings: BTreeMap<HostId, String>,
    /// Since when this member could plan, in a cluster that has not planned yet.
    pub(super) ready_since: Option<u64>,
    /// Whether this member may plan at all.
    pub(super) may_plan: bool,
    /// Since when each order of an earlier plan is awaited, by transition key.
    pub(super) awaiting_since: BTreeMap<String, u64>,
    /// The change of the configured hosts that is under way.
    pub(super) hosts: super::hosts::Hosts,
    /// When waiting values of attributes are to count, by their names.
    pub(super) dampings: super::attributes::Dampings,
    pub(super) started_said: bool,
    pub(super) term_said: bool,
    pub(super) term_to_raise: bool,
    pub(super) opening_said: bool,
    pub(super) settled_said: Option<u64>,
    pub(super) recheck_at: Option<u64>,
    pub(super) not_before: u64,

    /// Until when updates of attributes are gathered, where they are the only cause.
    pub(super) gathers_until: u64,
    pub(super) started_at_ms: u64,
    pub(super) repeats: u32,
    pub(super) last_plan: Vec<String>,
    pub(super) fence_number: u64,
    /// How many steps of broken migrations were ordered.
    pub(super) step_number: u64,
    pub(super) handover_pauses: super::handovers::Pauses,
    /// What was forgotten to be looked for anew, and was not found yet.
    pub(super) refreshing: super::refresh::Refreshing,
    /// The resources that were refreshed so that their host can leave.
    pub(super) refreshed_to_leave: BTreeSet<(HostId, String)>,
    /// The hosts that were told to look again at a resource.
    pub(super) doubles_asked: BTreeSet<(HostId, String)>,
    /// Hosts that the plan wants fenced and that nothing can fence, and why.
    pub(super) unfenceable: BTreeMap<HostId, String>,
    /// Fencings that this member must not do by itself, and why.
    pub(super) held_back: BTreeMap<HostId, String>,
    pub(super) warnings: Vec<String>,
}

impl Planner {
    /// The plan is void: its view is gone, or its coordinator is another one now.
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

    /// The plan is void with its view. Whether the waits for hosts go on is decided when the next one begins.
    pub(super) fn view_changed(&mut self) {
        let waits =
            (std::mem::take(&mut self.lost_since), std::mem::take(&mut self.greeted), self.ready_since);
        self.forget_plan();
        (self.lost_since, self.greeted, self.ready_since) = waits;
    }

    /// Nothing is planned before that time, on the monotonic clock.
    pub(super) fn hold_back_until(&mut self, monotonic_ms: u64) {
        self.not_before = self.not_before.max(monotonic_ms);
    }

    /// A higher term is to be proposed, whether or not this view has one.
    pub(super) fn raise_term(&mut self) {
        self.term_to_raise = true;
    }

    /// The term's first change is to be made, or made again.
    pub(super) fn reopen_term(&mut self) {
        self.opening_said = false;
    }

    /// An attribute changed, and others may follow at once.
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

    /// More can be done now. The current plan goes on until the next one is made.
    pub(super) fn plan_again(&mut self, cause: impl Into<Cause>) {
        self.gathers_until = 0;
        self.repeats = 0;
        self.last_plan.clear();
        self.not_before = 0;
        self.join(cause.into());
    }

    /// When the cause that there is may be planned for.
    pub(super) fn due_ms(&self) -> u64 {
        self.not_before.max(self.gathers_until)
    }

    /// Something happened that the plan does not know of: it is aborted, and `step_schedule` makes the next one when it is due.
    pub(super) fn request_replan(&mut self, cause: impl Into<Cause>) {
        let cause = cause.into();
        if let Some(driver) = &mut self.driver {
            driver.abort(&cause.text);
        }
        self.plan_again(cause);
    }

    /// An operation ended. Answers what that is to the plan.
    pub(super) fn operation_ended(&mut self, result: &OperationResult) -> Matched {
        let ended = |driver: &mut Driver| {
            driver.operation_ended(&result.order.transition_key, result.rc, result.op_status)
        };
        // The failure of an earlier plan's operation is news to the current one.
        if self.earlier.iter_mut().any(|driver| ended(driver) == Matched::AsPlanned) {
            return Matched::AsPlanned;
        }
        self.driver.as_mut().map_or(Matched::Unknown, ended)
    }

    /// A step of the plan failed. The next plan may well be the same: it is held back then, unlike after what came from outside.
    pub(super) fn step_failed(&mut self, cause: Cause) {
        self.join(cause);
    }

    fn join(&mut self, cause: Cause) {
        match &mut self.cause {
            Some(first) => first.join(cause),
            None => self.cause = Some(cause),
        }
    }

    /// A step of the plan that is not an operation ended.
    pub(super) fn step_ended(&mut self, transition_key: &str, outcome: Outcome) -> bool {
        self.drivers().any(|driver| driver.completed(transition_key, outcome.clone()) == Matched::AsPlanned)
    }

    /// Problems of the configuration that the last plan met.
    pub(super) fn warnings(&self) -> &[String] {
        &self.warnings
    }
}
