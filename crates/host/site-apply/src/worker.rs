//! Changes this host's network. The change outlasts the daemon and perhaps the user's connection, so a separate worker process
//! runs it.
//!
//! Each phase is written to disk before it begins. A worker that systemd has restarted continues from that record. After a reset,
//! [`restore_at_boot`] does, before the network comes up. The worker starts Corosync only when the other hosts answer.

use std::fs::File;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use hafen_membership::{ring_check, running, start};
use hafen_peer::calls::GetNetworkPhase;
use hafen_peer::request::LinkTarget;
use hafen_peer::request::site::NetworkChangePhase;
use hafen_peer::{PeerAccess, PeerClient};
use hafen_site_config::{ReachabilityCheck, Site, Work, WorkStep};
use hafen_storage::inventory::{lockspaces, quick_facts};
use hafen_storage::requests::send_to_all;
use hafen_sys::CommandHooks;
use hafen_system::corosync_links::{LinkState, links};
use hafen_system::inspect::{output, text};
use hafen_system::services::{self, Service, ServiceManager};
use hafen_system::{Host, HostError, disk};
use serde::{Deserialize, Serialize};

use crate::gather::CONNECT_TIMEOUT;
use crate::{requests, steps, understood};

/// Timeout for the new network to carry the cluster's traffic.
const TRIAL: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Timeout of a whole change, including the drain.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(3600);

#[derive(Serialize, Deserialize)]
struct Record {
    phase: NetworkChangePhase,
    boot: String,
    site: String,
    work: Work,
    has_quorum_device: bool,
}

fn record_path(host: &Host) -> PathBuf {
    host.paths.store_dir().join("site-change.json")
}

fn boot() -> String {
    text("/proc/sys/kernel/random/boot_id")
}

impl Record {
    fn load(host: &Host) -> Result<Option<Self>, HostError> {
        let path = record_path(host);
        let damaged =
            |error| HostError::state(format!("{} cannot be read: {error}", path.display()), "Remove it");
        disk::read_optional(&path)?.map(|bytes| serde_json::from_slice(&bytes).map_err(damaged)).transpose()
    }

    fn enter(&mut self, host: &Host, phase: NetworkChangePhase) -> Result<(), HostError> {
        self.phase = phase;
        disk::write_whole(&record_path(host), &serde_json::to_vec(self).unwrap_or_default(), 0o600)
    }
}

fn lock_file(host: &Host) -> Result<File, HostError> {
    let path = host.paths.run_dir().join("site.lock");
    hafen_sys::closed_folder(&host.paths.run_dir())
        .and_then(|()| hafen_sys::lock_file(&path))
        .map_err(HostError::system("open the lock", &path))
}

fn launch(host: &Host) -> Result<(), HostError> {
    if *host.services.manager() == ServiceManager::Systemd {
        return services::output(Path::new("systemctl"), &["start", "--no-block", "hafen-site"], TRIAL)
            .map(drop);
    }
    let mut command = Command::new("/proc/self/exe");
    std::os::unix::process::CommandExt::arg0(&mut command, "hafen").args(["site", "worker"]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).new_session();
    let mut child = command.spawn().map_err(HostError::system("run", "hafen site worker"))?;
    thread::spawn(move || child.wait());
    Ok(())
}

/// Returns the phase of the last change.
pub(super) fn progress(host: &Host) -> Result<NetworkChangePhase, HostError> {
    Ok(Record::load(host)?.map_or(NetworkChangePhase::Ended(None), |record| record.phase))
}

/// Like [`progress`], and starts a new worker if an unfinished change has none.
pub(super) fn resume(host: &Host) -> Result<NetworkChangePhase, HostError> {
    let phase = progress(host)?;
    if !matches!(phase, NetworkChangePhase::Ended(_)) && lock_file(host)?.try_lock().is_ok() {
        launch(host)?;
    }
    Ok(phase)
}

fn leaver_note(host: &Host, name: &str) -> PathBuf {
    host.paths.run_dir().join("site-leavers").join(name.replace('/', ""))
}

/// Records that another host is about to leave for a network change.
pub(super) fn note_leaver(host: &Host, name: &str) -> Result<(), HostError> {
    disk::write_whole(&leaver_note(host, name), b"", 0o600)
}

