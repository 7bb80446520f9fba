//! The loop's side of the guard: passes the daemon's reports on, and acts on the guard's news.

use std::time::{Duration, Instant};

use hafen_lease::Order;
use tokio::io::AsyncWriteExt;
use tokio::net::unix::OwnedWriteHalf;
use tracing::{Level, error, info, warn};

use super::Shell;
use crate::engine::Input;
use crate::frame::encode;
use crate::guard::Guard;
use crate::surroundings::is_shutting_down;
use crate::watchdog::{ReportLifetime, TimeoutSpec};
use crate::wire::ExecutorEvent;

/// How long an executor that is to exit waits for the lease's last write.
const LAST_WRITE_TIMEOUT: Duration = Duration::from_secs(3);

impl Shell {
    pub(super) fn take_guard_news(&mut self) {
        let news = self.guard.lock().take_news();
        for (level, text) in news.log {
            match level {
                Level::ERROR => error!("{text}"),
                Level::WARN => warn!("{text}"),
                _ => info!("{text}"),
            }
        }
        if let Some(refusal) = news.refusal {
            self.feed(Input::StartsRefused(refusal));
            self.report_start_refusal();
        }
        if let Some(report) = news.lease.filter(|_| self.hears_of_lease) {
            self.send_event(&ExecutorEvent::Lease { report });
        }
    }

    fn report_start_refusal(&mut self) {
        if self.hears_of_starts {
            let lasting = self.guard.lock().refusal().filter(|refusal| refusal.lasting).cloned();
            self.send_event(&ExecutorEvent::Starts { refused: lasting.map(|refusal| refusal.reason) });
        }
    }

    /// Whether the executor must delay its exit, which is due `since` then, to keep the host from being reset. It stays until the
    /// host shuts down, or until a daemon connects, which starts the next executor.
    pub(super) fn has_to_stay(&self, since: Instant) -> bool {
        let (is_needed, is_settled) = {
            let guard = self.guard.lock();
            (guard.is_needed(), guard.is_settled())
        };
        let is_writing = !is_settled && since.elapsed() < LAST_WRITE_TIMEOUT;
        is_writing || is_needed && self.daemon.is_none() && !is_shutting_down()
    }

    /// Records that the daemon knows the lease, and has the lease report to it.
    pub(super) fn daemon_knows_lease(&mut self) {
        if !std::mem::replace(&mut self.hears_of_lease, true) {
            self.guard.change(Guard::daemon_connected);
        }
    }

    pub(super) fn reported(
        &mut self,
        allow: bool,
        timeout_ms: Option<u64>,
        limit_ms: Option<u64>,
        lifetime: Option<ReportLifetime>,
        order: Option<Order>,
    ) {
        self.guard.change(|guard| guard.reported(allow, timeout_ms, limit_ms, lifetime, order));
        self.take_guard_news();
        if limit_ms.is_some() && !self.hears_of_starts {
            self.hears_of_starts = true;
            self.report_start_refusal();
        }
    }

    pub(super) fn inspect(&self, trial: Option<TimeoutSpec>, mut asker: OwnedWriteHalf) {
        if let Ok(frame) = encode(&self.guard.change(|guard| guard.inspect(trial))) {
            tokio::spawn(async move { asker.write_all(&frame).await });
        }
    }
}
