//! The server side of the peer port: accepts connections, performs the TLS handshake, and dispatches by ALPN.

mod released;
mod rpc;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hafen_rpc::{Caller, Request, Response, Welcome};
use hafen_system::{Code, HostError};
use rustix::net::sockopt;
use rustls::pki_types::{CertificateDer, ServerName};
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use crate::pki;
use crate::released::{PeerReply, PeerRequest};
use crate::released_texts::{BEING_REMOVED, NOT_LISTED, NOT_UNDERSTOOD, REMOVED};
use crate::request::{JoinReply, JoinRequest};
use crate::slots::{ConnectionSlot, ConnectionSlots, SlotLimits};
use crate::tls::{CONSOLE_ALPN, Credentials, Identity, JOIN_ALPN, PEER_ALPN, RPC_ALPN, STREAM_ALPN};
use crate::wire::{self, UNAUTHENTICATED_BYTES_MAXIMUM};

/// Limits of unauthenticated connections from the addresses of cluster hosts.
const HOST_LIMITS: SlotLimits = SlotLimits { total: 128, each: 16 };
/// Limits of unauthenticated connections from all other addresses, including joining hosts.
const UNKNOWN_CLIENT_LIMITS: SlotLimits = SlotLimits { total: 32, each: 8 };
/// Limit of concurrent connections from one host. Further ones wait.
const CONNECTIONS_OF_A_HOST: usize = 16;
/// Capacity of each queue of accepted streams, for the bus and for clients' sessions.
const STREAMS_MAXIMUM: usize = 64;
/// Timeout for the handshake and the first request together.
const HELLO_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for each of the TCP connect and the TLS handshake of an outgoing stream.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Idle timeout between requests.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for sending one frame.
const FRAME_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause after a failed `accept`, such as when the system is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Lifetime of the cached host addresses.
const ADDRESSES_AGE: Duration = Duration::from_secs(5);
/// TCP keepalive ends an idle connection two minutes after the last sign of the other host.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEPALIVE_PROBES: u32 = 6;

/// A stream that another host has opened, with that host's node ID.
pub type AcceptedStream = (u32, TlsStream<TcpStream>);

/// Handles requests. Its methods may block, since each call runs in its own thread.
pub trait Handler: Send + Sync + 'static {
    /// Whether the host with this node ID is currently a member.
    fn is_member(&self, id: u32) -> bool;
    /// Returns the status of a host that is not a member.
    fn outside(&self, _id: u32) -> NonMemberStatus {
        NonMemberStatus::Unlisted
    }
    /// Returns the addresses of the cluster's hosts. Connections from them have their own slots, which other clients cannot take.
    fn addresses(&self) -> Vec<IpAddr> {
        Vec::new()
    }
    /// Lists the methods of [`Self::call`]. Without any, the port does not negotiate the RPC.
    fn methods(&self) -> Welcome {
        Welcome::default()
    }
    /// Handles a call from the host with the node ID `from`.
    fn call(&self, _from: u32, request: Request) -> Response {
        Err(request.unknown())
    }
    /// Handles a call that turns its connection into a [`crate::pipe`]. After a success, the socket is the handler's alone.
    fn call_with_socket(&self, _from: u32, request: Request, _socket: OwnedFd) -> Response {
        Err(request.unknown())
    }
    /// Handles a request in the format of the previous release.
    fn peer(&self, from: u32, request: PeerRequest) -> PeerReply {
        crate::released::answer(request, |request| self.call(from, request))
    }
    /// Handles a request from a client that claims to have a join token.
    fn join(&self, request: JoinRequest) -> JoinReply;
}

