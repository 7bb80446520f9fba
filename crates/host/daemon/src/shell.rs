//! The daemon's event loop. It feeds inputs to the node, executes its outputs, and sleeps until the next deadline. Outputs are
//! executed in order, and one whose queue is full holds back those behind it, because the node relies on that order. The loop
//! itself must not wait for the store or the executor: the other members would count a silent daemon as hung.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::time::Duration;

use hafen_agent_runner::Agents;
use hafen_api::{Event, EventKind, Reply, Request};
use hafen_bus::{Bus, BusError};
use hafen_cib::acl::User;
use hafen_dispatch::{Dispatcher, LinkEvent};
use hafen_node::api::{Input, Output};
use hafen_node::{Identity, Node, Settings};
use hafen_protocol::{Delivery, HostId, MemberId, StateMachine};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::alerts::Alerts;
use crate::backups::Backups;
use crate::bus::{self, Engine, InjectedNetwork};
use crate::chain_watch::ChainWatch;
use crate::clients::{self, ClientEvent, ReplyTo};
use crate::clock;
use crate::config::{BusConfig, DaemonConfig};
use crate::consoles::Consoles;
use crate::copies::CopySearch;
use crate::error::DaemonError;
use crate::executor::{self, Link};
use crate::guest_watch::GuestWatch;
use crate::image_watch::ImageWatch;
use crate::log::EventLog;
use crate::membership_watch::MembershipWatch;
use crate::memory::{Memory, next_incarnation};
use crate::metrics::Metrics;
use crate::notify::Notify;
use crate::probes::Probes;
use crate::site::SiteWatch;
use crate::storage::{self, Storage};
use crate::vm_watch::VmWatch;

mod dispatch;
mod leaving;
mod load;
mod manual_fence;
mod membership;
mod settings;
mod task_requests;
mod tasks;

use settings::{executor_command, identity_and_settings};

/// Number of outputs that are executed before the next input is handled.
const OUTPUTS_PER_TURN: usize = 512;
/// Delay before retrying an output whose queue was full.
const BLOCKED_PAUSE: Duration = Duration::from_millis(2);
/// Interval of the checks of this host's membership, its VMs and the site.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Interval at which free memory is returned to the kernel.
const RELEASE_INTERVAL: Duration = Duration::from_secs(30);

/// Runs a host's daemon until it has left the cluster. Blocks. `agents` must be those of its executor.
pub fn run(
    config: DaemonConfig,
    agents: Agents,
    network: Option<InjectedNetwork>,
) -> Result<(), DaemonError> {
    if matches!(config.bus, BusConfig::Corosync { .. }) {
        hafen_sys::raise_thread_priority();
    }
    hafen_sys::limit_free_memory();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(DaemonError::system("start", "the event loop"))?;
    let power_off = runtime.block_on(serve(bus::complete(config)?, agents, network))?;
    // This closes the clients' connections.
    drop(runtime);
    if let Some(power_off) = power_off {
        power_off.wait();
    }
    Ok(())
}

async fn serve(
    config: DaemonConfig,
    agents: Agents,
    network: Option<InjectedNetwork>,
) -> Result<Option<leaving::PowerOff>, DaemonError> {
    for folder in [&config.run_dir, &config.store_dir] {
        hafen_sys::closed_folder(folder).map_err(DaemonError::system("create", folder))?;
    }
    let _lock = lock(&config)?;
    // Refuse only the first start. A restarted daemon must continue even if Pacemaker runs, or the host would be fenced.
    let is_first = matches!(config.bus, BusConfig::Corosync { .. }) && !config.executor_socket().exists();
    if is_first && hafen_system::surroundings::pacemaker_runs(&hafen_system::Paths::default()) {
        return Err(DaemonError::Pacemaker);
    }
    let engine = Engine::prepare(&config, network).await?;
    let mut shell = Shell::start(&config, engine, CopySearch::start(agents))?;
    shell.record_reset(&config);
    let mut signals = signal(SignalKind::terminate()).map_err(DaemonError::system("await", "signals"))?;
    loop {
        shell.pass_samples(false);
        shell.exchange_tasks();
        let pause = shell.drain();
        shell.notify.exchange(&shell.node, &mut shell.log);
        shell.backups.observe(&shell.node);
        if let Some(reason) = shell.exit.take() {
            return shell.end(reason).await;
        }
        let until = pause.map(|pause| Instant::now() + pause).unwrap_or_else(|| shell.next_deadline());
        tokio::select! {
        delivery = receive(&mut shell.bus) => match delivery {
                        Some(delivery) => shell.deliver(delivery),
                        None => return shell.end("its bus has ended".to_owned()).await,
                    },
                    Some(event) = shell.link.events.recv() => shell.executor_event(event),
                    Some(ended) = shell.storage.ended.recv() => shell.storage_ended(ended),
                    Some(event) = shell.clients.recv() => shell.client_event(event),
                    Some(usage) = shell.metrics.usage.recv() => shell.feed(Input::Usage(Box::new(usage))),
                    Some(result) = shell.copies.results.recv() => shell.feed(Input::Copies(result)),
                    Some(event) = shell.tasks.events.recv() => shell.tasks.handle(event),
                    Some(vm) = shell.guests.failed.recv() => shell.dispatcher.monitor_now(vm),
                    Ok(()) = shell.probes.samples.changed() => shell.pass_samples(true),
                    _ = signals.recv() => shell.leave(),
                    () = tokio::time::sleep_until(until) => shell.timeout(),
                }
    }
}

