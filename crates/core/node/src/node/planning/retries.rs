//! Retries a resource that has failed on all hosts that may run it.
//!
//! By Pacemaker's rules it would stay down until a cleanup. With the meta attribute `retry-pause`, the coordinator clears its
//! fail counts after a pause that doubles each time. Every member keeps the timers, so a new coordinator continues them.

use std::collections::BTreeMap;
use std::ops::Bound;

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_scheduler::{ActionKind, Plan};

use crate::membership::Phase;
use crate::node::Node;
use crate::replica::{HostState, Replica};
use crate::{events, history};

/// Limit up to which the pause doubles, in milliseconds.
const PAUSE_MAXIMUM_MS: u64 = 300_000;
/// Fail counts are cleared once the resource has been healthy for this long, in milliseconds.
const FORGET_AFTER_MS: u64 = 3_600_000;
/// The pause before a retry that is due but had to wait is checked again, in milliseconds.
const RECHECK_MS: u64 = 5_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    /// The resource has fail counts, and runs on no host.
    Down,
    /// The resource has fail counts, and is being stopped or started.
    Recovering,
    Healthy,
    /// The resource has no fail counts, and does not run yet.
    #[default]
    Cleared,
}

#[derive(Debug, Default)]
struct Retry {
    state: State,
    /// When `state` was entered, on the monotonic clock.
    since_ms: u64,
    not_before_ms: u64,
    /// The current or next pause.
    pause_ms: u64,
}

impl Retry {
    fn enter(&mut self, state: State, now_ms: u64) {
        if state == self.state {
            return;
        }
        // The short gap between the attempts on two hosts does not count as a pause.
        if self.state == State::Down && now_ms.saturating_sub(self.since_ms) >= self.pause_ms / 2 {
            self.pause_ms = self.pause_ms.saturating_mul(2).min(PAUSE_MAXIMUM_MS);
        }
        (self.state, self.since_ms, self.not_before_ms) = (state, now_ms, 0);
    }

    /// Returns when the fail counts are to be cleared, on the monotonic clock.
    fn due_ms(&self) -> Option<u64> {
        let wait_ms = match self.state {
            State::Down => self.pause_ms,
            State::Healthy => FORGET_AFTER_MS,
            State::Recovering | State::Cleared => return None,
        };
        Some(self.since_ms.saturating_add(wait_ms).max(self.not_before_ms))
    }
}

/// The resources with `retry-pause` that have failed lately.
#[derive(Debug, Default)]
pub(crate) struct ResourceRetries(BTreeMap<String, Retry>);

impl ResourceRetries {
    /// The resources that have not recovered. Their failures must not move others from host to host, again with each retry.
    pub(super) fn failing(&self) -> impl Iterator<Item = &str> {
        let failing =
            self.0.iter().filter(|(_, retry)| matches!(retry.state, State::Down | State::Recovering));
        failing.map(|(id, _)| id.as_str())
    }

    /// The resources that are down, with their pauses in milliseconds.
    pub(crate) fn paused(&self) -> impl Iterator<Item = (&str, u64)> {
        let down = self.0.iter().filter(|(_, retry)| retry.state == State::Down);
        down.map(|(id, retry)| (id.as_str(), retry.pause_ms))
    }
}

/// The hosts and remote nodes on which each resource with `retry-pause` has a fail count.
fn fail_counts(replica: &Replica) -> BTreeMap<&str, Vec<HostId>> {
    const PREFIX: &str = "fail-count-";
    let mut found: BTreeMap<&str, Vec<HostId>> = BTreeMap::new();
    for site in replica.node_entries().filter(|site| *site.state == HostState::Member) {
        let names = site.status.attributes.range::<str, _>((Bound::Included(PREFIX), Bound::Unbounded));
        let counted = names.map_while(|(name, _)| name.strip_prefix(PREFIX));
        let counted = counted.filter_map(|name| Some(name.split_once('#')?.0));
        for resource in counted.filter(|id| replica.properties().retry_pauses_ms.contains_key(*id)) {
            let sites = found.entry(resource).or_default();
            sites.extend((sites.last() != Some(&site.id)).then_some(site.id));
        }
    }
    found
}

