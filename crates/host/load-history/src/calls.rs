//! The calls between hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use hafen_operations::ReadCall;
use serde::{Deserialize, Serialize};

use crate::series::{Row, Sample, SeriesId, Span};

const COPY_TIMEOUT: Duration = Duration::from_secs(30);

hafen_operations::calls! {
    /// Returns what a host has of a series, in the span that ends at `now` by the reader's clock.
    "load.history" => ReadLoad { series: SeriesId, span: Span, now: u32 } -> LoadReply;
    /// Stores a copy of the samples that `host` has measured.
    "load.copy" => CopyLoad { host: String, samples: Vec<Sample> } -> (), timeout = COPY_TIMEOUT;
}

impl ReadCall for ReadLoad {}

/// The reply to [`ReadLoad`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct LoadReply {
    /// By the host that has measured it.
    pub measured: BTreeMap<String, Measured>,
    /// Whether the last flush could not store all samples, usually for lack of space.
    pub is_incomplete: bool,
}

/// A series, as one host has measured it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Measured {
    /// The time of its first sample, also if that is before the span.
    pub since: u32,
    /// The oldest first. A step without a sample has no row.
    pub rows: Vec<Row>,
    /// The last sample, if it is recent.
    pub present: Option<Row>,
}
