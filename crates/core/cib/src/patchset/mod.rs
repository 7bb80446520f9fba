//! Patchsets: the changes from one CIB to another, in Pacemaker's format (`<diff format="2">`).
//!
//! Changes are applied in Pacemaker's order: deletions and modifications as listed, then creations and moves by their final
//! position. A patchset has a source and a target version. One that Hafen creates also has the digest of the result.

mod apply;
mod diff;
mod path;

use crate::cib::{Cib, Version};
use crate::xml::{Document, Element, NodeId, ParseError, is_name};
use path::Path;

/// A set of changes from one version of a CIB to another.
#[derive(Debug, Clone)]
pub struct Patchset {
    document: Document,
}

/// An error in parsing or applying a patchset.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PatchError {
    /// The text is not well-formed XML.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// The text is XML, but not a patchset of format 2.
    #[error("line {line}: {what}")]
    Malformed {
        /// The line in the patchset's source, or 0 if it was not parsed from text.
        line: u32,
        what: String,
    },
    /// The CIB's version is not the patchset's source version.
    #[error("the patchset starts from version {expected}, the CIB is at {found}")]
    Base { expected: Version, found: Version },
    /// A change's path matches no node.
    #[error("there is no `{0}` in the CIB")]
    NoSuchPath(String),
    /// The result's version is not the patchset's target version.
    #[error("the result is at version {found}, the patchset leads to {expected}")]
    Target { expected: Version, found: Version },
    /// The result's digest differs from the patchset's, so the patchset was made from a different CIB.
    #[error("the result has the digest {found}, the patchset says {expected}")]
    Digest { expected: String, found: String },
}

/// One change of a patchset.
#[derive(Debug, Clone)]
pub enum PatchChange<'a> {
    /// A new child (an element, or a comment) of the element at `parent`.
    Create {
        /// The parent's path.
        parent: &'a str,
        /// The child's final position among all children.
        position: usize,
        /// The `<change>` that holds the child.
        holder: Element<'a>,
    },
    /// Attributes to set (`Some`) or remove (`None`), in order.
    Modify {
        path: &'a str,
        /// Names and new values.
        attributes: Vec<(&'a str, Option<&'a str>)>,
    },
    /// Removes an element, or the comment at `position`.
    Delete {
        /// The node's path; for a comment it ends in `/comment`.
        path: &'a str,
        /// The position of a comment.
        position: Option<usize>,
    },
    /// An element moved among its siblings.
    Move {
        path: &'a str,
        /// Its final position among all children.
        position: usize,
    },
    /// Replaces the whole tree. Used only for content that no path can address, such as text in `<cib>`.
    Replace { root: Element<'a> },
}

/// The attribute with the digest of the result as Pacemaker computes it.
const DIGEST_V3: &str = "digest";
/// The attribute with the digest of the result as [`Cib::digest`] computes it.
const DIGEST: &str = "tree-digest";

/// Removes the digests from a patchset's XML, so that it applies to a CIB of which some parts are hidden or masked.
pub fn remove_digests(patchset: &mut Document) {
    let root = patchset.root().node();
    for name in ["digest", "tree-digest"] {
        patchset.remove_attribute(root, name);
    }
}

impl Patchset {
    /// Returns the changes from `old` to `new`, with the digest of `new`.
    ///
    /// This is fast if both have cached digests ([`Cib::refresh_digest`]). Otherwise they are copied and hashed.
    pub fn diff(old: &Cib, new: &Cib) -> Patchset {
        diff::diff(old, new)
    }

    /// Applies all changes, or none on an error.
    ///
    /// Fails if the CIB is not at [`Patchset::source`], if a path matches no node, or if the result does not have the version
    /// [`Patchset::target`] or the patchset's digest.
    pub fn apply(&self, cib: &mut Cib) -> Result<(), PatchError> {
        apply::apply(self, cib)
    }

    pub fn to_xml(&self) -> String {
        self.document.to_xml()
    }

    /// Returns the patchset as XML without indentation, for messages.
    pub fn to_xml_compact(&self) -> String {
        self.document.root().to_xml_compact()
    }

    /// Parses a patchset. Checks the form of each change, but not whether it applies to a CIB.
    pub fn from_xml(source: &str) -> Result<Patchset, PatchError> {
        Patchset::from_document(Document::parse(source)?)
    }

    /// Wraps a parsed `<diff format="2">`, with the same checks as [`Patchset::from_xml`].
    pub fn from_document(document: Document) -> Result<Patchset, PatchError> {
        let root = document.root();
        if root.name() != "diff" || root.attribute("format") != Some("2") {
            return malformed(root, "expected `<diff format=\"2\">`");
        }
        let versions = ["source", "target"].map(|name| root.child("version").and_then(|v| v.child(name)));
        for version in versions {
            let Some(version) = version else {
                return malformed(root, "expected `<version>` with `<source>` and `<target>`");
            };
            for name in ["admin_epoch", "epoch", "num_updates"] {
                if version.attribute(name).is_none_or(|value| value.parse::<u64>().is_err()) {
                    return malformed(version, &format!("expected a number in `{name}`"));
                }
            }
        }
        for change in root.children_named("change") {
            read_change(change)?;
        }
        Ok(Patchset { document })
    }

