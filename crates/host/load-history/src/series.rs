//! Series, their samples, and the rows that summarise samples.

use std::ops::RangeInclusive;

use hafen_vm_config::{DomainId, WatchedVm};
use serde::{Deserialize, Serialize};

use crate::record::hash;

/// The number of [`Metric`]s.
pub(crate) const METRICS: usize = 7;

/// A figure of a series. Its number is its position in samples, rows and files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Metric {
    /// In percent: of one core for a VM, and of all cores for a host or the cluster.
    Cpu,
    /// In bytes.
    Memory,
    /// In bytes. VMs do not have it.
    MemoryTotal,
    /// In bytes per second, like the following ones.
    DiskRead,
    DiskWritten,
    Received,
    Sent,
}

/// Identifies the history of a VM, a host or the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SeriesId(pub(crate) u64);

impl SeriesId {
    fn of(kind: &str, name: &str) -> Self {
        Self(hash(format!("{kind} {name}").as_bytes()))
    }

    pub fn of_cluster() -> Self {
        Self::of("cluster", "")
    }

    pub fn of_host(name: &str) -> Self {
        Self::of("host", name)
    }

    /// Identifies a VM by the UUID in its stored definition, which a rename keeps. Without one, its name identifies it.
    pub fn of_vm(vm: &WatchedVm) -> Self {
        let uuid = vm.stored.as_deref().and_then(DomainId::unpack).and_then(|domain| domain.uuid);
        uuid.map_or_else(|| Self::of_vm_name(&vm.id), |uuid| Self::of("uuid", &uuid))
    }

    /// Identifies a VM that has no UUID.
    pub fn of_vm_name(name: &str) -> Self {
        Self::of("vm", name)
    }
}

/// The period that a chart shows. Each has a ring of its own in a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Span {
    #[default]
    Hour,
    Day,
    Week,
    Year,
}

impl Span {
    /// All spans, the shortest first.
    pub const ALL: [Self; 4] = [Self::Hour, Self::Day, Self::Week, Self::Year];

    /// The time that one row covers. That of [`Self::Hour`] is the sampling interval.
    pub const fn step_seconds(self) -> u32 {
        match self {
            Self::Hour => 10,
            Self::Day => 2 * 60,
            Self::Week => 30 * 60,
            Self::Year => 12 * 3600,
        }
    }

    pub const fn rows(self) -> u32 {
        match self {
            Self::Hour => 360,
            Self::Day => 720,
            Self::Week => 336,
            Self::Year => 732,
        }
    }

    /// Returns the time of the row that holds this moment. All times are in seconds since the Unix epoch.
    pub const fn row_time(self, at: u32) -> u32 {
        at - at % self.step_seconds()
    }

    /// Returns the times of the first and the last row that are shown at `now`.
    pub fn window(self, now: u32) -> RangeInclusive<u32> {
        let last = self.row_time(now);
        last.saturating_sub((self.rows() - 1) * self.step_seconds())..=last
    }

    /// Returns the shortest span, up to this one, that shows all of a series that began at `since`.
    #[must_use]
    pub fn shortest_for(self, since: u32, now: u32) -> Self {
        let fitting = Self::ALL.into_iter().find(|span| *span.window(now).start() <= since);
        fitting.map_or(self, |span| span.min(self))
    }
}

/// The figures of a series in one sampling interval.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    pub series: SeriesId,
    /// In seconds since the Unix epoch, by the clock of the measuring host.
    pub at: u32,
    /// By [`Metric`]. A figure that was not measured is `None`, never 0.
    pub values: [Option<f32>; METRICS],
}

/// The summary of one metric's samples.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(from = "(f32, f32, u16)", into = "(f32, f32, u16)")]
pub struct Cell {
    pub average: f32,
    pub maximum: f32,
    pub samples: u16,
}

impl From<(f32, f32, u16)> for Cell {
    fn from((average, maximum, samples): (f32, f32, u16)) -> Self {
        Self { average, maximum, samples }
    }
}

impl From<Cell> for (f32, f32, u16) {
    fn from(cell: Cell) -> Self {
        (cell.average, cell.maximum, cell.samples)
    }
}

impl Cell {
    fn merged(self, other: Self) -> Self {
        let weight = f32::from(other.samples) / (f32::from(self.samples) + f32::from(other.samples)).max(1.0);
        Self {
            average: self.average + (other.average - self.average) * weight,
            maximum: self.maximum.max(other.maximum),
            samples: self.samples.saturating_add(other.samples),
        }
    }
}

/// The summary of the samples in one step of a [`Span`].
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The beginning of the step.
    pub at: u32,
    /// By [`Metric`].
    pub cells: [Option<Cell>; METRICS],
}

impl Row {
    /// Returns the row that results if `sample` is added to `before`, the row in its place. A row of another time is dropped. So is
    /// one of the hour, which has one sample in each row: after the clock was set back, it shows the present.
    pub fn with(before: Option<Self>, span: Span, sample: &Sample) -> Self {
        let cell = |value: Option<f32>| {
            let value = value.filter(|value| value.is_finite() && *value >= 0.0)?;
            Some(Cell { average: value, maximum: value, samples: 1 })
        };
        let new = Self { at: span.row_time(sample.at), cells: sample.values.map(cell) };
        before.filter(|row| row.at == new.at && span != Span::Hour).map_or(new, |row| row.merged(&new))
    }

    pub fn cell(&self, metric: Metric) -> Option<Cell> {
        self.cells[metric as usize]
    }

    pub(crate) fn merged(mut self, other: &Self) -> Self {
        for (cell, more) in self.cells.iter_mut().zip(other.cells) {
            *cell = cell.zip(more).map(|(one, other)| one.merged(other)).or(*cell).or(more);
        }
        self
    }

    pub(crate) fn samples(&self) -> u16 {
        self.cells.iter().flatten().map(|cell| cell.samples).max().unwrap_or(0)
    }
}
