//! The events of a transition: its planning and its end.

use hafen_api::{Event, EventKind, EventResult};

use super::event;

/// A transition that this host has planned.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Transition<'a> {
    pub(crate) number: u64,
    /// The UUID of this run of the daemon, as in transition keys.
    pub(crate) planned_by: &'a str,
}

impl Transition<'_> {
    fn event(self, event: Event) -> Event {
        Event { transition: Some(self.number), planned_by: Some(self.planned_by.to_owned()), ..event }
    }

    fn end(self, event: Event) -> Event {
        let text = format!("transition {} {}", self.number, event.transition_end().unwrap_or_default());
        self.event(Event { text, ..event })
    }

    pub(crate) fn planned(self, steps: usize, cause: &str) -> Event {
        let text = format!("transition {} has {steps} steps", self.number);
        self.event(Event { steps: Some(steps as u64), ..event(EventKind::Plan, text, cause) })
    }

    pub(crate) fn refused(self, error: &str) -> Event {
        self.end(Event { reason: Some(error.to_owned()), ..event(EventKind::PlanRefused, "", "linted") })
    }

    /// The transition has ended: complete, aborted, or with a failed action.
    pub(crate) fn ended(self, aborted: Option<&str>, failure: Option<&str>) -> Event {
        let result = match (aborted, failure) {
            (Some(_), _) => EventResult::Cancelled,
            (None, Some(_)) => EventResult::Failed,
            (None, None) => EventResult::Ok,
        };
        let reason = aborted.or(failure).map(str::to_owned);
        self.end(Event {
            result: Some(result),
            reason,
            ..event(EventKind::PlanEnded, "", "its last step ended")
        })
    }
}
