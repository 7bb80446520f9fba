//! Readiness notification: a service sends the datagram `READY=1` to the socket in `NOTIFY_SOCKET`.

use std::fs;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;

use rustix::fd::BorrowedFd;

/// Directory of the notification sockets.
const FOLDER: &str = "/run/notify";
/// Size of the receive buffer. Longer messages are truncated.
const MESSAGE_BYTES: usize = 4096;

/// The notification socket for one run of a service.
pub(super) struct Notifications {
    socket: Option<(UnixDatagram, PathBuf)>,
}

impl Notifications {
    /// Opens the socket. A service that does not notify gets none, and is ready at once.
    pub(super) fn open(service: &str, notifies: bool) -> io::Result<Self> {
        if !notifies {
            return Ok(Self { socket: None });
        }
        fs::create_dir_all(FOLDER)?;
        let path = PathBuf::from(FOLDER).join(service);
        // Remove the socket of an earlier run.
        let _ = fs::remove_file(&path);
        let socket = UnixDatagram::bind(&path)?;
        socket.set_nonblocking(true)?;
        Ok(Self { socket: Some((socket, path)) })
    }

    /// Returns the environment variable that passes the socket to the service.
    pub(super) fn variable(&self) -> Option<(&'static str, &PathBuf)> {
        self.socket.as_ref().map(|(_, path)| ("NOTIFY_SOCKET", path))
    }

    /// Returns the descriptor to poll.
    pub(super) fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.socket.as_ref().map(|(socket, _)| socket.as_fd())
    }

    /// Whether the service is ready.
    pub(super) fn is_ready(&self) -> bool {
        let Some((socket, _)) = &self.socket else { return true };
        let mut message = [0; MESSAGE_BYTES];
        while let Ok(length) = socket.recv(&mut message) {
            if message[..length].split(|byte| *byte == b'\n').any(|line| line == b"READY=1") {
                return true;
            }
        }
        false
    }
}
