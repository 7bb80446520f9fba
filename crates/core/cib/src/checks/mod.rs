//! Checks of a configuration before it is used: references, IDs, values and structure.
//!
//! Each finding has a problem, a line number and a hint.

mod devices;
mod fallbacks;
mod fencing;
mod old_names;
mod quorum;
mod references;
mod structure;
mod values;

pub use fencing::watchdog_resets_after_ms;
pub use values::wrong_values;

use std::fmt;

use hafen_fix::{Fix, Hint};

use crate::cib::Cib;
use crate::options::canonical_property;
use crate::xml::Element;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The configuration works, but probably not as intended.
    Warning,
    /// The configuration works as written, but a failure could cause data loss or a full outage. Verification fails, but the
    /// change is accepted: the next change may fix it, or the administrator may intend it.
    Unsafe,
    /// Part of the configuration would be ignored, or is ambiguous.
    Error,
}

/// A problem in a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub severity: Severity,
    /// The ID of the element or of its nearest ancestor with an ID. Empty if there is none.
    pub id: String,
    /// The source line, or 0 for an element that was not parsed from text.
    pub line: u32,
    pub problem: String,
    /// A hint on how to fix the problem.
    pub hint: String,
    pub remedy: Option<Fix>,
    /// The fence device that a finding about a parameter, a placement or a fencing level concerns.
    pub device: Option<String>,
}

impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let severity = match self.severity {
            Severity::Warning => "warning",
            Severity::Unsafe | Severity::Error => "error",
        };
        if self.line > 0 {
            write!(formatter, "line {}: ", self.line)?;
        }
        write!(formatter, "{severity}: {}; {}", self.problem, self.hint)
    }
}

/// Checks a configuration, and returns the findings in source order.
pub fn check(cib: &Cib) -> Vec<Finding> {
    let mut checker = Checker { cib, findings: Vec::new() };
    structure::check(&mut checker);
    references::check(&mut checker);
    values::check(&mut checker);
    devices::check(&mut checker);
    fencing::check(&mut checker);
    quorum::check(&mut checker);
    fallbacks::check(&mut checker);
    old_names::check(&mut checker);
    checker.in_order()
}

/// Returns only the errors of [`check`]. Skips the checks that cannot produce an error.
pub fn errors(cib: &Cib) -> Vec<Finding> {
    let mut checker = Checker { cib, findings: Vec::new() };
    structure::check(&mut checker);
    references::check(&mut checker);
    values::check(&mut checker);
    devices::check(&mut checker);
    fencing::watchdog(&mut checker);
    checker.findings.retain(|finding| finding.severity == Severity::Error);
    checker.in_order()
}

/// Checks only names, values and references. Skips the cluster-wide checks of fencing and quorum.
#[must_use]
pub fn check_writing(cib: &Cib) -> Vec<Finding> {
    let mut checker = Checker { cib, findings: Vec::new() };
    structure::check(&mut checker);
    references::check(&mut checker);
    values::check(&mut checker);
    fallbacks::check(&mut checker);
    old_names::check(&mut checker);
    checker.findings
}

/// Checks only for values that are truncated or replaced by a default.
#[must_use]
pub fn check_fallbacks(cib: &Cib) -> Vec<Finding> {
    let mut checker = Checker { cib, findings: Vec::new() };
    fallbacks::check(&mut checker);
    checker.findings
}

/// Checks only `stonith-watchdog-timeout`, for hosts that notice their loss of quorum `quorum_known_ms` after the others have
/// lost them. [`check`] assumes no quorum device, and uses 0.
#[must_use]
pub fn check_watchdog(cib: &Cib, quorum_known_ms: u64) -> Option<Finding> {
    let mut checker = Checker { cib, findings: Vec::new() };
    fencing::watchdog_in(&mut checker, quorum_known_ms);
    checker.findings.pop()
}

/// Checks only whether two hosts would fence each other at the same moment.
#[must_use]
pub fn check_fence_race(cib: &Cib) -> Option<Finding> {
    let mut checker = Checker { cib, findings: Vec::new() };
    quorum::double_shoot(&mut checker);
    checker.findings.pop()
}

struct Checker<'a> {
    cib: &'a Cib,
    findings: Vec<Finding>,
}

