//! A blocking client for requests to another host, for commands and for threads that may block.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hafen_system::{Code, HostError};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::released_texts::{self, OTHER_AUTHORITY, REFUSED_CERTIFICATE};
use crate::request::{Capability, JoinReply, JoinRequest, PeerRefusal, PeerReply, PeerRequest};
use crate::tls::{Credentials, PEER_ALPN, pinned_client};
use crate::token::Token;
use crate::{pki, wire};

/// Timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection to one host.
pub struct PeerClient {
    stream: StreamOwned<ClientConnection, Bounded>,
    label: String,
}

/// The host to connect to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    /// The node ID.
    pub id: u32,
    /// The name to use in messages.
    pub name: String,
    pub address: SocketAddr,
}

/// A socket with a deadline for each whole request, so that a slow trickle of bytes cannot prolong it.
struct Bounded {
    socket: TcpStream,
    deadline: Instant,
}

impl Bounded {
    fn left(&self) -> io::Result<Duration> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
    }
}

impl Read for Bounded {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.socket.set_read_timeout(Some(self.left()?))?;
        self.socket.read(buffer).map_err(timed_out)
    }
}

impl Write for Bounded {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.socket.set_write_timeout(Some(self.left()?))?;
        self.socket.write(buffer).map_err(timed_out)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.socket.flush()
    }
}

/// Maps `WouldBlock` to `TimedOut`. A socket reports its timeout as `WouldBlock`, on which the TLS layer would retry.
pub fn timed_out(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::WouldBlock { io::ErrorKind::TimedOut.into() } else { error }
}

impl PeerClient {
    /// Connects with this host's certificate, as a cluster member.
    ///
    /// # Errors
    ///
    /// The connection fails, or the server is not the expected host.
    pub fn connect(credentials: &Credentials, to: &PeerAddress) -> Result<Self, HostError> {
        let config = credentials.client(PEER_ALPN)?;
        Self::open(config, to.id, to.name.clone(), to.address, CONNECT_TIMEOUT)
    }

    /// Connects without a certificate, to join with a token. The server's certificate must be signed by the CA whose fingerprint
    /// is in the token.
    ///
    /// # Errors
    ///
    /// The connection fails, or the server is not the host that issued the token.
    pub fn connect_to_join(token: &Token, host: &str, address: SocketAddr) -> Result<Self, HostError> {
        Self::open(pinned_client(token.fingerprint)?, token.issuer, host.to_owned(), address, CONNECT_TIMEOUT)
    }

    pub fn open(
        config: Arc<ClientConfig>,
        id: u32,
        name: String,
        address: SocketAddr,
        timeout: Duration,
    ) -> Result<Self, HostError> {
        let label = format!("{name} ({address})");
        let failed = |error: io::Error| failed(&label, &error);
        let socket = TcpStream::connect_timeout(&address, timeout).map_err(failed)?;
        socket.set_nodelay(true).map_err(failed)?;
        let mut bounded = Bounded { socket, deadline: Instant::now() + timeout };
        let server = ServerName::try_from(pki::host_dns_name(id))
            .map_err(|error| HostError::input(error.to_string(), ""))?;
        let mut connection =
            ClientConnection::new(config, server).map_err(|error| failed(io::Error::other(error)))?;
        while connection.is_handshaking() {
            connection.complete_io(&mut bounded).map_err(failed)?;
        }
        Ok(Self { stream: StreamOwned::new(connection, bounded), label })
    }

    /// Sends a request and returns the reply.
    ///
    /// # Errors
    ///
    /// The host refuses, or does not reply within `timeout`.
    pub fn ask(&mut self, request: &PeerRequest, timeout: Duration) -> Result<PeerReply, HostError> {
        match self.exchange(request, timeout)? {
            PeerReply::Refused(refusal) => Err(self.refused(refusal)),
            reply => Ok(reply),
        }
    }

    /// Sends a join request and returns the reply.
    ///
    /// # Errors
    ///
    /// The host refuses, or does not reply within `timeout`.
    pub fn ask_to_join(&mut self, request: &JoinRequest, timeout: Duration) -> Result<JoinReply, HostError> {
        match self.exchange(request, timeout)? {
            JoinReply::Refused(refusal) => Err(self.refused(refusal)),
            reply => Ok(reply),
        }
    }

