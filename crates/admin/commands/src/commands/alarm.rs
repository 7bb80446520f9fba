//! `hafen alarm`: lists and acknowledges alarms about resources that ran on several hosts at once.

use std::process::ExitCode;

use hafen_api::StatusReport;
use jiff::Timestamp;

use super::editing::{cluster, guard_settings};
use super::text::wrapped;
use crate::arguments::{AlarmArguments, AlarmCommand, ConnectionOptions};
use crate::target;

/// Wildcard for all resources, or for all hosts.
pub(super) const ALL: &str = "*";

pub(super) fn run(arguments: AlarmArguments, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let mut client = target::connect(connection)?;
    if let Some(AlarmCommand::Ack { resource, .. }) = arguments.command {
        let resource = resource.unwrap_or_else(|| ALL.to_owned());
        let what = format!("alarm ack {resource}");
        cluster(client, guard_settings(true, &[]), &what).acknowledge_alarms(&resource)?;
        outln!("Acknowledged. `hafen events` keeps what happened.");
        return Ok(ExitCode::SUCCESS);
    }
    let status = client.status()?;
    if arguments.json {
        outln!("{}", serde_json::to_string_pretty(&status.alarms)?);
    } else if status.alarms.is_empty() {
        outln!("There is no alarm. `hafen events` has those that were acknowledged.");
    } else {
        out!("{}", lines(&status).concat());
    }
    Ok(if status.alarms.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Formats each alarm of a status, wrapped for a terminal.
pub(super) fn lines(status: &StatusReport) -> Vec<String> {
    status.alarms.iter().map(|alarm| wrapped("ALARM: ", &alarm.text(&utc))).collect()
}

/// Formats milliseconds since the Unix epoch as a UTC date and time.
pub(super) fn utc(milliseconds: u64) -> String {
    let time = Timestamp::from_millisecond(i64::try_from(milliseconds).unwrap_or(i64::MAX));
    time.map_or_else(|_| "?".to_owned(), |time| time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use hafen_api::Alarm;

    use super::*;

    #[test]
    fn an_alarm_says_what_ran_where_and_when_and_what_to_check() {
        let hosts =
            BTreeMap::from([("host1".to_owned(), 1_795_365_000), ("host2".to_owned(), 1_795_365_898)]);
        let alarm = Alarm {
            resource: "vm1".into(),
            since: 1_795_365_898,
            hosts,
            until: Some(1_795_365_916),
            ..Alarm::default()
        };
        let text = lines(&StatusReport { alarms: vec![alarm], ..StatusReport::default() }).concat();
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        for wanted in [
            "ALARM: vm1 ran on host1 and host2 at the same time",
            "from 2026-11-22 16:44:58 UTC until 2026-11-22 16:45:16 UTC",
            "check its disks",
            "`hafen alarm ack vm1`",
        ] {
            assert!(words.contains(wanted), "{wanted} in\n{text}");
        }
    }
}
