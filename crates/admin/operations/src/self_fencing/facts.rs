//! The facts about a lease that the configuration does not have.

use hafen_api::StatusReport;
use hafen_api::lease::Timings;

/// The lease as the hosts run it. A watchdog may have a longer timeout than the configured one, which changes its host's timings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LeaseFacts {
    /// The timings of the host that takes longest to be proven off.
    pub slowest: Timings,
    /// The timings of the host that survives the shortest stall.
    pub weakest: Timings,
    /// Whether a failure of the cluster network ends the renewals both by disk and by network.
    pub needs_cluster_network: bool,
}

impl LeaseFacts {
    /// Returns the timings of hosts whose watchdogs have these timeouts.
    #[must_use]
    pub fn with_watchdogs(configured: Timings, timeouts_ms: impl Iterator<Item = u64>) -> Self {
        let all: Vec<Timings> =
            timeouts_ms.map(|timeout_ms| configured.effective(Some(timeout_ms))).collect();
        Self {
            slowest: all.iter().copied().max_by_key(|one| one.takeover_ms()).unwrap_or(configured),
            weakest: all.iter().copied().min_by_key(|one| one.stall_survived_ms()).unwrap_or(configured),
            needs_cluster_network: false,
        }
    }

    /// Returns the timings with the watchdogs that the hosts report.
    #[must_use]
    pub fn reported(configured: Timings, status: &StatusReport) -> Self {
        let hosts = status.lease.iter().flat_map(|lease| lease.hosts.values().flatten());
        Self::with_watchdogs(configured, hosts.filter_map(|host| host.watchdog_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_watchdog_delays_the_takeover_or_shortens_the_stall() {
        let times = |timeouts_ms: &[u64]| {
            let facts = LeaseFacts::with_watchdogs(Timings::default(), timeouts_ms.iter().copied());
            (facts.slowest.lease_ms, facts.weakest.watchdog_ms)
        };
        assert_eq!(times(&[]), (30_000, 5_000));
        assert_eq!(times(&[5_000, 12_000]), (30_000, 12_000));
        assert_eq!(times(&[5_000, 60_000]), (Timings::lease_minimum_ms(60_000), 5_000));
    }
}
