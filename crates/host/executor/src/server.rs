//! The executor's process: the loop that carries out the engine's decisions. Agents keep running and results are kept while no
//! daemon is connected, so a restart of the daemon disturbs no resource. At startup, the executor first takes over the watchdog,
//! then ends its predecessor's agents, and only then accepts a daemon.

mod guarding;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use hafen_agent_runner::{
    Agents, FenceInvocation, Invocation, NotStarted, OcfExitCode, OpStatus, RunningAgent, metadata_of,
};
use hafen_operation_name::OperationName;
use hafen_sys::{ProcessIdentity, become_subreaper, boot_id, reap_child};
use tokio::net::UnixListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::sleep_until;
use tracing::{error, info, warn};

use crate::config::{ExecutorConfig, QuickCheck};
use crate::connection::{DaemonConnection, Incoming, serve};
use crate::engine::{Engine, Input, Now, Output};
use crate::excerpt::end_of;
use crate::guard::{Guard, GuardThread, uptime_ms};
use crate::hung::HangDetector;
use crate::journal::Journal;
use crate::recovery::end_left_processes;
use crate::state::AgentRun;
use crate::surroundings::{adopted_children, is_allowed, listen};
use crate::wire::{
    End, ExecutorEvent, ExecutorRequest, FenceOperation, Operation, OperationKey, PROTOCOL_VERSION,
};

/// A fatal error of the executor.
#[derive(Debug, thiserror::Error)]
pub enum ExecutorError {
    #[error("the executor's journal {}: {source}", .path.display())]
    Journal { path: PathBuf, source: io::Error },
    #[error("the executor's socket {}: {source}", .path.display())]
    Socket { path: PathBuf, source: io::Error },
    #[error("the executor cannot be set up: {0}")]
    System(#[from] io::Error),
}

/// Runs an executor in this process until it is asked to exit. It blocks, and must be called outside of any tokio runtime. It
/// reaps every child of this process.
pub fn run(config: ExecutorConfig) -> Result<(), ExecutorError> {
    become_subreaper()?;
    let journal_error = |source| ExecutorError::Journal { path: config.journal.clone(), source };
    // The daemon starts a successor only while it allows feeding.
    let allowed_until_ms = config.predecessor.map(|_| uptime_ms() + config.daemon_restart_timeout_ms);
    config.predecessor.map(crate::takeover::await_end_of).transpose()?;
    // The lock is held until the process ends, because the guard's thread runs until then.
    std::mem::forget(Journal::lock(&config.journal).map_err(journal_error)?);
    // This comes first, because the watchdog may be about to reset the host.
    let guard = GuardThread::start(|wake| Guard::start(&config, &boot_id()?, allowed_until_ms, wake))?;
    let (mut journal, replay) = Journal::open(&config.journal).map_err(journal_error)?;
    if replay.records_lost > 0 {
        warn!(records = replay.records_lost, "records of the journal could not be read");
    }
    let clock = Clock(Instant::now());
    for group in end_left_processes(&replay.state)? {
        error!(group, "a process group of a lost executor does not end");
    }
    let (engine, recovered) = Engine::recover(replay.state, config.concurrent_runs_limit, clock.now());
    if let Err(error) = journal.compact(engine.state()) {
        warn!(%error, "the journal could not be rewritten");
    }
    let welcome = ExecutorEvent::Welcome {
        protocol: PROTOCOL_VERSION,
        executor_pid: std::process::id(),
        boot_id: boot_id()?,
        recovered: recovered.clone(),
        journal_records_lost: replay.records_lost,
        knows_monitor_now: true,
        knows_abort: true,
    };
    log_recovered(&recovered);
    hafen_sys::raise_thread_priority();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = listen(&config.socket)
            .await
            .map_err(|source| ExecutorError::Socket { path: config.socket.clone(), source })?;
        let (ended, ends) = mpsc::unbounded_channel();
        let shell = Shell {
            guard,
            hung_daemon_limit: config.hung_daemon_limit,
            quick_check: config.quick_check,
            engine,
            journal,
            agents: config.agents,
            clock,
            welcome,
            ended,
            daemon: None,
            own: BTreeSet::new(),
            metadata_runs: 0,
            hears_of_starts: false,
            hears_of_lease: false,
        };
        let result = shell.run(listener, ends).await;
        let _ = fs::remove_file(&config.socket);
        result
    })
}

fn log_recovered(recovered: &[OperationKey]) {
    for OperationKey { resource, task, interval_ms } in recovered {
        warn!(resource, task = task.as_str(), interval_ms, "a lost executor left this operation under way");
    }
}

#[derive(Clone, Copy, Debug)]
struct Clock(Instant);

