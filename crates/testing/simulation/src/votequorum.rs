//! A model of Corosync's votequorum, as its manual describes it: expected votes, `two_node`, `wait_for_all`, a quorum device with
//! `ffsplit`, and an operator's two overrides (cancelling the wait and lowering the expected votes).
//!
//! Each host has one vote, and is in at most one ring. It has its own `corosync.conf`, which is outdated if the host was off when
//! the node list changed. It also has its own `wait_for_all` flag, which is set again whenever its Corosync starts. The
//! simulation reports which rings form, and passes the resulting quorum state to each daemon.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::HostId;
use hafen_protocol::view::RingId;

/// The quorum settings in `corosync.conf`, apart from the node list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct QuorumSettings {
    /// `two_node: 1`, effective only with two nodes in the list and no device. One vote is enough, and `wait_for_all` is implied.
    pub two_node: bool,
    /// `wait_for_all: 1`: after a start, a host has no quorum until it has seen all nodes at once, or a node that has quorum.
    pub wait_for_all: bool,
    /// A `corosync-qnetd` with algorithm `ffsplit` and the tie-breaker `lowest`.
    pub device: bool,
}

/// A host's Corosync.
#[derive(Debug, Clone, Default)]
struct Corosync {
    running: bool,
    /// The node list of its `corosync.conf`.
    nodes: BTreeSet<HostId>,
    /// Whether `wait_for_all` still blocks quorum.
    waiting: bool,
    /// Expected votes as lowered by an operator. They apply until more votes are present or a changed node list is loaded.
    expected: Option<usize>,
    ring: Option<RingId>,
    /// Whether the host reaches the server of the quorum device.
    reaches_device: bool,
    /// The quorum state that was last reported.
    quorate: bool,
}

/// The quorum of a whole cluster.
#[derive(Debug, Clone)]
pub struct Votequorum {
    settings: QuorumSettings,
    hosts: BTreeMap<HostId, Corosync>,
    /// The ring that has the device's vote.
    granted: Option<RingId>,
    /// Whether the device's server has yet to decide. No ring has its vote meanwhile.
    undecided: bool,
}

impl Votequorum {
    /// Creates a cluster in which no Corosync runs, and every host has the node list `nodes`.
    pub fn new(settings: QuorumSettings, nodes: &BTreeSet<HostId>) -> Votequorum {
        let host = || Corosync { nodes: nodes.clone(), reaches_device: true, ..Corosync::default() };
        let hosts = nodes.iter().map(|&id| (id, host())).collect();
        Votequorum { settings, hosts, granted: None, undecided: false }
    }

    /// Whether there is a quorum device.
    pub fn has_device(&self) -> bool {
        self.settings.device
    }

    /// The node list of a host's `corosync.conf`.
    pub fn nodes(&self, host: HostId) -> BTreeSet<HostId> {
        self.hosts.get(&host).map(|host| host.nodes.clone()).unwrap_or_default()
    }

    /// Records that a host's Corosync has started.
    pub fn started(&mut self, host: HostId) {
        let settings = self.settings;
        let host = self.hosts.entry(host).or_default();
        host.running = true;
        host.ring = None;
        host.expected = None;
        host.quorate = false;
        host.waiting = settings.wait_for_all || two_node(settings, host);
    }

    /// Records that a host's Corosync has ended, alone or with the host.
    pub fn ended(&mut self, host: HostId) {
        if let Some(host) = self.hosts.get_mut(&host) {
            host.running = false;
            host.ring = None;
            host.quorate = false;
        }
        self.withdraw();
    }

    /// Records that exactly these hosts have formed a ring.
    pub fn ring_formed(&mut self, ring: RingId, hosts: &BTreeSet<HostId>) {
        for id in hosts {
            if let Some(host) = self.hosts.get_mut(id).filter(|host| host.running) {
                host.ring = Some(ring);
            }
        }
        // The ring adopts the highest expected votes of its hosts. A lowered value lasts only if every host has one.
        let members = || self.hosts.values().filter(|host| host.ring == Some(ring));
        let lowered = members().map(|host| host.expected).collect::<Option<Vec<usize>>>();
        let expected = lowered.and_then(|expected| expected.into_iter().max());
        for host in self.hosts.values_mut().filter(|host| host.ring == Some(ring)) {
            host.expected = expected;
        }
        self.withdraw();
        self.see_each_other(ring);
    }

