//! A test model of Corosync with a `Group` in each process. It behaves as badly as Corosync's documentation allows.

use hafen_bus_model::conformance::{Cluster, HOSTS};
use hafen_protocol::Transmission;

use super::*;

/// Seeded random number generator (splitmix64).
struct SeededRng(u64);

impl SeededRng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut value = self.0;
        value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((value ^ (value >> 31)) % bound.max(1) as u64) as usize
    }

    fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }
}

/// An entry in a ring's order.
#[derive(Clone)]
enum Entry {
    Packet(Address, Vec<u8>),
    Joined(Address),
    Left(Address),
}

struct Ring {
    id: RingId,
    hosts: BTreeSet<HostId>,
    log: Vec<Entry>,
}

struct Process {
    member: MemberId,
    group: Group,
    /// The group's processes, as last reported to this one.
    known: BTreeSet<Address>,
    joined: bool,
    delivered: usize,
    /// Packets that are not ordered yet.
    unsent: VecDeque<Vec<u8>>,
    /// Pending unordered notifications, each with its due time.
    beside: VecDeque<(u64, SideEvent)>,
    leaving: bool,
    /// The process is suspended until this time.
    asleep_until: u64,
}

#[derive(Clone)]
enum SideEvent {
    Hosts(RingId, BTreeSet<HostId>, BTreeSet<HostId>),
    Quorum(RingId, bool),
}

struct Host {
    ring: usize,
    /// ID of its Corosync run: the sequence number of its first ring.
    run: u64,
    process: Option<u32>,
}

/// Hosts, each with a Corosync and at most one process.
pub(super) struct Model {
    rng: SeededRng,
    now: u64,
    hosts: BTreeMap<HostId, Host>,
    rings: Vec<Ring>,
    processes: BTreeMap<Address, Process>,
    parts: Vec<BTreeSet<HostId>>,
    form_at: Option<u64>,
    next_process: u32,
    last_sequence: u64,
    out: Vec<(MemberId, Delivery)>,
    /// Whether processes are randomly suspended for seconds.
    pub(super) naps: bool,
}

impl Model {
    pub(super) fn new(seed: u64) -> Model {
        Model {
            rng: SeededRng(seed),
            now: 0,
            hosts: BTreeMap::new(),
            rings: Vec::new(),
            processes: BTreeMap::new(),
            parts: vec![(1..=HOSTS).map(HostId).collect()],
            form_at: None,
            next_process: 100,
            last_sequence: 4,
            out: Vec::new(),
            naps: false,
        }
    }

    fn clock(&self) -> Now {
        Now { monotonic_ms: self.now, wall_ms: 1_700_000_000_000 + self.now }
    }

    fn changed(&mut self) {
        let delay = 20 + self.rng.below(200) as u64;
        self.form_at.get_or_insert(self.now + delay);
    }

    /// Forms a new ring from the hosts of a partition. Hosts from the same old ring first deliver the same entries of it.
    fn form(&mut self, hosts: &BTreeSet<HostId>) {
        self.last_sequence += 4 + self.rng.below(3) as u64;
        let representative = hosts.first().copied().unwrap_or(HostId(0));
        let id = RingId { sequence: self.last_sequence, representative };
        let new = self.rings.len();
        let olds: BTreeSet<usize> = hosts.iter().map(|host| self.hosts[host].ring).collect();
        let mut entered: BTreeMap<usize, BTreeSet<HostId>> = BTreeMap::new();
        for &old in &olds {
            let together: BTreeSet<HostId> =
                hosts.iter().filter(|host| self.hosts[host].ring == old).copied().collect();
            self.finish(old, &together);
            entered.insert(old, together);
        }
        self.rings.push(Ring { id, hosts: hosts.clone(), log: Vec::new() });
        let members: BTreeSet<Address> = self
            .processes
            .iter()
            .filter(|(address, process)| hosts.contains(&address.host) && process.joined)
            .map(|(&address, _)| address)
            .collect();
        // A host that restarts before a ring has formed without it may not be reported as having left.
        let forgets = self.rng.chance(30);
        for (old, together) in entered {
            let mut left: BTreeSet<HostId> = self.rings[old].hosts.difference(&together).copied().collect();
            let since = self.rings[old].id.sequence;
            left.retain(|host| !(forgets && hosts.contains(host) && self.hosts[host].run > since));
            let addresses: Vec<Address> =
                self.processes.keys().filter(|address| together.contains(&address.host)).copied().collect();
            for address in addresses {
                self.enter(address, &members, &together, id, hosts, &left);
            }
        }
        for host in hosts {
            if let Some(host) = self.hosts.get_mut(host) {
                host.ring = new;
            }
        }
    }

