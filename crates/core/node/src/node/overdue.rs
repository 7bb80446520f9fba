//! Timeouts for daemons that do not return or do not synchronise, and for orders and fencings without a result.
//!
//! Plans wait for all of these, so one silent host could block recovery for ever. After the timeout the coordinator declares the
//! host unclean, or the fencing failed. A timeout never counts as evidence that a resource has stopped.

use std::collections::BTreeSet;

use hafen_api::LEFT_RUNNING;
use hafen_protocol::HostId;
use hafen_protocol::message::{Execute, FenceResult, Message};

use super::Node;
use crate::driver::Driver;
use crate::events;
use crate::replica::{HostRecord, HostState};

/// Extra time for the result of an order, beyond its own timeout, in milliseconds.
pub(super) const ANSWER_MARGIN_MS: u64 = 60_000;
/// Extra time for the result of a fencing, beyond its own timeout, in milliseconds.
const FENCE_ANSWER_MARGIN_MS: u64 = 30_000;
/// Timeout for a joining member to synchronise, in milliseconds.
const JOINING_MAXIMUM_MS: u64 = 120_000;

impl Node {
    /// Returns how long a host may stay in its state before it becomes unclean, in milliseconds, and the reason to report then.
    /// `None` means that no timeout applies.
    fn patience_with(&self, host: HostId, record: &HostRecord) -> Option<(u64, &'static str)> {
        match record.state {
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
            HostState::DaemonLost => Some((self.daemon_restart_timeout_ms(), "its daemon did not come back")),
            HostState::Joining => Some((JOINING_MAXIMUM_MS, "it did not catch up with the coordinator")),
            _ => None,
        }
    }

    /// Returns a host that may run anything and whose daemon is silent. Nothing is planned until that daemon reports or times
    /// out. Without quorum this returns `None`, because stops must not wait.
    pub(super) fn awaited_host(&self) -> Option<&str> {
        let is_awaited = |(host, record): &(&HostId, &HostRecord)| {
            record.outdated
                && record.state == HostState::DaemonLost
                && self.patience_with(**host, record).is_some()
        };
        let (_, record) = self.replica.hosts.iter().find(is_awaited).filter(|_| self.quorate())?;
        Some(&record.uname)
    }

    /// Decides which timeouts carry over into a new view. If the same daemons have sent a hello as before, those of the hosts
    /// that block all plans keep running, because a daemon may join and leave for ever without a hello. A new member restarts all
    /// timeouts.
    pub(super) fn resume_waiting(&mut self) {
        let greeted = self.membership.hellos.keys().copied().collect();
        let is_the_same = self.planner.greeted == greeted && self.is_coordinator();
        self.planner.greeted = greeted;
        let is_awaited = |host: &HostId| self.replica.hosts.get(host).is_some_and(|record| record.outdated);
        self.planner.lost_since.retain(|host, _| is_the_same && is_awaited(host));
        self.planner.ready_since = self.planner.ready_since.filter(|_| is_the_same);
    }

    /// Declares a host unclean if its daemon does not return or synchronise in time.
    pub(super) fn step_lost_daemons(&mut self) {
        let waited: Vec<_> = self
            .replica
            .hosts
            .iter()
            .filter_map(|(&host, record)| Some((host, record, self.patience_with(host, record)?)))
            .map(|(host, record, patience)| (host, record.incarnation, record.uname.clone(), patience))
            .collect();
        self.planner.lost_since.retain(|host, _| waited.iter().any(|(waited, ..)| waited == host));
        for (host, incarnation, uname, (timeout_ms, what)) in waited {
            let since = *self.planner.lost_since.entry(host).or_insert(self.now.monotonic_ms);
            if self.now.monotonic_ms < since + timeout_ms || self.planner.declared.contains(&host) {
                continue;
            }
            let cause = format!("{what} within {} s", timeout_ms / 1000);
            let message = Message::DeclareUnclean { host, incarnation, cause: cause.clone() };
            if self.multicast(&message) {
                self.planner.declared.insert(host);
                self.log(events::daemon_timeout(&uname, &cause));
            }
        }
    }

