//! The HTTP server: shared state, the pool for blocking work, TLS, and the middleware for all replies.

use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use hafen_api::{Reply, Request as Asked};
use hafen_client::{Client, ClientError};
use hafen_operations::{Cluster, Failure};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::{TcpListener, UnixStream};
use tokio::sync::Semaphore;
use tokio_rustls::TlsAcceptor;
use tower_http::compression::CompressionLayer;

use crate::access::{User, same_origin};
use crate::answers::{ApiError, RefusalCode};
use crate::attempts::Attempts;
use crate::authenticator::Authenticator;
use crate::bearer::TokenCheck;
use crate::body::read_to_the_end;
use crate::connections::accept;
use crate::guard::Handover;
use crate::live::Live;
use crate::sessions::{Sessions, watch_accounts};
use crate::shares::Shares;
use crate::{Connect, ConsoleError, ConsoleSettings, api, assets, locked, metrics};

/// Cache lifetime of the host and cluster names.
const NAME_KEPT: Duration = Duration::from_secs(3);
/// Size limit of a request body. The data of an upload is streamed, and has none.
const BODY_BYTES_MAXIMUM: usize = 256 << 10;
/// Timeout of an HTTP request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of a request to the daemon.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// Limit of concurrent blocking tasks. Further ones wait for at most [`WORK_WAIT`].
const WORK_MAXIMUM: usize = 8;
/// Limit of blocking tasks per user. A task that has begun keeps its slot, even after its request has timed out.
const WORK_OF_USER_MAXIMUM: usize = 6;
/// Limit of open VM consoles per user. Each takes one of the 32 connections that the daemon gives to this server.
const SCREENS_OF_USER_MAXIMUM: usize = 12;
const WORK_WAIT: Duration = Duration::from_secs(10);

/// Allows scripts, styles and all other content only from this origin, and forbids framing.
pub(crate) const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
     img-src 'self' data:; font-src 'self'; connect-src 'self'; manifest-src 'self'; frame-src 'self'; \
     base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// The names of the host and of its cluster. `None` while the daemon does not reply.
type Name = Option<(String, String)>;

/// State shared by all requests.
pub(crate) struct Console {
    connect: Connect,
    live: Live,
    authenticator: Authenticator,
    sessions: Mutex<Sessions>,
    attempts: Mutex<Attempts>,
    pub(crate) tokens: Arc<TokenCheck>,
    pub(crate) vms: api::v2::vms::VmCache,
    pub(crate) uploads: api::v2::uploads::Uploads,
    pub(crate) protection: api::protection::ProtectionCache,
    pub(crate) health: api::v2::health::HealthCache,
    pub(crate) series: api::load::KnownSeries,
    pub(crate) timeline: crate::timeline::TimelineCache,
    pub(crate) repositories: crate::repositories::Repositories,
    work: Arc<Semaphore>,
    work_shares: Shares,
    pub(crate) screen_shares: Shares,
    /// `None` if the metrics always need a log-in.
    pub(crate) local_metrics: Option<metrics::Local>,
    fingerprint: Option<String>,
    others: Vec<(String, String)>,
    /// The cached names and when they were fetched. Clients without a log-in can request them.
    name: Mutex<Option<(Instant, Name)>>,
}

impl Console {
    fn new(
        settings: ConsoleSettings,
        authenticator: Authenticator,
        fingerprint: Option<String>,
    ) -> Arc<Self> {
        Arc::new(Self {
            live: Live::new(Arc::clone(&settings.connect)),
            tokens: Arc::new(TokenCheck::new(Arc::clone(&settings.connect))),
            vms: Default::default(),
            uploads: Default::default(),
            protection: Default::default(),
            health: Default::default(),
            timeline: Default::default(),
            series: Default::default(),
            repositories: Default::default(),
            connect: settings.connect,
            others: settings.others,
            authenticator,
            sessions: Mutex::default(),
            attempts: Mutex::default(),
            work: Arc::new(Semaphore::new(WORK_MAXIMUM)),
            work_shares: Shares::of(WORK_OF_USER_MAXIMUM),
            screen_shares: Shares::of(SCREENS_OF_USER_MAXIMUM),
            local_metrics: (!settings.private_metrics).then(metrics::Local::default),
            fingerprint,
            name: Mutex::default(),
        })
    }

    pub(crate) fn live(&self) -> &Live {
        &self.live
    }

