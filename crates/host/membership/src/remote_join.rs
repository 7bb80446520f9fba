//! `hafen join --remote`, and `hafen leave` on a remote node.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket};
use std::time::Duration;

use hafen_peer::pki;
use hafen_peer::request::{JoinReply, JoinRequest};
use hafen_peer::token::Token;
use hafen_protocol::remote::PORT_DEFAULT;
use hafen_remote_link::{CERTIFICATE_FILE, KEY_FILE};
use hafen_system::host::{self, AUTHORITIES_FILE, is_remote_node, remote_folder};
use hafen_system::network::resolve;
use hafen_system::services::Service;
use hafen_system::{Host, HostError, disk};
use rcgen::KeyPair;

use crate::join::{JoinOptions, connect, joiner, split_port};

/// Timeout for the admitting host's reply.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The result of a join.
#[derive(Debug)]
pub struct RemoteJoinReport {
    /// The cluster's name.
    pub cluster: String,
    /// Whether the node is new in the configuration, and so in standby.
    pub is_new: bool,
    /// Whether the node is a guest node: a VM that the cluster manages.
    pub is_guest: bool,
}

/// Joins this system as a remote node or guest node, under the name of `host`. Safe to repeat.
///
/// # Errors
///
/// The token is invalid, this system is a cluster host, the port is in use, or the cluster refuses.
pub fn join(host: &Host, options: &JoinOptions) -> Result<RemoteJoinReport, HostError> {
    let _lock = host.lock()?;
    let token: Token = options.token.parse()?;
    host::check_name(&host.name)?;
    if host.paths.daemon_json().exists() {
        return Err(HostError::state("this machine is a host of a cluster", "Run 'hafen leave' here first"));
    }
    if !host.services.runs(Service::Remote)?
        && TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT_DEFAULT)).is_err()
    {
        return Err(HostError::state(
            format!("another program listens on port {PORT_DEFAULT}"),
            "Hafen does not speak the protocol of pacemaker-remoted. If that runs, stop it with 'systemctl disable --now pacemaker_remote'",
        ));
    }
    let (name, port) = split_port(&options.host)?;
    let addresses = resolve(&name, port)?;
    let mut client = connect(&token, &name, &addresses)?;
    let mut joiner = Box::new(joiner(host, options, &token, certificate(host)?));
    if joiner.chosen.is_empty() {
        joiner.chosen.extend(addresses.iter().find_map(own_address).map(|address| (0, address)));
    }
    let JoinReply::Trusted { ca } = client.ask_to_join(&JoinRequest::Remote(joiner.clone()), TIMEOUT)? else {
        return Err(client.unexpected());
    };
    if pki::fingerprint(&pki::certificate(ca.as_bytes(), pki::CA_FILE)?) != token.fingerprint {
        return Err(client.unexpected());
    }
    disk::write_whole(&remote_folder(&host.paths).join(AUTHORITIES_FILE), ca.as_bytes(), 0o644)?;
    host.services.start(Service::Remote)?;
    match client.ask_to_join(&JoinRequest::ConfirmRemote(joiner), TIMEOUT)? {
        JoinReply::RemoteAdmitted { cluster, is_new, is_guest } => {
            Ok(RemoteJoinReport { cluster, is_new, is_guest })
        }
        _ => Err(client.unexpected()),
    }
}

/// Returns the local address of the route to a host. No packet is sent.
fn own_address(host: &SocketAddr) -> Option<String> {
    let socket = if host.is_ipv4() {
        UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))
    } else {
        UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))
    };
    let socket = socket.ok()?;
    socket.connect(host).ok()?;
    Some(socket.local_addr().ok()?.ip().to_string())
}

/// Returns this node's self-signed certificate, and creates it on first use.
fn certificate(host: &Host) -> Result<String, HostError> {
    let folder = remote_folder(&host.paths);
    if let Some(known) = disk::read_text_optional(&folder.join(CERTIFICATE_FILE))? {
        return Ok(known);
    }
    let key = KeyPair::generate().map_err(pki::broken("make a key for this node"))?;
    let certificate =
        pki::lasting(&host.name)?.self_signed(&key).map_err(pki::broken("sign this node's certificate"))?;
    disk::create_folder(&folder, 0o700)?;
    disk::write_whole(&folder.join(KEY_FILE), key.serialize_pem().as_bytes(), 0o600)?;
    disk::write_whole(&folder.join(CERTIFICATE_FILE), certificate.pem().as_bytes(), 0o644)?;
    Ok(certificate.pem())
}

/// Stops the service, which waits until the cluster has moved the resources away, and deletes the key. Returns `false` if this is
/// not a remote node.
pub fn leave(host: &Host) -> Result<bool, HostError> {
    if !is_remote_node(&host.paths) {
        return Ok(false);
    }
    let _lock = host.lock()?;
    host.services.stop(Service::Remote)?;
    disk::remove_folder(&remote_folder(&host.paths)).map(|()| true)
}
