//! The rules for feeding a host's watchdog.
//!
//! With watchdog fencing, the other hosts take over this host's resources after a timeout, so the host must be reset by then. The
//! watchdog is therefore fed only while the daemon's last report allows it and is no older than `daemon-restart-timeout`. All
//! times are the host's uptime in milliseconds, so that they stay valid for the next executor.

mod plan;

use serde::{Deserialize, Serialize};

pub use plan::{StartRefusal, WatchdogCommand, WatchdogOutcome, WatchdogPlan};

/// The timeout for a watchdog that no host relies on any more and that cannot be stopped. It is long, to leave time for the next
/// executor to start or for the host to shut down.
pub const IDLE_TIMEOUT_MS: u64 = 60_000;

/// The requested timeout of a watchdog: the time from the last feed to the host's reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeoutSpec {
    /// The preferred timeout. 0 means that no watchdog is wanted.
    pub timeout_ms: u64,
    /// The longest acceptable timeout. After that, the other hosts assume that this one was reset.
    pub limit_ms: u64,
}

impl TimeoutSpec {
    /// No host relies on the watchdog.
    pub const NONE: Self = Self { timeout_ms: 0, limit_ms: u64::MAX };
    /// The timeout for a watchdog that keeps running although no host relies on it.
    pub const IDLE: Self = Self { timeout_ms: IDLE_TIMEOUT_MS, limit_ms: u64::MAX };
}

/// A watchdog's plan, and the daemon's permission to feed it.
#[derive(Debug)]
pub struct WatchdogFeeder {
    pub plan: WatchdogPlan,
    /// The time until which the daemon's last report allows feeding.
    pub allowed_until_ms: Option<u64>,
    daemon_restart_timeout_ms: u64,
}

impl WatchdogFeeder {
    /// `left` is [`WatchdogPlan::to_remember`] of the previous executor in this boot, and `allowed_until_ms` is its permission.
    pub fn new(
        daemon_restart_timeout_ms: u64,
        left: Option<(TimeoutSpec, bool)>,
        allowed_until_ms: Option<u64>,
    ) -> Self {
        let plan =
            left.map_or_else(WatchdogPlan::default, |(spec, idle)| WatchdogPlan::left_running(spec, idle));
        Self { plan, allowed_until_ms, daemon_restart_timeout_ms }
    }

    /// Applies the fields of a [`crate::wire::Request::Report`].
    pub fn reported(&mut self, allow: bool, timeout_ms: Option<u64>, limit_ms: Option<u64>, now_ms: u64) {
        self.allowed_until_ms = allow.then(|| now_ms.saturating_add(self.daemon_restart_timeout_ms));
        match timeout_ms {
            None => {}
            Some(0) => self.plan.want(TimeoutSpec::NONE),
            Some(timeout_ms) => {
                self.plan.want(TimeoutSpec { timeout_ms, limit_ms: limit_ms.unwrap_or(timeout_ms) })
            }
        }
    }

    /// The next order for the device.
    pub fn next(&mut self, now_ms: u64) -> Option<WatchdogCommand> {
        self.plan.next(now_ms, self.allowed_until_ms.is_some_and(|until_ms| now_ms <= until_ms))
    }

    /// The reason why nothing may start on this host, if any.
    pub fn refusal(&self) -> Option<StartRefusal> {
        self.plan.refusal(self.daemon_restart_timeout_ms)
    }
}
