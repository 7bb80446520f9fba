//! Timeouts for daemons that do not return or do not synchronise, and for orders and fencings without a result.
//!
//! Plans wait for all of these, so one silent host could block recovery for ever. After the timeout the coordinator declares the
//! host unclean, or the fencing failed. A timeout never counts as evidence that a resource has stopped.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::LEFT_RUNNING;
use hafen_protocol::message::{Execute, FenceResult, Message};
use hafen_protocol::{HostId, MemberId};

use crate::driver::Driver;
use crate::events;
use crate::node::Node;
use crate::replica::{HostRecord, HostState};

/// Extra time for the result of an order, beyond its own timeout, in milliseconds.
const ANSWER_MARGIN_MS: u64 = 60_000;
/// Timeout for a joining member to synchronise, in milliseconds.
const JOINING_MAXIMUM_MS: u64 = 120_000;
/// The least time for the restart of a drained host's daemon, in milliseconds. Fencing that host recovers nothing, and may
/// interrupt the update of its packages.
const DRAINED_RESTART_MS: u64 = 120_000;

/// The coordinator's timers for daemons and orders, on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    /// Since when each host's daemon has been missing or joining.
    lost_since: BTreeMap<HostId, u64>,
    /// The members that had sent a hello when `lost_since` and the startup wait began.
    hello_senders: BTreeSet<MemberId>,
    /// The hosts that were declared unclean.
    declared: BTreeSet<HostId>,
    /// Since when each order of an earlier plan is awaited, by transition key.
    awaiting_since: BTreeMap<String, u64>,
}

impl Deadlines {
    /// Keeps only the timers for daemons.
    pub(super) fn for_next_view(self) -> Deadlines {
        Deadlines { lost_since: self.lost_since, hello_senders: self.hello_senders, ..Deadlines::default() }
    }

    /// Returns when the awaited orders are checked again.
    pub(super) fn orders_timeout(&self, now_ms: u64) -> Option<u64> {
        (!self.awaiting_since.is_empty()).then_some(now_ms + ANSWER_MARGIN_MS / 4)
    }
}

impl Node {
    /// Returns how long a host may stay in its state before it becomes unclean, in milliseconds, and the reason to report then.
    /// `None` means that no timeout applies.
    fn timeout_for(&self, host: HostId, record: &HostRecord) -> Option<(u64, &'static str)> {
        match *record.state() {
            // Its daemon uses another protocol version. It keeps retrying, and the status reports the problem.
            HostState::DaemonLost if self.membership.foreign.contains_key(&host) => None,
            // Its daemon was stopped on purpose, and its resources must not be disturbed.
            HostState::DaemonLost if record.status.attributes.contains_key(LEFT_RUNNING) => None,
            HostState::DaemonLost if self.membership.silent.contains(&host) => {
                Some((self.daemon_restart_timeout_ms(), "its daemon hangs and did not come back"))
            }
            HostState::DaemonLost if !self.membership.in_ring(host) => {
                Some((JOINING_MAXIMUM_MS, "a VM may have migrated to it, and its daemon did not come"))
            }
            HostState::DaemonLost => {
                let minimum_ms = self.drained_restart_ms(record).unwrap_or(0);
                Some((self.daemon_restart_timeout_ms().max(minimum_ms), "its daemon did not come back"))
            }
            HostState::Joining => Some((JOINING_MAXIMUM_MS, "it did not catch up with the coordinator")),
            _ => None,
        }
    }

    /// Returns the least time for the restart of a host's daemon, if that host is in standby and known to run nothing.
    pub(crate) fn drained_restart_ms(&self, record: &HostRecord) -> Option<u64> {
        let is_drained = !record.outdated
            && !record.status.claims.may_run_something()
            && self.replica.cib().configured_node(&record.uname).is_some_and(|node| node.is_standby());
        is_drained.then_some(DRAINED_RESTART_MS)
    }

    /// Returns a host that may run anything and whose daemon is silent. Nothing is planned until that daemon reports or times
    /// out. Without quorum this returns `None`, because stops must not wait.
    pub(crate) fn awaited_host(&self) -> Option<&str> {
        let is_awaited = |(host, record): &(&HostId, &HostRecord)| {
            record.outdated
                && *record.state() == HostState::DaemonLost
                && self.timeout_for(**host, record).is_some()
        };
        let (_, record) = self.replica.hosts.iter().find(is_awaited).filter(|_| self.quorate())?;
        Some(&record.uname)
    }

