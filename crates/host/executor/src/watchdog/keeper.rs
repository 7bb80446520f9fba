//! The thread that drives a watchdog. A call to the device may hang, and must not stall the executor's loop. The loop therefore
//! never waits for a feed, and waits for arming and disarming only up to a timeout.

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread;
use std::time::Duration;

use super::{DisarmOutcome, Watchdog, WatchdogCommand, WatchdogOutcome};

/// Timeout for arming and disarming. Starts wait for them.
const ARM_TIMEOUT: Duration = Duration::from_secs(3);

/// An order and its result.
pub(crate) type CommandResult = (WatchdogCommand, io::Result<WatchdogOutcome>);

/// The handle of the thread.
#[derive(Debug)]
pub(crate) struct Keeper {
    orders: SyncSender<WatchdogCommand>,
    results: Receiver<CommandResult>,
    /// Whether an order's result is still outstanding.
    busy: bool,
}

impl Keeper {
    /// Starts the thread.
    pub(crate) fn start(mut watchdog: Box<dyn Watchdog>) -> io::Result<Self> {
        let (orders, incoming) = sync_channel(1);
        let (outgoing, results) = sync_channel(1);
        thread::Builder::new().name("watchdog".to_owned()).spawn(move || {
            hafen_sys::raise_thread_priority();
            while let Ok(order) = incoming.recv() {
                let result = match order {
                    WatchdogCommand::Arm(spec) => watchdog.arm(spec).map(WatchdogOutcome::Armed),
                    WatchdogCommand::Feed => watchdog.feed().map(|()| WatchdogOutcome::Fed),
                    WatchdogCommand::Disarm => watchdog.disarm().map(|disarmed| match disarmed {
                        DisarmOutcome::Stopped => WatchdogOutcome::Stopped,
                        DisarmOutcome::GoesOn(timeout_ms) => WatchdogOutcome::GoesOn(timeout_ms),
                    }),
                };
                if outgoing.send((order, result)).is_err() {
                    return;
                }
            }
        })?;
        Ok(Self { orders, results, busy: false })
    }

    /// Whether the thread can take another order.
    pub(crate) fn is_free(&self) -> bool {
        !self.busy
    }

    /// Passes an order to the thread, and waits for its result unless it is a feed.
    pub(crate) fn give(&mut self, order: WatchdogCommand) -> Option<CommandResult> {
        match self.orders.try_send(order) {
            Ok(()) => self.busy = true,
            Err(TrySendError::Full(_)) => return None,
            Err(TrySendError::Disconnected(_)) => {
                return Some((order, Err(io::Error::other("the watchdog's thread has ended"))));
            }
        }
        if order == WatchdogCommand::Feed {
            return None;
        }
        let ended = self.results.recv_timeout(ARM_TIMEOUT).ok();
        self.busy = ended.is_none();
        Some(ended.unwrap_or((order, Err(io::ErrorKind::TimedOut.into()))))
    }

    /// Returns a result that has arrived in the meantime, without blocking.
    pub(crate) fn ended(&mut self) -> Option<CommandResult> {
        let ended = self.results.try_recv().ok()?;
        self.busy = false;
        Some(ended)
    }
}
