//! The agents that are installed on this host.

use hafen_agents::{AgentClass, AgentName, AgentPaths};

/// Classes by their names.
pub const CLASSES: [(&str, AgentClass); 6] = [
    ("ocf", AgentClass::Ocf),
    ("service", AgentClass::Service),
    ("lsb", AgentClass::Lsb),
    ("heartbeat", AgentClass::Heartbeat),
    ("systemd", AgentClass::Systemd),
    ("stonith", AgentClass::Stonith),
];

/// The agents of a class; none where they cannot be listed.
pub fn all(class: AgentClass) -> Vec<AgentName> {
    AgentPaths::default().list(class).unwrap_or_default()
}

/// Runs work that waits for processes to its end.
///
/// # Errors
///
/// No runtime can be started.
pub fn block_on<T>(work: impl Future<Output = T>) -> std::io::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work))
}
