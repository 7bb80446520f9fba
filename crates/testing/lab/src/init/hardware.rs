//! Makes a host of the demo small. The kernel's figures in `/proc` are those of the whole computer, so files with the figures of
//! this host's own processes are mounted over them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::Path;
use std::time::{Duration, Instant, UNIX_EPOCH};

use hafen_operations::load::proc_value;
use hafen_system::inspect::{entries, name_of, text};
use rustix::mount::{MountFlags, mount, mount_bind};

use crate::LabError;

const FOLDER: &str = "/run/hardware";
/// The files that [`Usage::texts`] fills.
const NAMES: [&str; 4] = ["stat", "meminfo", "loadavg", "diskstats"];
const INTERVAL: Duration = Duration::from_secs(2);
const CPUS_MAXIMUM: usize = 4;
const TICKS_PER_SECOND: f64 = 100.0;
const SECTOR_BYTES: u64 = 512;
/// The periods of the load averages, in seconds.
const LOAD_PERIODS: [f64; 3] = [60.0, 300.0, 900.0];

/// Sums over the host's processes. The counters include the children that have been reaped.
#[derive(Debug, Clone, Copy, Default)]
struct Reading {
    ticks: u64,
    read_bytes: u64,
    written_bytes: u64,
    memory_kib: u64,
}

/// The host's figures since its boot.
#[derive(Debug, Default)]
struct Usage {
    cpus: usize,
    total_kib: u64,
    /// The name under which the host's disk I/O is reported.
    disk: Option<String>,
    boot_time: u64,
    last: Reading,
    /// Counters that only grow, whereas a reading loses the processes that were started from outside.
    total: Reading,
    idle_ticks: u64,
    load: [f64; 3],
}

/// Gives the host its own uptime, CPU time, memory and disk I/O. The process must not have started a thread yet.
pub(super) fn shrink(memory_mib: u64) -> Result<(), LabError> {
    hafen_sys::restart_boot_clock().map_err(LabError::system("make", "a time namespace"))?;
    fs::create_dir_all(FOLDER).map_err(LabError::system("create", FOLDER))?;
    let cpuinfo = text("/proc/cpuinfo");
    let cpus: Vec<&str> = cpuinfo.split("\n\n").take(CPUS_MAXIMUM).collect();
    cover("cpuinfo", &(cpus.join("\n\n") + "\n\n"))?;
    let mut usage = Usage {
        cpus: cpus.len(),
        total_kib: memory_mib << 10,
        disk: entries("/sys/block")
            .iter()
            .find(|path| path.join("device").exists())
            .map(|path| name_of(path)),
        boot_time: UNIX_EPOCH.elapsed().unwrap_or_default().as_secs(),
        ..Usage::default()
    };
    let files = NAMES.iter().zip(usage.texts()).map(|(name, text)| cover(name, &text));
    let files = files.collect::<Result<Vec<File>, LabError>>()?;
    // Pressure cannot be attributed to one host. A kernel without it has no such folder.
    let _ = mount("tmpfs", "/proc/pressure", "tmpfs", MountFlags::RDONLY, None);
    let refresh = move || {
        loop {
            let began = Instant::now();
            std::thread::sleep(INTERVAL);
            usage.advance(read_processes(), began.elapsed());
            for (file, text) in files.iter().zip(usage.texts()) {
                // The next round tries again.
                let _ = file.write_all_at(text.as_bytes(), 0);
            }
        }
    };
    let started = std::thread::Builder::new().name("hardware".to_owned()).spawn::<_, ()>(refresh);
    started.map(drop).map_err(LabError::system("start", "the thread of the hardware"))
}

/// Mounts a new file over one in `/proc`.
fn cover(name: &str, text: &str) -> Result<File, LabError> {
    let (path, target) = (Path::new(FOLDER).join(name), Path::new("/proc").join(name));
    let file = File::create(&path).and_then(|file| {
        file.write_all_at(text.as_bytes(), 0)?;
        file.set_permissions(fs::Permissions::from_mode(0o444)).map(|()| file)
    });
    let file = file.map_err(LabError::system("write", &path))?;
    mount_bind(&path, &target).map_err(LabError::errno("bind at", &target))?;
    Ok(file)
}