impl Clock {
    fn now(self) -> Now {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Now { monotonic_ms: self.0.elapsed().as_millis() as u64, wall_seconds: wall.as_secs() }
    }

    fn instant(self, monotonic_ms: u64) -> Instant {
        self.0 + Duration::from_millis(monotonic_ms)
    }
}

/// The end of an agent's run, a quick check or a metadata request.
#[derive(Debug)]
enum Completion {
    Run { run: u64, pid: Option<u32>, end: End },
    Check { run: u64, call_id: u64, operation: Box<Operation>, has_passed: bool },
    Metadata { connection: u64, request_id: u64, pid: Option<u32>, outcome: Result<String, String> },
}

struct Shell {
    guard: GuardThread,
    hung_daemon_limit: Option<Duration>,
    quick_check: fn(&Operation) -> Option<QuickCheck>,
    engine: Engine,
    journal: Journal,
    agents: Agents,
    clock: Clock,
    welcome: ExecutorEvent,
    ended: mpsc::UnboundedSender<Completion>,
    daemon: Option<DaemonConnection>,
    /// Children that a task here waits for. All other children are adopted orphans.
    own: BTreeSet<u32>,
    metadata_runs: usize,
    /// Whether the daemon knows [`ExecutorEvent::Starts`].
    hears_of_starts: bool,
    /// Whether it knows [`ExecutorEvent::Lease`].
    hears_of_lease: bool,
}

/// Limit of requests that wait to be handled.
const QUEUED_REQUESTS_LIMIT: usize = 64;
/// Limit of concurrent connections.
const CONNECTIONS_LIMIT: usize = 16;
/// Limit of concurrent metadata requests.
const METADATA_RUNS_LIMIT: usize = 16;
/// Interval at which an executor that delays its exit checks whether it still has to.
const STAY_CHECK_INTERVAL_MS: u64 = 200;
/// Time for sending the last events before the executor exits.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(200);

impl Shell {
    async fn run(
        mut self,
        listener: UnixListener,
        mut ends: mpsc::UnboundedReceiver<Completion>,
    ) -> Result<(), ExecutorError> {
        let (incoming, mut requests) = mpsc::channel(QUEUED_REQUESTS_LIMIT);
        let mut connections: BTreeMap<u64, JoinHandle<()>> = BTreeMap::new();
        let mut next_connection = 0;
        let mut children = signal(SignalKind::child())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let (mut terminations, mut exit_due) = (0, None);
        info!(pid = std::process::id(), "the executor accepts a daemon");
        loop {
            self.take_guard_news();
            if self.carry_out() {
                exit_due.get_or_insert_with(Instant::now);
            }
            if exit_due.is_some_and(|since| !self.has_to_stay(since)) {
                tokio::time::sleep(FLUSH_TIMEOUT).await;
                return Ok(());
            }
            if let Some(pulse) = self.daemon.as_mut().and_then(|daemon| daemon.pulse.as_mut()) {
                pulse.check();
            }
            let stay_due_ms = exit_due.map(|_| self.clock.now().monotonic_ms + STAY_CHECK_INTERVAL_MS);
            let due = self.engine.poll_timeout().into_iter().chain(stay_due_ms).min();
            let pulse = self.daemon.as_ref().and_then(|daemon| daemon.pulse.as_ref()).map(HangDetector::due);
            let due = due.map(|at_ms| self.clock.instant(at_ms)).into_iter().chain(pulse).min();
            tokio::select! {
                accepted = listener.accept(), if connections.len() < CONNECTIONS_LIMIT => {
                    if let Ok((stream, _)) = accepted && is_allowed(&stream) {
                        next_connection += 1;
                        connections.insert(next_connection, serve(next_connection, stream, incoming.clone()));
                    }
                }
                Some(request) = requests.recv() => {
                    if let Incoming::Closed(id, _) = &request {
                        connections.remove(id);
                    }
                    if let Some(id) = self.incoming(request) && let Some(task) = connections.remove(&id) {
                        task.abort();
                    }
                }
                Some(ended) = ends.recv() => self.ended(ended),
                () = self.guard.news() => {}
                _ = children.recv() => self.reap_orphans(),
                _ = terminate.recv() => {
                    terminations += 1;
                    if terminations > 1 {
                        return Ok(());
                    }
                    info!("shutdown requested, waiting for running operations");
                    self.feed(Input::Request(ExecutorRequest::Shutdown));
                }
                () = until(due) => self.feed(Input::Timeout),
            }
        }
    }

    fn feed(&mut self, input: Input) {
        self.engine.handle(self.clock.now(), input);
    }