/// Whether a host announced a network change recently enough to explain why it does not answer.
pub(super) fn is_leaver(host: &Host, name: &str) -> bool {
    let age = leaver_note(host, name).metadata().ok().and_then(|file| file.modified().ok()?.elapsed().ok());
    age.is_some_and(|age| age < CHANGE_TIMEOUT)
}

/// Starts a change, unless any host is in one or does not answer.
pub(super) fn begin(host: &Host, site: &Site, work: Work) -> Result<(), HostError> {
    let busy = |name: &str| {
        HostError::state(
            format!("{name} is changing its network"),
            "Wait for that, then run `hafen site apply` again",
        )
    };
    let lock = lock_file(host)?;
    if lock.try_lock().is_err()
        || Record::load(host)?.is_some_and(|record| !matches!(record.phase, NetworkChangePhase::Ended(_)))
    {
        return Err(busy(&host.name));
    }
    let has_quorum_device = host.services.runs(Service::QuorumDevice)?;
    // Write the record before asking, so that of two hosts that begin at once, at least one sees the other.
    Record {
        phase: NetworkChangePhase::Leaving,
        boot: boot(),
        site: site.text.clone(),
        work,
        has_quorum_device,
    }
    .enter(host, NetworkChangePhase::Leaving)?;
    let announcement = GetNetworkPhase { leaver: Some(host.name.clone()) };
    let mut others = send_to_all(host, &announcement, requests::network_phase)?.into_iter().skip(1);
    let begun = others.try_for_each(|(name, answer)| {
        if matches!(answer?, NetworkChangePhase::Ended(_)) { Ok(()) } else { Err(busy(&name)) }
    });
    begun.and_then(|()| launch(host)).inspect_err(|_| drop(disk::remove(&record_path(host))))
}

/// `hafen site worker --boot`: restores the old network files if the host was reset in the middle of a change.
pub fn restore_at_boot(host: &Host) -> Result<(), HostError> {
    let Some(mut record) = Record::load(host)?.filter(|record| record.boot != boot()) else { return Ok(()) };
    let failure = match record.phase.clone() {
        NetworkChangePhase::Ended(_) => return Ok(()),
        NetworkChangePhase::Returning(failure) => failure,
        NetworkChangePhase::Leaving | NetworkChangePhase::Changing => {
            steps::undo(host, record.work.undo.iter().filter(|step| matches!(step, WorkStep::File(_))))?;
            Some("it was reset before its new network was confirmed".to_owned())
        }
    };
    record.enter(host, NetworkChangePhase::Ended(failure))
}

/// `hafen site worker`: runs the recorded change to its end, and rolls it back on a failure.
pub fn run(host: &Host) -> Result<(), HostError> {
    let lock = lock_file(host)?;
    lock.lock().map_err(HostError::system("lock", "site.lock"))?;
    let Some(mut record) = Record::load(host)? else { return Ok(()) };
    let failure = match record.phase.clone() {
        NetworkChangePhase::Ended(_) => return Ok(()),
        NetworkChangePhase::Returning(failure) => failure,
        NetworkChangePhase::Changing => Some("the change was interrupted".to_owned()),
        NetworkChangePhase::Leaving => change(host, &mut record).err().map(|error| error.to_string()),
    };
    if failure.is_some() && record.phase == NetworkChangePhase::Changing {
        let _held_out = leave(host, &record)?;
        if let Err(error) = steps::undo(host, &record.work.undo) {
            eprintln!("the old network is not fully restored: {error}");
        }
        reattach(host, &record);
    }
    // The host must rejoin even if the disk is full.
    let noted = record.enter(host, NetworkChangePhase::Returning(failure.clone()));
    come_back(host, &record)?;
    noted.and(record.enter(host, NetworkChangePhase::Ended(failure)))
}

/// Stops the daemon, which drains the host and disarms its watchdog, and then Corosync. That cannot start until the returned file
/// is closed.
fn leave(host: &Host, record: &Record) -> Result<File, HostError> {
    let held_out = ring_check::hold_out(&host.paths)?;
    host.services.pause(Service::Hafen, CHANGE_TIMEOUT)?;
    if let Some(name) = lockspaces().first().filter(|_| record.phase == NetworkChangePhase::Leaving) {
        let what =
            format!("something outside the cluster uses the DLM ({name}), so the host would be fenced");
        return Err(HostError::state(what, "Stop it, or make it a resource"));
    }
    let services = [record.has_quorum_device.then_some(Service::QuorumDevice), Some(Service::Corosync)];
    services.into_iter().flatten().try_for_each(|service| host.services.pause(service, TRIAL))?;
    Ok(held_out)
}

