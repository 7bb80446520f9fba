//! Simulated agents. They succeed unless a test makes them fail, and operations in progress are counted.

use std::collections::{BTreeMap, BTreeSet};

use hafen_node::api::Input;
use hafen_protocol::message::{Execute, OperationResult};
use hafen_protocol::remote::STATUS_NOT_CONNECTED;
use hafen_protocol::{HostId, Incarnation};

use super::{Due, World};

/// Default duration of an operation.
const AGENT_MS: u64 = 5;

/// The agents' scripted behaviour, and what was observed of them.
#[derive(Default)]
pub(crate) struct Agents {
    /// Exit statuses of the operations that fail, by host, resource and task.
    fails: BTreeMap<(u32, String, String), i32>,
    /// The resources that run on remote nodes, as `RESOURCE@NODE`.
    pub(crate) on_remotes: BTreeSet<String>,
    /// Whether remote nodes do not answer. Each call then fails at its connect limit or timeout.
    pub(crate) remotes_are_silent: bool,
    /// Duration of operations, instead of `AGENT_MS`.
    pub(crate) takes_ms: Option<u64>,
    /// Durations of single operations in milliseconds, by resource and task.
    pub(crate) slow: BTreeMap<(String, String), u64>,
    /// The orders of recurring operations, by host and operation key.
    recurring: BTreeMap<(HostId, String), Execute>,
    /// Number of operations in progress on each host.
    under_way: BTreeMap<HostId, usize>,
    /// Peak number of concurrent operations, by host.
    pub(crate) most: BTreeMap<u32, usize>,
    /// Peak number of concurrent operations in the whole cluster.
    pub(crate) most_at_all: usize,
    /// The parameters that each operation was last given, by resource and task.
    pub(crate) parameters: BTreeMap<(String, String), BTreeMap<String, String>>,
    /// The parameters that agents report as not reloadable.
    pub(crate) restart_parameters: Option<Vec<String>>,
}

impl Agents {
    /// Makes a task fail on a host until `work` is called.
    pub(crate) fn fail(&mut self, host: u32, resource: &str, task: &str, rc: i32) {
        self.fails.insert((host, resource.to_string(), task.to_string()), rc);
    }

    /// Undoes `fail`.
    pub(crate) fn work(&mut self, host: u32, resource: &str, task: &str) {
        self.fails.remove(&(host, resource.to_string(), task.to_string()));
    }

    /// Resets the peak counts.
    pub(crate) fn forget_most(&mut self) {
        self.most.clear();
        self.most_at_all = 0;
    }

    /// Returns the intervals, in milliseconds, of a resource's recurring operations on a host.
    pub(crate) fn watched(&self, host: u32, resource: &str) -> Vec<u64> {
        let its = self.recurring.iter().filter(|((on, _), order)| on.0 == host && order.resource == resource);
        its.map(|(_, order)| order.interval_ms).collect()
    }

    pub(super) fn cancelled(&mut self, host: HostId, resource: String, task: String, interval_ms: u64) {
        self.recurring.remove(&(host, format!("{resource}_{task}_{interval_ms}")));
    }

    pub(super) fn power_off(&mut self, host: HostId) {
        self.recurring.retain(|(on, _), _| *on != host);
        self.under_way.remove(&host);
    }

    fn is_unanswered(&self, order: &Execute) -> bool {
        self.remotes_are_silent && order.remote_node.is_some()
    }

    fn begins(&mut self, host: HostId, order: &Execute) {
        let key = (order.resource.clone(), order.task.to_string());
        self.parameters.insert(key, order.parameters.clone());
        if order.interval_ms > 0 {
            self.recurring.insert((host, order.operation_key.clone()), order.clone());
        } else if matches!(order.task.as_str(), "stop" | "migrate_to") {
            // Cancel the resource's recurring operations, as the executor does.
            self.recurring.retain(|(on, _), kept| *on != host || kept.resource != order.resource);
        }
        let on_host = self.under_way.entry(host).or_default();
        *on_host += 1;
        let most = self.most.entry(host.0).or_default();
        *most = (*most).max(*on_host);
        self.most_at_all = self.most_at_all.max(self.under_way.values().sum());
    }
}

