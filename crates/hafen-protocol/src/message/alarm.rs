//! What was found running twice, and what operators have seen to.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// A resource that was found running on several hosts at once. It stays on record until somebody acknowledges it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Alarm {
    /// The resource, by its name in the hosts' histories.
    pub resource: String,
    /// Since when it ran twice, in seconds since the Unix epoch.
    pub since: u64,
    /// Whether `since` is only the time at which it was noticed. It may have begun much earlier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub beginning_unknown: bool,
    /// Whether it is about a clone with more promoted instances than allowed. Hosts and times are then those of that role.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub promoted: bool,
    /// The hosts that ran it, by name, and since when each of them did, in seconds since the Unix epoch.
    pub hosts: BTreeMap<String, u64>,
    /// Until when it ran twice, in seconds since the Unix epoch; nothing: it still does, or nobody saw the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    /// Who acknowledged it, and when in seconds since the Unix epoch; nothing: nobody has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledged: Option<(u64, String)>,
}

impl Alarm {
    /// The hosts in a sentence.
    #[must_use]
    pub fn hosts_in_words(&self) -> String {
        let names: Vec<&str> = self.hosts.keys().map(String::as_str).collect();
        names.join(" and ")
    }

    /// What happened, without the times.
    #[must_use]
    pub fn summary(&self) -> String {
        let verb = if self.promoted { "was promoted" } else { "ran" };
        format!("{} {verb} on {} at the same time", self.resource, self.hosts_in_words())
    }

    /// From when to when, and what follows from it. `moment` words a time in milliseconds since the Unix epoch.
    #[must_use]
    pub fn span(&self, moment: &dyn Fn(u64) -> String) -> String {
        let at = |seconds: u64| moment(seconds.saturating_mul(1000));
        let until = self.until.map_or_else(String::new, |until| format!(" until {}", at(until)));
        if self.beginning_unknown {
            let until = if until.is_empty() { until } else { format!(", and lasting{until}") };
            return format!(
                "noticed at {}{until}. The beginning is unknown. Its data may be damaged",
                at(self.since)
            );
        }
        format!("from {}{until}. Its data may be damaged", at(self.since))
    }

    /// What happened, and what to do. `moment` words a time in milliseconds since the Unix epoch.
    #[must_use]
    pub fn text(&self, moment: &dyn Fn(u64) -> String) -> String {
        let (resource, summary, span) = (&self.resource, self.summary(), self.span(moment));
        format!("{summary}, {span}: check its disks, then `hafen alarm ack {resource}`")
    }
}

/// An operator has seen to something: it goes from the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Acknowledgement {
    /// The resources whose alarms are meant.
    #[serde(default)]
    pub alarms: BTreeSet<String>,
    /// The hosts whose ended fencings are forgotten, by name.
    #[serde(default)]
    pub fencings: BTreeSet<String>,
    /// Who it was.
    pub origin: String,
    /// When, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}
