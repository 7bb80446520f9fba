//! Proxies a client's connection to a VM's console, on whichever host the VM runs.
//!
//! Agents offer consoles as sockets in a folder (`hafen_resource_agents::consoles`). Between hosts, the data goes over the peer port, or
//! over the sockets of a [`crate::Network`]. Only the daemon that the client connects to checks its rights.
//!
//! A session with a host's hypervisor takes the same path, and ends at a helper process (`hafen_host_service`).

use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use hafen_api::{ConsoleKind, ErrorCode, Failure, Request};
use hafen_bus::streams::{BoxStream, ByteStream};
use hafen_operations::hypervisor::HypervisorRequest;
use hafen_peer::{PeerAccess, StreamConnector};
use hafen_system::{Host, HostError, Paths};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::process::Command;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Limit of concurrent console connections from other hosts.
const CONSOLES_MAXIMUM: usize = 64;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A side that accepts no data for this long is disconnected, because the VM blocks on its serial port meanwhile.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Size limit of a request or reply line.
const LINE_BYTES_MAXIMUM: u64 = 4096;

/// A request from one host to another, as a line of JSON. The reply is a line with a `Result<(), Failure>`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct ConsoleRequest {
    resource: String,
    /// `None` requests a session with the hypervisor.
    kind: Option<ConsoleKind>,
}

/// Connects to consoles on this host and on others.
#[derive(Debug, Clone)]
pub(crate) struct Consoles {
    host: String,
    /// Folder of this host's console sockets.
    folder: PathBuf,
    /// The folder of the sockets between hosts, if they do not use the peer port.
    shared: Option<PathBuf>,
}

impl Consoles {
    /// Sets up console access. With a shared folder, also starts listening there for other hosts.
    pub(crate) fn open_to_others(host: &str, folder: PathBuf, shared: Option<PathBuf>) -> Self {
        let consoles = Self { host: host.to_owned(), folder, shared };
        if let Some(socket) = consoles.shared_socket(host) {
            let _ = std::fs::remove_file(&socket);
            match UnixListener::bind(&socket) {
                Ok(listener) => drop(tokio::spawn(accept(listener, consoles.folder.clone()))),
                Err(error) => tracing::warn!("other hosts cannot use this host's consoles: {error}"),
            }
        }
        consoles
    }

    fn shared_socket(&self, host: &str) -> Option<PathBuf> {
        self.shared.as_ref().map(|folder| folder.join(format!("consoles-{host}.sock")))
    }

    /// Connects to the console or the hypervisor that a request names.
    pub(crate) async fn open(&self, request: Request) -> Result<BoxStream, Failure> {
        let (host, wanted) = match request {
            Request::Console { resource, host, kind } => {
                (host, ConsoleRequest { resource, kind: Some(kind) })
            }
            Request::Hypervisor { host } => (Some(host), ConsoleRequest::default()),
            _ => return Err(unreachable(&self.host, "the request names no console")),
        };
        match host.as_deref().filter(|host| *host != self.host) {
            None => here(&self.folder, &wanted).await,
            Some(host) => {
                let connected = timeout(CONNECT_TIMEOUT, self.there(host, &wanted)).await;
                connected.unwrap_or_else(|_| Err(unreachable(host, "it does not answer")))
            }
        }
    }

    async fn there(&self, host: &str, wanted: &ConsoleRequest) -> Result<BoxStream, Failure> {
        let failed = |error: io::Error| unreachable(host, &error.to_string());
        let mut stream: BoxStream = match self.shared_socket(host) {
            Some(socket) => Box::new(UnixStream::connect(socket).await.map_err(failed)?),
            None => connect(host).await.map_err(failed)?,
        };
        send(&mut stream, wanted).await.map_err(failed)?;
        receive::<Result<(), Failure>>(&mut stream).await.map_err(failed)?.map(|()| stream)
    }
}