    /// Sends Corosync's notifications of a ring change to one process.
    fn enter(
        &mut self,
        address: Address,
        members: &BTreeSet<Address>,
        together: &BTreeSet<HostId>,
        id: RingId,
        hosts: &BTreeSet<HostId>,
        left: &BTreeSet<HostId>,
    ) {
        let now = self.clock();
        let quorate = hosts.len() * 2 > HOSTS as usize;
        let report_at = self.now + self.rng.below(60) as u64;
        let Some(process) = self.processes.get_mut(&address) else { return };
        process.delivered = 0;
        if process.joined {
            // Corosync reports the processes that left, then those that joined, then the ring.
            let stayed: BTreeSet<Address> =
                process.known.iter().filter(|other| together.contains(&other.host)).copied().collect();
            if stayed != process.known {
                let input = Input::Processes { processes: stayed.clone(), ring_follows: true };
                process.group.handle(now, input);
            }
            if stayed != *members {
                let input = Input::Processes { processes: members.clone(), ring_follows: true };
                process.group.handle(now, input);
            }
            process.known.clone_from(members);
            process.group.handle(now, Input::Ring { id, hosts: hosts.clone() });
        }
        process.beside.push_back((report_at, SideEvent::Hosts(id, hosts.clone(), left.clone())));
        process.beside.push_back((report_at, SideEvent::Quorum(id, quorate)));
        self.collect(address);
    }

    /// Ends a ring's order for the hosts that stay together. All deliver the entries up to the same position, and after it only
    /// those from these hosts.
    fn finish(&mut self, old: usize, together: &BTreeSet<HostId>) {
        let addresses: Vec<Address> =
            self.processes.keys().filter(|address| together.contains(&address.host)).copied().collect();
        let farthest = addresses.iter().map(|address| self.processes[address].delivered).max().unwrap_or(0);
        let end = farthest + self.rng.below(self.rings[old].log.len() - farthest + 1);
        for address in addresses {
            while self.processes.get(&address).is_some_and(|process| process.delivered < end) {
                self.deliver(address, old);
            }
            for at in end..self.rings[old].log.len() {
                let (Entry::Packet(from, _) | Entry::Joined(from) | Entry::Left(from)) =
                    &self.rings[old].log[at];
                if together.contains(&from.host)
                    && let Some(process) = self.processes.get_mut(&address)
                {
                    process.delivered = at;
                    self.deliver(address, old);
                }
            }
        }
    }

    /// Delivers the next entry of its ring's order to a process.
    fn deliver(&mut self, address: Address, ring: usize) {
        let now = self.clock();
        let Some(process) = self.processes.get_mut(&address) else { return };
        let Some(entry) = self.rings[ring].log.get(process.delivered).cloned() else { return };
        process.delivered += 1;
        match entry {
            Entry::Packet(from, bytes) if process.joined => {
                process.group.handle(now, Input::Packet { from, bytes });
            }
            Entry::Packet(..) => {}
            Entry::Joined(other) => {
                if other == address {
                    process.joined = true;
                    // A joining process is notified of all earlier members.
                    let mut processes = BTreeSet::new();
                    for entry in &self.rings[ring].log[..process.delivered] {
                        match entry {
                            Entry::Joined(address) => drop(processes.insert(*address)),
                            Entry::Left(address) => drop(processes.remove(address)),
                            Entry::Packet(..) => {}
                        }
                    }
                    process.known.extend(processes);
                } else if process.joined {
                    process.known.insert(other);
                }
                if process.joined {
                    let input = Input::Processes { processes: process.known.clone(), ring_follows: false };
                    process.group.handle(now, input);
                } else {
                    process.known.insert(other);
                }
            }
            Entry::Left(other) => {
                process.known.remove(&other);
                if process.joined {
                    let input = Input::Processes { processes: process.known.clone(), ring_follows: false };
                    process.group.handle(now, input);
                }
            }
        }
        self.collect(address);
    }

