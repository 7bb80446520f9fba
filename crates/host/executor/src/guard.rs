//! Drives the watchdog and the lease. An armed watchdog keeps running when an executor dies. Its state is therefore saved after each change,
//! and the next executor reopens the device before anything slow. Otherwise a restart of the executor would reset a healthy host.
//!
//! Nothing here logs, or waits for a disk while the watchdog runs: see [`thread`].

mod thread;

use std::io;
use std::path::PathBuf;
use std::sync::mpsc::SyncSender;
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_lease::disk::Reading;
use hafen_lease::{Lease, Order, Report};
use rustix::time::{ClockId, clock_gettime};
use tracing::Level;

use crate::lease::LeaseIo;
use crate::watchdog::{
    Keeper, Memory, Note, NoteWriter, ReportLifetime, Reset, ResetCause, SavedWatchdog, StartRefusal,
    TimeoutSpec, WatchdogCommand, WatchdogConfig, WatchdogFeeder, WatchdogOutcome, WatchdogState,
};
use crate::{ExecutorConfig, HostSettings};

pub(crate) use thread::GuardThread;

/// The pause between two polls for the result of an order.
const CHECK_PAUSE_MS: u64 = 50;
/// The shortest pause before a deadline of the lease.
const LEASE_PAUSE_MINIMUM_MS: u64 = 2;
/// Interval at which the host's settings are read again.
const SETTINGS_INTERVAL_MS: u64 = 1_000;
/// Limit of the log lines that wait for the executor's loop.
const LOG_LINES_LIMIT: usize = 64;
/// The error for a host that needs a watchdog and has none.
const NO_WATCHDOG: &str = "this host has none: choose one with `hafen fence add watchdog`";

/// The reason why the guard's thread wakes up.
pub(crate) enum Wake {
    /// A deadline has passed, or the loop has changed the guard.
    Changed,
    /// The round of the lease with this number has ended.
    RoundEnded(u64, Result<Reading, String>),
    Datagram(Vec<u8>),
}

/// The guard's output for the executor's loop.
#[derive(Default)]
pub(crate) struct News {
    pub(crate) log: Vec<(Level, String)>,
    /// The new reason why nothing may start, if that has changed.
    pub(crate) refusal: Option<Option<StartRefusal>>,
    /// The new report of the lease, if that has changed.
    pub(crate) lease: Option<Option<Box<Report>>>,
}

pub(crate) struct Guard {
    feeding: WatchdogFeeder,
    lease: Lease,
    lease_io: LeaseIo,
    /// The watchdog in use. One that runs stays in use, whatever is configured by then.
    watchdog: Option<WatchdogConfig>,
    /// The watchdog of the command line, for a host whose configuration file names none.
    default_watchdog: Option<WatchdogConfig>,
    keeper: Option<Keeper>,
    memory: Memory,
    /// The state that `memory` has saved.
    remembered: Option<SavedWatchdog>,
    /// Whether the last attempt to save it has failed.
    is_unsaved: bool,
    /// The timeout of the daemon's last report. It is 0 if no host relies on the watchdog.
    wanted_ms: Option<u64>,
    settings_path: PathBuf,
    settings: HostSettings,
    settings_due_ms: u64,
    /// Started when the watchdog is first armed.
    notes: Option<NoteWriter>,
    note: Option<Note>,
    /// The last reported reason why nothing may start.
    refusal: Option<StartRefusal>,
    /// The last error, so that it is logged only once.
    trouble: Option<String>,
    news: News,
}

