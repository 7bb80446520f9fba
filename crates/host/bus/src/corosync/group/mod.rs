//! Pure state machine that forms views from Corosync's closed process group (CPG).
//!
//! Corosync reports the group's processes in order with their messages, but not their incarnations, nor which of them come from
//! the same view. So members agree on views by messages in that order. After a change, one member sends a *query*. On its
//! delivery, each member records what it has delivered, and replies with a *hello*. When all have replied, the initiator sends
//! the *install* with the view. Any change in between aborts the attempt on all members alike. A member sends no data between its
//! hello and the install, so a view change loses no message unless the ring broke. A view's order ends with its ring, because
//! hosts of the next ring may have received different last messages.
//!
//! Members whose hellos name the same position in the order move on together. If another member of their view names a different
//! one, or a host left and returned, they first get an intermediate view of only themselves. So no absence is ever hidden.
//! Corosync does not report a host that restarts fast enough: only the new Corosync run ID in its hello reveals that.

mod data;
mod passage;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_protocol::{Delivery, HostId, MemberId, Now, RingId, View};

use super::packet::{Hello, Install, KnownRing, OrderPosition, PROTOCOL_VERSION, Packet, PacketError, Token};

use data::Partial;
use passage::{ViewTransition, compose, passage};

/// Time to wait for the first member's query before sending one. Each position in the group adds `TURN_MS`.
const QUERY_TIMEOUT_MS: u64 = 1000;
const TURN_MS: u64 = 300;

/// Timeout for hellos. The initiator excludes members that have not replied by then.
const HELLO_TIMEOUT_MS: u64 = 2000;

/// Time that a member delays its query or hello while one of Corosync's two notifications of the ring is missing.
const RING_TIMEOUT_MS: u64 = 700;

/// Timeout of an attempt to form a view. Then the next one may begin.
const ATTEMPT_MS: u64 = 4000;

/// Delay before an excluded member tries to rejoin.
const LEFT_OUT_PAUSE_MS: u64 = 500;

/// Limit of rings for which the departed hosts are kept.
const RINGS_REMEMBERED_MAXIMUM: usize = 64;

/// A process in the group, as Corosync identifies it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Address {
    pub(super) host: HostId,
    pub(super) process: u32,
}

/// An event from Corosync or the daemon. "Ordered" events arrive in sequence with the group's messages.
#[derive(Debug)]
pub(super) enum Input {
    /// The group's processes changed (ordered). If `ring_follows` is set, the new ring's ID comes next.
    Processes { processes: BTreeSet<Address>, ring_follows: bool },
    /// The ring changed (ordered).
    Ring { id: RingId, hosts: BTreeSet<HostId> },
    /// The ring changed, as the quorum service reports it (not ordered).
    Hosts { ring: RingId, hosts: BTreeSet<HostId>, left: BTreeSet<HostId> },
    /// Whether a ring has quorum (not ordered).
    Quorum { ring: RingId, quorate: bool },
    /// A packet arrived (ordered).
    Packet { from: Address, bytes: Vec<u8> },
    /// The daemon sends a message.
    Send(Vec<u8>),
    /// Drops the view. The daemon has already been notified of the loss.
    Reset,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Output {
    /// Multicast this packet to the group.
    Cast(Vec<u8>),
    /// Deliver this to the daemon.
    Deliver(Delivery),
    /// Leave the group for a while, because a member uses an older protocol.
    Withdraw,
}

/// The view that this member is in.
#[derive(Debug)]
struct Current {
    token: Token,
    view: View,
    addresses: BTreeMap<HostId, u32>,
    /// Corosync's run ID on each host that has not left since it reported the ID.
    runs: BTreeMap<HostId, u64>,
    count: u64,
    digest: u64,
    /// Whether the view's ring has ended. No more messages are delivered in the view then.
    over: bool,
}

/// An attempt to form a view.
#[derive(Debug)]
struct Attempt {
    token: Token,
    /// This member's position in the order when the query arrived.
    stay: Option<OrderPosition>,
    hello_sent: bool,
    began_ms: u64,
    hellos: BTreeMap<Address, Hello>,
    installed: bool,
}

/// One member of the group.
#[derive(Debug)]
pub(super) struct Group {
    me: MemberId,
    process: u32,
    /// ID of the Corosync run that this member is connected to.
    run: Option<u64>,
    processes: BTreeSet<Address>,
    ring: Option<(RingId, BTreeSet<HostId>)>,
    ring_follows: bool,
    reported_ring: Option<(RingId, BTreeSet<HostId>)>,
    left: BTreeMap<RingId, BTreeSet<HostId>>,
    quorum: Option<(RingId, bool)>,
    quorum_delivered: Option<(RingId, bool)>,
    current: Option<Current>,
    attempt: Option<Attempt>,
    /// The time since which a new view is needed, in monotonic milliseconds.
    wanted_since: Option<u64>,
    query_at: u64,
    held: VecDeque<Vec<u8>>,
    held_bytes: usize,
    last_sequence: u64,
    last_number: u64,
    last_attempt: u64,
    partial: BTreeMap<HostId, Partial>,
    outputs: VecDeque<Output>,
}

impl Group {
    pub(super) fn new(me: MemberId, process: u32) -> Group {
        Group {
            me,
            process,
            run: None,
            processes: BTreeSet::new(),
            ring: None,
            ring_follows: false,
            reported_ring: None,
            left: BTreeMap::new(),
            quorum: None,
            quorum_delivered: None,
            current: None,
            attempt: None,
            wanted_since: None,
            query_at: 0,
            held: VecDeque::new(),
            held_bytes: 0,
            last_sequence: 0,
            last_number: 0,
            last_attempt: 0,
            partial: BTreeMap::new(),
            outputs: VecDeque::new(),
        }
    }

