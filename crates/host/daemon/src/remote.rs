//! `hafen remote`: the daemon of a remote node, a guest node or a bundle's container. It makes no decisions, and passes
//! operations to the same executor that hosts use. It accepts operations only from the session that connected last. Otherwise a
//! host that has lost the connection could still start resources here.

mod request_queue;
mod running;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Instant;
use std::{fs, thread};

use hafen_agent_runner::OcfExitCode;
use hafen_api::{AttributeMode, Request};
use hafen_check::prerequisites::find_missing_images;
use hafen_dispatch::{LinkEvent, to_operation};
use hafen_executor::wire;
use hafen_operation_name::OperationName;
use hafen_peer::calls::FindMissingImages;
use hafen_protocol::message::{Execute, OperationResult};
use hafen_remote_link::{Call, CallReply, Caller, RemotePort};
use hafen_system::{Host, HostError, Paths};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::sleep_until;

use self::request_queue::RequestQueue;
use self::running::Running;
use crate::DaemonError;
use crate::executor::{self, Link, TaggedRequest};
use crate::image_watch::pull;

/// Placeholder session while the node runs resources and its connection moves to another host.
const BETWEEN_HOSTS: &str = "-";

struct Remote {
    port: RemotePort,
    link: Link,
    /// Number of the current connection to the executor.
    connection: Option<u64>,
    request_queue: RequestQueue,
    /// The session whose operations are accepted. Empty if there is none and the cluster runs nothing here.
    session: String,
    /// Saves the session for the daemon's next run in the same boot.
    session_file: PathBuf,
    /// The calls that wait for an operation's result, by transition key, each with its session.
    waiting: BTreeMap<String, (String, oneshot::Sender<CallReply>)>,
    /// For each resource, the number of the last call that ran an operation on it.
    last_calls: BTreeMap<String, u64>,
    running: Running,
    /// The resources whose last start failed with "not installed".
    not_installed: BTreeSet<String>,
    /// The time of the shutdown request, in seconds since the Unix epoch.
    leaving: Option<u64>,
}

/// Runs the daemon until SIGTERM, and then until the cluster has stopped this node's resources. Blocks.
///
/// # Errors
/// If this node has not joined a cluster, or its port or socket is in use.
pub fn run(port: u16) -> Result<(), DaemonError> {
    // Open the port first, so that a second daemon fails here.
    runtime()?
        .block_on(async { serve(Remote::start(RemotePort::open(&Paths::default(), port).await)?).await })
}

/// Runs the daemon of a bundle's node until its container stops. Blocks.
///
/// # Errors
/// If called outside of such a container.
pub fn run_in_container() -> Result<(), DaemonError> {
    runtime()?.block_on(async {
        if std::process::id() == 1 {
            return crate::bundles::be_init()
                .await
                .map_err(DaemonError::system("run", crate::bundles::PROGRAM));
        }
        let mut remote = Remote::start(RemotePort::open_in_container(&Paths::default()))?;
        // A container has no boot that would create the agents' state folder.
        let _ = fs::create_dir_all(hafen_agent_runner::STATE_FOLDER);
        loop {
            remote.step(None).await;
        }
    })
}

fn runtime() -> Result<tokio::runtime::Runtime, DaemonError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(DaemonError::system("start", "the event loop"))
}

async fn serve(mut remote: Remote) -> Result<(), DaemonError> {
    let mut signals = signal(SignalKind::terminate()).map_err(DaemonError::system("await", "signals"))?;
    while remote.leaving.is_none() || !remote.session.is_empty() {
        remote.step(Some(&mut signals)).await;
    }
    remote.ask_executor(wire::ExecutorRequest::Shutdown).await;
    while remote.connection.is_some()
        && let Some(event) = remote.link.events.recv().await
    {
        remote.executor_event(event).await;
    }
    Ok(())
}

/// Answers a call with the result of slow work. That gets a thread of its own, since the runtime's end would wait for its pool.
fn answer_in_background(
    caller: Caller,
    work: impl FnOnce(&Host) -> Result<CallReply, HostError> + Send + 'static,
) {
    let (sender, result) = oneshot::channel();
    let _ = thread::Builder::new().spawn(move || {
        let _ = sender.send(Host::this(Paths::default()).and_then(|host| work(&host)));
    });
    tokio::spawn(async move {
        if let Ok(result) = result.await {
            caller
                .answer(&result.unwrap_or_else(|error| CallReply::Refused { why: error.to_string() }))
                .await;
        }
    });
}