impl Guard {
    /// Reopens a watchdog that an earlier executor of this boot left running, which feeds it once. Call this before anything
    /// slow. The first release did not save the daemon's permission to feed: `allowed_until_ms` replaces it.
    pub(crate) fn start(
        config: &ExecutorConfig,
        boot_id: &str,
        allowed_until_ms: Option<u64>,
        wake: SyncSender<Wake>,
    ) -> io::Result<Self> {
        let (lease_io, lease) = LeaseIo::start(&config.journal, boot_id, wake, uptime_ms());
        let memory = Memory::beside(&config.journal, boot_id);
        let remembered = memory.recall();
        let running = remembered.as_ref().and_then(|left| left.watchdog.clone());
        let watchdog = running.or_else(|| config.watchdog.clone());
        let left = remembered.as_ref().filter(|_| watchdog.is_some());
        let fed_until_uptime_ms =
            left.and_then(
                |left| if left.watchdog.is_some() { left.fed_until_uptime_ms } else { allowed_until_ms },
            );
        let mut guard = Self {
            feeding: WatchdogFeeder::new(
                config.daemon_restart_timeout_ms,
                left.map(|left| (left.spec, left.idle)),
                fed_until_uptime_ms,
            ),
            lease,
            lease_io,
            keeper: watchdog.as_ref().map(|one| Keeper::start(one.watchdog())).transpose()?,
            watchdog,
            default_watchdog: config.watchdog.clone(),
            memory,
            remembered,
            is_unsaved: false,
            wanted_ms: None,
            settings_path: HostSettings::path(&config.socket),
            settings: HostSettings::default(),
            settings_due_ms: 0,
            notes: None,
            note: None,
            refusal: None,
            trouble: None,
            news: News::default(),
        };
        guard.tend();
        Ok(guard)
    }

    /// Applies the daemon's report: whether the watchdog may be fed, the requested timeout if the daemon knows it yet, and the
    /// order for the lease. All is updated at once, because the next request may be a start.
    pub(crate) fn reported(
        &mut self,
        allow: bool,
        timeout_ms: Option<u64>,
        limit_ms: Option<u64>,
        lifetime: Option<ReportLifetime>,
        order: Option<Order>,
    ) {
        self.wanted_ms = timeout_ms.or(self.wanted_ms);
        self.feeding.set_lifetime(lifetime);
        self.feeding.reported(allow, timeout_ms, limit_ms, uptime_ms());
        if let Some(order) = order {
            self.lease.order(order, uptime_ms());
        }
        self.tend();
    }

    pub(crate) fn daemon_started(&mut self) {
        self.feeding.daemon_started(uptime_ms());
    }

    pub(crate) fn daemon_ended(&mut self) {
        self.feeding.daemon_ended();
    }

    /// Has the lease repeat its report, for a new daemon.
    pub(crate) fn daemon_connected(&mut self) {
        self.lease.daemon_connected(uptime_ms());
    }

    /// Returns the watchdog's state. With `trial`, one that no host relies on is armed for a moment, to learn its timeout.
    pub(crate) fn inspect(&mut self, trial: Option<TimeoutSpec>) -> WatchdogState {
        let is_unused = self.wanted_ms == Some(0) && !self.lease.is_on() && self.lease.watchdog().is_none();
        let trial = trial.filter(|spec| spec.timeout_ms > 0 && is_unused);
        if let Some(spec) = trial {
            self.feeding.reported(true, Some(spec.timeout_ms), Some(spec.limit_ms), uptime_ms());
            self.drive();
        }
        let state = WatchdogState {
            pid: std::process::id(),
            watchdog: self.watchdog.clone(),
            armed: trial.is_none() && self.feeding.plan.to_remember().is_some_and(|(_, idle)| !idle),
            timeout_ms: self.feeding.plan.timeout_ms(),
            failure: self.trouble.clone(),
        };
        if trial.is_some() {
            self.feeding.reported(true, Some(0), None, uptime_ms());
            self.tend();
            self.trouble = None;
        }
        state
    }

    /// Whether the end of the executor would reset a host that no daemon has given up: its watchdog cannot be stopped, or it still
    /// has a lease.
    pub(crate) fn is_needed(&self) -> bool {
        self.feeding.plan.is_idle() || self.lease.needs_renewals()
    }

    /// Whether the lease has nothing left to write for a host that leaves.
    pub(crate) fn is_settled(&self) -> bool {
        self.lease.is_settled()
    }

    /// The reason why nothing may start, if any.
    pub(crate) fn refusal(&self) -> Option<&StartRefusal> {
        self.refusal.as_ref()
    }

    pub(crate) fn take_news(&mut self) -> News {
        std::mem::take(&mut self.news)
    }

    fn has_news(&self) -> bool {
        !self.news.log.is_empty() || self.news.refusal.is_some() || self.news.lease.is_some()
    }

