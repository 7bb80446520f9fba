//! Finishes the live migrations that lack only the stop on their source.
//!
//! An aborted plan leaves such a dangling migration if the stop had to wait for another migration, or if the view has ended.
//! Pacemaker's rules take that stop for a real one. They would restart the VM instead of migrating it again, and likewise all that
//! is ordered after it. The stop only cleans up, so the coordinator orders it first, and plans around it.

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::message::{Execute, Message, ResourceHistory};
use hafen_scheduler::Action;

use super::holding::subject;
use super::in_flight::Operation;
use crate::driver;
use crate::history::{self, STATUS_DONE};
use crate::node::Node;
use crate::replica::HostState;

/// Whether the last one-time operation has migrated the resource away.
fn has_left(history: &ResourceHistory) -> bool {
    let last = history.operations.values().filter(|one| one.interval_ms == 0).max_by_key(|one| one.call_id);
    last.is_some_and(|last| {
        last.task == OperationName::MigrateTo && (last.rc, last.op_status) == (0, STATUS_DONE)
    })
}

impl Node {
    /// Returns the source and the resource of each dangling migration that no operation in flight works on.
    fn dangling_migrations(&self, operations: &[Operation]) -> Vec<(HostId, String)> {
        let members = || self.replica.hosts.iter().filter(|(_, record)| *record.state() == HostState::Member);
        let has_arrived = |id: &str| {
            members().any(|(_, record)| record.status.resources.get(id).is_some_and(history::is_healthy))
        };
        let mut found = Vec::new();
        for (host, record) in members() {
            for (id, own) in &record.status.resources {
                let is_idle = || operations.iter().all(|one| one.subject != *id);
                if has_left(own) && is_idle() && has_arrived(id) && self.replica.runs_once(id) {
                    found.push((*host, id.clone()));
                }
            }
        }
        found
    }

    /// Orders the stops that end dangling migrations, if the next plan would stop a healthy resource. Returns whether there were
    /// any. The plan is then made after their delivery.
    pub(super) fn finish_dangling_migrations(&mut self, operations: &[Operation]) -> bool {
        let dangling = self.dangling_migrations(operations);
        if dangling.is_empty() || !self.quorate() {
            return false;
        }
        let (mut cib, _) = self.planning_input_in_flight();
        let plan = self.run_scheduler(&mut cib, self.now.epoch_seconds());
        let stops: Vec<&Action> =
            plan.actions.iter().filter(|one| *one.task() == OperationName::Stop).collect();
        if !stops.iter().any(|stop| self.is_healthy(stop)) {
            return false;
        }
        // The stop must follow a `migrate_from`, which is still missing if a probe has found the resource on the target.
        let arrivals = plan.actions.iter().filter(|one| *one.task() == OperationName::MigrateFrom);
        let arriving: Vec<&str> = arrivals.filter_map(subject).map(|(id, _)| id).collect();
        let is_cleanup = |order: &Execute| {
            dangling.iter().any(|(host, id)| *host == order.host && *id == order.resource)
                && !arriving.contains(&order.resource.as_str())
                && order.remote_node.is_none()
                && !order.is_of_connection()
        };
        let orders: Vec<Execute> = stops
            .into_iter()
            .filter_map(|stop| driver::order_of(stop, self.now))
            .filter(is_cleanup)
            .collect();
        let mut has_ordered = false;
        for mut order in orders {
            order.transition_key = self.key_outside_plan(0);
            // A refused order would be sent again at once.
            if self.check_before_sending(&order).is_none() {
                has_ordered |= self.multicast(&Message::Execute(Box::new(order)));
            }
        }
        has_ordered
    }
}
