//! Marks DRBD copies that have missed writes as outdated, in the cluster's configuration.
//!
//! A host that loses its peer suspends I/O until the peer's copy is marked. The mark is a node attribute of the outdated host,
//! plus a constraint that bans the VM from it. Both hosts may try to mark each other at once, and the cluster's total order picks
//! one winner. Without the mark, the VM could start on stale data, or both copies could diverge.
//!
//! Only the winner removes the mark, since only its DRBD would call again. A host that has not met its peer since boot cannot
//! know of a mark, so it waits.

use std::thread;
use std::time::{Duration, Instant};

use hafen_api::NodeState;
use hafen_cib::Cib;
use hafen_operations::Failure;
use hafen_site_config::pools;
use hafen_system::local_daemon::cluster;
use hafen_system::{Host, HostError, clock};

use super::pool::{self, Volume};
use super::{forced_mark, peer, state};

/// Timeout for marking the peer. After it, I/O stays suspended until the hosts reconnect.
const WAIT_TIMEOUT: Duration = Duration::from_secs(24 * 3600);
const PAUSE: Duration = Duration::from_secs(1);

fn attribute(name: &str) -> String {
    format!("drbd-outdated-{name}")
}

/// Returns the outdated mark of a host's copy, if any. Its value is a timestamp, so it changes with each write.
pub(super) fn of(cib: &Cib, name: &str, host: &str) -> Option<String> {
    let mut pairs = cib.configured_node(host)?.element().descendants();
    pairs.find(|pair| pair.attribute("name") == Some(&attribute(name)))?.attribute("value").map(str::to_owned)
}

fn ban(name: &str, host: &str) -> String {
    format!("{}-on-{host}", attribute(name).replace('+', "_"))
}

fn put(cib: &mut Cib, name: &str, host: &str) {
    let Some(node) = cib.configured_node(host) else { return };
    let (set, node) = (format!("nodes-{}", node.id()), node.element().node());
    cib.set_pair(node, "instance_attributes", &set, &attribute(name), &clock::wall_ms().to_string());
    let (id, vm) = (
        ban(name, host),
        Volume::of_resource(name).and_then(|volume| pools::users(cib, &volume.path()).pop()),
    );
    if let Some(vm) = vm.filter(|_| cib.document().by_id(&id).is_none()) {
        let section = cib.section_or_new("constraints");
        let location = cib.document_mut().append_element(section, "rsc_location");
        for (key, value) in [("id", id.as_str()), ("rsc", &vm), ("node", host), ("score", "-INFINITY")] {
            cib.document_mut().set_attribute(location, key, value);
        }
    }
}

fn clear(cib: &mut Cib, name: &str, host: &str) {
    let pairs = cib.configured_node(host).into_iter().flat_map(|node| node.element().descendants());
    let pairs: Vec<_> = pairs
        .filter(|pair| pair.attribute("name") == Some(&attribute(name)))
        .map(|pair| pair.node())
        .collect();
    pairs.into_iter().for_each(|pair| cib.document_mut().remove(pair));
    cib.delete_id(&ban(name, host));
}

fn change<T>(host: &Host, origin: String, act: impl Fn(&mut Cib) -> T) -> Result<T, HostError> {
    let changed = cluster(host)?.by(origin).change_unasked(|cib| Ok::<_, Failure>(act(cib)));
    changed.map_err(|failure| HostError::state(failure.to_string(), ""))
}

/// Marks the peer's copy as outdated, unless this host's copy is marked. Returns whether this host may continue.
fn claim(cib: &mut Cib, name: &str, own: &str, peer: &str) -> bool {
    let may = of(cib, name, own).is_none();
    if may {
        put(cib, name, peer);
    }
    may
}

/// DRBD's `fence-peer` handler. Returns whether this host may continue writing without its peer.
pub fn fence_peer(host: &Host, name: &str) -> Result<bool, HostError> {
    let (peer, end) = (peer(host, name)?, Instant::now() + WAIT_TIMEOUT);
    // In a cluster partition, wait until this host has quorum and the peer has been fenced.
    let is_decided = || {
        let status = cluster(host).ok().and_then(|mut cluster| cluster.running().ok()?.status().ok());
        status.is_some_and(|status| {
            status.quorate
                && status.hosts.iter().all(|one| one.name != peer || one.state != NodeState::Unclean)
        })
    };
    while Instant::now() < end {
        let now = state(name)?;
        // A disk that is not `UpToDate` may be stale: after a boot, the peer may have newer data whose mark has not reached this
        // host.
        if now.is_connected() || now.is_split || now.disk != "UpToDate" && !forced_mark(name).exists() {
            return Ok(false);
        }
        // A migration's target must not claim the volume: the source owns the VM until the hand-over.
        if !pool::is_target(name) && is_decided() {
            let origin = format!("DRBD, since {name} has lost its copy on {peer}");
            if let Ok(may) = change(host, origin, |cib| claim(cib, name, &host.name, &peer)) {
                return Ok(may);
            }
        }
        thread::sleep(PAUSE);
    }
    Ok(false)
}

/// Removes the peer's mark once both copies are in sync again.
///
/// Only the host that wrote the mark does this. `then` is the CIB from before DRBD was queried. A mark that was rewritten since
/// then stays.
pub(super) fn forget(host: &Host, then: &Cib, name: &str) -> Result<(), HostError> {
    let peer = peer(host, name)?;
    let record = of(then, name, &peer);
    if record.is_none() || !state(name)?.is_in_step() {
        return Ok(());
    }
    change(host, format!("DRBD, since {name} is current on {peer} again"), |cib| {
        if of(cib, name, &peer) == record {
            clear(cib, name, &peer);
        }
    })
}

/// Records an administrator's decision that the copy on `keep` is authoritative.
pub(super) fn decide(host: &Host, name: &str, keep: &str, loser: &str) -> Result<(), HostError> {
    change(host, format!("root: hafen storage resolve {name} --keep {keep}"), |cib| {
        clear(cib, name, keep);
        if Volume::of_resource(name).is_some() {
            return put(cib, name, loser);
        }
        // DRBD's fence script pins a LUN to the host that its constraint names. Remove the constraint if that is the loser.
        let all = cib.constraints().into_iter().flat_map(|all| all.children());
        let is_wrong = |one: &hafen_cib::Element<'_>| {
            one.id().is_some_and(|id| id.starts_with(&format!("drbd-fence-by-handler-{name}-san-")))
                && one.descendants().any(|part| part.attribute("value") == Some(loser))
        };
        let wrong: Vec<_> = all.filter(is_wrong).map(|one| one.node()).collect();
        wrong.into_iter().for_each(|node| cib.document_mut().remove(node));
    })
}

/// Removes the marks of a deleted volume.
pub(super) fn erase(host: &Host, name: &str, peer: &str) -> Result<(), HostError> {
    change(host, format!("DRBD, since {name} is deleted"), |cib| {
        [&host.name, peer].into_iter().for_each(|one| clear(cib, name, one))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_hosts_that_lose_each_other_only_the_first_goes_on() {
        let xml = r#"<cib><configuration><nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources/><constraints/></configuration></cib>"#;
        let mut cib = Cib::parse(xml).expect("a CIB");
        assert!(claim(&mut cib, "p.v", "a", "b") && !claim(&mut cib, "p.v", "b", "a"));
        assert!(claim(&mut cib, "p.v", "a", "b") && claim(&mut cib, "p.other", "b", "a"));
        clear(&mut cib, "p.v", "b");
        assert!(of(&cib, "p.other", "a").is_some() && claim(&mut cib, "p.v", "b", "a"));
    }
}