    fn woken(&mut self, wake: Wake) {
        match wake {
            Wake::Changed => {}
            Wake::RoundEnded(number, result) => {
                self.lease_io.round_ended(number);
                self.lease.round_ended(number, result, uptime_ms());
            }
            Wake::Datagram(bytes) => self.lease.receive(&bytes, uptime_ms()),
        }
        self.tend();
    }

    /// The time until `tend` is due.
    fn pause_ms(&self) -> Option<u64> {
        let until = |due_ms: u64, minimum_ms: u64| due_ms.saturating_sub(uptime_ms()).max(minimum_ms);
        let is_busy = self.keeper.as_ref().is_some_and(|keeper| !keeper.is_free());
        let watchdog_ms = self.feeding.plan.due_ms().map(|due_ms| until(due_ms, CHECK_PAUSE_MS));
        let lease_ms = self.lease.poll_timeout().map(|due_ms| until(due_ms, LEASE_PAUSE_MINIMUM_MS));
        [is_busy.then_some(CHECK_PAUSE_MS), watchdog_ms, lease_ms].into_iter().flatten().min()
    }

    fn tend(&mut self) {
        if uptime_ms() >= self.settings_due_ms {
            self.read_settings();
        }
        if self.lease.poll_timeout().is_some_and(|due_ms| due_ms <= uptime_ms()) {
            self.lease.handle_timeout(uptime_ms());
        }
        self.drive();
        self.update_note();
        let refusal = self.feeding.refusal(&self.lease);
        if refusal != self.refusal {
            if let Some(StartRefusal { reason, .. }) = &refusal {
                self.log(Level::WARN, format!("nothing is started on this host: {reason}"));
            }
            self.refusal.clone_from(&refusal);
            self.news.refusal = Some(refusal);
        }
    }

    fn read_settings(&mut self) {
        self.settings_due_ms = uptime_ms() + SETTINGS_INTERVAL_MS;
        if let Some(settings) = HostSettings::read(&self.settings_path) {
            self.settings = settings;
        }
    }

    /// Brings the lease and the watchdog's plan in step, and saves both. This precedes every order for the watchdog.
    fn follow_lease(&mut self) {
        self.feeding.follow_lease(&mut self.lease, uptime_ms());
        self.remember();
        let outcome = self.lease_io.carry_out(&mut self.lease, &self.settings, uptime_ms());
        outcome.errors.into_iter().for_each(|error| self.log(Level::ERROR, error));
        if outcome.report.is_some() {
            self.news.lease = outcome.report;
        }
    }

    /// Carries out the orders that are due.
    fn drive(&mut self) {
        self.follow_lease();
        while let Some((order, result)) = self.keeper.as_mut().and_then(Keeper::ended) {
            self.done(order, result);
        }
        while self.keeper.as_ref().is_none_or(Keeper::is_free)
            && let Some(order) = self.feeding.next(&self.lease, uptime_ms())
        {
            let is_running = self.feeding.plan.to_remember().is_some();
            let chosen = if is_running { Ok(()) } else { self.choose_watchdog() };
            let ended = match (chosen, &mut self.keeper) {
                (Err(error), _) => Some((order, Err(error))),
                (Ok(()), Some(keeper)) => keeper.give(order),
                (Ok(()), None) => Some((order, Err(io::Error::other(NO_WATCHDOG)))),
            };
            match ended {
                Some((order, result)) => self.done(order, result),
                None => break,
            }
        }
    }

    /// Switches to the watchdog that is configured now, so that adding one needs no restart.
    fn choose_watchdog(&mut self) -> io::Result<()> {
        self.read_settings();
        let configured = self.settings.configured_watchdog().or_else(|| self.default_watchdog.clone());
        if configured != self.watchdog {
            self.keeper = configured.as_ref().map(|one| Keeper::start(one.watchdog())).transpose()?;
            self.watchdog = configured;
        }
        Ok(())
    }

