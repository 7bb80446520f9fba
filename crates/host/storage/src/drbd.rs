//! DRBD on this host: the state of its resources, and the recovery from a split brain or a lost peer.
//!
//! After a split brain, each copy has writes that the other lacks. After a peer is lost, its copy may be the newer one. So only
//! an administrator discards a copy or forces one to primary, with `hafen storage resolve`. An automatic choice could silently
//! lose data.

mod outdated;
pub mod pool;
mod replacement;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use hafen_api::NodeState;
use hafen_peer::Call;
use hafen_peer::calls::ChangeReplica;
use hafen_peer::request::site::DrbdAction;
use hafen_site_config::drbd::{self, DrbdState};
use hafen_system::inspect::{entries, name_of, output, printed, text};
use hafen_system::local_daemon::cluster;
use hafen_system::{Host, HostError, disk, services};

use crate::requests::{change_replica, send_within};

pub use outdated::fence_peer;
pub use replacement::replica_size;

const TIMEOUT: Duration = Duration::from_secs(90);
/// Interval over which the resync rate is measured.
const RATE_TIME: Duration = Duration::from_secs(1);
/// Timeout for two listening hosts to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(40);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Contains a marker file for each resource with a split brain. It survives a reboot.
const SPLIT_DIR: &str = "/var/lib/hafen/split-brain";

/// Generates the shared secret for a new resource. DRBD requires fewer than 64 characters.
pub fn new_secret() -> Result<String, HostError> {
    Ok(disk::sha256_hex(&disk::random::<32>()?)[..48].to_owned())
}

fn run(words: &[&str]) -> Result<String, HostError> {
    services::output(Path::new("drbdadm"), words, TIMEOUT)
}

fn split_mark(name: &str) -> PathBuf {
    Path::new(SPLIT_DIR).join(name)
}

/// Returns the marker that exists during [`DrbdAction::Force`]. It lets the `fence-peer` handler accept a disk that is not `UpToDate`.
fn forced_mark(name: &str) -> PathBuf {
    Path::new("/run/hafen/forced").join(name)
}

/// Returns the state of all resources that are up. Clears the split-brain marker of those that are connected again.
fn states() -> BTreeMap<String, DrbdState> {
    if !entries("/sys/block").iter().any(|path| name_of(path).starts_with("drbd")) {
        return BTreeMap::new();
    }
    let events = printed("drbdsetup", &["events2", "--now", "--statistics", "all"]);
    let mut all = drbd::replicas(&events.unwrap_or_default());
    for (name, one) in all.iter_mut().filter(|(name, _)| split_mark(name).exists()) {
        one.is_split = !one.is_connected() || disk::remove(&split_mark(name)).is_err();
    }
    all
}

/// Like [`states`], with the rate of each resync. Measuring a rate takes a second.
pub(super) fn measured() -> BTreeMap<String, DrbdState> {
    let (before, began) = (states(), Instant::now());
    if !before.values().any(DrbdState::is_catching_up) {
        return before;
    }
    thread::sleep(RATE_TIME);
    let mut all = states();
    let elapsed_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    for (name, one) in &mut all {
        let done = before.get(name).map_or(0, |old| old.out_of_sync_kib.saturating_sub(one.out_of_sync_kib));
        one.rate_kib = done * 1000 / elapsed_ms;
    }
    all
}

fn state(name: &str) -> Result<DrbdState, HostError> {
    states()
        .remove(name)
        .ok_or_else(|| HostError::state(format!("DRBD does not have {name} up"), "See `hafen status`"))
}

