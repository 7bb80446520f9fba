//! Runs this host's update program, and keeps the result.
//!
//! Another host can only start the program: it cannot choose it, or pass it anything. The program may replace Hafen and restart the
//! daemon, so a worker runs it in a systemd unit of its own. Each run has a name, and the worker runs the program once for a name.

use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use hafen_operations::maintenance::{RunState, UpdateContents};
use hafen_sys::{CommandHooks, Runner};
use serde::{Deserialize, Serialize};

use crate::services::{self, ServiceManager};
use crate::{Host, HostError, disk};

/// The administrator's update program.
const OWN_PROGRAM: &str = "/etc/hafen/update";
/// The package's update program, which runs apt.
const DEFAULT_PROGRAM: &str = "/usr/lib/hafen/update";
/// The file by which an update asks for a reboot, as on Debian and Ubuntu.
const REBOOT_REQUIRED: &str = "/run/reboot-required";
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const START_TIMEOUT: Duration = Duration::from_secs(20);
const SIMULATION_TIMEOUT: Duration = Duration::from_secs(15);
const START_POLLS: u32 = 400;
/// Limits of the output that a failure quotes.
const TAIL_BYTES: u64 = 400;
const TAIL_LINES: usize = 3;
const NAME_BYTES_MAXIMUM: usize = 64;

/// The last run.
#[derive(Serialize, Deserialize)]
struct Record {
    run: String,
    state: RunState,
}

fn file(host: &Host, name: &str) -> PathBuf {
    host.paths.store_dir().join(name)
}

/// Opens the lock that the worker holds.
fn lock(host: &Host) -> Result<File, HostError> {
    hafen_sys::lock_file(&file(host, "update.lock"))
        .map_err(HostError::system("open the lock", file(host, "update.lock")))
}

fn recorded(host: &Host, run: &str) -> Result<Option<RunState>, HostError> {
    let bytes = disk::read_optional(&file(host, "update.json"))?;
    let record = bytes.and_then(|bytes| serde_json::from_slice::<Record>(&bytes).ok());
    Ok(record.filter(|record| record.run == run).map(|record| record.state))
}

fn record(host: &Host, run: &str, state: RunState) -> Result<(), HostError> {
    let bytes = serde_json::to_vec(&Record { run: run.to_owned(), state }).unwrap_or_default();
    disk::write_whole(&file(host, "update.json"), &bytes, 0o600)
}

/// Returns the update program, or the reason why there is none.
///
/// The default is used only under this host's own systemd. Elsewhere, as in a lab, the packages may be those of another system.
pub fn program(host: &Host) -> Result<PathBuf, String> {
    let is_own = host.paths.at(OWN_PROGRAM).symlink_metadata().is_ok();
    if !is_own && *host.services.manager() != ServiceManager::Systemd {
        return Err(format!("there is no {OWN_PROGRAM}, and the default update program needs systemd"));
    }
    let name = if is_own { OWN_PROGRAM } else { DEFAULT_PROGRAM };
    let path = host.paths.at(name);
    let found = path.metadata().map_err(|error| format!("{name} cannot be read ({error})"))?;
    if !found.is_file() || found.mode() & 0o100 == 0 {
        Err(format!("{name} is not an executable file"))
    } else if found.uid() != rustix::process::geteuid().as_raw() || found.mode() & 0o022 != 0 {
        Err(format!("{name} must belong to root, and be writable only by root"))
    } else {
        Ok(path)
    }
}

/// Returns what the update program would install. For the default program, apt simulates the upgrade, which takes no lock.
pub fn contents(host: &Host) -> Result<UpdateContents, HostError> {
    if program(host).map_err(|why| HostError::state(why, ""))? == host.paths.at(OWN_PROGRAM) {
        return Ok(UpdateContents::Own { path: OWN_PROGRAM.to_owned() });
    }
    let arguments = ["--simulate", "--with-new-pkgs", "upgrade"];
    let simulation = services::output(Path::new("apt-get"), &arguments, SIMULATION_TIMEOUT)?;
    Ok(UpdateContents::Apt { packages: installed_by(&simulation) })
}

