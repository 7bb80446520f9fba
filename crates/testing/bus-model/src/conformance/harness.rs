//! Drives a cluster under test, and records all deliveries.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{History, Payload, check};
use super::{Cluster, HOSTS};
use hafen_protocol::quorum::QuorumJoiner;
use hafen_protocol::view::{Delivery, HostId, Incarnation, MemberId, Transmission, View};

/// Limit of rounds before a wait times out.
const ROUNDS_MAXIMUM: u32 = 1500;

/// Time that passes in each round of a wait.
const ROUND_MS: u64 = 20;

/// A cluster under test.
pub struct Harness<'a> {
    cluster: &'a mut dyn Cluster,
    /// All messages sent and delivered.
    pub history: History,
    views: BTreeMap<MemberId, View>,
    quorum: BTreeMap<MemberId, QuorumJoiner>,
    /// The running daemon of each host. `incarnations` has the last incarnation that each host used.
    running: BTreeMap<HostId, MemberId>,
    incarnations: BTreeMap<HostId, u64>,
    next_number: u64,
}

impl<'a> Harness<'a> {
    /// Creates a harness with all hosts off.
    pub fn new(cluster: &'a mut dyn Cluster) -> Harness<'a> {
        let exact_streams = cluster.exact_streams();
        Harness {
            cluster,
            history: History::new(exact_streams),
            views: BTreeMap::new(),
            quorum: BTreeMap::new(),
            running: BTreeMap::new(),
            incarnations: BTreeMap::new(),
            next_number: 0,
        }
    }

    /// Boots all hosts, starts all daemons, and waits until they share a view with quorum.
    pub fn start(&mut self) -> Result<(), String> {
        for host in 1..=HOSTS {
            self.host_up(HostId(host));
            self.join(HostId(host));
        }
        self.wait_together("all daemons share a view", &[1, 2, 3])
    }

    /// Boots a host.
    pub fn host_up(&mut self, host: HostId) {
        self.cluster.host_up(host);
    }

    /// Cuts a host's power.
    pub fn host_down(&mut self, host: HostId) {
        self.running.remove(&host);
        self.cluster.host_down(host);
    }

    /// Starts a new incarnation of a host's daemon, unless one is running.
    pub fn join(&mut self, host: HostId) -> MemberId {
        if let Some(&member) = self.running.get(&host) {
            return member;
        }
        let incarnation = self.incarnations.entry(host).or_default();
        *incarnation += 1;
        let member = MemberId { host, incarnation: Incarnation(*incarnation) };
        self.running.insert(host, member);
        self.cluster.join(member);
        member
    }

    /// Kills a host's daemon.
    pub fn kill(&mut self, host: HostId) {
        if let Some(member) = self.running.remove(&host) {
            self.cluster.kill(member);
        }
    }

    /// Makes a host's daemon leave cleanly.
    pub fn leave(&mut self, host: HostId) {
        if let Some(member) = self.running.remove(&host) {
            self.cluster.transmit(member, Transmission::Leave);
        }
    }

    /// Partitions the network: only hosts in the same part reach each other.
    pub fn partition(&mut self, parts: &[&[u32]]) {
        let parts: Vec<BTreeSet<HostId>> =
            parts.iter().map(|part| part.iter().copied().map(HostId).collect()).collect();
        self.cluster.partition(&parts);
    }

    /// Heals all links.
    pub fn heal(&mut self) {
        self.cluster.heal();
    }

    /// A host's daemon sends its next numbered message to all.
    pub fn multicast(&mut self, host: HostId) -> Option<Vec<u8>> {
        let from = *self.running.get(&host)?;
        let payload = Payload { from, to: None, number: self.number(), view: None };
        let bytes = payload.to_bytes();
        self.history.sent(payload);
        self.send(from, Transmission::Multicast(bytes.clone()));
        Some(bytes)
    }

    /// A host's daemon sends its next numbered message to another host's daemon.
    pub fn stream(&mut self, host: HostId, to: HostId) -> Option<Vec<u8>> {
        let (from, to) = (*self.running.get(&host)?, *self.running.get(&to)?);
        let view = self.views.get(&from)?.id();
        let payload = Payload { from, to: Some(to), number: self.number(), view: Some(view) };
        let bytes = payload.to_bytes();
        self.history.sent(payload);
        self.send(from, Transmission::Stream { to, bytes: bytes.clone() });
        Some(bytes)
    }

    /// Passes a raw transmission to the cluster, without recording it.
    pub fn send(&mut self, from: MemberId, transmission: Transmission) {
        self.cluster.transmit(from, transmission);
    }

    fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    /// Returns the daemon that runs on a host, or an error if there is none.
    pub fn member(&self, host: u32) -> Result<MemberId, String> {
        self.running.get(&HostId(host)).copied().ok_or_else(|| format!("no daemon runs on host {host}"))
    }

    /// The last view that was delivered to a host's daemon.
    pub fn view(&self, host: u32) -> Option<&View> {
        self.views.get(self.running.get(&HostId(host))?)
    }

    /// Whether the view of a host's daemon has quorum, or `None` if the daemon does not know.
    pub fn quorate(&self, host: u32) -> Option<bool> {
        self.quorum.get(self.running.get(&HostId(host))?)?.quorate()
    }

    /// The messages (of the total order) that a host's daemon has delivered.
    pub fn delivered(&self, host: u32) -> Vec<&[u8]> {
        self.running.get(&HostId(host)).map(|&member| self.history.messages_of(member)).unwrap_or_default()
    }

    /// The stream messages that a host's daemon has received.
    pub fn streamed(&self, host: u32) -> Vec<&[u8]> {
        self.running.get(&HostId(host)).map(|&member| self.history.streams_of(member)).unwrap_or_default()
    }

    /// Advances time, and records the deliveries.
    pub fn advance(&mut self, milliseconds: u64) {
        for (to, delivery) in self.cluster.advance(milliseconds) {
            match &delivery {
                Delivery::View(view) => {
                    self.quorum.entry(to).or_default().view_changed(view);
                    self.views.insert(to, view.clone());
                }
                Delivery::Quorum { ring, quorate } => {
                    self.quorum.entry(to).or_default().quorum_changed(*ring, *quorate);
                }
                Delivery::Lost { .. } => {
                    self.quorum.entry(to).or_default().lost();
                    self.views.remove(&to);
                }
                Delivery::Hosts(_) | Delivery::Message { .. } | Delivery::Stream { .. } => {}
            }
            self.history.delivered(to, delivery);
        }
    }

    /// Advances time until `holds` is true. Fails after 30 seconds of the cluster's time.
    pub fn wait(&mut self, what: &str, holds: impl Fn(&Harness<'_>) -> bool) -> Result<(), String> {
        for _ in 0..ROUNDS_MAXIMUM {
            if holds(self) {
                return Ok(());
            }
            self.advance(ROUND_MS);
        }
        Err(format!("never came about: {what}; views: {:?}", self.views.values().collect::<Vec<_>>()))
    }

    /// Waits until the daemons of exactly these hosts share a view, and report quorum if and only if they are a majority.
    pub fn wait_together(&mut self, what: &str, hosts: &[u32]) -> Result<(), String> {
        let set: BTreeSet<HostId> = hosts.iter().copied().map(HostId).collect();
        let most = hosts.len() * 2 > HOSTS as usize;
        self.wait(what, |harness| {
            let first = hosts.first().and_then(|&host| harness.view(host)).cloned();
            let together = |view: &View| view.members.keys().copied().collect::<BTreeSet<_>>() == set;
            first.as_ref().is_some_and(together)
                && hosts.iter().all(|&host| harness.view(host) == first.as_ref())
                && hosts.iter().all(|&host| harness.quorate(host) == Some(most))
        })
    }

    /// Runs all checks on the deliveries so far, and returns the first violation as an error.
    pub fn check(&self) -> Result<(), String> {
        check(&self.history)
    }
}
