//! Finds and describes the cluster states that cause an alert. Each cause has a key, `KIND/NAME`.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{Absence, FenceOutcome, FenceRecord, HostReport, LEFT_RUNNING, NodeState, OperationName};
use hafen_operations::{
    ClusterSnapshot, Condition, LEASE_PROBLEM, Problem, Urgency, dangers_of, failure_words, fencing_words,
    halted_task, is_fence_device, names, problems,
};
use hafen_scheduler::ResourceStatus;

use crate::message::utc;
use crate::{Alert, AlertLedger, AlertSeverity, AlertStatus};

const HOST: &str = "host-lost";
const RESOURCE: &str = "resource-failed";
const STOPPED: &str = "resource-stopped";
const PAUSED: &str = "vm-paused";
const TWICE: &str = "runs-twice";
const DEGRADED: &str = "host-degraded";
const FALLBACK: &str = "fallback-link";
const HALTED: &str = "task-halted";
const LEASE: &str = "lease";
const QUORUM: &str = "no-quorum";

/// How long hosts may be missing when a cluster starts.
pub(crate) const START_GRACE_MS: u64 = 300_000;
/// How long a state must last before it is reported, if it also occurs briefly in normal operation.
const GRACE_MS: u64 = 30_000;
/// Quorum is unknown for a moment after each change of membership.
const QUORUM_GRACE_MS: u64 = 2_000;

/// A failure, recorded when it happens, because it may be over before the next cluster snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FailureSignal {
    /// A host is lost, or the cluster fences it.
    HostLost {
        host: String,
        /// The resources that were active on it.
        ran: Vec<String>,
        /// The id of its last fencing before this.
        fenced_before: Option<String>,
    },
    /// An operation failed.
    ResourceFailed {
        /// The resource's name in the operation history.
        resource: String,
        host: String,
    },
}

impl FailureSignal {
    pub(crate) fn key(&self) -> String {
        match self {
            Self::HostLost { host, .. } => format!("{HOST}/{host}"),
            Self::ResourceFailed { resource, .. } => format!("{RESOURCE}/{}", configured_name(resource)),
        }
    }
}

/// A resource's name without the number of a clone's instance.
fn configured_name(resource: &str) -> &str {
    resource.split(':').next().unwrap_or(resource)
}

fn was_shut_down(host: &HostReport) -> bool {
    host.absence == Some(Absence::ShutDown) || host.attributes.contains_key(LEFT_RUNNING)
}

/// Returns the defects of a member host.
fn defects(host: &HostReport) -> Vec<String> {
    let down = host.links.iter().filter(|link| !link.connected);
    let down = down.map(|link| format!("link {} is down", link.link));
    let dangers = dangers_of(host).map(str::to_owned);
    down.chain((!host.reason.is_empty()).then(|| host.reason.clone())).chain(dangers).collect()
}

fn firing(is_critical: bool, summary: String, details: Vec<String>) -> Alert {
    let severity = if is_critical { AlertSeverity::Critical } else { AlertSeverity::Warning };
    Alert { severity, summary, details, ..Alert::default() }
}

fn recovered(summary: String, details: Vec<String>) -> Alert {
    Alert { status: AlertStatus::Recovered, ..firing(false, summary, details) }
}

fn resolved(summary: String) -> Alert {
    Alert { status: AlertStatus::Resolved, summary, ..Alert::default() }
}

fn of_problem(problem: &Problem, fallback: &str) -> Alert {
    let step = if problem.fix.is_empty() { fallback } else { &problem.fix };
    firing(true, problem.cause.clone(), vec![problem.text(), format!("Next step: {step}")])
}

fn counted(count: usize) -> String {
    if count == 1 { "1 resource".to_owned() } else { format!("{count} resources") }
}

/// The cluster at one moment, with its problems.
pub(crate) struct ClusterProblems<'a> {
    snapshot: &'a ClusterSnapshot,
    problems: Vec<Problem>,
    health: Vec<(String, Problem)>,
}

impl<'a> ClusterProblems<'a> {
    pub(crate) fn of(snapshot: &'a ClusterSnapshot) -> Self {
        Self { snapshot, problems: problems(snapshot, &utc), health: crate::health::causes(snapshot) }
    }

    /// Whether this host reports for its partition.
    pub(crate) fn is_reporter(&self) -> bool {
        let status = &self.snapshot.status;
        status.bus_lost.is_some() || status.coordinator.as_ref().is_none_or(|host| *host == status.host)
    }

