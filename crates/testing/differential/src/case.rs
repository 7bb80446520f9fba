//! Saves a difference as a test case of the scheduler.

use std::fs;
use std::io;
use std::path::Path;

use crate::graph::Graph;
use crate::tree::Tree;

/// Writes a case directory: the CIB, and the oracle's plan as the expected result.
pub fn save(folder: &Path, cib: &Tree, expected: &Graph) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    fs::write(folder.join("cib.xml"), cib.to_xml())?;
    fs::write(folder.join("expected"), expected.describe())
}
