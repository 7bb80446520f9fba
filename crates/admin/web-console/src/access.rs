//! Identifies the user of a request by its API token or session cookie, and rejects cross-site requests.

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use axum::extract::{ConnectInfo, FromRequestParts, OptionalFromRequestParts, Request, State};
use axum::http::header::{COOKIE, HOST, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::answers::{ApiError, RefusalCode};
use crate::connections::Connection;
use crate::server::Console;

/// The cookie that holds a session's token.
pub(crate) const COOKIE_NAME: &str = "hafen-console";

/// The user of a request: one who has logged in, or `token:NAME` for an API token.
#[derive(Debug, Clone)]
pub(crate) struct User {
    pub(crate) name: String,
    pub(crate) address: IpAddr,
}

impl User {
    /// Returns the user and the client's address, for the change history.
    pub(crate) fn origin(&self) -> String {
        format!("{}: console at {}", self.name, self.address.to_canonical())
    }

    /// Writes an action of the user to the audit log.
    pub(crate) fn note(&self, what: impl std::fmt::Display) {
        // Anyone can choose the name of a refused log-in. It stays one word, and the entry stays one line.
        let name = self.name.replace(|one: char| one.is_control() || one.is_whitespace(), "_");
        let what = what.to_string().replace(char::is_control, " ");
        tracing::info!("audit: {name} at {}: {what}", self.address.to_canonical());
    }
}

/// Returns the session token from a request's cookies.
pub(crate) fn token(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|all| all.to_str().ok());
    let mut pairs = cookies.flat_map(|all| all.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == COOKIE_NAME).map(|(_, token)| token)
}

/// The proof of identity that a request came with. A stream keeps it, and checks it again from time to time.
pub(crate) struct Credential {
    secret: String,
    is_api_token: bool,
    address: IpAddr,
}

impl Credential {
    pub(crate) fn of(headers: &HeaderMap, address: IpAddr) -> Self {
        let bearer = crate::bearer::secret(headers);
        let secret = bearer.or_else(|| token(headers)).unwrap_or_default().to_owned();
        Self { secret, is_api_token: bearer.is_some(), address }
    }

    async fn user(&self, console: &Console) -> Result<User, ApiError> {
        if self.is_api_token {
            return console.tokens.user(&self.secret, self.address).await;
        }
        let name = console.sessions().user(&self.secret, Instant::now());
        let name =
            name.ok_or_else(|| ApiError::new(StatusCode::UNAUTHORIZED, RefusalCode::LogIn, "Log in first"))?;
        Ok(User { name, address: self.address })
    }

    /// Whether the session or token has ended. A daemon that does not answer ends neither.
    pub(crate) async fn has_ended(&self, console: &Console) -> bool {
        self.user(console).await.is_err_and(|refused| refused.kind != RefusalCode::NoAnswer)
    }
}

impl FromRequestParts<Arc<Console>> for User {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, console: &Arc<Console>) -> Result<Self, ApiError> {
        // Both the router and the handler extract the user.
        if let Some(user) = parts.extensions.get::<Self>() {
            return Ok(user.clone());
        }
        let user = Credential::of(&parts.headers, address(parts)).user(console).await?;
        if let Some(connection) = parts.extensions.get::<Arc<Connection>>() {
            connection.has_session();
        }
        parts.extensions.insert(user.clone());
        Ok(user)
    }
}

/// Extracts the user, or `None` without a valid session.
impl OptionalFromRequestParts<Arc<Console>> for User {
    type Rejection = Infallible;

    async fn from_request_parts(
        parts: &mut Parts,
        console: &Arc<Console>,
    ) -> Result<Option<Self>, Infallible> {
        Ok(<Self as FromRequestParts<_>>::from_request_parts(parts, console).await.ok())
    }
}

fn address(parts: &Parts) -> IpAddr {
    let connected = parts.extensions.get::<ConnectInfo<SocketAddr>>();
    connected.map_or(IpAddr::from([0, 0, 0, 0]), |ConnectInfo(address)| address.ip())
}

/// Middleware for routes that the daemon does not check. It rejects API tokens, because nothing would apply their roles.
pub(crate) async fn logged_in(_user: User, request: Request, next: Next) -> Response {
    if crate::bearer::secret(request.headers()).is_some() {
        return ApiError::new(StatusCode::UNAUTHORIZED, RefusalCode::LogIn, "Log in first").into_response();
    }
    next.run(request).await
}

/// Middleware that rejects cross-site requests other than GET and HEAD. Clients that are not browsers send no `Origin`, and pass.
pub(crate) async fn same_origin(
    State(console): State<Arc<Console>>,
    request: Request,
    next: Next,
) -> Response {
    let is_reading = matches!(*request.method(), Method::GET | Method::HEAD);
    // HTTP/2 has the host in the URI instead of the `Host` header.
    let host = request.uri().authority().map(|authority| authority.as_str());
    if is_reading || is_own(request.headers(), host, console.is_encrypted()) {
        return next.run(request).await;
    }
    ApiError::other_site().into_response()
}

/// Whether a request comes from a page of this console, or from a client that is not a browser.
pub(crate) fn is_own(headers: &HeaderMap, host: Option<&str>, is_encrypted: bool) -> bool {
    let text = |name| headers.get(name).and_then(|value: &axum::http::HeaderValue| value.to_str().ok());
    let Some(origin) = headers.get(ORIGIN) else {
        return text(axum::http::header::HeaderName::from_static("sec-fetch-site"))
            .is_none_or(|site| matches!(site, "same-origin" | "none"));
    };
    let scheme = if is_encrypted { "https://" } else { "http://" };
    let own = origin.to_str().ok().and_then(|origin| origin.strip_prefix(scheme));
    own.is_some() && own == host.or_else(|| text(HOST))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(all: &[(&'static str, &'static str)]) -> HeaderMap {
        all.iter()
            .map(|(name, value)| (name.parse().expect("a name"), value.parse().expect("a value")))
            .collect()
    }

    #[test]
    fn only_own_pages_change_something() {
        let own = |origin| is_own(&headers(&[("host", "host1:7630"), ("origin", origin)]), None, true);
        assert!(own("https://host1:7630"));
        for origin in ["https://host1", "http://host1:7630", "https://host1:7630.example.org", "null", ""] {
            assert!(!own(origin), "{origin}");
        }
        assert!(is_own(&headers(&[("host", "host1:7630")]), None, true), "a program");
        assert!(!is_own(&headers(&[("sec-fetch-site", "cross-site")]), None, true));
        let origin = headers(&[("origin", "https://host1:7630")]);
        assert!(!is_own(&origin, None, true), "no host");
        assert!(is_own(&origin, Some("host1:7630"), true), "HTTP/2");
    }

    #[test]
    fn the_token_is_found_among_other_cookies() {
        let all = headers(&[("cookie", "a=b; hafen-console=abc; hafen-consoles=x")]);
        assert_eq!(token(&all), Some("abc"));
        assert_eq!(token(&headers(&[("cookie", "hafen-console")])), None);
    }
}
