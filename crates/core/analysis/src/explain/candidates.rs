//! Selects the changes that `explain` tries on a copy of the CIB.

use std::collections::BTreeSet;

use hafen_scheduler::cluster::{NodeIndex, ResourceId, Role, Task, Variant, base_name};
use hafen_scheduler::{Ledger, ScoreChange, ScoreReason};

use super::{DRBD_FENCE, Hypothesis};
use crate::view::ClusterView;

/// Returns edits for the causes that can hold a resource back on every host.
pub(super) fn general(cluster: &ClusterView<'_>, parts: &[ResourceId]) -> Vec<Hypothesis> {
    let mut edits = Vec::new();
    let properties = &cluster.properties;
    if !properties.have_quorum {
        edits.push(Hypothesis::Quorum);
    }
    if properties.stop_all {
        edits.push(Hypothesis::Property { name: "stop-all-resources", value: "false" });
    }
    if properties.maintenance {
        edits.push(Hypothesis::Property { name: "maintenance-mode", value: "false" });
    }
    if cluster.hold_still {
        edits.push(Hypothesis::Property { name: "stonith-enabled", value: "false" });
    }
    for part in parts {
        let resources = chain(cluster, *part);
        let known = cluster.rsc(*part);
        if cluster.target_role(*part).is_some() {
            edits.push(Hypothesis::Meta {
                resources: resources.clone(),
                name: "target-role",
                value: "Started",
            });
        }
        if !known.managed && !properties.maintenance && !known.blocked && !cluster.hold_still {
            edits.push(Hypothesis::Meta { resources, name: "is-managed", value: "true" });
        }
    }
    edits.dedup();
    edits
}

/// Returns the primitives whose stickiness keeps the parts on their host: all members for a part of a group, otherwise the part
/// itself.
pub(super) fn sticking(cluster: &ClusterView<'_>, parts: &[ResourceId]) -> Vec<ResourceId> {
    let mut all = Vec::new();
    for part in parts {
        let group = cluster.rsc(*part).parent.filter(|parent| cluster.rsc(*parent).variant == Variant::Group);
        let family = group.map_or_else(|| vec![*part], |group| cluster.rsc(group).children.clone());
        all.extend(family);
    }
    let mut seen = BTreeSet::new();
    all.retain(|part| seen.insert(base_name(&cluster.rsc(*part).id).to_owned()));
    all
}

/// Returns edits for the removable causes that ban the parts from a host.
pub(super) fn hindrances(
    cluster: &ClusterView<'_>,
    parts: &[ResourceId],
    ledger: &Ledger,
    host: &str,
) -> Vec<Hypothesis> {
    let negative = |change: ScoreChange| match change {
        ScoreChange::Add(amount) | ScoreChange::Set(amount) => amount < 0,
    };
    let entries = ledger.entries.iter().filter(|entry| entry.node == host && negative(entry.change));
    let there = Ledger { entries: entries.cloned().collect(), decisions: Vec::new() };
    from_ledger(cluster, parts, &there, Some(host))
}

/// Returns edits that start the resources which the parts depend on and which are configured to be stopped.
pub(super) fn stopped_primaries(
    cluster: &ClusterView<'_>,
    parts: &[ResourceId],
    ledger: &Ledger,
) -> Vec<Hypothesis> {
    let ids: BTreeSet<&str> = parts.iter().map(|part| cluster.rsc(*part).id.as_str()).collect();
    let mut firsts: BTreeSet<ResourceId> = BTreeSet::new();
    for entry in ledger.entries.iter().filter(|entry| ids.contains(entry.resource.as_str())) {
        if let ScoreReason::ColocatedWith { primary } = &entry.reason {
            firsts.extend(cluster.by_id.get(primary).copied());
        }
    }
    for part in parts {
        let actions = cluster.rsc(*part).actions.iter().map(|id| (*id, cluster.act(*id)));
        let blocked = actions.filter(|(_, action)| action.task == Task::Start && !action.runnable);
        let before = blocked.flat_map(|(id, _)| cluster.before(id)).map(|(first, _)| cluster.act(*first));
        firsts.extend(before.filter(|first| !first.runnable).filter_map(|first| first.resource));
    }
    let parts: BTreeSet<ResourceId> = parts.iter().copied().collect();
    let mut edits = Vec::new();
    for first in firsts.into_iter().flat_map(|first| cluster.family(first)) {
        if !parts.contains(&first) && cluster.target_role(first) == Some(Role::Stopped) {
            edits.push(Hypothesis::Meta {
                resources: chain(cluster, first),
                name: "target-role",
                value: "Started",
            });
        }
    }
    edits.dedup();
    edits
}

