//! `hafen switch-over`: Hafen takes the place of a running Pacemaker, and no resource stops.
//!
//! Both are in maintenance mode from the first host to the last, so neither starts, stops or fences anything. Corosync is not
//! touched. Every host begins with the same configuration, and finds by probes what runs.

mod attributes;
mod node_maintenance;
mod obstacles;
mod pacemaker;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use hafen_cib::{Cib, Element};
use hafen_client::Client;

pub use node_maintenance::end_node_maintenance;
use obstacles::obstacles;

use crate::corosync_conf::CorosyncConf;
use crate::host::Host;
use crate::membership::{Membership, interrupted};
use crate::peer::{Connecting, Credentials, PeerClient};
use crate::pending::{Operation, Pending, put_store_aside};
use crate::pki::{Authority, HostKey};
use crate::request::{JoinReply, JoinRequest, PeerReply, PeerRequest};
use crate::services::Service;
use crate::surroundings::{self, pacemaker_runs};
use crate::token::{LIFETIME_SECONDS_DEFAULT, Token};
use crate::{SetupError, disk, init, join, leave, resolve, start};

/// The property that keeps both from acting.
pub const MAINTENANCE: &str = "maintenance-mode";
/// Pacemaker's configuration as it was when the switch-over began. Only hosts that were switched over have it.
pub(crate) const SAVED_CIB: &str = "/etc/hafen/pacemaker-cib.xml";
/// There until maintenance mode has ended for the first time.
pub const UNFINISHED: &str = "/etc/hafen/switch-over-unfinished";
/// How long a daemon may take to answer.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Says which agents of a configuration cannot be run, a sentence for each.
pub type AgentCheck = fn(&Cib) -> Vec<String>;

/// This host under its node name, which Pacemaker allows to differ from the host name.
#[must_use]
pub fn as_node(mut host: Host) -> Host {
    let is_own = |address: &String| {
        let found = resolve(address, 0).unwrap_or_default();
        found.iter().any(|one| host.addresses.iter().any(|own| own.address == one.ip()))
    };
    let nodes = host.corosync_conf().map(|conf| conf.nodes()).unwrap_or_default();
    if nodes.iter().all(|node| node.name != host.name)
        && let Some(node) = nodes.into_iter().find(|node| node.addresses.values().any(is_own))
    {
        host.name = node.name;
    }
    host
}

/// Checks that the cluster can be switched over, and returns Pacemaker's configuration. Changes nothing.
///
/// # Errors
/// With everything that is in the way.
pub fn check(host: &Host, agents: AgentCheck) -> Result<Cib, SetupError> {
    if matches!(Membership::of(host)?, Membership::Ours { .. }) {
        return Err(SetupError::state("this host runs Hafen already", "See 'hafen status'"));
    }
    let cib = pacemaker::cib(host)?;
    let conf = host.corosync_conf()?;
    let found = [obstacles(&cib, &conf), agents(&cib)].concat();
    if !found.is_empty() {
        let list: String = found.iter().map(|one| format!("\n  - {one}")).collect();
        return Err(SetupError::state(format!("the cluster cannot be switched over yet:{list}"), ""));
    }
    own_id(host, &conf)?;
    surroundings::can_be_member(host)?;
    Ok(cib)
}

/// Switches the first host over. Returns the line to run on each other host. Called again, it makes new lines.
///
/// # Errors
/// When something is in the way, or a service does not stop or start.
pub fn begin(host: &Host, agents: AgentCheck) -> Result<BTreeMap<String, String>, SetupError> {
    let _lock = host.lock()?;
    if !resume(host)? {
        check(host, agents)?;
        let cib = pacemaker::enter_maintenance(host)?;
        let conf = host.corosync_conf()?;
        let mut pending = collect(host, &conf, &Authority::generate(cluster_name(&conf))?)?;
        add_configuration(&mut pending, &cib)?;
        complete(host, pending)?;
    }
    if !is_unfinished(host) {
        return Err(SetupError::state("the switch-over is finished already", "See 'hafen status'"));
    }
    let conf = host.corosync_conf()?;
    let mut lines = BTreeMap::new();
    for node in host.others(&conf) {
        let (_, line) = init::token(host, LIFETIME_SECONDS_DEFAULT)?;
        lines.insert(node.name, line);
    }
    Ok(lines)
}

