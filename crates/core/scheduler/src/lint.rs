//! Checks the invariants that every plan must satisfy, whatever the CIB.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use crate::plan::{ActionKind, Plan, ResourceRef};

/// A violated invariant of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlanViolation {
    /// Two actions share a number.
    DuplicateId(u32),
    /// An action waits for one that is not part of the plan.
    DanglingInput(u32, u32),
    /// Actions wait for each other.
    Cycle(u32),
    /// The start with this operation key does not wait for a stop of the same resource.
    StartsBeforeStop(String),
}

impl fmt::Display for PlanViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PlanViolation::DuplicateId(id) => write!(f, "two actions have the number {id}"),
            PlanViolation::DanglingInput(id, input) => {
                write!(f, "action {id} waits for {input}, which does not exist")
            }
            PlanViolation::Cycle(id) => write!(f, "action {id} waits for itself"),
            PlanViolation::StartsBeforeStop(key) => write!(f, "{key} does not wait for its stop"),
        }
    }
}

/// Returns all problems of a plan. Every plan from the scheduler must have none.
#[must_use]
pub fn lint(plan: &Plan) -> Vec<PlanViolation> {
    let mut problems = Vec::new();
    let mut ids = BTreeSet::new();
    for action in &plan.actions {
        if !ids.insert(action.id) {
            problems.push(PlanViolation::DuplicateId(action.id));
        }
    }
    for action in &plan.actions {
        for input in &action.inputs {
            if !ids.contains(input) {
                problems.push(PlanViolation::DanglingInput(action.id, *input));
            }
        }
    }
    let reach = Reach::of(plan);
    if let Some(id) = reach.cycle {
        problems.push(PlanViolation::Cycle(id));
    } else {
        check_starts(plan, &mut problems);
    }
    problems
}

/// Result of a topological sort. `cycle` is an action that is on a cycle or waits for one.
struct Reach {
    cycle: Option<u32>,
}

impl Reach {
    fn of(plan: &Plan) -> Reach {
        let mut waiting: BTreeMap<u32, usize> =
            plan.actions.iter().map(|action| (action.id, action.inputs.len())).collect();
        let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for action in &plan.actions {
            for input in &action.inputs {
                followers.entry(*input).or_default().push(action.id);
            }
        }
        let mut ready: Vec<u32> =
            waiting.iter().filter(|(_, count)| **count == 0).map(|(id, _)| *id).collect();
        let mut done = 0;
        while let Some(id) = ready.pop() {
            done += 1;
            for follower in followers.get(&id).into_iter().flatten() {
                if let Some(count) = waiting.get_mut(follower) {
                    *count -= 1;
                    if *count == 0 {
                        ready.push(*follower);
                    }
                }
            }
        }
        let stuck = waiting.iter().find(|(_, count)| **count > 0).map(|(id, _)| *id);
        Reach { cycle: if done < plan.actions.len() { stuck } else { None } }
    }
}

/// A start must come after every stop of the same resource in the plan, real or implied by fencing.
fn check_starts(plan: &Plan, problems: &mut Vec<PlanViolation>) {
    // Keyed by pointer, because two resources may share an ID in a damaged CIB.
    let mut stops: BTreeMap<*const ResourceRef, Vec<u32>> = BTreeMap::new();
    for action in &plan.actions {
        if let ActionKind::Resource { resource, task, .. } = &action.kind
            && task.as_str() == "stop"
            && resource.long_id.is_none()
        {
            stops.entry(Arc::as_ptr(resource)).or_default().push(action.id);
        }
    }
    for action in &plan.actions {
        let ActionKind::Resource { resource, task, operation_key, .. } = &action.kind else { continue };
        if task.as_str() != "start" || resource.long_id.is_some() {
            continue;
        }
        for stop in stops.get(&Arc::as_ptr(resource)).into_iter().flatten() {
            if !comes_before(plan, *stop, action.id) {
                problems.push(PlanViolation::StartsBeforeStop(operation_key.clone()));
            }
        }
    }
}

fn comes_before(plan: &Plan, first: u32, then: u32) -> bool {
    let mut seen = BTreeSet::from([then]);
    let mut open = vec![then];
    while let Some(id) = open.pop() {
        if id == first {
            return true;
        }
        for input in plan.action(id).map(|action| action.inputs.as_slice()).unwrap_or_default() {
            if seen.insert(*input) {
                open.push(*input);
            }
        }
    }
    false
}
