//! The ranges of the timing properties. The cluster moves a value outside its range to the nearest limit, which is safe, but not
//! what the user asked for.

use hafen_api::lease::Timings;
use hafen_api::lease_timings;
use hafen_cib::Cib;
use hafen_health::{CONFIRMED_AFTER_MS, STORAGE_LOSS_TIMEOUT};

use crate::Failure;

const LEASE: &str = "lease-timeout";
const MARGIN: &str = "lease-margin";
const WATCHDOG: &str = "watchdog-timeout";
const RESTART: &str = "daemon-restart-timeout";
/// Earlier releases accept any value of these, so a value out of range is only a warning.
const TOLERATED: [&str; 2] = [WATCHDOG, RESTART];
/// The shortest time for which the node lets a watchdog be fed without a daemon.
const RESTART_MINIMUM_MS: u64 = 1_000;

/// A property whose configured value is not the one in effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutOfRange {
    pub property: &'static str,
    /// The value and its range, without a full stop.
    pub what: String,
    /// The value in effect.
    pub effective_ms: u64,
}

impl OutOfRange {
    /// Describes the value, its range, and what the cluster uses instead.
    #[must_use]
    pub fn warning(&self) -> String {
        format!("{}. The cluster uses {} s", self.what, seconds(self.effective_ms))
    }

    pub(crate) fn refusal(&self) -> Failure {
        Failure::Machine(format!("{}. Nothing was changed", self.what))
    }
}

fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}

/// Returns the configured timings that are out of range. Those of a watchdog count only while one is in use.
#[must_use]
pub fn timings_out_of_range(cib: &Cib) -> Vec<OutOfRange> {
    let (lease, longest_ms) = (lease_timings(cib), Timings::LEASE_MAXIMUM_MS);
    let between = |least_ms, most_ms| format!("from {} to {} s", seconds(least_ms), seconds(most_ms));
    let at_least = |property: &'static str, least_ms: u64| {
        (
            property,
            cib.property_duration_ms(property).max(least_ms),
            format!("at least {} s", seconds(least_ms)),
        )
    };
    let leases = between(Timings::lease_minimum_ms(lease.watchdog_ms), longest_ms);
    let margins = between(Timings { margin_ms: 0, ..lease }.effective(None).margin_ms, longest_ms);
    let mut limits = vec![
        (
            LEASE,
            lease.lease_ms,
            format!("{leases} with a watchdog timeout of {} s", seconds(lease.watchdog_ms)),
        ),
        (MARGIN, lease.margin_ms, format!("{margins} with a lease of {} s", seconds(lease.lease_ms))),
        at_least(STORAGE_LOSS_TIMEOUT, CONFIRMED_AFTER_MS),
    ];
    if cib.lease_disk().is_some() {
        let least_ms = Timings { watchdog_ms: 0, ..lease }.effective(None).watchdog_ms;
        let range = between(least_ms, Timings::WATCHDOG_MAXIMUM_MS);
        limits.push((WATCHDOG, lease.watchdog_ms, format!("{range} with a lease disk")));
    }
    if cib.lease_disk().is_some() || cib.property_timeout_ms("stonith-watchdog-timeout") != 0 {
        limits.push(at_least(RESTART, RESTART_MINIMUM_MS));
    }
    let out_of_range = |(property, effective_ms, range): (&'static str, u64, String)| {
        let value = cib.configured_property(property)?;
        (cib.property_duration_ms(property) != effective_ms).then(|| OutOfRange {
            property,
            what: format!("{property} is {value}, but must be {range}"),
            effective_ms,
        })
    };
    limits.into_iter().filter_map(out_of_range).collect()
}

/// Returns a warning if the cluster relies on watchdogs that a timeout of 0 switches off.
#[must_use]
pub fn zero_watchdog_timeout(cib: &Cib) -> Option<&'static str> {
    (cib.counts_on_watchdog() && cib.property_duration_ms(WATCHDOG) == 0).then_some(
        "watchdog-timeout is 0, so no watchdog resets a host without quorum. Unless a device or the lease fences \
         a lost host, its VMs wait for a person",
    )
}

/// Refuses a change that sets a timing to a value out of range. Returns warnings for those that it tolerates, and for those whose
/// range the change has moved.
pub(crate) fn check_timings(before: &Cib, after: &Cib) -> Result<Vec<String>, Failure> {
    let (known, mut found) = (timings_out_of_range(before), timings_out_of_range(after));
    found.retain(|one| !known.contains(one));
    let is_set = |property: &str| before.configured_property(property) != after.configured_property(property);
    let zero = zero_watchdog_timeout(after).filter(|_| zero_watchdog_timeout(before).is_none());
    match found.iter().find(|one| is_set(one.property) && !TOLERATED.contains(&one.property)) {
        Some(wrong) => Err(wrong.refusal()),
        None => Ok(found.iter().map(OutOfRange::warning).chain(zero.map(str::to_owned)).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(cib: &Cib, property: &str, value: &str) -> Cib {
        let mut changed = cib.clone();
        changed.set_property(property, value);
        changed
    }

    #[test]
    fn a_timing_out_of_range_is_refused_or_warned_of() {
        let before = with(&with(&Cib::new(), "lease-disk", "/dev/l"), LEASE, "30s");
        let set = |property: &str, value: &str| {
            check_timings(&before, &with(&before, property, value)).map_err(|error| error.to_string())
        };
        for (property, value, text) in [
            (LEASE, "1s", "lease-timeout is 1s, but must be from 12 to 600 s"),
            (LEASE, "1h", "from 12 to 600 s"),
            (MARGIN, "1s", "from 1.5 to 600 s"),
            (STORAGE_LOSS_TIMEOUT, "9s", "at least 10 s"),
        ] {
            assert!(set(property, value).is_err_and(|error| error.contains(text)), "{property}={value}");
        }
        for (property, value, text) in [
            (WATCHDOG, "20s", "The cluster uses 42 s"),
            (WATCHDOG, "10min", "from 1 to 180 s"),
            (RESTART, "0s", "at least 1 s"),
        ] {
            assert!(set(property, value).is_ok_and(|all| all.concat().contains(text)), "{property}={value}");
        }
        for (property, value) in [(LEASE, "12s"), (LEASE, "600s"), (STORAGE_LOSS_TIMEOUT, "10s")] {
            assert_eq!(set(property, value), Ok(Vec::new()));
        }
    }

    #[test]
    fn a_stored_timing_out_of_range_blocks_no_other_change() {
        let before = with(&Cib::new(), LEASE, "1s");
        assert_eq!(timings_out_of_range(&before).len(), 1);
        assert!(check_timings(&before, &with(&before, "batch-limit", "3")).is_ok_and(|all| all.is_empty()));
        assert!(check_timings(&before, &with(&before, WATCHDOG, "3s")).is_ok());
    }

    #[test]
    fn a_watchdog_timeout_of_zero_is_warned_of_while_watchdogs_fence() {
        let before = with(&Cib::new(), "stonith-watchdog-timeout", "34s");
        let warnings = check_timings(&before, &with(&before, WATCHDOG, "0"));
        assert!(warnings.is_ok_and(|all| all.concat().contains("wait for a person")));
        assert_eq!(zero_watchdog_timeout(&with(&Cib::new(), WATCHDOG, "0")), None);
    }
}
