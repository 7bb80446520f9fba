//! The state of a resource or VM. The terminal, the web console, the API, alerts and metrics all take it from here.

use super::{ResourceReport, UNKNOWN};

/// The state of a resource, as far as the reporting host knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceState {
    /// The resource is active on a reachable host.
    Running,
    /// The VM is on a host, but its CPUs are halted.
    Paused,
    /// A start is in progress.
    Starting,
    /// A stop is in progress.
    Stopping,
    /// A live migration is in progress.
    Migrating,
    /// The resource is known to be active nowhere.
    Stopped,
    /// The resource is stopped after a failure.
    Failed,
    /// The resource's stop has failed, and fencing its host is not allowed.
    Blocked,
    /// The resource may run on a host that is lost, unreachable or not yet probed. It counts as neither running nor down.
    Unknown,
}

impl ResourceState {
    /// The state's name, as users and programs see it.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Starting => "starting",
            Self::Stopping => "stopping",
            Self::Migrating => "migrating",
            Self::Stopped => "stopped",
            Self::Failed => "failed",
            Self::Blocked => "blocked",
            Self::Unknown => UNKNOWN,
        }
    }
}

impl ResourceReport {
    /// Parses the state. A name from a newer release counts as unknown.
    #[must_use]
    pub fn resource_state(&self) -> ResourceState {
        use ResourceState::{
            Blocked, Failed, Migrating, Paused, Running, Starting, Stopped, Stopping, Unknown,
        };
        let mut reported = [Running, Starting, Stopping, Migrating, Stopped, Failed, Blocked].into_iter();
        match reported.find(|one| one.as_str() == self.state) {
            Some(Running) if self.paused.is_some() => Paused,
            state => state.unwrap_or(Unknown),
        }
    }
}
