//! Estimates the recovery time after the loss of a host, from the configured timeouts and the measured durations.

mod tested;

use std::collections::BTreeMap;

use hafen_cib::Cib;
use hafen_cib::checks::check_watchdog;
use hafen_cib::views::{FencingDevice, LEASE_DEVICE, LrmOperation, NodeState};
use hafen_scheduler::cluster::Task;
use hafen_scheduler::{Action, ActionKind, Options, Plan, schedule};

pub use self::tested::{Tested, TestedFailover, TestedStart};
use crate::host_loss::remote::{is_managed, without_offline_remotes};
use crate::host_loss::{LossKind, without_host};
use crate::view::ClusterView;

/// Timings that are not in the CIB: how long it takes to detect a loss, and how long past fencings took. All are in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timings {
    /// Corosync's token timeout, including the increase for the number of hosts.
    pub token_ms: u64,
    /// Corosync's consensus timeout: the longest that the hosts then take to agree on a new ring.
    pub consensus_ms: u64,
    /// Delay with which a lost host learns that it has no quorum, relative to the others; 0 without a quorum device.
    pub quorum_known_ms: u64,
    /// The time from a host's death until the lease proves it off, if the lease counts.
    pub lease_ms: Option<u64>,
    /// Total duration of the last successful fencing of each host, by host name.
    pub fencing_seen_ms: BTreeMap<String, u64>,
    /// Duration of the last start of each resource. A migration removes the start from the CIB's history.
    pub start_seen_ms: BTreeMap<String, u64>,
    pub tested: Tested,
}

impl Timings {
    fn fencing_ms(&self, uname: &str) -> Option<u64> {
        let tested_ms = self.tested.failovers.get(uname).map(|one| one.fence_ms);
        tested_ms.or_else(|| self.fencing_seen_ms.get(uname).copied())
    }
}

/// The kind of a part of the recovery time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecoveryStepKind {
    /// Detecting the loss of the host.
    Detection,
    /// Detecting that a remote node or guest node does not respond.
    Monitor,
    /// The delay before fencing, which keeps two hosts from fencing each other.
    FencingDelay,
    /// Running the fence devices.
    Fencing,
    /// Stopping a resource that must stop first.
    Stop,
    /// Starting or promoting a resource, or receiving its migration.
    Start,
    /// Any other step.
    Other,
}

/// A part of the recovery time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryStep {
    pub kind: RecoveryStepKind,
    /// The resource, device or mechanism.
    pub what: String,
    /// The setting that limits the duration.
    pub setting: String,
    pub duration_ms: u64,
    /// Whether the duration was measured. Otherwise it is derived from the settings.
    pub seen: bool,
    /// When `hafen selftest` measured it, in milliseconds since the Unix epoch.
    pub tested_at_ms: Option<u64>,
}

/// A sequence of parts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryPath {
    /// Sum of the parts' durations.
    pub total_ms: u64,
    pub parts: Vec<RecoveryStep>,
}

impl RecoveryPath {
    fn of(parts: Vec<RecoveryStep>) -> RecoveryPath {
        let total_ms = parts.iter().fold(0, |sum: u64, part| sum.saturating_add(part.duration_ms));
        RecoveryPath { total_ms, parts }
    }

    /// Returns the longest part, or the first of several equally long ones.
    #[must_use]
    pub fn largest(&self) -> Option<&RecoveryStep> {
        self.parts.iter().rev().max_by_key(|part| part.duration_ms)
    }
}

/// The time until a resource of the lost host runs again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    pub resource: String,
    /// The host where it starts.
    pub host: String,
    /// The expected time. It uses measured durations where they exist, and the configured limits elsewhere.
    pub expected: RecoveryPath,
    /// The longest time that the settings allow, if every step succeeds at the last moment. If the measurements are
    /// longer, it is the expected time.
    pub worst: RecoveryPath,
}

/// The time to recovery after the loss of a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Budget {
    /// The lost host.
    pub host: String,
    /// The recovered resources, the longest expected time first.
    pub recoveries: Vec<Recovery>,
    /// Descriptions of the problems that make the estimate invalid or incomplete.
    pub gaps: Vec<String>,
    /// Whether the other hosts would have no quorum.
    pub ends_quorum: bool,
}