    /// Loads a new node list on a host, as `corosync-cfgtool -R` or a start of Corosync does.
    pub fn reload(&mut self, host: HostId, nodes: &BTreeSet<HostId>) {
        let host = self
            .hosts
            .entry(host)
            .or_insert_with(|| Corosync { reaches_device: true, ..Corosync::default() });
        if host.nodes != *nodes {
            host.nodes = nodes.clone();
            host.expected = None;
        }
    }

    /// Removes a host from the model.
    pub fn forget(&mut self, host: HostId) {
        self.hosts.remove(&host);
    }

    /// Cuts or restores a host's connection to the device's server.
    pub fn set_reaches_device(&mut self, host: HostId, reaches: bool) {
        if let Some(host) = self.hosts.get_mut(&host) {
            host.reaches_device = reaches;
        }
        self.withdraw();
    }

    /// Applies an operator's override to the ring of host `at`. It cancels `wait_for_all`. If that does not give quorum, it also
    /// removes the `absent` hosts from the expected votes.
    pub fn proceed(&mut self, at: HostId, absent: &BTreeSet<HostId>) {
        let Some(ring) = self.hosts.get(&at).and_then(|host| host.ring) else { return };
        for host in self.hosts.values_mut().filter(|host| host.ring == Some(ring)) {
            host.waiting = false;
        }
        if self.is_quorate(at) {
            return;
        }
        let device = usize::from(self.settings.device && !self.waits_for(at).is_subset(absent));
        for host in self.hosts.values_mut().filter(|host| host.ring == Some(ring)) {
            host.expected = Some((host.nodes.difference(absent).count() + device).max(1));
        }
    }

    /// Returns the hosts that `wait_for_all` would wait for: those in this host's node list that are not in its ring.
    pub fn waits_for(&self, at: HostId) -> BTreeSet<HostId> {
        let Some(host) = self.hosts.get(&at) else { return BTreeSet::new() };
        let Some(ring) = host.ring else { return BTreeSet::new() };
        let members = self.members(ring);
        host.nodes.difference(&members).copied().collect()
    }

    /// Lets the device's server grant its vote. The ring with the most hosts wins, then the one with the most hosts that reach
    /// the server, then the one with the lowest host id. A ring in which no host reaches the server cannot win.
    pub fn decide(&mut self) {
        if !self.settings.device || !self.undecided {
            return;
        }
        self.undecided = false;
        let rings: BTreeSet<RingId> = self.hosts.values().filter_map(|host| host.ring).collect();
        let rank = |ring: &RingId| {
            let members = self.members(*ring);
            let reaching = members.iter().filter(|id| self.reaches_device(**id)).count();
            (members.len(), reaching, std::cmp::Reverse(members.first().copied()))
        };
        self.granted = rings.into_iter().filter(|ring| rank(ring).1 > 0).max_by_key(rank);
        if let Some(ring) = self.granted {
            self.see_each_other(ring);
        }
    }

    /// Whether the device's server still has to decide.
    pub fn is_undecided(&self) -> bool {
        self.settings.device && self.undecided
    }

    pub fn ring(&self, host: HostId) -> Option<RingId> {
        self.hosts.get(&host)?.ring
    }

    /// Whether a host has quorum, as its own Corosync counts the votes.
    pub fn is_quorate(&self, at: HostId) -> bool {
        let Some(host) = self.hosts.get(&at).filter(|host| host.running && !host.waiting) else {
            return false;
        };
        let Some(ring) = host.ring else { return false };
        self.votes(host, ring, at) >= self.needed(host, ring)
    }

