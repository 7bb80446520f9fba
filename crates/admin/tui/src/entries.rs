//! The panes for problems, fencings and events. Each is a list of entries with details.

use hafen_api::EventKind;
use hafen_operations::{Condition, fencing_details, fencing_words};
use hafen_scheduler::TransitionKey;

use crate::screen::{Pane, Screen};

/// Kinds of events that are shown as errors.
const WRONG: [EventKind; 8] = [
    EventKind::Alarm,
    EventKind::HostLost,
    EventKind::FenceFailed,
    EventKind::DiskFailed,
    EventKind::BusLost,
    EventKind::PlanRefused,
    EventKind::Conflict,
    EventKind::Overdue,
];

/// An entry of a pane: a headline and its details.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) look: Condition,
    pub(crate) head: String,
    pub(crate) details: Vec<String>,
}

/// Formats an event's cause, which is a sentence or a transition key.
fn cause(text: &str) -> String {
    match TransitionKey::parse(text) {
        Some(key) => format!("step {} of transition {}", key.action, key.transition),
        None => format!("cause: {text}"),
    }
}

impl Screen {
    /// Returns the number of entries in the current pane.
    pub(crate) fn entry_count(&self) -> usize {
        match self.pane {
            Pane::Resources => 0,
            Pane::Problems => self.problems.len(),
            Pane::Fencings => self.snapshot.as_ref().map_or(0, |snapshot| snapshot.fencings.len()),
            Pane::Events => self.events.len(),
        }
    }

    /// Returns an entry of the current pane.
    pub(crate) fn entry_at(&self, at: usize) -> Option<Entry> {
        match self.pane {
            Pane::Resources => None,
            Pane::Problems => {
                let problem = self.problems.get(at)?;
                let (look, head, details) =
                    (problem.condition, problem.text_with_fix(), problem.details.clone());
                Some(Entry { look, head, details })
            }
            Pane::Fencings => {
                // Newest first.
                let record = self.snapshot.as_ref()?.fencings.iter().rev().nth(at)?;
                let (look, head) = fencing_words(record);
                Some(Entry { look, head, details: fencing_details(record, &|at| self.moment(at)) })
            }
            Pane::Events => {
                let event = self.events.get(at)?;
                let because = (!event.cause.is_empty()).then(|| cause(&event.cause));
                let (look, head) = self.event_words(at);
                Some(Entry { look, head, details: because.into_iter().collect() })
            }
        }
    }

    /// Formats an event as one line.
    pub(crate) fn event_words(&self, at: usize) -> (Condition, String) {
        let Some(event) = self.events.get(at) else { return (Condition::Plain, String::new()) };
        let look = if WRONG.contains(&event.kind) { Condition::Wrong } else { Condition::Plain };
        let subject = if event.subject.is_empty() { String::new() } else { format!("{}: ", event.subject) };
        let words = format!("{} {} {subject}{}", self.time_of_day(event.wall_ms), event.kind, event.text);
        (look, words)
    }
}
