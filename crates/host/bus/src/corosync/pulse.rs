//! State shared between the Corosync worker thread and the tasks that monitor it. It uses only atomics, so it works while the
//! thread is blocked.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The worker thread's heartbeat, and the flags that drop the view.
#[derive(Debug, Default)]
pub(super) struct Heartbeat {
    beats: AtomicU64,
    reset: AtomicBool,
    given_up: AtomicBool,
    /// Time without a heartbeat after which Corosync counts as hung.
    silence_limit_ms: AtomicU64,
}

impl Heartbeat {
    pub(super) fn silence_limit(&self) -> Duration {
        Duration::from_millis(
            self.silence_limit_ms.load(Ordering::Relaxed).max(hafen_protocol::quorum::HANG_MS),
        )
    }

    pub(super) fn set_silence_limit(&self, limit: Duration) {
        self.silence_limit_ms.store(u64::try_from(limit.as_millis()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Records a heartbeat of the thread.
    pub(super) fn beat(&self) {
        self.beats.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of heartbeats so far.
    pub(super) fn beats(&self) -> u64 {
        self.beats.load(Ordering::Relaxed)
    }

    /// Asks the thread to drop its view. It confirms with `Report::Reset`.
    pub(super) fn reset(&self) {
        self.reset.store(true, Ordering::Relaxed);
    }

    /// Returns and clears the flag that `reset` sets.
    pub(super) fn was_reset(&self) -> bool {
        self.reset.swap(false, Ordering::Relaxed)
    }

    /// Asks for the view to be dropped, because a stream is stuck.
    pub(super) fn give_up(&self) {
        self.given_up.store(true, Ordering::Relaxed);
    }

    /// Returns and clears the flag that `give_up` sets.
    pub(super) fn was_given_up(&self) -> bool {
        self.given_up.swap(false, Ordering::Relaxed)
    }
}
