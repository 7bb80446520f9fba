//! Decides whether this host's Corosync may start.
//!
//! Corosync needs every host to reach every other one. If two hosts cannot reach each other and a third reaches both, no ring is
//! stable: quorum comes and goes, and hosts are fenced in turn for as long as the network is broken. So a host does not join a
//! ring while it cannot reach one of its members. It stays out, runs nothing, and joins automatically once it reaches them all.
//!
//! If no ring is stable, one host stops its Corosync so that the others regain quorum. Of two, that is the one with the higher
//! node ID. Without fencing, it waits until it runs nothing.

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_client::{Client, ClientError};
use hafen_peer::calls::GetHostFacts;
use hafen_peer::request::facts::HostFacts;
use hafen_peer::{PeerAccess, ask_all};
use hafen_system::corosync_conf::NodeEntry;
use hafen_system::services::Service;
use hafen_system::{Host, HostError, Paths, corosync_links, disk};

use crate::link::udp;

/// Timeout of a TCP connect. It covers a lost first packet, which is retransmitted after a second.
const REACH_TIMEOUT: Duration = Duration::from_millis(2500);
/// Timeout for a reply.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which the ring must be unstable before a host stops its Corosync.
const STEADY: Duration = Duration::from_secs(3);
/// Interval for polling whether Corosync has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The hint that follows the message about a host that stays out.
pub const HINT: &str = "Repair the network or the firewall between them: it then joins by itself";
/// Timeout for Corosync to exit.
const END_TIMEOUT: Duration = Duration::from_secs(20);

/// Checks whether Corosync may start on this host. If not, the reason is recorded until it starts.
///
/// # Errors
///
/// This host must stay out of the ring.
pub fn check(host: &Host) -> Result<(), HostError> {
    if is_held_out(&host.paths) {
        let hint = "It rejoins by itself. `journalctl -u hafen-site` shows the change";
        return Err(HostError::state("this host is changing its network", hint));
    }
    let path = host.paths.kept_out();
    // Allow the start on an error. Without a valid configuration no peer can be asked, and Corosync reports the problem itself.
    let Some(reason) = obstacle(host).unwrap_or_default() else {
        return disk::remove(&path);
    };
    remember(host, &reason)?;
    Err(HostError::state(
        format!("this host {reason}"),
        "Repair the network or the firewall between them. Corosync then starts by itself",
    ))
}

/// Keeps Corosync from starting until the returned file is closed. A host that joined during a change of its network would get
/// VMs, and then be fenced.
///
/// # Errors
///
/// The lock cannot be taken.
pub fn hold_out(paths: &Paths) -> Result<File, HostError> {
    let path = paths.network_change_lock();
    let file = hafen_sys::closed_folder(&paths.run_dir()).and_then(|()| hafen_sys::lock_file(&path));
    file.and_then(|file| file.lock().map(|()| file)).map_err(HostError::system("lock", &path))
}

fn is_held_out(paths: &Paths) -> bool {
    let is_locked = |file: File| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
    File::open(paths.network_change_lock()).is_ok_and(is_locked)
}

/// Returns the reason why this host stays out of the ring, if it does. The text continues a sentence that begins with the host's
/// name.
pub fn reason(paths: &Paths) -> Option<String> {
    disk::read_text_optional(&paths.kept_out()).ok().flatten()
}

/// Returns a message for each host that stays out of this host's ring.
pub fn outsiders(host: &Host) -> Vec<String> {
    let ask = || {
        let ring = host.services.ring_members()?;
        let mut absent = host.others(&host.corosync_conf()?);
        absent.retain(|node| !ring.is_empty() && !ring.contains(&node.id));
        Ok::<_, HostError>(ask_all(host, &host.credentials()?, &absent, &GetHostFacts {}, TIMEOUT))
    };
    let messages = ask().unwrap_or_default().into_iter().filter_map(|(name, answer)| {
        let reason = answer.ok()?.check.kept_out?;
        Some(format!("{name} {reason}. {HINT}"))
    });
    messages.collect()
}

/// Starts Corosync if it was held back and the check passes. Returns whether this host still stays out.
pub(crate) fn start_if_free(host: &Host) -> Result<bool, HostError> {
    if reason(&host.paths).is_none() {
        return Ok(false);
    }
    if !host.services.runs(Service::Corosync)? {
        if check(host).is_err() {
            return Ok(true);
        }
        host.services.start(Service::Corosync)?;
    }
    disk::remove(&host.paths.kept_out())?;
    Ok(false)
}

