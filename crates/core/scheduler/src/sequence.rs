//! The order in which a simulation executes a plan's actions.

use std::collections::BTreeSet;

use crate::plan::{Action, Plan};

/// Yields a plan's actions as if each took no time. The order is that of scanning the list repeatedly and executing every action
/// that is ready.
pub(crate) struct Sequence {
    /// Ready actions, as scan round and index.
    ready: BTreeSet<(u64, usize)>,
    /// Number of unfinished inputs of each action.
    waiting: Vec<usize>,
    /// Indices of the actions that wait for each action.
    followers: Vec<Vec<u32>>,
}

impl Sequence {
    pub(crate) fn of(plan: &Plan) -> Sequence {
        let count = plan.actions.len();
        let mut sequence =
            Sequence { ready: BTreeSet::new(), waiting: vec![0; count], followers: vec![Vec::new(); count] };
        for (at, action) in plan.actions.iter().enumerate() {
            sequence.waiting[at] = action.inputs.len();
            if action.inputs.is_empty() {
                sequence.ready.insert((0, at));
            }
            for input in &action.inputs {
                if let Ok(first) = plan.actions.binary_search_by_key(input, |action| action.id) {
                    sequence.followers[first].push(u32::try_from(at).unwrap_or(u32::MAX));
                }
            }
        }
        sequence
    }

    /// Returns the index of the next action, and marks that action as complete.
    pub(crate) fn next(&mut self) -> Option<usize> {
        let (round, at) = self.ready.pop_first()?;
        for follower in std::mem::take(&mut self.followers[at]) {
            let follower = follower as usize;
            let Some(count) = self.waiting.get_mut(follower) else { continue };
            *count -= 1;
            if *count == 0 {
                // An action earlier in the list has to wait for the next round.
                self.ready.insert((if follower > at { round } else { round + 1 }, follower));
            }
        }
        Some(at)
    }
}

impl Plan {
    /// Returns the actions in the order in which they run if each takes no time. Actions that never become ready, such as those
    /// on a cycle, are omitted.
    #[must_use]
    pub fn in_order(&self) -> Vec<&Action> {
        let mut sequence = Sequence::of(self);
        std::iter::from_fn(|| sequence.next()).map(|at| &self.actions[at]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{ActionKind, Attributes};

    fn plan(inputs: &[&[u32]]) -> Plan {
        let actions = inputs
            .iter()
            .zip(1..)
            .map(|(inputs, id)| Action {
                id,
                kind: ActionKind::Pseudo { task: "start".into(), operation_key: format!("a{id}_start_0") },
                node: None,
                router: None,
                inputs: inputs.to_vec(),
                priority: 0,
                can_fail: false,
                downed: Vec::new(),
                attributes: Attributes::default(),
            })
            .collect();
        Plan { actions, ..Plan::default() }
    }

    fn order(plan: &Plan) -> Vec<u32> {
        plan.in_order().iter().map(|action| action.id - 1).collect()
    }

    #[test]
    fn what_becomes_ready_behind_happens_in_the_same_round() {
        // Action 3 unblocks 1, which precedes it in the list, and 4, which follows it. Action 2 has no inputs.
        assert_eq!(order(&plan(&[&[3], &[], &[], &[3]])), [1, 2, 3, 0]);
        // The next round begins only when the list is at its end.
        assert_eq!(order(&plan(&[&[2], &[], &[1], &[2]])), [1, 3, 0, 2]);
    }

    #[test]
    fn loops_are_left_out() {
        assert_eq!(order(&plan(&[&[2], &[1], &[], &[2]])), [2]);
        assert_eq!(order(&plan(&[&[9]])), Vec::<u32>::new());
    }
}
