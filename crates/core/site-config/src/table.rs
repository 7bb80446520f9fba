//! Reads the values of one TOML section, and adds a finding for each invalid one.

use std::ops::RangeInclusive;

use toml_edit::{Item, TableLike, Value};

use crate::SiteFindings;
use crate::finding::listed;

/// The byte offsets of a text's line ends.
pub(crate) struct Lines(Vec<usize>);

impl Lines {
    pub(crate) fn of(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(at, _)| at).collect())
    }

    pub(crate) fn at(&self, offset: usize) -> usize {
        1 + self.0.partition_point(|end| *end < offset)
    }
}

pub(crate) fn line_of_key(lines: &Lines, table: &dyn TableLike, key: &str) -> usize {
    table.key(key).and_then(toml_edit::Key::span).map_or(0, |span| lines.at(span.start))
}

/// Returns the hint for an unknown name: the most similar known one, or else the list of all.
pub(crate) fn unknown_name_hint(word: &str, known: &[&str]) -> String {
    match hafen_crm_language::nearest(word, known.iter().copied()) {
        Some(near) => format!("Write {near}"),
        None => format!("Choose from {}", listed(known)),
    }
}

pub(crate) struct Section<'a> {
    pub(crate) lines: &'a Lines,
    pub(crate) table: &'a dyn TableLike,
    /// The heading, such as `[bond.bond0]`.
    pub(crate) title: String,
    pub(crate) line: usize,
    /// The host for which the section is read, and all hosts. With `None`, values cannot differ by host.
    pub(crate) host: Option<(&'a str, &'a [&'a str])>,
    pub(crate) findings: &'a mut SiteFindings,
}

impl<'a> Section<'a> {
    pub(crate) fn wrong(&mut self, key: &str, what: impl Into<String>, fix: impl Into<String>) {
        let line = Some(line_of_key(self.lines, self.table, key)).filter(|line| *line > 0);
        self.findings.error(line.unwrap_or(self.line), self.host.map_or("", |(host, _)| host), what, fix);
    }

    pub(crate) fn only(&mut self, known: &[&str]) {
        for (key, _) in self.table.iter().filter(|(key, _)| !known.contains(key)) {
            if self.findings.is_full() {
                return;
            }
            let line = line_of_key(self.lines, self.table, key);
            self.findings.error(
                line,
                "",
                format!("{} has no key '{key}'", self.title),
                match key {
                    "netmask" | "prefix" if known.contains(&"address") => {
                        "Put the prefix length into the address, as in \"10.0.0.{n}/24\"".to_owned()
                    }
                    "slaves" | "bond-slaves" | "bridge_ports" | "bridge-ports"
                        if known.contains(&"ports") =>
                    {
                        "Write ports".to_owned()
                    }
                    _ if key.contains('-') && known.contains(&"ifupdown") => {
                        format!("Pass it on with ifupdown = \"{key} ...\"")
                    }
                    _ => unknown_name_hint(key, known),
                },
            );
        }
    }

    /// Adds an error if the section lacks this key. `example` is a value for the hint.
    pub(crate) fn needs(&mut self, key: &str, example: &str) {
        if self.item(key).is_none() {
            self.wrong(
                key,
                format!("{} lacks '{key}'", self.title),
                format!("Add a line such as {key} = {example}"),
            );
        }
    }

    fn item(&mut self, key: &str) -> Option<&'a Item> {
        let item = self.table.get(key)?;
        let (Some(by_host), Some((host, all))) = (item.as_table_like(), self.host) else { return Some(item) };
        for (name, _) in by_host.iter().filter(|(name, _)| *name != "default" && !all.contains(name)) {
            let line = line_of_key(self.lines, by_host, name);
            self.findings.error(line, "", format!("[hosts] has no '{name}'"), unknown_name_hint(name, all));
        }
        by_host.get(host).or_else(|| by_host.get("default"))
    }

    /// Reads a string or a list of strings.
    pub(crate) fn texts(&mut self, key: &str) -> Vec<String> {
        let Some(item) = self.item(key) else { return Vec::new() };
        let plain = |value: &Value| match value {
            Value::String(text) if !text.value().contains(char::is_control) => {
                Some(text.value().trim().to_owned())
            }
            Value::Integer(number) => Some(number.value().to_string()),
            Value::Boolean(truth) => Some(truth.value().to_string()),
            _ => None,
        };
        let all = match item.as_value() {
            Some(Value::Array(values)) => values.iter().map(plain).collect(),
            value => value.and_then(plain).map(|text| vec![text]),
        };
        all.unwrap_or_else(|| {
            self.wrong(
                key,
                format!("the value of '{key}' is not a line of text"),
                format!("Write {key} = \"...\""),
            );
            Vec::new()
        })
    }

    /// Like `texts`, but also splits each string at spaces and commas.
    pub(crate) fn words(&mut self, key: &str) -> Vec<String> {
        self.texts(key)
            .join(" ")
            .split([' ', ','])
            .filter(|word| !word.is_empty())
            .map(str::to_owned)
            .collect()
    }

    pub(crate) fn text(&mut self, key: &str) -> Option<String> {
        let mut texts = self.texts(key);
        if texts.len() > 1 {
            self.wrong(key, format!("'{key}' takes one value"), "Remove the others");
        }
        texts.pop()
    }

    /// Reads a string that may contain only letters, digits and `signs`, and cannot be mistaken for a command-line option.
    pub(crate) fn word(&mut self, key: &str, signs: &str) -> Option<String> {
        let text = self.text(key)?;
        if !is_word(&text, signs) {
            self.wrong(
                key,
                format!("'{text}' cannot be the value of '{key}'"),
                format!("Use letters, digits and {signs}"),
            );
        }
        Some(text)
    }

    pub(crate) fn number(&mut self, key: &str, range: RangeInclusive<u64>) -> Option<u64> {
        let text = self.text(key)?;
        let number = text.trim_end_matches('%').parse().ok().filter(|number| range.contains(number));
        if number.is_none() {
            self.wrong(
                key,
                format!("'{key}' cannot be {text}"),
                format!("Give a number from {} to {}", range.start(), range.end()),
            );
        }
        number
    }

    pub(crate) fn flag(&mut self, key: &str) -> bool {
        let Some(text) = self.text(key) else { return false };
        hafen_cib::values::parse_boolean(&text).unwrap_or_else(|| {
            self.wrong(key, format!("'{key}' cannot be {text}"), "Write true or false");
            false
        })
    }
}

pub(crate) fn is_word(text: &str, signs: &str) -> bool {
    !text.is_empty()
        && !text.starts_with(['-', '.'])
        && text.chars().all(|sign| sign.is_ascii_alphanumeric() || signs.contains(sign))
}
