//! Connects a client to the host service or to a VM's console, on this host or on another.
//!
//! Between hosts, both are sessions of the RPC (`hafen_rpc`), over the peer port or over the sockets of a [`crate::Network`]. Only
//! the daemon that the client connects to checks its rights. That daemon also sends the session's first frame, so a client cannot
//! reach the peer service.
//!
//! Agents offer consoles as sockets in a folder (`hafen_resource_agents::consoles`).

pub(crate) mod helper;
mod readers;
mod released;
mod server;
#[cfg(test)]
mod tests;

use std::io::{self, Cursor};
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_api::{ConsoleKind, ErrorCode, Failure, Request};
use hafen_bus::streams::{BoxStream, ByteStream};
use hafen_operations::hypervisor::OpenConsole;
use hafen_peer::{Credentials, PeerAccess, RPC_ALPN, StreamConnector, wire};
use hafen_rpc::frame::HANDSHAKE_BYTES_MAXIMUM;
use hafen_rpc::{Caller, FailureClass, Open, Response, RpcError, Welcome};
use hafen_system::{Host, HostError, Paths};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

use self::readers::OpenReads;
use self::released::TunnelRequest;
pub(crate) use self::server::SessionServer;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a reader, because a page is waiting.
const READER_CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// A side that accepts no data for this long is disconnected, because the VM blocks on its serial port meanwhile.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Size of the buffers between a client and what it is connected to.
const BUFFER_BYTES: usize = 16 << 10;
/// The beginning of a shared socket's name, for the RPC and for the tunnel of the previous release.
const RPC_SOCKET: &str = "rpc";
const RELEASED_SOCKET: &str = "consoles";

/// Connects to host services and consoles, on this host and on others.
#[derive(Debug, Clone)]
pub(crate) struct Consoles {
    host: String,
    /// Folder of this host's console sockets.
    folder: PathBuf,
    /// The folder of the sockets between hosts, if they do not use the peer port.
    shared: Option<PathBuf>,
    server: SessionServer,
    reads: OpenReads,
}

/// A new connection to another daemon, by the protocol that it has selected.
enum Connection {
    Rpc(BoxStream),
    Released(BoxStream),
}

impl Consoles {
    /// Sets up console access. With a shared folder, also starts listening there for other hosts.
    pub(crate) fn open_to_others(host: &str, folder: PathBuf, shared: Option<PathBuf>) -> Self {
        let (server, reads) = (SessionServer::new(folder.clone()), OpenReads::default());
        let consoles = Self { host: host.to_owned(), folder, shared, server: server.clone(), reads };
        let listen = |protocol: &str, serve: fn(&SessionServer, UnixStream)| {
            let Some(socket) = consoles.shared_socket(protocol, host) else { return };
            let _ = std::fs::remove_file(&socket);
            match UnixListener::bind(&socket) {
                Ok(listener) => drop(tokio::spawn(server.clone().accept(listener, serve))),
                Err(error) => tracing::warn!("other hosts cannot use this host's consoles: {error}"),
            }
        };
        listen(RPC_SOCKET, SessionServer::serve_socket);
        listen(RELEASED_SOCKET, |server, stream| server.serve_released(stream));
        consoles
    }

    fn shared_socket(&self, protocol: &str, host: &str) -> Option<PathBuf> {
        self.shared.as_ref().map(|folder| folder.join(format!("{protocol}-{host}.sock")))
    }

    /// Connects to the console or the host service that a request names.
    pub(crate) async fn open(&self, request: Request) -> Result<BoxStream, Failure> {
        match request {
            Request::Console { resource, host, kind } => match host.filter(|host| *host != self.host) {
                None => console_here(&self.folder, &resource, kind).await.map_err(not_found),
                Some(host) => {
                    within(CONNECT_TIMEOUT, &host, self.console_there(&host, OpenConsole { resource, kind }))
                        .await
                }
            },
            Request::Rpc { host } if host == self.host => {
                let ((client, session), folder) = (tokio::io::duplex(BUFFER_BYTES), self.folder.clone());
                tokio::spawn(async move { server::serve(session, &folder).await });
                Ok(Box::new(client))
            }
            Request::Rpc { host } => {
                within(CONNECT_TIMEOUT, &host, self.session_there(&host, Caller::Client)).await
            }
            Request::ReadRpc { host } => self.reader_session(&host).await,
            Request::Hypervisor { host } if host == self.host => released::hypervisor(),
            Request::Hypervisor { host } => {
                within(CONNECT_TIMEOUT, &host, self.released_session_there(&host)).await
            }
            _ => Err(unreachable(&self.host, "the request names no console")),
        }
    }

