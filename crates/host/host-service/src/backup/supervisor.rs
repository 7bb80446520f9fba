//! Watches a job's worker, and releases the VM after it.
//!
//! During a backup, QEMU copies each block to a scratch file before the guest overwrites it. If that copy fails, so does the
//! guest's write, and libvirt has no option to fail the backup instead. So the job ends well before the file system is full. Only
//! libvirtd can stop the copying. While that hangs, the scratch files are emptied, which nobody reads any more.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use hafen_hypervisor::backup::{Record, STOP, SUBJECT, Subject};
use hafen_operations::hypervisor::{BACKUP_JOB_ABANDONED_AFTER, BackupError, BackupErrorKind};
use hafen_sys::{CommandHooks, Deadline, Namespaces, PidFd, Signal};
use rustix::fs::{FallocateFlags, fallocate, statvfs};

use super::{
    ACTIVITY, JobResult, ORDER, Outcome, POLLED, RESULT, SCRATCH_DIR, WORKER_VARIABLE, age, interrupted,
    remove_stale_folders, scratch_folder, work_folder,
};

const WATCH_INTERVAL: Duration = Duration::from_millis(50);
const SCRATCH_PERCENT_MAXIMUM: u64 = 80;
/// The start of a scratch file is kept, because it has the header and the first tables.
const SCRATCH_HEAD_BYTES: u64 = 1 << 20;
/// A backup of a VM ends when it has not advanced for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(1800);
/// An allowance for the data that restic has read and not yet sent. It reads no more meanwhile, which is long under a low limit.
const UNSENT_BYTES: u64 = 256 << 20;
const LIBVIRT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time that restic gets to remove its lock.
const EXIT_WAIT: Duration = Duration::from_secs(3);
/// Holds the worker's process id. A later supervisor does not start another.
const PID: &str = "pid";

/// Runs the job, or cleans up after a supervisor that was killed. The caller holds the lock.
pub(super) fn run(record: &Record) -> io::Result<()> {
    let subject: Option<Subject> = record.load(SUBJECT);
    let (mut group, mut error) = (None, interrupted("the backup's process was killed"));
    if !record.has(PID) && !record.has(RESULT) {
        match start(record) {
            Ok(mut worker) => {
                error = watch(record, &worker, subject.as_ref()).err().unwrap_or(error);
                // It may hang in the kernel, but it does nothing more. Its restic gets a signal.
                let _ = worker.kill();
                group = Some(worker.id());
                thread::spawn(move || worker.wait());
            }
            Err(why) => error = format!("cannot start the backup's process: {why}").into(),
        }
    }
    // A failure after a request to end is a consequence of that.
    let saved = match (record.load::<JobResult>(RESULT), record.load::<BackupError>(STOP)) {
        (Some(Ok(_)), _) | (Some(_), None) => Ok(()),
        (_, stop) => record.save(RESULT, &JobResult::Err(stop.unwrap_or(error))),
    };
    if let Some(subject) = &subject {
        release(record, subject);
    }
    let _ = fs::remove_file(record.0.join(SUBJECT));
    if let Some(group) = group
        && Deadline::after(EXIT_WAIT).poll(|| (!hafen_sys::group_exists(group)).then_some(())).is_none()
    {
        let _ = hafen_sys::kill_group(group, Signal::KILL);
    }
    let _ = fs::remove_dir_all(work_folder(record));
    fs::remove_file(record.0.join(ORDER)).and(saved)
}

fn start(record: &Record) -> io::Result<Child> {
    record.save(PID, &0)?;
    remove_stale_folders();
    let mut command = record.process(WORKER_VARIABLE);
    command.new_process_group().die_with_parent(Signal::KILL);
    let worker =
        hafen_sys::spawn_in_new(command, Namespaces { mount: true, network: false, ..Namespaces::NETWORK })?;
    record.save(PID, &worker.id()).map(|()| worker)
}