/// Opens a stream to another host's peer port.
async fn connect(name: &str) -> io::Result<BoxStream> {
    let name = name.to_owned();
    let found = tokio::task::spawn_blocking(move || {
        let host = Host::this(Paths::default())?;
        let conf = host.corosync_conf()?;
        let node = conf.nodes().into_iter().find(|node| node.name == name);
        let targets = node.map_or(Ok(Vec::new()), |node| host.targets(&node))?;
        Ok::<_, HostError>((StreamConnector::for_consoles(&host.credentials()?)?, targets))
    });
    let (connector, targets) = found.await?.map_err(io::Error::other)?;
    let mut last = io::Error::new(io::ErrorKind::NotFound, "it is not in the nodelist");
    for target in targets {
        match connector.connect(target.id, target.address).await {
            Ok(stream) => return Ok(Box::new(stream)),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Connects to a console or to the hypervisor on this host.
async fn here(folder: &Path, wanted: &ConsoleRequest) -> Result<BoxStream, Failure> {
    let failure = |kind, message, hint: &str| Failure { kind, message, hint: hint.to_owned() };
    let ConsoleRequest { resource, kind: Some(kind) } = wanted else {
        let failed =
            |error| failure(ErrorCode::Busy, format!("cannot ask the hypervisor: {error}"), "Try again");
        return Ok(Box::new(hypervisor().map_err(failed)?));
    };
    let is_name = !resource.starts_with('.') && !resource.contains('/');
    if is_name && let Ok(stream) = UnixStream::connect(folder.join(resource).join(kind.name())).await {
        return Ok(Box::new(stream));
    }
    match timeout(CONNECT_TIMEOUT, of_guest(resource, *kind)).await {
        Ok(Ok(Ok(stream))) => Ok(Box::new(stream)),
        Ok(Ok(Err(why))) if !why.is_empty() => Err(failure(ErrorCode::NotFound, why, "")),
        _ => Err(failure(
            ErrorCode::NotFound,
            format!("{resource} offers no {} console here", kind.name()),
            match kind {
                ConsoleKind::Serial => "With ocf:hafen:qemu, give it the parameter 'serial', then restart it",
                ConsoleKind::Screen => {
                    "With ocf:hafen:qemu, give it the parameter 'screen=true', then restart it"
                }
            },
        )),
    }
}

/// Starts the helper process for a hypervisor session. It exits when the stream is closed.
pub(crate) fn hypervisor() -> io::Result<UnixStream> {
    let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
    // Even after an upgrade, this path is the daemon's own release.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("hafen").arg("hypervisor").env("PATH", hafen_agent_runner::TOOL_PATH).stderr(Stdio::null());
    let mut child =
        command.stdin(OwnedFd::from(theirs.try_clone()?)).stdout(OwnedFd::from(theirs)).spawn()?;
    tokio::spawn(async move { child.wait().await });
    ours.set_nonblocking(true)?;
    UnixStream::from_std(ours)
}

/// Connects to the console of a libvirt or xl VM. The inner error is the reason why it has none.
async fn of_guest(resource: &str, kind: ConsoleKind) -> io::Result<Result<UnixStream, String>> {
    let mut stream = hypervisor()?;
    send(&mut stream, &HypervisorRequest::Console(resource.to_owned(), kind)).await?;
    Ok(receive::<Result<(), String>>(&mut stream).await?.map(|()| stream))
}

fn unreachable(host: &str, why: &str) -> Failure {
    Failure {
        kind: ErrorCode::Unreachable,
        message: format!("{host} cannot be reached: {why}"),
        hint: "Check that the daemon of that host is running, and has the same version as this one"
            .to_owned(),
    }
}

async fn accept(listener: UnixListener, folder: PathBuf) {
    let console_server = ConsoleServer::new(folder);
    loop {
        match listener.accept().await {
            Ok((stream, _)) => console_server.serve(stream),
            // Out of file descriptors. Wait for a connection to close.
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Serves this host's consoles to other hosts.
pub(crate) struct ConsoleServer {
    folder: PathBuf,
    places: Arc<Semaphore>,
}

impl ConsoleServer {
    pub(crate) fn new(folder: PathBuf) -> Self {
        Self { folder, places: Arc::new(Semaphore::new(CONSOLES_MAXIMUM)) }
    }

    /// Connects another host to the console that it requests. Closes the stream if [`CONSOLES_MAXIMUM`] is reached.
    pub(crate) fn serve(&self, mut stream: impl ByteStream + 'static) {
        let Ok(place) = Arc::clone(&self.places).try_acquire_owned() else { return };
        let folder = self.folder.clone();
        tokio::spawn(async move {
            let _place = place;
            let wanted = timeout(CONNECT_TIMEOUT, receive::<ConsoleRequest>(&mut stream)).await??;
            match here(&folder, &wanted).await {
                Ok(console) => {
                    send(&mut stream, &Ok::<(), Failure>(())).await?;
                    carry(stream, console).await;
                }
                Err(failure) => send(&mut stream, &Err::<(), Failure>(failure)).await?,
            }
            Ok::<(), io::Error>(())
        });
    }
}

pub(crate) async fn send<T: Serialize>(stream: &mut (impl AsyncWrite + Unpin), what: &T) -> io::Result<()> {
    let mut line = serde_json::to_vec(what)?;
    line.push(b'\n');
    stream.write_all(&line).await?;
    stream.flush().await
}

/// Reads one line of JSON. It reads byte by byte, because the data after the line belongs to the console.
pub(crate) async fn receive<T: for<'a> Deserialize<'a>>(
    stream: &mut (impl AsyncRead + Unpin),
) -> io::Result<T> {
    let (mut line, mut stream) = (Vec::new(), stream.take(LINE_BYTES_MAXIMUM));
    loop {
        match stream.read_u8().await? {
            b'\n' => return Ok(serde_json::from_slice(&line)?),
            byte => line.push(byte),
        }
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
    let mut buffer = vec![0; 16 << 10];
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