    /// Handles an event of a connection. Returns the id of a connection to close, if any.
    fn incoming(&mut self, incoming: Incoming) -> Option<u64> {
        match incoming {
            Incoming::Daemon(id, write, peer) => {
                let before = self.daemon.replace(DaemonConnection::new(id, write, peer));
                (self.hears_of_starts, self.hears_of_lease) = (false, false);
                info!(replaced = before.is_some(), "a daemon has connected");
                self.guard.change(Guard::daemon_started);
                let welcome = self.welcome.clone();
                self.send_event(&welcome);
                self.feed(Input::Connected);
                before.map(|before| before.id)
            }
            Incoming::Request(id, request) if self.daemon.as_ref().is_some_and(|daemon| daemon.id == id) => {
                self.daemon_speaks(matches!(request, ExecutorRequest::Report { .. }));
                match request {
                    ExecutorRequest::Metadata { request_id, agent } => {
                        self.start_metadata(id, request_id, &agent)
                    }
                    ExecutorRequest::Abort { transition_key } => {
                        crate::recovery::abort(self.engine.state(), &transition_key);
                    }
                    ExecutorRequest::Report {
                        allow_watchdog,
                        watchdog_timeout_ms,
                        watchdog_limit_ms,
                        lifetime,
                        knows_lease,
                        lease,
                    } => {
                        if knows_lease {
                            self.daemon_knows_lease();
                        }
                        self.reported(
                            allow_watchdog,
                            watchdog_timeout_ms,
                            watchdog_limit_ms,
                            lifetime,
                            lease.map(|order| *order),
                        );
                    }
                    request => self.feed(Input::Request(request)),
                }
                None
            }
            Incoming::Request(..) => None,
            Incoming::Inspection(trial, asker) => {
                self.inspect(trial, asker);
                None
            }
            Incoming::Closed(id, reason) => {
                if self.daemon.as_ref().is_some_and(|daemon| daemon.id == id) {
                    info!(reason, "the daemon is gone; operations go on");
                    self.guard.change(Guard::daemon_ended);
                    self.daemon = None;
                }
                None
            }
        }
    }

    /// Records a sign of life. Hang detection begins with the daemon's first report, since it reports every few seconds from then
    /// on.
    fn daemon_speaks(&mut self, reports: bool) {
        let Some((daemon, limit)) = self.daemon.as_mut().zip(self.hung_daemon_limit) else { return };
        match &mut daemon.pulse {
            Some(pulse) => pulse.beats(),
            None if reports => {
                daemon.pulse = daemon.peer.as_ref().and_then(|peer| HangDetector::of(peer, limit))
            }
            None => {}
        }
    }

    fn send_event(&mut self, event: &ExecutorEvent) {
        if let Some(daemon) = &self.daemon
            && let Err(error) = daemon.send(event)
        {
            warn!(%error, "the daemon does not take events: it loses its connection");
            self.daemon = None;
        }
    }

    /// Carries out the engine's outputs. Returns whether the executor is to exit.
    fn carry_out(&mut self) -> bool {
        while let Some(output) = self.engine.poll_output() {
            match output {
                Output::RecordAcceptance(call_id, record) => {
                    let written = self.journal.append(&record).map_err(|error| error.to_string());
                    self.feed(Input::Recorded(call_id, written));
                }
                Output::Record(record) => {
                    if let Err(error) = self.journal.append(&record) {
                        error!(%error, "the journal cannot be written");
                    }
                }
                Output::Run(run, call_id, operation) => self.check_or_run(run, call_id, operation),
                Output::RunFence(run, call_id, operation) => self.run_fence_agent(run, call_id, operation),
                Output::Send(event) => self.send_event(&event),
                Output::Exit => return true,
            }
        }
        if self.journal.wants_compaction()
            && let Err(error) = self.journal.compact(self.engine.state())
        {
            warn!(%error, "the journal could not be rewritten");
        }
        false
    }

    fn check_or_run(&mut self, run: u64, call_id: u64, operation: Operation) {
        if operation.task == OperationName::Monitor
            && operation.interval_ms > 0
            && let Some(check) = (self.quick_check)(&operation)
        {
            let (ended, operation) = (self.ended.clone(), Box::new(operation.clone()));
            let work = move || {
                ended.send(Completion::Check { run, call_id, operation, has_passed: check() }).is_ok()
            };
            if std::thread::Builder::new().spawn(work).is_ok() {
                return;
            }
        }
        self.run_agent(run, call_id, operation);
    }

    fn run_agent(&mut self, run: u64, call_id: u64, operation: Operation) {
        let may_run_unrecorded = operation.may_run_unrecorded();
        let Operation { resource, agent, task, timeout_ms, parameters, meta, .. } = operation;
        let timeout = Duration::from_millis(timeout_ms);
        let invocation = Invocation { agent, resource, task: task.to_string(), parameters, meta, timeout };
        let agents = self.agents.clone();
        self.start(run, call_id, may_run_unrecorded, |announce| agents.start(&invocation, announce));
    }

