//! Errors in parsing or evaluating an XPath expression.

use std::fmt;

/// An error in parsing or evaluating an expression, with its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct XPathError {
    /// The expression.
    pub source: String,
    /// The byte offset in the expression, if known.
    pub position: Option<usize>,
    pub kind: XPathErrorKind,
}

/// The kind of an XPath error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum XPathErrorKind {
    /// A character that starts no token.
    #[error("'{0}' has no meaning here")]
    Character(char),
    /// An unterminated string literal.
    #[error("a quoted text does not end")]
    Quote,
    /// An unexpected token.
    #[error("{expected} is expected, not {found}")]
    Unexpected { expected: &'static str, found: String },
    /// An unsupported axis.
    #[error("the axis {0}:: is not supported")]
    Axis(String),
    /// An unsupported function.
    #[error("the function {0}() is not supported")]
    Function(String),
    /// An unsupported node test.
    #[error("the node test {0}() is not supported")]
    NodeTest(String),
    /// A function with too many or too few arguments.
    #[error("{name}() does not take {given} arguments")]
    Arguments {
        name: &'static str,
        /// The number of arguments given.
        given: usize,
    },
    /// A namespace prefix. A CIB has no namespaces.
    #[error("names with a prefix are not supported")]
    Prefix,
    /// References to variables.
    #[error("variables are not supported")]
    Variable,
    /// The nesting exceeds the depth limit.
    #[error("it is nested too deeply, or has more than 1000 operators")]
    Depth,
    /// A string, number or boolean where a node set is required.
    #[error("it selects no nodes, but gives a value")]
    NotNodes,
    /// The evaluation would visit too many nodes.
    #[error("it takes too long on this CIB")]
    TooExpensive,
}

impl XPathError {
    /// Whether the expression may be valid XPath, but is unsupported or exceeds a limit.
    #[must_use]
    pub fn is_unsupported(&self) -> bool {
        use XPathErrorKind as Kind;
        matches!(
            self.kind,
            Kind::Axis(_)
                | Kind::Function(_)
                | Kind::NodeTest(_)
                | Kind::Prefix
                | Kind::Variable
                | Kind::Depth
                | Kind::TooExpensive
        )
    }
}

impl fmt::Display for XPathError {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "XPath {}", self.source)?;
        if let Some(position) = self.position {
            let column = self.source.get(..position).map_or(position, |before| before.chars().count());
            write!(to, ", column {}", column + 1)?;
        }
        write!(to, ": {}", self.kind)
    }
}

impl std::error::Error for XPathError {}
