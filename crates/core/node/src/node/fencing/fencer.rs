//! This member's own bookkeeping of fencings. The fencings themselves and their proofs are replicated state.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_protocol::message::FenceStart;
use hafen_protocol::{HostId, MemberId};

use crate::fence_devices::{DeviceKnowledge, DeviceReports};

/// The pause after a failed fencing, in milliseconds.
const FENCE_PAUSE_MS: u64 = 1_000;

/// The pause after `stonith-max-attempts` consecutive failures or a weak proof, in milliseconds.
const FENCE_PAUSE_LONG_MS: u64 = 15_000;
/// Age at which an operator's fencing request expires, in milliseconds.
const OPERATOR_FENCING_MAXIMUM_MS: u64 = 60_000;
/// Extra time for the result of a fencing, beyond its own timeout, in milliseconds.
const ANSWER_MARGIN_MS: u64 = 30_000;

/// The consecutive failures to fence one host.
#[derive(Debug, Default)]
struct Attempts {
    failed: u32,
    not_before_ms: u64,
}

/// A fencing that an operator has requested.
#[derive(Debug)]
struct OperatorFencing {
    action: String,
    origin: String,
    asked_at_ms: u64,
    is_ordered: bool,
}

/// The coordinator's timer for the result of a fencing.
#[derive(Debug)]
struct ResultTimer {
    since_ms: u64,
    is_reported_overdue: bool,
}

impl ResultTimer {
    fn deadline_ms(&self, start: &FenceStart) -> Option<u64> {
        let timeout_ms = start.delay_ms + start.timeout_ms + ANSWER_MARGIN_MS;
        (!self.is_reported_overdue).then_some(self.since_ms.saturating_add(timeout_ms))
    }
}

/// State that holds only until the view or the coordinator changes.
#[derive(Debug, Default)]
struct ViewScopedState {
    /// By the ID of the fencing.
    awaited: BTreeMap<String, ResultTimer>,
    /// The transition keys of actions that wait for a fencing that was already running, by the fencing's target.
    joined: BTreeMap<HostId, String>,
    /// The hosts that the plan must fence but no device can, with the reason.
    unfenceable: BTreeMap<HostId, String>,
    held_back: BTreeMap<HostId, String>,
    /// The hosts that are about to leave with resources and disarm their watchdogs.
    disarming: BTreeSet<HostId>,
    /// The remote nodes that have had a session.
    connected: BTreeSet<String>,
}

/// Attempts, requests and obstacles of fencings. Times are on the monotonic clock.
#[derive(Default)]
pub(crate) struct Fencer {
    attempts: BTreeMap<HostId, Attempts>,
    /// All members know these requests, and the coordinator orders them.
    requested: BTreeMap<HostId, OperatorFencing>,
    ordered: u64,
    learned: DeviceReports,
    current: ViewScopedState,
}

/// Orders and their results.
impl Fencer {
    /// Discards what belongs to the plans of the old view or coordinator.
    pub(crate) fn forget_plan(&mut self) {
        self.current = ViewScopedState::default();
    }

    /// Returns an ID that no other fencing has.
    pub(super) fn next_id(&mut self, me: MemberId) -> String {
        self.ordered += 1;
        format!("{}-{}-{}", me.host, me.incarnation.0, self.ordered)
    }

    /// The number of IDs that this member has used.
    pub(crate) fn ordered(&self) -> u64 {
        self.ordered
    }

    pub(super) fn has_failed(&self, target: HostId) -> bool {
        self.attempts.contains_key(&target)
    }

    /// Returns the end of the pause after a failed attempt, while it lasts.
    pub(super) fn paused_until(&self, target: HostId, now_ms: u64) -> Option<u64> {
        self.attempts.get(&target).map(|attempts| attempts.not_before_ms).filter(|at| now_ms < *at)
    }

    /// Counts an attempt. `answered` means that the agent succeeded, and `enough` that its proof suffices. A retry cannot improve a
    /// weak proof, so that case gets the long pause, like the failures from `maximum` on.
    pub(super) fn attempt_ended(
        &mut self,
        target: HostId,
        answered: bool,
        enough: bool,
        maximum: u32,
        now_ms: u64,
    ) {
        if answered && enough {
            self.attempts.remove(&target);
            return;
        }
        let attempts = self.attempts.entry(target).or_default();
        attempts.failed = attempts.failed.saturating_add(1);
        let pause_ms =
            if !answered && attempts.failed < maximum { FENCE_PAUSE_MS } else { FENCE_PAUSE_LONG_MS };
        attempts.not_before_ms = now_ms + pause_ms;
    }

    /// Lets a plan's action wait for the fencing that already runs.
    pub(crate) fn join(&mut self, target: HostId, transition_key: String) {
        self.current.joined.insert(target, transition_key);
    }

    pub(super) fn take_joined(&mut self, target: HostId) -> Option<String> {
        self.current.joined.remove(&target)
    }

