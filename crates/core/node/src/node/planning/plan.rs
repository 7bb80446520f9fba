//! Decides when the coordinator plans, and makes the plan.
//!
//! A plan from an incomplete state would repeat operations, or fence hosts that are about to join. So the coordinator plans only
//! when quorum is known, the startup wait is over, and its own orders have been delivered. It then adjusts the scheduler's plan,
//! and hands it to a driver.

use hafen_cib::Cib;
use hafen_operation_name::OperationName;
use hafen_protocol::handover;
use hafen_protocol::message::Message;
use hafen_scheduler::Plan;

use super::in_flight::Operation;
use super::live_drains;
use crate::api::Output;
use crate::driver::{Command, Driver, DriverSettings};
use crate::events::{self, Transition};
use crate::node::{LiveDrain, Node};
use crate::properties;
use crate::status_xml::Absences;

impl Node {
    /// Does all coordinator work that is due.
    pub(crate) fn step_plan(&mut self) {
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
        let may_plan = self.step_startup();
        if may_plan || self.duties.startup.has_begun() {
            self.step_operator_fencings();
        }
        if !may_plan {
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
        if self.link.is_alone() && order.task == OperationName::Start && order.class == "stonith" {
            return Some(format!("without the cluster's messaging {} would not be used", order.resource));
        }
        let target = match &order.task {
            OperationName::Start | OperationName::Promote => Some(order.host),
            _ => self.replica.target_of(order),
        }?;
        let properties = self.replica.properties();
        // The scheduler recovers a failed instance to its old role, whatever the policy.
        let keeps_roles = matches!(properties.no_quorum_policy.as_deref(), Some("freeze" | "ignore"));
        if order.task == OperationName::Promote && !keeps_roles {
            return Some(format!("{} is not promoted without quorum", order.resource));
        }
        // A host that ran nothing has kept feeding its watchdog, so it would be reset only after the other hosts' wait has ended.
        let runs_on_host =
            order.remote_node.is_none() && order.class != "stonith" && !order.is_of_connection();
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
        if !self.planner.is_due(now_ms) || self.quorum_pause_ends().is_some() || self.awaited_host().is_some()
        {
            return None;
        }
        if self.first_results_due().is_some() {
            return None;
        }
        // The shutdown of all hosts follows priorities, which apply only within one plan.
        let may_overlap = self.planner.may_overlap(now_ms) && !(self.is_cluster_shutdown() && self.quorate());
        if self.planner.driver().is_some() && !may_overlap {
            return None;
        }
        // An order that has not been delivered is not in the state yet, and would be given again.
        let has_undelivered = self.membership.undelivered_commands > 0;
        if self.step_possible_doubles() || has_undelivered {
            return None;
        }
        self.retire_driver();
        let operations = self.earlier_operations();
        (may_overlap || operations.is_empty() && self.planner.earlier().is_empty()).then_some(operations)
    }

    /// Runs the scheduler without the standby of the `paused` drains, and removes the actions that have to wait. Returns the input,
    /// the plan, and whether there were any.
    fn plan_around(&mut self, operations: &[Operation], paused: &[LiveDrain]) -> (Cib, Absences, Plan, bool) {
        let (cib, absences, mut plan) = self.plan_without_harm(|node| {
            let (mut cib, absences) = if operations.is_empty() {
                node.planning_input(&node.replica)
            } else {
                node.planning_input_in_flight()
            };
            live_drains::leave_out(&mut cib, paused);
            node.hide_history_of_lost_hosts(&mut cib);
            node.stop_if_suicide_fails(&mut cib);
            let plan = node.run_scheduler(&mut cib, node.now.epoch_seconds());
            let plan = node.postpone_moves(&mut cib, plan);
            (cib, absences, plan)
        });
        self.ask_remotes_first(&mut plan);
        self.skip_waits_for_room(&mut plan);
        self.probe_before_leaving(&mut plan);
        let has_held_back = self.hold_back(&mut plan, operations);
        (cib, absences, plan, has_held_back)
    }

    /// Runs the scheduler, and applies the node's additions to its rules. Also returns the scheduler's input.
    fn make_plan(&mut self, operations: &[Operation]) -> (Cib, Absences, Plan) {
        let mut made = self.plan_around(operations, &[]);
        let harm = self.harm_in_drains(&made.2);
        if !harm.is_empty() {
            let drains = self.live_drains().to_vec();
            let paused = self.plan_around(operations, &drains);
            let anyway = self.harm_in_drains(&paused.2);
            if harm.iter().any(|(id, how)| anyway.get(id) < Some(how)) {
                made = paused;
            }
        }
        let (cib, absences, mut plan, has_held_back) = made;
        self.planner.note_held_back(has_held_back);
        self.keep_only_probes(&mut plan);
        #[cfg(feature = "mutants")]
        self.sabotage_plan(&mut plan);
        #[cfg(feature = "mutants")]
        if makes!(self, WaitForAll) && !operations.is_empty() {
            plan.actions
                .retain(|action| matches!(action.task(), OperationName::Fence) && action.inputs.is_empty());
            self.planner.note_held_back(true);
        }
        (cib, absences, plan)
    }

    /// Makes a plan and starts its driver, if one is due.
    fn step_schedule(&mut self) {
        let Some(operations) = self.plan_is_due() else { return };
        if self.finish_dangling_migrations(&operations) {
            return;
        }
        let Some(cause) = self.planner.take_cause() else { return };
        debug_assert_eq!(
            self.membership.undelivered_commands, 0,
            "a plan would repeat an order that is not in the state"
        );
        debug_assert!(self.awaited_host().is_none(), "nothing is planned while a host may run anything");
        let (now, (cib, absences, plan)) = (self.now.epoch_seconds(), self.make_plan(&operations));
        self.mark_blocked_stops();
        if self.clear_failures_that_stop(&plan) {
            return;
        }
        let interval_ms = properties::recheck_interval_ms(self.replica.cib());
        self.planner.plan_made(&plan, &operations, interval_ms, self.now.monotonic_ms);
        self.fencer.plan_made();
        if plan.is_empty() {
            if !operations.is_empty() {
                return;
            }
            let position = self.membership.position;
            self.multicast(&Message::Settled { position });
            if self.planner.settle() {
                self.log_because(events::settled(&cause.text), cause.events);
            }
            return;
        }
        let number = self.planner.begin_transition(&plan, self.now.monotonic_ms);
        let event = self.transition(number).planned(plan.actions.len(), &cause.text);
        self.log_plan(event, cause.events);
        self.outputs.push_back(Output::SaveInput { number, cib: Box::new(cib), absences, now });
        let properties = DriverSettings {
            transition: number,
            uuid: self.settings.transition_uuid.clone(),
            pacing: self.pacing(&plan, &operations),
            ..properties::driver_settings(self.replica.cib())
        };

        match Driver::start(plan, properties) {
            Ok(driver) => self.planner.start(driver, &operations),
            Err(error) => {
                let event = self.transition(number).refused(&error);
                self.log_plan_ended(event, Vec::new());
                self.planner.plan_refused(self.now.monotonic_ms);
            }
        }
    }

    /// Identifies a transition of this host for the event log.
    pub(crate) fn transition(&self, number: u64) -> Transition<'_> {
        Transition { number, planned_by: &self.settings.transition_uuid }
    }

    /// Returns the coordinator's next deadline, on the monotonic clock.
    pub(crate) fn plan_timeout(&self) -> Option<u64> {
        if !self.is_coordinator() || self.quorum.quorate().is_none() || self.host_to_announce().is_some() {
            return None;
        }
        let (now_ms, lost, start) = (self.now.monotonic_ms, self.overdue_timeout(), self.startup_timeout());
        if !self.duties.startup.may_plan() {
            // Ignore the other deadlines, which may be left from planning without quorum. They cannot be handled yet, and would
            // cause a busy loop.
            return lost.into_iter().chain(start).min();
        }
        let (orders, handovers) =
            (self.duties.deadlines.orders_timeout(now_ms), self.duties.handovers.timeout(now_ms));
        [lost, start, self.planner.timeout(now_ms), self.quorum_pause_ends(), handovers, orders]
            .into_iter()
            .chain([self.first_results_due()])
            .flatten()
            .min()
    }
}
