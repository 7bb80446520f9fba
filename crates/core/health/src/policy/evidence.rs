//! Decides whether another host is demonstrably better off.
//!
//! A common fault does not reach all hosts at once, and neither does its end. So the other host must have been well from before
//! the fault began until it had lasted long enough, by a fresh report. One that became well only during the fault may just be the
//! first to recover, and must stay well much longer. Without this, the end of a SAN outage would fence the slower hosts.

use super::situation::{HostFacts, Situation};
use crate::timings::{BRIDGE_STEADY_AFTER_MS, BRIDGE_TRUSTED_AFTER_MS, CONFIRMED_AFTER_MS};
use crate::{BridgeReading, BridgeState, Response, StorageState};

/// Hosts sample at different moments, so the beginning of a state is uncertain by this much.
const SAMPLING_MS: u64 = 3_000;

/// How another host compares with the one that has a fault. The best comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    BetterOff,
    /// It is well, and counts as better off after so many milliseconds.
    After(u64),
    None,
}

impl Evidence {
    /// Returns the evidence that a working bridge does not flap.
    pub(super) fn of_steadiness(well: &BridgeReading) -> Self {
        match BRIDGE_STEADY_AFTER_MS.saturating_sub(well.for_ms) {
            left_ms if left_ms > 0 && well.is_distrusted => Self::After(left_ms),
            _ => Self::BetterOff,
        }
    }

    /// Returns the response to a fault, unless the evidence suffices to act.
    pub(super) fn response(self) -> Option<Response> {
        match self {
            Self::BetterOff => None,
            Self::After(left_ms) => Some(Response::Waiting { seconds_left: left_ms.div_ceil(1000) }),
            Self::None => Some(Response::Common),
        }
    }
}

/// A fault as its host has reported it.
struct Fault<'a> {
    host: &'a HostFacts,
    failing_ms: u64,
    /// Each duration that can make it count: how long that has lasted, and how long it must.
    waits_ms: &'a [(u64, u64)],
    /// Time for which a host must have been well, if it was not throughout the fault.
    recovered_ms: u64,
}

impl Fault<'_> {
    /// Compares with a host that has reported to be well for `well_ms`.
    fn against(&self, other: &HostFacts, well_ms: u64) -> Evidence {
        let (own_age_ms, other_age_ms) = (self.host.report_age_ms, other.report_age_ms);
        // Both reports must be from after the end of the wait.
        let earlier_ms = other_age_ms.saturating_sub(own_age_ms);
        let left = self
            .waits_ms
            .iter()
            .map(|(lasted_ms, wait_ms)| wait_ms.saturating_add(earlier_ms).saturating_sub(*lasted_ms));
        let is_throughout =
            well_ms.saturating_add(other_age_ms + SAMPLING_MS) >= self.failing_ms.saturating_add(own_age_ms);
        let recovering_ms = if is_throughout { 0 } else { self.recovered_ms.saturating_sub(well_ms) };
        match left.min().unwrap_or(0).max(recovering_ms) {
            0 if self.host.is_fresh() && other.is_fresh() => Evidence::BetterOff,
            left_ms => Evidence::After(left_ms),
        }
    }
}

impl Situation<'_> {
    /// Returns the best evidence that another host reads the storage that a host has lost.
    pub(super) fn storage_evidence(&self, host: &str, storage: &str) -> Evidence {
        let Some((facts, lost)) =
            self.hosts.get(host).and_then(|facts| Some((facts, facts.storage(storage)?)))
        else {
            return Evidence::None;
        };
        let mut waits_ms = vec![(lost.failing_ms, self.timings.silent_ms)];
        waits_ms.extend((lost.state == StorageState::Gone).then_some((lost.for_ms, CONFIRMED_AFTER_MS)));
        let recovered_ms = self.timings.recovered_ms;
        let failing_ms = if lost.may_be_older { u64::MAX } else { lost.failing_ms };
        let fault = Fault { host: facts, failing_ms, waits_ms: &waits_ms, recovered_ms };
        let evidence = self.others(host).filter_map(|(_, other)| {
            let reading = other.storage(storage).filter(|reading| reading.state == StorageState::Ok)?;
            Some(fault.against(other, reading.for_ms))
        });
        evidence.min().unwrap_or(Evidence::None)
    }

    /// Returns the evidence that a bridge works on `other`, which has failed on `facts`.
    pub(super) fn bridge_evidence(&self, facts: &HostFacts, other: &HostFacts, bridge: &str) -> Evidence {
        let (Some(lost), Some(well)) = (facts.bridge(bridge), other.bridge(bridge)) else {
            return Evidence::None;
        };
        if well.state != BridgeState::Ok || !self.has_missing_signal(lost, well, bridge) {
            return Evidence::None;
        }
        let waits_ms = &[(lost.failing_ms, CONFIRMED_AFTER_MS)];
        let recovered_ms = BRIDGE_TRUSTED_AFTER_MS;
        let fault = Fault { host: facts, failing_ms: lost.failing_ms, waits_ms, recovered_ms };
        fault.against(other, well.for_ms).max(Evidence::of_steadiness(well))
    }

    /// Whether a host has the signal that another lacks. One that does not probe the gateway proves nothing about it. Frames
    /// between only two hosts cannot show whose side is broken.
    fn has_missing_signal(&self, lost: &BridgeReading, well: &BridgeReading, bridge: &str) -> bool {
        let sends = |facts: &HostFacts| facts.bridge(bridge).is_some_and(|one| one.sends_frames);
        match lost.state {
            BridgeState::NoGateway => well.hears_gateway,
            BridgeState::Isolated => {
                well.hears_gateway
                    || well.hears_hosts && self.members().filter(|(_, facts)| sends(facts)).count() > 2
            }
            _ => true,
        }
    }
}
