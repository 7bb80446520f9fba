//! Simulated daemons: the shell around a node, which passes it inputs and executes its outputs.

use std::collections::BTreeMap;

use hafen_api::{ErrorCode, Event, EventKind, Reply};
use hafen_bus_model::sequencer::Input as NetworkInput;
use hafen_node::api::{CopyResult, Identity, Settings};
use hafen_node::{Input, Node, Output};
use hafen_protocol::{HostId, Incarnation, MemberId, StateMachine, Transmission};

use super::{ScheduledEvent, World};
use crate::host::Daemon;
use crate::invariants::Invariant;
use crate::mutant::Mutant;
use crate::rng::bounds;
use crate::seed::Kind;
use crate::situations::Situation;

/// Limit of outputs for one input. A node that exceeds it counts as looping endlessly.
const OUTPUTS_MAXIMUM: usize = 100_000;
/// Limit of wake-ups in one millisecond. A node that exceeds it counts as spinning.
const WAKES_MAXIMUM: u32 = 50;
/// Share of results that the `ResultOvertakes` mutant delays, in per mille.
const HELD_BACK: u64 = 20;
/// Delay of such a result.
const HELD_BACK_MS: u64 = 4_000;

impl World {
    /// Starts a daemon from the contents of its host's disk and `/run`.
    pub(super) fn daemon_starts(&mut self, id: HostId, boot: u64) {
        let now = self.now_of(id);
        let settings = self.settings(id);
        let cluster_seed = self.options.seed.number;
        let Some(host) = self.hosts.get_mut(&id) else { return };
        if !host.booted || host.boot != boot || host.daemon.is_some() {
            return;
        }
        host.incarnations += 1;
        let incarnation = Incarnation(host.incarnations);
        let boot_id = format!("{cluster_seed:08x}-{:04x}-{boot:04x}", id.0);
        let identity = Identity { host: id, uname: host.uname.clone(), incarnation, boot_id };
        let files = host.disk.files();
        let remembered = host.remembered.as_ref().map(|remembered| remembered.to_bytes());
        let mut node = match Node::new(identity, settings, &files, remembered.as_deref(), now) {
            Ok(node) => node,
            Err(error) => return self.violate(Invariant::Sound, format!("host{id} does not start: {error}")),
        };
        node.decode_with(crate::sharing::decode);
        node.follow_with(crate::sharing::follow);
        if let Some(Mutant::Node(mistake)) = self.mutant {
            node.give(mistake);
        }
        let busy = host.executor.running().any(|order| order.interval_ms == 0);
        host.daemon = Some(Daemon::new(node, incarnation, host.uname.clone(), now));
        self.note(Some(id), format_args!("daemon starts, run {}", incarnation.0));
        self.disturbed(id);
        if busy {
            self.reach(Situation::DaemonBackBeforeOperationEnded);
        }
        let connect_ms = self.rng.within(bounds(1, 60));
        let attach_ms = self.rng.within(bounds(1, 200));
        self.after_ms(connect_ms, ScheduledEvent::Connect(id, incarnation));
        self.after_ms(attach_ms, ScheduledEvent::Attach(id, incarnation));
        if self.quiet {
            // Maintenance mode may still be set on this host's disk alone.
            self.after_ms(0, ScheduledEvent::MaintenanceEnds);
        }
        if matches!(self.options.seed.kind, Kind::Migration | Kind::Promotable) {
            self.copy_check_ends(MemberId { host: id, incarnation }, CopyResult::Ready);
        }
        self.probes_start(MemberId { host: id, incarnation });
        self.drain(MemberId { host: id, incarnation });
    }

    fn settings(&self, id: HostId) -> Settings {
        let run = self.hosts.get(&id).map_or(0, |host| host.incarnations + 1);
        Settings {
            cluster: "simulated".to_owned(),
            // The hosts come from Corosync's node list.
            hosts: BTreeMap::new(),
            daemon_restart_timeout_ms: self.options.daemon_restart_timeout_ms,
            startup_wait_ms: self.options.startup_wait_ms,
            initial_cib: self.options.configuration.xml.clone(),
            transition_uuid: format!("{:08x}-0000-4000-8000-{run:012x}", id.0),
        }
    }

