//! The agents that are installed on this host.

use hafen_agent_runner::{AgentClass, AgentName, AgentPaths};

/// The agent classes by name.
pub const CLASSES: [(&str, AgentClass); 6] = [
    ("ocf", AgentClass::Ocf),
    ("service", AgentClass::Service),
    ("lsb", AgentClass::Lsb),
    ("heartbeat", AgentClass::Heartbeat),
    ("systemd", AgentClass::Systemd),
    ("stonith", AgentClass::Stonith),
];

/// Returns the installed agents of a class, or an empty list if they cannot be listed.
pub fn all(class: AgentClass) -> Vec<AgentName> {
    AgentPaths::default().list(class).unwrap_or_default()
}

/// Runs a future, such as an agent call, to completion. Fails if no runtime can be started.
pub fn block_on<T>(work: impl Future<Output = T>) -> std::io::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work))
}
