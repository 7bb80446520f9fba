//! Inspects disk images from outside the cluster, and writes new disks from them.
//!
//! Such an image can name any file of the host as its backing file, data file or extent, and a conversion would copy that file into
//! a guest's disk. So only this process opens files: the source, the extents beside it, and the target. It refuses a header that
//! names anything else. `qemu-img` decodes all but raw disks and the usual VMDKs without privileges, and reads and writes through two sockets that this process
//! serves. That also shows a read past the end of a cut-off image, which `qemu-img` would fill with zeros.

mod disk;
mod download;
mod grains;
mod header;
mod in_use;
mod nbd;
mod qemu;
mod restored;
mod stream;
mod target;
#[cfg(test)]
mod tests;
pub(crate) mod upload;
mod vmdk;
mod window;
mod write;

use std::io;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hafen_operations::hypervisor::{ForeignImage, ImageFault, ImageInfo, InspectImage, ReadImage};
use hafen_operations::images::ReleaseImage;
use hafen_storage::volumes::{change_locks, named};

use self::disk::Disk;
pub(crate) use self::restored::restore;
pub(crate) use self::target::Made;
use self::window::Source;
pub(crate) use self::write::write;
use crate::files::Transfer;
use crate::methods::Methods;

/// Limit of the bytes that [`ReadImage`] returns.
const READ_BYTES_MAXIMUM: u64 = 16 << 20;

/// The reason why work on an image has ended.
#[derive(Debug)]
enum Error {
    /// The image is to blame.
    Image(ImageFault),
    Other(String),
}

type Outcome<T> = Result<T, Error>;

impl From<ImageFault> for Error {
    fn from(fault: ImageFault) -> Self {
        Self::Image(fault)
    }
}

impl From<String> for Error {
    fn from(why: String) -> Self {
        Self::Other(why)
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        error.downcast::<ImageFault>().map_or_else(|error| Self::Other(error.to_string()), Self::Image)
    }
}

/// Separates a verdict on the image from a failure of the host.
fn verdict<T>(outcome: Outcome<T>) -> Result<Result<T, ImageFault>, String> {
    match outcome {
        Ok(value) => Ok(Ok(value)),
        Err(Error::Image(fault)) => Ok(Err(fault)),
        Err(Error::Other(why)) => Err(why),
    }
}

/// Waits for a thread, and passes its panic on.
fn joined<T>(thread: std::thread::ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|InspectImage { source }| verdict(inspect(&source)));
    methods.add(|ReadImage { source, bytes }| {
        if bytes > READ_BYTES_MAXIMUM {
            return Err(format!("at most {} MiB of an image can be read at once", READ_BYTES_MAXIMUM >> 20));
        }
        Ok(read_start(&source, bytes).map(|data| STANDARD.encode(data)))
    });
    methods.add(|ReleaseImage { path }| {
        let active = named(&path).filter(|_| std::fs::symlink_metadata(&path).is_ok());
        change_locks(None, active.as_slice()).map_err(|error| error.to_string())
    });
}

fn inspect(image: &ForeignImage) -> Outcome<ImageInfo> {
    let (source, transfer) = (Source::open(image)?, Transfer::default());
    if source.unpacker.is_some() {
        return Ok(ImageInfo { file_bytes: source.window.bytes, ..ImageInfo::default() });
    }
    let disk = Disk::open(&source.window, image.format, source.folder.as_deref(), &transfer)?;
    disk.must_be_whole(image)?;
    disk.check_tables(&transfer)?;
    if image.format.is_none() {
        disk.must_be_plausible()?;
    }
    Ok(ImageInfo {
        format: Some(disk.format),
        virtual_bytes: Some(disk.bytes),
        file_bytes: disk.pieces.iter().map(|(_, piece)| piece.window.bytes).sum(),
        is_iso: disk.is_iso,
    })
}

/// Returns up to `bytes` from the start of the disk in an image.
pub(crate) fn read_start(image: &ForeignImage, bytes: u64) -> Result<Vec<u8>, ImageFault> {
    verdict(write::start_of(image, bytes, &Transfer::default())).map_err(ImageFault::Unreadable)?
}