    /// Decides which timeouts carry over into a new view. If the same daemons have sent a hello as before, those of the hosts
    /// that block all plans keep running, because a daemon may join and leave for ever without a hello. A new member restarts all
    /// timeouts.
    pub(crate) fn resume_waiting(&mut self) {
        let hello_senders = self.membership.hellos.keys().copied().collect();
        let is_the_same = self.duties.deadlines.hello_senders == hello_senders && self.is_coordinator();
        self.duties.deadlines.hello_senders = hello_senders;
        let is_awaited = |host: &HostId| self.replica.hosts.get(host).is_some_and(|record| record.outdated);
        self.duties.deadlines.lost_since.retain(|host, _| is_the_same && is_awaited(host));
        if !is_the_same {
            self.duties.startup.restart();
        }
    }

    /// Declares a host unclean if its daemon does not return or synchronise in time.
    pub(super) fn step_lost_daemons(&mut self) {
        let waited: Vec<_> = self
            .replica
            .hosts
            .iter()
            .filter_map(|(&host, record)| Some((host, record, self.timeout_for(host, record)?)))
            .map(|(host, record, timeout)| (host, record.incarnation, record.uname.clone(), timeout))
            .collect();
        self.duties.deadlines.lost_since.retain(|host, _| waited.iter().any(|(waited, ..)| waited == host));
        for (host, incarnation, uname, (timeout_ms, what)) in waited {
            let since = *self.duties.deadlines.lost_since.entry(host).or_insert(self.now.monotonic_ms);
            if self.now.monotonic_ms < since + timeout_ms || self.duties.deadlines.declared.contains(&host) {
                continue;
            }
            let cause = format!("{what} within {} s", timeout_ms / 1000);
            let message = Message::DeclareUnclean { host, incarnation, cause: cause.clone() };
            if self.multicast(&message) {
                self.duties.deadlines.declared.insert(host);
                self.log(events::daemon_timeout(&uname, &cause));
            }
        }
    }

    /// Fails a fencing if the member that executes it reports no result in time.
    pub(super) fn step_overdue_fencings(&mut self) {
        for (id, by, took_ms) in self.fencer.overdue(&self.replica.fencings, self.now.monotonic_ms) {
            let error =
                format!("{} did not report a result within {} s", self.replica.uname(by), took_ms / 1000);
            let (outcome, wall_ms) = (Err(error), self.now.wall_ms);
            let result =
                FenceResult { id: id.clone(), outcome, device: None, tried: Vec::new(), took_ms, wall_ms };
            if self.multicast(&Message::FenceResult(Box::new(result))) {
                self.fencer.reported_overdue(&id);
            }
        }
    }

    /// Returns the next deadline of a missing daemon or a fencing, on the monotonic clock.
    pub(super) fn overdue_timeout(&self) -> Option<u64> {
        let deadlines = &self.duties.deadlines;
        let lost = deadlines.lost_since.iter().filter(|(host, _)| !deadlines.declared.contains(*host));
        let lost = lost.filter_map(|(host, since)| {
            let (timeout_ms, _) = self.timeout_for(*host, self.replica.hosts.get(host)?)?;
            Some(since + timeout_ms)
        });
        lost.chain(self.fencer.timeout(&self.replica.fencings)).min()
    }

    /// A host that never reports the end of an order becomes unclean. While a plan waits for an order, its own deadline applies.
    pub(super) fn step_overdue_orders(&mut self) {
        let planner = &self.planner;
        if !planner.is_plan_wanted() && !planner.overlaps() {
            return self.duties.deadlines.awaiting_since.clear();
        }
        let drivers = planner.driver().into_iter().chain(planner.earlier());
        let driven: BTreeSet<String> = drivers.flat_map(Driver::in_flight).map(str::to_owned).collect();
        let has_quorum = self.quorate();
        // Each order is timed separately, so one that follows a long operation, such as `migrate_from`, is not overdue because of
        // it.
        let (before, now_ms) =
            (std::mem::take(&mut self.duties.deadlines.awaiting_since), self.now.monotonic_ms);
        let mut overdue = Vec::new();
        for (&host, record) in
            self.replica.hosts.iter().filter(|(_, record)| *record.state() == HostState::Member)
        {
            let is_awaited = |order: &&Execute| {
                order.interval_ms == 0
                    && !driven.contains(&order.transition_key)
                    && !self.replica.is_in_vain(order, has_quorum)
            };
            for order in record.status.orders().filter(is_awaited) {
                let since = before.get(&order.transition_key).copied().unwrap_or(now_ms);
                self.duties.deadlines.awaiting_since.insert(order.transition_key.clone(), since);
                if now_ms > since + order.timeout_ms + ANSWER_MARGIN_MS {
                    overdue.push((
                        host,
                        record.incarnation,
                        format!("{} {} never ended", order.task, order.resource),
                    ));
                }
            }
        }
        for (host, incarnation, cause) in overdue {
            let is_declared = self.duties.deadlines.declared.contains(&host);
            if !is_declared && self.multicast(&Message::DeclareUnclean { host, incarnation, cause }) {
                self.duties.deadlines.declared.insert(host);
            }
        }
    }
}