    /// Times the pending fencings. Returns those without a result in time: the ID, the host that runs it, and the time it has had.
    pub(crate) fn overdue(
        &mut self,
        pending: &BTreeMap<String, FenceStart>,
        now_ms: u64,
    ) -> Vec<(String, HostId, u64)> {
        self.current.awaited.retain(|id, _| pending.contains_key(id));
        let mut overdue = Vec::new();
        for (id, start) in pending {
            let awaited = self
                .current
                .awaited
                .entry(id.clone())
                .or_insert(ResultTimer { since_ms: now_ms, is_reported_overdue: false });
            if awaited.deadline_ms(start).is_some_and(|at| now_ms >= at) {
                overdue.push((id.clone(), start.by.host, now_ms - awaited.since_ms));
            }
        }
        overdue
    }

    pub(crate) fn reported_overdue(&mut self, id: &str) {
        if let Some(awaited) = self.current.awaited.get_mut(id) {
            awaited.is_reported_overdue = true;
        }
    }

    pub(crate) fn timeout(&self, pending: &BTreeMap<String, FenceStart>) -> Option<u64> {
        self.current.awaited.iter().filter_map(|(id, awaited)| awaited.deadline_ms(pending.get(id)?)).min()
    }
}

/// The requests of operators.
impl Fencer {
    pub(crate) fn operator_asks(&mut self, target: HostId, action: String, origin: String, now_ms: u64) {
        self.requested
            .insert(target, OperatorFencing { action, origin, asked_at_ms: now_ms, is_ordered: false });
    }

    /// Drops expired requests. Returns the target, the action and the origin of the first one that is not ordered yet.
    pub(super) fn next_request(&mut self, now_ms: u64) -> Option<(HostId, String, String)> {
        self.requested.retain(|_, asked| now_ms < asked.asked_at_ms + OPERATOR_FENCING_MAXIMUM_MS);
        let (&target, asked) = self.requested.iter().find(|(_, asked)| !asked.is_ordered)?;
        Some((target, asked.action.clone(), asked.origin.clone()))
    }

    pub(super) fn request_ordered(&mut self, target: HostId) {
        self.requested.entry(target).and_modify(|asked| asked.is_ordered = true);
    }

    /// Drops the request for a target, since any fencing of it fulfils that.
    pub(super) fn fencing_delivered(&mut self, target: HostId) {
        self.requested.remove(&target);
    }
}

/// The obstacles to a fencing, and what it depends on.
impl Fencer {
    pub(super) fn cannot_fence(&mut self, target: HostId, why: String) {
        self.current.unfenceable.insert(target, why);
    }

    pub(super) fn why_unfenceable(&self, target: HostId) -> Option<&String> {
        self.current.unfenceable.get(&target)
    }

    pub(super) fn lacks_device(&self) -> bool {
        !self.current.unfenceable.is_empty()
    }

    /// Forgets the hosts that the last plan could not fence. The new one may not need that.
    pub(crate) fn plan_made(&mut self) {
        self.current.unfenceable.clear();
    }

    /// Records that this member must not fence a host on its own initiative. Returns whether that is new.
    pub(crate) fn hold_back(&mut self, target: HostId, why: String) -> bool {
        self.current.held_back.insert(target, why).is_none()
    }

    /// Those hosts, with the reasons.
    pub(crate) fn held_back(&self) -> &BTreeMap<HostId, String> {
        &self.current.held_back
    }

    pub(super) fn release(&mut self, target: HostId) {
        self.current.held_back.remove(&target);
    }

    pub(super) fn release_all(&mut self) {
        self.current.held_back.clear();
    }

    pub(super) fn expect_disarming(&mut self, host: HostId) {
        self.current.disarming.insert(host);
    }

    pub(super) fn is_disarming(&self, host: HostId) -> bool {
        self.current.disarming.contains(&host)
    }

    pub(crate) fn host_left(&mut self, host: HostId) {
        self.current.disarming.remove(&host);
    }

    pub(super) fn remote_connected(&mut self, name: &str) {
        self.current.connected.insert(name.to_owned());
    }

    /// Whether a remote node has had a session in this view.
    pub(super) fn was_connected(&self, name: &str) -> bool {
        self.current.connected.contains(name)
    }

    /// The fence devices' reports to this host.
    pub(crate) fn learned(&self) -> &DeviceReports {
        &self.learned
    }

    /// Takes a device's report, and drops those of devices that are no longer in the configuration.
    pub(crate) fn device_reported(&mut self, device: String, knowledge: DeviceKnowledge, cib: &Cib) {
        self.learned.devices.insert(device, knowledge);
        self.learned.devices.retain(|id, _| cib.resource(id).is_some());
    }

    pub(crate) fn devices_checked(&mut self, failures: Vec<String>) {
        self.learned.failures = failures;
    }
}