    /// Whether the cluster is still working, and can continue without an operator.
    pub(crate) fn is_recovering(&self) -> bool {
        let status = &self.snapshot.status;
        let cannot_fence = status.protection.iter().any(|gap| gap.host.is_some());
        self.snapshot.sees_all() && status.waiting_for.is_some() && !cannot_fence
    }

    /// Returns the loss of quorum as a cause, with its grace period. Empty if all missing hosts were shut down.
    pub(crate) fn quorum_causes(&self, had_quorum: bool) -> BTreeMap<String, u64> {
        let status = &self.snapshot.status;
        let is_sudden =
            status.bus_lost.is_some() || status.hosts.iter().any(|host| host.state == NodeState::Unclean);
        let mut missing = status.hosts.iter().filter(|host| !host.is_member()).peekable();
        let is_intended = !is_sudden && missing.peek().is_some() && missing.all(was_shut_down);
        if self.snapshot.sees_all() || is_intended {
            return BTreeMap::new();
        }
        let grace_ms = if had_quorum && is_sudden { QUORUM_GRACE_MS } else { START_GRACE_MS };
        BTreeMap::from([(format!("{QUORUM}/{}", status.host), grace_ms)])
    }

    /// Returns the causes in a cluster with quorum, each with its grace period in milliseconds.
    pub(crate) fn causes(&self, ledger: &AlertLedger) -> BTreeMap<String, u64> {
        let hosts = &self.snapshot.status.hosts;
        let mut found = BTreeMap::new();
        for host in hosts.iter().filter(|host| !was_shut_down(host)) {
            let is_asked =
                |record: &FenceRecord| record.origin.is_some() && record.outcome == FenceOutcome::Pending;
            let (kind, grace_ms) = match host.state {
                NodeState::Unclean if !self.last_fencing(&host.name).is_some_and(is_asked) => (HOST, 0),
                NodeState::DaemonLost => (HOST, START_GRACE_MS),
                NodeState::Offline if host.absence == Some(Absence::Unseen) => (HOST, START_GRACE_MS),
                _ if host.is_member() && !defects(host).is_empty() => (DEGRADED, GRACE_MS),
                _ => continue,
            };
            found.insert(format!("{kind}/{}", host.name), grace_ms);
        }
        // A remote node is briefly unclean when the cluster starts. A guest node is reported through its VM.
        let remotes = self.snapshot.status.remote_nodes.iter();
        let lost = remotes.filter(|node| node.state == NodeState::Unclean && node.machine.is_none());
        found.extend(lost.map(|node| (format!("{HOST}/{}", node.name), GRACE_MS)));
        for problem in self.problems.iter().filter(|problem| problem.urgency <= Urgency::Stuck) {
            let Some(name) = &problem.resource else { continue };
            let kind = match problem.kind {
                "runs-twice" if problem.urgency == Urgency::Human => TWICE,
                "paused" => PAUSED,
                // If a resource is down because its host is missing, an old recorded failure is not the cause.
                "failure" | "failed" | "blocked" if self.is_down(name) && !self.is_host_missing() => RESOURCE,
                _ => continue,
            };
            found.insert(format!("{kind}/{name}"), 0);
        }
        found.extend(
            self.snapshot.status.halted_tasks.iter().map(|task| (format!("{HALTED}/{}", task.id), 0)),
        );
        found.extend(self.health.iter().map(|(key, _)| (key.clone(), 0)));
        if self.problems.iter().any(|problem| problem.kind == FALLBACK) {
            found.insert(format!("{FALLBACK}/cluster"), 0);
        }
        let faults = self.problems.iter().filter_map(|problem| problem.kind.strip_prefix(LEASE_PROBLEM));
        found.extend(faults.map(|fault| (format!("{LEASE}/{fault}"), GRACE_MS)));
        for one in self.stopped() {
            let failure = format!("{RESOURCE}/{}", one.name);
            if !found.contains_key(&failure)
                && !ledger.records.get(&failure).is_some_and(|record| record.open)
            {
                found.insert(format!("{STOPPED}/{}", one.name), GRACE_MS);
            }
        }
        if self.is_recovering() {
            found.retain(|key, _| !key.starts_with(STOPPED) && !key.starts_with(RESOURCE));
        }
        found
    }

