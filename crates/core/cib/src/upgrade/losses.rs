//! Messages about effective settings that a schema upgrade drops.

use std::fmt;

use super::Upgrader;
use crate::cib::SCHEMA;
use crate::xml::NodeId;

/// A setting that had an effect, and that an upgrade drops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DroppedSetting {
    /// The source line, or 0 for an element that was not parsed from text.
    pub line: u32,
    /// The ID of the element.
    pub id: String,
    /// A description of the dropped setting.
    pub what: String,
    pub why: String,
    /// A hint on how to keep the effect. Empty if the setting is dropped only because another one is.
    pub hint: String,
}

impl fmt::Display for DroppedSetting {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { line, what, why, hint, .. } = self;
        if *line > 0 {
            write!(formatter, "line {line}: ")?;
        }
        write!(formatter, "the upgrade to {SCHEMA} drops {what}: {why}")?;
        if hint.is_empty() { Ok(()) } else { write!(formatter, ". To keep its effect, {hint}") }
    }
}

impl Upgrader<'_> {
    /// Records that an element is dropped.
    pub(super) fn lose(&mut self, node: NodeId, why: &str, hint: &str) {
        let element = self.element(node);
        let id = element.id().or(element.attribute("id-ref")).unwrap_or_default();
        let what = match element.name() {
            "nvpair" => format!("`{}` (`{id}`)", element.attribute("name").unwrap_or_default()),
            name if id.is_empty() => format!("<{name}>"),
            name => format!("<{name} id=\"{id}\">"),
        };
        self.lose_part(node, what, why, hint);
    }

    /// Records that a part of an element is dropped.
    pub(super) fn lose_part(&mut self, node: NodeId, what: String, why: &str, hint: &str) {
        let element = self.element(node);
        let (line, id) = (element.line(), element.id().unwrap_or_default().to_owned());
        self.losses.push(DroppedSetting { line, id, what, why: why.to_owned(), hint: hint.to_owned() });
    }
}
