//! The tokenizer: splits text into statements and words.

use crate::comments;
use crate::diagnostic::Diagnostic;

/// A range of bytes of the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, PartialOrd, Ord)]
pub struct Span {
    /// The first byte.
    pub start: usize,
    /// The byte after the last.
    pub end: usize,
}

/// A token with its quotes removed. `name="a b"` is one word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) text: String,
    pub(crate) span: Span,
    /// Index in `text` of the first `=` outside quotes.
    pub(crate) equals: Option<usize>,
    /// Whether the word begins with a quote. It is then neither a keyword nor a bracket.
    pub(crate) quoted: bool,
}

impl Token {
    /// `name` and `value` of `name=value`.
    pub(crate) fn pair(&self) -> Option<(&str, &str)> {
        let equals = self.equals?;
        Some((self.text.get(..equals)?, self.text.get(equals + 1..)?))
    }

    /// Whether the word is this keyword, unquoted.
    pub(crate) fn is(&self, keyword: &str) -> bool {
        !self.quoted && self.text == keyword
    }
}

/// One statement's words, continued lines joined.
#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) words: Vec<Token>,
    pub(crate) span: Span,
    /// The comments before the statement, including their `#`.
    pub(crate) comments: Vec<String>,
}

/// Size limit of a text.
pub const TEXT_BYTES_MAXIMUM: usize = 64 << 20;
const STATEMENTS_MAXIMUM: usize = 200_000;
const WORDS_MAXIMUM: usize = 2_000_000;

struct Reader<'t> {
    text: &'t str,
    at: usize,
    /// Number of words and comments read so far.
    words: usize,
}

impl Reader<'_> {
    fn peek(&self) -> Option<char> {
        self.text.get(self.at..)?.chars().next()
    }

    fn next(&mut self) -> Option<char> {
        let char = self.peek()?;
        self.at += char.len_utf8();
        Some(char)
    }

    /// Skips a line continuation, which is a backslash at the end of a line. Returns whether there was one.
    fn continuation(&mut self) -> bool {
        let Some(rest) = self.text.get(self.at..) else { return false };
        let Some(after) = rest.strip_prefix('\\') else { return false };
        let blank = after.len() - after.trim_start_matches([' ', '\t', '\r']).len();
        if after.as_bytes().get(blank) == Some(&b'\n') {
            self.at += 1 + blank + 1;
            return true;
        }
        // A backslash at the end of the text neither continues nor escapes anything.
        if blank == after.len() {
            self.at = self.text.len();
            return true;
        }
        false
    }

    fn skip_blank(&mut self) {
        loop {
            match self.peek() {
                Some(' ' | '\t' | '\r') => self.at += 1,
                Some('\\') if self.continuation() => {}
                _ => return,
            }
        }
    }

    /// Skips a comment with its continuation lines, so that commenting out a statement's first line disables all of it.
    fn skip_comment(&mut self) {
        while let Some(char) = self.peek().filter(|char| *char != '\n') {
            if char != '\\' || !self.continuation() {
                self.at += char.len_utf8();
            }
        }
    }

    fn word(&mut self, problems: &mut Vec<Diagnostic>) -> Token {
        let start = self.at;
        let mut word = Token { text: String::new(), span: Span::default(), equals: None, quoted: false };
        while let Some(char) = self.peek() {
            match char {
                ' ' | '\t' | '\r' | '\n' => break,
                '\\' if self.continuation() => break,
                '"' | '\'' => {
                    word.quoted |= self.at == start;
                    if !self.quoted(char, &mut word.text) {
                        let opening = Span { start, end: self.at };
                        problems.push(Diagnostic::new(opening, format!("the quote {char} is not closed")));
                        break;
                    }
                }
                '\\' => {
                    self.at += 1;
                    word.text.extend(self.next());
                }
                _ => {
                    if char == '=' && word.equals.is_none() {
                        word.equals = Some(word.text.len());
                    }
                    word.text.push(char);
                    self.at += char.len_utf8();
                }
            }
        }
        word.span = Span { start, end: self.at };
        word
    }

    /// Reads quoted text. Returns `false` if the quote is not closed before the end of the statement.
    fn quoted(&mut self, quote: char, into: &mut String) -> bool {
        self.at += 1;
        while let Some(char) = self.peek() {
            if char == quote {
                self.at += 1;
                return true;
            }
            if char == '\n' {
                return false;
            }
            if char == '\\' && self.continuation() {
                continue;
            }
            self.at += char.len_utf8();
            if char == '\\' && quote == '"' && matches!(self.peek(), Some('"' | '\\')) {
                into.extend(self.next());
            } else {
                into.push(char);
            }
        }
        false
    }
}

/// Splits a text into statements, skipping blank lines. A line that begins with `#` is a comment.
pub(crate) fn lines(text: &str, problems: &mut Vec<Diagnostic>) -> Vec<Line> {
    let mut reader = Reader { text, at: 0, words: 0 };
    let mut lines = Vec::new();
    let mut before = Vec::new();
    if text.starts_with('\u{feff}') {
        reader.at = '\u{feff}'.len_utf8();
    }
    while reader.at < text.len() {
        reader.skip_blank();
        match reader.peek() {
            None => break,
            Some('\n') => {
                reader.at += 1;
                continue;
            }
            Some('#') => {
                let start = reader.at;
                reader.skip_comment();
                reader.words += 1;
                before.extend(text.get(start..reader.at).map(comments::joined));
            }
            Some(_) => {
                let comments = std::mem::take(&mut before);
                lines.push(Line { comments, ..line(&mut reader, problems) });
            }
        }
        if lines.len() > STATEMENTS_MAXIMUM || reader.words > WORDS_MAXIMUM {
            let message =
                format!("the text has more than {STATEMENTS_MAXIMUM} statements or {WORDS_MAXIMUM} words");
            *problems = vec![Diagnostic::new(Span::default(), message)];
            return Vec::new();
        }
    }
    lines
}

fn line(reader: &mut Reader<'_>, problems: &mut Vec<Diagnostic>) -> Line {
    let start = reader.at;
    let mut words = Vec::new();
    // The text after `xml` is not tokenized, because its quotes and brackets are XML syntax.
    let raw = reader.text.get(start..).is_some_and(|rest| {
        rest.strip_prefix("xml")
            .is_some_and(|rest| rest.trim_start_matches([' ', '\t', '\\', '\n']).starts_with('<'))
    });
    if raw {
        words.push(Token {
            text: "xml".into(),
            span: Span { start, end: start + 3 },
            equals: None,
            quoted: false,
        });
        reader.at += 3;
        reader.skip_blank();
        words.push(raw_word(reader));
    }
    while reader.words <= WORDS_MAXIMUM {
        reader.skip_blank();
        match reader.peek() {
            None | Some('\n') => break,
            Some(_) => words.push(reader.word(problems)),
        }
        reader.words += 1;
    }
    let end = words.last().map_or(reader.at, |word| word.span.end);
    Line { words, span: Span { start, end }, comments: Vec::new() }
}

fn raw_word(reader: &mut Reader<'_>) -> Token {
    let start = reader.at;
    let mut text = String::new();
    while let Some(char) = reader.peek() {
        if char == '\n' {
            break;
        }
        if char == '\\' && reader.continuation() {
            text.push('\n');
            continue;
        }
        text.push(char);
        reader.at += char.len_utf8();
    }
    Token { text, span: Span { start, end: reader.at }, equals: None, quoted: true }
}
