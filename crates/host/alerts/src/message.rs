//! The messages that targets receive. docs/tasks/alerts.md documents the fields.

use std::cmp::Reverse;

use hafen_scheduler::date::Fields;
use serde::{Deserialize, Serialize};

/// Limit of causes that one message describes. Further ones are only counted.
const ALERTS_MAXIMUM: usize = 20;
const LINE_CHARS_MAXIMUM: usize = 600;
const SUMMARY_CHARS_MAXIMUM: usize = 160;
const BODY_CHARS_MAXIMUM: usize = 6000;

/// Whether a cause persists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AlertStatus {
    /// The cause persists. Another message follows when it ends.
    #[default]
    Firing,
    /// The cause ended before it was reported. No other message follows.
    Recovered,
    /// The cause was reported, and has ended.
    Resolved,
    Test,
}

/// How urgent a message is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AlertSeverity {
    /// There is nothing to do.
    #[default]
    Info,
    /// Something failed, and the cluster copes.
    Warning,
    /// Resources are down, or the cluster waits for an operator.
    Critical,
}

/// One cause in a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// `KIND/NAME`, the same in all messages about this cause.
    pub key: String,
    pub status: AlertStatus,
    pub severity: AlertSeverity,
    /// One line that describes the cause.
    pub summary: String,
    /// Lines for the message's body.
    #[serde(skip)]
    pub(crate) details: Vec<String>,
}

/// A message about one cause, or about several that came together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertMessage {
    /// Stays the same across delivery attempts.
    pub id: String,
    /// The cluster's name.
    pub cluster: String,
    /// The host that created the message.
    pub sender: String,
    /// Creation time, in milliseconds since the Unix epoch.
    pub time_ms: u64,
    /// The status of the first cause.
    pub status: AlertStatus,
    /// The severity of the first cause.
    pub severity: AlertSeverity,
    /// One line.
    pub subject: String,
    /// Plain text.
    pub body: String,
    /// The causes, the most urgent first.
    pub alerts: Vec<Alert>,
}

impl AlertMessage {
    /// A test message for a target.
    #[must_use]
    pub fn test(cluster: &str, sender: &str, time_ms: u64, target: &str) -> Self {
        let alert = Alert {
            key: format!("test/{target}"),
            status: AlertStatus::Test,
            severity: AlertSeverity::Info,
            summary: format!("test message for the alert target {target}"),
            details: vec!["Alerts of this cluster arrive in the same way. There is nothing to do.".into()],
        };
        Self::of(cluster, sender, time_ms, vec![alert])
    }

    pub(crate) fn of(cluster: &str, sender: &str, time_ms: u64, mut alerts: Vec<Alert>) -> Self {
        alerts.sort_by_key(|alert| (alert.status, Reverse(alert.severity)));
        let count = alerts.len();
        alerts.truncate(ALERTS_MAXIMUM);
        let mut body = String::new();
        for alert in &mut alerts {
            alert.summary = line(&alert.summary, SUMMARY_CHARS_MAXIMUM);
            body += &format!("{}\n", alert.summary);
            for detail in std::mem::take(&mut alert.details) {
                body += &format!("  {}\n", line(&detail, LINE_CHARS_MAXIMUM));
            }
            body.push('\n');
        }
        if count > ALERTS_MAXIMUM || body.chars().count() > BODY_CHARS_MAXIMUM {
            body = body.chars().take(BODY_CHARS_MAXIMUM).collect();
            body += "...\nThis message is shortened. `hafen status` shows all problems.\n\n";
        }
        let cluster = line(cluster, SUMMARY_CHARS_MAXIMUM);
        body += &format!("Cluster {cluster}, reported by {sender} at {}\n", utc(time_ms));
        let Alert { key, status, severity, summary, .. } = alerts.first().cloned().unwrap_or_default();
        let label = match (status, severity) {
            (AlertStatus::Firing, AlertSeverity::Critical) => "CRITICAL",
            (AlertStatus::Firing, _) => "WARNING",
            (AlertStatus::Recovered, _) => "RECOVERED",
            (AlertStatus::Resolved, _) => "RESOLVED",
            (AlertStatus::Test, _) => "TEST",
        };
        let more = if count > 1 { format!(" (and {} more)", count - 1) } else { String::new() };
        let subject = format!("[{cluster}] {label}: {summary}{more}");
        let id = format!("{time_ms}-{sender}-{key}").replace(|char: char| !char.is_ascii_alphanumeric(), "-");
        Self { id, cluster, sender: sender.to_owned(), time_ms, status, severity, subject, body, alerts }
    }
}

/// Truncates a text, and replaces control characters with spaces.
fn line(text: &str, maximum: usize) -> String {
    text.chars().take(maximum).map(|char| if char.is_control() { ' ' } else { char }).collect()
}

pub(crate) fn utc(wall_ms: u64) -> String {
    let Fields { year, month, monthday, hour, minute, second, .. } =
        Fields::of(i64::try_from(wall_ms / 1000).unwrap_or(i64::MAX));
    format!("{year}-{month:02}-{monthday:02} {hour:02}:{minute:02}:{second:02} UTC")
}
