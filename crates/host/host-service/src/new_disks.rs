//! Writes and removes disks for tasks.
//!
//! A task can die between a call and its record, and then repeats the call or undoes it, while the earlier writer may still run.
//! So each new disk has a token, and a folder here with the writer's lock and result. At most one writer runs for a token, and it
//! outlives the daemon. A file is written under a name made from the token, and a volume is marked with it. Nothing else is removed,
//! except by its identity. Otherwise an undo could delete a disk that somebody else has created under the same name.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek, SeekFrom};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hafen_operations::Cluster;
use hafen_operations::hypervisor::{
    BytesWritten, DiscardDisk, DiskPath, DiskWrite, GetDiskLength, GetFreeSpace, IdentifyDisk, NewFile,
    PublishDisk, RemoveDisk, WriteDisk,
};
use hafen_operations::images::{DescribeImage, StoredImage, UploadChunk};
use hafen_site_config::Site;
use hafen_storage::drbd::pool::Volume;
use hafen_storage::volumes::{change, named};
use hafen_sys::{Deadline, Fsync, Signal};
use hafen_system::{Paths, disk};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::files::{self, Files, Transfer};
use crate::foreign::upload;
use crate::methods::Methods;
use crate::volumes;

/// Makes `hafen hypervisor` the writer of the record in this folder.
pub(crate) const WRITER_VARIABLE: &str = "HAFEN_NEW_DISK";
/// How long a call waits for the writer to end.
const REPLY_WAIT: Duration = Duration::from_millis(700);
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// Limit of writers for one disk. Another is started only after one was killed.
const ATTEMPTS_MAXIMUM: u32 = 3;
/// A record is removed after this time without a change, with its temporary file.
const RECORD_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);

const ORDER: &str = "order.json";
const PROGRESS: &str = "progress.json";
/// Holds `Result<identity, error>`.
const RESULT: &str = "result.json";
/// Holds what the writer has found in an image for the catalogue.
const STORED: &str = "stored.json";
/// Exists once the disk is discarded. It also stops a call that arrives late.
const DISCARDED: &str = "discarded";
/// Exists while a replicated volume under the disk's name is the writer's. Such a volume has no tags.
const CLAIMED: &str = "claimed";
/// Exists while the writer has the original's volume activated.
const ACTIVATED: &str = "activated";

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|call: WriteDisk| Record::of(&records(), &call.token)?.write(&call, launch));
    methods.add(|call: PublishDisk| Record::of(&records(), &call.token)?.publish(&call));
    methods.add(|call: DiscardDisk| Record::of(&records(), &call.token)?.discard(&call));
    methods.add(|IdentifyDisk { disk }| identify(&disk));
    methods.add(|call: GetFreeSpace| free_space(&call));
    methods.add(|GetDiskLength { path }| length(&path));
    methods.add(|call: RemoveDisk| remove(&call));
    methods.add(|DescribeImage { token }| Ok(Record::named(&records(), &token)?.load::<StoredImage>(STORED)));
    methods.add(|UploadChunk { token, offset, data }| {
        let data = STANDARD.decode(data).map_err(text)?;
        Ok(upload::send(&Record::named(&records(), &token)?.0, offset, &data).ok())
    });
}

fn records() -> PathBuf {
    Paths::default().store_dir().join("new-disks")
}

fn text(error: impl ToString) -> String {
    error.to_string()
}

fn volume_of(disk: &DiskPath) -> Result<Option<String>, String> {
    match named(&disk.path) {
        None if disk.is_volume => Err(format!("the pool of {} is not started", disk.path)),
        volume => Ok(volume),
    }
}

fn identify_file(path: &Path) -> Result<Option<String>, String> {
    // Opening makes NFS refresh the times. A FIFO would block.
    let found = fs::symlink_metadata(path)
        .and_then(|found| if found.is_file() { File::open(path)?.metadata() } else { Ok(found) });
    match found {
        Ok(one) => Ok(Some(format!("{}-{}-{}.{}", one.ino(), one.len(), one.mtime(), one.mtime_nsec()))),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(format!("cannot examine {}: {error}", path.display())),
    }
}

