//! Updates of transient attributes.

use serde::{Deserialize, Serialize};

use crate::view::HostId;

/// An update of a transient attribute, with the semantics of attrd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributeUpdate {
    pub host: HostId,
    pub name: String,
    pub value: ValueUpdate,
    /// The attribute's new dampening. `None` keeps the current one, if any.
    pub dampen_ms: Option<u64>,
}

/// The effect of an update on the attribute's value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueUpdate {
    /// Sets the value. `value++` and `value+=2` add to a number.
    Set(String),
    Delete,
    /// Keeps the value. A pending value takes effect after the new dampening.
    Keep,
}

/// A pending value of a transient attribute: dampening delays it in case of further changes.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Damped {
    /// The value, or `None` for a pending deletion.
    pub value: Option<String>,
    /// The dampening delay.
    pub wait_ms: u64,
}
