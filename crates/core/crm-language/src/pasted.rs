//! Cleans up text that was pasted from a web page, a word processor or a terminal.

use std::borrow::Cow;
use std::iter::Peekable;
use std::str::Chars;

const ESCAPE: char = '\u{1b}';

/// Replaces Unicode spaces and typographic quotes with ASCII ones, except inside ASCII quotes, and removes colour codes.
#[must_use]
pub fn plain_text(text: &str) -> Cow<'_, str> {
    // Classic Mac OS ends each line with a carriage return alone.
    if text.trim_end().contains('\r') && !text.trim_end().contains('\n') {
        return Cow::Owned(plain_text(&text.replace('\r', "\n")).into_owned());
    }
    if text.is_ascii() && !text.contains(ESCAPE) {
        return Cow::Borrowed(text);
    }
    let mut plain = String::with_capacity(text.len());
    let mut open = None;
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        let letter = match letter {
            ESCAPE => {
                skip_sequence(&mut letters);
                continue;
            }
            '\n' => {
                open = None;
                letter
            }
            '"' | '\'' if open.is_none() => {
                open = Some(letter);
                letter
            }
            _ if open == Some(letter) => {
                open = None;
                letter
            }
            _ if open.is_some() => letter,
            // Drop zero-width characters, which are invisible.
            '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' | '\u{ad}' => continue,
            '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' => ' ',
            '“' | '”' | '„' | '‟' | '«' | '»' | '″' => '"',
            '‘' | '’' | '‚' | '‛' | '′' => '\'',
            _ => letter,
        };
        plain.push(letter);
    }
    Cow::Owned(plain)
}

/// Skips the rest of an escape sequence: `[` up to its final character, or `]` up to its terminator.
fn skip_sequence(letters: &mut Peekable<Chars<'_>>) {
    match letters.next_if(|letter| matches!(letter, '[' | ']')) {
        Some('[') => while letters.next().is_some_and(|letter| !('@'..='~').contains(&letter)) {},
        Some(_) => while letters.next().is_some_and(|letter| letter != '\u{7}' && letter != '\\') {},
        None => {
            letters.next();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_only_looks_like_blanks_and_quotes_is_made_plain() {
        for (pasted, plain) in [
            ("primitive\u{a0}a Dummy", "primitive a Dummy"),
            ("primitive a Dummy\rprimitive\u{a0}b Dummy\r", "primitive a Dummy\nprimitive b Dummy\n"),
            ("params x=“a b” y=‘c’", "params x=\"a b\" y='c'"),
            ("\u{1b}[32mprimitive\u{1b}[0m a", "primitive a"),
            ("\u{1b}]0;title\u{7}primitive a", "primitive a"),
            ("x=”100″ y=’6′", "x=\"100\" y='6'"),
            ("pri\u{200b}mitive a", "primitive a"),
            ("primitive\u{3000}a", "primitive a"),
        ] {
            assert_eq!(plain_text(pasted), plain);
        }
    }

    #[test]
    fn users_text_in_quotes_stays() {
        for text in [
            "params x=\"“a”\u{a0}b\"",
            "description='it is ‘so’'",
            "primitive a Dummy description=\"Köln\"",
            "# Köln",
        ] {
            assert_eq!(plain_text(text), text);
        }
        let text = "a='x\nb=“y”";
        assert_eq!(plain_text(text), "a='x\nb=\"y\"", "a quote that is open ends with its line");
    }
}