    fn done(&mut self, order: WatchdogCommand, result: io::Result<WatchdogOutcome>) {
        let time = |timeout_ms: &Option<u64>| match timeout_ms {
            Some(timeout_ms) => format!("{} s", timeout_ms.div_ceil(1000)),
            None => "an unknown time".to_owned(),
        };
        match &result {
            Ok(WatchdogOutcome::Armed(timeout_ms)) => self.log(
                Level::INFO,
                format!("the watchdog is armed: it resets this host {} after it was last fed", time(timeout_ms)),
            ),
            Ok(WatchdogOutcome::Stopped) => self.log(Level::INFO, "the watchdog is disarmed".to_owned()),
            Ok(WatchdogOutcome::GoesOn(timeout_ms)) => self.log(
                Level::WARN,
                format!(
                    "the watchdog cannot be disarmed (nowayout): process {} feeds it until the host is off; without that process the host \
                     is reset after {}",
                    std::process::id(),
                    time(timeout_ms)
                ),
            ),
            Ok(WatchdogOutcome::Fed) => {}
            Err(error) if self.trouble.as_ref() != Some(&error.to_string()) => {
                self.log(Level::ERROR, format!("the watchdog cannot be {}: {error}", word(order)));
            }
            Err(_) => {}
        }
        self.trouble = result.as_ref().err().map(ToString::to_string);
        self.feeding.plan.done(order, result.map_err(|error| error.to_string()), uptime_ms());
        self.follow_lease();
    }

    /// Saves the watchdog's state for the next executor.
    fn remember(&mut self) {
        let left = self.feeding.plan.to_remember().map(|(spec, idle)| SavedWatchdog {
            spec,
            idle,
            watchdog: self.watchdog.clone(),
            fed_until_uptime_ms: self.feeding.allowed_until_ms,
        });
        if left != self.remembered {
            let error = self.memory.remember(left.as_ref()).err();
            let was_unsaved = std::mem::replace(&mut self.is_unsaved, error.is_some());
            match error {
                None => self.remembered = left,
                Some(_) if was_unsaved => {}
                Some(error) => self.log(Level::ERROR, format!("cannot save that the watchdog runs: {error}")),
            }
        }
    }

    /// The reason why the watchdog is not fed, if it is not.
    fn reset_cause(&self) -> Option<ResetCause> {
        match (self.lease.reset_cause(uptime_ms()), self.feeding.fed_until_ms()) {
            (Some(hafen_lease::ResetCause::NotRenewed), _) => Some(ResetCause::LeaseExpired),
            (Some(hafen_lease::ResetCause::RequestedBy(_)), _) => Some(ResetCause::StopRequested),
            (None, None) => Some(ResetCause::DaemonRefused),
            (None, Some(until_ms)) => (uptime_ms() > until_ms).then_some(ResetCause::DaemonSilent),
        }
    }

    /// Keeps the note for the next boot in step with the watchdog.
    fn update_note(&mut self) {
        let is_armed = self.feeding.plan.to_remember().is_some_and(|(_, idle)| !idle);
        let cause = self.reset_cause().filter(|_| is_armed);
        let noted = self.note.as_ref().map(|note| note.coming.map(|coming| coming.cause));
        let Some(store_dir) = self.settings.store_dir.clone().filter(|_| noted != is_armed.then_some(cause))
        else {
            return;
        };
        if let Some(cause) = cause {
            self.log(Level::ERROR, format!("the watchdog is no longer fed, because {}", cause.text()));
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let coming = cause.map(|cause| Reset { cause, wall_ms: u64::try_from(now.as_millis()).ok() });
        let boot_id = self.settings.boot_id.clone();
        self.note =
            self.watchdog.clone().filter(|_| is_armed).map(|watchdog| Note { boot_id, watchdog, coming });
        if self.notes.is_none() {
            if let Err(error) = hafen_sys::lock_memory() {
                self.log(
                    Level::WARN,
                    format!("cannot lock the executor's memory, so paging can delay feeding: {error}"),
                );
            }
            self.notes = NoteWriter::start().ok();
        }
        if let Some(notes) = &self.notes {
            notes.set(&store_dir, self.note.clone());
        }
    }

    fn log(&mut self, level: Level, text: String) {
        if self.news.log.len() < LOG_LINES_LIMIT {
            self.news.log.push((level, text));
        }
    }
}

fn word(order: WatchdogCommand) -> &'static str {
    match order {
        WatchdogCommand::Arm(_) => "armed",
        WatchdogCommand::Feed => "fed",
        WatchdogCommand::Disarm => "disarmed",
    }
}

/// The host's uptime in milliseconds. The next executor reads the same clock.
pub(crate) fn uptime_ms() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec.unsigned_abs().saturating_mul(1000) + now.tv_nsec.unsigned_abs() / 1_000_000
}
