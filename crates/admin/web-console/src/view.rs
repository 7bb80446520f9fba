//! The view model of the cluster. Entries are keyed by name, so that a change can be sent as a diff.

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::capacity::{CPU, MEMORY};
use hafen_analysis::{ForecastOutcome, forecast};
use hafen_api::{Advice, Event, FenceOutcome, NodeState};
use hafen_cib::Cib;
use hafen_fix::Fix;
use hafen_operations::{
    ClusterSnapshot, Condition, OfferedAction, Problem, Proposal, Urgency, condition_of_host, problems,
};
use hafen_scheduler::ResourceStatus;
use hafen_vm_config::virtual_machines;
use serde::Serialize;
use utoipa::ToSchema;

use crate::past::{PastView, recent};
use crate::remotes::{RemoteView, remote_nodes};

/// The health of a host or resource. `wrong` needs an operator, `busy` is in transition, `idle` is off on purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
    Plain,
    Idle,
    Good,
    Busy,
    Warn,
    Wrong,
}

impl From<Condition> for State {
    fn from(condition: Condition) -> Self {
        match condition {
            Condition::Plain => Self::Plain,
            Condition::Idle => Self::Idle,
            Condition::Good => Self::Good,
            Condition::Busy => Self::Busy,
            Condition::Warn => Self::Warn,
            Condition::Wrong => Self::Wrong,
        }
    }
}

/// A snapshot of the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct View {
    pub(crate) about: About,
    /// By name.
    pub(crate) hosts: BTreeMap<String, HostView>,
    /// The remote nodes and guest nodes that have joined.
    #[schema(required = false)]
    pub(crate) remote_nodes: Vec<RemoteView>,
    /// Virtual machines, by name.
    pub(crate) machines: BTreeMap<String, VmView>,
    /// All other resources, by name.
    pub(crate) resources: BTreeMap<String, ResourceView>,
    /// Problems, the most urgent first.
    pub(crate) problems: Vec<ProblemView>,
    /// Recent events, the newest first.
    pub(crate) past: Vec<PastView>,
}

/// The cluster as a whole.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct About {
    cluster: String,
    /// The host that answers.
    host: String,
    coordinator: Option<String>,
    quorate: bool,
    /// The version of the configuration.
    version: String,
    /// The cluster's next actions, if any.
    waiting_for: Option<String>,
    /// Whether the VMs run, in a sentence.
    headline: Option<String>,
    /// The same, for a sentence that continues with VMs that are stopped on purpose.
    partial_headline: Option<String>,
    /// The outlook for the VMs that do not run.
    outlook: Option<String>,
}

/// A host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HostView {
    id: u32,
    condition: State,
    /// `online`, `joining`, `standby`, `maintenance`, `daemon lost`, `unclean`, `offline`.
    state: String,
    reason: String,
    coordinates: bool,
    cpu_percent: Option<u32>,
    memory_mib: Option<u64>,
    available_mib: Option<u64>,
    up_seconds: Option<u64>,
    /// The host's physical location, from its attribute `location`.
    location: Option<String>,
}

/// A virtual machine.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MachineView)]
pub(crate) struct VmView {
    condition: State,
    /// `running`, `paused`, `stopped`, `starting`, `stopping`, `migrating`, `restarting`, `failed`, `blocked`, `unknown`.
    state: String,
    /// Why it is so, if there is something to say.
    reason: String,
    /// The host on which the VM runs or may be running.
    hosts: Vec<String>,
    /// The host on which the VM will start.
    next_host: Option<String>,
    live_migration: bool,
    /// It is left out where it is false.
    #[serde(skip_serializing_if = "Option::is_none")]
    in_maintenance: Option<bool>,
    /// Configured memory, in MiB.
    memory_mib: Option<u64>,
    cpus: Option<u32>,
    /// Used memory, in MiB.
    used_mib: Option<u64>,
    cpu_percent: Option<u32>,
    since_ms: Option<u64>,
    start_took_ms: Option<u64>,
    move_took_ms: Option<u64>,
}

/// A resource that is no virtual machine.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ResourceView {
    condition: State,
    state: String,
    /// `primitive`, `group`, `clone` or `bundle`.
    kind: &'static str,
    agent: String,
    /// It is left out where it is false.
    #[serde(skip_serializing_if = "Option::is_none")]
    in_maintenance: Option<bool>,
    hosts: Vec<String>,
    /// The parent resource.
    parent: Option<String>,
    /// The position in the configuration. Members follow their parent.
    place: usize,
    /// In how many others it is.
    depth: usize,
}

