//! The true state of all resources, and the simulated agents that change it. The invariants check this state, not what the nodes
//! believe.
//!
//! An agent can lie: its stop reports success but leaves the resource running, or its probe reports "not running" for a running
//! resource. No cluster can then prevent a second active instance. The denied instance is therefore marked *hidden* until it ends
//! or is started again on its host, and `at_most_one_active` counts only the others. A false result of a recurring monitor hides
//! nothing, because a stop still precedes any start elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use hafen_operation_name::OperationName;
use hafen_protocol::HostId;
use hafen_protocol::message::Execute;

use crate::rng::{Bounds, SeededRng, bounds};

/// Duration of a normal operation, in milliseconds.
pub const OPERATION_MS: Bounds = bounds(20, 3_000);

/// Duration of a normal live migration, in milliseconds.
pub const MIGRATION_MS: Bounds = bounds(1_000, 12_000);

/// OCF exit code: success, or running.
pub const RC_OK: i32 = 0;
/// OCF exit code: generic error.
pub const RC_ERROR: i32 = 1;
/// OCF exit code: cleanly stopped.
pub const RC_NOT_RUNNING: i32 = 7;
/// OCF exit code: running and promoted.
pub const RC_PROMOTED: i32 = 8;
/// Pacemaker's op-status: the agent exited by itself.
pub const STATUS_DONE: i32 = 0;
/// Pacemaker's op-status: the agent was killed at its timeout.
pub const STATUS_TIMEOUT: i32 = 2;
/// Pacemaker's op-status: the agent could not be run to completion.
pub const STATUS_ERROR: i32 = 4;

/// Current fault rates of the agents, each in per mille of the operations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AgentFaultRates {
    /// A start fails. Half of the time the resource runs anyway.
    pub start_fails: u64,
    /// A start hangs until its timeout.
    pub start_hangs: u64,
    /// A start reports success, but the resource does not run.
    pub start_lies: u64,
    /// A stop fails, and the resource keeps running.
    pub stop_fails: u64,
    /// A stop hangs until its timeout.
    pub stop_hangs: u64,
    /// A stop reports success, but the resource keeps running.
    pub stop_lies: u64,
    /// A monitor fails.
    pub monitor_fails: u64,
    /// A monitor hangs until its timeout.
    pub monitor_hangs: u64,
    /// A monitor reports the opposite of the true state.
    pub monitor_lies: u64,
    /// A probe fails.
    pub probe_fails: u64,
    /// A promote or demote fails. Half of the time the role changes anyway.
    pub role_change_fails: u64,
    /// A migration fails. Half of the time the resource moves anyway.
    pub migrate_fails: u64,
    /// A migration hangs until its timeout.
    pub migrate_hangs: u64,
}

/// One instance of a resource that really runs on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Instance {
    /// Start time, in simulated milliseconds.
    pub since_ms: u64,
    /// Whether an agent falsely reported this instance as stopped.
    pub hidden: bool,
}

/// The effect, duration and result of an operation, drawn when it begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OperationCourse {
    /// Delay until the operation takes effect. `None` if it never does.
    pub holds_after_ms: Option<u64>,
    /// Delay until the agent exits or is killed.
    pub ends_after_ms: u64,
    pub answer: ResultKind,
}

/// The kind of result that an agent reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResultKind {
    /// The true state at the end of the operation.
    Truth,
    /// Success, whatever the true state.
    Good,
    /// The opposite of the true state.
    Opposite,
    Error,
    /// No result: the agent was killed at its timeout.
    Timeout,
}

/// The resources that really run, on all hosts.
#[derive(Debug, Clone, Default)]
pub struct Agents {
    active: BTreeMap<HostId, BTreeMap<String, Instance>>,
}

impl Agents {
    /// Draws the course of an operation.
    pub fn begin(order: &Execute, fault_rates: &AgentFaultRates, rng: &mut SeededRng) -> OperationCourse {
        let migration = matches!(order.task, OperationName::MigrateTo | OperationName::MigrateFrom);
        let honest_ms = rng.within(if migration { MIGRATION_MS } else { OPERATION_MS });
        let ends_after_ms = honest_ms.min(order.timeout_ms.max(1));
        let holds_after_ms = Some(rng.within(bounds(0, ends_after_ms)));
        let half = rng.chance(500);
        let fails = |per_mille: u64, rng: &mut SeededRng| rng.chance(per_mille);
        let hang = OperationCourse {
            holds_after_ms: holds_after_ms.filter(|_| half),
            ends_after_ms: order.timeout_ms.max(1),
            answer: ResultKind::Timeout,
        };
        let honest = OperationCourse { holds_after_ms, ends_after_ms, answer: ResultKind::Truth };
        let lie = OperationCourse { holds_after_ms: None, ends_after_ms, answer: ResultKind::Good };
        let (hangs, failing, lying) = match &order.task {
            OperationName::Start => {
                (fault_rates.start_hangs, fault_rates.start_fails, fault_rates.start_lies)
            }
            OperationName::Stop => (fault_rates.stop_hangs, fault_rates.stop_fails, fault_rates.stop_lies),
            OperationName::Monitor if order.interval_ms == 0 && fault_rates.probe_fails > 0 => {
                (0, fault_rates.probe_fails, 0)
            }
            OperationName::Promote | OperationName::Demote => (0, fault_rates.role_change_fails, 0),
            OperationName::Monitor => {
                (fault_rates.monitor_hangs, fault_rates.monitor_fails, fault_rates.monitor_lies)
            }
            OperationName::MigrateTo => (fault_rates.migrate_hangs, fault_rates.migrate_fails, 0),
            _ => (0, 0, 0),
        };
        if fails(hangs, rng) {
            return hang;
        }
        if fails(failing, rng) {
            let holds_after_ms = holds_after_ms.filter(|_| half && order.task != OperationName::Stop);
            return OperationCourse { holds_after_ms, ends_after_ms, answer: ResultKind::Error };
        }
        if fails(lying, rng) {
            return if order.task == OperationName::Monitor {
                OperationCourse { answer: ResultKind::Opposite, ..honest }
            } else {
                lie
            };
        }
        honest
    }

