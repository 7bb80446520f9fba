//! Edits libvirt's configuration files. Each change is marked, so that it can be reverted.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use hafen_system::{HostError, Paths, disk};

/// Marker line above each of our settings. systemd's environment files allow no comment after a value.
const OURS: &str = "# Set by Hafen:";
/// Prefix that comments out each line of a setting that ours replaces.
const REPLACED: &str = "# Before Hafen: ";

/// A file of `key = value` lines.
#[derive(Debug)]
pub(super) struct ConfFile {
    path: PathBuf,
    stored: Vec<String>,
    lines: Vec<String>,
}

/// The value, if the line sets this key.
fn value<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    let line = line.trim_start();
    let rest = line
        .strip_prefix("export ")
        .unwrap_or(line)
        .trim_start()
        .strip_prefix(key)?
        .trim_start()
        .strip_prefix('=')?
        .trim_start();
    match rest.chars().next() {
        Some(quote @ ('"' | '\'')) => rest[1..].split(quote).next(),
        _ => rest.split('#').next().map(str::trim),
    }
}

impl ConfFile {
    /// Loads a file. A missing file counts as empty.
    pub(super) fn load(paths: &Paths, path: &str) -> Result<Self, HostError> {
        // Resolve symbolic links, so that saving does not replace the link.
        let path = fs::canonicalize(paths.at(path)).unwrap_or_else(|_| paths.at(path));
        let text = disk::read_text_optional(&path)?.unwrap_or_default();
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        Ok(Self { path, stored: lines.clone(), lines })
    }

    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.lines.iter().find_map(|line| value(line, key))
    }

    /// All values of a key. In a shell script, the last one counts.
    pub(super) fn values<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        self.lines.iter().filter_map(move |line| value(line, key))
    }

    fn position(&self, key: &str) -> Option<usize> {
        self.lines.iter().position(|line| value(line, key).is_some())
    }

    /// Returns the index of the marker above our setting of `key`.
    fn mark(&self, key: &str) -> Option<usize> {
        self.lines.windows(2).position(|pair| pair[0] == OURS && value(&pair[1], key).is_some())
    }

    /// Returns the value that the user set, ignoring ours.
    pub(super) fn users(&self, key: &str) -> Option<&str> {
        let ours = self.mark(key).map(|mark| mark + 1);
        self.lines
            .iter()
            .enumerate()
            .filter(|(at, _)| Some(*at) != ours)
            .find_map(|(_, line)| value(line, key))
    }

    /// Applies a line such as `listen_tls = 1`. Returns the user's value that it replaces.
    pub(super) fn set(&mut self, line: &str) -> Option<String> {
        let key = line.split('=').next().unwrap_or_default().trim();
        let wanted = value(line, key);
        let mut values = self.lines.iter().filter_map(|other| value(other, key));
        if self.get(key).is_some() && values.all(|other| Some(other) == wanted) {
            return None;
        }
        let replaced = self.users(key).map(str::to_owned);
        self.disable(key);
        self.lines.extend([OURS.to_owned(), line.to_owned()]);
        replaced
    }

    /// Removes our setting, and comments the user's out.
    pub(super) fn disable(&mut self, key: &str) {
        self.remove_ours(key);
        while let Some(first) = self.position(key) {
            let is_list = self.get(key).is_some_and(|value| value.starts_with('['));
            for line in &mut self.lines[first..] {
                let is_last = !is_list || line.contains(']');
                line.insert_str(0, REPLACED);
                if is_last {
                    break;
                }
            }
        }
    }

    pub(super) fn remove_ours(&mut self, key: &str) {
        if let Some(mark) = self.mark(key) {
            self.lines.drain(mark..mark + 2);
        }
    }

    /// Reverts all our changes.
    pub(super) fn restore(&mut self) {
        let mut is_ours = false;
        for line in std::mem::take(&mut self.lines) {
            let was_marked = std::mem::replace(&mut is_ours, line == OURS);
            if !was_marked && !is_ours {
                self.lines.push(line.strip_prefix(REPLACED).unwrap_or(&line).to_owned());
            }
        }
    }

    pub(super) fn is_changed(&self) -> bool {
        self.lines != self.stored
    }

    /// Writes the changes. The file keeps its mode and owner.
    pub(super) fn save(&self) -> Result<(), HostError> {
        if !self.is_changed() {
            return Ok(());
        }
        let old = fs::metadata(&self.path).ok();
        let text: String = self.lines.iter().flat_map(|line| [line, "\n"]).collect();
        disk::write_whole(&self.path, text.as_bytes(), old.as_ref().map_or(0o644, |old| old.mode() & 0o777))?;
        let Some(old) = old else { return Ok(()) };
        std::os::unix::fs::chown(&self.path, Some(old.uid()), Some(old.gid()))
            .map_err(HostError::system("set the owner of", &self.path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> ConfFile {
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        ConfFile { path: PathBuf::new(), stored: lines.clone(), lines }
    }

    #[test]
    fn values_are_read_without_quotes_and_comments() {
        let file = file("#a = 1\nab = 2\n a=3 # three\nb = \"x # y\" # z\nC='d'");
        assert_eq!(
            ["a", "b", "C", "d"].map(|key| file.get(key)),
            [Some("3"), Some("x # y"), Some("d"), None]
        );
    }

    #[test]
    fn changes_are_made_once_and_can_be_taken_back() {
        let mut file = file("a = 0\nlist = [\n \"x\",\n]\nsame = 1");
        assert_eq!(file.set("a = 1").as_deref(), Some("0"));
        file.set("same = 1");
        file.disable("list");
        let once = file.lines.clone();
        file.set("a = 1");
        assert_eq!(file.lines, once);
        assert_eq!(
            once.iter().filter(|line| !line.starts_with('#')).collect::<Vec<_>>(),
            ["same = 1", "a = 1"]
        );
        assert_eq!((file.users("a"), file.users("same")), (None, Some("1")));
        file.restore();
        assert!(!file.is_changed());
    }
}
