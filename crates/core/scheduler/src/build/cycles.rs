//! Repairs plans that could not be executed, because actions wait for each other or for an action outside the plan.

use std::collections::{BTreeMap, BTreeSet};

use super::probes::is_stop;
use crate::plan::{Action, ActionKind, Plan};

/// Returns the resources whose migration waits for a start that in turn waits for that migration.
pub(crate) fn migrations_on_cycles(plan: &Plan) -> Vec<String> {
    let inputs = |then: &Action| -> Vec<&Action> {
        let all = then.inputs.iter().filter_map(|input| plan.action(*input));
        all.filter(|first| !is_stop_after_remote_probe(then, first)).collect()
    };
    let is_on_cycle = |migration: &&Action| {
        let mut open: Vec<&Action> = inputs(migration).into_iter().filter(|first| is_start(first)).collect();
        let mut reached = BTreeSet::new();
        while let Some(action) = open.pop() {
            open.extend(inputs(action).into_iter().filter(|first| reached.insert(first.id)));
        }
        reached.contains(&migration.id)
    };
    let migrations = plan.actions.iter().filter(|action| action.task().as_str() == "migrate_to");
    migrations.filter(is_on_cycle).filter_map(resource_of).map(str::to_owned).collect()
}

/// Removes inputs that close a cycle, so that every plan can be executed.
pub(crate) fn break_cycles(actions: &mut [Action], warnings: &mut Vec<String>) {
    let mut waiting: BTreeMap<u32, usize> =
        actions.iter().map(|action| (action.id, action.inputs.len())).collect();
    let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for action in actions.iter() {
        for input in &action.inputs {
            followers.entry(*input).or_default().push(action.id);
        }
    }
    let mut ready: Vec<u32> = waiting.iter().filter(|(_, count)| **count == 0).map(|(id, _)| *id).collect();
    let mut done: BTreeSet<u32> = BTreeSet::new();
    loop {
        while let Some(id) = ready.pop() {
            if !done.insert(id) {
                continue;
            }
            for follower in followers.get(&id).into_iter().flatten() {
                if let Some(count) = waiting.get_mut(follower) {
                    *count = count.saturating_sub(1);
                    if *count == 0 {
                        ready.push(*follower);
                    }
                }
            }
        }
        let Some((then, first)) = weakest_link(actions, &done) else { return };
        let (is_harmless, first) =
            (is_stop_after_remote_probe(&actions[then], &actions[first]), actions[first].id);
        let then = &mut actions[then];
        if !is_harmless {
            warnings.push(format!(
                "The order of {} contradicts itself; part of it is ignored",
                then.operation_key()
            ));
        }
        then.inputs.retain(|input| *input != first);
        followers.entry(first).or_default().retain(|follower| *follower != then.id);
        let left = then.inputs.iter().filter(|input| !done.contains(input)).count();
        waiting.insert(then.id, left);
        ready.extend((left == 0).then_some(then.id));
    }
}

/// Whether `then` is a stop that waits for a probe on a remote node. Such a probe waits for the connection, the connection waits
/// for fencings, and those may wait for this stop.
fn is_stop_after_remote_probe(then: &Action, first: &Action) -> bool {
    is_stop(then) && first.router.is_some() && first.task().as_str() == "monitor"
}

fn is_start(action: &Action) -> bool {
    matches!(action.task().as_str(), "start" | "running" | "promote" | "promoted")
}

/// Returns the ID of an action's resource or instance.
fn resource_of(action: &Action) -> Option<&str> {
    match &action.kind {
        ActionKind::Resource { resource, .. } => Some(resource.long_id.as_ref().unwrap_or(&resource.id)),
        ActionKind::Pseudo { task, operation_key } => {
            Some(operation_key.rsplit_once(&format!("_{task}_"))?.0)
        }
        ActionKind::Cluster { .. } | ActionKind::Fence { .. } => None,
    }
}

/// Whether an ordering is within one resource, group or clone, or from a connection to its node. Such orderings keep a resource
/// from running twice. The others come from constraints.
fn is_inner(then: &Action, first: &Action) -> bool {
    let opens = matches!(first.kind, ActionKind::Pseudo { .. })
        && matches!(first.task().as_str(), "start" | "stop" | "promote" | "demote");
    let closes = matches!(
        then.task().as_str(),
        "running" | "stopped" | "promoted" | "demoted" | "notify" | "notified"
    );
    let node = then.router.as_ref().and(then.node.as_ref()).map(|node| node.uname.as_str());
    opens
        || closes
        || first.operation_key().contains("pre_notify_")
        || resource_of(first).is_some_and(|id| [resource_of(then), node].contains(&Some(id)))
}

/// Chooses the ordering to cut from a cycle, and returns the indexes of the action and its input. Actions that only wait for the
/// cycle keep their inputs. Releasing a stop is preferred to releasing a start, and a wait for a fencing is cut last.
fn weakest_link(actions: &[Action], done: &BTreeSet<u32>) -> Option<(usize, usize)> {
    let stuck = actions.iter().enumerate().filter(|(_, action)| !done.contains(&action.id));
    let stuck: BTreeMap<u32, usize> = stuck.map(|(at, action)| (action.id, at)).collect();
    let input_of = |at: usize| actions[at].inputs.iter().find_map(|input| stuck.get(input).copied());
    let mut seen = BTreeSet::new();
    let on_cycle = std::iter::successors(stuck.values().next().copied(), |at| input_of(*at))
        .find(|at| !seen.insert(*at))?;
    let cycle = std::iter::successors(Some(on_cycle), |at| input_of(*at).filter(|next| *next != on_cycle));
    cycle.filter_map(|then| Some((then, input_of(then)?))).min_by_key(|&(at, input)| {
        let (then, first) = (&actions[at], &actions[input]);
        (
            !is_stop_after_remote_probe(then, first),
            first.task().as_str() == "stonith",
            is_inner(then, first),
            !((is_stop(then) || then.task().as_str() == "migrate_to") && is_start(first)),
            is_start(then) && !is_start(first),
            at,
        )
    })
}

/// Removes the actions that wait, directly or indirectly, for an action outside the plan. The coordinator would never reach them.
///
/// Without quorum, stops run anyway. Lost hosts cannot be fenced then, and the other partition may fence this one before the
/// awaited action happens.
pub(crate) fn prune_unrunnable(plan: &mut Plan) {
    let mut gone: BTreeSet<u32> = plan.outside.drain(..).map(|action| action.id).collect();
    if gone.is_empty() {
        return;
    }
    if !plan.have_quorum {
        for action in plan.actions.iter_mut().filter(|action| is_stop(action)) {
            action.inputs.retain(|input| !gone.contains(input));
        }
    }
    let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for action in &plan.actions {
        for input in &action.inputs {
            followers.entry(*input).or_default().push(action.id);
        }
    }
    let mut open: Vec<u32> = gone.iter().copied().collect();
    while let Some(id) = open.pop() {
        open.extend(followers.get(&id).into_iter().flatten().filter(|follower| gone.insert(**follower)));
    }
    plan.actions.retain(|action| !gone.contains(&action.id));
}

#[cfg(test)]
mod tests;
