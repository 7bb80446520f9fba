//! Tests the TLS channel to another host's libvirtd, with the files that libvirt's own client uses.

use std::error::Error;
use std::io::Read;
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use hafen_peer::pki;
use hafen_system::network::resolve;
use hafen_system::{Paths, disk};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::certificates::LIBVIRT;

const PORT: u16 = 16514;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// systemd may have to start libvirtd first.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

fn client(paths: &Paths) -> Result<ClientConfig, Box<dyn Error>> {
    let certificates = |path: &str| {
        disk::read(&paths.at(path))
            .map(|pem| CertificateDer::pem_slice_iter(&pem).flatten().collect::<Vec<_>>())
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates(LIBVIRT.authority)?);
    let key = pki::private_key(&disk::read(&paths.at(LIBVIRT.keys[1]))?, LIBVIRT.keys[1])?;
    Ok(ClientConfig::builder_with_provider(hafen_peer::tls::provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(certificates(LIBVIRT.certificates[1])?, key)?)
}

/// Succeeds if the two hosts accept each other's certificates.
pub(super) fn attempt(paths: &Paths, address: &str) -> Result<(), Box<dyn Error>> {
    use std::io::ErrorKind::{InvalidData, TimedOut, WouldBlock};
    let connection =
        ClientConnection::new(Arc::new(client(paths)?), ServerName::try_from(address.to_owned())?)?;
    let target = *resolve(address, PORT)?.first().ok_or("it has no address")?;
    let socket =
        TcpStream::connect_timeout(&target, CONNECT_TIMEOUT).map_err(|error| format!("{target}: {error}"))?;
    socket.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    socket.set_write_timeout(Some(ANSWER_TIMEOUT))?;
    // libvirtd verifies the client after the handshake, and sends one byte if it accepts it.
    match StreamOwned::new(connection, socket).read_exact(&mut [0]) {
        Ok(()) => Ok(()),
        Err(error) if matches!(error.kind(), TimedOut | WouldBlock) => Err("libvirtd does not answer".into()),
        Err(error) if error.kind() == InvalidData => Err(error.into()),
        Err(_) => Err("libvirtd refuses the client certificate".into()),
    }
}
