//! Probes that found that a resource cannot run on a node.

use hafen_scheduler::cluster::NodeIndex;
use hafen_scheduler::exit_status;

use super::StatusFormatter;

impl StatusFormatter<'_, '_> {
    /// Returns the result of a failed probe of the resource on `node`, or on any node for `None`.
    pub(super) fn probe_failure(&self, name: &str, node: Option<NodeIndex>) -> Option<&'static str> {
        let failed = self.cluster.failed_probes.get(name)?;
        let (_, rc) = failed.iter().find(|(at, _)| node.is_none_or(|node| node == *at))?;
        Some(exit_status(*rc))
    }
}
