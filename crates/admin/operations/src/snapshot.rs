//! A snapshot of the cluster, with the health of its hosts and resources.

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::planned_on_return;
use hafen_api::{
    ErrorCode, FailedOperation, FenceRecord, HostReport, NodeState, RemoteReport, ResourceState, StatusReport,
};
use hafen_cib::Cib;
use hafen_scheduler::{Leftover, ResourceStatus, leftovers, resource_statuses};

use crate::cluster::now;
use crate::restart::released_ban::{Halt, halts};
use crate::{Cluster, Condition, Failure, Impairment, impaired_vms};

/// A snapshot of the cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterSnapshot {
    /// The daemon's status report.
    pub status: StatusReport,
    /// The resources, parents before their children.
    pub resources: Vec<ResourceStatus>,
    /// The condition of each entry of `resources`.
    pub conditions: Vec<Condition>,
    /// The fencings on record, the oldest first.
    pub fencings: Vec<FenceRecord>,
    /// Constraints that moves and bans left behind.
    pub leftovers: Vec<Leftover>,
    /// When the snapshot was taken, in seconds since the Unix epoch.
    pub seen_at: u64,
    pub backups: Vec<crate::backups::BackupState>,
    pub(crate) cordoned: Vec<String>,
    /// The states from the status report, by resource.
    states: BTreeMap<String, ResourceState>,
    /// The VMs that are active and do not work.
    impaired: BTreeMap<String, Impairment>,
    /// The resources that are stopped for a restart.
    halted: Vec<Halt>,
    /// The positions of failed operations in the status, by the resource's name in histories.
    failures: BTreeMap<String, Vec<usize>>,
    /// The remote nodes and guest nodes of the status, as host reports.
    remotes: Vec<HostReport>,
    /// Resources by their ids, each with the absent remote node or guest node that it would run on.
    awaited: BTreeMap<String, String>,
}

impl Cluster {
    /// Takes a snapshot of a running cluster.
    pub fn snapshot(&mut self) -> Result<(ClusterSnapshot, Cib), Failure> {
        let client = self.running()?;
        let status = client.status()?;
        // A user who may not read the fencing history still sees everything else.
        let fencings = match client.fence_history(None) {
            Err(error) if error.kind() == ErrorCode::Permission => Vec::new(),
            answered => answered?,
        };
        let mut cib = match self.cib(true) {
            Err(Failure::Daemon(error)) if error.kind() == ErrorCode::Permission => Cib::default(),
            read => read?,
        };
        hafen_cib::upgrade::upgrade(&mut cib);
        Ok((ClusterSnapshot::of(status, &cib, fencings, now()), cib))
    }
}

impl ClusterSnapshot {
    /// Builds a snapshot from fetched data. The CIB must be upgraded to the current schema and include its status. `now` is in
    /// seconds since the Unix epoch.
    #[must_use]
    pub fn of(status: StatusReport, cib: &Cib, fencings: Vec<FenceRecord>, now: u64) -> Self {
        let resources = resource_statuses(cib, now);
        let mut failures: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (at, failure) in status.failed_operations.iter().enumerate() {
            failures.entry(failure.resource.clone()).or_default().push(at);
        }
        let (conditions, mut leftovers) = (Vec::new(), leftovers(cib));
        let (over, halted): (Vec<_>, Vec<_>) = halts(cib).into_iter().partition(|halt| halt.is_over(now));
        leftovers.extend(over.iter().map(Halt::leftover));
        let (remotes, awaited) = (status.remote_nodes.iter().map(as_host).collect(), BTreeMap::new());
        let mut snapshot = Self {
            states: status.resources.iter().map(|one| (one.id.clone(), one.resource_state())).collect(),
            impaired: impaired_vms(&status),
            backups: crate::backups::backup_states(cib, &status, now),
            cordoned: crate::cordoned_hosts(cib).map(str::to_owned).collect(),
            status,
            resources,
            conditions,
            fencings,
            leftovers,
            seen_at: now,
            halted,
            failures,
            remotes,
            awaited,
        };
        snapshot.judge();
        let absent: Vec<&str> = snapshot.absent_remotes().map(|node| node.name.as_str()).collect();
        // This costs a plan, so do it only when needed.
        if !absent.is_empty() && snapshot.idle().next().is_some() {
            snapshot.awaited = planned_on_return(cib, now, &absent);
        }
        snapshot
    }

    /// The hosts, then the remote nodes and guest nodes in the order of the status, all as host reports.
    pub fn nodes(&self) -> impl Iterator<Item = &HostReport> {
        self.status.hosts.iter().chain(&self.remotes)
    }