    pub(crate) fn authenticator(&self) -> &Authenticator {
        &self.authenticator
    }

    pub(crate) fn sessions(&self) -> MutexGuard<'_, Sessions> {
        locked(&self.sessions)
    }

    pub(crate) fn attempts(&self) -> MutexGuard<'_, Attempts> {
        locked(&self.attempts)
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        self.fingerprint.is_some()
    }

    pub(crate) fn fingerprint(&self) -> Option<&str> {
        self.fingerprint.as_deref()
    }

    /// Returns the host name and URL of the other hosts' consoles.
    pub(crate) fn others(&self) -> &[(String, String)] {
        &self.others
    }

    /// Connects to the daemon with the rights of a user.
    pub(crate) fn connect(&self, user: &str, timeout: Duration) -> Result<Client, ClientError> {
        let mut client = (self.connect)(timeout)?;
        client.act_as(user);
        Ok(client)
    }

    /// Connects to the daemon for the few requests that it serves without a logged-in user.
    pub(crate) fn connect_without_user(&self, timeout: Duration) -> Result<Client, ClientError> {
        (self.connect)(timeout)
    }

    /// Like [`Self::work`], but also logs the request and whether the cluster accepted it. `what` is an infinitive, such as
    /// "fence host1".
    pub(crate) async fn audited<T: Send + 'static>(
        self: &Arc<Self>,
        user: &User,
        what: String,
        act: impl FnOnce(&mut Cluster) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        user.note(format_args!("asks to {what}"));
        let who = user.clone();
        // Log inside the task, because it continues after its request has timed out.
        self.work(user, move |cluster| {
            let outcome = act(cluster);
            match &outcome {
                Ok(_) => who.note(format_args!("accepted: {what}")),
                Err(refused) => who.note(format_args!("not accepted: {what}: {}", refused.message)),
            }
            outcome
        })
        .await
    }

    /// Runs `act` on the cluster with the rights of a user, through [`Self::block`].
    pub(crate) async fn work<T: Send + 'static>(
        self: &Arc<Self>,
        user: &User,
        act: impl FnOnce(&mut Cluster) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let user = user.clone();
        self.block(&user.clone(), move |console| {
            let client = console.connect(&user.name, ANSWER_TIMEOUT).map_err(Failure::from)?;
            act(&mut Cluster::of_daemon(client).by(user.origin())).inspect_err(|refused| {
                if refused.status == StatusCode::FORBIDDEN {
                    user.note(format_args!("refused: {}", refused.message));
                }
            })
        })
        .await
    }

    /// Runs blocking work on one of a few threads. It never begins after its request has timed out or was dropped.
    pub(crate) async fn block<T: Send + 'static>(
        self: &Arc<Self>,
        user: &User,
        act: impl FnOnce(&Self) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let busy = || {
            ApiError::new(
                StatusCode::SERVICE_UNAVAILABLE,
                RefusalCode::Busy,
                "The console is busy. Try again",
            )
        };
        let place = async {
            let share = self.work_shares.of_name(&user.name).acquire_owned().await.ok()?;
            Some((share, Arc::clone(&self.work).acquire_owned().await.ok()?))
        };
        let place = tokio::time::timeout(WORK_WAIT, place).await.ok().flatten().ok_or_else(busy)?;
        let console = Arc::clone(self);
        // Dropping this future does not cancel a task that still waits for its thread.
        let request = Arc::new(());
        let awaited = Arc::downgrade(&request);
        let done = tokio::task::spawn_blocking(move || {
            let _place = place;
            awaited.upgrade().ok_or_else(busy)?;
            act(&console)
        });
        done.await.map_err(|_| ApiError::broken())?
    }

    /// Returns the names of the host and of its cluster, cached for [`NAME_KEPT`].
    pub(crate) async fn name(&self) -> Name {
        if let Some((at, name)) = &*locked(&self.name)
            && at.elapsed() < NAME_KEPT
        {
            return name.clone();
        }
        // Concurrent requests get the old value meanwhile.
        let old = locked(&self.name).take().and_then(|(_, name)| name);
        *locked(&self.name) = Some((Instant::now(), old));
        let connect = Arc::clone(&self.connect);
        let asked = tokio::task::spawn_blocking(move || {
            let mut client = connect(Duration::from_secs(3)).ok()?;
            match client.request(Asked::WhoAmI).ok()? {
                Reply::Host { name, cluster, .. } => Some((name, cluster)),
                _ => None,
            }
        });
        let name = asked.await.ok().flatten();
        *locked(&self.name) = Some((Instant::now(), name.clone()));
        name
    }
}

