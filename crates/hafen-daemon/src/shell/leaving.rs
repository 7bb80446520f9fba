//! How the daemon ends. `SIGTERM` drains the host first. `SIGHUP` is not caught: it ends the daemon at once, and the next one
//! takes over from the executor, as after a crash.

use super::*;

/// Who wants this host to leave its cluster, and what came of it.
#[derive(Debug, Default)]
pub(super) struct Leaving {
    signalled: bool,
    /// The requests for it that the node has not answered.
    unanswered: Vec<u64>,
    done: bool,
}

impl Leaving {
    pub(super) fn asked(&mut self, request: u64) {
        self.unanswered.push(request);
    }

    pub(super) fn answered(&mut self, request: u64, reply: &Reply) {
        let Some(position) = self.unanswered.iter().position(|one| *one == request) else { return };
        self.unanswered.remove(position);
        match reply {
            Reply::Failed(failure) => tracing::warn!("this host cannot be drained now: {}", failure.message),
            _ => self.done = true,
        }
    }
}

impl Shell {
    /// `SIGTERM`: the host's resources are moved away, then the daemon ends.
    pub(super) fn leave(&mut self) {
        tracing::info!("draining this host; `hafen status` shows the progress");
        self.leaving = Leaving { signalled: true, ..Leaving::default() };
        self.keep_leaving();
    }

    /// Asks again after a refusal: systemd sends its signal only once.
    pub(super) fn keep_leaving(&mut self) {
        if self.leaving.signalled && self.leaving.unanswered.is_empty() {
            self.last_request += 1;
            self.asked(self.last_request, None, Request::Shutdown);
        }
    }

    /// An end that nobody asked for is an error, so that the service manager starts the next daemon.
    pub(super) async fn end(&mut self, reason: String) -> Result<(), DaemonError> {
        self.release_watchdog().await;
        if !self.leaving.done && self.leaving.unanswered.is_empty() {
            return Err(DaemonError::Ended(reason));
        }
        tracing::info!("the daemon ends: {reason}");
        Ok(())
    }
}
