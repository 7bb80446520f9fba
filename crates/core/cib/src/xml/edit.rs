//! Editing a document.

use std::sync::Arc;

use super::NodeId;
use super::arena::{Kind, NONE, Node};
use super::chars::is_name;
use super::document::Document;
use super::element::Element;
use super::ids::is_id_reference;
use super::names::Symbol;

impl Document {
    /// Sets an attribute. An existing one keeps its position, and a new one is appended.
    ///
    /// Characters that XML does not allow are replaced by U+FFFD. Panics if `name` is not a valid XML name ([`super::is_name`]),
    /// or if the node is not an element.
    pub fn set_attribute(&mut self, node: NodeId, name: &str, value: &str) {
        self.assert_element(node.0);
        let symbol = self.attribute_name(name);
        let is_id = name == "id" && self.is_indexed(node.0);
        if is_id {
            self.unindex(node.0);
        }
        self.touch(node.0);
        match self.find_attribute(node.0, symbol) {
            Some(link) => {
                let old = self.attributes[link as usize].value;
                self.attributes[link as usize].value = self.restore(old, value);
            }
            None => {
                let value = self.store(value);
                let last = self.last_attribute(node.0);
                self.push_attribute(node.0, last, symbol, value);
            }
        }
        if is_id {
            self.index(node.0);
        }
    }

    /// Interns an attribute name. Panics if it is not a valid XML name.
    #[inline]
    pub(super) fn attribute_name(&mut self, name: &str) -> Symbol {
        match self.names.find(name) {
            Some(symbol) => symbol,
            None => self.new_attribute_name(name),
        }
    }

    fn new_attribute_name(&mut self, name: &str) -> Symbol {
        assert!(is_name(name), "{name:?} is not the name of an attribute");
        self.intern(name)
    }

    /// Removes an attribute. Returns whether it existed.
    pub fn remove_attribute(&mut self, node: NodeId, name: &str) -> bool {
        self.assert_element(node.0);
        let Some(link) = self.names.find(name).and_then(|symbol| self.find_attribute(node.0, symbol)) else {
            return false;
        };
        if name == "id" && self.is_indexed(node.0) {
            self.unindex(node.0);
        }
        self.unlink_attribute(node.0, link);
        self.touch(node.0);
        true
    }

    /// Appends an empty child element. Panics if `name` is not a valid XML name.
    pub fn append_element(&mut self, parent: NodeId, name: &str) -> NodeId {
        self.insert_element(parent, usize::MAX, name)
    }

    /// Like [`Document::append_element`], with an interned name.
    pub(super) fn append_named(&mut self, parent: NodeId, name: Symbol) -> NodeId {
        self.assert_element(parent.0);
        let node = self.new_node(Node { name, ..Node::new(Kind::Element, 0) });
        self.link(node, parent.0, NONE);
        NodeId(node)
    }

    /// Inserts an empty child element after `position` nodes of any kind, or at the end if there are fewer. Panics if `name` is
    /// not a valid XML name.
    pub fn insert_element(&mut self, parent: NodeId, position: usize, name: &str) -> NodeId {
        self.assert_element(parent.0);
        let node = self.new_element(name);
        let before = self.nth_child(parent.0, position);
        self.link(node, parent.0, before);
        NodeId(node)
    }

    /// Inserts an empty element before `sibling`. Panics if `sibling` is the root, or if `name` is not a valid XML name.
    pub fn insert_element_before(&mut self, sibling: NodeId, name: &str) -> NodeId {
        self.assert_element(sibling.0);
        let parent = self.node(sibling.0).parent;
        assert_ne!(sibling.0, self.root, "nothing stands beside the root element");
        let node = self.new_element(name);
        self.link(node, parent, sibling.0);
        NodeId(node)
    }

    /// Appends a deep copy of an element as the last child.
    pub fn append_copy(&mut self, parent: NodeId, element: Element<'_>) -> NodeId {
        self.insert_copy(parent, usize::MAX, element)
    }

