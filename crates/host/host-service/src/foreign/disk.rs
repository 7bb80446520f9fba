//! The disk in a foreign image, as a list of pieces that each need only one file.

use std::path::Path;

use hafen_operations::hypervisor::{ForeignImage, ImageFault, ImageFormat};
use hafen_vm_definition::DiskFormat;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::target::Target;
use super::vmdk::{self, ExtentKind};
use super::window::Window;
use super::{Outcome, grains, header, qemu};
use crate::files::{COPY_BYTES, Transfer};

/// Limit of the size that a guest sees.
pub(super) const DISK_BYTES_MAXIMUM: u64 = 64 << 40;

/// A file that holds a disk, or a range of one.
pub(super) struct Piece {
    pub(super) window: Window,
    pub(super) format: ImageFormat,
    /// The size that a guest sees, in whole sectors.
    pub(super) bytes: u64,
    /// The first bytes as they were checked. `qemu-img` gets these, whatever the file has by then.
    pub(super) head: Vec<u8>,
    /// Whether a read past the end proves that the file is cut off. The other formats have a footer or checksums, which QEMU checks.
    pub(super) ends_with_data: bool,
}

impl Piece {
    fn raw(window: Window) -> Self {
        let bytes = window.bytes.next_multiple_of(512);
        Self { window, format: ImageFormat::Raw, bytes, head: Vec::new(), ends_with_data: false }
    }

    fn encoded(
        window: Window,
        format: ImageFormat,
        (head, ends_with_data): (Vec<u8>, bool),
        transfer: &Transfer,
    ) -> Outcome<Self> {
        let piece = Self { window, format, bytes: 0, head, ends_with_data };
        Ok(Self { bytes: qemu::virtual_size(&piece, transfer)?, ..piece })
    }

    fn sparse_vmdk(window: Window, is_extent: bool, transfer: &Transfer) -> Outcome<Self> {
        let (head, is_compressed) = vmdk::sparse_head(&window, is_extent)?;
        Self::encoded(window, ImageFormat::Vmdk, (head, !is_compressed), transfer)
    }
}

pub(super) struct Disk {
    pub(super) format: ImageFormat,
    /// Each with its offset in the disk. The rest is zeros.
    pub(super) pieces: Vec<(u64, Piece)>,
    /// The size that a guest sees.
    pub(super) bytes: u64,
    pub(super) is_iso: bool,
}

impl Disk {
    /// Reads the headers of an image, which must be of the format `named`. `folder` has its extents.
    pub(super) fn open(
        window: &Window,
        named: Option<ImageFormat>,
        folder: Option<&Path>,
        transfer: &Transfer,
    ) -> Outcome<Self> {
        if window.bytes == 0 {
            return Err(ImageFault::Unsupported("an empty file".to_owned()).into());
        }
        let (head, is_raw) = (window.at(0, header::HEAD_BYTES)?, named == Some(ImageFormat::Raw));
        let descriptor =
            if is_raw || header::unpacker(&head).is_some() { None } else { vmdk::descriptor(window)? };
        let format = match descriptor {
            Some(_) => ImageFormat::Vmdk,
            None if is_raw => ImageFormat::Raw,
            None => header::format(window, &head)?,
        };
        if let Some(named) = named.filter(|named| *named != format) {
            return Err(ImageFault::NotOfFormat(named).into());
        }
        let single = |piece: Piece| (piece.bytes, vec![(0, piece)]);
        let (bytes, pieces) = match (descriptor, format) {
            (Some(text), _) => extents(&text, folder, transfer)?,
            (_, ImageFormat::Raw) => (window.bytes, vec![(0, Piece::raw(window.clone()))]),
            (_, ImageFormat::Vmdk) => single(Piece::sparse_vmdk(window.clone(), false, transfer)?),
            _ => {
                let ends_with_data = matches!(format, ImageFormat::Qcow2 | ImageFormat::Vdi);
                single(Piece::encoded(window.clone(), format, (head, ends_with_data), transfer)?)
            }
        };
        if bytes == 0 || bytes > DISK_BYTES_MAXIMUM {
            let what = format!("a disk of no size, or of more than {} TiB", DISK_BYTES_MAXIMUM >> 40);
            return Err(ImageFault::Unsupported(what).into());
        }
        let is_iso = format == ImageFormat::Raw && header::is_iso(window)?;
        Ok(Self { format, pieces, bytes, is_iso })
    }

    /// Refuses a file that counts as raw only because it is nothing else, and that does not consist of whole sectors.
    pub(super) fn must_be_plausible(&self) -> Result<(), ImageFault> {
        if self.is_iso || self.bytes.is_multiple_of(512) { Ok(()) } else { Err(ImageFault::Unrecognized) }
    }

