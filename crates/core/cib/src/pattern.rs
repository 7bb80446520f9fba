//! The patterns of constraints: POSIX extended regular expressions, with the GNU escapes that Pacemaker has on Linux.
//!
//! A pattern matches the same IDs as in Pacemaker. If several alternatives match, a submatch captures the first one, not the
//! longest.

use std::iter::Peekable;
use std::str::Chars;

use regex_lite::{Regex, RegexBuilder};

const BYTES_MAXIMUM: usize = 32 << 10;
/// Limit of a compiled pattern, in bytes. Matching takes time in proportion to it.
const COMPILED_BYTES_MAXIMUM: usize = 4 << 20;
/// Number of submatches: `%0` to `%9`.
const SUBMATCHES: usize = 10;
const CLASSES: [&str; 12] = [
    "alnum", "alpha", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper",
    "xdigit",
];

/// The value of `rsc-pattern`. With a leading `!`, it selects the IDs that do not match.
#[derive(Clone, Debug)]
pub struct Pattern {
    regex: Regex,
    is_negated: bool,
    is_extended: bool,
}

impl Pattern {
    /// Parses a pattern. The error describes why it is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > BYTES_MAXIMUM {
            return Err(format!("it is longer than {BYTES_MAXIMUM} bytes"));
        }
        let body = text.strip_prefix('!');
        let letters = body.unwrap_or(text).chars().peekable();
        let mut reader =
            Reader { letters, regex: String::new(), groups: Vec::new(), atom: None, is_extended: false };
        reader.read()?;
        let regex = RegexBuilder::new(&reader.regex).size_limit(COMPILED_BYTES_MAXIMUM).build();
        let regex = regex.map_err(|error| error.to_string())?;
        Ok(Self { regex, is_negated: body.is_some(), is_extended: reader.is_extended })
    }

    /// Returns the submatches, starting with the whole match, or `None` if the pattern does not select this ID. A negated pattern
    /// has no submatches.
    #[must_use]
    pub fn find(&self, id: &str) -> Option<Vec<String>> {
        match (self.regex.captures(id), self.is_negated) {
            (Some(found), false) => Some(
                (0..SUBMATCHES).map(|at| found.get(at).map_or("", |one| one.as_str()).to_owned()).collect(),
            ),
            (None, true) => Some(Vec::new()),
            _ => None,
        }
    }

    /// Whether the pattern uses syntax that Hafen's first releases ignore or misread: `|`, `^` or `$` in a group, a repeated
    /// group, a count, a named class, or an escape such as `\w`.
    #[must_use]
    pub fn is_extended(&self) -> bool {
        self.is_extended
    }
}

/// Translates a pattern into the syntax of the regex library, in which escapes and brackets have other meanings.
struct Reader<'a> {
    letters: Peekable<Chars<'a>>,
    regex: String,
    /// The start offsets of the open groups in `regex`.
    groups: Vec<usize>,
    /// The start offset of the last repeatable atom, and whether it is a single character.
    atom: Option<(usize, bool)>,
    is_extended: bool,
}

fn literal(letter: char) -> String {
    if letter.is_alphanumeric() { letter.to_string() } else { format!("\\x{{{:x}}}", u32::from(letter)) }
}

