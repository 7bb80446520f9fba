//! The shell around this daemon's [`Member`] of the tasks. It passes messages between the member and the node, and runs each step
//! in a thread that is a client of this daemon.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use hafen_api::tasks::{
    self, Facts, FailureCause, Member, Outcome, Record, Report, Table, Task, TaskId, TaskKind, TaskResult,
    TaskState, Turn, Version,
};
use hafen_node::api::{LiveDrain, TaskDelivery};
use hafen_operations::maintenance;
use hafen_operations::selftest::SelftestState;
use hafen_operations::tasks::{TaskContext, procedure_names, run_step};

use super::task_requests::TaskRequests;
use super::*;
use crate::task_store;

/// The version of the messages about tasks. A later release reads it from the hellos, and sends only what all members understand.
const MESSAGES_VERSION: u32 = 1;
/// Capacity of the queue from the threads to the event loop. A thread waits while it is full.
const EVENTS_MAXIMUM: usize = 256;
/// Stack size of a step, which may run the scheduler as a command's main thread does.
const STEP_STACK_BYTES: usize = 8 << 20;

/// A message from a thread to the event loop.
pub(super) enum TaskEvent {
    Report { id: TaskId, claim: u32, report: Report },
    Stored { version: Version, is_on_disk: bool },
}

pub(super) struct Tasks {
    pub(super) member: Member,
    pub(super) requests: TaskRequests,
    pub(super) events: mpsc::Receiver<TaskEvent>,
    sender: mpsc::Sender<TaskEvent>,
    store: std::sync::mpsc::Sender<Box<Table>>,
    socket: PathBuf,
    /// The steps that are running, each with its claim and the flag that makes it return early.
    steps: BTreeMap<TaskId, (u32, Arc<AtomicBool>)>,
    /// Messages for which the bus had no room.
    unsent: VecDeque<String>,
    /// The version of the table whose halted tasks and drains the node has.
    published: Version,
}

impl Tasks {
    pub(super) fn start(config: &DaemonConfig, node: &mut Node) -> std::io::Result<Self> {
        let (sender, events) = mpsc::channel(EVENTS_MAXIMUM);
        let stored = sender.clone();
        let store = task_store::start(&config.store_dir, move |version, is_on_disk| {
            // Sending fails only while the daemon ends.
            let _ = stored.blocking_send(TaskEvent::Stored { version, is_on_disk });
        })?;
        let (me, table) = (node.enable_tasks(MESSAGES_VERSION), task_store::load(&config.store_dir));
        Ok(Self {
            member: Member::new(me, config.host.clone(), procedure_names(), table),
            requests: TaskRequests::default(),
            events,
            sender,
            store,
            socket: config.socket(),
            steps: BTreeMap::new(),
            unsent: VecDeque::new(),
            published: Version::default(),
        })
    }

    /// Returns when [`Shell::exchange_tasks`] is due, on the monotonic clock. An unsent message needs no timer: room on the bus
    /// comes with a delivery.
    pub(super) fn poll_timeout(&self) -> Option<u64> {
        self.member.poll_timeout().into_iter().chain(self.requests.poll_timeout()).min()
    }

    pub(super) fn handle(&mut self, event: TaskEvent) {
        let now_ms = clock::now().monotonic_ms;
        match event {
            TaskEvent::Stored { version, is_on_disk } => self.member.stored(version, is_on_disk, now_ms),
            TaskEvent::Report { id, claim, report } => {
                if matches!(report, Report::End(_)) {
                    self.steps.remove(&id);
                }
                self.member.report(id, claim, report, now_ms);
            }
        }
    }

    fn start_step(&mut self, turn: Turn, host: String) {
        let (id, claim, stop) = (turn.id, turn.claim, Arc::<AtomicBool>::default());
        self.steps.insert(id, (claim, Arc::clone(&stop)));
        let retry =
            |message: String| Outcome::Retry(TaskResult { message, cause: Some(FailureCause::Unavailable) });
        let not_started = turn.unchanged(retry(format!("{host} cannot start a thread")));
        let (socket, sender) = (self.socket.clone(), self.sender.clone());
        // Sending fails only while the daemon ends.
        let send = move |report| drop(sender.blocking_send(TaskEvent::Report { id, claim, report }));
        let step = move || {
            let end = match TaskContext::connect(&socket, &turn, &host, stop, send.clone()) {
                Ok(mut context) => run_step(&turn, &mut context),
                Err(failure) => turn.unchanged(retry(failure.to_string())),
            };
            send(Report::End(end));
        };
        if std::thread::Builder::new()
            .name(format!("task {id}"))
            .stack_size(STEP_STACK_BYTES)
            .spawn(step)
            .is_err()
        {
            self.handle(TaskEvent::Report { id, claim, report: Report::End(not_started) });
        }
    }

