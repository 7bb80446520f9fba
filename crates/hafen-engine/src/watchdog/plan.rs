//! When the watchdog is armed, fed and disarmed.

use super::Wish;

/// How often it is fed within its timeout.
const FEEDS_PER_TIMEOUT: u64 = 5;
/// The shortest pause between two feeds, in milliseconds.
const FEED_PAUSE_MINIMUM_MS: u64 = 100;
/// The longest pause between two feeds, in milliseconds. Also the pause where the timeout is not known.
const FEED_PAUSE_MAXIMUM_MS: u64 = 1_000;
/// The pause before something is tried again after a failure, in milliseconds.
const RETRY_PAUSE_MS: u64 = 1_000;
/// The pause before it is tried again to open a watchdog that runs, in milliseconds.
const REOPEN_PAUSE_MS: u64 = 100;

/// What the watchdog is to do now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Start it, or set another timeout.
    Arm(Wish),
    /// Feed it.
    Feed,
    /// Stop it.
    Disarm,
}

/// What came of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Done {
    /// It runs, with this timeout in milliseconds, if it is known.
    Armed(Option<u64>),
    /// It was fed.
    Fed,
    /// It has stopped.
    Stopped,
    /// It cannot be stopped. Its timeout in milliseconds, if it is known.
    GoesOn(Option<u64>),
}

/// Why nothing may be started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// In a sentence.
    pub reason: String,
    /// False while it is only for a moment.
    pub lasting: bool,
}

/// A watchdog that runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Running {
    /// What was wished when its timeout was set.
    wish: Wish,
    /// Its timeout in milliseconds, if it is known.
    timeout_ms: Option<u64>,
    /// Nobody counts on it any more: it is fed without anyone's leave.
    idle: bool,
    /// It cannot be stopped.
    endless: bool,
}

/// When the watchdog is armed, fed and disarmed. Pure: it is told the time in milliseconds of a clock that only rises.
#[derive(Debug, Default)]
pub struct Plan {
    /// What the daemon wants; nothing as long as it has not said.
    wanted: Option<Wish>,
    running: Option<Running>,
    /// An executor before this one left it running: it has to be opened before it expires.
    left: Option<(Wish, bool)>,
    /// Why the last change failed.
    failure: Option<String>,
    /// Before this no change is tried again.
    change_not_before_ms: u64,
    /// Before this it need not be fed.
    feed_not_before_ms: u64,
}

impl Plan {
    /// A plan for a watchdog that an executor before this one left running. `idle`: nobody counts on it.
    pub fn left_running(wish: Wish, idle: bool) -> Self {
        Self { left: Some((wish, idle)), ..Self::default() }
    }

    /// What the daemon wants. It is disarmed only where the daemon says so.
    pub fn want(&mut self, wish: Wish) {
        if self.wanted != Some(wish) {
            self.change_not_before_ms = 0;
        }
        self.wanted = Some(wish);
    }

    /// The next order; `may_feed`: the daemon's last report allows it and is young enough.
    pub fn next(&mut self, now_ms: u64, may_feed: bool) -> Option<Order> {
        if let Some(change) = self.change().filter(|_| now_ms >= self.change_not_before_ms) {
            return Some(change);
        }
        let running = self.running.filter(|running| running.idle || may_feed)?;
        if now_ms < self.feed_not_before_ms {
            return None;
        }
        self.feed_not_before_ms = now_ms.saturating_add(feed_pause_ms(running.timeout_ms));
        Some(Order::Feed)
    }

    /// What has to change for the watchdog to be as it is wanted.
    fn change(&self) -> Option<Order> {
        match (self.left, self.wanted, self.running) {
            (Some((wish, _)), _, None) => Some(Order::Arm(wish)),
            (_, Some(Wish { timeout_ms: 0, .. }), Some(running)) if !running.endless => Some(Order::Disarm),
            (_, Some(wish), running) if wish.timeout_ms > 0 => {
                running.is_none_or(|running| running.wish != wish).then_some(Order::Arm(wish))
            }
            _ => None,
        }
    }

    /// When [`Plan::next`] may have an order, if ever without an input.
    pub fn due_ms(&self) -> Option<u64> {
        let change_ms = self.change().map(|_| self.change_not_before_ms);
        change_ms.into_iter().chain(self.running.map(|_| self.feed_not_before_ms)).min()
    }

