//! The daemon's link to the executor. The executor outlives the daemon, so the link connects to a running one, starts one only if
//! that fails, and reconnects after a loss. Each request is tagged with its connection, and is dropped if that has ended, so a
//! new executor never gets a stale one. An executor that stays silent is killed and replaced, because it would monitor nothing.

pub(crate) mod host_settings;
mod replacement;

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use hafen_dispatch::{LinkEvent, Session};
use hafen_executor::client::{EventReceiver, ExecutorWelcome, RequestSender, connect};
use hafen_executor::wire;
use hafen_protocol::remote::BUNDLE_NODE;
use hafen_sys::{CommandHooks, PidFd, Signal};
use tokio::net::UnixStream;
use tokio::sync::mpsc;

use replacement::{Replacement, Step};

/// Capacity of the queue of requests for the executor.
pub(crate) const ORDERS_MAXIMUM: usize = 256;
/// Capacity of the queue of events for the event loop.
const EVENTS_MAXIMUM: usize = 256;
/// Delay between two attempts to connect.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// Number of attempts to connect before another executor is started. An executor needs some time until it listens.
const TRIES_PER_START: u32 = 100;
/// The same if the executor that was started last has ended. The watchdog may be running.
const TRIES_PER_FAILED_START: u32 = 10;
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
    let task = Task {
        socket,
        command,
        orders: incoming,
        events: outgoing,
        children: Vec::new(),
        has_started: false,
        connection: 0,
        silence,
    };
    tokio::spawn(task.run());
    Link { orders, events }
}

struct Task {
    socket: PathBuf,
    command: Vec<String>,
    orders: mpsc::Receiver<TaggedRequest>,
    events: mpsc::Sender<LinkEvent>,
    /// The executors that this daemon started, kept for reaping.
    children: Vec<Child>,
    /// Whether this daemon has started an executor. One from before may run an earlier program.
    has_started: bool,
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
        && let Ok(program) = hafen_system::host::own_program()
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

/// Waits for the next request of a replacement. Never completes without one.
async fn due(replacement: &mut Option<Replacement>) -> wire::ExecutorRequest {
    match replacement {
        Some(replacement) => replacement.due().await,
        None => std::future::pending().await,
    }
}

/// The event loop has ended, so the link ends too.
struct LoopGone;

impl Task {
    async fn run(mut self) {
        let mut is_successor_coming = false;
        loop {
            let (sender, receiver, welcome) = self.connect(is_successor_coming).await;
            let program = self.command.first().filter(|_| !self.has_started);
            let mut replacement =
                program.and_then(|program| Replacement::if_outdated(welcome.executor_pid, program));
            let Ok(mut reason) = self.serve(sender, receiver, &welcome, &mut replacement).await else {
                return;
            };
            let successor = replacement.and_then(Replacement::finish);
            is_successor_coming = successor.is_some();
            if let Some(successor) = successor {
                reason = "the installed program replaces it".to_owned();
                self.has_started = true;
                self.children.push(successor);
            }
            if self.events.send(LinkEvent::Lost { reason }).await.is_err() {
                return;
            }
        }
    }

    async fn connect(
        &mut self,
        is_successor_coming: bool,
    ) -> (RequestSender, EventReceiver, ExecutorWelcome) {
        let mut tries = u32::from(is_successor_coming);
        loop {
            self.children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
            let tries_per_start =
                if self.children.is_empty() { TRIES_PER_FAILED_START } else { TRIES_PER_START };
            match connect(&self.socket).await {
                Ok(connection) => return connection,
                Err(error) if tries.is_multiple_of(tries_per_start) => {
                    tracing::warn!("{error}; an executor is started");
                    self.has_started = true;
                    let child = self.start_executor(None);
                    self.children.extend(child);
                }
                Err(_) => {}
            }
            self.silence.store(0, Ordering::Relaxed);
            tries = tries.wrapping_add(1);
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Starts an executor in its own session. If one is already running, the new one exits, unless that is its `predecessor`.
    fn start_executor(&self, predecessor: Option<u32>) -> Option<Child> {
        let (program, arguments) = self.command.split_first()?;
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::null()).current_dir("/").new_session();
        if let Some(pid) = predecessor {
            command.args(["--replace", &pid.to_string()]).stdout(Stdio::piped());
        }
        command.spawn().inspect_err(|error| tracing::error!("cannot start {program}: {error}")).ok()
    }

    /// Passes an event to the replacement, and returns the request that follows from it.
    fn follow(
        &self,
        replacement: &mut Replacement,
        event: &wire::ExecutorEvent,
    ) -> Option<wire::ExecutorRequest> {
        match replacement.read(event)? {
            Step::Shutdown => Some(wire::ExecutorRequest::Shutdown),
            Step::StartSuccessor(pid) => {
                replacement.started(self.start_executor(Some(pid)));
                None
            }
        }
    }

    /// Serves one connection, and returns the reason why it ended.
    async fn serve(
        &mut self,
        mut sender: RequestSender,
        mut receiver: EventReceiver,
        welcome: &ExecutorWelcome,
        replacement: &mut Option<Replacement>,
    ) -> Result<String, LoopGone> {
        self.connection += 1;
        if let Err(error) = sender.send(&wire::ExecutorRequest::List).await {
            return Ok(error.to_string());
        }
        let mut session = Session::new(self.connection, !welcome.recovered.is_empty());
        let mut pings = tokio::time::interval(PING_INTERVAL);
        pings.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let request = tokio::select! {
                order = self.orders.recv() => {
                    let Some(TaggedRequest { connection, mut request }) = order else { return Err(LoopGone) };
                    equip(&mut request);
                    let is_due = connection == self.connection && replacement.as_mut().is_none_or(|one| one.admits(&request));
                    (is_due && welcome.knows(&request)).then_some(request)
                }
                request = due(replacement) => Some(request),
                // The ping: a request that has no effect, and that executors of all releases answer.
                _ = pings.tick() => Some(wire::ExecutorRequest::CancelRecurring { resource: String::new(), task: "".into(), interval_ms: 0 }),
                event = receiver.receive() => {
                    self.silence.store(0, Ordering::Relaxed);
                    let request = replacement.as_mut().zip(event.as_ref().ok()).and_then(|(one, event)| self.follow(one, event));
                    match event.map(|event| session.read(event)) {
                        Ok(Some(event)) => self.notify_loop(event).await?,
                        Ok(None) => {}
                        Err(error) => return Ok(error.to_string()),
                    }
                    request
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