/// Returns the IDs of a resource and its parents, outermost first.
fn chain(cluster: &ClusterView<'_>, resource: ResourceId) -> Vec<String> {
    let mut chain = vec![resource];
    while let Some(parent) = chain.last().and_then(|last| cluster.rsc(*last).parent) {
        chain.push(parent);
    }
    chain.iter().rev().map(|id| base_name(&cluster.rsc(*id).id).to_owned()).collect()
}

/// Whether a resource is or contains DRBD. A resource colocated with it has no disk on any other host.
fn is_drbd(cluster: &ClusterView<'_>, id: &str) -> bool {
    let mut family = cluster.by_id.get(id).into_iter().flat_map(|resource| cluster.family(*resource));
    family.any(|one| cluster.rsc(one).type_ == "drbd")
}

/// Returns one edit for each constraint and each failure in the parts' score ledger. With `host`, failures and health on other
/// hosts are skipped.
pub(super) fn from_ledger(
    cluster: &ClusterView<'_>,
    parts: &[ResourceId],
    ledger: &Ledger,
    host: Option<&str>,
) -> Vec<Hypothesis> {
    let ids: BTreeSet<&str> = parts.iter().map(|part| cluster.rsc(*part).id.as_str()).collect();
    let mut edits: Vec<Hypothesis> = Vec::new();
    for entry in ledger.entries.iter().filter(|entry| ids.contains(entry.resource.as_str())) {
        let elsewhere = host.is_some_and(|host| entry.node != host);
        let remove = |kind| Hypothesis::Remove { id: entry.source.clone(), kind };
        let edit = match &entry.reason {
            // Never suggest removing this constraint: an outdated copy would be promoted, and newer data lost.
            _ if entry.source.starts_with(DRBD_FENCE) => continue,
            ScoreReason::ColocatedWith { primary } if is_drbd(cluster, primary) => continue,
            ScoreReason::Location => remove("location constraint"),
            ScoreReason::PromotionScore if !entry.source.is_empty() => remove("location constraint"),
            ScoreReason::ColocatedWith { .. } | ScoreReason::DependentPreference { .. } => {
                remove("colocation constraint")
            }
            ScoreReason::FailureThreshold | ScoreReason::FailedOperation | ScoreReason::FailedStop
                if !elsewhere =>
            {
                let resource = cluster.by_id.get(&entry.resource).map(|id| cluster.shared_name(*id));
                Hypothesis::Cleanup { resource: resource.unwrap_or_default(), host: entry.node.clone() }
            }
            ScoreReason::Health if !elsewhere => Hypothesis::Healthy { host: entry.node.clone() },
            ScoreReason::Ticket => {
                let constraint = cluster.ticket_constraints.iter().find(|known| known.id == entry.source);
                let Some(constraint) = constraint else { continue };
                Hypothesis::Grant { ticket: constraint.ticket.clone() }
            }
            _ => continue,
        };
        let exists = match &edit {
            Hypothesis::Remove { id, .. } => {
                cluster.document.by_id(id).is_some_and(|found| found.name().starts_with("rsc_"))
            }
            _ => true,
        };
        if exists && !edits.contains(&edit) {
            edits.push(edit);
        }
    }
    edits
}

/// Returns edits of host states: unavailable hosts return, and the hosts assigned to the parts are lost.
pub(super) fn from_hosts(
    cluster: &ClusterView<'_>,
    parts: &[ResourceId],
    host: Option<&str>,
) -> Vec<Hypothesis> {
    /// Limit of hosts tried for each of the two kinds.
    const HOSTS_MAXIMUM: usize = 8;
    let mut back = Vec::new();
    for node in &cluster.nodes {
        if node.ping || node.left_alone || host.is_some_and(|host| node.uname != host) {
            continue;
        }
        let host = node.uname.clone();
        let mut edits = Vec::new();
        if !node.online || node.unclean || node.shutdown || node.pending {
            edits.push(Hypothesis::Online { host: host.clone() });
        }
        if node.standby {
            edits.push(Hypothesis::Clear { host: host.clone(), name: "standby" });
        }
        if node.maintenance && !cluster.properties.maintenance {
            edits.push(Hypothesis::Clear { host, name: "maintenance" });
        }
        match edits.len() {
            0 => {}
            1 => back.extend(edits),
            _ => back.push(Hypothesis::All(edits)),
        }
    }
    back.truncate(HOSTS_MAXIMUM);
    let used: BTreeSet<NodeIndex> =
        parts.iter().filter_map(|part| cluster.rsc(*part).placing.assigned_to).collect();
    let used = used.into_iter().map(|node| cluster.node(node));
    let lost = used.filter(|node| node.available()).map(|node| Hypothesis::Lost { host: node.uname.clone() });
    back.extend(lost.take(HOSTS_MAXIMUM));
    back
}