impl Budget {
    /// Returns the slowest recovery.
    #[must_use]
    pub fn longest(&self) -> Option<&Recovery> {
        self.recoveries.first()
    }
}

/// Computes the time to recovery after the loss of a host. Returns `None` if the CIB has no such host. `now` is in seconds since
/// 1970.
///
/// The scheduler plans for a copy of the CIB in which the host is lost. The longest chain of dependent actions gives the time.
/// For a remote node or guest node, the plan begins once the node is off. Concurrency limits (`batch-limit`, `migration-limit`,
/// load) are ignored.
#[must_use]
pub fn budget(cib: &Cib, now: u64, host: &str, timings: &Timings) -> Option<Budget> {
    let listed = cib.configured_nodes().map(|node| node.uname()).find(|name| name.eq_ignore_ascii_case(host));
    let uname = listed.unwrap_or(host);
    let is_remote = is_managed(cib, uname);
    let lost = without_host(
        &without_offline_remotes(cib),
        uname,
        if is_remote { LossKind::Fenced } else { LossKind::Lost },
    )?;
    let plan = schedule(&lost, now);
    let mut gaps = Vec::new();
    let (mut begin, guest_resource) = match is_remote {
        true => unanswered(cib, now, uname, &mut gaps)?,
        false => {
            let part = |name, ms| setting_part(RecoveryStepKind::Detection, name, name, ms);
            (vec![part("token", timings.token_ms), part("consensus", timings.consensus_ms)], None)
        }
    };
    let fencing = match guest_resource {
        Some(stop) => {
            begin.push(stop);
            Fencing::default()
        }
        None => Fencing::of(cib, uname, timings, &mut gaps).with(timings.tested.failovers.get(uname)),
    };
    let seen = starts_seen(cib, timings);
    let noticed = timings.tested.failovers.get(uname).and_then(|one| one.detection()).map(|part| vec![part]);
    let walk = |worst: bool| {
        let begin = noticed.as_ref().filter(|_| !worst).unwrap_or(&begin);
        let first = if worst { &fencing.worst } else { &fencing.expected }.iter().filter(|_| is_remote);
        let begin = RecoveryPath::of(begin.iter().chain(first).cloned().collect());
        longest_chains(&plan, &begin, |action| step(action, uname, &fencing, &seen, &timings.tested, worst))
    };
    let (expected, worst) = (walk(false), walk(true));
    let mut recoveries: Vec<Recovery> = Vec::new();
    for action in &plan.actions {
        let (ActionKind::Resource { resource, task, .. }, Some(node)) = (&action.kind, &action.node) else {
            continue;
        };
        // A fence device is usable whether or not it is started.
        if !matches!(task.as_str(), "start" | "promote") || resource.class == "stonith" {
            continue;
        }
        let (Some(expected), Some(worst)) = (expected.get(&action.id), worst.get(&action.id)) else {
            continue;
        };
        recoveries.push(Recovery {
            resource: resource.long_id.clone().unwrap_or_else(|| resource.id.clone()),
            host: node.uname.clone(),
            expected: expected.clone(),
            worst: if expected.total_ms > worst.total_ms { expected } else { worst }.clone(),
        });
    }
    recoveries.sort_by(|left, right| {
        let key = |recovery: &Recovery| (recovery.expected.total_ms, recovery.worst.total_ms);
        key(right).cmp(&key(left)).then_with(|| left.resource.cmp(&right.resource))
    });
    if !plan.have_quorum {
        gaps.push("the cluster has no quorum now, so nothing would be recovered".to_owned());
    }
    Some(Budget { host: uname.to_owned(), recoveries, gaps, ends_quorum: false })
}

