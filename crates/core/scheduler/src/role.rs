//! Roles of resources.

/// A resource's current or intended role on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    #[default]
    Unknown,
    Stopped,
    Started,
    Unpromoted,
    Promoted,
}

impl Role {
    /// Parses a role. Accepts the legacy names `Master` and `Slave`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Role> {
        let is = |word: &str| text.eq_ignore_ascii_case(word);
        if is("Stopped") {
            Some(Role::Stopped)
        } else if is("Started") {
            Some(Role::Started)
        } else if is("Unpromoted") || is("Slave") {
            Some(Role::Unpromoted)
        } else if is("Promoted") || is("Master") {
            Some(Role::Promoted)
        } else {
            None
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Role::Unknown => "Unknown",
            Role::Stopped => "Stopped",
            Role::Started => "Started",
            Role::Unpromoted => "Unpromoted",
            Role::Promoted => "Promoted",
        }
    }

    #[must_use]
    pub fn is_active(self) -> bool {
        self > Role::Stopped
    }
}