    /// Kills a daemon, which loses everything that it has not passed on yet. Returns whether one was running.
    pub(super) fn daemon_dies(&mut self, id: HostId) -> bool {
        let Some(member) = self.hosts.get(&id).and_then(|host| host.member()) else { return false };
        self.count_daemon_loss(id);
        self.disk_interrupted(id);
        if let Some(host) = self.hosts.get_mut(&id) {
            host.daemon = None;
            host.executor.feeding.daemon_ended();
        }
        let now_us = self.now_us;
        self.clients.daemon_gone(member, now_us);
        self.note(Some(id), "daemon is gone");
        self.disturbed(id);
        self.fencings.retain(|(by, _), _| *by != member);
        self.network(NetworkInput::ProcessGone(member));
        true
    }

    /// Passes an input to a node, and executes its outputs.
    pub(super) fn feed(&mut self, to: MemberId, input: Input) {
        let now = self.now_of(to.host);
        let Some(host) = self.hosts.get_mut(&to.host) else { return };
        // This input may end maintenance mode, and the time allowed for the stops begins only then.
        if host.without_quorum_us.is_some() && host.node().is_some_and(Self::is_in_maintenance) {
            host.disturbed_us = self.now_us;
        }
        let Some(daemon) = host.daemon_mut(to.incarnation) else { return };
        if daemon.hangs {
            return daemon.waiting.push_back(input);
        }
        daemon.node.handle(now, input);
        daemon.note_digest();
        self.drain(to);
    }

    /// Handles a daemon's timeout, if it is still due.
    pub(super) fn wake(&mut self, id: HostId, incarnation: Incarnation) {
        let (now, now_us) = (self.now_of(id), self.now_us);
        let Some(daemon) = self.hosts.get_mut(&id).and_then(|host| host.daemon_mut(incarnation)) else {
            return;
        };
        if daemon.hangs || daemon.wake_us.is_some_and(|wake_us| wake_us > now_us) {
            return;
        }
        daemon.wake_us = None;
        daemon.wakes = if daemon.woken_us / 1_000 == now_us / 1_000 { daemon.wakes + 1 } else { 0 };
        daemon.woken_us = now_us;
        if daemon.node.poll_timeout().is_some_and(|due_ms| due_ms <= now.monotonic_ms) {
            daemon.node.handle_timeout(now);
        }
        daemon.dispatcher.handle_timeout(&daemon.node, now);
        if daemon.wakes > WAKES_MAXIMUM {
            self.violate(Invariant::Sound, format!("the daemon of host{id} spins"));
        }
        self.drain(MemberId { host: id, incarnation });
    }

    /// Lets a daemon handle the events from its executor.
    pub(super) fn link_events(&mut self, to: MemberId) {
        let now = self.now_of(to.host);
        while let Some(daemon) = self.daemon_of(to).filter(|daemon| !daemon.hangs)
            && let Some(event) = daemon.inbox.pop_front()
        {
            daemon.dispatcher.handle_link(&daemon.node, now, event);
            self.drain(to);
        }
    }

    pub(super) fn daemon_of(&mut self, member: MemberId) -> Option<&mut Daemon> {
        self.hosts.get_mut(&member.host)?.daemon_mut(member.incarnation)
    }