    /// The remote nodes and guest nodes, as host reports.
    #[must_use]
    pub fn remotes(&self) -> &[HostReport] {
        &self.remotes
    }

    fn absent_remotes(&self) -> impl Iterator<Item = &RemoteReport> {
        self.status
            .remote_nodes
            .iter()
            .filter(|node| matches!(node.state, NodeState::Unclean | NodeState::Offline))
    }

    /// The absent remote node or guest node that a resource is the connection to.
    fn absent_node_of(&self, resource: &ResourceStatus) -> Option<&RemoteReport> {
        self.absent_remotes().find(|node| node.name == resource.id)
    }

    /// The absent remote node or guest node that a resource would run on.
    pub(crate) fn awaited_node(&self, id: &str) -> Option<&String> {
        self.awaited.get(id)
    }

    /// Returns how many VMs should run, and how many of them are down or on a lost host.
    #[must_use]
    pub fn machines(&self) -> (usize, usize) {
        let machines = self.status.resources.iter().filter(|report| report.virtual_machine);
        let machines: BTreeSet<&str> = machines.map(|report| report.id.as_str()).collect();
        let is_machine =
            |resource: &ResourceStatus| resource.is_primitive && machines.contains(resource.name.as_str());
        let unclean: BTreeSet<&str> = self.lost_hosts().collect();
        let is_down = |resource: &ResourceStatus| {
            let is_gone = resource.hosts.iter().all(|host| unclean.contains(host.as_str()));
            resource.has_failed || is_gone && !self.awaits_probe(resource)
        };
        let all = self.resources.iter().zip(&self.conditions);
        let wanted =
            all.filter(|(resource, condition)| **condition != Condition::Idle && is_machine(resource));
        let down: Vec<bool> = wanted.map(|(resource, _)| is_down(resource)).collect();
        (down.len(), down.iter().filter(|down| **down).count())
    }

    /// Whether a resource may well be running, and only its probe is missing.
    fn awaits_probe(&self, resource: &ResourceStatus) -> bool {
        resource.hosts.is_empty()
            && self.sees_all()
            && self.lost_hosts().next().is_none()
            && self.is_unknown(resource)
    }

    /// Returns the first line of the status: whether the VMs run. `None` if no VM should run.
    #[must_use]
    pub fn headline(&self) -> Option<String> {
        self.headline_with("The", "All ")
    }

    /// Returns [`Self::headline`] for a sentence that goes on about further VMs.
    #[must_use]
    pub fn partial_headline(&self) -> Option<String> {
        self.headline_with("1", "")
    }

    /// `only` precedes a single VM, and `every` the number of all VMs.
    fn headline_with(&self, only: &str, every: &str) -> Option<String> {
        let vms = self.status.resources.iter().filter(|one| one.virtual_machine);
        let vms: BTreeSet<&str> = vms.map(|one| one.id.as_str()).collect();
        let is_vm = |name: &str| vms.contains(name);
        let all = self.resources.iter().zip(&self.conditions);
        let wanted = all.filter(|(one, condition)| **condition != Condition::Idle && is_vm(&one.name));
        let (unprobed, unplaced): (Vec<_>, Vec<_>) =
            wanted.filter(|(one, _)| self.is_unknown(one)).partition(|(one, _)| self.awaits_probe(one));
        // These count as affected, but may be running.
        let (unknown, unplaced) = (unprobed.len() + unplaced.len(), unplaced.len());
        let on_lost = |one: &&ResourceStatus| {
            let is_lost = |host: &String| self.lost_hosts().any(|lost| lost == host);
            one.is_primitive && !one.hosts.is_empty() && one.hosts.iter().all(is_lost) && is_vm(&one.name)
        };
        let unfenced = self.resources.iter().filter(on_lost).count();
        let paused = self.states.values().filter(|state| **state == ResourceState::Paused).count();
        let (all, affected) = self.machines();
        match (all, affected.saturating_sub(unplaced)) {
            (0, _) => None,
            _ if !self.sees_all() => Some("The state of the VMs on other hosts is unknown".to_owned()),
            (_, 0) if unknown == 1 => Some("The state of 1 VM is unknown until it is probed".to_owned()),
            (_, 0) if unknown > 1 => {
                Some(format!("The state of {unknown} VMs is unknown until they are probed"))
            }
            (1, 1) if unfenced == 1 => Some(format!("{only} VM is on a lost host, and may still run")),
            (all, affected) if unfenced > 0 => {
                let verb = |count| if count == 1 { "is" } else { "are" };
                let down = Some(affected.saturating_sub(unfenced)).filter(|down| *down > 0);
                let down = down.map(|down| format!("; {down} {} down", verb(down))).unwrap_or_default();
                Some(format!(
                    "{unfenced} of {all} VMs {} on a lost host, and may still run{down}",
                    verb(unfenced)
                ))
            }
            (_, 0) if self.impaired.len() == 1 => Some("1 VM is not working".to_owned()),
            (_, 0) if self.impaired.len() > 1 => Some(format!("{} VMs are not working", self.impaired.len())),
            (_, 0) if paused == 1 => Some("1 VM is paused".to_owned()),
            (_, 0) if paused > 1 => Some(format!("{paused} VMs are paused")),
            (1, 0) => Some(format!("{only} VM is running")),
            (1, 1) => Some(format!("{only} VM is down")),
            (all, 0) => Some(format!("{every}{all} VMs are running")),
            (all, 1) => Some(format!("1 of {all} VMs is down")),
            (all, down) => Some(format!("{down} of {all} VMs are down")),
        }
    }

