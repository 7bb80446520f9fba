//! Tests that randomly mutated configurations cause at most an error message, never a panic.

use crate::common::generate::{self, Dialect};
use crate::common::rng::Rng;
use hafen_crm_language::fuzzing::run;

/// Number of texts per test run.
const TEXTS: u64 = 4000;

/// Fragments to insert that are special to the parser.
const PIECES: [&str; 24] = [
    "\\",
    "\n",
    "\\\n",
    "\"",
    "'",
    "#",
    "=",
    ":",
    "(",
    ")",
    "[",
    "{",
    "}",
    "@",
    "$id=",
    "$id-ref=",
    " rule ",
    " xml <",
    "and",
    "/",
    "\u{feff}",
    "ä",
    "\0",
    "999999999999999999999",
];

fn mutate(rng: &mut Rng, text: &mut Vec<u8>) {
    let at = rng.below(text.len());
    let end = (at + 1 + rng.below(12)).min(text.len());
    match rng.below(6) {
        0 => drop(text.drain(at..end)),
        1 => {
            let piece = text[at..end].to_vec();
            let _ = text.splice(at..at, piece).count();
        }
        2 => {
            let other = rng.below(text.len());
            text.swap(at, other);
        }
        3 => text.truncate(at.max(1)),
        4 => {
            let piece = rng.pick(&PIECES).as_bytes().to_vec();
            let _ = text.splice(at..at, piece).count();
        }
        _ => text[at] = u8::try_from(rng.below(256)).unwrap_or(0),
    }
}

#[test]
fn texts_that_are_nearly_right_break_nothing() {
    for seed in 0..TEXTS {
        let mut rng = Rng::new(seed);
        let whole = generate::text(seed % 97, Dialect::Whole);
        // Use only a few statements, so that the parser reaches most mutations.
        let mut lines: Vec<&str> = whole.split_inclusive('\n').collect();
        let skip = rng.below(lines.len());
        let mut text: Vec<u8> = lines.drain(skip..).take(6).collect::<String>().into_bytes();
        for _ in 0..1 + rng.below(5) {
            if !text.is_empty() {
                mutate(&mut rng, &mut text);
            }
        }
        let shown = String::from_utf8_lossy(&text).into_owned();
        if std::panic::catch_unwind(|| run(&text)).is_err() {
            panic!("seed {seed} breaks it:\n{shown}");
        }
    }
}