    /// Fails a fencing if the member that executes it reports no result in time.
    pub(super) fn step_overdue_fencings(&mut self) {
        let now_ms = self.now.monotonic_ms;
        self.planner.fencings_since.retain(|id, _| self.replica.fencings.contains_key(id));
        let mut overdue = Vec::new();
        for (id, start) in &self.replica.fencings {
            let (since, said) = self.planner.fencings_since.entry(id.clone()).or_insert((now_ms, false));
            let patience_ms = start.delay_ms + start.timeout_ms + FENCE_ANSWER_MARGIN_MS;
            if now_ms >= since.saturating_add(patience_ms) && !*said {
                overdue.push((id.clone(), start.by.host, now_ms - *since));
            }
        }
        for (id, by, took_ms) in overdue {
            let error =
                format!("{} did not tell how it ended within {} s", self.replica.uname(by), took_ms / 1000);
            let (outcome, wall_ms) = (Err(error), self.now.wall_ms);
            let result =
                FenceResult { id: id.clone(), outcome, device: None, tried: Vec::new(), took_ms, wall_ms };
            if self.multicast(&Message::FenceResult(Box::new(result)))
                && let Some((_, said)) = self.planner.fencings_since.get_mut(&id)
            {
                *said = true;
            }
        }
    }

    /// Returns the next deadline of a missing daemon or a fencing, on the monotonic clock.
    pub(super) fn overdue_timeout(&self) -> Option<u64> {
        let planner = &self.planner;
        let lost = planner.lost_since.iter().filter(|(host, _)| !planner.declared.contains(*host));
        let lost = lost.filter_map(|(host, since)| {
            let (timeout_ms, _) = self.patience_with(*host, self.replica.hosts.get(host)?)?;
            Some(since + timeout_ms)
        });
        let under_way = planner.fencings_since.iter().filter(|(_, (_, said))| !said);
        let under_way = under_way.filter_map(|(id, (since, _))| {
            let start = self.replica.fencings.get(id)?;
            Some(since + start.delay_ms + start.timeout_ms + FENCE_ANSWER_MARGIN_MS)
        });
        lost.chain(under_way).min()
    }

    /// A host that never reports the end of an order becomes unclean. While a plan waits for an order, its own deadline applies.
    pub(super) fn step_overdue_orders(&mut self) {
        let planner = &self.planner;
        if planner.cause.is_none() && planner.planned_around.is_empty() {
            return self.planner.awaiting_since.clear();
        }
        let drivers = planner.driver.iter().chain(&planner.earlier);
        let driven: BTreeSet<String> = drivers.flat_map(Driver::in_flight).map(str::to_owned).collect();
        let has_quorum = self.quorate();
        // Each order is timed separately, so one that follows a long operation, such as `migrate_from`, is not overdue because of
        // it.
        let (before, now_ms) = (std::mem::take(&mut self.planner.awaiting_since), self.now.monotonic_ms);
        let mut overdue = Vec::new();
        for (&host, record) in
            self.replica.hosts.iter().filter(|(_, record)| record.state == HostState::Member)
        {
            let is_awaited = |order: &&Execute| {
                order.interval_ms == 0
                    && !driven.contains(&order.transition_key)
                    && !self.replica.is_in_vain(order, has_quorum)
            };
            for order in record.status.orders().filter(is_awaited) {
                let since = before.get(&order.transition_key).copied().unwrap_or(now_ms);
                self.planner.awaiting_since.insert(order.transition_key.clone(), since);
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
            let said = self.planner.declared.contains(&host);
            if !said && self.multicast(&Message::DeclareUnclean { host, incarnation, cause }) {
                self.planner.declared.insert(host);
            }
        }
    }
}
