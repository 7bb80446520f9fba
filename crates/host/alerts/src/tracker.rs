//! Decides when a cause is reported: once when its outcome is known, again if it becomes critical, and once when it ends.

use std::collections::BTreeMap;

use hafen_protocol::Now;

use crate::causes::{ClusterProblems, FailureSignal};
use crate::ledger::Record;
use crate::message::utc;
use crate::{Alert, AlertLedger, AlertSeverity, AlertStatus};

/// Causes that begin within this time share a message. A cause has ended once it has been absent for this time.
pub(crate) const GATHER_MS: u64 = 3_000;
/// How long a message waits for the cluster to finish its recovery.
const RECOVERY_MS: u64 = 60_000;
/// A cause that occurs this often without a quiet period is flapping.
const FLAPS_MAXIMUM: u32 = 3;
/// Length of the quiet period that ends flapping.
pub(crate) const QUIET_MS: u64 = 30 * 60_000;
/// How long a host keeps a signal in case it becomes the sender: longer than a sender takes to report it.
const SIGNAL_LIFETIME_MS: u64 = 2 * RECOVERY_MS;

/// The causes that this host has noticed, by key. Times are monotonic.
#[derive(Debug, Default)]
pub(crate) struct Tracker {
    /// Failures that are not reported yet, with their time.
    signals: BTreeMap<String, (u64, FailureSignal)>,
    /// Since when a cause that is not reported yet has been present.
    present: BTreeMap<String, u64>,
    /// Since when a reported cause has been over (`Resolved`), or worse (`Firing`).
    changed: BTreeMap<String, (AlertStatus, u64)>,
}

/// Whether a cause is about the VM of `hafen selftest`, which reports its failures itself.
fn is_of_test_vm(key: &str) -> bool {
    key.split_once('/').is_some_and(|(_, name)| name == hafen_operations::selftest::VM)
}

impl Tracker {
    pub(crate) fn signal(&mut self, now: Now, signal: FailureSignal) {
        if !is_of_test_vm(&signal.key()) {
            self.signals.entry(signal.key()).or_insert((now.monotonic_ms, signal));
        }
    }

    /// Drops the signals that another sender has handled between two ledgers.
    pub(crate) fn follow(&mut self, old: &AlertLedger, new: &AlertLedger) {
        self.signals.retain(|key, _| new.records.get(key).is_none_or(|is| old.records.get(key) == Some(is)));
    }

    /// Called while this host does not send. Keeps only recent signals.
    pub(crate) fn stand_by(&mut self, now: Now) {
        self.signals.retain(|_, (at, _)| now.monotonic_ms < *at + SIGNAL_LIFETIME_MS);
        self.present.clear();
        self.changed.clear();
    }

    /// Drops the signals of lost hosts. A host without quorum cannot know whether the others failed or it is cut off itself.
    pub(crate) fn forget_hosts(&mut self) {
        self.signals.retain(|_, (_, signal)| !matches!(signal, FailureSignal::HostLost { .. }));
    }

    /// Whether time alone may soon lead to a message.
    pub(crate) fn is_waiting(&self, now: Now) -> bool {
        let mut times = self.present.values().chain(self.changed.values().map(|(_, since)| since));
        !self.signals.is_empty() || times.any(|since| now.monotonic_ms <= since + RECOVERY_MS)
    }

    /// Returns alerts for the new causes that are due. `found` holds the present causes, each with its grace period.
    pub(crate) fn begun(
        &mut self,
        now: Now,
        cluster_problems: &ClusterProblems<'_>,
        found: &BTreeMap<String, u64>,
        ledger: &mut AlertLedger,
    ) -> Vec<Alert> {
        ledger.records.retain(|_, record| record.open || now.wall_ms.abs_diff(record.at_ms) < QUIET_MS);
        let is_new = |key: &String| !ledger.records.get(key).is_some_and(|record| record.open);
        self.present.retain(|key, _| found.contains_key(key) && is_new(key));
        let mut since: BTreeMap<String, u64> = BTreeMap::new();
        for (key, grace_ms) in found.iter().filter(|(key, _)| is_new(key) && !is_of_test_vm(key)) {
            let first = *self.present.entry(key.clone()).or_insert(now.monotonic_ms);
            since.insert(key.clone(), first + grace_ms);
        }
        since.extend(
            self.signals.iter().filter(|(key, _)| is_new(key)).map(|(key, (at, _))| (key.clone(), *at)),
        );
        since.retain(|_, at| *at <= now.monotonic_ms);
        if !since.values().any(|at| at + settle_delay_ms(cluster_problems) <= now.monotonic_ms) {
            since.retain(|key, _| crate::health::is_key(key));
            if !since.values().any(|at| at + GATHER_MS <= now.monotonic_ms) {
                return Vec::new();
            }
        }
        let report = |key: String| {
            self.present.remove(&key);
            let signal = self.signals.remove(&key).map(|(_, signal)| signal);
            let mut alert = cluster_problems.describe(&key, signal.as_ref());
            let record = ledger.records.entry(key).or_default();
            let count = record.count.saturating_add(1);
            if count >= FLAPS_MAXIMUM {
                alert.status = AlertStatus::Firing;
                alert.summary += " (flapping)";
                alert.details.push(format!(
                    "This happened {count} times. Repeats are not reported until there was none for {} minutes.",
                    QUIET_MS / 60_000
                ));
            }
            let (open, silent) = (alert.status == AlertStatus::Firing, !cluster_problems.is_reporter());
            *record = Record { open, silent, severity: alert.severity, count, at_ms: now.wall_ms };
            (!silent).then_some(alert)
        };
        since.into_keys().filter_map(report).collect()
    }

    /// Returns alerts for the reported causes that have ended or become critical.
    pub(crate) fn updates(
        &mut self,
        now: Now,
        cluster_problems: &ClusterProblems<'_>,
        ledger: &mut AlertLedger,
    ) -> Vec<Alert> {
        let mut alerts = Vec::new();
        let before = std::mem::take(&mut self.changed);
        for (key, record) in ledger.records.iter_mut().filter(|(_, record)| record.open) {
            let is_repeated = self.signals.remove(key).is_some();
            let mut alert = cluster_problems.describe(key, None);
            let is_over = alert.status == AlertStatus::Resolved;
            if !is_over && alert.severity <= record.severity {
                continue;
            }
            let known =
                before.get(key).filter(|(status, _)| *status == alert.status && !(is_over && is_repeated));
            let since = known.map_or(now.monotonic_ms, |(_, since)| *since);
            let wait_ms = if is_over && record.count >= FLAPS_MAXIMUM {
                QUIET_MS
            } else {
                settle_delay_ms(cluster_problems)
            };
            if now.monotonic_ms < since + wait_ms {
                self.changed.insert(key.clone(), (alert.status, since));
                continue;
            }
            alert.details.push(format!("This was first reported at {}.", utc(record.at_ms)));
            record.open = !is_over;
            record.severity = if is_over { AlertSeverity::Info } else { alert.severity };
            if !record.silent {
                alerts.push(alert);
            }
        }
        alerts
    }
}

fn settle_delay_ms(cluster_problems: &ClusterProblems<'_>) -> u64 {
    if cluster_problems.is_recovering() { RECOVERY_MS } else { GATHER_MS }
}