fn read_processes() -> Reading {
    let mut sum = Reading::default();
    for pid in hafen_sys::process_ids().unwrap_or_default() {
        let [stat, io, status] = ["stat", "io", "status"].map(|name| text(format!("/proc/{pid}/{name}")));
        // The name before these fields may contain anything. They are utime, stime, cutime and cstime.
        let times = stat.rsplit_once(") ").into_iter().flat_map(|(_, rest)| rest.split(' ').skip(11).take(4));
        sum.ticks += times.filter_map(|ticks| ticks.parse::<u64>().ok()).sum::<u64>();
        sum.read_bytes += proc_value(&io, "read_bytes").unwrap_or(0);
        sum.written_bytes += proc_value(&io, "write_bytes").unwrap_or(0);
        sum.memory_kib +=
            ["RssAnon", "RssShmem"].iter().filter_map(|name| proc_value(&status, name)).sum::<u64>();
    }
    sum
}

impl Usage {
    fn advance(&mut self, now: Reading, elapsed: Duration) {
        let (seconds, busy) = (elapsed.as_secs_f64(), now.ticks.saturating_sub(self.last.ticks));
        self.idle_ticks += ((seconds * TICKS_PER_SECOND * self.cpus as f64) as u64).saturating_sub(busy);
        self.total.ticks += busy;
        self.total.read_bytes += now.read_bytes.saturating_sub(self.last.read_bytes);
        self.total.written_bytes += now.written_bytes.saturating_sub(self.last.written_bytes);
        let busy_cpus = busy as f64 / TICKS_PER_SECOND / seconds;
        for (load, period) in self.load.iter_mut().zip(LOAD_PERIODS) {
            *load = busy_cpus + (*load - busy_cpus) * (-seconds / period).exp();
        }
        self.last = now;
    }

    /// Returns the contents of the files. They are written over the old ones while others read, so their lengths never change.
    fn texts(&self) -> [String; 4] {
        let Self { total_kib, boot_time, idle_ticks, load: [one, five, fifteen], .. } = self;
        let stat =
            format!("cpu  {:>12} 0 0 {idle_ticks:>12} 0 0 0 0 0 0\nbtime {boot_time}\n", self.total.ticks);
        let free = total_kib.saturating_sub(self.last.memory_kib);
        let mut memory = BTreeMap::from(["Buffers", "Cached", "SwapTotal", "SwapFree"].map(|name| (name, 0)));
        memory.extend([("MemTotal", *total_kib), ("MemFree", free), ("MemAvailable", free)]);
        let meminfo = memory.iter().map(|(name, kib)| format!("{name}: {kib:>12} kB\n")).collect();
        let loadavg = format!("{:<40}\n", format!("{one:.2} {five:.2} {fifteen:.2} 1/1 1"));
        let [read, written] =
            [self.total.read_bytes, self.total.written_bytes].map(|bytes| bytes / SECTOR_BYTES);
        let line = |disk: &String| format!("8 0 {disk} 0 0 {read:>14} 0 0 0 {written:>14} 0 0 0 0\n");
        [stat, meminfo, loadavg, self.disk.iter().map(line).collect()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_figures_follow_the_processes_and_keep_their_length() {
        let mut usage =
            Usage { cpus: 2, total_kib: 2 << 20, disk: Some("vda".to_owned()), ..Usage::default() };
        let empty = usage.texts();
        let busy = Reading { ticks: 1500, read_bytes: 1024, written_bytes: 4096, memory_kib: 1 << 19 };
        usage.advance(busy, Duration::from_secs(10));
        // A process has taken its counters with it.
        usage.advance(Reading { ticks: 1400, written_bytes: 0, ..busy }, Duration::from_secs(10));
        let texts = usage.texts();
        assert_eq!(texts.each_ref().map(String::len), empty.each_ref().map(String::len));
        let words = |at: usize| texts[at].split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words(0).starts_with("cpu 1500 0 0 2500 0"), "{}", words(0));
        assert_eq!(proc_value(&texts[1], "MemAvailable"), Some(3 << 19));
        assert!(words(2).starts_with("0.19 0.05 0.02 "), "{}", words(2));
        assert_eq!(words(3), "8 0 vda 0 0 2 0 0 0 8 0 0 0 0");
    }
}
