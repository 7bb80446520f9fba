//! The view model of the cluster. Entries are keyed by name, so that a change can be sent as a diff.

pub(crate) mod problems;
mod summary;
mod wording;

use std::collections::BTreeMap;

use hafen_analysis::capacity::MEMORY;
use hafen_analysis::{ForecastOutcome, forecast};
use hafen_api::{Event, NodeState};
use hafen_cib::Cib;
use hafen_operations::backups::JobKind;
use hafen_operations::{ClusterSnapshot, Condition, condition_of_host, tags_by_object, vm_sizes};
use hafen_scheduler::ResourceStatus;
use hafen_vm_config::virtual_machines;
use serde::Serialize;
use utoipa::ToSchema;

use self::problems::ProblemView;
use self::summary::{FencingCoverage, PoolUsage};
use self::wording::listed;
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
    /// `null` for a user who may not read the configuration.
    fencing: Option<FencingCoverage>,
    #[schema(required = false)]
    pools: Vec<PoolUsage>,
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
    /// The memory that the host offers to VMs, from its utilization.
    capacity_mib: Option<u64>,
    up_seconds: Option<u64>,
    /// The host's physical location, from its attribute `location`.
    location: Option<String>,
    /// The host's VMs that the cluster does not manage.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    unprotected_vms: Vec<String>,
}

/// A virtual machine.
#[derive(Debug, PartialEq, Serialize, ToSchema)]
#[schema(as = MachineView)]
pub(crate) struct VmView {
    condition: State,
    /// `running`, `paused`, `stopped`, `starting`, `stopping`, `migrating`, `restarting`, `failed`, `blocked`, `unknown`.
    state: String,
    /// The reason for the state, if there is one.
    reason: String,
    /// Words such as `no storage`, if the VM is active and does not work.
    #[serde(skip_serializing_if = "Option::is_none")]
    impairment: Option<&'static str>,
    /// The host on which the VM runs or may be running.
    hosts: Vec<String>,
    /// The host on which the VM will start.
    next_host: Option<String>,
    /// The target of its live migration.
    #[serde(skip_serializing_if = "Option::is_none")]
    migrates_to: Option<String>,
    live_migration: bool,
    /// Omitted if false.
    #[serde(skip_serializing_if = "Option::is_none")]
    in_maintenance: Option<bool>,
    /// Whether it is a template. Omitted if false.
    #[serde(skip_serializing_if = "Option::is_none")]
    template: Option<bool>,
    /// Configured memory, in MiB.
    memory_mib: Option<u64>,
    cpus: Option<u32>,
    /// Used memory, in MiB.
    used_mib: Option<u64>,
    cpu_percent: Option<u32>,
    since_ms: Option<u64>,
    start_took_ms: Option<u64>,
    move_took_ms: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    tags: Vec<String>,
    /// Omitted if it has neither a schedule nor a backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    backup: Option<VmBackup>,
}

/// The state of a VM's backups in all targets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, ToSchema)]
pub(crate) struct VmBackup {
    last_good_ms: Option<u64>,
    is_overdue: bool,
    /// Whether the last attempt for a target has failed.
    has_failed: bool,
}

/// A resource that is not a VM.
#[derive(Debug, PartialEq, Serialize, ToSchema)]
pub(crate) struct ResourceView {
    condition: State,
    state: String,
    /// `primitive`, `group`, `clone` or `bundle`.
    kind: &'static str,
    agent: String,
    /// Omitted if false.
    #[serde(skip_serializing_if = "Option::is_none")]
    in_maintenance: Option<bool>,
    hosts: Vec<String>,
    /// The parent resource.
    parent: Option<String>,
    /// The position in the configuration. Members follow their parent.
    place: usize,
    /// The depth of nesting in groups and clones.
    depth: usize,
}

impl View {
    /// Builds the view. `past` has the events, oldest first. `moment` formats a timestamp in milliseconds.
    pub(crate) fn of<'e>(
        snapshot: &ClusterSnapshot,
        cib: &Cib,
        past: impl DoubleEndedIterator<Item = &'e Event>,
        moment: &dyn Fn(u64) -> String,
    ) -> Self {
        let (status, events) = (&snapshot.status, past.collect::<Vec<_>>());
        let (machines, resources) = vms_and_resources(snapshot, cib);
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
                capacity_mib: cib
                    .configured_node(&host.name)
                    .and_then(|node| node.utilization().get(MEMORY)?.parse().ok()),
                up_seconds: host.up_seconds,
                location: host.attributes.get("location").cloned(),
                unprotected_vms: host.unprotected_vms.clone(),
            };
            (host.name.clone(), view)
        });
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
                outlook: outlook(snapshot, &machines),
            },
            hosts: hosts.collect(),
            remote_nodes: remote_nodes(snapshot),
            problems: problems::rows(snapshot, cib, &events, moment),
            fencing: summary::fencing(snapshot, cib),
            pools: summary::pools(snapshot, cib),
            past: recent(events.into_iter()),
            machines,
            resources,
        }
    }
}

