//! Updates of transient attributes.

use serde::{Deserialize, Serialize};

use crate::view::HostId;

/// An update of a transient attribute as attrd understands it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributeUpdate {
    /// Whose attribute.
    pub host: HostId,
    /// Its name.
    pub name: String,
    /// What becomes of its value.
    pub value: ValueUpdate,
    /// How long values of this attribute wait from now on, in milliseconds; nothing: as long as before, else not.
    pub dampen_ms: Option<u64>,
}

/// What an update does to a value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueUpdate {
    /// Set it; `value++` and `value+=2` add to a number.
    Set(String),
    /// Delete it.
    Delete,
    /// Leave it, and let a waiting value count after the new time.
    Keep,
}

/// A value of a transient attribute that waits for further changes.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Damped {
    /// The value; nothing: it is to be deleted.
    pub value: Option<String>,
    /// How long it waits, in milliseconds.
    pub wait_ms: u64,
}