impl<'a> Checker<'a> {
    /// Returns the findings in source order.
    fn in_order(mut self) -> Vec<Finding> {
        self.findings.sort_by(|a, b| (a.line, &a.id, &a.problem).cmp(&(b.line, &b.id, &b.problem)));
        self.findings
    }

    fn error(&mut self, element: Element<'_>, problem: String, hint: impl Into<Hint>) {
        self.add(Severity::Error, element, problem, hint);
    }

    fn warning(&mut self, element: Element<'_>, problem: String, hint: impl Into<Hint>) {
        self.add(Severity::Warning, element, problem, hint);
    }

    fn unsafe_(&mut self, element: Element<'_>, problem: String, hint: impl Into<Hint>) {
        self.add(Severity::Unsafe, element, problem, hint);
    }

    /// Returns the nvpair that sets a property, or the enclosing section if it is not set.
    fn property_element(&self, name: &str) -> Option<Element<'a>> {
        let section = self.cib.crm_config().or_else(|| self.cib.configuration())?;
        let set = section.descendants().find(|element| {
            element.name() == "nvpair"
                && element.attribute("name").is_some_and(|found| canonical_property(found) == name)
        });
        Some(set.unwrap_or(section))
    }

    fn add(&mut self, severity: Severity, element: Element<'_>, problem: String, hint: impl Into<Hint>) {
        let with_id = std::iter::successors(Some(element), |element| element.parent()).find_map(Element::id);
        let id = with_id.unwrap_or("").to_string();
        let Hint { text: hint, remedy } = hint.into();
        self.findings.push(Finding {
            severity,
            id,
            line: element.line(),
            problem,
            hint,
            remedy,
            device: None,
        });
    }

    fn device_error(&mut self, device: &str, element: Element<'_>, problem: String, hint: impl Into<Hint>) {
        self.error(element, problem, hint);
        self.assign_last_to(device);
    }

    fn device_warning(&mut self, device: &str, element: Element<'_>, problem: String, hint: impl Into<Hint>) {
        self.warning(element, problem, hint);
        self.assign_last_to(device);
    }

    fn assign_last_to(&mut self, device: &str) {
        if let Some(finding) = self.findings.last_mut() {
            finding.device = Some(device.to_owned());
        }
    }

    /// The elements of the configuration in document order.
    fn elements(&self) -> impl Iterator<Item = Element<'a>> + use<'a> {
        self.cib.configuration().into_iter().flat_map(|configuration| configuration.descendants())
    }
}

/// `<name id="...">`, for messages.
fn named(element: Element<'_>) -> String {
    match element.id() {
        Some(id) => format!("<{} id=\"{id}\">", element.name()),
        None => format!("<{}>", element.name()),
    }
}

/// Formats the first few names and the number of remaining ones.
fn several(names: &[&str]) -> String {
    const SHOWN_MAXIMUM: usize = 3;
    let shown: Vec<String> = names.iter().take(SHOWN_MAXIMUM).map(|name| format!("`{name}`")).collect();
    match names.len().saturating_sub(SHOWN_MAXIMUM) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Returns a hint that suggests the known name closest to `word`, or `otherwise` if none is close.
fn nearest(word: &str, known: &[&str], otherwise: &str) -> String {
    const DISTANCE_MAXIMUM: usize = 3;
    let best = known.iter().map(|candidate| (distance(word, candidate), candidate)).min();
    match best {
        Some((distance, candidate)) if distance <= DISTANCE_MAXIMUM.min(word.chars().count() / 2) => {
            format!("did you mean `{candidate}`?")
        }
        _ => otherwise.to_string(),
    }
}

/// Returns the Levenshtein distance, or `usize::MAX` if a string has more than 64 characters.
fn distance(a: &str, b: &str) -> usize {
    const LETTERS_MAXIMUM: usize = 64;
    let (a, b): (Vec<char>, Vec<char>) = (a.chars().collect(), b.chars().collect());
    if a.len().max(b.len()) > LETTERS_MAXIMUM {
        return usize::MAX;
    }
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.iter().enumerate() {
        let mut diagonal = std::mem::replace(&mut row[0], i + 1);
        for (j, y) in b.iter().enumerate() {
            let cost = (diagonal + usize::from(x != y)).min(row[j] + 1).min(row[j + 1] + 1);
            diagonal = std::mem::replace(&mut row[j + 1], cost);
        }
    }
    row[b.len()]
}

#[cfg(test)]
mod tests;