/// Switches another host over. Its Pacemaker may have been stopped or removed since the switch-over began.
///
/// # Errors
/// When the token is wrong, Pacemaker has been changed meanwhile, or a service does not stop or start.
pub fn join(host: &Host, options: &join::Options) -> Result<(), SetupError> {
    let _lock = host.lock()?;
    let token: Token = options.token.parse()?;
    let conf = host.corosync_conf()?;
    if own_id(host, &conf)? == token.issuer {
        return Err(SetupError::input("this host made that token", "Run the line on one of the other hosts"));
    }
    if resume(host)? {
        return Ok(());
    }
    surroundings::can_be_member(host)?;
    let own = pacemaker_runs(&host.paths).then(|| pacemaker::cib_in_maintenance(host)).transpose()?;
    let (name, port) = join::split_port(&options.host)?;
    let addresses = resolve(&name, port)?;
    let mut client = join::connect(&token, &name, &addresses)?;
    // The token is bound to whoever sends this first.
    let nonce = disk::sha256_hex(&disk::random::<32>()?);
    let request = JoinRequest::Return(Box::new(join::joiner(host, options, &token, nonce)));
    let JoinReply::Renewed { ca, ca_key, .. } = client.ask_to_join(&request, TIMEOUT)? else {
        return Err(client.unexpected());
    };
    let mut pending = collect(host, &conf, &Authority::from_pem(ca, ca_key, &host.paths.pki_dir())?)?;
    let places =
        addresses.iter().map(|&address| Connecting { id: token.issuer, name: name.clone(), address });
    match fetch(&pending, places).and_then(|cib| unchanged(cib, own.as_ref())) {
        Ok(cib) => add_configuration(&mut pending, &cib)?,
        Err(error) => return pending.forget().and(Err(error)),
    }
    complete(host, pending)
}

/// Gives this host back to Pacemaker, which is still in maintenance mode. Returns where Hafen's files are kept.
///
/// # Errors
/// When Hafen manages resources, or Pacemaker is not installed.
pub fn cancel(host: &Host) -> Result<Option<PathBuf>, SetupError> {
    let _lock = host.lock()?;
    if interrupted(host, Operation::SwitchOver)?.is_none()
        && let Err(error) = must_have_begun(host)
    {
        // The command is repeated to end the nodes' maintenance.
        return if node_maintenance::is_on(host) { Ok(None) } else { Err(error) };
    }
    pacemaker::must_be_installed(host)?;
    let runs = || Client::connect(&host.paths.daemon_socket(), TIMEOUT).is_ok();
    if (runs() || host.services.runs(Service::Hafen)?) && !in_maintenance(host)? {
        return Err(SetupError::state(
            "Hafen manages the resources, and would stop them",
            "First run 'hafen crm configure property maintenance-mode=true'",
        ));
    }
    host.services.stop(Service::Hafen)?;
    if runs() {
        return Err(SetupError::state(
            "Hafen's daemon still runs: its service did not start it",
            "Stop it with 'hafen pacemakerd -S', then run this command again",
        ));
    }
    let kept = leave::put_own_files_aside(host, &[])?;
    host.services.start(Service::Pacemaker)?;
    Ok(kept)
}

/// Whether this host was switched over, and the cluster has been in maintenance mode ever since. The daemon asks regularly.
pub fn is_unfinished(host: &Host) -> bool {
    let marker = host.paths.at(UNFINISHED);
    if marker.exists() && in_maintenance(host).is_ok_and(|is_on| !is_on) {
        // If that fails, it is tried at the next call.
        let _ = disk::remove(&marker);
    }
    marker.exists()
}

fn in_maintenance(host: &Host) -> Result<bool, SetupError> {
    let asked =
        Client::connect(&host.paths.daemon_socket(), TIMEOUT).and_then(|mut client| client.cib(false));
    let xml = asked.map_err(|error| SetupError::unreachable(error.to_string(), ""))?;
    Ok(parse(&xml)?.property_boolean(MAINTENANCE))
}

/// Refuses on a host that was not switched over.
///
/// # Errors
/// There.
pub fn must_have_begun(host: &Host) -> Result<(), SetupError> {
    if host.paths.at(SAVED_CIB).exists() {
        return Ok(());
    }
    Err(SetupError::state(
        format!("{} was not switched over from Pacemaker", host.name),
        "See 'hafen switch-over --help'",
    ))
}

/// Pacemaker's configuration as Hafen has taken it over.
///
/// # Errors
/// On a host that was not switched over.
pub fn first_configuration(host: &Host) -> Result<Cib, SetupError> {
    Ok(taken_over(&parse(&saved_cib(host)?)?))
}

/// What a host that joins is given.
pub(crate) fn saved_cib(host: &Host) -> Result<String, SetupError> {
    must_have_begun(host)?;
    Ok(disk::read_text_optional(&host.paths.at(SAVED_CIB))?.unwrap_or_default())
}

