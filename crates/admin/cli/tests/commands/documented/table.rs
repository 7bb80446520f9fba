//! Parser of `documented/table`, which has notes on examples by name.

/// Notes on one example.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(crate) name: String,
    /// Commands to run instead of the documented ones.
    pub(crate) played: Vec<String>,
    /// Reason why the example is skipped.
    pub(crate) left_out: Option<String>,
    /// Reason why our result differs.
    pub(crate) differs: Option<String>,
}

/// Parses the table. An entry is an example's name at the start of a line, followed by indented lines: `$ COMMAND`,
/// `left out: CAUSE`, `differs: CAUSE`.
pub(crate) fn entries(table: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if !line.starts_with(' ') {
            assert!(entries.iter().all(|entry| entry.name != line), "{line} stands there twice");
            entries.push(Entry { name: line.to_owned(), ..Entry::default() });
            continue;
        }
        let entry = entries.last_mut().expect("a name first");
        let line = line.trim_start();
        if let Some(command) = line.strip_prefix("$ ") {
            entry.played.push(command.to_owned());
        } else if let Some(cause) = line.strip_prefix("left out: ") {
            entry.left_out = Some(cause.to_owned());
        } else if let Some(cause) = line.strip_prefix("differs: ") {
            entry.differs = Some(cause.to_owned());
        } else {
            panic!("what is this: {line}");
        }
    }
    entries
}
