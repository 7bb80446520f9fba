//! The message with which an operator acknowledges alarms and fencings.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// An operator's acknowledgement, which removes alarms or finished fencings from the status.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Acknowledgement {
    /// The resources whose alarms are acknowledged.
    #[serde(default)]
    pub alarms: BTreeSet<String>,
    /// The names of the hosts whose finished fencings are erased.
    #[serde(default)]
    pub fencings: BTreeSet<String>,
    /// The operator, for the record.
    pub origin: String,
    /// Time of the acknowledgement, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}
