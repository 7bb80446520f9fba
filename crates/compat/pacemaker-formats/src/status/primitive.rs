//! The line of a primitive: its agent, state, node and flags.

use hafen_scheduler::cluster::{NodeIndex, ResourceId, Role};

use super::{DisplayOptions, Listing, StatusFormatter};

impl StatusFormatter<'_, '_> {
    pub(super) fn show_primitive(
        &self,
        out: &mut Listing,
        depth: usize,
        resource: ResourceId,
        how: DisplayOptions<'_>,
    ) {
        if self.is_implied_connection(resource) && !how.detail {
            return;
        }
        let mut words = self.agent_words(resource);
        words.push_str(":\t");
        self.add_state(&mut words, resource, &self.cluster.rsc(resource).running_on, how);
        out.spans(depth, &[(self.css_class(resource), words)]);
    }

    /// Whether a resource is the connection to a guest node or bundle node. It is implied by the line of its VM or container.
    fn is_implied_connection(&self, resource: ResourceId) -> bool {
        let known = self.cluster.rsc(resource);
        known.guest_of.is_some() || known.is_connection() && known.bundle.is_some()
    }

    pub(super) fn css_class(&self, resource: ResourceId) -> &'static str {
        let known = self.cluster.rsc(resource);
        if !known.managed {
            "rsc-managed"
        } else if known.failed || known.running_on.is_empty() {
            "rsc-failed"
        } else if known.running_on.len() > 1 {
            "rsc-multiple"
        } else if known.failure_ignored {
            "rsc-failure-ignored"
        } else {
            "rsc-ok"
        }
    }

    fn agent_words(&self, resource: ResourceId) -> String {
        format!("{}\t({})", self.cluster.shown_name(resource), self.cluster.agent_of(resource))
    }

    /// Appends the state of a resource, shown as running on `places`.
    pub(super) fn add_state(
        &self,
        words: &mut String,
        resource: ResourceId,
        places: &[NodeIndex],
        how: DisplayOptions<'_>,
    ) {
        let known = self.cluster.rsc(resource);
        let role = self.cluster.shown_role(resource);
        let node = match places {
            _ if !how.placed => None,
            [] => known.lock_node,
            [only] => Some(*only),
            _ => None,
        };
        let pending = self.cluster.pending_state(resource).filter(|_| how.pending);
        if known.orphan {
            words.push_str(" ORPHANED");
        }
        if known.failed {
            words.push_str(" FAILED");
            if role > Role::Unpromoted {
                words.push(' ');
                words.push_str(role.name());
            }
        } else {
            words.push(' ');
            let is_unknown = role == Role::Stopped && how.only.unknown.contains(&resource);
            let role = if is_unknown { "Unknown" } else { role.name() };
            words.push_str(pending.unwrap_or(role));
        }
        if let Some(node) = node {
            words.push(' ');
            words.push_str(&self.cluster.node(node).uname);
        }
        if role == Role::Stopped
            && let Some(reason) = self.probe_failure(self.cluster.shown_name(resource), node)
        {
            words.push_str(" (");
            words.push_str(reason);
            words.push_str(") ");
        }
        let marks = self.marks(resource, node, how);
        if !marks.is_empty() {
            words.push_str(" (");
            words.push_str(&marks.join(", "));
            words.push(')');
        }
        if let Some(description) = known.element.attribute("description").filter(|_| how.description) {
            words.push_str(&format!(" ({description})"));
        }
        if how.placed && places.len() > 1 {
            words.push_str(" [");
            for node in places {
                words.push(' ');
                words.push_str(&self.cluster.node(*node).uname);
            }
            words.push_str(" ]");
        }
    }

    fn marks(
        &self,
        resource: ResourceId,
        node: Option<NodeIndex>,
        how: DisplayOptions<'_>,
    ) -> Vec<&'static str> {
        let known = self.cluster.rsc(resource);
        let mut marks = Vec::new();
        if let Some(node) = node {
            if !self.cluster.node(node).online && self.cluster.node(node).unclean {
                marks.push("UNCLEAN");
            }
            if known.lock_node == Some(node) {
                marks.push("LOCKED");
            }
        }
        marks.extend(self.cluster.own_marks(resource, how.pending));
        marks
    }
}
