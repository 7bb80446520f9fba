//! Connects the node to the watch of this host's membership.

use hafen_node::api::Input;

use super::Shell;

/// What the last check of the membership has found.
#[derive(Default)]
pub(super) struct LastCheck {
    /// The last value of `Input::Removed` that the node got.
    removed: bool,
    /// Whether the node had quorum.
    quorate: bool,
}

impl Shell {
    /// Notifies the node if this host's removal status has changed, and triggers a membership check after a loss of quorum.
    pub(super) fn check_membership(&mut self) {
        let removed = self.membership_watch.is_removed();
        if std::mem::replace(&mut self.last_check.removed, removed) != removed {
            self.feed(Input::Removed(removed));
        }
        let half_has_quorum = self.membership_watch.half_has_quorum();
        if self.node.half_has_quorum() != half_has_quorum {
            self.feed(Input::HalfHasQuorum(half_has_quorum));
        }
        let quorate = self.node.quorate();
        if std::mem::replace(&mut self.last_check.quorate, quorate) && !quorate {
            self.membership_watch.hurry();
        }
    }
}