    /// Carries out the outputs of a daemon's dispatcher, and sends its requests.
    fn dispatch(&mut self, from: MemberId) {
        while let Some(daemon) = self.daemon_of(from) {
            if let Some((connection, request)) = daemon.dispatcher.poll_request() {
                if daemon.session.as_ref().is_some_and(|(current, _)| *current == connection) {
                    self.executor_asked(from.host, request);
                }
                continue;
            }
            match daemon.dispatcher.poll_output() {
                Some(hafen_dispatch::Output::Node(input)) => self.pass_to_node(from, input),
                Some(hafen_dispatch::Output::Event { kind, text, cause, .. }) => {
                    self.note(Some(from.host), format_args!("{kind}: {text} [{cause}]"));
                }
                Some(hafen_dispatch::Output::Drilled(..)) => {}
                None => return,
            }
        }
    }

    /// Passes an input from the dispatcher to the node, after the checks and mutants have seen it.
    fn pass_to_node(&mut self, to: MemberId, mut input: Input) {
        let results = match &mut input {
            Input::ExecutorConnected { results, .. } => {
                results.retain(|_| self.mutant != Some(Mutant::LoseResults));
                results.iter().for_each(|result| self.count_late_arrival(result));
                results.as_mut_slice()
            }
            Input::OperationEnded(result) => {
                if self.mutant == Some(Mutant::ResultOvertakes) && self.rng.chance(HELD_BACK) {
                    return self.after_ms(HELD_BACK_MS, ScheduledEvent::ResultArrives(to, result.clone()));
                }
                std::slice::from_mut(&mut **result)
            }
            Input::FenceEnded(result) => {
                self.fencing_ended(to, result);
                &mut []
            }
            _ => &mut [],
        };
        if self.mutant == Some(Mutant::SpellParametersOtherwise) {
            results
                .iter_mut()
                .flat_map(|result| result.order.parameters.values_mut())
                .for_each(|value| value.push_str("%09"));
        }
        let now = self.now_of(to.host);
        if let Some(daemon) = self.daemon_of(to) {
            daemon.node.handle(now, input);
        }
    }

    /// Gives an output of a node to its dispatcher.
    pub(super) fn pass_to_dispatcher(&mut self, from: MemberId, output: Output) {
        let now = self.now_of(from.host);
        let left = self.daemon_of(from).and_then(|daemon| daemon.dispatcher.handle_output(now, output));
        assert!(left.is_none(), "nobody carries out {left:?}");
    }

    pub(super) fn drain(&mut self, from: MemberId) {
        for count in 0.. {
            self.dispatch(from);
            let Some(daemon) =
                self.hosts.get_mut(&from.host).and_then(|host| host.daemon_mut(from.incarnation))
            else {
                return;
            };
            let Some(output) = daemon.node.poll_output() else { break };
            self.carry_out(from, output);
            if count > OUTPUTS_MAXIMUM {
                self.violate(Invariant::Sound, format!("the node of host{} does not stop", from.host));
                return;
            }
        }
        self.schedule_wake(from);
        self.check_term(from);
    }

    fn schedule_wake(&mut self, of: MemberId) {
        let now_ms = self.now_of(of.host).monotonic_ms;
        let now_us = self.now_us;
        let Some(daemon) = self.hosts.get_mut(&of.host).and_then(|host| host.daemon_mut(of.incarnation))
        else {
            return;
        };
        let due_ms =
            daemon.node.poll_timeout().unwrap_or(u64::MAX).min(daemon.dispatcher.poll_timeout(&daemon.node));
        let at_us = now_us + due_ms.saturating_sub(now_ms) * 1_000;
        if daemon.wake_us.is_none_or(|wake_us| at_us < wake_us) {
            daemon.wake_us = Some(at_us);
            self.after_us(at_us - now_us, ScheduledEvent::Wake(of.host, of.incarnation));
        }
    }