impl Reader<'_> {
    fn read(&mut self) -> Result<(), String> {
        while let Some(letter) = self.letters.next() {
            let here = self.regex.len();
            let (text, atom) = match letter {
                '*' | '+' | '?' | '{' => self.repetition(letter)?,
                '(' => {
                    self.groups.push(here);
                    ("(".to_owned(), None)
                }
                ')' if !self.groups.is_empty() => {
                    (")".to_owned(), self.groups.pop().map(|start| (start, false)))
                }
                '|' | '^' | '$' => {
                    self.is_extended |= !self.groups.is_empty();
                    (letter.to_string(), None)
                }
                '.' => (".".to_owned(), Some((here, true))),
                '[' => (self.brackets()?, Some((here, true))),
                '\\' => self.escape()?,
                _ => (literal(letter), Some((here, true))),
            };
            self.regex += &text;
            self.atom = atom;
        }
        if self.groups.is_empty() { Ok(()) } else { Err("a `(` is not closed".to_owned()) }
    }

    fn repetition(&mut self, sign: char) -> Result<(String, Option<(usize, bool)>), String> {
        let (start, is_single) =
            self.atom.ok_or_else(|| format!("`{sign}` has nothing to repeat. For any text, write `.*`"))?;
        self.is_extended |= !is_single || sign == '{';
        // Wrap the atom in a group. Otherwise a `?` after another repetition would make it non-greedy.
        self.regex.insert_str(start, "(?:");
        let mut text = format!("){sign}");
        if sign == '{' {
            let count: String =
                std::iter::from_fn(|| self.letters.next_if(|one| one.is_ascii_digit() || *one == ','))
                    .collect();
            self.letters.next_if_eq(&'}').ok_or("a `{` begins no count such as `{2,3}`")?;
            text += &format!("{}{count}}}", if count.starts_with(',') { "0" } else { "" });
        }
        Ok((text, Some((start, false))))
    }

    fn escape(&mut self) -> Result<(String, Option<(usize, bool)>), String> {
        let (letter, atom) =
            (self.letters.next().ok_or("it ends with `\\`")?, Some((self.regex.len(), true)));
        let special = match letter {
            '1'..='9' => return Err("back references are not supported".to_owned()),
            'w' | 'W' | 's' | 'S' => (format!("\\{letter}"), atom),
            'b' | 'B' | '<' | '>' => (format!("\\{letter}"), None),
            _ => return Ok((literal(letter), atom)),
        };
        self.is_extended = true;
        Ok(special)
    }

    fn brackets(&mut self) -> Result<String, String> {
        let mut text = if self.letters.next_if_eq(&'^').is_some() { "[^" } else { "[" }.to_owned();
        let empty = text.len();
        loop {
            let letter = self.letters.next().ok_or("a `[` is not closed")?;
            match (letter, self.letters.peek()) {
                (']', _) if text.len() > empty => return Ok(text + "]"),
                ('[', Some(':')) => {
                    let name: String = self.letters.by_ref().skip(1).take_while(|one| *one != ':').collect();
                    if !CLASSES.contains(&name.as_str()) || self.letters.next() != Some(']') {
                        return Err(format!("there is no class `[:{name}:]`"));
                    }
                    self.is_extended = true;
                    text += &format!("[:{name}:]");
                }
                ('[', Some('.' | '=')) => return Err("`[.` and `[=` are not supported".to_owned()),
                ('-', Some(next)) if text.len() > empty && *next != ']' && !text.ends_with('-') => {
                    text.push('-')
                }
                _ => {
                    self.is_extended |= letter == '|';
                    text += &literal(letter);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDS: [&str; 8] = ["web", "web12", "db-1", "db-a", "my-web", "d", "vm_1", "abab"];

    fn selected(pattern: &str) -> String {
        let pattern = Pattern::parse(pattern).unwrap();
        IDS.into_iter().filter(|id| pattern.find(id).is_some()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn patterns_match_as_in_posix() {
        for (pattern, ids, is_extended) in [
            ("^web|1$", "web web12 db-1 vm_1", false),
            ("^db-[0-9]+$", "db-1", false),
            ("!b", "d vm_1", false),
            ("[]_-]", "db-1 db-a my-web vm_1", false),
            (r"^\d$", "d", false),
            (r"^[\w]", "web web12", false),
            ("^(web|db)", "web web12 db-1 db-a", true),
            ("[[:digit:]]{2}", "web12", true),
            ("^(ab){,2}$", "abab", true),
            ("^web1+?2?$", "web web12", true),
            (r"\<web\>", "web my-web", true),
            (r"^\w+$", "web web12 d vm_1 abab", true),
        ] {
            assert_eq!(selected(pattern), ids, "{pattern}");
            assert_eq!(Pattern::parse(pattern).unwrap().is_extended(), is_extended, "{pattern}");
        }
        assert_eq!(
            Pattern::parse("^(.*)-(x)?web$").unwrap().find("my-web").unwrap()[..3],
            ["my-web", "my", ""]
        );
    }

    #[test]
    fn a_pattern_that_cannot_be_read_is_an_error() {
        let deep = "(".repeat(10_000) + &")".repeat(10_000);
        for pattern in [
            "*-vm",
            "(a",
            "[a",
            "a{",
            "a{3,1}",
            "[z-a]",
            "[[:number:]]",
            r"(a)\1",
            "(?i)a",
            "a\\",
            "a{999}{999}",
            &deep,
        ] {
            assert!(Pattern::parse(pattern).is_err(), "{pattern}");
        }
    }
}