    pub(super) fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Whether the daemon has a view.
    pub(super) fn has_view(&self) -> bool {
        self.current.is_some()
    }

    /// Size of the messages that wait for the next view.
    pub(super) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// Whether data waits for the next view.
    pub(super) fn holds_data(&self) -> bool {
        !self.held.is_empty()
    }

    /// Records a new connection to Corosync. `run` distinguishes this run of Corosync from others on this host.
    pub(super) fn connected(&mut self, run: Option<u64>) {
        self.run = run;
    }

    /// Drops the view and all state from Corosync, after the connection was lost.
    pub(super) fn disconnected(&mut self, reason: &str) {
        self.lose(reason);
        self.processes.clear();
        self.ring = None;
        self.ring_follows = false;
        self.reported_ring = None;
        self.left.clear();
        self.quorum = None;
        self.attempt = None;
        self.wanted_since = None;
    }

    pub(super) fn handle(&mut self, now: Now, input: Input) {
        match input {
            Input::Processes { processes, ring_follows } => {
                self.processes = processes;
                self.ring_follows |= ring_follows;
                if ring_follows {
                    self.ring_over();
                }
                self.partial.retain(|&host, _| self.processes.iter().any(|address| address.host == host));
                self.want(now, 0);
            }
            Input::Ring { id, hosts } => {
                self.ring = Some((id, hosts));
                self.ring_follows = false;
                self.ring_over();
                self.want(now, 0);
            }
            Input::Hosts { ring, hosts, left } => {
                self.left.entry(ring).or_default().extend(left);
                while self.left.len() > RINGS_REMEMBERED_MAXIMUM {
                    self.left.pop_first();
                }
                // A member that joined the group after the ring had formed knows the ring only from the unordered notification.
                let newer = self.current.as_ref().is_some_and(|now| now.view.ring.sequence < ring.sequence);
                self.reported_ring = Some((ring, hosts));
                if newer && self.ring.is_none() {
                    self.want(now, QUERY_TIMEOUT_MS);
                }
            }
            Input::Quorum { ring, quorate } => {
                self.quorum = Some((ring, quorate));
                self.notify_quorum();
            }
            Input::Packet { from, bytes } => self.packet(now, from, &bytes),
            Input::Send(message) => self.send(now, message),
            Input::Reset => {
                self.forget_view();
                self.want(now, LEFT_OUT_PAUSE_MS);
            }
        }
        self.act(now);
    }

    pub(super) fn handle_timeout(&mut self, now: Now) {
        if let (Some(attempt), Some(_)) = (&self.attempt, self.wanted_since)
            && now.monotonic_ms >= self.query_at
            && now.monotonic_ms >= attempt.began_ms + ATTEMPT_MS
        {
            self.attempt = None;
        }
        self.act(now);
    }

    pub(super) fn poll_timeout(&self) -> Option<u64> {
        let since = self.wanted_since?;
        let mut due = vec![self.query_at];
        if self.ring_follows {
            due.push(since + RING_TIMEOUT_MS);
        }
        if let Some(attempt) = &self.attempt {
            due = vec![self.query_at.max(attempt.began_ms + ATTEMPT_MS)];
            if !attempt.hello_sent {
                due.push(attempt.began_ms + RING_TIMEOUT_MS);
            } else if attempt.token.by == self.me && !attempt.installed {
                due.push(attempt.began_ms + HELLO_TIMEOUT_MS);
            }
        }
        due.into_iter().min()
    }