fn identify(disk: &DiskPath) -> Result<Option<String>, String> {
    match volume_of(disk)? {
        Some(volume) => Ok(volumes::find(&volume)?.map(|found| found.identity)),
        None => identify_file(disk.path.as_ref()),
    }
}

fn free_space(GetFreeSpace { folder, pool }: &GetFreeSpace) -> Result<u64, String> {
    let Some(name) = pool else {
        // With the dot, only a folder is opened. A FIFO would block.
        return File::open(Path::new(folder).join("."))
            .and_then(|folder| files::usable_bytes(&folder))
            .map_err(text);
    };
    let cib = Cluster::of_daemon(crate::host_requests::daemon()?).cib(false).map_err(text)?;
    let pools = Site::stored(&cib).ok().flatten().unwrap_or_default().pools;
    let pool = pools.get(name).ok_or_else(|| format!("there is no pool '{name}'"))?;
    Ok(hafen_storage::space(pool)?.free_mib << 20)
}

fn length(path: &str) -> Result<u64, String> {
    if let Some(volume) = named(path) {
        return Ok(volumes::size_mib(&volume)? << 20);
    }
    let found = fs::metadata(path).map_err(text)?;
    if !found.file_type().is_block_device() {
        return Ok(found.len());
    }
    File::open(path).and_then(|mut device| device.seek(SeekFrom::End(0))).map_err(text)
}

fn remove(RemoveDisk { disk, identity }: &RemoveDisk) -> Result<(), String> {
    match identify(disk)? {
        None => Ok(()),
        Some(found) if found == *identity => files::remove(&disk.path),
        Some(_) => Err(format!("{} was written or replaced meanwhile, so it is kept", disk.path)),
    }
}

/// Starts the writer. It gets the lock as its standard input, so the lock is never free in between.
fn launch(record: &Record, lock: File) -> io::Result<()> {
    crate::worker::detach(crate::worker::command().env(WRITER_VARIABLE, &record.0), lock)?;
    Ok(())
}

#[derive(Serialize, Deserialize)]
struct Order {
    file: NewFile,
    is_volume: bool,
    attempt: u32,
}

impl Order {
    fn disk(&self) -> DiskPath {
        DiskPath { path: self.file.path.clone(), is_volume: self.is_volume }
    }
}

/// The folder of one token.
pub(crate) struct Record(pub(crate) PathBuf);

impl Record {
    fn named(all: &Path, token: &str) -> Result<Self, String> {
        if !(1..=64).contains(&token.len())
            || !token.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        {
            return Err(format!("{token:?} is not a token"));
        }
        Ok(Self(all.join(token)))
    }

    /// Like [`Self::named`], and creates the folder.
    fn of(all: &Path, token: &str) -> Result<Self, String> {
        let record = Self::named(all, token)?;
        if !record.0.exists() {
            fs::read_dir(all).into_iter().flatten().flatten().for_each(|old| Self(old.path()).expire());
        }
        hafen_sys::closed_folder(&record.0)
            .map_err(|error| format!("cannot write to {}: {error}", all.display()))?;
        Ok(record)
    }

    fn expire(&self) {
        let age =
            self.0.metadata().and_then(|found| found.modified()).ok().and_then(|time| time.elapsed().ok());
        if age.is_some_and(|age| age > RECORD_LIFETIME)
            && self.lock(Duration::ZERO).is_ok_and(|lock| lock.is_some())
        {
            if let Some(order) = self.load::<Order>(ORDER).filter(|order| !order.is_volume) {
                let _ = fs::remove_file(self.temporary(&order.file.path));
            }
            let _ = fs::remove_dir_all(&self.0);
        }
    }

    /// The tag of an LVM volume.
    fn mark(&self) -> String {
        format!("hafen-{}", self.0.file_name().unwrap_or_default().to_string_lossy())
    }

    fn temporary(&self, path: &str) -> PathBuf {
        hafen_operations::hypervisor::temporary_path(
            &self.0.file_name().unwrap_or_default().to_string_lossy(),
            path,
        )
    }

