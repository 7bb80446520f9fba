//! Benchmarks for `./dev bench vm`.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_lab::LabSpec;
use hafen_vm_definition::VmDefinition;

use crate::fixture::{Fixture, until};
use crate::support::hosts;

/// Number of rounds. Each migrates there and back, once with Hafen and once with `virsh`.
const ROUNDS: usize = 5;
const MONITORED: u32 = 30;
const LISTED: u32 = 100;
const WINDOW_SECONDS: u32 = 60;
/// The interval at which the history of load is written to the disk.
const FLUSH_SECONDS: u32 = 300;
const DOWNTIME_MS: u32 = 100;

/// Returns the longest gap between two heartbeats during `work`, in seconds. It is measured outside the VM, because the guest's
/// clock stops during a pause.
fn longest_gap(fixture: &Fixture, work: impl FnOnce()) -> f64 {
    let serial = fixture.lab.layout().guest_serial("vm1");
    let (working, ended) = std::sync::mpsc::channel::<()>();
    let watcher = thread::spawn(move || {
        let (mut size, mut since, mut longest) = (0, Instant::now(), Duration::ZERO);
        while ended.recv_timeout(Duration::from_millis(2)) == Err(std::sync::mpsc::RecvTimeoutError::Timeout)
        {
            let now = fs::metadata(&serial).map_or(0, |file| file.len());
            if now != size {
                (size, longest, since) = (now, longest.max(since.elapsed()), Instant::now());
            }
        }
        longest.as_secs_f64()
    });
    work();
    let count = fixture.history().count();
    until("vm1 beats", || fixture.history().count() > count + 1);
    drop(working);
    watcher.join().expect("a gap")
}

pub(super) fn median(what: &str, mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    let median = values[values.len() / 2];
    println!("{what}: median {median:.3} s, {:.3} to {:.3}", values[0], values[values.len() - 1]);
    median
}

pub(crate) fn pause_and_recovery() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let config = fixture.define(1, |xml| xml.replace("interval=0.5", "interval=0.02"));
    fixture.add(1, &config, &format!("migration_downtime={DOWNTIME_MS}"));
    fixture.runs_on("host1", 1);
    let (mut ours, mut by_hand) = (Vec::new(), Vec::new());
    let ways = [("host1", "host2"), ("host2", "host1")];
    for _ in 0..ROUNDS {
        for (from, to) in ways {
            ours.push(longest_gap(&fixture, || {
                drop(fixture.run(from, &format!("hafen vm migrate vm1 {to} && hafen crm_resource --wait")))
            }));
            fixture.runs_on(to, 1);
        }
        fixture.run("host1", "hafen crm resource maintenance vm1 on && hafen crm_resource --wait");
        for (from, to) in ways {
            fixture.run(from, &format!("virsh migrate-setmaxdowntime vm1 {DOWNTIME_MS}"));
            by_hand.push(longest_gap(&fixture, || {
                fixture.run(from, &format!("virsh migrate --live --p2p --tls --unsafe --auto-converge --suspend vm1 qemu+tls://{to}/system"));
                fixture.run(to, "virsh resume vm1");
            }));
        }
        fixture.run("host1", "hafen crm resource maintenance vm1 off && hafen crm_resource --wait");
    }
    let (ours, by_hand) = (median("pause with Hafen", ours), median("pause with virsh", by_hand));
    println!("Hafen against virsh: {:+.3} s, ratio {:.2}", ours - by_hand, ours / by_hand);

    fixture.run("host1", "hafen vm migrate vm1 --clear");
    fixture.runs_on("host1", 1);
    let (before, killed) = (fixture.history(), Instant::now());
    fixture.lab.power().off("host1").expect("off");
    until("QEMU runs", || !fixture.processes("host2", &["guest=vm1,"]).is_empty());
    let started = killed.elapsed().as_secs_f64();
    until("vm1 beats", || fixture.history().boot() != before.boot());
    println!(
        "host killed: QEMU runs after {started:.1} s, the guest after {:.1} s",
        killed.elapsed().as_secs_f64()
    );
    fixture.runs_on("host2", 2);
    Some(())
}

/// Returns the CPU use, in percent of a core, of Hafen's daemon, its executor with the agents, its hypervisor helper, and
/// libvirtd.
fn cpu_percent(fixture: &Fixture) -> [f64; 4] {
    let ticks = || {
        [&["hafen", "daemon"][..], &["hafen", "executor"], &["hafen", "hypervisor"], &["libvirtd"]].map(
            |words| {
                let stat = fs::read_to_string(format!("/proc/{}/stat", fixture.processes("host1", words)[0]))
                    .expect("read");
                // User and system time of the process and its children, in hundredths of a second.
                let times = stat.rsplit(") ").next().expect("fields").split(' ').skip(11).take(4);
                times.map(|time| time.parse::<f64>().expect("a number")).sum::<f64>()
            },
        )
    };
    let before = ticks();
    thread::sleep(Duration::from_secs(WINDOW_SECONDS.into()));
    let after = ticks();
    [0, 1, 2, 3].map(|part| (after[part] - before[part]) / f64::from(WINDOW_SECONDS))
}

/// Starts `count` VMs on host1, and waits until the cluster has settled.
fn start_vms(fixture: &Fixture, count: u32, definition: &str, operations: &str) {
    let statements = |number: u32| {
        format!(
            "primitive vm{number} ocf:hafen:libvirt params config={} op start timeout=90s {operations}\n\
             location first{number} vm{number} 1000: host1\n",
            fixture.define(number, |_| definition.to_owned())
        )
    };
    let file = fixture.lab.layout().shared().join("vms.crm");
    fs::write(&file, (1..=count).map(statements).collect::<String>()).expect("written");
    fixture.run("host1", &format!("hafen crm -F configure load update {}", file.display()));
    for number in 1..=count as usize {
        until("one more VM runs", || fixture.processes("host1", &["guest=vm"]).len() >= number);
    }
    fixture.run("host1", "hafen crm_resource --wait");
}

