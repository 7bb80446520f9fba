//! A parsed statement.

use crate::draft::Draft;
use crate::grammar::StatementKeyword;
use crate::text::Span;

/// The kind of object that a reference must name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReferenceKind {
    /// A resource, or a tag of resources.
    Resource,
    /// A resource template.
    Template,
    /// An ACL role.
    Role,
    /// An attribute list, or an object that has one.
    List,
}

/// A reference to an object that must exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    pub id: String,
    pub kind: ReferenceKind,
    pub span: Span,
}

/// A statement of the language: one object, or values of a set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    /// The grammar entry of the statement's keyword.
    pub word: &'static StatementKeyword,
    pub span: Span,
    /// The object's name and its position. Option sets may have none.
    pub name: Option<(String, Span)>,
    /// The element to create.
    pub draft: Draft,
    /// The objects that must exist for this statement.
    pub references: Vec<Reference>,
}

impl Statement {
    /// The object's name.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        self.name.as_ref().map(|(id, _)| id.as_str())
    }
}