    /// Returns the resources that run nowhere, unless the state of the hosts explains that. Standby and maintenance can last for
    /// good, so they explain only fence devices and clones, unless no host is online.
    fn stopped(&self) -> Vec<&ResourceStatus> {
        let hosts = &self.snapshot.status.hosts;
        let online = hosts.iter().filter(|host| host.state == NodeState::Online).count();
        if online == 0 || self.is_host_absent() {
            return Vec::new();
        }
        let is_single = |one: &ResourceStatus| !is_fence_device(one) && !self.snapshot.is_in_clone(one);
        self.snapshot
            .idle()
            .map(|(one, _)| one)
            .filter(|one| online == hosts.len() || is_single(one))
            .collect()
    }

    /// Whether a host cannot take resources, which explains that some are down.
    fn is_host_missing(&self) -> bool {
        self.is_host_absent() || self.snapshot.status.hosts.iter().any(|host| host.state != NodeState::Online)
    }

    /// Whether a node is away, joining or leaving.
    fn is_host_absent(&self) -> bool {
        let mut hosts = self.snapshot.status.hosts.iter();
        hosts.any(|host| {
            !matches!(host.state, NodeState::Online | NodeState::Standby | NodeState::Maintenance)
                || host.attributes.contains_key("shutdown")
        }) || self
            .snapshot
            .status
            .remote_nodes
            .iter()
            .any(|node| node.state == NodeState::Unclean && node.machine.is_none())
    }

    /// Describes the current state of a cause. `signal` is the failure that began it, if that is not reported yet.
    pub(crate) fn describe(&self, key: &str, signal: Option<&FailureSignal>) -> Alert {
        let (kind, name) = key.split_once('/').unwrap_or((key, ""));
        let host = self.snapshot.nodes().find(|host| host.name == name);
        let mut problems = self.problems.iter();
        let alert = match (kind, host) {
            (HOST, Some(host)) => self.host(host, signal),
            (DEGRADED, Some(host)) if defects(host).is_empty() => {
                resolved(format!("{name} is healthy again"))
            }
            (DEGRADED, Some(host)) => {
                let step = format!("Next step: run `hafen check` on {name}");
                firing(false, format!("{name} is degraded: {}", defects(host).join("; ")), vec![step])
            }
            (HOST | DEGRADED, None) => resolved(format!("{name} was removed from the cluster")),
            (RESOURCE, _) => self.resource(name, signal),
            (STOPPED, _) if self.is_down(name) => {
                let step = format!("Next step: `hafen explain {name}` shows why");
                firing(true, format!("{name} cannot run on any host"), vec![step])
            }
            (STOPPED, _) => resolved(format!("{name} {}", self.place(name))),
            (PAUSED, _) => {
                match problems.find(|one| one.kind == "paused" && one.resource.as_deref() == Some(name)) {
                    Some(problem) => of_problem(problem, "check its storage"),
                    None => resolved(format!("{name} is no longer paused")),
                }
            }
            (TWICE, _) => {
                match problems.find(|one| one.kind == TWICE && one.resource.as_deref() == Some(name)) {
                    Some(problem) => of_problem(problem, "check its disks"),
                    None => resolved(format!("the alarm for {name} was acknowledged")),
                }
            }
            (FALLBACK, _) => match problems.find(|one| one.kind == FALLBACK) {
                Some(problem) => of_problem(problem, ""),
                None => resolved("the cluster no longer depends on a fallback link".to_owned()),
            },
            (LEASE, _) => match problems.find(|one| one.kind.strip_prefix(LEASE_PROBLEM) == Some(name)) {
                Some(problem) if problem.urgency <= Urgency::Stuck => of_problem(problem, ""),
                Some(problem) => Alert { severity: AlertSeverity::Warning, ..of_problem(problem, "") },
                None => resolved(format!("the problem with the lease ({name}) is over")),
            },
            (HALTED, _) => self.halted(name),
            _ if crate::health::is_key(key) => crate::health::describe(self.snapshot, &self.health, key),
            (QUORUM, _) => match problems.find(|one| matches!(one.kind, QUORUM | "cut-off" | "removed")) {
                Some(problem) => {
                    of_problem(problem, "check the other hosts and the network; see `hafen quorum`")
                }
                None => Alert { details: self.still_down(), ..resolved(format!("{name} has quorum again")) },
            },
            _ => resolved(format!("{key} is no longer monitored")),
        };
        Alert { key: key.to_owned(), ..alert }
    }

