//! Opens the source of a copy, and reads a range of it.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hafen_operations::hypervisor::{ForeignImage, ImageFault, ImageFormat};
use rustix::fs::{Advice, AtFlags, OFlags, SeekFrom, StatxFlags, fadvise, seek, statx};
use rustix::io::Errno;

use super::{Outcome, header};
use crate::volumes::ActivationGuard;

/// QEMU locks this byte of a disk while it may write to it.
const QEMU_WRITE_LOCK: u16 = 101;

fn unreadable(error: io::Error) -> ImageFault {
    match error.kind() {
        ErrorKind::NotFound => ImageFault::Missing,
        ErrorKind::UnexpectedEof => ImageFault::CutOff,
        _ => ImageFault::Unreadable(error.to_string()),
    }
}

/// Returns what changes when a file is written. A device has nothing of that kind.
fn version(found: &Metadata) -> Option<(u64, i64, i64)> {
    found.is_file().then(|| (found.len(), found.mtime(), found.mtime_nsec()))
}

/// A range of an open file or device.
#[derive(Clone)]
pub(super) struct Window {
    file: Arc<File>,
    /// If there are any, the range is in these, one after the other, instead of in the file.
    chunks: Vec<Window>,
    offset: u64,
    pub(super) bytes: u64,
    /// The space that the whole file takes.
    allocated: u64,
    version: Option<(u64, i64, i64)>,
}

impl Window {
    /// The first `bytes` of a file.
    pub(super) fn of(file: File, bytes: u64) -> io::Result<Self> {
        let found = file.metadata()?;
        let allocated = if found.is_file() { found.blocks() * 512 } else { bytes };
        Ok(Self {
            file: Arc::new(file),
            chunks: Vec::new(),
            offset: 0,
            bytes,
            allocated,
            version: version(&found),
        })
    }

    /// Opens a file or block device for reading. With `must_be_plain`, only a file that is not a link.
    pub(super) fn open(path: &Path, must_be_plain: bool) -> Result<Self, ImageFault> {
        let is_usable =
            |found: &Metadata| found.is_file() || !must_be_plain && found.file_type().is_block_device();
        // Opening a pipe hangs, and opening a watchdog arms it.
        let found = if must_be_plain { fs::symlink_metadata(path) } else { fs::metadata(path) };
        if !is_usable(&found.map_err(unreadable)?) {
            return Err(ImageFault::NotPlain);
        }
        let flags = if must_be_plain { OFlags::NOFOLLOW | OFlags::NONBLOCK } else { OFlags::empty() };
        let file = OpenOptions::new()
            .read(true)
            .custom_flags(flags.bits().cast_signed())
            .open(path)
            .map_err(unreadable)?;
        if !is_usable(&file.metadata().map_err(unreadable)?) {
            return Err(ImageFault::NotPlain);
        }
        if hafen_sys::is_byte_locked(&file, QEMU_WRITE_LOCK) {
            return Err(ImageFault::InUse);
        }
        // A device has no length in its metadata.
        let bytes = seek(&file, SeekFrom::End(0)).map_err(|error| unreadable(error.into()))?;
        Self::of(file, bytes).map_err(unreadable)
    }

    /// Opens the file or member of an image, or joins its chunks.
    fn of_image(image: &ForeignImage) -> Result<Self, ImageFault> {
        let chunks = image.chunks.iter().map(Self::of_image).collect::<Result<Vec<_>, _>>()?;
        if let Some(first) = chunks.first().cloned() {
            let bytes = chunks.iter().map(|chunk| chunk.bytes).sum();
            return Ok(Self { chunks, offset: 0, bytes, allocated: bytes, ..first });
        }
        let whole = Self::open(Path::new(&image.path), image.must_be_plain)?;
        match &image.member {
            Some(member) => whole.part(member.offset, member.bytes),
            None => Ok(whole),
        }
    }

    pub(super) fn chunks(&self) -> &[Self] {
        &self.chunks
    }

    /// Returns the file and the offset in it from which the rest of the range can be read. `None` for chunks.
    pub(super) fn in_file(&self, at: u64) -> Option<(&File, u64)> {
        self.chunks.is_empty().then(|| (&*self.file, self.offset + at))
    }

    pub(super) fn part(&self, offset: u64, bytes: u64) -> Result<Self, ImageFault> {
        if offset.checked_add(bytes).is_none_or(|end| end > self.bytes) {
            return Err(ImageFault::CutOff);
        }
        Ok(Self { offset: self.offset + offset, bytes, ..self.clone() })
    }

