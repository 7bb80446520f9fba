//! The attribute chains of elements, and the text buffer behind them.

use std::borrow::Cow;
use std::fmt::{self, Write as _};

use super::arena::{Attribute, Kind, NONE, Span};
use super::chars;
use super::document::Document;
use super::names::Symbol;

/// The buffer is compacted when its dead text exceeds both this size and the text in use.
const DEAD_TEXT_MINIMUM_BYTES: usize = 64 << 10;

impl Document {
    /// The link of an attribute in its element's chain.
    pub(super) fn find_attribute(&self, node: u32, name: Symbol) -> Option<u32> {
        let mut link = self.node(node).attributes;
        while link != NONE {
            let attribute = &self.attributes[link as usize];
            if attribute.name == name {
                return Some(link);
            }
            link = attribute.next;
        }
        None
    }

    /// Adds an attribute after `last`, or as the first if that is `NONE`. Returns its link.
    pub(super) fn push_attribute(&mut self, node: u32, last: u32, name: Symbol, value: Span) -> u32 {
        let attribute = Attribute { name, value, next: NONE };
        let link = self.free_attribute;
        let link = if link == NONE {
            self.attributes.push(attribute);
            self.attributes.len() as u32 - 1
        } else {
            self.free_attribute = self.attributes[link as usize].next;
            self.attributes[link as usize] = attribute;
            link
        };
        if last == NONE {
            self.nodes[node as usize].attributes = link;
        } else {
            self.attributes[last as usize].next = link;
        }
        link
    }

    /// Adds the attributes of a new element. Returns the last link.
    pub(super) fn push_attributes<'v>(
        &mut self,
        node: u32,
        attributes: impl Iterator<Item = (Symbol, &'v str)>,
    ) -> u32 {
        self.compact_if_worthwhile();
        let start = self.text.len();
        let mut last = NONE;
        for (name, value) in attributes {
            let from = self.text.len();
            self.text.push_str(value);
            last = self.push_attribute(node, last, name, Span::new(from, self.text.len()));
        }
        self.stored_from(start);
        if chars::first_forbidden(&self.text[start..]).is_some() {
            self.store_attributes_again(node);
        }
        last
    }

    /// Stores all attribute values of an element again through [`Document::store`], which sanitizes them.
    fn store_attributes_again(&mut self, node: u32) {
        let mut link = self.node(node).attributes;
        while link != NONE {
            let old = self.attributes[link as usize].value;
            let value = self.span(old).to_owned();
            self.dead_text += old.length as usize;
            self.attributes[link as usize].value = self.store(&value);
            link = self.attributes[link as usize].next;
        }
    }

    /// The last link of an element's chain, or `NONE`.
    pub(super) fn last_attribute(&self, node: u32) -> u32 {
        let mut last = NONE;
        let mut link = self.node(node).attributes;
        while link != NONE {
            last = link;
            link = self.attributes[link as usize].next;
        }
        last
    }

    /// Removes an attribute from the chain, and frees its link.
    pub(super) fn unlink_attribute(&mut self, node: u32, link: u32) {
        let next = self.attributes[link as usize].next;
        let mut before = self.node(node).attributes;
        if before == link {
            self.nodes[node as usize].attributes = next;
        } else {
            while self.attributes[before as usize].next != link {
                before = self.attributes[before as usize].next;
            }
            self.attributes[before as usize].next = next;
        }
        self.dead_text += self.attributes[link as usize].value.length as usize;
        self.attributes[link as usize].next = self.free_attribute;
        self.free_attribute = link;
    }

    /// Frees all attributes of an element.
    pub(super) fn free_attributes(&mut self, node: u32) {
        let mut link = self.node(node).attributes;
        while link != NONE {
            let next = self.attributes[link as usize].next;
            self.dead_text += self.attributes[link as usize].value.length as usize;
            self.attributes[link as usize].next = self.free_attribute;
            self.free_attribute = link;
            link = next;
        }
        self.nodes[node as usize].attributes = NONE;
    }

    /// Appends text to the buffer. Characters that XML does not allow become U+FFFD.
    pub(super) fn store(&mut self, text: &str) -> Span {
        let text = chars::sanitized(text);
        self.compact_if_worthwhile();
        let start = self.text.len();
        self.text.push_str(&text);
        self.stored_from(start)
    }

    /// Like [`Document::store`], but formats the text directly into the buffer.
    pub(super) fn store_written(&mut self, text: fmt::Arguments<'_>) -> Span {
        self.compact_if_worthwhile();
        let start = self.text.len();
        // This fails only if a formatted value returns an error. The text then ends at that point.
        let _ = self.text.write_fmt(text);
        let sanitized = match chars::sanitized(&self.text[start..]) {
            Cow::Borrowed(_) => None,
            Cow::Owned(sanitized) => Some(sanitized),
        };
        if let Some(sanitized) = sanitized {
            self.text.truncate(start);
            self.text.push_str(&sanitized);
        }
        self.stored_from(start)
    }

    fn stored_from(&self, start: usize) -> Span {
        assert!(self.text.len() < u32::MAX as usize, "the text of a document must stay under 4 GiB");
        Span::new(start, self.text.len())
    }

    /// Returns a span for `text` that replaces `span`: the same span if the text is unchanged, or else a new one at the end of
    /// the buffer.
    pub(super) fn restore(&mut self, span: Span, text: &str) -> Span {
        if self.span(span) == text {
            return span;
        }
        self.dead_text += span.length as usize;
        self.store(text)
    }

    fn compact_if_worthwhile(&mut self) {
        if self.dead_text > DEAD_TEXT_MINIMUM_BYTES && self.dead_text > self.text.len() / 2 {
            self.compact();
        }
    }

    /// Copies all text in use into a new buffer.
    fn compact(&mut self) {
        let old = std::mem::take(&mut self.text);
        let mut text = String::with_capacity(old.len() - self.dead_text.min(old.len()));
        let mut moved = |span: Span| {
            let start = text.len();
            text.push_str(&old[span.start as usize..(span.start + span.length) as usize]);
            Span::new(start, text.len())
        };
        for node in &mut self.nodes {
            if node.kind == Kind::Free {
                continue;
            }
            node.text = moved(node.text);
            let mut link = node.attributes;
            while link != NONE {
                let attribute = &mut self.attributes[link as usize];
                attribute.value = moved(attribute.value);
                link = attribute.next;
            }
        }
        self.text = text;
        self.dead_text = 0;
    }
}