    /// Aborts any attempt and schedules a new one. The first process in the group sends the query.
    fn want(&mut self, now: Now, pause_ms: u64) {
        self.attempt = None;
        self.wanted_since = Some(now.monotonic_ms);
        let turn = self.turn();
        let delay_ms = if turn == 0 { 0 } else { QUERY_TIMEOUT_MS + turn * TURN_MS };
        self.query_at = now.monotonic_ms + delay_ms.max(pause_ms);
    }

    fn ring_over(&mut self) {
        if let Some(current) = &mut self.current {
            current.over = true;
        }
        self.partial.clear();
    }

    /// Returns this process's position in the group.
    fn turn(&self) -> u64 {
        self.processes.iter().position(|address| *address == self.address()).unwrap_or(0) as u64
    }

    fn address(&self) -> Address {
        Address { host: self.me.host, process: self.process }
    }

    /// Sends the query, the hello or the install, if one is due.
    fn act(&mut self, now: Now) {
        let Some(since) = self.wanted_since else { return };
        let ring_missing = self.ring_follows && now.monotonic_ms < since + RING_TIMEOUT_MS;
        if self.attempt.is_none()
            && now.monotonic_ms >= self.query_at
            && !ring_missing
            && self.processes.contains(&self.address())
        {
            self.last_attempt += 1;
            let token = Token { by: self.me, number: self.last_attempt };
            self.query_at = now.monotonic_ms + ATTEMPT_MS;
            self.outputs.push_back(Output::Cast(Packet::Query(token).to_bytes()));
        }
        self.send_hello(now);
        self.install_if_complete(now);
    }

    /// Whether the unordered notification of the ring has arrived, and is at least as new as the ordered one.
    fn knows_ring(&self) -> bool {
        match (&self.ring, &self.reported_ring) {
            (Some((ring, _)), Some((reported, _))) => reported.sequence >= ring.sequence,
            (None, Some(_)) => true,
            (_, None) => false,
        }
    }

    fn send_hello(&mut self, now: Now) {
        let ready = self.knows_ring();
        let Some(attempt) = &mut self.attempt else { return };
        if attempt.hello_sent || (!ready && now.monotonic_ms < attempt.began_ms + RING_TIMEOUT_MS) {
            return;
        }
        attempt.hello_sent = true;
        let ring = match (&self.ring, &self.reported_ring) {
            (Some((id, hosts)), _) => Some(KnownRing { id: *id, hosts: hosts.clone(), in_order: true }),
            (None, Some((id, hosts))) => Some(KnownRing { id: *id, hosts: hosts.clone(), in_order: false }),
            (None, None) => None,
        };
        let since = self.current.as_ref().map(|current| current.view.ring.sequence);
        let gone = self
            .left
            .iter()
            .filter(|(ring, _)| since.is_some_and(|since| ring.sequence > since))
            .flat_map(|(_, left)| left.iter().copied())
            .collect();
        let hello = Hello {
            token: attempt.token,
            member: self.me,
            ring,
            previous: attempt.stay,
            gone,
            // Members that never met may form two views in one ring. The wall clock keeps their IDs distinct.
            sequence: (self.last_sequence + 2).max(now.wall_ms * 2),
            run: self.run,
            runs: self.current.as_ref().map(|current| current.runs.clone()).unwrap_or_default(),
        };
        self.outputs.push_back(Output::Cast(Packet::Hello(Box::new(hello)).to_bytes()));
    }

    fn install_if_complete(&mut self, now: Now) {
        let Some(attempt) = &mut self.attempt else { return };
        let complete = self.processes.iter().all(|address| attempt.hellos.contains_key(address));
        let late = now.monotonic_ms >= attempt.began_ms + HELLO_TIMEOUT_MS;
        if attempt.token.by != self.me || attempt.installed || !attempt.hello_sent || !(complete || late) {
            return;
        }
        attempt.installed = true;
        if let Some(install) = compose(attempt.token, &attempt.hellos) {
            self.outputs.push_back(Output::Cast(Packet::Install(Box::new(install)).to_bytes()));
        }
    }

