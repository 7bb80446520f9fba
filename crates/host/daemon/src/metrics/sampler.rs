//! Samples the load of this host and of its VMs, for the status, the metrics and the history.
//!
//! A helper process reads the VMs, because dead storage can block a reader for ever. While it hangs, the VMs' figures are missing,
//! the host's go on, and no second helper is started.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use hafen_api::metrics::{Pressure, VmLoad};
use hafen_load_history::{ClusterLoad, DeviceCounters, History, HostCounters, Reading, Recorder, SeriesId};
use hafen_operations::load::{LoadSession, proc_value, read_pressure};
use hafen_protocol::message::{HostUsage, VmUsage};
use hafen_vm_config::WatchedVm;
use tokio::sync::mpsc;

use crate::config::DaemonConfig;

const INTERVAL: Duration = Duration::from_secs(10);
/// How long a sample waits for the helper.
const HELPER_TIMEOUT: Duration = Duration::from_secs(9);

/// The VMs' load, by resource.
type Loads = BTreeMap<String, VmLoad>;

#[derive(Default)]
struct Shared {
    watched: Vec<WatchedVm>,
    host_pressure: Pressure,
    vms: Option<Loads>,
    /// Each sample takes it, so an event loop that has stalled leaves a gap.
    cluster: Option<ClusterLoad>,
    /// The host that gets the copy of the samples.
    holder: Option<String>,
}

/// The event loop's handle of the sampling thread.
#[derive(Clone, Default)]
pub(super) struct Sampler(Arc<Mutex<Shared>>);

impl Sampler {
    /// Starts sampling. It ends when the receiver of the summaries is dropped.
    pub(super) fn start(config: &DaemonConfig) -> io::Result<(Self, mpsc::Receiver<HostUsage>)> {
        let history = History::new(&config.run_dir, &config.store_dir);
        let mut recorder = Recorder::start(history, config.socket(), config.host.clone())?;
        let mut session = LoadSession::new(config.socket(), config.host.clone());
        let mut worker = Worker::start(move |vms| {
            session.sample(vms).inspect_err(|error| tracing::debug!("cannot sample the VMs: {error}")).ok()
        })?;
        let (sampler, (sender, receiver)) = (Self::default(), mpsc::channel(1));
        let handle = sampler.clone();
        thread::Builder::new().name("load".to_owned()).spawn(move || {
            let (mut before, mut series, started) = (Sample::default(), VmSeries::default(), Instant::now());
            while !sender.is_closed() {
                let (begun, watched) = (Instant::now(), sampler.shared().watched.clone());
                series.watch(&watched);
                let sample = Sample::read(Path::new("/proc"), worker.sample(watched, HELPER_TIMEOUT));
                let host_pressure = read_pressure(|kind| Path::new("/proc/pressure").join(kind));
                let mut shared = sampler.shared();
                (shared.host_pressure, shared.vms) = (host_pressure, sample.vms.clone());
                let (cluster, holder) = (shared.cluster.take(), shared.holder.clone());
                drop(shared);
                // If the previous summary is still queued, drop this one.
                let _ = sender.try_send(sample.since(&before));
                recorder.record(sample.reading(started, &series, cluster), holder);
                before = sample;
                thread::sleep(INTERVAL.saturating_sub(begun.elapsed()));
            }
        })?;
        Ok((handle, receiver))
    }

    /// Sets the VMs of the following samples.
    pub(super) fn watch(&self, vms: Vec<WatchedVm>) {
        self.shared().watched = vms;
    }

    /// Sets the cluster's load for the next sample, and the host that gets the copies.
    pub(super) fn set_cluster(&self, cluster: Option<ClusterLoad>, holder: Option<String>) {
        let mut shared = self.shared();
        (shared.cluster, shared.holder) = (cluster, holder);
    }