    /// Whether the host has a capability. Fails if it does not reply within `timeout`.
    pub fn supports(&mut self, wanted: Capability, timeout: Duration) -> Result<bool, HostError> {
        match self.ask(&PeerRequest::Hello, timeout)? {
            PeerReply::Hello { capabilities: Some(all), .. } => Ok(all.contains(&wanted)),
            // A release that lists none has a request of its own for this one.
            PeerReply::Hello { .. } => Ok(wanted == Capability::RemoteNodes
                && self.ask(&PeerRequest::ServesRemoteNodes, timeout).is_ok()),
            _ => Err(self.unexpected()),
        }
    }

    fn refused(&self, PeerRefusal { kind, code, what, hint }: PeerRefusal) -> HostError {
        let code = code.unwrap_or_else(|| released_texts::code_of(&what));
        HostError::Refused { kind, code, what: format!("{}: {what}", self.label), hint }
    }

    pub fn exchange<Q: Serialize, A: DeserializeOwned>(
        &mut self,
        request: &Q,
        timeout: Duration,
    ) -> Result<A, HostError> {
        self.stream.sock.deadline = Instant::now() + timeout;
        let sent = wire::write(&mut self.stream, request);
        // Read even if the write failed: a host that refuses a connection sends the reason before it closes it.
        let answer = wire::read(&mut self.stream);
        match (sent, answer) {
            (_, Ok(answer)) => Ok(answer),
            (Err(error), Err(_)) | (Ok(()), Err(error)) => Err(failed(&self.label, &error)),
        }
    }

    /// Returns the error for a reply that does not match the request.
    pub fn unexpected(&self) -> HostError {
        HostError::state(
            format!("{} answered something else than was asked", self.label),
            "Use the same version of hafen on all hosts",
        )
    }
}

fn failed(label: &str, error: &io::Error) -> HostError {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    if let Some(tls) = tls {
        return untrusted(label, tls);
    }
    let hint = match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            "Nothing listens there: start the daemon on that host ('systemctl start hafen')"
        }
        io::ErrorKind::TimedOut => "Check that the host is on, and that no firewall blocks its port",
        io::ErrorKind::InvalidData => "Use the same version of hafen on all hosts",
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => {
            "It closed the connection: check the events and the daemon's log there"
        }
        _ => "Check the network between the hosts, and that the host's daemon runs",
    };
    let code = match error.kind() {
        io::ErrorKind::ConnectionRefused => Code::PortClosed,
        io::ErrorKind::TimedOut | io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable => {
            Code::NoResponse
        }
        _ => Code::Other,
    };
    HostError::unreachable(format!("{label} does not answer: {error}"), hint).with_code(code)
}

fn untrusted(label: &str, error: &rustls::Error) -> HostError {
    match error {
        rustls::Error::InvalidCertificate(
            rustls::CertificateError::UnknownIssuer | rustls::CertificateError::BadSignature,
        ) => HostError::input(
            format!("{label} is not of the cluster that is meant: {OTHER_AUTHORITY}"),
            "Nothing was sent to it. Look whether the address is right and the token is of that cluster. Where certificates were \
             renewed ('hafen pki renew') since the token was made, or while one of the two hosts was off, make a new token \
             ('hafen token') and type its line on the host that was off",
        ).with_code(Code::OtherAuthority),
        rustls::Error::InvalidCertificate(_) => HostError::input(
            format!("{label} is not the host that is meant ({error})"),
            "Check the name and address; a token is valid only at the host that issued it",
        ),
        rustls::Error::AlertReceived(_) => HostError::state(
            format!("{label} {REFUSED_CERTIFICATE} ({error})"),
            "Look whether this host is still in that cluster. Where certificates were renewed ('hafen pki renew') while it was \
             off, make a new token there ('hafen token') and type its line here",
        ).with_code(Code::OtherAuthority),
        _ => HostError::unreachable(
            format!("{label} does not speak as a host of Hafen does ({error})"),
            "Check that the port belongs to Hafen's daemon, and that the versions match",
        ),
    }
}
