//! Problems for resources that do not run as they should, if no other problem explains that.

use hafen_api::{NodeState, ResourceReport, StatusReport};
use hafen_fix::{Fix, Hint};
use hafen_scheduler::ResourceStatus;
use hafen_vm_config::PauseReason;

use super::{OfferedAction, Problem, Urgency, explain, names};
use crate::snapshot::is_fence_device;
use crate::{ClusterSnapshot, Condition};

/// Limit of stopped resources that get a row each. More share one row.
const APART_MAXIMUM: usize = 3;

pub(super) fn problems(snapshot: &ClusterSnapshot, all: &mut Vec<Problem>) {
    let wrong = snapshot.resources.iter().zip(&snapshot.conditions);
    let wrong =
        wrong.filter(|(resource, condition)| resource.is_primitive && **condition == Condition::Wrong);
    for (resource, _) in wrong.filter(|(resource, _)| !resource.hosts.is_empty()) {
        all.extend(of_active(snapshot, resource));
    }
    all.extend(snapshot.status.resources.iter().filter_map(|vm| paused(&snapshot.status, vm)));
    let held: Vec<String> = all.iter().flat_map(|problem| problem.holds_up.clone()).collect();
    let idle: Vec<&ResourceStatus> = snapshot
        .idle()
        .map(|(resource, _)| resource)
        .filter(|resource| !held.contains(&resource.id))
        .collect();
    // If no host may run anything, that is the cause.
    if let Some(cause) =
        all.iter_mut().find(|problem| problem.kind == "not-protected" && nothing_may_run(snapshot))
    {
        cause.holds_up.extend(idle.into_iter().map(|resource| resource.id.clone()));
        return;
    }
    let waiting = &snapshot.status.waiting_for;
    let (urgency, condition, kind) = match waiting {
        Some(_) => (Urgency::Recovering, Condition::Busy, "waits"),
        None => (Urgency::Stuck, Condition::Wrong, "not-running"),
    };
    let why = waiting.as_ref().map(|what| format!("the cluster waits for {what}")).unwrap_or_default();
    let hint_for = |name: &str| if waiting.is_some() { Hint::default() } else { explain(name) };
    if idle.len() > APART_MAXIMUM {
        let ids: Vec<&str> = idle.iter().map(|resource| resource.id.as_str()).collect();
        let cause = format!("{} resources do not run", ids.len());
        let hint = hint_for(ids.first().unwrap_or(&"ID"));
        let holds_up = ids.iter().map(|id| (*id).to_owned()).collect();
        all.push(Problem { holds_up, ..Problem::new(urgency, condition, kind, cause, why).with_hint(hint) });
        return;
    }
    all.extend(idle.into_iter().map(|resource| {
        let (id, name) = (&resource.id, resource.name.clone());
        let hint = hint_for(&name);
        let why =
            snapshot.waits_for(&name).map_or_else(|| why.clone(), |what| format!("it waits for {what}"));
        let problem = Problem::new(urgency, condition, kind, format!("{id} does not run"), why);
        Problem { resource: Some(name), ..problem.with_hint(hint) }
    }));
}

/// Returns the problem for a paused VM. The cluster does not restart it, since that would lose its memory and fix nothing.
pub(super) fn paused(status: &StatusReport, vm: &ResourceReport) -> Option<Problem> {
    let (pause, id, host) = (vm.paused?, &vm.id, vm.hosts.first()?);
    let mut faults = status.health.storage_faults.iter();
    let has_lost_storage = faults.any(|fault| fault.host == *host && fault.vms.contains(id));
    let (urgency, condition, fix) = match pause {
        // The problem of the storage lists the VM.
        PauseReason::IoError if has_lost_storage => return None,
        PauseReason::IoError => (
            Urgency::Human,
            Condition::Wrong,
            "Free some space or enlarge the pool. The VM then continues by itself".to_owned(),
        ),
        PauseReason::DiskSwitch => (
            Urgency::Risk,
            Condition::Warn,
            format!(
                "It resumes by itself once the cluster has stored the switch. If this lasts, check the quorum and the daemon with `hafen status` on {host}"
            ),
        ),
        _ => (Urgency::Risk, Condition::Warn, format!("Resume it with `hafen vm resume {id}`")),
    };
    let problem =
        Problem::new(urgency, condition, "paused", format!("{id} is paused on {host} {}", pause.cause()), "");
    Some(Problem { fix, host: Some(host.clone()), resource: Some(id.clone()), ..problem })
}

fn nothing_may_run(snapshot: &ClusterSnapshot) -> bool {
    let mut states = snapshot.status.hosts.iter().map(|host| &host.state);
    states.clone().any(|state| *state == NodeState::Standby)
        && !states.any(|state| *state == NodeState::Online)
}

/// Returns the problem of a resource that runs, or may run. `None` if the row of a lost node or of a recorded failure covers it.
fn of_active(snapshot: &ClusterSnapshot, resource: &ResourceStatus) -> Option<Problem> {
    let (id, name, hosts) = (&resource.id, &resource.name, names(&resource.hosts));
    let clean_up = Fix::CleanUp { resource: name.clone() };
    let (kind, cause, why, hint) = if resource.marks.contains(&"blocked") {
        let why = "the cluster leaves it alone until it is cleaned up";
        (
            "blocked",
            format!("{id} is blocked on {hosts}"),
            why,
            clean_up.hint(|command| format!("See to it there, then {command}")),
        )
    } else if resource.has_failed {
        let mut lost = snapshot.status.remote_nodes.iter().filter(|node| node.state == NodeState::Unclean);
        if snapshot.failures_of(resource).next().is_some()
            || lost.any(|node| node.name == *id || resource.hosts.contains(&node.name))
        {
            return None;
        }
        ("failed", format!("{id} has failed on {hosts}"), "", clean_up.hint(Fix::to_string))
    } else if resource.hosts.len() > 1 && !is_fence_device(resource) {
        let cause = format!("{id} runs on {} hosts at once: {hosts}", resource.hosts.len());
        ("runs-twice", cause, "", Hint::default())
    } else {
        return None;
    };
    let act = (kind != "runs-twice").then(|| OfferedAction::CleanUp { resource: name.clone() });
    let problem = Problem::new(Urgency::Stuck, Condition::Wrong, kind, cause, why);
    Some(Problem { resource: Some(name.clone()), act, ..problem.with_hint(hint) })
}
