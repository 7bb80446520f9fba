//! Writes a new disk from a backup.

use std::thread;

use hafen_operations::hypervisor::{COPY_TIMEOUT, NewFile, qcow2_bytes};
use hafen_vm_definition::DiskFormat;

use super::nbd::{self, Answer, Export};
use super::target::{Made, Target};
use super::{Error, Outcome, joined, qemu};
use crate::backup::restore::{PIECE_BYTES, Pieces, StoredItem};
use crate::files::Transfer;
use crate::sandbox::{self, Sandbox};

/// Serves the pieces to a reader that never goes back.
struct Stream {
    pieces: Pieces,
    bytes: u64,
    /// The end of the current piece.
    end: u64,
    current: Option<Vec<u8>>,
}

impl Stream {
    /// Goes on to the piece with this offset, and returns the offset in it.
    fn seek(&mut self, at: u64) -> Outcome<usize> {
        while self.end <= at {
            self.current =
                self.pieces.recv().map_err(|_| Error::Other("the backup is cut off".to_owned()))?;
            self.end += PIECE_BYTES;
        }
        let offset = at
            .checked_sub(self.end - PIECE_BYTES)
            .ok_or_else(|| Error::Other("qemu-img reads out of order".to_owned()))?;
        Ok(offset as usize)
    }
}

impl Export for Stream {
    const IS_WRITABLE: bool = false;

    fn size(&self) -> u64 {
        self.bytes
    }

    fn begin_read(&mut self, at: u64, bytes: u64) -> Outcome<Answer<'_>> {
        self.seek(at)?;
        Ok(if self.current.is_none() && at + bytes <= self.end { Answer::Zeros } else { Answer::Buffer })
    }

    fn read(&mut self, buffer: &mut [u8], at: u64) -> Outcome<()> {
        let mut done = 0;
        while done < buffer.len() {
            let offset = self.seek(at + done as u64)?;
            let length = (buffer.len() - done).min(PIECE_BYTES as usize - offset);
            match &self.current {
                Some(data) => buffer[done..][..length].copy_from_slice(&data[offset..][..length]),
                None => buffer[done..][..length].fill(0),
            }
            done += length;
        }
        Ok(())
    }

    fn write(&mut self, _: &[u8], _: u64) -> Outcome<()> {
        Err(Error::Other("a backup is never written".to_owned()))
    }
}

fn write_qcow2(mut stream: Stream, target: &mut Target<'_>, transfer: &Transfer) -> Outcome<()> {
    let mut command = qemu::qemu_img(&qemu::CONVERT);
    let ((source, from), (sink, to)) = (qemu::connect(&mut command)?, qemu::connect(&mut command)?);
    let options = |format: &str, number: &str| {
        format!("driver={format},file.driver=nbd,file.server.type=fd,file.server.str={number}")
    };
    // With one request at a time, it reads in order.
    command.args(["-m", "1", "--image-opts", &options("raw", &from), &options("qcow2", &to)]);
    thread::scope(|scope| {
        let (reader, writer) = (
            scope.spawn(move || nbd::serve(source, &mut stream)),
            scope.spawn(move || nbd::serve(sink, target)),
        );
        let finished = Sandbox { timeout: 7 * COPY_TIMEOUT, ..Sandbox::default() }
            .run(command, &|| transfer.is_cancelled());
        joined(writer).and(joined(reader))?;
        let finished = finished?;
        if finished.status.success() {
            Ok(())
        } else {
            Err(Error::Other(format!("qemu-img has failed ({})", sandbox::reason(&finished))))
        }
    })
}

fn write(
    stored: &StoredItem<'_>,
    format: DiskFormat,
    wanted: &NewFile,
    transfer: &Transfer,
) -> Outcome<Made> {
    let (bytes, is_raw) = (stored.item.bytes, format == DiskFormat::Raw);
    let mut target = Target::create(wanted, Some(if is_raw { bytes } else { qcow2_bytes(bytes) }), transfer)?;
    if !is_raw {
        target.write(&qemu::empty_qcow2(bytes, transfer)?, 0)?;
    }
    let copy = |pieces: Pieces| -> Outcome<()> {
        if !is_raw {
            return write_qcow2(Stream { pieces, bytes, end: 0, current: None }, &mut target, transfer);
        }
        let mut numbered = pieces.into_iter().zip(0_u64..);
        numbered.try_for_each(|(data, piece)| {
            data.map_or(Ok(()), |data| target.write_sparse(&data, piece * PIECE_BYTES))
        })
    };
    stored.read(transfer, copy).map_err(|error| error.message)??;
    target.finish(&wanted.path, is_raw.then_some(bytes))
}

/// Writes and syncs a file with an item's content, at the item's own size.
pub(crate) fn restore(
    stored: &StoredItem<'_>,
    format: DiskFormat,
    wanted: &NewFile,
    transfer: &Transfer,
) -> Result<Made, String> {
    write(stored, format, wanted, transfer).map_err(|error| {
        let why = match error {
            Error::Image(fault) => fault.to_string(),
            Error::Other(why) => why,
        };
        format!("cannot restore {}: {why}", wanted.path)
    })
}