/// Returns the packages of apt's simulation. Those that run VMs or the cluster come first.
fn installed_by(simulation: &str) -> Vec<String> {
    const MAIN: [&str; 7] = ["hafen", "linux-image", "qemu", "libvirt", "xen", "corosync", "drbd"];
    let lines = simulation.lines().filter_map(|line| line.strip_prefix("Inst ")?.split(' ').next());
    let mut packages: Vec<String> = lines.map(str::to_owned).collect();
    packages.sort_by_cached_key(|name| {
        (MAIN.iter().take_while(|main| !name.starts_with(**main)).count(), name.clone())
    });
    packages
}

/// Whether an update has asked for a reboot since the last boot.
pub fn needs_reboot(host: &Host) -> bool {
    host.paths.at(REBOOT_REQUIRED).exists()
}

/// Returns the state of a run.
pub fn state(host: &Host, run: &str) -> Result<RunState, HostError> {
    // While this lock is held, no worker changes the record.
    let lock = lock(host)?;
    if lock.try_lock_shared().is_err() {
        return Ok(RunState::Running);
    }
    Ok(match recorded(host, run)? {
        Some(RunState::Running) => RunState::Failed("was interrupted".to_owned()),
        state => state.unwrap_or_default(),
    })
}

/// Starts a run, unless it or another one has begun. Returns when the worker is running.
pub fn start(host: &Host, run: &str) -> Result<(), HostError> {
    let is_name = run.len() <= NAME_BYTES_MAXIMUM
        && run.starts_with(|char: char| char.is_ascii_alphanumeric())
        && run.chars().all(|char| char.is_ascii_alphanumeric() || char == '-');
    if !is_name {
        return Err(HostError::input("the name of the run is invalid", ""));
    }
    program(host).map_err(|why| HostError::state(why, ""))?;
    if state(host, run)? != RunState::NotStarted {
        return Ok(());
    }
    // systemd refuses a second unit while the one of an interrupted call is still starting.
    let launched = launch(host, run);
    for _ in 0..START_POLLS {
        if state(host, run)? != RunState::NotStarted {
            return Ok(());
        }
        thread::sleep(START_TIMEOUT / START_POLLS);
    }
    launched
        .and(Err(HostError::state("the update program has not started", "See `journalctl -u hafen-update`")))
}

fn launch(host: &Host, run: &str) -> Result<(), HostError> {
    let words = ["update", "--worker", run];
    if *host.services.manager() == ServiceManager::Systemd {
        let own = crate::host::own_program()?;
        let unit = ["--collect", "--unit=hafen-update", &own];
        return services::output(Path::new("systemd-run"), &[unit, words].concat(), START_TIMEOUT).map(drop);
    }
    let mut command = Command::new("/proc/self/exe");
    command
        .arg0("hafen")
        .args(words)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .new_session();
    let mut child = command.spawn().map_err(HostError::system("run", "hafen update --worker"))?;
    thread::spawn(move || child.wait());
    Ok(())
}

/// `hafen update --worker`: runs the program, unless this run has begun before.
pub fn work(host: &Host, run: &str) -> Result<(), HostError> {
    let lock = lock(host)?;
    lock.lock().map_err(HostError::system("lock", file(host, "update.lock")))?;
    if recorded(host, run)?.is_some() {
        return Ok(());
    }
    record(host, run, RunState::Running)?;
    let ended = execute(host).unwrap_or_else(|error| RunState::Failed(format!("cannot run: {error}")));
    record(host, run, ended)
}

fn execute(host: &Host) -> Result<RunState, HostError> {
    let (program, log) = (program(host).map_err(|why| HostError::state(why, ""))?, file(host, "update.log"));
    disk::write_whole(&log, b"", 0o600)?;
    let open = || File::options().append(true).open(&log).map_err(HostError::system("open", &log));
    let mut command = Command::new(&program);
    command.env("PATH", PATH).env("DEBIAN_FRONTEND", "noninteractive").current_dir("/");
    command.stdout(open()?).stderr(open()?);
    let ended = Runner::default().run(&mut command).map_err(HostError::system("run", &program))?;
    Ok(match ended.map(|ended| ended.status) {
        Some(status) if status.success() => RunState::Succeeded,
        status => {
            let how = status.and_then(|status| status.code()).map(|code| format!("ended with status {code}"));
            let how = how.unwrap_or_else(|| "was killed".to_owned());
            RunState::Failed(format!("{how} ({}). Its output is in {}", tail(&log), log.display()))
        }
    })
}

