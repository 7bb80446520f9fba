//! The journals and ring files of one host: what it has measured itself, and the copies that other hosts have sent.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::calls::{LoadReply, Measured, ReadLoad};
use crate::journal;
use crate::ring::{FILE_BYTES, Opened, Ring};
use crate::series::{Row, Sample, SeriesId, Span};

/// Limit of ring files.
const FILES_MAXIMUM: u64 = 2048;
/// The ring files take at most one part in this many of their file system.
const DISK_PARTS: u64 = 10;
/// Nothing is written to a file system with less free space. For a small one, the limit is a quarter of its size.
const FREE_BYTES_MINIMUM: u64 = 256 << 20;
/// A file makes room for a new one only after this time without a sample.
const IDLE_MINIMUM: Duration = Duration::from_secs(3600);
/// Limit of the hosts with a journal here.
const JOURNALS_MAXIMUM: usize = 8;
/// Limit of the measuring hosts in a reply.
const HOSTS_MAXIMUM: usize = 64;
const HOST_NAME_BYTES_MAXIMUM: usize = 200;
/// A sample counts as the present for this long.
const PRESENT_SECONDS: u32 = 40;

/// The suffixes of the journal that is being written, of the one that is being flushed, and of ring files.
const OPEN: &str = ".open";
const CLOSED: &str = ".closed";
const RING: &str = ".ring";
/// The link from the journals' folder to that of the ring files.
const LINK: &str = "stored";
/// This file exists if the last flush could not store all samples.
const INCOMPLETE: &str = "incomplete";

/// The size and the free space of a file system.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Space {
    pub(crate) total_bytes: u64,
    pub(crate) free_bytes: u64,
}

impl Space {
    fn of(folder: &Path) -> io::Result<Self> {
        let disk = rustix::fs::statvfs(folder)?;
        Ok(Self {
            total_bytes: disk.f_blocks.saturating_mul(disk.f_frsize),
            free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize),
        })
    }

    fn require(self, bytes: u64) -> io::Result<()> {
        let has_room = self.free_bytes.saturating_sub(bytes) >= FREE_BYTES_MINIMUM.min(self.total_bytes / 4);
        has_room.then_some(()).ok_or_else(|| io::ErrorKind::StorageFull.into())
    }
}

/// A host's history.
#[derive(Debug, Clone)]
pub struct History {
    pub(crate) journals: PathBuf,
    pub(crate) rings: PathBuf,
}

/// Returns the names in a folder that have a suffix, without it.
fn names(folder: &Path, suffix: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some(entry.file_name().to_str()?.strip_suffix(suffix)?.to_owned())).collect()
}

fn create_folder(folder: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(folder) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

fn ring_prefix(series: SeriesId) -> String {
    format!("{:016x}-", series.0)
}

impl History {
    /// Returns the history of the daemon with these folders. Does no I/O.
    pub fn new(run_dir: &Path, store_dir: &Path) -> Self {
        Self { journals: run_dir.join("load"), rings: store_dir.join("load") }
    }

    /// Like [`Self::new`], for a process that knows only the folder of the daemon's socket.
    pub fn of_daemon(run_dir: &Path) -> Self {
        let journals = run_dir.join("load");
        Self { rings: journals.join(LINK), journals }
    }

    /// Creates the journals' folder, with the link that [`Self::of_daemon`] follows.
    pub(crate) fn prepare(&self) -> io::Result<()> {
        create_folder(&self.journals)?;
        let (link, target) = (self.journals.join(LINK), std::path::absolute(&self.rings)?);
        if fs::read_link(&link).is_ok_and(|present| present == target) {
            return Ok(());
        }
        let _ = fs::remove_file(&link);
        symlink(target, link)
    }

    pub(crate) fn journal(&self, host: &str, is_open: bool) -> PathBuf {
        self.journals.join(format!("{host}{}", if is_open { OPEN } else { CLOSED }))
    }

    pub(crate) fn ring(&self, series: SeriesId, host: &str) -> PathBuf {
        self.rings.join(format!("{}{host}{RING}", ring_prefix(series)))
    }

    fn journal_hosts(&self) -> BTreeSet<String> {
        &names(&self.journals, OPEN) | &names(&self.journals, CLOSED)
    }

    /// Appends samples to the journal of the host that has measured them. Does not touch the disk.
    pub fn record(&self, host: &str, samples: &[Sample]) -> io::Result<()> {
        if host.is_empty() || host.len() > HOST_NAME_BYTES_MAXIMUM || host.contains(['/', '\0']) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "the host's name is not valid"));
        }
        let path = self.journal(host, true);
        if !path.exists() && names(&self.journals, OPEN).len() >= JOURNALS_MAXIMUM {
            return Err(io::Error::new(
                io::ErrorKind::QuotaExceeded,
                "too many hosts send their samples here",
            ));
        }
        // The executor's journal and the node's checkpoint are on the same file system.
        Space::of(&self.journals)?.require(0)?;
        journal::append(&path, samples)
    }

    /// Moves the journals into the ring files. After an error, a journal stays readable until the next flush.
    pub fn flush(&self) -> io::Result<()> {
        let space = Space::of(&self.rings).or_else(|error| self.rings.parent().map_or(Err(error), Space::of));
        self.flush_with(space.unwrap_or(Space { total_bytes: u64::MAX, free_bytes: 0 }), SystemTime::now())
    }

    pub(crate) fn flush_with(&self, space: Space, now: SystemTime) -> io::Result<()> {
        let mut flush = Flush { history: self, space, now, files: None, error: None };
        for host in self.journal_hosts() {
            let (open, closed) = (self.journal(&host, true), self.journal(&host, false));
            // An earlier flush has failed or was interrupted. Samples that are added twice change no maximum, and hardly an average.
            if closed.exists() {
                flush.add(&host, &closed);
                let _ = fs::remove_file(&closed);
            }
            if fs::rename(&open, &closed).is_ok() && flush.add(&host, &closed) {
                let _ = fs::remove_file(&closed);
            }
        }
        let marker = self.journals.join(INCOMPLETE);
        let _ = if flush.error.is_some() { fs::write(marker, "") } else { fs::remove_file(marker) };
        flush.error.map_or(Ok(()), Err)
    }

    /// Returns what this host has of a series. A file that cannot be read is left out.
    pub fn read(&self, call: &ReadLoad) -> LoadReply {
        // This is the order in which a flush moves samples, so none is missed.
        let mut recent: BTreeMap<String, Vec<Sample>> = BTreeMap::new();
        for host in self.journal_hosts() {
            let open = journal::read(&self.journal(&host, true), Some(call.series));
            let closed = journal::read(&self.journal(&host, false), Some(call.series));
            recent.insert(host, [closed, open].concat());
        }
        let prefix = ring_prefix(call.series);
        for name in names(&self.rings, RING) {
            if let Some(host) = name.strip_prefix(&prefix) {
                recent.entry(host.to_owned()).or_default();
            }
        }
        let measured = recent.into_iter().filter_map(|(host, samples)| {
            let measured = self.measured(call, &host, &samples)?;
            Some((host, measured))
        });
        LoadReply {
            measured: measured.take(HOSTS_MAXIMUM).collect(),
            is_incomplete: self.journals.join(INCOMPLETE).exists(),
        }
    }

    fn measured(&self, call: &ReadLoad, host: &str, samples: &[Sample]) -> Option<Measured> {
        let ring = match Ring::open(&self.ring(call.series, host), call.series, false) {
            Ok(Opened::Ring(ring)) => Some(ring),
            _ => None,
        };
        let since =
            samples.iter().map(|sample| sample.at).chain(ring.as_ref().map(|ring| ring.since)).min()?;
        let rows = |span: Span| {
            let stored = ring.as_ref().and_then(|ring| ring.rows(span).ok()).unwrap_or_default();
            let mut rows: BTreeMap<u32, Row> = stored.into_iter().map(|row| (row.at, row)).collect();
            for sample in samples {
                let at = span.row_time(sample.at);
                let row = Row::with(rows.remove(&at), span, sample);
                rows.insert(at, row);
            }
            rows.range(span.window(call.now)).map(|(_, row)| *row).collect::<Vec<Row>>()
        };
        let present = rows(Span::Hour).pop().filter(|row| call.now - row.at <= PRESENT_SECONDS);
        Some(Measured { since, rows: rows(call.span), present })
    }
}

