//! The lab's hub: the seeded sequencer with a real clock, behind Unix sockets.
//!
//! One task owns the sequencer. Each connection has a reader, which waits while the hub is busy, and a writer with a bounded
//! queue. A daemon that does not read is disconnected, so it never blocks the others.

mod connection;
mod control_socket;
mod core;

use std::io;
use std::path::{Path, PathBuf};

use hafen_bus_model::sequencer::Settings;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use crate::control::{Control, ControlReply};

/// Capacity of the central task's event queue. Readers wait while it is full.
const EVENTS_MAXIMUM: usize = 64;

/// Default limit of the backlog for one connection (192 MiB). A slower reader is disconnected.
pub const WRITER_BYTES_MAXIMUM: usize = 192 << 20;

#[derive(Debug, Clone)]
pub struct HubSettings {
    /// The socket for hosts and daemons.
    pub socket: PathBuf,
    /// The control socket, for users and tests.
    pub control: PathBuf,
    /// `first_ring_sequence` is replaced by the time in milliseconds, so that a restarted hub's rings are newer than the previous
    /// hub's.
    pub sequencer: Settings,
    /// The sequencer's seed.
    pub seed: u64,
    /// Limit of the backlog for one connection. Usually `WRITER_BYTES_MAXIMUM`.
    pub writer_bytes_maximum: usize,
}

/// A running hub. Dropping it stops the hub and removes its sockets.
#[derive(Debug)]
pub struct Hub {
    tasks: JoinSet<()>,
    events: mpsc::Sender<core::Event>,
    sockets: [PathBuf; 2],
}

impl Hub {
    /// Starts a hub as tasks of the current tokio runtime.
    ///
    /// # Errors
    /// If a socket cannot be bound, or another hub is listening on it.
    pub async fn start(mut settings: HubSettings) -> io::Result<Hub> {
        settings.sequencer.first_ring_sequence = core::wall_ms();
        let listener = listen(&settings.socket).await?;
        let control = listen(&settings.control).await?;
        let sockets = [settings.socket.clone(), settings.control.clone()];
        let (events, queue) = mpsc::channel(EVENTS_MAXIMUM);
        let mut tasks = JoinSet::new();
        tasks.spawn(core::Core::new(&settings, queue).run());
        tasks.spawn(connection::accept(listener, events.clone(), settings.writer_bytes_maximum));
        tasks.spawn(control_socket::accept(control, events.clone()));
        Ok(Hub { tasks, events, sockets })
    }

    /// Handles a request as if it came from the control socket.
    pub async fn control(&self, control: Control) -> ControlReply {
        ask(&self.events, control).await
    }

    /// Waits until one of the hub's tasks ends, which happens only on a fault.
    pub async fn ended(&mut self) {
        self.tasks.join_next().await;
    }
}

impl Drop for Hub {
    fn drop(&mut self) {
        for socket in &self.sockets {
            let _ = std::fs::remove_file(socket);
        }
    }
}

async fn ask(events: &mpsc::Sender<core::Event>, control: Control) -> ControlReply {
    let (answer, reply) = oneshot::channel();
    let gone = || ControlReply::Failed { message: "the hub has ended".to_owned() };
    if events.send(core::Event::Control { control, answer }).await.is_err() {
        return gone();
    }
    reply.await.unwrap_or_else(|_| gone())
}

/// Binds a socket, replacing a stale one that a dead hub left behind.
async fn listen(path: &Path) -> io::Result<UnixListener> {
    if UnixStream::connect(path).await.is_ok() {
        let message = format!("another hub answers on {}", path.display());
        return Err(io::Error::new(io::ErrorKind::AddrInUse, message));
    }
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    UnixListener::bind(path)
}
