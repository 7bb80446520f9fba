//! Shell: handles the requests on the peer port, from members and from joining hosts.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod alerts;
mod methods;
mod xen;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::sync::Arc;

use hafen_membership::{change, joiner_release, rejoin, remote_admit, renewal, running, synced_files};
use hafen_peer::calls::{Echo, OfferConfiguration};
use hafen_peer::pki::Authority;
use hafen_peer::request::{FileContent, JoinReply, JoinRequest, Joiner, Welcome};
use hafen_peer::token::{Admission, TokenStore};
use hafen_peer::{Handler, NonMemberStatus, not_a_member};
use hafen_rpc::{Request, Response};
use hafen_system::corosync_conf::{CorosyncConf, FallbackKind, NodeEntry};
use hafen_system::host::check_name;
use hafen_system::network::{self, InterfaceAddress, resolve};
use hafen_system::{Host, HostError, Paths, clock, disk, local_daemon, roster};

use crate::alerts::Deliver;
use crate::methods::{Context, METHODS};

/// Limit of hosts in Corosync's node list.
pub const HOSTS_MAXIMUM: usize = 32;
/// Limit of the total size (4 MiB) of synchronised files sent to a joining host, so that they fit in one frame as base64.
const WELCOME_BYTES_MAXIMUM: usize = 4 << 20;

/// Handles the requests to this host.
#[derive(Debug)]
pub struct PeerHandler {
    source: Arc<Source>,
    deliver: Deliver,
}

#[derive(Debug)]
pub(crate) enum Source {
    /// The real host, read again for each request, since its addresses and configuration may change.
    This(Paths),
    /// A fixed description of a host.
    Fixed(Box<Host>),
}

impl Source {
    pub(crate) fn host(&self) -> Result<Host, HostError> {
        match self {
            Self::This(paths) => Host::this(paths.clone()),
            Self::Fixed(host) => Ok((**host).clone()),
        }
    }
}

impl PeerHandler {
    /// Creates the service for the host that this process runs on.
    pub fn new(paths: Paths) -> Self {
        Self::with(Source::This(paths))
    }

    /// Creates the service for a fixed description of a host.
    pub fn of(host: Host) -> Self {
        Self::with(Source::Fixed(Box::new(host)))
    }

    /// Sets the function that delivers alerts for other hosts.
    #[must_use]
    pub fn delivering(self, deliver: Deliver) -> Self {
        Self { deliver, ..self }
    }

    fn with(source: Source) -> Self {
        let service =
            Self { source: Arc::new(source), deliver: |_, _, _| Err("this host sends no alerts".to_owned()) };
        // Store the node list while corosync.conf is readable.
        let _ = roster::now(service.paths());
        service
    }

    fn paths(&self) -> &Paths {
        match &*self.source {
            Source::This(paths) => paths,
            Source::Fixed(host) => &host.paths,
        }
    }

    fn host(&self) -> Result<Host, HostError> {
        self.source.host()
    }

    fn serve(&self, from: u32, request: Request, socket: Option<OwnedFd>) -> Response {
        // A connection may outlive the membership of its host.
        if !request.is::<Echo>() && !request.is::<OfferConfiguration>() && !self.is_member(from) {
            return Err(not_a_member(from, self.outside(from)).into());
        }
        let mut context = Context { source: Arc::clone(&self.source), deliver: self.deliver, from, socket };
        METHODS.serve(&mut context, request)
    }

