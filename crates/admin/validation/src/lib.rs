//! Shell: checks a configuration or a change of it, also against the agents of this host. `crm_verify`, the crm shell and
//! the web console share it.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod agents;
mod catalogue;
pub mod editors;
pub mod fence_metadata;
mod findings;
pub mod own_agents;
pub mod primitives;
pub mod tags;
pub mod verify;

pub use catalogue::Installed;
pub use findings::values::misread_values;
pub use findings::{Findings, new_errors};
