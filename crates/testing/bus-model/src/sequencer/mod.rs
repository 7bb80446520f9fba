//! The seeded sequencer: the bus of a whole cluster as one state machine, which can behave as badly as the guarantees allow.
//!
//! It is the model of Corosync that the lab's hub and the simulation share. Hosts that can all reach each other form a *ring*. A
//! ring orders messages and the joins and leaves of processes, and each process delivers that order at its own pace. When a link
//! or a host is lost the ring is *broken*: it stops ordering, except that one host may still order its own messages for its own
//! side. After the detection delay each side forms a new ring. Hosts that enter it together first deliver the same remainder of
//! the old order, whose length differs between sides (`formation`). A message that had no position yet gets one in the new ring,
//! or is lost.
//!
//! There are three guarantees beyond the total order. A sender's messages keep their order. A host or process that left and
//! returned is missing from a view in between. A stream message arrives in the view in which it was sent.

mod formation;
mod process;
mod ring;
mod settings;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_protocol::state_machine::{Now, StateMachine};
use hafen_protocol::view::{Delivery, HostId, Incarnation, MemberId, RingId, Transmission};

use process::Process;
use ring::Ring;
pub(crate) use settings::SeededRng;
pub use settings::{PerMille, Settings, Span};

/// Size limit for one process's messages that wait to be ordered (64 MiB).
pub const PENDING_BYTES_MAXIMUM: usize = 64 << 20;

/// Size limit for the stream messages that wait for one receiver (192 MiB).
pub const STREAM_BYTES_MAXIMUM: usize = 192 << 20;

/// An event in the modelled cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// A host has booted and takes part in rings.
    HostUp(HostId),
    /// A host is gone, with its process: crashed, off, or its part of the bus ended.
    HostDown(HostId),
    /// A daemon asks to join the group. An earlier daemon of the same host counts as dead.
    ProcessJoin(MemberId),
    /// A daemon has ended without leaving the group.
    ProcessGone(MemberId),
    /// A daemon sends.
    Transmit { from: MemberId, transmission: Transmission },
    /// The link between two hosts is cut.
    Cut(HostId, HostId),
    /// The link between two hosts is healed.
    Heal(HostId, HostId),
    /// All links of a host are cut.
    Isolate(HostId),
    /// All links of a host are healed.
    Reconnect(HostId),
    /// Only hosts of the same part reach each other; a host that is in no part is alone.
    Partition(Vec<BTreeSet<HostId>>),
    /// All links are healed.
    HealAll,
    /// A host's ring forms again with the same hosts, as when it hears a host that fails to join.
    Reform(HostId),
}

/// An output of the sequencer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// A delivery to a process.
    Deliver { to: MemberId, delivery: Delivery },
    /// A process has left as it asked to; nothing more is delivered to it.
    Left(MemberId),
    /// A process is expelled from the group; nothing more is delivered to it.
    Expelled { member: MemberId, reason: String },
    /// A ring has formed or gained quorum. This is meant for logs.
    Ring { ring: RingId, hosts: BTreeSet<HostId>, quorate: bool },
}

/// A host, up or not.
#[derive(Debug, Default)]
struct Host {
    up: bool,
    ring: Option<RingId>,
    /// The highest ring sequence that this host took part in; it outlives a boot, as Corosync keeps it on disk.
    ring_sequence: u64,
    process: Option<Incarnation>,
    /// In a broken ring: the last position of the order that has reached this side.
    reach: Option<u64>,
    /// Whether the host has been in a ring with quorum since it booted, also through `proceed_without`. `wait_for_all` then does
    /// not apply.
    released: bool,
    /// Hosts that an operator has confirmed as off. Their votes are not expected until they are seen again.
    without: BTreeSet<HostId>,
}

/// A scheduled event.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Event {
    /// Order this process's pending messages.
    Order(MemberId),
    /// Deliver from this process's inbox.
    Deliver(MemberId),
    /// Deliver this process's stream messages.
    Stream(MemberId),
    /// Deliver this process's quorum notifications.
    Quorum(MemberId),
    /// Update the ring's group with this host's current process.
    Reconcile(HostId),
    /// Form a ring of exactly these hosts, if that is still wanted.
    Form(BTreeSet<HostId>),
}

/// The bus of a whole cluster.
#[derive(Debug)]
pub struct Sequencer {
    settings: Settings,
    rng: SeededRng,
    hosts: BTreeMap<HostId, Host>,
    processes: BTreeMap<MemberId, Process>,
    rings: BTreeMap<RingId, Ring>,
    /// Cut links, the lower host first.
    cuts: BTreeSet<(HostId, HostId)>,
    /// Rings that are about to form, and when.
    forming: BTreeMap<BTreeSet<HostId>, u64>,
    agenda: BTreeMap<(u64, u64), Event>,
    agenda_counter: u64,
    outputs: VecDeque<Output>,
}