    /// Inserts a deep copy of an element of any document as a child at a position.
    pub fn insert_copy(&mut self, parent: NodeId, position: usize, element: Element<'_>) -> NodeId {
        self.assert_element(parent.0);
        let copy = self.copy_detached(element.document, element.node);
        let before = self.nth_child(parent.0, position);
        self.attach(copy, parent.0, before);
        NodeId(copy)
    }

    /// Returns a detached deep copy of a node of another document.
    pub(crate) fn copy_detached(&mut self, source: &Document, top: u32) -> u32 {
        let copy = self.copy_node(source, top);
        let mut into = copy;
        let mut from = top;
        // Walk the source in document order. `into` is always the copy of `from`.
        while let Some(next) = source.following(from, top) {
            let mut walk = from;
            while source.node(next).parent != walk {
                walk = source.node(walk).parent;
                into = self.node(into).parent;
            }
            let child = self.copy_node(source, next);
            self.link(child, into, NONE);
            (from, into) = (next, child);
        }
        copy
    }

    /// Appends a deep copy of a node of any kind as the last child.
    pub(crate) fn append_node_copy(&mut self, parent: NodeId, source: &Document, node: u32) {
        let copy = self.copy_detached(source, node);
        self.attach(copy, parent.0, NONE);
    }

    /// Replaces the root with a copy of an element.
    pub fn replace_root(&mut self, element: Element<'_>) {
        let old = self.root;
        let copy = self.copy_detached(element.document, element.node);
        self.detach(old);
        self.discard(old);
        self.root = copy;
        self.link(copy, 0, NONE);
        self.index_subtree(copy);
    }

    /// Inserts a copy of one of this document's own elements as a child at a position.
    pub fn duplicate(&mut self, parent: NodeId, position: usize, node: NodeId) -> NodeId {
        let mut holder = Document::new("copy");
        let top = NodeId(holder.root);
        let copy = holder.append_copy(top, self.element(node));
        self.insert_copy(parent, position, holder.element(copy))
    }

    /// Removes an element and its subtree. Panics for the root.
    pub fn remove(&mut self, node: NodeId) {
        self.assert_element(node.0);
        self.remove_node(node.0);
    }

    /// Removes all children of an element, and keeps its attributes.
    pub fn clear(&mut self, node: NodeId) {
        self.assert_element(node.0);
        while self.node(node.0).first_child != NONE {
            self.remove_node(self.node(node.0).first_child);
        }
    }

    /// Moves an element below `parent`, to a position counted without the element itself. Panics if `parent` is the element or
    /// one of its descendants.
    pub fn move_to(&mut self, node: NodeId, parent: NodeId, position: usize) {
        self.assert_element(node.0);
        self.assert_element(parent.0);
        let mut ancestor = parent.0;
        while ancestor != NONE {
            assert_ne!(ancestor, node.0, "an element cannot be moved into itself");
            ancestor = self.node(ancestor).parent;
        }
        let previous = self.node(node.0).previous;
        self.detach(node.0);
        self.join_next(previous);
        let before = self.nth_child(parent.0, position);
        self.attach(node.0, parent.0, before);
    }

    /// Detaches a subtree without freeing it. Returns its old parent.
    pub(crate) fn detach(&mut self, node: u32) -> u32 {
        self.unindex_subtree(node);
        let parent = self.node(node).parent;
        self.unlink(node);
        parent
    }

    /// Attaches a detached node before `before`, or at the end if that is `NONE`.
    pub(crate) fn attach(&mut self, node: u32, parent: u32, before: u32) {
        self.link(node, parent, before);
        self.index_subtree(node);
    }

    /// Frees a detached subtree.
    pub(crate) fn discard(&mut self, node: u32) {
        // Free bottom-up, so that a slot is freed only after its descendants.
        let mut current = node;
        loop {
            while self.node(current).first_child != NONE {
                current = self.node(current).first_child;
            }
            let Node { parent, next, .. } = *self.node(current);
            self.free(current);
            if current == node {
                return;
            }
            if next == NONE {
                self.nodes[parent as usize].first_child = NONE;
                current = parent;
            } else {
                current = next;
            }
        }
    }

    /// Joins adjacent text nodes, as a parser of the serialized document would.
    pub(crate) fn join_texts(&mut self, parent: u32) {
        let mut node = self.node(parent).first_child;
        while node != NONE {
            if !self.join_next(node) {
                node = self.node(node).next;
            }
        }
    }