    fn halted(&self, id: &str) -> Alert {
        match self.snapshot.status.halted_tasks.iter().find(|task| task.id.to_string() == id) {
            Some(task) => Alert { severity: AlertSeverity::Warning, ..of_problem(&halted_task(task), "") },
            None => resolved(format!("task {id} is no longer halted")),
        }
    }

    fn last_fencing(&self, host: &str) -> Option<&FenceRecord> {
        self.snapshot.fencings.iter().rev().find(|record| record.target == host && record.action != "on")
    }

    fn instances(&self, name: &str) -> impl Iterator<Item = (&ResourceStatus, &Condition)> {
        let all = self.snapshot.resources.iter().zip(&self.snapshot.conditions);
        all.filter(move |(one, _)| one.is_primitive && one.name == name)
    }

    fn is_down(&self, name: &str) -> bool {
        // A stopped instance of a clone is not wrong in itself.
        let cannot_start = |one: &ResourceStatus| {
            let is_wanted = one.hosts.is_empty() && one.marks.is_empty() && !one.is_orphan;
            is_wanted && self.snapshot.failures_of(one).any(|failure| failure.task == OperationName::Start)
        };
        self.instances(name).any(|(one, condition)| {
            *condition == Condition::Wrong || one.state == "Starting" || cannot_start(one)
        })
    }

    /// Returns "runs on HOSTS" or "is stopped" for a resource.
    fn place(&self, name: &str) -> String {
        let hosts: Vec<&String> = self.instances(name).flat_map(|(one, _)| &one.hosts).collect();
        if hosts.is_empty() { "is stopped".to_owned() } else { format!("runs on {}", names(&hosts)) }
    }

    fn still_down(&self) -> Vec<String> {
        let idle: Vec<&String> = self.snapshot.idle().map(|(one, _)| &one.id).collect();
        if idle.is_empty() { Vec::new() } else { vec![format!("Not running: {}", names(&idle))] }
    }

    fn host(&self, host: &HostReport, signal: Option<&FailureSignal>) -> Alert {
        let name = &host.name;
        let last = self.last_fencing(name);
        let (ran, fencing) = match signal {
            Some(FailureSignal::HostLost { ran, fenced_before, .. }) => {
                (ran.as_slice(), last.filter(|record| Some(&record.id) != fenced_before.as_ref()))
            }
            _ if host.is_member() => {
                return Alert { details: self.still_down(), ..resolved(format!("{name} is back")) };
            }
            _ => (&[][..], None),
        };
        let is_fenced = fencing.is_some_and(|record| record.outcome == FenceOutcome::Succeeded);
        let mut details = Vec::new();
        if let Some(record) = fencing.filter(|_| is_fenced) {
            details.push(format!("{}: {}", utc(record.began_ms), fencing_words(record).1));
            details.push(format!("Reason: {}", record.cause));
        }
        let is_single = |one: &&ResourceStatus| !is_fence_device(one) && !self.snapshot.is_in_clone(one);
        // With two hosts, the survivor's own fence device has no host left to run on. That is not an outage.
        let idle = self.snapshot.idle().filter(|(one, _)| !is_fence_device(one));
        let mut down: BTreeSet<&String> = idle.map(|(one, _)| &one.id).collect();
        let lost = self.snapshot.lost_with(name).filter(|_| host.state == NodeState::Unclean);
        let unknown: Vec<&String> = lost.filter(is_single).map(|one| &one.id).collect();
        let mut restarted = Vec::new();
        for one in self.snapshot.resources.iter().filter(|one| ran.contains(&one.history)).filter(is_single) {
            if self.is_down(&one.name) {
                down.insert(&one.id);
            } else if !one.hosts.is_empty() && (is_fenced || !one.hosts.contains(name)) {
                restarted.push(format!("{} on {}", one.id, names(&one.hosts)));
            }
        }
        down.retain(|id| !unknown.contains(id));
        let mut outcome = String::new();
        if !unknown.is_empty() {
            outcome += &format!("; {} may still run there", counted(unknown.len()));
            details.push(format!("Unknown until {name} is fenced: {}", names(&unknown)));
        }
        if !restarted.is_empty() {
            outcome += &format!("; {} restarted", counted(restarted.len()));
            details.push(format!("Restarted: {}", names(&restarted)));
        }
        if !down.is_empty() {
            outcome += &format!("; {} down", counted(down.len()));
            details.push(format!("Not running: {}", names(&Vec::from_iter(&down))));
        }
        if host.is_member() {
            details.push(format!("Next step: look for the reason in the journal of {name}"));
            let what = if is_fenced { "fenced" } else { "lost" };
            return recovered(format!("{name} was {what} and is back{outcome}"), details);
        }
        let problem = self.problems.iter().find(|one| one.kind == HOST && one.host.as_ref() == Some(name));
        details.push(format!("State: {} ({})", host.state, problem.map_or(&host.reason, |one| &one.why)));
        let stuck = problem.filter(|one| one.urgency == Urgency::Human);
        let fix = stuck.map(|one| one.fix.clone()).filter(|fix| !fix.is_empty());
        let (is_stuck, state) = match fix {
            Some(_) => (true, " and cannot be fenced"),
            None => (false, if is_fenced { " and was fenced" } else { "" }),
        };
        let step = fix
            .unwrap_or_else(|| format!("check {name} and its network, then start it. It rejoins by itself"));
        details.push(format!("Next step: {step}"));
        firing(
            is_stuck || !down.is_empty() || !unknown.is_empty(),
            format!("{name} is lost{state}{outcome}"),
            details,
        )
    }

