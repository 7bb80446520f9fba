//! Logging in and out.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use axum::Json;
use axum::extract::{ConnectInfo, State};
use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::{COOKIE_NAME, User, token};
use crate::answers::{ApiError, RefusalCode};
use crate::guard::{GROUP, Verdict};
use crate::server::Console;

/// Size limit of a user name or a password.
const WORD_BYTES_MAXIMUM: usize = 512;

/// Public information about the console.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AboutConsole {
    /// The cluster's name. `null` while the daemon does not respond.
    cluster: Option<String>,
    /// The host that answers.
    host: Option<String>,
    /// The beginning of the certificate's SHA-256.
    certificate: Option<String>,
    /// The group whose members may log in.
    group: &'static str,
    /// The consoles of the other hosts.
    others: Vec<OtherConsole>,
    /// Hafen's version on this host.
    version: &'static str,
    /// Changes whenever the files of the pages do.
    build: String,
}

/// The console of another host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct OtherConsole {
    host: String,
    url: String,
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct LogIn {
    user: String,
    password: String,
}

/// The logged-in user.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SessionView {
    user: String,
}

/// Returns the information that is available without a log-in.
#[utoipa::path(get, path = "/api/v1/about", responses((status = 200, body = AboutConsole)))]
pub(crate) async fn about(State(console): State<Arc<Console>>) -> Json<AboutConsole> {
    let (host, cluster) = console.name().await.unzip();
    let others = console.others().iter().filter(|(name, _)| Some(name) != host.as_ref());
    let others = others.map(|(host, url)| OtherConsole { host: host.clone(), url: url.clone() }).collect();
    let certificate = console.fingerprint().map(str::to_owned);
    let (version, build) = (env!("CARGO_PKG_VERSION"), crate::assets::BUILD.clone());
    Json(AboutConsole { cluster, host, certificate, group: GROUP, others, version, build })
}

/// Begins a session. Its token comes as a cookie.
#[utoipa::path(post, path = "/api/v1/log-in", request_body = LogIn, responses(
    (status = 200, body = SessionView), (status = 401, body = ApiError), (status = 429, body = ApiError)))]
pub(crate) async fn log_in(
    State(console): State<Arc<Console>>,
    ConnectInfo(address): ConnectInfo<SocketAddr>,
    Json(LogIn { user, password }): Json<LogIn>,
) -> Result<Response, ApiError> {
    let ip = address.ip();
    console.attempts().begin(ip, Instant::now()).map_err(ApiError::too_many_attempts)?;
    let is_sane = |word: &str| !word.is_empty() && word.len() <= WORD_BYTES_MAXIMUM && !word.contains('\0');
    let is_askable = is_sane(&user) && is_sane(&password) && !user.starts_with('-');
    // Check in a separate task, so that the attempt is counted even if the client disconnects.
    let (asking, name) = (Arc::clone(&console), user.clone());
    let asked = tokio::spawn(async move {
        let verdict = match is_askable {
            true => asking.authenticator().ask(&name, Some(&password), &ip.to_canonical().to_string()).await,
            false => Verdict::Wrong,
        };
        asking.attempts().end(ip, &name, matches!(verdict, Verdict::Welcome(_)), Instant::now());
        verdict
    });
    let verdict = asked.await.unwrap_or_else(|error| Verdict::Unknown(error.to_string()));
    let who = User { name: user.clone(), address: ip };
    let refused = || {
        Err(ApiError::new(StatusCode::UNAUTHORIZED, RefusalCode::Wrong, "The user or the password is wrong"))
    };
    let password_digest = match verdict {
        Verdict::Welcome(digest) => digest,
        Verdict::Wrong => {
            who.note("log-in refused");
            return refused();
        }
        Verdict::NotInGroup => {
            who.note(format_args!(
                "log-in refused: not in the group {GROUP}. `usermod -aG {GROUP} NAME` adds a user"
            ));
            return refused();
        }
        Verdict::Unknown(why) => {
            tracing::error!("passwords cannot be checked: {why}");
            let text = "Passwords cannot be checked now. The console's log on this host has the reason";
            return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::NoCheck, text));
        }
    };
    let token = console.sessions().begin(&who, password_digest, Instant::now());
    let token = token.ok_or_else(|| {
        ApiError::new(
            StatusCode::SERVICE_UNAVAILABLE,
            RefusalCode::Random,
            "The system provides no random numbers",
        )
    })?;
    who.note("logged in");
    let mut response = Json(SessionView { user }).into_response();
    set_cookie(&mut response, &console, &token);
    Ok(response)
}

fn set_cookie(response: &mut Response, console: &Console, token: &str) {
    let secure = if console.is_encrypted() { "; Secure" } else { "" };
    let age = if token.is_empty() { "; Max-Age=0" } else { "" };
    let cookie = format!("{COOKIE_NAME}={token}; Path=/; HttpOnly; SameSite=Strict{secure}{age}");
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().insert(SET_COOKIE, cookie);
    }
}

/// Ends the session.
#[utoipa::path(post, path = "/api/v1/log-out", responses((status = 204)))]
pub(crate) async fn log_out(
    State(console): State<Arc<Console>>,
    user: Option<User>,
    headers: HeaderMap,
) -> Response {
    if let Some(token) = token(&headers) {
        console.sessions().end(token);
    }
    if let Some(user) = user {
        user.note("logged out");
    }
    let mut response = StatusCode::NO_CONTENT.into_response();
    set_cookie(&mut response, &console, "");
    response
}

/// Returns the user of the session.
#[utoipa::path(get, path = "/api/v1/session", responses((status = 200, body = SessionView), (status = 401, body = ApiError)))]
pub(crate) async fn session(user: User) -> Json<SessionView> {
    Json(SessionView { user: user.name })
}
