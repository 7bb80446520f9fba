//! The peer port. It carries the bus's streams, and requests from other hosts and joining hosts, over TLS.
//!
//! If the certificates are missing or the port is in use, the daemon runs without it, because running the cluster matters more
//! than administering it. It logs the error once, and retries.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hafen_bus::streams::{ACCEPTED_MAXIMUM, BoxStream, Connecting, StreamTransport, Streams};
use hafen_peer::{Credentials, Handler, PeerPort, StreamConnector};
use hafen_peer_service::PeerHandler;
use hafen_protocol::HostId;
use hafen_system::{HostError, Paths};
use tokio::net::lookup_host;
use tokio::sync::mpsc;

use crate::consoles::SessionServer;

/// Delay between two attempts to open the port.
const RETRY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PeerSettings {
    /// Folder of the certificates and keys.
    pub(crate) pki_dir: PathBuf,
    /// The same on all hosts of the cluster.
    pub(crate) port: u16,
    /// Folder of the console sockets that agents offer.
    pub(crate) consoles: PathBuf,
}

impl Default for PeerSettings {
    fn default() -> Self {
        Self {
            pki_dir: Paths::default().pki_dir(),
            port: hafen_system::PEER_PORT_DEFAULT,
            consoles: Paths::default().run_dir().join("consoles"),
        }
    }
}

/// Opens the port in a task of the current runtime, and returns the streams for the bus. Dropping them closes the port.
pub(crate) fn open(settings: &PeerSettings) -> Streams {
    let (sender, accepted) = mpsc::channel(ACCEPTED_MAXIMUM);
    let handler: Arc<dyn Handler> =
        Arc::new(PeerHandler::new(Paths::default()).delivering(hafen_alerts::deliver_for_peer));
    tokio::spawn(host(settings.clone(), handler, sender));
    Streams { transport: Arc::new(TlsTransport { settings: settings.clone() }), accepted }
}

async fn host(
    settings: PeerSettings,
    handler: Arc<dyn Handler>,
    accepted: mpsc::Sender<(HostId, BoxStream)>,
) {
    let mut reported = String::new();
    let mut port = loop {
        match listen(&settings, &handler).await {
            Ok(port) => break port,
            Err(error) => {
                let text = error.to_string();
                if text != reported {
                    tracing::warn!("the port between hosts is not open: {text}");
                    reported = text;
                }
            }
        }
        tokio::select! {
            () = accepted.closed() => return,
            () = tokio::time::sleep(RETRY) => {}
        }
    };
    let session_server = SessionServer::new(settings.consoles);
    loop {
        let stream = tokio::select! {
            () = accepted.closed() => return,
            stream = port.streams.recv() => stream,
            Some((_, stream)) = port.sessions.recv() => {
                session_server.serve(stream);
                continue;
            }
            Some((_, stream)) = port.readers.recv() => {
                session_server.serve_reader(stream);
                continue;
            }
            Some((_, stream)) = port.consoles.recv() => {
                session_server.serve_released(stream);
                continue;
            }
        };
        let Some((from, stream)) = stream else { return };
        if accepted.send((HostId(from), Box::new(stream))).await.is_err() {
            return;
        }
    }
}

async fn listen(settings: &PeerSettings, handler: &Arc<dyn Handler>) -> Result<PeerPort, HostError> {
    let credentials = Credentials::load(&settings.pki_dir)?;
    let both: SocketAddr = (Ipv6Addr::UNSPECIFIED, settings.port).into();
    match PeerPort::open(&credentials, &[both], Arc::clone(handler)).await {
        Ok(port) => Ok(port),
        // Fall back to IPv4 on a system without IPv6.
        Err(_) => {
            let v4: SocketAddr = (Ipv4Addr::UNSPECIFIED, settings.port).into();
            PeerPort::open(&credentials, &[v4], Arc::clone(handler)).await
        }
    }
}

/// Streams over TLS. Both ends authenticate with certificates.
#[derive(Debug)]
struct TlsTransport {
    settings: PeerSettings,
}

impl StreamTransport for TlsTransport {
    fn connect<'a>(&'a self, host: HostId, address: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let connector = connector(&self.settings.pki_dir).map_err(io::Error::other)?;
            let mut last = io::Error::from(io::ErrorKind::NotFound);
            for address in lookup_host((address, self.settings.port)).await? {
                match connector.connect(host.0, address).await {
                    Ok(stream) => return Ok(Box::new(stream) as BoxStream),
                    Err(error) => last = error,
                }
            }
            Err(last)
        })
    }
}

/// Loads the certificates for each connection. They may have been restored meanwhile, and connections are rare.
fn connector(pki_dir: &Path) -> Result<StreamConnector, HostError> {
    StreamConnector::new(&Credentials::load(pki_dir)?)
}
