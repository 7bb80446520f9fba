//! Merges the replies of several hosts into one series.

use std::collections::BTreeMap;

use crate::calls::{LoadReply, ReadLoad};
use crate::series::{Row, Span};

/// A series in one span.
#[derive(Debug, Clone, PartialEq)]
pub struct Chart {
    pub span: Span,
    /// The time of the first sample. `None` if there is none.
    pub since: Option<u32>,
    /// The time of the first row.
    pub from: u32,
    /// One for each step, from the beginning of the span or of the series until now. `None` is a gap.
    pub rows: Vec<Option<Row>>,
    /// The last sample, if it is recent.
    pub present: Option<Row>,
    /// The hosts that have measured the rows, the oldest first.
    pub periods: Vec<HostPeriod>,
}

/// Consecutive rows, most of whose samples are from one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostPeriod {
    pub host: String,
    pub from: u32,
    /// The end of the last row.
    pub to: u32,
}

impl Chart {
    /// Merges the replies to `call`. Of a row and its copy, the more complete one counts. Rows of different hosts add up.
    pub fn merge<'a>(call: &ReadLoad, replies: impl IntoIterator<Item = &'a LoadReply>) -> Self {
        let measured: Vec<_> = replies.into_iter().flat_map(|reply| &reply.measured).collect();
        let mut by_time: BTreeMap<u32, BTreeMap<&str, &Row>> = BTreeMap::new();
        for (host, series) in &measured {
            for row in &series.rows {
                let kept = by_time.entry(row.at).or_default().entry(host.as_str()).or_insert(row);
                if row.samples() > kept.samples() {
                    *kept = row;
                }
            }
        }
        let (span, window) = (call.span, call.span.window(call.now));
        let since = measured.iter().map(|(_, series)| series.since).min();
        let from = span.row_time(since.unwrap_or(call.now)).clamp(*window.start(), *window.end());
        let present = measured.iter().filter_map(|(_, series)| series.present).max_by_key(|row| row.at);
        let mut chart = Self { span, since, from, rows: Vec::new(), present, periods: Vec::new() };
        for at in (from..=*window.end()).step_by(span.step_seconds() as usize) {
            let rows = by_time.remove(&at).unwrap_or_default();
            chart.rows.push(rows.values().map(|row| **row).reduce(|sum, row| sum.merged(&row)));
            if let Some((host, _)) = rows.iter().max_by_key(|(_, row)| row.samples()) {
                chart.extend_period(host, at);
            }
        }
        chart
    }

    fn extend_period(&mut self, host: &str, at: u32) {
        let to = at.saturating_add(self.span.step_seconds());
        match self.periods.last_mut() {
            Some(last) if last.host == host && last.to == at => last.to = to,
            _ => self.periods.push(HostPeriod { host: host.to_owned(), from: at, to }),
        }
    }
}
