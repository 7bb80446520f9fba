//! Makes, lists, checks and removes backups in a restic repository.
//!
//! A job is two detached processes. The worker reads the disks and runs restic, so it can hang on either. The supervisor touches
//! neither: it kills the worker when the job must end, and then releases the VM. If it is killed too, [`sweep`] or the monitor of a VM starts another.

mod catalog;
mod mount;
mod nbd;
mod pieces;
mod restic;
pub(crate) mod restore;
mod running;
mod stopped;
mod store;
mod supervisor;
#[cfg(test)]
mod tests;
mod worker;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_hypervisor::backup::{
    ORDER, Record, STOP, SUBJECT, SUPERVISOR_VARIABLE, Subject, replace_lost_supervisors,
};
use hafen_operations::hypervisor::{
    BackupError, BackupErrorKind, BackupJob, BackupProgress, CancelBackupJob, ListBackups, ListedBackup,
    OpenRepository, ReadManifest, Repository, RunBackupJob,
};
use hafen_vm_definition::VmDefinition;
use serde::{Deserialize, Serialize};

use self::restic::Restic;
use crate::methods::Methods;

/// Makes `hafen hypervisor` the worker of the job with this token.
const WORKER_VARIABLE: &str = "HAFEN_BACKUP_WORKER";
/// Has restic's cache, the folders of running jobs, and the hashes of each VM's last backup.
const CACHE_DIR: &str = "/var/cache/hafen-backup";
/// The folder in [`CACHE_DIR`] with the folders of running jobs.
const JOBS: &str = "jobs";
/// Has a folder for each job, in which QEMU keeps the blocks that the guest overwrites.
const SCRATCH_DIR: &str = "/var/lib/libvirt/qemu/hafen-backup";
/// How long a call waits for the job to end.
const REPLY_WAIT: Duration = Duration::from_millis(700);
/// How long a result is held back while the VM is not released.
const RELEASE_WAIT: Duration = Duration::from_secs(15);
const QUERY_TIMEOUT: Duration = Duration::from_secs(25);
/// The record of a job is kept for this long after its end.
const RECORD_LIFETIME: Duration = Duration::from_secs(3600);

/// Is written at each call for the job.
const POLLED: &str = "polled";
const PROGRESS: &str = "progress.json";
/// Holds a number that changes while the worker advances, also over pieces that it need not read.
const ACTIVITY: &str = "activity";
/// Holds a [`JobResult`].
const RESULT: &str = "result.json";

type Outcome<T> = Result<T, BackupError>;
type JobResult = Outcome<Option<ListedBackup>>;

#[derive(Serialize, Deserialize)]
struct Order {
    repository: Repository,
    job: BackupJob,
}

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|OpenRepository { repository, creates }| Ok(query(&repository).open(creates)));
    methods.add(|ListBackups { repository, name }| Ok(catalog::list(&query(&repository), name.as_deref())));
    methods.add(|ReadManifest { repository, backup }| Ok(catalog::manifest(&query(&repository), &backup)));
    methods
        .add(|call: RunBackupJob| run(call).map_err(|error| format!("cannot run the backup job: {error}")));
    methods.add(|CancelBackupJob { token }| {
        cancel(&token).map_err(|error| format!("cannot end the backup job: {error}"))
    });
}

/// Does the work of a job's process, if this is one.
pub(crate) fn serve_job() -> Option<io::Result<()>> {
    let record = |variable: &str| std::env::var(variable).ok().map(|token| Record::of(&token));
    let worker = record(WORKER_VARIABLE).map(|record| worker::run(&record?));
    worker.or_else(|| record(SUPERVISOR_VARIABLE).map(|record| supervisor::run(&record?)))
}

fn query(repository: &Repository) -> Restic<'_> {
    Restic::new(repository, CACHE_DIR.as_ref(), QUERY_TIMEOUT)
}