/// Returns the last lines of a log as one line.
fn tail(log: &Path) -> String {
    let mut bytes = Vec::new();
    let skipped = fs::metadata(log).map_or(0, |found| found.len().saturating_sub(TAIL_BYTES));
    let _ = File::open(log).and_then(|mut file| {
        file.seek(SeekFrom::Start(skipped))?;
        file.take(TAIL_BYTES).read_to_end(&mut bytes)
    });
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> =
        text.split(char::is_control).map(str::trim).filter(|line| !line.is_empty()).collect();
    if lines.is_empty() {
        "no output".to_owned()
    } else {
        lines[lines.len().saturating_sub(TAIL_LINES)..].join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::Services;
    use crate::{PEER_PORT_DEFAULT, Paths};

    /// Returns a host below a temporary root, which has no service manager.
    fn host(root: &Path) -> Host {
        let paths = Paths::new(root);
        fs::create_dir_all(paths.store_dir()).expect("created");
        let services = Services::find(&paths).expect("services");
        Host { paths, name: "a".into(), addresses: Vec::new(), services, peer_port: PEER_PORT_DEFAULT }
    }

    fn install(host: &Host, path: &str, script: &str, mode: u32) {
        disk::write_whole(&host.paths.at(path), format!("#!/bin/sh\n{script}\n").as_bytes(), mode)
            .expect("written");
    }

    #[test]
    fn without_systemd_neither_the_default_program_nor_a_reboot_runs() {
        let root = tempfile::tempdir().expect("a folder");
        let host = host(root.path());
        install(&host, DEFAULT_PROGRAM, "exit 0", 0o755);
        assert!(start(&host, "1").expect_err("refused").to_string().contains("needs systemd"));
        assert!(host.services.reboot().expect_err("refused").to_string().contains("no systemd"));
        for (mode, words) in [(0o644, "not an executable"), (0o775, "writable only by root")] {
            install(&host, OWN_PROGRAM, "exit 0", mode);
            assert!(program(&host).expect_err("refused").contains(words));
        }
        for name in ["", "--help", "a b", "$HOME"] {
            assert!(start(&host, name).expect_err("refused").to_string().contains("invalid"));
        }
    }

    #[test]
    fn the_preview_names_the_packages_or_the_administrator_s_program() {
        let simulation = "Reading package lists...\nInst bash [5.2] (5.3 Debian:12 [amd64])\nConf bash (5.3 Debian:12 [amd64])\n\
                          Inst qemu-utils [7.2] (7.3 Debian:12 [amd64]) []\nInst hafen [0.1] (0.2 local [amd64])\n";
        assert_eq!(installed_by(simulation), ["hafen", "qemu-utils", "bash"]);
        let root = tempfile::tempdir().expect("a folder");
        let host = host(root.path());
        assert!(contents(&host).is_err());
        install(&host, OWN_PROGRAM, "exit 0", 0o700);
        assert_eq!(contents(&host).expect("contents"), UpdateContents::Own { path: OWN_PROGRAM.to_owned() });
    }

    #[test]
    fn a_run_happens_once_and_keeps_its_result() {
        let root = tempfile::tempdir().expect("a folder");
        let (host, count) = (host(root.path()), root.path().join("count"));
        install(&host, OWN_PROGRAM, &format!("read -r answer || echo ran >>{}", count.display()), 0o700);
        assert_eq!(state(&host, "1").expect("a state"), RunState::NotStarted);
        (0..2).for_each(|_| work(&host, "1").expect("it runs"));
        assert_eq!(fs::read_to_string(count).expect("written"), "ran\n");
        assert_eq!(state(&host, "1").expect("a state"), RunState::Succeeded);
        install(&host, OWN_PROGRAM, "seq 1000; echo broken >&2; exit 100", 0o700);
        work(&host, "2").expect("it runs");
        let RunState::Failed(why) = state(&host, "2").expect("a state") else { panic!("it has failed") };
        assert!(why.starts_with("ended with status 100 (999; 1000; broken)"), "{why}");
        // The worker was killed, or the host has lost power.
        record(&host, "3", RunState::Running).expect("written");
        assert_eq!(state(&host, "3").expect("a state"), RunState::Failed("was interrupted".into()));
    }
}
