//! Changes of files, and the checksum header by which Hafen detects manual edits of its own files.

use hafen_cib::secrets::MASK;
use md5::{Digest, Md5};

use crate::drbd;
use crate::facts::Files;

const HEAD: &str = "# Written by `hafen site apply`. Change the site file instead of this one. Checksum: ";

pub(crate) fn checksum(text: &str) -> String {
    Md5::digest(text.as_bytes()).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Prepends the header with the checksum to the body of one of Hafen's own files.
pub(crate) fn marked(body: &str) -> String {
    format!("{HEAD}{}\n{body}", checksum(body))
}

fn is_untouched(text: &str) -> bool {
    text.split_once('\n').is_some_and(|(_, body)| marked(body) == text)
}

/// A file that is written or removed.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FileChange {
    /// The absolute path.
    pub path: String,
    /// The current content. `None` if the file does not exist.
    pub before: Option<String>,
    /// The new content. `None` removes the file.
    pub after: Option<String>,
    /// Whether only root may read the file, and its content is never shown.
    pub is_secret: bool,
    /// Whether the change would discard manual edits.
    pub overwrites: bool,
}

impl FileChange {
    /// Returns the change of an administrator's file, or `None` if the content stays the same.
    pub(crate) fn of(files: &Files, path: &str, after: Option<String>) -> Option<Self> {
        let before = files.get(path).cloned();
        (before != after).then(|| Self {
            path: path.to_owned(),
            before,
            after,
            is_secret: false,
            overwrites: false,
        })
    }

    /// Like `of`, for one of Hafen's own files. Adds the header, and detects manual edits.
    pub(crate) fn of_own(files: &Files, path: &str, body: Option<&str>) -> Option<Self> {
        let overwrites = files.get(path).is_some_and(|text| !is_untouched(text));
        Self::of(files, path, body.map(marked)).map(|change| Self { overwrites, ..change })
    }

    /// Whether only root may read the file.
    pub fn is_private(&self) -> bool {
        self.is_secret || self.after.as_deref().and_then(drbd::secret_in).is_some()
    }

    /// Returns the change that undoes this one.
    pub(crate) fn reversed(&self) -> Self {
        Self { before: self.after.clone(), after: self.before.clone(), overwrites: false, ..self.clone() }
    }

    /// Formats the change as a unified diff, without the header and without secrets.
    pub fn diff(&self) -> String {
        if self.is_secret {
            return String::new();
        }
        let [before, after] = [&self.before, &self.after].map(|text| {
            let text = text.as_deref().unwrap_or_default();
            let body = text
                .split_once('\n')
                .filter(|(head, _)| head.starts_with(HEAD))
                .map_or(text, |(_, body)| body);
            drbd::secret_in(body).map_or_else(|| body.to_owned(), |secret| body.replace(secret, MASK))
        });
        similar::TextDiff::from_lines(&before, &after).unified_diff().context_radius(2).to_string()
    }
}

/// Whether a name matches a pattern with `*` and `?`.
pub(crate) fn fits(pattern: &str, name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    // `reached[n]` is true if the pattern so far matches the first `n` characters.
    let mut reached: Vec<bool> = (0..=name.len()).map(|length| length == 0).collect();
    for sign in pattern.chars() {
        let before = reached.clone();
        for length in 0..=name.len() {
            reached[length] = match sign {
                '*' => before[length] || length > 0 && reached[length - 1],
                _ => length > 0 && before[length - 1] && (sign == '?' || sign == name[length - 1]),
            };
        }
    }
    reached[name.len()]
}
