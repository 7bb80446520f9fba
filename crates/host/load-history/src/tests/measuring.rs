//! From counters to samples, and the copy.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use hafen_api::metrics::{DiskCounters, VmLoad};
use hafen_operations::Failure;

use super::*;
use crate::recorder::Copier;

const START_MS: u64 = START as u64 * 1000;

fn reading(after_ms: u64, vm: Option<VmLoad>) -> Reading {
    let host = HostCounters { memory_mib: 4, available_mib: 3, ..HostCounters::default() };
    let vms = vm.map(|vm| (web(), vm)).into_iter().collect();
    Reading { wall_ms: START_MS + after_ms, monotonic_ms: after_ms, host, vms, cluster: None }
}

fn vm(instance: u64, up_ms: Option<u64>, cpu_ms: u64, written: Option<u64>) -> VmLoad {
    let disk_writes = DiskCounters { bytes: written, ..DiskCounters::default() };
    VmLoad { instance, up_ms, cpu_ms, disk_writes, memory_bytes: 64, ..VmLoad::default() }
}

#[test]
fn counters_that_restart_give_no_peak_and_no_zero() {
    let rates = |before: Option<VmLoad>, now: VmLoad| {
        let samples = reading(10_000, Some(now)).samples_since(&reading(0, before), "host1");
        let values = samples.iter().find(|sample| sample.series == web()).expect("a sample").values;
        assert_eq!(values[Metric::Memory as usize], Some(64.0));
        [Metric::Cpu, Metric::DiskWritten].map(|metric| values[metric as usize])
    };
    let old = || Some(vm(1, Some(900_000), 50_000, Some(7000)));
    assert_eq!(rates(old(), vm(1, Some(910_000), 65_000, Some(9000))), [Some(150.0), Some(200.0)]);
    assert_eq!(rates(old(), vm(2, Some(4000), 1000, Some(400))), [Some(25.0), Some(100.0)], "a restart");
    assert_eq!(rates(None, vm(2, Some(4000), 1000, None)), [Some(25.0), None], "it has migrated here");
    assert_eq!(rates(old(), vm(2, None, 90_000, Some(9000))), [None, None], "Xen reports no uptime");
    assert_eq!(rates(None, vm(1, Some(910_000), 65_000, Some(9000))), [None, None], "the helper hung");
    assert_eq!(rates(old(), vm(1, Some(910_000), 50_000, Some(10))), [Some(0.0), None], "a disk was removed");
}

#[test]
fn late_readings_leave_no_gap_and_a_set_clock_leaves_no_trail() {
    let times = |before_ms: u64, now_ms: u64, set_by_ms: i64| {
        let mut now = reading(now_ms, None);
        now.wall_ms = now.wall_ms.saturating_add_signed(set_by_ms);
        let samples = now.samples_since(&reading(before_ms, None), "host1");
        samples.iter().map(|sample| i64::from(sample.at) - i64::from(START)).collect::<Vec<_>>()
    };
    assert_eq!(times(9_999, 20_001, 0), [10, 20]);
    assert_eq!(times(20_001, 29_999, 0), [0_i64; 0]);
    assert_eq!(times(0, 605_000, 0), [580, 590, 600], "the daemon was frozen");
    assert_eq!(times(5_000, 15_000, 3_600_000), [3610]);
    assert_eq!(times(5_000, 15_000, -3_600_000), [-3590]);
}

#[test]
fn a_host_counts_each_byte_once_and_the_cluster_weighs_hosts_by_their_cores() {
    let root = tempfile::tempdir().expect("a folder");
    let write = |name: &str, text: &str| {
        let path = root.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        std::fs::write(path, text).expect("written");
    };
    for device in ["block/sda", "block/sdb", "block/nvme0c0n1", "class/net/eno1", "class/net/vif1.0"] {
        write(&format!("sys/{device}/device"), "");
    }
    write("sys/block/nvme0c0n1/hidden", "1\n");
    let read = |disks: &[&str], cards: &[&str], count: u64| {
        let disk = |name: &&str| format!(" 8 0 {name} 1 0 {count} 0 1 0 {} 0 0 0 0\n", 2 * count);
        let card = |name: &&str| format!(" {name}:{count} 1 0 0 0 0 0 0 {} 1 0 0 0 0 0 0\n", 3 * count);
        write("proc/diskstats", &disks.iter().map(disk).collect::<String>());
        write("proc/net/dev", &cards.iter().map(card).collect::<String>());
        let (disks, cards) = (DeviceCounters::of_disks(root.path()), DeviceCounters::of_cards(root.path()));
        HostCounters { ticks: (4 * count, 3 * count), memory_mib: 4, available_mib: 3, disks, cards }
    };
    let cards = ["lo", "eno1", "br0", "vif1.0", "eth9"];
    let before =
        Reading { host: read(&["sda", "sda1", "dm-0", "nvme0c0n1"], &cards, 1000), ..reading(0, None) };
    let mut cluster = ClusterLoad::default();
    cluster.add(2, 100, 4, 1);
    cluster.add(6, 20, 4, 3);
    let host = read(&["sda", "sda1", "dm-0", "nvme0c0n1", "sdb"], &cards, 1100);
    let now = Reading { host, cluster: Some(cluster), ..reading(10_000, None) };
    let (samples, mib) = (now.samples_since(&before, "host1"), 1_048_576.0);
    assert_eq!(samples[0].values, [25.0, mib, 4.0 * mib, 5120.0, 10_240.0, 10.0, 30.0].map(Some));
    assert_eq!(samples[1].values, [Some(40.0), Some(4.0 * mib), Some(8.0 * mib), None, None, None, None]);
    let container = read(&[], &["lo", "eth0", "eth0.5", "br0"], 1);
    assert_eq!(container.cards.0.into_keys().collect::<Vec<_>>(), ["eth0"]);
}

#[test]
fn the_copy_goes_to_the_next_host_and_one_that_fails_is_not_flooded() {
    assert_eq!(copy_holders("b", ["d", "a", "b", "c"]), ["c", "d", "a"]);
    let (mut copier, begun, log) = (Copier::default(), Instant::now(), RefCell::new(Vec::new()));
    let mut send = |holder: &str, seconds: u64, failure: fn() -> Option<Failure>| {
        let open = |holder: &str| {
            log.borrow_mut().push(format!("{holder} at {seconds}"));
            Ok(())
        };
        let now = begun + Duration::from_secs(seconds);
        copier.send(holder.to_owned(), now, open, |_: &mut ()| failure().map_or(Ok(()), Err));
    };
    for seconds in [0, 10] {
        send("c", seconds, || None);
    }
    for seconds in [20, 30, 40, 50] {
        send("c", seconds, || Some(Failure::Silent(String::new())));
    }
    for seconds in [60, 600, 660] {
        send("d", seconds, || Some(Failure::Unsupported { host: String::new(), method: "" }));
    }
    assert_eq!(log.into_inner(), ["c at 0", "c at 20", "c at 50", "d at 60", "d at 660"]);
}

#[test]
fn the_recorder_has_its_first_sample_after_one_interval_also_without_a_holder() {
    let host = Host::new();
    let socket = host.folder.path().join("no-daemon.sock");
    let mut recorder = Recorder::start(host.history.clone(), socket, "host1".to_owned()).expect("started");
    for step in 0..20 {
        recorder
            .record(reading(step * 10_000, Some(vm(1, None, step * 1000, None))), Some("host2".to_owned()));
    }
    assert_eq!(cpu(&host.chart(Span::Hour, START + 190)), [Some(10.0); 19]);
}