/// Completes an earlier run. Whether this host is switched over now.
fn resume(host: &Host) -> Result<bool, SetupError> {
    match interrupted(host, Operation::SwitchOver)? {
        // Pacemaker's configuration may have changed since it was read.
        Some(pending) if pacemaker_runs(&host.paths) || pending.read(SAVED_CIB)?.is_none() => {
            pending.roll_back().map(|()| false)
        }
        Some(pending) => complete(host, pending).map(|()| true),
        None if matches!(Membership::of(host)?, Membership::Ours { .. }) => {
            must_have_begun(host).and_then(|()| start::daemon(host)).map(|()| true)
        }
        None => Ok(false),
    }
}

fn cluster_name(conf: &CorosyncConf) -> &str {
    conf.cluster_name().unwrap_or("hafen")
}

fn own_id(host: &Host, conf: &CorosyncConf) -> Result<u32, SetupError> {
    conf.node(&host.name).map(|node| node.id).ok_or_else(|| {
        SetupError::state(
            format!("corosync.conf lists no node with the name or an address of this host, {}", host.name),
            "Run this on a host of the Pacemaker cluster",
        )
    })
}

fn collect(host: &Host, conf: &CorosyncConf, authority: &Authority) -> Result<Pending, SetupError> {
    let key = HostKey::generate()?;
    let certificate = authority.sign(&key.request(&host.name)?, &host.name, own_id(host, conf)?)?;
    let daemon = init::daemon_json(cluster_name(conf), host.peer_port, true, Some(&host.name));
    let mut files = init::pki_files(authority, &key, &certificate);
    files.push(("/etc/hafen/daemon.json", daemon.as_bytes(), 0o644));
    Pending::begin(&host.paths, Operation::SwitchOver, &files)
}

fn add_configuration(pending: &mut Pending, cib: &Cib) -> Result<(), SetupError> {
    pending.add("/etc/hafen/initial-cib.xml", taken_over(cib).to_xml().as_bytes(), 0o600)?;
    pending.add(UNFINISHED, b"", 0o644)?;
    // Last: it tells the next run that everything is collected.
    pending.add(SAVED_CIB, cib.to_xml().as_bytes(), 0o600)
}

/// A configuration without what Pacemaker wrote about itself.
fn taken_over(cib: &Cib) -> Cib {
    let mut cib = cib.clone();
    let root = cib.root().node();
    let pairs = cib.crm_config().into_iter().flat_map(Element::descendants);
    let versions: Vec<_> =
        pairs.filter(|pair| pair.attribute("name") == Some("dc-version")).map(Element::node).collect();
    let document = cib.document_mut();
    for pair in versions {
        document.set_attribute(pair, "value", hafen_cib::DC_VERSION);
    }
    document.set_attribute(root, "crm_feature_set", hafen_cib::FEATURE_SET);
    document.set_attribute(root, "num_updates", "0");
    for name in ["dc-uuid", "have-quorum"] {
        document.remove_attribute(root, name);
    }
    cib
}

/// Asks the host that made the token for Pacemaker's configuration.
fn fetch(pending: &Pending, places: impl Iterator<Item = Connecting>) -> Result<Cib, SetupError> {
    let credentials = Credentials::load(&pending.stored("/etc/hafen/pki"))?;
    let mut client = Err(SetupError::input("the host has no address", ""));
    for place in places {
        client = client.or_else(|_| PeerClient::connect(&credentials, &place));
    }
    let mut client = client?;
    match client.ask(&PeerRequest::PacemakerCib, TIMEOUT)? {
        PeerReply::PacemakerCib { xml } => parse(&xml),
        _ => Err(client.unexpected()),
    }
}

fn unchanged(saved: Cib, present: Option<&Cib>) -> Result<Cib, SetupError> {
    let configuration = |cib: &Cib| taken_over(cib).configuration().map(|element| element.to_xml());
    if present.is_none_or(|present| configuration(present) == configuration(&saved)) {
        return Ok(saved);
    }
    Err(SetupError::conflict(
        "Pacemaker's configuration was changed after the switch-over began, and the change would be lost",
        "Run 'hafen switch-over cancel' on the hosts that run Hafen, then begin again",
    ))
}

fn complete(host: &Host, pending: Pending) -> Result<(), SetupError> {
    pacemaker::stop(host)?;
    if !host.services.runs(Service::Hafen)? {
        put_store_aside(&host.paths, "state-of-an-earlier-cluster")?;
    }
    pending.install()?;
    host.services.start(Service::Corosync)?;
    start::daemon(host)?;
    attributes::carry_over(host, &parse(&saved_cib(host)?)?)?;
    pending.finish()
}

fn parse(xml: &str) -> Result<Cib, SetupError> {
    Cib::parse(xml).map_err(|error| SetupError::state(format!("the CIB cannot be read: {error}"), ""))
}
