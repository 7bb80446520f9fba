//! `hafen events`.

use std::io::Write;
use std::process::ExitCode;

use hafen_api::{Event, EventKind};
use jiff::Timestamp;

use super::table::Column::{Left, Right};
use crate::arguments::ConnectionOptions;
use crate::target;

/// Output format of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventFormat {
    /// Time, host and text.
    Short,
    /// Also the number, the kind and the full cause.
    Whole,
    /// One JSON object per line.
    Json,
}

/// Target width of a short line. A long text may exceed it.
const COLUMNS: usize = 80;

pub(super) fn run(
    connection: &ConnectionOptions,
    follow: bool,
    after: Option<u64>,
    last: Option<usize>,
    form: EventFormat,
) -> anyhow::Result<ExitCode> {
    let mut out = std::io::stdout().lock();
    let after = match last {
        Some(last) => {
            let events = target::connect(connection)?.events(after, false)?;
            let numbers = events.map(|event| Ok(event?.number)).collect::<anyhow::Result<Vec<u64>>>()?;
            before_last(&numbers, last).or(after)
        }
        None => after,
    };
    for event in target::connect(connection)?.events(after, follow)? {
        let event = event?;
        let line = match form {
            EventFormat::Short => short(&event),
            EventFormat::Whole => whole(&event),
            EventFormat::Json => serde_json::to_string(&event)?,
        };
        writeln!(out, "{line}")?;
        if follow {
            out.flush()?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the number of the event that precedes the `last` newest ones, if there is one.
fn before_last(numbers: &[u64], last: usize) -> Option<u64> {
    numbers.len().checked_sub(last.saturating_add(1)).and_then(|at| numbers.get(at)).copied()
}

fn time(event: &Event, format: &str) -> String {
    let milliseconds = i64::try_from(event.wall_ms).unwrap_or(i64::MAX);
    Timestamp::from_millisecond(milliseconds)
        .map_or_else(|_| "?".to_owned(), |time| time.strftime(format).to_string())
}

/// Formats an event as time (UTC), host and text. The cause is added if it is meant for people and fits the line.
pub fn short(event: &Event) -> String {
    let Event { host, subject, text, cause, .. } = event;
    let is_named = subject.is_empty() || text.split([' ', ',', ':']).any(|word| word == subject);
    let about = if is_named { String::new() } else { format!("{subject}: ") };
    let line = format!("{} {} {about}{text}", time(event, "%H:%M:%S"), Left(8).pad(host));
    let with_cause = format!("{line} [{cause}]");
    // A transition key is of no use to a human reader.
    let is_key = cause.split(':').count() == 4;
    // Always show the cause of a configuration change: it names the user.
    let has_room = event.kind == EventKind::Change || with_cause.chars().count() <= COLUMNS;
    if cause.is_empty() || is_key || !has_room { line } else { with_cause }
}

/// Formats an event as number, time (UTC), host, kind, subject, text and cause.
fn whole(event: &Event) -> String {
    let time = time(event, "%H:%M:%S%.3f");
    let subject = if event.subject.is_empty() { String::new() } else { format!(" {}:", event.subject) };
    let cause = if event.cause.is_empty() { String::new() } else { format!(" [{}]", event.cause) };
    format!(
        "{} {time} {} {}{subject} {}{cause}",
        Right(5).pad(event.number),
        Left(8).pad(&event.host),
        Left(12).pad(&event.kind),
        event.text
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(subject: &str, text: &str, cause: &str) -> Event {
        Event {
            number: 7,
            wall_ms: 1_795_365_898_042,
            host: "host1".into(),
            kind: "fence-start".into(),
            subject: subject.into(),
            text: text.into(),
            cause: cause.into(),
            ..Event::default()
        }
    }

    #[test]
    fn an_event_is_a_short_line() {
        for (event, wanted) in [
            (
                event("host2", "host1 fences it", "lost from the view"),
                "16:44:58 host1    host2: host1 fences it [lost from the view]",
            ),
            (
                event("power", "start power begins", "2:8:0:9ac82eca-d2da-42ae-9130-ecd22b814d72"),
                "16:44:58 host1    start power begins",
            ),
            (
                event("", "nothing is left to do", &"why ".repeat(20)),
                "16:44:58 host1    nothing is left to do",
            ),
        ] {
            assert_eq!(short(&event), wanted);
        }
    }

    #[test]
    fn the_author_of_a_change_is_always_shown() {
        let who = "root: hafen vm migrate a-machine-with-a-long-name host2 on host1";
        let change = Event { kind: "change".into(), ..event("", "the configuration is now 0.14.0", who) };
        assert!(short(&change).ends_with(&format!("[{who}]")), "{}", short(&change));
    }

    #[test]
    fn the_last_events_begin_after_the_one_before() {
        for (last, wanted) in [(0, Some(9)), (1, Some(7)), (2, Some(5)), (3, None), (usize::MAX - 1, None)] {
            assert_eq!(before_last(&[5, 7, 9], last), wanted, "{last}");
        }
    }

    #[test]
    fn an_event_is_a_line_with_its_cause() {
        let event = event("host2", "host1 fences it", "lost from the view");
        let wanted = "    7 16:44:58.042 host1    fence-start  host2: host1 fences it [lost from the view]";
        assert_eq!(whole(&event), wanted);
    }
}