fn state_of(replica: &Replica, id: &str, has_fail_counts: bool) -> State {
    let mut claimed = replica.node_entries().filter(|site| site.status.claims.may_run(id)).peekable();
    let is_down = claimed.peek().is_none();
    match has_fail_counts {
        _ if !is_down
            && claimed.all(|site| site.status.resources.get(id).is_some_and(history::is_healthy)) =>
        {
            State::Healthy
        }
        true if is_down => State::Down,
        true => State::Recovering,
        false => State::Cleared,
    }
}

impl Node {
    pub(crate) fn step_retries(&mut self) {
        let (pauses, now_ms) = (&self.replica.properties().retry_pauses_ms, self.now.monotonic_ms);
        if self.membership.phase != Phase::Synchronised || pauses.is_empty() && self.retries.0.is_empty() {
            return;
        }
        let (mut counts, mut due) = (fail_counts(&self.replica), Vec::new());
        for id in counts.keys() {
            self.retries.0.entry((*id).to_owned()).or_default();
        }
        self.retries.0.retain(|id, retry| {
            let Some(first_pause_ms) = pauses.get(id) else { return false };
            let sites = counts.remove(id.as_str());
            retry.enter(state_of(&self.replica, id, sites.is_some()), now_ms);
            retry.pause_ms = retry.pause_ms.max(*first_pause_ms);
            if retry.due_ms().is_some_and(|due_ms| due_ms <= now_ms) {
                let Some(sites) = sites else { return false };
                retry.not_before_ms = now_ms + RECHECK_MS;
                due.push((id.clone(), retry.state, sites));
            }
            true
        });
        for (id, state, sites) in due {
            // A start that is only queued must not be sent back to the first host.
            let is_planned =
                self.planner.driver().is_some_and(|driver| driver.has_open(&OperationName::Start, &id));
            if self.is_coordinator() && self.may_hand_over() && !is_planned {
                let why = if state == State::Down {
                    "so that it is started again"
                } else {
                    "because it has run for an hour"
                };
                self.log(events::failures_cleared(&id, why));
                for site in sites {
                    self.clear_fail_count(site, &id, None);
                }
            }
        }
    }

    /// The healthy resources that have failed elsewhere, with those hosts and remote nodes.
    pub(super) fn failed_elsewhere(&self) -> BTreeMap<&str, Vec<HostId>> {
        let mut counts = fail_counts(&self.replica);
        counts.retain(|id, sites| {
            sites.retain(|site| {
                self.replica.node_entry(*site).is_some_and(|site| !site.status.claims.may_run(id))
            });
            state_of(&self.replica, id, true) == State::Healthy && !sites.is_empty()
        });
        counts
    }

    /// Clears the old failures of each healthy resource for which a plan finds no host. A retry would do that too, but only after
    /// the stop. Returns whether any were cleared. The delivery of that update then triggers the next plan.
    pub(super) fn clear_failures_that_stop(&mut self, plan: &Plan) -> bool {
        if !self.may_hand_over() || self.is_cluster_shutdown() {
            return false;
        }
        let has = |id: &str, wanted: &OperationName| {
            plan.actions.iter().any(|action| {
                matches!(&action.kind, ActionKind::Resource { resource, task, .. } if resource.id == id && task == wanted)
            })
        };
        let stopped = self.failed_elsewhere().into_iter().filter(|(id, _)| {
            has(id, &OperationName::Stop)
                && !has(id, &OperationName::Start)
                && !has(id, &OperationName::MigrateTo)
        });
        let stopped: Vec<_> = stopped.map(|(id, sites)| (id.to_owned(), sites)).collect();
        let mut has_cleared = false;
        for (id, sites) in stopped {
            self.log(events::failures_cleared(&id, "because no other host is left for it"));
            for site in sites {
                has_cleared |= self.clear_fail_count(site, &id, None);
            }
        }
        has_cleared
    }

    pub(crate) fn retries_timeout(&self) -> Option<u64> {
        self.retries.0.values().filter_map(Retry::due_ms).min().filter(|_| self.is_coordinator())
    }
}
