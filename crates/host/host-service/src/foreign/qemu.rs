//! Runs `qemu-img` on one piece of a foreign image. It gets a socket for the piece, and one for the target.

use std::io::{self, Read};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::thread;
use std::time::Duration;

use hafen_operations::hypervisor::{COPY_TIMEOUT, ImageFault};
use hafen_sys::{CommandHooks, Finished};
use hafen_vm_definition::{DiskFormat, Layer};
use rustix::net::sockopt::set_socket_send_buffer_size_force;
use serde_json::{Value, json};

use super::disk::Piece;
use super::nbd::{self, Answer, Export};
use super::target::Target;
use super::{Error, Outcome, joined};
use crate::files::Transfer;
use crate::sandbox::{self, Sandbox};

const HEADER_TIMEOUT: Duration = Duration::from_secs(60);
const CHECK_TIMEOUT: Duration = Duration::from_secs(480);
/// With room for two requests, neither side waits for the other.
const SOCKET_BUFFER_BYTES: usize = 4 << 20;
/// A file seems this much longer than it is. QEMU then asks for data that is cut off, instead of assuming zeros.
const PADDING_BYTES: u64 = 1 << 47;
/// The exit status of `qemu-img check` for an image that only wastes space.
const ONLY_LEAKS: i32 = 3;
/// A [`Target`] reads as zeros wherever nothing was written, also in a volume that had other data.
pub(super) const CONVERT: [&str; 4] = ["convert", "-n", "--target-is-zero", "--target-image-opts"];

/// Serves a piece.
struct Reading<'a> {
    piece: &'a Piece,
    is_padded: bool,
    transfer: &'a Transfer,
    /// The last read, if reads count as progress. Those of compressed data overlap.
    last: Option<Range<u64>>,
}

impl<'a> Reading<'a> {
    fn of(piece: &'a Piece, transfer: &'a Transfer) -> Self {
        Self { piece, is_padded: piece.ends_with_data, transfer, last: None }
    }

    /// The length of the file in whole sectors, as QEMU counts it.
    fn end(&self) -> u64 {
        self.piece.window.bytes.next_multiple_of(512)
    }
}

impl Export for Reading<'_> {
    const IS_WRITABLE: bool = false;

    fn size(&self) -> u64 {
        self.end() + if self.is_padded { PADDING_BYTES } else { 0 }
    }

    fn begin_read(&mut self, at: u64, bytes: u64) -> Outcome<Answer<'_>> {
        let (window, end) = (&self.piece.window, at + bytes);
        // QEMU reads a header without knowing its length.
        if at > 0 && end > self.end() {
            return Err(ImageFault::CutOff.into());
        }
        if at < self.piece.head.len() as u64 || end > window.bytes {
            return Ok(Answer::Buffer);
        }
        if window.next_data(at) >= end {
            return Ok(Answer::Zeros);
        }
        if let Some(last) = &mut self.last {
            self.transfer.advance(if last.contains(&at) { end.saturating_sub(last.end) } else { bytes })?;
            *last = at..end;
        }
        Ok(window.in_file(at).map_or(Answer::Buffer, |(file, offset)| Answer::File(file, offset)))
    }

    fn read(&mut self, buffer: &mut [u8], at: u64) -> Outcome<()> {
        self.piece.window.read(buffer, at)?;
        let head = self.piece.head.get(at as usize..).unwrap_or_default();
        let length = head.len().min(buffer.len());
        buffer[..length].copy_from_slice(&head[..length]);
        Ok(())
    }

    fn write(&mut self, _: &[u8], _: u64) -> Outcome<()> {
        Err(Error::Other("a source is never written".to_owned()))
    }

    fn extent(&self, at: u64) -> (u64, bool) {
        let window = &self.piece.window;
        let (end, is_hole) = match window.next_data(at) {
            _ if at >= window.bytes => return (self.size(), false),
            data if data > at => (data, true),
            _ => (window.next_hole(at), false),
        };
        (if end == window.bytes { self.end() } else { end }, is_hole)
    }
}

/// Passes one end of a new connection to a command. Returns the other end, and the descriptor's number in the command.
pub(super) fn connect(command: &mut Command) -> io::Result<(UnixStream, String)> {
    let (own, theirs) = UnixStream::pair()?;
    // Only root may exceed the system's limit. A smaller buffer is only slower.
    let _ = [&own, &theirs].map(|end| set_socket_send_buffer_size_force(end, SOCKET_BUFFER_BYTES));
    let number = theirs.as_raw_fd().to_string();
    command.pass_descriptor(theirs.into());
    Ok((own, number))
}