fn come_back(host: &Host, record: &Record) -> Result<(), HostError> {
    // Ignore a failure. If Corosync must wait for the network, the daemon starts it later.
    let _ = host.services.start(Service::Corosync);
    if record.has_quorum_device {
        let _ = host.services.start(Service::QuorumDevice);
    }
    start::daemon(host)?;
    let _ = running::until_member(host);
    Ok(())
}

/// Reattaches unmanaged VMs, which stayed on this host, to their recreated bridge.
fn reattach(host: &Host, record: &Record) {
    let _ = steps::undo(host, &record.work.afterwards);
}

fn answers(reachability: ReachabilityCheck) -> bool {
    match reachability {
        ReachabilityCheck::Gateway(address) => output(&format!("ping -c 1 -W 2 {address}")).is_some(),
        ReachabilityCheck::Portal(address) => TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok(),
    }
}

/// Polls `wrong` until it returns `None`. Fails with its last message at the deadline.
fn until(end: Instant, mut wrong: impl FnMut() -> Option<String>) -> Result<(), HostError> {
    loop {
        match wrong() {
            None => return Ok(()),
            Some(what) if Instant::now() >= end => {
                return Err(HostError::unreachable(
                    format!("after {} s with the new network, {what}", TRIAL.as_secs()),
                    "",
                ));
            }
            Some(_) => thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Applies and tests the new network. Every peer, gateway and portal that answered before must answer again. Corosync starts only
/// then, since a host that keeps joining and leaving would be fenced.
fn change(host: &Host, record: &mut Record) -> Result<(), HostError> {
    let (site, credentials) = (understood(&record.site)?, host.credentials()?);
    let reaches = |target: &LinkTarget| PeerClient::connect(&credentials, &target.connecting()).is_ok();
    let mut peers = Vec::new();
    // The link through the lease disk ends with the services, and the portals stand for the storage networks.
    let conf = host.corosync_conf()?;
    let main = conf.main_links();
    for node in host.others(&conf) {
        peers.extend(host.targets(&node)?.into_iter().filter(|one| main.contains(&one.link) && reaches(one)));
    }
    let reachability_checks: Vec<ReachabilityCheck> =
        record.work.reachability_checks.iter().copied().filter(|one| answers(*one)).collect();
    let ways: Vec<LinkState> =
        links(host).into_iter().filter(|way| way.connected && main.contains(&way.link)).collect();
    let held_out = leave(host, record)?;
    record.work.remember(&quick_facts(&host.name)?.links);
    record.enter(host, NetworkChangePhase::Changing)?;
    steps::all(host, &record.work.steps)?;
    let (end, wanted) = (Instant::now() + TRIAL, site.hosts.get(&host.name).cloned().unwrap_or_default());
    until(end, || {
        let unmet = quick_facts(&host.name).map_or_else(
            |error| Some(error.to_string()),
            |facts| {
                hafen_site_config::unmet(&wanted, &facts.links)
                    .pop()
                    .map(|(name, how)| format!("{name} {how}"))
            },
        );
        let peer = || {
            peers
                .iter()
                .find(|target| !reaches(target))
                .map(|one| format!("{} does not answer on link {}", one.name, one.link))
        };
        let reachability = || {
            reachability_checks.iter().find(|one| !answers(**one)).map(|one| match one {
                ReachabilityCheck::Gateway(address) => format!("the gateway {address} does not answer"),
                ReachabilityCheck::Portal(address) => format!("the portal {address} does not answer"),
            })
        };
        unmet.or_else(peer).or_else(reachability)
    })?;
    reattach(host, record);
    drop(held_out);
    host.services.start(Service::Corosync)?;
    until(end, || {
        let (now, ring) = (links(host), host.services.ring_members().unwrap_or_default());
        let missing = ways.iter().find(|way| !now.contains(way) || !ring.contains(&way.to));
        missing.map(|way| format!("Corosync does not reach host {} on link {}", way.to, way.link))
    })?;
    record
        .enter(host, NetworkChangePhase::Returning(None))
        .inspect_err(|_| record.phase = NetworkChangePhase::Changing)
}
