//! Inspects and stops a QEMU domain without libvirtd, through its process and libvirtd's files about it.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use hafen_cib::{Document, Element};
use hafen_sys::{Deadline, PidFd, Signal};
use hafen_vm_config::PauseReason;

use super::client::NAMESPACE;
use super::client::blocks::PIVOT_NAMESPACE;
use super::identity::{DomainIdentity, Uuid};
use super::state::{DomainState, MigrationMark};
use crate::qmp::Qmp;

pub(crate) const STATUS_DIR: &str = "/run/libvirt/qemu";
const LOG_DIR: &str = "/var/log/libvirt/qemu";
/// Limit of the bytes that are read from the end of a domain's log.
const LOG_BYTES: u64 = 16 << 10;
/// How long a failed start waits for QEMU's message in the log.
const LOG_WAIT: Duration = Duration::from_secs(2);
/// A status file has the domain's state within this many bytes.
const STATUS_HEAD_BYTES: u64 = 1024;
/// How long QEMU gets to flush its disks before it is killed.
const TERM_LIMIT: Duration = Duration::from_secs(3);
/// How long a libvirtd that takes a snapshot counts as busy, and not as hung. The guest may be frozen meanwhile.
const SNAPSHOT_LIMIT: Duration = Duration::from_secs(120);

/// libvirtd's status file of a domain that it has started.
struct Status(Document);

impl Status {
    fn read(path: &Path) -> Option<Self> {
        Document::parse_bytes(&fs::read(path).ok()?).ok().map(Self)
    }

    fn of(identity: &DomainIdentity) -> Option<Self> {
        Self::read(&Path::new(STATUS_DIR).join(format!("{}.xml", identity.name)))
    }

    fn uuid(&self) -> Option<Uuid> {
        DomainIdentity::of(self.0.root().child("domain")?).ok()?.uuid
    }

    fn suspension(&self) -> Option<PauseReason> {
        let is_suspended = DomainState::recorded(self.0.root()) == DomainState::Suspended
            && self.mark().is_none_or(|mark| !mark.has_arrived || mark.was_suspended || mark.is_foreign);
        let is_pivoting = self.metadata(PIVOT_NAMESPACE).is_some();
        is_suspended.then_some(if is_pivoting { PauseReason::DiskSwitch } else { PauseReason::User })
    }

    /// `age` is the time since the file was written, which libvirtd does when a job begins.
    fn is_in_snapshot(&self, age: Duration) -> bool {
        age < SNAPSHOT_LIMIT
            && self.0.root().child("job").and_then(|job| job.attribute("async")) == Some("snapshot")
    }

    fn mark(&self) -> Option<MigrationMark> {
        self.metadata(NAMESPACE).map(MigrationMark::of)
    }

    fn metadata(&self, namespace: &str) -> Option<Element<'_>> {
        let mut elements = self.0.root().child("domain")?.child("metadata")?.children();
        elements.find(|element| element.attribute("xmlns:hafen") == Some(namespace))
    }
}

/// Returns a running domain's XML from libvirtd's status file.
pub(crate) fn recorded_xml(identity: &DomainIdentity) -> Option<String> {
    Some(Status::of(identity)?.0.root().child("domain")?.to_xml())
}

/// Returns libvirt's name for the reason of a pause. Reads only the beginning of the status file, since all domains are listed
/// every 5 s.
pub(crate) fn pause_reason(name: &str) -> Option<String> {
    let mut head = Vec::new();
    File::open(Path::new(STATUS_DIR).join(format!("{name}.xml")))
        .ok()?
        .take(STATUS_HEAD_BYTES)
        .read_to_end(&mut head)
        .ok()?;
    let head = String::from_utf8_lossy(&head);
    Some(head.split_once("<domstatus state='paused' reason='")?.1.split_once('\'')?.0.to_owned())
}

/// Returns the cause of a pause that libvirt records as a user's. It does so for a pivot too, and for a copy that has arrived and
/// waits to be resumed, which gives `None`.
pub(crate) fn suspension(name: &str) -> Option<PauseReason> {
    Status::of(&DomainIdentity { name: name.to_owned(), uuid: None })?.suspension()
}