    fn carry_out(&mut self, from: MemberId, output: Output) {
        match output {
            Output::Bus(Transmission::ProceedWithout(hosts)) => self.proceed_without(from, hosts),
            Output::Bus(transmission) => {
                if let Some(daemon) =
                    self.hosts.get_mut(&from.host).and_then(|host| host.daemon_mut(from.incarnation))
                {
                    daemon.undelivered += usize::from(matches!(transmission, Transmission::Multicast(_)));
                }
                self.network(NetworkInput::Transmit { from, transmission });
            }
            Output::Storage { token, effect } => self.effect_begins(from, token, effect),
            Output::Remember(remembered) => {
                if let Some(host) = self.hosts.get_mut(&from.host) {
                    host.remembered = Some(remembered);
                }
            }
            Output::Fence(start) => self.fence_ordered(from, *start),
            Output::Reply { request, reply } => self.replied(from, request, *reply),
            Output::Event(event) => {
                let Event { kind, subject, text, cause, .. } = *event;
                self.note(Some(from.host), format_args!("{kind}: {subject} {text} [{cause}]"));
                if kind == EventKind::FenceResult {
                    self.fencing_delivered(from, &subject);
                    if let Some(daemon) = self.hosts.get_mut(&from.host).and_then(|host| host.daemon.as_mut())
                    {
                        daemon.proofs_us.insert(subject, self.now_us);
                    }
                }
                if kind == EventKind::OrderRefused && self.mutant.is_none() {
                    self.violate(Invariant::PlansAreAdmitted, format!("{text}: {cause}"));
                }
            }
            Output::Alert(_) | Output::ConfigurationChanged(_) => {}
            Output::Copies(command) => self.copy_check_begins(from, command),
            Output::Exit { reason } => {
                self.note(Some(from.host), format_args!("exits: {reason}"));
                if self.hosts.get(&from.host).and_then(|host| host.node()).is_some_and(|node| !node.quorate())
                {
                    self.causes.record(
                        from.host,
                        self.now_us,
                        "its daemon ended where no majority could hear it",
                    );
                }
                self.exited(from);
            }
            Output::SaveInput { number, cib, absences, now } => {
                self.save_input(from.host, number, (*cib, absences), now)
            }
            Output::Run(_)
            | Output::Cancel { .. }
            | Output::AcknowledgeResults { .. }
            | Output::Lease(_)
            | Output::Watchdog { .. } => {
                self.pass_to_dispatcher(from, output);
            }
        }
    }

    /// Handles a daemon's own exit. Its supervisor restarts it, unless the host is being removed.
    fn exited(&mut self, member: MemberId) {
        if let Some(daemon) = self.daemon_of(member) {
            daemon.dispatcher.release_watchdog(&daemon.node);
        }
        self.dispatch(member);
        let Some(host) = self.hosts.get_mut(&member.host) else { return };
        let boot = host.boot;
        if host.leaves_for_good {
            return self.after_ms(1_000, ScheduledEvent::HostGone(member.host));
        }
        let after_ms = host.returns_after_ms.take();
        self.daemon_dies(member.host);
        let ms = after_ms.unwrap_or_else(|| self.rng.within(bounds(500, 20_000)));
        self.after_ms(ms, ScheduledEvent::DaemonStarts(member.host, boot));
    }

    fn replied(&mut self, from: MemberId, request: u64, reply: Reply) {
        match reply {
            Reply::Status(report) if request == super::requests::OPERATOR_STATUS => {
                self.check_alarms(&report);
                self.operator_reads(from, &report.advice);
            }
            Reply::Status(report) => self.status_reported(&report),
            Reply::Done { .. } => self.client_answered(from, request, Some(true), "done"),
            Reply::Failed(failure) => {
                let unknown = matches!(failure.kind, ErrorCode::UnknownOutcome | ErrorCode::Timeout);
                let outcome = if unknown { None } else { Some(false) };
                self.client_answered(from, request, outcome, failure.kind.as_str());
            }
            Reply::Xml { .. }
            | Reply::FenceHistory { .. }
            | Reply::Attributes { .. }
            | Reply::Host { .. }
            | Reply::FenceDrill { .. }
            | Reply::Token { .. }
            | Reply::TokenUses { .. }
            | Reply::Metrics(_)
            | Reply::Changes { .. }
            | Reply::Tasks { .. }
            | Reply::Event(_) => {}
        }
    }
}
