//! Turns two readings of counters into samples.

use std::collections::BTreeMap;

use hafen_api::metrics::VmLoad;

use crate::counters::DeviceCounters;
use crate::series::{METRICS, Sample, SeriesId, Span};

/// A sample stands for at most this time before its reading. The rest of a longer pause is a gap.
const COVERED_MS_MAXIMUM: u64 = 30_000;
/// The clock was set if it differs by more from the elapsed time.
const CLOCK_ERROR_MS_MAXIMUM: u64 = 1_000;
/// A rate over a shorter time is too inexact.
const RATE_MS_MINIMUM: u64 = 500;

type Values = [Option<f32>; METRICS];

/// The counters of a host and its VMs at one moment.
#[derive(Debug, Clone, Default)]
pub struct Reading {
    /// In milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// By a clock that is never set.
    pub monotonic_ms: u64,
    pub host: HostCounters,
    /// Empty if the VMs could not be read.
    pub vms: BTreeMap<SeriesId, VmLoad>,
    /// `None` without quorum.
    pub cluster: Option<ClusterLoad>,
}

#[derive(Debug, Clone, Default)]
pub struct HostCounters {
    /// The total and the idle ticks of all cores.
    pub ticks: (u64, u64),
    /// 0 if it could not be read.
    pub memory_mib: u64,
    pub available_mib: u64,
    pub disks: DeviceCounters,
    pub cards: DeviceCounters,
}

/// The sums of the usage that the members have reported.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ClusterLoad {
    cores: u64,
    /// In percent of one core.
    cpu_percent: u64,
    memory_mib: u64,
    available_mib: u64,
}

impl ClusterLoad {
    /// Adds a host. `cpu_percent` is of all its cores.
    pub fn add(&mut self, cores: u32, cpu_percent: u32, memory_mib: u64, available_mib: u64) {
        self.cores += u64::from(cores);
        self.cpu_percent = self.cpu_percent.saturating_add(u64::from(cores) * u64::from(cpu_percent));
        self.memory_mib = self.memory_mib.saturating_add(memory_mib);
        self.available_mib = self.available_mib.saturating_add(available_mib);
    }

    fn values(self) -> Values {
        let [used, total] = memory(self.memory_mib, self.available_mib);
        [ratio(self.cpu_percent, self.cores), used, total, None, None, None, None]
    }
}

fn ratio(part: u64, whole: u64) -> Option<f32> {
    (whole > 0).then(|| (part as f64 / whole as f64) as f32)
}

fn per_second(amount: Option<u64>, elapsed_ms: u64) -> Option<f32> {
    ratio(amount?.checked_mul(1000)?, elapsed_ms).filter(|_| elapsed_ms >= RATE_MS_MINIMUM)
}

/// Returns the used and the total bytes.
fn memory(total_mib: u64, available_mib: u64) -> [Option<f32>; 2] {
    [total_mib.saturating_sub(available_mib), total_mib]
        .map(|mib| (total_mib > 0).then_some(mib as f32 * 1_048_576.0))
}

fn of_host(before: &HostCounters, now: &HostCounters, elapsed_ms: u64) -> Values {
    let cpu = now.ticks.0.checked_sub(before.ticks.0).and_then(|all| {
        // The kernel's count of time in iowait can decrease.
        let idle = now.ticks.1.saturating_sub(before.ticks.1);
        ratio(all.saturating_sub(idle).checked_mul(100)?, all)
    });
    let [used, total] = memory(now.memory_mib, now.available_mib);
    let disks = |direction| per_second(now.disks.since(&before.disks, direction), elapsed_ms);
    let cards = |direction| per_second(now.cards.since(&before.cards, direction), elapsed_ms);
    [cpu, used, total, disks(0), disks(1), cards(0), cards(1)]
}

/// A start or a migration begins a new run, whose counters begin at 0. Its rates are known if it has begun recently.
fn of_vm(before: Option<&VmLoad>, now: &VmLoad, elapsed_ms: u64) -> Values {
    let before = before.filter(|before| before.instance == now.instance);
    let rate = |counter: fn(&VmLoad) -> Option<u64>| match before {
        Some(before) => per_second(counter(now)?.checked_sub(counter(before)?), elapsed_ms),
        None => per_second(counter(now), now.up_ms.filter(|up_ms| *up_ms <= COVERED_MS_MAXIMUM)?),
    };
    [
        rate(|vm| Some(vm.cpu_ms)).map(|ms_per_second| ms_per_second / 10.0),
        Some(now.memory_bytes as f32),
        None,
        rate(|vm| vm.disk_reads.bytes),
        rate(|vm| vm.disk_writes.bytes),
        rate(|vm| vm.received_bytes),
        rate(|vm| vm.sent_bytes),
    ]
}

impl Reading {
    /// Returns the samples of `host`, its VMs and the cluster for the time since `before`.
    ///
    /// Each row that begins in that time gets a sample. So a reading that comes a little late leaves no gap.
    pub(crate) fn samples_since(&self, before: &Self, host: &str) -> Vec<Sample> {
        let elapsed_ms = self.monotonic_ms.saturating_sub(before.monotonic_ms);
        let expected_ms = self.wall_ms.saturating_sub(elapsed_ms);
        let was_set = expected_ms.abs_diff(before.wall_ms) > CLOCK_ERROR_MS_MAXIMUM;
        let after_ms = if was_set { expected_ms } else { before.wall_ms };
        let after_ms = after_ms.max(self.wall_ms.saturating_sub(COVERED_MS_MAXIMUM));
        let step = u64::from(Span::Hour.step_seconds());
        let times = (after_ms / 1000 / step + 1..=self.wall_ms / 1000 / step).map(|row| row * step);
        let mut figures = vec![(SeriesId::of_host(host), of_host(&before.host, &self.host, elapsed_ms))];
        figures.extend(self.cluster.map(|cluster| (SeriesId::of_cluster(), cluster.values())));
        figures.extend(self.vms.iter().map(|(id, vm)| (*id, of_vm(before.vms.get(id), vm, elapsed_ms))));
        figures.retain(|(_, values)| values.iter().any(Option::is_some));
        let samples = |at: u32| figures.iter().map(move |&(series, values)| Sample { series, at, values });
        times.filter_map(|at| u32::try_from(at).ok()).flat_map(samples).collect()
    }
}
