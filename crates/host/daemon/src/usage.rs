//! Samples the CPU and memory usage of this host and its VMs from `/proc`. A separate thread does it, since there may be
//! thousands of processes to scan.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use hafen_protocol::message::{HostUsage, VmUsage};
use tokio::sync::mpsc;

const INTERVAL: Duration = Duration::from_secs(15);
/// Unit of the kernel's process times (`USER_HZ`, the same on all common Linux architectures).
const TICKS_PER_SECOND: u64 = 100;
/// Limit of reported VMs.
const VMS_MAXIMUM: usize = 1000;

/// Starts the sampling thread. It ends when the receiver is dropped.
pub(crate) fn watch() -> std::io::Result<mpsc::Receiver<HostUsage>> {
    let (sender, receiver) = mpsc::channel(1);
    thread::Builder::new().name("usage".to_owned()).spawn(move || {
        let mut before = Counters::default();
        while !sender.is_closed() {
            let counters = Counters::read(Path::new("/proc"));
            // If the previous sample is still queued, drop this one.
            let _ = sender.try_send(counters.since(&before));
            before = counters;
            thread::sleep(INTERVAL);
        }
    })?;
    Ok(receiver)
}

/// One sample of the kernel's counters.
#[derive(Debug, Default)]
struct Counters {
    at: Option<Instant>,
    up_seconds: u64,
    /// The total and the idle ticks of all cores.
    ticks: (u64, u64),
    memory_mib: u64,
    available_mib: u64,
    machines: BTreeMap<String, Process>,
}

/// The counters of a VM's process.
#[derive(Debug, Clone, Copy, Default)]
struct Process {
    ticks: u64,
    /// Start time, in ticks since the host's boot.
    started: u64,
    memory_mib: u64,
}

impl Counters {
    fn read(folder: &Path) -> Self {
        let text = |name: &str| fs::read_to_string(folder.join(name)).unwrap_or_default();
        let memory = text("meminfo");
        let uptime = text("uptime");
        Self {
            at: Some(Instant::now()),
            up_seconds: uptime.split('.').next().and_then(|seconds| seconds.parse().ok()).unwrap_or(0),
            ticks: all_ticks(&text("stat")),
            memory_mib: mib_of(&memory, "MemTotal:"),
            available_mib: mib_of(&memory, "MemAvailable:"),
            machines: machines(folder),
        }
    }

    fn since(&self, before: &Self) -> HostUsage {
        let all = self.ticks.0.saturating_sub(before.ticks.0);
        let idle = self.ticks.1.saturating_sub(before.ticks.1);
        let seconds = self.at.zip(before.at).map_or(0.0, |(now, before)| (now - before).as_secs_f64());
        let machines = self.machines.iter().map(|(name, process)| {
            let known = before.machines.get(name).filter(|known| known.started == process.started);
            let ticks = known.map_or(0, |known| process.ticks.saturating_sub(known.ticks));
            let usage = VmUsage {
                up_seconds: self.up_seconds.saturating_sub(process.started / TICKS_PER_SECOND),
                cpu_percent: percent_of(ticks, seconds),
                memory_mib: process.memory_mib,
            };
            (name.clone(), usage)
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

/// Converts ticks used in `seconds` to a percentage of one core.
#[allow(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "percent"
)]
fn percent_of(ticks: u64, seconds: f64) -> u32 {
    let used = ticks as f64 / TICKS_PER_SECOND as f64;
    if seconds > 0.0 { (used / seconds * 100.0).round() as u32 } else { 0 }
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

/// Finds the QEMU processes, by VM name. The name is QEMU's `-name` argument, which libvirt sets too.
fn machines(folder: &Path) -> BTreeMap<String, Process> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let processes =
        entries.filter(|entry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit));
    let found = processes.filter_map(|entry| {
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        let (head, rest) = stat.rsplit_once(") ")?;
        if !head.contains("(qemu") {
            return None;
        }
        let name = vm_name_of(&fs::read(entry.path().join("cmdline")).ok()?)?;
        let status = fs::read_to_string(entry.path().join("status")).ok()?;
        Some((name, process_of(rest, mib_of(&status, "VmRSS:"))?))
    });
    found.take(VMS_MAXIMUM).collect()
}

/// Parses a line such as `MemTotal: 2048 kB`, and returns MiB.
fn mib_of(text: &str, name: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kib.unwrap_or(0) / 1024
}

/// Parses the fields of `/proc/PID/stat` after the name.
fn process_of(rest: &str, memory_mib: u64) -> Option<Process> {
    let fields: Vec<&str> = rest.split_whitespace().collect();
    let number = |at: usize| fields.get(at)?.parse::<u64>().ok();
    Some(Process { ticks: number(11)? + number(12)?, started: number(19)?, memory_mib })
}

/// Extracts the VM's name from a QEMU command line: `-name guest=vm1,…` or `-name vm1`.
fn vm_name_of(command_line: &[u8]) -> Option<String> {
    let mut words = command_line.split(|byte| *byte == 0).skip_while(|word| *word != b"-name");
    let name = String::from_utf8_lossy(words.nth(1)?).into_owned();
    let first = name.split(',').next()?;
    Some(first.strip_prefix("guest=").unwrap_or(first).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vm_is_named_by_qemus_command_line() {
        for (line, wanted) in [
            ("qemu\0-name\0guest=vm1,process=qemu:vm1\0-smp\0four\0", Some("vm1")),
            ("qemu\0-name\0guest=web,debug-threads=on\0", Some("web")),
            ("qemu\0-name\0old\0", Some("old")),
            ("qemu\0-smp\0four\0", None),
        ] {
            assert_eq!(vm_name_of(line.as_bytes()).as_deref(), wanted, "{line}");
        }
    }

    #[test]
    fn usage_is_counted_since_the_last_sample() {
        let folder = tempfile::tempdir().expect("a folder");
        let write = |name: &str, text: &str| {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            fs::write(path, text).expect("written");
        };
        write("uptime", "1000.50 900.00\n");
        write("stat", "cpu  100 0 100 700 100 0 0 0 50 0\ncpu0 1\n");
        write("meminfo", "MemTotal:        2048000 kB\nMemFree: 1 kB\nMemAvailable:    1024000 kB\n");
        write("7/cmdline", "qemu\0-name\0guest=vm1\0");
        let process = |ticks: u64| {
            format!("7 (qemu:vm 1)) S 1 1 1 0 -1 0 0 0 0 0 {ticks} 0 0 0 20 0 3 0 90000 9 51200 0")
        };
        write("7/stat", &process(100));
        write("7/status", "Name:\tqemu:vm 1)\nVmRSS:\t  204800 kB\n");
        write("8/stat", "8 (bash) S 1 1 1 0 -1 0 0 0 0 0 1 0 0 0 20 0 3 0 90000 9 51200 0");
        let before = Counters::read(folder.path());
        write("stat", "cpu  150 0 150 750 150 0 0 0 50 0\n");
        write("7/stat", &process(300));
        let mut now = Counters::read(folder.path());
        now.at = before.at.map(|at| at + Duration::from_secs(4));
        let usage = now.since(&before);
        assert_eq!(
            (usage.up_seconds, usage.cpu_percent, usage.memory_mib, usage.available_mib),
            (1000, 50, 2000, 1000)
        );
        let machine = VmUsage { up_seconds: 100, cpu_percent: 50, memory_mib: 200 };
        assert_eq!(usage.machines, BTreeMap::from([("vm1".to_owned(), machine)]));
    }
}
