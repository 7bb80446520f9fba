//! Keeps a lab host in the ring, by a connection to the hub that stays open while the host runs.
//!
//! With Corosync, a host stays in the ring when its daemon dies. To match that, the host's init process holds this connection. A
//! power cut closes it, and the hub reports the host as gone.

use std::convert::Infallible;
use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::thread;
use std::time::Duration;

use hafen_protocol::HostId;

use crate::wire::{FRAME_BYTES_MAXIMUM, FromHub, ToHub};

/// Delay before reconnecting to the hub.
const RETRY: Duration = Duration::from_millis(50);

/// Keeps a host in the ring until it is dropped.
#[derive(Debug)]
pub struct RingAgent {
    stream: UnixStream,
}

impl RingAgent {
    /// Adds the host to the ring, and returns when the hub has accepted it.
    ///
    /// # Errors
    /// If the hub is unreachable or refuses. The error has the hub's reason.
    pub fn connect(socket: &Path, host: HostId) -> io::Result<RingAgent> {
        let mut stream = UnixStream::connect(socket)?;
        stream.write_all(&ToHub::Ring(host).to_bytes())?;
        let mut agent = RingAgent { stream };
        match agent.read()? {
            FromHub::Accepted => Ok(agent),
            FromHub::Refused(reason) => Err(io::Error::other(reason)),
            _ => Err(io::Error::from(io::ErrorKind::InvalidData)),
        }
    }

    /// Blocks until the hub closes the connection, and returns the reason.
    pub fn wait(mut self) -> String {
        match self.read() {
            Ok(FromHub::Refused(reason)) => reason,
            Ok(_) => "the hub sent what no ring connection expects".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    fn read(&mut self) -> io::Result<FromHub> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        if length > FRAME_BYTES_MAXIMUM {
            return Err(io::Error::from(io::ErrorKind::InvalidData));
        }
        let mut bytes = vec![0; length];
        self.stream.read_exact(&mut bytes)?;
        FromHub::parse(&bytes).map_err(io::Error::other)
    }
}

/// Keeps the host in the ring for ever, also across restarts of the hub. Blocks, so run it in a thread of the host's init
/// process.
pub fn hold(socket: &Path, host: HostId) -> Infallible {
    loop {
        if let Ok(agent) = RingAgent::connect(socket, host) {
            let reason = agent.wait();
            tracing::warn!(%host, reason, "the ring connection ended");
        }
        thread::sleep(RETRY);
    }
}
