//! The storage of a document: slots for nodes and attributes, and one text buffer.

use super::names::Symbol;

/// The null index for nodes and attributes.
pub(crate) const NONE: u32 = u32::MAX;

/// A range of the text buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Span {
    pub(crate) start: u32,
    pub(crate) length: u32,
}

impl Span {
    pub(crate) fn new(start: usize, end: usize) -> Span {
        Span { start: start as u32, length: (end - start) as u32 }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The parent of the root element and of the comments outside it. Always slot 0.
    Document,
    /// `<?xml ...?>`. Its text is the content between `<?` and `?>`.
    Declaration,
    Element,
    Text,
    CData,
    Comment,
    Instruction,
    /// A slot on the free list.
    Free,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Node {
    pub(crate) kind: Kind,
    /// Whether [`super::document::Document::hashes`] has the subtree's hash. If not, no ancestor's hash is cached either.
    pub(crate) hashed: bool,
    pub(crate) name: Symbol,
    /// The content of any node other than an element.
    pub(crate) text: Span,
    /// The first attribute of an element.
    pub(crate) attributes: u32,
    /// The source line, or 0 for a node created by an edit.
    pub(crate) line: u32,
    pub(crate) parent: u32,
    pub(crate) previous: u32,
    pub(crate) next: u32,
    pub(crate) first_child: u32,
    pub(crate) last_child: u32,
}

impl Node {
    pub(crate) fn new(kind: Kind, line: u32) -> Node {
        Node {
            kind,
            hashed: false,
            name: Symbol(0),
            text: Span::default(),
            attributes: NONE,
            line,
            parent: NONE,
            previous: NONE,
            next: NONE,
            first_child: NONE,
            last_child: NONE,
        }
    }
}

/// An attribute, as a link in its element's chain.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Attribute {
    pub(crate) name: Symbol,
    pub(crate) value: Span,
    pub(crate) next: u32,
}
