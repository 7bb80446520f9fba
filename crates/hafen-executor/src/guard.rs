//! The watchdog as the executor's loop holds it.

use std::io;

use rustix::time::{ClockId, clock_gettime};

use crate::ExecutorConfig;
use crate::engine::Now;
use crate::watchdog::{Done, Feeding, Keeper, Left, Memory, Order, Refusal, WatchdogConfig};

/// How often it is looked whether an order has ended, in milliseconds.
const LOOK_PAUSE_MS: u64 = 50;
/// Why a host without a watchdog starts nothing.
const NO_WATCHDOG: &str = "this host has none: name it in the daemon's configuration (\"watchdog\")";

pub(crate) struct Guard {
    feeding: Feeding,
    /// Which one it is; the one that runs, where the configuration names another.
    watchdog: Option<WatchdogConfig>,
    keeper: Option<Keeper>,
    memory: Memory,
    /// What the memory holds.
    remembered: Option<Left>,
    /// What was told last: why nothing may be started.
    refusal: Option<Refusal>,
    /// What failed last: told once.
    trouble: Option<String>,
}

impl Guard {
    /// Opens what an earlier executor of this boot left running, which feeds it once. To be called before anything that takes time.
    pub(crate) fn start(config: &ExecutorConfig, boot_id: &str) -> io::Result<Self> {
        let memory = Memory::beside(&config.journal, boot_id);
        let remembered = memory.recall();
        let running = remembered.as_ref().and_then(|left| left.watchdog.clone());
        let watchdog = running.or_else(|| config.watchdog.clone());
        let left = remembered.as_ref().filter(|_| watchdog.is_some());
        let fed_until_uptime_ms = left.and_then(|left| left.fed_until_uptime_ms);
        let mut guard = Self {
            feeding: Feeding::new(
                config.daemon_restart_timeout_ms,
                left.map(|left| (left.wish, left.idle)),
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

    /// The daemon reports: whether the watchdog may be fed, and what is wanted of it, if the daemon knows that yet.
    pub(crate) fn reported(&mut self, allow: bool, timeout_ms: Option<u64>, limit_ms: Option<u64>) {
        self.feeding.reported(allow, timeout_ms, limit_ms, uptime_ms());
        self.remember();
    }

    /// Whether it runs only because it cannot be stopped.
    pub(crate) fn is_idle(&self) -> bool {
        self.feeding.plan.is_idle()
    }

    /// Why nothing may be started now.
    pub(crate) fn refusal(&self) -> Option<&Refusal> {
        self.refusal.as_ref()
    }

    /// When to tend it next.
    pub(crate) fn due_ms(&self, now: Now) -> Option<u64> {
        let is_busy = self.keeper.as_ref().is_some_and(|keeper| !keeper.is_free());
        let pause_ms = self.feeding.plan.due_ms()?.saturating_sub(uptime_ms());
        Some(now.monotonic_ms.saturating_add(if is_busy {
            LOOK_PAUSE_MS
        } else {
            pause_ms.max(LOOK_PAUSE_MS)
        }))
    }

    /// Does what is due. Whether starts are refused, and why, where that has changed.
    pub(crate) fn tend(&mut self) -> Option<Option<Refusal>> {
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
            if let Some(Refusal { reason, .. }) = &refusal {
                tracing::warn!("nothing is started on this host: {reason}");
            }
            self.refusal.clone_from(&refusal);
            refusal
        })
    }

    fn done(&mut self, order: Order, result: io::Result<Done>) {
        let time = |timeout_ms: &Option<u64>| match timeout_ms {
            Some(timeout_ms) => format!("{} s", timeout_ms.div_ceil(1000)),
            None => "a time that its driver does not tell".to_owned(),
        };
        match &result {
            Ok(Done::Armed(timeout_ms)) => {
                tracing::info!(
                    "the watchdog is armed: it resets this host {} after it was last fed",
                    time(timeout_ms)
                );
            }
            Ok(Done::Stopped) => tracing::info!("the watchdog is disarmed"),
            Ok(Done::GoesOn(timeout_ms)) => tracing::warn!(
                "the watchdog cannot be disarmed (nowayout): process {} feeds it until the host is off; without that process the host \
                 is reset after {}",
                std::process::id(),
                time(timeout_ms)
            ),
            Ok(Done::Fed) => {}
            Err(error) if self.trouble.as_ref() != Some(&error.to_string()) => {
                tracing::error!("the watchdog cannot be {}: {error}", word(order));
            }
            Err(_) => {}
        }
        self.trouble = result.as_ref().err().map(ToString::to_string);
        self.feeding.plan.done(order, result.map_err(|error| error.to_string()), uptime_ms());
        self.remember();
    }

    /// Keeps what a next executor has to know.
    fn remember(&mut self) {
        let left = self.feeding.plan.to_remember().map(|(wish, idle)| Left {
            wish,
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

fn word(order: Order) -> &'static str {
    match order {
        Order::Arm(_) => "armed",
        Order::Feed => "fed",
        Order::Disarm => "disarmed",
    }
}

/// How long the host has been up, in milliseconds: a clock that a next executor reads alike.
fn uptime_ms() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec.unsigned_abs().saturating_mul(1000) + now.tv_nsec.unsigned_abs() / 1_000_000
}
