//! A ring file: one series, as one host has measured it.
//!
//! It has a header, then the rows of each [`Span`]. A row's place follows from its time, and the row repeats that time. So there is no
//! position to keep, a jump of the clock overwrites only the rows that it hits, and rows of an earlier turn are never taken for new ones.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use hafen_sys::{Fsync, write_atomic};

use crate::record::{Fields, seal};
use crate::series::{Cell, METRICS, Row, Sample, SeriesId, Span};

const MAGIC: [u8; 8] = *b"HAFENLOD";
/// The version of the layout. All versions share the size of the header, and the place of this number.
const VERSION: u32 = 1;
/// The size of the header and of each row.
pub(crate) const RECORD_BYTES: usize = 80;
pub(crate) const FILE_BYTES: u64 =
    (1 + Span::Hour.rows() + Span::Day.rows() + Span::Week.rows() + Span::Year.rows()) as u64
        * RECORD_BYTES as u64;

pub(crate) struct Ring {
    file: File,
    series: SeriesId,
    /// The time of the oldest sample that was ever added.
    pub(crate) since: u32,
}

/// The result of opening a file.
pub(crate) enum Opened {
    Ring(Ring),
    Missing,
    Damaged,
    /// A newer release has written it.
    OtherVersion,
}

pub(crate) fn header(version: u32, series: SeriesId, since: u32) -> Vec<u8> {
    let fields = [&MAGIC[..], &version.to_le_bytes(), &series.0.to_le_bytes(), &since.to_le_bytes()];
    seal(fields.concat(), RECORD_BYTES)
}

fn decode_header(record: &[u8]) -> Option<(u32, SeriesId, u32)> {
    let mut fields = Fields::of(record)?;
    fields.take::<8>().filter(|magic| *magic == MAGIC)?;
    let version = u32::from_le_bytes(fields.take()?);
    Some((version, SeriesId(u64::from_le_bytes(fields.take()?)), u32::from_le_bytes(fields.take()?)))
}

fn encode_row(row: &Row) -> Vec<u8> {
    let mut fields = row.at.to_le_bytes().to_vec();
    for cell in row.cells {
        let Cell { average, maximum, samples } =
            cell.unwrap_or(Cell { average: 0.0, maximum: 0.0, samples: 0 });
        fields.extend(average.to_le_bytes());
        fields.extend(maximum.to_le_bytes());
        fields.extend(samples.to_le_bytes());
    }
    seal(fields, RECORD_BYTES)
}

fn decode_row(record: &[u8; RECORD_BYTES]) -> Option<Row> {
    let mut fields = Fields::of(record)?;
    let mut row = Row { at: u32::from_le_bytes(fields.take()?), cells: [None; METRICS] };
    for cell in &mut row.cells {
        let (average, maximum) = (f32::from_le_bytes(fields.take()?), f32::from_le_bytes(fields.take()?));
        let samples = u16::from_le_bytes(fields.take()?);
        *cell = (samples > 0).then_some(Cell { average, maximum, samples });
    }
    Some(row)
}

/// Returns the offset of the row that holds this moment.
pub(crate) fn offset(span: Span, at: u32) -> u64 {
    let earlier: u32 = Span::ALL.into_iter().filter(|other| *other < span).map(Span::rows).sum();
    u64::from(1 + earlier + at / span.step_seconds() % span.rows()) * RECORD_BYTES as u64
}

impl Ring {
    pub(crate) fn open(path: &Path, series: SeriesId, may_write: bool) -> io::Result<Opened> {
        let file = match File::options().read(true).write(may_write).open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Opened::Missing),
            opened => opened?,
        };
        let mut record = [0; RECORD_BYTES];
        let header = file.read_exact_at(&mut record, 0).ok().and_then(|()| decode_header(&record));
        Ok(match header {
            Some((version, ..)) if version != VERSION => Opened::OtherVersion,
            Some((_, stored, since)) if stored == series && file.metadata()?.len() == FILE_BYTES => {
                Opened::Ring(Self { file, series, since })
            }
            _ => Opened::Damaged,
        })
    }

    /// Creates or replaces a file. All of it is written, so that later rows need no more space.
    pub(crate) fn create(path: &Path, series: SeriesId, since: u32) -> io::Result<Self> {
        let mut bytes = header(VERSION, series, since);
        bytes.resize(FILE_BYTES as usize, 0);
        write_atomic(path, &path.with_file_name("new"), 0o600, Fsync::Nothing, &bytes)?;
        Ok(Self { file: File::options().read(true).write(true).open(path)?, series, since })
    }

    /// Adds samples to all spans. Writes each changed row once.
    pub(crate) fn add(&mut self, samples: &[Sample]) -> io::Result<()> {
        let mut changed: BTreeMap<u64, Row> = BTreeMap::new();
        for sample in samples {
            for span in Span::ALL {
                let offset = offset(span, sample.at);
                let before = changed.get(&offset).copied().or_else(|| self.row(offset));
                changed.insert(offset, Row::with(before, span, sample));
            }
        }
        if let Some(oldest) = samples.iter().map(|sample| sample.at).min().filter(|at| *at < self.since) {
            self.since = oldest;
            self.file.write_all_at(&header(VERSION, self.series, oldest), 0)?;
        }
        changed.iter().try_for_each(|(offset, row)| self.file.write_all_at(&encode_row(row), *offset))
    }

    fn row(&self, offset: u64) -> Option<Row> {
        let mut record = [0; RECORD_BYTES];
        self.file.read_exact_at(&mut record, offset).ok()?;
        decode_row(&record)
    }

    /// Returns the intact rows of a span, of whatever time.
    pub(crate) fn rows(&self, span: Span) -> io::Result<Vec<Row>> {
        let mut bytes = vec![0; span.rows() as usize * RECORD_BYTES];
        self.file.read_exact_at(&mut bytes, offset(span, 0))?;
        Ok(bytes.as_chunks().0.iter().filter_map(decode_row).collect())
    }
}
