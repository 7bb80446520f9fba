//! The rules for feeding a host's watchdog.
//!
//! With watchdog fencing, the other hosts take over this host's resources after a timeout, so the host must be reset by then. The
//! watchdog is therefore fed only while the daemon's last report allows it and is no older than `daemon-restart-timeout`. All
//! times are the host's uptime in milliseconds, so that they stay valid for the next executor.
//!
//! A drained host's daemon gets longer, but only once it has ended. One that hangs could wake up after the takeover, and run a start
//! that was waiting in its queue.
//!
//! A lease on a shared disk bounds all of that, including the opening of the device, which feeds it too. If only the lease needs
//! the watchdog, the daemon has no say: the other hosts ask for a reset when they need one.

mod plan;
#[cfg(test)]
mod tests;

use hafen_lease::Lease;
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

/// How long a report allows feeding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportLifetime {
    /// The cluster's `daemon-restart-timeout`. It replaces the executor's own.
    pub restart_ms: u64,
    /// The time that applies instead once the daemon has ended, if the host is drained.
    pub drained_restart_ms: Option<u64>,
}

/// A watchdog's plan, and the daemon's permission to feed it.
#[derive(Debug)]
pub struct WatchdogFeeder {
    pub plan: WatchdogPlan,
    /// The time until which the daemon's last report allows feeding.
    pub allowed_until_ms: Option<u64>,
    daemon_restart_timeout_ms: u64,
    lifetime: Option<ReportLifetime>,
    /// The time until which the last report of a drained host allows feeding after the daemon's end.
    drained_until_ms: Option<u64>,
    /// That time, once it applies. The next executor does not inherit it, because it may have missed a later report.
    extended_until_ms: Option<u64>,
    /// The timeout that the daemon has asked this executor for.
    reported: Option<TimeoutSpec>,
    /// The timeout that the lease needs.
    for_lease: Option<TimeoutSpec>,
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
        Self {
            plan,
            allowed_until_ms,
            daemon_restart_timeout_ms,
            lifetime: None,
            drained_until_ms: None,
            extended_until_ms: None,
            reported: None,
            for_lease: None,
        }
    }

    /// Sets the lifetime of a report. Call this before [`Self::reported`].
    pub fn set_lifetime(&mut self, lifetime: Option<ReportLifetime>) {
        self.lifetime = lifetime;
    }

    /// Applies the fields of a [`crate::wire::Request::Report`].
    pub fn reported(&mut self, allow: bool, timeout_ms: Option<u64>, limit_ms: Option<u64>, now_ms: u64) {
        let until = |lifetime_ms: u64| allow.then_some(now_ms.saturating_add(lifetime_ms));
        let mut restart_ms = self.restart_ms();
        // A device that is too slow for the others' wait must not be fed any longer than this host's own setting allows.
        if self.plan.timeout_ms().zip(limit_ms).is_some_and(|(device_ms, most_ms)| device_ms > most_ms) {
            restart_ms = restart_ms.min(self.daemon_restart_timeout_ms);
        }
        self.allowed_until_ms = until(restart_ms);
        self.drained_until_ms =
            self.lifetime.and_then(|lifetime| lifetime.drained_restart_ms).and_then(until);
        self.extended_until_ms = None;
        self.reported = match timeout_ms {
            None => self.reported,
            Some(0) => Some(TimeoutSpec::NONE),
            Some(timeout_ms) => Some(TimeoutSpec { timeout_ms, limit_ms: limit_ms.unwrap_or(timeout_ms) }),
        };
        self.want();
    }

    fn restart_ms(&self) -> u64 {
        self.lifetime.map_or(self.daemon_restart_timeout_ms, |lifetime| lifetime.restart_ms)
    }

    /// Notes that the daemon has closed its connection.
    pub fn daemon_ended(&mut self) {
        self.extended_until_ms = self.drained_until_ms;
    }

    /// Notes that a daemon has connected. It may hang before its first report, so it gets only the usual time.
    pub fn daemon_started(&mut self, now_ms: u64) {
        let latest_ms = now_ms.saturating_add(self.restart_ms());
        self.extended_until_ms = self.extended_until_ms.map(|until_ms| until_ms.min(latest_ms));
    }

    /// The time until which the watchdog may be fed without another report.
    pub fn fed_until_ms(&self) -> Option<u64> {
        self.allowed_until_ms.max(self.extended_until_ms)
    }

    /// Passes the watchdog's state to the lease, and takes the lease's needs. Call this after each input of either.
    pub fn follow_lease(&mut self, lease: &mut Lease, now_ms: u64) {
        if !self.plan.is_reopening() {
            lease.set_watchdog(self.plan.timeout_ms().filter(|_| !self.plan.is_idle()), now_ms);
        }
        let spec = |demand: hafen_lease::WatchdogDemand| TimeoutSpec {
            timeout_ms: demand.timeout_ms,
            limit_ms: demand.limit_ms,
        };
        self.for_lease = lease.watchdog().map(spec);
        self.want();
    }

    fn want(&mut self) {
        // An unlimited permission is how the next executor knows that only the lease needs the watchdog.
        let inherited = (self.allowed_until_ms == Some(u64::MAX)).then_some(TimeoutSpec::NONE);
        match (self.reported.or(inherited), self.for_lease) {
            (Some(TimeoutSpec { timeout_ms: 0, .. }), Some(spec)) => {
                self.allowed_until_ms = Some(u64::MAX);
                self.plan.want(spec);
            }
            (Some(spec), _) => self.plan.want(spec),
            (None, _) => {}
        }
    }

    /// The next order for the device.
    pub fn next(&mut self, lease: &Lease, now_ms: u64) -> Option<WatchdogCommand> {
        if !lease.may_feed(None, now_ms) {
            return None;
        }
        let is_allowed = self.fed_until_ms().is_some_and(|until_ms| now_ms <= until_ms);
        let may_change = match self.plan.change() {
            Some(WatchdogCommand::Arm(spec)) => lease.may_feed(Some(spec.timeout_ms), now_ms),
            Some(WatchdogCommand::Disarm) => lease.watchdog().is_none(),
            Some(WatchdogCommand::Feed) | None => true,
        };
        if may_change { self.plan.next(now_ms, is_allowed) } else { self.plan.next_feed(now_ms, is_allowed) }
    }

    /// The reason why nothing may start on this host, if any.
    pub fn refusal(&self, lease: &Lease) -> Option<StartRefusal> {
        let is_counted_on = self.reported.is_some_and(|spec| spec.timeout_ms > 0);
        let of_watchdog = self.plan.refusal(self.restart_ms()).filter(|_| is_counted_on);
        of_watchdog.or_else(|| {
            lease
                .refusal()
                .map(|refusal| StartRefusal { reason: refusal.reason.to_owned(), lasting: refusal.lasting })
        })
    }
}
