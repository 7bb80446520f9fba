//! An entry of the event log.

use serde::{Deserialize, Serialize};

/// An entry of the event log. The fields after `cause` are set only if they apply.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Event {
    /// Sequence number in this host's log. The node emits the event with its own count, which the log replaces.
    pub number: u64,
    /// Milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The host that logged the event.
    pub host: String,
    /// A stable code (`view`, `coordinator`, `plan`, `execute`, `result`, `fence-start`, `fence-result`, `change`, …).
    pub kind: String,
    /// The resource or host that the event is about, if any.
    pub subject: String,
    /// One sentence that describes the event.
    pub text: String,
    /// The cause, as a sentence or a transition key.
    pub cause: String,
    /// The host that the event is about: it runs the operation, or is lost, joins or is fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about_host: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
    /// The action: `start`, `stop`, `monitor`, `migrate_to`, …, or for a fencing `reboot`, `off` or `on`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    /// The interval of a recurring operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<EventResult>,
    /// The agent's exit status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rc: Option<i32>,
    /// The reason that the agent or device reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub took_ms: Option<u64>,
    /// The number of the transition that the event belongs to, as counted by the host that planned it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transition: Option<u64>,
    /// The UUID in the transition keys, which identifies the run of the daemon that planned the transition. Together with
    /// `transition` it links the events of different hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned_by: Option<String>,
    /// The resulting version of the configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The numbers of the events in this host's log that caused this one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<u64>,
}

impl Event {
    /// The number of the transition whose planning or end the event reports. Events of earlier releases have it only in the text.
    #[must_use]
    pub fn transition_number(&self) -> Option<u64> {
        let in_text = || self.text.strip_prefix("transition ")?.split_ascii_whitespace().next()?.parse().ok();
        self.transition.or_else(in_text)
    }
}

/// The outcome of an operation, fencing or transition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventResult {
    /// It ended as planned.
    Ok,
    /// It did not end as planned.
    Failed,
    /// It was cancelled or aborted before its end.
    Cancelled,
    /// A result from a newer release.
    #[serde(other)]
    Other,
}
