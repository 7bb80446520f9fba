//! Turns a host's samples into its report: how long each state has lasted, and whether a bridge works.

use std::collections::BTreeMap;

use crate::timings::{
    BRIDGE_TRUSTED_AFTER_MS, CONFIRMED_AFTER_MS, FIRST_RESULTS_MS, STORAGE_SETTLES_MS,
    STORAGE_TRUSTED_AFTER_MS,
};
use crate::{
    BridgeReading, BridgeSample, BridgeState, HEARD_FOR_MS, HealthReport, Inventory, SILENT_AFTER_MS,
    Samples, StorageReading, StorageState, Uplink,
};

/// A state continues across a gap in its results of up to this length, such as that of a starved probe.
const GAP_MAXIMUM_MS: u64 = 10_000;
/// Storage that has failed stays troubled for this long while there is no result.
const TROUBLED_WITHOUT_RESULT_MS: u64 = 60_000;
/// A host counts as isolated after this long. Another host may only just have begun to send.
const ISOLATED_AFTER_MS: u64 = 3_000;
/// The failures of a bridge add up, if they are at most this far apart.
const FLAPS_WITHIN_MS: u64 = 30_000;
/// Limit of an error message in a report, in characters.
const DETAIL_MAXIMUM: usize = 200;

/// The last known state of one target. Times are on the monotonic clock.
#[derive(Debug, Default)]
struct Timeline<S> {
    state: S,
    since_ms: u64,
    confirmed_ms: u64,
    failing_since_ms: Option<u64>,
    last_fault_ms: Option<u64>,
    /// Whether the present fault was first seen without a result directly before it.
    may_be_older: bool,
}

impl<S: Copy + Default + PartialEq> Timeline<S> {
    /// Records a result. A fault began `noticed_after_ms` before it could be seen.
    fn record(&mut self, state: S, is_fault: bool, noticed_after_ms: u64, now_ms: u64) {
        let continues =
            self.state != S::default() && now_ms.saturating_sub(self.confirmed_ms) <= GAP_MAXIMUM_MS;
        self.may_be_older = is_fault && (self.may_be_older || !continues);
        if state != self.state || !continues {
            self.since_ms = now_ms;
        }
        let earlier = self.failing_since_ms.filter(|_| continues);
        self.failing_since_ms = is_fault.then(|| earlier.unwrap_or(now_ms.saturating_sub(noticed_after_ms)));
        self.last_fault_ms = is_fault.then_some(now_ms).or(self.last_fault_ms);
        (self.state, self.confirmed_ms) = (state, now_ms);
    }

    /// Returns the time in the state, and the time of the fault.
    fn durations_ms(&self, now_ms: u64) -> (u64, u64) {
        let failing_ms = self.failing_since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms));
        (now_ms.saturating_sub(self.since_ms), failing_ms)
    }

    fn has_failed_within(&self, span_ms: u64, now_ms: u64) -> bool {
        self.last_fault_ms.is_some_and(|at_ms| now_ms.saturating_sub(at_ms) < span_ms)
    }
}

#[derive(Debug, Default)]
struct Bridge {
    timeline: Timeline<BridgeState>,
    /// Since when no frames have arrived.
    isolated_since_ms: Option<u64>,
    /// The sum of the recent failures that have ended.
    earlier_failures_ms: u64,
    is_distrusted: bool,
    has_existed: bool,
}

/// Judges a bridge by its best signal. Silence means nothing if no other host is sending.
fn judge(sample: BridgeSample, expects_frames: bool) -> BridgeState {
    match (sample.uplink, sample.hears_gateway, sample.hears_hosts) {
        (Uplink::None, ..) => BridgeState::Internal,
        (Uplink::Missing, ..) => BridgeState::Missing,
        (Uplink::Down, ..) => BridgeState::NoCarrier,
        (Uplink::Up, Some(false), _) => BridgeState::NoGateway,
        (Uplink::Up, None, Some(false)) if expects_frames => BridgeState::Isolated,
        (Uplink::Up, ..) => BridgeState::Ok,
    }
}

