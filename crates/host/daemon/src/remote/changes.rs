//! The operations under way that change a resource on this node.
//!
//! A host runs one operation of a resource at a time. So if another arrives, the host of the first has given it up, usually because
//! it died. The new one would wait behind it until its timeout, and this healthy node would be fenced. So the first is aborted, as
//! after a timeout. What it leaves half done may look stopped, so the resource counts as failed until it is stopped or started.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hafen_operation_name::OperationName;
use hafen_protocol::message::Execute;

/// An abort is repeated after this time, since it has no effect on an operation that has not begun.
const ABORT_INTERVAL: Duration = Duration::from_secs(1);

struct Change {
    resource: String,
    /// Set once another operation waits behind this one.
    abort_at: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Changes {
    /// By transition key.
    running: BTreeMap<String, Change>,
    half_done: BTreeSet<String>,
}

impl Changes {
    /// Records an operation that goes to the executor. It waits for those ahead of it for half of its timeout, and a stop not at all.
    pub(super) fn begin(&mut self, order: &Execute, now: Instant) {
        let wait_ms = if order.task == OperationName::Stop { 0 } else { order.timeout_ms / 2 };
        let due = now + Duration::from_millis(wait_ms);
        for (key, change) in &mut self.running {
            if change.resource == order.resource && *key != order.transition_key {
                change.abort_at = Some(change.abort_at.map_or(due, |known| known.min(due)));
            }
        }
        self.record(order);
    }

    /// Takes over the operations that a newly connected executor has accepted.
    pub(super) fn resume(&mut self, accepted: &[Execute]) {
        self.running.clear();
        accepted.iter().for_each(|order| self.record(order));
    }

    fn record(&mut self, order: &Execute) {
        if order.task != OperationName::Monitor {
            let change = Change { resource: order.resource.clone(), abort_at: None };
            self.running.entry(order.transition_key.clone()).or_insert(change);
        }
    }

    pub(super) fn refused(&mut self, transition_key: &str) {
        self.running.remove(transition_key);
    }

    pub(super) fn ended(&mut self, order: &Execute, has_succeeded: bool) {
        let Some(change) = self.running.remove(&order.transition_key) else { return };
        if has_succeeded && matches!(order.task, OperationName::Start | OperationName::Stop) {
            self.half_done.remove(&change.resource);
        } else if !has_succeeded && change.abort_at.is_some() {
            self.half_done.insert(change.resource);
        }
    }

    pub(super) fn is_half_done(&self, resource: &str) -> bool {
        self.half_done.contains(resource)
    }

    pub(super) fn next_abort(&self) -> Option<Instant> {
        self.running.values().filter_map(|change| change.abort_at).min()
    }

    /// Returns the transition keys of the operations to abort now.
    pub(super) fn take_due_aborts(&mut self, now: Instant) -> Vec<String> {
        let mut keys = Vec::new();
        for (key, change) in &mut self.running {
            if change.abort_at.is_some_and(|due| due <= now) {
                change.abort_at = Some(now + ABORT_INTERVAL);
                keys.push(key.clone());
            }
        }
        keys
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(resource: &str, task: &str, key: &str) -> Execute {
        let order = serde_json::json!({
            "host": 1, "resource": resource, "class": "ocf", "provider": "test", "type": "service", "task": task, "interval_ms": 0,
            "timeout_ms": 20_000, "operation_key": "", "transition_key": key, "parameters": {}, "meta": {}, "ordered_at": 0,
        });
        serde_json::from_value(order).expect("an order")
    }

    #[test]
    fn only_another_operation_of_the_same_resource_aborts_a_change() {
        let (mut changes, now) = (Changes::default(), Instant::now());
        changes.resume(&[order("web", "start", "1"), order("db", "monitor", "2")]);
        changes.begin(&order("web", "start", "1"), now);
        changes.begin(&order("db", "stop", "3"), now);
        assert_eq!(changes.next_abort(), None);
        changes.begin(&order("web", "monitor", "4"), now);
        assert_eq!(changes.next_abort(), Some(now + Duration::from_secs(10)));
        assert!(changes.take_due_aborts(now).is_empty());
        changes.begin(&order("web", "stop", "5"), now);
        assert_eq!(changes.take_due_aborts(now), ["1"]);
        assert_eq!(changes.take_due_aborts(now + ABORT_INTERVAL), ["1"]);
    }

    #[test]
    fn a_change_that_was_given_up_and_did_not_succeed_is_half_done_until_a_stop() {
        for (is_given_up, has_succeeded, expected) in
            [(true, false, true), (true, true, false), (false, false, false)]
        {
            let (mut changes, now) = (Changes::default(), Instant::now());
            let [start, probe, stop] = ["start", "monitor", "stop"].map(|task| order("web", task, task));
            changes.begin(&start, now);
            if is_given_up {
                changes.begin(&probe, now);
            }
            changes.ended(&start, has_succeeded);
            changes.ended(&probe, true);
            assert_eq!((changes.is_half_done("web"), changes.next_abort()), (expected, None));
            changes.begin(&stop, now);
            changes.ended(&stop, true);
            assert!(!changes.is_half_done("web"));
        }
    }
}