/// Fails if the file system of the scratch files is too full.
pub(super) fn must_have_scratch_room() -> Outcome<()> {
    let Ok(room) = statvfs(SCRATCH_DIR) else { return Ok(()) };
    let used = room.f_blocks.saturating_sub(room.f_bfree);
    if used * 100 < (used + room.f_bavail) * SCRATCH_PERCENT_MAXIMUM {
        return Ok(());
    }
    Err(BackupError::new(
        BackupErrorKind::ScratchFull,
        format!(
            "the file system of {SCRATCH_DIR} is {SCRATCH_PERCENT_MAXIMUM} % full. It keeps what the guest overwrites during a backup. \
             Free space there, or mount a larger one on that folder"
        ),
    ))
}

/// Returns when the worker has ended, or with the reason to end it.
fn watch(record: &Record, worker: &Child, subject: Option<&Subject>) -> Outcome<()> {
    let process = PidFd::open(worker.id())?;
    let (mut done, mut advanced) = (0, Instant::now());
    let limit = match record.load::<super::Order>(ORDER).map(|order| order.job) {
        Some(hafen_operations::hypervisor::BackupJob::Create(order)) => order.limit_bytes_per_second,
        _ => None,
    };
    let sending_s = limit.and_then(|limit| UNSENT_BYTES.checked_div(limit)).unwrap_or(0);
    let stall_timeout = STALL_TIMEOUT + Duration::from_secs(sending_s);
    while !process.wait(Some(WATCH_INTERVAL))? {
        if let Some(error) = record.load(STOP) {
            return Err(error);
        }
        if age(&record.0.join(POLLED)).is_some_and(|age| age > BACKUP_JOB_ABANDONED_AFTER) {
            return Err(interrupted("the job's task has stopped asking for it"));
        }
        let Some(subject) = subject else { continue };
        if subject.is_running {
            must_have_scratch_room()?;
        }
        let now = record.load::<u64>(ACTIVITY).unwrap_or(0);
        if now != done {
            (done, advanced) = (now, Instant::now());
        } else if advanced.elapsed() > stall_timeout {
            let minutes = stall_timeout.as_secs() / 60;
            let why = format!(
                "the backup has not advanced for {minutes} minutes. Check the target and the VM's storage"
            );
            return Err(BackupError::new(BackupErrorKind::Unreachable, why));
        }
    }
    Ok(())
}

/// Frees the space of a folder's scratch files. They stay open, so that this also works once they have no names.
pub(super) fn empty_scratch(folder: &Path, files: &mut BTreeMap<PathBuf, File>) {
    for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if let Ok(file) = File::options().write(true).open(&path) {
            files.insert(path, file);
        }
    }
    for file in files.values() {
        let bytes = file.metadata().map_or(0, |found| found.len().saturating_sub(SCRATCH_HEAD_BYTES));
        let _ = fallocate(
            file,
            FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE,
            SCRATCH_HEAD_BYTES,
            bytes,
        );
    }
}

/// Ends the backup in libvirt, however long that takes, and removes the scratch files.
fn release(record: &Record, subject: &Subject) {
    let (folder, (finish, finished)) = (scratch_folder(record), mpsc::channel::<()>());
    thread::scope(|scope| {
        let folder = &folder;
        scope.spawn(move || {
            let mut files = BTreeMap::new();
            while finished.recv_timeout(WATCH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                empty_scratch(folder, &mut files);
            }
        });
        // The worker's last call may still wait in libvirtd. Without the folder, it fails.
        for _ in 0..2 {
            while record.has_libvirt_job(subject) && running_here(subject) {
                let _ = record.abort_libvirt_job(subject, Deadline::after(LIBVIRT_TIMEOUT));
                thread::sleep(WATCH_INTERVAL);
            }
            let _ = fs::remove_dir_all(folder);
        }
        drop(finish);
    });
}

/// Whether the domain has a process. Its status file outlasts that while libvirtd is down.
fn running_here(subject: &Subject) -> bool {
    let identity =
        hafen_hypervisor::libvirt::identity::DomainIdentity { name: subject.domain.clone(), uuid: None };
    hafen_hypervisor::libvirt::recorded::run_of(&identity).is_some()
}
