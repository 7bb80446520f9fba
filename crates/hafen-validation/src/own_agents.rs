//! The agents that are part of this program. They need no file on the host where somebody asks about them.

use std::collections::BTreeMap;

use hafen_agents::AgentName;

/// Who provides them.
const PROVIDER: &str = "hafen";

/// Whether an agent would be part of this program.
pub fn is_own(agent: &AgentName) -> bool {
    agent.provider.as_deref() == Some(PROVIDER)
}

/// What one of them says of itself.
///
/// # Errors
/// There is none of that name; those that there are.
pub fn metadata(agent: &AgentName) -> Result<String, String> {
    hafen_ocf::metadata(&agent.kind).ok_or_else(|| {
        let known = hafen_ocf::RESOURCE_AGENTS.map(|kind| format!("ocf:{PROVIDER}:{kind}")).join(", ");
        format!("there is no agent {agent}: there are {known}")
    })
}

/// Why a resource could start with these parameters on no host.
pub(crate) fn fault(agent: &AgentName, parameters: &BTreeMap<&str, &str>) -> Option<String> {
    hafen_ocf::fault(&agent.kind, parameters)
}
