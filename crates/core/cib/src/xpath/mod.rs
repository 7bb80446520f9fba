//! XPath 1.0 over a document, as used by agents, tools, alerts and ACLs.
//!
//! Supported are all axes except `namespace::`, `following::` and `preceding::`; the node tests `NAME`, `*` and `node()`;
//! predicates; all operators; and the core functions except `id()` (which needs a DTD), `lang()` and `namespace-uri()`. Text and
//! comments are not nodes here. Unsupported syntax (variables, prefixes, other node tests and functions) is an error, never an
//! empty result. Source: XML Path Language (XPath) Version 1.0, W3C, 1999.

mod error;
mod evaluate;
mod functions;
mod lexer;
mod node;
mod parser;
mod syntax;
mod value;

pub use error::{XPathError, XPathErrorKind};
pub use node::XPathNode;
pub use value::XPathValue;

use crate::xml::{Document, Element};
use syntax::Expression;

/// A parsed XPath expression.
#[derive(Debug, Clone)]
pub struct XPath {
    source: String,
    expression: Expression,
}

impl XPath {
    /// Parses an expression.
    ///
    /// # Errors
    ///
    /// The expression is invalid or unsupported. The error has the position.
    pub fn parse(source: &str) -> Result<XPath, XPathError> {
        let expression = parser::parse(source)?;
        Ok(XPath { source: source.to_owned(), expression })
    }

    /// Evaluates the expression, with the document's root as context.
    ///
    /// # Errors
    ///
    /// [`XPathErrorKind::TooExpensive`], or a type error such as a string where nodes are required.
    pub fn evaluate<'a>(&self, document: &'a Document) -> Result<XPathValue<'a>, XPathError> {
        evaluate::evaluate(&self.expression, document).map_err(|kind| XPathError {
            source: self.source.clone(),
            position: None,
            kind,
        })
    }

    /// Returns the nodes that the expression selects, in document order.
    ///
    /// # Errors
    ///
    /// Those of [`XPath::evaluate`], and [`XPathErrorKind::NotNodes`] if the result is not a node set.
    pub fn select<'a>(&self, document: &'a Document) -> Result<Vec<XPathNode<'a>>, XPathError> {
        match self.evaluate(document)? {
            XPathValue::Nodes(nodes) => Ok(nodes),
            _ => Err(XPathError {
                source: self.source.clone(),
                position: None,
                kind: XPathErrorKind::NotNodes,
            }),
        }
    }

    /// Like [`XPath::select`], but returns only the elements.
    pub fn elements<'a>(&self, document: &'a Document) -> Result<Vec<Element<'a>>, XPathError> {
        let element = |node| match node {
            XPathNode::Element(element) => Some(element),
            XPathNode::Root(_) | XPathNode::Attribute(..) => None,
        };
        Ok(self.select(document)?.into_iter().filter_map(element).collect())
    }
}

#[cfg(test)]
mod tests;