/// Waits for the next delivery. Never completes while the bus is not open.
async fn receive(bus: &mut Option<Bus>) -> Option<Delivery> {
    match bus {
        Some(bus) => bus.receiver.receive().await,
        None => std::future::pending().await,
    }
}

/// Takes the lock that prevents a second daemon on this host. The kernel releases it however the daemon ends.
fn lock(config: &DaemonConfig) -> Result<File, DaemonError> {
    let path = config.run_dir.join("daemon.lock");
    let file = hafen_sys::lock_file(&path).map_err(DaemonError::system("open the lock", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(fs::TryLockError::WouldBlock) => Err(DaemonError::Running(path)),
        Err(fs::TryLockError::Error(error)) => Err(DaemonError::system("lock", &path)(error)),
    }
}

struct Shell {
    node: Node,
    host: String,
    /// Opened only after the executor has reported its resources, because a member that cannot send its hello blocks all others.
    bus: Option<Bus>,
    /// The engine and member ID to open the bus with. `None` afterwards.
    engine: Option<(Engine, MemberId)>,
    storage: Storage,
    alerts: Alerts,
    notify: Notify,
    backups: Backups,
    storage_failures: u64,
    link: Link,
    executor_socket: std::path::PathBuf,
    dispatcher: Dispatcher,
    check_due: Instant,
    metrics: Metrics,
    /// Time of the next load sample.
    load_due: Instant,
    release_due: Instant,
    /// Operators' confirmations that a host is off, by request number. They wait for the fence devices' status.
    confirmations: BTreeMap<u64, manual_fence::ManualFenceConfirmation>,
    /// `proceed-without` requests that came right after the start, with their numbers.
    deferred: Vec<(u64, manual_fence::ManualFenceConfirmation)>,
    membership_watch: MembershipWatch,
    vm_watch: VmWatch,
    images: ImageWatch,
    chains: ChainWatch,
    guests: GuestWatch,
    copies: CopySearch,
    site: SiteWatch,
    probes: Probes,
    tasks: tasks::Tasks,
    last_check: membership::LastCheck,
    clients: mpsc::Receiver<ClientEvent>,
    /// The clients that wait for a reply, by request number, each with its connection's number.
    askers: BTreeMap<u64, (u64, ReplyTo)>,
    last_request: u64,
    log: EventLog,
    memory: Memory,
    /// An output whose queue was full.
    blocked: Option<Output>,
    leaving: leaving::ShutdownState,
    exit: Option<String>,
}

impl Shell {
    fn start(config: &DaemonConfig, engine: Engine, copies: CopySearch) -> Result<Self, DaemonError> {
        let (identity, settings) = identity_and_settings(config)?;
        let member = MemberId { host: identity.host, incarnation: identity.incarnation };
        let memory = Memory::new(&config.run_dir, &identity.boot_id);
        executor::host_settings::start(config, &identity.boot_id)
            .map_err(DaemonError::system("start", "the thread that reads corosync.conf"))?;
        let files = storage::load(&config.state_dir())?;
        let remembered = memory.load();
        let node = Node::new(identity, settings, &files, remembered.as_deref(), clock::now());
        let mut node =
            node.map_err(|detail| DaemonError::State { path: config.store_dir.clone(), detail })?;
        let tasks = tasks::Tasks::start(config, &mut node).map_err(DaemonError::system("start", "tasks"))?;
        let log = EventLog::open(&config.store_dir)
            .map_err(DaemonError::system("open the log in", &config.store_dir))?;
        let (events, latest) = log.reader();
        let socket = config.socket();
        let consoles =
            Consoles::open_to_others(&config.host, config.run_dir.join("consoles"), engine.console_sockets());
        let clients = clients::start(&socket, &config.store_dir, consoles, events, latest)
            .map_err(DaemonError::system("listen at", &socket))?;
        let storage = storage::start(config.state_dir());
        Ok(Self {
            chains: ChainWatch::new(config, &node),
            node,
            host: config.host.clone(),
            bus: None,
            engine: Some((engine, member)),
            storage: storage.map_err(DaemonError::system("start", "the storage thread"))?,
            alerts: Alerts::new(),
            notify: Notify::new(config),
            backups: Backups::new(config),
            storage_failures: 0,
            link: executor::start(config.executor_socket(), executor_command(config)?),
            executor_socket: config.executor_socket(),
            dispatcher: Dispatcher::new(config.host.clone(), clock::now()),
            check_due: Instant::now(),
            metrics: Metrics::start(config)
                .map_err(DaemonError::system("start", "the thread that measures the host's usage"))?,
            load_due: Instant::now(),
            release_due: Instant::now(),
            confirmations: BTreeMap::new(),
            deferred: Vec::new(),
            membership_watch: MembershipWatch::start(config),
            vm_watch: VmWatch::new(config),
            images: ImageWatch::new(config),
            guests: GuestWatch::start(config),
            copies,
            site: SiteWatch::new(config),
            probes: Probes::start(config),
            tasks,
            last_check: membership::LastCheck::default(),
            clients,
            askers: BTreeMap::new(),
            last_request: 0,
            log,
            memory,
            blocked: None,
            leaving: leaving::ShutdownState::default(),
            exit: None,
        })
    }

    fn feed(&mut self, input: Input) {
        self.node.handle(clock::now(), input);
    }

    /// The first call precedes the hello, which so announces that this host probes.
    fn pass_samples(&mut self, has_changed: bool) {
        if let Some(samples) = self.probes.poll(&self.node, has_changed) {
            self.feed(Input::Health(Box::new(samples)));
        }
    }

    /// Feeds a delivery to the node, and logs site events at once. A host that announces a network change is gone a moment later.
    fn deliver(&mut self, delivery: Delivery) {
        self.feed(Input::Bus(delivery));
        for (host, text) in self.site.events(&self.node) {
            self.event(EventKind::Site, &host, text, "");
        }
    }

    /// Returns the time at which the next timer is due.
    fn next_deadline(&self) -> Instant {
        let at_ms =
            self.node.poll_timeout().unwrap_or(u64::MAX).min(self.dispatcher.poll_timeout(&self.node));
        let at_ms = self.tasks.poll_timeout().map_or(at_ms, |tasks_ms| tasks_ms.min(at_ms));
        let next = Instant::now() + Duration::from_millis(at_ms.saturating_sub(clock::now().monotonic_ms));
        let next = next.min(self.probes.due).min(self.guests.due);
        self.deferred_due().into_iter().fold(next.min(self.check_due).min(self.load_due), Instant::min)
    }

    fn timeout(&mut self) {
        let (now, instant) = (clock::now(), Instant::now());
        if self.node.poll_timeout().is_some_and(|at_ms| at_ms <= now.monotonic_ms) {
            self.node.handle_timeout(now);
        }
        self.dispatcher.handle_timeout(&self.node, now);
        if instant >= self.check_due {
            self.check_due = instant + CHECK_INTERVAL;
            self.check_membership();
            self.chains.poll(&self.node);
            self.vm_watch.poll(&self.node);
            self.images.poll(&self.node);
            self.metrics.poll(&self.node);
            self.site.poll(&self.node);
            self.follow_shutdown();
            self.keep_leaving();
        }
        if instant >= self.load_due {
            self.load_due = instant + load::CHECK_INTERVAL;
            if let Some(load) = load::read() {
                self.feed(load);
            }
        }
        if instant >= self.release_due {
            self.release_due = instant + RELEASE_INTERVAL;
            hafen_sys::release_free_memory();
        }
        self.guests.poll(&self.node, instant);
        self.resume_deferred(instant);
    }

    /// Executes the node's outputs. If some remain, returns how long to wait before continuing.
    fn drain(&mut self) -> Option<Duration> {
        for _ in 0..OUTPUTS_PER_TURN {
            // Requests for the executor have their own queue, so that a hung executor cannot keep this host from sending on the
            // bus.
            let pause = (!self.dispatch()).then_some(BLOCKED_PAUSE);
            let Some(output) = self.blocked.take().or_else(|| self.node.poll_output()) else { return pause };
            if let Some(output) = self.carry_out(output) {
                self.blocked = Some(output);
                return Some(BLOCKED_PAUSE);
            }
        }
        Some(Duration::ZERO)
    }

    /// Executes one output, or returns it if its queue is full.
    fn carry_out(&mut self, output: Output) -> Option<Output> {
        match self.dispatcher.handle_output(clock::now(), output)? {
            Output::Bus(transmission) => {
                let sent = self.bus.as_mut().map(|bus| bus.sender.try_send(transmission));
                // If the bus has ended, the receiving side reports that.
                if let Some(Err(BusError::Full(transmission))) = sent {
                    return Some(Output::Bus(transmission));
                }
            }
            Output::Storage { token, effect } => match self.storage.orders.try_reserve() {
                Ok(permit) => {
                    permit.send(storage::QueuedEffect {
                        token,
                        effect,
                        failures_known: self.storage_failures,
                    });
                }
                Err(_) => return Some(Output::Storage { token, effect }),
            },
            other => self.execute_unblocked(other),
        }
        None
    }

    /// Executes an output that cannot be blocked by a full queue.
    fn execute_unblocked(&mut self, output: Output) {
        self.chains.observe(&self.node);
        match output {
            Output::Remember(remembered) => {
                if let Err(error) = self.memory.save(&remembered.to_bytes()) {
                    tracing::error!("the node's memory cannot be kept: {error}");
                }
            }
            Output::Reply { request, reply } => self.reply(request, *reply),
            Output::Copies(command) => self.copies.run(&self.node, command),
            Output::Alert(call) => self.alerts.enqueue(*call),
            Output::Event(event) => {
                self.notify.event(&self.node, &event);
                self.metrics.count(&event, self.tasks.member.table());
                self.log.add(*event);
            }
            Output::ConfigurationChanged(change) => {
                self.chains.changed(&change);
                self.chains.poll(&self.node);
                self.log.save_change(change);
            }
            Output::SaveInput { number, cib, absences, now } => {
                self.log.save_input(number, cib, absences, now)
            }
            Output::Exit { reason } => self.exit = Some(reason),
            // Handled by `carry_out` or the dispatcher.
            _ => {}
        }
    }

    fn reply(&mut self, request: u64, body: Reply) {
        self.leaving.answered(request, &body);
        if let Some((_, asker)) = self.askers.remove(&request) {
            let mut body = self.membership_watch.complete(body);
            self.log.complete(&mut body);
            asker.answer(body);
        }
    }

    fn event(&mut self, kind: EventKind, subject: &str, text: String, cause: &str) {
        let event = Event {
            number: 0,
            wall_ms: clock::now().wall_ms,
            host: self.host.clone(),
            kind,
            subject: subject.to_owned(),
            text,
            cause: cause.to_owned(),
            ..Event::default()
        };
        self.log.add(event);
    }

    fn client_event(&mut self, event: ClientEvent) {
        match event {
            ClientEvent::Asked { connection, user, body, asker } => {
                self.last_request += 1;
                self.askers.insert(self.last_request, (connection, asker));
                self.asked(self.last_request, user, body);
            }
            ClientEvent::MayAsk { user, body, answer } => {
                // Sending fails only if the client has stopped waiting.
                let _ = answer.send(self.node.permits(&user, &body));
            }
            ClientEvent::Tokens { answer } => {
                let _ =
                    answer.send(hafen_cib::acl::tokens::all(self.node.replica().cib().document()).collect());
            }
            ClientEvent::Gone { connection } => {
                let gone: Vec<u64> = self
                    .askers
                    .iter()
                    .filter(|(_, (of, _))| *of == connection)
                    .map(|(request, _)| *request)
                    .collect();
                for request in gone {
                    self.askers.remove(&request);
                    self.task_client_gone(request);
                    self.feed(Input::ClientGone { request });
                }
            }
        }
    }

    fn asked(&mut self, request: u64, user: Option<User>, body: Request) {
        if let Some(failure) = crate::switch_over::refusal(&self.node, &body) {
            return self.reply(request, Reply::Failed(failure));
        }
        if matches!(body, Request::Shutdown) {
            self.leaving.asked(request);
        }
        match (body, user) {
            (Request::FenceDrill { host, real }, user) => {
                let body = Request::FenceDrill { host: host.clone(), real };
                match user.map_or(Ok(()), |user| self.node.permits(&user, &body)) {
                    Ok(()) => self.drill(request, host, real),
                    Err(failure) => self.reply(request, Reply::Failed(failure)),
                }
            }
            // The connection has checked the user's right.
            (Request::Metrics, _) => {
                let report = self.metrics.report(&self.node, self.tasks.member.table());
                self.reply(request, Reply::Metrics(Box::new(report)));
            }
            (Request::Task { task }, user) => self.task_requested(request, user.as_ref(), task),
            (body, user) if manual_fence::is_confirmation(&body) => {
                self.verify_with_devices(request, user, body)
            }
            (body, Some(user)) => self.feed(Input::ClientAs { request, user, body }),
            (body, None) => self.feed(Input::Client { request, body }),
        }
    }

    fn storage_ended(&mut self, ended: storage::EffectResult) {
        let failed =
            matches!(&ended.result, Err(error) if *error != hafen_node::api::StorageError::Cancelled);
        self.feed(Input::Storage { token: ended.token, result: ended.result });
        if failed {
            // The node knows of the failure from here on, so its further effects must not be cancelled.
            self.storage_failures += 1;
        }
    }
}