/// Returns the time that the connection's monitor needs to detect an unresponsive node. For a guest node, also returns the time
/// to stop its VM or container.
fn unanswered(
    cib: &Cib,
    now: u64,
    name: &str,
    gaps: &mut Vec<String>,
) -> Option<(Vec<RecoveryStep>, Option<RecoveryStep>)> {
    let mut cluster = ClusterView::unpack(cib, i64::try_from(now).ok()?, Options::default());
    let node = cluster.node_by_name(name)?;
    let connection = cluster.node(node).link.connection?;
    let monitors = cluster.rsc(connection).ops.iter().filter(|op| op.name == "monitor" && op.enabled);
    let mut parts = Vec::new();
    match monitors.map(|op| op.interval_ms).filter(|ms| *ms > 0).min() {
        Some(interval_ms) => {
            let timeout_ms = cluster.run.timeout_ms(connection, Task::Monitor, interval_ms);
            let what = format!("monitor of {name}");
            parts.push(setting_part(
                RecoveryStepKind::Monitor,
                &what,
                &format!("interval and timeout of {what}"),
                interval_ms + timeout_ms,
            ));
        }
        None => gaps.push(format!(
            "the connection {name} has no monitor: only another operation there notices the loss"
        )),
    }
    let stop = cluster.guest_resource_of(node).map(|guest_resource| {
        let what = format!("stop of {}", cluster.rsc(guest_resource).id);
        let timeout_ms = cluster.run.timeout_ms(guest_resource, Task::Stop, 0);
        setting_part(RecoveryStepKind::Stop, &what, &format!("timeout of {what}"), timeout_ms)
    });
    Some((parts, stop))
}

fn setting_part(kind: RecoveryStepKind, what: &str, setting: &str, duration_ms: u64) -> RecoveryStep {
    RecoveryStep {
        kind,
        what: what.to_owned(),
        setting: setting.to_owned(),
        duration_ms,
        seen: false,
        tested_at_ms: None,
    }
}

/// The expected and worst-case parts of fencing one host.
#[derive(Default)]
struct Fencing {
    expected: Vec<RecoveryStep>,
    worst: Vec<RecoveryStep>,
}

impl Fencing {
    fn of(cib: &Cib, uname: &str, timings: &Timings, gaps: &mut Vec<String>) -> Fencing {
        if !cib.property_boolean("stonith-enabled") {
            gaps.push(
                "fencing is switched off: what the host ran may be started while it still runs there"
                    .to_owned(),
            );
            return Fencing::default();
        }
        let action = cib.property("stonith-action").unwrap_or("reboot");
        let levels = levels_for(cib, uname);
        let mut worst = Vec::new();
        let priority_ms = cib.property_duration_ms("priority-fencing-delay");
        if priority_ms > 0 {
            let name = "priority-fencing-delay";
            worst.push(setting_part(RecoveryStepKind::FencingDelay, name, name, priority_ms));
        }
        let mut expected = worst.clone();
        for (number, level) in levels.iter().enumerate() {
            for device in level {
                let (base_ms, most_ms) = device.delay_ms(uname);
                let timeout_ms = device.action_timeout_ms(cib, action);
                let setting = format!("pcmk_{action}_timeout of {} (stonith-timeout)", device.id());
                let delay = |duration_ms| {
                    let setting = format!("pcmk_delay_base and pcmk_delay_max of {}", device.id());
                    setting_part(RecoveryStepKind::FencingDelay, device.id(), &setting, duration_ms)
                };
                if most_ms > 0 {
                    worst.push(delay(most_ms));
                }
                worst.push(setting_part(RecoveryStepKind::Fencing, device.id(), &setting, timeout_ms));
                if number == 0 {
                    if most_ms > 0 {
                        expected.push(delay(base_ms.midpoint(most_ms)));
                    }
                    expected.push(setting_part(RecoveryStepKind::Fencing, device.id(), &setting, timeout_ms));
                }
            }
        }
        let watchdog_ms = u64::try_from(cib.property_timeout_ms("stonith-watchdog-timeout")).unwrap_or(0);
        let has_watchdog = !is_managed(cib, uname);
        let lease_ms = timings.lease_ms.filter(|_| has_watchdog);
        if levels.is_empty() && has_watchdog && cib.counts_on_watchdog() {
            let name = "stonith-watchdog-timeout";
            worst.push(setting_part(RecoveryStepKind::Fencing, "watchdog", name, watchdog_ms));
            expected = worst.clone();
            let finding = check_watchdog(cib, timings.quorum_known_ms);
            gaps.extend(finding.map(|finding| format!("{}; {}", finding.problem, finding.hint)));
        } else if levels.is_empty() && lease_ms.is_some() {
            // The lease runs out from the host's death on, while its loss is detected.
            expected.extend(
                lease_ms.map(|ms| lease_part(ms.saturating_sub(timings.token_ms + timings.consensus_ms))),
            );
        } else if levels.is_empty() && has_watchdog && watchdog_ms > 0 {
            gaps.push(format!(
                "a watchdog alone does not fence where there are two hosts: what {uname} ran is not recovered at all; add a \
                 fence device, or a third host"
            ));
        } else if levels.is_empty() {
            gaps.push(format!("no fence device targets {uname}, so its resources are never recovered"));
        } else if let Some(seen_ms) = timings.fencing_ms(uname) {
            // The measured time includes the devices' delays, but not `priority-fencing-delay`.
            expected.retain(|part| part.what == "priority-fencing-delay");
            let ids: Vec<&str> = levels.first().into_iter().flatten().map(|device| device.id()).collect();
            let part =
                setting_part(RecoveryStepKind::Fencing, &ids.join(", "), "the fence device itself", seen_ms);
            expected.push(RecoveryStep { seen: true, ..part });
        }
        worst.extend(lease_ms.map(lease_part));
        Fencing { expected, worst }
    }

