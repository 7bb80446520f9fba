//! Texts that release 0.1.0 sends and reads in the facts of a host. They are part of the protocol, so their wording must not change.

use crate::facts::Content;

impl Content {
    /// A file system or other data, by the type that `blkid` reports.
    #[must_use]
    pub fn data(kind: &str) -> Self {
        Self::Other(format!("data ({kind})"))
    }
}
