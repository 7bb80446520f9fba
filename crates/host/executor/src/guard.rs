//! Drives the watchdog from the executor's loop. An armed watchdog keeps running when an executor dies. Its state is therefore
//! saved after each change, and the next executor reopens the device before anything slow. Otherwise a restart of the executor
//! would reset a healthy host.

use std::io;

use rustix::time::{ClockId, clock_gettime};

use crate::ExecutorConfig;
use crate::engine::Now;
use crate::watchdog::{
    Keeper, Memory, SavedWatchdog, StartRefusal, WatchdogCommand, WatchdogConfig, WatchdogFeeder,
    WatchdogOutcome,
};

/// The pause between two polls for the result of an order.
const CHECK_PAUSE_MS: u64 = 50;
/// The error for a host that needs a watchdog and has none.
const NO_WATCHDOG: &str = "this host has none: name it in the daemon's configuration (\"watchdog\")";

pub(crate) struct Guard {
    feeding: WatchdogFeeder,
    /// The watchdog in use. One that is already running takes precedence over the configured one.
    watchdog: Option<WatchdogConfig>,
    keeper: Option<Keeper>,
    memory: Memory,
    /// The state that `memory` has saved.
    remembered: Option<SavedWatchdog>,
    /// The last reported reason why nothing may start.
    refusal: Option<StartRefusal>,
    /// The last error, so that it is logged only once.
    trouble: Option<String>,
}

impl Guard {
    /// Reopens a watchdog that an earlier executor of this boot left running, which feeds it once. Call this before anything
    /// slow.
    pub(crate) fn start(config: &ExecutorConfig, boot_id: &str) -> io::Result<Self> {
        let memory = Memory::beside(&config.journal, boot_id);
        let remembered = memory.recall();
        let running = remembered.as_ref().and_then(|left| left.watchdog.clone());
        let watchdog = running.or_else(|| config.watchdog.clone());
        let left = remembered.as_ref().filter(|_| watchdog.is_some());
        let fed_until_uptime_ms = left.and_then(|left| left.fed_until_uptime_ms);
        let mut guard = Self {
            feeding: WatchdogFeeder::new(
                config.daemon_restart_timeout_ms,
                left.map(|left| (left.spec, left.idle)),
                fed_until_uptime_ms,
            ),
            keeper: watchdog.as_ref().map(|one| Keeper::start(one.watchdog())).transpose()?,
            watchdog,
            memory,
            remembered,

            refusal: None,
            trouble: None,
        };
        guard.tend();
        Ok(guard)
    }

    /// Applies the daemon's report: whether the watchdog may be fed, and the requested timeout if the daemon knows it yet.
    pub(crate) fn reported(&mut self, allow: bool, timeout_ms: Option<u64>, limit_ms: Option<u64>) {
        self.feeding.reported(allow, timeout_ms, limit_ms, uptime_ms());
        self.remember();
    }

    /// Whether the watchdog runs only because it cannot be stopped.
    pub(crate) fn is_idle(&self) -> bool {
        self.feeding.plan.is_idle()
    }

    /// The reason why nothing may start, if any.
    pub(crate) fn refusal(&self) -> Option<&StartRefusal> {
        self.refusal.as_ref()
    }

    /// The time at which `tend` is due next.
    pub(crate) fn due_ms(&self, now: Now) -> Option<u64> {
        let is_busy = self.keeper.as_ref().is_some_and(|keeper| !keeper.is_free());
        let pause_ms = self.feeding.plan.due_ms()?.saturating_sub(uptime_ms());
        Some(now.monotonic_ms.saturating_add(if is_busy {
            CHECK_PAUSE_MS
        } else {
            pause_ms.max(CHECK_PAUSE_MS)
        }))
    }

    /// Carries out the orders that are due. Returns `Some` with the new refusal of starts if that has changed.
    pub(crate) fn tend(&mut self) -> Option<Option<StartRefusal>> {
        while let Some((order, result)) = self.keeper.as_mut().and_then(Keeper::ended) {
            self.done(order, result);
        }
        while self.keeper.as_ref().is_none_or(Keeper::is_free)
            && let Some(order) = self.feeding.next(uptime_ms())
        {
            let ended = match &mut self.keeper {
                Some(keeper) => keeper.give(order),
                None => Some((order, Err(io::Error::other(NO_WATCHDOG)))),
            };
            match ended {
                Some((order, result)) => self.done(order, result),
                None => break,
            }
        }
        let refusal = self.feeding.refusal();
        (refusal != self.refusal).then(|| {
            if let Some(StartRefusal { reason, .. }) = &refusal {
                tracing::warn!("nothing is started on this host: {reason}");
            }
            self.refusal.clone_from(&refusal);
            refusal
        })
    }

    fn done(&mut self, order: WatchdogCommand, result: io::Result<WatchdogOutcome>) {
        let time = |timeout_ms: &Option<u64>| match timeout_ms {
            Some(timeout_ms) => format!("{} s", timeout_ms.div_ceil(1000)),
            None => "an unknown time".to_owned(),
        };
        match &result {
            Ok(WatchdogOutcome::Armed(timeout_ms)) => {
                tracing::info!(
                    "the watchdog is armed: it resets this host {} after it was last fed",
                    time(timeout_ms)
                );
            }
            Ok(WatchdogOutcome::Stopped) => tracing::info!("the watchdog is disarmed"),
            Ok(WatchdogOutcome::GoesOn(timeout_ms)) => tracing::warn!(
                "the watchdog cannot be disarmed (nowayout): process {} feeds it until the host is off; without that process the host \
                 is reset after {}",
                std::process::id(),
                time(timeout_ms)
            ),
            Ok(WatchdogOutcome::Fed) => {}
            Err(error) if self.trouble.as_ref() != Some(&error.to_string()) => {
                tracing::error!("the watchdog cannot be {}: {error}", word(order));
            }
            Err(_) => {}
        }
        self.trouble = result.as_ref().err().map(ToString::to_string);
        self.feeding.plan.done(order, result.map_err(|error| error.to_string()), uptime_ms());
        self.remember();
    }

    /// Saves the watchdog's state for the next executor.
    fn remember(&mut self) {
        let left = self.feeding.plan.to_remember().map(|(spec, idle)| SavedWatchdog {
            spec,
            idle,
            watchdog: self.watchdog.clone(),
            fed_until_uptime_ms: self.feeding.allowed_until_ms,
        });
        if left != self.remembered {
            match self.memory.remember(left.as_ref()) {
                Ok(()) => self.remembered = left,
                Err(error) => tracing::error!("it cannot be remembered that the watchdog runs: {error}"),
            }
        }
    }
}

fn word(order: WatchdogCommand) -> &'static str {
    match order {
        WatchdogCommand::Arm(_) => "armed",
        WatchdogCommand::Feed => "fed",
        WatchdogCommand::Disarm => "disarmed",
    }
}

/// The host's uptime in milliseconds. The next executor reads the same clock.
fn uptime_ms() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec.unsigned_abs().saturating_mul(1000) + now.tv_nsec.unsigned_abs() / 1_000_000
}
