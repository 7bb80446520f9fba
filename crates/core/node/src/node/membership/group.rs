//! This member's place in its group. Any code may read the [`Membership`], and only the methods here change it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use hafen_protocol::message::Hello;
use hafen_protocol::transport::StateCopy;
use hafen_protocol::{HostId, MemberId, View};

use super::heartbeat::Heartbeat;
use super::hello::HelloWait;
use crate::membership::{DeferredMessage, Membership, Phase};
use crate::replica::HostRecord;

/// Timeout for the executor's answer, which a member needs for its hello, in milliseconds. The member then leaves, because it
/// blocks all others.
const HELLO_DELAY_MAXIMUM_MS: u64 = 15_000;

/// The current view, and the timers of a view change. Times are on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Group {
    current: Membership,
    /// The protocol version of each host whose daemon has another one, until it sends a compatible hello.
    other_protocols: BTreeMap<HostId, u32>,
    /// The deadline for this member's own hello.
    hello_deadline: Option<u64>,
    /// When this member began to wait for a copy of the state.
    copying_since: Option<u64>,
    pub(super) hello_wait: HelloWait,
    pub(super) pulse: Heartbeat,
}

impl Deref for Group {
    type Target = Membership;

    fn deref(&self) -> &Membership {
        &self.current
    }
}

/// Views, and the order of their messages.
impl Group {
    pub(crate) fn enter(&mut self, view: View, now_ms: u64) {
        self.hello_wait.restart(&self.current, now_ms);
        self.current.enter(view);
        self.hello_deadline = Some(now_ms + HELLO_DELAY_MAXIMUM_MS);
    }

    pub(super) fn detach(&mut self) {
        self.current.detach();
    }

    pub(crate) fn order_sent(&mut self) {
        self.current.undelivered_commands += 1;
    }

    /// Counts a delivered message, and returns its position.
    pub(super) fn deliver(&mut self, is_own_order: bool) -> u64 {
        self.current.undelivered_commands =
            self.undelivered_commands.saturating_sub(usize::from(is_own_order));
        self.current.position += 1;
        self.position
    }

    /// Notes that a member is alive.
    pub(crate) fn heard(&mut self, host: HostId) {
        self.pulse.heard(host);
    }

    /// Goes on without members that hang.
    pub(super) fn drop_hanging(&mut self, hanging: &BTreeSet<HostId>) {
        self.current.silent.extend(hanging);
        self.current.synchronised.retain(|host| !hanging.contains(host));
    }

    pub(crate) fn check_invariants(&self) {
        debug_assert_eq!(self.view.is_none(), self.phase == Phase::Detached);
        debug_assert!(
            self.waiting.is_empty() || self.phase == Phase::Copying,
            "messages wait only for a copy"
        );
        debug_assert!(
            self.hellos.keys().all(|member| self.view.as_ref().is_some_and(|view| view.contains(*member))),
            "a hello counts only in its view"
        );
    }
}

/// Hellos and the election.
impl Group {
    /// Whether the executor has failed to report in time for this member's hello. True at most once in a view.
    pub(super) fn is_hello_overdue(&mut self, executor_has_reported: bool, now_ms: u64) -> bool {
        if self.phase != Phase::AwaitingHellos || executor_has_reported {
            self.hello_deadline = None;
        }
        self.hello_deadline.take_if(|at| now_ms >= *at).is_some()
    }

    pub(crate) fn hello_timeout(&self) -> Option<u64> {
        self.hello_deadline
    }

    pub(super) fn hello_delivered(&mut self, from: MemberId, hello: Hello) {
        debug_assert_eq!(
            self.phase,
            Phase::AwaitingHellos,
            "the election's inputs are fixed once it is over"
        );
        self.other_protocols.remove(&from.host);
        self.current.hellos.insert(from, hello);
    }

    /// Records a member's other protocol version. Returns whether the view was waiting for that member.
    pub(super) fn other_protocol_delivered(&mut self, from: MemberId, version: u32) -> bool {
        self.other_protocols.insert(from.host, version);
        let is_awaited =
            self.phase == Phase::AwaitingHellos && self.view.as_ref().is_some_and(|view| view.contains(from));
        self.current.foreign.extend(is_awaited.then_some((from.host, version)));
        is_awaited
    }

    pub(crate) fn other_protocol(&self, host: HostId) -> Option<u32> {
        self.other_protocols.get(&host).copied()
    }

    pub(super) fn go_without(&mut self, silent: BTreeSet<HostId>) {
        self.current.go_without(silent);
    }

