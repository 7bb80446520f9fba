//! Checks each change of the configuration that leaves the lease less time for a path failover of multipath.
//!
//! The timings are ordinary properties, which any tool can set, delete or restore. So the check is on the path of all changes.

use hafen_api::{StatusReport, lease_timings};
use hafen_cib::Cib;
use hafen_client::Client;

use super::disk::slow_failover;
use super::{InspectLeaseDisk, LeaseFacts, refusal};
use crate::Failure;
use crate::hypervisor::Session;

/// Returns the lease disk, if a change names another one or shortens the stall that a host survives.
fn disk_to_check<'a>(before: &Cib, after: &'a Cib) -> Option<&'a str> {
    let path = after.lease_disk()?;
    let is_shorter = lease_timings(after).stall_survived_ms() < lease_timings(before).stall_survived_ms();
    (is_shorter || before.lease_disk() != Some(path)).then_some(path)
}

/// Returns the timeouts of the watchdogs whose drivers do not take the configured one. The others follow the change.
fn fixed_timeouts_ms(before: &Cib, status: &StatusReport) -> Vec<u64> {
    let configured_ms = lease_timings(before).watchdog_ms;
    let hosts = status.lease.iter().flat_map(|lease| lease.hosts.values().flatten());
    let fixed_ms = |timeout_ms: u64| if timeout_ms > configured_ms { timeout_ms } else { 0 };
    hosts.filter_map(|host| host.watchdog_ms).map(fixed_ms).collect()
}

/// Refuses a change after which a path failover on one of the members would outlast the lease.
pub(crate) fn refuse_short_lease(client: &mut Client, before: &Cib, after: &Cib) -> Result<(), Failure> {
    let Some(path) = disk_to_check(before, after) else { return Ok(()) };
    let (status, mut surveys) = (client.status()?, Vec::new());
    let call = InspectLeaseDisk { path: path.to_owned(), reads: false };
    for host in status.hosts.iter().filter(|host| host.is_member()) {
        match Session::open(client, &host.name)?.ask(&call) {
            // A release without the lease never holds one.
            Err(Failure::Unsupported { .. }) => {}
            survey => surveys.push((host.name.clone(), survey?)),
        }
    }
    let facts =
        LeaseFacts::with_watchdogs(lease_timings(after), fixed_timeouts_ms(before, &status).into_iter());
    slow_failover(path, &surveys, facts.weakest)
        .map_or(Ok(()), |(what, fix)| Err(refusal(format!("{what}. {fix}"))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_that_leaves_less_time_is_checked() {
        let mut before = Cib::new();
        before.set_property("lease-disk", "/dev/l");
        before.set_property("lease-timeout", "60s");
        let is_checked = |name: &str, value: &str| {
            let mut after = before.clone();
            after.set_property(name, value);
            disk_to_check(&before, &after).is_some()
        };
        assert!(is_checked("watchdog-timeout", "20s") && is_checked("lease-timeout", "30s"));
        assert!(is_checked("lease-disk", "/dev/other"));
        assert!(!is_checked("watchdog-timeout", "3s") && !is_checked("lease-timeout", "90s"));
        assert!(!is_checked("lease-disk", "") && !is_checked("batch-limit", "3"));
    }
}