    fn packet(&mut self, now: Now, from: Address, bytes: &[u8]) {
        match Packet::parse(bytes) {
            Ok(Packet::Query(token)) => self.query(now, token),
            Ok(Packet::Hello(hello)) => {
                if let Some(attempt) = &mut self.attempt
                    && attempt.token == hello.token
                {
                    attempt.hellos.insert(from, *hello);
                }
            }
            Ok(Packet::Install(install)) => {
                if self.attempt.as_ref().is_some_and(|attempt| attempt.token == install.token) {
                    self.install(now, &install);
                }
            }
            Ok(Packet::Data(data)) => self.data(from, data),
            Err(PacketError::Version(version)) if version < PROTOCOL_VERSION => {
                let host = from.host;
                self.lose_by_name(&format!(
                    "the daemon of host {host} speaks protocol {version} of the bus, this one speaks \
                     {PROTOCOL_VERSION}: give all hosts the same version of Hafen"
                ));
                self.outputs.push_back(Output::Withdraw);
            }
            // A member with a newer protocol version withdraws by itself.
            Err(error) => tracing::warn!(host = %from.host, "a packet of the group cannot be read: {error}"),
        }
    }

    fn query(&mut self, now: Now, token: Token) {
        let stay = self.current.as_ref().map(|current| OrderPosition {
            view: current.view.id(),
            count: current.count,
            digest: current.digest,
        });
        self.wanted_since.get_or_insert(now.monotonic_ms);
        self.query_at = now.monotonic_ms + ATTEMPT_MS + self.turn() * TURN_MS;
        let began_ms = now.monotonic_ms;
        let hellos = BTreeMap::new();
        self.attempt = Some(Attempt { token, stay, hello_sent: false, began_ms, hellos, installed: false });
    }

    fn install(&mut self, now: Now, install: &Install) {
        self.attempt = None;
        self.wanted_since = None;
        self.partial.clear();
        let own = install.members.get(&self.me.host);
        if own.is_none_or(|own| (own.incarnation, own.process) != (self.me.incarnation, self.process)) {
            let reason = match own {
                Some(own) => format!(
                    "another daemon runs on this host (run {}, process {}): end one of them",
                    own.incarnation.0, own.process
                ),
                None => {
                    "the other members went on without this one, since it did not answer in time".to_owned()
                }
            };
            self.lose(&reason);
            self.notify_quorum(); // This shows the daemon that Corosync still runs.
            self.want(now, LEFT_OUT_PAUSE_MS);
            return;
        }
        let view = View {
            ring: install.ring,
            sequence: install.sequence,
            hosts: install.hosts.clone(),
            members: install.members.iter().map(|(&host, joined)| (host, joined.incarnation)).collect(),
        };
        let mut runs = BTreeMap::new();
        if let Some(before) = &mut self.current {
            runs = std::mem::take(&mut before.runs);
            match passage(self.me.host, &before.view, &view, &install.members) {
                ViewTransition::Direct => {}
                ViewTransition::Through(between) => {
                    runs.retain(|host, _| between.hosts.contains(host));
                    self.outputs.push_back(Output::Deliver(Delivery::View(between)));
                }
                ViewTransition::Broken => {
                    self.lose("the ring changed faster than its members could agree on a view")
                }
            }
        }
        self.last_sequence = self.last_sequence.max(install.sequence);
        self.left.retain(|ring, _| ring.sequence > install.ring.sequence);
        runs.retain(|host, _| view.hosts.contains(host));
        runs.extend(install.members.iter().filter_map(|(&host, joined)| Some((host, joined.run?))));
        let addresses = install.members.iter().map(|(&host, joined)| (host, joined.process)).collect();
        self.notify_quorum();
        self.outputs.push_back(Output::Deliver(Delivery::View(view.clone())));
        self.current =
            Some(Current { token: install.token, view, addresses, runs, count: 0, digest: 0, over: false });
        self.held_bytes = 0;
        for message in std::mem::take(&mut self.held) {
            self.cast(&message);
        }
    }

    /// Delivers the quorum state if it has changed. It is repeated after the loss of a view, which clears it.
    fn notify_quorum(&mut self) {
        let Some((ring, quorate)) = self.quorum else { return };
        if self.quorum_delivered != self.quorum {
            self.quorum_delivered = self.quorum;
            self.outputs.push_back(Output::Deliver(Delivery::Quorum { ring, quorate }));
        }
    }

    /// Drops the view and reports the reason to the daemon, even if there was no view.
    fn lose_by_name(&mut self, reason: &str) {
        self.outputs.push_back(Output::Deliver(Delivery::Lost { reason: reason.to_owned() }));
        self.forget_view();
    }

    /// Drops the view and, if there was one, reports the reason to the daemon.
    fn lose(&mut self, reason: &str) {
        if self.current.is_some() {
            self.outputs.push_back(Output::Deliver(Delivery::Lost { reason: reason.to_owned() }));
        }
        self.forget_view();
    }

    fn forget_view(&mut self) {
        self.current = None;
        self.quorum_delivered = None;
        self.partial.clear();
        self.held.clear();
        self.held_bytes = 0;
    }
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