/// Stops Corosync if the ring is unstable because two hosts cannot reach each other, and this host is the one to leave. The
/// others then regain quorum. Returns whether it stopped Corosync.
///
/// # Errors
///
/// The ring's state cannot be read, or the command to stop Corosync fails.
pub fn leave_unstable_ring(host: &Host) -> Result<bool, HostError> {
    if host.services.quorate()? == Some(true) || obstacle(host)?.is_none() {
        return Ok(false);
    }
    // The ring also changes briefly when hosts join or leave.
    thread::sleep(STEADY);
    let Some(reason) = obstacle(host)?.filter(|_| host.services.quorate().is_ok_and(|now| now != Some(true)))
    else {
        return Ok(false);
    };
    if !may_leave(host).unwrap_or(false) {
        return Ok(false);
    }
    // Record the reason first, so that `start_if_free` restarts Corosync once the network works.
    remember(host, &reason)?;
    host.services.tool("corosync-cfgtool", &["-H"])?;
    let end = Instant::now() + END_TIMEOUT;
    while host.services.runs(Service::Corosync)? {
        // A client of Corosync may have vetoed the shutdown.
        if Instant::now() >= end {
            disk::remove(&host.paths.kept_out())?;
            return Ok(false);
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(true)
}

/// Whether this host can leave its ring without a resource running twice: either fencing is enabled, or nothing runs here.
fn may_leave(host: &Host) -> Result<bool, ClientError> {
    let mut client = Client::connect(&host.paths.daemon_socket(), TIMEOUT)?;
    let runs_nothing = !client.status()?.resources.iter().any(|one| one.hosts.contains(&host.name));
    let is_fenced = |text: &str| Cib::parse(text).is_ok_and(|cib| cib.property_boolean("stonith-enabled"));
    Ok(runs_nothing || is_fenced(&client.cib(false)?))
}

fn remember(host: &Host, reason: &str) -> Result<(), HostError> {
    let folder = host.paths.run_dir();
    hafen_sys::closed_folder(&folder).map_err(HostError::system("create", &folder))?;
    disk::write_whole(&host.paths.kept_out(), reason.as_bytes(), 0o644)
}

fn obstacle(host: &Host) -> Result<Option<String>, HostError> {
    let conf = host.corosync_conf()?;
    let others = host.others(&conf);
    let credentials = host.credentials();
    let is_blocked =
        |node: &NodeEntry| credentials.as_ref().is_ok_and(|own| udp::is_blocked(host, own, &conf, node));
    let (mut reached, mut unreached) = partition(&others, |node| is_reached(host, node) && !is_blocked(node));
    // A firewall may block only the peer port, so a connected Corosync link counts as reachable.
    let links = corosync_links::links(host);
    let is_linked = |node: &NodeEntry| links.iter().any(|link| link.to == node.id && link.connected);
    reached.extend(unreached.extract_if(.., |node| is_linked(node)));
    let own = conf.node(&host.name).map(|node| node.id);
    let (Some(own), false, false) = (own, reached.is_empty(), unreached.is_empty()) else { return Ok(None) };
    let answers = ask_all(host, &credentials?, &reached, &GetHostFacts {}, TIMEOUT);
    let facts = answers.into_values().flatten().map(|facts| *facts);
    Ok(judge(own, &facts.collect::<Vec<_>>(), &unreached))
}

/// Returns the reason why this host must stay out, if any, from the facts of the reachable hosts and the list of unreachable
/// ones.
fn judge(own: u32, reached: &[HostFacts], unreached: &[NodeEntry]) -> Option<String> {
    let connected = |facts: &HostFacts, id: u32| {
        facts.ring_members.contains(&id)
            || facts.check.links.iter().any(|link| link.to == id && link.connected)
    };
    let quorate: Vec<&HostFacts> = reached.iter().filter(|facts| facts.quorate == Some(true)).collect();
    let mut alive: Vec<&NodeEntry> = Vec::new();
    if quorate.is_empty() {
        alive.extend(unreached.iter().filter(|node| reached.iter().any(|facts| connected(facts, node.id))));
        let hosts = reached.len() + 1;
        let has_majority = hosts * 2 > hosts + unreached.len();
        let reached_by_all = |node: &&NodeEntry| reached.iter().all(|facts| connected(facts, node.id));
        let gives_way = match alive[..] {
            _ if !has_majority => true,
            // The host with more unreachable peers leaves. In a tie between two, the one with the higher node ID does.
            [other] => reached_by_all(&other) && own > other.id,
            _ => alive.iter().all(reached_by_all),
        };
        alive.retain(|_| gives_way);
    } else {
        // A quorate ring has priority: stay out if any of its members is unreachable.
        let members = |node: &&NodeEntry| quorate.iter().any(|facts| facts.ring_members.contains(&node.id));
        alive.extend(unreached.iter().filter(members));
    }
    let who = reached.iter().filter(|facts| alive.iter().any(|node| connected(facts, node.id)));
    let list = |names: Vec<&str>| names.join(", ");
    (!alive.is_empty()).then(|| {
        format!(
            "stays out of the cluster: it cannot reach {}, and {} can",
            list(alive.iter().map(|node| node.name.as_str()).collect()),
            list(who.map(|facts| facts.name.as_str()).collect())
        )
    })
}

/// Tests the hosts in parallel. Returns those that pass, and the rest.
fn partition(
    others: &[NodeEntry],
    test: impl Fn(&NodeEntry) -> bool + Sync,
) -> (Vec<NodeEntry>, Vec<NodeEntry>) {
    let (mut found, test) = ((Vec::new(), Vec::new()), &test);
    thread::scope(|scope| {
        let asked: Vec<_> = others.iter().map(|node| (node, scope.spawn(move || test(node)))).collect();
        for (node, thread) in asked {
            let list = if thread.join().unwrap_or(false) { &mut found.0 } else { &mut found.1 };
            list.push(node.clone());
        }
    });
    found
}

/// Whether TCP reaches a host on at least one link.
fn is_reached(host: &Host, node: &NodeEntry) -> bool {
    // A refused connection proves that the host is reachable.
    let connects = |address: &SocketAddr| match TcpStream::connect_timeout(address, REACH_TIMEOUT) {
        Ok(_) => true,
        Err(error) => error.kind() == ErrorKind::ConnectionRefused,
    };
    let targets = host.targets(node).unwrap_or_default();
    thread::scope(|scope| {
        let links: Vec<_> =
            targets.iter().map(|target| scope.spawn(move || connects(&target.address))).collect();
        links.into_iter().filter_map(|link| link.join().ok()).any(|is_reached| is_reached)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use hafen_peer::request::facts::CheckFacts;
    use hafen_system::corosync_links::LinkState;

    /// Returns the facts of a host with links to `others`. With quorum it is in a ring with them, otherwise alone.
    fn sees(id: u32, others: &[u32], quorate: bool) -> HostFacts {
        let links = others.iter().map(|&to| LinkState { link: 0, to, connected: true }).collect();
        let ring = if quorate { others.iter().copied().chain([id]).collect() } else { vec![id] };
        let check = CheckFacts { links, ..CheckFacts::default() };
        HostFacts {
            name: format!("host{id}"),
            ring_members: ring,
            quorate: Some(quorate),
            check,
            ..HostFacts::default()
        }
    }

    fn nodes(ids: &[u32]) -> Vec<NodeEntry> {
        let node = |&id: &u32| NodeEntry { id, name: format!("host{id}"), addresses: BTreeMap::new() };
        ids.iter().map(node).collect()
    }

    #[test]
    fn a_host_stays_out_of_a_ring_of_which_it_does_not_reach_all() {
        let reason = judge(2, &[sees(3, &[1], true)], &nodes(&[1])).expect("it stays out");
        assert!(reason.contains("cannot reach host1, and host3 can"), "{reason}");
        assert!(judge(1, &[sees(3, &[2], true)], &nodes(&[2])).is_some(), "whatever its number is");
        // Host 1 is off, or no reachable host can report on it.
        assert_eq!(judge(2, &[sees(3, &[], true)], &nodes(&[1])), None);
        assert_eq!(judge(2, &[], &nodes(&[1])), None);
    }

    /// Returns the hosts that stay in the ring when all are up and the pairs in `cuts` cannot reach each other. They must have
    /// quorum.
    fn remaining(hosts: u32, cuts: &[(u32, u32)]) -> Vec<u32> {
        let reaches = |one: u32, other: u32| {
            one != other && !cuts.contains(&(one, other)) && !cuts.contains(&(other, one))
        };
        let reached = |id: u32| (1..=hosts).filter(move |&other| reaches(id, other)).collect::<Vec<u32>>();
        let stays = |&id: &u32| {
            let facts: Vec<HostFacts> =
                reached(id).into_iter().map(|one| sees(one, &reached(one), false)).collect();
            let unreached: Vec<u32> =
                (1..=hosts).filter(|&other| other != id && !reaches(id, other)).collect();
            judge(id, &facts, &nodes(&unreached)).is_none()
        };
        (1..=hosts).filter(stays).collect()
    }

    #[test]
    fn where_no_ring_lasts_the_fewest_hosts_give_way() {
        assert_eq!(remaining(3, &[(1, 2)]), [1, 3]);
        assert_eq!(remaining(3, &[(2, 3)]), [1, 2]);
        assert_eq!(remaining(5, &[(1, 2), (2, 3)]), [1, 3, 4, 5]);
        assert_eq!(remaining(5, &[(1, 2), (3, 4)]), [1, 3, 5]);
        // One host has links to a single other one.
        assert_eq!(remaining(5, &[(1, 2), (1, 3), (1, 4)]), [2, 3, 4, 5]);
        // Two of six see only one of the rest.
        let apart = [(5, 1), (5, 2), (5, 3), (6, 1), (6, 2), (6, 3)];
        assert_eq!(remaining(6, &apart), [1, 2, 3, 4]);
    }
}