/// Runs a command on a piece. A conversion has `copy`: the number of bytes to copy, and the options of the target.
fn run(
    mut command: Command,
    mut reading: Reading<'_>,
    copy: Option<(u64, &str)>,
    timeout: Duration,
) -> Outcome<Finished> {
    let ((socket, number), transfer) = (connect(&mut command)?, reading.transfer);
    let file = json!({ "driver": "nbd", "server": { "type": "fd", "str": number } });
    let mut image = json!({ "driver": reading.piece.format.driver(), "backing": null, "file": file });
    if let Some((bytes, _)) = copy {
        image = json!({ "driver": "raw", "size": bytes, "file": image });
    }
    command.arg(format!("json:{image}")).args(copy.map(|(_, target)| target));
    thread::scope(|scope| {
        let server = scope.spawn(move || nbd::serve(socket, &mut reading));
        let sandbox = Sandbox { timeout, captures_output: true, ..Sandbox::default() };
        let finished = sandbox.run(command, &|| transfer.is_cancelled());
        joined(server)?;
        Ok(finished?)
    })
}

pub(super) fn qemu_img(arguments: &[&str]) -> Command {
    let mut command = sandbox::command("qemu-img");
    command.args(arguments);
    command
}

fn succeeded(finished: Finished) -> Outcome<Finished> {
    match finished.status.code() {
        Some(0) => Ok(finished),
        Some(_) => Err(ImageFault::Damaged(sandbox::reason(&finished)).into()),
        None => Err(Error::Other(format!("qemu-img has ended with {}", finished.status))),
    }
}

fn figure(finished: &Finished, name: &str) -> Option<u64> {
    serde_json::from_str::<Value>(&finished.stdout.text).ok()?.get(name)?.as_u64()
}

/// Returns the size that a guest sees.
pub(super) fn virtual_size(piece: &Piece, transfer: &Transfer) -> Outcome<u64> {
    let finished = succeeded(run(
        qemu_img(&["info", "--output=json"]),
        Reading::of(piece, transfer),
        None,
        HEADER_TIMEOUT,
    )?)?;
    figure(&finished, "virtual-size")
        .ok_or_else(|| Error::Other("qemu-img has not reported a size".to_owned()))
}

/// Checks the tables of a qcow2 or VMDK file.
pub(super) fn check(piece: &Piece, transfer: &Transfer) -> Outcome<()> {
    // The check takes memory in proportion to the file's length.
    let reading = Reading { is_padded: false, ..Reading::of(piece, transfer) };
    let finished = run(qemu_img(&["check", "--output=json"]), reading, None, CHECK_TIMEOUT)?;
    if finished.status.code() == Some(ONLY_LEAKS) { Ok(()) } else { succeeded(finished).map(drop) }
}

/// Decodes all data of a piece, and drops it.
pub(super) fn read_all(piece: &Piece, transfer: &Transfer) -> Outcome<()> {
    let nowhere = format!("driver=null-co,size={}", piece.bytes);
    let reading = Reading::of(piece, transfer);
    succeeded(run(qemu_img(&CONVERT), reading, Some((piece.bytes, nowhere.as_str())), COPY_TIMEOUT)?)
        .map(drop)
}

/// Copies the first `bytes` of a piece to the offset `at` of the empty disk in a target.
pub(super) fn convert(
    piece: &Piece,
    (at, bytes): (u64, u64),
    format: DiskFormat,
    target: &mut Target<'_>,
    transfer: &Transfer,
) -> Outcome<()> {
    let mut command = qemu_img(&CONVERT);
    let (socket, number) = connect(&mut command)?;
    let file = format!("file.file.driver=nbd,file.file.server.type=fd,file.file.server.str={number}");
    let options = format!("driver=raw,offset={at},size={bytes},file.driver={format},{file}");
    let reading = Reading { last: Some(0..0), ..Reading::of(piece, transfer) };
    thread::scope(|scope| {
        let server = scope.spawn(move || nbd::serve(socket, target));
        let finished = run(command, reading, Some((bytes, options.as_str())), COPY_TIMEOUT);
        joined(server)?;
        succeeded(finished?).map(drop)
    })
}

/// Returns the file of an empty qcow2 image of this size.
pub(super) fn empty_qcow2(bytes: u64, transfer: &Transfer) -> Outcome<Vec<u8>> {
    qcow2_above(None, bytes, transfer)
}

/// Like [`empty_qcow2`], with a header that names `backing`. That image is not opened.
pub(super) fn qcow2_above(backing: Option<&Layer>, bytes: u64, transfer: &Transfer) -> Outcome<Vec<u8>> {
    let mut file = hafen_sys::memory_file(&[])?;
    let passed = file.try_clone()?;
    let path = format!("/proc/self/fd/{}", passed.as_raw_fd());
    let mut command = qemu_img(&["create", "-q", "-f", "qcow2"]);
    command.args(
        backing.into_iter().flat_map(|layer| ["-u", "-F", layer.format.as_str(), "-b", layer.path.as_str()]),
    );
    command.args([path, bytes.to_string()]);
    command.pass_descriptor(passed.into());
    let finished = Sandbox { timeout: HEADER_TIMEOUT, ..Sandbox::default() }
        .run(command, &|| transfer.is_cancelled())?;
    if !finished.status.success() {
        return Err(Error::Other(format!("qemu-img has failed ({})", sandbox::reason(&finished))));
    }
    let mut image = Vec::new();
    file.read_to_end(&mut image)?;
    Ok(image)
}
