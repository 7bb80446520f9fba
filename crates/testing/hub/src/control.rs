//! The control protocol of the lab's hub, for users and tests: one line of JSON for each request and reply on its control socket.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use hafen_protocol::{HostId, Incarnation};
use serde::{Deserialize, Serialize};

pub const LINE_BYTES_MAXIMUM: usize = 64 << 10;

/// Timeout for the hub's reply.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A request to the hub.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "command")]
pub enum Control {
    /// Requests the hosts, rings and cut links.
    Status,
    /// Cuts a host off from one other host, or from all.
    Cut {
        host: HostId,
        /// The other end of the link. `None` means all links of the host.
        other: Option<HostId>,
    },
    /// Restores one link, all links of a host, or all links.
    Heal {
        /// `None` means all hosts.
        host: Option<HostId>,
        /// The other end of the link. `None` means all links of the host.
        other: Option<HostId>,
    },
    /// Splits the network, so that hosts reach only those in the same part.
    Partition {
        /// The hosts of each part. A host that is in no part is isolated.
        parts: Vec<BTreeSet<HostId>>,
    },
    /// Reports that a host has lost power: it leaves the ring, and its connections are closed. A host that is still running
    /// rejoins with its next ring connection.
    HostDown { host: HostId },
    /// Sets the time that it takes to detect the loss of a host or link.
    Detection { minimum_ms: u64, maximum_ms: u64 },
}

/// A reply of the hub.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "reply")]
pub enum ControlReply {
    Done,
    Failed { message: String },
    Status(HubStatus),
}

/// The hub's view of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HubStatus {
    /// The seed of the sequencer.
    pub seed: u64,
    pub configured: BTreeSet<HostId>,
    /// The hosts with a ring connection.
    pub up: BTreeSet<HostId>,
    /// The daemons with a connection.
    pub daemons: Vec<(HostId, Incarnation)>,
    pub rings: Vec<RingStatus>,
    pub cuts: Vec<(HostId, HostId)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingStatus {
    pub sequence: u64,
    /// The host that formed it.
    pub representative: HostId,
    /// Its current hosts.
    pub hosts: BTreeSet<HostId>,
    pub quorate: bool,
}

/// Sends a request to the hub, and waits for the reply.
///
/// # Errors
/// If the hub is unreachable, does not reply within five seconds, or sends an invalid reply.
pub fn request(socket: &Path, control: &Control) -> io::Result<ControlReply> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    stream.set_write_timeout(Some(ANSWER_TIMEOUT))?;
    let mut line = serde_json::to_vec(control)?;
    line.push(b'\n');
    stream.write_all(&line)?;
    let mut answer = String::new();
    BufReader::new(stream).read_line(&mut answer)?;
    serde_json::from_str(&answer).map_err(io::Error::from)
}
