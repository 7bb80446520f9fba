//! Filters and formats the daemon's events for the UI.

use std::collections::BTreeMap;

use hafen_api::{Event, EventKind, EventResult};
use serde::Serialize;
use utoipa::ToSchema;

/// A recent event.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(crate) struct PastView {
    number: u64,
    wall_ms: u64,
    host: String,
    kind: String,
    text: String,
    cause: String,
    /// The resulting version of the configuration.
    version: Option<String>,
    resource: Option<String>,
    about_host: Option<String>,
}

/// Limit of recent events sent to a page.
const PAST_MAXIMUM: usize = 100;

/// Whether an event is shown to users. Routine events, such as commands and successful monitors, are not.
pub(crate) fn is_shown(event: &Event) -> bool {
    let is_routine = matches!(event.operation.as_deref(), Some("monitor" | "notify"));
    let has_failed = event.result == Some(EventResult::Failed);
    match event.kind {
        EventKind::Execute
        | EventKind::Plan
        | EventKind::PlanEnded
        | EventKind::Settled
        | EventKind::Copy
        | EventKind::Copied
        | EventKind::Executor
        | EventKind::Attribute => false,
        EventKind::Coordinator | EventKind::Hosts => false,
        EventKind::Load => event.is_about_high_load(),
        EventKind::View
        | EventKind::ViewChangeDuringJoin
        | EventKind::ViewChangeDuringTerm
        | EventKind::ViewChangeDuringTransfer => false,
        EventKind::Result => !is_routine || has_failed,
        _ => true,
    }
}

impl From<&Event> for PastView {
    fn from(event: &Event) -> Self {
        Self {
            number: event.number,
            wall_ms: event.wall_ms,
            host: event.host.clone(),
            kind: event.kind.to_string(),
            text: done(event).unwrap_or_else(|| event.text.clone()),
            // A transition key is of no use to a human reader.
            cause: if event.cause.split(':').count() == 4 { String::new() } else { event.cause.clone() },
            version: event.version.clone(),
            resource: event.resource.clone(),
            about_host: event.about_host.clone(),
        }
    }
}

/// Describes a successful start, stop, migration step, promotion or demotion. `None` for any other event.
fn done(event: &Event) -> Option<String> {
    let (resource, host) = (event.resource.as_ref()?, event.about_host.as_ref()?);
    if event.kind != EventKind::Result || event.result != Some(EventResult::Ok) {
        return None;
    }
    let verb = match event.operation.as_deref()? {
        "start" => "started on",
        "stop" => "stopped on",
        "migrate_to" => "left",
        "migrate_from" => "arrived on",
        "promote" => "was promoted on",
        "demote" => "was demoted on",
        _ => return None,
    };
    let took = event.took_ms.filter(|took| *took >= 1_000).map(|took| format!(" in {} s", took / 1_000));
    Some(format!("{resource} {verb} {host}{}", took.unwrap_or_default()))
}

/// Returns the latest events, newest first. The three steps of a live migration become one entry, since the stop on the source
/// host is not an outage.
pub(crate) fn recent<'e>(events: impl DoubleEndedIterator<Item = &'e Event>) -> Vec<PastView> {
    let events: Vec<&Event> = events.rev().filter(|event| is_shown(event)).take(3 * PAST_MAXIMUM).collect();
    let mut shown: Vec<PastView> = Vec::new();
    // For each resource in migration: its `migrate_to`, and whether it has arrived.
    let mut moves: BTreeMap<&str, (&Event, bool)> = BTreeMap::new();
    for event in events.into_iter().rev() {
        let mut view = PastView::from(event);
        if let Some(resource) = event.resource.as_deref().filter(|_| event.kind == EventKind::Result) {
            let operation = event.operation.as_deref().filter(|_| event.result == Some(EventResult::Ok));
            match (operation, moves.remove(resource)) {
                (Some("migrate_to"), _) => drop(moves.insert(resource, (event, false))),
                (Some("migrate_from"), Some((left, _))) => {
                    shown.retain(|one| one.number != left.number);
                    let [from, to] = [left, event].map(|one| one.about_host.as_deref().unwrap_or_default());
                    view.text = format!("{resource} moved live from {from} to {to}");
                    moves.insert(resource, (left, true));
                }
                (Some("stop"), Some((left, true))) if left.about_host == event.about_host => continue,
                _ => {}
            }
        }
        shown.push(view);
    }
    shown.into_iter().rev().take(PAST_MAXIMUM).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(steps: &[(&str, &str)]) -> Vec<String> {
        let event = |(&(operation, host), number): (&(&str, &str), u64)| Event {
            number,
            kind: "result".into(),
            resource: Some("vm1".into()),
            operation: Some(operation.into()),
            about_host: Some(host.into()),
            result: Some(EventResult::Ok),
            ..Event::default()
        };
        let events: Vec<Event> = steps.iter().zip(1..).map(event).collect();
        recent(events.iter()).into_iter().map(|one| one.text).collect()
    }

    #[test]
    fn a_live_migration_is_one_entry_and_a_real_stop_is_kept() {
        let moved =
            [("migrate_to", "a"), ("migrate_from", "b"), ("stop", "a"), ("notify", "b"), ("stop", "b")];
        assert_eq!(texts(&moved), ["vm1 stopped on b", "vm1 moved live from a to b"]);
        assert_eq!(texts(&[("migrate_to", "a"), ("stop", "a")]), ["vm1 stopped on a", "vm1 left a"]);
    }
}
