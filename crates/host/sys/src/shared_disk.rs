//! Direct I/O on a disk that several hosts share: a block device, or a file on NFS.
//!
//! A cached read would show another host's old data, and a cached write would count before the others can see it. So all I/O
//! bypasses the page cache, and a write returns only when it is on stable storage. Every call, opening and closing included, can
//! hang for as long as the storage is away. Make them in a thread of [`crate::spawn_isolated`].

use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, FileTypeExt, OpenOptionsExt};
use std::path::Path;
use std::time::Duration;

/// The unit of all I/O. It suits devices with sectors of 512 and of 4,096 bytes.
pub const DISK_BLOCK_BYTES: usize = 4096;
/// Limit of one read or write.
const TRANSFER_LIMIT_BYTES: usize = 16 * 1024 * 1024;

/// An open shared disk. Offsets and lengths are multiples of [`DISK_BLOCK_BYTES`].
#[derive(Debug)]
pub struct SharedDisk {
    file: File,
    size_bytes: u64,
    is_on_nfs: bool,
}

/// Decides when to close a file on NFS that several hosts keep open.
///
/// After a restart, Linux's NFS 4 server gives a delegation to the first host that reclaims the file. That host cannot return it in
/// the grace period unless it closes the file. The other hosts wait for it until that period has ended, and so lose all their
/// locks: their VMs get I/O errors for good. A restart shows only as a stall, so the file is closed after each stall, and for a
/// while after it, because the kernel tries the return only once a second.
#[derive(Debug, Default)]
pub struct Stalls {
    closes_left: u32,
}

impl Stalls {
    /// I/O that takes this long may have met a restart: a client waits longer before it connects again.
    pub const STALL: Duration = Duration::from_secs(1);
    const CLOSES: u32 = 10;

    /// Takes the duration of some I/O. Returns whether to close the disk until the next I/O.
    pub fn must_close(&mut self, disk: Option<&SharedDisk>, took: Duration) -> bool {
        self.closes_left =
            if took >= Self::STALL { Self::CLOSES } else { self.closes_left.saturating_sub(1) };
        self.closes_left > 0 && disk.is_some_and(SharedDisk::is_on_nfs)
    }
}

impl SharedDisk {
    /// Opens a block device or a regular file for reading and writing.
    pub fn open(path: &Path) -> io::Result<Self> {
        Self::open_as(path, true)
    }

    /// Opens it for reading only. Closing a device that was open for writing makes udev probe it again.
    pub fn open_read_only(path: &Path) -> io::Result<Self> {
        Self::open_as(path, false)
    }

    fn open_as(path: &Path, writable: bool) -> io::Result<Self> {
        // Opening a pipe hangs, and opening a watchdog arms it.
        let kind = fs::metadata(path)?.file_type();
        if !kind.is_block_device() && !kind.is_file() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "neither a block device nor a file"));
        }
        let opened = File::options().read(true).write(writable).custom_flags(FLAGS).open(path);
        let mut file = opened.map_err(explained)?;
        let size_bytes = file.seek(SeekFrom::End(0))?;
        let is_on_nfs = kind.is_file() && rustix::fs::fstatfs(&file)?.f_type == rustix::fs::NFS_SUPER_MAGIC;
        Ok(Self { file, size_bytes, is_on_nfs })
    }

    /// Creates a file of zeros that only root can read. All blocks are written, so a full file system cannot fail a later write.
    ///
    /// # Errors
    /// `AlreadyExists` if the path exists. After any other error, the new file is removed.
    pub fn create_file(path: &Path, size_bytes: u64) -> io::Result<Self> {
        drop(File::options().write(true).create_new(true).mode(0o600).open(path)?);
        let fill = || {
            let disk = Self { size_bytes, ..Self::open(path)? };
            let zeros = vec![0; 256 * DISK_BLOCK_BYTES];
            for offset in (0..size_bytes).step_by(zeros.len()) {
                let left = usize::try_from(size_bytes - offset).unwrap_or(usize::MAX);
                disk.write(offset, &zeros[..left.min(zeros.len())])?;
            }
            Ok(disk)
        };
        fill().inspect_err(|_| drop(fs::remove_file(path)))
    }

    /// Whether this is a file on NFS.
    pub fn is_on_nfs(&self) -> bool {
        self.is_on_nfs
    }

    /// The size at the time of opening.
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Reads `length` bytes from the storage itself.
    pub fn read(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.check_range(offset, length)?;
        let mut memory = Vec::new();
        let buffer = aligned(&mut memory, length);
        self.file.read_exact_at(buffer, offset)?;
        Ok(buffer.to_vec())
    }

    /// Writes `bytes`, padded with zeros to whole blocks. It never writes beyond the disk's end.
    pub fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let length = bytes.len().next_multiple_of(DISK_BLOCK_BYTES);
        self.check_range(offset, length)?;
        let mut memory = Vec::new();
        let buffer = aligned(&mut memory, length);
        buffer[..bytes.len()].copy_from_slice(bytes);
        self.file.write_all_at(buffer, offset)
    }

    fn check_range(&self, offset: u64, length: usize) -> io::Result<()> {
        let is_aligned =
            offset.is_multiple_of(DISK_BLOCK_BYTES as u64) && length.is_multiple_of(DISK_BLOCK_BYTES);
        if !is_aligned || length > TRANSFER_LIMIT_BYTES {
            let text = format!("{length} bytes at offset {offset} are not whole blocks, or too many");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }
        let end = offset.saturating_add(length as u64);
        if end > self.size_bytes {
            let text = format!("the disk has {} bytes, and {end} are needed", self.size_bytes);
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
        }
        Ok(())
    }
}

