//! The agents that are built into this program. Their metadata is available without an agent file on the host.

use std::collections::BTreeMap;

use hafen_agent_runner::AgentName;

/// The OCF provider of the built-in agents.
const PROVIDER: &str = "hafen";

/// Whether an agent has the built-in provider, whether or not it exists.
pub fn is_own(agent: &AgentName) -> bool {
    agent.provider.as_deref() == Some(PROVIDER)
}

/// Returns the metadata of a built-in agent. For an unknown name, the error lists the existing agents.
pub fn metadata(agent: &AgentName) -> Result<String, String> {
    hafen_resource_agents::metadata(&agent.kind).ok_or_else(|| {
        let known =
            hafen_resource_agents::RESOURCE_AGENTS.map(|kind| format!("ocf:{PROVIDER}:{kind}")).join(", ");
        format!("there is no agent {agent}: there are {known}")
    })
}

/// Returns the reason why a resource with these parameters could not start on any host, if there is one.
pub(crate) fn fault(agent: &AgentName, parameters: &BTreeMap<&str, &str>) -> Option<String> {
    hafen_resource_agents::fault(&agent.kind, parameters)
}
