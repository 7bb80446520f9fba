//! Transient attributes of hosts that change the plan. Pacemaker has none of them.

use crate::model::Cluster;

/// Attribute of a host whose daemon is absent. The host counts as in maintenance until the daemon returns, although the user did
/// not request that.
pub const LEFT_ALONE: &str = "#left-alone";

/// The attribute that `hafen shutdown --all` gives each host. While one has it, all resources are stopped.
pub const SHUTDOWN_ALL: &str = "#shutdown-all";

/// The attribute of `hafen shutdown --all --within`: how long each guest may take to shut down, in milliseconds.
pub const SHUTDOWN_STOP_LIMIT: &str = "#shutdown-stop-limit";

impl Cluster<'_> {
    /// Whether the whole cluster is shutting down.
    pub fn shuts_down(&self) -> bool {
        self.nodes
            .iter()
            .any(|node| node.online && !node.remote && node.attributes.contains_key(SHUTDOWN_ALL))
    }
}