    /// Drains the outputs of a process's group.
    fn collect(&mut self, address: Address) {
        let Some(process) = self.processes.get_mut(&address) else { return };
        while let Some(output) = process.group.poll_output() {
            match output {
                Output::Cast(packet) => process.unsent.push_back(packet),
                Output::Deliver(delivery) => self.out.push((process.member, delivery)),
                Output::Withdraw => panic!("all speak the same protocol"),
            }
        }
    }

    /// Whether all hosts of a ring are up and in one partition.
    fn whole(&self, ring: usize) -> bool {
        let ring = &self.rings[ring];
        ring.hosts.iter().all(|host| self.hosts.contains_key(host))
            && self.parts.iter().any(|part| ring.hosts.is_subset(part))
    }

    fn step(&mut self) {
        self.now += 1;
        if self.form_at.is_some_and(|due| due <= self.now) {
            self.form_at = None;
            let up: BTreeSet<HostId> = self.hosts.keys().copied().collect();
            let mut parts: Vec<BTreeSet<HostId>> =
                self.parts.iter().map(|part| part.intersection(&up).copied().collect()).collect();
            let alone = up.iter().filter(|host| !self.parts.iter().any(|part| part.contains(host)));
            parts.extend(alone.map(|&host| BTreeSet::from([host])));
            for part in parts {
                let rings: BTreeSet<usize> = part.iter().map(|host| self.hosts[host].ring).collect();
                let same = rings.len() == 1 && rings.iter().all(|&ring| self.rings[ring].hosts == part);
                if !part.is_empty() && !same {
                    self.form(&part);
                }
            }
        }
        let addresses: Vec<Address> = self.processes.keys().copied().collect();
        for address in addresses {
            self.turn(address);
        }
    }

    /// Runs one step of a process: unordered notifications, timers, sending and deliveries.
    fn turn(&mut self, address: Address) {
        let (now, ring) = (self.clock(), self.hosts[&address.host].ring);
        if self.naps && self.rng.below(15_000) == 0 {
            let until = self.now + 1000 + self.rng.below(4000) as u64;
            self.processes.entry(address).and_modify(|process| process.asleep_until = until);
        }
        let Some(process) = self.processes.get_mut(&address) else { return };
        if process.asleep_until > self.now {
            return;
        }
        while process.beside.front().is_some_and(|(due, _)| *due <= now.monotonic_ms) {
            match process.beside.pop_front() {
                Some((_, SideEvent::Hosts(ring, hosts, left))) => {
                    process.group.handle(now, Input::Hosts { ring, hosts, left });
                }
                Some((_, SideEvent::Quorum(ring, quorate))) => {
                    process.group.handle(now, Input::Quorum { ring, quorate });
                }
                None => {}
            }
        }
        if process.group.poll_timeout().is_some_and(|due| due <= now.monotonic_ms) {
            process.group.handle_timeout(now);
        }
        self.collect(address);
        let whole = self.whole(ring);
        // A broken ring may still order packets for one of its hosts.
        if whole || self.rng.chance(3) {
            self.order(address, ring);
        }
        for _ in 0..self.rng.below(4) {
            // Packets ordered in a broken ring may reach only their sender.
            if whole || self.rng.chance(10) {
                self.deliver(address, ring);
            }
        }
    }

