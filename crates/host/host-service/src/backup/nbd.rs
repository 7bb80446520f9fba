//! Reads an export of QEMU's NBD server, and asks which ranges are zeros or have changed.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;

/// The context in which the second bit of a status means zeros.
pub(super) const ALLOCATION: &str = "base:allocation";
const OPTION_GO: u32 = 7;
const OPTION_STRUCTURED_REPLY: u32 = 8;
const OPTION_SET_META_CONTEXT: u32 = 10;
const ANSWER_ACK: u64 = 1;
const ANSWER_INFO: u64 = 3;
const ANSWER_META_CONTEXT: u64 = 4;
const REQUEST_MAGIC: u32 = 0x2560_9513;
const REPLY_MAGIC: u64 = 0x668e_33ef;
const COMMAND_READ: u16 = 0;
const COMMAND_BLOCK_STATUS: u16 = 7;
/// Asks for the status of only the first range.
const FLAG_ONE: u16 = 8;
const REPLY_NONE: u64 = 0;
const REPLY_DATA: u64 = 1;
const REPLY_HOLE: u64 = 2;
const REPLY_BLOCK_STATUS: u64 = 5;
/// Limit of a reply that is not data.
const MESSAGE_BYTES_MAXIMUM: u64 = 64 << 10;
const STATUS_BYTES_MAXIMUM: u64 = 1 << 30;

fn number(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}

fn counted(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_be_bytes(), text.as_bytes()].concat()
}

fn garbled() -> io::Error {
    io::Error::other("QEMU's NBD server has sent an unexpected reply")
}

pub(super) struct Nbd {
    socket: UnixStream,
    pub(super) bytes: u64,
}

impl Nbd {
    /// Opens an export. [`Self::status`] then reports on `context`.
    pub(super) fn open(socket: &Path, export: &str, context: &str) -> io::Result<Self> {
        Self::negotiate(UnixStream::connect(socket)?, export, context)
    }

    pub(super) fn negotiate(socket: UnixStream, export: &str, context: &str) -> io::Result<Self> {
        let mut nbd = Self { socket, bytes: 0 };
        if !nbd.take(18)?.starts_with(b"NBDMAGICIHAVEOPT") {
            return Err(garbled());
        }
        // The flags are "fixed newstyle" and "no zeroes".
        nbd.socket.write_all(&3_u32.to_be_bytes())?;
        nbd.option(OPTION_STRUCTURED_REPLY, &[])?;
        let contexts = nbd.option(
            OPTION_SET_META_CONTEXT,
            &[counted(export), 1_u32.to_be_bytes().to_vec(), counted(context)].concat(),
        )?;
        if !contexts.iter().any(|(kind, _)| *kind == ANSWER_META_CONTEXT) {
            return Err(io::Error::other(format!("QEMU does not offer {context}")));
        }
        let facts = nbd.option(OPTION_GO, &[counted(export), vec![0, 0]].concat())?;
        let size =
            facts.iter().find(|(kind, data)| *kind == ANSWER_INFO && data.len() == 12 && data[..2] == [0, 0]);
        nbd.bytes = number(&size.ok_or_else(garbled)?.1[2..10]);
        Ok(nbd)
    }

    fn take(&mut self, bytes: u64) -> io::Result<Vec<u8>> {
        if bytes > MESSAGE_BYTES_MAXIMUM {
            return Err(garbled());
        }
        let mut data = vec![0; bytes as usize];
        self.socket.read_exact(&mut data).map(|()| data)
    }

    /// Sends an option, and returns the kind and data of each answer.
    fn option(&mut self, option: u32, data: &[u8]) -> io::Result<Vec<(u64, Vec<u8>)>> {
        self.socket.write_all(
            &[&b"IHAVEOPT"[..], &option.to_be_bytes(), &(data.len() as u32).to_be_bytes(), data].concat(),
        )?;
        let mut answers = Vec::new();
        loop {
            let head = self.take(20)?;
            match (number(&head[12..16]), self.take(number(&head[16..]))?) {
                (ANSWER_ACK, _) => return Ok(answers),
                (0x8000_0000.., text) => {
                    return Err(io::Error::other(String::from_utf8_lossy(&text).into_owned()));
                }
                answer => answers.push(answer),
            }
        }
    }

    /// Sends a request, and has `chunk` read each part of the reply, which it gets the kind and length of.
    fn request(
        &mut self,
        (flags, command): (u16, u16),
        (at, bytes): (u64, u64),
        mut chunk: impl FnMut(&mut Self, u64, u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let head = [&REQUEST_MAGIC.to_be_bytes()[..], &flags.to_be_bytes(), &command.to_be_bytes(), &[0; 8]]
            .concat();
        self.socket.write_all(&[&head[..], &at.to_be_bytes(), &(bytes as u32).to_be_bytes()].concat())?;
        loop {
            let head = self.take(20)?;
            match (number(&head[..4]), number(&head[6..8]), number(&head[16..])) {
                (REPLY_MAGIC, REPLY_NONE, 0) => {}
                (REPLY_MAGIC, 0x8000.., length @ 6..) => {
                    // NBD's error numbers are those of Linux.
                    return Err(io::Error::from_raw_os_error(number(&self.take(length)?[..4]) as i32));
                }
                (REPLY_MAGIC, kind, length) => chunk(self, kind, length)?,
                _ => return Err(garbled()),
            }
            if head[5] & 1 != 0 {
                return Ok(());
            }
        }
    }

    pub(super) fn read(&mut self, at: u64, bytes: u64) -> io::Result<Vec<u8>> {
        let (mut data, mut received) = (vec![0; bytes as usize], 0);
        self.request((0, COMMAND_READ), (at, bytes), |nbd, kind, length| {
            match (kind, length) {
                (REPLY_HOLE, 12) => received += number(&nbd.take(12)?[8..]),
                (REPLY_DATA, 8..) => {
                    let start = number(&nbd.take(8)?).checked_sub(at).ok_or_else(garbled)? as usize;
                    let part = data.get_mut(start..).and_then(|rest| rest.get_mut(..length as usize - 8));
                    nbd.socket.read_exact(part.ok_or_else(garbled)?)?;
                    received += length - 8;
                }
                _ => return Err(garbled()),
            }
            Ok(())
        })?;
        if received == bytes { Ok(data) } else { Err(garbled()) }
    }

    /// Returns the end of the range that begins at an offset and has one status, and that status.
    pub(super) fn status(&mut self, at: u64) -> io::Result<(u64, u64)> {
        let (bytes, mut found) = (STATUS_BYTES_MAXIMUM.min(self.bytes - at), None);
        self.request((FLAG_ONE, COMMAND_BLOCK_STATUS), (at, bytes), |nbd, kind, length| {
            let data = nbd.take(length)?;
            found = data
                .get(4..12)
                .filter(|_| kind == REPLY_BLOCK_STATUS)
                .map(|range| (at + number(&range[..4]), number(&range[4..])));
            Ok(())
        })?;
        found.ok_or_else(garbled)
    }
}
