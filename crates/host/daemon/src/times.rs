//! Tracks, from the event log, when each resource was started and how long its last start and migration took.

use std::collections::BTreeMap;

use hafen_api::{Event, EventKind, EventResult};

/// Limit of tracked resources.
const RESOURCES_MAXIMUM: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct Times(BTreeMap<String, ResourceTimes>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct ResourceTimes {
    /// Time of the last start, in milliseconds since the Unix epoch.
    pub(crate) started_ms: Option<u64>,
    /// Duration of the last start.
    pub(crate) start_took_ms: Option<u64>,
    /// Duration of the last live migration.
    pub(crate) move_took_ms: Option<u64>,
}

impl Times {
    /// Records the times of a successful start or migration. Ignores other events.
    pub(crate) fn add(&mut self, event: &Event) {
        let (Some(resource), Some(EventResult::Ok), EventKind::Result) =
            (&event.resource, event.result, &event.kind)
        else {
            return;
        };
        if self.0.len() >= RESOURCES_MAXIMUM && !self.0.contains_key(resource) {
            return;
        }
        let operation = event.operation.as_deref();
        if !matches!(operation, Some("start" | "migrate_to")) {
            return;
        }
        let times = self.0.entry(resource.clone()).or_default();
        if operation == Some("start") {
            (times.started_ms, times.start_took_ms) = (Some(event.wall_ms), event.took_ms);
        } else {
            times.move_took_ms = event.took_ms;
        }
    }

    pub(crate) fn of(&self, resource: &str) -> Option<ResourceTimes> {
        self.0.get(resource).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_migration_does_not_reset_the_uptime_of_a_vm() {
        let mut times = Times::default();
        let event = |operation: &str, wall_ms, took_ms, result| Event {
            kind: "result".into(),
            wall_ms,
            resource: Some("vm1".to_owned()),
            operation: Some(operation.to_owned()),
            result: Some(result),
            took_ms: Some(took_ms),
            ..Event::default()
        };
        times.add(&event("start", 1_000, 20, EventResult::Ok));
        times.add(&event("migrate_to", 5_000, 300, EventResult::Ok));
        times.add(&event("start", 9_000, 40, EventResult::Failed));
        let wanted =
            ResourceTimes { started_ms: Some(1_000), start_took_ms: Some(20), move_took_ms: Some(300) };
        assert_eq!(times.of("vm1"), Some(wanted));
        assert_eq!(times.of("vm2"), None);
    }
}
