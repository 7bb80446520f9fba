//! Reads an item out of a backup, piece by piece, and compares it with the manifest's hash.

use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use hafen_operations::Cluster;
use hafen_operations::hypervisor::{BackupErrorKind, BackupItem, Repository, RestoreSource};
use ring::digest::{Context, SHA256};

use super::catalog::{self, DATA_TAG};
use super::pieces::{self, ZEROS_HASH};
use super::restic::{Restic, Run, failure};
use super::{CACHE_DIR, Outcome};
use crate::files::Transfer;

pub(crate) const PIECE_BYTES: u64 = pieces::PIECE_BYTES;
const RESTORE_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);
const MANIFEST_TIMEOUT: Duration = Duration::from_secs(300);
/// A restore fails when it has not advanced for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(1800);

/// The pieces of an item in their order. `None` is a piece of zeros.
pub(crate) type Pieces = Receiver<Option<Vec<u8>>>;

/// An item in a repository.
pub(crate) struct StoredItem<'a> {
    repository: Repository,
    cache: &'a Path,
    backup: &'a str,
    pub(crate) item: BackupItem,
}

impl<'a> StoredItem<'a> {
    /// Finds an item on one of the cluster's targets.
    pub(crate) fn find(source: &'a RestoreSource) -> Result<Self, String> {
        let cib = Cluster::of_daemon(crate::host_requests::daemon()?)
            .cib(false)
            .map_err(|error| error.to_string())?;
        let target = hafen_operations::backups::named_target(&cib, Some(&source.target))
            .map_err(|error| error.to_string())?;
        Self::in_repository(target.repository(), CACHE_DIR.as_ref(), &source.backup, &source.item)
            .map_err(|error| error.message)
    }

    pub(super) fn in_repository(
        repository: Repository,
        cache: &'a Path,
        backup: &'a str,
        name: &str,
    ) -> Outcome<Self> {
        let manifest = catalog::manifest(&Restic::new(&repository, cache, MANIFEST_TIMEOUT), backup)?;
        let item = manifest.items.into_iter().find(|item| item.name == name);
        Ok(Self {
            repository,
            cache,
            backup,
            item: item.ok_or_else(|| format!("the backup {backup} has no {name}"))?,
        })
    }

    /// Has `take` receive all pieces. They are right only if this returns `Ok`, since the hash is known at the end. The outer error is
    /// the backup's.
    pub(crate) fn read<T, E>(
        &self,
        transfer: &Transfer,
        take: impl FnOnce(Pieces) -> Result<T, E>,
    ) -> Outcome<Result<T, E>> {
        let (filter, path) = (catalog::filter(DATA_TAG, self.backup)?, format!("/{}", self.item.name));
        let ((archive, output), (sender, pieces), is_over) =
            (io::pipe()?, mpsc::sync_channel(1), AtomicBool::new(false));
        // A larger pipe is only faster.
        let _ = rustix::pipe::fcntl_setpipe_size(&output, 1 << 20);
        transfer.expect(self.item.bytes);
        thread::scope(|scope| {
            let dump = scope.spawn(|| {
                let last = std::cell::Cell::new((0, Instant::now()));
                let must_end = || {
                    if transfer.bytes().0 != last.get().0 {
                        last.set((transfer.bytes().0, Instant::now()));
                    }
                    transfer.is_cancelled() || is_over.load(Relaxed) || last.get().1.elapsed() > STALL_TIMEOUT
                };
                let run = Run { folder: None, output: Some(output.into()), is_cancelled: Some(&must_end) };
                Restic::new(&self.repository, self.cache, RESTORE_TIMEOUT)
                    .run_with(&["dump", "--no-lock", &filter, "latest", &path], run)
            });
            let unpack = scope.spawn(move || self.unpack(archive, &sender, transfer));
            let taken = take(pieces);
            let has_failed_first = taken.is_err() && !unpack.is_finished();
            is_over.store(has_failed_first, Relaxed);
            let (unpacked, dumped) = (unpack.join(), dump.join());
            let (unpacked, dumped) =
                unpacked.ok().zip(dumped.ok()).ok_or_else(|| "the restore has crashed".to_owned())?;
            match (unpacked, dumped) {
                _ if transfer.is_cancelled() => Err("it was cancelled".to_owned().into()),
                (Ok(()), Ok(_)) => Ok(taken),
                (Err(error), _) if taken.is_err() && error.kind() == io::ErrorKind::BrokenPipe => Ok(taken),
                (Err(error), _) if error.kind() == io::ErrorKind::InvalidData => {
                    Err(failure(BackupErrorKind::Damaged, &error.to_string()))
                }
                (_, Err(error)) if has_failed_first && error.kind == BackupErrorKind::Unreachable => {
                    Ok(taken)
                }
                (_, Err(error)) => Err(error),
                (Err(error), Ok(_)) => Err(failure(BackupErrorKind::Damaged, &error.to_string())),
            }
        })
    }

    fn unpack(
        &self,
        archive: impl Read,
        sender: &SyncSender<Option<Vec<u8>>>,
        transfer: &Transfer,
    ) -> io::Result<()> {
        let BackupItem { name, bytes, sha256 } = &self.item;
        let differs =
            || io::Error::new(io::ErrorKind::InvalidData, format!("{name} differs from its manifest"));
        let (mut archive, mut whole, mut piece) =
            (tar::Archive::new(BufReader::new(archive)), Context::new(&SHA256), 0);
        for entry in archive.entries()? {
            let mut entry = entry?;
            let kind = entry.header().entry_type();
            if kind.is_dir() {
                continue;
            }
            if piece == bytes.div_ceil(PIECE_BYTES) {
                return Err(differs());
            }
            let length = pieces::piece_bytes(*bytes, piece);
            let mut data = None;
            if kind.is_file() && entry.size() == length {
                entry.read_exact(data.insert(vec![0; length as usize]))?;
            } else if !kind.is_symlink() {
                return Err(differs());
            }
            whole.update(
                pieces::hash_line(name, piece, &data.as_deref().map_or(*ZEROS_HASH, pieces::hash)).as_bytes(),
            );
            sender.send(data).map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))?;
            transfer.advance(length)?;
            piece += 1;
        }
        io::copy(&mut archive.into_inner(), &mut io::sink())?;
        if piece < bytes.div_ceil(PIECE_BYTES) {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, format!("{name} is cut off")));
        }
        if pieces::hex(whole.finish().as_ref()) == *sha256 { Ok(()) } else { Err(differs()) }
    }
}
