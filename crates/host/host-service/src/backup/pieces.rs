//! A disk as the files that restic sees.
//!
//! restic skips a file whose size and time are those in the parent snapshot. So a piece keeps its time only if the dirty bitmap
//! shows that it is unchanged, and gets a later time in any doubt. A wrong time would put old data into a new backup.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{LazyLock, Mutex, PoisonError};

use hafen_operations::hypervisor::BackupItem;
use ring::digest::{Context, SHA256, digest};

use super::nbd::Nbd;

pub(super) const PIECE_BYTES: u64 = 4 << 20;
pub(super) const PIECES_PER_FOLDER: u64 = 1024;
/// The file that each piece of zeros is a link to. So nobody reads the holes of a thin disk.
pub(super) const ZEROS_FILE: &str = "zeros";
const STATUS_ZERO: u64 = 2;
const STATUS_DIRTY: u64 = 1;
const ENTRY_BYTES: u64 = 41;
const ZEROS: &[u8] = &[0; 4096];

pub(super) type Hash = [u8; 32];

pub(super) static ZEROS_HASH: LazyLock<Hash> = LazyLock::new(|| hash(&vec![0; PIECE_BYTES as usize]));

pub(super) fn hash(data: &[u8]) -> Hash {
    digest(&SHA256, data).as_ref().first_chunk().copied().unwrap_or_default()
}

/// Like [`hash`], but quick for zeros. A volume has no holes, so many of its pieces are zeros.
pub(super) fn piece_hash(data: &[u8]) -> Hash {
    let is_zeros = data.len() as u64 == PIECE_BYTES && data.chunks(ZEROS.len()).all(|block| block == ZEROS);
    if is_zeros { *ZEROS_HASH } else { hash(data) }
}

pub(super) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)])).collect()
}

pub(super) fn folder_name(folder: u64) -> String {
    format!("{folder:05}")
}

pub(super) fn file_name(piece: u64) -> String {
    format!("{piece:08}")
}

pub(super) fn path(item: &str, piece: u64) -> String {
    format!("{item}/{}/{}", folder_name(piece / PIECES_PER_FOLDER), file_name(piece))
}

/// Returns a piece's line in the list of hashes, as `sha256sum` writes it.
pub(super) fn hash_line(item: &str, piece: u64, hash: &Hash) -> String {
    format!("{}  {}\n", hex(hash), path(item, piece))
}

pub(super) fn piece_bytes(item_bytes: u64, piece: u64) -> u64 {
    PIECE_BYTES.min(item_bytes - piece * PIECE_BYTES)
}

/// The record of one piece. The records are in a file, so a large disk takes no more memory than a small one.
#[derive(Clone, Copy)]
pub(super) struct Entry {
    /// All zeros until the piece is read.
    hash: Hash,
    pub(super) time_s: u64,
    pub(super) is_hole: bool,
}

impl Entry {
    pub(super) fn is_unread(&self) -> bool {
        self.hash == Hash::default()
    }

    fn read(table: &File, piece: u64) -> io::Result<Self> {
        let mut bytes = [0; ENTRY_BYTES as usize];
        table.read_exact_at(&mut bytes, piece * ENTRY_BYTES)?;
        let time_s = bytes[32..].first_chunk().map_or(0, |time| u64::from_le_bytes(*time));
        Ok(Self { hash: bytes.first_chunk().copied().unwrap_or_default(), time_s, is_hole: bytes[40] != 0 })
    }

    fn write(&self, table: &File, piece: u64) -> io::Result<()> {
        table.write_all_at(
            &[&self.hash[..], &self.time_s.to_le_bytes(), &[u8::from(self.is_hole)]].concat(),
            piece * ENTRY_BYTES,
        )
    }
}

pub(super) enum Source {
    Nbd(Nbd),
    Memory(Vec<u8>),
}

/// The table of a disk's last backup, and an export whose status shows the changes since then.
pub(super) struct Changes {
    pub(super) table: File,
    pub(super) bitmap: Nbd,
}

/// The last range that a status was asked for.
#[derive(Default)]
struct Range {
    end: u64,
    matches: bool,
}