    fn admit(&self, request: JoinRequest) -> Result<JoinReply, HostError> {
        let host = self.host()?;
        let (JoinRequest::Join(joiner)
        | JoinRequest::Confirm(joiner)
        | JoinRequest::Return(joiner)
        | JoinRequest::Remote(joiner)
        | JoinRequest::ConfirmRemote(joiner)) = &request;
        let is_remote = matches!(request, JoinRequest::Remote(_) | JoinRequest::ConfirmRemote(_));
        let tokens = TokenStore::new(host.paths.tokens_dir());
        let key = disk::sha256_hex(joiner.certificate_request.as_bytes());
        let check = || {
            let admission = tokens.admit(&joiner.secret, &key, &joiner.name, clock::wall_seconds())?;
            let conf = host.corosync_conf()?;
            if !is_remote {
                still_good(&admission, &conf, &joiner.name)?;
            }
            Ok::<_, HostError>((admission, conf))
        };
        // Check before locking, so that a client without a valid token never holds the lock.
        check()?;
        let _lock = host.lock()?;
        let (admission, conf) = check()?;
        renewal::must_not_run(&host)?;
        match &request {
            JoinRequest::Join(_) => {
                let cib = local_daemon::cluster(&host).ok().and_then(|mut cluster| cluster.cib(false).ok());
                joiner_release::must_keep_chains(joiner, cib.as_ref())?;
                cib.map_or(Ok(()), |cib| remote_admit::must_manage_nodes(joiner, &cib))?;
                let node = new_node(&host, &conf, joiner, admission.id)?;
                let welcome = welcome(&host, &conf, &node, joiner)?;
                tokens.bind(&admission, &key, &joiner.name, node.id)?;
                Ok(JoinReply::Welcome(Box::new(welcome)))
            }
            JoinRequest::Confirm(_) => confirm(&host, &tokens, &admission, joiner),
            JoinRequest::Remote(_) | JoinRequest::ConfirmRemote(_) => {
                let reply =
                    remote_admit::admit(&host, joiner, matches!(request, JoinRequest::ConfirmRemote(_)))?;
                tokens.bind(&admission, &key, &joiner.name, 0)?;
                tokens.limit_to_remote(&joiner.secret)?;
                Ok(reply)
            }
            JoinRequest::Return(_) => {
                let id = returning(&host, &conf, joiner)?;
                let authority = Authority::load(&host.pki_dir()?)?;
                tokens.bind(&admission, &key, &joiner.name, id)?;
                tokens.finish(&admission)?;
                let (ca, ca_key) = (authority.certificate_pem().to_owned(), authority.key_pem().to_owned());
                Ok(JoinReply::Renewed { id, ca, ca_key })
            }
        }
    }
}

/// Rejects a token that is for a remote node, or whose host has joined and was removed since.
fn still_good(admission: &Admission, conf: &CorosyncConf, name: &str) -> Result<(), HostError> {
    if admission.remote_only {
        return Err(HostError::input(
            "the token is for a remote node",
            "Add --remote. For a host, make one with 'hafen token'",
        ));
    }
    let present = conf.node(name).is_some_and(|node| Some(node.id) == admission.id);
    if !admission.done || present {
        return Ok(());
    }
    Err(HostError::input(
        format!("the token was used already, and {name} was taken out of the cluster since"),
        "If it is to come back, make a new one with 'hafen token' on this host of the cluster",
    ))
}

/// Returns the node ID of a member that asks for new certificates. Its name and one of its addresses must match the node list.
fn returning(host: &Host, conf: &CorosyncConf, joiner: &Joiner) -> Result<u32, HostError> {
    let own = |address: &String| {
        let found = resolve(address, 0).unwrap_or_default();
        found.iter().any(|one| joiner.addresses.iter().any(|own| own.address == one.ip()))
    };
    match conf.node(&joiner.name) {
        Some(node) if joiner.name != host.name && node.addresses.values().any(own) => Ok(node.id),
        _ => Err(HostError::conflict(
            format!("no host {} with one of these addresses is in this cluster", joiner.name),
            "Check that the token belongs to that host's cluster",
        )),
    }
}

impl Handler for PeerHandler {
    fn is_member(&self, id: u32) -> bool {
        roster::now(self.paths()).is_some_and(|roster| roster.hosts.contains(&id))
    }

