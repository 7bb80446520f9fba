//! Copies a sparse VMDK of the usual layout without `qemu-img`, which would ask for each grain of 64 KiB in a round trip of its own.
//!
//! This process has privileges. So no number in the file decides how much memory a copy takes, and a grain is unpacked into a buffer
//! of a fixed size.

use std::sync::mpsc::{self, Receiver};
use std::thread;

use flate2::{Decompress, FlushDecompress, Status};
use hafen_operations::hypervisor::{ImageFault, ImageFormat};

use super::Outcome;
use super::disk::Piece;
use super::header::little;
use super::target::Target;
use super::window::Window;
use crate::files::Transfer;

const GRAIN_BYTES: u64 = 64 << 10;
const TABLE_ENTRIES: u64 = 512;
/// The flags for a test of line ends, for a second directory, and for grains of zeros.
const PLAIN_FLAGS: u64 = 0b111;
/// The flags for compressed grains, and for a marker before each.
const COMPRESSED_FLAGS: u64 = 0b11 << 16;
const DEFLATE: u64 = 1;
/// An entry up to this has no data.
const ZERO_GRAIN: u64 = 1;
/// A header with this directory is repeated, with the real one, in the last sector but one.
const IN_FOOTER: u64 = u64::MAX;
/// A marker has the grain's sector in the disk, and its compressed size.
const MARKER_BYTES: u64 = 12;
/// Limit of a compressed grain, as in QEMU.
const COMPRESSED_BYTES_MAXIMUM: u64 = 2 * GRAIN_BYTES;
/// The number of threads that unpack grains.
const WORKERS: usize = 4;
/// Limit of the grains that a thread unpacks ahead of the writer.
const QUEUED_MAXIMUM: usize = 8;

#[derive(Debug, Clone, Copy)]
pub(super) struct Layout {
    /// The offset of the grain directory.
    directory: u64,
    is_compressed: bool,
}

/// A grain that has data.
struct Grain {
    /// Its offset in the file.
    offset: u64,
    /// Its offset in the piece's disk.
    start: u64,
    /// The part of it that is copied.
    bytes: u64,
}

/// Returns the layout of a piece, if it is a VMDK that [`copy`] can read.
pub(super) fn layout(piece: &Piece) -> Option<Layout> {
    if piece.format != ImageFormat::Vmdk {
        return None;
    }
    let header = if little(&piece.head, 56, 8) == IN_FOOTER {
        piece.window.at(piece.window.bytes.next_multiple_of(512).checked_sub(1024)?, 512).ok()?
    } else {
        piece.head.clone()
    };
    let field = |at, length| little(&header, at, length);
    let is_compressed = match (field(8, 4) & !PLAIN_FLAGS, field(77, 2)) {
        (0, 0) => false,
        (COMPRESSED_FLAGS, DEFLATE) => true,
        _ => return None,
    };
    let is_usual =
        header.starts_with(b"KDMV") && field(20, 8) == GRAIN_BYTES / 512 && field(44, 4) == TABLE_ENTRIES;
    let directory = field(56, 8).checked_mul(512).filter(|at| is_usual && *at > 0)?;
    Some(Layout { directory, is_compressed })
}

/// Fills the buffer, or fails if the file ends before that.
fn read(window: &Window, offset: u64, buffer: &mut [u8]) -> Result<(), ImageFault> {
    window.part(offset, buffer.len() as u64)?.read(buffer, 0)
}

/// Copies the first `bytes` of a piece to the offset `at` of an empty raw disk.
pub(super) fn copy(
    piece: &Piece,
    layout: Layout,
    (at, bytes): (u64, u64),
    target: &mut Target<'_>,
    transfer: &Transfer,
) -> Outcome<()> {
    let window = &piece.window;
    let (mut table, mut buffer) = ([0; 4 * TABLE_ENTRIES as usize], vec![0; GRAIN_BYTES as usize]);
    for number in 0..bytes.div_ceil(TABLE_ENTRIES * GRAIN_BYTES) {
        let mut entry = [0; 4];
        read(window, layout.directory.saturating_add(4 * number), &mut entry)?;
        if entry == [0; 4] {
            continue;
        }
        read(window, 512 * little(&entry, 0, 4), &mut table)?;
        let starts = (number * TABLE_ENTRIES * GRAIN_BYTES..bytes).step_by(GRAIN_BYTES as usize);
        let sectors = table.chunks(4).map(|entry| little(entry, 0, 4));
        let grains: Vec<Grain> = sectors
            .zip(starts)
            .filter(|(sector, _)| *sector > ZERO_GRAIN)
            .map(|(sector, start)| Grain {
                offset: 512 * sector,
                start,
                bytes: GRAIN_BYTES.min(bytes - start),
            })
            .collect();
        if layout.is_compressed {
            copy_compressed(window, &grains, at, target, transfer)?;
            continue;
        }
        for grain in grains {
            let data = &mut buffer[..grain.bytes as usize];
            read(window, grain.offset, data)?;
            target.write_sparse(data, at + grain.start)?;
            transfer.advance(grain.bytes)?;
        }
    }
    Ok(())
}

/// Copies the grains of one table. The workers take turns, so that the target is written in order.
fn copy_compressed(
    window: &Window,
    grains: &[Grain],
    at: u64,
    target: &mut Target<'_>,
    transfer: &Transfer,
) -> Outcome<()> {
    thread::scope(|scope| -> Outcome<()> {
        let mut queues: Vec<Receiver<_>> = Vec::new();
        for first in 0..WORKERS.min(grains.len()) {
            let (sender, receiver) = mpsc::sync_channel(QUEUED_MAXIMUM);
            // After a failure, the queues are dropped, which ends the workers.
            scope.spawn(move || {
                grains[first..]
                    .iter()
                    .step_by(WORKERS)
                    .all(|grain| sender.send(unpack(window, grain)).is_ok())
            });
            queues.push(receiver);
        }
        for (grain, queue) in grains.iter().zip(queues.iter().cycle()) {
            let (data, file_bytes) = queue.recv().map_err(|error| error.to_string())??;
            target.write_sparse(&data, at + grain.start)?;
            transfer.advance(file_bytes)?;
        }
        Ok(())
    })
}

/// Returns the data of a compressed grain, and the bytes that it takes in the file.
fn unpack(window: &Window, grain: &Grain) -> Result<(Vec<u8>, u64), ImageFault> {
    let damaged = |what: &str| ImageFault::Damaged(format!("the data at byte {} {what}", grain.offset));
    let mut marker = [0; MARKER_BYTES as usize];
    read(window, grain.offset, &mut marker)?;
    let size = little(&marker, 8, 4);
    if little(&marker, 0, 8) != grain.start / 512 || size > COMPRESSED_BYTES_MAXIMUM {
        return Err(damaged("has an invalid marker"));
    }
    // With a spare byte, a whole grain does not fill the buffer before its checksum is read.
    let (mut compressed, mut data) = (vec![0; size as usize], vec![0; GRAIN_BYTES as usize + 1]);
    read(window, grain.offset + MARKER_BYTES, &mut compressed)?;
    let mut zlib = Decompress::new(true);
    let status = zlib.decompress(&compressed, &mut data, FlushDecompress::Finish);
    // The last grain may end with the disk, or be padded.
    if !matches!(status, Ok(Status::StreamEnd)) || !(grain.bytes..=GRAIN_BYTES).contains(&zlib.total_out()) {
        return Err(damaged("cannot be unpacked"));
    }
    data.truncate(grain.bytes as usize);
    Ok((data, (MARKER_BYTES + size).next_multiple_of(512)))
}