impl World {
    pub(super) fn agent_begins(&mut self, host: HostId, boot: Incarnation, order: Box<Execute>) {
        self.ran.push((host.0, order.task.to_string(), order.executor_name()));
        self.agents.begins(host, &order);
        let slow_ms = self.agents.slow.get(&(order.resource.clone(), order.task.to_string())).copied();
        let takes_ms = slow_ms.or(self.agents.takes_ms).unwrap_or(AGENT_MS);
        let limit_ms = order.meta.get(hafen_protocol::remote::CONNECT_LIMIT).and_then(|ms| ms.parse().ok());
        let takes_ms =
            if self.agents.is_unanswered(&order) { limit_ms.unwrap_or(order.timeout_ms) } else { takes_ms };
        self.later(takes_ms, Due::AgentEnds(host, boot, order));
    }

    pub(super) fn agent_ends(&mut self, host: HostId, order: Box<Execute>) {
        if let Some(under_way) = self.agents.under_way.get_mut(&host) {
            *under_way = under_way.saturating_sub(1);
        }
        let failure_key = (host.0, order.resource.clone(), order.task.to_string());
        let failure =
            self.agents.fails.get(&failure_key).copied().or(self.agents.is_unanswered(&order).then_some(1));
        let Some(state) = self.hosts.get_mut(&host) else { return };
        let resource = &order.executor_name();
        let active =
            if order.remote_node.is_some() { &mut self.agents.on_remotes } else { &mut state.active };
        let rc = failure.unwrap_or_else(|| match order.task.as_str() {
            "monitor" if order.is_of_connection() && order.session().is_none() => 7,
            "monitor" if !active.contains(resource) => 7,
            "monitor" if state.promoted.contains(resource) => 8,
            _ => 0,
        });
        if failure.is_none() {
            match order.task.as_str() {
                "start" | "migrate_from" => drop(active.insert(resource.clone())),
                "promote" => drop(state.promoted.insert(resource.clone())),
                "demote" => drop(state.promoted.remove(resource)),
                "stop" | "migrate_to" => {
                    active.remove(resource);
                    state.promoted.remove(resource);
                }
                _ => {}
            }
        }
        self.result(host, *order, rc);
    }

    /// Starts a resource outside the cluster's control.
    pub(crate) fn appears(&mut self, host: u32, resource: &str) {
        self.hosts.get_mut(&HostId(host)).expect("a host").active.insert(resource.to_owned());
    }

    /// Ends a resource, as in a crash that no monitor has detected yet.
    pub(crate) fn dies(&mut self, host: u32, resource: &str) {
        let state = self.hosts.get_mut(&HostId(host)).expect("a host");
        assert!(state.active.remove(resource), "{resource} runs on host{host}");
    }

    /// Reports a changed result, `rc`, of a recurring operation. With 7 (not running), the resource ends too.
    pub(crate) fn monitor_finds(&mut self, host: u32, operation_key: &str, rc: i32) {
        let key = (HostId(host), operation_key.to_string());
        let order = self.agents.recurring.get(&key).cloned().expect("a recurring operation");
        if rc == 7
            && let Some(state) = self.hosts.get_mut(&HostId(host))
        {
            state.active.remove(&order.resource);
            state.promoted.remove(&order.resource);
        }
        self.result(HostId(host), order, rc);
    }

    fn result(&mut self, host: HostId, order: Execute, rc: i32) {
        let now = self.now();
        let Some(state) = self.hosts.get_mut(&host) else { return };
        state.sequence += 1;
        let result = OperationResult {
            rc,
            op_status: if self.agents.is_unanswered(&order) { STATUS_NOT_CONNECTED } else { 0 },
            exit_reason: String::new(),
            output: if rc == 0 { String::new() } else { "what the agent wrote".to_string() },
            started_wall_ms: now.wall_ms - AGENT_MS,
            ended_wall_ms: now.wall_ms,
            queue_time_ms: 0,
            restart_parameters: self.agents.restart_parameters.clone(),
            identity: None,
            sequence: state.sequence,
            order,
        };
        if state.node.is_none() {
            return state.kept.push(result);
        }
        self.input(host, Input::OperationEnded(Box::new(result)));
    }
}