/// Something that is wrong.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ProblemView {
    /// `human`, `stuck`, `mending`, `risk`, `leftover`.
    urgency: &'static str,
    condition: State,
    kind: &'static str,
    cause: String,
    why: String,
    host: Option<String>,
    resource: Option<String>,
    holds_up: Vec<String>,
    since_ms: Option<u64>,
    fix: String,
    /// The step of `fix`, as data: `do` names it, and the other fields are its arguments.
    #[schema(value_type = Option<Object>)]
    remedy: Option<Fix>,
    /// A change that resolves the problem, for the list of changes.
    #[schema(value_type = Option<Object>)]
    proposal: Option<Proposal>,
    /// The records to acknowledge: `alarms` of a resource, or `fencings` of a host.
    acknowledges: Option<&'static str>,
    /// The host whose power state an operator should check.
    asks_about: Option<String>,
    details: Vec<String>,
}

impl View {
    /// Builds the view. `past` has the events, oldest first. `moment` formats a timestamp in milliseconds.
    pub(crate) fn of<'e>(
        snapshot: &ClusterSnapshot,
        cib: &Cib,
        past: impl DoubleEndedIterator<Item = &'e Event>,
        moment: &dyn Fn(u64) -> String,
    ) -> Self {
        let next = next_hosts(snapshot, cib);
        let status = &snapshot.status;
        let definitions: BTreeMap<String, _> =
            virtual_machines(cib).into_iter().map(|machine| (machine.id.clone(), machine)).collect();
        let reports: BTreeMap<_, _> = status.resources.iter().rev().map(|one| (&one.id, one)).collect();
        let mut machines = BTreeMap::new();
        let mut resources = BTreeMap::new();
        for (at, found) in snapshot.resources.iter().enumerate() {
            let condition = snapshot.conditions.get(at).copied().unwrap_or_default().into();
            let Some(machine) = definitions.get(&found.name).filter(|_| found.is_primitive) else {
                resources.insert(found.id.clone(), resource(snapshot, at, found, condition));
                continue;
            };
            let report = reports.get(&found.name).copied();
            let reported = |of: fn(&hafen_api::ResourceReport) -> Option<u64>| report.and_then(of);
            let definition = machine.definition.as_ref();
            let view = VmView {
                condition,
                state: match condition == State::Busy && snapshot.is_restarting(found) {
                    true => "restarting".to_owned(),
                    false => report.map(|report| report.resource_state().to_string()).unwrap_or_default(),
                },
                reason: report.map(|report| report.reason.clone()).unwrap_or_default(),
                hosts: found.hosts.clone(),
                next_host: next.get(&found.id).cloned(),
                in_maintenance: in_maintenance(found),
                live_migration: machine.allow_migrate,
                memory_mib: definition
                    .map(|one| one.memory_mib)
                    .or_else(|| needed(cib, &found.name, &["memory", MEMORY])),
                cpus: definition.map(|one| one.cpus).or_else(|| needed(cib, &found.name, &[CPU])),
                used_mib: reported(|report| report.memory_mib),
                cpu_percent: report.and_then(|report| report.cpu_percent),
                since_ms: reported(|report| report.since_ms),
                start_took_ms: reported(|report| report.start_took_ms),
                move_took_ms: reported(|report| report.move_took_ms),
            };
            machines.insert(found.id.clone(), view);
        }
        let hosts = status.hosts.iter().map(|host| {
            let view = HostView {
                id: host.id,
                condition: condition_of_host(host).into(),
                state: host.state.to_string(),
                reason: host.reason.clone(),
                coordinates: status.coordinator.as_ref() == Some(&host.name),
                cpu_percent: host.cpu_percent,
                memory_mib: host.memory_mib,
                available_mib: host.available_mib,
                up_seconds: host.up_seconds,
                location: host.attributes.get("location").cloned(),
            };
            (host.name.clone(), view)
        });
        let asks: BTreeSet<&str> = status.advice.iter().filter_map(Advice::needs_off).collect();
        Self {
            about: About {
                cluster: status.cluster.clone(),
                host: status.host.clone(),
                coordinator: status.coordinator.clone(),
                quorate: status.quorate,
                version: status.version.clone(),
                waiting_for: status.waiting_for.clone(),
                headline: snapshot.headline(),
                partial_headline: snapshot.partial_headline(),
                outlook: outlook(snapshot, &machines, &asks),
            },
            hosts: hosts.collect(),
            remote_nodes: remote_nodes(snapshot),
            problems: rows(snapshot, cib, moment, &asks),
            past: recent(past),
            machines,
            resources,
        }
    }
}