    async fn reader_session(&self, host: &str) -> Result<BoxStream, Failure> {
        let slot = self.reads.reserve(host)?;
        if host != self.host {
            let opening = self.session_there(host, Caller::Reader);
            return Ok(slot.carry(within(READER_CONNECT_TIMEOUT, host, opening).await?));
        }
        let (client, session) = tokio::io::duplex(BUFFER_BYTES);
        self.server.serve_reader(session);
        Ok(slot.carry(Box::new(client)))
    }

    async fn console_there(&self, host: &str, call: OpenConsole) -> io::Result<Result<BoxStream, Failure>> {
        match self.connect(host, true).await? {
            Connection::Rpc(mut stream) => {
                handshake(&mut stream, Caller::Client).await?;
                let request = wire::encode(&hafen_rpc::Request::of(&call).map_err(io::Error::other)?)?;
                wire::send(&mut stream, &request).await?;
                let response: Response<()> = wire::receive_as(&mut stream, HANDSHAKE_BYTES_MAXIMUM).await?;
                Ok(response.map(|()| stream).map_err(not_found))
            }
            Connection::Released(stream) => {
                released::open(stream, &TunnelRequest { resource: call.resource, kind: Some(call.kind) })
                    .await
            }
        }
    }

    async fn session_there(&self, host: &str, caller: Caller) -> io::Result<Result<BoxStream, Failure>> {
        let Connection::Rpc(mut stream) = self.connect(host, true).await? else {
            let (message, hint) =
                (format!("{host} has an earlier release of Hafen"), "Upgrade it".to_owned());
            return Ok(Err(Failure { kind: ErrorCode::Version, message, hint }));
        };
        // The welcome proves that the host answers. The client gets it as the session's first bytes.
        let welcome = wire::encode(&Response::Ok(handshake(&mut stream, caller).await?))?;
        let (read, write) = tokio::io::split(stream);
        Ok(Ok(Box::new(tokio::io::join(AsyncReadExt::chain(Cursor::new(welcome), read), write))))
    }

    async fn released_session_there(&self, host: &str) -> io::Result<Result<BoxStream, Failure>> {
        let (Connection::Rpc(stream) | Connection::Released(stream)) = self.connect(host, false).await?;
        released::open(stream, &TunnelRequest::default()).await
    }

    /// Connects to another daemon. It selects the RPC if that is offered, and if its release has it.
    async fn connect(&self, host: &str, offers_rpc: bool) -> io::Result<Connection> {
        let Some((rpc, released)) =
            self.shared_socket(RPC_SOCKET, host).zip(self.shared_socket(RELEASED_SOCKET, host))
        else {
            let connector =
                if offers_rpc { StreamConnector::for_sessions } else { StreamConnector::for_consoles };
            return connect_to_peer_port(host, connector).await;
        };
        if offers_rpc && let Ok(stream) = UnixStream::connect(rpc).await {
            return Ok(Connection::Rpc(Box::new(stream)));
        }
        Ok(Connection::Released(Box::new(UnixStream::connect(released).await?)))
    }
}

/// Opens a client's session on a new connection, and returns the other host's methods.
async fn handshake(stream: &mut BoxStream, caller: Caller) -> io::Result<Welcome> {
    let open = wire::encode(&Open { caller })?;
    wire::send(stream, &open).await?;
    let welcome: Response<Welcome> = wire::receive_as(stream, HANDSHAKE_BYTES_MAXIMUM).await?;
    welcome.map_err(|error| io::Error::other(error.message))
}