/// The listening peer port.
#[derive(Debug)]
pub struct PeerPort {
    /// Streams for the bus.
    pub streams: mpsc::Receiver<AcceptedStream>,
    /// Sessions of other hosts' clients, whose first frame has been read.
    pub sessions: mpsc::Receiver<AcceptedStream>,
    /// The same for clients that may only read.
    pub readers: mpsc::Receiver<AcceptedStream>,
    /// Consoles and hypervisor sessions in the format of the previous release.
    pub consoles: mpsc::Receiver<AcceptedStream>,
    /// The bound addresses.
    pub addresses: Vec<SocketAddr>,
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for PeerPort {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl PeerPort {
    /// Listens on these addresses, in tasks of the current runtime. Dropping the result closes the port.
    ///
    /// # Errors
    ///
    /// The certificates are unusable, or an address cannot be bound.
    pub async fn open(
        credentials: &Credentials,
        addresses: &[SocketAddr],
        handler: Arc<dyn Handler>,
    ) -> Result<Self, HostError> {
        Self::open_with(credentials, addresses, handler, HELLO_TIMEOUT).await
    }

    /// Like [`Self::open`], with a custom timeout for the handshake and the first request.
    pub async fn open_with(
        credentials: &Credentials,
        addresses: &[SocketAddr],
        handler: Arc<dyn Handler>,
        hello_timeout: Duration,
    ) -> Result<Self, HostError> {
        let (sender, streams) = mpsc::channel(STREAMS_MAXIMUM);
        let (console_sender, consoles) = mpsc::channel(STREAMS_MAXIMUM);
        let (session_sender, sessions) = mpsc::channel(STREAMS_MAXIMUM);
        let (reader_sender, readers) = mpsc::channel(STREAMS_MAXIMUM);
        let shared = Arc::new(Shared {
            identity: Identity::new(credentials, !handler.methods().methods.is_empty())?,
            handler,
            streams: sender,
            sessions: session_sender,
            readers: reader_sender,
            consoles: console_sender,
            hello_timeout,
            hosts: ConnectionSlots::new(HOST_LIMITS),
            unknown_clients: ConnectionSlots::new(UNKNOWN_CLIENT_LIMITS),
            connections: Mutex::default(),
            addresses: Mutex::default(),
        });
        let mut port =
            Self { streams, sessions, readers, consoles, addresses: Vec::new(), tasks: Vec::new() };
        for address in addresses {
            let refused = HostError::system("listen at", PathBuf::from(address.to_string()));
            let listener = TcpListener::bind(address).await.map_err(refused)?;
            port.addresses.push(listener.local_addr().unwrap_or(*address));
            port.tasks.push(tokio::spawn(accept(listener, Arc::clone(&shared))));
        }
        Ok(port)
    }
}

struct Shared {
    identity: Identity,
    handler: Arc<dyn Handler>,
    streams: mpsc::Sender<AcceptedStream>,
    sessions: mpsc::Sender<AcceptedStream>,
    readers: mpsc::Sender<AcceptedStream>,
    consoles: mpsc::Sender<AcceptedStream>,
    hello_timeout: Duration,
    hosts: Arc<ConnectionSlots>,
    unknown_clients: Arc<ConnectionSlots>,
    /// The connection limit of each host, by node ID.
    connections: Mutex<BTreeMap<u32, Arc<Semaphore>>>,
    addresses: Mutex<HostAddresses>,
}

/// A cache of the addresses of the cluster's hosts.
#[derive(Default)]
struct HostAddresses {
    known: BTreeSet<IpAddr>,
    asked: Option<Instant>,
}

impl Shared {
    /// Whether this is the address of a cluster host. Refreshes a stale cache in the background.
    fn is_from_host(self: &Arc<Self>, address: IpAddr) -> bool {
        let mut addresses = locked(&self.addresses);
        if addresses.asked.is_none_or(|asked| asked.elapsed() >= ADDRESSES_AGE) {
            addresses.asked = Some(Instant::now());
            let shared = Arc::clone(self);
            tokio::task::spawn_blocking(move || {
                let known = shared.handler.addresses().into_iter().collect();
                locked(&shared.addresses).known = known;
            });
        }
        addresses.known.contains(&address)
    }

    fn connections_of(&self, host: u32) -> Arc<Semaphore> {
        let mut all = locked(&self.connections);
        Arc::clone(all.entry(host).or_insert_with(|| Arc::new(Semaphore::new(CONNECTIONS_OF_A_HOST))))
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    // Start filling the address cache before the first connection.
    shared.is_from_host(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    loop {
        let Ok((socket, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let address = from.ip().to_canonical();
        let slots = if shared.is_from_host(address) { &shared.hosts } else { &shared.unknown_clients };
        // Without a free slot, the socket is closed at once.
        let Some((slot, leave)) = slots.enter(address) else { continue };
        let shared = Arc::clone(&shared);
        tokio::spawn(async move {
            // Errors are ignored here. Handling them is up to the client.
            tokio::select! {
                () = leave.notified() => {}
                _ = serve(socket, slot, shared) => {}
            }
        });
    }
}

/// A host that loses power closes no connection. Without keepalive, its idle sessions would keep their slots and helpers for ever.
fn set_options(socket: &TcpStream) -> io::Result<()> {
    keep_alive(socket, KEEPALIVE_IDLE, KEEPALIVE_INTERVAL)?;
    socket.set_nodelay(true)
}

/// Has the kernel probe a connection that has been idle for this long, and end it if the other side is gone.
pub(crate) fn keep_alive(socket: impl AsFd, idle: Duration, interval: Duration) -> io::Result<()> {
    sockopt::set_tcp_keepidle(&socket, idle)?;
    sockopt::set_tcp_keepintvl(&socket, interval)?;
    sockopt::set_tcp_keepcnt(&socket, KEEPALIVE_PROBES)?;
    Ok(sockopt::set_socket_keepalive(&socket, true)?)
}

async fn serve(socket: TcpStream, slot: ConnectionSlot, shared: Arc<Shared>) -> io::Result<()> {
    let hello_deadline = Instant::now() + shared.hello_timeout;
    set_options(&socket)?;
    let acceptor = TlsAcceptor::from(shared.identity.server());
    let mut stream = timeout_at(hello_deadline, acceptor.accept(socket)).await??;
    let connection = stream.get_ref().1;
    let alpn = connection.alpn_protocol().unwrap_or_default().to_vec();
    let certificate =
        connection.peer_certificates().and_then(|chain| Some(chain.first()?.clone().into_owned()));
    if alpn == JOIN_ALPN {
        return join(&mut stream, hello_deadline, &slot, &shared).await;
    }
    let Some(certificate) = certificate else { return Ok(()) };
    let Some(from) = pki::host_of(&certificate) else { return Ok(()) };
    let asked = Arc::clone(&shared.handler);
    let refusal = move || (!asked.is_member(from)).then(|| not_a_member(from, asked.outside(from)));
    let refusal = tokio::task::spawn_blocking(refusal).await;
    if let Some(refusal) = refusal.unwrap_or_else(|_| Some(not_a_member(from, NonMemberStatus::Unlisted))) {
        if alpn == RPC_ALPN {
            return rpc::serve_outsider(&mut stream, hello_deadline, from, refusal.into(), &shared).await;
        }
        let refusal = crate::released::refusal(refusal);
        let reply = match alpn == PEER_ALPN {
            true => {
                released::answer_offer(&mut stream, hello_deadline, from, &shared).await?.unwrap_or(refusal)
            }
            false => refusal,
        };
        return timeout_at(hello_deadline, wire::send(&mut stream, &wire::encode(&reply)?)).await?;
    }
    let permit = timeout_at(hello_deadline, shared.connections_of(from).acquire_owned()).await?;
    let Ok(_permit) = permit else { return Ok(()) };
    drop(slot);
    if alpn == STREAM_ALPN || alpn == CONSOLE_ALPN {
        let taker = if alpn == STREAM_ALPN { &shared.streams } else { &shared.consoles };
        let _ = taker.send((from, TlsStream::Server(stream))).await;
        return Ok(());
    }
    let member = Member { from, certificate };
    if alpn == PEER_ALPN {
        return released::serve_member(&mut stream, hello_deadline, &member, &shared).await;
    }
    if alpn == RPC_ALPN {
        match rpc::opened(&mut stream, hello_deadline).await? {
            Some(Caller::Host) => rpc::serve_member(&mut stream, hello_deadline, &member, &shared).await?,
            // A session can last for hours. It has the daemon's limit instead, so that it cannot hold up changes of membership.
            Some(Caller::Client) => drop(shared.sessions.send((from, TlsStream::Server(stream))).await),
            Some(Caller::Reader) => drop(shared.readers.send((from, TlsStream::Server(stream))).await),
            None => {}
        }
    }
    Ok(())
}

/// The status of a host that is not in this host's node list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NonMemberStatus {
    /// Not listed, but this host's list may have been edited by hand.
    Unlisted,
    /// Not listed, but this host's Corosync or daemon still counts it, or might after a power cut.
    BeingTakenOut,
    /// Removed: all hosts agreed on the list without it.
    Agreed,
    /// Its node ID is above all that this host has known, so this host's list is out of date.
    Unknown,
}

/// Builds the refusal for a non-member.
pub fn not_a_member(id: u32, outside: NonMemberStatus) -> HostError {
    let (code, how_far) = match outside {
        NonMemberStatus::Unlisted => (Code::NotListed, ""),
        NonMemberStatus::BeingTakenOut => (Code::BeingRemoved, BEING_REMOVED),
        NonMemberStatus::Agreed => (Code::Removed, REMOVED),
        // The text must not contain `NOT_LISTED`, which a release without codes interprets as a removal.
        NonMemberStatus::Unknown => {
            let what = format!("its corosync.conf is older than the join of host {id}");
            let hint = "It gets the current file within seconds. If this persists, run 'hafen status' there";
            return HostError::state(what, hint);
        }
    };
    let hint = "It was removed, or corosync.conf differs between the hosts: check with 'hafen files'";
    HostError::state(format!("host {id} {NOT_LISTED}{how_far}"), hint).with_code(code)
}

/// An authenticated host.
struct Member {
    from: u32,
    certificate: CertificateDer<'static>,
}

/// Serves a joining host until it is refused or closes the connection.
async fn join<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    hello_deadline: Instant,
    slot: &ConnectionSlot,
    shared: &Shared,
) -> io::Result<()> {
    let mut until = hello_deadline;
    while let Some(bytes) = timeout_at(until, wire::receive(stream, UNAUTHENTICATED_BYTES_MAXIMUM)).await?? {
        slot.keep();
        let handler = Arc::clone(&shared.handler);
        let answer = answer(bytes, join_refusal, move |request| handler.join(request)).await;
        timeout(FRAME_TIMEOUT, wire::send(stream, &wire::encode(&answer)?)).await??;
        if matches!(answer, JoinReply::Refused(_)) {
            return Ok(());
        }
        until = Instant::now() + SILENCE_TIMEOUT;
    }
    Ok(())
}

fn join_refusal(code: Code, what: String) -> JoinReply {
    JoinReply::Refused(HostError::state(what, "Use the same version of hafen").with_code(code).into())
}

/// Parses a request, and runs its handler in a thread that may block.
async fn answer<Q, A, H>(bytes: Vec<u8>, refusal: fn(Code, String) -> A, handle: H) -> A
where
    Q: DeserializeOwned + Send + 'static,
    A: Send + 'static,
    H: FnOnce(Q) -> A + Send + 'static,
{
    match serde_json::from_slice::<Q>(&bytes) {
        Ok(request) => {
            let answered = tokio::task::spawn_blocking(move || handle(request)).await;
            answered.unwrap_or_else(|error| {
                refusal(Code::Other, format!("the request could not be carried out ({error})"))
            })
        }
        Err(error) => refusal(Code::UnknownRequest, format!("the request {NOT_UNDERSTOOD} ({error})")),
    }
}

/// Opens streams to other hosts, for the bus or for clients' sessions.
#[derive(Clone)]
pub struct StreamConnector {
    connector: TlsConnector,
}

impl std::fmt::Debug for StreamConnector {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("StreamConnector")
    }
}

impl StreamConnector {
    /// Creates a connector for the bus, with this host's certificate.
    pub fn new(credentials: &Credentials) -> Result<Self, HostError> {
        Self::of(credentials, &[STREAM_ALPN])
    }

    /// Creates a connector for clients' sessions. A host of the previous release selects [`CONSOLE_ALPN`].
    pub fn for_sessions(credentials: &Credentials) -> Result<Self, HostError> {
        Self::of(credentials, &[RPC_ALPN, CONSOLE_ALPN])
    }

    /// Creates a connector for consoles and hypervisor sessions in the format of the previous release.
    pub fn for_consoles(credentials: &Credentials) -> Result<Self, HostError> {
        Self::of(credentials, &[CONSOLE_ALPN])
    }

    fn of(credentials: &Credentials, protocols: &[&[u8]]) -> Result<Self, HostError> {
        Ok(Self { connector: TlsConnector::from(credentials.client_offering(protocols)?) })
    }

    /// Opens a stream to the host with this node ID.
    ///
    /// # Errors
    ///
    /// The connection fails, or the server is not that host.
    pub fn connect(
        &self,
        id: u32,
        address: SocketAddr,
    ) -> impl Future<Output = io::Result<TlsStream<TcpStream>>> + Send + 'static {
        let connector = self.connector.clone();
        async move {
            let name = ServerName::try_from(pki::host_dns_name(id)).map_err(io::Error::other)?;
            let socket = timeout(HANDSHAKE_TIMEOUT, TcpStream::connect(address)).await??;
            set_options(&socket)?;
            let stream = timeout(HANDSHAKE_TIMEOUT, connector.connect(name, socket)).await??;
            Ok(TlsStream::Client(stream))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_idle_connection_is_probed() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        let socket = TcpStream::connect(listener.local_addr().expect("bound")).await.expect("connected");
        set_options(&socket).expect("set");
        assert_eq!(sockopt::socket_keepalive(&socket), Ok(true));
        assert_eq!(sockopt::tcp_keepidle(&socket), Ok(KEEPALIVE_IDLE));
    }
}
