//! Limits the probes that stops wait for when a partition without quorum stops all resources.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::plan::{Action, ActionKind, NodeRef, Plan};

/// Makes each stop wait only for the probes of its own host, if the plan stops everything for lack of quorum.
///
/// In Pacemaker's graph, stops wait for the probes of all hosts, which may find a resource that must stop first. But a host that
/// has just joined may be slow or hang, and the others would keep running resources without quorum.
pub(crate) fn await_own_probes_alone(plan: &mut Plan) {
    if !plan.stops_all {
        return;
    }
    let probes: BTreeMap<u32, Arc<NodeRef>> = plan.actions.iter().filter_map(probe).collect();
    if probes.is_empty() {
        return;
    }
    let handed_on = probes_behind_pseudo_stops(&plan.actions, &probes);
    for action in plan.actions.iter_mut() {
        action.inputs.extend(handed_on.get(&action.id).into_iter().flatten());
        if is_stop(action) {
            let waits = |input: &u32| probes.get(input).is_none_or(|host| action.node.as_ref() == Some(host));
            action.inputs.retain(waits);
        }
        action.inputs.sort_unstable();
        action.inputs.dedup();
    }
}

/// Returns, by action ID, the probes that each action inherits from a group's or clone's stop pseudo-action before it. The
/// members must wait for these themselves, because only they have a host.
fn probes_behind_pseudo_stops(
    actions: &[Action],
    probes: &BTreeMap<u32, Arc<NodeRef>>,
) -> BTreeMap<u32, BTreeSet<u32>> {
    let is_pseudo_stop = |action: &Action| is_stop(action) && action.node.is_none();
    let pseudo_stops: BTreeSet<u32> =
        actions.iter().filter(|action| is_pseudo_stop(action)).map(|action| action.id).collect();
    let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for action in actions {
        for input in action.inputs.iter().filter(|input| pseudo_stops.contains(input)) {
            followers.entry(*input).or_default().push(action.id);
        }
    }
    let mut handed_on: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
    for pseudo_stop in actions.iter().filter(|action| is_pseudo_stop(action)) {
        let awaited: Vec<u32> =
            pseudo_stop.inputs.iter().copied().filter(|input| probes.contains_key(input)).collect();
        if awaited.is_empty() {
            continue;
        }
        let mut seen = BTreeSet::new();
        let mut open = vec![pseudo_stop.id];
        while let Some(id) = open.pop() {
            let new = followers.get(&id).into_iter().flatten().filter(|follower| seen.insert(**follower));
            open.extend(new);
        }
        for follower in seen.difference(&pseudo_stops) {
            handed_on.entry(*follower).or_default().extend(&awaited);
        }
    }
    handed_on
}

fn probe(action: &Action) -> Option<(u32, Arc<NodeRef>)> {
    let ActionKind::Resource { task, interval_ms: 0, .. } = &action.kind else { return None };
    (task.as_str() == "monitor").then(|| Some((action.id, action.node.clone()?)))?
}

/// Whether an action is a stop or demotion, or a pseudo-action for one.
pub(super) fn is_stop(action: &Action) -> bool {
    matches!(action.task().as_str(), "stop" | "stopped" | "demote" | "demoted")
}