    fn outside(&self, id: u32) -> NonMemberStatus {
        if roster::now(self.paths()).is_some_and(|roster| id > roster.highest_id) {
            return NonMemberStatus::Unknown;
        }
        match self.host() {
            Ok(host) if running::counts(&host, id) => NonMemberStatus::BeingTakenOut,
            Ok(host) if rejoin::is_agreed_here(&host) => NonMemberStatus::Agreed,
            _ => NonMemberStatus::Unlisted,
        }
    }

    fn addresses(&self) -> Vec<IpAddr> {
        let conf = self.host().and_then(|host| host.corosync_conf());
        let nodes = conf.map(|conf| conf.nodes()).unwrap_or_default();
        let all = nodes.iter().flat_map(|node| node.addresses.values());
        all.flat_map(|address| resolve(address, 0).unwrap_or_default()).map(|address| address.ip()).collect()
    }

    fn methods(&self) -> hafen_rpc::Welcome {
        METHODS.welcome()
    }

    fn call(&self, from: u32, request: Request) -> Response {
        self.serve(from, request, None)
    }

    fn call_with_socket(&self, from: u32, request: Request, socket: OwnedFd) -> Response {
        self.serve(from, request, Some(socket))
    }

    fn join(&self, request: JoinRequest) -> JoinReply {
        self.admit(request).unwrap_or_else(|error| JoinReply::Refused(error.into()))
    }
}

/// The second step of a join: adds the new host to corosync.conf on all hosts.
fn confirm(
    host: &Host,
    tokens: &TokenStore,
    admission: &Admission,
    joiner: &Joiner,
) -> Result<JoinReply, HostError> {
    let id = admission.id.ok_or_else(|| {
        HostError::state("this host was not welcomed with this token yet", "Run 'hafen join' again")
    })?;
    let conf = host.corosync_conf()?;
    let present = conf.node(&joiner.name).is_some_and(|node| node.id == id);
    let text = if present {
        host.corosync_text()?.unwrap_or_default()
    } else {
        let node = new_node(host, &conf, joiner, Some(id))?;
        if node.id != id {
            return Err(HostError::conflict(
                format!("another host has joined meanwhile and is host {id} now"),
                "Run 'hafen join' again",
            ));
        }
        for link in conf.links().into_iter().filter(|link| !node.addresses.contains_key(link)) {
            hafen_membership::link::remove::remove_locked(host, link)?;
        }
        change::change(host, &BTreeSet::new(), |conf| {
            conf.add_node(&node);
            // The new host gets its vote once it runs. Before that, the extra expected vote could cost quorum if another host
            // fails.
            conf.set_vote(&node.name, false);
            conf.derive_two_node();
            Ok(())
        })?
    };
    tokens.finish(admission)?;
    Ok(JoinReply::Admitted { corosync_conf: text })
}

/// Builds the node list entry for a joining host. Returns the existing entry if this token already admitted the host, which then
/// missed the reply.
fn new_node(
    host: &Host,
    conf: &CorosyncConf,
    joiner: &Joiner,
    given: Option<u32>,
) -> Result<NodeEntry, HostError> {
    check_name(&joiner.name)?;
    if let Some(known) = conf.node(&joiner.name) {
        if given == Some(known.id) {
            return Ok(known);
        }
        return Err(HostError::input(
            format!("a host named {} is in the cluster already (host {})", joiner.name, known.id),
            format!(
                "Give the new host another name (hostnamectl set-hostname NAME), or, if it is that host after a reinstall, run \
                 'hafen remove {}' on another host first",
                joiner.name
            ),
        ));
    }
    let nodes = conf.nodes();
    if nodes.len() >= HOSTS_MAXIMUM {
        return Err(HostError::state(
            format!("the cluster has {HOSTS_MAXIMUM} hosts already"),
            "That is the limit",
        ));
    }
    let own = conf.node(&host.name).ok_or_else(|| {
        HostError::state(format!("{} is not in its own nodelist", host.name), "Fix its corosync.conf")
    })?;
    let mut addresses = BTreeMap::new();
    let fallback = conf.fallback_links();
    for link in conf.links() {
        let found = joiner.chosen.get(&link).cloned();
        let found = found.map_or_else(|| address_on(host, &own, link, &joiner.addresses), Ok);
        // Such links are removed: the disk's is for two hosts, and a new host gets its storage networks after it has joined.
        let address = match (fallback.get(&link), found) {
            (Some(FallbackKind::Disk), _) | (Some(FallbackKind::Storage), Err(_)) => continue,
            (_, found) => found?,
        };
        if let Some(taken) = nodes.iter().find(|node| node.addresses.values().any(|other| *other == address))
        {
            return Err(HostError::input(
                format!("the address {address} is that of {} already", taken.name),
                "Give each host its own address",
            ));
        }
        addresses.insert(link, address);
    }
    let highest = roster::now(&host.paths).unwrap_or_default().highest_id;
    let next = conf.next_id().max(highest.saturating_add(1));
    let id = given.filter(|id| *id >= next).unwrap_or(next);
    Ok(NodeEntry { id, name: joiner.name.clone(), addresses })
}

