//! Logging for the services (`hafen daemon`, `hafen executor`, a lab's processes). They write lines to standard error, with a
//! priority prefix if systemd's journal reads them.

use std::fmt;

use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// Set by systemd if a service's output goes to the journal.
const JOURNAL_VARIABLE: &str = "JOURNAL_STREAM";

/// Starts logging for this process.
pub fn start() {
    let line = Line { with_priority: std::env::var_os(JOURNAL_VARIABLE).is_some() };
    // The library would report a failed write on standard error again, and panic when that fails too.
    let log = tracing_subscriber::fmt().log_internal_errors(false);
    let log = log.with_ansi(false).with_writer(std::io::stderr).event_format(line);
    // This fails only if a subscriber is installed already, which then gets the events.
    let _ = log.with_max_level(Level::INFO).try_init();
}

/// Formats an event as one line: its message, then its fields.
struct Line {
    /// Whether to prefix the syslog priority, as `sd-daemon(3)` describes.
    with_priority: bool,
}

impl<S, N> FormatEvent<S, N> for Line
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        if self.with_priority {
            write!(writer, "<{}>", priority(*event.metadata().level()))?;
        }
        context.format_fields(writer.by_ref(), event)?;
        writeln!(writer)
    }
}

fn priority(level: Level) -> u8 {
    match level {
        Level::ERROR => 3,
        Level::WARN => 4,
        Level::INFO => 6,
        _ => 7,
    }
}