    /// An order was carried out, or not and why.
    pub fn done(&mut self, order: Order, result: Result<Done, String>, now_ms: u64) {
        match (order, result) {
            (Order::Arm(wish), Ok(Done::Armed(timeout_ms))) => {
                let idle = self.left.take().is_some_and(|(_, idle)| idle);
                self.running = Some(Running { wish, timeout_ms, idle, endless: false });
                (self.failure, self.feed_not_before_ms) = (None, 0);
            }
            (_, Ok(Done::Stopped)) => (self.running, self.failure) = (None, None),
            (_, Ok(Done::GoesOn(timeout_ms))) => {
                self.running = Some(Running { wish: Wish::IDLE, timeout_ms, idle: true, endless: true });
                (self.failure, self.feed_not_before_ms) = (None, 0);
            }
            (_, Ok(_)) => {}
            // It is fed again with the next pause.
            (Order::Feed, Err(_)) => {}
            (Order::Arm(_) | Order::Disarm, Err(error)) => {
                self.failure = Some(error);
                let pause_ms = if self.left.is_some() { REOPEN_PAUSE_MS } else { RETRY_PAUSE_MS };
                self.change_not_before_ms = now_ms.saturating_add(pause_ms);
                if order == Order::Disarm
                    && let Some(running) = &mut self.running
                {
                    (running.wish, running.idle) = (Wish::IDLE, true);
                }
            }
        }
    }

    /// Why nothing may be started on this host now: the others count on a watchdog that does not run, or resets too late.
    /// `daemon_restart_timeout_ms`: how long it is fed without a word of the daemon.
    pub fn refusal(&self, daemon_restart_timeout_ms: u64) -> Option<Refusal> {
        const COUNTED_ON: &str = "and stonith-watchdog-timeout counts on it";
        let wanted = self.wanted.filter(|wish| wish.timeout_ms > 0)?;
        let lasting = |reason: String| Some(Refusal { reason, lasting: true });
        let is_changing = self.failure.is_none() && self.running.is_none_or(|running| running.wish != wanted);
        if is_changing {
            let reason = format!("the watchdog is being armed, {COUNTED_ON}");
            return Some(Refusal { reason, lasting: false });
        }
        let Some(running) = self.running else {
            let why = self.failure.as_deref().unwrap_or_default();
            return lasting(format!("the watchdog is not armed, {COUNTED_ON}: {why}"));
        };
        match running.timeout_ms {
            None => lasting(format!(
                "the watchdog's driver does not tell after which time it resets this host, {COUNTED_ON}: use another watchdog, or \
                 set stonith-watchdog-timeout=0"
            )),
            Some(timeout_ms) if timeout_ms > wanted.limit_ms => lasting(format!(
                "the watchdog resets this host only {} s after it was last fed, because its driver takes no shorter time: set \
                 stonith-watchdog-timeout to more than {} s, or to 0",
                timeout_ms.div_ceil(1000),
                timeout_ms.saturating_add(daemon_restart_timeout_ms).div_ceil(1000)
            )),
            Some(_) => None,
        }
    }

    /// What a next executor has to know: for what it runs, and whether nobody counts on it.
    pub fn to_remember(&self) -> Option<(Wish, bool)> {
        self.running.map(|running| (running.wish, running.idle)).or(self.left)
    }

    /// Whether it has to be fed although nobody counts on it: it could not be stopped.
    pub fn is_idle(&self) -> bool {
        self.running.is_some_and(|running| running.idle)
    }

    /// The timeout in force, in milliseconds, if it runs and tells that.
    pub fn timeout_ms(&self) -> Option<u64> {
        self.running?.timeout_ms
    }
}

fn feed_pause_ms(timeout_ms: Option<u64>) -> u64 {
    let pause_ms = timeout_ms.map_or(FEED_PAUSE_MAXIMUM_MS, |timeout_ms| timeout_ms / FEEDS_PER_TIMEOUT);
    pause_ms.clamp(FEED_PAUSE_MINIMUM_MS, FEED_PAUSE_MAXIMUM_MS)
}

#[cfg(test)]
mod tests;
