//! The history of configuration changes, each with its origin and the patchset that undoes it. Its size is bounded, like the
//! event log's.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;

use hafen_api::ChangeRecord;
use hafen_cib::Patchset;
use hafen_node::api::ConfigurationChanged;

use crate::private;

/// The history's files, newest first.
const FILES: [&str; 2] = ["changes.jsonl", "changes.jsonl.1"];
/// A file is rotated at this size.
const FILE_BYTES_MAXIMUM: u64 = 4 << 20;
/// A larger undo patchset is not stored.
const UNDO_BYTES_MAXIMUM: usize = 1 << 20;

/// Appends a change to the history.
pub(crate) fn add(folder: &Path, change: &ConfigurationChanged) -> io::Result<()> {
    let (before, after) = (change.before.cib(), change.after.cib());
    let undo = Patchset::diff(after, before).to_xml_compact();
    let record = ChangeRecord {
        version: after.version().to_string(),
        origin: change.origin.clone(),
        wall_ms: change.wall_ms,
        undo: Some(undo).filter(|undo| undo.len() <= UNDO_BYTES_MAXIMUM),
    };
    let [newest, older] = FILES.map(|name| folder.join(name));
    let mut file = private::append(&newest)?;
    if file.metadata()?.len() >= FILE_BYTES_MAXIMUM {
        fs::rename(&newest, older)?;
        file = private::append(&newest)?;
    }
    let mut line = serde_json::to_vec(&record)?;
    line.push(b'\n');
    file.write_all(&line)
}

/// Returns all recorded changes, oldest first.
pub(crate) fn all(folder: &Path) -> Vec<ChangeRecord> {
    let files = FILES.iter().rev().filter_map(|name| File::open(folder.join(name)).ok());
    let lines = files.flat_map(|file| BufReader::new(file).lines().map_while(Result::ok));
    lines.filter_map(|line| serde_json::from_str(&line).ok()).collect()
}
