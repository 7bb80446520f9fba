//! Kills a daemon that hangs. Such a daemon does nothing for its host, and no other host can wake it. After the kill, its
//! supervisor starts a new daemon, which finds all resources still running. This cannot be left to fencing, because the daemons
//! of all hosts may hang at once.

use std::time::{Duration, Instant};

use hafen_sys::{PidFd, Signal};
use tokio::net::unix::UCred;
use tracing::error;

/// The daemon is killed after this many consecutive checks without a request from it. A pause of the whole host, as of a paused
/// VM, counts as only one check.
const CHECKS: u32 = 12;

/// Tracks the process of the connected daemon, and how long it has been silent.
#[derive(Debug)]
pub(crate) struct HangDetector {
    process: PidFd,
    pause: Duration,
    due: Instant,
    checks_left: u32,
}

impl HangDetector {
    /// Returns `None` if the daemon's process is not visible from here.
    pub(crate) fn of(peer: &UCred, limit: Duration) -> Option<Self> {
        let pid = peer.pid().and_then(|pid| u32::try_from(pid).ok()).filter(|pid| *pid > 0)?;
        let (process, pause) = (PidFd::open(pid).ok()?, limit / CHECKS);
        Some(Self { process, pause, due: Instant::now() + pause, checks_left: CHECKS })
    }

    /// Records a request from the daemon as a sign of life.
    pub(crate) fn beats(&mut self) {
        self.checks_left = CHECKS;
    }

    /// The time of the next check.
    pub(crate) fn due(&self) -> Instant {
        self.due
    }

    /// Runs a check if one is due, and kills a daemon that was silent at all checks.
    pub(crate) fn check(&mut self) {
        if Instant::now() < self.due {
            return;
        }
        self.due = Instant::now() + self.pause;
        self.checks_left = self.checks_left.saturating_sub(1);
        if self.checks_left == 0 {
            let seconds = (self.pause * CHECKS).as_secs();
            error!(seconds, "the daemon hangs: it is ended, so that the next one can be started");
            self.beats();
            if let Err(error) = self.process.signal(Signal::KILL) {
                error!(%error, "it cannot be ended");
            }
        }
    }
}
