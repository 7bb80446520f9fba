//! The benchmark of `./dev bench backup`. `HAFEN_BACKUP_MIB` is the size of the smaller disk.

use std::fs;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use super::figures::median;
use super::writer::Writer;

const DEFAULT_MIB: u64 = 64;
const BACK_UP: &str = "hafen backup run vm1 --wait";
const SNAPSHOTS: usize = 5;
/// The guest's own blocks come before this offset, in MiB.
const RING_MIB: u64 = 16;

/// Calls `sample` at an interval during `work`. Returns the duration of `work` in seconds.
fn sample_during(interval_ms: u64, mut sample: impl FnMut() + Send, work: impl FnOnce()) -> f64 {
    let (working, ended) = channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(Duration::from_millis(interval_ms)) == Err(RecvTimeoutError::Timeout) {
                sample();
            }
        });
        let took = seconds(work);
        drop(working);
        took
    })
}

fn seconds(work: impl FnOnce()) -> f64 {
    let began = Instant::now();
    work();
    began.elapsed().as_secs_f64()
}

/// Returns the longest time between two acknowledged blocks, in seconds.
fn pause_during(writer: &Writer, command: &str) -> f64 {
    let (host, mut block, mut since, mut longest) = (writer.host(), 0, Instant::now(), Duration::ZERO);
    let sample = || {
        let now = writer.acked();
        if now != block {
            (block, longest, since) = (now, longest.max(since.elapsed()), Instant::now());
        }
    };
    sample_during(2, sample, || {
        writer.run(host, command);
        writer.await_writes();
    });
    longest.as_secs_f64()
}

/// Starts vm1 from a qcow2 disk. Half of its data can be compressed. The pool 1 has the same data as `disk.raw`.
fn start(mib: u64) -> Option<Writer> {
    let writer = Writer::without_vm(3 * mib + 256)?;
    let (raw, disk) = (format!("{}/disk.raw", writer.pool(1)), format!("{}/disk.qcow2", writer.pool(0)));
    let (half, encoded) = ((mib - RING_MIB) << 19, (mib - RING_MIB) << 17);
    writer.shell(&format!(
        "(head -c {RING_MIB}M /dev/zero; head -c {half} /dev/urandom; head -c {} /dev/urandom | base64 -w 0) >{raw} && \
         qemu-img convert -f raw -O qcow2 {raw} {disk} && sync -f {raw} {disk}",
        3 * encoded
    ));
    writer.create_vm(&format!("--disk {disk}"));
    writer.add_target();
    Some(writer)
}

/// Returns the time of a command on the VM's host, and the peak of the memory of restic and of Hafen's helpers there, in MiB.
fn measure(writer: &Writer, command: &str) -> (f64, [f64; 2]) {
    let (host, mut peaks) = (writer.host(), [0.0_f64; 2]);
    let anonymous_mib = |pid: &u32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        Some(status.split_once("RssAnon:")?.1.split_whitespace().next()?.parse::<f64>().ok()? / 1024.0)
    };
    let sample = || {
        for (peak, words) in peaks.iter_mut().zip([&["restic"][..], &["hafen", "hypervisor"]]) {
            *peak = peak.max(writer.processes(host, words).iter().filter_map(anonymous_mib).sum());
        }
    };
    let took = sample_during(250, sample, || drop(writer.run(host, command)));
    (took, peaks)
}

