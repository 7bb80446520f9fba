//! Prometheus metrics, which are available without quorum too. By default, clients on this host need no token or log-in.
//!
//! Only this host's daemon is asked, so another host cannot delay a scrape.

mod backups;
pub(crate) mod catalog;
mod health;
mod lease;
mod page;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{ConnectInfo, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use hafen_api::{Reply, Request};
use hafen_client::{Client, ClientError};
use tokio::sync::Mutex;

use crate::access::User;
use crate::answers::ApiError;
use crate::server::Console;

/// Timeout for the daemon. It is short, because Prometheus scrapes again soon.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The last reply to a client without a log-in, and the time when it was complete.
#[derive(Default)]
pub(crate) struct Local(Arc<Mutex<Option<(Instant, String)>>>);

impl Local {
    /// Returns the metrics, with one request to the daemon at a time. Clients that waited for that request share its result.
    async fn read(&self, console: Arc<Console>) -> String {
        let asked = Instant::now();
        let mut last = Arc::clone(&self.0).lock_owned().await;
        if let Some((_, text)) = last.as_ref().filter(|(at, _)| *at > asked) {
            return text.clone();
        }
        let read = tokio::task::spawn_blocking(move || {
            let text = read_from(console.connect_without_user(TIMEOUT));
            last.insert((Instant::now(), text)).1.clone()
        });
        read.await.unwrap_or_else(|_| page::text(None, None))
    }
}

fn read_from(client: Result<Client, ClientError>) -> String {
    let Ok(mut client) = client else { return page::text(None, None) };
    let Ok(status) = client.status() else { return page::text(None, None) };
    match client.request(Request::Metrics) {
        Ok(Reply::Metrics(report)) => page::text(Some(&status), Some(&report)),
        // The user may not read everything, or the daemon has the previous release.
        _ => page::text(Some(&status), None),
    }
}

pub(crate) async fn metrics(
    State(console): State<Arc<Console>>,
    ConnectInfo(address): ConnectInfo<SocketAddr>,
    user: Result<User, ApiError>,
) -> Result<Response, ApiError> {
    let local = console.local_metrics.as_ref().filter(|_| address.ip().to_canonical().is_loopback());
    let text = match (user, local) {
        (Ok(user), _) => {
            let name = user.name.clone();
            console.block(&user, move |console| Ok(read_from(console.connect(&name, TIMEOUT)))).await?
        }
        (Err(_), Some(local)) => local.read(Arc::clone(&console)).await,
        (Err(refusal), None) => return Err(refusal),
    };
    Ok(([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response())
}