    /// Returns the host's pressure and the VMs' load from the last sample.
    pub(super) fn latest(&self) -> (Pressure, Option<Loads>) {
        let shared = self.shared();
        (shared.host_pressure, shared.vms.clone())
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The series of the watched VMs, by resource. Finding one unpacks a definition, so that is done only after a change.
#[derive(Default)]
struct VmSeries {
    watched: Vec<WatchedVm>,
    by_resource: BTreeMap<String, SeriesId>,
}

impl VmSeries {
    fn watch(&mut self, vms: &[WatchedVm]) {
        if self.watched != vms {
            self.by_resource = vms.iter().map(|vm| (vm.id.clone(), SeriesId::of_vm(vm))).collect();
            self.watched = vms.to_vec();
        }
    }
}

/// The thread that waits for the helper.
struct Worker {
    requests: Sender<Vec<WatchedVm>>,
    replies: Receiver<Option<Loads>>,
    is_overdue: bool,
}

impl Worker {
    fn start(mut sample: impl FnMut(Vec<WatchedVm>) -> Option<Loads> + Send + 'static) -> io::Result<Self> {
        let ((requests, queue), (sender, replies)) = (channel(), channel());
        let serve = move || queue.into_iter().try_for_each(|vms| sender.send(sample(vms)).ok());
        thread::Builder::new().name("vm load".to_owned()).spawn(serve)?;
        Ok(Self { requests, replies, is_overdue: false })
    }

    fn sample(&mut self, vms: Vec<WatchedVm>, timeout: Duration) -> Option<Loads> {
        if self.is_overdue {
            // A late reply has figures of an unknown age.
            self.replies.try_recv().ok()?;
        }
        self.requests.send(vms).ok()?;
        let reply = self.replies.recv_timeout(timeout);
        self.is_overdue = reply.is_err();
        reply.ok()?
    }
}

/// Returns the age of the host's first process. In a lab or a container, the kernel has run for longer than the host.
fn up_seconds(uptime: &str, first_process: &str) -> u64 {
    const TICKS_PER_SECOND: u64 = 100;
    let kernel: u64 = uptime.split('.').next().and_then(|seconds| seconds.parse().ok()).unwrap_or(0);
    let start_ticks = || first_process.rsplit_once(") ")?.1.split(' ').nth(19)?.parse::<u64>().ok();
    // In a time namespace, a process that is older than the namespace reports a start in the far future.
    kernel.checked_sub(start_ticks().unwrap_or(0) / TICKS_PER_SECOND).unwrap_or(kernel)
}

/// One reading of all counters.
#[derive(Debug, Default)]
struct Sample {
    at: Option<Instant>,
    up_seconds: u64,
    /// The total and the idle ticks of all cores.
    ticks: (u64, u64),
    memory_mib: u64,
    available_mib: u64,
    vms: Option<Loads>,
}

impl Sample {
    fn read(folder: &Path, vms: Option<Loads>) -> Self {
        let text = |name: &str| fs::read_to_string(folder.join(name)).unwrap_or_default();
        let memory = text("meminfo");
        let mib = |name| proc_value(&memory, name).unwrap_or(0) / 1024;
        Self {
            at: Some(Instant::now()),
            up_seconds: up_seconds(&text("uptime"), &text("1/stat")),
            ticks: all_ticks(&text("stat")),
            memory_mib: mib("MemTotal"),
            available_mib: mib("MemAvailable"),
            vms,
        }
    }

    /// Adds the clocks and the counters of the host's devices, for the history.
    fn reading(&self, started: Instant, series: &VmSeries, cluster: Option<ClusterLoad>) -> Reading {
        let vms = self.vms.iter().flatten();
        let vms = vms.filter_map(|(resource, vm)| Some((*series.by_resource.get(resource)?, vm.clone())));
        Reading {
            wall_ms: hafen_system::clock::wall_ms(),
            monotonic_ms: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
            host: HostCounters {
                ticks: self.ticks,
                memory_mib: self.memory_mib,
                available_mib: self.available_mib,
                disks: DeviceCounters::of_disks(Path::new("/")),
                cards: DeviceCounters::of_cards(Path::new("/")),
            },
            vms: vms.collect(),
            cluster,
        }
    }

    /// Returns the usage between two samples. For a VM that was not in the earlier one, it is the average since its start.
    fn since(&self, before: &Self) -> HostUsage {
        let all = self.ticks.0.saturating_sub(before.ticks.0);
        let idle = self.ticks.1.saturating_sub(before.ticks.1);
        let elapsed_ms =
            self.at.zip(before.at).and_then(|(now, then)| u64::try_from((now - then).as_millis()).ok());
        let machines = self.vms.iter().flatten().filter_map(|(resource, vm)| {
            let known = before.vms.as_ref().and_then(|vms| vms.get(resource));
            let (used_ms, span_ms) = match known.filter(|known| known.instance == vm.instance) {
                Some(known) => (vm.cpu_ms.checked_sub(known.cpu_ms)?, elapsed_ms?),
                None => (vm.cpu_ms, vm.up_ms?),
            };
            let usage = VmUsage {
                up_seconds: vm.up_ms.unwrap_or(0) / 1000,
                cpu_percent: u32::try_from((used_ms * 100 + span_ms / 2).checked_div(span_ms)?).ok()?,
                memory_mib: vm.memory_bytes >> 20,
            };
            Some((vm.name.clone(), usage))
        });
        HostUsage {
            up_seconds: self.up_seconds,
            cpu_percent: u32::try_from((all - idle.min(all)) * 100 / all.max(1)).unwrap_or(0),
            memory_mib: self.memory_mib,
            available_mib: self.available_mib,
            machines: machines.collect(),
        }
    }
}

/// Returns the total and the idle ticks (`idle` and `iowait`) of the `cpu` line in `/proc/stat`.
fn all_ticks(stat: &str) -> (u64, u64) {
    let line = stat.lines().next().and_then(|line| line.strip_prefix("cpu "));
    // The guest fields are skipped, because `user` already includes them.
    let ticks: Vec<u64> = line
        .into_iter()
        .flat_map(str::split_whitespace)
        .take(8)
        .map(|number| number.parse().unwrap_or(0))
        .collect();
    (ticks.iter().sum(), ticks.iter().skip(3).take(2).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vm(name: &str, instance: u64, up_ms: Option<u64>, cpu_ms: u64) -> (String, VmLoad) {
        let name = name.to_owned();
        (name.clone(), VmLoad { name, instance, up_ms, cpu_ms, memory_bytes: 200 << 20, ..VmLoad::default() })
    }

    #[test]
    fn a_host_is_up_since_its_first_process_began() {
        let stat = "1 (lab (host)) S 0 1 1 0 -1 0 0 0 0 0 300 20 0 0 20 0 1 0 90000 9 51200 0";
        let older = stat.replace("90000", "1844674407370");
        assert_eq!([stat, &older, ""].map(|stat| up_seconds("1000.50 900.00\n", stat)), [100, 1000, 1000]);
    }

    #[test]
    fn usage_is_counted_since_the_last_sample_of_the_same_run() {
        let folder = tempfile::tempdir().expect("a folder");
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).expect("written");
        write("uptime", "1000.50 900.00\n");
        write("stat", "cpu  100 0 100 700 100 0 0 0 50 0\ncpu0 1\n");
        write("meminfo", "MemTotal:        2048000 kB\nMemFree: 1 kB\nMemAvailable:    1024000 kB\n");
        let vms =
            [vm("same", 1, Some(96_000), 1000), vm("back", 2, Some(50_000), 9000), vm("gone", 3, None, 1)];
        let before = Sample::read(folder.path(), Some(vms.into()));
        write("stat", "cpu  150 0 150 750 150 0 0 0 50 0\n");
        let vms =
            [vm("same", 1, Some(100_000), 3000), vm("back", 4, Some(2000), 500), vm("xen", 5, None, 700)];
        let mut now = Sample::read(folder.path(), Some(vms.into()));
        now.at = before.at.map(|at| at + Duration::from_secs(4));
        let usage = now.since(&before);
        assert_eq!(
            (usage.up_seconds, usage.cpu_percent, usage.memory_mib, usage.available_mib),
            (1000, 50, 2000, 1000)
        );
        let same = VmUsage { up_seconds: 100, cpu_percent: 50, memory_mib: 200 };
        let back = VmUsage { up_seconds: 2, cpu_percent: 25, memory_mib: 200 };
        assert_eq!(usage.machines, BTreeMap::from([("same".to_owned(), same), ("back".to_owned(), back)]));
    }

    #[test]
    fn a_hung_helper_is_asked_once_and_its_late_reply_is_dropped() {
        let ((release, released), mut calls) = (channel::<()>(), 0);
        let worker = Worker::start(move |_| {
            let _ = released.recv();
            calls += 1;
            Some([vm("vm1", calls, None, 0)].into())
        });
        let mut worker = worker.expect("a thread");
        for _ in 0..3 {
            assert_eq!(worker.sample(Vec::new(), Duration::ZERO), None);
        }
        drop(release);
        let deadline = hafen_sys::Deadline::after(Duration::from_secs(60));
        let loads = deadline.poll(|| worker.sample(Vec::new(), deadline.left())).expect("it answers again");
        assert_eq!(loads["vm1"].instance, 2);
    }
}
