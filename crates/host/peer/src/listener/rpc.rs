//! Serves the RPC on a connection whose host is authenticated.

use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;

use hafen_rpc::frame::{self, HANDSHAKE_BYTES_MAXIMUM};
use hafen_rpc::{Call, Caller, FailureClass, Open, Request, Response, RpcError, Welcome};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::server::TlsStream;

use super::{FRAME_TIMEOUT, Member, SILENCE_TIMEOUT, Shared};
use crate::calls::{OfferConfiguration, ReceiveXenDomain};
use crate::wire::{self, FRAME_BYTES_MAXIMUM, UNAUTHENTICATED_BYTES_MAXIMUM};

/// Reads the client's first frame. Refuses one that this release does not understand, and then returns `None`.
pub(super) async fn opened<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    deadline: Instant,
) -> io::Result<Option<Caller>> {
    match timeout_at(deadline, wire::receive_as::<Open, S>(stream, HANDSHAKE_BYTES_MAXIMUM)).await? {
        Ok(open) => Ok(Some(open.caller)),
        Err(error) => respond(stream, &Err(RpcError::not_understood(error))).await.map(|()| None),
    }
}

/// Serves a member until it closes the connection, turns it into a pipe, or its certificate stops being trusted.
pub(super) async fn serve_member(
    stream: &mut TlsStream<TcpStream>,
    hello_deadline: Instant,
    member: &Member,
    shared: &Shared,
) -> io::Result<()> {
    respond(stream, &hafen_rpc::to_value(&shared.handler.methods())).await?;
    let (mut until, mut seen) = (hello_deadline, None);
    loop {
        let body = match timeout_at(until, wire::receive(stream, FRAME_BYTES_MAXIMUM)).await? {
            Ok(Some(body)) => body,
            // After a frame that is too large, the start of the next one is unknown.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return respond(stream, &Err(RpcError::new(FailureClass::Input, error.to_string()))).await;
            }
            ended => return ended.map(drop),
        };
        if !shared.identity.trusts(&member.certificate, &mut seen) {
            return Ok(());
        }
        let (handler, from) = (Arc::clone(&shared.handler), member.from);
        let response = match in_thread(move || Request::parse(&body)).await {
            Ok(request) if request.is::<ReceiveXenDomain>() => {
                let socket = stream.get_ref().0.as_fd().try_clone_to_owned()?;
                let response = in_thread(move || handler.call_with_socket(from, request, socket)).await;
                // The caller sends nothing until it has this reply, so this TLS session reads no byte of the next.
                return respond(stream, &response).await;
            }
            request => in_thread(move || handler.call(from, request?)).await,
        };
        respond(stream, &response).await?;
        until = Instant::now() + SILENCE_TIMEOUT;
    }
}

/// Answers one call of a host outside the node list with `refusal`, unless it offers corosync.conf. That host may have joined
/// while this one was off.
pub(super) async fn serve_outsider<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    deadline: Instant,
    from: u32,
    refusal: RpcError,
    shared: &Shared,
) -> io::Result<()> {
    match opened(stream, deadline).await? {
        Some(Caller::Host) => {}
        Some(Caller::Client | Caller::Reader) => return respond(stream, &Err(refusal)).await,
        None => return Ok(()),
    }
    let welcome = Welcome { methods: [OfferConfiguration::METHOD.to_owned()].into() };
    respond(stream, &hafen_rpc::to_value(&welcome)).await?;
    let request =
        timeout_at(deadline, wire::receive_as::<Request, S>(stream, UNAUTHENTICATED_BYTES_MAXIMUM)).await?;
    let response = match request {
        Ok(request) if request.is::<OfferConfiguration>() => {
            let handler = Arc::clone(&shared.handler);
            in_thread(move || handler.call(from, request)).await
        }
        _ => Err(refusal),
    };
    respond(stream, &response).await
}

/// Runs a handler in a thread that may block.
async fn in_thread<T: Send + 'static>(handle: impl FnOnce() -> Response<T> + Send + 'static) -> Response<T> {
    let response = tokio::task::spawn_blocking(handle).await;
    response.unwrap_or_else(|error| Err(format!("the request could not be carried out ({error})").into()))
}

async fn respond<S: AsyncWrite + Unpin>(stream: &mut S, response: &Response) -> io::Result<()> {
    let frame = frame::encode_response(response, FRAME_BYTES_MAXIMUM)?;
    timeout(FRAME_TIMEOUT, wire::send(stream, &frame)).await?
}
