//! Restores the power of a host that a selftest has switched off by mistake.
//!
//! With swapped outlets, the host that runs the fence agent can cut its own power, and the task may have run there too. Nothing
//! is fenced in the attempt's maintenance mode, so no other host takes the task over. The target is the one host that is sure
//! to survive that, so a worker on it asks the cluster to switch the target's outlet on. A right outlet ends the worker with its host.

use std::io;
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use hafen_api::{FenceOutcome, Request, StatusReport};
use hafen_cib::Cib;
use hafen_operations::Fence;
use hafen_sys::Deadline;

use crate::host_requests::daemon;
use crate::worker;

/// Makes `hafen hypervisor` the worker.
pub(crate) const WORKER_VARIABLE: &str = "HAFEN_SELFTEST_POWER_GUARD";
const INTERVAL: Duration = Duration::from_secs(10);
/// Covers the time that an order may wait, and the timeouts of the devices.
const LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The outlet is switched on when a host has been lost in this many checks in a row. An ordinary reboot has done it by then.
const CHECKS_BEFORE_SWITCHING: u32 = 3;

pub(super) fn start() -> io::Result<()> {
    worker::detach(worker::command().env(WORKER_VARIABLE, "1"), Stdio::null())
}

#[derive(Debug, PartialEq)]
enum Situation {
    /// The attempt is over, or its devices were known to be right. VMs may run, so this host must not unfence itself.
    Over,
    /// No host is lost, a fencing is under way, or the facts are not known.
    Undecided,
    OtherHostLost,
}

fn situation(status: &StatusReport, is_in_maintenance: bool, is_being_fenced: bool) -> Situation {
    let is_lost = status.hosts.iter().any(|one| one.name != status.host && !one.is_member());
    if !is_in_maintenance {
        Situation::Over
    } else if is_lost && status.quorate && !is_being_fenced {
        Situation::OtherHostLost
    } else {
        Situation::Undecided
    }
}

/// Returns whether to switch the outlet on.
fn is_needed(situations: impl Iterator<Item = Situation>) -> bool {
    let mut lost = 0;
    situations.take_while(|one| *one != Situation::Over).any(|one| {
        lost = if one == Situation::OtherHostLost { lost + 1 } else { 0 };
        lost == CHECKS_BEFORE_SWITCHING
    })
}

fn observe() -> Option<Situation> {
    let mut client = daemon().ok()?;
    let cib = Cib::parse(&client.cib(false).ok()?).ok()?;
    let status = client.brief_status().ok()?;
    let fencings = client.fence_history(Some(&status.host)).ok()?;
    let is_being_fenced = fencings.iter().any(|one| one.outcome == FenceOutcome::Pending);
    Some(situation(&status, cib.property_boolean("maintenance-mode"), is_being_fenced))
}

/// The worker's work.
pub(crate) fn work() -> io::Result<()> {
    let end = Deadline::after(LIFETIME);
    let situations = std::iter::from_fn(|| {
        thread::sleep(INTERVAL);
        (!end.has_passed()).then(|| observe().unwrap_or(Situation::Undecided))
    });
    if is_needed(situations) {
        let mut client = daemon().map_err(io::Error::other)?;
        let host = client.brief_status().map_err(io::Error::other)?.host;
        let (action, origin) = (Fence::On.as_str().to_owned(), "hafen selftest".to_owned());
        client.request(Request::Fence { host, action, origin }).map_err(io::Error::other)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use hafen_api::{HostReport, NodeState};

    use super::Situation::{OtherHostLost, Over, Undecided};
    use super::*;

    #[test]
    fn only_a_host_that_is_lost_during_the_attempt_counts() {
        let host = |name: &str, state| HostReport { name: name.into(), state, ..HostReport::default() };
        let status = |other| StatusReport {
            host: "a".into(),
            quorate: true,
            hosts: vec![host("a", NodeState::Standby), host("b", other)],
            ..StatusReport::default()
        };
        let lost = || status(NodeState::Unclean);
        assert_eq!(situation(&lost(), true, false), OtherHostLost);
        assert_eq!(situation(&lost(), false, false), Over);
        assert_eq!(situation(&status(NodeState::Maintenance), true, false), Undecided);
        assert_eq!(situation(&StatusReport { quorate: false, ..lost() }, true, false), Undecided);
        assert_eq!(situation(&lost(), true, true), Undecided);
    }

    #[test]
    fn the_outlet_is_switched_on_only_for_a_host_that_stays_away() {
        assert!(is_needed([Undecided, OtherHostLost, OtherHostLost, OtherHostLost].into_iter()));
        assert!(!is_needed([OtherHostLost, OtherHostLost, Undecided, OtherHostLost].into_iter()));
        assert!(!is_needed([OtherHostLost, Over, OtherHostLost, OtherHostLost, OtherHostLost].into_iter()));
    }
}