fn in_maintenance(found: &ResourceStatus) -> Option<bool> {
    found.marks.contains(&"maintenance").then_some(true)
}

/// Returns the value of the resource's first utilization attribute that has one of these names.
fn needed<T: std::str::FromStr>(cib: &Cib, resource: &str, names: &[&str]) -> Option<T> {
    let needs = cib.resource(resource)?.utilization();
    needs.into_iter().find(|(name, _)| names.contains(name))?.1.parse().ok()
}

fn resource(
    snapshot: &ClusterSnapshot,
    place: usize,
    found: &ResourceStatus,
    condition: State,
) -> ResourceView {
    let above = |one: &&ResourceStatus| one.parent.and_then(|at| snapshot.resources.get(at));
    let depth = std::iter::successors(Some(found), above).count() - 1;
    let kind = match found {
        found if found.is_primitive => "primitive",
        found if found.is_group => "group",
        found if found.is_clone => "clone",
        _ => "bundle",
    };
    ResourceView {
        condition,
        // The scheduler gives groups and clones no state of their own.
        state: if found.is_primitive || found.hosts.is_empty() { found.state } else { "Started" }.to_owned(),
        kind,
        agent: found.agent.clone(),
        in_maintenance: in_maintenance(found),
        hosts: found.hosts.clone(),
        parent: above(&found).map(|parent| parent.id.clone()),
        place,
        depth,
    }
}

/// Maps each resource to the host where it will start once the unclean hosts are confirmed off.
fn next_hosts(snapshot: &ClusterSnapshot, cib: &Cib) -> BTreeMap<String, String> {
    let unclean = snapshot.nodes().filter(|host| host.state == NodeState::Unclean);
    let lost: Vec<String> = unclean.map(|host| host.name.clone()).collect();
    // An isolated host cannot predict this.
    if lost.is_empty() || !snapshot.sees_all() {
        return BTreeMap::new();
    }
    let found = forecast(cib, snapshot.seen_at, &lost).resources.into_iter();
    let starts = found.filter_map(|found| match found.fate {
        ForecastOutcome::Starts { host } | ForecastOutcome::Waits { host, .. } => {
            Some((found.resource, host))
        }
        _ => None,
    });
    starts.collect()
}

/// Returns a sentence on what will happen to the VMs that are down. `None` if no VM is down, or this host is cut off from the
/// cluster.
fn outlook(
    snapshot: &ClusterSnapshot,
    machines: &BTreeMap<String, VmView>,
    asks: &BTreeSet<&str>,
) -> Option<String> {
    let (_, down) = snapshot.machines();
    if down == 0 || !snapshot.sees_all() {
        return None;
    }
    let starting = machines.values().filter(|machine| machine.next_host.is_some()).count();
    let when = match asks.iter().next() {
        Some(host) => format!("once {host} is known to be off. It may still be running"),
        None => "as soon as the lost host is proven off".to_owned(),
    };
    match starting {
        0 if snapshot.status.waiting_for.is_some() => Some("The cluster is at work on it.".to_owned()),
        0 => Some("The cluster does nothing more about it by itself.".to_owned()),
        1 if down == 1 => Some(format!("It starts elsewhere {when}.")),
        1 => Some(format!("1 starts elsewhere {when}.")),
        all => Some(format!("{all} start elsewhere {when}.")),
    }
}