/// Reads from the start of a file that may be open for direct I/O. Its position does not change.
pub fn read_first_block(file: &File) -> io::Result<()> {
    file.read_at(aligned(&mut Vec::new(), DISK_BLOCK_BYTES), 0).map(drop)
}

const FLAGS: i32 = libc::O_DIRECT | libc::O_DSYNC | libc::O_NOCTTY;

fn explained(error: io::Error) -> io::Error {
    if error.raw_os_error() == Some(libc::EINVAL) {
        return io::Error::new(io::ErrorKind::Unsupported, "the file system does not support direct I/O");
    }
    error
}

/// Returns `length` zeros in `memory` that begin at a page, as direct I/O requires.
fn aligned(memory: &mut Vec<u8>, length: usize) -> &mut [u8] {
    *memory = vec![0; length + DISK_BLOCK_BYTES];
    let address = memory.as_ptr().addr();
    let start = address.next_multiple_of(DISK_BLOCK_BYTES) - address;
    &mut memory[start..start + length]
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: u64 = DISK_BLOCK_BYTES as u64;

    #[test]
    fn a_second_handle_reads_what_the_first_wrote() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("disk");
        let first = SharedDisk::create_file(&path, 300 * BLOCK).expect("created");
        let second = SharedDisk::open_read_only(&path).expect("opened");
        assert_eq!(second.size_bytes(), 300 * BLOCK);
        first.write(299 * BLOCK, b"slot").expect("written");
        let read = second.read(298 * BLOCK, 2 * DISK_BLOCK_BYTES).expect("read");
        assert_eq!(&read[DISK_BLOCK_BYTES..DISK_BLOCK_BYTES + 5], b"slot\0");
        assert!(second.write(0, b"x").is_err());
    }

    #[test]
    fn a_file_on_nfs_is_closed_for_some_rounds_after_a_stall() {
        let folder = tempfile::tempdir().expect("a folder");
        let local = SharedDisk::create_file(&folder.path().join("disk"), BLOCK).expect("created");
        assert!(!Stalls::default().must_close(Some(&local), Duration::from_secs(3)));
        let file = SharedDisk { is_on_nfs: true, ..local };
        let (mut stalls, quick) = (Stalls::default(), Duration::from_millis(5));
        assert!(!stalls.must_close(Some(&file), quick));
        assert!(stalls.must_close(Some(&file), Duration::from_secs(3)));
        let closes = (0..100).take_while(|_| stalls.must_close(Some(&file), quick)).count();
        assert!((5..20).contains(&closes), "{closes}");
    }

    #[test]
    fn nothing_is_written_outside_of_whole_blocks_of_the_disk() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("disk");
        let disk = SharedDisk::create_file(&path, BLOCK).expect("created");
        assert_eq!(disk.write(512, b"x").expect_err("unaligned").kind(), io::ErrorKind::InvalidInput);
        assert_eq!(disk.write(BLOCK, b"x").expect_err("too far").kind(), io::ErrorKind::UnexpectedEof);
        assert_eq!(fs::read(&path).expect("read"), [0; DISK_BLOCK_BYTES]);
    }

    #[test]
    fn an_existing_file_is_kept_and_other_kinds_are_not_opened() {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, pipe) = (folder.path().join("data"), folder.path().join("pipe"));
        fs::write(&path, "data").expect("written");
        let error = SharedDisk::create_file(&path, BLOCK).expect_err("it exists");
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&path).expect("read"), b"data");
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).expect("a pipe");
        for other in [pipe.as_path(), folder.path()] {
            assert_eq!(SharedDisk::open(other).expect_err("refused").kind(), io::ErrorKind::InvalidInput);
        }
    }
}
