//! Decides when the coordinator plans, and makes the plan.
//!
//! A plan from an incomplete state would repeat operations, or fence hosts that are about to join. So the coordinator plans only
//! when quorum is known, the startup wait is over, and its own orders have been delivered. It then adjusts the scheduler's plan,
//! and hands it to a driver.

use hafen_cib::Cib;
use hafen_protocol::handover;
use hafen_protocol::message::{Change, Lineage, Message};
use hafen_scheduler::Plan;
use hafen_task::Task;

use super::Node;
use super::in_flight::{Operation, load_of};
use super::overdue::ANSWER_MARGIN_MS;
use crate::api::Output;
use crate::driver::{Command, Driver, DriverSettings};
use crate::events::{self, Transition};
use crate::properties;
use crate::status_xml::Absences;
use crate::testing::Mistake;

/// Base of the pause after a plan that repeats the previous one, in milliseconds. It doubles with each repetition.
pub(super) const REPEAT_PAUSE_MS: u64 = 1_000;
/// Limit of that pause, in milliseconds.
pub(super) const REPEAT_PAUSE_MAXIMUM_MS: u64 = 30_000;

impl Node {
    /// Does all coordinator work that is due.
    pub(super) fn step_plan(&mut self) {
        if !self.is_coordinator() || self.quorum.quorate().is_none() {
            return;
        }
        if self.step_unknown_hosts() {
            return;
        }
        self.step_term();
        self.step_hosts();
        self.step_lost_daemons();
        self.step_overdue_fencings();
        self.planner.may_plan = self.ready_to_plan();
        if self.planner.may_plan || self.planner.ready_since.is_some() {
            self.step_operator_fencings();
        }
        if !self.planner.may_plan {
            return;
        }
        self.step_earlier_drivers();
        self.step_earlier_operations();
        self.step_driver();
        self.step_handovers();
        self.step_overdue_orders();
        self.step_schedule();
        self.step_driver();
    }

    /// Proposes a term, and opens it when enough disks have promised it.
    fn step_term(&mut self) {
        if !self.quorate() {
            return;
        }
        let wanted = self.planner.term_to_raise || self.membership.term.is_none() && !self.planner.term_said;
        match self.membership.term {
            _ if wanted => {
                let promised = self.membership.hellos.values().map(|hello| hello.promised_term).max();
                let term = promised.unwrap_or(0).max(self.store.promised_term()) + 1;
                self.planner.term_said = self.multicast(&Message::Term { term });
                self.planner.term_to_raise &= !self.planner.term_said;
            }
            Some((term, position))
                if !self.membership.term_open
                    && !self.planner.opening_said
                    && self.is_committed(position, false) =>
            {
                let change = Change {
                    answers: Vec::new(),
                    lineage: Lineage { term, host: self.me().host.0 },
                    base_digest: self.replica.digest().to_string(),
                    patchset: None,
                    result_digest: self.replica.digest().to_string(),
                    hosts: None,
                    without_quorum: false,
                    origin: "the coordinator opens its term".to_string(),
                    wall_ms: self.now.wall_ms,
                };
                self.planner.opening_said = self.multicast(&Message::Change(Box::new(change)));
            }
            _ => {}
        }
    }