impl Sequencer {
    /// Creates a cluster with all hosts off and no link cut. The same seed, settings and inputs give the same outputs.
    pub fn new(settings: Settings, seed: u64) -> Sequencer {
        let host =
            || Host { ring_sequence: settings.first_ring_sequence.saturating_sub(1), ..Host::default() };
        let hosts = settings.configured.iter().map(|&id| (id, host())).collect();
        Sequencer {
            settings,
            rng: SeededRng::new(seed),
            hosts,
            processes: BTreeMap::new(),
            rings: BTreeMap::new(),
            cuts: BTreeSet::new(),
            forming: BTreeMap::new(),
            agenda: BTreeMap::new(),
            agenda_counter: 0,
            outputs: VecDeque::new(),
        }
    }

    /// The settings; changes apply to what happens from now on.
    pub fn settings_mut(&mut self) -> &mut Settings {
        &mut self.settings
    }

    /// Returns the rings, sorted by ID. Each has the hosts that are still in it, and whether it has quorum.
    pub fn rings(&self) -> Vec<(RingId, BTreeSet<HostId>, bool)> {
        let present = |ring: RingId| {
            self.hosts.iter().filter(|(_, host)| host.ring == Some(ring)).map(|(&id, _)| id).collect()
        };
        self.rings.iter().map(|(&id, ring)| (id, present(id), ring.quorate)).collect()
    }

    /// The links that are cut, the lower host first.
    pub fn cuts(&self) -> &BTreeSet<(HostId, HostId)> {
        &self.cuts
    }

    pub fn is_up(&self, host: HostId) -> bool {
        self.hosts.get(&host).is_some_and(|host| host.up)
    }

    fn schedule(&mut self, at: u64, event: Event) {
        self.agenda_counter += 1;
        self.agenda.insert((at, self.agenda_counter), event);
    }

    /// Runs all events that are due, in time order.
    fn run(&mut self, now: u64) {
        while let Some(entry) = self.agenda.first_entry() {
            let (due, _) = *entry.key();
            if due > now {
                break;
            }
            match entry.remove() {
                Event::Order(member) => self.order(due, member),
                Event::Deliver(member) => self.deliver(due, member),
                Event::Stream(member) => self.deliver_streams(due, member),
                Event::Quorum(member) => self.deliver_quorum(due, member),
                Event::Reconcile(host) => self.reconcile(due, host),
                Event::Form(hosts) => {
                    if self.forming.get(&hosts) == Some(&due) {
                        self.forming.remove(&hosts);
                        self.form(due, &hosts);
                    }
                }
            }
        }
    }

    fn set_links(&mut self, now: u64, cut: impl Fn(HostId, HostId, bool) -> bool) {
        let ids: Vec<HostId> = self.hosts.keys().copied().collect();
        for (index, &low) in ids.iter().enumerate() {
            for &high in &ids[index + 1..] {
                let pair = (low, high);
                if cut(low, high, self.cuts.contains(&pair)) {
                    self.cuts.insert(pair);
                } else {
                    self.cuts.remove(&pair);
                }
            }
        }
        self.topology_changed(now);
    }

    fn links_changed(&mut self, now: u64, input: &Input) {
        match input {
            Input::Cut(one, two) => {
                self.set_links(now, |a, b, was| was || (a, b) == ordered(*one, *two));
            }
            Input::Heal(one, two) => {
                self.set_links(now, |a, b, was| was && (a, b) != ordered(*one, *two));
            }
            Input::Isolate(host) => self.set_links(now, |a, b, was| was || a == *host || b == *host),
            Input::Reconnect(host) => self.set_links(now, |a, b, was| was && a != *host && b != *host),
            Input::Partition(parts) => {
                self.set_links(now, |a, b, _| {
                    !parts.iter().any(|part| part.contains(&a) && part.contains(&b))
                });
            }
            _ => self.set_links(now, |_, _, _| false),
        }
    }

    fn host_up(&mut self, now: u64, id: HostId) {
        let first = self.settings.first_ring_sequence.saturating_sub(1);
        let host = self.hosts.entry(id).or_insert_with(|| Host { ring_sequence: first, ..Host::default() });
        if host.up {
            return;
        }
        host.up = true;
        host.released = false;
        self.topology_changed(now);
    }

    fn host_down(&mut self, now: u64, id: HostId) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        if !host.up {
            return;
        }
        host.up = false;
        host.ring = None;
        host.reach = None;
        if let Some(incarnation) = host.process.take() {
            self.remove_process(MemberId { host: id, incarnation });
        }
        self.topology_changed(now);
    }
}

fn ordered(one: HostId, two: HostId) -> (HostId, HostId) {
    if one < two { (one, two) } else { (two, one) }
}

impl StateMachine for Sequencer {
    type Input = Input;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input) {
        let now = now.monotonic_ms;
        self.run(now);
        match input {
            Input::HostUp(host) => self.host_up(now, host),
            Input::HostDown(host) => self.host_down(now, host),
            Input::ProcessJoin(member) => self.process_join(now, member),
            Input::ProcessGone(member) => self.process_gone(now, member),
            Input::Transmit { from, transmission } => self.transmit(now, from, transmission),
            Input::Reform(host) => self.reform(now, host),
            links => self.links_changed(now, &links),
        }
        self.run(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.run(now.monotonic_ms);
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    fn poll_timeout(&self) -> Option<u64> {
        self.agenda.keys().next().map(|&(due, _)| due)
    }
}
