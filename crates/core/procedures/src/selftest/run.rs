//! The order of a selftest's checks, and the conclusions from their replies.
//!
//! Each round creates the test VM in one pool and on one network, starts it on each host, and removes it. A pool is paired only with
//! the network that most hosts have, and a network only with the pool that most can use. So the steps grow with the hosts times the
//! sum of pools and networks. An action stays the next one until its reply is recorded, so it is repeated after a crash.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use super::report::{Cause, Check, Finding, Findings, Network, Outcome};

/// A pool or a network, with the hosts that lack it.
pub type Available<T> = (T, BTreeSet<String>);

/// The parts of a cluster to test.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The hosts that the means of fencing are asked about.
    pub members: Vec<String>,
    /// The hosts that can take the test VM.
    pub hosts: Vec<String>,
    pub pools: Vec<Available<String>>,
    pub networks: Vec<Available<Network>>,
    pub backup_target: Option<String>,
    pub has_snapshots: bool,
}

/// One life of the test VM.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Round {
    pub pool: String,
    /// `None` if there is no bridge. The VM then has no card.
    pub network: Option<Network>,
    /// The hosts that lack the pool or the network.
    pub lacking: BTreeSet<String>,
    tests_pool: bool,
    pub tests_network: bool,
}

/// A piece of work. Each is safe to repeat, and touches only a VM with the selftest's mark.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Ask the means of fencing about this host.
    AskFencing(String),
    /// Create the round's VM, and leave it off.
    Create,
    /// Stop the VM, and clear its failures.
    Stop,
    /// Start the VM on this host, and send to it from all hosts.
    Start(String),
    /// Start the VM on this host, because the action after this needs it there.
    Bring(String),
    Migrate {
        from: String,
        to: String,
        /// Whether a migration to that host from another one has just failed.
        is_second_try: bool,
    },
    BackUp(String),
    /// Remove the VM's backups from this target.
    ForgetBackups(String),
    Snapshot,
    /// Delete the VM with its disks and constraints. It cannot fail: the task halts instead.
    Remove,
}

/// The result of an action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    pub outcome: Outcome,
    pub detail: String,
    pub measured_ms: Option<u64>,
    /// The VM's count of its boots, if it has answered.
    pub boots: Option<u32>,
    /// The hosts that got no answer from the VM.
    pub unanswered: Vec<String>,
}

impl Reply {
    #[must_use]
    pub fn passed() -> Self {
        Self::of(Outcome::Passed, "")
    }

    #[must_use]
    pub fn of(outcome: Outcome, detail: impl Into<String>) -> Self {
        Self { outcome, detail: detail.into(), measured_ms: None, boots: None, unanswered: Vec::new() }
    }

    fn finding(&self, check: Check, host: &str) -> Finding {
        let measured_ms = self.measured_ms.filter(|_| self.outcome == Outcome::Passed);
        Finding::new(check, host, self.outcome).with_detail(&self.detail).measured(measured_ms)
    }
}

/// The recorded state of a selftest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub findings: Findings,
    /// The hosts that can take the test VM.
    pub hosts: Vec<String>,
    pub round: Round,
    /// The number of actions that have ended.
    pub actions_done: u64,
    pub is_cancelled: bool,
    later_rounds: VecDeque<Round>,
    backup_target: Option<String>,
    has_snapshots: bool,
    queue: VecDeque<Action>,
    /// Whether the queue holds the starts of the round. What follows them depends on their replies.
    is_starting: bool,
    /// The hosts on which the round's VM has started.
    started: Vec<String>,
    /// The host on which the VM is known to run well.
    at: Option<String>,
    /// The highest count of boots that the round's VM has reported.
    boots: u32,
    /// The pairs of hosts between which the VM got no frames, in the order of their names.
    cuts: BTreeSet<[String; 2]>,
}