    /// Applies a measured failover. The last expected part is then the fencing itself, by whichever way.
    fn with(mut self, tested: Option<&TestedFailover>) -> Fencing {
        if let Some(tested) = tested
            && let Some(part) = self.expected.pop_if(|part| part.kind == RecoveryStepKind::Fencing)
        {
            self.expected.push(tested.fencing(part));
        }
        self
    }
}

fn lease_part(duration_ms: u64) -> RecoveryStep {
    setting_part(RecoveryStepKind::Fencing, LEASE_DEVICE, "lease-timeout and lease-margin", duration_ms)
}

/// Returns the devices that can fence a host, level by level. Without a topology each device is its own level, and those that
/// list the host come first. Levels with a name pattern count for every host. The list ends where the topology places the lease.
#[must_use]
pub fn levels_for<'a>(cib: &'a Cib, uname: &str) -> Vec<Vec<FencingDevice<'a>>> {
    let counts = |device: &FencingDevice<'_>| {
        !device.is_watchdog() || cib.counts_on_watchdog() && !is_managed(cib, uname)
    };
    let usable: Vec<FencingDevice<'a>> = cib
        .fencing_devices()
        .filter(|device| device.is_enabled() && counts(device) && device.may_target(uname))
        .collect();
    let own = || cib.fencing_levels().filter(move |level| level.is_for(cib, uname).unwrap_or(true));
    let has_lease = cib.counts_on_lease() && !is_managed(cib, uname);
    let lease_index = own()
        .filter(|level| has_lease && level.devices().eq([LEASE_DEVICE]))
        .filter_map(|level| level.index())
        .min();
    let mut levels: Vec<(u32, Vec<FencingDevice<'a>>)> = own()
        .map(|level| {
            let devices =
                level.devices().filter_map(|id| usable.iter().copied().find(|device| device.id() == id));
            (level.index().unwrap_or(u32::MAX), devices.collect())
        })
        .filter(|(_, devices): &(u32, Vec<_>)| !devices.is_empty())
        .collect();
    if !levels.is_empty() || lease_index.is_some() {
        levels.retain(|(index, _)| lease_index.is_none_or(|lease_index| *index < lease_index));
        levels.sort_by_key(|(index, _)| *index);
        return levels.into_iter().map(|(_, devices)| devices).collect();
    }
    let mut usable = usable;
    usable.sort_by_key(|device| device.listed_targets().is_none());
    usable.into_iter().map(|device| vec![device]).collect()
}

