//! Pure. The crm language: parses text into statements, applies statements to a CIB, and converts a CIB to text.
//!
//! [`parse`] reads a whole text and reports all errors with their positions. [`apply`] validates the statements against a CIB and
//! changes it, or reports errors and changes nothing. [`show`] writes text that reproduces the configuration, and falls back to
//! `xml` where the language has no syntax. [`grammar`] has the table of keywords with their help texts.

mod apply;
mod change;
mod check;
mod comments;
mod complete;
mod delete;
mod diagnostic;
mod draft;
#[doc(hidden)]
pub mod fuzzing;
pub mod grammar;
mod graph;
mod options;
mod parse;
mod pasted;
mod references;
mod rewrite;
mod set;
mod shortcuts;
mod show;
mod statement;
mod text;

pub use apply::{Mode, apply, renamed_meta};
pub use change::{ChangeError, GroupPosition, add_to_group, remove_from_group, rename};
pub use comments::{loose_comment, merge_comments};
pub use complete::{CANDIDATES_MAXIMUM, Candidate, Catalogue, Completion, complete, full_agent};
pub use delete::{DeleteEffects, delete};
pub use diagnostic::{DIAGNOSTICS_MAXIMUM, Diagnostic, nearest, wrong_encoding};
pub use draft::{Draft, Id, MEMBER};
pub use graph::graph;
pub use options::to_stored_options;
pub use parse::parse;
pub use pasted::plain_text;
pub use rewrite::{RewriteEffects, RewriteError, rewrite};
pub use set::{SetError, set};
pub use show::{
    Changes, Filter, FilterError, Object, changes, difference, is_pattern, matches, objects, show, show_json,
    show_object, show_xml,
};
pub use statement::{Reference, ReferenceKind, Statement};
pub use text::{Span, TEXT_BYTES_MAXIMUM};
