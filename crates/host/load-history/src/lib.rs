//! Shell: the history of the load of hosts and VMs, for charts. It is neither on the bus nor in the configuration.
//!
//! 1. Every 10 s, a host's [`Recorder`] turns counters into [`Sample`]s. It appends them to a journal in `/run`, and sends them to one
//!    other host, which does the same. So the last minutes of a dead host can still be read.
//! 2. Every 5 minutes, [`History::flush`] moves the journals into ring files of fixed size, one for each series and measuring host.
//! 3. A reader sends [`ReadLoad`] to the hosts, and merges their replies into a [`Chart`].
//!
//! The files share a disk with the cluster's store, which matters more. They are never synced, their number is limited, and nothing
//! is written while space is low. Each record has its time and a checksum, so damage and missing samples read as gaps.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod calls;
mod chart;
mod counters;
mod history;
mod journal;
mod rates;
mod record;
mod recorder;
mod ring;
mod series;
#[cfg(test)]
mod tests;

pub use calls::{CopyLoad, LoadReply, Measured, ReadLoad};
pub use chart::{Chart, HostPeriod};
pub use counters::DeviceCounters;
pub use history::History;
pub use rates::{ClusterLoad, HostCounters, Reading};
pub use recorder::{Recorder, copy_holders};
pub use series::{Cell, Metric, Row, Sample, SeriesId, Span};
