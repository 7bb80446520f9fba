//! One member's state within one view: hellos, election, state transfer, the term, and each host's progress in persisting
//! changes.
//!
//! A member may enter a view with an older state than the others. It applies ordered messages only once it has the coordinator's
//! state, or the replicas would diverge. All of this is reset with each view.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::{Hello, Message};
use hafen_protocol::transport::StateCopy;
use hafen_protocol::{HostId, MemberId, View};

use crate::replica::HostRecord;

/// A member's phase within its view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// There is no view.
    Detached,
    /// The members exchange hellos.
    AwaitingHellos,
    /// This member waits for a copy of the coordinator's state. Ordered messages are queued until it arrives.
    Copying,
    /// This member has the coordinator's state.
    Synchronised,
}

/// An ordered message that waits for the coordinator's copy.
#[derive(Debug, Clone)]
pub struct DeferredMessage {
    /// The message's position in the view's total order.
    pub position: u64,
    pub from: MemberId,
    pub message: Message,
}

/// A member's knowledge of its view.
#[derive(Debug, Clone)]
pub struct Membership {
    /// The current view.
    pub view: Option<View>,
    pub phase: Phase,
    /// The hellos received so far.
    pub hellos: BTreeMap<MemberId, Hello>,
    /// Members that the others go on without, because their hello was late or cannot be parsed.
    pub silent: BTreeSet<HostId>,
    /// For each silent or absent host, the member that saw it last and has yet to send its record of that host.
    pub must_report: BTreeMap<HostId, MemberId>,
    /// The records that those members have sent.
    pub last_seen: BTreeMap<HostId, HostRecord>,
    /// Members that use another protocol version, with that version.
    pub foreign: BTreeMap<HostId, u32>,
    /// Members that have the coordinator's state.
    pub synchronised: BTreeSet<HostId>,
    /// The coordinator. `None` before the election, or if no member has a complete state.
    pub coordinator: Option<MemberId>,
    /// Number of times that the coordinator changed within this view.
    pub successions: u32,
    /// Whether this member coordinated the last view in which there was a coordinator.
    pub coordinated: bool,
    /// Number of messages delivered in this view.
    pub position: u64,
    /// Number of this member's commands that the bus has not yet delivered back to it.
    pub undelivered_commands: usize,
    /// Messages that are queued until the copy arrives.
    pub waiting: Vec<DeferredMessage>,
    /// A copy that arrived before the last hello.
    pub early_copy: Option<(MemberId, StateCopy)>,
    /// The term that the coordinator proposed in this view, and the position of its proposal.
    pub term: Option<(u64, u64)>,
    /// Whether the term's first change was delivered. Only then can the configuration be changed.
    pub term_open: bool,
    /// For each host, the position up to which it has persisted everything.
    pub persisted: BTreeMap<HostId, u64>,
    /// Hosts whose disks reject writes, with the error.
    pub failed_disks: BTreeMap<HostId, String>,
}

impl Default for Membership {
    fn default() -> Self {
        Membership {
            view: None,
            phase: Phase::Detached,
            hellos: BTreeMap::new(),
            silent: BTreeSet::new(),
            must_report: BTreeMap::new(),
            last_seen: BTreeMap::new(),
            foreign: BTreeMap::new(),
            synchronised: BTreeSet::new(),
            coordinator: None,
            successions: 0,
            coordinated: false,
            position: 0,
            undelivered_commands: 0,
            waiting: Vec::new(),
            early_copy: None,
            term: None,
            term_open: false,
            persisted: BTreeMap::new(),
            failed_disks: BTreeMap::new(),
        }
    }
}

impl Membership {
    /// Resets the state for a new view.
    pub fn enter(&mut self, view: View) {
        *self = Membership {
            view: Some(view),
            phase: Phase::AwaitingHellos,
            coordinated: self.coordinated,
            ..Membership::default()
        };
    }

    /// Resets the state after the bus is lost.
    pub fn detach(&mut self) {
        *self = Membership { coordinated: self.coordinated, ..Membership::default() };
    }

    /// Whether a host is in the ring, with a daemon or without.
    pub fn in_ring(&self, host: HostId) -> bool {
        self.view.as_ref().is_some_and(|view| view.hosts.contains(&host))
    }

    /// Whether the view has all the hellos and reports that it needs to begin.
    pub fn has_all_hellos(&self) -> bool {
        self.view.is_some() && self.missing().is_empty()
    }

    /// Returns the members whose hello or report is outstanding, except those that the others go on without.
    pub fn missing(&self) -> BTreeSet<MemberId> {
        let members = self.view.iter().flat_map(View::member_ids);
        let must_report = |member: &MemberId| self.must_report.values().any(|one| one == member);
        members
            .filter(|member| !self.hellos.contains_key(member) || must_report(member))
            .filter(|member| !self.silent.contains(&member.host))
            .collect()
    }

    /// Marks these hosts' members as silent, even if they have sent a hello.
    pub fn go_without(&mut self, silent: BTreeSet<HostId>) {
        self.hellos.retain(|member, _| !silent.contains(&member.host));
        self.silent.extend(silent);
    }

    /// Returns the hosts in the view that are not silent.
    pub fn present(&self) -> BTreeSet<HostId> {
        let members = self.view.iter().flat_map(|view| view.members.keys());
        members.copied().filter(|host| !self.silent.contains(host)).collect()
    }

    /// Returns the hosts with a healthy disk that have persisted everything up to a position.
    pub fn persisted_at(&self, position: u64) -> BTreeSet<HostId> {
        let there = |&(host, &through): &(&HostId, &u64)| {
            through >= position && !self.failed_disks.contains_key(host)
        };
        self.persisted.iter().filter(there).map(|(&host, _)| host).collect()
    }
}

#[cfg(test)]
mod tests {
    use hafen_protocol::Incarnation;

    use super::*;
    use crate::replica::tests::sample_hello;

    fn member(host: u32) -> MemberId {
        MemberId { host: HostId(host), incarnation: Incarnation(1) }
    }

    /// Hosts 1 and 2 have sent hellos, and host 3 is silent. `rings` has the ring in which each last heard from host 3. `None`
    /// stands for a daemon of the previous release.
    fn heard(rings: [Option<u64>; 2]) -> BTreeMap<HostId, MemberId> {
        let mut membership = Membership { silent: BTreeSet::from([HostId(3)]), ..Membership::default() };
        for (host, ring) in (1..).zip(rings) {
            let heard_in = ring.map(|ring| BTreeMap::from([(HostId(3), ring)]));
            membership.hellos.insert(member(host), Hello { heard_in, ..sample_hello() });
        }
        membership.heard_later_than(member(1))
    }

    #[test]
    fn who_was_with_a_silent_host_last_is_asked_where_all_know_the_question() {
        assert_eq!(heard([Some(4), Some(7)]), BTreeMap::from([(HostId(3), member(2))]));
        assert_eq!(heard([Some(7), Some(7)]), BTreeMap::new());
        assert_eq!(heard([Some(7), Some(4)]), BTreeMap::new());
        assert_eq!(heard([Some(4), None]), BTreeMap::new(), "a daemon of the last release would not answer");
    }
}
