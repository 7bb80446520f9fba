//! The dependencies between the actions of a plan.

use std::collections::{BTreeMap, BTreeSet};

use hafen_scheduler::Plan;

/// The edges of a plan, in both directions.
pub(crate) struct Graph<'a> {
    pub(super) plan: &'a Plan,
    followers: BTreeMap<u32, Vec<u32>>,
}

impl<'a> Graph<'a> {
    pub(crate) fn of(plan: &'a Plan) -> Self {
        let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for action in &plan.actions {
            action.inputs.iter().for_each(|input| followers.entry(*input).or_default().push(action.id));
        }
        Graph { plan, followers }
    }

    /// These actions, and all that wait for them.
    pub(crate) fn with_followers(&self, ids: impl IntoIterator<Item = u32>) -> BTreeSet<u32> {
        closure(ids, |id| self.followers.get(&id))
    }
}

/// These actions, and all that they wait for.
pub(super) fn with_inputs(plan: &Plan, ids: impl IntoIterator<Item = u32>) -> BTreeSet<u32> {
    closure(ids, |id| plan.action(id).map(|action| &action.inputs))
}

fn closure<'a>(
    ids: impl IntoIterator<Item = u32>,
    next: impl Fn(u32) -> Option<&'a Vec<u32>>,
) -> BTreeSet<u32> {
    let (mut open, mut found): (Vec<u32>, _) = (ids.into_iter().collect(), BTreeSet::new());
    while let Some(id) = open.pop() {
        open.extend(next(id).filter(|_| found.insert(id)).into_iter().flatten());
        found.insert(id);
    }
    found
}