    /// Whether the reporting host has quorum and contact with the others. If not, their resources may be running without its
    /// knowledge.
    #[must_use]
    pub fn sees_all(&self) -> bool {
        self.status.quorate && self.status.bus_lost.is_none()
    }

    fn lost_hosts(&self) -> impl Iterator<Item = &str> {
        let unclean = self.nodes().filter(|host| host.state == NodeState::Unclean);
        unclean.map(|host| host.name.as_str())
    }

    /// The failures on record of a resource.
    pub fn failures_of(&self, resource: &ResourceStatus) -> impl Iterator<Item = &FailedOperation> {
        let its = self.failures.get(&resource.history).into_iter().flatten();
        its.filter_map(|at| self.status.failed_operations.get(*at)).filter(|one| !self.is_superseded(one))
    }

    /// Whether a VM has recovered from a failed monitor, and its guest has failed again since.
    pub(crate) fn is_superseded(&self, failure: &FailedOperation) -> bool {
        let vm = &failure.resource;
        let trouble = || crate::guest_health::states(&self.status).remove(vm)?.trouble;
        failure.interval_ms > 0
            && matches!(self.impaired.get(vm), Some(crate::Impairment::Guest(_)))
            && self.states.get(vm) == Some(&ResourceState::Running)
            && trouble().is_some_and(|trouble| trouble.since_seconds > failure.at)
    }

    /// Whether the reporting host cannot know if a resource runs, since it may run on hosts that are out of reach.
    pub fn is_unknown(&self, resource: &ResourceStatus) -> bool {
        resource.hosts.is_empty() && self.state_of(resource) == Some(ResourceState::Unknown)
    }

    /// The state of a primitive. The instances of a clone share one.
    pub fn state_of(&self, resource: &ResourceStatus) -> Option<ResourceState> {
        let state = self.states.get(&resource.name).or_else(|| self.states.get(&resource.history));
        state.cloned().filter(|_| resource.is_primitive)
    }

    /// Returns why a VM that runs or is paused does not work.
    #[must_use]
    pub fn impairment(&self, vm: &str) -> Option<Impairment> {
        let is_active = matches!(self.states.get(vm), Some(ResourceState::Running | ResourceState::Paused));
        self.impaired.get(vm).copied().filter(|_| is_active)
    }

    /// The operation, fencing or pause that delays the start of a resource.
    pub(crate) fn waits_for(&self, name: &str) -> Option<&str> {
        self.status.resources.iter().find(|report| report.id == name)?.waits_for.as_deref()
    }

    /// Returns the resource at an index, with its condition.
    pub fn resource(&self, at: usize) -> Option<(&ResourceStatus, Condition)> {
        Some((self.resources.get(at)?, self.conditions.get(at).copied().unwrap_or_default()))
    }

    /// Returns the resources that should run but are active on no host. Leaves out those whose state is unknown to this host, and
    /// the connections to absent nodes.
    pub fn idle(&self) -> impl Iterator<Item = (&ResourceStatus, Condition)> {
        let all = self.resources.iter().zip(self.conditions.iter().copied());
        all.filter(|(resource, condition)| {
            let is_idle =
                resource.is_primitive && resource.hosts.is_empty() && *condition == Condition::Wrong;
            is_idle && !self.is_unknown(resource) && self.absent_node_of(resource).is_none()
        })
    }

    /// Returns the resources that ran on a lost host and nowhere else.
    pub fn lost_with<'a>(&'a self, host: &'a str) -> impl Iterator<Item = &'a ResourceStatus> {
        let only = move |one: &&ResourceStatus| {
            one.is_primitive && !one.hosts.is_empty() && one.hosts.iter().all(|on| on == host)
        };
        self.resources.iter().filter(only)
    }

