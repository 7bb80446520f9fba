//! Ends Hafen's own work on a pool's volumes when the pool stops.
//!
//! A copy, a merge or a test restore keeps a volume open for hours, and no plan knows of it. An open volume fails the stop, which
//! fences the host. Such work can be killed at any moment, and its task repeats it or fails. No other process is ever ended.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use hafen_hypervisor::libvirt::qemu;
use hafen_sys::{Deadline, PidFd, Signal, process_ids, process_status};
use hafen_system::inspect::entries;
use hafen_vm_definition::TEST_RESTORE_PREFIX;

/// The command line of the host service's helpers, and of the workers that they start.
const WORKER: &[u8] = b"hafen\0hypervisor\0";
/// Limit of the generations between a worker and a tool that it runs.
const ANCESTORS_MAXIMUM: usize = 4;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Returns a process with its ancestors up to the nearest worker, or nothing if it belongs to no worker.
fn up_to_worker(pid: u32) -> Vec<u32> {
    let parent =
        |pid: &u32| process_status(*pid).ok().map(|status| status.parent).filter(|parent| *parent > 1);
    let mut line: Vec<u32> = std::iter::successors(Some(pid), parent).take(ANCESTORS_MAXIMUM).collect();
    let is_worker = |pid: &u32| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|words| words == WORKER);
    line.truncate(line.iter().position(is_worker).map_or(0, |at| at + 1));
    line
}

/// Kills the workers and the VMs of test restores that have a volume in this folder open.
fn end_workers(folder: &Path) {
    let volumes: Vec<PathBuf> = entries(folder).iter().filter_map(|link| link.canonicalize().ok()).collect();
    let has_volume = |pid: u32| {
        entries(format!("/proc/{pid}/fd"))
            .iter()
            .any(|fd| fd.read_link().is_ok_and(|to| volumes.contains(&to)))
    };
    let mut tests = qemu::active().unwrap_or_default();
    tests.retain(|(name, ..)| name.starts_with(TEST_RESTORE_PREFIX));
    for pid in
        process_ids().unwrap_or_default().into_iter().filter(|pid| !volumes.is_empty() && has_volume(*pid))
    {
        let is_test = tests.iter().any(|(.., test)| *test == pid);
        // The worker goes first, or it would report its tool's end as an error.
        for own in (if is_test { vec![pid] } else { up_to_worker(pid) }).into_iter().rev() {
            eprintln!(
                "WARNING: {} stops, so Hafen's process {own}, which uses it, is ended",
                folder.display()
            );
            let _ = PidFd::open(own).and_then(|process| process.signal(Signal::KILL));
        }
    }
}

/// Runs `stop` for the pool whose volumes are in `folder`, once Hafen's own work has let go of them. It is repeated for half of
/// the time, since a killed process must finish its writes, and its task may start another.
pub(super) fn stop_pool<E>(
    folder: &Path,
    deadline: Deadline,
    stop: impl Fn() -> Result<(), E>,
) -> Result<(), E> {
    let deadline = deadline.at_most(deadline.left() / 2);
    loop {
        end_workers(folder);
        match stop() {
            Err(_) if !deadline.has_passed() => thread::sleep(RETRY_INTERVAL),
            outcome => return outcome,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::os::unix::process::CommandExt;
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// Starts a shell with the command line `NAME hypervisor`. Returns it, and the ID of its child that has `file` open.
    fn holder(folder: &Path, name: &str, file: &str) -> (Child, u32) {
        let mut command = Command::new("sh");
        command.arg0(name).arg("hypervisor").env("FILE", file).current_dir(folder);
        let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a shell");
        let mut line = String::new();
        BufReader::new(shell.stdout.take().expect("a pipe")).read_line(&mut line).expect("its child's ID");
        (shell, line.trim().parse().expect("a number"))
    }

    #[test]
    fn a_stop_ends_only_the_workers_that_use_its_pool_and_waits_for_them() {
        let folder = tempfile::tempdir().expect("a folder");
        let (folder, pool) = (folder.path(), folder.path().join("pool"));
        let script = "sh -c 'exec 3<$FILE; echo $$; read line'; true";
        for name in ["hypervisor", "device", "other"] {
            fs::write(folder.join(name), script).expect("written");
        }
        fs::create_dir(&pool)
            .and_then(|()| std::os::unix::fs::symlink("../device", pool.join("volume")))
            .expect("a link");
        let all = [("hafen", "device"), ("hafen", "other"), ("stranger", "device")];
        let all = all.map(|(name, file)| holder(folder, name, file));
        let is_open = || hafen_sys::is_running(all[0].1) || hafen_sys::is_running(all[0].0.id());
        let stop = || if is_open() { Err("it is open") } else { Ok(()) };
        assert_eq!(stop_pool(&pool, Deadline::after(Duration::from_secs(120)), stop), Ok(()));
        assert!(
            all[1..]
                .iter()
                .all(|(shell, child)| hafen_sys::is_running(shell.id()) && hafen_sys::is_running(*child))
        );
        for (mut shell, _) in all {
            // This closes its input, which ends it.
            shell.wait().expect("it ends");
        }
    }
}