    /// Returns the reason why a command is forbidden without quorum, or `None` if it is allowed.
    ///
    /// No VM is handed over. Nothing starts on a host that has not seen quorum since its daemon started, because the quorate
    /// partition may have it recorded as proven off, and would start the same resources elsewhere.
    pub(super) fn forbidden_without_quorum(&self, command: &Command) -> Option<String> {
        let Command::Execute(order) = command else { return None };
        if self.quorate() {
            return None;
        }
        let hands_over = handover::is_kept_by(order.provider.as_deref(), &order.agent);
        if hands_over && order.task.belongs_to_migration() && !self.may_hand_over() {
            return Some(format!("{} is not handed over without quorum", order.resource));
        }
        if self.is_alone() && order.task == Task::Start && order.class == "stonith" {
            return Some(format!("without the cluster's messaging {} would not be used", order.resource));
        }
        let target = match &order.task {
            Task::Start | Task::Promote => Some(order.host),
            _ => self.replica.target_of(order),
        }?;
        let properties = self.replica.properties();
        // The scheduler recovers a failed instance to its old role, whatever the policy.
        let keeps_roles = matches!(properties.no_quorum_policy.as_deref(), Some("freeze" | "ignore"));
        if order.task == Task::Promote && !keeps_roles {
            return Some(format!("{} is not promoted without quorum", order.resource));
        }
        // A host that ran nothing has kept feeding its watchdog, so it would be reset only after the other hosts' wait has ended.
        let runs_on_host = order.place.is_none() && order.class != "stonith" && !order.is_of_connection();
        if runs_on_host && properties.watchdog_device_timeout_ms > 0 {
            return Some(format!(
                "{} does not start without quorum, since the other hosts rely on watchdogs",
                order.resource
            ));
        }
        let hellos = &self.membership.hellos;
        let known = hellos.iter().any(|(member, hello)| member.host == target && hello.quorate_ring > 0);
        let name = self.replica.uname(target);
        (!known).then(|| format!("{name} has not seen quorum since its daemon started"))
    }

    /// Returns the operations in flight to plan around, or `None` if no plan is due.
    fn plan_is_due(&mut self) -> Option<Vec<Operation>> {
        let now_ms = self.now.monotonic_ms;
        if self.planner.recheck_at.take_if(|at| now_ms >= *at).is_some() && self.planner.cause.is_none() {
            self.planner.cause = Some("time has passed".into());
        }
        self.planner.cause.as_ref()?;
        if now_ms < self.planner.due_ms()
            || self.quorum_pause_ends().is_some()
            || self.awaited_host().is_some()
        {
            return None;
        }
        // The shutdown of all hosts follows priorities, which apply only within one plan.
        let may_overlap = self.planner.may_overlap(now_ms) && !(self.stops_all() && self.quorate());
        if self.planner.driver.is_some() && !may_overlap {
            return None;
        }
        // An order that has not been delivered is not in the state yet, and would be given again.
        let unheard = self.membership.unheard_orders > 0;
        if self.step_possible_doubles() || unheard {
            return None;
        }
        self.retire_driver();
        let operations = self.earlier_operations();
        (may_overlap || operations.is_empty() && self.planner.earlier.is_empty()).then_some(operations)
    }

    /// Runs the scheduler, and applies the node's additions to its rules. Also returns the scheduler's input.
    fn make_plan(&mut self, operations: &[Operation]) -> (Cib, Absences, Plan) {
        let (mut cib, absences) = if operations.is_empty() {
            self.planning_input(&self.replica)
        } else {
            self.planning_input_in_flight()
        };
        self.free_stops(&mut cib);
        self.stop_if_suicide_fails(&mut cib);
        let mut plan = self.plan_around_failed_migrations(&mut cib, self.now.epoch_seconds());
        self.ask_remotes_first(&mut plan);
        self.skip_waits_for_room(&mut plan);
        self.probe_before_leaving(&mut plan);
        self.planner.has_held_back = self.hold_back(&mut plan, operations);
        self.look_first(&mut plan);
        #[cfg(feature = "mistakes")]
        self.sabotage_plan(&mut plan);
        if self.makes(Mistake::WaitForAll) && !operations.is_empty() {
            plan.actions.retain(|action| *action.task() == Task::Fence && action.inputs.is_empty());
            self.planner.has_held_back = true;
        }
        (cib, absences, plan)
    }

