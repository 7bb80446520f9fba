//! The ordered XML tree: parsing, reading, editing and writing.
//!
//! The tree preserves elements, attribute order, comments, processing instructions, text and CDATA, whether or not the CIB's
//! schema allows them. It does not preserve whitespace between elements (output is indented by two spaces), the kind of quotes,
//! or the choice between `<a/>` and `<a></a>`.

pub(crate) mod arena;
mod attributes;
mod build;
mod chars;
mod document;
mod edit;
mod element;
mod error;
mod escape;
mod hash;
mod ids;
mod limits;
mod names;
mod parse;
mod scan;
mod write;

pub use build::{NewElement, Shape};
pub use chars::is_name;
pub use document::Document;
pub use element::{Attributes, Children, Descendants, Element};
pub use error::{ParseError, ParseErrorKind};
pub use escape::{escaped_content, escaped_value, push_escaped_value};
pub(crate) use ids::is_id_reference;
pub use limits::Limits;

/// A handle of a node in one [`Document`]. It is valid until that node is removed, and may then be reused for a new node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeId(pub(crate) u32);

#[cfg(test)]
mod tests;