    /// Joins a node with the next one if both are text. Returns whether it did.
    fn join_next(&mut self, node: u32) -> bool {
        let next = if node == NONE { NONE } else { self.node(node).next };
        if next == NONE || self.node(node).kind != Kind::Text || self.node(next).kind != Kind::Text {
            return false;
        }
        let joined = [self.span(self.node(node).text), self.span(self.node(next).text)].concat();
        self.dead_text += self.node(node).text.length as usize;
        self.nodes[node as usize].text = self.store(&joined);
        self.unlink(next);
        self.discard(next);
        self.touch(node);
        true
    }

    /// Invalidates the cached hashes of a node and its ancestors.
    pub(super) fn touch(&mut self, mut node: u32) {
        while node != NONE && self.node(node).hashed {
            self.nodes[node as usize].hashed = false;
            node = self.node(node).parent;
        }
    }

    /// Replaces an element's children with a text. An empty text leaves the element empty.
    pub fn set_text(&mut self, node: NodeId, text: &str) {
        self.clear(node);
        if !text.is_empty() {
            self.insert_leaf(node.0, NONE, Kind::Text, text);
        }
    }

    /// Appends a comment. `--` in it becomes `- -`.
    pub fn append_comment(&mut self, parent: NodeId, text: &str) {
        self.assert_element(parent.0);
        self.insert_leaf(parent.0, NONE, Kind::Comment, &apart(text));
    }

    /// Replaces an element's direct comments with these, which become its first children.
    pub fn set_comments(&mut self, node: NodeId, comments: &[String]) {
        self.assert_element(node.0);
        let old: Vec<u32> = self.child_comments(node.0).collect();
        old.into_iter().for_each(|comment| self.remove_node(comment));
        let first = self.node(node.0).first_child;
        for comment in comments {
            self.insert_leaf(node.0, first, Kind::Comment, &apart(comment));
        }
    }

    fn insert_leaf(&mut self, parent: u32, before: u32, kind: Kind, text: &str) {
        let span = self.store(text);
        let leaf = self.new_node(Node { text: span, ..Node::new(kind, 0) });
        self.link(leaf, parent, before);
    }

    fn assert_element(&self, node: u32) {
        assert_eq!(self.node(node).kind, Kind::Element, "node {node} is no element (any more)");
    }

    pub(super) fn new_node(&mut self, node: Node) -> u32 {
        let slot = self.free_node;
        if slot == NONE {
            self.nodes.push(node);
            return self.nodes.len() as u32 - 1;
        }
        self.free_node = self.node(slot).next;
        self.nodes[slot as usize] = node;
        slot
    }

    pub(super) fn new_element(&mut self, name: &str) -> u32 {
        let name = self.element_name(name);
        self.new_node(Node { name, ..Node::new(Kind::Element, 0) })
    }

    /// Interns an element name. Panics if it is not a valid XML name.
    pub(super) fn element_name(&mut self, name: &str) -> Symbol {
        match self.names.find(name) {
            Some(symbol) => symbol,
            None => {
                assert!(is_name(name), "{name:?} is not the name of an element");
                self.intern(name)
            }
        }
    }

    /// Returns a detached copy of one node without its children.
    pub(crate) fn copy_node(&mut self, source: &Document, node: u32) -> u32 {
        let original = source.node(node);
        if original.kind != Kind::Element {
            let text = self.store(source.span(original.text));
            return self.new_node(Node { text, ..Node::new(original.kind, original.line) });
        }
        let name = self.intern(source.names.text(original.name));
        let copy = self.new_node(Node { name, ..Node::new(Kind::Element, original.line) });
        let mut last = NONE;
        for (name, value) in Element::new(source, node).attributes() {
            let name = self.intern(name);
            let value = self.store(value);
            last = self.push_attribute(copy, last, name, value);
        }
        copy
    }

    /// Returns the child at a position, or `NONE` if there are fewer children.
    pub(crate) fn nth_child(&self, parent: u32, position: usize) -> u32 {
        let mut child = if position == usize::MAX { NONE } else { self.node(parent).first_child };
        let mut left = position;
        while child != NONE && left > 0 {
            child = self.node(child).next;
            left -= 1;
        }
        child
    }