    fn receive(&mut self, delivery: TaskDelivery) {
        match delivery {
            TaskDelivery::Round(round) => {
                self.unsent.clear();
                self.member.begin(round);
            }
            TaskDelivery::Message { from, json } => match serde_json::from_str(&json) {
                Ok(message) => self.member.receive(from, message),
                Err(error) => {
                    tracing::error!("a message about tasks from node {} is unreadable: {error}", from.host)
                }
            },
        }
    }

    /// Returns the halted tasks and those that can take hosts down, if the table has changed since the last call.
    fn take_shown(&mut self) -> Option<(Vec<Task>, Vec<Task>)> {
        let table = self.member.table();
        (std::mem::replace(&mut self.published, table.version()) != table.version()).then(|| {
            let is_halted = |task: &Task| task.state == TaskState::Halted;
            let works_on_hosts = |task: &Task| {
                task.state != TaskState::Queued
                    && matches!(task.kind, TaskKind::RebootHost | TaskKind::Update | TaskKind::Selftest)
            };
            let shown = table
                .open()
                .iter()
                .map(|record| &record.task)
                .filter(|task| is_halted(task) || works_on_hosts(task));
            shown.map(|task| Task { log: Vec::new(), output: None, ..task.clone() }).partition(is_halted)
        })
    }
}

/// Returns the drain that a task is carrying out.
fn live_drain(record: &Record) -> Option<LiveDrain> {
    let state: maintenance::State = match record.task.kind {
        TaskKind::Drain | TaskKind::RebootHost | TaskKind::Update => {
            serde_json::from_str(&record.turn().state?).ok()?
        }
        TaskKind::Selftest => {
            serde_json::from_str::<SelftestState>(&record.turn().state?).ok()?.into_maintenance()
        }
        _ => return None,
    };
    let (host, only) = state.live_drain()?;
    Some(LiveDrain { host: host.to_owned(), only: only.cloned() })
}

impl Shell {
    /// Lets the member react to all that has happened, and carries out its outputs.
    pub(super) fn exchange_tasks(&mut self) {
        while let Some(delivery) = self.node.poll_task_delivery() {
            self.tasks.receive(delivery);
        }
        let (now, node) = (clock::now(), &self.node);
        self.tasks.member.advance(&Facts {
            now_ms: now.monotonic_ms,
            wall_ms: now.wall_ms,
            term: node.changeable_term(),
            is_quorum_lost: node.quorum_refusal().is_some(),
            is_leaving: self.leaving.is_requested(),
            is_gone: &|daemon| node.has_ended(daemon),
        });
        while let Some(output) = self.tasks.member.poll_output() {
            match output {
                tasks::Output::Send(message) => self.tasks.unsent.extend(serde_json::to_string(&message)),
                // The thread ends only with the daemon.
                tasks::Output::Store(table) => drop(self.tasks.store.send(table)),
                tasks::Output::Step(turn) => self.tasks.start_step(*turn, self.host.clone()),
                tasks::Output::Reply { request, outcome } => self.task_command_ended(request, outcome),
                tasks::Output::Notice(task) => {
                    let text = format!("task {} has {}: {}", task.id, task.state.as_str(), task.title);
                    self.event(EventKind::Task, "", text, &task.result.unwrap_or_default().message);
                }
            }
        }
        while self.tasks.unsent.front().is_some_and(|json| self.node.multicast_for_tasks(now, json)) {
            self.tasks.unsent.pop_front();
        }
        for (id, (claim, stop)) in &self.tasks.steps {
            stop.store(self.tasks.member.should_stop(*id, *claim), Ordering::Relaxed);
        }
        if let Some((halted, on_hosts)) = self.tasks.take_shown() {
            self.node.set_shown_tasks(halted, on_hosts);
            let drains: Vec<LiveDrain> =
                self.tasks.member.table().open().iter().filter_map(live_drain).collect();
            if drains != self.node.live_drains() {
                self.feed(Input::LiveDrains(drains));
            }
        }
        self.answer_task_waits(now.monotonic_ms);
    }
}
