//! `pure` — the cluster information base (CIB): a lossless, ordered XML tree, its versions and patchsets, and typed views in the
//! terms of Pacemaker's configuration.
//!
//! The tree ([`xml`]) is an arena: node IDs are small and `Copy`, names are interned, and values are ranges of one text buffer.
//! All other modules build on it.

pub mod xml;

pub mod acl;
pub mod catalogue;
pub mod checks;
pub mod fence_options;
pub mod merge;
pub mod metadata;
pub mod old_names;
pub mod options;
pub mod patchset;
pub mod pattern;
pub mod schema;
pub mod secrets;
pub mod text;
pub mod upgrade;
pub mod values;
pub mod views;
pub mod xpath;

#[doc(hidden)]
pub mod fuzzing;

mod cib;
mod digest;
mod edit;
mod pairs;

pub use cib::{Cib, CibError, DC_VERSION, FEATURE_SET, SCHEMA, Version};
pub use digest::hexadecimal;
pub use edit::EditError;
pub use pairs::{PairIds, PairSet, free_id};
pub use patchset::{PatchError, Patchset};
pub use xml::{Document, Element, NodeId, ParseError, ParseErrorKind};
