//! Reads from an agent's metadata which parameters it can change without a restart (`reload-agent`). That is recorded with the
//! result that starts or finds a resource, so such a result waits for the metadata. Later results wait behind it, because the
//! node takes a host's results in sequence order and would discard one that was overtaken.

use std::collections::{BTreeMap, VecDeque};

use hafen_cib::metadata::AgentMetadata;
use hafen_operation_name::OperationName;
use hafen_protocol::message::OperationResult;

use hafen_executor_core::wire;
use hafen_node::Input;

use crate::Dispatcher;
use crate::convert::{calls_a_node, to_operation};

/// Limit of agents in the cache. At the limit, the cache is cleared.
const AGENTS_MAXIMUM: usize = 1000;

/// The cache of resource agents' metadata.
#[derive(Debug, Default)]
pub(super) struct Agents {
    /// The parameters whose change forces a restart, by agent. `None` means that every change does.
    known: BTreeMap<String, Option<Vec<String>>>,
    /// The agents whose metadata was requested, by request id.
    asked: BTreeMap<u64, String>,
    /// Results that wait for metadata, oldest first.
    waiting: VecDeque<OperationResult>,
}

impl Agents {
    /// Drops requests and waiting results when the executor is lost. It sends unacknowledged results again.
    pub(super) fn forget_waiting(&mut self) {
        self.asked.clear();
        self.waiting.clear();
    }

    /// Returns the oldest result, unless it still waits for metadata.
    fn next(&mut self) -> Option<OperationResult> {
        let name = name_of(self.waiting.front()?);
        if name.is_some_and(|name| self.asked.values().any(|asked| *asked == name)) {
            return None;
        }
        let mut result = self.waiting.pop_front()?;
        self.complete(&mut result);
        Some(result)
    }

    /// Caches a metadata reply. After an error, every change forces a restart. Returns false if the request was not made here.
    fn answered(&mut self, request_id: u64, metadata: &Result<String, String>) -> bool {
        let Some(name) = self.asked.remove(&request_id) else { return false };
        if self.known.len() >= AGENTS_MAXIMUM {
            self.known.clear();
        }
        // Cache a failure too. Otherwise every result would wait for another attempt.
        self.known.insert(name, metadata.as_ref().ok().and_then(|text| restart_parameters(text)));
        true
    }

    /// Adds the cached restart parameters to a result.
    pub(super) fn complete(&self, result: &mut OperationResult) {
        if let Some(name) = name_of(result)
            && let Some(parameters) = self.known.get(&name)
        {
            result.restart_parameters.clone_from(parameters);
        }
    }
}

impl Dispatcher {
    /// Passes a result to the node once its agent's metadata is known, which determines what can be reloaded.
    pub(super) fn hold_until_agent_known(&mut self, result: OperationResult) {
        let is_asked = |name: &String| self.agents.asked.values().any(|asked| asked == name);
        let unknown =
            name_of(&result).filter(|name| !self.agents.known.contains_key(name) && !is_asked(name));
        if let Some(name) = unknown
            && let Ok(agent) = to_operation(&result.order).map(|operation| operation.agent)
        {
            let request_id = self.next_request();
            self.send(wire::ExecutorRequest::Metadata { request_id, agent });
            self.agents.asked.insert(request_id, name);
        }
        self.agents.waiting.push_back(result);
        self.report_results();
    }

    /// Handles a metadata reply. Returns false if the request was not made here.
    pub(super) fn resource_agent_described(
        &mut self,
        request_id: u64,
        metadata: &Result<String, String>,
    ) -> bool {
        let is_ours = self.agents.answered(request_id, metadata);
        self.report_results();
        is_ours
    }

    fn report_results(&mut self) {
        while let Some(result) = self.agents.next() {
            self.feed(Input::OperationEnded(Box::new(result)));
        }
    }
}

/// Returns the agent whose metadata a result needs. Only results that bring up, reload or probe a resource record it.
fn name_of(result: &OperationResult) -> Option<String> {
    let order = &result.order;
    let counts = order.interval_ms == 0
        && !calls_a_node(order)
        && matches!(
            order.task,
            OperationName::Start
                | OperationName::Monitor
                | OperationName::Promote
                | OperationName::ReloadAgent
                | OperationName::MigrateFrom
        );
    let provider = order.provider.as_deref().filter(|_| counts && order.class == "ocf")?;
    Some(format!("{provider}:{}", order.agent))
}

/// Returns the parameters whose change forces a restart, or `None` if every change does.
fn restart_parameters(metadata: &str) -> Option<Vec<String>> {
    let metadata = AgentMetadata::parse(metadata).ok()?;
    // `reloadable` is defined only since OCF 1.1.
    let mut version = metadata.version.split('.').map_while(|part| part.parse::<u32>().ok());
    let version = (version.next().unwrap_or(0), version.next().unwrap_or(0));
    let fixed = metadata.parameters.iter().filter(|parameter| !parameter.reloadable);
    (version >= (1, 1) && metadata.can_reload())
        .then(|| fixed.map(|parameter| parameter.name.clone()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn result(sequence: u64, class: &str, agent: &str) -> OperationResult {
        let provider = (class == "ocf").then(|| "test".to_owned());
        let order = hafen_protocol::message::Execute {
            class: class.to_owned(),
            provider,
            agent: agent.to_owned(),
            task: OperationName::Monitor,
            host: hafen_protocol::HostId(1),
            remote_node: None,
            resource: "vm1".to_owned(),
            interval_ms: 0,
            timeout_ms: 20_000,
            operation_key: "vm1_monitor_0".to_owned(),
            transition_key: "1:1:7:uuid".to_owned(),
            parameters: BTreeMap::new(),
            meta: BTreeMap::new(),
            ordered_at: 0,
        };
        OperationResult {
            rc: 0,
            op_status: 0,
            exit_reason: String::new(),
            output: String::new(),
            started_wall_ms: 0,
            ended_wall_ms: 0,
            queue_time_ms: 0,
            restart_parameters: None,
            identity: None,
            sequence,
            order,
        }
    }

    #[test]
    fn no_result_overtakes_one_that_waits_for_its_agent() {
        let mut agents = Agents::default();
        agents.asked.insert(1, "test:slow".to_owned());
        agents.waiting.push_back(result(1, "ocf", "slow"));
        agents.waiting.push_back(result(2, "stonith", "fence_x"));
        assert!(agents.next().is_none(), "the node would take the first one for an old one");
        assert!(!agents.answered(2, &Err(String::new())));
        assert!(agents.answered(1, &Err("it is gone".to_owned())));
        let reported: Vec<u64> = std::iter::from_fn(|| agents.next()).map(|result| result.sequence).collect();
        assert_eq!(reported, [1, 2]);
    }

    #[test]
    fn what_cannot_be_reloaded_forces_a_restart() {
        let text = |version: &str, action: &str| {
            format!(
                r#"<resource-agent name="x"><version>{version}</version><parameters><parameter name="state"/><parameter name="fake" reloadable="1"/>
                </parameters><actions><action name="{action}"/></actions></resource-agent>"#
            )
        };
        assert_eq!(restart_parameters(&text("1.1", "reload-agent")), Some(vec!["state".to_owned()]));
        assert_eq!(
            restart_parameters(&text("1.1", "reload")),
            None,
            "the agent's own service reloads, not its parameters"
        );
        assert_eq!(restart_parameters(&text("1", "reload-agent")), None);
        assert_eq!(restart_parameters("garbage"), None);
    }
}