/// Overwrites 1 % of the disk in equally spaced parts. It does so through QEMU, as the guest would.
fn change_one_percent(writer: &Writer, mib: u64, parts: u64) {
    let (folder, spacing) = (writer.shared(), ((mib - RING_MIB) << 20) / parts / 4096 * 4096);
    let length = (mib << 20) / 100 / parts / 4096 * 4096;
    let write = |part: u64| {
        let (disk, offset) =
            ("/machine/peripheral/virtio-disk0/virtio-backend", (RING_MIB << 20) + part * spacing);
        format!(
            "qemu-monitor-command vm1 --hmp 'qemu-io -d {disk} \"write -s {folder}/change {offset} {length}\"'\n"
        )
    };
    fs::write(format!("{folder}/writes"), (0..parts).map(write).collect::<String>()).expect("written");
    writer.run(
        writer.host(),
        &format!("head -c {length} /dev/urandom >{folder}/change && virsh -q <{folder}/writes"),
    );
    let last = (RING_MIB << 20) + (parts - 1) * spacing;
    writer.await_writes();
    // A copy of more than the last part would still be written back during the next backup.
    let image = format!(
        "driver=raw,offset={last},size={length},file.driver=qcow2,file.file.filename={}/disk.qcow2",
        writer.pool(0)
    );
    writer.shell(&format!(
        "qemu-img convert -U -O raw --image-opts {image} {folder}/copy && cmp {folder}/copy {folder}/change"
    ));
}

fn print_pauses(writer: &Writer) {
    let pauses = |command: &str| {
        (0..SNAPSHOTS).map(|n| pause_during(writer, &command.replace('#', &n.to_string()))).collect()
    };
    let ours = median("pause for a snapshot with Hafen", pauses("hafen vm snapshot create vm1 s# --wait"));
    (0..SNAPSHOTS).for_each(|n| drop(writer.hafen(&format!("vm snapshot delete vm1 s{n} --yes --wait"))));
    let by_hand = pauses("virsh snapshot-create-as vm1 v# --disk-only --no-metadata --atomic --quiesce");
    let by_hand = median("pause for a snapshot with virsh", by_hand);
    println!("pause for a snapshot: {:+.3} s against virsh (goal: +0.2 at most)", ours - by_hand);
}

#[test]
fn full_figures() {
    let mib =
        std::env::var("HAFEN_BACKUP_MIB").map_or(DEFAULT_MIB, |text| text.parse().expect("a size in MiB"));
    assert!(mib >= 2 * RING_MIB, "the disk needs {} MiB", 2 * RING_MIB);
    let Some(writer) = start(mib) else { return };
    let (pool, disk) = (writer.pool(1), format!("{}/disk.qcow2", writer.pool(0)));
    let restic = format!("RESTIC_PASSWORD=plain restic --no-cache -q -r {pool}/plain");
    writer.shell(&format!("{restic} init"));
    // The sampling takes CPU time too, so all commands get it.
    let timed = |command: String| measure(&writer, &command).0;
    let convert = timed(format!(
        "qemu-img convert -U -t writeback -O raw {disk} {pool}/copy.raw && rm {pool}/copy.raw"
    ));
    let plain = timed(format!("{restic} backup {pool}/disk.raw"));
    let (first, small) = measure(&writer, BACK_UP);
    println!("{mib} MiB: qemu-img convert {convert:.1} s, restic {plain:.1} s");
    println!("first backup: {first:.1} s, {:.2} of restic's time (goal: 1.2 at most)", first / plain);
    // A scattered part has about 64 KiB.
    for (name, parts, goal) in [("contiguous", 1, " (goal: 0.1)"), ("scattered", mib * 16 / 100, "")] {
        change_one_percent(&writer, mib, parts);
        let (took, read) = (measure(&writer, BACK_UP).0, writer.backups()[0].read_bytes >> 20);
        println!("after a {name} 1 %: {took:.1} s, {:.2} of the first{goal}, {read} MiB read", took / first);
    }
    print_pauses(&writer);
    drop(writer);

    let Some(writer) = start(10 * mib) else { return };
    let (took, large) = measure(&writer, BACK_UP);
    println!("first backup of {} MiB: {took:.1} s", 10 * mib);
    for (name, small, large) in [("restic", small[0], large[0]), ("Hafen's helpers", small[1], large[1])] {
        println!(
            "memory of {name}: {small:.0} MiB, and {large:.0} for ten times the disk: ratio {:.2} (goal: about 1)",
            large / small
        );
    }
}