/// The state of one flush.
struct Flush<'a> {
    history: &'a History,
    space: Space,
    now: SystemTime,
    /// The ring files with their idle times, the longest last. They are listed when the first one is created.
    files: Option<Vec<(Duration, PathBuf)>>,
    error: Option<io::Error>,
}

impl Flush<'_> {
    /// Adds a journal to the ring files. Returns false if nothing could be written.
    fn add(&mut self, host: &str, journal: &Path) -> bool {
        if let Err(error) = self.space.require(0).and_then(|()| create_folder(&self.history.rings)) {
            self.error = Some(error);
            return false;
        }
        let mut by_series: BTreeMap<SeriesId, Vec<Sample>> = BTreeMap::new();
        for sample in journal::read(journal, None) {
            by_series.entry(sample.series).or_default().push(sample);
        }
        let mut is_stored = by_series.is_empty();
        for (series, samples) in by_series {
            match self.add_series(&self.history.ring(series, host), series, &samples) {
                Ok(()) => is_stored = true,
                Err(error) => self.error = Some(error),
            }
        }
        is_stored
    }

    fn add_series(&mut self, path: &Path, series: SeriesId, samples: &[Sample]) -> io::Result<()> {
        match Ring::open(path, series, true)? {
            Opened::Ring(mut ring) => return ring.add(samples),
            Opened::OtherVersion => return Err(io::Error::other("a file is of a newer release")),
            Opened::Damaged => self.space.require(FILE_BYTES)?,
            Opened::Missing => self.make_room(path)?,
        }
        self.space.free_bytes = self.space.free_bytes.saturating_sub(FILE_BYTES);
        Ring::create(path, series, samples.first().map_or(0, |sample| sample.at))?.add(samples)
    }

    /// Makes room for a new file. At the limit, removes the one that has been idle the longest, such as that of a deleted VM.
    fn make_room(&mut self, new: &Path) -> io::Result<()> {
        self.space.require(FILE_BYTES)?;
        let (folder, now) = (&self.history.rings, self.now);
        let files = self.files.get_or_insert_with(|| {
            let with_idle_time = |name: String| {
                let path = folder.join(name + RING);
                let changed = fs::metadata(&path).and_then(|file| file.modified()).unwrap_or(now);
                // A time in the future is from a wrong clock. A file that is in use has got a new time since.
                (now.duration_since(changed).unwrap_or_else(|ahead| ahead.duration()), path)
            };
            let mut files: Vec<_> = names(folder, RING).into_iter().map(with_idle_time).collect();
            files.sort();
            files
        });
        let limit = FILES_MAXIMUM.min(self.space.total_bytes / DISK_PARTS / FILE_BYTES);
        while files.len() as u64 >= limit {
            let Some((_, path)) = files.pop_if(|(idle, _)| *idle >= IDLE_MINIMUM) else {
                return Err(io::Error::new(io::ErrorKind::QuotaExceeded, "the limit of files is reached"));
            };
            fs::remove_file(path)?;
        }
        files.insert(0, (Duration::ZERO, new.to_owned()));
        Ok(())
    }
}
