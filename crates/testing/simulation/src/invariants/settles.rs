//! `settles`: some time after the last fault, the cluster reaches its configured state and stays in it.
//!
//! This means that all hosts are in one view and have the same state, the scheduler plans no actions for the coordinator's live
//! CIB, and the resources reported as active really run.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{ResourceReport, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_node::Node;
use hafen_node::membership::Phase;
use hafen_operation_name::OperationName;
use hafen_protocol::HostId;

use crate::agents::Agents;
use crate::configuration::uname;
use crate::host::Host;
use crate::invariants::same_order_same_state::state_hash;

/// Returns the reason why the cluster has not settled, or `None` if it has. `now` is the coordinator's time, in seconds since the
/// Unix epoch.
pub fn settles(hosts: &BTreeMap<HostId, Host>, now: u64) -> Option<String> {
    let mut states = BTreeMap::new();
    let mut coordinator: Option<&Node> = None;
    for host in hosts.values() {
        let Some(node) = host.node() else { return Some(format!("{} has no daemon", host.uname)) };
        let membership = node.membership();
        let Some(view) = &membership.view else { return Some(format!("{} is in no view", host.uname)) };
        if view.members.len() != hosts.len() {
            return Some(format!("{}'s view has {} members", host.uname, view.members.len()));
        }
        if membership.phase != Phase::Synchronised {
            return Some(format!("{} is {:?}", host.uname, membership.phase));
        }
        states.insert(state_hash(node, true), host.uname.clone());
        if node.is_coordinator() {
            coordinator = Some(node);
        }
    }
    if states.len() > 1 {
        let names: Vec<String> = states.into_values().collect();
        return Some(format!("{} are in different states", names.join(" and ")));
    }
    let Some(node) = coordinator else { return Some("nobody coordinates".to_owned()) };
    if !node.membership().term_open {
        return Some("no term is open: the configuration cannot be changed".to_owned());
    }
    let cib = node.planning_cib();
    nothing_to_do(&cib, now)
}

fn nothing_to_do(cib: &Cib, now: u64) -> Option<String> {
    let plan = hafen_scheduler::schedule(cib, now);
    // An expired failure is only cleared at the coordinator's next recheck, so that action does not count.
    let left = plan.actions.iter().filter(|action| *action.task() != OperationName::ClearFailcount);
    let names: Vec<String> = left.take(6).map(|action| action.operation_key().into_owned()).collect();
    if names.is_empty() {
        return None;
    }
    Some(format!("the scheduler still has {} actions: {}", plan.actions.len(), names.join(", ")))
}

/// Checks that resources really run where the coordinator reports them, and nowhere else except as hidden instances. Only
/// resources reported as running or stopped are checked: after a failed stop without fencing, for example, the true state is
/// unknown.
pub fn as_reported(report: &StatusReport, exclusive: &BTreeSet<String>, agents: &Agents) -> Option<String> {
    let certain = |resource: &&ResourceReport| {
        exclusive.contains(&resource.id)
            && matches!(resource.state, ResourceState::Running | ResourceState::Stopped)
    };
    for resource in report.resources.iter().filter(certain) {
        let reported: BTreeSet<String> = resource.hosts.iter().cloned().collect();
        let names = |hosts: BTreeSet<HostId>| hosts.into_iter().map(|host| uname(host.0)).collect();
        let real: BTreeSet<String> = names(agents.active(&resource.id));
        let open: BTreeSet<String> = names(agents.openly_active(&resource.id));
        if !reported.is_subset(&real) || !open.is_subset(&reported) {
            return Some(format!("{} is reported on {reported:?} and runs on {real:?}", resource.id));
        }
    }
    None
}