impl Remote {
    fn start(port: Result<RemotePort, HostError>) -> Result<Self, DaemonError> {
        let paths = Paths::default();
        let port = port.map_err(|error| DaemonError::Remote(error.to_string()))?;
        let run_dir = paths.run_dir();
        hafen_sys::closed_folder(&run_dir).map_err(DaemonError::system("create", &run_dir))?;
        let program = std::env::current_exe().map_err(DaemonError::system("find", "this executable"))?;
        let (socket, journal) = (run_dir.join("executor.sock"), run_dir.join("executor.journal"));
        let [program, socket_text, journal] =
            [&program, &socket, &journal].map(|path| path.display().to_string());
        let command =
            vec![program, "executor".into(), "--socket".into(), socket_text, "--journal".into(), journal];
        let session_file = run_dir.join("session");
        let clients = paths.daemon_socket();
        Ok(Self {
            port,
            link: executor::start(socket, command),
            connection: None,
            request_queue: RequestQueue::listen(&clients)
                .map_err(DaemonError::system("listen at", &clients))?,
            session: fs::read_to_string(&session_file).unwrap_or_default(),
            session_file,
            waiting: BTreeMap::new(),
            last_calls: BTreeMap::new(),
            running: Running::default(),
            not_installed: BTreeSet::new(),
            leaving: None,
        })
    }

    /// Handles the next call, executor event, abort or shutdown signal.
    async fn step(&mut self, leave: Option<&mut Signal>) {
        let next_abort = self.running.next_abort();
        tokio::select! {
            Some(()) = async { sleep_until(next_abort?.into()).await; Some(()) } => {
                for transition_key in self.running.take_due_aborts(Instant::now()) {
                    self.ask_executor(wire::ExecutorRequest::Abort { transition_key }).await;
                }
            }
            Some((call, caller)) = self.port.calls.recv() => self.called(call, caller).await,
            Some(event) = self.link.events.recv() => self.executor_event(event).await,
            Some(()) = async { leave?.recv().await } => {
                tracing::info!("waiting until the cluster has stopped what runs here");
                self.leaving.get_or_insert(hafen_system::clock::wall_seconds());
            }
        }
    }

    async fn ask_executor(&self, request: wire::ExecutorRequest) {
        if let Some(connection) = self.connection {
            let _ = self.link.orders.send(TaggedRequest { connection, request }).await;
        }
    }

    /// Switches to a session. The file is written first, so that a restarted daemon cannot accept an earlier session again.
    fn obey(&mut self, session: String) -> CallReply {
        match hafen_sys::write_private(&self.session_file, session.as_bytes()) {
            Ok(()) => {
                self.session = session;
                CallReply::Done
            }
            Err(error) => {
                CallReply::Refused { why: format!("cannot write {}: {error}", self.session_file.display()) }
            }
        }
    }

    async fn called(&mut self, call: Call, caller: Caller) {
        let (sender, answered) = oneshot::channel();
        let answer = match call {
            Call::Ping => return caller.answer(&CallReply::Done).await,
            Call::Enter { node } => return drop(tokio::spawn(caller.relay_to(node))),
            Call::FindMissingImages { images } => {
                return answer_in_background(caller, move |host| {
                    let images = find_missing_images(host, FindMissingImages { images })?;
                    Ok(CallReply::MissingImages { images })
                });
            }
            Call::Pull { image } => {
                return answer_in_background(caller, move |host| {
                    pull(host, &image).map(|()| CallReply::Done)
                });
            }
            Call::Trust { authorities } => {
                let refusal = |error: HostError| CallReply::Refused { why: error.to_string() };
                return caller
                    .answer(&self.port.trust(&authorities).map_or_else(refusal, |()| CallReply::Done))
                    .await;
            }
            Call::Check { session } | Call::Close { session, .. } | Call::Run { session, .. }
                if session != self.session || session.is_empty() =>
            {
                return caller.answer(&CallReply::Disowned).await;
            }
            // Relay no requests yet: the host has no record of this node until it gets the reply.
            Call::Connect { session } => return caller.answer(&self.obey(session)).await,
            Call::Close { empty, .. } => {
                return caller.answer(&self.obey(if empty { "" } else { BETWEEN_HOSTS }.to_owned())).await;
            }
            Call::Check { .. } => Some((sender, CallReply::Done)),
            Call::Run { order, .. } => self.begin(&order, caller.number, sender).await,
        };
        self.end_earlier_calls();
        if let Some((sender, answer)) = answer {
            let _ = sender.send(answer);
        }
        let own_request = self.leaving.map(|since| Request::SetAttribute {
            host: None,
            name: "shutdown".to_owned(),
            value: Some(since.to_string()),
            dampen_ms: None,
            mode: AttributeMode::Value,
        });
        tokio::spawn(self.request_queue.clone().relay(caller, own_request, answered));
    }

