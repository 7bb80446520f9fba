//! Completion of the word at the cursor.

mod names;
mod objects;
mod rules;

use std::sync::Arc;

use hafen_cib::metadata::AgentMetadata;
use hafen_cib::{Cib, Element};

use crate::grammar::WORDS;
use crate::text::{self, Span, Token};

/// Source of the available agents and their metadata.
pub trait Catalogue {
    /// Lists the agents as `CLASS:[PROVIDER:]TYPE`, each with a one-line description.
    fn agents(&self) -> Vec<(String, String)>;
    fn metadata(&self, agent: &str) -> Option<Arc<AgentMetadata>>;
}

/// A possible completion of the word at the cursor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The whole word.
    pub text: String,
    /// A one-line description.
    pub about: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Completion {
    /// The text that a candidate replaces: from the start of the current word to the cursor.
    pub span: Span,
    /// The candidates, the likeliest first.
    pub candidates: Vec<Candidate>,
}

/// Limit of the number of candidates. Nobody reads more.
pub const CANDIDATES_MAXIMUM: usize = 10_000;

/// The context of the cursor, and the candidates found so far.
pub(super) struct CompletionContext<'p> {
    pub(super) cib: &'p Cib,
    pub(super) catalogue: &'p dyn Catalogue,
    /// The words of the statement before the one at the cursor.
    pub(super) words: &'p [Token],
    /// The part of the current word that is already typed.
    pub(super) part: &'p str,
    found: Vec<Candidate>,
    /// The statement up to the word at the cursor.
    before: &'p str,
}

/// Completes the last word of `text`, which holds one or more statements up to the cursor.
///
/// Each candidate begins with the typed prefix, and causes no syntax error at its position.
#[must_use]
pub fn complete(text: &str, cib: &Cib, catalogue: &dyn Catalogue) -> Completion {
    let lines = text::lines(text, &mut Vec::new());
    let end = Span { start: text.len(), end: text.len() };
    let (start, words, part) = match lines.last().filter(|line| is_open(text, line.span.end)) {
        None if is_comment(text, lines.last().map_or(0, |line| line.span.end)) => {
            return Completion::default();
        }
        None => (text.len(), &[][..], None),
        Some(line) => match line.words.split_last() {
            Some((last, before)) if last.span.end == text.len() => (line.span.start, before, Some(last)),
            _ => (line.span.start, line.words.as_slice(), None),
        },
    };
    let span = part.map_or(end, |word| word.span);
    let written = text.get(span.start..).unwrap_or("");
    // Quotes and backslashes make the word differ from its source text, so offer no candidates.
    if written.contains(['"', '\'', '\\']) {
        return Completion { span, candidates: Vec::new() };
    }
    let before = text.get(start..span.start).unwrap_or("");
    let mut context = CompletionContext { cib, catalogue, words, part: written, found: Vec::new(), before };
    match words.first() {
        None => context.offer(WORDS.iter().map(|word| (word.word.to_string(), word.help.to_string()))),
        Some(word) if !word.quoted => objects::statement(&mut context, &word.text),
        Some(_) => {}
    }
    Completion { span, candidates: context.found }
}

/// Whether the statement whose last word ends at byte `end` continues to the end of the text.
fn is_open(text: &str, end: usize) -> bool {
    let mut rest = text.get(end..).unwrap_or("");
    while let Some((line, next)) = rest.split_once('\n') {
        if !line.trim_end().ends_with('\\') {
            return false;
        }
        rest = next;
    }
    true
}

fn is_comment(text: &str, end: usize) -> bool {
    let rest = text.get(end..).unwrap_or("");
    rest.rsplit('\n').next().is_some_and(|line| line.trim_start().starts_with('#'))
}

impl<'p> CompletionContext<'p> {
    /// Offers words, and checks each one for syntax errors.
    pub(super) fn offer(&mut self, words: impl IntoIterator<Item = (String, String)>) {
        for (text, about) in words {
            if text.starts_with(self.part) && self.fits(&text) {
                self.push(text, about);
            }
        }
    }

    pub(super) fn keywords(&mut self, words: &[&str], about: &str) {
        self.offer(words.iter().map(|word| (word.to_string(), about.to_string())));
    }

    /// Offers names of one kind. They are all valid or all invalid here, so only the first is checked.
    pub(super) fn alike(&mut self, words: impl IntoIterator<Item = (String, String)>) {
        let mut known = None;
        for (text, about) in words {
            if !text.starts_with(self.part) {
                continue;
            }
            if !*known.get_or_insert_with(|| self.fits(&text)) {
                return;
            }
            self.push(text, about);
        }
    }

    fn push(&mut self, text: String, about: String) {
        let about = about.lines().next().unwrap_or("").trim().to_string();
        if self.found.len() < CANDIDATES_MAXIMUM
            && !self.found.iter().rev().take(64).any(|known| known.text == text)
        {
            self.found.push(Candidate { text, about });
        }
    }

    /// Whether the statement, complete or not, parses without an error up to and including `word`.
    fn fits(&self, word: &str) -> bool {
        // Close an open set, so that only the word itself can be wrong.
        let open = self.words.iter().rev().find_map(|word| match word.text.as_str() {
            text if text.ends_with([')', ']']) => Some(""),
            text if text.starts_with('(') => Some(" )"),
            text if text.starts_with('[') => Some(" ]"),
            _ => None,
        });
        let tail = match (word, open) {
            ("(", _) => " x )",
            ("[", _) => " x ]",
            (")" | "]", _) | (_, None) => "",
            (_, Some(tail)) => tail,
        };
        let text = format!("{}{word}{tail}", self.before);
        let start = self.before.len();
        match crate::parse(&text) {
            Ok(_) => true,
            Err(problems) => {
                !problems
                    .iter()
                    .any(|problem| problem.span.start < start + word.len() && problem.span.end > start)
                    && !problems.iter().any(|problem| problem.span.end <= start && problem.span.end > 0)
            }
        }
    }

    /// Returns the word `count` positions before the one at the cursor.
    pub(super) fn back(&self, count: usize) -> Option<&'p Token> {
        self.words.len().checked_sub(count).and_then(|at| self.words.get(at))
    }

    /// Whether `name=` occurs in the words from index `start` on.
    pub(super) fn given_since(&self, start: usize, name: &str) -> bool {
        self.words.iter().skip(start).any(|word| word.pair().is_some_and(|(known, _)| known == name))
    }

    /// Whether the statement contains this word.
    pub(super) fn has(&self, text: &str) -> bool {
        self.words.iter().any(|word| word.text == text)
    }
}

/// Adds the default class and provider to an agent name: `Xen` and `ocf:Xen` become `ocf:heartbeat:Xen`.
#[must_use]
pub fn full_agent(typed: &str) -> String {
    match typed.split(':').collect::<Vec<_>>().as_slice() {
        [kind] | ["ocf", kind] => format!("ocf:heartbeat:{kind}"),
        _ => typed.to_string(),
    }
}

/// Returns a short description of an object: its kind, and its agent or template.
pub(super) fn about(element: Element<'_>) -> String {
    let word = crate::check::word_of(element.name());
    match (element.attribute("type"), element.attribute("template")) {
        (Some(kind), _) if element.name() != "node" => format!("{word} of {kind}"),
        (None, Some(template)) => format!("{word} of @{template}"),
        _ => word.to_string(),
    }
}
