//! Simulated executor processes: they start and die, receive a daemon's requests, and execute the outputs of their engines.

use hafen_dispatch::{LinkEvent, Session};
use hafen_executor_core::AgentClass;
use hafen_executor_core::engine::{Input, Now, Output};
use hafen_executor_core::state::{AgentRun, JournalRecord};
use hafen_executor_core::wire::{ExecutorEvent, ExecutorRequest};
use hafen_protocol::{HostId, Incarnation, MemberId};

use super::{ScheduledEvent, World};
use crate::device;
use crate::host::Host;

impl World {
    pub(super) fn executor_now(&self, id: HostId) -> Now {
        let now = self.now_of(id);
        Now { monotonic_ms: now.monotonic_ms, wall_seconds: now.epoch_seconds() }
    }

    /// Returns the host, if it is still in that boot and its executor is running.
    pub(super) fn with_executor(&mut self, id: HostId, boot: u64) -> Option<&mut Host> {
        self.hosts.get_mut(&id).filter(|host| host.boot == boot && host.executor.alive)
    }

    /// Connects a daemon to its executor. A hung daemon connects when it continues.
    pub(super) fn connect(&mut self, id: HostId, incarnation: Incarnation) {
        let now_ms = self.now_of(id).monotonic_ms;
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.executor.alive) else { return };
        let recovered = host.executor.recovered;
        let Some(daemon) =
            host.daemon_mut(incarnation).filter(|daemon| daemon.session.is_none() && !daemon.hangs)
        else {
            return;
        };
        daemon.session = Some((self.agenda_counter, Session::new(self.agenda_counter, recovered)));
        host.executor.has_report = false;
        host.executor.feeding.daemon_started(now_ms);
        self.note(Some(id), "connects to its executor");
        self.executor_takes(id, Input::Connected);
        self.executor_takes(id, Input::Request(ExecutorRequest::List));
    }

    /// Handles a request from the connected daemon.
    pub(super) fn executor_asked(&mut self, id: HostId, request: ExecutorRequest) {
        let now_ms = self.now_of(id).monotonic_ms;
        let Some(host) = self.hosts.get_mut(&id) else { return };
        match request {
            ExecutorRequest::Report {
                allow_watchdog,
                watchdog_timeout_ms,
                watchdog_limit_ms,
                lifetime,
                lease,
                ..
            } => {
                if !std::mem::replace(&mut host.executor.has_report, true) {
                    host.executor.lease.daemon_connected(now_ms);
                }
                if let Some(order) = lease {
                    host.executor.lease.order(*order, now_ms);
                }
                host.executor.feeding.set_lifetime(lifetime);
                host.executor.feeding.reported(
                    allow_watchdog,
                    watchdog_timeout_ms,
                    watchdog_limit_ms,
                    now_ms,
                );
                self.tend_watchdog(id);
                self.executor_runs(id);
            }
            ExecutorRequest::Metadata { request_id, agent } => {
                let is_device = agent.class == AgentClass::Stonith;
                let outcome = is_device.then(|| device::METADATA.to_owned()).ok_or_else(String::new);
                self.send_to_daemon(id, ExecutorEvent::Metadata { request_id, outcome });
            }
            request => self.executor_takes(id, Input::Request(request)),
        }
    }

    pub(super) fn executor_takes(&mut self, id: HostId, input: Input) {
        let now = self.executor_now(id);
        let Some(host) = self.hosts.get_mut(&id) else { return };
        host.executor.engine.handle(now, input);
        self.executor_runs(id);
    }

    /// Handles an executor's timeout, if it is still due.
    pub(super) fn executor_wakes(&mut self, id: HostId, boot: u64) {
        let now_us = self.now_us;
        if self
            .with_executor(id, boot)
            .and_then(|host| host.executor.wake_us.take_if(|us| *us <= now_us))
            .is_some()
        {
            self.tend_watchdog(id);
            self.executor_takes(id, Input::Timeout);
        }
    }

    /// Carries out the engine's outputs, and schedules the next timeout.
    pub(super) fn executor_runs(&mut self, id: HostId) {
        let now = self.executor_now(id);
        while let Some(host) = self.hosts.get_mut(&id)
            && let Some(output) = host.executor.engine.poll_output()
        {
            if let Output::Run(run, call_id, _) | Output::RunFence(run, call_id, _) = output {
                let agent = AgentRun { call_id, pid: 0, start_time_ticks: 0 };
                host.executor.engine.handle(now, Input::Started(run, agent));
            }
            match output {
                Output::RecordAcceptance(call_id, _) => {
                    host.executor.engine.handle(now, Input::Recorded(call_id, Ok(())))
                }
                Output::Record(JournalRecord::Result { result, .. }) => {
                    hafen_dispatch::to_result(&result).inspect(|result| self.resulted(id, result));
                }
                Output::Record(_) | Output::Exit => {}
                Output::Run(run, call_id, operation) => {
                    let order =
                        host.executor.order_of(call_id, &operation).expect("an operation carries its order");
                    self.operation_begins(id, run, order);
                }
                Output::RunFence(run, _, operation) => self.fence_agent_begins(id, run, &operation),
                Output::Send(event) => self.send_to_daemon(id, event),
            }
        }
        let Some(Host { executor, boot, .. }) = self.hosts.get_mut(&id) else { return };
        // A feeding of the watchdog that is due but not allowed waits for the daemon's next report.
        let feed_ms = executor.feeding.plan.due_ms().filter(|due_ms| *due_ms > now.monotonic_ms);
        let timeouts = [executor.engine.poll_timeout(), feed_ms, executor.lease.poll_timeout()];
        let Some(due_ms) = timeouts.into_iter().flatten().min() else { return };
        let (after_us, boot) = (due_ms.saturating_sub(now.monotonic_ms).saturating_mul(1_000), *boot);
        if executor.wake_us.is_none_or(|wake_us| self.now_us + after_us < wake_us) {
            executor.wake_us = Some(self.now_us + after_us);
            self.after_us(after_us, ScheduledEvent::ExecutorWakes(id, boot));
        }
    }

    pub(super) fn send_to_daemon(&mut self, id: HostId, event: ExecutorEvent) {
        let session = self.hosts.get_mut(&id).and_then(|host| host.daemon.as_mut()?.session.as_mut());
        if let Some(event) = session.and_then(|(_, session)| session.read(event)) {
            self.link_reports(id, event);
        }
    }

    fn link_reports(&mut self, id: HostId, event: LinkEvent) {
        let Some(daemon) = self.hosts.get_mut(&id).and_then(|host| host.daemon.as_mut()) else { return };
        let (member, was_empty) =
            (MemberId { host: id, incarnation: daemon.incarnation }, daemon.inbox.is_empty());
        daemon.inbox.push_back(event);
        if was_empty {
            self.after_us(0, ScheduledEvent::LinkEvents(member));
        }
    }

    /// Starts a new executor, which takes over the journal of the one that died.
    pub(super) fn executor_starts(&mut self, id: HostId, boot: u64) {
        let now = self.executor_now(id);
        let is_due = |host: &&mut Host| host.booted && host.boot == boot && !host.executor.alive;
        let Some(host) = self.hosts.get_mut(&id).filter(is_due) else { return };
        host.executor.restart(now);
        let run = host.daemon.as_ref().map(|daemon| daemon.incarnation);
        self.lease.executor_started(id);
        self.note(Some(id), "executor starts");
        self.tend_watchdog(id);
        self.executor_runs(id);
        self.disturbed(id);
        if let Some(run) = run {
            self.after_ms(5, ScheduledEvent::Connect(id, run));
        }
    }

    /// Kills an executor. Its agents keep running until the next executor kills them.
    pub(super) fn executor_dies(&mut self, id: HostId, back_after_ms: u64) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.executor.alive) else { return };
        host.executor.alive = false;
        let boot = host.boot;
        if host.daemon.as_mut().and_then(|daemon| daemon.session.take()).is_some() {
            self.link_reports(id, LinkEvent::Lost { reason: "it was killed".to_owned() });
        }
        self.note(Some(id), "executor is gone");
        self.disturbed(id);
        self.after_ms(back_after_ms, ScheduledEvent::ExecutorStarts(id, boot));
    }
}