    /// Returns the hosts whose quorum state has changed since the last call, each with its ring and the new state.
    pub fn changes(&mut self) -> Vec<(HostId, RingId, bool)> {
        let ids: Vec<HostId> = self.hosts.keys().copied().collect();
        let mut changes = Vec::new();
        for id in ids {
            let quorate = self.is_quorate(id);
            let Some(host) = self.hosts.get_mut(&id) else { continue };
            if std::mem::replace(&mut host.quorate, quorate) != quorate
                && let Some(ring) = host.ring
            {
                changes.push((id, ring, quorate));
            }
        }
        changes
    }

    fn reaches_device(&self, id: HostId) -> bool {
        self.hosts.get(&id).is_some_and(|host| host.reaches_device)
    }

    fn members(&self, ring: RingId) -> BTreeSet<HostId> {
        self.hosts.iter().filter(|(_, host)| host.ring == Some(ring)).map(|(&id, _)| id).collect()
    }

    /// Counts the ring's hosts that are in this host's node list, plus the device's vote if the ring has it and this host reaches
    /// the server.
    fn votes(&self, host: &Corosync, ring: RingId, at: HostId) -> usize {
        let known = self.members(ring).intersection(&host.nodes).count();
        let device = self.settings.device && self.granted == Some(ring) && self.reaches_device(at);
        known + usize::from(device)
    }

    fn needed(&self, host: &Corosync, ring: RingId) -> usize {
        if two_node(self.settings, host) {
            return 1;
        }
        let present = self.members(ring).intersection(&host.nodes).count();
        let configured = host.nodes.len() + usize::from(self.settings.device);
        // If more hosts are present than the operator expected, the expected votes rise.
        let expected = host.expected.map_or(configured, |expected| expected.max(present));
        expected / 2 + 1
    }

    /// Withdraws the device's vote after a change, until its server has decided again.
    fn withdraw(&mut self) {
        if self.settings.device {
            self.granted = None;
            self.undecided = true;
        }
    }

    /// Ends `wait_for_all` on hosts that see all nodes, and then on hosts that share a ring with a quorate one.
    fn see_each_other(&mut self, ring: RingId) {
        let members = self.members(ring);
        for id in &members {
            if let Some(host) = self.hosts.get_mut(id)
                && host.nodes.is_subset(&members)
            {
                host.waiting = false;
            }
        }
        if members.iter().any(|&id| self.is_quorate(id)) {
            for id in &members {
                if let Some(host) = self.hosts.get_mut(id) {
                    host.waiting = false;
                }
            }
        }
    }
}

