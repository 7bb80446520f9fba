//! The XML element that a statement describes, before it gets its position and IDs in a CIB.

use std::collections::BTreeMap;

use hafen_cib::{Document, Element, NodeId};

use crate::text::Span;

/// Source of an element's ID.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Id {
    /// The element has no ID.
    #[default]
    None,
    /// The ID is given in the text.
    Given(String),
    /// The ID is generated from the nearest ancestor's ID and this suffix, and made unique.
    Made(String),
}

/// An element that is not yet part of a CIB.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Draft {
    /// The element name. [`MEMBER`] marks a separate object that is to be moved here.
    pub name: String,
    pub id: Id,
    /// All attributes except the ID, in order.
    pub attributes: Vec<(String, String)>,
    /// The comments before the statement. In a CIB they become the element's first children.
    pub comments: Vec<String>,
    pub children: Vec<Draft>,
    pub span: Span,
}

/// Name of a placeholder draft for a separate object, such as a primitive in a group.
pub const MEMBER: &str = "#member";

impl Draft {
    pub(crate) fn new(name: &str, id: Id, span: Span) -> Draft {
        Draft { name: name.to_string(), id, span, ..Draft::default() }
    }

    /// Creates the placeholder for a member of a group, clone or bundle.
    pub(crate) fn member(id: &str, span: Span) -> Draft {
        Draft::new(MEMBER, Id::Given(id.to_string()), span)
    }

    pub(crate) fn set(&mut self, name: &str, value: impl Into<String>) {
        let value = value.into();
        match self.attributes.iter_mut().find(|(known, _)| known == name) {
            Some(pair) => pair.1 = value,
            None => self.attributes.push((name.to_string(), value)),
        }
    }

    pub(crate) fn with(mut self, name: &str, value: impl Into<String>) -> Draft {
        self.set(name, value);
        self
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    #[must_use]
    pub fn given_id(&self) -> Option<&str> {
        match &self.id {
            Id::Given(id) => Some(id),
            _ => None,
        }
    }

    /// Converts an XML element to a draft. All its IDs become `Id::Given`.
    pub(crate) fn of_element(element: Element<'_>, span: Span) -> Draft {
        let mut open = vec![(element, Draft::bare(element, span), element.children())];
        while let Some((_, _, children)) = open.last_mut() {
            if let Some(child) = children.next() {
                open.push((child, Draft::bare(child, span), child.children()));
                continue;
            }
            let Some((_, done, _)) = open.pop() else { break };
            match open.last_mut() {
                Some((_, parent, _)) => parent.children.push(done),
                None => return done,
            }
        }
        Draft::default()
    }

    fn bare(element: Element<'_>, span: Span) -> Draft {
        let id = element.id().map_or(Id::None, |id| Id::Given(id.to_string()));
        let mut draft = Draft::new(element.name(), id, span);
        for (name, value) in element.attributes().filter(|(name, _)| *name != "id") {
            draft.attributes.push((name.to_string(), value.to_string()));
        }
        draft
    }

    /// Appends the element and its descendants, except members, to `parent`. `above` is the ID of the nearest ancestor that has
    /// one.
    pub(crate) fn build(&self, builder: &mut Builder<'_>, parent: NodeId, above: &str) -> NodeId {
        let node = builder.document.append_element(parent, &self.name);
        self.fill(builder, node, above);
        node
    }

    /// Fills an empty element from the draft.
    ///
    /// The recursion is bounded: the language nests only a few levels, and the XML parser limits the depth of `xml` statements.
    pub(crate) fn fill(&self, builder: &mut Builder<'_>, node: NodeId, above: &str) {
        let mut own = above.to_string();
        if let Id::Given(id) = &self.id {
            builder.document.set_attribute(node, "id", id);
            own.clone_from(id);
        }
        for (name, value) in &self.attributes {
            builder.document.set_attribute(node, name, value);
        }
        if let Id::Made(words) = &self.id {
            own = builder.free_id(above, words);
            builder.document.set_attribute(node, "id", &own);
        }
        if let ("node", Some(uname)) = (self.name.as_str(), self.get("uname")) {
            // IDs inside a node are based on its `uname`, which is more readable than its ID.
            own = uname.to_string();
        }
        for comment in &self.comments {
            builder.document.append_comment(node, comment);
        }
        for child in self.children.iter().filter(|child| child.name != MEMBER) {
            child.build(builder, node, &own);
        }
    }
}

/// Creates elements with unique IDs. No ID is removed while it exists, so the search for a free number continues where it
/// stopped.
pub(crate) struct Builder<'d> {
    pub(crate) document: &'d mut Document,
    /// For each ID that is taken, the next numeric suffix to try.
    numbers: BTreeMap<String, usize>,
}

impl<'d> Builder<'d> {
    pub(crate) fn new(document: &'d mut Document) -> Builder<'d> {
        Builder { document, numbers: BTreeMap::new() }
    }

    /// The first free id of `above-words`, `above-words-0`, `above-words-1`, ...
    pub(crate) fn free_id(&mut self, above: &str, words: &str) -> String {
        let base = match (above, words) {
            (above, "") => above.to_string(),
            ("", words) => words.to_string(),
            (above, words) => format!("{above}-{words}"),
        };
        // An ID must be an XML name, so replace invalid characters with `_`.
        let base: String = base
            .chars()
            .map(|char| if char.is_alphanumeric() || "-_.#".contains(char) { char } else { '_' })
            .collect();
        if self.document.by_id(&base).is_none() {
            return base;
        }
        let number = self.numbers.entry(base.clone()).or_insert(0);
        loop {
            let id = format!("{base}-{number}");
            *number += 1;
            if self.document.by_id(&id).is_none() {
                return id;
            }
        }
    }
}
