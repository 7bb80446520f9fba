//! Remote nodes and guest nodes that are lost or offline. The failures of their connections are part of their rows.

use hafen_api::{FailedOperation, FenceOutcome, HostReport, NodeState, OperationName, RemoteReport};
use hafen_fix::{Fix, Hint};

use super::hosts::{is_seen_to, lost};
use super::{Problem, Urgency, explain, failure_words};
use crate::{ClusterSnapshot, Condition};

pub(super) fn problems(snapshot: &ClusterSnapshot, moment: &dyn Fn(u64) -> String, all: &mut Vec<Problem>) {
    for (node, host) in snapshot.status.remote_nodes.iter().zip(snapshot.remotes()) {
        // Without quorum, the missing quorum is the problem.
        let problem = match node.state {
            NodeState::Unclean if snapshot.sees_all() || is_seen_to(snapshot, host) => {
                Some(of_lost(snapshot, node, host, moment))
            }
            NodeState::Offline if snapshot.sees_all() => of_offline(snapshot, node),
            _ => None,
        };
        all.extend(problem.map(|mut problem| {
            let failures = snapshot.status.failed_operations.iter().filter(|one| is_part_of(node, one));
            problem.details.extend(
                failures
                    .map(|one| format!("{}: {}", moment(one.at.saturating_mul(1000)), failure_words(one))),
            );
            problem
        }));
    }
}

/// Whether a failure only means that a node does not answer. Such a failure gets no row of its own, and needs no cleanup.
pub(super) fn is_part_of(node: &RemoteReport, failure: &FailedOperation) -> bool {
    let is_of_connection = failure.resource == node.name;
    match node.state {
        NodeState::Unclean => is_of_connection || failure.host == node.name,
        // The failures of a guest node's connection do not expire.
        _ if node.machine.is_some() => false,
        NodeState::Offline => is_of_connection && failure.task != OperationName::Stop,
        _ => is_of_connection && failure.task == OperationName::Start,
    }
}

fn kind_of(node: &RemoteReport) -> &'static str {
    if node.machine.is_some() { "guest node" } else { "remote node" }
}

/// Returns the resources that do not run, and would run on a node if it were online.
fn waiting_for(snapshot: &ClusterSnapshot, node: &RemoteReport) -> Vec<String> {
    let idle = snapshot.idle().map(|(resource, _)| &resource.id);
    idle.filter(|id| snapshot.awaited_node(id) == Some(&node.name)).cloned().collect()
}

fn of_lost(
    snapshot: &ClusterSnapshot,
    node: &RemoteReport,
    host: &HostReport,
    moment: &dyn Fn(u64) -> String,
) -> Problem {
    let name = &node.name;
    let mut problem = lost(snapshot, host, moment);
    problem.cause = format!("the {} {name} is lost", kind_of(node));
    // Once its connection is closed, only the daemon remembers what ran there.
    let last_seen = snapshot.status.resources.iter().filter(|one| one.hosts == [name.as_str()]);
    for id in last_seen.map(|one| one.id.clone()).chain(waiting_for(snapshot, node)) {
        let is_listed =
            problem.holds_up.iter().any(|listed| listed.split(':').next() == Some(&id) || *listed == id);
        if snapshot.sees_all() && !is_listed {
            problem.holds_up.push(id);
        }
    }
    let is_being_fenced = snapshot
        .fencings
        .iter()
        .any(|record| record.target == *name && record.outcome == FenceOutcome::Pending);
    if problem.fix.is_empty() && !is_being_fenced {
        return problem.with_hint(match &node.machine {
            Some(machine) => Fix::Explain { resource: machine.clone() }
                .hint(|command| format!("If it stays so, {command} shows what happens to its VM")),
            None => format!("If it stays so, check {name} and its network").into(),
        });
    }
    problem
}

/// Returns `None` if the node is off on purpose or together with its VM, and no resource waits for it.
fn of_offline(snapshot: &ClusterSnapshot, node: &RemoteReport) -> Option<Problem> {
    let name = &node.name;
    let holds_up = waiting_for(snapshot, node);
    let needs = node.machine.as_ref().unwrap_or(name);
    let needed = snapshot.resources.iter().find(|one| one.is_primitive && one.name == *needs);
    let is_disabled = needed.is_some_and(|one| one.marks.contains(&"disabled"));
    let is_unmanaged = needed.is_some_and(|one| one.is_unmanaged);
    if holds_up.is_empty() && (is_disabled || node.machine.is_some()) {
        return None;
    }
    let ask = explain(name);
    let has_failed = snapshot.status.failed_operations.iter().any(|one| is_part_of(node, one));
    let (why, hint) = match &node.machine {
        _ if is_disabled => {
            let what =
                if node.machine.is_some() { format!("its VM {needs}") } else { "its connection".to_owned() };
            (
                format!("{what} is configured to be stopped"),
                Fix::Start { resource: needs.clone() }.hint(|command| format!("{command} starts it")),
            )
        }
        Some(machine) if needed.is_some_and(|one| one.hosts.is_empty()) => {
            (format!("its VM {machine} does not run"), explain(machine))
        }
        Some(_) => ("no host is connected to it yet".to_owned(), ask),
        None if is_unmanaged => ("its connection is not managed".to_owned(), ask),
        None if has_failed => (
            "it does not answer, and is tried again".to_owned(),
            "Start it, or fix its network: it reconnects by itself".into(),
        ),
        None => (node.reason.clone(), Hint { text: format!("If it stays so though it is on, {ask}"), ..ask }),
    };
    let urgency = match () {
        () if holds_up.is_empty() => Urgency::Risk,
        () if is_disabled || is_unmanaged => Urgency::Stuck,
        () => Urgency::Recovering,
    };
    let cause = format!("the {} {name} is offline", kind_of(node));
    let problem = Problem::new(urgency, Condition::Warn, "host", cause, why);
    Some(Problem { host: Some(name.clone()), holds_up, ..problem.with_hint(hint) })
}

#[cfg(test)]
mod tests;
