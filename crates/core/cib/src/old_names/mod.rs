//! Translates deprecated names from OpenAIS and Heartbeat, as found in books and old clusters, to their current equivalents.
//!
//! Only names with an exact equivalent are replaced; the rest get advice. The schema upgrade (`crate::upgrade`) is separate, because it
//! must match Pacemaker's byte for byte.

mod table;
mod translator;

use std::fmt;

use crate::cib::Cib;
pub use table::RenamedParameter;
use table::{AGENTS, Change};
use translator::Translator;

/// A deprecated name that was translated, or that needs manual work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TranslationNote {
    /// The source line, or 0 for an element that was not parsed from text.
    pub line: u32,
    /// The ID of the element.
    pub id: String,
    /// The deprecated name with its kind, such as "the agent ocf:heartbeat:pingd".
    pub was: String,
    /// The current equivalent.
    pub today: String,
    /// Whether the name was translated. Otherwise the element is unchanged.
    pub done: bool,
    /// If translated, why the behaviour is the same. Otherwise, the manual steps.
    pub why: String,
}

impl fmt::Display for TranslationNote {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(formatter, "line {}: ", self.line)?;
        }
        let Self { id, was, today, why, .. } = self;
        if self.done {
            write!(formatter, "`{id}`: {was} is now {today}: {why}")
        } else {
            write!(formatter, "`{id}`: {was}, {today} today, is left as it is: {why}")
        }
    }
}

/// Returns the CIB with current names, and a note for each deprecated name, in source order. IDs, and names that are not in the
/// table, are kept. Translating again changes nothing.
pub fn translate(cib: &Cib) -> (Cib, Vec<TranslationNote>) {
    let mut translator = Translator { cib: cib.clone(), notes: Vec::new() };
    translator.agents();
    translator.parameters();
    translator.meta();
    translator.properties();
    let Translator { cib, mut notes } = translator;
    notes.sort_by(|a, b| (a.line, &a.id).cmp(&(b.line, &b.id)));
    (cib, notes)
}

/// Whether an agent is deprecated, so that [`translate`] produces a note for it.
pub fn is_old(agent: &str) -> bool {
    AGENTS.iter().any(|entry| entry.old == agent)
}

/// Returns the automatic replacement of a deprecated agent, with its renamed parameters, or `None` if there is none.
pub fn exchanged(agent: &str) -> Option<(&'static str, &'static [RenamedParameter])> {
    AGENTS.iter().find(|entry| entry.old == agent).and_then(|entry| match &entry.change {
        Change::Exchange(exchange) => Some((entry.today, exchange.renamed)),
        Change::ByHand(_) => None,
    })
}

#[cfg(test)]
mod tests;