fn interrupted(why: impl Into<String>) -> BackupError {
    BackupError::new(BackupErrorKind::Interrupted, why)
}

fn unsupported(why: impl Into<String>) -> BackupError {
    BackupError::new(BackupErrorKind::Unsupported, why)
}

fn age(path: &Path) -> Option<Duration> {
    path.metadata().ok()?.modified().ok()?.elapsed().ok()
}

fn work_folder(record: &Record) -> PathBuf {
    Path::new(CACHE_DIR).join(JOBS).join(record.token())
}

fn scratch_folder(record: &Record) -> PathBuf {
    Path::new(SCRATCH_DIR).join(record.token())
}

/// Removes the folders of jobs from before the host's last boot.
fn remove_stale_folders() {
    let parents = [Path::new(CACHE_DIR).join(JOBS), SCRATCH_DIR.into()];
    // They are listed first, since a job has its order before its folders. A record alone may come from a call after the boot.
    let folders = Vec::from_iter(parents.iter().flat_map(fs::read_dir).flatten().flatten());
    let records = Vec::from_iter(Record::all().filter(|record| record.has(ORDER)));
    for folder in folders {
        let name = folder.file_name();
        if name != "lost+found" && !records.iter().any(|record| record.0.ends_with(&name)) {
            let _ = fs::remove_dir_all(folder.path());
        }
    }
}

/// Starts a supervisor for each job that has lost its own, and removes what old jobs have left. It never waits.
pub(crate) fn sweep() {
    static STALE_FOLDERS: std::sync::Once = std::sync::Once::new();
    STALE_FOLDERS.call_once(|| drop(std::thread::Builder::new().spawn(remove_stale_folders)));
    replace_lost_supervisors();
    for record in Record::all().filter(|record| !record.has(ORDER)) {
        if age(&record.0).is_some_and(|age| age > RECORD_LIFETIME) {
            let _ = fs::remove_dir_all(&record.0);
        }
    }
}

fn begin(record: &Record, order: &Order) -> io::Result<()> {
    record.save(ORDER, order)?;
    if let BackupJob::Create(backup) = &order.job
        && let Some(Ok(vm)) = backup.definition.as_deref().map(VmDefinition::parse)
    {
        record.save(
            SUBJECT,
            &Subject { resource: backup.name.clone(), domain: vm.name, is_running: backup.is_running },
        )?;
    }
    Ok(())
}

fn run(RunBackupJob { token, repository, job }: RunBackupJob) -> io::Result<BackupProgress> {
    let record = Record::of(&token)?;
    fs::write(record.0.join(POLLED), "polled")?;
    sweep();
    if let Some(lock) = record.lock(Duration::ZERO)?.filter(|_| !record.has(ORDER) && !record.has(RESULT)) {
        if let Some(error) = record.load(STOP) {
            return Ok(BackupProgress::Failed(error));
        }
        begin(&record, &Order { repository, job })?;
        record.launch(lock)?;
    }
    let has_ended = record.lock(REPLY_WAIT)?.is_some() && !record.has(ORDER);
    let is_final = has_ended || age(&record.0.join(RESULT)).is_some_and(|age| age > RELEASE_WAIT);
    Ok(match record.load::<JobResult>(RESULT).filter(|_| is_final) {
        Some(Ok(backup)) => BackupProgress::Done(backup),
        Some(Err(error)) => BackupProgress::Failed(error),
        None => BackupProgress::Running(record.load(PROGRESS).unwrap_or_default()),
    })
}

fn cancel(token: &str) -> io::Result<bool> {
    let record = Record::of(token)?;
    record.stop(&BackupError::new(BackupErrorKind::Cancelled, "the job was cancelled"))?;
    sweep();
    // With a result, the supervisor only waits for libvirtd, and needs nobody for that.
    Ok(record.lock(REPLY_WAIT)?.is_some()
        || age(&record.0.join(RESULT)).is_some_and(|age| age > RELEASE_WAIT))
}
