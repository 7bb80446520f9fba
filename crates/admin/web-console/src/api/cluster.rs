//! Routes for the cluster's state, as a single snapshot or as a stream of changes.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{Query, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use serde::Deserialize;
use tokio::sync::broadcast::Receiver;

use crate::access::{Credential, User};
use crate::answers::{ApiError, RefusalCode};
use crate::server::Console;
use crate::view::View;

/// Timeout for the first snapshot of the cluster.
const FIRST_TIMEOUT: Duration = Duration::from_secs(10);
const FIRST_LOOK_INTERVAL: Duration = Duration::from_millis(50);
/// Longest time between two checks that the user of an event stream is still logged in.
const SESSION_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug, Deserialize)]
pub(crate) struct ResumeQuery {
    /// Number of the last change that the client has received.
    after: Option<u64>,
}

/// Returns a snapshot of the cluster.
#[utoipa::path(get, path = "/api/v1/cluster", operation_id = "picture", responses((status = 200, body = View), (status = 503, body = ApiError)))]
pub(crate) async fn snapshot(State(console): State<Arc<Console>>, user: User) -> Result<Response, ApiError> {
    let feed = console.live().of(&user.name);
    let _listens = feed.join(None);
    let first = async {
        loop {
            if let Some(snapshot) = feed.snapshot() {
                return snapshot;
            }
            tokio::time::sleep(FIRST_LOOK_INTERVAL).await;
        }
    };
    let snapshot = tokio::time::timeout(FIRST_TIMEOUT, first).await;
    let text = "The daemon of this host is not responding";
    let snapshot =
        snapshot.map_err(|_| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::NoAnswer, text))?;
    Ok(([(CONTENT_TYPE, "application/json")], snapshot).into_response())
}

/// Streams the cluster's state as server-sent events. The first one, named `picture`, is a snapshot. Each `change` has the differences, with
/// single entries of `hosts`, `machines` and `resources`, and `null` for a removed one. A `pulse` follows each second. `Last-Event-ID` or `after`
/// resumes after a change. `tasks` has the `ids` of the open and the recent tasks, newest first, and those that have `changed`.
#[utoipa::path(get, path = "/api/v1/cluster/live", params(("after" = Option<u64>, Query)),
    responses((status = 200, content_type = "text/event-stream", body = String)))]
pub(crate) async fn live(
    State(console): State<Arc<Console>>,
    user: User,
    Query(since): Query<ResumeQuery>,
    headers: HeaderMap,
) -> Response {
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok()?.parse().ok());
    let (first, later) = console.live().of(&user.name).join(last.or(since.after));
    let credential = Credential::of(&headers, user.address);
    let page = Page { console, credential, first: first.into_iter(), later };
    let body = Body::from_stream(stream::unfold(page, |mut page| async move {
        let frame = page.next().await?;
        Some((Ok::<Bytes, std::convert::Infallible>(frame), page))
    }));
    ([(CONTENT_TYPE, "text/event-stream"), (CACHE_CONTROL, "no-store")], body).into_response()
}

/// A browser page that is subscribed to the event stream.
struct Page {
    console: Arc<Console>,
    credential: Credential,
    first: std::vec::IntoIter<Bytes>,
    later: Receiver<Bytes>,
}

impl Page {
    /// Returns the next server-sent event. `None` ends the stream: the page has fallen too far behind, or its session has ended.
    async fn next(&mut self) -> Option<Bytes> {
        if let Some(frame) = self.first.next() {
            return Some(frame);
        }
        let frame = tokio::time::timeout(SESSION_INTERVAL, self.later.recv()).await;
        if self.credential.has_ended(&self.console).await {
            return None;
        }
        match frame {
            Ok(frame) => frame.ok(),
            // An empty comment of the event stream, as a keep-alive.
            Err(_) => Some(Bytes::from_static(b":\n\n")),
        }
    }
}

/// Returns this OpenAPI description.
#[utoipa::path(get, path = "/api/v1/openapi.json", responses((status = 200, body = Object)))]
pub(crate) async fn openapi() -> Response {
    // Generating it takes 17 MB, which the allocator keeps for each thread. A test compares this file with the code.
    ([(CONTENT_TYPE, "application/json")], include_str!("../../openapi.json")).into_response()
}