    /// Links a node below `parent`, before `before` or at the end if that is `NONE`.
    pub(super) fn link(&mut self, node: u32, parent: u32, before: u32) {
        self.touch(parent);
        let previous = if before == NONE { self.node(parent).last_child } else { self.node(before).previous };
        let slot = &mut self.nodes[node as usize];
        (slot.parent, slot.previous, slot.next) = (parent, previous, before);
        match previous {
            NONE => self.nodes[parent as usize].first_child = node,
            _ => self.nodes[previous as usize].next = node,
        }
        match before {
            NONE => self.nodes[parent as usize].last_child = node,
            _ => self.nodes[before as usize].previous = node,
        }
    }

    fn unlink(&mut self, node: u32) {
        let Node { parent, previous, next, .. } = *self.node(node);
        self.touch(parent);
        match previous {
            NONE => self.nodes[parent as usize].first_child = next,
            _ => self.nodes[previous as usize].next = next,
        }
        match next {
            NONE => self.nodes[parent as usize].last_child = previous,
            _ => self.nodes[next as usize].previous = previous,
        }
        let slot = &mut self.nodes[node as usize];
        (slot.parent, slot.previous, slot.next) = (NONE, NONE, NONE);
    }

    fn remove_node(&mut self, node: u32) {
        assert_ne!(node, self.root, "the root element cannot be removed");
        let previous = self.node(node).previous;
        self.detach(node);
        self.discard(node);
        self.join_next(previous);
    }

    fn free(&mut self, node: u32) {
        self.free_attributes(node);
        self.dead_text += self.node(node).text.length as usize;
        self.nodes[node as usize] = Node { next: self.free_node, ..Node::new(Kind::Free, 0) };
        self.free_node = node;
    }

    /// Whether the ID index covers a node. It covers all attached nodes outside `/cib/status`.
    pub(super) fn is_indexed(&self, mut node: u32) -> bool {
        if node == self.root {
            return true;
        }
        loop {
            let parent = self.node(node).parent;
            if parent == NONE {
                return false;
            }
            if parent == self.root {
                return !self.is_status(node);
            }
            node = parent;
        }
    }

    /// Whether a child of the root is the CIB's status.
    pub(super) fn is_status(&self, node: u32) -> bool {
        let node = self.node(node);
        node.kind == Kind::Element
            && self.names.text(node.name) == "status"
            && self.names.text(self.node(self.root).name) == "cib"
    }

    pub(super) fn index(&mut self, node: u32) {
        if let Some(id) = self.own_id(node) {
            Arc::make_mut(&mut self.ids).add(&self.text[id], node);
        }
    }

    fn unindex(&mut self, node: u32) {
        if let Some(id) = self.own_id(node) {
            Arc::make_mut(&mut self.ids).remove(&self.text[id], node);
        }
    }

    /// Returns the buffer range of an element's ID, unless that `id` refers to another element.
    fn own_id(&self, node: u32) -> Option<std::ops::Range<usize>> {
        let link = self.find_attribute(node, self.names.find("id")?)?;
        if is_id_reference(self.names.text(self.node(node).name)) {
            return None;
        }
        let span = self.attributes[link as usize].value;
        Some(span.start as usize..(span.start + span.length) as usize)
    }

    fn index_subtree(&mut self, top: u32) {
        self.for_indexed(top, Document::index);
    }

    fn unindex_subtree(&mut self, top: u32) {
        self.for_indexed(top, Document::unindex);
    }

    fn for_indexed(&mut self, top: u32, visit: fn(&mut Document, u32)) {
        if !self.is_indexed(top) {
            return;
        }
        let mut node = Some(top);
        while let Some(current) = node {
            visit(self, current);
            node = self.following(current, top);
        }
    }
}

/// Makes a text valid in a comment, which must not contain `--` or end with `-`.
fn apart(text: &str) -> String {
    let mut text = text.replace("--", "- -").replace("--", "- -");
    if text.ends_with('-') {
        text.push(' ');
    }
    text
}