fn two_node(settings: QuorumSettings, host: &Corosync) -> bool {
    settings.two_node && !settings.device && host.nodes.len() == 2
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(ids: &[u32]) -> BTreeSet<HostId> {
        ids.iter().copied().map(HostId).collect()
    }

    struct Cluster {
        quorum: Votequorum,
        sequence: u64,
    }

    impl Cluster {
        fn new(settings: QuorumSettings, count: u32) -> Cluster {
            let nodes: BTreeSet<HostId> = (1..=count).map(HostId).collect();
            Cluster { quorum: Votequorum::new(settings, &nodes), sequence: 0 }
        }

        fn start(&mut self, ids: &[u32]) {
            for host in hosts(ids) {
                self.quorum.started(host);
            }
        }

        fn ring(&mut self, ids: &[u32]) {
            self.sequence += 1;
            let ring = RingId { sequence: self.sequence, representative: HostId(ids[0]) };
            self.quorum.ring_formed(ring, &hosts(ids));
        }

        fn quorate(&self, id: u32) -> bool {
            self.quorum.is_quorate(HostId(id))
        }
    }

    const TWO_NODE: QuorumSettings = QuorumSettings { two_node: true, wait_for_all: false, device: false };
    const PLAIN: QuorumSettings = QuorumSettings { two_node: false, wait_for_all: false, device: false };
    const DEVICE: QuorumSettings = QuorumSettings { two_node: false, wait_for_all: false, device: true };

    #[test]
    fn a_majority_has_quorum() {
        let mut cluster = Cluster::new(PLAIN, 3);
        cluster.start(&[1, 2, 3]);
        cluster.ring(&[1]);
        assert!(!cluster.quorate(1));
        cluster.ring(&[1, 2]);
        assert!(cluster.quorate(1) && cluster.quorate(2) && !cluster.quorate(3));
    }

    #[test]
    fn of_two_nodes_each_half_has_quorum_once_they_have_seen_each_other() {
        let mut cluster = Cluster::new(TWO_NODE, 2);
        cluster.start(&[1, 2]);
        cluster.ring(&[1]);
        assert!(!cluster.quorate(1), "it waits for all");
        cluster.ring(&[1, 2]);
        cluster.ring(&[1]);
        cluster.ring(&[2]);
        assert!(cluster.quorate(1) && cluster.quorate(2));
        cluster.quorum.ended(HostId(2));
        cluster.start(&[2]);
        cluster.ring(&[2]);
        assert!(!cluster.quorate(2), "a new start waits again");
        cluster.ring(&[1, 2]);
        assert!(cluster.quorate(2), "one that has quorum releases it");
    }

    #[test]
    fn an_operator_ends_the_wait_and_lowers_what_is_expected() {
        let mut cluster = Cluster::new(TWO_NODE, 2);
        cluster.start(&[1]);
        cluster.ring(&[1]);
        assert_eq!(cluster.quorum.waits_for(HostId(1)), hosts(&[2]));
        cluster.quorum.proceed(HostId(1), &hosts(&[2]));
        assert!(cluster.quorate(1));
        let mut cluster = Cluster::new(PLAIN, 3);
        cluster.start(&[1, 2, 3]);
        cluster.ring(&[1]);
        cluster.quorum.proceed(HostId(1), &hosts(&[2]));
        assert!(!cluster.quorate(1), "host3 may run");
        cluster.quorum.proceed(HostId(1), &hosts(&[2, 3]));
        assert!(cluster.quorate(1), "alone it is expected alone");
        cluster.ring(&[2]);
        assert!(!cluster.quorate(2), "the word was given in another ring");
        cluster.ring(&[1, 2]);
        cluster.ring(&[1]);
        assert!(!cluster.quorate(1), "who came back brought what it expects");
        cluster.quorum.proceed(HostId(1), &hosts(&[2, 3]));
        cluster.quorum.reload(HostId(1), &hosts(&[1, 2, 3, 4]));
        assert!(!cluster.quorate(1), "a new node list counts again");
    }

    #[test]
    fn a_device_splits_evenly_and_goes_to_the_lowest() {
        let mut cluster = Cluster::new(DEVICE, 2);
        cluster.start(&[1, 2]);
        cluster.ring(&[1, 2]);
        assert!(cluster.quorate(1), "two of three votes without the device");
        cluster.ring(&[1]);
        cluster.ring(&[2]);
        assert!(!cluster.quorate(1) && !cluster.quorate(2), "the server has not decided");
        cluster.quorum.decide();
        assert!(cluster.quorate(1) && !cluster.quorate(2));
        cluster.quorum.set_reaches_device(HostId(1), false);
        assert!(!cluster.quorate(1));
        cluster.quorum.decide();
        assert!(!cluster.quorate(1) && cluster.quorate(2));
    }

    #[test]
    fn a_third_node_ends_the_rule_of_two() {
        let mut cluster = Cluster::new(TWO_NODE, 2);
        cluster.start(&[1, 2]);
        cluster.ring(&[1, 2]);
        cluster.ring(&[1]);
        assert!(cluster.quorate(1));
        cluster.quorum.changes();
        cluster.quorum.reload(HostId(1), &hosts(&[1, 2, 3]));
        assert!(!cluster.quorate(1));
        let alone = RingId { sequence: 2, representative: HostId(1) };
        assert_eq!(cluster.quorum.changes(), [(HostId(1), alone, false)]);
    }
}
