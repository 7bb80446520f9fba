//! Relations that are resolved to actions.

use crate::model::{ActionId, Cluster};

/// An action's relations to other actions.
#[derive(Clone, Debug)]
pub(super) struct Links {
    before: Vec<(ActionId, u32)>,
    after: Vec<(ActionId, u32)>,
    /// Whether the action is runnable once `needed_firsts` of its predecessors are.
    pub(super) needs_some: bool,
    pub(super) needed_firsts: i32,
    pub(super) possible_firsts: i32,
}

static UNLINKED: Links =
    Links { before: Vec::new(), after: Vec::new(), needs_some: false, needed_firsts: 0, possible_firsts: 0 };

impl Cluster<'_> {
    /// Returns an action's predecessors with the relation flags, oldest first. A disabled relation has the flags 0.
    #[inline]
    pub fn before(&self, then: ActionId) -> &[(ActionId, u32)] {
        &self.links(then).before
    }

    /// Returns an action's successors. A disabled relation keeps its original flags here.
    #[inline]
    pub(super) fn after(&self, first: ActionId) -> &[(ActionId, u32)] {
        &self.links(first).after
    }

    #[inline]
    pub(super) fn links(&self, action: ActionId) -> &Links {
        self.relations.links.get(action.0 as usize).unwrap_or(&UNLINKED)
    }

    #[inline]
    pub(super) fn links_mut(&mut self, action: ActionId) -> &mut Links {
        let (links, at) = (&mut self.relations.links, action.0 as usize);
        if at >= links.len() {
            links.resize(self.actions.len(), UNLINKED.clone());
        }
        &mut links[at]
    }

    /// Adds a relation between two actions immediately. Returns whether it is new.
    pub(super) fn relate(&mut self, first: ActionId, then: ActionId, flags: u32) -> bool {
        if first == then || flags == 0 {
            return false;
        }
        // Skip a relation that shares a flag with an existing one, even if it has more flags. Disabled relations count too,
        // because they stay in `after`. The shorter list is searched first.
        let (after, before) = (self.after(first), self.before(then));
        let mentioned = after.len() <= before.len() || before.iter().any(|(other, _)| *other == first);
        if mentioned && after.iter().any(|(other, known)| *other == then && known & flags != 0) {
            return false;
        }
        self.links_mut(first).after.push((then, flags));
        self.links_mut(then).before.push((first, flags));
        true
    }

    /// Disables the relation at index `at` of an action's predecessors.
    pub(super) fn void_relation(&mut self, then: ActionId, at: usize) {
        self.links_mut(then).before[at].1 = 0;
    }
}
