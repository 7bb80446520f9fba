//! Alarms about resources that ran twice.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A resource that was found running on several hosts at once. The alarm stays until an operator acknowledges it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Alarm {
    /// The resource's name in the hosts' histories.
    pub resource: String,
    /// Start of the double run, in seconds since the Unix epoch.
    pub since: u64,
    /// Whether `since` is only the time of detection. The double run may have begun much earlier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub beginning_unknown: bool,
    /// Whether the alarm is about a clone with more promoted instances than allowed. Hosts and times then refer to that role.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub promoted: bool,
    /// The names of the hosts that ran the resource, each with its start time in seconds since the Unix epoch.
    pub hosts: BTreeMap<String, u64>,
    /// End of the double run, in seconds since the Unix epoch. `None` if it continues or its end was not observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    /// The time of the acknowledgement in seconds since the Unix epoch, and the operator who gave it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledged: Option<(u64, String)>,
}

impl Alarm {
    /// The host names, joined with "and".
    #[must_use]
    pub fn hosts_in_words(&self) -> String {
        let names: Vec<&str> = self.hosts.keys().map(String::as_str).collect();
        names.join(" and ")
    }

    /// Describes the alarm without its times.
    #[must_use]
    pub fn summary(&self) -> String {
        let verb = if self.promoted { "was promoted" } else { "ran" };
        format!("{} {verb} on {} at the same time", self.resource, self.hosts_in_words())
    }

    /// Describes the period and the consequence. `moment` formats a time in milliseconds since the Unix epoch.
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

    /// Describes the alarm and the next step. `moment` formats a time in milliseconds since the Unix epoch.
    #[must_use]
    pub fn text(&self, moment: &dyn Fn(u64) -> String) -> String {
        let (resource, summary, span) = (&self.resource, self.summary(), self.span(moment));
        format!("{summary}, {span}: check its disks, then `hafen alarm ack {resource}`")
    }
}