/// Limits the time for opening a session on another host, and reports an I/O error as that host being unreachable.
async fn within(
    limit: Duration,
    host: &str,
    opening: impl Future<Output = io::Result<Result<BoxStream, Failure>>>,
) -> Result<BoxStream, Failure> {
    match timeout(limit, opening).await {
        Ok(Ok(opened)) => opened,
        Ok(Err(error)) => Err(unreachable(host, &error.to_string())),
        Err(_) => Err(unreachable(host, "it does not answer")),
    }
}

async fn connect_to_peer_port(
    name: &str,
    connector: fn(&Credentials) -> Result<StreamConnector, HostError>,
) -> io::Result<Connection> {
    let name = name.to_owned();
    let found = tokio::task::spawn_blocking(move || {
        let host = Host::this(Paths::default())?;
        let conf = host.corosync_conf()?;
        let node = conf.nodes().into_iter().find(|node| node.name == name);
        let targets = node.map_or(Ok(Vec::new()), |node| host.targets(&node))?;
        Ok::<_, HostError>((connector(&host.credentials()?)?, targets))
    });
    let (connector, targets) = found.await?.map_err(io::Error::other)?;
    let mut last = io::Error::new(io::ErrorKind::NotFound, "it is not in the nodelist");
    for target in targets {
        match connector.connect(target.id, target.address).await {
            Ok(stream) if stream.get_ref().1.alpn_protocol() == Some(RPC_ALPN) => {
                return Ok(Connection::Rpc(Box::new(stream)));
            }
            Ok(stream) => return Ok(Connection::Released(Box::new(stream))),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Connects to a console on this host.
async fn console_here(folder: &Path, resource: &str, kind: ConsoleKind) -> Response<BoxStream> {
    let is_name = !resource.starts_with('.') && !resource.contains('/');
    if is_name && let Ok(stream) = UnixStream::connect(folder.join(resource).join(kind.name())).await {
        return Ok(Box::new(stream));
    }
    match timeout(CONNECT_TIMEOUT, of_guest(resource, kind)).await {
        Ok(Ok(Ok(stream))) => Ok(Box::new(stream)),
        Ok(Ok(Err(error))) if !error.message.is_empty() => Err(error),
        _ => {
            let hint = match kind {
                ConsoleKind::Serial => "With ocf:hafen:qemu, give it the parameter 'serial', then restart it",
                ConsoleKind::Screen => {
                    "With ocf:hafen:qemu, give it the parameter 'screen=true', then restart it"
                }
            };
            let message = format!("{resource} offers no {} console here", kind.name());
            Err(RpcError { hint: hint.to_owned(), ..RpcError::new(FailureClass::Input, message) })
        }
    }
}

/// Connects to the console of a libvirt or xl VM. The inner error is the reason why it has none.
async fn of_guest(resource: &str, kind: ConsoleKind) -> io::Result<Response<UnixStream>> {
    let mut stream = helper::start()?;
    let response = helper::call(&mut stream, &OpenConsole { resource: resource.to_owned(), kind }).await?;
    Ok(response.map(|()| stream))
}

/// Converts the reason why a console cannot be opened.
fn not_found(error: RpcError) -> Failure {
    Failure { kind: ErrorCode::NotFound, message: error.message, hint: error.hint }
}

fn unreachable(host: &str, why: &str) -> Failure {
    Failure {
        kind: ErrorCode::Unreachable,
        message: format!("{host} cannot be reached: {why}"),
        hint: "Check that the daemon of that host is running, and has the same version as this one"
            .to_owned(),
    }
}

/// Copies data in both directions, until one side closes or stalls.
pub(crate) async fn carry(one: impl ByteStream, other: impl ByteStream) {
    let (one_reads, one_writes) = tokio::io::split(one);
    let (other_reads, other_writes) = tokio::io::split(other);
    tokio::select! {
        () = carry_one_way(one_reads, other_writes) => {}
        () = carry_one_way(other_reads, one_writes) => {}
    }
}

async fn carry_one_way(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    let mut buffer = vec![0; BUFFER_BYTES];
    while let Ok(length @ 1..) = from.read(&mut buffer).await {
        let taken = timeout(STALL_TIMEOUT, async {
            to.write_all(&buffer[..length]).await?;
            to.flush().await
        });
        if !matches!(taken.await, Ok(Ok(()))) {
            return;
        }
    }
}
