//! The log of a run: its last lines, and a hash of all lines that shows whether two runs are identical.

use std::collections::VecDeque;
use std::fmt::{self, Write as _};
use std::hash::BuildHasher as _;

/// How many lines the tail keeps.
pub const TAIL_LINES_MAXIMUM: usize = 400;

/// A running hash (FNV-1a, 64 bits): the same bytes give the same value on every machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hash(u64);

impl Hash {
    pub const fn new() -> Hash {
        Hash(0xcbf2_9ce4_8422_2325)
    }

    pub fn add(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.0 = (self.0 ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    pub const fn value(self) -> u64 {
        self.0
    }
}

impl Default for Hash {
    fn default() -> Hash {
        Hash::new()
    }
}

/// A hash to compare values within one run: quicker than [`Hash`], and not the same on every machine.
pub fn fingerprint(value: &impl std::hash::Hash) -> u64 {
    foldhash::fast::FixedState::with_seed(0).hash_one(value)
}

/// The log of one run.
#[derive(Debug)]
pub struct Trace {
    hash: Hash,
    lines: u64,
    tail: VecDeque<String>,
    all: bool,
}

impl Trace {
    /// Creates an empty log. With `all` it keeps every line, otherwise only the last ones.
    pub fn new(all: bool) -> Trace {
        Trace { hash: Hash::new(), lines: 0, tail: VecDeque::new(), all }
    }

    /// Adds a line about `who` at a simulated time.
    pub fn note(&mut self, now_ms: u64, who: &str, what: impl fmt::Display) {
        let full = !self.all && self.tail.len() >= TAIL_LINES_MAXIMUM;
        let mut line = if full { self.tail.pop_front().unwrap_or_default() } else { String::new() };
        line.clear();
        let _ = write!(line, "{} {who:<8} {what}", Clock(now_ms));
        self.hash.add(line.as_bytes());
        self.lines += 1;
        self.tail.push_back(line);
    }

    /// The hash over all lines so far.
    pub fn hash(&self) -> u64 {
        self.hash.value()
    }

    /// Returns the number of lines written, including those not kept.
    pub fn lines(&self) -> u64 {
        self.lines
    }

    /// The lines that were kept.
    pub fn tail(&self) -> impl Iterator<Item = &str> {
        self.tail.iter().map(String::as_str)
    }
}

/// Formats simulated milliseconds as hours, minutes, seconds and milliseconds.
pub(crate) struct Clock(pub(crate) u64);

impl fmt::Display for Clock {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, milliseconds) = (self.0 / 1000, self.0 % 1000);
        let (hours, minutes, seconds) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
        write!(formatter, "{hours}:{minutes:02}:{seconds:02}.{milliseconds:03}")
    }
}
