//! The coordinator's planning state: the current plan, its timers, and the cause of the next plan.
//!
//! A plan is valid only for the state from which it was made. An event that it did not foresee aborts it, and a new view or
//! coordinator discards it. Otherwise the coordinator would keep sending orders for an outdated state.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::HostId;
use hafen_protocol::message::OperationResult;
use hafen_scheduler::{Action, Plan};

use super::in_flight::{Operation, load_of};
use crate::driver::{ActionOutcome, CompletionMatch, Driver};
use crate::node::log::Cause;

/// Base of the pause after a plan that repeats the previous one, in milliseconds. It doubles with each repetition.
const REPEAT_PAUSE_MS: u64 = 1_000;
/// Limit of that pause, in milliseconds.
pub(crate) const REPEAT_PAUSE_MAXIMUM_MS: u64 = 30_000;
/// Attribute updates are batched for this long before the next plan, in milliseconds. A plan for each would overload a large
/// cluster.
const GATHER_MS: u64 = 50;

/// A plan waits this long for operations in flight to end, in milliseconds. Most do, and a plan for each result would cost too much.
const OVERLAP_AFTER_MS: u64 = 1_000;

/// The planning state. Every member keeps one, but only the coordinator plans. Times are on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Planner {
    driver: Option<Driver>,
    /// Aborted plans that only wait for their operations, finish their migrations and send their notifications.
    earlier: Vec<Driver>,
    /// The keys of the operations in flight that do not belong to the current plan.
    planned_around: BTreeSet<String>,
    /// Whether the last plan lacks actions that had to wait.
    has_held_back: bool,
    /// When the next plan is made although operations are in flight.
    overlap_at: Option<u64>,
    /// The VMs that earlier plans have started, and until when they count as booting.
    booting: BTreeMap<String, u64>,
    /// Why a new plan is needed.
    cause: Option<Cause>,
    transition: u64,
    /// Number of orders outside of plans.
    step_number: u64,
    /// Whether the last plan found nothing to do.
    is_settled: bool,
    recheck_at: Option<u64>,
    not_before: u64,
    /// The end of the batching of attribute updates, if they are the only cause of the next plan.
    gathers_until: u64,
    started_at_ms: u64,
    /// How often `last_plan` was made again.
    repeats: u32,
    last_plan: Vec<String>,
    /// The resources, with their hosts, whose history a refresh has erased, and that have not been probed again yet.
    refreshing: BTreeSet<(HostId, String)>,
    warnings: Vec<String>,
}

/// The life of a plan.
impl Planner {
    /// Discards the plan, because its view has ended or the coordinator has changed.
    pub(crate) fn forget_plan(&mut self) {
        let Planner { transition, step_number, cause, refreshing, warnings, .. } = std::mem::take(self);
        *self = Planner { transition, step_number, cause, refreshing, warnings, ..Planner::default() };
    }

    /// Whether a plan is wanted, and its pause is over.
    pub(super) fn is_due(&mut self, now_ms: u64) -> bool {
        if self.recheck_at.take_if(|at| now_ms >= *at).is_some() {
            self.cause.get_or_insert_with(|| "time has passed".into());
        }
        self.cause.is_some() && now_ms >= self.due_ms()
    }

    pub(super) fn take_cause(&mut self) -> Option<Cause> {
        self.cause.take()
    }

    /// Notes whether the plan that is being made lacks actions that have to wait.
    pub(crate) fn note_held_back(&mut self, has_held_back: bool) {
        self.has_held_back = has_held_back;
    }

    /// Accepts a plan that was made around `operations`. The next one is due after `interval_ms` at the latest.
    pub(super) fn plan_made(&mut self, plan: &Plan, operations: &[Operation], interval_ms: u64, now_ms: u64) {
        self.overlap_at = None;
        self.planned_around = operations.iter().map(|one| one.key.clone()).collect();
        self.warnings.clone_from(&plan.warnings);
        let due_ms = plan.recheck_after.map_or(interval_ms, |seconds| seconds.max(1) * 1000);
        self.recheck_at = Some(now_ms + due_ms.min(interval_ms));
    }

    /// Notes that nothing is left to do. Returns whether that is new.
    pub(super) fn settle(&mut self) -> bool {
        !std::mem::replace(&mut self.is_settled, true)
    }

    /// Returns the number of a plan's transition. A plan that repeats the previous one delays the next.
    pub(super) fn begin_transition(&mut self, plan: &Plan, now_ms: u64) -> u64 {
        let step = |action: &Action| {
            let node = action.node.as_ref().map_or("", |node| node.uname.as_str());
            format!("{} {node}", action.operation_key())
        };
        let steps: Vec<String> = plan.actions.iter().map(step).collect();
        if steps == self.last_plan {
            self.repeats += 1;
            self.not_before = now_ms + (REPEAT_PAUSE_MS << self.repeats.min(5)).min(REPEAT_PAUSE_MAXIMUM_MS);
        } else {
            self.repeats = 0;
        }
        (self.last_plan, self.is_settled, self.started_at_ms) = (steps, false, now_ms);
        self.transition += 1;
        self.transition
    }

