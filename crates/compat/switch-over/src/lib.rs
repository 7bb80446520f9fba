//! Shell: `hafen switch-over`, which replaces a running Pacemaker with Hafen, one host at a time, without stopping any resource.
//!
//! Meanwhile neither manager sees the other's hosts, so either could start a resource twice or fence a healthy host. Both
//! therefore stay in maintenance mode from the first host to the last, and Corosync keeps running unchanged. Every host starts
//! with the same CIB, so that no majority can form around an empty one, and probes to find its running resources.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod attributes;
mod definitions;
mod node_maintenance;
mod obstacles;
mod pacemaker;
pub mod sbd;

use std::collections::BTreeMap;
use std::path::PathBuf;

use hafen_cib::{Cib, Element};
use hafen_client::Client;
use hafen_membership::pending::{Pending, SetupCommand, put_store_aside};
use hafen_membership::state::interrupted;
use hafen_membership::switch_over_state::{
    SAVED_CIB, TIMEOUT, UNFINISHED, in_maintenance, is_unfinished, must_have_begun, parse, saved_cib,
};
use hafen_membership::{Membership, init, join, leave, start};
use hafen_peer::calls::GetPacemakerCib;
use hafen_peer::pki::{Authority, HostKey};
use hafen_peer::request::{JoinReply, JoinRequest};
use hafen_peer::token::{LIFETIME_SECONDS_DEFAULT, Token};
use hafen_peer::{Credentials, PeerAddress, PeerClient};
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::network::resolve;
use hafen_system::services::Service;
use hafen_system::surroundings::{self, pacemaker_runs};
use hafen_system::{Host, HostError, disk};
use obstacles::obstacles;

pub use node_maintenance::end_node_maintenance;

/// Returns a message for each agent in a CIB that cannot be run.
pub type AgentCheck = fn(&Cib) -> Vec<String>;

/// Returns this host under its node name, which Pacemaker allows to differ from the host name.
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

/// Checks that the cluster can be switched over, and returns Pacemaker's CIB. Changes nothing.
///
/// # Errors
///
/// There are obstacles. The error lists all those in the configuration.
pub fn check(host: &Host, agents: AgentCheck) -> Result<Cib, HostError> {
    if matches!(Membership::of(host)?, Membership::Ours { .. }) {
        return Err(HostError::state("this host runs Hafen already", "See 'hafen status'"));
    }
    let cib = pacemaker::cib(host)?;
    let conf = host.corosync_conf()?;
    let mut found =
        [obstacles(&cib, &conf), sbd::obstacles_here(host, &cib), agents(&taken_over(&cib))].concat();
    found.extend(sbd::obstacle_of_two(host, &cib, &conf));
    if !found.is_empty() {
        let list: String = found.iter().map(|one| format!("\n  - {one}")).collect();
        return Err(HostError::state(format!("the cluster cannot be switched over yet:{list}"), ""));
    }
    own_id(host, &conf)?;
    surroundings::can_be_member(host)?;
    Ok(cib)
}

/// Returns a warning if this host's settings for Pacemaker set any variable, since Hafen reads none of them.
#[must_use]
pub fn unread_settings(host: &Host) -> Option<String> {
    const SETTINGS: &str = "/etc/default/pacemaker";
    let text = disk::read_text_optional(&host.paths.at(SETTINGS)).ok()??;
    let names = obstacles::variables(&text).join(", ");
    (!names.is_empty())
        .then(|| format!("Hafen does not read {SETTINGS}, so these will have no effect: {names}"))
}

