//! Warns about deprecated names from OpenAIS and Heartbeat, with the current name and how to translate each.

use hafen_fix::Fix;

use super::{Checker, Finding, Severity};
use crate::old_names::translate;

pub(super) fn check(checker: &mut Checker<'_>) {
    let (_, notes) = translate(checker.cib);
    checker.findings.extend(notes.into_iter().map(|note| Finding {
        severity: Severity::Warning,
        problem: format!("`{}` has {}, which is {} today", note.id, note.was, note.today),
        hint: if note.done { format!("{} does it: {}", Fix::Translate, note.why) } else { note.why },
        remedy: note.done.then_some(Fix::Translate),
        device: None,
        id: note.id,
        line: note.line,
    }));
}
