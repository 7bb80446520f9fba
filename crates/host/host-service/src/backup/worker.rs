//! The process that does a job. It has a mount namespace of its own, so its mount ends with it.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use hafen_hypervisor::backup::Record;
use hafen_operations::hypervisor::{BackupJob, BackupOrder, BytesWritten, ListedBackup};
use hafen_system::disk::sha256_hex;
use hafen_vm_definition::VmDefinition;
use rustix::mount::{MountPropagationFlags, mount_change};

use super::mount::LOOKUPS;
use super::restic::Restic;
use super::store::Backup;
use super::{
    ACTIVITY, CACHE_DIR, JobResult, ORDER, Order, Outcome, PROGRESS, RESULT, catalog, running, stopped,
    work_folder,
};
use crate::files::Transfer;

const REPORT_INTERVAL: Duration = Duration::from_millis(200);
const JOB_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);
/// Timeout of a backup without disks.
const FILES_TIMEOUT: Duration = Duration::from_secs(1200);

pub(super) fn run(record: &Record) -> io::Result<()> {
    record.save(RESULT, &work(record))
}

fn work(record: &Record) -> JobResult {
    let Order { repository, job } = record.load(ORDER).ok_or_else(|| "the job has no order".to_owned())?;
    // The host's unmounts must still arrive here, or this process would keep a pool mounted.
    mount_change("/", MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC)
        .map_err(io::Error::from)?;
    let restic = |timeout| Restic::new(&repository, CACHE_DIR.as_ref(), timeout);
    match job {
        BackupJob::Create(order) => {
            let restic = restic(if order.definition.is_some() { JOB_TIMEOUT } else { FILES_TIMEOUT });
            create(record, &restic, &repository.location, &order).map(Some)
        }
        BackupJob::Forget { backups, prunes } => {
            catalog::forget(&restic(JOB_TIMEOUT), &backups, prunes).map(|()| None)
        }
        BackupJob::Verify { reads_data } => catalog::verify(&restic(JOB_TIMEOUT), reads_data).map(|()| None),
    }
}

fn report_progress(record: Record, transfer: Arc<Transfer>) {
    let began = Instant::now();
    thread::spawn(move || {
        loop {
            thread::sleep(REPORT_INTERVAL);
            let (done, total) = transfer.bytes();
            let per_second = (done as f64 / began.elapsed().as_secs_f64()) as u64;
            let _ = record.save(PROGRESS, &BytesWritten { done, total, per_second });
            let _ = record.save(ACTIVITY, &(done + LOOKUPS.load(Relaxed)));
        }
    });
}

fn create(
    record: &Record,
    restic: &Restic<'_>,
    location: &str,
    order: &BackupOrder,
) -> Outcome<ListedBackup> {
    let folder = work_folder(record);
    DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
    let Some(definition) = &order.definition else { return Backup::new(restic, order, folder)?.commit() };
    let vm = VmDefinition::parse(definition)?;
    if vm.chain.job.is_some() {
        return Err(super::interrupted(format!("a task is changing the disks of {}", order.name)));
    }
    // The wait comes first, because a new backup records its time.
    if order.is_running {
        running::await_earlier_backup(&vm);
        running::await_agent(&vm);
    }
    let mut backup = Backup::new(restic, order, folder)?;
    report_progress(record.clone(), backup.transfer.clone());
    if !order.is_running {
        return stopped::back_up(record, &vm, backup);
    }
    let key = sha256_hex(format!("{location}\n{}", order.name).as_bytes())[..16].to_owned();
    backup.continue_from(Path::new(CACHE_DIR).join("last").join(&key));
    running::back_up(record, &vm, &key, backup)
}
