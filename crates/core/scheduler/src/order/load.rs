//! Breaks cycles of migrations that wait for each other to free capacity.

use std::collections::BTreeSet;

use super::relation;
use crate::model::{ActionId, Cluster, Placement, Task};

impl Cluster<'_> {
    /// Disables capacity relations that close a cycle. Two migrations that each wait for the other to free capacity would
    /// deadlock, so the hosts are briefly overcommitted instead.
    pub(crate) fn break_load_loops(&mut self) {
        if self.properties.placement == Placement::Default {
            return;
        }
        for action in self.graph_order() {
            if self.act(action).task == Task::MigrateTo && self.is_wanted(action) {
                self.break_load_loops_at(action);
            }
        }
    }

    fn break_load_loops_at(&mut self, then: ActionId) {
        for at in 0..self.before(then).len() {
            let (first, flags) = self.before(then)[at];
            let is_load = flags == relation::IF_ON_SAME_NODE_OR_TARGET;
            if is_load && self.is_input(first, then, flags) && self.waits_for(first, then) {
                self.void_relation(then, at);
            }
        }
    }

    /// Whether an action waits for another, directly or not.
    fn waits_for(&self, action: ActionId, other: ActionId) -> bool {
        let mut seen = BTreeSet::from([action]);
        let mut open = vec![action];
        while let Some(at) = open.pop() {
            for input in self.inputs_as_related(at) {
                if input == other {
                    return true;
                }
                if seen.insert(input) {
                    open.push(input);
                }
            }
        }
        false
    }
}
