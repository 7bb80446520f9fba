//! Builds the TLS configurations from this host's certificates.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hafen_system::{HostError, disk};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme,
};

use crate::pki;
use crate::renewal::Renewal;

/// ALPN of calls between hosts.
pub const RPC_ALPN: &[u8] = b"hafen-rpc/1";
/// ALPN of requests between members, in the previous release.
pub const PEER_ALPN: &[u8] = b"hafen-peer/1";
/// ALPN of the bus's streams.
pub const STREAM_ALPN: &[u8] = b"hafen-stream/1";
/// ALPN of consoles and hypervisor sessions, in the previous release.
pub const CONSOLE_ALPN: &[u8] = b"hafen-console/1";
/// ALPN of a joining host, which has a token and no certificate.
pub const JOIN_ALPN: &[u8] = b"hafen-join/1";

/// This host's certificate and key, and the CAs that it trusts.
#[derive(Debug)]
pub struct Credentials {
    folder: PathBuf,
    /// The CA that signed this host's certificate.
    authority: CertificateDer<'static>,
    /// The second trusted CA, during a renewal.
    other_authority: Option<CertificateDer<'static>>,
    host: CertificateDer<'static>,
    key: PrivateKeyDer<'static>,
    id: u32,
}

impl Credentials {
    /// Loads the credentials from a folder.
    ///
    /// # Errors
    ///
    /// A file is missing or invalid.
    pub fn load(folder: &Path) -> Result<Self, HostError> {
        let read = |name: &str| {
            disk::read_optional(&folder.join(name))?.ok_or_else(|| {
                HostError::state(
                    format!("{} is not there", folder.join(name).display()),
                    "This host is in no cluster that 'hafen init' made, or its files are lost: restore them, or join again",
                )
            })
        };
        let key = pki::private_key(&read(pki::HOST_KEY_FILE)?, pki::HOST_KEY_FILE)?;
        let certificate = |pem: &str| pki::certificate(pem.as_bytes(), pki::RENEWAL_FILE);
        let (authority, other_authority, host) = match Renewal::load(folder)? {
            Some(renewal) if renewal.in_use => (
                certificate(&renewal.authority)?,
                Some(certificate(&renewal.old_authority)?),
                certificate(&renewal.certificate)?,
            ),
            renewal => (
                pki::certificate(&read(pki::CA_FILE)?, pki::CA_FILE)?,
                renewal.map(|renewal| certificate(&renewal.authority)).transpose()?,
                pki::certificate(&read(pki::HOST_FILE)?, pki::HOST_FILE)?,
            ),
        };
        let id = pki::host_of(&host).ok_or_else(|| {
            HostError::state(
                format!("{} is no host's certificate", folder.join(pki::HOST_FILE).display()),
                "Join this host again",
            )
        })?;
        Ok(Self { folder: folder.to_owned(), authority, other_authority, host, key, id })
    }

    /// Returns credentials for the same host under another CA, with a temporary key.
    pub fn under(self, authority: &pki::Authority, name: &str) -> Result<Self, HostError> {
        let key = pki::HostKey::generate()?;
        let host = authority.sign(&key.request(name)?, name, self.id)?;
        Ok(Self {
            authority: pki::certificate(authority.certificate_pem().as_bytes(), pki::CA_FILE)?,
            other_authority: None,
            host: pki::certificate(host.as_bytes(), pki::HOST_FILE)?,
            key: pki::private_key(key.key_pem().as_bytes(), pki::HOST_KEY_FILE)?,
            ..self
        })
    }

    /// This host's node ID.
    pub fn id(&self) -> u32 {
        self.id
    }

    fn roots(&self) -> Result<Arc<RootCertStore>, HostError> {
        let mut roots = RootCertStore::empty();
        for authority in std::iter::once(&self.authority).chain(&self.other_authority) {
            roots.add(authority.clone()).map_err(unusable)?;
        }
        Ok(Arc::new(roots))
    }

    fn verifier(&self) -> Result<Arc<dyn ClientCertVerifier>, HostError> {
        WebPkiClientVerifier::builder_with_provider(self.roots()?, provider())
            .allow_unauthenticated()
            .build()
            .map_err(unusable)
    }

    /// Returns the TLS configuration for connections to members.
    pub fn client(&self, alpn: &[u8]) -> Result<Arc<ClientConfig>, HostError> {
        self.client_offering(&[alpn])
    }

    /// Returns the TLS configuration for calls to members. One of the previous release selects its own protocol.
    pub fn rpc_client(&self) -> Result<Arc<ClientConfig>, HostError> {
        self.client_offering(&[RPC_ALPN, PEER_ALPN])
    }

    pub(crate) fn client_offering(&self, protocols: &[&[u8]]) -> Result<Arc<ClientConfig>, HostError> {
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(unusable)?
            .with_root_certificates(self.roots()?)
            .with_client_auth_cert(vec![self.host.clone()], self.key.clone_key())
            .map_err(unusable)?;
        config.alpn_protocols = protocols.iter().map(|alpn| alpn.to_vec()).collect();
        Ok(Arc::new(config))
    }

    /// Returns the TLS configuration for calls to the remote node whose certificate has this SHA-256.
    pub fn remote_client(&self, certificate: &str) -> Result<Arc<ClientConfig>, HostError> {
        let mut config = ClientConfig::clone(&*self.client(REMOTE_ALPN)?);
        config.dangerous().set_certificate_verifier(Arc::new(Pinned::Own(certificate.to_owned())));
        Ok(Arc::new(config))
    }