/// Builds the rows of the problem list.
fn rows(
    snapshot: &ClusterSnapshot,
    cib: &Cib,
    moment: &dyn Fn(u64) -> String,
    asks: &BTreeSet<&str>,
) -> Vec<ProblemView> {
    // Omit unreachable hosts: the quorum row lists them, and they may be healthy.
    let is_unseen = |one: &Problem| {
        let host = snapshot.status.hosts.iter().find(|host| Some(&host.name) == one.host.as_ref());
        !snapshot.sees_all()
            && one.kind == "host"
            && host.is_some_and(|host| host.state == NodeState::Offline)
    };
    let all = problems(snapshot, moment).into_iter().filter(|one| !is_unseen(one));
    let has_meatware =
        |host: &str| cib.fencing_devices().any(|one| one.agent() == "meatware" && one.may_target(host));
    let pending = snapshot
        .fencings
        .iter()
        .filter(|record| record.outcome == FenceOutcome::Pending && has_meatware(&record.target));
    let pending: BTreeSet<&str> = pending.map(|record| record.target.as_str()).collect();
    let row = |one: Problem| match problem(one, asks) {
        row if row.asks_about.is_none()
            && row.host.as_deref().is_some_and(|host| pending.contains(host))
            && row.resource.is_none() =>
        {
            ProblemView {
                why: [
                    row.why.as_str(),
                    "If it is the turn of meatware, the cluster waits for your word that it is off",
                ]
                .join(". ")
                .trim_start_matches(". ")
                .to_owned(),
                asks_about: row.host.clone(),
                ..row
            }
        }
        row => row,
    };
    let mut rows: Vec<ProblemView> = all.map(row).collect();
    // Use a single row for a host that was fenced and has not rejoined.
    if let Some(fenced) = last_fencing(snapshot, moment) {
        match rows.iter_mut().find(|row| row.kind == "host" && row.host == fenced.host) {
            Some(row) => {
                (row.why, row.since_ms) = (
                    [row.why.as_str(), &fenced.cause].join(". ").trim_start_matches(". ").to_owned(),
                    fenced.since_ms,
                )
            }
            None => rows.push(fenced),
        }
    }
    rows
}

/// Returns a row for the last successful fencing, if it is recent. A successful recovery leaves no problem behind, but an
/// administrator who checks the next morning should still learn of it.
fn last_fencing(snapshot: &ClusterSnapshot, moment: &dyn Fn(u64) -> String) -> Option<ProblemView> {
    const SHOWN_SECONDS: u64 = 12 * 3_600;
    let record = snapshot.fencings.iter().rfind(|record| record.outcome == FenceOutcome::Succeeded)?;
    (snapshot.seen_at.saturating_sub(record.began_ms / 1_000) < SHOWN_SECONDS).then(|| ProblemView {
        urgency: "leftover",
        condition: State::Warn,
        kind: "fenced",
        cause: format!("{} was fenced at {}", record.target, moment(record.began_ms)),
        why: "anything that ran there was interrupted".to_owned(),
        host: Some(record.target.clone()),
        resource: None,
        holds_up: Vec::new(),
        since_ms: Some(record.began_ms),
        fix: String::new(),
        remedy: None,
        proposal: None,
        acknowledges: None,
        asks_about: None,
        details: Vec::new(),
    })
}

fn problem(found: Problem, asks: &BTreeSet<&str>) -> ProblemView {
    let (mut proposal, mut acknowledges) = (None, None);
    match found.act {
        Some(OfferedAction::Move { resource, host }) => {
            proposal = Some(Proposal::Move { resource, host, until: None })
        }
        Some(OfferedAction::CleanUp { resource }) => {
            proposal = Some(Proposal::CleanUp { resource, host: None })
        }
        Some(OfferedAction::Acknowledge { .. }) => acknowledges = Some("alarms"),
        Some(OfferedAction::ForgetFencings { .. }) => acknowledges = Some("fencings"),
        None if ["move", "restart"].contains(&found.kind) => {
            proposal = found.resource.clone().map(|resource| Proposal::Clear { resource });
        }
        None => {
            if let Some(Fix::EndHostMaintenance { host }) = &found.remedy {
                proposal = Some(Proposal::Online { host: host.clone() });
            }
        }
    }
    let is_about = |host: &&str| match &found.host {
        Some(own) => own == host,
        None => found.kind == "no-quorum",
    };
    ProblemView {
        urgency: match found.urgency {
            Urgency::Human => "human",
            Urgency::Stuck => "stuck",
            Urgency::Recovering => "mending",
            Urgency::Risk => "risk",
            Urgency::Leftover => "leftover",
        },
        condition: found.condition.into(),
        kind: found.kind,
        asks_about: asks.iter().copied().find(is_about).map(str::to_owned),
        cause: found.cause,
        why: found.why,
        host: found.host,
        resource: found.resource,
        holds_up: found.holds_up,
        since_ms: found.since_ms,
        fix: found.fix,
        remedy: found.remedy,
        proposal,
        acknowledges,
        details: found.details,
    }
}