    fn run_fence_agent(&mut self, run: u64, call_id: u64, operation: FenceOperation) {
        let FenceOperation { device, agent, action, target, port, parameters, timeout_ms, .. } = operation;
        let timeout = Duration::from_millis(timeout_ms);
        let fencing = FenceInvocation { agent, action, target, port, parameters, timeout };
        let agents = self.agents.clone();
        self.start(run, call_id, true, |announce| agents.start_device(&device, &fencing, announce));
    }

    fn start(
        &mut self,
        run: u64,
        call_id: u64,
        may_run_unrecorded: bool,
        start: impl Fn(Option<hafen_agent_runner::AnnounceTo>) -> Result<RunningAgent, Box<NotStarted>>,
    ) {
        let started_at_seconds = self.clock.now().wall_seconds;
        let mut started = match self.journal.announcement(run, call_id) {
            Ok(announce) => start(Some(announce)),
            Err(error) => {
                return self.feed(Input::Ended(run, End::not_recorded(&error.to_string(), self.clock.now())));
            }
        };
        if started.as_ref().is_err_and(|not_started| not_started.could_not_announce) {
            let _ = self.journal.cut_torn_line();
            started = match started {
                _ if may_run_unrecorded => start(None),
                Err(not_started) => {
                    let reason = not_started.outcome.exit_reason.unwrap_or_default();
                    return self.feed(Input::Ended(run, End::not_recorded(&reason, self.clock.now())));
                }
                Ok(running) => Ok(running),
            };
        }
        match started {
            Ok(running) => self.watch(run, call_id, running, started_at_seconds),
            Err(not_started) => self.feed(Input::Ended(run, end_of(not_started.outcome, started_at_seconds))),
        }
    }

    fn watch(&mut self, run: u64, call_id: u64, running: RunningAgent, started_at_seconds: u64) {
        let pid = running.pid();
        self.own.extend(pid);
        if let Some(Ok(ProcessIdentity { pid, start_time_ticks })) = pid.map(ProcessIdentity::of) {
            self.feed(Input::Started(run, AgentRun { call_id, pid, start_time_ticks }));
        }
        let ended = self.ended.clone();
        tokio::spawn(async move {
            let end = end_of(running.end().await, started_at_seconds);
            let _ = ended.send(Completion::Run { run, pid, end });
        });
    }

    fn start_metadata(&mut self, connection: u64, request_id: u64, agent: &hafen_agent_runner::AgentName) {
        if self.metadata_runs >= METADATA_RUNS_LIMIT {
            let outcome = Err("too many agents are asked for their metadata at the same time".to_owned());
            return self.send_event(&ExecutorEvent::Metadata { request_id, outcome });
        }
        let ended = self.ended.clone();
        match self.agents.start_metadata(agent) {
            Ok(running) => {
                let (pid, agent) = (running.pid(), agent.clone());
                self.own.extend(pid);
                self.metadata_runs += 1;
                tokio::spawn(async move {
                    let outcome = metadata_of(&agent, running.end().await).map_err(|error| error.to_string());
                    let _ = ended.send(Completion::Metadata { connection, request_id, pid, outcome });
                });
            }
            Err(not_started) => {
                let outcome = metadata_of(agent, not_started.outcome).map_err(|error| error.to_string());
                self.send_event(&ExecutorEvent::Metadata { request_id, outcome });
            }
        }
    }

    fn ended(&mut self, ended: Completion) {
        match ended {
            Completion::Check { run, has_passed: true, .. } => {
                return self.feed(Input::Ended(
                    run,
                    End::bare(OcfExitCode::OK, OpStatus::Done, None, self.clock.now()),
                ));
            }
            Completion::Check { run, call_id, operation, .. } => self.run_agent(run, call_id, *operation),
            Completion::Run { run, pid, end } => {
                self.own.retain(|own| Some(*own) != pid);
                self.feed(Input::Ended(run, end));
            }
            Completion::Metadata { connection, request_id, pid, outcome } => {
                self.own.retain(|own| Some(*own) != pid);
                self.metadata_runs -= 1;
                if self.daemon.as_ref().is_some_and(|daemon| daemon.id == connection) {
                    self.send_event(&ExecutorEvent::Metadata { request_id, outcome });
                }
            }
        }
        // An orphan may have ended while its parent was still being waited for.
        self.reap_orphans();
    }

    /// Reaps the adopted processes that have ended.
    fn reap_orphans(&self) {
        for pid in adopted_children().into_iter().filter(|pid| !self.own.contains(pid)) {
            let _ = reap_child(pid);
        }
    }
}

async fn until(due: Option<Instant>) {
    match due {
        Some(due) => sleep_until(due.into()).await,
        None => std::future::pending().await,
    }
}
