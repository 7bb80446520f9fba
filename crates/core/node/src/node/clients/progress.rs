//! Reports the progress of the current transition, and the failed operations, for the status.

use hafen_api::{FailedOperation, TransitionReport, UNDER_WAY_MAXIMUM};
use hafen_operation_name::OperationName;
use hafen_scheduler::{Action, ActionKind, TransitionKey};

use crate::driver::{Driver, WaitingFor};
use crate::history;
use crate::node::Node;
use crate::node::planning::in_flight::Operation;

impl Node {
    /// Returns the progress of the current transition. The coordinator reports from its plan, other members from the pending
    /// orders.
    pub(super) fn transition_report(&self) -> Option<TransitionReport> {
        match self.planner.driver() {
            Some(driver) if self.is_coordinator() => {
                let mut report = of_driver(driver);
                report.under_way.extend(
                    self.earlier_operations()
                        .iter()
                        .filter(|one| one.task != OperationName::Fence)
                        .map(Operation::describe),
                );
                report.under_way.truncate(UNDER_WAY_MAXIMUM);
                Some(report)
            }
            _ if self.is_coordinator() && self.earlier_operations().is_empty() => None,
            _ => self.orders_under_way(),
        }
    }

    fn orders_under_way(&self) -> Option<TransitionReport> {
        let mut number = None;
        let mut under_way = Vec::new();
        for start in self.replica.fencings.values() {
            under_way.push(fencing(&start.target_uname, &start.action));
        }
        for record in self.replica.hosts.values() {
            let pending =
                record.status.resources.iter().flat_map(|(id, history)| {
                    history.pending.values().map(move |order| (id.as_str(), order))
                });
            for (resource, order) in pending {
                let key = TransitionKey::parse(&order.transition_key);
                number = number.max(key.map(|key| key.transition));
                under_way.push(operation(&order.task, order.interval_ms, resource, &record.uname));
            }
        }
        if under_way.is_empty() {
            return None;
        }
        under_way.truncate(UNDER_WAY_MAXIMUM);
        Some(TransitionReport { number: number.unwrap_or(0), under_way, ..TransitionReport::default() })
    }

    /// Returns the recorded failures of all hosts and remote nodes, followed by the failed migrations.
    pub(crate) fn failed_operations(&self) -> Vec<FailedOperation> {
        let records = self.replica.node_entries().flat_map(|entry| {
            entry.status.resources.iter().map(move |(id, history)| (entry.name, id, history))
        });
        let failed = records.filter_map(|(host, id, history)| {
            let failure = history::reported_failure(history)?;
            Some(FailedOperation {
                resource: id.clone(),
                host: host.to_owned(),
                task: failure.task.clone(),
                interval_ms: failure.interval_ms,
                rc: failure.rc,
                op_status: failure.op_status,
                reason: failure.exit_reason.clone(),
                output: failure.output.clone(),
                at: failure.last_rc_change,
                took_ms: failure.exec_time_ms,
            })
        });
        failed.chain(self.failed_migrations()).collect()
    }
}

fn of_driver(driver: &Driver) -> TransitionReport {
    let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
    let summary = driver.summary();
    let waiting = driver.explain_waiting().into_iter();
    let begun = waiting.filter(|step| matches!(step.reason, WaitingFor::Answer { .. }));
    let under_way = begun.filter_map(|step| driver.plan().action(step.action)).map(words);
    TransitionReport {
        number: driver.transition(),
        steps: Some(count(driver.plan().actions.len())),
        done: count(summary.done),
        failed: count(summary.failed),
        under_way: under_way.take(UNDER_WAY_MAXIMUM).collect(),
        aborted: summary.aborted,
    }
}

/// Describes an action for the user.
pub(super) fn words(action: &Action) -> String {
    let host = action.node.as_ref().map_or("", |node| node.uname.as_str());
    match &action.kind {
        ActionKind::Resource { resource, task, interval_ms, .. } => {
            operation(task, *interval_ms, &resource.id, host)
        }
        ActionKind::Fence { target, action } => fencing(&target.uname, action.as_str()),
        ActionKind::Pseudo { .. } | ActionKind::Cluster { .. } => action.operation_key().into_owned(),
    }
}

fn fencing(target: &str, action: &str) -> String {
    format!("fencing of {target} ({action})")
}

pub(crate) fn operation(task: &OperationName, interval_ms: u64, resource: &str, host: &str) -> String {
    let task = if *task == OperationName::Monitor && interval_ms == 0 { "probe" } else { task.as_str() };
    format!("{task} of {resource} on {host}")
}
