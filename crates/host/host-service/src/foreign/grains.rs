//! Copies a sparse VMDK of the usual layout without `qemu-img`, which would ask for each grain of 64 KiB in a round trip of its own.

use hafen_operations::hypervisor::ImageFormat;

use super::Outcome;
use super::disk::Piece;
use super::header::little;
use super::target::Target;
use crate::files::Transfer;

const GRAIN_BYTES: u64 = 64 << 10;
const TABLE_ENTRIES: u64 = 512;
/// The flags for a test of line ends, for a second directory, and for grains of zeros.
const KNOWN_FLAGS: u64 = 0b111;
/// An entry up to this has no data.
const ZERO_GRAIN: u64 = 1;

/// Returns the offset of the grain directory, if the piece is an uncompressed VMDK of the usual layout.
pub(super) fn directory(piece: &Piece) -> Option<u64> {
    let field = |at, length| little(&piece.head, at, length);
    let is_usual = piece.format == ImageFormat::Vmdk
        && piece.ends_with_data
        && field(8, 4) & !KNOWN_FLAGS == 0
        && field(20, 8) == GRAIN_BYTES / 512
        && field(44, 4) == TABLE_ENTRIES;
    field(56, 8).checked_mul(512).filter(|at| is_usual && *at > 0)
}

/// Copies the first `bytes` of a piece to the offset `at` of an empty raw disk.
pub(super) fn copy(
    piece: &Piece,
    directory: u64,
    (at, bytes): (u64, u64),
    target: &mut Target<'_>,
    transfer: &Transfer,
) -> Outcome<()> {
    let read =
        |offset: u64, buffer: &mut [u8]| piece.window.part(offset, buffer.len() as u64)?.read(buffer, 0);
    let (mut table, mut grain) = ([0; 4 * TABLE_ENTRIES as usize], vec![0; GRAIN_BYTES as usize]);
    for number in 0..bytes.div_ceil(TABLE_ENTRIES * GRAIN_BYTES) {
        let mut entry = [0; 4];
        read(directory.saturating_add(4 * number), &mut entry)?;
        if entry == [0; 4] {
            continue;
        }
        read(512 * little(&entry, 0, 4), &mut table)?;
        let starts = (number * TABLE_ENTRIES * GRAIN_BYTES..bytes).step_by(GRAIN_BYTES as usize);
        let sectors = table.chunks(4).map(|entry| little(entry, 0, 4));
        for (sector, start) in sectors.zip(starts).filter(|(sector, _)| *sector > ZERO_GRAIN) {
            let data = &mut grain[..GRAIN_BYTES.min(bytes - start) as usize];
            read(512 * sector, data)?;
            target.write_sparse(data, at + start)?;
            transfer.advance(data.len() as u64)?;
        }
    }
    Ok(())
}