impl Bridge {
    fn read(&mut self, sample: Option<BridgeSample>, expects_frames: bool, now_ms: u64) -> BridgeReading {
        let mut state = sample.map_or(BridgeState::Unknown, |sample| judge(sample, expects_frames));
        self.isolated_since_ms =
            (state == BridgeState::Isolated).then(|| self.isolated_since_ms.unwrap_or(now_ms));
        let isolated_ms = self.isolated_since_ms.map(|since_ms| now_ms.saturating_sub(since_ms));
        if isolated_ms.is_some_and(|isolated_ms| isolated_ms < ISOLATED_AFTER_MS) {
            state = BridgeState::Unknown;
        }
        if state != BridgeState::Unknown {
            let noticed_after_ms = match state {
                BridgeState::Isolated | BridgeState::NoGateway => isolated_ms.unwrap_or(0) + HEARD_FOR_MS,
                _ => 0,
            };
            self.record(state, noticed_after_ms, now_ms);
        }
        self.is_distrusted &= self.timeline.has_failed_within(BRIDGE_TRUSTED_AFTER_MS, now_ms);
        let (for_ms, failing_ms) = self.timeline.durations_ms(now_ms);
        let up = sample.filter(|sample| sample.uplink == Uplink::Up).unwrap_or_default();
        BridgeReading {
            state,
            for_ms,
            failing_ms,
            is_distrusted: self.is_distrusted,
            sends_frames: up.hears_hosts.is_some(),
            hears_hosts: up.hears_hosts == Some(true),
            hears_gateway: up.hears_gateway == Some(true),
        }
    }

    fn record(&mut self, state: BridgeState, noticed_after_ms: u64, now_ms: u64) {
        // A bridge that is created late has not failed.
        if !self.has_existed && state != BridgeState::Missing {
            *self = Self { has_existed: true, isolated_since_ms: self.isolated_since_ms, ..Self::default() };
        }
        if !self.timeline.has_failed_within(FLAPS_WITHIN_MS, now_ms) {
            self.earlier_failures_ms = 0;
        } else if !state.is_fault() {
            self.earlier_failures_ms += self.timeline.durations_ms(now_ms).1;
        }
        self.timeline.record(state, state.is_fault(), noticed_after_ms, now_ms);
        let failed_ms = self.earlier_failures_ms + self.timeline.durations_ms(now_ms).1;
        self.is_distrusted |= failed_ms >= CONFIRMED_AFTER_MS;
    }
}

/// The history of one host's samples.
#[derive(Debug, Default)]
pub struct Tracker {
    storage: BTreeMap<String, Timeline<StorageState>>,
    bridges: BTreeMap<String, Bridge>,
    /// The time of the first report.
    began_ms: Option<u64>,
    has_started: bool,
}

impl Tracker {
    /// Records samples, and returns the report. `others` are the last reports of the other members.
    pub fn report(
        &mut self,
        inventory: &Inventory,
        samples: &Samples,
        others: &[&HealthReport],
        now_ms: u64,
    ) -> HealthReport {
        self.storage.retain(|name, _| inventory.storage.contains_key(name));
        self.bridges.retain(|name, _| inventory.bridges.contains_key(name));
        let mut report = HealthReport::default();
        for name in inventory.storage.keys() {
            report.storage.insert(name.clone(), self.read_storage(name, samples, now_ms));
        }
        for name in inventory.bridges.keys() {
            let sends = |other: &&HealthReport| other.bridges.get(name).is_some_and(|one| one.sends_frames);
            let bridge = self.bridges.entry(name.clone()).or_default();
            let reading = bridge.read(samples.bridges.get(name).copied(), others.iter().any(sends), now_ms);
            report.bridges.insert(name.clone(), reading);
        }
        let is_known = |name| report.storage.get(name).is_none_or(|one| one.state != StorageState::Unknown);
        let is_overdue = now_ms.saturating_sub(*self.began_ms.get_or_insert(now_ms)) >= FIRST_RESULTS_MS;
        self.has_started =
            self.has_started || is_overdue || inventory.vms.values().flat_map(|vm| &vm.storage).all(is_known);
        report.is_starting = !self.has_started;
        report
    }

    /// Waits for first results again, because the configuration that was stored here may have been out of date.
    pub fn restart_wait(&mut self) {
        (self.began_ms, self.has_started) = (None, false);
    }

    fn read_storage(&mut self, name: &str, samples: &Samples, now_ms: u64) -> StorageReading {
        let timeline = self.storage.entry(name.to_owned()).or_default();
        let sample = samples.storage.get(name);
        let state = sample.map_or(StorageState::Unknown, |sample| sample.state);
        if state != StorageState::Unknown {
            let noticed_after_ms = if state == StorageState::Silent { SILENT_AFTER_MS } else { 0 };
            timeline.record(state, state.is_fault(), noticed_after_ms, now_ms);
        }
        let (for_ms, failing_ms) = timeline.durations_ms(now_ms);
        let span_ms = if timeline.state.is_fault() { TROUBLED_WITHOUT_RESULT_MS } else { STORAGE_SETTLES_MS };
        let detail = sample.map(|sample| sample.detail.chars().take(DETAIL_MAXIMUM).collect());
        let is_troubled = timeline.has_failed_within(span_ms, now_ms);
        let may_be_older = timeline.may_be_older;
        StorageReading {
            state,
            for_ms,
            failing_ms,
            may_be_older,
            is_troubled,
            is_recovering: !state.is_fault() && timeline.has_failed_within(STORAGE_TRUSTED_AFTER_MS, now_ms),
            detail: detail.unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests;