    /// Returns the TLS configuration for incoming connections. A client certificate is optional here, because a joining host has
    /// none. The listener requires one for every other protocol.
    pub(crate) fn server(&self, has_rpc: bool) -> Result<Arc<ServerConfig>, HostError> {
        let verifier = self.verifier()?;
        let chain = vec![self.host.clone(), self.authority.clone()];
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(unusable)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain, self.key.clone_key())
            .map_err(unusable)?;
        // The server selects the first of its protocols that the client offers.
        let protocols =
            has_rpc.then_some(RPC_ALPN).into_iter().chain([PEER_ALPN, STREAM_ALPN, CONSOLE_ALPN, JOIN_ALPN]);
        config.alpn_protocols = protocols.map(<[u8]>::to_vec).collect();
        Ok(Arc::new(config))
    }
}

/// The peer port's certificate and trusted CAs. They are reloaded when their files change.
pub(super) struct Identity {
    folder: PathBuf,
    has_rpc: bool,
    current: Mutex<Current>,
}

struct Current {
    files: Vec<FileMark>,
    /// A counter that each reload increments.
    reading: u64,
    server: Arc<ServerConfig>,
    verifier: Arc<dyn ClientCertVerifier>,
}

/// Detects that a file was replaced: inode, size, and mtime in seconds and nanoseconds.
type FileMark = Option<(u64, u64, i64, i64)>;

fn marks(folder: &Path) -> Vec<FileMark> {
    [pki::RENEWAL_FILE, pki::CA_FILE, pki::HOST_FILE, pki::HOST_KEY_FILE]
        .iter()
        .map(|name| {
            let found = fs::metadata(folder.join(name)).ok()?;
            Some((found.ino(), found.size(), found.mtime(), found.mtime_nsec()))
        })
        .collect()
}

impl Identity {
    pub(super) fn new(credentials: &Credentials, has_rpc: bool) -> Result<Self, HostError> {
        let (server, verifier) = (credentials.server(has_rpc)?, credentials.verifier()?);
        // No marks, to force a reload: the files may have changed since the credentials were read.
        let current = Current { files: Vec::new(), reading: 0, server, verifier };
        Ok(Self { folder: credentials.folder.clone(), has_rpc, current: Mutex::new(current) })
    }

    fn current(&self) -> MutexGuard<'_, Current> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let files = marks(&self.folder);
        if files != current.files {
            let read = Credentials::load(&self.folder)
                .and_then(|new| Ok((new.server(self.has_rpc)?, new.verifier()?)));
            // Ignore files that are invalid or partly replaced. The next call retries.
            if let Ok((server, verifier)) = read {
                *current = Current { files, reading: current.reading + 1, server, verifier };
            }
        }
        current
    }

    /// Returns the TLS configuration for a new connection.
    pub(super) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current().server)
    }

    /// Whether the certificate of an open connection is still trusted. `seen` records the reload for which it was last verified.
    pub(super) fn trusts(&self, certificate: &CertificateDer<'_>, seen: &mut Option<u64>) -> bool {
        let (reading, verifier) = {
            let current = self.current();
            (current.reading, Arc::clone(&current.verifier))
        };
        if *seen == Some(reading) {
            return true;
        }
        *seen = Some(reading);
        verifier.verify_client_cert(certificate, &[], UnixTime::now()).is_ok()
    }
}

/// Returns the TLS configuration for a joining host, which knows only the fingerprint of the cluster's CA. Only the TLS hello is
/// sent before the server has presented that CA, and a certificate signed by it.
pub(crate) fn pinned_client(fingerprint: [u8; 32]) -> Result<Arc<ClientConfig>, HostError> {
    let mut config = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(unusable)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Pinned::Authority(fingerprint)))
        .with_no_client_auth();
    config.alpn_protocols = vec![JOIN_ALPN.to_vec()];
    Ok(Arc::new(config))
}

pub fn unusable(error: impl std::fmt::Display) -> HostError {
    HostError::state(
        format!("the certificates of this host cannot be used: {error}"),
        "Restore the files of /etc/hafen/pki, or join this host again",
    )
}

#[expect(deprecated, reason = "rustls objects only that ring has no post-quantum key exchange")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// The server certificates that one connection accepts.
#[derive(Debug)]
enum Pinned {
    /// Any certificate signed by the CA with this fingerprint.
    Authority([u8; 32]),
    /// Only the certificate with this SHA-256.
    Own(String),
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let unknown = || rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
        let fingerprint = match self {
            Self::Authority(fingerprint) => *fingerprint,
            Self::Own(digest) if *digest == disk::sha256_hex(end_entity) => {
                return Ok(ServerCertVerified::assertion());
            }
            Self::Own(_) => return Err(CertificateError::ApplicationVerificationFailure.into()),
        };
        let pinned = intermediates.iter().find(|one| pki::fingerprint(one) == fingerprint);
        let mut roots = RootCertStore::empty();
        roots.add(pinned.ok_or_else(unknown)?.clone().into_owned()).map_err(|_| unknown())?;
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider())
            .build()
            .map_err(|_| unknown())?;
        verifier.verify_server_cert(end_entity, &[], server_name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("only TLS 1.3 is spoken".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let provider = provider();
        verify_tls13_signature(message, certificate, signature, &provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

/// ALPN of calls from hosts to remote nodes.
pub const REMOTE_ALPN: &[u8] = b"hafen-remote/1";
