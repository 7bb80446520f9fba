//! Starts Corosync and the daemon, and waits until they are ready.

use std::thread;
use std::time::{Duration, Instant};

use hafen_client::{Client, Waiting};
use hafen_system::services::Service;
use hafen_system::{Host, HostError, clock};

use crate::interrupted;
use crate::state::is_example;

/// Timeout for Corosync to form a ring with the other hosts.
const RING_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for the daemon to answer after its start.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts Corosync with the installed configuration. Waits until the ring has this host and, unless `others` is empty, one of
/// those.
///
/// # Errors
///
/// Corosync does not start, or stays alone.
pub(crate) fn corosync(host: &Host, own_id: u32, others: &[u32]) -> Result<(), HostError> {
    let joined = |members: &[u32]| {
        members.contains(&own_id) && (others.is_empty() || others.iter().any(|id| members.contains(id)))
    };
    if host.services.runs(Service::Corosync)? {
        // Debian starts Corosync with its example configuration, whose only node also has ID 1.
        let (running, wanted) = (host.services.running_nodes(), host.corosync_conf()?.nodes());
        let is_example = !running.is_empty() && is_example(&running) && running != wanted;
        if !is_example && joined(&host.services.ring_members()?) {
            return Ok(());
        }
        // Corosync still runs with the previous configuration.
        host.services.restart(Service::Corosync)?;
    } else {
        host.services.start(Service::Corosync)?;
    }
    let end = Instant::now() + RING_TIMEOUT;
    let _waiting = Waiting::new("Corosync to connect to the other hosts");
    loop {
        let members = host.services.ring_members()?;
        if joined(&members) {
            return Ok(());
        }
        if Instant::now() >= end {
            return Err(alone(&members, own_id, others));
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn alone(members: &[u32], own_id: u32, others: &[u32]) -> HostError {
    let seconds = RING_TIMEOUT.as_secs();
    if !members.contains(&own_id) {
        return HostError::state(
            format!("Corosync does not come up within {seconds} s"),
            "Check its log (journalctl -u corosync), fix the cause, and run the same command again",
        );
    }
    HostError::unreachable(
        format!("Corosync runs here, but sees none of the other hosts ({others:?}) after {seconds} s"),
        "Check that UDP port 5405 is open both ways between the hosts on every link, and run the same command again",
    )
}

/// Starts the daemon, and waits until it answers.
pub fn daemon(host: &Host) -> Result<(), HostError> {
    interrupted::end_leaving(&host.paths)?;
    host.services.start(Service::Hafen)?;
    let socket = host.paths.daemon_socket();
    let end = Instant::now() + START_TIMEOUT;
    let _waiting = Waiting::new("this host's daemon to answer");
    loop {
        let asked = Client::connect(&socket, Duration::from_secs(5)).and_then(|mut client| client.status());
        match asked {
            Ok(_) => return Ok(()),
            Err(error) if Instant::now() >= end => {
                return Err(HostError::unreachable(
                    format!("the daemon was started, and does not answer: {error}"),
                    "Check its log (journalctl -u hafen), and run the same command again",
                ));
            }
            Err(_) => thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Returns a warning if this host's clock is 5 s or more off `wall_ms`, the clock of the host `name`.
pub(crate) fn clock_note(name: &str, wall_ms: u64) -> Option<String> {
    let own = clock::wall_ms();
    let apart = own.abs_diff(wall_ms) / 1000;
    (apart >= 5).then(|| {
        let way = if own > wall_ms { "ahead of" } else { "behind" };
        format!(
            "this host's clock is {apart} s {way} that of {name}: times in logs and time-based rules will not agree. Set up NTP \
             (chrony) on all hosts"
        )
    })
}
