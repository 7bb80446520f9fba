//! The daemon's link to the executor. The executor outlives the daemon, so the link connects to a running one, starts one only if
//! that fails, and reconnects after a loss. Each request is tagged with its connection, and is dropped if that has ended, so a
//! new executor never gets a stale one. An executor that stays silent is killed and replaced, because it would monitor nothing.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use hafen_dispatch::{LinkEvent, Session};
use hafen_executor::client::{EventReceiver, RequestSender, connect};
use hafen_executor::wire;
use hafen_protocol::remote::BUNDLE_NODE;
use hafen_sys::{CommandHooks, PidFd, Signal};
use tokio::net::UnixStream;
use tokio::sync::mpsc;

/// Capacity of the queue of requests for the executor.
pub(crate) const ORDERS_MAXIMUM: usize = 256;
/// Capacity of the queue of events for the event loop.
const EVENTS_MAXIMUM: usize = 256;
/// Delay between two attempts to connect.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// Number of attempts to connect before another executor is started. An executor needs some time until it listens.
const TRIES_PER_START: u32 = 100;
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// An executor that is silent for this many ping intervals counts as hung. Intervals are counted instead of time, so a stall of
/// the whole host costs only one.
const SILENT_INTERVALS_MAXIMUM: u32 = 5;

/// A request, with the number of the connection that it is for. It is dropped if that connection has ended.
pub(crate) struct TaggedRequest {
    pub(crate) connection: u64,
    pub(crate) request: wire::ExecutorRequest,
}

/// The event loop's end of the link.
pub(crate) struct Link {
    pub(crate) orders: mpsc::Sender<TaggedRequest>,
    pub(crate) events: mpsc::Receiver<LinkEvent>,
}

/// Starts the link's task. `command` starts an executor.
pub(crate) fn start(socket: PathBuf, command: Vec<String>) -> Link {
    let (orders, incoming) = mpsc::channel(ORDERS_MAXIMUM);
    let (outgoing, events) = mpsc::channel(EVENTS_MAXIMUM);
    let silence = Arc::<AtomicU32>::default();
    tokio::spawn(end_when_hung(socket.clone(), Arc::clone(&silence)));
    let task =
        Task { socket, command, orders: incoming, events: outgoing, child: None, connection: 0, silence };
    tokio::spawn(task.run());
    Link { orders, events }
}

struct Task {
    socket: PathBuf,
    command: Vec<String>,
    orders: mpsc::Receiver<TaggedRequest>,
    events: mpsc::Sender<LinkEvent>,
    /// The executor that this daemon started, kept for reaping.
    child: Option<Child>,
    connection: u64,
    /// Number of ping intervals since the executor's last message.
    silence: Arc<AtomicU32>,
}

/// Kills an executor that listens but does not reply. A hung executor monitors nothing, and the next one resumes from its
/// journal.
async fn end_when_hung(socket: PathBuf, silence: Arc<AtomicU32>) {
    loop {
        tokio::time::sleep(PING_INTERVAL).await;
        if silence.fetch_add(1, Ordering::Relaxed) + 1 < SILENT_INTERVALS_MAXIMUM {
            continue;
        }
        silence.store(0, Ordering::Relaxed);
        let listener = UnixStream::connect(&socket).await.and_then(|stream| stream.peer_cred());
        let Some(pid @ 1..) = listener.ok().and_then(|peer| u32::try_from(peer.pid()?).ok()) else {
            continue;
        };
        tracing::error!(pid, "the executor does not answer, so it is killed and replaced");
        if let Err(error) = PidFd::open(pid).and_then(|process| process.signal(Signal::KILL)) {
            tracing::error!(%error, "cannot kill the executor");
        }
    }
}

/// Applies [`equip_operation`] if the request is an operation.
fn equip(request: &mut wire::ExecutorRequest) {
    if let wire::ExecutorRequest::Execute(operation) = request {
        equip_operation(operation);
    }
}

/// Adapts an operation on a bundle's container to this host: mounts `hafen` into it and, on start, limits the size of its folder
/// in `/run`.
pub(crate) fn equip_operation(operation: &mut wire::Operation) {
    if let Some(node) = operation.meta.get(BUNDLE_NODE)
        && let Ok(program) = std::env::current_exe()
    {
        crate::bundles::equip(&mut operation.parameters, node, &program);
        if operation.task == hafen_operation_name::OperationName::Start
            && let Err(error) =
                hafen_remote_link::container::limit_folder(&hafen_system::Paths::default(), node)
        {
            tracing::warn!(%error, "the container of {node} can fill /run, because its folder cannot be mounted");
        }
    }
}

/// The event loop has ended, so the link ends too.
struct LoopGone;

impl Task {
    async fn run(mut self) {
        loop {
            let (sender, receiver, recovered) = self.connect().await;
            let reason = match self.serve(sender, receiver, recovered).await {
                Ok(reason) => reason,
                Err(LoopGone) => return,
            };
            if self.events.send(LinkEvent::Lost { reason }).await.is_err() {
                return;
            }
        }
    }

    async fn connect(&mut self) -> (RequestSender, EventReceiver, bool) {
        let mut tries = 0;
        loop {
            match connect(&self.socket).await {
                Ok((sender, receiver, welcome)) => {
                    return (sender, receiver, !welcome.recovered.is_empty());
                }
                Err(error) if tries % TRIES_PER_START == 0 => {
                    tracing::warn!("{error}; an executor is started");
                    self.start_executor();
                }
                Err(_) => {}
            }
            self.silence.store(0, Ordering::Relaxed);
            tries = tries.wrapping_add(1);
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Starts an executor in its own session. If one is already running, the new one exits.
    fn start_executor(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.try_wait();
        }
        let Some((program, arguments)) = self.command.split_first() else { return };
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::null()).current_dir("/").new_session();
        match command.spawn() {
            Ok(child) => self.child = Some(child),
            Err(error) => tracing::error!("cannot start {program}: {error}"),
        }
    }

    /// Serves one connection, and returns the reason why it ended.
    async fn serve(
        &mut self,
        mut sender: RequestSender,
        mut receiver: EventReceiver,
        recovered: bool,
    ) -> Result<String, LoopGone> {
        self.connection += 1;
        if let Err(error) = sender.send(&wire::ExecutorRequest::List).await {
            return Ok(error.to_string());
        }
        let mut session = Session::new(self.connection, recovered);
        let mut pings = tokio::time::interval(PING_INTERVAL);
        pings.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let request = tokio::select! {
                order = self.orders.recv() => {
                    let Some(TaggedRequest { connection, mut request }) = order else { return Err(LoopGone) };
                    equip(&mut request);
                    (connection == self.connection).then_some(request)
                }
                // The ping: a request that has no effect, and that executors of all releases answer.
                _ = pings.tick() => Some(wire::ExecutorRequest::CancelRecurring { resource: String::new(), task: "".into(), interval_ms: 0 }),
                event = receiver.receive() => {
                    self.silence.store(0, Ordering::Relaxed);
                    match event.map(|event| session.read(event)) {
                        Ok(Some(event)) => self.notify_loop(event).await?,
                        Ok(None) => {}
                        Err(error) => return Ok(error.to_string()),
                    }
                    None
                }
            };
            if let Some(request) = request
                && let Err(error) = sender.send(&request).await
            {
                return Ok(error.to_string());
            }
        }
    }

    async fn notify_loop(&self, event: LinkEvent) -> Result<(), LoopGone> {
        self.events.send(event).await.map_err(|_| LoopGone)
    }
}