/// Returns the domain name and UUID from a QEMU process's command line.
fn domain_of(pid: u32) -> Option<(String, Uuid)> {
    let line = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let line = String::from_utf8_lossy(&line);
    let mut words = line.split('\0');
    let name = words.find_map(|word| word.strip_prefix("guest="))?.split(',').next()?;
    Some((name.to_owned(), Uuid::parse(words.skip_while(|word| *word != "-uuid").nth(1)?)?))
}

fn uuid_of(pid: u32) -> Option<Uuid> {
    domain_of(pid).map(|(_, uuid)| uuid)
}

/// Returns the names of all domains that have a process, including those that libvirtd has lost track of.
pub fn process_names() -> io::Result<Vec<String>> {
    Ok(hafen_sys::process_ids()?.into_iter().filter_map(domain_of).map(|(name, _)| name).collect())
}

/// Returns the name, UUID and process id of each domain that libvirtd has started and that still exists.
pub fn active() -> io::Result<Vec<(String, Uuid, u32)>> {
    let entries = match fs::read_dir(STATUS_DIR) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?,
    };
    let domain = |entry: fs::DirEntry| {
        let name = entry.file_name().to_str()?.strip_suffix(".pid")?.to_owned();
        let pid = fs::read_to_string(entry.path()).ok()?.trim().parse().ok()?;
        Some((name, uuid_of(pid)?, pid))
    };
    Ok(entries.flatten().filter_map(domain).collect())
}

/// Whether libvirtd is migrating the domain to or from this host.
pub fn is_migrating(identity: &DomainIdentity) -> bool {
    Status::of(identity).is_some_and(|status| {
        let job = status.0.root().child("job").and_then(|job| job.attribute("async"));
        job.is_some_and(|job| job.starts_with("migration"))
    })
}

/// Returns the processes with the domain's UUID. The name is not enough, because users can run VMs of their own.
pub fn processes(identity: &DomainIdentity) -> io::Result<Vec<PidFd>> {
    let uuids = [identity.uuid, Status::of(identity).and_then(|status| status.uuid())];
    let is_it = |pid: &u32| uuid_of(*pid).is_some_and(|uuid| uuids.contains(&Some(uuid)));
    let mut found = Vec::new();
    for pid in hafen_sys::process_ids()?.into_iter().filter(is_it) {
        match PidFd::open(pid) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            other => found.push(other?),
        }
    }
    Ok(found)
}

/// Returns the id of the domain's process, as libvirtd has recorded it.
pub fn pid(identity: &DomainIdentity) -> Option<u32> {
    Status::of(identity)?.0.root().attribute("pid")?.parse().ok()
}

/// Returns the resident memory of the domain's process without huge pages, or 0 if it is unknown.
pub fn resident_bytes(identity: &DomainIdentity) -> u64 {
    let read = || {
        let status = fs::read_to_string(format!("/proc/{}/status", pid(identity)?)).ok()?;
        let kib = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?.split_whitespace().next()?;
        kib.parse::<u64>().ok()
    };
    read().unwrap_or(0) << 10
}

/// Returns the state and mark from libvirtd's status file. The state is off without a process, and running for a process without
/// a status file.
pub fn probe(identity: &DomainIdentity) -> io::Result<(DomainState, Option<MigrationMark>)> {
    if processes(identity)?.is_empty() {
        return Ok((DomainState::Off, None));
    }
    Ok(Status::of(identity).map_or((DomainState::Running, None), |status| {
        (DomainState::recorded(status.0.root()), status.mark())
    }))
}

/// Presses the power button, and returns whether the guest has shut down. Returns `None` if QEMU's monitor cannot be reached: it
/// answers only while libvirtd is dead.
pub fn press_button(identity: &DomainIdentity, deadline: Deadline) -> Option<bool> {
    let status = Status::of(identity)?;
    let socket = status.0.root().child("monitor")?.attribute("path")?;
    let mut monitor = Qmp::connect(Path::new(socket), deadline).ok()?;
    monitor.execute("system_powerdown", serde_json::Value::Null, deadline).ok()?;
    Some(deadline.poll(|| monitor.run_state(deadline).ok().filter(|state| state != "running")).is_some())
}