    /// Determines which members must still send their record of a host that `base` saw less recently. Returns those that were not
    /// asked before, by host, and restarts the timeout if there are any.
    pub(super) fn ask_for_records(&mut self, base: MemberId, now_ms: u64) -> BTreeMap<HostId, MemberId> {
        let mut wanted = self.heard_later_than(base);
        wanted.retain(|host, _| !self.last_seen.contains_key(host));
        let asked = std::mem::replace(&mut self.current.must_report, wanted.clone());
        wanted.retain(|host, member| asked.get(host) != Some(&*member));
        if !wanted.is_empty() {
            self.hello_wait.begin(now_ms);
        }
        wanted
    }

    pub(super) fn record_delivered(&mut self, host: HostId, record: HostRecord) {
        self.current.last_seen.insert(host, record);
    }

    pub(super) fn take_records(&mut self) -> BTreeMap<HostId, HostRecord> {
        std::mem::take(&mut self.current.last_seen)
    }

    /// Makes `base` the coordinator, or another member with its state if its disk rejects writes. An incomplete state is accepted
    /// only if every configured host is present (`all_here`). Returns whether the state is accepted.
    pub(super) fn elect(&mut self, base: MemberId, all_here: bool, me: MemberId) -> bool {
        debug_assert_eq!(self.phase, Phase::AwaitingHellos, "a view has one election");
        debug_assert!(self.missing().is_empty(), "all members rank the same hellos");
        let current = &mut self.current;
        for (member, _) in current.hellos.iter().filter(|(_, hello)| !hello.disk_healthy) {
            current
                .failed_disks
                .insert(member.host, "its disk did not take writes when it joined".to_string());
        }
        current.synchronised = current.equal_to(base);
        let is_accepted = all_here || current.hellos.get(&base).is_some_and(|hello| hello.complete);
        current.coordinator = match is_accepted {
            false => None,
            true if current.failed_disks.contains_key(&base.host) => current.successor(),
            true => Some(base),
        };
        current.coordinated = current.coordinator == Some(me);
        is_accepted
    }

    /// Ends the election. This member then has the coordinator's state, or waits for a copy.
    pub(super) fn begin_view(&mut self, me: HostId, now_ms: u64) {
        self.pulse.begin(self.current.present());
        if self.synchronised.contains(&me) {
            self.current.phase = Phase::Synchronised;
        } else {
            self.current.phase = Phase::Copying;
            self.copying_since = Some(now_ms);
        }
    }

    /// Passes coordination to the successor, which needs a term of its own.
    pub(crate) fn succeed(&mut self, me: MemberId) {
        let current = &mut self.current;
        current.coordinator = current.successor();
        current.successions += 1;
        current.coordinated = current.coordinator == Some(me);
        (current.term, current.term_open) = (None, false);
    }
}

/// The copy of the state.
impl Group {
    /// Keeps a copy that has overtaken the last hello.
    pub(super) fn keep_early_copy(&mut self, from: MemberId, copy: StateCopy) {
        self.current.early_copy = Some((from, copy));
    }

    pub(super) fn take_early_copy(&mut self) -> Option<(MemberId, StateCopy)> {
        self.current.early_copy.take()
    }

    /// Keeps a message until the copy has arrived.
    pub(super) fn queue(&mut self, message: DeferredMessage) {
        debug_assert!(self.waiting.last().is_none_or(|last| last.position < message.position));
        self.current.waiting.push(message);
    }

    pub(super) fn take_queued(&mut self) -> Vec<DeferredMessage> {
        std::mem::take(&mut self.current.waiting)
    }

    pub(super) fn copy_installed(&mut self) {
        debug_assert_eq!(self.phase, Phase::Copying, "a copy must not replace a state that has moved on");
        self.current.phase = Phase::Synchronised;
    }

    /// Stops the timer of a copy that is no longer awaited.
    pub(super) fn end_needless_copy_wait(&mut self) {
        if self.phase != Phase::Copying {
            self.copying_since = None;
        }
    }

    pub(super) fn copying_since(&self) -> Option<u64> {
        self.copying_since
    }

    pub(super) fn caught_up(&mut self, host: HostId) {
        self.current.synchronised.insert(host);
    }
}

/// The term, and the members' disks.
impl Group {
    pub(crate) fn propose_term(&mut self, term: u64, position: u64) {
        (self.current.term, self.current.term_open) = (Some((term, position)), false);
    }

    pub(crate) fn open_term(&mut self) {
        self.current.term_open = true;
    }

    pub(crate) fn disk_reached(&mut self, host: HostId, position: u64) {
        let through = self.current.persisted.entry(host).or_default();
        *through = position.max(*through);
    }

    pub(crate) fn disk_failed(&mut self, host: HostId, reason: String) {
        self.current.failed_disks.insert(host, reason);
    }

    pub(crate) fn disk_recovered(&mut self, host: HostId) {
        self.current.failed_disks.remove(&host);
    }
}