    fn order(&mut self, address: Address, ring: usize) {
        for _ in 0..self.rng.below(3) {
            let Some(process) = self.processes.get_mut(&address) else { return };
            if !process.joined {
                return;
            }
            if let Some(packet) = process.unsent.pop_front() {
                self.rings[ring].log.push(Entry::Packet(address, packet));
            } else if process.leaving && !process.group.holds_data() {
                self.remove(address);
                return;
            }
        }
    }

    fn remove(&mut self, address: Address) {
        let ring = self.hosts.get(&address.host).map(|host| host.ring);
        self.processes.remove(&address);
        if let Some(ring) = ring {
            self.rings[ring].log.push(Entry::Left(address));
        }
        if let Some(host) = self.hosts.get_mut(&address.host) {
            host.process = None;
        }
    }
}

impl Cluster for Model {
    fn host_up(&mut self, host: HostId) {
        if self.hosts.contains_key(&host) {
            return;
        }
        self.last_sequence += 4;
        let id = RingId { sequence: self.last_sequence, representative: host };
        self.rings.push(Ring { id, hosts: BTreeSet::from([host]), log: Vec::new() });
        self.hosts.insert(host, Host { ring: self.rings.len() - 1, run: id.sequence, process: None });
        self.changed();
    }
    fn host_down(&mut self, host: HostId) {
        if self.hosts.remove(&host).is_some() {
            self.processes.retain(|address, _| address.host != host);
            self.changed();
        }
    }
    fn join(&mut self, member: MemberId) {
        let Some(host) = self.hosts.get_mut(&member.host) else { return };
        self.next_process += 1;
        let address = Address { host: member.host, process: self.next_process };
        host.process = Some(address.process);
        let mut group = Group::new(member, address.process);
        group.connected(Some(host.run));
        let ring = &mut self.rings[host.ring];
        let (id, hosts) = (ring.id, ring.hosts.clone());
        let quorate = hosts.len() * 2 > HOSTS as usize;
        // Members that came from earlier rings have no entry in this ring's log.
        let mut known: BTreeSet<Address> = BTreeSet::new();
        for (&other, process) in &self.processes {
            let here = hosts.contains(&other.host) && process.joined;
            let logged = ring.log.iter().any(|entry| matches!(entry, Entry::Joined(a) if *a == other));
            if here && !logged {
                known.insert(other);
            }
        }
        let process = Process {
            member,
            group,
            known,
            joined: false,
            delivered: ring.log.len(),
            unsent: VecDeque::new(),
            beside: VecDeque::from([
                (self.now + 5, SideEvent::Hosts(id, hosts, BTreeSet::new())),
                (self.now + 5, SideEvent::Quorum(id, quorate)),
            ]),
            leaving: false,
            asleep_until: 0,
        };
        ring.log.push(Entry::Joined(address));
        self.processes.insert(address, process);
    }
    fn kill(&mut self, member: MemberId) {
        let found = self.processes.iter().find(|(_, process)| process.member == member);
        if let Some(address) = found.map(|(&address, _)| address) {
            self.remove(address);
        }
    }
    fn transmit(&mut self, from: MemberId, transmission: Transmission) {
        let now = self.clock();
        let found = self.processes.iter_mut().find(|(_, process)| process.member == from);
        let Some((&address, process)) = found else { return };
        match transmission {
            Transmission::Multicast(bytes) => process.group.handle(now, Input::Send(bytes)),
            Transmission::Leave => process.leaving = true,
            Transmission::Stream { .. } | Transmission::ProceedWithout(_) => {}
        }
        self.collect(address);
    }
    fn partition(&mut self, parts: &[BTreeSet<HostId>]) {
        self.parts = parts.to_vec();
        self.changed();
    }
    fn heal(&mut self) {
        self.parts = vec![(1..=HOSTS).map(HostId).collect()];
        self.changed();
    }
    fn advance(&mut self, milliseconds: u64) -> Vec<(MemberId, Delivery)> {
        for _ in 0..milliseconds {
            self.step();
        }
        std::mem::take(&mut self.out)
    }
    fn exact_streams(&self) -> bool {
        false
    }
}