    /// Fills the buffer, with zeros past the end.
    pub(super) fn read(&self, buffer: &mut [u8], at: u64) -> Result<(), ImageFault> {
        let length = self.bytes.saturating_sub(at).min(buffer.len() as u64);
        let (inside, outside) = buffer.split_at_mut(length as usize);
        outside.fill(0);
        let (mut done, mut at) = (0, self.offset + at.min(self.bytes));
        if self.chunks.is_empty() {
            return self.file.read_exact_at(inside, at).map_err(unreadable);
        }
        for chunk in &self.chunks {
            let length = chunk.bytes.saturating_sub(at).min((inside.len() - done) as u64) as usize;
            chunk.read(&mut inside[done..done + length], at)?;
            (done, at) = (done + length, at.saturating_sub(chunk.bytes));
        }
        Ok(())
    }

    /// Like [`Self::read`], into a new buffer.
    pub(super) fn at(&self, at: u64, length: usize) -> Result<Vec<u8>, ImageFault> {
        let mut buffer = vec![0; length];
        self.read(&mut buffer, at).map(|()| buffer)
    }

    /// An estimate of the bytes that are not in holes.
    pub(super) fn data_bytes(&self) -> u64 {
        self.bytes.min(self.allocated)
    }

    /// Returns the first offset from `at` on that is not in a hole, or the end.
    pub(super) fn next_data(&self, at: u64) -> u64 {
        let Some((file, offset)) = self.in_file(at) else { return at };
        match seek(file, SeekFrom::Data(offset)) {
            Ok(found) => found.saturating_sub(self.offset).min(self.bytes).max(at),
            Err(Errno::NXIO) => self.bytes.max(at),
            Err(_) => at,
        }
    }

    /// Returns the end of the data at `at`.
    pub(super) fn next_hole(&self, at: u64) -> u64 {
        let Some((file, offset)) = self.in_file(at) else { return self.bytes };
        let found = seek(file, SeekFrom::Hole(offset)).map(|found| found.saturating_sub(self.offset));
        found.ok().filter(|found| *found > at).map_or(self.bytes, |found| found.min(self.bytes))
    }

    /// Fails if the file was written since it was opened, or a VM has begun to use it.
    pub(super) fn must_be_unchanged(&self) -> Result<(), ImageFault> {
        if hafen_sys::is_byte_locked(&self.file, QEMU_WRITE_LOCK) {
            return Err(ImageFault::InUse);
        }
        // An NFS client would answer from its cache for up to a minute.
        let _ =
            statx(&*self.file, "", AtFlags::EMPTY_PATH | AtFlags::STATX_FORCE_SYNC, StatxFlags::BASIC_STATS);
        if version(&self.file.metadata().map_err(unreadable)?) != self.version {
            return Err(ImageFault::Changed);
        }
        self.chunks.iter().try_for_each(Self::must_be_unchanged)
    }

    /// Makes the next reads come from the storage, which another host may have written.
    pub(super) fn drop_cache(&self) -> io::Result<()> {
        Ok(fadvise(&*self.file, 0, None, Advice::DontNeed)?)
    }

    pub(super) fn reader(&self) -> Reader<'_> {
        Reader { window: self, at: 0 }
    }
}

/// Reads a window from its start to its end.
pub(super) struct Reader<'w> {
    window: &'w Window,
    at: u64,
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = (self.window.bytes - self.at).min(buffer.len() as u64) as usize;
        self.window.read(&mut buffer[..length], self.at).map_err(io::Error::other)?;
        self.at += length as u64;
        Ok(length)
    }
}

/// An open foreign image.
pub(super) struct Source {
    pub(super) window: Window,
    /// The folder of its extents. A member of an archive has none.
    pub(super) folder: Option<PathBuf>,
    /// The program that unpacks it, if it is compressed.
    pub(super) unpacker: Option<&'static str>,
    /// It comes last, because a volume cannot be deactivated while it is open.
    _active: ActivationGuard,
}

impl Source {
    pub(super) fn open(image: &ForeignImage) -> Outcome<Self> {
        let (path, active) = (Path::new(&image.path), ActivationGuard::of(&image.path)?);
        let window = Window::of_image(image)?;
        // A guest can write any magic number to its raw disk.
        let may_be_packed = image.is_compressed || image.format != Some(ImageFormat::Raw);
        let unpacker = header::unpacker(&window.at(0, header::HEAD_BYTES)?).filter(|_| may_be_packed);
        if image.is_compressed && unpacker.is_none() {
            return Err(ImageFault::Damaged("it should be compressed, and is not".to_owned()).into());
        }
        let folder =
            path.parent().filter(|_| image.member.is_none() && unpacker.is_none()).map(Path::to_owned);
        Ok(Self { window, folder, unpacker, _active: active })
    }
}
