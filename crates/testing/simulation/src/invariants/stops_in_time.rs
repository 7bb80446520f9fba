//! `stops_in_time`: a host that has lost quorum stops its resources within a fixed time, or its watchdog resets it.
//!
//! With a watchdog, this holds whatever happens on the host. Without one, it is checked only if `no-quorum-policy` requires the
//! stops, and the time starts again after a fault of the daemon, the executor or the agents. A failed stop ends the check,
//! because no host can fence without quorum, and the later stops wait for the failed one.

use std::collections::BTreeSet;

use crate::agents::Agents;
use crate::host::Host;

/// Time in which a working daemon without quorum stops everything, if each stop takes at most three seconds. It covers two
/// waiting periods, the end of a migration in progress, and the sequential stops of a group.
pub const STOPS_WITHIN_MS: u64 = 60_000;
/// Margin added to the timeouts after which a watchdog must have reset its host.
pub const RESET_MARGIN_MS: u64 = 5_000;

/// Checks a host whose time without quorum is up. Returns a description if any resource in `exclusive` still runs there.
pub fn stops_in_time(host: &Host, exclusive: &BTreeSet<String>, agents: &Agents) -> Option<String> {
    let open = agents.active_on(host.id).filter(|(name, one)| exclusive.contains(*name) && !one.hidden);
    let running: Vec<&str> = open.map(|(name, _)| name).collect();
    if running.is_empty() {
        return None;
    }
    Some(format!("{} has long lost quorum, and still runs {}", host.uname, running.join(", ")))
}
