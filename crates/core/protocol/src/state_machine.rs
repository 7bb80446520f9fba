//! The interface of every pure state machine: it takes inputs, queues outputs, and reports its next deadline. The caller does all
//! I/O and supplies the time, so the same code runs in production and in the simulation.

use serde::{Deserialize, Serialize};

/// The time at which an input arrived. There are two clocks, because timeouts must not jump when an administrator sets the date,
/// and records need a calendar date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Now {
    /// Milliseconds of `CLOCK_MONOTONIC`. Only differences are meaningful.
    pub monotonic_ms: u64,
    /// Milliseconds since the Unix epoch (`CLOCK_REALTIME`), for records and rules with dates.
    pub wall_ms: u64,
}

impl Now {
    /// Whole seconds since the Unix epoch, as Pacemaker writes times into the status.
    pub fn epoch_seconds(self) -> u64 {
        self.wall_ms / 1000
    }
}

/// A state machine that does no I/O.
///
/// The shell calls `handle(now, input)`, then `poll_output()` until it returns `None`, then sleeps until `poll_timeout()` or the
/// next input. When the deadline passes it calls `handle_timeout(now)`, and drains the outputs again.
pub trait StateMachine {
    /// An event from outside.
    type Input;
    /// An action for the shell to carry out.
    type Output;

    /// Handles one input. Never blocks and never fails: an invalid input is reported as an output.
    fn handle(&mut self, now: Now, input: Self::Input);

    /// Handles an expired deadline. Calling it early is harmless.
    fn handle_timeout(&mut self, now: Now);

    /// Returns the next output. The shell must carry outputs out in this order.
    fn poll_output(&mut self) -> Option<Self::Output>;

    /// The monotonic time in milliseconds at which `handle_timeout` is due, if any.
    fn poll_timeout(&self) -> Option<u64>;
}