/// Switches the first host over. Returns the command line to run on each other host, by name. Calling it again issues new tokens.
///
/// # Errors
///
/// There is an obstacle, or a service fails to stop or start.
pub fn begin(host: &Host, agents: AgentCheck) -> Result<BTreeMap<String, String>, HostError> {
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
        return Err(HostError::state("the switch-over is finished already", "See 'hafen status'"));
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
///
/// The token is invalid, Pacemaker's configuration has changed meanwhile, or a service fails to stop or start.
pub fn join(host: &Host, options: &join::JoinOptions) -> Result<(), HostError> {
    let _lock = host.lock()?;
    let token: Token = options.token.parse()?;
    let conf = host.corosync_conf()?;
    if own_id(host, &conf)? == token.issuer {
        return Err(HostError::input("this host made that token", "Run the line on one of the other hosts"));
    }
    if resume(host)? {
        return Ok(());
    }
    surroundings::can_be_member(host)?;
    let own = pacemaker_runs(&host.paths).then(|| pacemaker::cib_in_maintenance(host)).transpose()?;
    let (name, port) = join::split_port(&options.host)?;
    let addresses = resolve(&name, port)?;
    let mut client = join::connect(&token, &name, &addresses)?;
    // The nonce replaces the certificate request. The token is bound to the first one that the issuer receives.
    let nonce = disk::sha256_hex(&disk::random::<32>()?);
    let request = JoinRequest::Return(Box::new(join::joiner(host, options, &token, nonce)));
    let JoinReply::Renewed { ca, ca_key, .. } = client.ask_to_join(&request, TIMEOUT)? else {
        return Err(client.unexpected());
    };
    let mut pending = collect(host, &conf, &Authority::from_pem(ca, ca_key, &host.paths.pki_dir())?)?;
    let peers =
        addresses.iter().map(|&address| PeerAddress { id: token.issuer, name: name.clone(), address });
    match fetch(&pending, peers).and_then(|cib| unchanged(cib, own.as_ref())) {
        Ok(cib) => add_configuration(&mut pending, &cib)?,
        Err(error) => return pending.forget().and(Err(error)),
    }
    complete(host, pending)
}

/// Returns this host to Pacemaker, which is still in maintenance mode. The result is the folder with the backup of Hafen's files.
///
/// # Errors
///
/// Hafen is not in maintenance mode, Pacemaker is not installed, or a VM's definition cannot be written from `last`, which is
/// Hafen's configuration. With `force`, a definition that is not known is no error.
pub fn cancel(host: &Host, last: Option<&Cib>, force: bool) -> Result<Option<PathBuf>, HostError> {
    let _lock = host.lock()?;
    if interrupted(host, SetupCommand::SwitchOver)?.is_none()
        && let Err(error) = must_have_begun(host)
    {
        // The user may be repeating the command to start sbd, or to end the nodes' maintenance.
        sbd::start_again(host)?;
        return if node_maintenance::is_on(host) { Ok(None) } else { Err(error) };
    }
    pacemaker::must_be_installed(host)?;
    sbd::must_be_able_to_start(host)?;
    let runs = || Client::connect(&host.paths.daemon_socket(), TIMEOUT).is_ok();
    if (runs() || host.services.runs(Service::Hafen)?) && !in_maintenance(host)? {
        return Err(HostError::state(
            "Hafen manages the resources, and would stop them",
            "First run 'hafen crm configure property maintenance-mode=true'",
        ));
    }
    let first = first_configuration(host).ok();
    // No VM can be imported before the switch-over is finished.
    if let Some(first) = first.as_ref().filter(|_| !force && !host.paths.at(UNFINISHED).exists()) {
        definitions::must_be_known(first, last)?;
    }
    host.services.stop(Service::Hafen)?;
    if runs() {
        return Err(HostError::state(
            "Hafen's daemon still runs: its service did not start it",
            "Stop it with 'hafen pacemakerd -S', then run this command again",
        ));
    }
    if let Some((first, last)) = first.zip(last) {
        definitions::write_back(&host.paths, &first, last)?;
    }
    let kept = leave::put_own_files_aside(host, &[])?;
    sbd::start_again(host)?;
    host.services.start(Service::Pacemaker)?;
    Ok(kept)
}

/// Returns Pacemaker's configuration as Hafen imported it. Fails on a host that was not switched over.
pub fn first_configuration(host: &Host) -> Result<Cib, HostError> {
    Ok(taken_over(&parse(&saved_cib(host)?)?))
}

/// Completes or rolls back an interrupted run. Returns whether this host is switched over afterwards.
fn resume(host: &Host) -> Result<bool, HostError> {
    pacemaker::end_wait_for_sbd(host)?;
    match interrupted(host, SetupCommand::SwitchOver)? {
        // Start over: staging is incomplete, or Pacemaker still runs and its configuration may have changed since it was read.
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

fn own_id(host: &Host, conf: &CorosyncConf) -> Result<u32, HostError> {
    conf.node(&host.name).map(|node| node.id).ok_or_else(|| {
        HostError::state(
            format!("corosync.conf lists no node with the name or an address of this host, {}", host.name),
            "Run this on a host of the Pacemaker cluster",
        )
    })
}

fn collect(host: &Host, conf: &CorosyncConf, authority: &Authority) -> Result<Pending, HostError> {
    let key = HostKey::generate()?;
    let certificate = authority.sign(&key.request(&host.name)?, &host.name, own_id(host, conf)?)?;
    let daemon = init::daemon_json(cluster_name(conf), host.peer_port, true, Some(&host.name));
    let mut files = init::pki_files(authority, &key, &certificate);
    files.push(("/etc/hafen/daemon.json", daemon.as_bytes(), 0o644));
    Pending::begin(&host.paths, SetupCommand::SwitchOver, &files)
}

fn add_configuration(pending: &mut Pending, cib: &Cib) -> Result<(), HostError> {
    pending.add("/etc/hafen/initial-cib.xml", taken_over(cib).to_xml().as_bytes(), 0o600)?;
    pending.add(UNFINISHED, b"", 0o644)?;
    // Add this file last: it shows the next run that staging is complete.
    pending.add(SAVED_CIB, cib.to_xml().as_bytes(), 0o600)
}

/// Returns a copy of the CIB in which Pacemaker's version, DC and quorum fields are replaced or removed, and which has no SBD.
fn taken_over(cib: &Cib) -> Cib {
    let mut cib = cib.clone();
    sbd::remove_from(&mut cib);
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

/// Fetches Pacemaker's saved CIB from the host that issued the token.
fn fetch(pending: &Pending, peers: impl Iterator<Item = PeerAddress>) -> Result<Cib, HostError> {
    let credentials = Credentials::load(&pending.stored("/etc/hafen/pki"))?;
    let mut client = Err(HostError::input("the host has no address", ""));
    for peer in peers {
        client = client.or_else(|_| PeerClient::connect(&credentials, &peer));
    }
    parse(&client?.ask(&GetPacemakerCib {}, TIMEOUT)?)
}

fn unchanged(saved: Cib, present: Option<&Cib>) -> Result<Cib, HostError> {
    let configuration = |cib: &Cib| taken_over(cib).configuration().map(|element| element.to_xml());
    if present.is_none_or(|present| configuration(present) == configuration(&saved)) {
        return Ok(saved);
    }
    Err(HostError::conflict(
        "Pacemaker's configuration was changed after the switch-over began, and the change would be lost",
        "Run 'hafen switch-over cancel' on the hosts that run Hafen, then begin again",
    ))
}

fn complete(host: &Host, pending: Pending) -> Result<(), HostError> {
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
