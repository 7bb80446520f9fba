//! What is said of examples, by name.

/// What is said of one example.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(crate) name: String,
    /// The commands to play instead of those that are printed.
    pub(crate) played: Vec<String>,
    /// Why it is not played.
    pub(crate) left_out: Option<String>,
    /// Why ours differs.
    pub(crate) differs: Option<String>,
}

/// An example's name stands at the beginning of a line; below it, indented: `$ COMMAND`, `left out: CAUSE`, `differs: CAUSE`.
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
