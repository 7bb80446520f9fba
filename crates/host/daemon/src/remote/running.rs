//! The operations under way on this node.
//!
//! A host runs one operation of a resource at a time. So if another arrives, the host of the first has given it up, usually because
//! it died. The new one would wait behind it until its timeout, and this healthy node would be fenced. So the first is aborted, as
//! after a timeout. A half-done change of state may look stopped, so its resource counts as failed until it is stopped or started.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hafen_operation_name::OperationName;
use hafen_protocol::message::Execute;

/// An abort is repeated after this time, since it has no effect on an operation that has not begun.
const ABORT_INTERVAL: Duration = Duration::from_secs(1);

struct Operation {
    resource: String,
    /// Set once another operation waits behind this one.
    abort_at: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Running {
    by_key: BTreeMap<String, Operation>,
    half_done: BTreeSet<String>,
}

impl Running {
    /// Records an operation that goes to the executor. It waits for those ahead of it for half of its timeout, and a stop not at all.
    pub(super) fn begin(&mut self, order: &Execute, now: Instant) {
        let wait_ms = if order.task == OperationName::Stop { 0 } else { order.timeout_ms / 2 };
        let due = now + Duration::from_millis(wait_ms);
        for (key, one) in &mut self.by_key {
            if one.resource == order.resource && *key != order.transition_key {
                one.abort_at = Some(one.abort_at.map_or(due, |known| known.min(due)));
            }
        }
        self.record(order);
    }

    /// Takes over the operations that a newly connected executor has accepted.
    pub(super) fn resume(&mut self, accepted: &[Execute]) {
        self.by_key.clear();
        accepted.iter().for_each(|order| self.record(order));
    }

    fn record(&mut self, order: &Execute) {
        let one = Operation { resource: order.resource.clone(), abort_at: None };
        self.by_key.entry(order.transition_key.clone()).or_insert(one);
    }

    pub(super) fn refused(&mut self, transition_key: &str) {
        self.by_key.remove(transition_key);
    }

    pub(super) fn ended(&mut self, order: &Execute, has_succeeded: bool) {
        let Some(one) = self.by_key.remove(&order.transition_key) else { return };
        let changes_state = !matches!(order.task, OperationName::Monitor | OperationName::Notify);
        if has_succeeded && matches!(order.task, OperationName::Start | OperationName::Stop) {
            self.half_done.remove(&one.resource);
        } else if !has_succeeded && changes_state && one.abort_at.is_some() {
            self.half_done.insert(one.resource);
        }
    }

    pub(super) fn is_half_done(&self, resource: &str) -> bool {
        self.half_done.contains(resource)
    }

    pub(super) fn next_abort(&self) -> Option<Instant> {
        self.by_key.values().filter_map(|one| one.abort_at).min()
    }

    /// Returns the transition keys of the operations to abort now.
    pub(super) fn take_due_aborts(&mut self, now: Instant) -> Vec<String> {
        let mut keys = Vec::new();
        for (key, one) in &mut self.by_key {
            if one.abort_at.is_some_and(|due| due <= now) {
                one.abort_at = Some(now + ABORT_INTERVAL);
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
    fn only_another_operation_of_the_same_resource_aborts_one() {
        let (mut running, now) = (Running::default(), Instant::now());
        running.resume(&[order("web", "start", "1"), order("mail", "monitor", "2")]);
        running.begin(&order("web", "start", "1"), now);
        running.begin(&order("db", "stop", "3"), now);
        assert_eq!(running.next_abort(), None);
        running.begin(&order("web", "monitor", "4"), now);
        assert_eq!(running.next_abort(), Some(now + Duration::from_secs(10)));
        assert!(running.take_due_aborts(now).is_empty());
        running.begin(&order("web", "stop", "5"), now);
        assert_eq!(running.take_due_aborts(now), ["1", "4"]);
        assert_eq!(running.take_due_aborts(now + ABORT_INTERVAL), ["1", "4"]);
    }

    #[test]
    fn a_change_that_was_given_up_and_did_not_succeed_is_half_done_until_a_stop() {
        for (task, is_given_up, has_succeeded, expected) in [
            ("start", true, false, true),
            ("promote", true, false, true),
            ("start", true, true, false),
            ("start", false, false, false),
            ("notify", true, false, false),
            ("monitor", true, false, false),
        ] {
            let (mut running, now) = (Running::default(), Instant::now());
            let [first, probe, stop] =
                [(task, "1"), ("monitor", "2"), ("stop", "3")].map(|(task, key)| order("web", task, key));
            running.begin(&first, now);
            if is_given_up {
                running.begin(&probe, now);
            }
            running.ended(&first, has_succeeded);
            running.ended(&probe, true);
            assert_eq!((running.is_half_done("web"), running.next_abort()), (expected, None));
            running.begin(&stop, now);
            running.ended(&stop, true);
            assert!(!running.is_half_done("web"));
        }
    }
}
