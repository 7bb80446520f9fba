//! The hosts' load. Each host multicasts its level when that changes, so that any coordinator knows it.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::{HostLoad, HostUsage, LoadLevel, Message};
use hafen_protocol::{HostId, MemberId};

use crate::driver::Loads;
use crate::events;
use crate::membership::Phase;
use crate::node::Node;
use crate::properties;

/// Percentages of `load-threshold` above which a host's load is low, medium and high.
const LOW_PERCENT: u64 = 120;
const MEDIUM_PERCENT: u64 = 160;
const HIGH_PERCENT: u64 = 200;

/// This host's load, and the reports of all hosts.
#[derive(Debug, Default)]
pub(crate) struct Load {
    /// The last sample.
    measured: Option<HostLoad>,
    /// The load in effect. It needs two equal samples in a row, so that a short peak changes nothing.
    current: Option<HostLoad>,
    /// The load that this host has sent in this view.
    sent: Option<HostLoad>,
    reported: Loads,
    /// This host's measured usage, until it is sent.
    usage: Option<Box<HostUsage>>,
    /// The usage that each host has reported.
    usages: BTreeMap<HostId, HostUsage>,
}

impl Load {
    /// Begins a view. The load is sent again, because new members do not know it.
    pub(crate) fn begin(&mut self, present: &BTreeSet<HostId>) {
        self.sent = None;
        self.reported.retain(|host, _| present.contains(host));
        self.usages.retain(|host, _| present.contains(host));
    }
}

impl Node {
    /// Handles a sample: the one-minute load average in hundredths, and the number of cores.
    pub(crate) fn load_measured(&mut self, load_hundredths: u64, cores: u32) {
        let threshold = properties::load_threshold_percent(self.replica.cib());
        let level = level_of(load_hundredths / u64::from(cores.max(1)), threshold);
        let load = HostLoad { level, cores, usage: None };
        let found_twice = self.local.load.measured.replace(load.clone()).is_none_or(|before| before == load);
        if !found_twice || self.local.load.current.as_ref() == Some(&load) {
            return;
        }
        let before = self.local.load.current.replace(load).map_or(LoadLevel::None, |load| load.level);
        if before != level {
            self.log(events::load(level, before, load_hundredths, cores));
        }
    }

    /// Multicasts this host's load and usage if they have changed.
    pub(crate) fn step_load(&mut self) {
        let is_new = self.local.load.sent != self.local.load.current || self.local.load.usage.is_some();
        if self.membership.phase != Phase::Synchronised || !is_new {
            return;
        }
        let Some(load) = self.local.load.current.clone() else { return };
        if self.multicast(&Message::Load(HostLoad { usage: self.local.load.usage.clone(), ..load.clone() })) {
            self.local.load.sent = Some(load);
            self.local.load.usage = None;
        }
    }

    /// Records a member's reported load.
    pub(crate) fn load_delivered(&mut self, from: MemberId, mut load: HostLoad) {
        if let Some(usage) = load.usage.take() {
            self.local.load.usages.insert(from.host, *usage);
        }
        self.local.load.reported.insert(from.host, load);
    }

    /// Stores this host's measured usage for the next report.
    pub(crate) fn usage_measured(&mut self, usage: Box<HostUsage>) {
        self.local.load.usage = Some(usage);
    }

    /// Returns the usage that a host has last reported.
    pub fn usage_of(&self, host: HostId) -> Option<&HostUsage> {
        self.local.load.usages.get(&host)
    }

    /// Returns the load that each host has reported.
    pub fn loads(&self) -> &BTreeMap<HostId, HostLoad> {
        &self.local.load.reported
    }
}

/// Returns the level for a load per core and a threshold, both in percent. With a threshold of 0, hosts are never busy.
fn level_of(load_percent: u64, threshold_percent: u64) -> LoadLevel {
    let scaled = load_percent.saturating_mul(100);
    let beyond = |percent: u64| scaled > threshold_percent.saturating_mul(percent);
    match threshold_percent {
        0 => LoadLevel::None,
        _ if beyond(HIGH_PERCENT) => LoadLevel::High,
        _ if beyond(MEDIUM_PERCENT) => LoadLevel::Medium,
        _ if beyond(LOW_PERCENT) => LoadLevel::Low,
        _ => LoadLevel::None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_begin_above_the_threshold() {
        let cases =
            [(96, LoadLevel::None), (97, LoadLevel::Low), (129, LoadLevel::Medium), (161, LoadLevel::High)];
        for (load, level) in cases {
            assert_eq!(level_of(load, 80), level, "{load}");
        }
        assert_eq!(level_of(9_999, 0), LoadLevel::None);
    }
}
