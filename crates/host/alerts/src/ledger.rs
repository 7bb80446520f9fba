//! The alert ledger: the state that passes from one sending host to the next.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hafen_api::StatusReport;
use serde::{Deserialize, Serialize};

use crate::{AlertMessage, AlertSeverity};

/// The transient node attribute in which a host publishes the ledger.
pub const LEDGER_ATTRIBUTE: &str = "#hafen-alerts";
/// An attribute holds 64 KiB.
const PUBLISHED_BYTES_MAXIMUM: usize = 60_000;

/// The reported causes and the undelivered messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AlertLedger {
    /// Grows with each change. Of two ledgers, the one with the higher revision wins.
    pub revision: u64,
    /// The error of the last attempt, for each target where it failed.
    pub errors: BTreeMap<String, String>,
    /// When each target last accepted a message, in milliseconds since the Unix epoch.
    pub delivered_ms: BTreeMap<String, u64>,
    /// The causes that persist or ended recently, by key.
    pub(crate) records: BTreeMap<String, Record>,
    /// Undelivered messages, oldest first.
    pub(crate) queue: VecDeque<Queued>,
}

/// A cause that was reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    /// Whether the end of the cause is still to be reported.
    pub(crate) open: bool,
    /// Whether another host reports this cause.
    pub(crate) silent: bool,
    pub(crate) severity: AlertSeverity,
    /// How often it occurred without a quiet period in between.
    pub(crate) count: u32,
    /// When it was last reported, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
}

/// A message, and the targets that have not accepted it yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Queued {
    pub(crate) message: AlertMessage,
    pub(crate) targets: BTreeSet<String>,
}

impl AlertLedger {
    /// The newest ledger that a host has published.
    #[must_use]
    pub fn of_cluster(status: &StatusReport) -> Self {
        let all = status.hosts.iter().filter_map(|host| Self::parse(host.attributes.get(LEDGER_ATTRIBUTE)?));
        all.max_by_key(|ledger| ledger.revision).unwrap_or_default()
    }

    /// How many messages wait for a target.
    #[must_use]
    pub fn waiting(&self, target: &str) -> usize {
        self.queue.iter().filter(|queued| queued.targets.contains(target)).count()
    }

    /// Returns the undelivered messages, oldest first, each with the targets that have not accepted it.
    pub fn undelivered(&self) -> impl Iterator<Item = (&AlertMessage, &BTreeSet<String>)> {
        self.queue.iter().map(|queued| (&queued.message, &queued.targets))
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }

    /// Returns the value of the attribute. If it is too long, old messages are left out first, then records. They stay on this
    /// host.
    pub(crate) fn published(&self) -> String {
        let mut copy = self.clone();
        loop {
            let text = serde_json::to_string(&copy).unwrap_or_default();
            if text.len() <= PUBLISHED_BYTES_MAXIMUM || copy.queue.is_empty() && copy.records.is_empty() {
                return text;
            }
            if copy.queue.pop_front().is_none() {
                let kept = copy.records.len() * 3 / 4;
                copy.records = copy.records.into_iter().take(kept).collect();
            }
        }
    }
}
