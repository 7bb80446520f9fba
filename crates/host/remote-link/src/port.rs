//! The listening port of a remote node. It accepts only the hosts of its cluster.

use std::fmt::Debug;
use std::fs::{self, Permissions};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hafen_api::{Reply, Request};
use hafen_peer::slots::{ConnectionSlots, SlotLimits};
use hafen_peer::tls::{provider, unusable};
use hafen_peer::wire::{self, FRAME_BYTES_MAXIMUM};
use hafen_peer::{REMOTE_ALPN, pki};
use hafen_system::host::AUTHORITIES_FILE;
use hafen_system::{HostError, Paths, disk};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::{CERTIFICATE_FILE, Call, CallReply, KEY_FILE, container};

/// Limits of unauthenticated connections.
const LIMITS: SlotLimits = SlotLimits { total: 256, each: 64 };
/// Timeout for the handshake and the call together, and for each later frame.
const IO_TIMEOUT: Duration = Duration::from_secs(20);
/// Pause after a failed `accept`, such as when the system is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The listening port.
#[derive(Debug)]
pub struct RemotePort {
    /// Incoming calls.
    pub calls: mpsc::Receiver<(Call, Caller)>,
    folder: PathBuf,
}

/// A host that waits for its answer.
#[derive(Debug)]
pub struct Caller {
    /// A sequence number, in the order in which connections were accepted.
    pub number: u64,
    stream: Box<dyn Stream>,
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Debug {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send + Debug> Stream for T {}

impl RemotePort {
    /// Checks that this node has joined a cluster, and that its keys are usable. Returns their folder.
    pub fn check_keys(paths: &Paths) -> Result<PathBuf, HostError> {
        if !hafen_system::host::is_remote_node(paths) {
            let hint = "Run `hafen token --remote` on a host, and type its line here";
            return Err(HostError::state("this machine is not a remote node of a cluster", hint));
        }
        let folder = hafen_system::host::remote_folder(paths);
        server(&folder).map(|_| folder)
    }

    /// Listens on all addresses, in a task of the current runtime.
    ///
    /// # Errors
    ///
    /// This node has not joined a cluster, or the port is in use.
    pub async fn open(paths: &Paths, port: u16) -> Result<Self, HostError> {
        let folder = Self::check_keys(paths)?;
        let listener = match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
            Ok(listener) => Ok(listener),
            Err(_) => TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await,
        };
        let listener = listener.map_err(HostError::system("listen at", format!("port {port}")))?;
        let (sender, calls) = mpsc::channel(LIMITS.total);
        tokio::spawn(accept(listener, folder.clone(), sender));
        Ok(Self { calls, folder })
    }

    /// Listens on a Unix socket in a bundle's container, for calls from outside it.
    ///
    /// # Errors
    ///
    /// The shared folder is missing.
    pub fn open_in_container(paths: &Paths) -> Result<Self, HostError> {
        let socket = paths.at(container::FOLDER_INSIDE).join(container::SOCKET_FILE);
        let _ = fs::remove_file(&socket);
        let listener = UnixListener::bind(&socket)
            .and_then(|listener| {
                fs::set_permissions(&socket, Permissions::from_mode(0o600)).map(|()| listener)
            })
            .map_err(HostError::system("listen at", &socket))?;
        let (sender, calls) = mpsc::channel(LIMITS.total);
        tokio::spawn(accept_locally(listener, sender));
        Ok(Self { calls, folder: hafen_system::host::remote_folder(paths) })
    }

    /// Replaces the trusted CAs for new connections.
    ///
    /// # Errors
    ///
    /// The text has no valid certificates, or cannot be written.
    pub fn trust(&self, authorities: &str) -> Result<(), HostError> {
        roots(authorities.as_bytes())?;
        disk::write_whole(&self.folder.join(AUTHORITIES_FILE), authorities.as_bytes(), 0o644)
    }
}

fn roots(pem: &[u8]) -> Result<RootCertStore, HostError> {
    let mut roots = RootCertStore::empty();
    for authority in CertificateDer::pem_slice_iter(pem) {
        roots.add(authority.map_err(unusable)?).map_err(unusable)?;
    }
    if roots.is_empty() { Err(unusable("there is no authority")) } else { Ok(roots) }
}

/// Builds the TLS configuration. It is read for each connection, because a renewal changes the CAs.
fn server(folder: &Path) -> Result<Arc<ServerConfig>, HostError> {
    let read = |name| disk::read(&folder.join(name));
    let roots = Arc::new(roots(&read(AUTHORITIES_FILE)?)?);
    let verifier =
        WebPkiClientVerifier::builder_with_provider(roots, provider()).build().map_err(unusable)?;
    let certificate = pki::certificate(&read(CERTIFICATE_FILE)?, CERTIFICATE_FILE)?;
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(unusable)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(vec![certificate], pki::private_key(&read(KEY_FILE)?, KEY_FILE)?)
        .map_err(unusable)?;
    config.alpn_protocols = vec![REMOTE_ALPN.to_vec()];
    Ok(Arc::new(config))
}

async fn accept(listener: TcpListener, folder: PathBuf, calls: mpsc::Sender<(Call, Caller)>) {
    let slots = ConnectionSlots::new(LIMITS);
    for number in 1..=u64::MAX {
        let Ok((socket, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Some((slot, leave)) = slots.enter(from.ip().to_canonical()) else { continue };
        let (folder, calls) = (folder.clone(), calls.clone());
        tokio::spawn(async move {
            let accepted = tokio::select! {
                () = leave.notified() => return,
                accepted = timeout(IO_TIMEOUT, accept_call(socket, number, &folder)) => accepted,
            };
            drop(slot);
            if let Ok(Ok(call)) = accepted {
                let _ = calls.send(call).await;
            }
        });
    }
}

async fn accept_locally(listener: UnixListener, calls: mpsc::Sender<(Call, Caller)>) {
    for number in 1..=u64::MAX {
        let Ok((socket, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let (mut caller, calls) = (Caller { number, stream: Box::new(socket) }, calls.clone());
        tokio::spawn(async move {
            if let Ok(call) = caller.receive().await {
                let _ = calls.send((call, caller)).await;
            }
        });
    }
}

async fn accept_call(socket: TcpStream, number: u64, folder: &Path) -> io::Result<(Call, Caller)> {
    socket.set_nodelay(true)?;
    let stream = TlsAcceptor::from(server(folder).map_err(io::Error::other)?).accept(socket).await?;
    let chain = stream.get_ref().1.peer_certificates();
    chain.and_then(|chain| pki::host_of(chain.first()?)).ok_or(io::ErrorKind::PermissionDenied)?;
    let mut caller = Caller { number, stream: Box::new(stream) };
    Ok((caller.receive().await?, caller))
}

impl Caller {
    async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let bytes = timeout(IO_TIMEOUT, wire::receive(&mut self.stream, FRAME_BYTES_MAXIMUM)).await??;
        Ok(serde_json::from_slice(&bytes.ok_or(io::ErrorKind::UnexpectedEof)?)?)
    }

    async fn send(&mut self, answer: &CallReply) -> io::Result<()> {
        timeout(IO_TIMEOUT, wire::send(&mut self.stream, &wire::encode(answer)?)).await?
    }

    /// Sends a request to the cluster through the calling host.
    pub async fn ask(&mut self, request: Request) -> io::Result<Reply> {
        self.send(&CallReply::Question { request }).await?;
        self.receive().await
    }

    /// Relays between the host and the bundle node in a local container, until the connection closes.
    pub async fn relay_to(mut self, node: String) {
        let socket = container::connect(&Paths::default(), &node);
        match socket
            .and_then(|socket| socket.set_nonblocking(true).and_then(|()| UnixStream::from_std(socket)))
        {
            Ok(mut socket) if self.send(&CallReply::Done).await.is_ok() => {
                let _ = tokio::io::copy_bidirectional(&mut self.stream, &mut socket).await;
            }
            Ok(_) => {}
            Err(error) => self.answer(&CallReply::Refused { why: container::silence(&node, &error) }).await,
        }
    }

    /// Sends the final answer. Errors are ignored, since a host that misses it calls again.
    pub async fn answer(mut self, answer: &CallReply) {
        let _ = self.send(answer).await;
    }
}
