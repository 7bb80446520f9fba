//! A blocking client for requests to another host, for commands and for threads that may block.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hafen_rpc::frame::{self, HANDSHAKE_BYTES_MAXIMUM};
use hafen_rpc::{Call, Caller, Open, Request, Response, RpcError, Welcome};
use hafen_system::{Code, HostError};
use rustix::net::sockopt;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::calls::Hello;
use crate::listener::keep_alive;
use crate::released_texts::{self, OTHER_AUTHORITY, REFUSED_CERTIFICATE};
use crate::request::{JoinReply, JoinRequest, PeerRefusal};
use crate::tls::{Credentials, RPC_ALPN, pinned_client};
use crate::token::Token;
use crate::{pki, wire};

/// Timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// With [`PeerClient::notice_loss`]: the interval of TCP's probes, and the time after which a silent connection ends.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
const SILENCE_TIMEOUT_MS: u32 = 30_000;

/// A connection to one host.
pub struct PeerClient {
    stream: StreamOwned<ClientConnection, Bounded>,
    label: String,
    /// The host's methods, after the first call over the RPC.
    welcome: Option<Welcome>,
}

/// The host to connect to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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
        let config = credentials.rpc_client()?;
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
        Ok(Self { stream: StreamOwned::new(connection, bounded), label, welcome: None })
    }

    /// Makes a request fail soon after the other side has lost power or restarted, however long its timeout is.
    ///
    /// # Errors
    ///
    /// The kernel refuses an option of the socket.
    pub fn notice_loss(&self) -> Result<(), HostError> {
        let socket = &self.stream.sock.socket;
        // Keepalive does not cover the time in which sent data is not acknowledged.
        let limited = sockopt::set_tcp_user_timeout(socket, SILENCE_TIMEOUT_MS).map_err(io::Error::from);
        let probed = limited.and_then(|()| keep_alive(socket, PROBE_INTERVAL, PROBE_INTERVAL));
        probed.map_err(|error| failed(&self.label, &error))
    }

    /// Calls a method and returns its reply.
    ///
    /// # Errors
    ///
    /// The host refuses, or does not reply within `timeout`. The code is [`Code::UnknownRequest`] if it lacks the method.
    pub fn ask<C: Call>(&mut self, call: &C, timeout: Duration) -> Result<C::Reply, HostError> {
        let request = Request::of(call)?;
        let reply = match self.speaks_rpc() {
            true => self.ask_rpc(&request, timeout)?,
            false => self.ask_released(request, timeout)?,
        };
        serde_json::from_value(reply).map_err(|_| self.unexpected())
    }

    /// Whether the host has this call's method. Fails if it refuses this host, or does not reply within `timeout`.
    pub fn offers<C: Call>(&mut self, timeout: Duration) -> Result<bool, HostError> {
        if !self.speaks_rpc() {
            return self.offers_released(C::METHOD, timeout);
        }
        self.ask(&Hello {}, timeout)?;
        Ok(self.welcome.as_ref().is_some_and(Welcome::offers::<C>))
    }

    /// Returns the socket, after a call that has turned the connection into a [`crate::pipe`].
    pub fn into_socket(self) -> TcpStream {
        self.stream.sock.socket
    }

    /// Whether the host has selected the RPC.
    pub fn speaks_rpc(&self) -> bool {
        self.stream.conn.alpn_protocol() == Some(RPC_ALPN)
    }

    /// Sends the request even if the host's list lacks its method. A removed host gets a short list, and only the refusal of a
    /// call has the code that makes it leave.
    fn ask_rpc(&mut self, request: &Request, timeout: Duration) -> Result<Value, HostError> {
        self.stream.sock.deadline = Instant::now() + timeout;
        // The first call follows the handshake in the same write. That saves a round trip, and if the host rejects this one's
        // certificate, a second write would fail before the alert is read.
        let mut frames = Vec::new();
        let unsendable = |error: io::Error| failed(&self.label, &error);
        if self.welcome.is_none() {
            frames = wire::encode(&Open { caller: Caller::Host }).map_err(unsendable)?;
        }
        frames.extend(wire::encode(request).map_err(unsendable)?);
        let sent = self.stream.write_all(&frames).and_then(|()| self.stream.flush());
        // Read even if the write failed: a host that refuses a connection sends the reason before it closes it.
        match (sent, self.read_response()) {
            (_, Ok(response)) => response.map_err(|error| self.failed_call(error)),
            (Err(error), Err(_)) | (Ok(()), Err(error)) => {
                // A late reply must not be mistaken for the reply to the next call.
                let _ = self.stream.sock.socket.shutdown(Shutdown::Both);
                Err(failed(&self.label, &error))
            }
        }
    }

    fn read_response(&mut self) -> io::Result<Response> {
        if self.welcome.is_none() {
            match frame::read::<Response<Welcome>>(&mut self.stream, HANDSHAKE_BYTES_MAXIMUM)? {
                Ok(welcome) => self.welcome = Some(welcome),
                Err(error) => return Ok(Err(error)),
            }
        }
        wire::read(&mut self.stream)
    }

    pub(crate) fn failed_call(&self, error: RpcError) -> HostError {
        RpcError { message: format!("{}: {}", self.label, error.message), ..error }.into()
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

    pub(crate) fn refused(&self, PeerRefusal { kind, code, what, hint }: PeerRefusal) -> HostError {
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
