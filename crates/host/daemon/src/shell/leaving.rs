//! Shutdown of the daemon. `SIGTERM` drains the host first. `SIGHUP` is not caught: it ends the daemon at once, and the next one
//! takes over from the executor, as after a crash. The daemon exits successfully only if it was asked to leave. Otherwise the
//! service manager would not restart it.
//!
//! Daemon, executor and VMs share one systemd unit, and systemd signals only the daemon. After a successful exit, `unit-hook` ends
//! the executor.

use super::*;

/// Time between the end of the daemon and the power-off, which ends all logins. `hafen shutdown --all` reports its result in it.
const POWER_OFF_DELAY: Duration = Duration::from_secs(3);

/// The power-off of this host. It has its own thread, so that nothing which hangs at the daemon's end can keep the host on.
pub(super) struct PowerOff(std::thread::JoinHandle<()>);

impl PowerOff {
    fn begin() -> Self {
        Self(std::thread::spawn(|| {
            std::thread::sleep(POWER_OFF_DELAY);
            let services = hafen_system::services::Services::find(&hafen_system::Paths::default());
            if let Err(error) = services.and_then(|services| services.power_off()) {
                tracing::error!("this host stays on: {error}");
            }
        }))
    }

    /// Waits until the service manager has the order.
    pub(super) fn wait(self) {
        // A panic has printed its own message.
        let _ = self.0.join();
    }
}

/// The requests for this host to leave the cluster, and their outcome.
#[derive(Debug, Default)]
pub(super) struct ShutdownState {
    signalled: bool,
    /// Shutdown requests that the node has not answered yet.
    unanswered: Vec<u64>,
    done: bool,
    /// Whether `hafen shutdown --all` was due at the last check.
    was_due: bool,
    powers_off: bool,
}

impl ShutdownState {
    pub(super) fn is_requested(&self) -> bool {
        self.signalled || self.done || !self.unanswered.is_empty()
    }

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
    /// Handles `SIGTERM`: the host's resources are moved away, then the daemon exits.
    pub(super) fn leave(&mut self) {
        tracing::info!("draining this host; `hafen status` shows the progress");
        self.leaving = ShutdownState { signalled: true, ..ShutdownState::default() };
        self.keep_leaving();
    }

    /// Follows `hafen shutdown --all`. It must be due at two checks in a row, since the hosts get the request one after the
    /// other.
    pub(super) fn follow_shutdown(&mut self) {
        let due = self.node.shutdown_due().map(|action| action == hafen_operations::POWER_OFF);
        if std::mem::replace(&mut self.leaving.was_due, due.is_some())
            && let Some(powers_off) = due
        {
            if !self.leaving.signalled {
                self.leave();
            }
            self.leaving.powers_off = powers_off;
        }
    }

    /// Sends the shutdown request, and repeats it after a refusal, since systemd sends its signal only once.
    pub(super) fn keep_leaving(&mut self) {
        if self.leaving.signalled && self.leaving.unanswered.is_empty() {
            self.last_request += 1;
            self.asked(self.last_request, None, Request::Shutdown);
        }
    }

    /// Ends the daemon, and powers the host off if requested. An unrequested exit is an error, so that the service manager
    /// restarts the daemon.
    pub(super) async fn end(&mut self, reason: String) -> Result<Option<PowerOff>, DaemonError> {
        self.release_watchdog().await;
        if !self.leaving.done && self.leaving.unanswered.is_empty() {
            return Err(DaemonError::Ended(reason));
        }
        tracing::info!("the daemon ends: {reason}");
        if self.leaving.powers_off && !self.node.runs_nothing_for_certain() {
            tracing::error!(
                "this host stays on: it still runs resources that the cluster does not manage now"
            );
            return Ok(None);
        }
        Ok(self.leaving.powers_off.then(PowerOff::begin))
    }
}