/// Returns those that any host has, with the one that most hosts have last.
fn best_last<T: Clone>(all: &[Available<T>], hosts: &[String]) -> Vec<Available<T>> {
    let missing = |(_, lacking): &Available<T>| hosts.iter().filter(|host| lacking.contains(*host)).count();
    let mut usable: Vec<_> = all.iter().filter(|one| missing(one) < hosts.len()).cloned().collect();
    if let Some(best) = (0..usable.len()).min_by_key(|at| missing(&usable[*at])) {
        usable[best..].rotate_left(1);
    }
    usable
}

impl Plan {
    /// Returns the rounds, and notes each check that a host misses for the lack of the other half of its round.
    fn rounds(&self, findings: &mut Findings) -> VecDeque<Round> {
        let (pools, networks) = (best_last(&self.pools, &self.hosts), best_last(&self.networks, &self.hosts));
        let Some((best_pool, other_pools)) = pools.split_last() else {
            for (network, _) in networks {
                findings.add(Finding::new(Check::Network(network), "", Outcome::Skipped(Cause::NoVm)));
            }
            return VecDeque::new();
        };
        let (best_network, other_networks) = (networks.last(), &networks[..networks.len().saturating_sub(1)]);
        let pairs = (other_networks.iter().map(|network| (best_pool, Some(network), false, true)))
            .chain(other_pools.iter().map(|pool| (pool, best_network, true, false)))
            .chain([(best_pool, best_network, true, true)]);
        let mut rounds = VecDeque::new();
        for ((pool, no_pool), network, tests_pool, tests_network) in pairs {
            let (network, no_network) = network.cloned().unzip();
            let no_network = no_network.unwrap_or_default();
            for host in no_network.difference(no_pool).filter(|_| tests_pool) {
                findings.add(Finding::new(
                    Check::Start(pool.clone()),
                    host,
                    Outcome::Skipped(Cause::BridgeMissing),
                ));
            }
            if let Some(network) = network.as_ref().filter(|_| tests_network) {
                for host in no_pool.difference(&no_network) {
                    findings.add(Finding::new(
                        Check::Network(network.clone()),
                        host,
                        Outcome::Skipped(Cause::NoVm),
                    ));
                }
            }
            let lacking = no_pool | &no_network;
            if self.hosts.iter().any(|host| !lacking.contains(host)) {
                rounds.push_back(Round { pool: pool.clone(), network, lacking, tests_pool, tests_network });
            }
        }
        rounds
    }
}

impl Run {
    /// Begins with the findings of the survey. It first removes what an abandoned selftest has left.
    #[must_use]
    pub fn new(plan: Plan, mut findings: Findings) -> Self {
        let later_rounds = plan.rounds(&mut findings);
        let Plan { members, hosts, backup_target, has_snapshots, .. } = plan;
        let queue = [Action::Stop, Action::Remove]
            .into_iter()
            .chain(members.into_iter().map(Action::AskFencing))
            .collect();
        Self { findings, hosts, later_rounds, backup_target, has_snapshots, queue, ..Self::default() }
    }

    /// The action to do. `None` at the end, when nothing of the test is left.
    #[must_use]
    pub fn action(&self) -> Option<&Action> {
        self.queue.front()
    }

    /// The number of rounds after this one.
    #[must_use]
    pub fn rounds_left(&self) -> usize {
        self.later_rounds.len()
    }

    /// The hosts that have the round's pool and network.
    pub fn round_hosts(&self) -> impl Iterator<Item = &String> {
        self.hosts.iter().filter(|host| !self.round.lacking.contains(*host))
    }

    /// Leaves only the actions that clean up. The caller has undone the present action, unless that is one of them.
    pub fn cancel(&mut self) {
        if std::mem::replace(&mut self.is_cancelled, true) {
            return;
        }
        let forget = match self.action() {
            Some(Action::BackUp(target) | Action::ForgetBackups(target)) => {
                Some(Action::ForgetBackups(target.clone()))
            }
            _ => None,
        };
        self.queue = match self.action() {
            Some(Action::Remove) => [Action::Remove].into(),
            _ => forget.into_iter().chain([Action::Stop, Action::Remove]).collect(),
        };
        self.is_starting = false;
        self.later_rounds.clear();
    }