/// Returns the longest duration of each successful non-recurring operation in any host's history, in milliseconds, by resource
/// and task. A start that is in no history comes from `timings`.
fn starts_seen(cib: &Cib, timings: &Timings) -> BTreeMap<(String, String), u64> {
    let mut seen: BTreeMap<(String, String), u64> = BTreeMap::new();
    for state in cib.node_states().map(NodeState::new) {
        for resource in state.resources() {
            for operation in resource.operations().filter(|operation| succeeded(*operation)) {
                let Some(took_ms) =
                    operation.element().attribute("exec-time").and_then(|text| text.parse().ok())
                else {
                    continue;
                };
                let key = (resource.id().to_owned(), operation.operation().to_owned());
                let longest = seen.entry(key).or_insert(took_ms);
                *longest = took_ms.max(*longest);
            }
        }
    }
    for (resource, took_ms) in &timings.start_seen_ms {
        seen.entry((resource.clone(), "start".to_owned())).or_insert(*took_ms);
    }
    seen
}

fn succeeded(operation: LrmOperation<'_>) -> bool {
    operation.op_status() == 0 && operation.rc_code() == 0 && operation.interval_ms() == 0
}

/// Returns the parts of the recovery time for one action of the plan.
fn step(
    action: &Action,
    uname: &str,
    fencing: &Fencing,
    seen: &BTreeMap<(String, String), u64>,
    tested: &Tested,
    worst: bool,
) -> Vec<RecoveryStep> {
    match &action.kind {
        ActionKind::Fence { target, .. } if target.uname == uname => {
            if worst {
                fencing.worst.clone()
            } else {
                fencing.expected.clone()
            }
        }
        ActionKind::Resource { resource, task, interval_ms: 0, timeout_ms, .. } => {
            let kind = match task.as_str() {
                "start" | "promote" | "migrate_from" => RecoveryStepKind::Start,
                "stop" | "demote" | "migrate_to" => RecoveryStepKind::Stop,
                _ => RecoveryStepKind::Other,
            };
            let took = seen.get(&(resource.id.clone(), task.to_string())).copied().filter(|_| !worst);
            let part = RecoveryStep {
                kind,
                what: format!("{task} of {}", resource.id),
                setting: format!("timeout of {task} of {}", resource.id),
                duration_ms: took.unwrap_or(*timeout_ms),
                seen: took.is_some(),
                tested_at_ms: None,
            };
            vec![if worst { part } else { tested.start(action, part) }]
        }
        // Recurring monitors run in parallel with later actions, and pseudo-actions take no time. The rest is the cluster's own
        // bookkeeping.
        _ => Vec::new(),
    }
}

/// Returns the longest chain of steps that ends with each start or promotion, by action ID.
fn longest_chains(
    plan: &Plan,
    begin: &RecoveryPath,
    step: impl Fn(&Action) -> Vec<RecoveryStep>,
) -> BTreeMap<u32, RecoveryPath> {
    let mut chains: BTreeMap<u32, (u64, Option<u32>, Vec<RecoveryStep>)> = BTreeMap::new();
    for action in plan.in_order() {
        let before = action.inputs.iter().filter_map(|input| Some((chains.get(input)?.0, *input))).max();
        let parts = step(action);
        let own = RecoveryPath::of(parts);
        let (until_ms, previous) = match before {
            Some((until_ms, input)) => (until_ms, Some(input)),
            None => (begin.total_ms, None),
        };
        chains.insert(action.id, (until_ms.saturating_add(own.total_ms), previous, own.parts));
    }
    let wanted = plan.actions.iter().filter(|action| matches!(action.task().as_str(), "start" | "promote"));
    let mut paths = BTreeMap::new();
    for action in wanted {
        let mut steps: Vec<&[RecoveryStep]> = Vec::new();
        let mut at = Some(action.id);
        while let Some((_, previous, parts)) = at.and_then(|id| chains.get(&id)) {
            steps.push(parts);
            at = *previous;
        }
        let mut parts = begin.parts.clone();
        parts.extend(steps.into_iter().rev().flatten().cloned());
        paths.insert(action.id, RecoveryPath::of(parts));
    }
    paths
}

#[cfg(test)]
mod tests;
