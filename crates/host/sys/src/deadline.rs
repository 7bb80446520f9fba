//! Deadlines, and polling until a deadline.

use std::thread;
use std::time::{Duration, Instant};

/// Interval of [`Deadline::poll`].
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A point in time on the monotonic clock by which an action must end.
#[derive(Clone, Copy, Debug)]
pub struct Deadline(Instant);

impl Deadline {
    pub fn after(span: Duration) -> Self {
        Self(Instant::now() + span)
    }

    /// Returns the earlier of this deadline and `span` from now.
    pub fn at_most(self, span: Duration) -> Self {
        Self(self.0.min(Instant::now() + span))
    }

    /// Returns the remaining time, or zero if the deadline has passed.
    pub fn left(self) -> Duration {
        self.0.saturating_duration_since(Instant::now())
    }

    pub fn has_passed(self) -> bool {
        self.left().is_zero()
    }

    /// Calls `check` until it returns a value, and at least once. Returns `None` if the deadline passes first.
    pub fn poll<T>(self, mut check: impl FnMut() -> Option<T>) -> Option<T> {
        loop {
            if let Some(answer) = check() {
                return Some(answer);
            }
            let left = self.left();
            if left.is_zero() {
                return None;
            }
            thread::sleep(left.min(POLL_INTERVAL));
        }
    }
}