    pub(super) fn start(&mut self, driver: Driver, operations: &[Operation]) {
        debug_assert!(self.driver.is_none(), "the previous plan was retired");
        self.driver.insert(driver).set_others(load_of(operations));
    }

    /// Asks for another plan after the longest pause, because the driver has refused this one.
    pub(super) fn plan_refused(&mut self, now_ms: u64) {
        self.not_before = now_ms + REPEAT_PAUSE_MAXIMUM_MS;
        self.cause = Some("the last plan could not be driven".into());
    }

    /// Hands out the current plan, until `resume` or `plan_ended`.
    pub(super) fn take_driver(&mut self) -> Option<Driver> {
        self.driver.take()
    }

    /// Takes the current plan back. If it was aborted, the next is requested at once, because its operations may take minutes.
    pub(super) fn resume(&mut self, driver: Driver) {
        debug_assert!(self.driver.is_none(), "there is one current plan");
        if let Some(why) = driver.aborted() {
            self.cause.get_or_insert_with(|| why.into());
        }
        self.driver = Some(driver);
    }

    /// Requests the plan that follows one that has ended with `event`.
    pub(super) fn plan_ended(&mut self, driver: &Driver, event: u64, now_ms: u64) {
        self.booting.clone_from(driver.booting());
        self.cause.get_or_insert_with(|| {
            Cause::of_event(format!("transition {} ended", driver.transition()), event)
        });
        if driver.has_run_agents() && self.repeats == 0 {
            // The pause after a failed fencing must not delay what follows from this plan's progress.
            self.not_before = 0;
        }
        if self.started_at_ms == now_ms {
            // The plan ended in the instant in which it began, so nothing else would wake the coordinator.
            self.hold_back_until(now_ms + REPEAT_PAUSE_MS);
        }
    }

    /// Keeps a retired plan until it has finished what it has begun.
    pub(super) fn keep_retired(&mut self, driver: Driver) {
        self.booting.clone_from(driver.booting());
        self.earlier.extend(Some(driver).filter(|driver| !driver.is_finished()));
    }

    /// Hands out the retired plans, until `resume_earlier`.
    pub(super) fn take_earlier(&mut self) -> Vec<Driver> {
        std::mem::take(&mut self.earlier)
    }

    pub(super) fn resume_earlier(&mut self, earlier: Vec<Driver>) {
        debug_assert!(self.earlier.is_empty(), "no plan was retired meanwhile");
        self.earlier = earlier;
    }

    /// Passes the load of earlier operations to the current plan, and requests the next plan when an awaited one has ended.
    pub(super) fn earlier_operations_changed(&mut self, operations: &[Operation]) {
        let keys = operations.iter().map(|one| one.key.clone()).collect();
        let before = std::mem::replace(&mut self.planned_around, keys);
        let is_last = operations.is_empty() && self.driver.is_none();
        if !before.is_subset(&self.planned_around) && (self.has_held_back || is_last) {
            self.plan_again("an operation of an earlier plan ended");
        }
        if let Some(driver) = &mut self.driver {
            driver.set_others(load_of(operations));
        }
    }

    /// Returns a number for an order outside of plans.
    pub(super) fn next_step_number(&mut self) -> u64 {
        self.step_number += 1;
        self.step_number
    }

    pub(crate) fn begin_refresh(&mut self, host: HostId, resource: &str) {
        self.refreshing.insert((host, resource.to_owned()));
    }

    pub(crate) fn end_refresh(&mut self, host: HostId, resource: &str) {
        self.refreshing.remove(&(host, resource.to_owned()));
    }

    /// Drops every reason for another plan.
    #[cfg(feature = "mutants")]
    pub(super) fn forget_to_plan(&mut self) {
        (self.recheck_at, self.cause) = (None, None);
    }
}

/// Queries.
impl Planner {
    pub(crate) fn driver(&self) -> Option<&Driver> {
        self.driver.as_ref()
    }

    pub(crate) fn earlier(&self) -> &[Driver] {
        &self.earlier
    }

    /// The number of the last transition.
    pub(crate) fn transition(&self) -> u64 {
        self.transition
    }

    pub(super) fn booting(&self) -> &BTreeMap<String, u64> {
        &self.booting
    }

    /// Why the next plan is needed, if it is.
    pub(crate) fn cause(&self) -> Option<&Cause> {
        self.cause.as_ref()
    }

    pub(crate) fn is_plan_wanted(&self) -> bool {
        self.cause.is_some()
    }

