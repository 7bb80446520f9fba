//! The daemon's side of the executor's socket.

use std::io::{self, Read, Write};
use std::path::Path;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

use crate::connection::{Opening, Trial};
use crate::frame::{FrameReader, PREFIX_BYTES, encode};
use crate::watchdog::{TimeoutSpec, WatchdogState};
use crate::wire::{ExecutorEvent, ExecutorRequest, OperationKey, PROTOCOL_VERSION};

/// Timeout for the reply to [`inspect_watchdog`]. Arming and disarming may take 3 s each.
const INSPECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// Size limit of that reply.
const INSPECTION_LIMIT_BYTES: u64 = 64 * 1024;

/// An error in communicating with the executor.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("the connection to the executor: {0}")]
    Io(#[from] io::Error),
    /// The executor has exited, or another daemon has replaced this one.
    #[error("the executor has closed the connection")]
    Closed,
    /// The executor has rejected this daemon.
    #[error("the executor refuses the connection: {0}")]
    Rejected(String),
    /// The executor's first event was neither a welcome nor a rejection.
    #[error("the executor does not keep to the protocol: it began with {0}")]
    Unexpected(String),
}

/// The contents of the executor's first event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExecutorWelcome {
    pub executor_pid: u32,
    /// The kernel's boot ID.
    pub boot_id: String,
    /// See [`ExecutorEvent::ExecutorWelcome`].
    pub recovered: Vec<OperationKey>,
    /// Records of the journal that could not be read.
    pub journal_records_lost: u64,
    knows_monitor_now: bool,
    knows_abort: bool,
}

impl ExecutorWelcome {
    /// Whether this executor knows a request. One of an earlier release would end the connection.
    pub fn knows(&self, request: &ExecutorRequest) -> bool {
        match request {
            ExecutorRequest::MonitorNow { .. } => self.knows_monitor_now,
            ExecutorRequest::Abort { .. } => self.knows_abort,
            _ => true,
        }
    }
}

/// Sends requests.
#[derive(Debug)]
pub struct RequestSender(OwnedWriteHalf);

/// Receives events.
#[derive(Debug)]
pub struct EventReceiver(FrameReader<OwnedReadHalf>);

/// Connects to the executor's socket. Returns after its welcome; unacknowledged results are the first events.
pub async fn connect(socket: &Path) -> Result<(RequestSender, EventReceiver, ExecutorWelcome), ClientError> {
    let (read, write) = UnixStream::connect(socket).await?.into_split();
    let (mut sender, mut receiver) = (RequestSender(write), EventReceiver(FrameReader::new(read)));
    sender.send(&ExecutorRequest::Hello { protocol: PROTOCOL_VERSION }).await?;
    match receiver.receive().await? {
        ExecutorEvent::Welcome {
            protocol: PROTOCOL_VERSION,
            executor_pid,
            boot_id,
            recovered,
            journal_records_lost,
            knows_monitor_now,
            knows_abort,
        } => {
            let welcome = ExecutorWelcome {
                executor_pid,
                boot_id,
                recovered,
                journal_records_lost,
                knows_monitor_now,
                knows_abort,
            };
            Ok((sender, receiver, welcome))
        }
        ExecutorEvent::Rejected { reason } => Err(ClientError::Rejected(reason)),
        other => Err(ClientError::Unexpected(format!("{other:?}"))),
    }
}

/// Asks the executor for the state of its watchdog, without disturbing its daemon. Blocks. With `trial`, a watchdog that no host
/// relies on is armed and disarmed again, which shows whether it works and which timeout it takes.
///
/// # Errors
/// `Unsupported` for the executor of an earlier release.
pub fn inspect_watchdog(socket: &Path, trial: Option<TimeoutSpec>) -> io::Result<WatchdogState> {
    let mut stream = std::os::unix::net::UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(INSPECTION_TIMEOUT))?;
    stream.write_all(&encode(&Opening::Inspection { inspect_watchdog: Trial { timeout: trial } })?)?;
    let mut frame = Vec::new();
    stream.take(INSPECTION_LIMIT_BYTES).read_to_end(&mut frame)?;
    let old =
        || io::Error::new(io::ErrorKind::Unsupported, "the executor is still that of an earlier release");
    Ok(serde_json::from_slice(frame.get(PREFIX_BYTES..).ok_or_else(old)?)?)
}

impl RequestSender {
    /// Sends one request. The future is not cancel-safe: dropping it can leave half a frame on the socket.
    pub async fn send(&mut self, request: &ExecutorRequest) -> Result<(), ClientError> {
        Ok(self.0.write_all(&encode(request)?).await?)
    }
}

impl EventReceiver {
    /// Returns the next event. The future is cancel-safe.
    pub async fn receive(&mut self) -> Result<ExecutorEvent, ClientError> {
        self.0.next().await?.ok_or(ClientError::Closed)
    }
}
