//! The transport for streams between hosts. It is a trait, so that the engine need not deal with certificates.

use std::fmt;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use hafen_protocol::HostId;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Capacity of the queue of accepted connections. Further ones wait in the kernel.
pub const ACCEPTED_MAXIMUM: usize = 16;

/// Timeout for a new connection to identify its host.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// Limit of connections that have not identified their host yet.
const HANDSHAKES_MAXIMUM: usize = 64;

/// A bidirectional connection.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// A connection to another host's engine.
pub type BoxStream = Box<dyn ByteStream>;

/// The future that [`StreamTransport::connect`] returns.
pub type Connecting<'a> = Pin<Box<dyn Future<Output = io::Result<BoxStream>> + Send + 'a>>;

/// Connects to the engines of other hosts.
pub trait StreamTransport: Send + Sync + 'static {
    /// Connects to a host's engine at one of its addresses (an IP address or a name, without a port). On success, each end knows
    /// the other's identity.
    fn connect<'a>(&'a self, host: HostId, address: &'a str) -> Connecting<'a>;
}

/// The outgoing and incoming sides of a transport.
pub struct Streams {
    /// Opens outgoing connections.
    pub transport: Arc<dyn StreamTransport>,
    /// Incoming connections, each with the host that it was authenticated as. None are accepted after the channel's sender is
    /// dropped.
    pub accepted: mpsc::Receiver<(HostId, BoxStream)>,
}

impl fmt::Debug for Streams {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Streams").finish_non_exhaustive()
    }
}

/// A transport without authentication: it trusts the host ID that the peer sends. For tests, and for networks that only the
/// cluster's hosts can reach.
#[derive(Debug, Clone)]
pub struct PlainTransport {
    own: HostId,
    port: u16,
}

impl PlainTransport {
    /// Listens on an address, and connects to other hosts on the same port. Dropping the [`Streams`] stops the listener.
    ///
    /// # Errors
    /// If the port cannot be bound.
    pub async fn listen(own: HostId, address: IpAddr, port: u16) -> io::Result<Streams> {
        let listener = TcpListener::bind(SocketAddr::new(address, port)).await?;
        let port = listener.local_addr()?.port();
        let (sender, accepted) = mpsc::channel(ACCEPTED_MAXIMUM);
        tokio::spawn(accept(listener, sender));
        Ok(Streams { transport: Arc::new(PlainTransport { own, port }), accepted })
    }
}

impl StreamTransport for PlainTransport {
    fn connect<'a>(&'a self, _host: HostId, address: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let mut last = io::Error::new(io::ErrorKind::NotFound, format!("{address} has no address"));
            for address in lookup_host((address, self.port)).await? {
                match TcpStream::connect(address).await {
                    Ok(mut stream) => {
                        stream.set_nodelay(true)?;
                        stream.write_all(&self.own.0.to_be_bytes()).await?;
                        return Ok(Box::new(stream) as BoxStream);
                    }
                    Err(error) => last = error,
                }
            }
            Err(last)
        })
    }
}

async fn accept(listener: TcpListener, accepted: mpsc::Sender<(HostId, BoxStream)>) {
    let mut handshakes = JoinSet::new();
    loop {
        tokio::select! {
            connection = listener.accept(), if handshakes.len() < HANDSHAKES_MAXIMUM => {
                if let Ok((stream, _)) = connection {
                    handshakes.spawn(timeout(HELLO_TIMEOUT, read_hello(stream, accepted.clone())));
                }
            }
            Some(_) = handshakes.join_next() => {}
            () = accepted.closed() => return,
        }
    }
}

async fn read_hello(mut stream: TcpStream, accepted: mpsc::Sender<(HostId, BoxStream)>) {
    let mut host = [0; 4];
    if stream.set_nodelay(true).is_ok() && stream.read_exact(&mut host).await.is_ok() {
        let _ = accepted.send((HostId(u32::from_be_bytes(host)), Box::new(stream))).await;
    }
}
