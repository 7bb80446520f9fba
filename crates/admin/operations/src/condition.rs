//! Health levels for display.

use serde::Serialize;

/// The health of an object, ordered from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// Normal, and not worth mentioning.
    #[default]
    Plain,
    /// Off on purpose.
    Idle,
    /// Working.
    Good,
    /// An operation is in progress.
    Busy,
    /// Needs attention, but not urgently.
    Warn,
    /// Broken.
    Wrong,
}

impl Condition {
    /// The marker before a line, for terminals without colour and colour-blind users.
    #[must_use]
    pub fn sign(self) -> &'static str {
        match self {
            Condition::Wrong => "!",
            Condition::Warn => "*",
            Condition::Busy => "~",
            Condition::Plain | Condition::Idle | Condition::Good => " ",
        }
    }
}
