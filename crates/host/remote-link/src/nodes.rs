//! The remote nodes of the cluster's configuration, and calls to all of them.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_client::{Client, ClientError};
use hafen_protocol::remote::{Link, PORT_DEFAULT};
use hafen_scheduler::joined::{self, Connection, JOINED};
use hafen_system::{Host, HostError};

use crate::{Call, RemoteConnection};

/// Timeout for a reply from the daemon, a host or a remote node.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between retries.
const PAUSE: Duration = Duration::from_millis(250);

pub fn of_daemon(error: ClientError) -> HostError {
    HostError::unreachable(error.to_string(), "")
}

pub fn configuration(host: &Host) -> Result<(Client, Cib), HostError> {
    let mut client = Client::connect(&host.paths.daemon_socket(), TIMEOUT).map_err(of_daemon)?;
    let xml = client.cib(false).map_err(of_daemon)?;
    let cib = Cib::parse(&xml).map_err(|error| HostError::state(error.to_string(), ""))?;
    Ok((client, cib))
}

pub fn link(connection: &Connection, certificate: String) -> Link {
    let port = connection.port.unwrap_or(PORT_DEFAULT);
    Link { server: connection.server.clone(), port, certificate, ..Link::default() }
}

/// Calls a remote node, and retries until the timeout, since its service may still be starting.
pub fn call_with_retry(host: &Host, name: &str, link: &Link, call: &Call) -> Result<(), HostError> {
    let end = Instant::now() + TIMEOUT;
    loop {
        match RemoteConnection::open(host, name, link, TIMEOUT)
            .and_then(|line| line.call_without_session(call, TIMEOUT))
        {
            Err(_) if Instant::now() < end => thread::sleep(PAUSE),
            result => return result,
        }
    }
}

/// Returns the names of the joined remote nodes. Empty if this host's daemon does not answer.
pub fn names(host: &Host) -> Vec<String> {
    configuration(host).map(|(_, cib)| joined::certificates(&cib).into_keys().collect()).unwrap_or_default()
}

/// Whether the stored configuration mentions a joined remote node. All hosts are up during such a join, so each has a record of
/// it.
fn may_have_nodes(host: &Host) -> bool {
    let mut files = std::fs::read_dir(host.paths.store_dir()).into_iter().flatten().flatten();
    files.any(|file| {
        std::fs::read(file.path()).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(JOINED))
    })
}

/// Makes all remote nodes except those in `without` trust exactly these CAs.
pub fn all_trust(host: &Host, without: &BTreeSet<String>, authorities: &str) -> Result<(), HostError> {
    let cib = match configuration(host) {
        Ok((_, cib)) => cib,
        Err(_) if !may_have_nodes(host) => return Ok(()),
        Err(_) => {
            return Err(HostError::unreachable(
                "remote nodes must hear of the new authority, and this host's daemon does not say which there are",
                "Start hafen here, or run 'hafen pki renew' on another host",
            ));
        }
    };
    let connections = joined::connections(&cib);
    let call = Call::Trust { authorities: authorities.to_owned() };
    for (name, certificate) in
        joined::certificates(&cib).into_iter().filter(|(name, _)| !without.contains(name))
    {
        let Some(connection) = connections.get(&name) else { continue };
        call_with_retry(host, &name, &link(connection, certificate), &call).map_err(|error| {
            HostError::unreachable(
                format!("the node {name} must hear of the new authority: {error}"),
                format!("Run 'hafen pki renew' again when it answers. With '--without {name}' it must join again afterwards"),
            )
        })?;
    }
    Ok(())
}
