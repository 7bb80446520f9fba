//! A journal: the samples that one host has measured since the last flush. It is kept in `/run`, so it causes no disk writes.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use crate::record::{Fields, seal};
use crate::series::{METRICS, Sample, SeriesId};

/// Size limit of a journal. Between two flushes, 1,000 VMs need a third of it.
pub(crate) const BYTES_MAXIMUM: u64 = 4 << 20;
const RECORD_BYTES: usize = 44;

fn encode(sample: &Sample) -> Vec<u8> {
    let mut fields = sample.series.0.to_le_bytes().to_vec();
    fields.extend(sample.at.to_le_bytes());
    fields.extend(sample.values.iter().flat_map(|value| value.unwrap_or(f32::NAN).to_le_bytes()));
    seal(fields, RECORD_BYTES)
}

fn decode(record: &[u8; RECORD_BYTES]) -> Option<Sample> {
    let mut fields = Fields::of(record)?;
    let (series, at) = (SeriesId(u64::from_le_bytes(fields.take()?)), u32::from_le_bytes(fields.take()?));
    let mut values = [None; METRICS];
    for value in &mut values {
        *value = Some(f32::from_le_bytes(fields.take()?)).filter(|value| !value.is_nan());
    }
    Some(Sample { series, at, values })
}

pub(crate) fn append(path: &Path, samples: &[Sample]) -> io::Result<()> {
    let written = write(path, samples)?.metadata()?.ino();
    // A flush that has just renamed the journal may have missed these samples.
    if path.metadata().is_ok_and(|present| present.ino() == written) {
        Ok(())
    } else {
        write(path, samples).map(drop)
    }
}

fn write(path: &Path, samples: &[Sample]) -> io::Result<File> {
    let mut file = File::options().create(true).append(true).mode(0o600).open(path)?;
    let length = file.metadata()?.len();
    if length + (samples.len() * RECORD_BYTES) as u64 > BYTES_MAXIMUM {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    // A partial record would shift all later ones.
    let partial = length % RECORD_BYTES as u64;
    if partial != 0 {
        file.set_len(length - partial)?;
    }
    file.write_all(&samples.iter().flat_map(encode).collect::<Vec<u8>>())?;
    Ok(file)
}

/// Returns the intact samples of one series or of all, in the order in which they were measured.
pub(crate) fn read(path: &Path, series: Option<SeriesId>) -> Vec<Sample> {
    let mut bytes = Vec::new();
    // After an error, the bytes that were read still count.
    let _ = File::open(path).and_then(|file| file.take(BYTES_MAXIMUM).read_to_end(&mut bytes));
    let is_wanted = |record: &&[u8; RECORD_BYTES]| {
        series.is_none_or(|series| record.starts_with(&series.0.to_le_bytes()))
    };
    bytes.as_chunks().0.iter().filter(is_wanted).filter_map(decode).collect()
}