    /// Whether the next plan waits because the last was repeated or could not be carried out.
    pub(crate) fn is_paused(&self, now_ms: u64) -> bool {
        self.not_before > now_ms
    }

    /// Whether the last plan was made around operations that are still in flight.
    pub(super) fn overlaps(&self) -> bool {
        !self.planned_around.is_empty()
    }

    pub(crate) fn is_planned_around(&self, transition_key: &str) -> bool {
        self.planned_around.contains(transition_key)
    }

    pub(super) fn refreshing(&self) -> impl Iterator<Item = (HostId, &str)> {
        self.refreshing.iter().map(|(host, resource)| (*host, resource.as_str()))
    }

    pub(crate) fn timeout(&self, now_ms: u64) -> Option<u64> {
        let pauses = self.cause.as_ref().map(|_| self.due_ms()).into_iter().chain(self.overlap_at);
        let drivers = self.driver.iter().chain(&self.earlier).filter_map(Driver::poll_timeout);
        pauses.filter(|at| *at > now_ms).chain(drivers).chain(self.recheck_at).min()
    }
}

/// The events that plans react to.
impl Planner {
    /// Delays the next plan until at least that time.
    pub(crate) fn hold_back_until(&mut self, monotonic_ms: u64) {
        self.not_before = self.not_before.max(monotonic_ms);
    }

    /// Requests a plan for an attribute update, after a short wait for further updates.
    pub(crate) fn attributes_changed(&mut self, cause: impl Into<Cause>, now_ms: u64) {
        let gathers_until = if self.cause.is_none() { now_ms + GATHER_MS } else { self.gathers_until };
        self.request_replan(cause);
        self.gathers_until = gathers_until;
    }

    /// The current plan and the earlier ones.
    pub(crate) fn drivers(&mut self) -> impl Iterator<Item = &mut Driver> {
        self.driver.iter_mut().chain(&mut self.earlier)
    }

    /// The next plan does not wait for operations in flight, because a host was lost or is known to be off.
    pub(crate) fn hurry(&mut self) {
        self.overlap_at = Some(0);
    }

    /// Whether the next plan has waited long enough for operations in flight. The wait begins with the first call.
    pub(super) fn may_overlap(&mut self, now_ms: u64) -> bool {
        now_ms >= *self.overlap_at.get_or_insert(now_ms + OVERLAP_AFTER_MS)
    }

    /// Requests a plan without aborting the current one, which continues until the next is made.
    pub(crate) fn plan_again(&mut self, cause: impl Into<Cause>) {
        self.gathers_until = 0;
        self.repeats = 0;
        self.last_plan.clear();
        self.not_before = 0;
        self.add_cause(cause.into());
    }

    /// Returns the earliest time of the next plan, on the monotonic clock.
    fn due_ms(&self) -> u64 {
        self.not_before.max(self.gathers_until)
    }

    /// Aborts the current plan after an event that it did not foresee. `step_schedule` makes the next one when it is due.
    pub(crate) fn request_replan(&mut self, cause: impl Into<Cause>) {
        let cause = cause.into();
        if let Some(driver) = &mut self.driver {
            driver.abort(&cause.text);
        }
        self.plan_again(cause);
    }

    /// Passes the result of an operation to the drivers. Returns how it matches their plans.
    pub(crate) fn operation_ended(&mut self, result: &OperationResult) -> CompletionMatch {
        let ended = |driver: &mut Driver| {
            driver.operation_ended(&result.order.transition_key, result.rc, result.op_status)
        };
        // The current plan does not expect the failure of an earlier plan's operation.
        if self.earlier.iter_mut().any(|driver| ended(driver) == CompletionMatch::AsPlanned) {
            return CompletionMatch::AsPlanned;
        }
        self.driver.as_mut().map_or(CompletionMatch::Unknown, ended)
    }

    /// Requests a plan after a failed action. Unlike an external event, this keeps the pause for repeated plans, since the next
    /// may be the same.
    pub(crate) fn step_failed(&mut self, cause: Cause) {
        self.add_cause(cause);
    }

    /// Requests a plan, and changes no pause.
    pub(super) fn add_cause(&mut self, cause: Cause) {
        match &mut self.cause {
            Some(first) => first.join(cause),
            None => self.cause = Some(cause),
        }
    }

    /// Passes the outcome of an action that is no operation to the drivers. Returns whether one of them planned it that way.
    pub(crate) fn step_ended(&mut self, transition_key: &str, outcome: ActionOutcome) -> bool {
        self.drivers()
            .any(|driver| driver.completed(transition_key, outcome.clone()) == CompletionMatch::AsPlanned)
    }

    /// The configuration problems that the last plan found.
    pub(crate) fn warnings(&self) -> &[String] {
        &self.warnings
    }
}