/// Ends processes, and waits until all their threads are gone.
pub fn end(processes: &[PidFd], deadline: Deadline) -> io::Result<()> {
    for process in processes {
        // It may have ended already. Only the wait counts.
        let _ = process.signal(Signal::TERM);
        if !process.wait(Some(TERM_LIMIT.min(deadline.left() / 2)))? {
            let _ = process.signal(Signal::KILL);
        }
        if !process.wait(Some(deadline.left()))? {
            return Err(io::Error::other("its QEMU process does not end after SIGKILL"));
        }
    }
    Ok(())
}

/// Sends SIGKILL to the domain's processes, after which they run no more instructions. Returns whether all got it.
pub fn kill(identity: &DomainIdentity) -> bool {
    processes(identity).is_ok_and(|all| all.iter().all(|process| process.signal(Signal::KILL).is_ok()))
}

/// Returns the major version of a QEMU process. After an upgrade it is older than the installed one.
pub fn major_version(pid: u32, deadline: Deadline) -> Option<u32> {
    let text =
        crate::program::run(Command::new(format!("/proc/{pid}/exe")).arg("--version"), deadline).ok()?;
    text.split_once("version ")?.1.split('.').next()?.parse().ok()
}

/// Whether the kernel is still freeing the memory of a domain's process. libvirtd waits for that, and meanwhile answers no call
/// about the domain.
pub fn has_ending_process() -> bool {
    let pids = records().filter_map(|status| status.0.root().attribute("pid")?.parse::<u32>().ok());
    pids.into_iter().any(|pid| {
        let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().count();
        uuid_of(pid).is_none() && (threads > 1 || hafen_sys::is_running(pid))
    })
}

fn record_paths() -> impl Iterator<Item = PathBuf> {
    let paths = fs::read_dir(STATUS_DIR).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(|path| path.extension().is_some_and(|end| end == "xml"))
}

fn records() -> impl Iterator<Item = Status> {
    record_paths().filter_map(|path| Status::read(&path))
}

/// Whether libvirtd has lately begun a snapshot. If it is killed then, it forgets the overlays that it has given to QEMU.
pub fn has_snapshot_job() -> bool {
    record_paths().any(|path| {
        let written = path.metadata().and_then(|file| file.modified()).ok();
        let age = written.and_then(|time| time.elapsed().ok()).unwrap_or(Duration::MAX);
        Status::read(&path).is_some_and(|status| status.is_in_snapshot(age))
    })
}

/// Whether a domain's QEMU has a file or a device open, whatever libvirtd knows of that.
pub fn has_open(identity: &DomainIdentity, path: &Path) -> bool {
    pid(identity).is_some_and(|pid| hafen_sys::process_has_open(pid, path))
}

/// Whether libvirtd has started domains that it has not seen end.
pub fn has_records() -> bool {
    records().next().is_some()
}

/// Whether a VM is migrating to this host, or away from it in a migration that this agent did not start.
pub fn has_migration() -> bool {
    records().any(|status| {
        let root = status.0.root();
        let job = root.child("job").and_then(|job| job.attribute("async"));
        let lives = root.attribute("pid").and_then(|pid| pid.parse().ok()).is_some_and(hafen_sys::is_running);
        lives && (job == Some("migration in") || job == Some("migration out") && status.mark().is_none())
    })
}

pub(crate) fn log_file(identity: &DomainIdentity) -> PathBuf {
    Path::new(LOG_DIR).join(format!("{}.log", identity.name))
}

pub fn log_length(identity: &DomainIdentity) -> u64 {
    log_file(identity).metadata().map_or(0, |file| file.len())
}