impl Range {
    /// Whether all of `at..end` has a status that `is_meant`. The offsets must not decrease.
    fn covers(
        &mut self,
        nbd: &mut Nbd,
        (at, end): (u64, u64),
        is_meant: fn(u64) -> bool,
    ) -> io::Result<bool> {
        if self.end <= at {
            let (mut range_end, mut status) = nbd.status(at)?;
            if is_meant(status) {
                // QEMU checks the scratch file and then the disk, and the guest can discard a block in between. Not twice.
                let again = nbd.status(at)?;
                (range_end, status) = (range_end.min(again.0), again.1);
            }
            *self = Self { end: range_end, matches: is_meant(status) };
        }
        Ok(self.matches && self.end >= end)
    }
}

/// A disk or a firmware state on its way into a backup.
pub(super) struct Item {
    pub(super) name: String,
    pub(super) bytes: u64,
    /// The size of the pieces that restic must read.
    pub(super) changed_bytes: u64,
    source: Mutex<Source>,
    table: File,
}

impl Item {
    /// Writes the item's table into a folder. `time_s` is later than any time in the table of `changes`.
    pub(super) fn new(
        name: &str,
        mut source: Source,
        changes: Option<Changes>,
        folder: &Path,
        time_s: u64,
    ) -> io::Result<Self> {
        if name.is_empty() || name == ZEROS_FILE || !name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(io::Error::other(format!("{name:?} is not the name of a disk")));
        }
        let bytes = match &source {
            Source::Nbd(nbd) => nbd.bytes,
            Source::Memory(data) => data.len() as u64,
        };
        let table = File::options().read(true).write(true).create_new(true).open(folder.join(name))?;
        let mut changes = changes.filter(|changes| changes.bitmap.bytes == bytes);
        let (mut clean, mut zeros, mut changed_bytes) = (Range::default(), Range::default(), 0);
        for piece in 0..bytes.div_ceil(PIECE_BYTES) {
            let length = piece_bytes(bytes, piece);
            let range = (piece * PIECE_BYTES, piece * PIECE_BYTES + length);
            if let Some(Changes { table: last, bitmap }) = &mut changes
                && clean.covers(bitmap, range, |status| status & STATUS_DIRTY == 0)?
            {
                Entry::read(last, piece)?.write(&table, piece)?;
                continue;
            }
            let is_hole = match &mut source {
                Source::Nbd(nbd) if length == PIECE_BYTES => {
                    zeros.covers(nbd, range, |status| status & STATUS_ZERO != 0)?
                }
                _ => false,
            };
            changed_bytes += if is_hole { 0 } else { length };
            Entry { hash: if is_hole { *ZEROS_HASH } else { Hash::default() }, time_s, is_hole }
                .write(&table, piece)?;
        }
        Ok(Self { name: name.to_owned(), bytes, changed_bytes, source: Mutex::new(source), table })
    }

    pub(super) fn pieces(&self) -> u64 {
        self.bytes.div_ceil(PIECE_BYTES)
    }

    pub(super) fn entry(&self, piece: u64) -> io::Result<Entry> {
        Entry::read(&self.table, piece)
    }

    pub(super) fn read(&self, piece: u64) -> io::Result<Vec<u8>> {
        let (at, bytes) = (piece * PIECE_BYTES, piece_bytes(self.bytes, piece));
        match &mut *self.source.lock().unwrap_or_else(PoisonError::into_inner) {
            Source::Nbd(nbd) => nbd.read(at, bytes),
            Source::Memory(data) => Ok(data[at as usize..][..bytes as usize].to_vec()),
        }
    }

    /// Records the hash of a piece that restic has opened.
    pub(super) fn record_hash(&self, piece: u64, hash: Hash) -> io::Result<()> {
        Entry { hash, ..self.entry(piece)? }.write(&self.table, piece)
    }

    /// Writes the list of hashes into a folder. Fails if restic has skipped a changed piece.
    pub(super) fn describe(&self, folder: &Path) -> io::Result<BackupItem> {
        let mut list = BufWriter::new(File::create(folder.join(format!("{}.sha256", self.name)))?);
        let mut whole = Context::new(&SHA256);
        for piece in 0..self.pieces() {
            let entry = self.entry(piece)?;
            if entry.is_unread() {
                return Err(io::Error::other(format!("restic has not read {}", path(&self.name, piece))));
            }
            let line = hash_line(&self.name, piece, &entry.hash);
            whole.update(line.as_bytes());
            list.write_all(line.as_bytes())?;
        }
        list.flush()?;
        Ok(BackupItem { name: self.name.clone(), bytes: self.bytes, sha256: hex(whole.finish().as_ref()) })
    }
}
