//! Compares the outcome of Debian's tool with that of ours.

use std::collections::BTreeSet;

use hafen_cib::Document;
use regex_lite::Regex;

use super::stage::{Files, Outcome};

/// Exit statuses for a usage error and for no connection. After them the output is only an error message, and may differ.
const WORDS_ALONE: [i32; 2] = [64, 102];

/// Describes the differences, or returns `None` if there are none. With `exactly`, the printed text must be identical.
pub(crate) fn difference(command: &str, theirs: &Outcome, ours: &Outcome, exactly: bool) -> Option<String> {
    let mut text = String::new();
    if theirs.status != ours.status {
        text += &format!("    exit status {:?}, ours {:?}\n", theirs.status, ours.status);
    }
    let names: BTreeSet<&String> = theirs.files.keys().chain(ours.files.keys()).collect();
    for name in names {
        let (theirs, ours) = (stored(&theirs.files, name), stored(&ours.files, name));
        if theirs != ours {
            text += &format!("    {name}:\n{}", lines(&theirs, &ours));
        }
    }
    let printed = |outcome: &Outcome| masked(&format!("{}{}", outcome.out, outcome.err));
    let (their_text, our_text) = (printed(theirs), printed(ours));
    let output_matches = || match command.contains(" --help") {
        true => options(&their_text).difference(&options(&our_text)).next().is_none(),
        false => facts(&their_text, theirs) == facts(&our_text, theirs),
    };
    let words_alone = theirs.status.is_some_and(|status| WORDS_ALONE.contains(&status));
    if their_text != our_text && (exactly || !words_alone && !output_matches()) {
        text += &format!("    printed:\n{}", lines(&their_text, &our_text));
    }
    (!text.is_empty()).then_some(text)
}

/// Returns a file's content, with its XML layout normalised.
fn stored(files: &Files, name: &str) -> String {
    let Some(content) = files.get(name) else { return "(there is none)\n".to_owned() };
    let text = String::from_utf8_lossy(content);
    masked(&Document::parse(&text).map_or_else(|_| text.into_owned(), |document| document.to_xml()))
}

/// Masks what varies between runs, and drops the debug lines that Debian's tools print when they upgrade an old schema.
fn masked(text: &str) -> String {
    let lines = text.split_inclusive('\n').filter(|line| !line.starts_with("DEBUG: "));
    let text: String = lines.collect();
    let time = Regex::new(r"\d\d:\d\d:\d\d(\.\d+)?|\b1[789]\d{8}\b").expect("a pattern");
    // An action's number within its transition does not matter.
    let action = Regex::new(r"Pretending action \d+").expect("a pattern");
    action.replace_all(&time.replace_all(&text, "NOW"), "Pretending action").into_owned()
}

/// The long options that a help text names.
fn options(help: &str) -> BTreeSet<&str> {
    let option = Regex::new(r"(?m)^ +(?:-\S, )?--([a-z][a-z0-9-]+)").expect("a pattern");
    let options = option.captures_iter(help).filter_map(|found| found.get(1)).map(|name| name.as_str());
    // Our help is not split into parts, so skip the `--help-*` options.
    options.filter(|name| !name.starts_with("help-")).collect()
}

/// Returns the numbers in the text, and the words that also occur in the CIB's attribute values. Sorted, with duplicates.
fn facts(text: &str, outcome: &Outcome) -> Vec<String> {
    let cib = outcome.files.get("cib.xml").map(|cib| String::from_utf8_lossy(cib)).unwrap_or_default();
    let value = Regex::new("=\"([^\"]*)\"").expect("a pattern");
    let known: BTreeSet<&str> = value
        .captures_iter(&cib)
        .filter_map(|found| found.get(1))
        .flat_map(|found| found.as_str().split(is_between))
        .collect();
    let is_fact = |word: &&str| {
        !word.is_empty() && (known.contains(word) || word.bytes().all(|byte| byte.is_ascii_digit()))
    };
    let mut facts: Vec<String> = text.split(is_between).filter(is_fact).map(str::to_owned).collect();
    facts.sort();
    facts
}

fn is_between(sign: char) -> bool {
    !(sign.is_alphanumeric() || "-_.#:".contains(sign))
}

fn lines(theirs: &str, ours: &str) -> String {
    let difference = similar::TextDiff::from_lines(theirs, ours);
    let text = difference.unified_diff().context_radius(1).to_string();
    text.lines().map(|line| format!("      {line}\n")).collect()
}