fn backups_by_vm(snapshot: &ClusterSnapshot) -> BTreeMap<&str, VmBackup> {
    let mut all = BTreeMap::<&str, VmBackup>::new();
    for state in snapshot.backups.iter().filter(|state| state.kind == JobKind::Vm) {
        let own = all.entry(&state.name).or_default();
        own.last_good_ms =
            own.last_good_ms.max(state.last_good_s.map(|seconds| seconds.saturating_mul(1000)));
        own.is_overdue |= state.is_overdue;
        own.has_failed |= state.failure.is_some();
    }
    all
}

fn vms_and_resources(
    snapshot: &ClusterSnapshot,
    cib: &Cib,
) -> (BTreeMap<String, VmView>, BTreeMap<String, ResourceView>) {
    let (next, tags, backups) = (next_hosts(snapshot, cib), tags_by_object(cib), backups_by_vm(snapshot));
    let definitions: BTreeMap<String, _> =
        virtual_machines(cib).into_iter().map(|machine| (machine.id.clone(), machine)).collect();
    let reports: BTreeMap<_, _> = snapshot.status.resources.iter().rev().map(|one| (&one.id, one)).collect();
    let (mut machines, mut resources) = (BTreeMap::new(), BTreeMap::new());
    for (at, found) in snapshot.resources.iter().enumerate() {
        let condition = snapshot.conditions.get(at).copied().unwrap_or_default().into();
        let Some(machine) = definitions.get(&found.name).filter(|_| found.is_primitive) else {
            resources.insert(found.id.clone(), resource(snapshot, at, found, condition));
            continue;
        };
        let report = reports.get(&found.name).copied();
        let reported = |of: fn(&hafen_api::ResourceReport) -> Option<u64>| report.and_then(of);
        let (memory_mib, cpus) = vm_sizes(cib, machine);
        let view = VmView {
            condition,
            state: match condition == State::Busy && snapshot.is_restarting(found) {
                true => "restarting".to_owned(),
                false => report.map(|report| report.resource_state().to_string()).unwrap_or_default(),
            },
            reason: report.map(|report| report.reason.clone()).unwrap_or_default(),
            hosts: found.hosts.clone(),
            impairment: snapshot.impairment(&found.name).map(|impairment| impairment.label()),
            next_host: next.get(&found.id).cloned(),
            migrates_to: report.and_then(|report| report.migrates_to.clone()),
            in_maintenance: in_maintenance(found),
            template: report.is_some_and(|report| report.template).then_some(true),
            live_migration: machine.allow_migrate,
            memory_mib,
            cpus,
            used_mib: reported(|report| report.memory_mib),
            cpu_percent: report.and_then(|report| report.cpu_percent),
            since_ms: reported(|report| report.since_ms),
            start_took_ms: reported(|report| report.start_took_ms),
            move_took_ms: reported(|report| report.move_took_ms),
            tags: tags.get(found.name.as_str()).into_iter().flatten().cloned().collect(),
            backup: backups.get(found.name.as_str()).copied(),
        };
        machines.insert(found.id.clone(), view);
    }
    (machines, resources)
}

fn unclean_hosts(snapshot: &ClusterSnapshot) -> Vec<String> {
    let unclean = snapshot.nodes().filter(|host| host.state == NodeState::Unclean);
    unclean.map(|host| host.name.clone()).collect()
}

fn in_maintenance(found: &ResourceStatus) -> Option<bool> {
    found.marks.contains(&"maintenance").then_some(true)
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
    let lost = unclean_hosts(snapshot);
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

/// Returns a sentence on what will happen to the VMs that are down or on a lost host. `None` if there are none, or this host is cut
/// off from the cluster.
fn outlook(snapshot: &ClusterSnapshot, machines: &BTreeMap<String, VmView>) -> Option<String> {
    if snapshot.machines().1 == 0 || !snapshot.sees_all() {
        return None;
    }
    let starting: Vec<&String> =
        machines.iter().filter(|(_, vm)| vm.next_host.is_some()).map(|(name, _)| name).collect();
    let lost = unclean_hosts(snapshot);
    let (verb, restart) = (
        if lost.len() == 1 { "is" } else { "are" },
        if starting.len() == 1 { "restarts" } else { "restart" },
    );
    Some(match starting.is_empty() {
        true if snapshot.status.waiting_for.is_some() => "Recovery is in progress.".to_owned(),
        true => "Hafen takes no further action by itself.".to_owned(),
        false => format!(
            "Once {} {verb} confirmed off, {} {restart} elsewhere.",
            listed(&lost, "hosts"),
            listed(&starting, "VMs")
        ),
    })
}