    /// Ends the calls of earlier sessions, because their hosts run no other operation of those resources meanwhile. That waits for a
    /// call of the new session: until the cluster has recorded that session, it would take their end for a failure of this node.
    fn end_earlier_calls(&mut self) {
        for (_, (_, sender)) in self.waiting.extract_if(.., |_, (session, _)| *session != self.session) {
            let _ = sender.send(CallReply::Disowned);
        }
    }

    /// Passes an operation to the executor. If it is refused, returns `sender` with the refusal.
    async fn begin(
        &mut self,
        order: &Execute,
        number: u64,
        sender: oneshot::Sender<CallReply>,
    ) -> Option<(oneshot::Sender<CallReply>, CallReply)> {
        let last = self.last_calls.entry(order.resource.clone()).or_default();
        let why = match to_operation(order) {
            // A start that its host has abandoned may arrive after the stop that followed it.
            _ if number < *last => "a later operation of this resource has overtaken it".to_owned(),
            _ if self.connection.is_none() => "its executor is starting".to_owned(),
            Err(why) => why,
            Ok(operation) => {
                *last = number;
                self.running.begin(order, Instant::now());
                self.waiting.insert(order.transition_key.clone(), (self.session.clone(), sender));
                self.ask_executor(wire::ExecutorRequest::Execute(operation)).await;
                return None;
            }
        };
        Some((sender, CallReply::Refused { why }))
    }

    /// Returns an operation's exit status and `op-status`. If both a start and the following stop fail with "not installed", the
    /// stop counts as successful. A guest node is not probed before its first start, and a failed stop would restart it again and
    /// again.
    fn outcome(&mut self, result: &OperationResult) -> (i32, i32) {
        let is_missing = result.rc == i32::from(OcfExitCode::NOT_INSTALLED.0);
        let resource = &result.order.resource;
        match result.order.task.as_str() {
            "start" if is_missing => drop(self.not_installed.insert(resource.clone())),
            "start" => drop(self.not_installed.remove(resource)),
            "stop" if is_missing && self.not_installed.contains(resource) => return (0, 0),
            _ => {}
        }
        (result.rc, result.op_status)
    }

    fn reply_for(&mut self, result: OperationResult) -> CallReply {
        let (rc, op_status) = self.outcome(&result);
        let OperationResult { order, exit_reason, output, .. } = result;
        self.running.ended(&order, (rc, op_status) == (0, 0));
        if order.task == OperationName::Monitor && self.running.is_half_done(&order.resource) {
            let reason = "its last operation did not finish, and no host waited for it any more".to_owned();
            return CallReply::Ended { rc: i32::from(OcfExitCode::ERROR.0), op_status: 0, reason, output };
        }
        CallReply::Ended { rc, op_status, reason: exit_reason, output }
    }

    /// Handles an event of the executor. A result that no call waits for is reported again when its host repeats the call.
    async fn executor_event(&mut self, event: LinkEvent) {
        let (key, answer) = match event {
            LinkEvent::Connected { connection, accepted, results, .. } => {
                self.running.resume(&accepted);
                self.connection = Some(connection);
                for result in results {
                    self.ask_executor(wire::ExecutorRequest::Acknowledge { sequence: result.sequence }).await;
                }
                return;
            }
            LinkEvent::Lost { reason } => {
                tracing::warn!("the executor is lost: {reason}");
                self.connection = None;
                return self.waiting.clear();
            }
            LinkEvent::Ended(result) => {
                self.ask_executor(wire::ExecutorRequest::Acknowledge { sequence: result.sequence }).await;
                (result.order.transition_key.clone(), self.reply_for(*result))
            }
            LinkEvent::Refused { transition_key, reason, .. } => {
                self.running.refused(&transition_key);
                (transition_key, CallReply::Refused { why: reason })
            }
            _ => return,
        };
        if let Some((_, sender)) = self.waiting.remove(&key) {
            let _ = sender.send(answer);
        }
    }
}