    /// Records the reply to the present action, and chooses the next.
    pub fn finish(&mut self, reply: Reply) {
        let reply = self.with_boots_checked(reply);
        let Some(action) = self.queue.pop_front() else { return };
        let has_passed = reply.outcome == Outcome::Passed;
        self.actions_done += 1;
        match action {
            Action::AskFencing(_) => {}
            Action::Remove => self.at = None,
            Action::Create | Action::Stop if has_passed => self.at = None,
            Action::Create | Action::Stop => self.abandon_round(&reply),
            Action::Start(host) => self.note_start(&host, reply),
            Action::Bring(host) if has_passed => {
                (self.at, self.boots) = (Some(host), reply.boots.unwrap_or(self.boots));
            }
            Action::Bring(_) => {
                let needing = self.queue.pop_front().and_then(|action| self.check_of(&action));
                if let Some((check, host)) = needing {
                    self.findings
                        .add(Reply::of(Outcome::Skipped(Cause::NoVm), reply.detail).finding(check, &host));
                }
            }
            Action::Migrate { from, to, is_second_try } => {
                self.note_migration(from, to, is_second_try, reply)
            }
            Action::BackUp(target) => {
                self.findings.add(reply.finding(Check::Backup(target.clone()), ""));
                self.queue.push_front(Action::ForgetBackups(target));
            }
            Action::ForgetBackups(_) if has_passed => {}
            Action::ForgetBackups(target) => self.findings.add(reply.finding(Check::Backup(target), "")),
            Action::Snapshot => {
                self.findings.add(reply.finding(Check::Snapshot(self.round.pool.clone()), ""))
            }
        }
        self.refill();
    }

    /// Returns the check of an action that needs a running VM, with the host of its finding.
    fn check_of(&self, action: &Action) -> Option<(Check, String)> {
        match action {
            Action::Migrate { from, to, .. } => Some((Check::Migration(from.clone()), to.clone())),
            Action::BackUp(target) => Some((Check::Backup(target.clone()), String::new())),
            Action::Snapshot => Some((Check::Snapshot(self.round.pool.clone()), String::new())),
            _ => None,
        }
    }

    /// The check that a start is reported under.
    fn start_check(&self) -> Check {
        match &self.round.network {
            Some(network) if !self.round.tests_pool => Check::Network(network.clone()),
            _ => Check::Start(self.round.pool.clone()),
        }
    }

    /// Ends a round whose VM cannot be created or stopped.
    fn abandon_round(&mut self, reply: &Reply) {
        if self.action() == Some(&Action::Remove) {
            return;
        }
        self.findings.add(reply.finding(self.start_check(), ""));
        (self.queue, self.is_starting) = ([Action::Remove].into(), false);
    }

    fn note_start(&mut self, host: &str, mut reply: Reply) {
        match reply.boots {
            Some(0) => {
                reply = Reply::of(Outcome::Failed(Cause::PoolUnusable), "the VM cannot write to its disk")
            }
            Some(boots) if boots <= self.boots => {
                reply = Reply::of(
                    Outcome::Failed(Cause::PoolNotShared),
                    "the VM does not find what it wrote on another host",
                );
            }
            _ => {}
        }
        if self.round.tests_pool || reply.outcome != Outcome::Passed {
            self.findings.add(reply.finding(self.start_check(), host));
        }
        if reply.outcome != Outcome::Passed {
            return;
        }
        (self.at, self.boots) = (Some(host.to_owned()), reply.boots.unwrap_or(self.boots));
        self.started.push(host.to_owned());
        for other in reply.unanswered {
            let mut pair = [host.to_owned(), other];
            pair.sort();
            self.cuts.insert(pair);
        }
    }

    /// Makes the reply of a migration a failure if the VM has booted again.
    #[must_use]
    pub fn with_boots_checked(&self, reply: Reply) -> Reply {
        let has_booted = reply.boots.is_some_and(|boots| boots != self.boots);
        match self.action() {
            Some(Action::Migrate { .. }) if has_booted => Reply::of(Outcome::Failed(Cause::NotLive), ""),
            _ => reply,
        }
    }

