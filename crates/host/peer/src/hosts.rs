//! Connections and requests from this host to the others of its cluster.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use hafen_client::Waiting;
use hafen_system::corosync_conf::NodeEntry;
use hafen_system::network::resolve;
use hafen_system::{Host, HostError};

use crate::request::LinkTarget;
use crate::{Call, Credentials, PeerAddress, PeerClient};

/// A host's access to the peer ports of the others.
pub trait PeerAccess {
    /// Loads this host's certificate and key.
    ///
    /// # Errors
    /// If they are missing or invalid.
    fn credentials(&self) -> Result<Credentials, HostError>;

    /// Returns the address of a host's peer port on each link.
    ///
    /// # Errors
    /// If one of its addresses is a name that does not resolve.
    fn targets(&self, node: &NodeEntry) -> Result<Vec<LinkTarget>, HostError>;

    /// Connects to a host's daemon over the first link that works.
    ///
    /// # Errors
    /// If no link works. The error is that of the first link.
    fn connect(&self, credentials: &Credentials, node: &NodeEntry) -> Result<PeerClient, HostError>;
}

impl PeerAccess for Host {
    fn credentials(&self) -> Result<Credentials, HostError> {
        Credentials::load(&self.pki_dir()?)
    }

    fn targets(&self, node: &NodeEntry) -> Result<Vec<LinkTarget>, HostError> {
        let mut targets = Vec::new();
        for (&link, address) in &node.addresses {
            let resolved = resolve(address, self.peer_port)?;
            let address: Option<&SocketAddr> = resolved.first();
            targets.extend(address.map(|address| LinkTarget {
                id: node.id,
                name: node.name.clone(),
                link,
                address: *address,
            }));
        }
        Ok(targets)
    }

    fn connect(&self, credentials: &Credentials, node: &NodeEntry) -> Result<PeerClient, HostError> {
        let mut first = None;
        for target in self.targets(node)? {
            let to = PeerAddress { id: node.id, name: node.name.clone(), address: target.address };
            match PeerClient::connect(credentials, &to) {
                Ok(client) => return Ok(client),
                Err(error) => first = first.or(Some(error)),
            }
        }
        Err(first.unwrap_or_else(|| {
            HostError::state(format!("{} has no address in the nodelist", node.name), "Fix corosync.conf")
        }))
    }
}

/// Makes a call on all these hosts in parallel. Returns the replies by host name.
pub fn ask_all<C: Call<Reply: Send> + Sync>(
    host: &Host,
    credentials: &Credentials,
    nodes: &[NodeEntry],
    call: &C,
    timeout: Duration,
) -> BTreeMap<String, Result<C::Reply, HostError>> {
    on_all(host, credentials, nodes, |client| client.ask(call, timeout))
}

/// Makes a call on these hosts, with `local` for this one. Those that do not answer, or have an older release, are left out.
pub fn answers_of<C: Call<Reply: Send> + Sync>(
    host: &Host,
    nodes: &[NodeEntry],
    call: C,
    local: fn(&Host, C) -> Result<C::Reply, HostError>,
) -> BTreeMap<String, C::Reply> {
    let others: Vec<NodeEntry> = nodes.iter().filter(|node| node.name != host.name).cloned().collect();
    let asked = host.credentials().map(|credentials| ask_all(host, &credentials, &others, &call, C::TIMEOUT));
    let mut all = asked.unwrap_or_default();
    if others.len() < nodes.len() {
        all.insert(host.name.clone(), local(host, call));
    }
    all.into_iter().filter_map(|(name, answer)| Some((name, answer.ok()?))).collect()
}

/// Connects to these hosts in parallel, and runs `exchange` on each connection. Returns the results by host name.
pub fn on_all<T: Send>(
    host: &Host,
    credentials: &Credentials,
    nodes: &[NodeEntry],
    exchange: impl Fn(&mut PeerClient) -> Result<T, HostError> + Sync,
) -> BTreeMap<String, Result<T, HostError>> {
    let exchange = &exchange;
    let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    let _waiting = Waiting::new(format!("the answer of {}", names.join(", ")));
    thread::scope(|scope| {
        let threads: Vec<_> = nodes
            .iter()
            .map(|node| {
                let ask = move || exchange(&mut host.connect(credentials, node)?);
                (node.name.clone(), scope.spawn(ask))
            })
            .collect();
        let answer = |thread: thread::ScopedJoinHandle<'_, Result<T, HostError>>| {
            thread.join().unwrap_or_else(|_| Err(HostError::state("a thread of hafen ended", "")))
        };
        threads.into_iter().map(|(name, thread)| (name, answer(thread))).collect()
    })
}