    /// Makes a plan and starts its driver, if one is due.
    fn step_schedule(&mut self) {
        let Some(operations) = self.plan_is_due() else { return };
        let Some(cause) = self.planner.cause.take() else { return };
        let (now, (cib, absences, plan)) = (self.now.epoch_seconds(), self.make_plan(&operations));
        self.mark_blocked_stops();
        if self.clear_failures_that_stop(&plan) {
            return;
        }
        self.planner.overlap_at = None;
        self.planner.planned_around = operations.iter().map(|one| one.key.clone()).collect();
        self.planner.warnings = plan.warnings.clone();
        self.planner.unfenceable.clear();
        let interval_ms = properties::recheck_interval_ms(self.replica.cib());
        let due_ms = plan.recheck_after.map_or(interval_ms, |seconds| seconds.max(1) * 1000);
        let recheck_ms = due_ms.min(interval_ms);
        self.planner.recheck_at = Some(self.now.monotonic_ms + recheck_ms);
        if plan.is_empty() {
            if !operations.is_empty() {
                return;
            }
            let position = self.membership.position;
            self.multicast(&Message::Settled { position });
            if self.planner.settled_said.replace(position).is_none() {
                self.log_because(events::settled(&cause.text), cause.events);
            }
            return;
        }
        self.planner.settled_said = None;
        let steps: Vec<String> = plan
            .actions
            .iter()
            .map(|action| {
                let node = action.node.as_ref().map_or("", |node| node.uname.as_str());
                format!("{} {node}", action.operation_key())
            })
            .collect();
        if steps == self.planner.last_plan {
            self.planner.repeats += 1;
            let pause = REPEAT_PAUSE_MS << self.planner.repeats.min(5);
            self.planner.not_before = self.now.monotonic_ms + pause.min(REPEAT_PAUSE_MAXIMUM_MS);
        } else {
            self.planner.repeats = 0;
        }
        self.planner.last_plan = steps;
        self.planner.transition += 1;
        let number = self.planner.transition;
        let event = self.transition(number).planned(plan.actions.len(), &cause.text);
        self.log_plan(event, cause.events);
        self.outputs.push_back(Output::SaveInput { number, cib: Box::new(cib), absences, now });
        let properties = DriverSettings {
            transition: number,
            uuid: self.settings.transition_uuid.clone(),
            pacing: self.pacing(&plan, &operations),
            ..properties::driver_settings(self.replica.cib())
        };
        self.planner.started_at_ms = self.now.monotonic_ms;
        match Driver::start(plan, properties) {
            Ok(driver) => self.planner.driver.insert(driver).set_others(load_of(&operations)),
            Err(error) => {
                let event = self.transition(number).refused(&error);
                self.log_plan_ended(event, Vec::new());
                self.planner.not_before = self.now.monotonic_ms + REPEAT_PAUSE_MAXIMUM_MS;
                self.planner.cause = Some("the last plan could not be driven".into());
            }
        }
    }

    /// Identifies a transition of this host for the event log.
    pub(super) fn transition(&self, number: u64) -> Transition<'_> {
        Transition { number, planned_by: &self.settings.transition_uuid }
    }

    /// Returns the coordinator's next deadline, on the monotonic clock.
    pub(super) fn plan_timeout(&self) -> Option<u64> {
        if !self.is_coordinator() || self.quorum.quorate().is_none() || self.host_to_announce().is_some() {
            return None;
        }
        let planner = &self.planner;
        let lost = self.overdue_timeout();
        let start = planner
            .ready_since
            .filter(|_| !planner.started_said && !self.replica.seasoned && !self.awaits_unheard())
            .map(|since| since.saturating_add(self.startup_wait_ms()));
        if !planner.may_plan {
            // Ignore the other deadlines, which may be left from planning without quorum. They cannot be handled yet, and would
            // cause a busy loop.
            return lost.into_iter().chain(start).min();
        }
        let held_back =
            planner.cause.as_ref().map(|_| planner.due_ms()).filter(|&at| at > self.now.monotonic_ms);
        let overdue =
            (!planner.awaiting_since.is_empty()).then(|| self.now.monotonic_ms + ANSWER_MARGIN_MS / 4);
        let driver = planner.driver.iter().chain(&planner.earlier).filter_map(Driver::poll_timeout).min();
        let overlap = planner.overlap_at.filter(|at| *at > self.now.monotonic_ms);
        let pause = self.quorum_pause_ends();
        let step = planner.handover_pauses.values().copied().filter(|at| *at > self.now.monotonic_ms).min();
        [lost, start, held_back, pause, step, overdue, driver, overlap, planner.recheck_at]
            .into_iter()
            .flatten()
            .min()
    }
}