/// Returns the joining host's address in the network of a link.
fn address_on(
    host: &Host,
    own: &NodeEntry,
    link: u8,
    theirs: &[InterfaceAddress],
) -> Result<String, HostError> {
    let unknown = || {
        HostError::state(
            format!("{} cannot tell which network link {link} of the cluster is", host.name),
            format!("Say which address the new host has there: --address {link}=ADDRESS"),
        )
    };
    let text = own.addresses.get(&link).ok_or_else(unknown)?;
    let address: IpAddr = resolve(text, 0)?.first().map(|address| address.ip()).ok_or_else(unknown)?;
    let interface = host.addresses.iter().find(|one| one.address == address).ok_or_else(unknown)?;
    let chosen = network::choose_for_link(link, interface.network(), interface.prefix, theirs)?;
    Ok(chosen.address.to_string())
}

fn welcome(
    host: &Host,
    conf: &CorosyncConf,
    node: &NodeEntry,
    joiner: &Joiner,
) -> Result<Welcome, HostError> {
    let authority = Authority::load(&host.pki_dir()?)?;
    let mut files = BTreeMap::new();
    let mut bytes = 0;
    for state in synced_files::list(host)? {
        let known = synced_files::PATTERNS.iter().any(|pattern| *pattern == state.path);
        if known || state.digest.is_none() {
            continue;
        }
        if let Some(content) = synced_files::fetch(host, &state.path)? {
            bytes += content.bytes().map_or(0, |bytes| bytes.len());
            if bytes > WELCOME_BYTES_MAXIMUM {
                break;
            }
            files.insert(state.path, content);
        }
    }
    if conf.has_quorum_device() {
        files.extend(hafen_membership::quorum_device::certificate_files(host)?);
    }
    let authkey = disk::read_optional(&host.paths.authkey())?.map(|bytes| FileContent::new(&bytes, 0o400));
    let encrypted = conf.value("totem", "crypto_hash").is_some_and(|hash| hash != "none");
    if encrypted && authkey.is_none() {
        return Err(HostError::state(
            format!(
                "{} of {} is not there, and the cluster encrypts",
                host.paths.authkey().display(),
                host.name
            ),
            "Restore it from another host with 'hafen files push' there",
        ));
    }
    Ok(Welcome {
        cluster: conf.cluster_name().unwrap_or_default().to_owned(),
        id: node.id,
        ca: authority.certificate_pem().to_owned(),
        ca_key: authority.key_pem().to_owned(),
        certificate: authority.sign(&joiner.certificate_request, &joiner.name, node.id)?,
        authkey,
        peer_port: host.peer_port,
        patterns: synced_files::patterns(host)?,
        files,
        wall_ms: clock::wall_ms(),
        highest_id: roster::now(&host.paths).unwrap_or_default().highest_id.max(node.id),
    })
}