    /// Returns `None` if the lock is still held after `wait`.
    fn lock(&self, wait: Duration) -> Result<Option<File>, String> {
        let file = hafen_sys::lock_file(&self.0.join("lock")).map_err(text)?;
        Ok(Deadline::after(wait).poll(|| file.try_lock().ok()).map(|()| file))
    }

    fn has(&self, name: &str) -> bool {
        self.0.join(name).exists()
    }

    fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&fs::read(self.0.join(name)).ok()?).ok()
    }

    fn save(&self, name: &str, value: &impl Serialize) -> Result<(), String> {
        disk::write_whole(&self.0.join(name), &serde_json::to_vec(value).map_err(text)?, 0o600).map_err(text)
    }

    fn forget(&self, name: &str) -> Result<(), String> {
        disk::remove(&self.0.join(name)).map_err(text)
    }

    fn write(
        &self,
        call: &WriteDisk,
        launch: impl Fn(&Self, File) -> io::Result<()>,
    ) -> Result<DiskWrite, String> {
        let path = &call.file.path;
        while let Some(lock) = self.lock(REPLY_WAIT)? {
            if self.has(DISCARDED) {
                return Err(format!("{path} is discarded already"));
            }
            if let Some(result) = self.load::<Result<String, String>>(RESULT) {
                return result.map(DiskWrite::Written);
            }
            let attempt = self.load::<Order>(ORDER).map_or(1, |earlier| earlier.attempt + 1);
            if attempt > ATTEMPTS_MAXIMUM {
                return Err(format!("the process that writes {path} was killed {ATTEMPTS_MAXIMUM} times"));
            }
            self.forget(PROGRESS)?;
            self.save(ORDER, &Order { file: call.file.clone(), is_volume: call.is_volume, attempt })?;
            launch(self, lock).map_err(|error| format!("cannot start to write {path}: {error}"))?;
        }
        Ok(DiskWrite::Writing(self.load(PROGRESS).unwrap_or_default()))
    }

    /// Writes the disk, and records the result. The caller holds the lock.
    pub(crate) fn run_writer(&self) -> Result<(), String> {
        let order: Order = self.load(ORDER).ok_or("there is no disk to write")?;
        let transfer = Transfer::new(self.temporary(&order.file.path), self.mark(), self.0.clone());
        let (finish, finished) = mpsc::channel::<()>();
        let result = thread::scope(|scope| {
            let transfer = &transfer;
            scope.spawn(move || {
                let began = Instant::now();
                while finished.recv_timeout(REPORT_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    self.watch(transfer, began);
                }
            });
            let result = self.make(&order, transfer);
            drop(finish);
            result
        });
        self.save(RESULT, &result)
    }

    /// Reports the progress, and passes a cancel on.
    fn watch(&self, transfer: &Transfer, began: Instant) {
        if self.has(DISCARDED) {
            transfer.cancel();
            if transfer.is_merging.load(Relaxed) {
                let children = hafen_sys::children_of(std::process::id()).unwrap_or_default();
                children.iter().for_each(|child| drop(hafen_sys::kill_process(child.pid, Signal::KILL)));
            }
        }
        let (done, total) = transfer.bytes();
        let per_second = (done as f64 / began.elapsed().as_secs_f64()) as u64;
        let bytes = serde_json::to_vec(&BytesWritten { done, total, per_second }).unwrap_or_default();
        let _ = hafen_sys::write_atomic(
            &self.0.join(PROGRESS),
            &self.0.join("progress.new"),
            0o600,
            Fsync::Nothing,
            &bytes,
        );
    }

    fn make(&self, order: &Order, transfer: &Transfer) -> Result<String, String> {
        let (disk, original) = (order.disk(), order.file.original.as_deref());
        if order.attempt > 1 {
            self.remove_own(&disk, false)?;
        }
        let volume = volume_of(&disk)?;
        if volume.is_none() && identify(&disk)?.is_some() {
            return Err(files::exists_already(&disk.path));
        }
        let replicated = volume.as_deref().and_then(Volume::of).filter(|one| !one.exists());
        if replicated.is_some() {
            self.save(CLAIMED, &true)?;
        }
        let read = original.or(order.file.source().map(|source| source.path.as_str()));
        if let Some(inactive) = read.filter(|path| !Path::new(path).exists()).and_then(named) {
            self.save(ACTIVATED, &inactive)?;
        }
        let version = || {
            let file = original.and_then(|path| fs::canonicalize(path).ok()).filter(|path| path.is_file());
            identify_file(&file?).ok()
        };
        let (mut files, before) = (Files::default(), version());
        let made = files.write(&order.file, transfer);
        self.forget(ACTIVATED)?;
        if replicated.is_some_and(|one| !one.exists()) {
            self.forget(CLAIMED)?;
        }
        made?;
        transfer.stored.get().map_or(Ok(()), |stored| self.save(STORED, stored))?;
        if version() != before {
            return Err(format!("{} was written while it was copied", original.unwrap_or_default()));
        }
        let identity =
            if volume.is_some() { identify(&disk) } else { identify_file(&self.temporary(&disk.path)) };
        let identity = identity?.ok_or_else(|| format!("{} was removed while it was written", disk.path))?;
        files.keep();
        Ok(identity)
    }

    /// Removes what carries the token, and releases what a killed writer has activated. The caller holds the lock.
    fn remove_own(&self, disk: &DiskPath, is_in_use: bool) -> Result<(), String> {
        if let Some(original) = self.load::<String>(ACTIVATED) {
            // This fails if its VM runs here now, and then it must stay active.
            let _ = change(None, &[original]);
            self.forget(ACTIVATED)?;
        }
        let temporary = self.temporary(&disk.path);
        match volume_of(disk)? {
            None if identify_file(&temporary)?.is_some() => disk::remove(&temporary).map_err(text),
            Some(volume) if !is_in_use => match Volume::of(&volume) {
                Some(replicated) if self.has(CLAIMED) => {
                    replicated.discard().map_err(text).and_then(|()| self.forget(CLAIMED))
                }
                None if volumes::find(&volume)?.is_some_and(|one| one.tags.contains(&self.mark())) => {
                    volumes::remove(&volume)
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn publish(&self, PublishDisk { disk, identity, .. }: &PublishDisk) -> Result<(), String> {
        let (path, temporary) = (Path::new(&disk.path), self.temporary(&disk.path));
        let failed = |error: io::Error| match error.kind() {
            ErrorKind::AlreadyExists => files::exists_already(&disk.path),
            _ => format!("cannot create {}: {error}", disk.path),
        };
        let is_file = volume_of(disk)?.is_none();
        if identify(disk)?.as_ref() != Some(identity) {
            if !is_file || self.has(DISCARDED) || identify_file(&temporary)?.as_ref() != Some(identity) {
                return Err(format!("the new disk {} was changed or removed meanwhile", disk.path));
            }
            // Neither replaces a file. NFS has only the first, and SMB may have only the second.
            let rename = |_| Ok(renameat_with(CWD, &temporary, CWD, path, RenameFlags::NOREPLACE)?);
            fs::hard_link(&temporary, path)
                .or_else(
                    |error| if error.kind() == ErrorKind::AlreadyExists { Err(error) } else { rename(error) },
                )
                .map_err(failed)?;
        }
        if is_file {
            disk::remove(&temporary).map_err(text)?;
            path.parent().map_or(Ok(()), disk::sync_folder).map_err(text)?;
        }
        disk::remove_folder(&self.0).map_err(text)
    }

    fn discard(&self, DiscardDisk { disk, identity, is_in_use, .. }: &DiscardDisk) -> Result<bool, String> {
        File::create(self.0.join(DISCARDED))
            .map_err(|error| format!("cannot write to {}: {error}", self.0.display()))?;
        let Some(_lock) = self.lock(REPLY_WAIT)? else { return Ok(false) };
        self.remove_own(disk, *is_in_use)?;
        if !is_in_use && identity.is_some() && identify(disk)? == *identity {
            files::remove(&disk.path)?;
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests;
