//! Tracks action flags that change while the graph is built.
//!
//! A clone's flags and notifications are updated only in its turn, which is its position among the top-level resources. Actions
//! earlier in the graph see its flags from before that update.

use std::collections::BTreeMap;

use crate::model::{ActionId, Cluster, ResourceId};

/// An action's flags before its clone's turn.
#[derive(Clone, Copy, Debug)]
struct Before {
    /// The clone's turn.
    turn: usize,
    optional: bool,
    runnable: bool,
}

/// The flag changes made while the graph was built.
#[derive(Debug, Default)]
pub(crate) struct FlagChanges {
    /// The turn of each resource, by resource index.
    turns: Vec<usize>,
    before: BTreeMap<ActionId, Before>,
}

impl Cluster<'_> {
    /// Gives each resource the turn of its top-level parent.
    pub(crate) fn count_turns(&mut self) {
        let mut turns = vec![usize::MAX; self.resources.len()];
        for (turn, top) in self.top.iter().enumerate() {
            for member in self.family(*top) {
                turns[member.0 as usize] = turn;
            }
        }
        self.seen.turns = turns;
    }

    /// Returns the actions of a clone and its parts, each with its current `optional` and `runnable` flags.
    pub(crate) fn states_in(&self, clone: ResourceId) -> Vec<(ActionId, bool, bool)> {
        let state = |action: &ActionId| (*action, self.act(*action).optional, self.act(*action).runnable);
        self.family(clone).into_iter().flat_map(|member| self.rsc(member).actions.iter().map(state)).collect()
    }

    /// Records the earlier flags of the actions that a clone's turn has changed.
    pub(crate) fn remember_turn(&mut self, turn: usize, states: &[(ActionId, bool, bool)]) {
        for &(action, optional, runnable) in states {
            let known = self.act(action);
            if (known.optional, known.runnable) != (optional, runnable) {
                self.seen.before.insert(action, Before { turn, optional, runnable });
            }
        }
    }

    /// Returns the `optional` and `runnable` flags of `action`, as `then` saw them in its turn.
    pub(crate) fn seen_by(&self, then: ActionId, action: ActionId) -> (bool, bool) {
        let known = self.act(action);
        if let Some(before) = self.seen.before.get(&action) {
            let turn = |resource: ResourceId| self.seen.turns.get(resource.0 as usize).copied();
            let turn = self.act(then).resource.and_then(turn).unwrap_or(usize::MAX);
            if turn < before.turn {
                return (before.optional, before.runnable);
            }
        }
        (known.optional, known.runnable)
    }
}
