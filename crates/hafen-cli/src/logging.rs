//! What the processes of a host say of themselves (`hafen daemon`, `hafen executor`, those of a lab): lines on standard error, which
//! systemd's journal takes with their priority.

use std::fmt;

use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// Set by systemd where the journal reads what a service writes.
const JOURNAL_VARIABLE: &str = "JOURNAL_STREAM";

/// Has this process write what it says from now on.
pub(crate) fn start() {
    let line = Line { with_priority: std::env::var_os(JOURNAL_VARIABLE).is_some() };
    // The library would report a failed write on standard error again, and panic when that fails too.
    let log = tracing_subscriber::fmt().log_internal_errors(false);
    let log = log.with_ansi(false).with_writer(std::io::stderr).event_format(line);
    // Somebody who listens already hears it.
    let _ = log.with_max_level(Level::INFO).try_init();
}

/// An event on a line: its text, then its fields.
struct Line {
    /// With syslog's number before it, as `sd-daemon(3)` has it.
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
