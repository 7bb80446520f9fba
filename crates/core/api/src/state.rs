//! The states of hosts and resources. The terminal, the web console, the API, alerts and metrics all take them from here.

use super::ResourceReport;
use crate::open_enum::open_enum;

open_enum! {
    /// The state of a host, remote node or guest node. Only a host can be `Joining` or `DaemonLost`.
    pub enum NodeState {
        Online = "online",
        /// The host catches up with the coordinator.
        Joining = "joining",
        Standby = "standby",
        Maintenance = "maintenance",
        /// The host may be running, but its daemon does not take part.
        DaemonLost = "daemon lost",
        /// The node is lost and not known to be off, so it may still run resources.
        Unclean = "unclean",
        /// The node is off, has left, or was not seen since the cluster started.
        Offline = "offline",
    }
}

open_enum! {
    /// The state of a resource, as far as the reporting host knows.
    pub enum ResourceState {
        /// The resource is active on a reachable host.
        Running = "running",
        /// The VM is on a host, but its CPUs are halted. Only [`ResourceReport::resource_state`] returns this.
        Paused = "paused",
        /// A start is in progress.
        Starting = "starting",
        /// A stop is in progress.
        Stopping = "stopping",
        /// A live migration is in progress.
        Migrating = "migrating",
        /// The resource is known to be active nowhere.
        Stopped = "stopped",
        /// The resource is stopped after a failure.
        Failed = "failed",
        /// The resource's stop has failed, and fencing its host is not allowed.
        Blocked = "blocked",
        /// The resource may run on a host that is lost, unreachable or not yet probed. It counts as neither running nor down.
        Unknown = "unknown",
    }
}

impl ResourceReport {
    /// The state to show: it tells a paused VM from a running one, and a state from a later release counts as unknown.
    #[must_use]
    pub fn resource_state(&self) -> ResourceState {
        match &self.state {
            ResourceState::Running if self.paused.is_some() => ResourceState::Paused,
            ResourceState::Other(_) => ResourceState::Unknown,
            state => state.clone(),
        }
    }
}
