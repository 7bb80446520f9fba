//! Planning during a refresh (`crm_resource --refresh`), which erases a resource's history so that it is probed again.
//!
//! Until the probe ends, the scheduler takes the resource for stopped, and would restart everything that depends on it. So the
//! first plan after a refresh only probes.

use std::collections::BTreeSet;

use hafen_operation_name::OperationName;
use hafen_scheduler::{Action, ActionKind, Plan};

use crate::driver::probe_of;
use crate::history;
use crate::node::Node;
use crate::replica::RemoteState;

impl Node {
    /// Reduces a plan to its probes if one of them belongs to a refresh. The plan stays complete if it fences a host, or if there
    /// is no quorum.
    pub(super) fn keep_only_probes(&mut self, plan: &mut Plan) {
        let seeks = plan
            .actions
            .iter()
            .filter_map(probe_of)
            .any(|(host, resource)| self.planner.refreshing().any(|one| one == (host, resource)));
        let fences = plan.actions.iter().any(|action| matches!(action.kind, ActionKind::Fence { .. }));
        if !seeks || fences || !self.quorate() {
            return;
        }
        let is_down = |id: &str| {
            let mut histories = self.replica.node_entries().filter_map(|site| site.status.resources.get(id));
            !self.planner.refreshing().any(|(_, name)| name == id) && !histories.any(history::is_healthy)
        };
        let recovers = |action: &Action| match &action.kind {
            ActionKind::Resource { resource, task, .. } => {
                *task == OperationName::Start && is_down(&resource.id)
            }
            _ => false,
        };
        if plan.actions.iter().any(recovers) {
            // The next plan is then made around the probes, if they are slow.
            self.planner.add_cause("a resource is down during a refresh".into());
        }
        let can_be_asked = |action: &Action| {
            let remote = action.node.as_ref().filter(|_| action.router.is_some());
            remote.is_none_or(|node| {
                matches!(self.replica.remote_state(&node.uname), RemoteState::Connected(..))
            })
        };
        plan.actions.retain(|action| probe_of(action).is_some() && can_be_asked(action));
        let kept: BTreeSet<u32> = plan.actions.iter().map(|action| action.id).collect();
        for action in &mut plan.actions {
            action.inputs.retain(|input| kept.contains(input));
        }
    }
}
