//! What is on the disk, who else has it, and when a change counts as acknowledged.

use std::collections::VecDeque;

use hafen_protocol::message::{Change, Message, ProofLevel};
use hafen_protocol::{HostId, MemberId};

use super::Node;
use crate::api::{Output, StorageError};
use crate::events;
use crate::membership::Phase;
use crate::replica::HostState;
use crate::store::{ChangeRecord, Ticket};
use crate::testing::Mistake;

/// This member's part in acknowledging.
#[derive(Debug, Default)]
pub(super) struct Disk {
    /// What waits for the disk: the store's ticket, and the position in the view that it stands for.
    waiting: VecDeque<(Ticket, u64)>,
    /// Up to which position everything is on this disk, and up to which the others were told.
    durable: u64,
    told: u64,
    /// Whether the others were told that the disk does not take writes.
    told_failed: bool,
}

impl Disk {
    /// Positions belong to a view.
    pub(super) fn view_changed(&mut self) {
        *self = Disk::default();
    }

    /// The state at this position was taken over; it is durable when what the store holds now is.
    /// `said_failed`: the others take this disk for failed, from this member's greeting.
    pub(super) fn synchronised(&mut self, position: u64, said_failed: bool) {
        self.told = position;
        self.durable = position;
        self.told_failed = said_failed;
    }
}

impl Node {
    /// Writes down the promise never to follow a lower term.
    pub(super) fn promise(&mut self, term: u64, position: u64) {
        let ticket = self.store.append_promise(term, self.replica.cib());
        self.disk.waiting.push_back((ticket, position));
    }

    /// Writes down a change that was applied.
    pub(super) fn persist_change(&mut self, change: &Change, position: u64) {
        let record = ChangeRecord {
            lineage: change.lineage,
            patchset: change.patchset.clone(),
            base_digest: change.base_digest.clone(),
            result_digest: change.result_digest.clone(),
            hosts: change.hosts.clone(),
        };
        let ticket = self.store.append_change(record, self.replica.cib());
        self.disk.waiting.push_back((ticket, position));
    }

    /// A storage effect ended.
    pub(super) fn storage_ended(&mut self, token: u64, result: Result<(), StorageError>) {
        let was_healthy = self.store.failure().is_none();
        self.store.completed(self.now, token, result);
        if was_healthy != self.store.failure().is_none() {
            let uname = self.identity.uname.clone();
            match self.store.failure().map(str::to_string) {
                Some(reason) => self.log(events::disk_failed(&uname, &reason)),
                None => self.log(events::disk_healthy(&uname)),
            };
        }
    }

    /// Puts out what the store wants done, and tells the others what is done.
    pub(super) fn step_disk(&mut self) {
        self.store.handle_timeout(self.now, self.replica.cib());
        while let Some((token, effect)) = self.store.poll_effect() {
            self.outputs.push_back(Output::Storage { token, effect });
        }
        if self.membership.phase != Phase::Synchronised {
            return;
        }
        if let Some(reason) = self.store.failure().map(str::to_string) {
            if !self.disk.told_failed {
                self.disk.told_failed = self.multicast(&Message::DiskFailed { reason });
            }
            return;
        }
        if self.disk.told_failed && self.multicast(&Message::DiskHealthy) {
            self.disk.told_failed = false;
        }
        let through = self.store.durable_through();
        while let Some(&(ticket, position)) = self.disk.waiting.front()
            && ticket <= through
        {
            self.disk.waiting.pop_front();
            self.disk.durable = self.disk.durable.max(position);
        }
        if self.disk.durable > self.disk.told
            && self.multicast(&Message::Persisted { position: self.disk.durable })
        {
            self.disk.told = self.disk.durable;
        }
    }

    /// A member's disk does not take writes: it counts for no acknowledgement, and cannot coordinate.
    pub(super) fn member_disk_failed(&mut self, from: MemberId, reason: String) {
        let name = self.replica.uname(from.host);
        self.log(events::disk_failed(&name, &reason));
        self.membership.failed_disks.insert(from.host, reason);
        if self.membership.coordinator == Some(from) {
            self.succeed("the coordinator's disk failed");
        }
    }

    /// A member's disk takes writes again.
    pub(super) fn member_disk_healthy(&mut self, from: MemberId) {
        let wanted = self.membership.wants_successor();
        self.membership.failed_disks.remove(&from.host);
        if wanted && self.membership.successor() != self.membership.coordinator {
            self.succeed("a disk takes writes again");
        }
    }

    /// Whether everything up to a position is on enough disks: on those of a majority of the configured hosts, or on
    /// those of all that are here while every other host is known to run nothing. Fewer than half of the hosts also need
    /// `proceed-without` for each of the others.
    pub(super) fn is_committed(&self, position: u64, without_quorum: bool) -> bool {
        let Some(view) = &self.membership.view else { return false };
        let there = self.membership.persisted_at(position);
        let configured = &self.replica.configured;
        let disks = there.iter().filter(|host| configured.contains_key(host)).count();
        if disks * 2 > configured.len()
            || self.makes(Mistake::AcknowledgeAlone) && there.contains(&self.me().host)
        {
            return true;
        }
        let all_here = view.members.keys().all(|host| there.contains(host));
        if !all_here {
            return false;
        }
        if without_quorum {
            return true;
        }
        if !self.met_majority {
            // Alone since it started: others may have gone on without it before, and this state may be an old one.
            return false;
        }
        let in_ring = view.hosts.iter().filter(|host| configured.contains_key(host)).count();
        // With a quorum device half of the hosts have quorum, and every majority has one of them.
        let is_below_half = in_ring > disks && disks * 2 < configured.len();
        if configured.len() > 2 && (in_ring * 2 > configured.len() || is_below_half) {
            // Quorum comes from hosts without a daemon: with others that are off now they could be a majority without
            // any disk that has this.
            return false;
        }
        if disks * 2 < configured.len() && self.hosts_that_may_return().next().is_some() {
            // The others are a majority. A fenced host boots again, and must not find that the rest have come back, too.
            return false;
        }
        let minimum = self.proof_minimum();
        let fencing = self.fencing_enabled();
        let absent_are_down = configured.keys().filter(|host| !view.members.contains_key(host)).all(|host| {
            match self.replica.hosts.get(host).map(|record| &record.state) {
                Some(HostState::Down { proof: None }) => true,
                // Below the minimum, only the word of an operator brings a host here.
                Some(HostState::Down { proof: Some(proof) }) => {
                    *proof >= minimum || *proof == ProofLevel::Human
                }
                // A daemon that is gone from a host in the ring may come back at any time, with what it has.
                _ => !fencing && !view.hosts.contains(host),
            }
        });
        self.quorate() && absent_are_down
    }

    /// The hosts outside of the ring that no operator has given up with `proceed-without`.
    pub(super) fn hosts_that_may_return(&self) -> impl Iterator<Item = (&HostId, &String)> {
        let configured = self.replica.configured.iter();
        configured.filter(|(host, _)| !self.membership.in_ring(**host) && !self.gone_for_good.contains(host))
    }
}
