//! Supervises the services of a host.

use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};

use hafen_sys::{CommandHooks, PidFd, Signal};
use rustix::process::WaitStatus;

use super::control::{ServiceAction, ServiceAnswer};
use super::ready::Notifications;

/// Initial delay before a service is restarted. It doubles with each failure.
const PAUSE_MINIMUM: Duration = Duration::from_millis(200);
const PAUSE_MAXIMUM: Duration = Duration::from_secs(5);
/// Run time after which a service's restart delay is reset to the minimum.
const STEADY: Duration = Duration::from_secs(10);
/// Timeout for a service to become ready, or to exit.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// Limit of requests that wait for one service.
const WAITERS_MAXIMUM: usize = 32;

/// A named program that a host runs.
#[derive(Debug, Clone)]
pub struct Service {
    /// The name in the host's console log and in service requests.
    pub name: &'static str,
    pub program: PathBuf,
    pub arguments: Vec<String>,
    /// The complete environment. Nothing is inherited.
    pub environment: Vec<(String, String)>,
    /// Whether the service is restarted unless it exits with status 0.
    pub restart: bool,
    /// Whether the service reports readiness (`READY=1` to `NOTIFY_SOCKET`). Otherwise it is ready once started.
    pub notifies: bool,
    /// Whether the service starts at the first boot.
    pub enabled: bool,
    /// The signal that stops the service for a restart.
    pub restart_signal: Signal,
    /// The service that must be ready before this one starts at boot or restarts, like systemd's `Requires=` with `After=`.
    pub after: Option<&'static str>,
}

enum State {
    Stopped { why: Option<String> },
    Starting { pid: u32, handle: PidFd, until: Instant, ready: Notifications },
    Running { pid: u32, handle: PidFd, since: Instant },
    Stopping { pid: u32, handle: PidFd, until: Instant, again: bool },
    Waiting { due: Instant },
    AwaitingDependency,
}

/// A service and its current state.
pub(super) struct Supervised {
    pub(super) service: Service,
    host: String,
    state: State,
    pause: Duration,
    /// Whether the service starts at the next boot.
    pub(super) enabled: bool,
    waiters: Vec<SyncSender<ServiceAnswer>>,
}

/// Advances the state of all services. A service must be listed after its dependency.
pub(super) fn advance(services: &mut [Supervised]) {
    let mut ready = Vec::new();
    for one in services {
        one.follow_dependency(one.service.after.is_none_or(|name| ready.contains(&name)), Instant::now());
        one.poll(Instant::now());
        if matches!(one.state, State::Running { .. }) {
            ready.push(one.service.name);
        }
    }
}

impl Supervised {
    pub(super) fn new(service: Service, host: &str, enabled: bool) -> Self {
        let state =
            if enabled { State::Waiting { due: Instant::now() } } else { State::Stopped { why: None } };
        Self { service, host: host.to_owned(), state, pause: PAUSE_MINIMUM, enabled, waiters: Vec::new() }
    }

    /// Returns the service's next deadline.
    pub(super) fn due(&self) -> Option<Instant> {
        match self.state {
            State::Waiting { due } => Some(due),
            State::Starting { until, .. } | State::Stopping { until, .. } => Some(until),
            State::Stopped { .. } | State::Running { .. } | State::AwaitingDependency => None,
        }
    }

