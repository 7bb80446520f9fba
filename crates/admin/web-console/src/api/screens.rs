//! Proxies a VM's serial port or screen over a WebSocket.

use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use hafen_api::ConsoleKind;
use hafen_client::ClientError;
use hafen_operations::Failure;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::access::{Credential, User, is_own};
use crate::answers::{ApiError, RefusalCode};
use crate::server::{ANSWER_TIMEOUT, Console};

/// Size limit of a WebSocket message from the browser.
const MESSAGE_BYTES_MAXIMUM: usize = 1 << 20;
/// Timeout of a write to the browser or to the VM.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between checks that the session is still valid.
const SESSION_INTERVAL: Duration = Duration::from_secs(10);
/// WebSocket close code whose reason is a message for the user.
const REFUSED: u16 = 4000;
/// Size limit of a close reason (RFC 6455).
const REASON_BYTES_MAXIMUM: usize = 123;

/// A VM's serial port (`serial`: bytes as they come) or screen (`screen`: RFB, the protocol of VNC). When the WebSocket ends with code 4000,
/// its reason gives the cause.
#[utoipa::path(get, path = "/api/v1/resources/{id}/console/{kind}",
    params(("id" = String, Path), ("kind" = String, Path)),
    responses((status = 101, description = "A WebSocket with binary messages"), (status = "4XX", body = ApiError)))]
pub(crate) async fn console(
    State(console): State<Arc<Console>>,
    user: User,
    Path((resource, kind)): Path<(String, ConsoleKind)>,
    uri: Uri,
    headers: HeaderMap,
    upgrade: Result<WebSocketUpgrade, axum::extract::ws::rejection::WebSocketUpgradeRejection>,
) -> Response {
    let upgrade = match upgrade {
        Ok(upgrade) => upgrade,
        Err(rejection) => {
            return ApiError::new(
                StatusCode::UPGRADE_REQUIRED,
                RefusalCode::Websocket,
                rejection.body_text(),
            )
            .into_response();
        }
    };
    // Check the origin: browsers let any page open a WebSocket to any site, and send the cookie along.
    if !is_own(&headers, uri.authority().map(|host| host.as_str()), console.is_encrypted()) {
        return ApiError::other_site().into_response();
    }
    let credential = Credential::of(&headers, user.address);
    upgrade.max_message_size(MESSAGE_BYTES_MAXIMUM).on_upgrade(async move |mut socket| {
        let (by, name) = (user.name.clone(), resource.clone());
        let share = console.screen_shares.of_name(&user.name).try_acquire_owned();
        let opened = console.block(&user, move |console| {
            let text = "You have too many VM consoles open on this host. Close one";
            let share =
                share.map_err(|_| ApiError::new(StatusCode::TOO_MANY_REQUESTS, RefusalCode::Busy, text))?;
            Ok((open(console, &by, &name, kind).map_err(Failure::from)?, share))
        });
        let reason = match opened.await {
            Ok((stream, _share)) => {
                user.note(format_args!("uses the {} console of {resource}", kind.name()));
                carry(&console, &credential, &mut socket, stream).await
            }
            Err(refused) => refused.message,
        };
        let end = reason.char_indices().map(|(at, one)| at + one.len_utf8());
        let end = end.take_while(|end| *end <= REASON_BYTES_MAXIMUM).last().unwrap_or(0);
        let frame = CloseFrame { code: REFUSED, reason: reason[..end].into() };
        // Ignore errors: the client may have disconnected.
        let _ = socket.send(Message::Close(Some(frame))).await;
    })
}

fn open(console: &Console, user: &str, resource: &str, kind: ConsoleKind) -> Result<UnixStream, ClientError> {
    let report = console.connect(user, ANSWER_TIMEOUT)?.status()?;
    let host = report.resources.into_iter().find(|one| one.id == resource);
    let host = host.and_then(|one| one.hosts.into_iter().next());
    console.connect(user, ANSWER_TIMEOUT)?.console(resource, host, kind)
}

/// Relays bytes between the WebSocket and the VM's console. Returns the close reason, which is empty if the browser disconnected.
async fn carry(
    console: &Console,
    credential: &Credential,
    socket: &mut WebSocket,
    stream: UnixStream,
) -> String {
    let made = stream.set_nonblocking(true).and_then(|()| tokio::net::UnixStream::from_std(stream));
    let Ok(mut stream) = made else { return "The console had an internal error".to_owned() };
    let mut buffer = vec![0; 16 << 10];
    let mut look = tokio::time::interval(SESSION_INTERVAL);
    loop {
        tokio::select! {
            read = stream.read(&mut buffer) => {
                let Ok(length @ 1..) = read else { return "The VM has closed its console".to_owned() };
                let message = Message::Binary(Bytes::copy_from_slice(&buffer[..length]));
                if !matches!(tokio::time::timeout(STALL_TIMEOUT, socket.send(message)).await, Ok(Ok(()))) {
                    return "The browser could not keep up with the console's output".to_owned();
                }
            }
            message = socket.recv() => {
                let typed = match message {
                    Some(Ok(Message::Binary(typed))) => typed,
                    Some(Ok(Message::Text(typed))) => typed.into(),
                    Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
                    Some(Ok(Message::Close(_)) | Err(_)) | None => return String::new(),
                };
                if !matches!(tokio::time::timeout(STALL_TIMEOUT, stream.write_all(&typed)).await, Ok(Ok(()))) {
                    return "The VM accepts no input".to_owned();
                }
            }
            _ = look.tick() => {
                if credential.has_ended(console).await {
                    return "Log in again".to_owned();
                }
            }
        }
    }
}
