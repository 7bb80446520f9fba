//! A builder for new elements, which appends attributes one by one.

use std::fmt;

use super::NodeId;
use super::arena::{NONE, Span};
use super::document::Document;
use super::names::Symbol;

/// A builder that appends attributes to a new element.
///
/// Unlike [`Document::set_attribute`], it does not check for an existing attribute, so each name must be given only once.
#[derive(Debug)]
pub struct NewElement<'d> {
    document: &'d mut Document,
    node: u32,
    last: u32,
}

/// The interned tag and leading attribute names that many new elements of one document share.
#[derive(Debug, Clone, Copy)]
pub struct Shape<const N: usize> {
    name: Symbol,
    attributes: [Symbol; N],
}

impl Document {
    /// Creates a shape for new elements of this document. Panics if a name is not a valid XML name.
    pub fn shape<const N: usize>(&mut self, name: &str, attributes: [&str; N]) -> Shape<N> {
        let name = self.element_name(name);
        Shape { name, attributes: attributes.map(|attribute| self.attribute_name(attribute)) }
    }

    /// Appends an element of a shape, with the values for the shape's attributes.
    pub fn append_shaped<const N: usize>(
        &mut self,
        parent: NodeId,
        shape: &Shape<N>,
        values: [&str; N],
    ) -> NewElement<'_> {
        let node = self.append_named(parent, shape.name).0;
        let last = self.push_attributes(node, shape.attributes.into_iter().zip(values));
        if self.is_indexed(node) {
            self.index(node);
        }
        NewElement { document: self, node, last }
    }

    /// Appends an element, and returns a builder for its attributes. Panics if `name` is not a valid XML name.
    pub fn append_new(&mut self, parent: NodeId, name: &str) -> NewElement<'_> {
        let node = self.append_element(parent, name).0;
        NewElement { document: self, node, last: NONE }
    }
}

impl NewElement<'_> {
    /// The element's index in the document's arena.
    pub fn node(&self) -> NodeId {
        NodeId(self.node)
    }

    /// Adds an attribute. Panics if `name` is not a valid XML name.
    #[inline]
    pub fn with(self, name: &str, value: &str) -> Self {
        let symbol = self.document.attribute_name(name);
        self.push_text(symbol, name == "id", value)
    }

    fn push_text(self, name: Symbol, is_id: bool, value: &str) -> Self {
        let value = self.document.store(value);
        self.push(name, is_id, value)
    }

    /// Adds an attribute with a formatted value, such as `format_args!("{number}")`. Panics if `name` is not a valid XML name.
    pub fn with_written(self, name: &str, value: fmt::Arguments<'_>) -> Self {
        let symbol = self.document.attribute_name(name);
        let value = self.document.store_written(value);
        self.push(symbol, name == "id", value)
    }

    fn push(mut self, name: Symbol, is_id: bool, value: Span) -> Self {
        debug_assert!(self.document.find_attribute(self.node, name).is_none(), "an attribute is given twice");
        self.last = self.document.push_attribute(self.node, self.last, name, value);
        if is_id && self.document.is_indexed(self.node) {
            self.document.index(self.node);
        }
        self
    }
}
