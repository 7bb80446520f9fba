//! The thread that runs the notifier. It is a client of its own daemon, and starts a thread for each delivery.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use std::{fs, io, thread};

use hafen_alerts::{AlertMessage, Input, LEDGER_ATTRIBUTE, LedgerScope, Notifier, Output, Saved, deliver};
use hafen_api::{AttributeMode, Event, EventKind, Request};
use hafen_client::Client;
use hafen_operations::alert_targets::{AlertTransport, ConfiguredTarget, Target};
use hafen_operations::{Cluster, ClusterSnapshot};
use hafen_peer_service::alerts::deliver_from;
use hafen_sys::Fsync;
use hafen_system::{Host, Paths};

use crate::config::DaemonConfig;
use crate::{clock, private};

/// Capacities of the queues to the worker and to the event loop.
const ITEMS_MAXIMUM: usize = 4096;
const EVENTS_MAXIMUM: usize = 256;
/// Number of other hosts that retry a failed delivery.
const OTHER_HOSTS_MAXIMUM: usize = 2;
const STEP_INTERVAL: Duration = Duration::from_secs(1);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// A message to the worker.
pub(super) enum Item {
    Targets(Vec<ConfiguredTarget>),
    Input(Input),
}

struct Worker {
    host: String,
    socket: PathBuf,
    file: PathBuf,
    targets: Vec<ConfiguredTarget>,
    items: SyncSender<Item>,
    events: SyncSender<Event>,
}

pub(super) fn start(config: &DaemonConfig) -> io::Result<(SyncSender<Item>, Receiver<Event>)> {
    let (items, inbox) = sync_channel(ITEMS_MAXIMUM);
    let (events, logged) = sync_channel(EVENTS_MAXIMUM);
    let (host, socket, file) = (config.host.clone(), config.socket(), config.store_dir.join("alerts.json"));
    let worker = Worker { host, socket, file, targets: Vec::new(), items: items.clone(), events };
    thread::Builder::new().name("alerts".to_owned()).spawn(move || worker.run(&inbox))?;
    Ok((items, logged))
}

/// Asks other hosts, one after the other, to retry a delivery that failed here. A command is not retried elsewhere, because it
/// may have done part of its work.
fn through_others(socket: &Path, target: &Target, message: &AlertMessage) -> Option<()> {
    if matches!(target.transport, AlertTransport::Command(_)) {
        return None;
    }
    let (host, status) =
        (Host::this(Paths::default()).ok()?, Client::connect(socket, ANSWER_TIMEOUT).ok()?.status().ok()?);
    let mut others = status
        .hosts
        .into_iter()
        .filter(|one| one.is_member() && one.name != status.host)
        .take(OTHER_HOSTS_MAXIMUM);
    others.find_map(|other| {
        deliver_from(&host, &target.name, [(other.name, message.clone())].into()).into_values().next()?.ok()
    })
}

impl Worker {
    fn run(mut self, inbox: &Receiver<Item>) {
        let saved = fs::read(&self.file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let mut notifier = Notifier::new(&self.host, saved.unwrap_or_default());
        loop {
            let first = if self.targets.is_empty() {
                inbox.recv().ok()
            } else {
                inbox.recv_timeout(STEP_INTERVAL).ok()
            };
            for item in first.into_iter().chain(inbox.try_iter().take(ITEMS_MAXIMUM)) {
                let input = match item {
                    Item::Input(input) => input,
                    Item::Targets(targets) => {
                        self.targets = targets;
                        Input::Targets(self.targets.iter().map(|target| target.name.clone()).collect())
                    }
                };
                notifier.handle(clock::now(), input);
            }
            // Read the clock first, so that the snapshot is never older than `now`.
            let now = clock::now();
            let snapshot = if notifier.wants_snapshot(now) { self.read_snapshot() } else { None };
            for output in notifier.step(now, snapshot.as_ref()) {
                if let Some(input) = self.carry_out(output) {
                    notifier.handle(now, input);
                }
            }
        }
    }

    fn read_snapshot(&self) -> Option<ClusterSnapshot> {
        let client = Client::connect(&self.socket, ANSWER_TIMEOUT).map_err(Into::into);
        let seen = client.and_then(|client| Cluster::of_daemon(client).snapshot());
        let seen = seen.inspect_err(|error| tracing::warn!("cannot read the status for alerts: {error}"));
        seen.ok().map(|(snapshot, _)| snapshot)
    }

    /// Executes an output of the notifier. Returns the failed result of a delivery that could not start.
    fn carry_out(&self, output: Output) -> Option<Input> {
        match output {
            Output::Save(saved) => {
                if let Err(error) = self.save(&saved) {
                    tracing::warn!("cannot write {}: {error}", self.file.display());
                }
            }
            Output::Publish(value) => {
                let (name, mode) = (LEDGER_ATTRIBUTE.to_owned(), AttributeMode::Value);
                let request = Request::SetAttribute { host: None, name, value, dampen_ms: None, mode };
                let client = Client::connect(&self.socket, ANSWER_TIMEOUT);
                if let Err(error) = client.and_then(|mut client| client.done(request)) {
                    tracing::warn!("cannot share the state of alerts with the other hosts: {error}");
                }
            }
            Output::Deliver { scope, target, message } => {
                let error = self.begin(scope, &target, *message).err()?;
                return Some(Input::Delivered(scope, target, Err(error)));
            }
            Output::Event { kind, target, text } => {
                if kind != EventKind::AlertSent {
                    tracing::warn!("{text}");
                }
                let (wall_ms, host) = (clock::now().wall_ms, self.host.clone());
                // Drop the event if the queue is full: a lagging event loop must not block deliveries.
                let _ = self.events.try_send(Event {
                    wall_ms,
                    host,
                    kind,
                    subject: target,
                    text,
                    ..Event::default()
                });
            }
        }
        None
    }

    fn begin(&self, scope: LedgerScope, name: &str, message: AlertMessage) -> Result<(), String> {
        let found = self.targets.iter().find(|target| target.name == name).ok_or("the target was removed")?;
        let (target, items, socket) = (found.target.clone()?, self.items.clone(), self.socket.clone());
        let started = thread::Builder::new().name("alert".to_owned()).spawn(move || {
            let result = deliver(&target, &message)
                .or_else(|error| through_others(&socket, &target, &message).ok_or(error));
            // The worker lives as long as the process.
            let _ = items.send(Item::Input(Input::Delivered(scope, target.name, result)));
        });
        started.map(drop).map_err(|error| format!("cannot start a thread: {error}"))
    }

    /// Saves the notifier's state and syncs it, since a host without quorum is about to lose power.
    fn save(&self, saved: &Saved) -> io::Result<()> {
        private::replace(&self.file, &serde_json::to_vec(saved)?, Fsync::FileAndFolder)
    }
}
