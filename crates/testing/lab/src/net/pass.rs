//! Passes a host's tap devices to the frame switch. The host's init creates them in its network namespace, and sends the
//! descriptors over the switch's socket. It keeps them open too, to pass them again if the switch restarts.

use std::io::{self, IoSlice, IoSliceMut, Read};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};

use super::Link;
use super::client::read_answer;
use super::wire::{REQUEST_BYTES_LIMIT, SwitchRequest};
use crate::LabError;

/// Limit of descriptors per request.
const DESCRIPTORS: usize = Link::ALL.len();
/// Timeout for the first attachment to the switch.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Keeps a host's interfaces attached to the switch while the process lives.
#[derive(Debug)]
pub struct Attachment {
    socket: PathBuf,
    host: String,
    devices: Vec<OwnedFd>,
}

impl Attachment {
    /// Creates the interfaces in the calling thread's network namespace, and attaches them to the switch.
    pub fn hold(socket: &Path, host: &str) -> Result<(), LabError> {
        let devices: io::Result<Vec<OwnedFd>> =
            Link::ALL.iter().map(|link| hafen_sys::create_tap(link.name())).collect();
        let devices = devices.map_err(LabError::system("make the interfaces of", host))?;
        let attachment = Self { socket: socket.to_owned(), host: host.to_owned(), devices };
        let deadline = Instant::now() + ATTACH_TIMEOUT;
        let connection = loop {
            match attachment.attach() {
                Ok(connection) => break connection,
                Err(error) if Instant::now() > deadline => {
                    return Err(LabError::system("plug the interfaces in at", socket)(error));
                }
                Err(_) => std::thread::sleep(RETRY_INTERVAL),
            }
        };
        let thread = std::thread::Builder::new().name("interfaces".to_owned());
        let started = thread.spawn(move || attachment.stay(connection));
        started.map(drop).map_err(LabError::system("start", "the thread of the interfaces"))
    }

    fn attach(&self) -> io::Result<UnixStream> {
        let stream = UnixStream::connect(&self.socket)?;
        stream.set_read_timeout(Some(ATTACH_TIMEOUT))?;
        let mut line = serde_json::to_vec(&SwitchRequest::Attach { host: self.host.clone() })?;
        line.push(b'\n');
        send_with(&stream, &line, &self.devices)?;
        match read_answer(&stream)?.error {
            None => Ok(stream),
            Some(error) => Err(io::Error::other(error)),
        }
    }

    /// Attaches the interfaces again whenever the switch has restarted. Never returns.
    fn stay(&self, mut connection: UnixStream) {
        loop {
            let _ = connection.set_read_timeout(None);
            // The switch sends nothing more, so this blocks until its process exits.
            let _ = connection.read(&mut [0]);
            connection = loop {
                std::thread::sleep(RETRY_INTERVAL);
                if let Ok(again) = self.attach() {
                    break again;
                }
            };
        }
    }
}

/// Sends bytes together with descriptors.
fn send_with(stream: &UnixStream, line: &[u8], descriptors: &[OwnedFd]) -> io::Result<()> {
    let descriptors: Vec<_> = descriptors.iter().map(AsFd::as_fd).collect();
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !control.push(SendAncillaryMessage::ScmRights(&descriptors)) {
        return Err(io::Error::other("too many descriptors for one message"));
    }
    let sent = sendmsg(stream, &[IoSlice::new(line)], &mut control, SendFlags::NOSIGNAL)?;
    if sent == line.len() { Ok(()) } else { Err(io::ErrorKind::WriteZero.into()) }
}

/// The received bytes and descriptors of a connection that are not processed yet.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    bytes: Vec<u8>,
    /// In the order of arrival.
    pub(super) descriptors: Vec<OwnedFd>,
}

impl Inbox {
    /// Returns the next line, or `None` at the end of the connection. Fails if a line is too long.
    pub(super) fn line(&mut self, stream: &UnixStream) -> io::Result<Option<Vec<u8>>> {
        loop {
            if let Some(end) = self.bytes.iter().position(|byte| *byte == b'\n') {
                return Ok(Some(self.bytes.drain(..=end).collect()));
            }
            if self.bytes.len() > REQUEST_BYTES_LIMIT {
                return Err(io::Error::other("a request is too long"));
            }
            if self.receive(stream)? == 0 {
                return Ok(None);
            }
        }
    }

    fn receive(&mut self, stream: &UnixStream) -> io::Result<usize> {
        let mut bytes = [0; 4096];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let received =
            recvmsg(stream, &mut [IoSliceMut::new(&mut bytes)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
        for message in control.drain() {
            if let RecvAncillaryMessage::ScmRights(descriptors) = message {
                self.descriptors.extend(descriptors);
            }
        }
        // No request needs more, and those of earlier requests have been taken.
        self.descriptors.truncate(DESCRIPTORS);
        self.bytes.extend_from_slice(&bytes[..received.bytes]);
        Ok(received.bytes)
    }
}