    fn resource(&self, name: &str, signal: Option<&FailureSignal>) -> Alert {
        let is_down = self.is_down(name);
        let on = match signal {
            Some(FailureSignal::ResourceFailed { host, .. }) => format!(" on {host}"),
            _ if is_down => String::new(),
            _ => return resolved(format!("{name} {}", self.place(name))),
        };
        let failures = self.snapshot.status.failed_operations.iter();
        let mut details: Vec<String> =
            failures.filter(|one| configured_name(&one.resource) == name).map(failure_words).collect();
        if is_down {
            details.extend(self.still_down());
        }
        details.push(format!("Next step: fix the cause, then run `hafen crm resource cleanup {name}`"));
        if is_down {
            firing(true, format!("{name} failed{on} and is not recovered"), details)
        } else {
            recovered(format!("{name} failed{on} and now {}", self.place(name)), details)
        }
    }
}

#[cfg(test)]
mod tests {
    use hafen_api::{FailedOperation, RemoteReport, StatusReport};
    use hafen_cib::Cib;

    use super::*;

    /// The remote node `far` is lost, and ran `web`.
    fn with_lost_node() -> ClusterSnapshot {
        let (name, state, reason) = ("far".into(), "unclean".into(), "it does not answer".into());
        let (resource, host, task) = ("far".into(), "a".into(), "monitor".into());
        let status = StatusReport {
            host: "a".into(),
            coordinator: Some("a".into()),
            quorate: true,
            hosts: vec![HostReport { name: "a".into(), state: "online".into(), ..HostReport::default() }],
            remote_nodes: vec![RemoteReport { name, state, reason, ..RemoteReport::default() }],
            failed_operations: vec![FailedOperation {
                resource,
                host,
                task,
                rc: 1,
                ..FailedOperation::default()
            }],
            ..StatusReport::default()
        };
        let cib = Cib::parse(include_str!("causes/remote-node.xml")).expect("a CIB");
        ClusterSnapshot::of(status, &cib, Vec::new(), 1_700_000_000)
    }

    #[test]
    fn a_halted_task_is_reported_until_it_goes_on() {
        use hafen_api::tasks::{Task, TaskId};

        let (mut snapshot, key) = (with_lost_node(), "task-halted/0000002a");
        snapshot.status.halted_tasks =
            vec![Task { id: TaskId(42), title: "Update all hosts".into(), ..Task::default() }];
        let halted = ClusterProblems::of(&snapshot);
        assert!(halted.causes(&AlertLedger::default()).contains_key(key));
        assert_eq!(halted.describe(key, None).summary, "\"Update all hosts\" has halted");
        assert_eq!(ClusterProblems::of(&with_lost_node()).describe(key, None).status, AlertStatus::Resolved);
    }

    #[test]
    fn a_lost_remote_node_is_reported_as_a_lost_host_is() {
        let snapshot = with_lost_node();
        let cluster_problems = ClusterProblems::of(&snapshot);
        assert_eq!(
            Vec::from_iter(cluster_problems.causes(&AlertLedger::default()).into_keys()),
            ["host-lost/far"]
        );
        assert_eq!(
            cluster_problems.describe("host-lost/far", None).summary,
            "far is lost; 1 resource may still run there"
        );
    }
}
