//! `hafen quorum device`: adds and removes Corosync's quorum device while the cluster runs.
//!
//! With the device in corosync.conf, a vote more is expected, and the client gives it only after the reload. So all hosts must be
//! up, which is a majority without that vote. If it does not arrive on every host, the device is removed again.

mod certificates;

use std::collections::BTreeSet;
use std::net::{IpAddr, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_cib::checks::{check_fence_race, check_watchdog};
use hafen_client::Waiting;
use hafen_peer::calls::RunQuorumDeviceStep;
use hafen_peer::request::links::QuorumDeviceStep;
use hafen_protocol::quorum::{SYNC_TIMEOUT_MS_DEFAULT, known_after_ms};
use hafen_system::corosync_conf::{CorosyncConf, Item, Section};
use hafen_system::network::resolve;
use hafen_system::services::Service;
use hafen_system::{Host, HostError, local_daemon};

pub use certificates::files as certificate_files;

use crate::change;
use crate::link::ask_each;

/// The default port of `corosync-qnetd`.
const PORT: u16 = 5403;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for the device to vote for all hosts.
const VOTE_TIMEOUT: Duration = Duration::from_secs(30);
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs a step on this host.
pub fn step(host: &Host, call: RunQuorumDeviceStep) -> Result<(), HostError> {
    match call.step {
        QuorumDeviceStep::Probe => Ok(()),
        QuorumDeviceStep::Check { server } => check_here(host, &server),
        QuorumDeviceStep::Install { files } => certificates::install(host, &files),
        QuorumDeviceStep::Start => host.services.start(Service::QuorumDevice),
        QuorumDeviceStep::CheckVote if host.services.quorum_device_votes() == Some(true) => Ok(()),
        QuorumDeviceStep::CheckVote => Err(HostError::unreachable(
            format!("the quorum device does not vote for {}", host.name),
            "See `journalctl -u corosync-qdevice` there, and `journalctl -u corosync-qnetd` on the server",
        )),
        QuorumDeviceStep::Stop if !is_installed(host) => Ok(()),
        // A client that keeps failing does not count as running, and must be stopped too.
        QuorumDeviceStep::Stop => {
            host.services.stop(Service::QuorumDevice)?;
            host.services.pause(Service::QuorumDevice, STOP_TIMEOUT)
        }
    }
}

fn is_installed(host: &Host) -> bool {
    host.paths.at("/usr/sbin/corosync-qdevice").exists()
}

fn check_here(host: &Host, server: &str) -> Result<(), HostError> {
    if !is_installed(host) {
        let what = format!("corosync-qdevice is not installed on {}", host.name);
        return Err(HostError::state(what, "Run `apt install corosync-qdevice` on all hosts"));
    }
    let addresses = resolve(server, PORT)?;
    let is_own = |ip: IpAddr| ip.is_loopback() || host.addresses.iter().any(|own| own.address == ip);
    if addresses.iter().any(|address| is_own(address.ip())) {
        return Err(HostError::input(
            format!("{server} is the host {}, whose loss would take the device with it", host.name),
            "Use a server outside the cluster",
        ));
    }
    if addresses.iter().any(|address| TcpStream::connect_timeout(address, CONNECT_TIMEOUT).is_ok()) {
        return Ok(());
    }
    Err(HostError::unreachable(
        format!("{} does not reach TCP port {PORT} of {server}", host.name),
        "Run `apt install corosync-qnetd` on that server, and open the port in its firewall",
    ))
}

fn on_all(host: &Host, conf: &CorosyncConf, what: QuorumDeviceStep) -> Result<(), HostError> {
    ask_each(host, &conf.nodes(), RunQuorumDeviceStep { step: what }, step).map(drop)
}

/// Returns the server of the configured quorum device.
pub fn server(conf: &CorosyncConf) -> Option<&str> {
    conf.root.sections("quorum").find_map(|quorum| quorum.section("device")?.section("net")?.get("host"))
}

fn put_device(conf: &mut CorosyncConf, server: &str) {
    let quorum = conf.top("quorum");
    // Corosync counts the node list and the device by itself.
    quorum.unset("expected_votes");
    let device = quorum.section_mut("device");
    device.set("model", "net");
    device.set("votes", "1");
    let net = device.section_mut("net");
    net.set("host", server);
    net.set("tls", "required");
    net.set("algorithm", "ffsplit");
    conf.derive_two_node();
}

fn take_device(conf: &mut CorosyncConf) {
    let is_device = |item: &Item| matches!(item, Item::Section(Section { name, .. }) if name == "device");
    for quorum in conf.root.sections_mut("quorum") {
        quorum.items.retain(|item| !is_device(item));
        quorum.unset("expected_votes");
    }
    conf.derive_two_node();
}

/// Checks that a device would help this cluster, and that it can be made safe with its watchdog.
fn check_fits(conf: &CorosyncConf, cib: &Cib) -> Result<(), HostError> {
    let hosts = conf.voting_hosts();
    if !hosts.is_multiple_of(2) || hosts != conf.nodes().len() {
        return Err(HostError::state(
            format!("a quorum device needs an even number of hosts that all vote, and {hosts} do"),
            "With an odd number, the hosts decide alone, and the device would only be one more thing to fail",
        ));
    }
    let is_on = |option: &&str| conf.value("quorum", option).is_some_and(|value| value != "0");
    if let Some(option) = ["last_man_standing", "auto_tie_breaker"].into_iter().find(is_on) {
        let what = format!("{option} and a quorum device exclude each other");
        return Err(HostError::state(what, "Remove it from corosync.conf"));
    }
    // Raising a negative value would make the cluster rely on watchdogs that nobody has tried.
    if cib.property_timeout_ms("stonith-watchdog-timeout") > 0 { Ok(()) } else { check_wait(cib) }
}

fn check_wait(cib: &Cib) -> Result<(), HostError> {
    check_watchdog(cib, known_after_ms(SYNC_TIMEOUT_MS_DEFAULT)).map_or(Ok(()), |finding| {
        let hint = "The device was not added. Run `hafen fence add watchdog` or `hafen fence remove watchdog`, and try again";
        Err(HostError::state(finding.problem, hint))
    })
}

/// Makes the hosts wait long enough for a lost one, which notices its loss of quorum later with a device. This must be committed
/// before the device is added. A longer wait is safe without the device too, so it is never taken back.
fn raise_wait(host: &Host, on_raised: impl FnOnce(u64)) -> Result<(), HostError> {
    let mut cluster = local_daemon::cluster(host)?.by(format!("{}: quorum device add", host.name));
    let raised = cluster.raise_watchdog_wait(known_after_ms(SYNC_TIMEOUT_MS_DEFAULT));
    if let Some(seconds) = raised.map_err(|failure| HostError::state(failure.to_string(), ""))? {
        on_raised(seconds);
    }
    check_wait(&configuration(host)?)
}

/// Fails unless all hosts answer, and are in this host's ring.
fn require_all_hosts(host: &Host, conf: &CorosyncConf) -> Result<(), HostError> {
    let ring = host.services.ring_members()?;
    if let Some(absent) = conf.nodes().iter().find(|node| !ring.contains(&node.id)) {
        return Err(HostError::unreachable(
            format!("{} is not in Corosync's ring, and a change of the votes could cost quorum", absent.name),
            "Bring it back first. Nothing was changed",
        ));
    }
    on_all(host, conf, QuorumDeviceStep::Probe)
}

fn configuration(host: &Host) -> Result<Cib, HostError> {
    local_daemon::cluster(host)?.cib(false).map_err(|failure| HostError::state(failure.to_string(), ""))
}

/// Sets the quorum device on `name` up for all hosts. `login` is the user for ssh there. A repeated call completes an interrupted
/// one. If `stonith-watchdog-timeout` had to be raised, `on_raised` gets its new value in seconds.
///
/// # Errors
/// If the cluster does not fit, a host or the server does not answer, or the device does not vote.
pub fn add(host: &Host, name: &str, login: &str, on_raised: impl FnOnce(u64)) -> Result<(), HostError> {
    certificates::check_word("server", name)?;
    certificates::check_word("user", login)?;
    resolve(name, PORT)?;
    let _lock = host.lock()?;
    let conf = host.corosync_conf()?;
    let was_there = conf.has_quorum_device();
    if was_there && server(&conf) != Some(name) {
        return Err(HostError::state(
            format!(
                "the cluster has a quorum device already, on {}",
                server(&conf).unwrap_or("another server")
            ),
            "Remove it first, with `hafen quorum device remove`",
        ));
    }
    if !was_there {
        check_fits(&conf, &configuration(host)?)?;
    }
    require_all_hosts(host, &conf)?;
    on_all(host, &conf, QuorumDeviceStep::Check { server: name.to_owned() })?;
    if !was_there {
        change::must_be_possible(host, &BTreeSet::new())?;
        certificates::create(host, name, login, conf.cluster_name().unwrap_or_default())?;
        on_all(host, &conf, QuorumDeviceStep::Install { files: certificates::files(host)? })?;
        // Signing may have waited for a password.
        require_all_hosts(host, &conf)?;
        raise_wait(host, on_raised)?;
    }
    change::change(host, &BTreeSet::new(), |conf| {
        if !conf.has_quorum_device() {
            put_device(conf, name);
        }
        Ok(())
    })?;
    let started = on_all(host, &conf, QuorumDeviceStep::Start).and_then(|()| await_votes(host, &conf));
    match started {
        Err(error) if !was_there => Err(match remove_locked(host) {
            Ok(()) => HostError::state(error.to_string(), "The device was removed again"),
            Err(again) => {
                HostError::state(error.to_string(), format!("Removing the device failed too: {again}"))
            }
        }),
        other => other,
    }
}

fn await_votes(host: &Host, conf: &CorosyncConf) -> Result<(), HostError> {
    let (_waiting, end) = (Waiting::new("the quorum device to vote"), Instant::now() + VOTE_TIMEOUT);
    loop {
        match on_all(host, conf, QuorumDeviceStep::CheckVote) {
            Err(_) if Instant::now() < end => thread::sleep(POLL_INTERVAL),
            outcome => return outcome,
        }
    }
}

/// The result of [`remove`].
#[derive(Debug)]
pub struct RemovedDevice {
    /// Whether corosync.conf had a device.
    pub was_there: bool,
    /// A weakness that the cluster has without the device, with its fix.
    pub warning: Option<String>,
}

/// Removes the quorum device. Its server need not answer. If `name` is given, it must be that server.
///
/// # Errors
/// If a host does not answer.
pub fn remove(host: &Host, name: Option<&str>) -> Result<RemovedDevice, HostError> {
    let _lock = host.lock()?;
    let conf = host.corosync_conf()?;
    if let Some((name, configured)) = name.zip(server(&conf)).filter(|(name, configured)| name != configured)
    {
        return Err(HostError::input(format!("the quorum device is on {configured}, not on {name}"), ""));
    }
    require_all_hosts(host, &conf)?;
    remove_locked(host)?;
    let race = configuration(host).ok().and_then(|cib| check_fence_race(&cib));
    let warning = race.map(|finding| format!("{}: {}", finding.problem, finding.hint));
    Ok(RemovedDevice { was_there: conf.has_quorum_device(), warning })
}

/// The clients stop first, because a reload without the device makes them fail without unregistering. If the device stays, they
/// are started again.
fn remove_locked(host: &Host) -> Result<(), HostError> {
    let conf = host.corosync_conf()?;
    let take = |conf: &mut CorosyncConf| {
        if conf.has_quorum_device() {
            take_device(conf);
        }
        Ok(())
    };
    let removed = on_all(host, &conf, QuorumDeviceStep::Stop)
        .and_then(|()| change::change(host, &BTreeSet::new(), take));
    if removed.is_err() && host.corosync_conf()?.has_quorum_device() {
        // The status reports a vote that stays missing.
        let _ = on_all(host, &conf, QuorumDeviceStep::Start);
    }
    removed.map(drop)
}

/// Starts the client on a host that has joined, if the cluster has a device. Returns a note if that fails.
pub(crate) fn start_on_new_host(host: &Host, conf: &CorosyncConf) -> Option<String> {
    let error = conf.has_quorum_device().then(|| host.services.start(Service::QuorumDevice))?.err()?;
    Some(format!(
        "the quorum device does not vote for this host ({error}). Install corosync-qdevice, then run `hafen quorum device add {}`",
        server(conf).unwrap_or("HOST")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conf(hosts: u32, quorum: &str) -> CorosyncConf {
        let node = |id| format!("node {{\nname: h{id}\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
        let nodes: Vec<String> = (1..=hosts).map(node).collect();
        let text = format!(
            "quorum {{\nprovider: corosync_votequorum\n{quorum}}}\nnodelist {{\n{}}}\n",
            nodes.concat()
        );
        text.parse().expect("a configuration")
    }

    #[test]
    fn the_device_replaces_two_node_and_gives_it_back() {
        let before = conf(2, "two_node: 1\n");
        let mut conf = before.clone();
        put_device(&mut conf, "10.0.0.9");
        assert_eq!((server(&conf), conf.value("quorum", "two_node")), (Some("10.0.0.9"), None));
        assert!(conf.to_string().contains("tls: required"));
        take_device(&mut conf);
        assert_eq!(conf, before);
    }

    #[test]
    fn a_device_that_would_not_help_or_be_safe_is_refused() {
        let mut cib = Cib::parse("<cib><configuration><crm_config/></configuration></cib>").expect("a CIB");
        let refusal =
            |conf: CorosyncConf, cib: &Cib| check_fits(&conf, cib).err().map(|error| error.to_string());
        assert_eq!(refusal(conf(4, ""), &cib), None);
        assert!(refusal(conf(3, ""), &cib).is_some_and(|text| text.contains("even number")));
        assert!(refusal(conf(4, "auto_tie_breaker: 1\n"), &cib).is_some_and(|text| text.contains("exclude")));
        cib.set_property("stonith-watchdog-timeout", "-1");
        assert!(refusal(conf(4, ""), &cib).is_some_and(|text| text.contains("stonith-watchdog-timeout")));
        cib.set_property("stonith-watchdog-timeout", "35s");
        assert_eq!(refusal(conf(4, ""), &cib), None, "a short wait is raised later");
        assert!(check_wait(&cib).is_err());
        cib.set_property("stonith-watchdog-timeout", "78s");
        assert!(check_wait(&cib).is_ok());
    }
}
