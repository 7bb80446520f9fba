//! Serves the sessions of clients, whether they come from this daemon's socket or from another host.
//!
//! The daemon answers the handshake, and opens consoles. The first call of any other method starts the helper process, and from
//! then on the daemon only copies bytes. It never holds or parses a large call, which would delay its event loop.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hafen_bus::streams::{BoxStream, ByteStream};
use hafen_operations::hypervisor::OpenConsole;
use hafen_peer::wire;
use hafen_rpc::frame::{self, CLIENT_BYTES_MAXIMUM, HANDSHAKE_BYTES_MAXIMUM};
use hafen_rpc::{Caller, FailureClass, Open, Request, Response, RpcError};
use serde_json::Value;
use tokio::io::AsyncReadExt;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::readers::ReadServer;
use super::{CONNECT_TIMEOUT, STALL_TIMEOUT, carry, console_here, helper, released};

/// Limit of concurrent sessions and consoles from other hosts.
const SESSIONS_MAXIMUM: usize = 64;
/// Size limit of a call that the daemon reads itself. A larger one goes to the helper unread.
pub(super) const ROUTED_BYTES_MAXIMUM: usize = 16 << 10;

/// Serves other hosts' clients.
#[derive(Debug, Clone)]
pub(crate) struct SessionServer {
    folder: Arc<Path>,
    slots: Arc<Semaphore>,
    readers: ReadServer,
}

impl SessionServer {
    pub(crate) fn new(folder: PathBuf) -> Self {
        let readers = ReadServer::new(hafen_host_service::readable(), helper::spawn);
        Self { folder: folder.into(), slots: Arc::new(Semaphore::new(SESSIONS_MAXIMUM)), readers }
    }

    /// Serves a reader's session whose first frame has been read. It does not count against [`SESSIONS_MAXIMUM`].
    pub(crate) fn serve_reader(&self, stream: impl ByteStream + 'static) {
        self.readers.serve(stream);
    }

    /// Serves a session whose first frame has been read.
    pub(crate) fn serve(&self, stream: impl ByteStream + 'static) {
        let folder = Arc::clone(&self.folder);
        self.spawn(async move { serve(stream, &folder).await });
    }

    /// Serves a session on a socket that stands in for the peer port.
    pub(super) fn serve_socket(&self, mut stream: UnixStream) {
        let (folder, readers) = (Arc::clone(&self.folder), self.readers.clone());
        self.spawn(async move {
            let open: Open =
                timeout(CONNECT_TIMEOUT, wire::receive_as(&mut stream, HANDSHAKE_BYTES_MAXIMUM)).await??;
            match open.caller {
                Caller::Client => serve(stream, &folder).await,
                Caller::Reader => {
                    readers.serve(stream);
                    Ok(())
                }
                Caller::Host => {
                    respond(&mut stream, Err(RpcError::not_understood("there is no peer service"))).await
                }
            }
        });
    }

    /// Serves a tunnel of the previous release.
    pub(crate) fn serve_released(&self, stream: impl ByteStream + 'static) {
        let folder = Arc::clone(&self.folder);
        self.spawn(async move { released::serve(stream, &folder).await });
    }

    /// Runs a session in a task. Drops it, which closes its stream, if [`SESSIONS_MAXIMUM`] is reached.
    fn spawn(&self, session: impl Future<Output = io::Result<()>> + Send + 'static) {
        let Ok(slot) = Arc::clone(&self.slots).try_acquire_owned() else { return };
        tokio::spawn(async move {
            // An I/O error concerns only the client.
            let _ = session.await;
            drop(slot);
        });
    }

    /// Passes each connection of a socket to `serve`.
    pub(super) async fn accept(self, listener: UnixListener, serve: fn(&Self, UnixStream)) {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => serve(&self, stream),
                // Out of file descriptors. Wait for a connection to close.
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    }
}

/// Sends the welcome, and routes the calls of a session until it ends. `folder` has the console sockets of agents.
pub(super) async fn serve(mut stream: impl ByteStream, folder: &Path) -> io::Result<()> {
    let welcome = hafen_host_service::welcome();
    respond(&mut stream, hafen_rpc::to_value(&welcome)).await?;
    loop {
        let head = stream.read_u32().await?.to_be_bytes();
        let length = match frame::length(head, CLIENT_BYTES_MAXIMUM) {
            Ok(length) => length,
            Err(error) => {
                return respond(&mut stream, Err(RpcError::new(FailureClass::Input, error.to_string())))
                    .await;
            }
        };
        let mut received = head.to_vec();
        if length > ROUTED_BYTES_MAXIMUM {
            return continue_in_helper(stream, &received).await;
        }
        received.resize(head.len() + length, 0);
        timeout(STALL_TIMEOUT, stream.read_exact(&mut received[head.len()..])).await??;
        let error = match Request::parse(&received[head.len()..]) {
            Ok(request) if request.is::<OpenConsole>() => match open_console(request, folder).await {
                Ok(console) => {
                    respond(&mut stream, Ok(Value::Null)).await?;
                    carry(stream, console).await;
                    return Ok(());
                }
                Err(error) => error,
            },
            Ok(request) if welcome.methods.contains(&request.method) => {
                return continue_in_helper(stream, &received).await;
            }
            Ok(request) => request.unknown(),
            Err(error) => error,
        };
        respond(&mut stream, Err(error)).await?;
    }
}

async fn open_console(request: Request, folder: &Path) -> Response<BoxStream> {
    let OpenConsole { resource, kind } = request.into_call()?;
    console_here(folder, &resource, kind).await
}

/// Hands the session over to a new helper process, beginning with the bytes that were received already.
async fn continue_in_helper(mut stream: impl ByteStream, received: &[u8]) -> io::Result<()> {
    match helper::start() {
        Ok(mut helper) => {
            timeout(STALL_TIMEOUT, wire::send(&mut helper, received)).await??;
            carry(stream, helper).await;
            Ok(())
        }
        Err(error) => {
            let message = format!("cannot start the host service ({error}). Try again");
            respond(&mut stream, Err(RpcError::new(FailureClass::Unreachable, message))).await
        }
    }
}

pub(super) async fn respond(stream: &mut impl ByteStream, response: Response) -> io::Result<()> {
    let frame = frame::encode_response(&response, HANDSHAKE_BYTES_MAXIMUM)?;
    timeout(STALL_TIMEOUT, wire::send(stream, &frame)).await?
}
