//! The difference between two configurations, in crm syntax.

use std::collections::BTreeMap;

use hafen_cib::Cib;

use super::{Context, Filter, Object, objects, show};

/// A formatted statement. `name` has the leading words that identify its object.
struct FormattedStatement {
    name: String,
    comments: Vec<String>,
    lines: Vec<String>,
}

impl FormattedStatement {
    /// Returns all lines, comments first. Used for a new or deleted object.
    fn all(&self) -> impl Iterator<Item = &String> {
        self.comments.iter().chain(&self.lines)
    }

    /// Returns all lines, with the statement's first line before the comments.
    fn by_head(&self) -> Vec<String> {
        let (head, rest) = self.lines.split_at(self.lines.len().min(1));
        [head, &self.comments, rest].concat()
    }
}

/// Returns a line diff of two configurations, empty if they are equal. `-` marks a removed line and `+` an added one. An unmarked
/// line names the object that they belong to.
#[must_use]
pub fn difference(before: &Cib, after: &Cib) -> String {
    let formatted = |cib: &Cib| statements(&show(cib, &Filter::default()));
    let (before, after) = (formatted(before), formatted(after));
    let find = |all: &'_ [FormattedStatement], name: &str| all.iter().position(|one| one.name == name);
    let mut text = String::new();
    for new in &after {
        match find(&before, &new.name).and_then(|at| before.get(at)) {
            None => new.all().for_each(|line| add(&mut text, '+', line)),
            Some(old) if old.lines == new.lines && old.comments == new.comments => {}
            Some(old) => changed(&mut text, &old.by_head(), &new.by_head()),
        }
    }
    for old in before.iter().filter(|old| find(&after, &old.name).is_none()) {
        old.all().for_each(|line| add(&mut text, '-', line));
    }
    text
}

/// The objects in which two configurations differ.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Changes {
    /// IDs of new and modified objects.
    pub changed: Vec<String>,
    /// Deleted objects, as (statement keyword, ID).
    pub deleted: Vec<(&'static str, String)>,
}

/// Compares two configurations object by object.
#[must_use]
pub fn changes(before: &Cib, after: &Cib) -> Changes {
    let formatted = |cib: &Cib| -> BTreeMap<(&'static str, String), String> {
        let context = Context::of(cib);
        let text = |object: &Object<'_>| {
            object.comments().join("\n") + "\n" + &object.text(&context, &Filter::default())
        };
        objects(cib).iter().map(|object| ((object.word, object.id.clone()), text(object))).collect()
    };
    let (before, after) = (formatted(before), formatted(after));
    let changed = after.iter().filter(|(name, text)| before.get(*name) != Some(*text));
    let deleted = before.keys().filter(|name| !after.contains_key(*name));
    Changes { changed: changed.map(|((_, id), _)| id.clone()).collect(), deleted: deleted.cloned().collect() }
}

fn add(text: &mut String, mark: char, line: &str) {
    text.push(mark);
    text.push(' ');
    text.push_str(line);
    text.push('\n');
}

/// Writes the lines that only one version has, below the first line, which names the object.
fn changed(text: &mut String, old: &[String], new: &[String]) {
    let only = |these: &[String], others: &[String]| -> Vec<String> {
        these.iter().filter(|line| !others.contains(line)).cloned().collect()
    };
    let (mut gone, mut come) = (only(old, new), only(new, old));
    if gone.is_empty() && come.is_empty() {
        // Only the order of the lines differs.
        (gone, come) = (old.to_vec(), new.to_vec());
    }
    if let (Some(head), Some(first)) = (new.first(), old.first())
        && head == first
        && !come.contains(head)
    {
        add(text, ' ', head);
    }
    gone.iter().for_each(|line| add(text, '-', line));
    come.iter().for_each(|line| add(text, '+', line));
}

/// Splits a text into statements. A `\` at the end of a line continues the statement.
fn statements(text: &str) -> Vec<FormattedStatement> {
    let mut found: Vec<FormattedStatement> = Vec::new();
    let mut goes_on = false;
    let mut comments = Vec::new();
    for line in text.lines() {
        if !goes_on && line.starts_with('#') {
            comments.push(line.to_string());
            continue;
        }
        let written = line.strip_suffix('\\').map_or(line, str::trim_end).replace('\t', "  ");
        match found.last_mut().filter(|_| goes_on) {
            Some(formatted) => formatted.lines.push(written),
            None => {
                // The ID of an `xml` statement is its third word.
                let count = if written.starts_with("xml ") { 3 } else { 2 };
                let name = written.split_whitespace().take(count).collect::<Vec<_>>().join(" ");
                found.push(FormattedStatement {
                    name,
                    comments: std::mem::take(&mut comments),
                    lines: vec![written],
                });
            }
        }
        goes_on = line.ends_with('\\');
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(text: &str) -> Cib {
        let mut cib = Cib::new();
        let statements = crate::parse(text).expect("a text");
        crate::apply(&mut cib, &statements, crate::Mode::Update).expect("it fits");
        cib
    }

    #[test]
    fn additions_and_removals_are_shown_by_line() {
        let before = cib("primitive a Dummy params fake=1 op monitor interval=10s\nprimitive b Dummy\n\
            primitive c Dummy\ngroup g b c\nproperty batch-limit=3\n");
        let after = cib("primitive a Dummy params fake=1 op monitor interval=20s\nprimitive b Dummy\n\
            primitive c Dummy\ngroup g c b\nproperty batch-limit=4 priority=x\nprimitive d stonith:null\n");
        let expected = "  primitive a Dummy\n-   op monitor interval=10s\n+   op monitor interval=20s\n\
            + primitive d stonith:null\n- group g b c\n+ group g c b\n  property cib-bootstrap-options:\n\
            -   batch-limit=3\n+   batch-limit=4\n+   priority=x\n";
        assert_eq!(difference(&before, &after), expected);
        assert_eq!(difference(&after, &after), "");
        assert!(difference(&after, &before).contains("- primitive d stonith:null\n"));
        let changes = changes(&after, &before);
        assert_eq!(changes.changed, ["g", "a", "cib-bootstrap-options"]);
        assert_eq!(changes.deleted, [("primitive", "d".to_string())]);
    }
}