    /// Refuses a disk that is smaller than the description of its VM says.
    pub(super) fn must_be_whole(&self, image: &ForeignImage) -> Result<(), ImageFault> {
        match image.described.filter(|size| !size.is_met_by(self.bytes, self.format == ImageFormat::Raw)) {
            Some(size) => Err(ImageFault::TooSmall { found: self.bytes, described: size.bytes }),
            None => Ok(()),
        }
    }

    /// Checks the tables that lead to the data.
    pub(super) fn check_tables(&self, transfer: &Transfer) -> Outcome<()> {
        let has_check = |piece: &&Piece| matches!(piece.format, ImageFormat::Qcow2 | ImageFormat::Vmdk);
        self.pieces
            .iter()
            .map(|(_, piece)| piece)
            .filter(has_check)
            .try_for_each(|piece| qemu::check(piece, transfer))
    }

    /// Decodes all data, and drops it. Only that finds every cut or damaged block.
    pub(super) fn check_data(&self, transfer: &Transfer) -> Outcome<()> {
        let mut encoded = self.pieces.iter().filter(|(_, piece)| piece.format != ImageFormat::Raw);
        encoded.try_for_each(|(_, piece)| qemu::read_all(piece, transfer))
    }

    /// Copies the first `limit` bytes into an empty disk of this format.
    pub(super) fn copy(
        &self,
        limit: u64,
        format: DiskFormat,
        target: &mut Target<'_>,
        transfer: &Transfer,
    ) -> Outcome<()> {
        transfer.expect(self.pieces.iter().map(|(_, piece)| piece.window.data_bytes()).sum());
        for (at, piece) in self.pieces.iter().filter(|(at, _)| *at < limit) {
            let bytes = piece.bytes.min(limit - at);
            if piece.format == ImageFormat::Raw && format == DiskFormat::Raw {
                copy_data(&piece.window.part(0, bytes.min(piece.window.bytes))?, *at, target, transfer)?;
            } else if let Some(layout) = grains::layout(piece).filter(|_| format == DiskFormat::Raw) {
                grains::copy(piece, layout, (*at, bytes), target, transfer)?;
            } else {
                qemu::convert(piece, (*at, bytes.next_multiple_of(512)), format, target, transfer)?;
            }
        }
        Ok(self.pieces.iter().try_for_each(|(_, piece)| piece.window.must_be_unchanged())?)
    }
}

/// Opens the extents of a descriptor. Returns the size of the disk, and its pieces.
fn extents(
    descriptor: &str,
    folder: Option<&Path>,
    transfer: &Transfer,
) -> Outcome<(u64, Vec<(u64, Piece)>)> {
    // A split disk of 2 TiB has more extents than the usual limit of open files.
    let maximum = getrlimit(Resource::Nofile).maximum;
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let (mut at, mut pieces) = (0_u64, Vec::new());
    for extent in vmdk::extents(descriptor)? {
        let piece = match &extent.kind {
            ExtentKind::Zero => None,
            ExtentKind::Flat(name, offset) => {
                Some(Piece::raw(vmdk::open_extent(folder, name)?.part(*offset, extent.bytes)?))
            }
            ExtentKind::Sparse(name) => {
                Some(Piece::sparse_vmdk(vmdk::open_extent(folder, name)?, true, transfer)?)
            }
        };
        if piece.as_ref().is_some_and(|piece| piece.bytes < extent.bytes) {
            return Err(
                ImageFault::Damaged("an extent is smaller than the descriptor states".to_owned()).into()
            );
        }
        pieces.extend(
            piece.filter(|_| extent.bytes > 0).map(|piece| (at, Piece { bytes: extent.bytes, ..piece })),
        );
        at = at.saturating_add(extent.bytes);
    }
    Ok((at, pieces))
}

/// Copies all but the holes of a window to an offset of the target.
pub(super) fn copy_data(
    window: &Window,
    offset: u64,
    target: &mut Target<'_>,
    transfer: &Transfer,
) -> Outcome<()> {
    let (mut buffer, mut start) = (vec![0; COPY_BYTES], window.next_data(0));
    while start < window.bytes {
        let end = window.next_hole(start);
        for at in (start..end).step_by(COPY_BYTES) {
            let block = &mut buffer[..(end - at).min(COPY_BYTES as u64) as usize];
            window.read(block, at)?;
            target.write_sparse(block, offset + at)?;
            transfer.advance(block.len() as u64)?;
        }
        start = window.next_data(end);
    }
    Ok(())
}
