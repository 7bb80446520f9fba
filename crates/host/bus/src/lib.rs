//! Shell: the implementations ("engines") of the bus, which gives a daemon its views, ordered messages and quorum.
//!
//! `hafen_protocol` defines the contract, and each engine passes its conformance tests. The members' replicated state stays
//! identical only if that contract holds. `corosync` (a cargo feature) is for real hosts, and [`Bus::spawn`] takes any other
//! engine. An engine runs as a separate task, connected to the daemon's loop by two bounded queues.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

#[cfg(feature = "corosync")]
pub mod corosync;
pub mod streams;

use hafen_protocol::{Delivery, Transmission};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Capacity of the queue from the daemon to the engine. Each transmission holds at most 1 MiB.
pub const OUTGOING_MAXIMUM: usize = 128;

/// Capacity of the queue from the engine to the daemon. Each delivery holds at most 1 MiB. The engine stops reading while the
/// queue is full.
pub const DELIVERIES_MAXIMUM: usize = 128;

/// The daemon's end of the bus.
#[derive(Debug)]
pub struct Bus {
    pub sender: BusSender,
    pub receiver: BusReceiver,
}

/// The sending half of the bus.
#[derive(Debug, Clone)]
pub struct BusSender {
    queue: mpsc::Sender<Transmission>,
}

/// The receiving half of the bus. Dropping it stops the engine.
#[derive(Debug)]
pub struct BusReceiver {
    queue: mpsc::Receiver<Delivery>,
    engine: JoinHandle<()>,
}

/// The engine's queue is full, or the engine has ended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BusError {
    /// The queue is full. Holds the transmission, for a later retry.
    #[error("{OUTGOING_MAXIMUM} transmissions are already queued for the bus")]
    Full(Transmission),
    /// This member has left the group.
    #[error("the bus has ended")]
    Ended,
}

impl Bus {
    /// Starts an engine as a task of the current tokio runtime. It gets the other ends of the two queues.
    pub fn spawn<Engine>(
        engine: impl FnOnce(mpsc::Receiver<Transmission>, mpsc::Sender<Delivery>) -> Engine,
    ) -> Bus
    where
        Engine: Future<Output = ()> + Send + 'static,
    {
        let (outgoing, transmissions) = mpsc::channel(OUTGOING_MAXIMUM);
        let (deliveries, incoming) = mpsc::channel(DELIVERIES_MAXIMUM);
        let engine = tokio::spawn(engine(transmissions, deliveries));
        Bus { sender: BusSender { queue: outgoing }, receiver: BusReceiver { queue: incoming, engine } }
    }

    /// Starts the `corosync` engine for this run of the daemon, as a thread and tasks of the current tokio runtime. It joins the
    /// group as soon as this host's Corosync allows. Until then it reports the reason as `Delivery::Lost`, and retries for ever.
    ///
    /// # Errors
    /// If the thread cannot be started.
    #[cfg(feature = "corosync")]
    pub fn open_corosync(
        settings: &corosync::CorosyncSettings,
        member: hafen_protocol::MemberId,
        streams: streams::Streams,
    ) -> std::io::Result<Bus> {
        let (outgoing, transmissions) = mpsc::channel(OUTGOING_MAXIMUM);
        let (deliveries, incoming) = mpsc::channel(DELIVERIES_MAXIMUM);
        let engine = corosync::start(settings, member, streams, transmissions, deliveries)?;
        Ok(Bus { sender: BusSender { queue: outgoing }, receiver: BusReceiver { queue: incoming, engine } })
    }
}

impl BusSender {
    /// Queues a transmission, and waits while the queue is full. The engine drops transmissions while there is no view.
    ///
    /// # Errors
    /// If the engine has ended.
    pub async fn send(&self, transmission: Transmission) -> Result<(), BusError> {
        self.queue.send(transmission).await.map_err(|_| BusError::Ended)
    }

    /// Queues a transmission without waiting.
    ///
    /// # Errors
    /// If the engine has ended, or if the queue is full. In that case the error holds the transmission.
    pub fn try_send(&self, transmission: Transmission) -> Result<(), BusError> {
        self.queue.try_send(transmission).map_err(|error| match error {
            mpsc::error::TrySendError::Full(transmission) => BusError::Full(transmission),
            mpsc::error::TrySendError::Closed(_) => BusError::Ended,
        })
    }
}

impl BusReceiver {
    /// Waits for the next delivery. `None` after this member has left. Cancel safe.
    pub async fn receive(&mut self) -> Option<Delivery> {
        self.queue.recv().await
    }

    /// Returns the next delivery if one is queued.
    pub fn try_receive(&mut self) -> Option<Delivery> {
        self.queue.try_recv().ok()
    }
}

impl Drop for BusReceiver {
    fn drop(&mut self) {
        self.engine.abort();
    }
}
