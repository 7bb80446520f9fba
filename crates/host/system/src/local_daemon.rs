//! The connection to this host's daemon, for operations on the cluster.

use std::time::Duration;

use hafen_client::Client;
use hafen_operations::Cluster;

use crate::{Host, HostError};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Connects to the cluster through the local daemon.
pub fn cluster(host: &Host) -> Result<Cluster, HostError> {
    let client = Client::connect(&host.paths.daemon_socket(), TIMEOUT);
    Ok(Cluster::of_daemon(client.map_err(|error| HostError::unreachable(error.to_string(), ""))?))
}
