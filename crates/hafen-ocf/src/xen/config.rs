//! A guest's configuration file, in the syntax of xl.cfg(5).

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use crate::deadline::Deadline;

const SIZE_LIMIT_BYTES: u64 = 1 << 20;
/// The file may be on storage that hangs.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Config {
    values: BTreeMap<String, String>,
    /// The content without a byte order mark and carriage returns, if it had any.
    pub(super) cleaned: Option<Vec<u8>>,
}

impl Config {
    pub(super) fn read(path: &Path, deadline: Deadline) -> io::Result<Self> {
        let (sender, receiver) = mpsc::channel();
        let path = path.to_owned();
        thread::spawn(move || {
            let mut bytes = Vec::new();
            let read = File::open(path).and_then(|file| file.take(SIZE_LIMIT_BYTES).read_to_end(&mut bytes));
            let _ = sender.send(read.map(|_| bytes));
        });
        let patience = READ_TIMEOUT.min(deadline.left() / 4);
        let bytes = receiver.recv_timeout(patience).map_err(|_| io::ErrorKind::TimedOut)??;
        if bytes.len() as u64 == SIZE_LIMIT_BYTES || bytes.contains(&0) {
            return Err(io::Error::other("it is not a short text in UTF-8"));
        }
        Ok(Self::parse(&bytes))
    }

    /// Finds the values that are strings or numbers. Mistakes are left for `xl` to report.
    fn parse(bytes: &[u8]) -> Self {
        let mut clean = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).to_vec();
        clean.retain(|byte| *byte != b'\r');
        let mut values = BTreeMap::new();
        for statement in String::from_utf8_lossy(&clean).lines().flat_map(statements) {
            if let Some((key, value)) = statement.split_once('=') {
                let value = value.trim();
                let quoted =
                    ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
                values.insert(key.trim().to_owned(), quoted.unwrap_or(value).to_owned());
            }
        }
        Self { values, cleaned: (clean != bytes).then_some(clean) }
    }

    pub(super) fn value(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub(super) fn is_pv(&self) -> bool {
        self.value("type").map_or(self.value("builder") != Some("hvm"), |kind| kind == "pv")
    }
}

/// The parts of a line between semicolons, without its comment.
fn statements(line: &str) -> Vec<&str> {
    let (mut found, mut start, mut end, mut quote) = (Vec::new(), 0, line.len(), None);
    let mut signs = line.char_indices();
    while let Some((position, sign)) = signs.next() {
        match (quote, sign) {
            (Some(_), '\\') => _ = signs.next(),
            (Some(open), _) if open == sign => quote = None,
            (None, '"' | '\'') => quote = Some(sign),
            (None, ';') => {
                found.push(&line[start..position]);
                start = position + 1;
            }
            (None, '#') => {
                end = position;
                break;
            }
            _ => {}
        }
    }
    found.push(&line[start..end]);
    found
}
