//! Persists changes, and decides when a change is committed.
//!
//! A change that was acknowledged to a client must survive the next election. So each member announces how far its disk has come,
//! and a change counts only when it is on enough disks. Otherwise hosts that lack it could form a majority and discard it.

use std::collections::VecDeque;

use hafen_api::ProofLevel;
use hafen_protocol::message::{Change, Message};
use hafen_protocol::{HostId, MemberId};

use super::Node;
use crate::api::{Output, StorageError};
use crate::events;
use crate::membership::Phase;
use crate::replica::HostState;
use crate::store::{ChangeRecord, Ticket};
use crate::testing::Mistake;

/// This member's progress in persisting changes.
#[derive(Debug, Default)]
pub(super) struct Disk {
    /// Writes in progress: the store's ticket, and the position in the view that it covers.
    waiting: VecDeque<(Ticket, u64)>,
    /// The position up to which everything is on this disk. The next field is the position announced to the others.
    durable: u64,
    told: u64,
    /// Whether the others were notified that this disk rejects writes.
    told_failed: bool,
}

impl Disk {
    /// Resets the state, since positions are valid only within one view.
    pub(super) fn view_changed(&mut self) {
        *self = Disk::default();
    }

    /// Starts tracking at the position where this member became synchronised. Only later positions are announced. `said_failed`
    /// is true if the others consider this disk failed, based on its hello.
    pub(super) fn synchronised(&mut self, position: u64, said_failed: bool) {
        self.told = position;
        self.durable = position;
        self.told_failed = said_failed;
    }
}

impl Node {
    /// Persists the promise never to follow a lower term.
    pub(super) fn promise(&mut self, term: u64, position: u64) {
        let ticket = self.store.append_promise(term, self.replica.cib());
        self.disk.waiting.push_back((ticket, position));
    }

    /// Persists a change that was applied.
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

    /// Passes the result of a storage effect to the store, and logs a change of the disk's health.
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

    /// Emits the store's pending effects, and announces this disk's progress and health to the other members.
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

    /// Handles a member whose disk rejects writes. It counts for no commit, and hands over coordination if it has it.
    pub(super) fn member_disk_failed(&mut self, from: MemberId, reason: String) {
        let name = self.replica.uname(from.host);
        self.log(events::disk_failed(&name, &reason));
        self.membership.failed_disks.insert(from.host, reason);
        if self.membership.coordinator == Some(from) {
            self.succeed("the coordinator's disk failed");
        }
    }

    /// Handles a member whose disk accepts writes again.
    pub(super) fn member_disk_healthy(&mut self, from: MemberId) {
        let wanted = self.membership.wants_successor();
        self.membership.failed_disks.remove(&from.host);
        if wanted && self.membership.successor() != self.membership.coordinator {
            self.succeed("a disk takes writes again");
        }
    }

    /// Whether everything up to a position is on enough disks: those of a majority of the configured hosts, or those of all
    /// members while every other host is known to run nothing. Fewer than half of the hosts also need `proceed-without` for each
    /// of the others.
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
            // This daemon has met no majority since it started. The others may have gone on without it, so its state may be
            // stale.
            return false;
        }
        let in_ring = view.hosts.iter().filter(|host| configured.contains_key(host)).count();
        // With a quorum device, half of the hosts have quorum, and every majority includes one of them.
        let is_below_half = in_ring > disks && disks * 2 < configured.len();
        if configured.len() > 2 && (in_ring * 2 > configured.len() || is_below_half) {
            // Quorum relies on hosts without a daemon. With hosts that are off, they could form a majority in which no disk has
            // this change.
            return false;
        }
        if disks * 2 < configured.len() && self.hosts_that_may_return().next().is_some() {
            // The absent hosts are a majority. Fenced hosts boot again, and could form a cluster without this change.
            return false;
        }
        let minimum = self.proof_minimum();
        let fencing = self.fencing_enabled();
        let absent_are_down = configured.keys().filter(|host| !view.members.contains_key(host)).all(|host| {
            match self.replica.hosts.get(host).map(|record| &record.state) {
                Some(HostState::Down { proof: None }) => true,
                // Below the minimum, only an operator's confirmation counts.
                Some(HostState::Down { proof: Some(proof) }) => {
                    *proof >= minimum || *proof == ProofLevel::Human
                }
                // A host in the ring may get its daemon back at any time, with its own stored state.
                _ => !fencing && !view.hosts.contains(host),
            }
        });
        self.quorate() && absent_are_down
    }

    /// Returns the hosts outside the ring that no operator has given up with `proceed-without`.
    pub(super) fn hosts_that_may_return(&self) -> impl Iterator<Item = (&HostId, &String)> {
        let configured = self.replica.configured.iter();
        configured.filter(|(host, _)| !self.membership.in_ring(**host) && !self.gone_for_good.contains(host))
    }
}