    /// Returns the descriptors that signal the service's exit or readiness.
    pub(super) fn watched(&self) -> Vec<BorrowedFd<'_>> {
        match &self.state {
            State::Starting { handle, ready, .. } => {
                [Some(handle.as_fd()), ready.descriptor()].into_iter().flatten().collect()
            }
            State::Running { handle, .. } | State::Stopping { handle, .. } => vec![handle.as_fd()],
            State::Stopped { .. } | State::Waiting { .. } | State::AwaitingDependency => Vec::new(),
        }
    }

    /// Holds back a pending start while the dependency is not ready, and starts without a pause once it is.
    fn follow_dependency(&mut self, is_ready: bool, now: Instant) {
        match self.state {
            State::Waiting { .. } if !is_ready => self.state = State::AwaitingDependency,
            State::AwaitingDependency if is_ready => self.start(now),
            _ => {}
        }
    }

    /// Starts the service if that is due, and handles readiness and timeouts.
    fn poll(&mut self, now: Instant) {
        match &mut self.state {
            State::Waiting { due } if now >= *due => self.start(now),
            State::Starting { ready, .. } if ready.is_ready() => self.is_ready(now),
            State::Starting { handle, until, .. } if now >= *until => {
                self.log(&format!("is not ready after {} s: it is ended", CHANGE_TIMEOUT.as_secs()));
                let _ = self.signal(Signal::KILL);
                if let State::Starting { until, .. } = &mut self.state {
                    *until = now + CHANGE_TIMEOUT;
                }
            }
            State::Stopping { until, .. } if now >= *until => {
                self.log("does not end: it is killed");
                let _ = self.signal(Signal::KILL);
                if let State::Stopping { until, .. } = &mut self.state {
                    *until = now + CHANGE_TIMEOUT;
                }
            }
            _ => {}
        }
    }

    fn is_ready(&mut self, now: Instant) {
        match std::mem::replace(&mut self.state, State::Stopped { why: None }) {
            State::Starting { pid, handle, .. } => {
                self.state = State::Running { pid, handle, since: now };
                self.answer(&ServiceAnswer::ok());
            }
            other => self.state = other,
        }
    }

    fn start(&mut self, now: Instant) {
        let started = Notifications::open(self.service.name, self.service.notifies).and_then(|ready| {
            let mut command = Command::new(&self.service.program);
            command.args(&self.service.arguments).env_clear();
            command.envs(self.service.environment.iter().map(|(name, value)| (name, value)));
            command.envs(ready.variable());
            command.stdin(Stdio::null()).current_dir("/").new_session();
            // Init reaps all children by PID, so the `Child` is not needed.
            let pid = command.spawn()?.id();
            Ok((pid, PidFd::open(pid)?, ready))
        });
        match started {
            Ok((pid, handle, ready)) => {
                self.state = State::Starting { pid, handle, until: now + CHANGE_TIMEOUT, ready };
                self.poll(now);
            }
            Err(error) => self.failed(now, &format!("cannot be started: {error}")),
        }
    }

    /// Handles the exit of a child, if it is this service's process.
    pub(super) fn ended(&mut self, child: u32, status: WaitStatus, now: Instant) {
        let (pid, since, again) = match &self.state {
            State::Starting { pid, .. } => (*pid, now, None),
            State::Running { pid, since, .. } => (*pid, *since, None),
            State::Stopping { pid, again, .. } => (*pid, now, Some(*again)),
            State::Stopped { .. } | State::Waiting { .. } | State::AwaitingDependency => return,
        };
        if pid != child {
            return;
        }
        if let Some(again) = again {
            self.log("was stopped");
            if again {
                self.start(now);
            } else {
                self.state = State::Stopped { why: None };
                self.answer(&ServiceAnswer::ok());
            }
            return;
        }
        let how = match (status.exit_status(), status.terminating_signal()) {
            (Some(code), _) => format!("ended with exit status {code}"),
            (None, Some(signal)) => format!("was ended by signal {signal}"),
            (None, None) => "ended in an unknown way".to_owned(),
        };
        if now.duration_since(since) >= STEADY {
            self.pause = PAUSE_MINIMUM;
        }
        if status.exit_status() == Some(0) && matches!(self.state, State::Running { .. }) {
            self.log("has ended in good order");
            self.state = State::Stopped { why: Some("it has ended in good order".to_owned()) };
            return;
        }
        self.failed(now, &how);
    }

    fn failed(&mut self, now: Instant, how: &str) {
        let error = ServiceAnswer::error(format!("{} {how}", self.service.name));
        self.answer(&error);
        if self.service.restart {
            self.log(&format!("{how}; it starts again in {} ms", self.pause.as_millis()));
            self.state = State::Waiting { due: now + self.pause };
            self.pause = (self.pause * 2).min(PAUSE_MAXIMUM);
        } else {
            self.log(how);
            self.state = State::Stopped { why: Some(how.to_owned()) };
        }
    }

    /// Handles a request, and replies to `waiter` when it has completed.
    pub(super) fn request(&mut self, action: ServiceAction, now: Instant, waiter: SyncSender<ServiceAnswer>) {
        if action == ServiceAction::Status {
            let _ = waiter.try_send(self.status());
            return;
        }
        if self.waiters.len() >= WAITERS_MAXIMUM {
            let _ = waiter.try_send(ServiceAnswer::error("too many wait for this service"));
            return;
        }
        self.waiters.push(waiter);
        self.enabled = action != ServiceAction::Stop;
        let stop = action != ServiceAction::Start;
        match &mut self.state {
            State::Running { .. } if !stop => self.answer(&ServiceAnswer::ok()),
            State::Starting { .. } if !stop => {}
            State::Running { .. } | State::Starting { .. } => {
                self.stop(now, action == ServiceAction::Restart)
            }
            State::Stopping { again, .. } => *again = action != ServiceAction::Stop,
            State::Stopped { .. } | State::Waiting { .. } | State::AwaitingDependency
                if action == ServiceAction::Stop =>
            {
                self.state = State::Stopped { why: None };
                self.answer(&ServiceAnswer::ok());
            }
            State::Stopped { .. } | State::Waiting { .. } | State::AwaitingDependency => {
                self.pause = PAUSE_MINIMUM;
                self.start(now);
            }
        }
    }

    fn stop(&mut self, now: Instant, again: bool) {
        let _ = self.signal(if again { self.service.restart_signal } else { Signal::TERM });
        match std::mem::replace(&mut self.state, State::Stopped { why: None }) {
            State::Starting { pid, handle, .. } | State::Running { pid, handle, .. } => {
                self.state = State::Stopping { pid, handle, until: now + CHANGE_TIMEOUT, again };
            }
            other => self.state = other,
        }
    }

    fn signal(&self, signal: Signal) -> std::io::Result<()> {
        match &self.state {
            State::Starting { handle, .. }
            | State::Running { handle, .. }
            | State::Stopping { handle, .. } => handle.signal(signal),
            State::Stopped { .. } | State::Waiting { .. } | State::AwaitingDependency => Ok(()),
        }
    }

    fn status(&self) -> ServiceAnswer {
        let (state, detail) = match &self.state {
            State::Running { pid, .. } => ("running", Some(format!("process {pid}"))),
            State::Starting { .. } => ("starting", None),
            State::Stopping { .. } => ("stopping", None),
            State::Waiting { .. } | State::AwaitingDependency => ("restarting", None),
            State::Stopped { why } => ("stopped", why.clone()),
        };
        ServiceAnswer { result: state.to_owned(), detail }
    }

    fn answer(&mut self, answer: &ServiceAnswer) {
        for waiter in self.waiters.drain(..) {
            // The client may have disconnected.
            let _ = waiter.try_send(answer.clone());
        }
    }

    fn log(&self, what: &str) {
        eprintln!("{}: {} {what}", self.host, self.service.name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(name: &'static str, after: Option<&'static str>) -> Service {
        Service {
            name,
            program: "/bin/true".into(),
            arguments: Vec::new(),
            environment: Vec::new(),
            restart: false,
            notifies: false,
            enabled: true,
            restart_signal: Signal::TERM,
            after,
        }
    }

    #[test]
    fn a_service_starts_as_soon_as_its_dependency_is_ready() {
        let mut services = [
            Supervised::new(service("first", None), "host1", false),
            Supervised::new(service("second", Some("first")), "host1", true),
        ];
        advance(&mut services);
        assert!(matches!(services[1].state, State::AwaitingDependency) && services[1].due().is_none());
        services[0].start(Instant::now());
        advance(&mut services);
        assert_eq!(services[1].status().result, "running");
    }
}