/// Prints how much more CPU time host1 uses with `count` VMs than with none.
fn cost_of_vms(count: u32, operations: &str, what: &str) -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    until("the listing has begun", || !fixture.processes("host1", &["hafen", "hypervisor"]).is_empty());
    fixture.run("host1", "hafen crm_resource --wait");
    let idle = cpu_percent(&fixture);
    let empty = "<domain type='qemu'><name>NAME</name><memory unit='MiB'>16</memory><os><type>hvm</type></os></domain>";
    start_vms(&fixture, count, empty, operations);
    let busy = cpu_percent(&fixture);
    assert_eq!(fixture.processes("host1", &["guest=vm"]).len(), count as usize);
    assert_eq!(fixture.status("host1").failures, Vec::<String>::new());
    println!(
        "% of a core for daemon, executor with agents, helper, libvirtd: {idle:.2?} without VMs, {busy:.2?} with them"
    );
    let more = busy.iter().sum::<f64>() - idle.iter().sum::<f64>();
    println!("{count} VMs, {what}: {more:.2} % of a core more");
    Some(())
}

pub(crate) fn cost_of_monitors() -> Option<()> {
    cost_of_vms(MONITORED, "op monitor interval=10s timeout=30s", "each monitored every 10 s")
}

/// Measures the cost of searching for VM copies that Hafen did not start.
pub(crate) fn cost_of_listing() -> Option<()> {
    cost_of_vms(LISTED, "", "listed every 5 s and not monitored")
}

/// Returns the CPU time in nanoseconds of those threads of a host's processes whose names `counts` accepts.
fn thread_time(fixture: &Fixture, host: &str, words: &[&str], counts: fn(&str) -> bool) -> f64 {
    let processes = fixture.processes(host, words).into_iter();
    let threads =
        processes.filter_map(|pid| fs::read_dir(format!("/proc/{pid}/task")).ok()).flatten().flatten();
    let time = |thread: fs::DirEntry| {
        let text = |name: &str| fs::read_to_string(thread.path().join(name)).ok();
        text("comm").filter(|name| counts(name.trim()))?;
        text("schedstat")?.split(' ').next()?.parse::<f64>().ok()
    };
    threads.filter_map(time).sum()
}

/// Measures sampling, recording, copying and storing the load of VMs that have a disk and a network card each.
pub(crate) fn cost_of_load_history() -> Option<()> {
    let fixture = Fixture::bare_like(LabSpec { disk_mib: 512, ..hosts(2) }).inspect(Fixture::form_cluster)?;
    let definition = "<domain type='qemu'><name>NAME</name><memory unit='MiB'>16</memory><os><type>hvm</type></os><devices>\
        <disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='DISK'/><target dev='vda' bus='virtio'/></disk>\
        <interface type='bridge'><source bridge='br0'/><model type='virtio'/><rom enabled='no'/></interface></devices></domain>";
    start_vms(&fixture, LISTED, definition, "");
    let is_for_load: fn(&str) -> bool = |name| name.contains("load");
    let times = || {
        let own = |host, mode| thread_time(&fixture, host, &["hafen", mode], is_for_load);
        let libvirtd = thread_time(&fixture, "host1", &["libvirtd"], |_| true);
        [
            own("host1", "daemon"),
            own("host1", "hypervisor"),
            own("host2", "daemon") + own("host2", "hypervisor"),
            libvirtd,
        ]
    };
    let before = times();
    thread::sleep(Duration::from_secs((FLUSH_SECONDS + 20).into()));
    let after = times();
    let percent = [0, 1, 2, 3].map(|part| (after[part] - before[part]) / 1e7 / f64::from(FLUSH_SECONDS + 20));
    assert!(percent.iter().all(|part| *part > 0.0), "a part was not found: {percent:?}");
    for host in ["host1", "host2"] {
        let files = fixture.run(host, "ls /var/lib/hafen/load | grep -c host1.ring");
        assert!(files.parse::<u32>().is_ok_and(|files| files > LISTED), "{host} has {files} files of host1");
    }
    println!(
        "% of a core for the daemon's threads, the helpers, the copy on host2, and all of libvirtd: {percent:.3?}"
    );
    println!("{LISTED} VMs, sampled and recorded every 10 s: {:.2} % of a core", percent.iter().sum::<f64>());
    Some(())
}

/// Measures the time from the end of `virsh blockcopy --pivot` until the other host has the new disk in the stored definition.
pub(crate) fn delay_of_following_a_disk() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, [first, second]) = (fixture.shared(), fixture.tiny("vm1", "--disk 2M"));
    let mut client = fixture.lab.client(second, Duration::from_secs(30)).expect("a daemon");
    let mut stored_disk = || {
        let cib = Cib::parse(&client.cib(false).expect("an answer")).expect("a configuration");
        VmDefinition::stored(&cib, "vm1").expect("a VM").expect("a definition").disks[0].source.clone()
    };
    let delays = (0..2 * ROUNDS).map(|round| {
        let file = format!("{shared}/copy{round}.img");
        fixture.run(first, &format!("virsh blockcopy vm1 vda {file} --format raw --wait --pivot"));
        let began = Instant::now();
        while stored_disk() != file {
            assert!(began.elapsed().as_secs() < WINDOW_SECONDS.into(), "{file} is not stored");
            thread::sleep(Duration::from_millis(5));
        }
        began.elapsed().as_secs_f64()
    });
    median("pivot to stored definition", delays.collect());
    Some(())
}