    /// Applies the effect of an operation. `reachable` holds the hosts that a migration from this host can reach.
    pub fn hold(&mut self, order: &Execute, now_ms: u64, reachable: &BTreeMap<String, HostId>) {
        let here = self.active.entry(order.host).or_default();
        match &order.task {
            OperationName::Start => self.run(order.host, &order.resource, now_ms),
            OperationName::Promote if here.contains_key(&order.resource) => {
                self.run(order.host, &promoted(&order.resource), now_ms)
            }
            OperationName::Demote => drop(here.remove(&promoted(&order.resource))),
            OperationName::Stop => drop(self.die(order.host, &order.resource)),
            OperationName::MigrateTo => {
                let target = migration_target(order).and_then(|name| reachable.get(name)).copied();
                let Some(target) = target else { return };
                if let Some(moved) = here.remove(&order.resource) {
                    self.active.entry(target).or_default().insert(order.resource.clone(), moved);
                }
            }
            _ => {}
        }
    }

    /// Marks a resource as running on a host, and as not hidden.
    pub fn run(&mut self, host: HostId, resource: &str, now_ms: u64) {
        let instance = Instance { since_ms: now_ms, hidden: false };
        self.active.entry(host).or_default().entry(resource.to_owned()).or_insert(instance).hidden = false;
    }

    /// Ends an operation, and returns its exit code and op-status. A stop or probe that falsely reports "stopped" hides the
    /// instance.
    pub fn end(&mut self, order: &Execute, course: &OperationCourse) -> (i32, i32) {
        let running = self.is_active(order.host, &order.resource);
        let truth = match &order.task {
            OperationName::Monitor if running && self.is_active(order.host, &promoted(&order.resource)) => {
                RC_PROMOTED
            }
            OperationName::Monitor if running => RC_OK,
            OperationName::Monitor => RC_NOT_RUNNING,
            OperationName::Start | OperationName::MigrateFrom | OperationName::Promote if !running => {
                RC_ERROR
            }
            OperationName::Stop | OperationName::MigrateTo if running => RC_ERROR,
            _ => RC_OK,
        };
        let (rc, status) = match course.answer {
            ResultKind::Truth => (truth, STATUS_DONE),
            ResultKind::Good => (RC_OK, STATUS_DONE),
            ResultKind::Opposite => (if running { RC_NOT_RUNNING } else { RC_OK }, STATUS_DONE),
            ResultKind::Error => (RC_ERROR, STATUS_DONE),
            ResultKind::Timeout => (RC_ERROR, STATUS_TIMEOUT),
        };
        let probe = order.task == OperationName::Monitor && order.interval_ms == 0;
        let stopped = order.task == OperationName::Stop && rc == RC_OK;
        let denied = (probe && rc == RC_NOT_RUNNING) || (stopped && status == STATUS_DONE);
        for name in [&order.resource, &promoted(&order.resource)] {
            if let Some(instance) = self.active.entry(order.host).or_default().get_mut(name) {
                instance.hidden |= denied;
            }
        }
        (rc, status)
    }

    /// Removes a resource from a host, with its promoted role. Returns whether it was running.
    pub fn die(&mut self, host: HostId, resource: &str) -> bool {
        let Some(here) = self.active.get_mut(&host) else { return false };
        here.remove(&promoted(resource));
        here.remove(resource).is_some()
    }

    /// Removes all resources of a host that has lost power.
    pub fn power_lost(&mut self, host: HostId) {
        self.active.remove(&host);
    }

    /// Whether a resource really runs on a host.
    pub fn is_active(&self, host: HostId, resource: &str) -> bool {
        self.active.get(&host).is_some_and(|here| here.contains_key(resource))
    }

    /// Returns the instances that really run on a host.
    pub fn active_on(&self, host: HostId) -> impl Iterator<Item = (&str, Instance)> {
        self.active.get(&host).into_iter().flatten().map(|(name, &instance)| (name.as_str(), instance))
    }

    /// The hosts on which a resource runs.
    pub fn active(&self, resource: &str) -> BTreeSet<HostId> {
        self.active.iter().filter(|(_, here)| here.contains_key(resource)).map(|(&host, _)| host).collect()
    }

    /// Returns the hosts on which a resource runs and is not hidden.
    pub fn openly_active(&self, resource: &str) -> BTreeSet<HostId> {
        let open = |here: &BTreeMap<String, Instance>| here.get(resource).is_some_and(|one| !one.hidden);
        self.active.iter().filter(|(_, here)| open(here)).map(|(&host, _)| host).collect()
    }
}

/// Returns the name under which a resource's promoted role is tracked as a resource of its own, so that it is checked for double
/// runs too.
pub fn promoted(resource: &str) -> String {
    format!("{resource} (promoted)")
}

/// The name of the host that a resource migrates to.
pub fn migration_target(order: &Execute) -> Option<&str> {
    let named = |name: &str| name.trim_start_matches("CRM_meta_") == "migrate_target";
    order.meta.iter().find(|(name, _)| named(name)).map(|(_, value)| value.as_str())
}