/// Reads the end of a domain's log, but nothing before `offset`. An offset beyond the end means that the log was rotated, and is
/// ignored.
pub(crate) fn log_end(identity: &DomainIdentity, offset: u64) -> io::Result<String> {
    let mut file = File::open(log_file(identity))?;
    let length = file.metadata()?.len();
    let offset = if offset > length { 0 } else { offset };
    file.seek(SeekFrom::Start(offset.max(length.saturating_sub(LOG_BYTES))))?;
    let mut end = Vec::new();
    file.take(LOG_BYTES).read_to_end(&mut end)?;
    Ok(String::from_utf8_lossy(&end).into_owned())
}

/// Returns QEMU's error for a failed start. `offset` is the length of the log before that start. libvirt often reports only that
/// the monitor has closed, because virtlogd writes the reason a moment later.
pub fn start_error(identity: &DomainIdentity, offset: u64, deadline: Deadline) -> Option<String> {
    deadline.at_most(LOG_WAIT).poll(|| first_error(&log_end(identity, offset).ok()?))
}

/// Returns QEMU's first error in a log, with the following line, which may have a hint.
fn first_error(log: &str) -> Option<String> {
    let is_error = |line: &&str| line.contains(" qemu-system-") && !line.contains("warning: ");
    let lines: Vec<_> = log.lines().skip_while(|line| !is_error(line)).take(2).collect();
    (!lines.is_empty()).then(|| lines.join(" "))
}

/// Whether the log shows that the domain's last run ended by a migration. A domain that is gone may also have kept running here
/// and crashed.
pub fn has_migrated(identity: &DomainIdentity) -> bool {
    log_end(identity, 0).is_ok_and(|end| ends_with_migration(&end))
}

fn ends_with_migration(log: &str) -> bool {
    let last = log.lines().rfind(|line| line.contains(": shutting down") || line.contains(": starting up"));
    last.is_some_and(|line| line.ends_with("reason=migrated"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_a_start_is_found_behind_the_command_and_warnings() {
        let begun =
            "/usr/bin/qemu-system-x86_64 \\\n-name guest=web\n0000 qemu-system-x86_64: warning: no KVM\n";
        assert_eq!(first_error(begun), None);
        let error =
            "0000 qemu-system-x86_64: Failed to get \"write\" lock\nIs another process using the image [/a]?";
        assert_eq!(
            first_error(&format!("{begun}{error}\n0000: shutting down\n")),
            Some(error.replace('\n', " "))
        );
    }

    #[test]
    fn a_snapshot_counts_only_for_a_limited_time() {
        let counts = |job: &str, age: Duration| {
            let xml = format!("<domstatus><job type='none' async='{job}'/></domstatus>");
            Status(Document::parse(&xml).expect("XML")).is_in_snapshot(age)
        };
        assert!(counts("snapshot", Duration::ZERO));
        assert!(!counts("snapshot", SNAPSHOT_LIMIT) && !counts("none", Duration::ZERO));
    }

    #[test]
    fn only_the_last_run_in_a_log_counts() {
        let migrated = "0000: starting up libvirt\n0000: shutting down, reason=migrated\nqemu: terminating on signal 15\n";
        assert!(ends_with_migration(migrated));
        for later in ["0000: starting up libvirt", "0000: shutting down, reason=crashed"] {
            assert!(!ends_with_migration(&format!("{migrated}{later}\n")));
        }
        assert!(!ends_with_migration(""));
    }

    #[test]
    fn a_pivot_or_an_arrival_is_no_pause_by_a_user() {
        let cause = |metadata: &str| {
            let xml = format!(
                "<domstatus state='paused' reason='user'><domain><metadata>{metadata}</metadata></domain></domstatus>"
            );
            Status(Document::parse(&xml).expect("XML")).suspension()
        };
        let mark = |was: bool| {
            format!("<hafen:migration xmlns:hafen='{NAMESPACE}' source='another host' suspended='{was}'/>")
        };
        let user = Some(PauseReason::User);
        assert_eq!([cause(""), cause(&mark(true)), cause(&mark(false))], [user, user, None]);
        let pivot = format!("<hafen:pivot xmlns:hafen='{PIVOT_NAMESPACE}' to='/a'/>");
        assert_eq!(cause(&pivot), Some(PauseReason::DiskSwitch));
    }
}