    /// The version that the patchset starts from.
    pub fn source(&self) -> Version {
        self.version("source")
    }

    /// The version of the result.
    pub fn target(&self) -> Version {
        self.version("target")
    }

    fn version(&self, name: &str) -> Version {
        self.document.root().child("version").and_then(|v| v.child(name)).map(Version::of).unwrap_or_default()
    }

    /// The digest of the result ([`Cib::digest`]), if the patchset carries one.
    pub fn digest(&self) -> Option<&str> {
        self.document.root().attribute(DIGEST)
    }

    /// Pacemaker's digest of the result, if the patchset carries one.
    pub fn digest_v3(&self) -> Option<&str> {
        self.document.root().attribute(DIGEST_V3)
    }

    /// The changes in their order.
    pub fn changes(&self) -> impl Iterator<Item = PatchChange<'_>> {
        self.document.root().children_named("change").filter_map(|change| read_change(change).ok())
    }

    pub fn is_empty(&self) -> bool {
        self.changes().next().is_none()
    }

    /// Creates a patchset without changes.
    fn new(source: Version, target: Version) -> Patchset {
        let mut document = Document::new("diff");
        let root = document.root().node();
        document.set_attribute(root, "format", "2");
        let versions = document.append_element(root, "version");
        for (name, version) in [("source", source), ("target", target)] {
            let element = document.append_element(versions, name);
            for (name, value) in version.fields() {
                document.set_attribute(element, name, &value.to_string());
            }
        }
        Patchset { document }
    }

    /// Appends a `<change>`, and returns it.
    fn push(&mut self, operation: &str, path: &str, position: Option<usize>) -> NodeId {
        let root = self.document.root().node();
        let change = self.document.append_element(root, "change");
        self.document.set_attribute(change, "operation", operation);
        self.document.set_attribute(change, "path", path);
        if let Some(position) = position {
            self.document.set_attribute(change, "position", &position.to_string());
        }
        change
    }
}

impl<'a> PatchChange<'a> {
    /// Returns the path of the changed node, or of its parent for a creation.
    pub fn path(&self) -> &'a str {
        match self {
            PatchChange::Create { parent, .. } => parent,
            PatchChange::Modify { path, .. }
            | PatchChange::Delete { path, .. }
            | PatchChange::Move { path, .. } => path,
            PatchChange::Replace { .. } => "/cib",
        }
    }
}

fn malformed<T>(element: Element<'_>, what: &str) -> Result<T, PatchError> {
    Err(PatchError::Malformed { line: element.line(), what: what.to_string() })
}

fn read_change(change: Element<'_>) -> Result<PatchChange<'_>, PatchError> {
    let path = change.attribute("path").unwrap_or("");
    if Path::parse(path).is_none() {
        return malformed(change, &format!("`{path}` is not a path of a patchset"));
    }
    let position = match change.attribute("position").map(str::parse::<usize>) {
        Some(Ok(position)) => Some(position),
        Some(Err(_)) => return malformed(change, "`position` is not a number from 0 up"),
        None => None,
    };
    let needed = |position: Option<usize>| match position {
        Some(position) => Ok(position),
        None => malformed(change, "expected `position`"),
    };
    match change.attribute("operation") {
        Some("create") => {
            Ok(PatchChange::Create { parent: path, position: needed(position)?, holder: change })
        }
        Some("delete") => Ok(PatchChange::Delete { path, position }),
        Some("move") => Ok(PatchChange::Move { path, position: needed(position)? }),
        Some("modify") => Ok(PatchChange::Modify { path, attributes: read_attributes(change)? }),
        Some("replace") => match change.child("cib") {
            Some(root) if path == "/cib" => Ok(PatchChange::Replace { root }),
            _ => malformed(change, "only `/cib` can be replaced, by a `<cib>`"),
        },
        other => malformed(change, &format!("`{}` is not an operation", other.unwrap_or(""))),
    }
}

/// Names and new values of an element's attributes.
type AttributeChanges<'a> = Vec<(&'a str, Option<&'a str>)>;

fn read_attributes(change: Element<'_>) -> Result<AttributeChanges<'_>, PatchError> {
    let Some(list) = change.child("change-list") else {
        return malformed(change, "expected `<change-list>`");
    };
    let mut attributes = Vec::new();
    for attribute in list.children_named("change-attr") {
        let Some(name) = attribute.attribute("name").filter(|name| is_name(name)) else {
            return malformed(attribute, "`name` is not the name of an attribute");
        };
        match (attribute.attribute("operation"), attribute.attribute("value")) {
            (Some("set"), Some(value)) => attributes.push((name, Some(value))),
            (Some("unset"), _) => attributes.push((name, None)),
            _ => return malformed(attribute, "expected `operation` set with a `value`, or unset"),
        }
    }
    Ok(attributes)
}

#[cfg(test)]
mod tests;