    fn note_migration(&mut self, from: String, to: String, is_second_try: bool, mut reply: Reply) {
        // A migration from a third host shows whether the cause is on the target.
        if reply.outcome == Outcome::Failed(Cause::MigrationFailed) {
            let third = self.started.iter().find(|host| ![&from, &to].contains(host)).cloned();
            match third {
                _ if is_second_try => reply.outcome = Outcome::Failed(Cause::AcceptsNoMigration),
                Some(from) => {
                    self.queue.push_front(Action::Migrate { from, to: to.clone(), is_second_try: true })
                }
                None => {}
            }
        }
        self.findings.add(reply.finding(Check::Migration(from), &to));
        self.at = (reply.outcome == Outcome::Passed).then_some(to);
    }

    /// Blames each cut on the end that has more cuts, or on both ends.
    fn judge_network(&mut self) {
        let Some(network) = self.round.network.clone().filter(|_| self.round.tests_network) else { return };
        let peers = |host: &String| {
            let own = self.cuts.iter().filter(|pair| pair.contains(host));
            Vec::from_iter(own.flatten().filter(|other| *other != host))
        };
        let judge = |host: &String| {
            let (cut_off, check) = (peers(host), Check::Network(network.clone()));
            if cut_off.iter().any(|other| peers(other).len() <= cut_off.len()) {
                let names = Vec::from_iter(cut_off.iter().map(|other| other.as_str())).join(", ");
                let finding = Finding::new(check, host, Outcome::Failed(Cause::NetworkCut));
                return Some(finding.with_detail(&format!("no answers to or from {names}")));
            }
            self.started.contains(host).then(|| Finding::new(check, host, Outcome::Passed))
        };
        let findings: Vec<Finding> = self.round_hosts().filter_map(judge).collect();
        findings.into_iter().for_each(|finding| self.findings.add(finding));
    }

    /// Queues what follows the starts of a round.
    fn queue_rest(&mut self) {
        if self.round.tests_pool && !self.started.is_empty() {
            // The ring begins on the host of the last start.
            let sources = self.started.iter().cycle().skip(self.started.len() - 1);
            for (to, from) in self.started.iter().zip(sources).filter(|(to, from)| to != from) {
                self.queue.push_back(Action::Migrate {
                    from: from.clone(),
                    to: to.clone(),
                    is_second_try: false,
                });
            }
            self.queue.extend(self.backup_target.take().map(Action::BackUp));
            self.queue.extend(self.has_snapshots.then_some(Action::Snapshot));
        }
        self.queue.extend([Action::Stop, Action::Remove]);
    }

    fn refill(&mut self) {
        if self.queue.is_empty() && std::mem::take(&mut self.is_starting) {
            self.judge_network();
            self.queue_rest();
        } else if self.queue.is_empty() {
            self.next_round();
        }
        let needed = match self.action() {
            Some(Action::Migrate { from, .. }) => Some(from),
            Some(Action::BackUp(_) | Action::Snapshot) => self.at.as_ref().or(self.started.first()),
            _ => None,
        };
        if let Some(host) = needed.filter(|host| self.at.as_ref() != Some(*host)).cloned() {
            self.queue.push_front(Action::Bring(host));
            self.queue.push_front(Action::Stop);
        }
    }

    fn next_round(&mut self) {
        let Some(round) = self.later_rounds.pop_front() else {
            if let Some(target) = self.backup_target.take().filter(|_| !self.is_cancelled) {
                self.findings.add(Finding::new(Check::Backup(target), "", Outcome::Skipped(Cause::NoVm)));
            }
            return;
        };
        (self.round, self.is_starting, self.boots) = (round, true, 0);
        self.started.clear();
        self.cuts.clear();
        let starts = self.round_hosts().flat_map(|host| [Action::Stop, Action::Start(host.clone())]);
        self.queue = std::iter::once(Action::Create).chain(starts).collect();
    }
}
