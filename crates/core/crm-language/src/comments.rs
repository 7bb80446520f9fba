//! Comments in crm text. Those before a statement belong to its object, and are stored in its element.

use hafen_cib::{Cib, Document, Element, NodeId};

const MARK: char = '#';
/// Sections whose sets of options are changed value by value.
const SECTIONS_OF_SETS: [&str; 3] = ["crm_config", "rsc_defaults", "op_defaults"];
/// The section that is a single object in the crm language.
const FENCING: &str = "fencing-topology";

/// Joins a comment with continuation lines into one line, as crmsh does.
pub(crate) fn joined(text: &str) -> String {
    let parts = text.lines().map(|line| line.trim_end().trim_end_matches('\\').trim());
    parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Converts a line of an XML comment to a crm comment.
fn marked(line: &str) -> String {
    let line = line.trim();
    if line.starts_with(MARK) { line.to_string() } else { format!("{MARK} {line}") }
}

/// Returns the comments directly inside an element, in crm syntax.
pub(crate) fn of(element: Element<'_>) -> Vec<String> {
    element.comments().flat_map(|text| dashes(text).lines().map(marked).collect::<Vec<_>>()).collect()
}

/// Restores `--`, which is stored as `- -` because an XML comment cannot contain it.
fn dashes(text: &str) -> String {
    let mut text = text.to_string();
    while text.contains("- -") {
        text = text.replace("- -", "--");
    }
    text
}

/// Replaces the comments of an element.
pub(crate) fn put(document: &mut Document, node: NodeId, comments: &[String]) {
    if of(document.element(node)) != comments {
        document.set_comments(node, comments);
    }
}

/// Returns the elements that are merged value by value. That merge does not carry their comments along.
fn holders(cib: &Cib) -> Vec<Element<'_>> {
    let sets = SECTIONS_OF_SETS.iter().filter_map(|section| cib.section(section));
    sets.flat_map(Element::children).chain(cib.section(FENCING)).collect()
}

/// Copies the comments of option sets and the fencing topology from `ours` to `theirs` if they differ from `base`.
/// [`hafen_cib::merge::merge`] handles the comments of all other objects.
pub fn merge_comments(base: &Cib, ours: &Cib, theirs: &mut Cib) {
    let is_one = |one: Element<'_>, other: Element<'_>| one.name() == other.name() && one.id() == other.id();
    for holder in holders(ours) {
        let comments = of(holder);
        let before = holders(base).into_iter().find(|before| is_one(*before, holder)).map(of);
        if before.unwrap_or_default() == comments {
            continue;
        }
        let found = holders(theirs).into_iter().find(|found| is_one(*found, holder)).map(Element::node);
        if let Some(found) = found {
            put(theirs.document_mut(), found, &comments);
        }
    }
}

/// Returns the line number of the first comment after the last statement. Such a comment belongs to no object and is not kept.
#[must_use]
pub fn loose_comment(text: &str) -> Option<usize> {
    let end = crate::text::lines(text, &mut Vec::new()).last().map_or(0, |line| line.span.end);
    let rest = text.get(end..)?;
    let at = rest.lines().position(|line| line.trim_start().starts_with(MARK))?;
    Some(text.get(..end)?.matches('\n').count() + at + 1)
}
