//! Fencing that does not wait: the next plan comes when what is under way has ended, and a virtual machine may take minutes to stop.

use hafen_scheduler::{ActionKind, FenceAction, schedule};

use super::Node;
use super::planner::NEVER;
use crate::replica::HostState;

impl Node {
    /// Fences lost hosts while operations of an earlier plan are still under way on others. The next plan finds them off.
    pub(super) fn step_early_fencing(&mut self) {
        let waits = self.planner.driver.as_ref().is_some_and(|driver| driver.aborted().is_some())
            || self.planner.driver.is_none() && self.replica.awaited_operations(self.quorate()) > 0;
        let is_due = self.planner.fences_early_at().is_some_and(|at| self.now.monotonic_ms >= at);
        if !waits || !is_due || !self.quorate() {
            return;
        }
        if self.membership.unheard_orders > 0 || self.quorum_pause_ends().is_some() {
            return;
        }
        let lost = |state: &HostState| matches!(state, HostState::Unclean { .. });
        if !self.replica.hosts.values().any(|record| lost(&record.state)) {
            return;
        }
        let plans_at = self.planner.not_before;
        let plan = schedule(&self.planning_cib(), self.now.epoch_seconds());
        for action in &plan.actions {
            let ActionKind::Fence { target, action } = &action.kind else { continue };
            let Some(target) = self.replica.host_by_name(&target.uname) else { continue };
            let is_lost = self.replica.hosts.get(&target).is_some_and(|record| lost(&record.state));
            // What else the plan would fence may look better when the operations have ended.
            if !is_lost || *action == FenceAction::On || self.is_being_fenced(target) {
                continue;
            }
            // What keeps it from being fenced is on record, and the next plan meets it again.
            let _ = self.fence_by_plan(target, *action, None);
        }
        // An attempt that has to wait keeps no plan waiting.
        let tries_at = std::mem::replace(&mut self.planner.not_before, plans_at);
        self.planner.early_at = if tries_at > plans_at { tries_at } else { NEVER };
    }
}
