//! The rules for a host's watchdog.
//!
//! It is fed while the daemon's last report allows that and is no older than `daemon-restart-timeout`. All times are the host's
//! uptime in milliseconds, so that the next executor can go on with them.

mod plan;

use serde::{Deserialize, Serialize};

pub use plan::{Done, Order, Plan, Refusal};

/// The timeout that is wanted of a watchdog which no one counts on any more and which cannot be stopped, in milliseconds: the
/// longer, the more time there is for a next executor, or for the host to shut down.
pub const IDLE_TIMEOUT_MS: u64 = 60_000;

/// How long a watchdog is to wait after it was last fed, before it resets the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wish {
    /// Best this long, in milliseconds; 0: no watchdog is wanted.
    pub timeout_ms: u64,
    /// No longer than this, in milliseconds: then the other hosts take this one for reset.
    pub limit_ms: u64,
}

impl Wish {
    /// Nobody counts on the watchdog.
    pub const NONE: Self = Self { timeout_ms: 0, limit_ms: u64::MAX };
    /// For one that goes on although nobody counts on it.
    pub const IDLE: Self = Self { timeout_ms: IDLE_TIMEOUT_MS, limit_ms: u64::MAX };
}

/// A watchdog's plan, and the daemon's permission to feed it.
#[derive(Debug)]
pub struct Feeding {
    /// When it is armed, fed and disarmed.
    pub plan: Plan,
    /// Until when the daemon's last report allows feeding.
    pub allowed_until_ms: Option<u64>,
    daemon_restart_timeout_ms: u64,
}

impl Feeding {
    /// `left` is [`Plan::to_remember`] of the previous executor in this boot, and `allowed_until_ms` is its permission.
    pub fn new(
        daemon_restart_timeout_ms: u64,
        left: Option<(Wish, bool)>,
        allowed_until_ms: Option<u64>,
    ) -> Self {
        let plan = left.map_or_else(Plan::default, |(wish, idle)| Plan::left_running(wish, idle));
        Self { plan, allowed_until_ms, daemon_restart_timeout_ms }
    }

    /// Applies the fields of a [`crate::wire::Request::Report`].
    pub fn reported(&mut self, allow: bool, timeout_ms: Option<u64>, limit_ms: Option<u64>, now_ms: u64) {
        self.allowed_until_ms = allow.then(|| now_ms.saturating_add(self.daemon_restart_timeout_ms));
        match timeout_ms {
            None => {}
            Some(0) => self.plan.want(Wish::NONE),
            Some(timeout_ms) => self.plan.want(Wish { timeout_ms, limit_ms: limit_ms.unwrap_or(timeout_ms) }),
        }
    }

    /// The next order for the device.
    pub fn next(&mut self, now_ms: u64) -> Option<Order> {
        self.plan.next(now_ms, self.allowed_until_ms.is_some_and(|until_ms| now_ms <= until_ms))
    }

    /// Why nothing may be started on this host now.
    pub fn refusal(&self) -> Option<Refusal> {
        self.plan.refusal(self.daemon_restart_timeout_ms)
    }
}
