//! The connections and the reports of a step.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use hafen_api::tasks::{Report, Turn};
use hafen_client::Client;
use serde::Serialize;

use super::{LogLevel, LogLine, Progress, TaskId, TaskResult};
use crate::{Cluster, Failure};

/// Shortest interval between two progress reports of the same step.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout of a step's requests. It is longer than the daemon's own timeout for a change.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The surroundings of one step.
pub struct TaskContext {
    id: TaskId,
    host: String,
    user: String,
    failure: Option<TaskResult>,
    pub(super) cluster: Cluster,
    /// `None` if `cluster` has all the rights that this process can get.
    root: Option<Cluster>,
    has_root_rights: bool,
    send: Box<dyn FnMut(Report) + Send>,
    stop: Arc<AtomicBool>,
    pub(super) is_committed: bool,
    last_line: Option<String>,
    /// The time and the step of the last progress report that was sent.
    last_progress: Option<(Instant, String)>,
    /// A later report that the rate limit holds back.
    held_progress: Option<Progress>,
}

impl TaskContext {
    pub(super) fn new(
        turn: &Turn,
        host: &str,
        cluster: Cluster,
        send: Box<dyn FnMut(Report) + Send>,
    ) -> Self {
        Self {
            id: turn.id,
            host: host.to_owned(),
            user: turn.user.clone(),
            failure: turn.undoes_for.clone().filter(|reason| reason.cause.is_some()),
            cluster,
            root: None,
            has_root_rights: false,
            send,
            stop: Arc::default(),
            is_committed: false,
            last_line: turn.last_line.clone(),
            last_progress: None,
            held_progress: None,
        }
    }

    /// Connects a daemon's step to that daemon's socket. `send` gets the step's reports, and `stop` is set when the step should
    /// return early.
    pub fn connect(
        socket: &Path,
        turn: &Turn,
        host: &str,
        stop: Arc<AtomicBool>,
        send: impl FnMut(Report) + Send + 'static,
    ) -> Result<Self, Failure> {
        let connect = |user: Option<&str>| {
            let mut client = Client::connect(socket, REQUEST_TIMEOUT)?;
            user.into_iter().for_each(|user| client.act_as(user));
            Ok::<_, Failure>(Cluster::of_daemon(client).by(turn.origin.clone()))
        };
        let user = (!turn.as_root).then_some(turn.user.as_str());
        let root = user.map(|_| connect(None)).transpose()?;
        Ok(Self { root, stop, ..Self::new(turn, host, connect(user)?, Box::new(send)) })
    }

    #[must_use]
    pub fn id(&self) -> TaskId {
        self.id
    }

    /// The user who submitted the task.
    #[must_use]
    pub fn user(&self) -> &str {
        &self.user
    }

    /// The host that runs the task now.
    #[must_use]
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The failure that an undo follows. `None` after a cancel, and outside an undo.
    #[must_use]
    pub fn failure(&self) -> Option<&TaskResult> {
        self.failure.as_ref()
    }

    /// The cluster with the submitter's rights and origin. It asks for no consent, which was given before the submission.
    pub fn cluster(&mut self) -> &mut Cluster {
        if self.has_root_rights { self.root() } else { &mut self.cluster }
    }

    /// The cluster with root's rights, for calls to hosts. Use it only for what the rights to the task's subjects cover.
    pub fn root(&mut self) -> &mut Cluster {
        self.root.as_mut().unwrap_or(&mut self.cluster)
    }

    /// Runs `act` with a context whose [`Self::cluster`] has root's rights and the submitter's origin.
    pub fn with_root_rights<T>(&mut self, act: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.has_root_rights, true);
        let value = act(self);
        self.has_root_rights = before;
        value
    }

    /// Milliseconds since the Unix epoch.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        wall_ms()
    }

    /// Reports progress. It may be called at any rate.
    pub fn progress(&mut self, progress: Progress) {
        let last = self.last_progress.as_ref();
        let is_held =
            last.is_some_and(|(at, step)| *step == progress.step && at.elapsed() < PROGRESS_INTERVAL);
        self.held_progress = Some(progress);
        if !is_held {
            self.flush_progress();
        }
    }

    pub(super) fn flush_progress(&mut self) {
        if let Some(progress) = self.held_progress.take() {
            self.last_progress = Some((Instant::now(), progress.step.clone()));
            (self.send)(Report::Progress(progress));
        }
    }

    /// Adds a line to the task's log, unless it repeats the last one.
    pub fn log(&mut self, text: impl Into<String>) {
        self.add_line(LogLevel::Info, text.into());
    }

    /// Like [`Self::log`], for a line that a command prints while it follows the task.
    pub fn warn(&mut self, text: impl Into<String>) {
        self.add_line(LogLevel::Warning, text.into());
    }

    fn add_line(&mut self, level: LogLevel, text: String) {
        if self.last_line.as_ref() != Some(&text) {
            self.last_line = Some(text.clone());
            (self.send)(Report::Log(LogLine { wall_ms: wall_ms(), level, text }));
        }
    }

    /// Sets the task's output, which programs that follow the task can read.
    pub fn set_output(&mut self, output: &impl Serialize) {
        match serde_json::to_value(output) {
            Ok(output) => (self.send)(Report::Output(output)),
            Err(error) => self.warn(format!("the task's output cannot be recorded: {error}")),
        }
    }

    /// Lets commands without a terminal return once this step has ended.
    pub fn mark_committed(&mut self) {
        self.is_committed = true;
    }

    /// Whether a long step should return early, because the task is cancelled or another daemon has taken it over.
    pub fn is_cancelled(&mut self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

pub(super) fn wall_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
