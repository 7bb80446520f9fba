//! Restarts a libvirtd that is dead or hangs. Its VMs keep running, and the new libvirtd reconnects to them.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::mpsc;

use hafen_hypervisor::libvirt::identity::STATE_DIR;
use hafen_hypervisor::libvirt::qemu;
use hafen_sys::{Deadline, PidFd, Signal};
use hafen_system::Paths;
use hafen_system::services::{Service, Services};
use rustix::time::{ClockId, clock_gettime};

const PID_FILE: &str = "/run/libvirtd.pid";
/// Minimum time between two restarts.
const RESTART_INTERVAL_SECONDS: i64 = 300;
/// Grace period of a new libvirtd. It answers only after it has probed QEMU and reconnected to its domains, and a restart would
/// repeat that.
const STARTUP_SECONDS: u64 = 120;
/// The unit of the times in `/proc`.
const TICKS_PER_SECOND: u64 = 100;

fn lock_file(name: &str) -> io::Result<File> {
    hafen_sys::closed_folder(Path::new(STATE_DIR))?;
    hafen_sys::lock_file(&Path::new(STATE_DIR).join(name))
}

/// Takes a shared lock that prevents the restart of a hung libvirtd while the returned file is open.
pub(super) fn protect_migration() -> io::Result<File> {
    let file = lock_file("migrations")?;
    file.lock_shared().map(|()| file)
}

/// Restarts libvirtd, unless it is still starting. If another agent is restarting it, waits for that agent. The error has the
/// reason why it was not restarted.
pub(super) fn restart(hangs: bool, deadline: Deadline) -> io::Result<()> {
    if !["/usr/sbin", "/usr/local/sbin"].iter().any(|folder| Path::new(folder).join("libvirtd").exists()) {
        return Err(io::Error::other("install libvirt-daemon-system"));
    }
    let stamp = lock_file("restarted")?;
    if stamp.try_lock().is_err() {
        deadline.poll(|| stamp.try_lock_shared().ok());
        return Ok(());
    }
    let now = clock_gettime(ClockId::Boottime).tv_sec;
    let last = io::read_to_string(&stamp)?.trim().parse::<i64>().ok();
    if last.is_some_and(|last| now < last + RESTART_INTERVAL_SECONDS) {
        return Err(io::Error::other(
            "it was restarted less than 5 minutes ago: see `journalctl -u libvirtd`",
        ));
    }
    // A libvirtd that died has no migration left to protect.
    let migrations = lock_file("migrations")?;
    if hangs && (migrations.try_lock().is_err() || qemu::has_migration()) {
        return Err(io::Error::other("it is not restarted during a migration"));
    }
    if hangs && qemu::has_snapshot_job() {
        return Err(io::Error::other("it is not restarted in the first 2 minutes of a snapshot"));
    }
    if hangs && qemu::has_ending_process() {
        return Err(io::Error::other("it waits for a QEMU process to end"));
    }
    if hangs && is_starting(now.unsigned_abs()) == Some(true) {
        return Ok(());
    }
    stamp.write_all_at(format!("{now:<20}").as_bytes(), 0)?;
    eprintln!(
        "WARNING: libvirtd {}; restarting it",
        if hangs { "does not answer" } else { "is not running" }
    );
    if hangs {
        kill(deadline);
    }
    // The service manager may take longer than this operation has.
    let (done, result) = mpsc::channel();
    std::thread::Builder::new().spawn(move || {
        let restarted =
            Services::find(&Paths::default()).and_then(|services| services.restart(Service::Libvirt));
        done.send(restarted.map_err(|error| io::Error::other(error.to_string()))).ok()
    })?;
    result.recv_timeout(deadline.left()).unwrap_or_else(|_| Err(io::Error::other("it is being restarted")))
}

fn pid() -> Option<u32> {
    fs::read_to_string(PID_FILE).ok()?.trim().parse().ok()
}

/// Whether libvirtd is younger than [`STARTUP_SECONDS`], and not stopped by a signal.
fn is_starting(uptime_seconds: u64) -> Option<bool> {
    let process = hafen_sys::process_status(pid()?).ok()?;
    let is_stopped = fs::read_to_string(format!("/proc/{}/status", process.pid)).ok()?.contains("State:\tT");
    let is_new = uptime_seconds < process.start_time_ticks / TICKS_PER_SECOND + STARTUP_SECONDS;
    Some(is_new && process.state.is_running() && !is_stopped)
}

/// Kills a hung libvirtd. The service manager would wait minutes for it, and meanwhile it could carry out old requests.
fn kill(deadline: Deadline) -> Option<bool> {
    let pid = pid()?;
    let process = PidFd::open(pid).ok()?;
    fs::read_to_string(format!("/proc/{pid}/comm")).ok().filter(|name| name.trim() == "libvirtd")?;
    process.signal(Signal::KILL).ok()?;
    process.wait(Some(deadline.left())).ok()
}