/// Polls a resource until `holds` is true or the timeout expires. Returns its last state in both cases.
fn awaited(name: &str, holds: impl Fn(&DrbdState) -> bool) -> Result<DrbdState, HostError> {
    let end = Instant::now() + CONNECT_TIMEOUT;
    loop {
        let now = state(name)?;
        if holds(&now) || Instant::now() > end {
            return Ok(now);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Whether a resource's metadata shows that it has never held data.
pub fn is_new(name: &str) -> bool {
    run(&["get-gi", name]).is_ok_and(|ids| ids.starts_with("0000000000000004:"))
}

/// The major version of the kernel's DRBD.
pub fn version() -> u32 {
    let loaded = text("/sys/module/drbd/version");
    let version =
        if loaded.is_empty() { output("modinfo -F version drbd").unwrap_or_default() } else { loaded };
    version.split('.').next().and_then(|major| major.parse().ok()).unwrap_or(8)
}

fn peer(host: &Host, name: &str) -> Result<String, HostError> {
    let file = text(drbd::path(name));
    let mut hosts = file.lines().filter_map(|line| line.trim().strip_prefix("on ")?.strip_suffix(" {"));
    let peer = hosts.find(|one| *one != host.name).map(str::to_owned);
    peer.ok_or_else(|| {
        HostError::input(
            format!("{name} is neither a replicated LUN nor a replicated volume"),
            "`hafen status` has its name",
        )
    })
}

fn order(host: &Host, to: &str, name: &str, action: DrbdAction) -> Result<(), HostError> {
    let writes = matches!(action, DrbdAction::Create(..) | DrbdAction::Extend(_));
    let timeout = if writes { pool::WRITE_TIMEOUT } else { ChangeReplica::TIMEOUT };
    send_within(host, to, ChangeReplica { name: name.to_owned(), action }, timeout, change_replica)
}

/// DRBD's `split-brain` handler. Records it on both hosts, since only one of them may detect it.
pub fn note_split(host: &Host, name: &str) -> Result<(), HostError> {
    answer(host, name, &DrbdAction::Split)?;
    order(host, &peer(host, name)?, name, DrbdAction::Split)
}

fn reconnect(name: &str, connect: &[&str]) -> Result<(), HostError> {
    if state(name)?.connection != "StandAlone" {
        run(&["disconnect", name])?;
    }
    run(connect).map(drop)
}

pub(super) fn answer(host: &Host, name: &str, act: &DrbdAction) -> Result<(), HostError> {
    if !crate::volumes::is_name(name) {
        return Err(HostError::input(format!("'{name}' is not the name of a DRBD resource"), ""));
    }
    match act {
        DrbdAction::Split => disk::write_whole(&split_mark(name), b"", 0o600),
        DrbdAction::Discard if state(name)?.role == "Primary" => Err(HostError::state(
            format!("{} uses its copy of {name}", host.name),
            "Stop the VM or the SAN there first",
        )),
        DrbdAction::Discard => reconnect(name, &["connect", "--discard-my-data", name]),
        DrbdAction::Withdraw => reconnect(name, &["connect", name]),
        DrbdAction::Offer if state(name)?.connection == "StandAlone" => run(&["connect", name]).map(drop),
        DrbdAction::Offer => Ok(()),
        DrbdAction::Force if state(name)?.role == "Primary" => Ok(()),
        DrbdAction::Force => {
            disk::remove(&split_mark(name))?;
            disk::write_whole(&forced_mark(name), b"", 0o600)?;
            let forced = run(&["primary", "--force", name]).and_then(|_| run(&["secondary", name]));
            disk::remove(&forced_mark(name)).and(forced.map(drop))
        }
        DrbdAction::Authenticate(secret) => {
            disk::write_whole(&pool::secret_file(name), secret.as_bytes(), 0o600)
        }
        DrbdAction::Create(..) | DrbdAction::Extend(_) | DrbdAction::Remove => pool::answer(host, name, act),
    }
}

/// Has the loser discard its changes, and returns whether the copies have connected. Otherwise the permission is withdrawn, also
/// after an error: DRBD would keep it, and discard whatever the loser has at a later connection.
fn discard(
    keep: &str,
    loser: &str,
    mut send: impl FnMut(&str, DrbdAction) -> Result<(), HostError>,
    await_connection: impl FnOnce() -> Result<bool, HostError>,
) -> Result<bool, HostError> {
    send(loser, DrbdAction::Discard)?;
    let connected = send(keep, DrbdAction::Offer).and_then(|()| await_connection());
    if !matches!(connected, Ok(true)) {
        send(loser, DrbdAction::Withdraw)?;
    }
    connected
}

/// `hafen storage resolve`: makes the copy on `keep` the authoritative one. Must run on one of the two hosts. Returns a message
/// for the user.
pub fn resolve(host: &Host, name: &str, keep: &str) -> Result<String, HostError> {
    let peer = peer(host, name)?;
    let Some(loser) = [(&host.name, &peer), (&peer, &host.name)]
        .into_iter()
        .find(|(one, _)| *one == keep)
        .map(|(_, other)| other)
    else {
        return Err(HostError::input(
            format!("{keep} has no copy of {name}"),
            format!("Choose {} or {peer}", host.name),
        ));
    };
    if state(name)?.is_connected() {
        return Err(HostError::state(
            format!("the copies of {name} are connected, so there is nothing to decide"),
            "",
        ));
    }
    let mut cluster = cluster(host)?;
    let status = cluster.running().and_then(|client| Ok(client.status()?));
    let status = status.map_err(|failure| HostError::state(failure.to_string(), ""))?;
    if status.hosts.iter().any(|one| one.name == *loser && one.state == NodeState::Offline) {
        outdated::decide(host, name, keep, loser)?;
        order(host, keep, name, DrbdAction::Force)?;
        return Ok(format!(
            "The copy on {keep} is in use again. If {loser} comes back with other data, that is reported as a split brain."
        ));
    }
    let send = |to: &str, act| order(host, to, name, act);
    if !discard(keep, loser, send, || Ok(awaited(name, DrbdState::is_connected)?.is_connected()))? {
        return Err(HostError::unreachable(
            format!("the copies of {name} do not connect. Nothing was discarded"),
            "Check the replication network, and `dmesg` on both hosts",
        ));
    }
    outdated::decide(host, name, keep, loser)?;
    Ok(format!("{loser} gets the data of {keep}. `hafen status` shows the progress."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_permission_to_discard_ends_unless_the_copies_connect() {
        let failed = || HostError::state("no answer", "");
        for (is_reached, connected) in
            [(true, Some(true)), (true, Some(false)), (true, None), (false, Some(true))]
        {
            let mut is_withdrawn = false;
            let send = |to: &str, act| {
                is_withdrawn |= to == "host2" && matches!(act, DrbdAction::Withdraw);
                if to == "host2" || is_reached { Ok(()) } else { Err(failed()) }
            };
            let outcome = discard("host1", "host2", send, || connected.ok_or_else(failed)).ok();
            assert_eq!(outcome, connected.filter(|_| is_reached));
            assert_eq!(is_withdrawn, outcome != Some(true));
        }
    }
}