/// A console that is bound to its address.
pub struct Server {
    runtime: tokio::runtime::Runtime,
    listener: TcpListener,
    acceptor: Option<TlsAcceptor>,
    console: Arc<Console>,
    address: SocketAddr,
}

impl Server {
    /// Binds the listener. Unless the settings name an accounts file, standard input must be the socket to the guard.
    pub fn bind(settings: ConsoleSettings) -> Result<Self, ConsoleError> {
        let system = |what| move |reason| ConsoleError::System { what, reason };
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        let runtime = runtime.map_err(system("cannot start"))?;
        let (listener, acceptor, console, address) = runtime.block_on(async {
            let (authenticator, handover) = match &settings.accounts {
                Some(path) => (Authenticator::Accounts(path.clone()), Handover::of(&settings, true)?),
                None => {
                    let stream = guard_socket().map_err(system("the guard cannot be reached"))?;
                    Authenticator::guarded(stream).await.map_err(system("the guard cannot be reached"))?
                }
            };
            let certificate = handover.certificate.as_ref();
            let tls = certificate.map(|(certificate, key)| acceptor(certificate, key)).transpose()?;
            let (acceptor, fingerprint) = tls.unzip();
            let (listener, address) = listen(handover.listen).await?;
            Ok::<_, ConsoleError>((
                listener,
                acceptor,
                Console::new(settings, authenticator, fingerprint),
                address,
            ))
        })?;
        Ok(Self { runtime, listener, acceptor, console, address })
    }

    /// Returns the console's URL.
    #[must_use]
    pub fn url(&self) -> String {
        let scheme = if self.console.is_encrypted() { "https" } else { "http" };
        format!("{scheme}://{}/", self.address)
    }

    /// Serves requests until the process ends.
    pub fn run(self) -> Result<Infallible, ConsoleError> {
        self.run_with(None)
    }

    /// Like [`Self::run`], with further routes for users who have logged in.
    pub fn run_with(self, routes: Option<Router>) -> Result<Infallible, ConsoleError> {
        tracing::info!("the console listens on {}", self.url());
        let router = router(&self.console, routes);
        self.runtime.spawn(watch_accounts(Arc::clone(&self.console)));
        self.runtime.block_on(accept(self.listener, self.acceptor, router))
    }
}

/// Returns the socket that the guard passed as standard input.
fn guard_socket() -> std::io::Result<UnixStream> {
    let stream = std::os::unix::net::UnixStream::from(rustix::io::dup(std::io::stdin())?);
    stream.set_nonblocking(true)?;
    UnixStream::from_std(stream)
}

/// Binds the address. A wildcard address falls back to all IPv4 addresses, for hosts without IPv6.
async fn listen(address: SocketAddr) -> Result<(TcpListener, SocketAddr), ConsoleError> {
    let mut bound = TcpListener::bind(address).await;
    if bound.is_err() && address.ip().is_unspecified() {
        bound = TcpListener::bind((IpAddr::from(Ipv4Addr::UNSPECIFIED), address.port())).await;
    }
    let listener = bound.map_err(|reason| ConsoleError::Listen { address, reason })?;
    let address = listener.local_addr().unwrap_or(address);
    Ok((listener, address))
}

/// Returns the TLS acceptor, and the first bytes of the certificate's SHA-256 fingerprint.
fn acceptor(certificate: &str, key: &str) -> Result<(TlsAcceptor, String), ConsoleError> {
    let unusable = |error: &dyn std::fmt::Display| ConsoleError::Certificate(error.to_string());
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate.as_bytes()).collect();
    let chain = chain.map_err(|error| unusable(&error))?;
    let first = chain.first().ok_or_else(|| unusable(&"there is none in its file"))?;
    let digest = ring::digest::digest(&ring::digest::SHA256, first);
    let begin: Vec<String> = digest.as_ref().iter().take(4).map(|byte| format!("{byte:02X}")).collect();
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|error| unusable(&error))?;
    let provider = hafen_peer::tls::provider();
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.map_err(|error| unusable(&error))?.with_no_client_auth();
    let mut config = config.with_single_cert(chain, key).map_err(|error| unusable(&error))?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok((TlsAcceptor::from(Arc::new(config)), begin.join(" ")))
}