    /// Whether a resource is inside a clone.
    pub fn is_in_clone(&self, resource: &ResourceStatus) -> bool {
        let mut parent = resource.parent;
        while let Some(above) = parent.and_then(|at| self.resources.get(at)) {
            if above.is_clone {
                return true;
            }
            parent = above.parent;
        }
        false
    }

    /// Whether a resource, or one of its parents, is stopped for a restart.
    #[must_use]
    pub fn is_restarting(&self, resource: &ResourceStatus) -> bool {
        let above = |one: &&ResourceStatus| one.parent.and_then(|at| self.resources.get(at));
        std::iter::successors(Some(resource), above)
            .any(|one| self.halted.iter().any(|halt| halt.resource == one.name))
    }

    /// Returns the restarts that are stalled because their initiator is gone.
    pub(crate) fn forgotten_restarts(&self) -> impl Iterator<Item = &Halt> {
        self.halted.iter().filter(|halt| halt.is_forgotten(&self.resources, self.seen_at))
    }

    fn judge(&mut self) {
        let unclean: BTreeSet<String> = self.lost_hosts().map(str::to_owned).collect();
        let mut conditions: Vec<Condition> = vec![Condition::Plain; self.resources.len()];
        // Parents come before their children, so go backwards.
        for (at, resource) in self.resources.iter().enumerate().rev() {
            let condition = if resource.is_primitive {
                self.condition_of(resource, &unclean)
            } else {
                let inner = resource.children.iter().filter_map(|&child| conditions.get(child).copied());
                inner.max().unwrap_or(Condition::Idle)
            };
            if let Some(place) = conditions.get_mut(at) {
                *place = condition;
            }
        }
        self.conditions = conditions;
    }

    fn condition_of(&self, resource: &ResourceStatus, unclean: &BTreeSet<String>) -> Condition {
        let has = |mark: &str| resource.marks.contains(&mark);
        let is_lost = resource.hosts.iter().any(|host| unclean.contains(host));
        let is_off = matches!(resource.state, "Stopped");
        let in_clone = self.is_in_clone(resource);
        let offline =
            self.absent_node_of(resource).filter(|node| node.state == NodeState::Offline && !has("blocked"));
        match resource.state {
            // Connection failures are expected while a remote node is off. A guest node is off when its VM is.
            _ if offline.is_some_and(|node| node.machine.is_none()) && !has("disabled") => Condition::Warn,
            _ if offline.is_some() && is_off && self.failures_of(resource).next().is_none() => {
                Condition::Idle
            }
            _ if resource.has_failed || has("blocked") || is_lost => Condition::Wrong,
            "Starting" | "Stopping" | "Migrating" | "Promoting" | "Demoting" => Condition::Busy,
            _ if is_off && (has("disabled") || has("maintenance") || has("unmanaged")) => Condition::Idle,
            _ if is_off && (in_clone || resource.is_orphan) => Condition::Idle,
            _ if is_off && self.is_restarting(resource) => Condition::Busy,
            _ if is_off => Condition::Wrong,
            _ if resource.hosts.len() > 1 && !in_clone && !is_fence_device(resource) => Condition::Wrong,
            _ if self.impairment(&resource.name).is_some() => Condition::Wrong,
            _ if has("maintenance") || has("unmanaged") || resource.is_orphan => Condition::Warn,
            _ if self.failures_of(resource).next().is_some() => Condition::Warn,
            _ if self.state_of(resource) == Some(ResourceState::Paused) => Condition::Warn,
            _ => Condition::Good,
        }
    }
}

fn as_host(node: &RemoteReport) -> HostReport {
    let RemoteReport { name, state, reason, .. } = node.clone();
    HostReport { name, state, reason, ..HostReport::default() }
}

/// Whether a resource is a fence device. It may start elsewhere before its old host is known to be off, since two instances
/// cannot corrupt anything.
pub fn is_fence_device(resource: &ResourceStatus) -> bool {
    resource.agent.starts_with("stonith:")
}

pub fn condition_of_host(host: &HostReport) -> Condition {
    match host.state {
        NodeState::Unclean | NodeState::DaemonLost => Condition::Wrong,
        NodeState::Offline => Condition::Warn,
        NodeState::Joining => Condition::Busy,
        NodeState::Online if host.reason.is_empty() => Condition::Good,
        NodeState::Standby | NodeState::Maintenance if host.reason.is_empty() => Condition::Idle,
        _ => Condition::Warn,
    }
}

/// Returns the state of a host for display, in capitals if the host is broken.
pub fn host_state_label(host: &HostReport) -> String {
    if condition_of_host(host) == Condition::Wrong {
        host.state.as_str().to_uppercase()
    } else {
        host.state.to_string()
    }
}
