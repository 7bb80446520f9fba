//! Errors in crm text, with positions and hints.

use std::fmt::Write as _;

use crate::text::Span;

/// An error in a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnostic {
    pub span: Span,
    pub message: String,
    /// The words that were expected at this position.
    pub expected: Vec<String>,
    /// The most similar known word.
    pub suggestion: Option<String>,
    /// Whether the error is a reference to a resource that does not exist.
    pub is_missing_resource: bool,
}

/// Limit of the errors reported for one text.
pub const DIAGNOSTICS_MAXIMUM: usize = 100;
/// Limit of the characters shown of a source line.
const SHOWN_CHARACTERS: usize = 120;
/// Limit of the expected words listed.
const EXPECTED_SHOWN: usize = 12;

impl Diagnostic {
    pub(crate) fn new(span: Span, message: impl Into<String>) -> Diagnostic {
        Diagnostic {
            span,
            message: message.into(),
            expected: Vec::new(),
            suggestion: None,
            is_missing_resource: false,
        }
    }

    pub(crate) fn expected<'w>(mut self, words: impl IntoIterator<Item = &'w str>) -> Diagnostic {
        self.expected = words.into_iter().map(str::to_string).collect();
        self
    }

    /// Suggests the most similar known word, if one is similar enough.
    pub(crate) fn near<'w>(mut self, word: &str, known: impl IntoIterator<Item = &'w str>) -> Diagnostic {
        self.suggestion = nearest(word, known).map(str::to_string);
        self
    }

    /// Returns the line and column, both from 1. The column counts characters.
    #[must_use]
    pub fn place(&self, text: &str) -> (usize, usize) {
        let before = text.get(..self.span.start).unwrap_or(text);
        let line = before.matches('\n').count() + 1;
        let start = before.rfind('\n').map_or(0, |at| at + 1);
        (line, before.get(start..).unwrap_or("").chars().count() + 1)
    }

    /// Formats the error with its position, the source line, and a mark under the offending words.
    #[must_use]
    pub fn render(&self, source_name: &str, text: &str) -> String {
        let (line, column) = self.place(text);
        let mut rendered = format!("{source_name}:{line}:{column}: error: {}\n", self.message);
        let start = text.get(..self.span.start).and_then(|before| before.rfind('\n')).map_or(0, |at| at + 1);
        let whole = text.get(start..).and_then(|rest| rest.lines().next()).unwrap_or("");
        let whole = whole.trim_end();
        let marked = text.get(self.span.start..self.span.end).unwrap_or("");
        let width = marked.lines().next().unwrap_or("").chars().count().max(1);
        // Of a long line, show only the part around the mark.
        let skip = column.saturating_sub(SHOWN_CHARACTERS / 2);
        let shown: String = whole
            .chars()
            .skip(skip)
            .take(SHOWN_CHARACTERS)
            .map(|char| if char == '\t' { ' ' } else { char })
            .collect();
        let gutter = " ".repeat(line.to_string().len());
        let indent = " ".repeat((column - 1).saturating_sub(skip));
        let mark = "^".repeat(width.min(SHOWN_CHARACTERS));
        let _ = writeln!(rendered, "{gutter} |\n{line} | {shown}\n{gutter} | {indent}{mark}");
        if !self.expected.is_empty() {
            let shown: Vec<&str> = self.expected.iter().take(EXPECTED_SHOWN).map(String::as_str).collect();
            let more = if self.expected.len() > EXPECTED_SHOWN { ", ..." } else { "" };
            let _ = writeln!(rendered, "{gutter} = expected {}{more}", shown.join(", "));
        }
        if let Some(word) = &self.suggestion {
            let _ = writeln!(rendered, "{gutter} = did you mean `{word}`?");
        }
        rendered
    }
}

/// Returns an error message with the position of the first invalid byte, or `None` if `bytes` is valid UTF-8.
#[must_use]
pub fn wrong_encoding(source_name: &str, bytes: &[u8]) -> Option<String> {
    let error = std::str::from_utf8(bytes).err()?;
    let before = bytes.get(..error.valid_up_to()).unwrap_or(&[]);
    let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
    let byte = bytes.get(error.valid_up_to()).copied().unwrap_or(0);
    let cut = if error.error_len().is_none() {
        "the text ends within a character"
    } else {
        "the text is not UTF-8"
    };
    Some(format!(
        "{source_name}:{line}: error: {cut} (byte 0x{byte:02x}, {} bytes from the start)\n",
        before.len()
    ))
}

/// Returns the known word most similar to `word`, if the difference is small enough to be a typo.
pub fn nearest<'w>(word: &str, known: impl IntoIterator<Item = &'w str>) -> Option<&'w str> {
    if word.len() > 64 {
        return None;
    }
    let limit = match word.chars().count() {
        0..=2 => 1,
        3..=5 => 2,
        _ => 3,
    };
    known
        .into_iter()
        .filter(|known| known.len().abs_diff(word.len()) <= limit && *known != word)
        .map(|known| (distance(word, known), known))
        .filter(|(distance, _)| *distance <= limit)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, known)| known)
}

/// Returns the edit distance: the number of insertions, deletions, substitutions and swaps of adjacent characters.
fn distance(one: &str, other: &str) -> usize {
    let one: Vec<char> = one.chars().collect();
    let other: Vec<char> = other.chars().collect();
    let mut before: Vec<usize> = Vec::new();
    let mut last: Vec<usize> = (0..=other.len()).collect();
    for (row, char) in one.iter().enumerate() {
        let mut next = vec![row + 1];
        for (column, letter) in other.iter().enumerate() {
            let at = |cells: &[usize], index: usize| cells.get(index).copied().unwrap_or(usize::MAX / 2);
            let mut best = (at(&last, column) + usize::from(char != letter))
                .min(at(&last, column + 1) + 1)
                .min(at(&next, column) + 1);
            let swapped = row > 0
                && column > 0
                && one.get(row - 1) == Some(letter)
                && other.get(column - 1) == Some(char);
            if swapped {
                best = best.min(at(&before, column - 1) + 1);
            }
            next.push(best);
        }
        before = std::mem::replace(&mut last, next);
    }
    last.last().copied().unwrap_or(usize::MAX)
}
