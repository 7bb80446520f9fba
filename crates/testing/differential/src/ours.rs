//! Runs our scheduler on a CIB.

use hafen_cib::Cib;
use hafen_pacemaker_formats::{graph_xml, score_text};
use hafen_scheduler::{Options, report};

use crate::generate::NOW;
use crate::graph::SchedulerResult;

/// Returns our scheduler's result for a CIB. The linter's findings are ignored: a cycle in the configuration is a cycle in the
/// oracle's graph too.
///
/// # Errors
///
/// The CIB cannot be parsed, or the scheduler panicked.
pub fn ask(source: &str) -> Result<SchedulerResult, String> {
    let cib = Cib::parse(source).map_err(|error| error.to_string())?;
    let now = cib.root().attribute("execution-date").and_then(|text| text.parse().ok());
    let now = now.unwrap_or_else(|| u64::try_from(NOW).unwrap_or(0));
    let run = || {
        report(&cib, now, Options { sanitized: true, scores: true, remote_nodes: true, ..Options::default() })
    };
    let report =
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)).map_err(|_| "panicked".to_owned())?;
    let rows: Vec<_> = report.scores.iter().map(score_text).collect();
    SchedulerResult::read(&graph_xml(&report.plan, 1, None), &rows.join("\n"))
}