fn router(console: &Arc<Console>, further: Option<Router>) -> Router {
    let guard = middleware::from_fn_with_state(Arc::clone(console), crate::access::logged_in);
    further
        .map_or_else(Router::new, |routes| routes.route_layer(guard).with_state(()))
        .merge(api::router(console))
        .route("/metrics", axum::routing::get(metrics::metrics))
        .fallback(assets::serve)
        .layer(middleware::from_fn_with_state(Arc::clone(console), same_origin))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAXIMUM))
        .layer(middleware::from_fn(in_time))
        .layer(middleware::from_fn(read_to_the_end))
        .layer(middleware::from_fn(with_headers))
        .layer(CompressionLayer::new())
        .with_state(Arc::clone(console))
}

/// Applies [`REQUEST_TIMEOUT`]. A stream only has to begin in time, and then lasts as long as the client is connected.
async fn in_time(request: Request, next: Next) -> Response {
    let limit = api::v2::uploads::timeout_of(&request).unwrap_or(REQUEST_TIMEOUT);
    match tokio::time::timeout(limit, next.run(request)).await {
        Ok(response) => response,
        Err(_) => ApiError::new(StatusCode::GATEWAY_TIMEOUT, RefusalCode::TooSlow, "The request timed out")
            .into_response(),
    }
}

async fn with_headers(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    let headers = response.headers_mut();
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
    ] {
        headers.entry(name).or_insert(HeaderValue::from_static(value));
    }
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// Builds the reply for an embedded file.
pub(crate) fn file(kind: &'static str, bytes: &'static [u8]) -> Response {
    ([(header::CONTENT_TYPE, kind)], Body::from(bytes)).into_response()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::mpsc;

    use futures_util::FutureExt;
    use tokio::runtime::Builder;

    use super::*;

    fn console() -> Arc<Console> {
        let settings = ConsoleSettings {
            connect: Arc::new(|timeout| Client::connect(std::path::Path::new("/nonexistent"), timeout)),
            listen: None,
            certificate: None,
            accounts: None,
            others: Vec::new(),
            private_metrics: false,
        };
        Console::new(settings, Authenticator::Accounts("/nonexistent".into()), None)
    }

    fn user(name: &str) -> User {
        User { name: name.to_owned(), address: Ipv4Addr::LOCALHOST.into() }
    }

    #[test]
    fn work_never_begins_after_its_request_has_ended() {
        let runtime = Builder::new_current_thread().enable_time().max_blocking_threads(1).build();
        let (console, ann, begun) = (console(), user("ann"), Arc::new(AtomicUsize::new(0)));
        runtime.expect("a runtime").block_on(async {
            let (release, released) = mpsc::channel::<()>();
            tokio::task::spawn_blocking(move || released.recv());
            // The first tasks wait for the thread, and the others for a slot.
            for _ in 0..2 * WORK_MAXIMUM {
                let begun = Arc::clone(&begun);
                let request = console.block(&ann, move |_| Ok(begun.fetch_add(1, Ordering::SeqCst)));
                assert!(request.now_or_never().is_none());
            }
            drop(release);
            assert!(console.block(&ann, |_| Ok(())).await.is_ok());
        });
        assert_eq!(begun.load(Ordering::SeqCst), 0);
    }

    #[test]
    fn overdue_work_of_one_user_leaves_workers_for_the_others() {
        let (console, ann, bob) = (console(), user("ann"), user("bob"));
        Builder::new_current_thread().enable_time().build().expect("a runtime").block_on(async {
            let mut releases = Vec::new();
            for number in 0..WORK_MAXIMUM {
                let ((begin, begun), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
                releases.push(release);
                let mut request =
                    Box::pin(console.block(&ann, move |_| Ok((begin.send(()), released.recv()))));
                assert!(request.as_mut().now_or_never().is_none());
                if number < WORK_OF_USER_MAXIMUM {
                    begun.recv_timeout(REQUEST_TIMEOUT).expect("it begins");
                }
            }
            assert_eq!(console.work.available_permits(), WORK_MAXIMUM - WORK_OF_USER_MAXIMUM);
            assert!(console.block(&bob, |_| Ok(())).await.is_ok());
            drop(releases);
            assert!(console.block(&ann, |_| Ok(())).await.is_ok());
        });
    }
}
