//! The state of a resource or VM. The terminal, the web console, the API, alerts and metrics all take it from here.

use super::{ResourceReport, UNKNOWN};

/// What a resource is doing, as far as the answering host knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceState {
    /// It is active on a host that answers.
    Running,
    /// The VM is on a host, but its CPUs are halted.
    Paused,
    /// A start is in progress.
    Starting,
    /// A stop is in progress.
    Stopping,
    /// A live migration is in progress.
    Migrating,
    /// It is known to be active nowhere.
    Stopped,
    /// The same, after a failure.
    Failed,
    /// Its stop has failed, and its host may not be fenced.
    Blocked,
    /// It may run on a host that is lost, out of sight or not yet probed. It is neither running nor down.
    Unknown,
}

impl ResourceState {
    /// The word that users and programs get.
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
    /// Its state. A word from a newer release counts as unknown.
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
